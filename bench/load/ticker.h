/* ticker.h: one line on a terminal for each second of a load: its rate and its p99.
 *
 * A thread of its own computes and prints, because a terminal can block its writer for any time.
 * The sender only exchanges two histograms. While the thread is busy, a line covers more seconds.
 */
#ifndef BENCH_LOAD_TICKER_H
#define BENCH_LOAD_TICKER_H

#include "bench/load/load.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

/* What happened since the last line. */
struct ticker_line {
    struct histogram *response; /* nullptr: the thread ends. */
    uint64_t since_begin_ns;
    uint64_t length_ns;
    struct interval_counts counts;
};

struct ticker {
    char label[16]; /* It begins each line. The caller may set it after ticker_start(). */
    struct load *load;
    struct histogram *histograms; /* Two. */
    uint64_t line_ns;             /* When the last line was due, since the begin of the load. */
    struct interval_counts sum;   /* Of all lines. */
    struct ticker_line line;      /* The thread's while `is_busy`. */
    _Atomic bool is_busy;
    sem_t wake;
    pthread_t thread;
    bool started;
};

/* Start the thread on the CPUs of the caller, if stderr is a terminal. */
void ticker_start(struct ticker *ticker);

/* Report on this load from now on. Its counts are 0. */
void ticker_follow(struct ticker *ticker, struct load *load);

/* The sender calls this in each iteration of that load. */
void ticker_poll(struct ticker *ticker, uint64_t now_ns);

/* Wait for the last line, and end the thread, if it runs. */
void ticker_stop(struct ticker *ticker);

#endif
