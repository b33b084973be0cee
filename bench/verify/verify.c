/* verify.c: see verify.h.
 *
 * Invariant: the runs [first_run, next_run) are in the order of their offsets and do not overlap.
 * The scan of every file has passed all runs below first_run.
 */
#include "bench/verify/verify.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t WRITERS_RUNS_FACTOR = 8;

uint32_t verify_runs_max(const struct verify_config *config)
{
    return config->has_writers ? WRITERS_RUNS_FACTOR * VERIFY_RUNS_MAX : VERIFY_RUNS_MAX;
}

uint64_t verify_memory_bytes(const struct verify_config *config)
{
    ASSERT(config->node_count <= VOTERS_MAX);
    uint64_t each = RECOVER_BUFFER_BYTES + sizeof(struct record_scan) + VERIFY_WINDOW / 8 +
                    LOAD_WRITERS_MAX * sizeof(uint64_t) + 4 * PAGE_BYTES;
    return config->node_count * each + verify_runs_max(config) * sizeof(struct verify_run) +
           config->record_bytes + 4 * PAGE_BYTES;
}

struct scan_log verify_scan_log(const struct verify_log *log, uint64_t cluster)
{
    return (struct scan_log){
        .disk = log->disk,
        .geometry = log->geometry,
        .cluster = cluster,
        .store = log->store,
        .epoch = UINT64_MAX, /* In a live log every epoch counts. */
        .truncate_position = UINT64_MAX,
        .limit = log->from.position + log->geometry.ring_bytes,
        .chunk_bytes = VERIFY_CHUNK_BYTES,
    };
}

void verify_init(struct verify *verify,
                 struct mem *mem,
                 const struct verify_config *config,
                 const struct verify_log *logs)
{
    ASSERT(config->node_count > 0);
    ASSERT(config->node_count <= (logs != nullptr ? VOTERS_MAX : 1));
    ASSERT(config->record_bytes <= LARGE_RECORD_BYTES_MAX);
    *verify = (struct verify){.config = *config, .runs_max = verify_runs_max(config)};
    verify->runs = mem_alloc(mem, "verify: runs of acknowledgements", verify->runs_max,
                             sizeof(struct verify_run), 64);
    verify->expected = mem_alloc(mem, "verify: expected record", config->record_bytes, 1, 64);
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct verify_node *node = &verify->nodes[i];
        node->records = mem_alloc(mem, "verify: records", 1, sizeof *node->records, 64);
        node->seen = mem_alloc(mem, "verify: sequences seen", 1, VERIFY_WINDOW / 8, 64);
        node->newest_of_writers =
            mem_alloc(mem, "verify: writers", LOAD_WRITERS_MAX, sizeof(uint64_t), 64);
        if (logs != nullptr) {
            uint8_t *buffer =
                mem_alloc(mem, "verify: read buffer", 1, RECOVER_BUFFER_BYTES, PAGE_BYTES);
            struct scan_log log = verify_scan_log(&logs[i], config->cluster);
            scan_init(&node->scan, &log, buffer, logs[i].from.position, logs[i].from.last);
            node->next_offset = logs[i].from.offset;
        }
    }
}

static struct verify_run *run_at(struct verify *verify, uint64_t number)
{
    ASSERT(number >= verify->first_run);
    ASSERT(number < verify->next_run);
    return &verify->runs[number & (verify->runs_max - 1)];
}

bool verify_is_filling(const struct verify *verify)
{
    return verify->next_run - verify->first_run > verify->runs_max / 2;
}

/* Insert a run by its offset: a reply may overtake earlier ones. */
static void insert_run(struct verify *verify, const struct verify_run *run)
{
    if (verify->next_run - verify->first_run == verify->runs_max) {
        verify->result.unread += run->count;
        return;
    }
    uint64_t place = verify->next_run++;
    while (place > verify->first_run) {
        const struct verify_run *before = run_at(verify, place - 1);
        if (before->closed || before->first_offset < run->first_offset) {
            break;
        }
        *run_at(verify, place) = *before;
        place--;
    }
    *run_at(verify, place) = *run;
}

void verify_acked(struct verify *verify,
                  uint64_t first_sequence,
                  uint64_t first_offset,
                  uint32_t count)
{
    ASSERT(count > 0);
    verify->result.acked += count;
    if (verify->next_run > verify->first_run) {
        struct verify_run *last = run_at(verify, verify->next_run - 1);
        bool follows = first_sequence == last->first_sequence + last->count &&
                       first_offset == last->first_offset + last->count;
        uint32_t sum;
        if (follows && !last->closed && !ckd_add(&sum, last->count, count)) {
            last->count = sum;
            return;
        }
    }
    struct verify_run run = {
        .first_sequence = first_sequence, .first_offset = first_offset, .count = count};
    insert_run(verify, &run);
}

/* Keep the first error. */
static void
set_error(struct verify_node *node, const char *what, uint64_t position, uint64_t offset)
{
    if (node->why[0] == '\0') {
        snprintf(node->why, sizeof(node->why), "%s (position %" PRIu64 ", offset %" PRIu64 ")",
                 what, position, offset);
    }
}

static bool test_and_set_seen(struct verify_node *node, uint64_t sequence)
{
    uint64_t *word = &node->seen[(sequence & (VERIFY_WINDOW - 1)) / 64];
    uint64_t bit = 1ull << (sequence % 64);
    bool seen = (*word & bit) != 0;
    *word |= bit;
    return seen;
}

/* The sequences of a writer must rise along the log, and no sequence may appear twice. Other
 * writers and refused requests leave gaps. */
static void check_order(struct verify_node *node, uint64_t id)
{
    uint64_t sequence = record_id_number(id);
    uint64_t *newest_of_writer = &node->newest_of_writers[record_id_writer(id)];
    if (sequence >= node->newest) {
        uint64_t gap = sequence - node->newest;
        for (uint64_t i = 0; i <= gap && i < VERIFY_WINDOW; i++) {
            uint64_t between = node->newest + i;
            node->seen[(between & (VERIFY_WINDOW - 1)) / 64] &= ~(1ull << (between % 64));
        }
        node->newest = sequence + 1;
    }
    bool old = node->newest - sequence > VERIFY_WINDOW;
    if (!old && test_and_set_seen(node, sequence)) {
        node->found.duplicated++;
        set_error(node, "a record is there twice", node->scan.position, node->next_offset);
    } else if (sequence >= *newest_of_writer) {
        *newest_of_writer = sequence + 1;
    } else {
        node->found.out_of_order++;
        set_error(node, "a record is out of order", node->scan.position, node->next_offset);
    }
}

/* Pass the records of the node's current run that lie below skipped_offset. */
static void pass_skipped(struct verify_node *node, const struct verify_run *run)
{
    uint64_t offset = run->first_offset + node->in_run;
    uint64_t below = node->skipped_offset > offset ? node->skipped_offset - offset : 0;
    uint32_t count =
        below < run->count - node->in_run ? (uint32_t)below : run->count - node->in_run;
    node->in_run += count;
    node->found.unread += count;
}

/* If the next offset of the log was acknowledged, it must be for this sequence. */
static void check_acknowledged(struct verify *verify, uint32_t number, uint64_t sequence)
{
    struct verify_node *node = &verify->nodes[number];
    while (node->run < verify->next_run) {
        struct verify_run *run = run_at(verify, node->run);
        if (node->in_run == run->count) {
            run->closed = true;
            node->run++;
            node->in_run = 0;
            continue;
        }
        uint64_t offset = run->first_offset + node->in_run;
        if (offset < node->skipped_offset) {
            pass_skipped(node, run);
            continue;
        }
        if (offset > node->next_offset) {
            return; /* The record was not acknowledged. */
        }
        node->in_run++;
        if (offset == node->next_offset && run->first_sequence + node->in_run - 1 == sequence) {
            return;
        }
        run->missing[number]++;
        node->found.moved += offset == node->next_offset && sequence != UINT64_MAX;
        set_error(node, "an acknowledged record is not at its offset", node->scan.position, offset);
        if (offset == node->next_offset) {
            return;
        }
    }
}

static bool is_ours(struct verify *verify, uint64_t id, const uint8_t *payload, uint32_t bytes)
{
    if (payload == nullptr || bytes != verify->config.record_bytes) {
        return false;
    }
    record_payload_fill(verify->config.payload_seed, id, verify->expected, bytes);
    return memcmp(payload, verify->expected, bytes) == 0;
}

/* Check the record at node->next_offset. */
static void check_record(struct verify *verify,
                         uint32_t number,
                         uint64_t session_sequence,
                         const uint8_t *payload,
                         uint32_t bytes)
{
    struct verify_node *node = &verify->nodes[number];
    uint64_t id = payload != nullptr ? record_payload_id(session_sequence, payload, bytes) : 0;
    bool ours = is_ours(verify, id, payload, bytes);
    if (!ours && !verify->config.shared) {
        node->found.damaged++;
        set_error(node, "a record is not as it was sent", node->scan.position, node->next_offset);
    }
    if (ours) { /* The id of any other record means nothing. */
        check_order(node, id);
    }
    if (ours || !verify->config.shared) {
        check_acknowledged(verify, number, record_id_number(id));
    } else {
        node->found.foreign++;
        check_acknowledged(verify, number, UINT64_MAX); /* This run has no such sequence. */
    }
    node->next_offset++;
    node->found.records++;
}

static void check_entry(struct verify *verify, uint32_t number, const uint8_t *entry)
{
    struct verify_node *node = &verify->nodes[number];
    const struct entry_header *header = entry_header_of(entry);
    if (header->first_offset != node->next_offset) {
        set_error(node, "offsets are not consecutive", header->position, header->first_offset);
        node->found.damaged++;
    }
    if (header->kind != ENTRY_CLIENT) {
        return;
    }
    /* The scan may have begun within a batch of another writer. */
    uint32_t unread_count = record_scan_enter(node->records, entry) ? 0 : portion_of(entry)->count;
    for (uint32_t i = 0; i < unread_count; i++) {
        check_record(verify, number, 0, nullptr, 0);
    }
    struct record_header record;
    const uint8_t *payload;
    while ((payload = record_scan_next(node->records, &record)) != nullptr) {
        check_record(verify, number, record.sequence, payload, record.bytes);
    }
}

/* Count the records of the runs up to `end` that were not read from a file as missing there. */
static void skip_runs(struct verify *verify, uint32_t number, uint64_t end)
{
    struct verify_node *node = &verify->nodes[number];
    for (; node->run < end; node->run++) {
        struct verify_run *run = run_at(verify, node->run);
        pass_skipped(node, run);
        run->missing[number] += run->count - node->in_run;
        run->closed = true;
        node->in_run = 0;
    }
}

/* Return the lowest value that a quorum of the files does not exceed. */
static uint64_t of_quorum(const struct verify *verify, const uint64_t values[VOTERS_MAX])
{
    uint32_t node_count = verify->config.node_count;
    uint32_t quorum = verify->config.quorum > 0 ? verify->config.quorum : node_count / 2 + 1;
    uint64_t lowest = UINT64_MAX;
    for (uint32_t i = 0; i < node_count; i++) {
        uint32_t as_good = 0;
        for (uint32_t j = 0; j < node_count; j++) {
            as_good += values[j] <= values[i];
        }
        lowest = as_good >= quorum && values[i] < lowest ? values[i] : lowest;
    }
    ASSERT(lowest != UINT64_MAX);
    return lowest;
}

/* Free the runs that the scans of all files have passed, and count their lost records. */
static void finish_runs(struct verify *verify)
{
    uint64_t passed = verify->next_run;
    for (uint32_t i = 0; i < verify->config.node_count; i++) {
        bool counts = !verify->nodes[i].dropped && verify->nodes[i].run < passed;
        passed = counts ? verify->nodes[i].run : passed;
    }
    for (uint32_t i = 0; i < verify->config.node_count; i++) {
        if (verify->nodes[i].dropped) {
            skip_runs(verify, i, passed);
        }
    }
    for (; verify->first_run < passed; verify->first_run++) {
        const struct verify_run *run = run_at(verify, verify->first_run);
        uint64_t missing[VOTERS_MAX] = {0};
        for (uint32_t i = 0; i < verify->config.node_count; i++) {
            missing[i] = run->missing[i];
        }
        verify->result.lost += of_quorum(verify, missing);
    }
}

bool verify_advance(struct verify *verify, uint32_t node_number, uint64_t end_index)
{
    ASSERT(node_number < verify->config.node_count);
    struct verify_node *node = &verify->nodes[node_number];
    ASSERT(!node->dropped);
    uint64_t begin = node->scan.position;
    bool found = true;
    node->scan.log.limit = begin + node->scan.log.geometry.ring_bytes;
    node->scan.buffer_bytes = 0; /* It may hold old pages from behind the former end of the log. */
    while (found && node->scan.last.index < end_index) {
        const uint8_t *entry = nullptr;
        found = scan_next(&node->scan, &entry) == SCAN_ENTRY;
        if (found) {
            check_entry(verify, node_number, entry);
        }
    }
    node->found.bytes_read += node->scan.position - begin;
    finish_runs(verify);
    return found;
}

void verify_skip(struct verify *verify, uint32_t node_number, const struct log_start *start)
{
    ASSERT(node_number < verify->config.node_count);
    struct verify_node *node = &verify->nodes[node_number];
    ASSERT(start->offset >= node->next_offset);
    node->next_offset = start->offset;
    node->skipped_offset = start->offset;
    if (node->scan.buffer != nullptr) {
        struct scan_log log = node->scan.log;
        scan_init(&node->scan, &log, node->scan.buffer, start->position, start->last);
    }
}

void verify_drop(struct verify *verify, uint32_t node_number)
{
    ASSERT(node_number < verify->config.node_count);
    verify->nodes[node_number].dropped = true;
    finish_runs(verify);
}

void verify_record(struct verify *verify,
                   uint64_t offset,
                   uint64_t session_sequence,
                   const uint8_t *payload,
                   uint32_t bytes)
{
    struct verify_node *node = &verify->nodes[0];
    ASSERT(offset >= node->next_offset);
    node->next_offset = offset;
    check_record(verify, 0, session_sequence, payload, bytes);
    node->found.bytes_read += bytes;
    if (node->run > verify->first_run) {
        finish_runs(verify);
    }
}

uint64_t verify_end_offset(const struct verify *verify)
{
    if (verify->next_run == verify->first_run) {
        return 0;
    }
    const struct verify_run *last = &verify->runs[(verify->next_run - 1) & (verify->runs_max - 1)];
    return last->first_offset + last->count;
}

struct verify_result verify_finish(struct verify *verify)
{
    for (uint32_t i = 0; i < verify->config.node_count; i++) {
        skip_runs(verify, i, verify->next_run);
    }
    finish_runs(verify);
    struct verify_result *result = &verify->result;
    uint64_t unread[VOTERS_MAX] = {0};
    for (uint32_t i = 0; i < verify->config.node_count; i++) {
        const struct verify_node *node = &verify->nodes[i];
        unread[i] = node->dropped ? result->acked : node->found.unread;
        result->duplicated = max_u64(result->duplicated, node->found.duplicated);
        result->out_of_order = max_u64(result->out_of_order, node->found.out_of_order);
        result->moved = max_u64(result->moved, node->found.moved);
        result->damaged = max_u64(result->damaged, node->found.damaged);
        result->records = max_u64(result->records, node->found.records);
        result->foreign = max_u64(result->foreign, node->found.foreign);
        result->bytes_read += node->found.bytes_read;
        if (result->why == nullptr && node->why[0] != '\0') {
            result->why = node->why;
        }
    }
    result->unread += of_quorum(verify, unread);
    return *result;
}
