/* segment.h: the geometry of the ring: file offsets of positions, and segment boundaries.
 *
 * A position is a byte of the endless log; position p is stored at byte p % ring_bytes of the ring.
 * So a range is contiguous, or has two parts at the ring's end. Entries may cross a segment
 * boundary: the log starts at the first entry at or after a boundary, and the boundary's number is
 * position / segment_bytes.
 *
 * Only arithmetic: it reads and writes no disk.
 */
#ifndef STORAGE_LAYOUT_SEGMENT_H
#define STORAGE_LAYOUT_SEGMENT_H

#include "engine/base/assert.h"
#include "storage/layout/layout.h"

#include <stdint.h>

struct geometry {
    uint64_t ring_offset; /* Of the ring in the file. */
    uint64_t ring_bytes;
    uint64_t segment_bytes;
    uint64_t window_bytes; /* The most bytes of log writes in flight. */
    uint64_t segment_count;
};

/* A contiguous part of a range, by its offset in the file. */
struct ring_part {
    uint64_t offset;
    uint32_t bytes;
};

/* Derive the geometry from the numbers of a superblock. False: they are invalid. */
MUST_USE bool geometry_init(struct geometry *geometry,
                            uint64_t ring_bytes,
                            uint64_t segment_bytes,
                            uint64_t window_bytes);

/* The most bytes that `retention` may be on this ring; 0: the ring is too small for any. The log is
 * trimmed by whole segments, and a new segment must fit while the oldest one is trimmed. So two
 * segments, the largest entry and the reserve stay free. */
uint64_t geometry_retention_max(const struct geometry *geometry);

/* The most bytes of entries in a ring before a leader refuses appends because the log is full. The
 * largest entry and the reserve stay free. */
uint64_t segment_room_bytes(uint64_t ring_bytes);

/* Derive the geometry with the most whole segments that fit the file. False: fewer than
 * SEGMENTS_MIN fit, or a number is invalid. */
MUST_USE bool geometry_fit(struct geometry *geometry,
                           uint64_t file_bytes,
                           uint64_t segment_bytes,
                           uint64_t window_bytes);

/* The smallest file that holds SEGMENTS_MIN segments. segment_bytes 0 means SEGMENT_BYTES_DEFAULT.
 */
uint64_t geometry_file_bytes_min(uint64_t segment_bytes);

/* The bytes of a file with this geometry. */
uint64_t geometry_file_bytes(const struct geometry *geometry);

/* Split [position, position + bytes), at most ring_bytes, into its one or two parts. Returns how
 * many. */
uint32_t ring_split(const struct geometry *geometry,
                    uint64_t position,
                    uint32_t bytes,
                    struct ring_part parts[2]);

/* Where the page at a position is in the file. */
static inline uint64_t ring_page_offset(const struct geometry *geometry, uint64_t position)
{
    return geometry->ring_offset + position % geometry->ring_bytes;
}

/* The number of the boundary at or below a position. */
static inline uint64_t segment_number(const struct geometry *geometry, uint64_t position)
{
    return position / geometry->segment_bytes;
}

#endif
