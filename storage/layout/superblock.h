/* superblock.h: the two superblock slots of two copies each, and the two watermark pages.
 *
 * Update n goes to slot n & 1: first copy 0, then copy 1. It is complete when both are durable. So
 * a crash damages at most one copy of one slot. A slot without a valid copy means corruption: the
 * last vote may be lost, and the node must not start. Recovery uses the valid copy with the highest
 * sequence, even if the update was not complete.
 */
#ifndef STORAGE_LAYOUT_SUPERBLOCK_H
#define STORAGE_LAYOUT_SUPERBLOCK_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/hard_state.h"
#include "storage/disk.h"
#include "storage/layout/layout.h"

#include <stdint.h>

#define REPLACE_LOG_ADVICE                                                                         \
    "If other nodes serve, replace this one with `thole member replace`; if not, keep the file"

/* All four copies as read, and the newest valid one. */
struct superblock_set {
    struct superblock copies[SUPERBLOCK_SLOTS][SUPERBLOCK_COPIES];
    bool valid[SUPERBLOCK_SLOTS][SUPERBLOCK_COPIES];
    struct superblock newest;
    bool absent; /* None of the four pages has the magic of a superblock, of any version. */
};

/* Whether any copy is valid; then `newest` is one of them. */
bool superblock_set_any_valid(const struct superblock_set *set);

/* Put `count` bytes at the beginning of a page, fill it with zeros and add the CRC. */
void layout_page_seal(uint8_t *page, const void *head, uint32_t count);
bool layout_page_valid(const uint8_t *page);

/* Copy the hard state from and to the members of a superblock. */
void superblock_get_hard_state(const struct superblock *superblock, struct hard_state *hard);
void superblock_set_hard_state(struct superblock *superblock, const struct hard_state *hard);

/* Make the page of a superblock, with its magic. */
void superblock_encode(const struct superblock *superblock, uint8_t *page);

/* Mark a disk while a restore fills it: superblock_load() refuses it with -EINPROGRESS. The last
 * superblock copy that storage_format() writes replaces the mark. Returns 0 or -errno. */
MUST_USE int superblock_mark_unfinished(struct disk *disk, uint8_t *page);

/* Where the page of that mark is in the file. */
uint64_t superblock_unfinished_at(void);

/* Read all copies through `page` (PAGE_BYTES, page aligned) and choose the newest. Returns 0, or a
 * negative errno with `fault` set: not formatted, not a log, unfinished, a newer or older version,
 * or a slot without a valid copy. */
MUST_USE int
superblock_load(struct disk *disk, uint8_t *page, struct superblock_set *set, struct fault *fault);

/* Make the two copies of each slot equal, durably. Writes nothing if they are. Blocks: only at
 * start-up. */
MUST_USE int superblock_repair(struct disk *disk,
                               uint8_t *page,
                               struct superblock_set *set,
                               struct fault *fault);

/* Write both copies, one after the other, durably. Blocks: only at start-up and format. */
MUST_USE int superblock_store(struct disk *disk,
                              uint8_t *page,
                              const struct superblock *superblock,
                              struct fault *fault);

void watermark_encode(const struct watermark *watermark, uint8_t *page);

/* Whether the page is a watermark page of this log. */
MUST_USE bool watermark_decode(const uint8_t *page,
                               uint64_t cluster,
                               uint64_t store,
                               struct watermark *watermark);

#endif
