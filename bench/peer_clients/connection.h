/* connection.h: a TCP connection to a server on 127.0.0.1 that never blocks.
 *
 * Output waits in a buffer until connection_flush(), so many requests share one system call. The
 * connection is a member of an epoll set, which reports it when input has arrived, or when the
 * socket has room for output that it refused. It must not know the protocol.
 */
#ifndef BENCH_PEER_CLIENTS_CONNECTION_H
#define BENCH_PEER_CLIENTS_CONNECTION_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* A good size for the buffer of connection_receive(). */
constexpr uint32_t CONNECTION_READ_BYTES = 65536;

/* Bytes that grow at the end. All zero is an empty buffer. */
struct byte_buffer {
    uint8_t *data;
    size_t used_bytes;
    size_t capacity_bytes;
};

void byte_buffer_append(struct byte_buffer *buffer, const void *data, size_t bytes);
void byte_buffer_consume(struct byte_buffer *buffer, size_t bytes); /* From the front. */
void byte_buffer_fini(struct byte_buffer *buffer);

/* All zero is a closed connection. Its epoll events have its address in `data.ptr`. */
struct connection {
    bool open;
    bool congested; /* The socket has refused output. */
    int socket;
    int epoll;
    uint16_t port;
    struct byte_buffer output;
    size_t written_bytes; /* Of `output`. */
};

/* Connect, and join the epoll set. Returns 0, or -errno with `fault` set. -ECONNREFUSED means that
 * the server does not listen yet. */
MUST_USE int
connection_open(struct connection *connection, uint16_t port, int epoll, struct fault *fault);

/* Write as much output as the socket accepts. Returns 0, or -errno with `fault` set. */
MUST_USE int connection_flush(struct connection *connection, struct fault *fault);

/* Read what has arrived. Returns the number of bytes, which may be 0, or -errno with `fault` set if
 * the server has closed the connection. */
MUST_USE ssize_t connection_receive(struct connection *connection,
                                    void *data,
                                    size_t bytes_max,
                                    struct fault *fault);

void connection_close(struct connection *connection);

#endif
