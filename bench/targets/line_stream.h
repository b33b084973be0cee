/* line_stream.h: lines to and from the stdin and stdout of another program, without blocking.
 *
 * This module must not know what the lines mean. The caller has a handler for SIGPIPE.
 */
#ifndef BENCH_TARGETS_LINE_STREAM_H
#define BENCH_TARGETS_LINE_STREAM_H

#include "engine/base/assert.h"

#include <stddef.h>
#include <stdint.h>

/* Of a line from the program, without its end. */
constexpr uint32_t LINE_STREAM_LINE_BYTES_MAX = 1024;
constexpr uint32_t LINE_STREAM_INPUT_BYTES = 65536;

struct line_stream {
    int events; /* An epoll descriptor: readable when there is input, or room for waiting output. */
    int input;
    int output;
    int program_input; /* The other ends, until line_stream_hand_over(). */
    int program_output;
    bool waits_for_room;
    bool input_ended;
    bool output_broken; /* The program reads no more. */
    char *queue;        /* [queue_head, queue_tail) is not written yet. */
    size_t queue_bytes;
    size_t queue_head;
    size_t queue_tail;
    size_t received_head; /* [received_head, received_tail) is not returned yet. */
    size_t received_tail;
    char received[LINE_STREAM_INPUT_BYTES + 1];
};

/* Create the pipes, and a queue for `waiting_bytes` of output. Returns 0 or -errno. The caller
 * calls line_stream_close() in both cases. */
MUST_USE int line_stream_open(struct line_stream *stream, size_t waiting_bytes);

/* Close the program's ends here, after the program has started with them. */
void line_stream_hand_over(struct line_stream *stream);

/* Let the pipe to the program hold several batches, as far as the kernel allows that. */
void line_stream_widen(struct line_stream *stream);

/* Return where the caller may put `bytes` of output, or nullptr if that would exceed
 * `waiting_bytes`. line_stream_queue() then queues as many of them as were used. */
char *line_stream_reserve(struct line_stream *stream, size_t bytes);
void line_stream_queue(struct line_stream *stream, size_t bytes);

/* Write once, and read once. The caller has taken all lines of the last call. */
void line_stream_transfer(struct line_stream *stream);

/* Return the next line without its LF or CRLF and with a NUL after it, or nullptr if none is
 * complete. It is valid until the next transfer. A line above the limit is returned without waiting
 * for its end: the caller sees that by `*bytes`. */
char *line_stream_next(struct line_stream *stream, size_t *bytes);

/* Let the program see the end of its input. Output that waits is dropped. */
void line_stream_end_output(struct line_stream *stream);

void line_stream_close(struct line_stream *stream);

#endif
