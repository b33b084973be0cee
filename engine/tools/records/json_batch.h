/* json_batch.h: turns the lines of `thole read --json` back into records, one batch at a time. */
#ifndef ENGINE_TOOLS_RECORDS_JSON_BATCH_H
#define ENGINE_TOOLS_RECORDS_JSON_BATCH_H

#include "engine/client/protocol/client.h"
#include "engine/tools/common/record_json.h"

/* It begins as zeros. It holds one batch, or records that are in none. */
struct json_batch {
    bool continues; /* It lacks records. Otherwise the next line begins another one. */
    bool has_singles;
    uint32_t count;
    uint32_t bytes; /* By record_body_bytes(). */
    struct client_record records[LARGE_BATCH_RECORDS_MAX];
    uint8_t data[LARGE_BATCH_BYTES_MAX + RECORD_JSON_ROOM_BYTES];
    struct record_json_parser parser;
};

/* Add the record of a line. Returns nullptr, or what is wrong with the line. */
MUST_USE const char *json_batch_add(struct json_batch *batch, struct client_record line);

/* Behind records that are in no batch: add another such one. Returns false for any other line, or
 * if there is no room. Nothing is added then. */
MUST_USE bool json_batch_add_single(struct json_batch *batch, struct client_record line);

#endif
