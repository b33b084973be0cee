/* record_json_check.h: compares the JSON of records with what jansson makes of it. */
#ifndef TESTS_SUPPORT_RECORD_JSON_CHECK_H
#define TESTS_SUPPORT_RECORD_JSON_CHECK_H

#include "engine/tools/common/record_json.h"

/* Parse a line with both. Returns the refusal, or nullptr and the record. */
const char *
record_json_check_line(const void *line, uint32_t bytes, struct record_json_parsed *record);

/* Print a record with both, and parse it again. */
void record_json_check_data(const uint8_t *data, uint32_t bytes);

#endif
