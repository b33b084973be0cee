/* messages.h: a stderr that never blocks its writers.
 *
 * Behind a node's stderr may be a pipe without a reader, a stopped terminal, or a disk that hangs.
 * From messages_begin() on, each line written to `stderr` is copied into a queue, and one thread,
 * which nothing waits for, writes the queue to descriptor 2. If the queue is full, the
 * line is dropped; the number of dropped lines is reported once the queue has been written. Does
 * not know what the lines say.
 */
#ifndef ENGINE_TOOLS_START_MESSAGES_H
#define ENGINE_TOOLS_START_MESSAGES_H

#include <stdint.h>
#include <stdio.h>

/* Call this once, before other threads write to stderr. When the process exits or aborts, it waits
 * until the queue is written, at most MESSAGES_END_NS. If memory or a thread is missing, stderr
 * stays unchanged. */
void messages_begin(void);

/* Wait likewise; for use before _exit(). */
void messages_end(void);

/* A stream that passes each whole line to stderr, behind "group G: ". It stays open until the
 * process ends. nullptr: there is no memory. */
FILE *messages_open_group(uint32_t group);

constexpr uint32_t MESSAGES_QUEUE_BYTES = 65536; /* A power of two. */
constexpr uint64_t MESSAGES_END_NS = 1'000'000'000;

#endif
