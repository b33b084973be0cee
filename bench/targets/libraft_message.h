/* libraft_message.h: what the benchmark and the program thole-libraft exchange over TCP.
 *
 * Both run on one machine, so numbers have its byte order.
 */
#ifndef BENCH_TARGETS_LIBRAFT_MESSAGE_H
#define BENCH_TARGETS_LIBRAFT_MESSAGE_H

#include <stdint.h>

/* In a request, the payloads follow. A reply names consecutive records that have committed.
 *
 * A request without records asks how many the leader has applied. The reply has that number in
 * `first_sequence`. */
struct libraft_message {
    uint64_t first_sequence;
    uint64_t record_count;
};

/* A server's first line on stderr is this text and the library's version. */
#define LIBRAFT_GREETING "libraft "

#endif
