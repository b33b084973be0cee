/* lines.c: see lines.h.
 *
 * Invariant: [begin, end) was read from the descriptor, and lines_next() has not returned it yet.
 */
#include "engine/tools/records/lines.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t READ_BYTES_MAX = 512u * 1024u; /* So short lines use little of the buffer. */

static uint32_t line_bytes_max(const struct lines *lines)
{
    return lines->are_json ? RECORD_JSON_BYTES_MAX : LARGE_RECORD_BYTES_MAX;
}

uint32_t lines_next(struct lines *lines, struct client_record *records, uint32_t max)
{
    ASSERT(max > 0);
    uint32_t count = 0;
    while (count < max && lines->begin < lines->end && !lines->too_long) {
        const uint8_t *line = lines->bytes + lines->begin;
        uint32_t rest_bytes = lines->end - lines->begin;
        const uint8_t *newline =
            memchr(line + lines->searched_bytes, '\n', rest_bytes - lines->searched_bytes);
        if (newline == nullptr && !lines->ended && rest_bytes <= line_bytes_max(lines)) {
            lines->searched_bytes = rest_bytes;
            break;
        }
        lines->searched_bytes = 0;
        uint32_t line_bytes = newline == nullptr ? rest_bytes : (uint32_t)(newline - line);
        if (line_bytes > line_bytes_max(lines)) {
            lines->too_long = true;
            break;
        }
        if (newline == nullptr && lines->are_whole) {
            lines->omitted_bytes = line_bytes;
            lines->begin = lines->end;
            break;
        }
        records[count++] = (struct client_record){.payload = line, .bytes = line_bytes};
        lines->begin += line_bytes + (newline == nullptr ? 0 : 1);
    }
    ASSERT(lines->begin <= lines->end);
    return count;
}

bool lines_ready(const struct lines *lines)
{
    struct pollfd wanted = {.fd = lines->fd, .events = POLLIN};
    return poll(&wanted, 1, 0) != 0; /* lines_read() reports an error. */
}

static int read_more(struct lines *lines)
{
    uint32_t room = LINES_BYTES - lines->end;
    for (;;) {
        ssize_t got = read(lines->fd, lines->bytes + lines->end, min_u32(room, READ_BYTES_MAX));
        if (got >= 0) {
            lines->end += (uint32_t)got;
            lines->ended = got == 0;
            return 0;
        }
        struct pollfd wanted = {.fd = lines->fd, .events = POLLIN};
        if (errno == EAGAIN) { /* The descriptor is non-blocking. */
            (void)poll(&wanted, 1, -1);
        } else if (errno != EINTR) {
            return -errno;
        }
    }
}

int lines_read(struct lines *lines)
{
    ASSERT(!lines->ended);
    ASSERT(!lines->too_long);
    memmove(lines->bytes, lines->bytes + lines->begin, lines->end - lines->begin);
    lines->end -= lines->begin;
    lines->begin = 0;
    ASSERT(lines->end <= line_bytes_max(lines));
    return read_more(lines);
}

int lines_read_all(struct lines *lines)
{
    ASSERT(lines->end == 0);
    int result = 0;
    while (result == 0 && !lines->ended && lines->end <= LARGE_BATCH_BYTES_MAX) {
        result = read_more(lines);
    }
    return result;
}
