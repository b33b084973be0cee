/* proof.h: the proof that a target makes a record durable before it acknowledges it.
 *
 * After the measurement the run sends records one at a time. For each of them a majority of the
 * servers must flush a file between the send and the acknowledgement (bench/targets/flush_trace.h).
 * The proof does not show what a flush contained. This module must not know the system.
 */
#ifndef BENCH_TARGETS_PROOF_H
#define BENCH_TARGETS_PROOF_H

#include "bench/result/result.h"
#include "bench/targets/target_sender.h"

#define PROOF_RECORDS 48u

struct proof {
    uint32_t server_count;
    uint32_t record_count;  /* That were acknowledged while the servers were traced. */
    uint32_t flushed_count; /* Of these, those that a quorum flushed. */
    uint64_t flush_counts[VOTERS_MAX];
    char why_not[RESULT_TEXT_BYTES]; /* Empty: the system is durable. */
};

struct proof_config {
    const char *folder;               /* Of the servers' data. */
    const struct disk_device *device; /* Below it. */
    bool durable;                     /* False: the system was asked not to flush. */
};

/* Returns 0 whatever the proof shows, or fails as target_sender_one() does. */
MUST_USE int proof_run(struct proof *proof,
                       struct target_sender *sender,
                       const struct proof_config *config,
                       struct fault *fault);

/* Set config.durable, durability_text and durability_proof. The caller releases the latter. */
void proof_result(const struct proof *proof, struct result *result);

#endif
