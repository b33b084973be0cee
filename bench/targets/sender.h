/* sender.h: the client's side of a run against a target: it sends the records of a load.
 *
 * A sender takes the place of thole's client in a `struct slice`. The schedule, the watch for
 * pauses and the idle policy are those of a run against running nodes.
 *
 * Invariant: between two calls nothing is under way, unless a call failed or was interrupted. This
 * module must not know which system it sends to. One thread.
 */
#ifndef BENCH_TARGETS_SENDER_H
#define BENCH_TARGETS_SENDER_H

#include "bench/slice.h"
#include "bench/targets/servers.h"
#include "bench/targets/target.h"

#define SENDER_SILENCE_NS 10000000000ull /* The longest wait for the next answer. */

struct sender {
    /* The caller's, and set by it. */
    const struct target_kind *kind;
    struct target *target;
    struct servers *servers;
    struct slice *slice;

    struct idle idle;
    struct prng prng; /* Of the payloads. */
    uint64_t payload[(RECORD_BYTES_MAX + 7) / 8];
    uint64_t sent; /* Since the start, as the next two: also in the warm-up and one at a time. */
    uint64_t acked;
    uint64_t refused;
    uint64_t answered_ns; /* The last answer, or the last send while nothing was under way. */
    uint64_t checked_ns;  /* The last check that the servers run. */
    bool in_load;         /* False: the answers are to sender_one(). */
    bool has_stray;       /* An answer was to a record that was not under way. */
    uint64_t stray_sequence;
};

/* Call this after slice_start(). */
void sender_start(struct sender *sender);

/* Send load for `length_ns`, and wait for the answers. Returns 0, or an enum fault_code with
 * `fault` set if a server has ended, is silent or answers wrongly. */
MUST_USE int sender_load(struct sender *sender, uint64_t length_ns, struct fault *fault);

/* Send one record that is not measured, and wait for its answer. Only after the last load. Returns
 * as above. */
MUST_USE int sender_one(struct sender *sender, bool *acknowledged, struct fault *fault);

#endif
