/* scrub.c: passes, rechecks of damaged ranges, and reads. See scrub.h. scrub_repair.c repairs what
 * they find. */
#include "engine/replica/repair/scrub_internal.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

uint64_t scrub_memory_bytes(void)
{
    return requester_memory_bytes() + 2ull * ENTRY_BYTES_MAX + 2ull * PAGE_BYTES;
}

void scrub_init(struct scrub *scrub, struct mem *mem)
{
    *scrub = (struct scrub){.next_pass_ns = UINT64_MAX};
    requester_init(&scrub->requester, mem);
    scrub->buffer = mem_alloc(mem, "scrub read", 1, ENTRY_BYTES_MAX, PAGE_BYTES);
    scrub->copy = mem_alloc(mem, "scrub entry", 1, ENTRY_BYTES_MAX, PAGE_BYTES);
}

void scrub_begin(struct scrub *scrub, uint64_t first_ns, uint64_t every_ns, uint64_t bytes_per_s)
{
    ASSERT(scrub->state == SCRUB_IDLE);
    scrub->every_ns = every_ns;
    scrub->bytes_per_s = bytes_per_s == 0 ? SCRUB_CHECK_BYTES_PER_S : bytes_per_s;
    scrub->next_pass_ns = bytes_per_s == 0 ? UINT64_MAX : first_ns;
}

/* ---- Reads ---- */

void scrub_set_read(struct scrub *scrub, uint64_t position, uint64_t end)
{
    uint64_t bytes = end - position;
    ASSERT(position < end);
    ASSERT(position >= scrub->cursor.position);
    scrub->read_position = position;
    scrub->read_bytes = bytes < ENTRY_BYTES_MAX ? (uint32_t)bytes : ENTRY_BYTES_MAX;
    scrub->state = SCRUB_WANTS_READ;
}

/* The rate limits the search for damage. The number of damaged entries limits the reads for their
 * repair. */
static bool is_rate_limited(const struct scrub *scrub)
{
    return !scrub->repair.active;
}

bool scrub_wants_read(const struct scrub *scrub, uint64_t now_ns, struct scrub_read *read)
{
    if (scrub->state != SCRUB_WANTS_READ || (is_rate_limited(scrub) && now_ns < scrub->due_ns)) {
        return false;
    }
    *read = (struct scrub_read){
        .position = scrub->read_position,
        .bytes = scrub->read_bytes,
        .buffer = scrub->buffer,
    };
    return true;
}

void scrub_reading(struct scrub *scrub, const struct replica_context *context)
{
    ASSERT(scrub->state == SCRUB_WANTS_READ);
    uint64_t length_ns = scrub->read_bytes * NS_PER_SEC / scrub->bytes_per_s;
    scrub->due_ns = is_rate_limited(scrub) ? context->now_ns + length_ns : scrub->due_ns;
    scrub->state = SCRUB_READS;
    context->counters->scrub_bytes += scrub->read_bytes;
}

void scrub_read(struct scrub *scrub)
{
    ASSERT(scrub->state == SCRUB_READS);
    scrub->state = SCRUB_HAS_READ;
}

void scrub_blocked(struct scrub *scrub)
{
    ASSERT(scrub->state == SCRUB_WANTS_READ || scrub->state == SCRUB_WANTS_WRITE);
    scrub->blocked = true;
}

bool scrub_wants_snapshot(const struct scrub *scrub, const struct replica_context *context)
{
    return scrub->snapshot_due && context->start.position > 0;
}

/* Count full snapshot slots against the rate, although snapshots are seldom so large. */
void scrub_snapshot_checked(struct scrub *scrub, const struct replica_context *context)
{
    ASSERT(scrub->snapshot_due);
    uint64_t length_ns = SNAPSHOT_COPIES * SNAPSHOT_SLOT_BYTES * NS_PER_SEC / scrub->bytes_per_s;
    uint64_t from_ns = max_u64(scrub->due_ns, context->now_ns);
    scrub->due_ns = from_ns + length_ns;
    scrub->snapshot_due = false;
}

/* ---- Checks ---- */

static bool range_is_due(const struct scrub *scrub, uint64_t now_ns)
{
    struct damaged_range first;
    return damaged_ranges_first(&scrub->damaged_ranges, &first) && first.due_ns <= now_ns;
}

void scrub_finish(struct scrub *scrub, const struct replica_context *context)
{
    scrub->state = SCRUB_IDLE;
    if (!scrub->rechecking) {
        uint64_t next_pass_ns = scrub->pass_begun_ns + scrub->every_ns;
        scrub->pass_active = false;
        scrub->next_pass_ns = max_u64(next_pass_ns, context->now_ns);
        context->counters->scrub_passes++;
        return;
    }
    scrub->rechecking = false;
    damaged_ranges_settle(&scrub->damaged_ranges, scrub->recheck_position, scrub->recheck_ns);
}

static void read_next(struct scrub *scrub, const struct replica_context *context)
{
    uint64_t end = replica_context_settled_position(context);
    if (scrub->cursor.position >= end || scrub->cursor.position >= scrub->until) {
        scrub_finish(scrub, context);
    } else {
        scrub_set_read(scrub, scrub->cursor.position, end);
    }
}

void scrub_continue(struct scrub *scrub, const struct replica_context *context)
{
    ASSERT(!scrub->repair.active);
    if (!scrub->rechecking && range_is_due(scrub, context->now_ns)) {
        scrub->pass_cursor = scrub->cursor;
        scrub->state = SCRUB_IDLE; /* begin_next() begins with the damaged range. */
    } else {
        read_next(scrub, context);
    }
}

uint64_t scrub_entry_term(const struct replica_context *context, uint64_t index)
{
    const struct log_entry *known = log_entry(context->log, index);
    return known != nullptr ? known->term : raft_entry_term(context->raft, index);
}

bool scrub_header_fits(const struct scrub *scrub,
                       const struct replica_context *context,
                       uint64_t position,
                       const uint8_t *page)
{
    struct scan_page scanned = scan_page_judge(&scrub->disk, position, page);
    struct node_header node;
    memcpy(&node, page, sizeof node);
    if (!scanned.begins_entry || !scan_epoch_counts(&scrub->disk, node.epoch, position)) {
        return false;
    }
    struct entry_header header;
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    const struct entry_id *last = &scrub->cursor.last;
    uint64_t term = scrub_entry_term(context, header.index);
    uint64_t end = position + (uint64_t)header.pages * PAGE_BYTES;
    return header.index == last->index + 1 && end <= replica_context_settled_position(context) &&
           (last->term == 0 || header.previous_term == last->term) &&
           (term == 0 || header.term == term);
}

/* The entry at scrub.cursor, if it is complete in the buffer and intact, or else nullptr. */
static const uint8_t *find_intact_entry(const struct scrub *scrub,
                                        const struct replica_context *context)
{
    uint64_t position = scrub->cursor.position;
    uint32_t offset = (uint32_t)(position - scrub->read_position);
    if (offset == scrub->read_bytes) {
        return nullptr;
    }
    const uint8_t *entry = scrub->buffer + offset;
    if (!scrub_header_fits(scrub, context, position, entry)) {
        return nullptr;
    }
    uint32_t entry_bytes = (uint32_t)entry_header_of(entry)->pages * PAGE_BYTES;
    bool is_intact = entry_bytes <= scrub->read_bytes - offset &&
                     scan_page_judge(&scrub->disk, position, entry).state == PAGE_VALID;
    return is_intact && entry_check(entry, scrub->disk.cluster) == nullptr ? entry : nullptr;
}

static void check_entries(struct scrub *scrub, const struct replica_context *context)
{
    ASSERT(scrub->read_position == scrub->cursor.position);
    const uint8_t *entry;
    while ((entry = find_intact_entry(scrub, context)) != nullptr) {
        const struct entry_header *header = entry_header_of(entry);
        scrub->cursor.position += (uint64_t)header->pages * PAGE_BYTES;
        scrub->cursor.last = (struct entry_id){.term = header->term, .index = header->index};
    }
    if (scrub->cursor.position > scrub->read_position) {
        scrub_continue(scrub, context);
    } else {
        scrub_repair_begin(scrub, context);
    }
}

/* ---- Steps ---- */

static struct scrub_cursor start_cursor(const struct replica_context *context)
{
    return (struct scrub_cursor){.position = context->start.position, .last = context->start.last};
}

/* Whether the start of the log has passed scrub.cursor, so that the last read is useless. */
static bool is_trimmed(const struct scrub *scrub, const struct replica_context *context)
{
    bool is_busy = scrub->state == SCRUB_READS || scrub->state == SCRUB_WRITES;
    bool is_below_start = scrub->cursor.position < context->start.position;
    /* The log's start does not move while a repair is in flight: see wal.h. */
    ASSERT(!is_below_start || scrub->state != SCRUB_WRITES);
    return scrub->state != SCRUB_IDLE && !is_busy && is_below_start;
}

static void restart(struct scrub *scrub, const struct replica_context *context)
{
    requester_want(&scrub->requester, nullptr);
    scrub->repair.active = false;
    scrub->cursor = start_cursor(context);
    read_next(scrub, context);
}

/* Check a damaged range again. The log in memory does not know the position of every entry, so the
 * check begins with the last known one at or before the range. */
static void begin_recheck(struct scrub *scrub,
                          const struct replica_context *context,
                          const struct damaged_range *range)
{
    if (range->position < context->start.position ||
        range->position >= replica_context_settled_position(context)) {
        damaged_ranges_drop(&scrub->damaged_ranges, range->position);
        return;
    }
    struct log_cursor place = log_find_position(context->log, range->position);
    uint64_t below = place.index - 1;
    scrub->cursor = start_cursor(context);
    if (below > scrub->cursor.last.index) {
        scrub->cursor = (struct scrub_cursor){
            .position = place.position,
            .last = {.term = scrub_entry_term(context, below), .index = below},
        };
    }
    scrub->until = range->position + PAGE_BYTES;
    scrub->rechecking = true;
    scrub->recheck_position = range->position;
    scrub->recheck_ns = context->now_ns;
    read_next(scrub, context);
}

static void begin_next(struct scrub *scrub, const struct replica_context *context)
{
    struct damaged_range first;
    if (damaged_ranges_first(&scrub->damaged_ranges, &first) && first.due_ns <= context->now_ns) {
        begin_recheck(scrub, context, &first);
        return;
    }
    if (!scrub->pass_active) {
        if (context->now_ns < scrub->next_pass_ns) {
            return;
        }
        scrub->pass_active = true;
        scrub->snapshot_due = true;
        scrub->pass_begun_ns = context->now_ns;
        scrub->pass_cursor = start_cursor(context);
    }
    bool trimmed = scrub->pass_cursor.position < context->start.position;
    scrub->cursor = trimmed ? start_cursor(context) : scrub->pass_cursor;
    scrub->until = UINT64_MAX;
    read_next(scrub, context);
}

static uint64_t idle_deadline_ns(const struct scrub *scrub)
{
    struct damaged_range first;
    uint64_t due_ns = scrub->pass_active ? 0 : scrub->next_pass_ns;
    if (damaged_ranges_first(&scrub->damaged_ranges, &first) && first.due_ns < due_ns) {
        due_ns = first.due_ns;
    }
    return due_ns;
}

bool scrub_is_due(const struct scrub *scrub, uint64_t now_ns)
{
    return scrub->state != SCRUB_IDLE || idle_deadline_ns(scrub) <= now_ns;
}

uint32_t scrub_step(struct scrub *scrub, const struct replica_context *context)
{
    scrub->blocked = false;
    if (is_trimmed(scrub, context)) {
        restart(scrub, context);
    }
    switch (scrub->state) {
    case SCRUB_IDLE:
    case SCRUB_WANTS_READ:
    case SCRUB_READS:
    case SCRUB_WANTS_WRITE:
    case SCRUB_WRITES:
        break;
    case SCRUB_HAS_READ:
        if (scrub->repair.active) {
            scrub_repair_check_read(scrub, context);
        } else {
            check_entries(scrub, context);
        }
        break;
    case SCRUB_REQUESTS:
        scrub_repair_check_requests(scrub, context);
        break;
    case SCRUB_HAS_WRITTEN:
        scrub_repair_written(scrub, context);
        break;
    }
    if (scrub->state == SCRUB_IDLE) {
        begin_next(scrub, context);
    }
    context->counters->scrub_waiting = damaged_ranges_waiting(&scrub->damaged_ranges);
    return scrub->state == SCRUB_REQUESTS ? requester_send(&scrub->requester, context) : 0;
}

uint64_t scrub_deadline_ns(const struct scrub *scrub)
{
    if (scrub->blocked) {
        return UINT64_MAX; /* A completion of the disk will unblock it. */
    }
    switch (scrub->state) {
    case SCRUB_IDLE:
        return idle_deadline_ns(scrub);
    case SCRUB_WANTS_READ:
        return is_rate_limited(scrub) ? scrub->due_ns : 0;
    case SCRUB_REQUESTS:
        return requester_deadline_ns(&scrub->requester);
    case SCRUB_HAS_READ:
    case SCRUB_WANTS_WRITE:
    case SCRUB_HAS_WRITTEN:
        return 0;
    case SCRUB_READS:
    case SCRUB_WRITES:
        return UINT64_MAX;
    }
    ASSERT(false);
}
