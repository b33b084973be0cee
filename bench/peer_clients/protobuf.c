/* protobuf.c: see protobuf.h. */
#include "bench/peer_clients/protobuf.h"

#include <string.h>

/* A tag is the field's number, followed by one of these in the lowest three bits. */
enum field_type { TYPE_VARINT = 0, TYPE_FIXED_64 = 1, TYPE_BYTES = 2, TYPE_FIXED_32 = 5 };
constexpr uint32_t TYPE_BITS = 3;
constexpr uint32_t TYPE_MASK = 7;

/* A varint has seven bits in each byte, the lowest first. The eighth bit says that more follow. */
constexpr uint32_t VARINT_BITS = 7;
constexpr uint32_t VARINT_MASK = 0x7f;
constexpr uint32_t VARINT_MORE = 0x80;

struct field_value {
    uint64_t number;
    struct protobuf_bytes bytes;
};

static uint64_t tag_of(uint32_t field, enum field_type type)
{
    return (uint64_t)field << TYPE_BITS | type;
}

static uint8_t *put_varint(uint8_t *at, uint64_t value)
{
    for (; value > VARINT_MASK; value >>= VARINT_BITS) {
        *at++ = (uint8_t)(value | VARINT_MORE);
    }
    *at++ = (uint8_t)value;
    return at;
}

uint8_t *protobuf_put_number(uint8_t *at, uint32_t field, uint64_t value)
{
    return put_varint(put_varint(at, tag_of(field, TYPE_VARINT)), value);
}

uint8_t *protobuf_put_length(uint8_t *at, uint32_t field, size_t bytes)
{
    return put_varint(put_varint(at, tag_of(field, TYPE_BYTES)), bytes);
}

size_t protobuf_field_bytes(uint32_t field, size_t bytes)
{
    uint8_t start[PROTOBUF_FIELD_BYTES_MAX];
    return (size_t)(protobuf_put_length(start, field, bytes) - start) + bytes;
}

uint8_t *protobuf_put_bytes(uint8_t *at, uint32_t field, struct protobuf_bytes value)
{
    at = protobuf_put_length(at, field, value.bytes);
    if (value.bytes > 0) {
        memcpy(at, value.data, value.bytes);
    }
    return at + value.bytes;
}

/* The take_ functions remove something from the start of `rest`, or return false. */

static bool take_varint(struct protobuf_bytes *rest, uint64_t *value)
{
    *value = 0;
    for (uint32_t shift = 0; shift < 64 && rest->bytes > 0; shift += VARINT_BITS) {
        uint8_t byte = *rest->data++;
        rest->bytes--;
        *value |= (uint64_t)(byte & VARINT_MASK) << shift;
        if ((byte & VARINT_MORE) == 0) {
            return true;
        }
    }
    return false;
}

static bool take_bytes(struct protobuf_bytes *rest, uint64_t bytes, struct protobuf_bytes *taken)
{
    if (bytes > rest->bytes) {
        return false;
    }
    *taken = (struct protobuf_bytes){rest->data, bytes};
    rest->data += bytes;
    rest->bytes -= bytes;
    return true;
}

static bool take_value(struct protobuf_bytes *rest, uint64_t tag, struct field_value *value)
{
    switch (tag & TYPE_MASK) {
    case TYPE_VARINT:
        return take_varint(rest, &value->number);
    case TYPE_BYTES:
        return take_varint(rest, &value->number) && take_bytes(rest, value->number, &value->bytes);
    case TYPE_FIXED_64:
        return take_bytes(rest, sizeof(uint64_t), &value->bytes);
    case TYPE_FIXED_32:
        return take_bytes(rest, sizeof(uint32_t), &value->bytes);
    default:
        return false;
    }
}

static struct field_value find(struct protobuf_bytes rest, uint64_t wanted_tag)
{
    uint64_t tag = 0;
    struct field_value value = {0};
    while (take_varint(&rest, &tag) && take_value(&rest, tag, &value)) {
        if (tag == wanted_tag) {
            return value;
        }
    }
    return (struct field_value){0};
}

uint64_t protobuf_get_number(struct protobuf_bytes message, uint32_t field)
{
    return find(message, tag_of(field, TYPE_VARINT)).number;
}

struct protobuf_bytes protobuf_get_bytes(struct protobuf_bytes message, uint32_t field)
{
    return find(message, tag_of(field, TYPE_BYTES)).bytes;
}
