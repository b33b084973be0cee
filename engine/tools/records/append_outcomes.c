/* append_outcomes.c: prints the offsets of the lines of `thole append`, in order. */
#include "engine/tools/records/append.h"

#include "engine/base/min_max.h"

#include <stdio.h>
#include <string.h>

#define OUTCOMES_AT_ONCE 256u
#define DIGITS_MAX       20u
#define JSON_PREFIX      "{\"offset\":"
#define LINE_BYTES_MAX   (sizeof JSON_PREFIX + DIGITS_MAX + 2u)

void append_flush(struct append *append)
{
    (void)fwrite(append->text, 1, append->text_bytes, stdout);
    (void)fflush(stdout);
    append->text_bytes = 0;
}

/* Acknowledge the next line. printf() would take longer than the append of a short record. */
static void print_offset(struct append *append, uint64_t offset)
{
    char line[LINE_BYTES_MAX];
    char *begin = line + sizeof line;
    *--begin = '\n';
    if (append->json) {
        *--begin = '}';
    }
    if (UNLIKELY(offset == THOLE_NO_OFFSET)) {
        const char *none = append->json ? "null" : "-";
        begin -= strlen(none);
        memcpy(begin, none, strlen(none));
    } else {
        do {
            *--begin = (char)('0' + offset % 10);
            offset /= 10;
        } while (offset > 0);
    }
    if (append->json) {
        begin -= sizeof JSON_PREFIX - 1;
        memcpy(begin, JSON_PREFIX, sizeof JSON_PREFIX - 1);
    }
    uint32_t bytes = (uint32_t)(line + sizeof line - begin);
    if (bytes > APPEND_TEXT_BYTES - append->text_bytes) {
        append_flush(append);
    }
    memcpy(append->text + append->text_bytes, begin, bytes);
    append->text_bytes += bytes;
    append->acked++;
}

/* The library has not found a repeated line in the log. */
static bool lacks_offset(const struct thole_completion *outcome)
{
    return (outcome->reason == THOLE_EXPIRED && outcome->detail == THOLE_FORGOTTEN) ||
           (outcome->outcome == THOLE_COMMITTED && outcome->offset == THOLE_NO_OFFSET);
}

static void settle_line(struct append *append, const struct thole_completion *outcome)
{
    append->settled++;
    if (!append->failed && outcome->outcome == THOLE_COMMITTED &&
        (outcome->offset != THOLE_NO_OFFSET || append_has_repeat_flag(append))) {
        print_offset(append, outcome->offset);
        return;
    }
    if (!append->failed) {
        append->failed = true;
        append->failure = *outcome;
    }
    if (lacks_offset(outcome) &&
        append->settled == max_u64(append->acked, append->unlocated_end) + 1) {
        append->unlocated_end = append->settled;
    }
    if (outcome->outcome != THOLE_REFUSED) {
        append->last_unknown = append->settled;
    }
}

uint32_t append_settle(struct append *append)
{
    struct thole_completion done[OUTCOMES_AT_ONCE];
    uint64_t before = append->settled;
    for (uint32_t count = OUTCOMES_AT_ONCE; count == OUTCOMES_AT_ONCE;) {
        count = thole_next(append->client, done, OUTCOMES_AT_ONCE);
        for (uint32_t i = 0; i < count; i++) {
            if (append->first == 0 && done[i].sequence != 0) {
                append->first = done[i].sequence - append->settled;
            }
            settle_line(append, &done[i]);
        }
    }
    return (uint32_t)(append->settled - before);
}
