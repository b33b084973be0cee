/* read_ahead.h: reads the log ahead of streams and readers, so that a slow disk stays busy.
 *
 * Both ask for one range at a time, because only its entries tell them where the next one begins.
 * If that is too slow for them, this module reads the following bytes into *chunks*, from which it
 * fills later requests. What no chunk has goes from the disk straight into the request's buffer.
 *
 * The *depth* limits the bytes that are being read. As in TCP Vegas (Brakmo and Peterson, 1995) it
 * grows while reads take hardly longer than without a queue, and shrinks when they queue.
 *
 * Invariants: a chunk has only bytes that were committed and durable, so no truncation or trim can
 * make it wrong. It hands out each byte once, so a request that is repeated after a failed check
 * reaches the disk.
 *
 * Must not know entries, peers, clients or devices.
 */
#ifndef ENGINE_REPLICA_STORE_READ_AHEAD_H
#define ENGINE_REPLICA_STORE_READ_AHEAD_H

#include "engine/replica/context/replica_context.h"

/* The cookies of disk reads number the requests, and then the chunks. */
constexpr uint32_t READ_AHEAD_REQUESTS = PEERS_MAX + READ_BLOCKS + READ_SEARCHES;
constexpr uint32_t READ_AHEAD_COOKIES = READ_AHEAD_REQUESTS + READ_CHUNKS;

/* The positions [begin, end) of the log, and the place for the byte at `begin`. */
struct read_span {
    uint64_t begin;
    uint64_t end;
    uint8_t *buffer;
};

struct span_request {
    struct read_span span; /* What it still lacks. */
    bool is_sequential;    /* The next request will probably begin where this one ends. */
    bool is_urgent;        /* Only the disk has held its stream or reader back. */
    bool is_preferred;     /* While such requests wait for the disk, the others get little. */
};

struct read_chunk {
    struct read_span span; /* What it has not handed out. */
    uint64_t wanted_ns;    /* When it last lay ahead of a request. */
};

struct read_flight {
    uint64_t started_ns;
    uint32_t bytes; /* 0: no read with this cookie is in flight. */
    bool is_alone;
    bool fills_depth;
};

struct read_ahead_disk {
    /* Returns false if the disk accepts no read now. */
    bool (*start)(void *owner, struct read_span span, uint32_t cookie);
    /* The buffer of this request is complete. */
    void (*finish)(void *owner, uint32_t number);
    void *owner;
};

struct read_ahead {
    uint32_t request_count;
    uint32_t preferred_count;
    uint32_t claim_bytes;    /* What preferred requests may take before the next other one. */
    uint64_t claim_until_ns; /* The next preferred request is expected by then. */
    uint32_t flight_bytes;
    uint32_t depth_bytes;
    uint64_t base_ns; /* The time of a read that meets no queue; 0: not known. */
    struct read_ahead_disk disk;
    uint8_t *memory;
    struct span_request requests[READ_AHEAD_REQUESTS];
    struct read_chunk chunks[READ_CHUNKS];
    struct read_flight flights[READ_AHEAD_COOKIES];
};

uint64_t read_ahead_memory_bytes(void);
void read_ahead_init(struct read_ahead *ahead, struct mem *mem, struct read_ahead_disk disk);

/* Begin a request for durable bytes, under a number that is not in use. Bytes that are trimmed
 * before it ends may arrive as zeros. Returns false if it cannot begin now. */
MUST_USE bool read_ahead_request(struct read_ahead *ahead,
                                 const struct replica_context *context,
                                 uint32_t number,
                                 struct span_request request);

/* Fill the requests from chunks, and start reads. Returns how many requests have ended. */
uint32_t read_ahead_poll(struct read_ahead *ahead, const struct replica_context *context);

/* A read has ended. `writers_queue`: appends wait, and commits are slower than without a queue. */
void read_ahead_arrived(struct read_ahead *ahead,
                        const struct replica_context *context,
                        uint32_t cookie,
                        bool writers_queue);

/* The page at `position` is being repaired: drop its copy. */
void read_ahead_forget(struct read_ahead *ahead, uint64_t position);

#endif
