/* line_driver.h: a driver's side of the line protocol (docs/reference/line-protocol.md).
 *
 * The driver must ask for `batches` in its greeting.
 */
#ifndef BENCH_TARGETS_LINE_DRIVER_H
#define BENCH_TARGETS_LINE_DRIVER_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"

#include <stddef.h>
#include <stdint.h>

constexpr uint32_t LINE_INPUT_BYTES = 1024u * 1024u;

struct line_start {
    uint32_t node_count;
    uint32_t record_bytes;
    uint32_t outstanding_max;
    bool durable;
    const char *folder; /* In static memory. */
};

/* Read the first line of stdin. Nothing follows it before the greeting, so stdio reads no further.
 * Returns false if it is no `start`. */
MUST_USE bool line_read_start(struct line_start *start);

/* The requests after the greeting. [head, tail) has arrived, and is not taken yet. */
struct line_input {
    size_t head;
    size_t tail;
    char bytes[LINE_INPUT_BYTES];
};

/* Move the incomplete request to the front. Returns how many bytes the caller may add at `tail`. */
size_t line_input_make_room(struct line_input *input);

/* Wait for stdin, and read it once. Returns false at its end. */
MUST_USE bool line_input_read(struct line_input *input);

struct line_request {
    bool is_count; /* Otherwise it is a batch. */
    uint64_t first_sequence;
    uint32_t record_count;
    const char *records; /* Valid until the input is read again. */
};

/* Take the next request. Returns false if none is complete. An unknown one ends the program. */
MUST_USE bool
line_input_next(struct line_input *input, uint32_t record_bytes, struct line_request *request);

/* Consecutive records with the same answer, which is not printed yet. */
struct line_answers {
    uint64_t first_sequence;
    uint64_t count;
    bool is_ok;
};

/* Answer records on stdout. The run may see that only after line_answers_flush(). */
void line_answers_add(struct line_answers *answers, struct line_answers more);
void line_answers_flush(struct line_answers *answers);

/* End the run and this program with a message. */
[[noreturn]] void line_fail(const char *what, const char *why);

#endif
