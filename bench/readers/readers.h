/* readers.h: the readers of a run against running nodes (`--readers`, `--catch-up`).
 *
 * The sender's thread calls all functions here. It publishes when each record was due, and sums up
 * the acknowledgements; during a load it takes no lock and makes no system call for the readers.
 * The load never waits for a reader.
 *
 * Invariant: a load begins with every tail reader at the end of the log.
 */
#ifndef BENCH_READERS_READERS_H
#define BENCH_READERS_READERS_H

#include "bench/load/load.h"
#include "bench/result/result.h"
#include "bench/verify/verify.h"
#include "engine/base/fault.h"
#include "engine/config/config.h"

#include <signal.h>

struct readers_config {
    const struct config *cluster; /* The caller's. */
    uint8_t leader;
    uint32_t tail_count;
    bool catch_up;
    uint64_t payload_seed;
    uint32_t record_bytes;
    uint64_t duration_ns; /* Of the load. The catch-up reader begins after half of it. */
    const volatile sig_atomic_t *interrupted;
};

struct readers;

/* Find the end of the log and start the threads, on the CPUs of the caller. Returns 0, or -errno
 * with `fault` set. The caller calls readers_close() in both cases. */
MUST_USE int
readers_open(struct readers **out, const struct readers_config *config, struct fault *fault);

/* The measured load begins. */
void readers_measure(struct readers *readers, const struct load *load);

/* The load is about to send these records. */
void readers_sending(struct readers *readers,
                     const struct load *load,
                     uint64_t first_sequence,
                     uint32_t count);

void readers_acked(struct readers *readers, const struct verify_acks *acks);

/* This many records may be in the log or not. */
void readers_unanswered(struct readers *readers, uint64_t count);

/* After a load: wait until the tail readers have every acknowledged record. Returns 0, or -errno
 * with `fault` set if one has failed, or gets no record for 10 s. */
MUST_USE int readers_settle(struct readers *readers, struct fault *fault);

/* Stop the readers, and fill in result->readers, whose histogram lives until readers_close(). */
void readers_finish(struct readers *readers, struct result *result);

/* `readers` may be nullptr. */
void readers_close(struct readers *readers);

#endif
