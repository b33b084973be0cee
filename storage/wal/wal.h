/* wal.h: the log of one replica on disk: writes, truncations, trims and reads of the running log.
 *
 * The caller queues entries and requests a hard state, a truncation or a new start. wal_poll()
 * submits the writes and collects their completions. wal_durable(), wal_hard_durable(), wal_epoch()
 * and wal_start_durable() return what is durable. Only wal_open() blocks.
 *
 * It must not know Raft: terms and votes are numbers that it stores. It keeps these rules
 * (docs/internals/storage.md, section 2; design D4 to D6):
 *   - Log writes in flight are disjoint, at most WRITES_MAX, and within WRITE_WINDOW_BYTES.
 *   - The durable watermark is the end of the contiguous prefix of completed writes.
 *   - The two copies of a superblock slot or of a snapshot are written one after the other. An
 *     update counts when both copies are durable. The start moves to a boundary only when both
 *     copies of its snapshot are durable; wal_install() has an order of its own.
 *   - A truncation begins only when everything below it is durable and no log write is in flight.
 *   - No entry is written before the superblock has the version of its feature level, and the
 *     voters of the last configuration.
 *   - A position is overwritten only after the superblock durably has a start above it.
 *   - A repair writes one page that is durable and committed. None begins while a truncation or a
 *     new start is requested or in progress, and neither of these begins while a repair is in
 *     flight. So the page still belongs to this log when the write ends. A page is never read and
 *     repaired at the same time.
 *   - A checkpoint is written only when its entries and their snapshots are durable.
 *   - After a failed or short write nothing more is submitted: wal_failed().
 */
#ifndef STORAGE_WAL_WAL_H
#define STORAGE_WAL_WAL_H

#include "engine/base/assert.h"
#include "engine/base/counter.h"
#include "engine/base/entry.h"
#include "engine/base/fault.h"
#include "engine/base/latency.h"
#include "engine/base/mem.h"
#include "storage/disk.h"
#include "storage/recovery/recover.h"

#include <stdint.h>

struct wal; /* Allocated by wal_create(). */
struct scan_log;

struct wal_config {
    uint64_t cluster;
    uint8_t node;
    struct disk *disk;          /* Borrowed; no other component uses it. */
    uint32_t lacked_protection; /* See struct recover_config. */
};

/* Which logs wal_open() accepts besides clean and torn ones. */
enum wal_accept {
    WAL_WHOLE, /* No others. */
    /* Logs that lost entries which no other node can supply: truncated after the whole prefix, and
     * with a vote threshold from then on (hard_state.vote_threshold). For a node with peers. */
    WAL_WITH_THRESHOLD,
    /* Suspect logs: truncated after the whole prefix, with the vote threshold lifted. The operator
     * discards the later entries, which may have been acknowledged. */
    WAL_DISCARD_SUSPECT,
    WAL_DISCARD_DAMAGED /* Damaged logs too: the operator discards entries that were durable. */
};

/* Contiguous entries, written as one. `bytes` is page aligned, lies in the caller's log memory, and
 * must not change until wal_durable() covers `last`. wal_write() adds the node header to each
 * entry. */
struct wal_write {
    uint8_t *bytes;
    uint64_t position;
    uint32_t byte_count; /* Of whole entries, at most WRITE_BYTES_MAX. */
    struct entry_id first;
    struct entry_id last;
};

struct wal_durable {
    uint64_t epoch;
    uint64_t index;
    uint64_t position; /* The end of the entry with that index. */
};

/* The start of a log with its snapshot: all that another log needs to begin there. */
struct wal_snapshot {
    struct log_start start;
    bool incomplete; /* See wal_trim_incomplete(). */
    uint32_t byte_count;
    uint8_t bytes[SNAPSHOT_BYTES_MAX];
};

/* What the entries up to a committed one have produced (storage/layout/checkpoint.h). */
struct wal_checkpoint {
    struct entry_id last;
    uint64_t position; /* Where that entry begins. */
    /* The snapshots of this segment and of all later ones have at most SNAPSHOT_SHORT_BYTES.
     * Changing this number makes the wal write all pages again. */
    uint64_t first_segment;
    uint32_t byte_count;
};

/* What wal_create() allocates from `mem`. */
uint64_t wal_memory_bytes(void);
struct wal *wal_create(struct mem *mem, const struct wal_config *config);

/* Recover the log and open it for writing: make the copies of the superblock and of the start's
 * snapshot equal, then durably raise epoch and incarnation, with the truncation position at the
 * log's end. `accept` says which logs are opened; `visit` gets what recovery reads.
 * Blocks: only at start-up.
 *
 * Returns 0, or a negative errno with `fault` set. A log that is refused for its content is not
 * written to; `found` then describes it, if it could be judged.
 */
MUST_USE int wal_open(struct wal *wal,
                      enum wal_accept accept,
                      const struct recover_visitor *visit,
                      struct recovery *found,
                      struct fault *fault);

/* Only read and judge the log, as wal_open() would. Returns like recover(). */
MUST_USE int wal_examine(struct wal *wal,
                         const struct recover_visitor *visit,
                         struct recovery *found,
                         struct fault *fault);

/* Set `fault` for a log that is not whole: what is wrong, and what the operator can do. The text
 * assumes that no peer can repair the log. If peers can, the caller discards the text. Returns
 * -EBADMSG. */
MUST_USE int wal_damage_refuse(const struct recovery *found, struct fault *fault);

/* The RECOVER_BUFFER_BYTES that wal_open() reads through. The caller may use them until wal_open()
 * has succeeded; every call of wal_open() overwrites them. */
uint8_t *wal_recover_buffer(struct wal *wal);
uint8_t *wal_checkpoint_buffer(struct wal *wal); /* The same rules; CHECKPOINT_BYTES_MAX. */

/* Queue a write. Entries follow each other without a gap, and their terms are at most
 * wal_hard_durable().entry_term.
 *
 * Returns false if nothing was queued: too much is in flight, the ring has no free space there, the
 * superblock lacks the version of the feature level or the voters, or a truncation is in progress.
 * Entries below a requested truncation are still accepted. Try again after polling, unless
 * wal_failed(): after a failed write it returns false for ever.
 */
MUST_USE bool wal_write(struct wal *wal, const struct wal_write *write);

/* Request a hard state, no lower than the durable one. A later request replaces an earlier one. */
void wal_set_hard_state(struct wal *wal, const struct hard_state *hard);

/* Store these members in the superblock. If their index or their voters have changed, writes of
 * entries wait until the superblock is durable. */
void wal_set_members(struct wal *wal, const struct kept_members *members);
void wal_set_members_ipv6(struct wal *wal, const struct kept_ipv6 *ipv6);

/* Keep this `diverged_index` in the superblock. */
void wal_set_diverged(struct wal *wal, uint64_t index);

/* Add these bits (engine/base/keys/protection.h) to the superblock. If the log is not open yet, its
 * opening writes them. */
void wal_add_protection(struct wal *wal, uint32_t protection);

/* Allow entries of this feature level (engine/base/level.h). No such entry is written before the
 * superblock has the version of that level. A lower level than before changes nothing. */
void wal_set_feature_level(struct wal *wal, uint32_t level);

/* Request a truncation after entry `keep`, which ends at `position`. The truncation is done when
 * wal_epoch() has risen by one. Until then the memory of queued entries above `keep` must not
 * change. The truncation waits for all entries up to `keep`, so the caller must queue those that it
 * has not queued yet. Only one truncation may be pending. */
void wal_truncate(struct wal *wal, struct entry_id keep, uint64_t position);

/* Request that the log starts at this boundary. The boundary's snapshot must have been passed to
 * wal_put_snapshot() before. The start moves when that snapshot and everything below the boundary
 * are durable. */
void wal_trim(struct wal *wal, const struct log_start *start);

/* Like wal_trim(), for a start from which the replicated state cannot be rebuilt completely. After
 * a restart recovery.start_incomplete reports this. */
void wal_trim_incomplete(struct wal *wal, const struct log_start *start);

/* Queue the snapshot of a segment boundary. `bytes`, at most SNAPSHOT_BYTES_MAX, are
 * copied. False: another snapshot is being written or checked; try again after polling. */
MUST_USE bool wal_put_snapshot(struct wal *wal,
                               const struct log_start *boundary,
                               const void *bytes,
                               uint32_t byte_count);

/* Begin to check both copies of the start's snapshot, and to restore a bad one from the other. The
 * counters show the result. The log must have been trimmed. False: nothing was begun; try again
 * after polling. */
MUST_USE bool wal_check_snapshot(struct wal *wal);

/* Like wal_check_snapshot(), and a later wal_poll() fills `snapshot` from a valid copy. If both
 * copies are bad, `snapshot` does not change. */
MUST_USE bool wal_read_snapshot(struct wal *wal, struct wal_snapshot *snapshot);

/* Replace the log with an empty one that begins at the snapshot, above the present start. The wal
 * must be idle. `snapshot` is copied. The replacement is done when wal_epoch() has risen by one;
 * until then the caller must not write entries, truncate or trim. After a power cut the disk has
 * the old log or the new one. */
void wal_install(struct wal *wal, const struct wal_snapshot *snapshot);

/* Whether a checkpoint waits or is being written. Meanwhile no other one may be put or written. */
bool wal_checkpoint_is_busy(const struct wal *wal);

/* Change some bytes of the next checkpoint. All other bytes keep their last values. */
void wal_checkpoint_put(struct wal *wal, uint32_t at, const void *bytes, uint32_t byte_count);

/* Compute the CRC of one page of the next checkpoint, unless the CRC is known. Returns whether the
 * call has computed it. A caller can spread this work, which wal_poll() would otherwise do for many
 * pages at once. */
bool wal_checkpoint_sum(struct wal *wal, uint32_t page);

/* Whether the log has room for this checkpoint. The room never shrinks, until wal_install(). */
MUST_USE bool wal_checkpoint_fits(const struct wal *wal, const struct wal_checkpoint *checkpoint);

/* Request a checkpoint with the bytes of wal_checkpoint_put(), which must fit. The snapshots of all
 * boundaries up to its entry must have been passed to wal_put_snapshot() before. */
void wal_checkpoint_write(struct wal *wal, const struct wal_checkpoint *checkpoint);

/* Write page `number` of a durable, committed entry in its place, because the page there is not
 * intact. `entry` has passed entry_check(), and must not change until wal_repairing() is false. The
 * entry gets a node header of the current epoch, whose durable position is the entry's own
 * position. False: nothing was queued; try again after polling. */
MUST_USE bool wal_repair(struct wal *wal, uint8_t *entry, uint32_t number);
bool wal_repairing(const struct wal *wal);

/* Read whole pages of the log into `buffer`, at most 4 * ENTRY_BYTES_MAX. The range may cross the
 * ring's end. The pages are not checked. False: the queue is full, or one of the pages is being
 * repaired. */
MUST_USE bool
wal_read(struct wal *wal, uint64_t position, uint32_t byte_count, void *buffer, uint32_t cookie);

/* Get the cookie of a completed read. Returns false if there is none. Pages that the disk could not
 * read are filled with bytes that fail every check. */
MUST_USE bool wal_read_done(struct wal *wal, uint32_t *cookie);

/* Submit what is queued as one batch, collect completions, and write a watermark page when the log
 * has been idle for long enough. Returns the number of requests submitted and completed. */
uint32_t wal_poll(struct wal *wal, uint64_t now_ns);

/* Describe the log for scan_page_judge() and scan_page_is_intact(). The result has no disk. */
struct scan_log wal_scan_log(const struct wal *wal);

/* What is durable. Within an epoch it never decreases. */
struct wal_durable wal_durable(const struct wal *wal);
struct hard_state wal_hard_durable(const struct wal *wal);
/* How often the superblock, which has the hard state and the start, has changed on the disk. */
uint64_t wal_update_count(const struct wal *wal);
struct log_start wal_start_durable(const struct wal *wal);
uint64_t wal_epoch(const struct wal *wal); /* As durable in the superblock. */
uint64_t wal_store_id(const struct wal *wal);
uint64_t wal_incarnation(const struct wal *wal);
uint64_t wal_ring_bytes(const struct wal *wal);

/* Whether nothing but reads is requested, queued or in flight. After wal_stop_begin() the last
 * watermark page must be durable too. After a failed write: whether the disk has no request in
 * flight, reads included. */
bool wal_is_idle(const struct wal *wal);
/* Log writes that are queued or in flight. */
uint32_t wal_writes_in_flight(const struct wal *wal);
/* How long the latest log write took; 0: there was none. */
uint64_t wal_last_write_ns(const struct wal *wal);
/* The start time of the oldest write in flight, counting the reads of a snapshot check too;
 * UINT64_MAX: there is none. Requests are timed from the first attempt to submit them. */
uint64_t wal_oldest_write_ns(const struct wal *wal);
/* The same for the requests of wal_read(). */
uint64_t wal_oldest_read_ns(const struct wal *wal);
/* Whether nothing waits to be submitted or collected, and only entries and watermark pages are in
 * flight. */
bool wal_only_appends(const struct wal *wal);
/* When wal_poll() must be called even without a completion; UINT64_MAX: never. */
uint64_t wal_deadline_ns(const struct wal *wal);
/* 0, or the negative errno of the write that failed. The replica must stop. */
int wal_failed(const struct wal *wal);
/* Begin a clean stop: from now on, a watermark page is written as soon as the log is quiet, without
 * the usual wait. Writes are still accepted, but no repair or snapshot check. Poll until
 * wal_is_idle(). */
void wal_stop_begin(struct wal *wal);

/* clang-format off */
#define WAL_COUNTERS(X) \
    X(writes) X(write_bytes) X(entries) X(superblock_updates) X(watermark_pages) X(states) \
    X(states_bad) X(states_mended) X(cuts) X(reads) X(read_bytes) X(writes_refused) X(repairs) \
    X(body_bytes)
/* clang-format on */
COUNTERS_DECLARE(wal, WAL_COUNTERS);
const struct wal_counters *wal_counters(const struct wal *wal);

/* The latency of log writes, from submission until the write and all earlier ones are durable. */
const struct latency *wal_write_latency(const struct wal *wal);

#endif
