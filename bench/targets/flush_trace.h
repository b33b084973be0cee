/* flush_trace.h: count the flushes of server processes by tracing their system calls.
 *
 * The counters of a disk include the flushes of other programs, so they prove nothing about one
 * system. ptrace(2) shows exactly the calls of the servers, and any user may trace descendants. It
 * stops a thread twice in each call, so nothing else can be measured meanwhile.
 *
 * The caller divides time into windows. A flush counts if it began and ended in the same window.
 * A thread of this module is the tracer, because the kernel releases all traced threads when their
 * tracer ends. This module must not know records or quorums.
 */
#ifndef BENCH_TARGETS_FLUSH_TRACE_H
#define BENCH_TARGETS_FLUSH_TRACE_H

#include "bench/targets/target.h"

#include <pthread.h>
#include <stdatomic.h>

constexpr uint32_t FLUSH_TRACE_THREADS_MAX = 4096; /* Of all servers. */

struct flush_thread {
    pid_t id;
    uint32_t server;
    uint64_t flush_window; /* In which its present call began, if that is a flush; otherwise 0. */
};

struct flush_trace {
    const struct target *target;
    uint64_t mount; /* Only flushes of its files count. */
    pthread_t tracer;
    pid_t tracer_id;
    _Atomic bool attached;
    _Atomic bool stop;
    _Atomic uint64_t window; /* The open one, counted from 1; 0: none is open. */
    uint64_t window_count;
    _Atomic uint64_t flushed_window[VOTERS_MAX]; /* The last in which each server flushed. */

    /* The tracer's, until flush_trace_stop(). */
    int error; /* The errno of a thread that could not be traced. */
    uint32_t thread_count;
    struct flush_thread threads[FLUSH_TRACE_THREADS_MAX];
    uint64_t flush_counts[VOTERS_MAX];
    bool saw_elsewhere; /* A server flushed a file on another mount. */
    bool saw_io_uring;
};

/* Trace all threads of the target's servers, for flushes on the mount of `folder`. Returns 0, or
 * -errno with nothing traced. */
MUST_USE int
flush_trace_start(struct flush_trace *trace, const struct target *target, const char *folder);

void flush_trace_open_window(struct flush_trace *trace);

/* Returns the number of servers that have flushed in the window. */
uint32_t flush_trace_close_window(struct flush_trace *trace);

/* Release the servers, which then run at full speed again. */
void flush_trace_stop(struct flush_trace *trace);

#endif
