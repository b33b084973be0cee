/* append_outcomes.c: prints the offsets of the lines of `thole append`, in order.
 *
 * A session keeps only the offsets of its newest records, but the log has the session and number of
 * every record. So the offset of an old line that is repeated is searched in the log, while its
 * outcome and the later ones stay in the library. Numbers ascend along the log, so all searches
 * together read it at most once.
 */
#include "engine/tools/records/append.h"

#include <errno.h>
#include <inttypes.h>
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
    do {
        *--begin = (char)('0' + offset % 10);
        offset /= 10;
    } while (offset > 0);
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

static bool lacks_offset(const struct thole_completion *outcome)
{
    return (outcome->reason == THOLE_EXPIRED && outcome->detail == THOLE_FORGOTTEN) ||
           (outcome->outcome == THOLE_COMMITTED && outcome->offset == THOLE_NO_OFFSET);
}

static void settle_line(struct append *append, const struct thole_completion *outcome)
{
    append->settled++;
    if (!append->failed && outcome->outcome == THOLE_COMMITTED) {
        print_offset(append, outcome->offset);
        return;
    }
    if (!append->failed) {
        append->failed = true;
        append->failure = *outcome;
    }
    if (outcome->outcome != THOLE_REFUSED) {
        append->last_unknown = append->settled;
    }
}

uint32_t append_settle(struct append *append)
{
    struct thole_completion done[OUTCOMES_AT_ONCE];
    uint64_t before = append->settled;
    uint32_t count = OUTCOMES_AT_ONCE;
    while (count == OUTCOMES_AT_ONCE && !append->needs_search) {
        uint64_t end = 0;
        count = thole_peek(append->client, done, OUTCOMES_AT_ONCE, &end);
        for (uint32_t i = 0; i < count && !append->needs_search; i++) {
            if (append->first == 0 && done[i].sequence != 0) {
                append->first = done[i].sequence - append->settled;
            }
            append->needs_search = !append->failed && lacks_offset(&done[i]);
            if (!append->needs_search) {
                settle_line(append, &done[i]);
            }
        }
        thole_release(append->client, append->settled);
    }
    return (uint32_t)(append->settled - before);
}

/* ---- Searching the log ---- */

static bool next_lacks_offset(const struct append *append)
{
    struct thole_completion next;
    uint64_t end = 0;
    return thole_peek(append->client, &next, 1, &end) == 1 && lacks_offset(&next);
}

static bool match_record(struct append *append, const struct thole_item *record)
{
    uint64_t wanted = append->first + append->settled;
    append->search_offset = record->offset + 1;
    if (record->session != writer_session(thole_writer(append->client))) {
        return true;
    }
    if (record->sequence != wanted) {
        return record->sequence < wanted;
    }
    print_offset(append, record->offset);
    thole_release(append->client, ++append->settled);
    append->needs_search = next_lacks_offset(append);
    return append->needs_search;
}

/* Returns 0, or an error of thole_reader_next(). */
static int read_log(struct append *append)
{
    const struct thole_range range = {sizeof range, append->search_offset, .linearizable = true,
                                      .large = true};
    struct thole_reader *reader = NULL;
    int result = thole_reader_open(append->client, &range, &reader);
    if (result != 0) {
        return result;
    }
    const struct thole_item *item = NULL;
    do {
        while ((result = thole_reader_next(reader, &item, 0)) == -EINPROGRESS) {
            append_flush(append);
            connect_wait(append->client, -1);
        }
    } while (result == 1 && match_record(append, item));
    thole_reader_close(reader);
    return result < 0 ? result : 0;
}

int append_search(struct append *append, struct fault *fault)
{
    ASSERT(append->needs_search);
    int result = read_log(append);
    while (result == -ERANGE) { /* The log was trimmed meanwhile. */
        append->search_offset = THOLE_START;
        result = read_log(append);
    }
    if (!append->needs_search) {
        return 0;
    }
    uint64_t sequence = append->first + append->settled;
    uint64_t line = append_line_of(append, append->settled + 1);
    if (result != 0) {
        const struct fault *why = thole_fault(append->client);
        return fault_set(fault, why->code,
                         "the number of line %" PRIu64
                         " was used before, but the log could not be searched for that record: %s",
                         line, why->text);
    }
    while (next_lacks_offset(append)) {
        thole_release(append->client, ++append->settled);
    }
    return fault_set(
        fault, FAULT_FAILED,
        "line %" PRIu64 " cannot be appended: its number %" PRIu64
        " was used before, and that record was trimmed or refused by --expect. Continue "
        "with a later --first; the numbers of lines up to %" PRIu64 " are used",
        line, sequence, append_line_of(append, append->settled));
}
