/* messages.c: see messages.h.
 *
 * Invariant: the queue has one writer at a time, because stdio locks the stream, and one reader. So
 * its two counters need no lock, and no writer waits for the reader.
 */
#define _GNU_SOURCE /* fopencookie */
#include "engine/tools/start/messages.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/os/fatal_signals.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t LINE_BYTES_MAX = 4096; /* PIPE_BUF: a pipe accepts it whole. */
constexpr uint32_t POLL_INTERVAL_NS = 1'000'000;

static_assert((MESSAGES_QUEUE_BYTES & (MESSAGES_QUEUE_BYTES - 1)) == 0, "positions wrap by a mask");
static_assert(MESSAGES_QUEUE_BYTES >= LINE_BYTES_MAX, "a line must fit");

static struct {
    int fd;
    sem_t queued;              /* Posted after each change of `put` or `dropped`. */
    _Atomic uint64_t put;      /* Bytes ever queued. */
    _Atomic uint64_t written;  /* Bytes ever written to `fd`. */
    _Atomic uint64_t dropped;  /* Lines dropped since the last report. */
    char line[LINE_BYTES_MAX]; /* The stream's buffer. */
    char queue[MESSAGES_QUEUE_BYTES];
} messages;

/* ---- Writers. ---- */

static ssize_t queue_put(void *unused, const char *bytes, size_t count)
{
    (void)unused;
    uint64_t put = atomic_load_explicit(&messages.put, memory_order_relaxed);
    uint64_t written = atomic_load_explicit(&messages.written, memory_order_acquire);
    if (count <= MESSAGES_QUEUE_BYTES - (put - written)) {
        for (size_t i = 0; i < count; i++) {
            messages.queue[(put + i) & (MESSAGES_QUEUE_BYTES - 1)] = bytes[i];
        }
        atomic_store_explicit(&messages.put, put + count, memory_order_release);
    } else {
        atomic_fetch_add_explicit(&messages.dropped, 1, memory_order_relaxed);
    }
    (void)sem_post(&messages.queued);
    return (ssize_t)count;
}

/* ---- The thread. ---- */

/* Bytes that cannot be written, as to a pipe whose reader has ended, are lost. */
static void write_out(const char *bytes, size_t count)
{
    size_t at = 0;
    while (at < count) {
        ssize_t written = write(messages.fd, bytes + at, count - at);
        if (written >= 0) {
            at += (size_t)written;
        } else if (errno == EAGAIN) {
            struct pollfd waited = {.fd = messages.fd, .events = POLLOUT};
            (void)poll(&waited, 1, -1);
        } else if (errno != EINTR) {
            return;
        }
    }
}

/* Write one line of the queue, or a part of a long one. Returns false when the queue is empty. */
static bool write_line(void)
{
    char line[LINE_BYTES_MAX];
    uint64_t put = atomic_load_explicit(&messages.put, memory_order_acquire);
    uint64_t written = atomic_load_explicit(&messages.written, memory_order_relaxed);
    size_t count = 0;
    while (written + count < put && count < sizeof line &&
           (count == 0 || line[count - 1] != '\n')) {
        line[count] = messages.queue[(written + count) & (MESSAGES_QUEUE_BYTES - 1)];
        count++;
    }
    write_out(line, count);
    atomic_store_explicit(&messages.written, written + count, memory_order_release);
    return count > 0;
}

static void write_dropped(void)
{
    uint64_t dropped = atomic_load_explicit(&messages.dropped, memory_order_relaxed);
    if (dropped > 0) {
        char line[128];
        int bytes = snprintf(line, sizeof line,
                             "thole: %llu messages were dropped here: stderr was not read\n",
                             (unsigned long long)dropped);
        write_out(line, (size_t)bytes);
        atomic_fetch_sub_explicit(&messages.dropped, dropped, memory_order_release);
    }
}

static void *thread_main(void *unused)
{
    (void)unused;
    while (true) {
        while (write_line()) {
        }
        write_dropped();
        (void)sem_wait(&messages.queued);
    }
    return nullptr;
}

/* ---- Begin and end. ---- */

static bool all_is_written(void)
{
    return atomic_load_explicit(&messages.written, memory_order_acquire) ==
               atomic_load_explicit(&messages.put, memory_order_relaxed) &&
           atomic_load_explicit(&messages.dropped, memory_order_acquire) == 0;
}

/* Async-signal-safe. */
static void wait_until_written(void)
{
    uint64_t end_ns = clock_now_ns() + MESSAGES_END_NS;
    while (!all_is_written() && clock_now_ns() < end_ns) {
        clock_sleep_ns(POLL_INTERVAL_NS);
    }
}

void messages_end(void)
{
    (void)fflush(stderr);
    wait_until_written();
}

/* Start the thread with all signals blocked, so that other threads get them. */
static bool thread_start(void)
{
    pthread_t thread;
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    int result = pthread_sigmask(SIG_SETMASK, &all, &before);
    ASSERT(result == 0);
    int error = pthread_create(&thread, nullptr, thread_main, nullptr);
    result = pthread_sigmask(SIG_SETMASK, &before, nullptr);
    ASSERT(result == 0);
    if (error == 0) {
        (void)pthread_setname_np(thread, "thole-messages"); /* Shown by top. */
        (void)pthread_detach(thread);
    }
    return error == 0;
}

void messages_begin(void)
{
    ASSERT(messages.fd == 0);
    explicit_bzero(&messages, sizeof messages); /* So that no later message takes a new page. */
    /* DPDK replaces descriptor 2 for a moment at its start, so use another one. */
    messages.fd = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (messages.fd < 0 || sem_init(&messages.queued, 0, 0) != 0) {
        return;
    }
    const cookie_io_functions_t functions = {.write = queue_put};
    FILE *stream = fopencookie(nullptr, "w", functions);
    if (stream == nullptr || !thread_start()) {
        return;
    }
    (void)setvbuf(stream, messages.line, _IOLBF, sizeof messages.line);
    (void)fflush(stderr);
    stderr = stream;
    (void)atexit(messages_end);
    fatal_signals_add(wait_until_written); /* The queue may hold the message of an assertion. */
}

/* ---- The stream of a group. ---- */

struct group_stream {
    uint32_t group;
    char line[LINE_BYTES_MAX]; /* The stream's buffer. */
};

static ssize_t group_put(void *cookie, const char *bytes, size_t count)
{
    const struct group_stream *own = cookie;
    for (size_t at = 0; at < count;) {
        const char *end = memchr(bytes + at, '\n', count - at);
        size_t line_bytes = end != nullptr ? (size_t)(end - bytes) - at : count - at;
        fprintf(stderr, "group %u: %.*s\n", own->group, (int)line_bytes, bytes + at);
        at += line_bytes + 1;
    }
    return (ssize_t)count;
}

FILE *messages_open_group(uint32_t group)
{
    struct group_stream *own = malloc(sizeof *own);
    const cookie_io_functions_t functions = {.write = group_put};
    FILE *stream = own != nullptr ? fopencookie(own, "w", functions) : nullptr;
    if (stream == nullptr) {
        free(own);
        return nullptr;
    }
    own->group = group;
    (void)setvbuf(stream, own->line, _IOLBF, sizeof own->line);
    return stream;
}
