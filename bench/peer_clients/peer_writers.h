/* peer_writers.h: the connections of --writers to a server that takes pipelined requests.
 *
 * The writers get the requests in turn, and each costs one send and one receive for a request. This
 * module must not know the protocol.
 */
#ifndef BENCH_PEER_CLIENTS_PEER_WRITERS_H
#define BENCH_PEER_CLIENTS_PEER_WRITERS_H

#include "bench/load/record_payload.h"
#include "bench/peer_clients/peer_group.h"

struct peer_writer {
    struct connection connection; /* First, so that a ready connection is its writer. */
    struct byte_buffer input;     /* What has arrived, and is not consumed yet. */
};

/* All zero has no writer. */
struct peer_writers {
    uint32_t count;
    uint64_t turn;    /* Counts the calls of peer_writers_next(). */
    uint64_t flushed; /* The output of earlier turns was given to the sockets. */
    struct peer_writer list[LOAD_WRITERS_MAX];
};

/* Functions with a fault return 0, or -errno with `fault` set. */

/* Connect one more writer to `port`, like peer_group_connect(). */
MUST_USE int peer_writers_add(struct peer_writers *writers,
                              struct peer_group *group,
                              uint16_t port,
                              struct fault *fault);

/* Return the writer whose turn it is. The caller appends a request to its output. */
struct peer_writer *peer_writers_next(struct peer_writers *writers);

/* Send the new requests, and call `ready` for each writer that has an event, without blocking. */
MUST_USE int peer_writers_poll(struct peer_writers *writers,
                               struct peer_group *group,
                               peer_group_ready ready,
                               struct fault *fault);

/* For `ready`: write what is left, and append what has arrived to the writer's input. */
MUST_USE int peer_writer_transfer(struct peer_writer *writer, struct fault *fault);

/* Close all writers. Others may be added afterwards. */
void peer_writers_close(struct peer_writers *writers);

#endif
