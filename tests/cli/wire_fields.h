/* wire_fields.h: prints the fields that the dissector must show for a frame, as one line of JSON.
 */
#ifndef TESTS_CLI_WIRE_FIELDS_H
#define TESTS_CLI_WIRE_FIELDS_H

#include <stdint.h>
#include <stdio.h>

/* The functions below print to `out` until fields_end() ends the line. */
void fields_begin(FILE *out);
void fields_end(void);

/* `name` is that of the dissector's field, without "thole.". */
void put(const char *name, uint64_t value);
void put_bytes(const char *name, const void *bytes, uint32_t count);

/* `text` has no character that JSON escapes. */
void put_text(const char *name, const char *text, uint32_t count);

#endif
