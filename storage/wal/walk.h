/* walk.h: list everything in a log in order, past any damage, for offline tools.
 *
 * recover() judges the log. A walk shows each entry and each hole from the log's start to the end
 * of the window. It has no rules of its own: storage/recovery/scan.h judges the pages, and
 * recover_entry_counts() says which entries above the prefix count. After unreadable pages it
 * continues at the next page that begins an entry.
 *
 * It only reads, and must not know what its caller prints.
 */
#ifndef STORAGE_WAL_WALK_H
#define STORAGE_WAL_WALK_H

#include "storage/recovery/recover.h"
#include "storage/recovery/scan.h"

#include <stdint.h>

enum walk_status {
    /* Entries whose headers can be read. docs/operating/repair.md has the same list for users. */
    WALK_OK,       /* Whole, and follows the entry before it. */
    WALK_APART,    /* Whole; the entries before it are missing, so whether it follows is unknown. */
    WALK_BROKEN,   /* Whole, but it names another predecessor than the log has. */
    WALK_REPLACED, /* Whole, but a later write of its place was lost. */
    WALK_TORN,     /* Some of its pages were never written. */
    WALK_BAD,      /* Some of its pages are bad, or it contradicts itself. */
    WALK_STALE,    /* Void, or older than the entries below it. */
    /* Runs of pages that begin no entry. */
    WALK_REST,    /* Later pages of an entry whose first page is missing. */
    WALK_ABSENT,  /* Never written, or last written in an earlier generation of the ring. */
    WALK_GARBAGE, /* Bad pages. */
    WALK_STATUS_COUNT
};

struct walk_item {
    enum walk_status status;
    uint64_t position;
    uint64_t bytes;  /* To the next item. */
    bool proven;     /* A part of recovery's prefix. */
    bool damage;     /* A part of what makes the log damaged or suspect. */
    const char *why; /* The reason for the status; nullptr for WALK_OK. */
    uint32_t page;   /* Of an entry: the page that `why` refers to. */
    uint32_t bad_pages;
    struct entry_id after; /* The last entry before it whose headers can be read. */
    /* Entries only: `bytes` long, valid until the next call. Those of TORN and BAD entries are
     * damaged. */
    const uint8_t *entry;
    struct node_header node; /* Entries only: their headers, which are valid. */
    struct entry_header header;
};

struct walk {
    struct scan scan;
    const struct recovery *found;
    uint64_t position;
    struct entry_id last; /* The last entry that counts, also if it is damaged. */
    bool after_gap;       /* Pages between that entry and `position` begin no entry. */
};

/* Begin at the log's start. `found` is the result of recover() and must outlive the walk. `buffer`
 * has RECOVER_BUFFER_BYTES and is page aligned. */
void walk_init(struct walk *walk, struct disk *disk, const struct recovery *found, uint8_t *buffer);

/* Continue at an entry of the prefix, or at the end of the prefix. `last` is the entry before. */
void walk_seek(struct walk *walk, uint64_t position, struct entry_id last);

/* The item of an entry that recover() has passed to its visitor, if the log turns out whole. So a
 * caller need not read the prefix again. */
struct walk_item walk_item_of(const uint8_t *entry);

/* Return the next item. False: the log ends, or the disk hangs (disk_check()). */
MUST_USE bool walk_next(struct walk *walk, struct walk_item *item);

const char *walk_status_name(enum walk_status status);

static inline bool walk_is_entry(const struct walk_item *item)
{
    return item->status <= WALK_STALE;
}

/* All bytes of the entry are as the leader made them. */
static inline bool walk_is_whole(const struct walk_item *item)
{
    return item->status <= WALK_REPLACED;
}

/* The entry is whole, and nothing shows that it does not belong to the log. */
static inline bool walk_is_sound(const struct walk_item *item)
{
    return item->status == WALK_OK || item->status == WALK_APART;
}

#endif
