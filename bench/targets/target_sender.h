/* target_sender.h: the sender to another system (bench/load/sender.h), over the client of its
 * target.
 *
 * It also notices a server that has ended, is silent, or answers wrongly. This module must not know
 * which system it sends to. One thread.
 */
#ifndef BENCH_TARGETS_TARGET_SENDER_H
#define BENCH_TARGETS_TARGET_SENDER_H

#include "bench/load/sender.h"
#include "bench/targets/servers.h"
#include "bench/targets/target.h"

struct target_sender {
    /* The caller sets these, and zeroes the rest. */
    struct target_config config; /* Without the receiver of the answers. */
    uint64_t payload_seed;
    bool may_lose; /* The target keeps nothing for a record, so the sender can give one up. */

    struct target *target; /* nullptr: there is none to close. */
    struct servers servers;
    int answer_count; /* Of the last poll. */
    uint8_t payloads[TARGET_BATCH_BYTES_MAX];
    struct load *load; /* That gets the answers; nullptr: they are to target_sender_one(). */
    uint64_t sent;     /* Since the start, as the next: also in the warm-up and one at a time. */
    uint64_t acked;
    uint32_t outstanding;
    uint64_t given_up;     /* Records that may still get a late answer. */
    uint64_t given_up_end; /* The sequence after the newest that was given up. */
    uint64_t answered_end; /* The sequence after the newest that was answered. */
    uint64_t answered_ns;  /* The last answer, or the last send while nothing was in flight. */
    uint64_t checked_ns;   /* The last check that the servers run. */
    bool has_stray;        /* An answer was to a record that was not in flight. */
    uint64_t stray_sequence;
};

/* Open the target, and fill in its sender. Returns 0, or -errno with `fault` set. */
MUST_USE int target_sender_open(struct target_sender *sender,
                                target_open *open,
                                struct sender *out,
                                struct fault *fault);

/* Send one record that is not measured, and wait for its answer. Only after the last load. Returns
 * 0, or -errno with `fault` set. */
MUST_USE int
target_sender_one(struct target_sender *sender, bool *acknowledged, struct fault *fault);

#endif
