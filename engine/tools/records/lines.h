/* lines.h: reads lines from a descriptor; each is one record, without its newline.
 *
 * A line may contain any other bytes, or none. Bytes after the last newline are a line too, unless
 * `are_whole` is set. Nothing is copied: a line is a slice of the buffer until the next
 * lines_read().
 */
#ifndef ENGINE_TOOLS_RECORDS_LINES_H
#define ENGINE_TOOLS_RECORDS_LINES_H

#include "engine/client/protocol/client.h"
#include "engine/tools/common/record_json.h"

constexpr uint32_t LINES_BYTES = RECORD_JSON_BYTES_MAX + LARGE_RECORD_BYTES_MAX;

/* Set `fd` and perhaps `are_json` and `are_whole`, and everything else to zero. */
struct lines {
    int fd;
    bool are_json;  /* A line has up to RECORD_JSON_BYTES_MAX, else LARGE_RECORD_BYTES_MAX. */
    bool are_whole; /* The bytes after the last newline are left out. */
    uint32_t omitted_bytes; /* How many these were. */
    bool ended;             /* The descriptor has reached its end. */
    bool too_long;          /* The next line is longer than that. */
    uint32_t begin;         /* Of the bytes that no call has returned yet. */
    uint32_t end;
    uint32_t searched_bytes; /* From `begin` on. They have no newline. */
    uint8_t bytes[LINES_BYTES];
};

/* Point `records` to the complete lines in the buffer. Returns how many, at most `max`. */
uint32_t lines_next(struct lines *lines, struct client_record *records, uint32_t max);

/* The next call returns the last line again, from this place in it on. */
static inline void lines_put_back(struct lines *lines, const uint8_t *rest)
{
    lines->begin = (uint32_t)(rest - lines->bytes);
}

/* Whether lines_read() will not block. */
bool lines_ready(const struct lines *lines);

/* Read once; may block. Invalidates the records of lines_next(). Must not be called after the end,
 * after a line that is too long, or before lines_next() has returned 0. Returns 0 or -errno. */
MUST_USE int lines_read(struct lines *lines);

/* Read until the end, or until the input exceeds any batch. Only in place of the first
 * lines_read(). Returns 0 or -errno. */
MUST_USE int lines_read_all(struct lines *lines);

#endif
