/* checkpoint.h: the checkpoints on disk: where their pages are, and how they are read.
 *
 * A checkpoint is the state that the log has produced up to one committed entry. With it, recovery
 * need not read the entries below. The log has two areas, which get checkpoints in turn, so a crash
 * damages at most the newer one. A checkpoint only saves time: the log is complete without it.
 *
 * An area begins before the snapshots, and continues in the unused ends of their slots. So it grows
 * with the log, and the log of every version has room for it.
 *
 * It must not know what the bytes of a checkpoint mean.
 */
#ifndef STORAGE_LAYOUT_CHECKPOINT_H
#define STORAGE_LAYOUT_CHECKPOINT_H

#include "storage/recovery/scan.h"

constexpr uint32_t CHECKPOINT_PAGES_MAX = CHECKPOINT_BYTES_MAX / PAGE_BYTES;

static inline uint32_t checkpoint_page_count(const struct checkpoint_header *header)
{
    return (header->byte_count + PAGE_BYTES - 1) / PAGE_BYTES;
}

static inline uint16_t checkpoint_other_area(uint16_t area)
{
    return (uint16_t)((area + 1u) % CHECKPOINT_AREAS);
}

/* How many bytes an area holds if it may use the ends of this many snapshot slots. */
uint64_t checkpoint_room_bytes(uint64_t slot_count);

/* Where page `number` of a checkpoint's bytes is in the file, with the pages that follow it without
 * a gap. */
struct ring_part checkpoint_part(const struct geometry *geometry,
                                 const struct checkpoint_header *header,
                                 uint32_t number);

/* Read the headers of both areas through `page`. Stores those that are valid and belong to this
 * log, the newer one first, and returns their number. Blocks. */
uint32_t checkpoint_read_headers(const struct scan_log *log,
                                 uint8_t *page,
                                 struct checkpoint_header headers[CHECKPOINT_AREAS]);

/* Read a checkpoint into `bytes` (CHECKPOINT_BYTES_MAX, page aligned). False: it is damaged, or was
 * not written completely. Blocks. */
MUST_USE bool
checkpoint_read(const struct scan_log *log, const struct checkpoint_header *header, uint8_t *bytes);

#endif
