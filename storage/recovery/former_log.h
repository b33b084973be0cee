/* former_log.h: find what is left of a log on a disk whose superblocks are gone. Reads only.
 *
 * Without a superblock the beginning of the ring is unknown. But it is a multiple of
 * LAYOUT_RING_ALIGN, and of ENTRY_PAGES_MAX written pages at least one begins an entry. So a few
 * pages after each multiple show whether the disk held a log. In the ring of a node that joined
 * later, the first entry can be anywhere. Then a watermark page or a snapshot names an entry.
 */
#ifndef STORAGE_RECOVERY_FORMER_LOG_H
#define STORAGE_RECOVERY_FORMER_LOG_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "storage/disk.h"

#include <stdint.h>

/* The log that the disk held. */
struct former_log {
    uint64_t cluster;
    uint8_t node; /* 0: unknown. */
};

/* Find an entry, or a page that names one. `buffer` has FORMER_LOG_READ_BYTES and is page aligned.
 * Blocks for a bounded number of reads. The caller must check afterwards whether the disk hangs. */
constexpr uint32_t FORMER_LOG_READ_BYTES = (ENTRY_PAGES_MAX + 1u) * PAGE_BYTES;
MUST_USE bool former_log_find(struct disk *disk, uint8_t *buffer, struct former_log *former);

/* `result` and `fault` say that the disk has no superblock. If it held a log all the same, set
 * `fault` for a damaged log and return -EBADMSG; if the disk hangs, set and return that error.
 * Otherwise return `result`. */
MUST_USE int former_log_refuse(struct disk *disk, uint8_t *buffer, int result, struct fault *fault);

#endif
