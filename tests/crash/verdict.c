/* verdict.c: see verdict.h. */
#include "tests/crash/verdict.h"

#include "engine/base/entry.h"
#include "tests/crash/load.h"
#include "tests/crash/payload.h"

#include <string.h>

const char verdict_lost[] = "an acknowledged record is not at a majority";
const char verdict_electable[] = "a node without an acknowledged record can be elected";

static int ack_compare(const void *a, const void *b)
{
    const struct journal_ack *left = a;
    const struct journal_ack *right = b;
    return (left->clock > right->clock) - (left->clock < right->clock);
}

void history_load(struct history *history, const char *path)
{
    uint64_t bytes = 0;
    history->acks = file_load(path, &bytes);
    history->ack_count = bytes / sizeof history->acks[0];
    if (history->ack_count == 0 || history->ack_count >= VERDICT_OFFSETS_MAX) {
        replay_fail("no acknowledgement, or too many", path);
    }
    for (uint64_t i = 0; i < history->ack_count; i++) {
        const struct journal_ack *ack = &history->acks[i];
        if (ack->offset >= VERDICT_OFFSETS_MAX || history->records[ack->offset].sequence != 0) {
            replay_fail("an offset that is too high, or two records' own", path);
        }
        history->records[ack->offset].sequence = ack->sequence;
        history->records[ack->offset].clock = ack->clock;
    }
    qsort(history->acks, history->ack_count, sizeof history->acks[0], ack_compare);
}

void history_add_entries(struct history *history, const uint8_t *data, uint32_t bytes)
{
    for (uint32_t at = 0; at < bytes; at += PAGE_BYTES) {
        const struct entry_header *header = entry_header_of(data + at);
        if (entry_header_check(header, history->cluster) != nullptr) {
            continue;
        }
        for (uint32_t i = 0; i < header->record_count; i++) {
            uint64_t offset = header->first_offset + i;
            if (offset < VERDICT_OFFSETS_MAX && history->records[offset].id.term < header->term) {
                history->records[offset].id =
                    (struct entry_id){.term = header->term, .index = header->index};
            }
        }
    }
}

void acknowledged_advance(struct acknowledged *acked, uint64_t clock)
{
    const struct history *history = acked->history;
    acked->clock = clock;
    for (; acked->ack_next < history->ack_count; acked->ack_next++) {
        const struct journal_ack *ack = &history->acks[acked->ack_next];
        if (ack->clock > clock) {
            break;
        }
        if (ack->offset >= acked->offset) {
            acked->offset = ack->offset + 1;
            acked->id = history->records[ack->offset].id;
        }
    }
}

/* ---- One disk ---- */

struct reading {
    const struct acknowledged *acked;
    struct finding *finding;
    bool begun;
    uint64_t first_offset;
};

static void record_check(struct reading *reading,
                         const uint8_t *entry,
                         const struct record_header *record,
                         uint32_t payload_offset)
{
    static uint64_t words[PAYLOAD_BYTES_MAX / PAYLOAD_WORD_BYTES + 1];
    struct finding *finding = reading->finding;
    uint64_t offset = finding->next_offset++;
    uint64_t sequence = 0;
    if (record->bytes > PAYLOAD_BYTES_MAX || offset >= VERDICT_OFFSETS_MAX) {
        finding->wrong = "a record or an offset that the writer never sent";
        return;
    }
    entry_body_read(entry, payload_offset, words, record->bytes);
    if (!payload_is(reading->acked->history->seed, words, record->bytes, &sequence)) {
        finding->wrong = "a record that the writer never sent";
        return;
    }
    const struct verdict_record *history = &reading->acked->history->records[offset];
    bool acked = history->sequence != 0 && history->clock <= reading->acked->clock;
    if (acked && history->sequence != sequence && finding->contradiction_offset == UINT64_MAX) {
        finding->contradiction_offset = offset;
    }
}

static void entry_check_records(void *context, const uint8_t *entry)
{
    struct reading *reading = context;
    struct finding *finding = reading->finding;
    const struct entry_header *header = entry_header_of(entry);
    if (!reading->begun) {
        reading->begun = true;
        reading->first_offset = header->first_offset;
        finding->next_offset = header->first_offset;
    }
    if (header->first_offset != finding->next_offset) {
        finding->wrong = "the prefix has a hole in its offsets";
    }
    struct record_header record;
    uint32_t cursor = 0;
    uint32_t payload_offset;
    while (entry_append_next(entry, &cursor, &record, &payload_offset)) {
        record_check(reading, entry, &record, payload_offset);
    }
}

static int recover_once(struct disk_model *model,
                        uint8_t node,
                        struct reading *reading,
                        struct recovery *recovery)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    struct fault fault = {0};
    const struct recover_visitor visitor = {.entry = entry_check_records, .context = reading};
    const struct recover_config config = {
        .cluster = reading->acked->history->cluster,
        .node = node,
        .buffer = buffer,
        .visitor = &visitor,
    };
    reading->begun = false;
    reading->first_offset = 0;
    reading->finding->next_offset = 0;
    memset(recovery, 0, sizeof *recovery);
    int result = recover(&model->disk, &config, recovery, &fault);
    (void)snprintf(reading->finding->fault, sizeof reading->finding->fault, "%.200s", fault.text);
    return result;
}

void verdict_disk(struct disk_model *model,
                  uint8_t node,
                  bool plain,
                  const struct acknowledged *acked,
                  struct finding *finding)
{
    struct recovery again;
    struct reading reading = {.acked = acked, .finding = finding};
    finding->wrong = nullptr;
    finding->contradiction_offset = UINT64_MAX;
    uint64_t writes = model->write_count;
    int result = recover_once(model, node, &reading, &again);
    int second = recover_once(model, node, &reading, &finding->recovery);
    const struct recovery *found = &finding->recovery;
    /* Both structures were zeroed, including their padding. */
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison) */
    bool is_same = memcmp(found, &again, sizeof again) == 0;
    if (result != 0) {
        finding->wrong = "recovery refuses the disk";
    } else if (second != 0 || writes != model->write_count || !is_same) {
        finding->wrong = "recovery wrote, or changed its mind";
    } else if (plain && !recover_is_whole(found)) {
        finding->wrong = "a plain power cut left a log that is not whole";
    } else if (recover_snapshot_is_bad(found)) {
        finding->wrong = "a power cut damaged a copy of the snapshot at the log's start";
    } else if (reading.begun && reading.first_offset != found->start.offset) {
        finding->wrong = "the prefix does not begin at the log start";
    } else if (!reading.begun) {
        finding->next_offset = found->start.offset;
    }
    if (finding->wrong == nullptr && finding->next_offset != found->next_offset) {
        finding->wrong = "recovery counts other records than it shows";
    }
}

/* ---- All disks ---- */

/* This node votes only for candidates whose last entry is at least this. */
static struct entry_id vote_threshold(const struct recovery *found)
{
    if (recover_is_whole(found)) {
        return found->last;
    }
    return found->tail_unreadable ? found->vote_threshold : found->true_last;
}

bool finding_has(const struct finding *finding, const struct acknowledged *acked)
{
    const struct recovery *found = &finding->recovery;
    if (finding->contradiction_offset != UINT64_MAX) {
        return false;
    }
    if (finding->next_offset >= acked->offset) {
        return true;
    }
    return !recover_is_whole(found) && entry_id_compare(vote_threshold(found), acked->id) >= 0;
}

/* A node whose log is not whole does not campaign. */
static bool can_be_elected(const struct finding *findings, uint32_t count, uint32_t candidate)
{
    const struct recovery *found = &findings[candidate].recovery;
    uint32_t votes = 0;
    for (uint32_t i = 0; i < count; i++) {
        votes += i == candidate ||
                 entry_id_compare(found->last, vote_threshold(&findings[i].recovery)) >= 0;
    }
    return recover_is_whole(found) && votes > count / 2;
}

const char *
verdict_cluster(const struct finding *findings, uint32_t count, const struct acknowledged *acked)
{
    uint32_t there = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (findings[i].wrong != nullptr) {
            return findings[i].wrong;
        }
        there += finding_has(&findings[i], acked);
    }
    if (there <= count / 2) {
        return verdict_lost;
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct recovery *found = &findings[i].recovery;
        if (!can_be_elected(findings, count, i)) {
            continue;
        }
        if (!finding_has(&findings[i], acked)) {
            return verdict_electable;
        }
        if (found->start.position > 0 &&
            found->end_position - found->start.position < acked->history->retention_bytes) {
            return "less is kept than the retention";
        }
    }
    return nullptr;
}
