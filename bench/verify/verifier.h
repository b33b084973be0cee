/* verifier.h: the thread that verifies the records of a run (bench/verify/verify_logs.h).
 *
 * It reads after a load. It reads beside the load only if the log would otherwise wrap over records
 * that it has not read. The sender never waits for it, takes no lock and makes no system call for
 * it. The sender's thread calls all functions here.
 *
 * Invariant: before the verifier reads a record, it knows whether that record was acknowledged.
 */
#ifndef BENCH_VERIFY_VERIFIER_H
#define BENCH_VERIFY_VERIFIER_H

#include "bench/load/load.h"
#include "bench/verify/verify_logs.h"

struct verifier;

/* Start the thread on the CPUs of the caller, and open the logs. The function `status` of the
 * configuration is called on that thread. Returns 0, or -errno with `fault` set. The caller calls
 * verifier_close() in both cases. */
MUST_USE int
verifier_open(struct verifier **out, const struct verify_logs_config *config, struct fault *fault);

/* A load of this length begins. */
void verifier_watch(struct verifier *verifier, uint64_t length_ns);

/* During the load: report records that were acknowledged, and call verifier_follow() in each
 * iteration. */
void verifier_acked(struct verifier *verifier, const struct verify_acks *acks);
void verifier_follow(struct verifier *verifier, const struct load *load);

/* The load has ended. Returns when the verifier has read all of it. The nodes must be running. */
void verifier_read_all(struct verifier *verifier);

/* The rest is for the time between loads. Return the CPU time of the thread so far. */
struct cost_count verifier_cpu_ns(const struct verifier *verifier);

const struct mem *verifier_memory(const struct verifier *verifier);

/* Fill in what was verified. It lives until verifier_close(). */
void verifier_finish(struct verifier *verifier, struct result *result);

/* `verifier` may be nullptr. */
void verifier_close(struct verifier *verifier);

#endif
