/* json_batch.c: see json_batch.h. */
#include "engine/tools/records/json_batch.h"

static const char *add(struct json_batch *batch, struct client_record line)
{
    struct record_json_parsed record = {.data = batch->data + batch->bytes};
    const char *wrong = record_json_parse(&batch->parser, line.payload, line.bytes, &record);
    if (wrong != nullptr) {
        return wrong;
    }
    const uint32_t bytes = (uint32_t)record.bytes;
    if (bytes > LARGE_RECORD_BYTES_MAX) {
        return "has more than 1572840 bytes of data, the limit of a record";
    }
    if (batch->count == LARGE_BATCH_RECORDS_MAX ||
        batch->bytes + record_body_bytes(bytes) > LARGE_BATCH_BYTES_MAX) {
        return "exceeds the limit of a batch, 16384 records and 1.5 MiB";
    }
    batch->records[batch->count++] = (struct client_record){record.data, bytes};
    batch->bytes += record_body_bytes(bytes);
    batch->continues = record.continues;
    return nullptr;
}

const char *json_batch_add(struct json_batch *batch, struct client_record line)
{
    if (!batch->continues) {
        batch->count = 0;
        batch->bytes = 0;
    }
    const char *wrong = add(batch, line);
    batch->has_singles = batch->count == 1 && !batch->continues;
    return wrong;
}

bool json_batch_add_single(struct json_batch *batch, struct client_record line)
{
    ASSERT(batch->has_singles);
    if (add(batch, line) != nullptr) {
        return false;
    }
    if (!batch->continues) {
        return true;
    }
    batch->continues = false;
    batch->bytes -= record_body_bytes(batch->records[--batch->count].bytes);
    return false;
}
