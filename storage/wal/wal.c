/* wal.c: opening, entry writes and polling of the log. wal.h has its rules.
 *
 * wal_open() reads and writes the disk directly, and blocks. Once the log is open, all disk
 * requests go through one queue: writes of entries and repaired pages from the caller's memory,
 * writes of superblock, watermark and snapshot pages from buffers of the wal, and reads. wal_poll()
 * collects completions, advances the durable watermark, begins superblock updates (wal_update.c)
 * and submits the queue.
 *
 * It must not know Raft, nor what snapshots contain.
 */
#include "storage/wal/wal_internal.h"

#include "engine/base/min_max.h"
#include "storage/layout/segment.h"
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"
#include "storage/recovery/scan.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

COUNTERS_DEFINE(wal, WAL_COUNTERS);

uint64_t wal_memory_bytes(void)
{
    return sizeof(struct wal) + 2 * PAGE_BYTES /* alignment */ + 3 * PAGE_BYTES +
           SNAPSHOT_SLOT_BYTES + RECOVER_BUFFER_BYTES + CHECKPOINT_BYTES_MAX;
}

struct wal *wal_create(struct mem *mem, const struct wal_config *config)
{
    ASSERT(config->disk != nullptr);
    ASSERT(config->node >= 1);
    ASSERT(config->node <= NODE_ID_MAX);
    struct wal *wal = mem_alloc(mem, "wal", 1, sizeof *wal, 64);
    memset(wal, 0, sizeof *wal);
    wal->config = *config;
    wal->superblock_page = mem_alloc(mem, "wal superblock page", 1, PAGE_BYTES, PAGE_BYTES);
    wal->watermark_page = mem_alloc(mem, "wal watermark page", 1, PAGE_BYTES, PAGE_BYTES);
    wal->snapshot_pages = mem_alloc(mem, "wal snapshot", 1, SNAPSHOT_SLOT_BYTES, PAGE_BYTES);
    wal->recover_buffer =
        mem_alloc(mem, "wal recovery buffer", 1, RECOVER_BUFFER_BYTES, PAGE_BYTES);
    wal->checkpoint.header_page =
        mem_alloc(mem, "wal checkpoint", 1, PAGE_BYTES + CHECKPOINT_BYTES_MAX, PAGE_BYTES);
    wal->checkpoint.bytes = wal->checkpoint.header_page + PAGE_BYTES;
    return wal;
}

int wal_damage_refuse(const struct recovery *found, struct fault *fault)
{
    const char *remedy =
        "`thole start` has no option to discard this damage; restore a copy of the disk; without "
        "one, keep this log and leave the node stopped";
    char flag[240];
    if (found->kind == RECOVER_SUSPECT) {
        snprintf(flag, sizeof flag,
                 "`thole start --discard-suspect` truncates it after index %" PRIu64
                 " and discards the later entries, which may have been acknowledged",
                 found->last.index);
        remedy = flag;
    } else if (!found->beyond_repair) {
        snprintf(flag, sizeof flag,
                 "restore a copy of the disk; or, in a cluster of one, `thole start "
                 "--discard-damaged` truncates it after index %" PRIu64
                 " and discards the later entries, which were durable",
                 found->last.index);
        remedy = flag;
    }
    /* The description is shortened to 216 bytes, so that the remedy after it always fits. */
    fault_set(fault, FAULT_FAILED,
              "the log of node %u is %s: %.216s. Nothing was written. No other node can repair it: "
              "%s",
              found->node, recover_kind_name(found->kind), found->what, remedy);
    return -EBADMSG;
}

static bool accepts(enum wal_accept accept, const struct recovery *found)
{
    switch (accept) {
    case WAL_WITH_THRESHOLD:
    case WAL_DISCARD_DAMAGED:
        return !found->beyond_repair;
    case WAL_DISCARD_SUSPECT:
        return recover_is_whole(found) || found->kind == RECOVER_SUSPECT;
    case WAL_WHOLE:
        break;
    }
    return recover_is_whole(found);
}

/* The vote threshold of the opened log: lifted if the operator accepts the loss, kept for a whole
 * log, otherwise the one that recovery has computed. */
static struct entry_id threshold_choose(enum wal_accept accept, const struct recovery *found)
{
    if (accept == WAL_DISCARD_SUSPECT || accept == WAL_DISCARD_DAMAGED) {
        return (struct entry_id){0, 0};
    }
    return recover_is_whole(found) ? found->hard.vote_threshold : found->vote_threshold;
}

/* Prepare the superblock of this opening: the truncation position at the log's end, a new epoch,
 * which voids the entries above that position, and a new incarnation, which counts openings. */
static void opening_prepare(struct wal *wal, enum wal_accept accept, const struct recovery *found)
{
    struct superblock *next = &wal->next;
    *next = wal->current;
    next->sequence++;
    next->incarnation++;
    next->epoch++;
    next->protection |= wal->protection;
    next->truncate_position = found->end_position;
    next->truncate_term = found->last.term;
    next->truncate_index = found->last.index;
    struct entry_id threshold = threshold_choose(accept, found);
    next->threshold_term = threshold.term;
    next->threshold_index = threshold.index;
    ASSERT(next->truncate_position >= next->start_position);
}

/* Zero the bad pages above the log's end: the truncation voids entries, but a bad page stays bad
 * for the next recovery. A whole log may end with an interrupted entry. The first page of that
 * entry stays: if the power fails while the others are zeroed, its header still shows that they
 * were never acknowledged. */
static int bad_pages_zero(struct wal *wal, const struct recovery *found, struct fault *fault)
{
    struct scan_log log = scan_log_from(wal->config.disk, found);
    struct scan scan;
    scan_init(&scan, &log, wal->recover_buffer, found->end_position, found->last);
    uint64_t limit = min_u64(found->window_end, log.limit);
    memset(wal->watermark_page, 0, PAGE_BYTES); /* Serves as the page of zeros. */
    uint64_t first = found->end_position + (recover_is_whole(found) ? PAGE_BYTES : 0);
    for (uint64_t at = first; at < limit; at += PAGE_BYTES) {
        const uint8_t *page = scan_pages(&scan, at, PAGE_BYTES);
        if (scan_page_judge(&log, at, page).state != PAGE_BAD) {
            continue;
        }
        int result = disk_write(log.disk, ring_page_offset(&log.geometry, at), PAGE_BYTES,
                                wal->watermark_page);
        if (result != 0) {
            disk_fault(log.disk, "a bad page could not be cleared", result, fault);
            return result;
        }
    }
    return 0;
}

/* If one copy of the snapshot at the log's start is bad, overwrite it with the valid one. */
static int start_snapshot_repair(struct wal *wal, const struct recovery *found, struct fault *fault)
{
    if (!recover_snapshot_is_bad(found)) {
        return 0;
    }
    const struct scan_log log = scan_log_from(wal->config.disk, found);
    const struct snapshot_copies copies = snapshot_read(&log, &found->start, wal->recover_buffer);
    if (copies.pages == nullptr) {
        disk_fault(log.disk, "the snapshot at the log's start could not be read again", -EIO,
                   fault);
        return -EIO;
    }
    wal->counters.states_bad++;
    wal->counters.states_mended++;
    return snapshot_repair(&log, &found->start, &copies, fault);
}

/* Do all writes of an opening, in the order that docs/internals/storage.md, section 2, explains. */
static int opening_write(struct wal *wal,
                         enum wal_accept accept,
                         const struct recovery *found,
                         struct fault *fault)
{
    struct superblock_set set;
    int result = superblock_load(wal->config.disk, wal->superblock_page, &set, fault);
    if (result == 0) {
        ASSERT(set.newest.epoch == found->epoch);
        result = superblock_repair(wal->config.disk, wal->superblock_page, &set, fault);
    }
    if (result == 0) {
        result = start_snapshot_repair(wal, found, fault);
    }
    if (result == 0) {
        wal->current = set.newest;
        opening_prepare(wal, accept, found);
        result = superblock_store(wal->config.disk, wal->superblock_page, &wal->next, fault);
    }
    if (result == 0) {
        wal->current = wal->next;
        result = found->bad_pages > 0 ? bad_pages_zero(wal, found, fault) : 0;
    }
    return result;
}

int wal_examine(struct wal *wal,
                const struct recover_visitor *visit,
                struct recovery *found,
                struct fault *fault)
{
    ASSERT(!wal->open);
    memset(found, 0, sizeof *found);
    const struct recover_config expected = {
        .cluster = wal->config.cluster,
        .node = wal->config.node,
        .lacked_protection = wal->config.lacked_protection,
        .buffer = wal->recover_buffer,
        .visitor = visit,
        .checkpoint_buffer =
            visit != nullptr && visit->checkpoint != nullptr ? wal->checkpoint.bytes : nullptr,
    };
    return recover(wal->config.disk, &expected, found, fault);
}

int wal_open(struct wal *wal,
             enum wal_accept accept,
             const struct recover_visitor *visit,
             struct recovery *found,
             struct fault *fault)
{
    int result = wal_examine(wal, visit, found, fault);
    if (result != 0) {
        return result;
    }
    if (!accepts(accept, found)) {
        return wal_damage_refuse(found, fault);
    }
    result = opening_write(wal, accept, found, fault);
    if (result != 0) {
        return result;
    }
    bool valid = geometry_init(&wal->geometry, found->ring_bytes, found->segment_bytes,
                               wal->current.window_bytes);
    ASSERT(valid);
    wal->next_position = found->end_position;
    wal->queued_last = found->last;
    wal->durable_position = found->end_position;
    wal->durable_last = found->last;
    wal->recorded_position = found->end_position;
    wal->want_version = wal->current.version;
    wal->members = wal->current.members;
    wal->members_ipv6 = wal->current.members_ipv6;
    wal->diverged_index = wal->current.diverged_index;
    wal->checkpoint.next_area = checkpoint_other_area(found->checkpoint_area);
    wal->open = true;
    return 0;
}

uint8_t *wal_recover_buffer(struct wal *wal)
{
    ASSERT(!wal->open);
    return wal->recover_buffer;
}

uint8_t *wal_checkpoint_buffer(struct wal *wal)
{
    ASSERT(!wal->open);
    return wal->checkpoint.bytes;
}

static struct flight *flight_at(struct wal *wal, uint64_t sequence)
{
    ASSERT(sequence - wal->flight_head < WRITES_MAX);
    return &wal->flights[sequence % WRITES_MAX];
}

static bool io_reads(enum io_kind kind)
{
    return kind == IO_READ || kind == IO_SNAPSHOT_READ;
}

void wal_queue_add(struct wal *wal, uint64_t cookie, const struct ring_part *part, void *buffer)
{
    ASSERT(wal->queue_count + wal->config.disk->in_flight < DISK_QUEUE_MAX);
    wal->queue[wal->queue_count++] = (struct disk_io){
        .op = io_reads(io_cookie_kind(cookie)) ? DISK_READ : DISK_WRITE,
        .bytes = part->bytes,
        .offset = part->offset,
        .buffer = buffer,
        .cookie = cookie,
    };
}

void wal_queue_range(struct wal *wal,
                     uint64_t cookie,
                     const struct ring_part parts[2],
                     uint32_t part_count,
                     uint8_t *buffer)
{
    for (uint32_t i = 0; i < part_count; i++) {
        wal_queue_add(wal, cookie, &parts[i], buffer);
        buffer += parts[i].bytes;
    }
}

/* Fill in the node header of every entry of a write. Adds to the counter `body_bytes`, and returns
 * the number of entries. */
static uint32_t node_headers_add(struct wal *wal, const struct wal_write *write)
{
    uint32_t count = 0;
    uint32_t at = 0;
    while (at < write->byte_count) {
        uint8_t *entry = write->bytes + at;
        const struct entry_header *header = entry_header_of(entry);
        ASSERT(header->position == write->position + at);
        ASSERT(header->index == write->first.index + count);
        ASSERT(header->pages >= 1);
        const struct node_header node = {
            .node = wal->config.node,
            .store = wal->current.store,
            .epoch = wal->current.epoch,
            .durable_position = wal->durable_position,
            .position = header->position,
        };
        node_header_seal(entry, &node);
        wal->counters.body_bytes += header->body_bytes;
        at += header->pages * PAGE_BYTES;
        count++;
    }
    ASSERT(at == write->byte_count);
    ASSERT(write->first.index + count == write->last.index + 1);
    return count;
}

/* Whether the superblock must change before entries up to `end` may be written. */
static bool waits_for_superblock(const struct wal *wal, uint64_t end)
{
    bool truncates = wal->truncating || (wal->want_truncate && end > wal->truncate_position);
    return truncates || version_is_pending(wal) || members_are_pending(wal);
}

/* Whether all write slots are in use, or `end` lies beyond the window of unfinished writes. */
static bool has_too_much_in_flight(const struct wal *wal, uint64_t end)
{
    return wal->flight_tail - wal->flight_head == WRITES_MAX ||
           end - wal->durable_position > wal->geometry.window_bytes;
}

/* Whether the write would reach the start of the ring, or dropped bytes that are still being read.
 */
static bool overwrites_needed_bytes(const struct wal *wal, const struct wal_write *write)
{
    uint64_t full_position = wal->current.start_position + wal->geometry.ring_bytes;
    return write->position + write->byte_count > full_position ||
           wal_read_overlaps(wal, write->position, write->byte_count);
}

bool wal_write(struct wal *wal, const struct wal_write *write)
{
    ASSERT(wal->open);
    ASSERT(write->byte_count > 0);
    ASSERT(write->byte_count <= WRITE_BYTES_MAX);
    ASSERT(write->byte_count <= wal->geometry.window_bytes);
    uint64_t end = write->position + write->byte_count;
    if (wal->failed != 0 || waits_for_superblock(wal, end) || has_too_much_in_flight(wal, end) ||
        overwrites_needed_bytes(wal, write)) {
        wal->counters.writes_refused++;
        return false;
    }
    ASSERT(write->position == wal->next_position);
    ASSERT(write->first.index == wal->queued_last.index + 1);
    ASSERT(write->last.term <= wal->current.entry_term);
    wal->counters.entries += node_headers_add(wal, write);
    struct ring_part parts[2];
    uint32_t part_count = ring_split(&wal->geometry, write->position, write->byte_count, parts);
    uint64_t sequence = wal->flight_tail++;
    *flight_at(wal, sequence) =
        (struct flight){.end = end, .last = write->last, .ios_left = part_count};
    uint32_t slot = (uint32_t)(sequence % WRITES_MAX);
    wal_queue_range(wal, io_cookie(IO_LOG, slot), parts, part_count, write->bytes);
    wal->next_position = end;
    wal->queued_last = write->last;
    wal->counters.writes++;
    wal->counters.write_bytes += write->byte_count;
    return true;
}

void wal_set_hard_state(struct wal *wal, const struct hard_state *hard)
{
    ASSERT(wal->open);
    ASSERT(hard->term >= wal->current.term);
    ASSERT(hard->entry_term >= wal->current.entry_term);
    ASSERT(hard->entry_term <= hard->term);
    ASSERT(hard->vote <= NODE_ID_MAX);
    ASSERT(hard->vote_threshold.term <= hard->term);
    wal->hard = *hard;
    wal->want_hard_state = true;
}

void wal_set_members(struct wal *wal, const struct kept_members *members)
{
    ASSERT(wal->open);
    wal->want_members = wal->want_members || memcmp(&wal->members, members, sizeof *members) != 0;
    wal->members = *members;
}

void wal_set_members_ipv6(struct wal *wal, const struct kept_ipv6 *ipv6)
{
    ASSERT(wal->open);
    wal->want_members = wal->want_members || memcmp(&wal->members_ipv6, ipv6, sizeof *ipv6) != 0;
    wal->members_ipv6 = *ipv6;
}

void wal_set_diverged(struct wal *wal, uint64_t index)
{
    ASSERT(wal->open);
    wal->diverged_index = index;
    wal->want_members = true;
}

void wal_add_protection(struct wal *wal, uint32_t protection)
{
    wal->protection |= protection;
    wal->want_members = wal->want_members || wal->open;
}

void wal_set_feature_level(struct wal *wal, uint32_t level)
{
    ASSERT(wal->open);
    ASSERT(level >= LEVEL_FIRST);
    ASSERT(level <= LEVEL_NEWEST);
    uint16_t version = layout_version(level);
    wal->want_version = version > wal->want_version ? version : wal->want_version;
}

void wal_truncate(struct wal *wal, struct entry_id keep, uint64_t position)
{
    ASSERT(wal->open);
    ASSERT(!wal->want_truncate);
    ASSERT(!wal->truncating);
    ASSERT(position % PAGE_BYTES == 0);
    ASSERT(position >= wal->current.start_position);
    /* Nothing is queued above the position, or at least one queued entry is truncated. */
    ASSERT(position >= wal->next_position || keep.index < wal->queued_last.index);
    /* The page under repair belongs to a committed entry, which is never truncated. */
    ASSERT(!wal->repairing || wal->repair_position < position);
    wal->truncate_keep = keep;
    wal->truncate_position = position;
    wal->want_truncate = true;
}

void wal_trim(struct wal *wal, const struct log_start *start)
{
    ASSERT(wal->open);
    ASSERT(start->position >= wal->current.start_position);
    ASSERT(start->position <= wal->next_position);
    ASSERT(start->position % PAGE_BYTES == 0);
    wal->start = *start;
    wal->start_incomplete = false;
    wal->want_start = true;
}

void wal_trim_incomplete(struct wal *wal, const struct log_start *start)
{
    wal_trim(wal, start);
    wal->start_incomplete = true;
}

void wal_stop_begin(struct wal *wal)
{
    wal->stopping = true;
}

static void io_done(struct wal *wal, const struct disk_done *done, uint64_t now_ns)
{
    enum io_kind kind = io_cookie_kind(done->cookie);
    uint32_t slot = io_cookie_slot(done->cookie);
    if (kind == IO_READ) {
        wal_read_part_done(wal, slot, done->result);
        return;
    }
    if (kind == IO_SNAPSHOT_READ) {
        wal_snapshot_read_done(wal, done->result);
        return;
    }
    if (done->result != 0) {
        /* After a failed write, a later success does not prove that data is durable. */
        wal->failed = wal->failed == 0 ? done->result : wal->failed;
        return;
    }
    switch (kind) {
    case IO_LOG:
        ASSERT(slot < WRITES_MAX);
        ASSERT(wal->flights[slot].ios_left > 0);
        wal->flights[slot].ios_left--;
        break;
    case IO_SUPERBLOCK:
        wal->update_since_ns = 0; /* Time the write of the next copy separately (DISK_DEAD_NS). */
        wal_update_copy_done(wal, now_ns);
        break;
    case IO_WATERMARK:
        wal_watermark_done(wal);
        break;
    case IO_SNAPSHOT_WRITE:
        wal_snapshot_write_done(wal);
        break;
    case IO_CHECKPOINT:
        wal_checkpoint_write_done(wal);
        break;
    case IO_REPAIR:
        ASSERT(wal->repairing);
        wal->repairing = false;
        break;
    case IO_SNAPSHOT_READ:
    case IO_READ:
        ASSERT(false);
    }
}

static void durable_advance(struct wal *wal, uint64_t now_ns)
{
    while (!flights_none(wal)) {
        const struct flight *oldest = flight_at(wal, wal->flight_head);
        if (oldest->ios_left > 0) {
            return;
        }
        ASSERT(oldest->end > wal->durable_position);
        wal->durable_position = oldest->end;
        wal->durable_last = oldest->last;
        wal->last_write_ns = now_ns - oldest->submitted_ns;
        wal_delay_watermark(wal, now_ns);
        latency_record(&wal->write_latency, wal->last_write_ns);
        wal->flight_head++;
    }
}

/* Submit the queue. Requests that the disk does not accept now stay in it. */
static uint32_t queue_submit(struct wal *wal, uint64_t now_ns)
{
    if (wal->queue_count == 0) {
        return 0;
    }
    /* Log writes and reads are timed from the first attempt to submit them. */
    for (uint64_t i = wal->flight_head; i < wal->flight_tail; i++) {
        struct flight *flight = flight_at(wal, i);
        flight->submitted_ns = flight->submitted_ns == 0 ? now_ns : flight->submitted_ns;
    }
    for (uint32_t i = 0; wal->read_ios > 0 && i < READ_SLOTS; i++) {
        struct read_slot *read = &wal->reads[i];
        read->submitted_ns = read->submitted_ns == 0 ? now_ns : read->submitted_ns;
    }
    uint32_t submitted = disk_submit(wal->config.disk, wal->queue, wal->queue_count);
    wal->queue_count -= submitted;
    memmove(wal->queue, wal->queue + submitted, wal->queue_count * sizeof wal->queue[0]);
    return submitted;
}

/* Track since when a request has been in flight. Log writes and reads of the log have their own
 * times. */
static void since_track(bool in_flight, uint64_t *since_ns, uint64_t now_ns)
{
    if (!in_flight) {
        *since_ns = 0;
    } else if (*since_ns == 0) {
        *since_ns = now_ns;
    }
}

uint32_t wal_poll(struct wal *wal, uint64_t now_ns)
{
    ASSERT(wal->open);
    struct disk_done done[DISK_QUEUE_MAX];
    uint32_t completed = disk_poll(wal->config.disk, done, DISK_QUEUE_MAX);
    for (uint32_t i = 0; i < completed && wal->failed == 0; i++) {
        io_done(wal, &done[i], now_ns);
    }
    if (wal->failed != 0) {
        wal->queue_count = 0;
        return completed;
    }
    durable_advance(wal, now_ns);
    wal_update_begin(wal);
    wal_watermark_begin(wal, now_ns);
    if (UNLIKELY(wal->checkpoint.work != CHECKPOINT_NONE)) {
        wal_checkpoint_continue(wal);
        since_track(checkpoint_is_writing(wal), &wal->checkpoint_since_ns, now_ns);
    }
    since_track(wal->updating, &wal->update_since_ns, now_ns);
    since_track(wal->watermark_in_flight, &wal->watermark_since_ns, now_ns);
    since_track(wal->snapshot.work != SNAPSHOT_NONE, &wal->snapshot_since_ns, now_ns);
    since_track(wal->repairing, &wal->repair_since_ns, now_ns);
    return completed + queue_submit(wal, now_ns);
}

struct wal_durable wal_durable(const struct wal *wal)
{
    return (struct wal_durable){
        .epoch = wal->current.epoch,
        .index = wal->durable_last.index,
        .position = wal->durable_position,
    };
}

struct hard_state wal_hard_durable(const struct wal *wal)
{
    struct hard_state hard;
    superblock_get_hard_state(&wal->current, &hard);
    return hard;
}

uint64_t wal_update_count(const struct wal *wal)
{
    return wal->current.sequence;
}

struct log_start wal_start_durable(const struct wal *wal)
{
    return (struct log_start){
        .position = wal->current.start_position,
        .last = {.term = wal->current.start_term, .index = wal->current.start_index},
        .offset = wal->current.start_offset,
    };
}

uint64_t wal_epoch(const struct wal *wal)
{
    return wal->current.epoch;
}

uint64_t wal_store_id(const struct wal *wal)
{
    return wal->current.store;
}

uint64_t wal_incarnation(const struct wal *wal)
{
    return wal->current.incarnation;
}

uint64_t wal_ring_bytes(const struct wal *wal)
{
    return wal->geometry.ring_bytes;
}

bool wal_is_idle(const struct wal *wal)
{
    if (wal->failed != 0) {
        return wal->config.disk->in_flight == 0;
    }
    return log_is_quiet(wal) && !wal->watermark_in_flight && wal->snapshot.work == SNAPSHOT_NONE &&
           !wal->repairing && !checkpoint_is_writing(wal) &&
           !(wal->stopping && watermark_unrecorded(wal));
}

uint64_t wal_oldest_write_ns(const struct wal *wal)
{
    uint64_t oldest_ns = wal_earlier_ns(UINT64_MAX, wal->update_since_ns);
    oldest_ns = wal_earlier_ns(oldest_ns, wal->watermark_since_ns);
    oldest_ns = wal_earlier_ns(oldest_ns, wal->snapshot_since_ns);
    oldest_ns = wal_earlier_ns(oldest_ns, wal->checkpoint_since_ns);
    oldest_ns = wal_earlier_ns(oldest_ns, wal->repair_since_ns);
    if (!flights_none(wal)) {
        oldest_ns =
            wal_earlier_ns(oldest_ns, wal->flights[wal->flight_head % WRITES_MAX].submitted_ns);
    }
    return oldest_ns;
}

uint64_t wal_last_write_ns(const struct wal *wal)
{
    return wal->last_write_ns;
}

uint32_t wal_writes_in_flight(const struct wal *wal)
{
    return (uint32_t)(wal->flight_tail - wal->flight_head);
}

bool wal_only_appends(const struct wal *wal)
{
    return !wal->updating && !update_is_wanted(wal) && wal->snapshot.work == SNAPSHOT_NONE &&
           !wal->repairing && wal->read_ios == 0 && wal->read_done_count == 0 &&
           wal->checkpoint.work == CHECKPOINT_NONE && wal->queue_count == 0 && wal->failed == 0;
}

uint64_t wal_deadline_ns(const struct wal *wal)
{
    bool waits = wal->failed == 0 && !wal->watermark_in_flight && watermark_unrecorded(wal) &&
                 log_is_quiet(wal);
    return waits ? wal->watermark_due_ns : UINT64_MAX;
}

int wal_failed(const struct wal *wal)
{
    return wal->failed;
}

const struct latency *wal_write_latency(const struct wal *wal)
{
    return &wal->write_latency;
}

const struct wal_counters *wal_counters(const struct wal *wal)
{
    return &wal->counters;
}
