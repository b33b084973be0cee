/* json_batch.h: turns the lines of `thole read --json` back into records, one batch at a time. */
#ifndef ENGINE_TOOLS_RECORDS_JSON_BATCH_H
#define ENGINE_TOOLS_RECORDS_JSON_BATCH_H

#include "engine/client/protocol/client.h"

/* It begins as zeros. A record that is in no batch is one by itself. */
struct json_batch {
    bool continues; /* It lacks records. Otherwise the next line begins another one. */
    uint32_t count;
    uint32_t bytes; /* By record_body_bytes(). */
    struct client_record records[LARGE_BATCH_RECORDS_MAX];
    uint8_t data[LARGE_BATCH_BYTES_MAX];
};

/* Add the record of a line. Returns NULL, or what is wrong with the line. */
MUST_USE const char *json_batch_add(struct json_batch *batch, struct client_record line);

#endif
