/* tally.c: see tally.h. */
#include "bench/readers/tally.h"

#include "engine/base/assert.h"

/* The finalizer of splitmix64. */
static uint64_t mix(uint64_t value)
{
    value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9ull;
    value = (value ^ value >> 27) * 0x94d049bb133111ebull;
    return value ^ value >> 31;
}

void tally_add(struct tally *tally, struct tally_record record)
{
    tally->count++;
    tally->digest += mix(mix(record.sequence) + record.offset);
    tally->end_offset = record.offset < tally->end_offset ? tally->end_offset : record.offset + 1;
}

void tally_receive(struct tally_reader *reader, struct tally_record record)
{
    uint64_t *next_sequence = &reader->next_sequences[record.writer];
    reader->received++;
    if (record.sequence + 1 == *next_sequence) {
        reader->duplicated++;
        return;
    }
    if (record.sequence < *next_sequence) {
        reader->out_of_order++;
    } else {
        *next_sequence = record.sequence + 1;
    }
    if (record.offset >= reader->before.end_offset) {
        tally_add(&reader->seen, record);
    }
}

struct tally_verdict
tally_judge(const struct tally_reader *reader, const struct tally *acked, uint64_t unanswered)
{
    ASSERT(acked->count >= reader->before.count);
    uint64_t due = acked->count - reader->before.count;
    uint64_t seen = reader->seen.count;
    return (struct tally_verdict){
        .missed = seen < due ? due - seen : 0,
        .duplicated = seen > due + unanswered ? seen - due - unanswered : 0,
        .misplaced = unanswered == 0 && seen == due &&
                     reader->seen.digest != acked->digest - reader->before.digest,
    };
}
