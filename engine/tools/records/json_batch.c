/* json_batch.c: see json_batch.h. */
#include "engine/tools/records/json_batch.h"

#include <jansson.h>
#include <string.h>

/* Decode digits of Base64 without their padding. Returns false at another character. */
static bool decode_base64(const char *text, size_t count, uint8_t *to)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    uint32_t bits = 0;
    for (size_t i = 0; i < count; i++) {
        const char *digit = memchr(digits, text[i], sizeof digits - 1);
        if (digit == NULL) {
            return false;
        }
        bits = (bits & 0xff) << 6 | (uint32_t)(digit - digits);
        if (i % 4 != 0) {
            *to++ = (uint8_t)(bits >> (6 - i % 4 * 2));
        }
    }
    return count % 4 != 1;
}

static const char *add_object(struct json_batch *batch, const json_t *object)
{
    const json_t *plain = json_object_get(object, "data");
    const json_t *encoded = json_object_get(object, "data_base64");
    const json_t *continues = json_object_get(object, "continues");
    const char *text = json_string_value(plain != NULL ? plain : encoded);
    size_t count = json_string_length(plain != NULL ? plain : encoded);
    if (text == NULL || (plain != NULL && encoded != NULL)) {
        return "needs a string in either `data` or `data_base64`";
    }
    if (continues != NULL && !json_is_boolean(continues)) {
        return "has a `continues` that is neither true nor false";
    }
    while (encoded != NULL && count > 0 && text[count - 1] == '=') {
        count--;
    }
    uint32_t bytes = (uint32_t)(encoded != NULL ? count * 3 / 4 : count);
    if (bytes > LARGE_RECORD_BYTES_MAX) {
        return "has more than 1572840 bytes of data, the limit of a record";
    }
    if (batch->count == LARGE_BATCH_RECORDS_MAX ||
        batch->bytes + record_body_bytes(bytes) > LARGE_BATCH_BYTES_MAX) {
        return "exceeds the limit of a batch, 16384 records and 1.5 MiB";
    }
    uint8_t *data = batch->data + batch->bytes;
    if (encoded == NULL) {
        memcpy(data, text, bytes);
    } else if (!decode_base64(text, count, data)) {
        return "has a `data_base64` that is not Base64";
    }
    batch->records[batch->count++] = (struct client_record){data, bytes};
    batch->bytes += record_body_bytes(bytes);
    batch->continues = json_is_true(continues);
    return NULL;
}

const char *json_batch_add(struct json_batch *batch, struct client_record line)
{
    if (!batch->continues) {
        batch->count = 0;
        batch->bytes = 0;
    }
    json_t *object = json_loadb((const char *)line.payload, line.bytes,
                                JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);
    const char *wrong = json_is_object(object) ? add_object(batch, object)
                                               : "is not a JSON object as from `thole read --json`";
    json_decref(object);
    return wrong;
}
