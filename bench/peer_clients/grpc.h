/* grpc.h: unary gRPC calls over one HTTP/2 connection without TLS, many at once.
 *
 * libnghttp2 does the framing. It holds calls back while the server's flow control or its limit of
 * streams requires that. This module must not know any service or message.
 */
#ifndef BENCH_PEER_CLIENTS_GRPC_H
#define BENCH_PEER_CLIENTS_GRPC_H

#include "bench/peer_clients/connection.h"
#include "bench/peer_clients/protobuf.h"

/* Before each message: a flag for compression, and the length. */
constexpr uint32_t GRPC_PREFIX_BYTES = 5;
constexpr uint32_t GRPC_RESPONSE_BYTES = 256; /* A call keeps this much of its response. */
constexpr uint32_t GRPC_ERROR_BYTES = 96;

/* The status codes that callers distinguish. */
enum grpc_status {
    GRPC_OK = 0,
    GRPC_UNKNOWN = 2,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_UNAVAILABLE = 14,
};

struct grpc_call {
    uint64_t id; /* The caller sets this and the next. */
    uint32_t item_count;
    uint8_t *request;             /* The caller writes its message here. */
    uint32_t status;              /* Of a finished call. */
    char error[GRPC_ERROR_BYTES]; /* Printable ASCII, if the status is not GRPC_OK. */
    /* The rest belongs to the channel. Counts of bytes include the prefix. */
    uint8_t *buffer;
    size_t buffer_bytes;
    size_t request_bytes;
    size_t sent_bytes;
    size_t response_bytes;
    uint8_t response[GRPC_RESPONSE_BYTES];
    struct grpc_call *next_free;
};

/* Receives a finished call, which is valid until the next grpc_begin(). */
typedef void (*grpc_finished)(void *context, const struct grpc_call *call);

struct grpc_config {
    uint32_t call_count; /* Calls in flight at once. */
    grpc_finished finished;
    void *context;
};

/* All zero is a closed channel. */
struct grpc_channel {
    struct connection connection; /* The caller opens it before grpc_open(). */
    struct grpc_config config;
    struct nghttp2_session *session;
    struct grpc_call *calls;
    struct grpc_call *first_free;
    int error; /* Of libnghttp2, from a grpc_submit() that failed. */
    char authority[sizeof "127.0.0.1:65535"];
};

/* Begin HTTP/2 on the open connection. Returns 0, or -errno with `fault` set. */
MUST_USE int
grpc_open(struct grpc_channel *channel, const struct grpc_config *config, struct fault *fault);

/* Return a free call with room for such a message. Fewer than call_count are in flight. */
struct grpc_call *grpc_begin(struct grpc_channel *channel, size_t message_bytes_max);

/* Queue the call, whose message ends at `end`. `method` is "/package.Service/Method". */
void grpc_submit(struct grpc_channel *channel,
                 struct grpc_call *call,
                 const char *method,
                 const uint8_t *end);

/* Write what is queued; read what has arrived, and report finished calls. Neither blocks. Input can
 * open the flow control, so grpc_flush() is due after grpc_receive(). Both return 0, or -errno with
 * `fault` set. */
MUST_USE int grpc_flush(struct grpc_channel *channel, struct fault *fault);
MUST_USE int grpc_receive(struct grpc_channel *channel, struct fault *fault);

/* The message that answered a call, as far as the call has kept it. */
struct protobuf_bytes grpc_response(const struct grpc_call *call);

/* Close the channel and its connection. Calls in flight are not reported. */
void grpc_close(struct grpc_channel *channel);

#endif
