/* watcher.h: a thread that notices when the machine takes CPU time from the run.
 *
 * A timer wakes it every WATCHER_PERIOD_NS. It then takes a sample: how late it woke up, and how
 * long it, the sender and the replicas were runnable without a CPU since the last sample, as the
 * kernel counts (engine/os/cpu_times.h). It runs on the sender's CPUs, because a host can stop
 * one CPU alone. bench/result/pauses.h decides what the samples mean.
 */
#ifndef BENCH_LOAD_WATCHER_H
#define BENCH_LOAD_WATCHER_H

#include "bench/result/pauses.h"
#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/base/ring.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

constexpr uint32_t WATCHER_PERIOD_NS = 2'000'000; /* It takes about half a percent of its CPU. */
constexpr uint32_t WATCHER_SAMPLES_MAX = 1024;    /* That wait for the sender's loop. */

struct watcher {
    struct ring samples;
    struct pauses_sample next; /* Taken from the ring, and not yet returned, if `has_next`. */
    bool has_next;
    pthread_t thread;
    _Atomic bool stop;
    bool started;
    bool knows_waits;          /* The kernel counts how long threads wait for a CPU. */
    int files[PAUSES_THREADS]; /* Those counts; -1: no such thread, or not counted. */
};

uint64_t watcher_memory_bytes(void);
void watcher_init(struct watcher *watcher, struct mem *mem);

/* Watch the calling thread as the sender, and the thread `replicas` unless it is 0. Returns 0, or
 * -errno with `fault` set and nothing started. */
MUST_USE int watcher_start(struct watcher *watcher, pid_t replicas, struct fault *fault);

/* Move the watcher to the CPUs of the calling thread, the sender. */
void watcher_follow(struct watcher *watcher);

/* Copy out the next sample, if the watcher took it by `until_ns`. The sender passes its last
 * reading of the clock: a later sample may explain a gap that it has not seen yet. One thread calls
 * this. */
MUST_USE bool
watcher_next(struct watcher *watcher, uint64_t until_ns, struct pauses_sample *sample);

/* Pass these samples to `pauses`. */
void watcher_report(struct watcher *watcher, struct pauses *pauses, uint64_t until_ns);

/* Drop the samples so far, and begin to count pauses. Returns the time at which that began. */
uint64_t
watcher_begin(struct watcher *watcher, struct pauses *pauses, struct pauses_effect *effect);

/* Wait until the samples have explained the last gap, and end the count at `end_ns`. */
void watcher_end(struct watcher *watcher, struct pauses *pauses, uint64_t end_ns);

/* Stop the thread, if it was started. */
void watcher_stop(struct watcher *watcher);

#endif
