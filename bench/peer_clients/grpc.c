/* grpc.c: see grpc.h. */
#include "bench/peer_clients/grpc.h"

#include "engine/base/min_max.h"
#include "engine/base/text/units.h"

#include <arpa/inet.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* So large that no response waits for a WINDOW_UPDATE of this client. */
constexpr int RECEIVE_WINDOW_BYTES = 1 << 30;

/* ---- Callbacks of libnghttp2, which dictates their parameters. ---- */

/* NOLINTNEXTLINE(readability-function-size) */
static ssize_t read_request(nghttp2_session *session,
                            int32_t stream,
                            uint8_t *data,
                            size_t bytes_max,
                            uint32_t *flags,
                            nghttp2_data_source *source,
                            void *context)
{
    (void)session;
    (void)stream;
    (void)context;
    struct grpc_call *call = source->ptr;
    size_t bytes = min_u64(call->request_bytes - call->sent_bytes, bytes_max);
    memcpy(data, call->buffer + call->sent_bytes, bytes);
    call->sent_bytes += bytes;
    if (call->sent_bytes == call->request_bytes) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)bytes;
}

static void copy_printable(char text[GRPC_ERROR_BYTES], nghttp2_vec value)
{
    size_t bytes = min_u64(value.len, GRPC_ERROR_BYTES - 1);
    for (size_t i = 0; i < bytes; i++) {
        text[i] = (char)(value.base[i] >= ' ' && value.base[i] <= '~' ? value.base[i] : '?');
    }
    text[bytes] = '\0';
}

/* NOLINTNEXTLINE(readability-function-size) */
static int on_header(nghttp2_session *session,
                     const nghttp2_frame *frame,
                     nghttp2_rcbuf *name_buffer,
                     nghttp2_rcbuf *value_buffer,
                     uint8_t flags,
                     void *context)
{
    (void)flags;
    (void)context;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    /* libnghttp2 ends names and values with a zero. */
    const char *name = (const char *)nghttp2_rcbuf_get_buf(name_buffer).base;
    nghttp2_vec value = nghttp2_rcbuf_get_buf(value_buffer);
    uint64_t status = 0;
    if (call != nullptr && strcmp(name, "grpc-message") == 0) {
        copy_printable(call->error, value);
    } else if (call != nullptr && strcmp(name, "grpc-status") == 0 &&
               units_parse_number((const char *)value.base, 0, UINT32_MAX, &status)) {
        call->status = (uint32_t)status;
    }
    return 0;
}

/* NOLINTNEXTLINE(readability-function-size) */
static int on_data(nghttp2_session *session,
                   uint8_t flags,
                   int32_t stream,
                   const uint8_t *data,
                   size_t bytes,
                   void *context)
{
    (void)flags;
    (void)context;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream);
    if (call != nullptr) {
        size_t kept_bytes = min_u64(bytes, GRPC_RESPONSE_BYTES - call->response_bytes);
        memcpy(call->response + call->response_bytes, data, kept_bytes);
        call->response_bytes += kept_bytes;
    }
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *context)
{
    struct grpc_channel *channel = context;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream);
    if (call == nullptr) {
        return 0;
    }
    if (call->status != GRPC_OK && call->error[0] == '\0') {
        (void)snprintf(call->error, sizeof call->error, "gRPC status %u, HTTP/2 status %s",
                       call->status, nghttp2_http2_strerror(error));
    }
    call->next_free = channel->first_free;
    channel->first_free = call;
    channel->config.finished(channel->config.context, call);
    return 0;
}

/* ---- The channel. ---- */

/* Returns 0, or an error of libnghttp2. */
static int open_session(struct grpc_channel *channel)
{
    nghttp2_session_callbacks *callbacks = nullptr;
    int result = nghttp2_session_callbacks_new(&callbacks);
    if (result != 0) {
        return result;
    }
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    result = nghttp2_session_client_new(&channel->session, callbacks, channel);
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, RECEIVE_WINDOW_BYTES},
    };
    if (result == 0) {
        result = nghttp2_submit_settings(channel->session, NGHTTP2_FLAG_NONE, settings,
                                         sizeof settings / sizeof settings[0]);
    }
    if (result == 0) {
        result = nghttp2_session_set_local_window_size(channel->session, NGHTTP2_FLAG_NONE, 0,
                                                       RECEIVE_WINDOW_BYTES);
    }
    return result;
}

int grpc_open(struct grpc_channel *channel, const struct grpc_config *config, struct fault *fault)
{
    ASSERT(channel->connection.open);
    channel->config = *config;
    channel->calls = calloc(config->call_count, sizeof *channel->calls);
    if (channel->calls == nullptr || open_session(channel) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "out of memory for %u gRPC calls",
                         config->call_count);
    }
    for (uint32_t i = 0; i < config->call_count; i++) {
        channel->calls[i].next_free = channel->first_free;
        channel->first_free = &channel->calls[i];
    }
    (void)snprintf(channel->authority, sizeof channel->authority, "127.0.0.1:%u",
                   channel->connection.port);
    return 0;
}

struct grpc_call *grpc_begin(struct grpc_channel *channel, size_t message_bytes_max)
{
    struct grpc_call *call = channel->first_free;
    ASSERT(call != nullptr);
    channel->first_free = call->next_free;
    if (call->buffer_bytes < GRPC_PREFIX_BYTES + message_bytes_max) {
        free(call->buffer);
        call->buffer_bytes = GRPC_PREFIX_BYTES + message_bytes_max;
        call->buffer = calloc(1, call->buffer_bytes);
        ASSERT(call->buffer != nullptr);
    }
    /* A stream that ends without a status has failed. */
    *call = (struct grpc_call){.request = call->buffer + GRPC_PREFIX_BYTES,
                               .status = GRPC_UNKNOWN,
                               .buffer = call->buffer,
                               .buffer_bytes = call->buffer_bytes};
    return call;
}

/* libnghttp2 copies both texts and changes neither. */
static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                        strlen(value), NGHTTP2_NV_FLAG_NONE};
}

void grpc_submit(struct grpc_channel *channel,
                 struct grpc_call *call,
                 const char *method,
                 const uint8_t *end)
{
    size_t message_bytes = (size_t)(end - call->request);
    ASSERT(GRPC_PREFIX_BYTES + message_bytes <= call->buffer_bytes);
    uint32_t length = htonl((uint32_t)message_bytes);
    memcpy(call->request - sizeof length, &length, sizeof length); /* The flag before it stays 0. */
    call->request_bytes = GRPC_PREFIX_BYTES + message_bytes;
    const nghttp2_nv headers[] = {
        header(":method", "POST"),
        header(":scheme", "http"),
        header(":path", method),
        header(":authority", channel->authority),
        header("content-type", "application/grpc"),
        header("te", "trailers"),
    };
    nghttp2_data_provider body = {.source.ptr = call, .read_callback = read_request};
    int32_t stream = nghttp2_submit_request(channel->session, nullptr, headers,
                                            sizeof headers / sizeof headers[0], &body, call);
    if (stream < 0) {
        channel->error = stream;
    }
}

static int fail(const struct grpc_channel *channel, const char *why, struct fault *fault)
{
    return fault_set(fault, FAULT_FAILED, "HTTP/2 with %s failed: %s", channel->authority, why);
}

int grpc_flush(struct grpc_channel *channel, struct fault *fault)
{
    const uint8_t *data = nullptr;
    ssize_t bytes = 0;
    while ((bytes = nghttp2_session_mem_send(channel->session, &data)) > 0) {
        byte_buffer_append(&channel->connection.output, data, (size_t)bytes);
    }
    if (bytes < 0 || channel->error != 0) {
        return fail(channel, nghttp2_strerror(bytes < 0 ? (int)bytes : channel->error), fault);
    }
    if (nghttp2_session_want_read(channel->session) == 0) {
        return fail(channel, "the session has ended", fault);
    }
    return connection_flush(&channel->connection, fault);
}

int grpc_receive(struct grpc_channel *channel, struct fault *fault)
{
    uint8_t data[CONNECTION_READ_BYTES];
    ssize_t bytes = connection_receive(&channel->connection, data, sizeof data, fault);
    if (bytes <= 0) {
        return (int)bytes;
    }
    ssize_t result = nghttp2_session_mem_recv(channel->session, data, (size_t)bytes);
    return result < 0 ? fail(channel, nghttp2_strerror((int)result), fault) : 0;
}

struct protobuf_bytes grpc_response(const struct grpc_call *call)
{
    size_t prefix_bytes = min_u64(call->response_bytes, GRPC_PREFIX_BYTES);
    return (struct protobuf_bytes){call->response + prefix_bytes,
                                   call->response_bytes - prefix_bytes};
}

void grpc_close(struct grpc_channel *channel)
{
    nghttp2_session_del(channel->session);
    connection_close(&channel->connection);
    for (uint32_t i = 0; channel->calls != nullptr && i < channel->config.call_count; i++) {
        free(channel->calls[i].buffer);
    }
    free(channel->calls);
    *channel = (struct grpc_channel){0};
}
