/* snapshot.h: the snapshots of segment boundaries on disk: where they are, how they are encoded,
 * checked, read and repaired.
 *
 * Each snapshot has two copies, in different halves of their region. The log's start moves to a
 * boundary only when both copies are durable. So a bad copy there means corruption, or a crash in
 * wal_install(). The other copy restores it.
 *
 * It must not know what the bytes of a snapshot mean.
 */
#ifndef STORAGE_LAYOUT_SNAPSHOT_H
#define STORAGE_LAYOUT_SNAPSHOT_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "storage/recovery/scan.h"

#include <stdint.h>

/* Where a copy of a boundary's snapshot is in the file. */
uint64_t snapshot_offset(const struct geometry *geometry, uint64_t segment, uint32_t copy);

/* The log and the boundary that a snapshot belongs to. */
struct snapshot_id {
    uint64_t cluster;
    uint64_t store;
    uint64_t segment;
};

/* Make a snapshot in `pages` (SNAPSHOT_SLOT_BYTES). Returns the bytes to write, whole pages. */
uint32_t snapshot_encode(uint8_t *pages,
                         const struct snapshot_id *id,
                         const struct log_start *boundary,
                         const void *bytes,
                         uint32_t byte_count);

/* The size of the snapshot that begins with page `head`, in whole pages; PAGE_BYTES if that page is
 * not valid. */
uint32_t snapshot_used_bytes(const uint8_t *head);

/* Check a snapshot and count its bytes. Returns nullptr, or what is wrong. */
const char *snapshot_check(const uint8_t *pages,
                           const struct snapshot_id *id,
                           const struct log_start *boundary,
                           uint32_t *byte_count);

/* Read the pages that the copy at `offset` uses, unchecked. False: a read failed. Blocks. */
MUST_USE bool snapshot_read_copy(struct disk *disk, uint64_t offset, uint8_t *pages);

/* Both copies of a snapshot as read. */
struct snapshot_copies {
    const char *errors[SNAPSHOT_COPIES]; /* nullptr: the copy is valid. */
    uint8_t *pages;                      /* Of the first valid copy; nullptr: none. */
    uint32_t byte_count;                 /* Of the snapshot's bytes, which follow the first page. */
};

/* Read both copies of the snapshot at `boundary` into `pages` (SNAPSHOT_COPIES *
 * SNAPSHOT_SLOT_BYTES, page aligned) and check them. Reads only the pages that they use. Blocks. */
struct snapshot_copies
snapshot_read(const struct scan_log *log, const struct log_start *boundary, uint8_t *pages);

/* Overwrite the bad copy with the valid one, durably. Returns 0, or a negative errno with `fault`
 * set. Blocks: only at start-up. */
MUST_USE int snapshot_repair(const struct scan_log *log,
                             const struct log_start *boundary,
                             const struct snapshot_copies *copies,
                             struct fault *fault);

#endif
