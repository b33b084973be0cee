/* protobuf.h: the part of the Protocol Buffers encoding that etcd's client needs.
 *
 * It writes and finds fields of two types: varints, and bytes with a length, which also hold
 * strings and nested messages. It must not know any message.
 */
#ifndef BENCH_PEER_CLIENTS_PROTOBUF_H
#define BENCH_PEER_CLIENTS_PROTOBUF_H

#include <stddef.h>
#include <stdint.h>

constexpr uint32_t PROTOBUF_FIELD_BYTES_MAX = 15; /* A tag, and a varint or a length. */

struct protobuf_bytes {
    const uint8_t *data;
    size_t bytes;
};

/* Write one field at `at`, and return its end. */
uint8_t *protobuf_put_number(uint8_t *at, uint32_t field, uint64_t value);
uint8_t *protobuf_put_bytes(uint8_t *at, uint32_t field, struct protobuf_bytes value);

/* Write the start of such a field. The caller adds its `bytes`, such as a nested message. */
uint8_t *protobuf_put_length(uint8_t *at, uint32_t field, size_t bytes);

/* The length of a whole field with this many bytes. */
size_t protobuf_field_bytes(uint32_t field, size_t bytes);

/* Return the value of a field. As in proto3, a missing field is 0 or empty. The search ends where
 * the message is truncated or malformed. */
uint64_t protobuf_get_number(struct protobuf_bytes message, uint32_t field);
struct protobuf_bytes protobuf_get_bytes(struct protobuf_bytes message, uint32_t field);

#endif
