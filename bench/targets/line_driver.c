/* line_driver.c: see line_driver.h. */
#include "bench/targets/line_driver.h"

#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define START  "start 1 "
#define APPEND "append "

bool line_read_start(struct line_start *start)
{
    static char line[PATH_MAX];
    char *rest = line + strlen(START);
    if (fgets(line, sizeof(line), stdin) == NULL || strncmp(line, START, strlen(START)) != 0) {
        return false;
    }
    unsigned long node_count = strtoul(rest, &rest, 10);
    unsigned long record_bytes = strtoul(rest, &rest, 10);
    (void)strtoul(rest, &rest, 10); /* The records under way. */
    const char *durability = strtok_r(rest, " ", &rest);
    *start = (struct line_start){(uint32_t)node_count, (uint32_t)record_bytes,
                                 durability != NULL && strcmp(durability, "dsync") == 0,
                                 strtok_r(NULL, "\n", &rest)};
    return node_count >= 1 && node_count <= VOTERS_MAX && record_bytes <= RECORD_BYTES_MAX &&
           start->folder != NULL;
}

static uint8_t digit_value(char digit)
{
    return (uint8_t)((digit & 15) + 9 * (digit >> 6 & 1)); /* Letters have bit 6. */
}

bool line_parse_append(
    const char *line, const char *end, uint32_t record_bytes, uint8_t *record, uint64_t *sequence)
{
    char *digits = NULL;
    *sequence = strtoull(line + strlen(APPEND), &digits, 10);
    if (strncmp(line, APPEND, strlen(APPEND)) != 0 ||
        end - digits != 1 + 2 * (ptrdiff_t)record_bytes) {
        return false;
    }
    for (size_t i = 0; i < record_bytes; i++) {
        record[i] = (uint8_t)(digit_value(digits[2 * i + 1]) << 4 | digit_value(digits[2 * i + 2]));
    }
    return true;
}
