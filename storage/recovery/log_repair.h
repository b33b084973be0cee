/* log_repair.h: restore a damaged or suspect log in place, entry by entry, before it is opened.
 *
 * The repair requests one entry at a time, by term, index and end position; the caller gets it from
 * another node. Term and index identify an entry for ever, and its page marks prove its bytes, so
 * any node may supply it. The lowest entry that counts above the prefix names its predecessor; the
 * truncation position and the watermark page name the last entry below them. From there the repair
 * goes down: each restored entry names the one below, until the prefix or an intact entry is
 * reached. Then it continues with the next hole (docs/internals/storage.md, section 4).
 *
 * Invariant: only pages that are not intact are written, and epoch and truncation stay. So a crash
 * during the repair removes no evidence, and the log accepts no new entries.
 *
 * Calls block on the disk and may read the whole log, because the node takes part in nothing
 * meanwhile. It must not know peers.
 */
#ifndef STORAGE_RECOVERY_LOG_REPAIR_H
#define STORAGE_RECOVERY_LOG_REPAIR_H

#include "storage/recovery/recover.h"
#include "storage/recovery/scan.h"

#include <stdint.h>

enum log_repair_state {
    LOG_REPAIR_WANTS, /* The entry `want` is missing. */
    /* No entry of another node can complete the log: the missing entry is unknown, or was never
     * committed. wal_open() accepts the log with WAL_WITH_THRESHOLD, unless found.beyond_repair. */
    LOG_REPAIR_LOST,
    LOG_REPAIR_WHOLE, /* wal_open() accepts the log. */
};

struct wanted_entry {
    struct entry_id id;
    uint64_t end_position; /* Of its last page. */
};

struct log_repair {
    struct disk *disk;
    uint64_t cluster;
    uint8_t node;
    uint8_t *buffer; /* RECOVER_BUFFER_BYTES */
    uint8_t *checkpoint_buffer;
    /* From the last recovery. end_position and last advance with the repair. */
    struct recovery found;
    struct scan scan;
    enum log_repair_state state;
    struct wanted_entry want;
    uint64_t incarnation;
    uint64_t entries_restored;
    uint64_t pages_written;
};

struct log_repair_config {
    struct disk *disk; /* Borrowed; no other component uses it meanwhile. */
    uint64_t cluster;
    uint8_t node;
    uint8_t *buffer; /* RECOVER_BUFFER_BYTES, page aligned; borrowed. */
    /* As in recover_config, or nullptr. The repair then ignores the entries below the checkpoint.
     */
    uint8_t *checkpoint_buffer;
};

/* Begin with a log that recovery found damaged or suspect: make the superblock's copies equal,
 * durably raise the incarnation alone, and recover. Returns 0, or a negative errno with `fault`
 * set. */
MUST_USE int log_repair_begin(struct log_repair *repair,
                              const struct log_repair_config *config,
                              struct fault *fault);

/* Recover again, and set `state` and `want`. Reads the whole ring if the log is damaged. Returns
 * 0, or a negative errno with `fault` set. */
MUST_USE int log_repair_recover(struct log_repair *repair, struct fault *fault);

/* Write an entry in its place if it is the one in `want`, and find the next missing one. `entry`
 * has passed entry_check(); it gets a new node header.
 *
 * Returns 0; -EINVAL if it is another entry, which is not written; or the errno of a failed read or
 * write, with `fault` set, after which the node must stop.
 */
MUST_USE int log_repair_write(struct log_repair *repair, uint8_t *entry, struct fault *fault);

/* The caller has found out that the entry in `want` was never committed. Restore neither this entry
 * nor later ones: the state becomes LOG_REPAIR_LOST. */
void log_repair_give_up(struct log_repair *repair);

/* For a peer: read the entry `wanted` from this log into `entry` (ENTRY_BYTES_MAX, page aligned).
 * False: this log does not have it, or it is not intact. */
MUST_USE bool
log_repair_read(struct log_repair *repair, const struct wanted_entry *wanted, uint8_t *entry);

/* Find the entry `wanted` in `bytes`, which were read from the ring and end where the entry ends.
 * Returns its first byte, or nullptr: it is not there, or not intact. */
const uint8_t *log_repair_find(const struct wanted_entry *wanted,
                               uint64_t cluster,
                               const uint8_t *bytes,
                               uint32_t count);

#endif
