/* read_cursor.h: the place of one read in the log, and the records that it packs from there.
 *
 * A cursor finds its entry once, and then moves on through memory and through the cache, so no
 * frame scans what the one before it has passed. It reads only committed entries.
 *
 * Must not know clients, credit or the order in which reads are served.
 */
#ifndef ENGINE_REPLICA_REQUESTS_READ_CURSOR_H
#define ENGINE_REPLICA_REQUESTS_READ_CURSOR_H

#include "engine/replica/requests/read_cache.h"

#include <stdint.h>

/* The large batch whose portions a cursor passes. A search finds only its last portion,
 * which names the first one. */
struct read_batch {
    uint64_t offset;
    uint64_t time_ns;
    uint64_t first_position; /* Of the entries with its first and last portion. */
    uint64_t last_position;
    uint32_t count; /* 0: the cursor is in no such batch. */
};

struct read_cursor {
    uint64_t offset;     /* Of the next record. */
    uint64_t end_offset; /* The range ends before this record. */
    uint32_t skip;       /* The bytes of the next record's payload that are done. */
    uint64_t time_ns;    /* Not 0: read_cursor_find_time() has yet to find `offset`. */
    bool has_older;   /* That search has met an entry with an earlier time than the sought one. */
    bool misses_none; /* It has ended, and has shown that all trimmed records are older. */

    bool is_near;              /* `entry` is near the record; otherwise it is only a lower bound. */
    struct log_point entry;    /* An entry at or before the one with the record. */
    uint32_t entry_crc;        /* Of its header, if body_offset is not 0. */
    uint32_t body_offset;      /* The cursor of entry_append_next() before the record, or 0. */
    uint32_t passed_bytes;     /* Of the entries passed since the last record or search. */
    bool has_passed_block;     /* The read is long, so it gets larger blocks. */
    bool seeks_last_portion;   /* It has begun a search after a block of portions. */
    uint64_t damaged_position; /* Of the last damaged header that it met; UINT64_MAX: none. */
    struct read_io *awaited;   /* The block or search whose waiter it is, or nullptr. */
    struct read_batch batch;
};

/* Why a cursor has stopped to pack. */
enum read_stop {
    READ_STOP_FRAME,   /* The frame is complete. */
    READ_STOP_DISK,    /* The next record comes with cursor->awaited. */
    READ_STOP_CACHE,   /* The next record needs a block or a search, and got none. */
    READ_STOP_DAMAGED, /* The next record is damaged on this node's disk. */
    READ_STOP_LARGE,   /* The next record is in a large batch, which the client does not take. */
};

/* Whether the read cannot go on at this node. */
static inline bool read_stop_is_refusal(enum read_stop stop)
{
    return stop == READ_STOP_DAMAGED || stop == READ_STOP_LARGE;
}

/* The payload of one READ_REPLY. */
struct read_packing {
    /* The caller sets these and zeroes the rest. */
    uint8_t *payload;
    uint32_t bytes_max;
    bool is_streamed;   /* Fill the frame with a part of the last record. */
    bool marks_batches; /* The client knows record_header.continues. */
    bool takes_large;
    bool may_load; /* The cursor may take a block or a search of the cache. */

    uint32_t bytes;
    uint32_t record_count;
    uint64_t term;
    uint64_t time_ns; /* Of the last record of a stream. */
    bool partial;
};

struct read_cursor read_cursor_at(uint64_t offset, uint32_t skip, uint64_t end_offset);

/* Move to the first committed record that has at least cursor->time_ns, or to the committed end.
 * Returns READ_STOP_FRAME when the cursor is there. */
enum read_stop read_cursor_find_time(struct read_cursor *cursor,
                                     struct read_cache *cache,
                                     const struct replica_context *context,
                                     bool may_load);

/* Pack records of one term and move behind them. The next record must be in the range, committed
 * and not trimmed. The packing may have records whatever the result is; with READ_STOP_FRAME it has
 * at least one. */
enum read_stop read_cursor_pack(struct read_cursor *cursor,
                                struct read_cache *cache,
                                const struct replica_context *context,
                                struct read_packing *packing);

/* Mark the blocks that the cursor needs next, and with `may_load` read ahead. */
void read_cursor_look_ahead(const struct read_cursor *cursor,
                            struct read_cache *cache,
                            const struct replica_context *context,
                            bool may_load);

/* Take back these marks. */
void read_cursor_leave(const struct read_cursor *cursor, struct read_cache *cache);

/* Stop being a waiter. */
void read_cursor_release(struct read_cursor *cursor);

#endif
