/* payload.h: prints bytes that clients chose: records, and names in tables. */
#ifndef ENGINE_TOOLS_COMMON_PAYLOAD_H
#define ENGINE_TOOLS_COMMON_PAYLOAD_H

#include "engine/tools/common/record_json.h"

/* The room for the text of one record, in any form. Each function below overwrites it. */
extern char payload_text[RECORD_JSON_BYTES_MAX];

/* Print that text to stdout. */
void payload_print_until(const char *end);

/* Give stdout a buffer as large as a pipe. Call it before the first output. */
void payload_print_in_bulk(void);

/* Print the bytes to stdout unchanged. If stdout is a terminal, print control characters other than
 * tabs, and bytes that are not UTF-8, as \xNN: the terminal would interpret them. */
void payload_print(const uint8_t *bytes, uint32_t count);

/* Print one line without its newline to stdout, such that different records always differ: control
 * characters and bytes that are not UTF-8 as \xNN, a backslash doubled. */
void payload_print_text(const uint8_t *bytes, uint32_t count);

/* Print an indented hex dump to stdout, sixteen bytes a line. */
void payload_print_hex(const uint8_t *bytes, uint32_t count);

#endif
