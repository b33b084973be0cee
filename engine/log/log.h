/* log.h: the log in memory: the newest entries, and an index of all entries on disk.
 *
 * The memory is a ring of `ring_bytes`. The entry at position p begins at ring + p % ring_bytes,
 * and never wraps: behind the ring there is room for the largest entry. So entries that are
 * adjacent on disk are adjacent in memory too, except at the ring's end, and one write can cover
 * several.
 *
 * Invariant: the memory of an entry is reused only after the entry is durable on this node, or
 * truncated. All writers get their memory from log_reserve(). For older entries a sparse index of
 * the disk has the first entry that begins in each stride.
 *
 * Must not know frames, the meaning of terms, or devices. One thread, no locks.
 */
#ifndef ENGINE_LOG_LOG_H
#define ENGINE_LOG_LOG_H

#include "engine/base/assert.h"
#include "engine/base/entry.h"
#include "engine/base/mem.h"
#include "storage/recovery/recover.h"

#include <stdint.h>

/* What the log knows of an entry without its bytes. */
struct log_entry {
    uint64_t term;
    uint64_t position;
    uint64_t first_offset;
    uint64_t time_ns;
    uint32_t body_bytes;
    uint32_t record_count;
    uint32_t header_crc;
    uint8_t pages;
    enum entry_kind kind;
};

/* An entry from which one can read on. */
struct log_cursor {
    uint64_t position;
    uint64_t index;
    uint64_t first_offset;
    uint64_t time_ns; /* 0: it has none, or the cursor is the log's start. */
};

struct log {
    uint8_t *ring;
    uint64_t ring_bytes;
    struct log_entry *entries; /* By index & entry_mask. */
    uint64_t entry_mask;
    struct log_cursor *strides; /* By position / stride_bytes % stride_count; index 0: none. */
    uint64_t stride_bytes;
    uint64_t stride_count;
    struct log_start start;     /* Where the first kept entry begins. */
    struct entry_id last;       /* The last entry. */
    uint64_t end_position;      /* Where it ends. */
    uint64_t next_offset;       /* Of the next client record. */
    uint64_t last_time_ns;      /* leader_time_ns of the entry that was appended last, ... */
    uint64_t last_wall_ns;      /* ... and its time_ns. A truncation keeps both. */
    uint64_t trimmed_wall_ns;   /* The time of the last trimmed record; UINT64_MAX: not known. */
    uint64_t known_index;       /* `entries` has all entries from this one on. */
    uint64_t resident_position; /* The ring has all bytes from this position on. */
};

/* `ring_bytes` is the size of the log in memory, a power of two. */
uint64_t log_memory_bytes(uint64_t ring_bytes);
void log_init(struct log *log, struct mem *mem, uint64_t ring_bytes);

/* The size of the log on disk, which decides the size of the index. */
struct log_disk {
    uint64_t ring_bytes;
    uint64_t segment_count;
};

/* Begin with an empty log at `start`. */
void log_begin(struct log *log, const struct log_start *start, struct log_disk disk);

/* Get the memory of [position, position + bytes), to write an entry there. `position` must not be
 * below end_position. Returns nullptr if the entries that the memory holds are not all below
 * `durable_position`. */
uint8_t *log_reserve(struct log *log, uint64_t position, uint32_t bytes, uint64_t durable_position);

/* Append an entry. Its bytes are in the ring (`resident`), or only on disk. */
void log_append(struct log *log, const struct entry_header *header, bool resident);

/* Let an empty log end with this entry of the disk. The caller fills `strides` up to it. */
void log_skip_to(struct log *log, const struct entry_header *header);

/* Truncate the log, so that it ends at `end`. */
struct log_end {
    struct entry_id last;
    uint64_t position;
    uint64_t next_offset;
};
void log_truncate(struct log *log, const struct log_end *end);

/* The log now begins at `start`. */
void log_trim(struct log *log, const struct log_start *start);

/* An entry without its bytes. Returns nullptr if it is too old or above the last one. */
const struct log_entry *log_entry(const struct log *log, uint64_t index);

/* The bytes of an entry. Returns nullptr if they are no longer in memory. */
const uint8_t *log_bytes(const struct log *log, uint64_t index);
uint8_t *log_slot(const struct log *log, uint64_t position);

/* Where the log would end if `index` were its last entry. Returns false if the log in memory does
 * not know. */
MUST_USE bool log_end_at(const struct log *log, uint64_t index, struct log_end *end);

/* The last indexed entry at or before an index or an offset, or else the log's start. */
struct log_cursor log_find_index(const struct log *log, uint64_t index);
struct log_cursor log_find_offset(const struct log *log, uint64_t offset);

/* The last indexed entry that has no time or one up to `time_ns`, or else the log's start. */
struct log_cursor log_find_time(const struct log *log, uint64_t time_ns);

/* The last indexed entry that begins at or before a position, or else the log's start. */
struct log_cursor log_find_position(const struct log *log, uint64_t position);

/* The first indexed entry in a later stride than that of `position`. Returns false if there is
 * none. */
MUST_USE bool log_next_cursor(const struct log *log, uint64_t position, struct log_cursor *cursor);

/* The entry with the record at `offset`; 0: the log in memory does not know. */
uint64_t log_index_of_offset(const struct log *log, uint64_t offset);

static inline uint32_t log_entry_bytes(const struct log_entry *entry)
{
    return (uint32_t)entry->pages * PAGE_BYTES;
}

#endif
