/* scan.h: read a log in order and check every entry; judge single pages of the ring.
 *
 * Recovery, the offline tools and the benchmark's verifier use it. The verifier reads a live log
 * through a descriptor of its own while the replica writes. Reads are large; after a failed read
 * the scan finds the unreadable pages by bisecting, and treats them as bad.
 *
 * It knows what a valid entry is and where it belongs, but not what the end of a log means.
 */
#ifndef STORAGE_RECOVERY_SCAN_H
#define STORAGE_RECOVERY_SCAN_H

#include "engine/base/assert.h"
#include "engine/base/entry.h"
#include "storage/disk.h"
#include "storage/layout/segment.h"
#include "storage/recovery/recover.h"

#include <stdint.h>

/* The log to read. At or above truncate_position an entry counts only if it has `epoch`, below it
 * any epoch up to that one. A reader of a live log sets both to UINT64_MAX: every epoch counts. */
struct scan_log {
    struct disk *disk;
    struct geometry geometry;
    uint64_t cluster;
    uint64_t store;
    uint64_t epoch;
    uint64_t truncate_position;
    uint64_t limit;       /* No page at or above it is read: log start + ring bytes. */
    uint32_t chunk_bytes; /* Of one read: ENTRY_BYTES_MAX to RECOVER_BUFFER_BYTES, whole pages. */
};

struct scan {
    struct scan_log log;
    uint8_t *buffer; /* RECOVER_BUFFER_BYTES, page aligned; borrowed. */
    uint64_t buffer_position;
    uint32_t buffer_bytes; /* Valid from buffer_position on. */
    uint32_t unreadable_pages;
    uint64_t position;    /* Of the next entry. */
    struct entry_id last; /* The entry before it. */
    bool broken;     /* The entry at `position` is whole, but its content contradicts itself. */
    const char *why; /* Why the last scan_next() returned no entry. */
};

enum scan_result {
    SCAN_ENTRY,
    SCAN_END, /* The next entry was not written, or only a part of it. */
    SCAN_BAD, /* A page of the next entry is bad. */
};

/* The log on `disk` as its superblock describes it. */
struct scan_log scan_log_from(struct disk *disk, const struct recovery *found);

void scan_init(struct scan *scan,
               const struct scan_log *log,
               uint8_t *buffer,
               uint64_t position,
               struct entry_id last);

/* Return the next entry in `entry`, which is valid until the next call. In a live log every call
 * after SCAN_END or SCAN_BAD reads again: the log may have grown, and a page read in the middle of
 * its write may be whole now. */
MUST_USE enum scan_result scan_next(struct scan *scan, const uint8_t **entry);

/* `bytes` of the ring from `position`, from the buffer or the disk; valid until the next call. At
 * most ENTRY_BYTES_MAX, and not above the limit. */
const uint8_t *scan_pages(struct scan *scan, uint64_t position, uint32_t bytes);

/* The same for one page, without reading ahead. */
const uint8_t *scan_single_page(struct scan *scan, uint64_t position);

/* The state of a page of the ring, judged without knowing which entry should be there
 * (docs/internals/storage.md, section 3). */
struct scan_page {
    enum page_state state; /* VALID: written for this position, in any term and epoch. */
    /* An entry begins here, and its headers can be read. The page may be bad all the same. */
    bool begins_entry;
    const char *why; /* Why it is bad or absent. */
};
struct scan_page
scan_page_judge(const struct scan_log *log, uint64_t position, const uint8_t *page);

/* Whether an entry of this epoch counts at this position. False: a truncation made it void. */
static inline bool scan_epoch_counts(const struct scan_log *log, uint64_t epoch, uint64_t position)
{
    return epoch <= log->epoch && (epoch == log->epoch || position < log->truncate_position);
}

/* Whether the page `here`, as read from `position`, is valid, not void, and equal to `page`. The
 * node headers may differ. */
bool scan_page_is_intact(const struct scan_log *log,
                         uint64_t position,
                         const uint8_t *here,
                         const uint8_t *page);

#endif
