/* append_outcomes.c: prints the offsets of the lines of `thole append`, in order. */
#include "engine/tools/records/append.h"

#include "engine/base/min_max.h"
#include "engine/base/text/put.h"

#include <stdio.h>

constexpr uint32_t OUTCOMES_AT_ONCE = 256;
#define JSON_PREFIX "{\"offset\":"
constexpr uint64_t LINE_BYTES_MAX = sizeof JSON_PREFIX + PUT_DECIMAL_BYTES_MAX + 2u;

void append_flush(struct append *append)
{
    (void)fwrite(append->text, 1, append->text_bytes, stdout);
    (void)fflush(stdout);
    append->text_bytes = 0;
}

/* Acknowledge the next line. printf() would take longer than the append of a short record. */
static void print_offset(struct append *append, uint64_t offset)
{
    if (LINE_BYTES_MAX > APPEND_TEXT_BYTES - append->text_bytes) {
        append_flush(append);
    }
    char *to = append->text + append->text_bytes;
    to = append->json ? put_word(to, JSON_PREFIX) : to;
    to = LIKELY(offset != THOLE_NO_OFFSET) ? put_decimal(to, offset)
                                           : put_word(to, append->json ? "null" : "-");
    to = append->json ? put_word(to, "}\n") : put_word(to, "\n");
    append->text_bytes = (uint32_t)(to - append->text);
    append->acked++;
}

/* The library reports trimmed lines before their proof if there are more than it can hold. */
static void keep_presumed(struct append *append, const struct thole_completion *outcome)
{
    if (append->presumed_count == 0) {
        append->presumed_sequence = thole_unproven_sequence(append->client);
    } else {
        struct append_run *last = &append->presumed[append->presumed_count - 1];
        if (outcome->offset ==
            (last->offset == THOLE_NO_OFFSET ? THOLE_NO_OFFSET : last->offset + last->count)) {
            last->count++;
            return;
        }
    }
    ASSERT(append->presumed_count <= SESSION_RUNS_MAX);
    append->presumed[append->presumed_count++] = (struct append_run){outcome->offset, 1};
}

static void print_proven(struct append *append)
{
    if (append->presumed_sequence == thole_unproven_sequence(append->client)) {
        return;
    }
    for (uint32_t i = 0; i < append->presumed_count; i++) {
        const struct append_run *run = &append->presumed[i];
        for (uint64_t at = 0; at < run->count; at++) {
            print_offset(append, run->offset == THOLE_NO_OFFSET ? run->offset : run->offset + at);
        }
    }
    append->presumed_count = 0;
}

static void settle_line(struct append *append, const struct thole_completion *outcome)
{
    append->settled++;
    if (!append->failed && outcome->outcome == THOLE_COMMITTED) {
        const uint64_t unproven = thole_unproven_sequence(append->client);
        if (UNLIKELY(unproven != 0 && outcome->sequence >= unproven)) {
            keep_presumed(append, outcome);
        } else {
            print_offset(append, outcome->offset);
        }
        return;
    }
    if (!append->failed) {
        append->failed = true;
        append->failure = *outcome;
    }
    if (outcome->reason == THOLE_EXPIRED && outcome->detail == THOLE_FORGOTTEN &&
        append->settled == max_u64(append->acked, append->unlocated_end) + 1) {
        append->unlocated_end = append->settled;
    }
    if (outcome->outcome != THOLE_REFUSED) {
        append->last_unknown = append->settled;
    }
}

uint32_t append_settle(struct append *append)
{
    struct thole_completion done[OUTCOMES_AT_ONCE];
    uint64_t before = append->settled;
    print_proven(append);
    for (uint32_t count = OUTCOMES_AT_ONCE; count == OUTCOMES_AT_ONCE;) {
        count = thole_next(append->client, done, OUTCOMES_AT_ONCE);
        for (uint32_t i = 0; i < count; i++) {
            if (append->first == 0 && done[i].sequence != 0) {
                append->first = done[i].sequence - append->settled;
            }
            settle_line(append, &done[i]);
        }
    }
    return (uint32_t)(append->settled - before);
}
