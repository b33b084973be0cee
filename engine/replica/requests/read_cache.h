/* read_cache.h: what the readers of old records get from the disk: blocks of entries, and searches
 * for offsets.
 *
 * A block begins at an entry and holds only bytes that were committed and durable when its read was
 * planned. These never change, so a trim or an installed snapshot cannot make a block wrong; its
 * users must only not ask for positions below the log's start. Each entry of a block is checked
 * once, and a block with a damaged one is dropped.
 *
 * Invariant: a block or a search is not reused while it has waiters.
 *
 * Must not know frames, clients or devices: the replica carries out the reads.
 */
#ifndef ENGINE_REPLICA_REQUESTS_READ_CACHE_H
#define ENGINE_REPLICA_REQUESTS_READ_CACHE_H

#include "engine/replica/context/replica_context.h"
#include "engine/replica/requests/offset_search.h"

#include <stdint.h>

constexpr uint32_t READ_CACHE_IOS = READ_BLOCKS + READ_SEARCHES;

enum read_io_state {
    READ_IO_FREE,
    READ_IO_WANTED,
    READ_IO_READING,
    READ_IO_ARRIVED, /* Until read_cache_poll() has examined the bytes. */
    READ_IO_READY,
};

/* The disk read of one block or search. */
struct read_io {
    enum read_io_state state;
    uint32_t bytes; /* 0: the read was cancelled, because its position was trimmed. */
    uint64_t position;
    uint8_t *buffer;
    uint64_t ticket; /* Reads start in the order of their tickets. */
    uint32_t waiter_count;
    uint32_t number;    /* Below READ_CACHE_IOS. */
    bool is_sequential; /* It is a whole block of a long read. */
    bool is_urgent;     /* A reader had to wait for the block before it. */
};

struct read_block {
    struct read_io io;
    struct log_point begin;
    struct log_point end;  /* Of the whole entries. */
    uint32_t bytes;        /* Including the first part of the entry at `end`. */
    bool is_needed;        /* A stream will use it soon. */
    bool was_awaited;      /* A reader waited for it when it arrived. */
    uint64_t entry_pages;  /* The set of pages at which a whole entry begins. */
    uint64_t intact_pages; /* The same, of the entries that passed all checks. */
    uint64_t loaded_ns;
    uint64_t used_ns;
    uint8_t *buffer; /* READ_BLOCK_BYTES. */
};

struct read_search {
    struct read_io io;
    struct offset_search search;
};

struct read_cache {
    struct read_block blocks[READ_BLOCKS];
    struct read_search searches[READ_SEARCHES];
    uint64_t ticket;
    uint32_t wanted_count;
    uint32_t reading_count;
    uint32_t arrived_count;
};

/* What to load into a block. */
struct read_load {
    struct log_point begin;
    uint64_t end_offset; /* No record from this offset on is needed. */
    uint32_t bytes_max;
    bool is_ahead; /* No read waits for the block yet. */
};

uint64_t read_cache_memory_bytes(void);
void read_cache_init(struct read_cache *cache, struct mem *mem);

/* ---- For the replica ---- */

/* The read to start next, or nullptr. The replica calls read_cache_started() if the disk accepts
 * it, and read_cache_arrived() with its number when it has ended. */
struct read_io *read_cache_wanted(struct read_cache *cache, const struct replica_context *context);
void read_cache_started(struct read_cache *cache, struct read_io *io);
void read_cache_arrived(struct read_cache *cache, uint32_t number);

/* The page at `position` is being repaired: drop its copies. */
void read_cache_forget(struct read_cache *cache, uint64_t position);

/* ---- For readers ---- */

/* Examine the reads that have ended. Returns their number. */
uint32_t read_cache_poll(struct read_cache *cache, const struct replica_context *context);

static inline bool read_io_is_pending(const struct read_io *io)
{
    return io->state != READ_IO_FREE && io->state != READ_IO_READY;
}

/* The block that has the entry at `position`, or else one that may have it once it is read, or
 * else nullptr. */
struct read_block *read_cache_find(struct read_cache *cache, uint64_t position);

/* Begin to read a block. The entry at `load->begin` is committed and durable. Returns nullptr if no
 * block may be replaced now. */
struct read_block *read_cache_load(struct read_cache *cache,
                                   const struct replica_context *context,
                                   const struct read_load *load);

/* A stream needs the blocks that end at `position` no more. */
void read_cache_pass(struct read_cache *cache, uint64_t position);

/* When a block that a stream needs may next be replaced for a read that waits; UINT64_MAX: time
 * alone frees none. */
uint64_t read_cache_release_ns(const struct read_cache *cache, uint64_t now_ns);

/* The entry at `position` of a ready block that read_cache_find() returned. Only its header is
 * checked. Returns nullptr if that is damaged. */
const uint8_t *read_block_entry(const struct read_block *block, uint64_t position);

/* Whether the rest of that entry is intact too. */
MUST_USE bool read_block_check(struct read_block *block, uint64_t position, uint64_t cluster);

/* Whether its first page is. */
MUST_USE bool read_block_check_head(const struct read_block *block, uint64_t position);

void read_block_drop(struct read_block *block);

/* Narrow the bounds of a search that has not begun by the blocks. Returns true if a block has the
 * record. */
bool read_cache_narrow(const struct read_cache *cache,
                       const struct log *log,
                       struct offset_search *search);

/* Carry out a search whose first page is chosen. It goes on while it has a waiter. Returns nullptr
 * if too many are in flight. */
struct read_search *read_cache_search(struct read_cache *cache, const struct offset_search *search);

#endif
