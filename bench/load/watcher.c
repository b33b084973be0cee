/* watcher.c: see watcher.h. */
#define _GNU_SOURCE /* CPU sets, gettid() */
#include "bench/load/watcher.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/os/cpu_times.h"

#include <sched.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t LAST_SAMPLE_WAIT_NS = 1'000'000'000;
constexpr uint32_t LAST_SAMPLE_NAP_NS = 200'000;

uint64_t watcher_memory_bytes(void)
{
    return (uint64_t)WATCHER_SAMPLES_MAX * sizeof(struct pauses_sample) + PAGE_BYTES;
}

void watcher_init(struct watcher *watcher, struct mem *mem)
{
    *watcher = (struct watcher){0};
    ring_init(&watcher->samples, mem, WATCHER_SAMPLES_MAX, sizeof(struct pauses_sample));
}

static void sleep_until(uint64_t due_ns)
{
    struct timespec due = {.tv_sec = (time_t)(due_ns / NS_PER_SEC),
                           .tv_nsec = (long)(due_ns % NS_PER_SEC)};
    (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due,
                          nullptr); /* A signal ends it early. */
}

static void *thread_main(void *argument)
{
    struct watcher *watcher = argument;
    int own_file = cpu_times_open(gettid());
    struct cpu_times own = {0};
    struct cpu_times times[PAUSES_THREADS] = {0};
    struct cpu_times before[PAUSES_THREADS];
    cpu_times_read(own_file, &own);
    for (uint32_t i = 0; i < PAUSES_THREADS; i++) {
        cpu_times_read(watcher->files[i], &times[i]);
        before[i] = times[i];
    }
    uint64_t woke_ns = clock_now_ns();
    while (!atomic_load_explicit(&watcher->stop, memory_order_relaxed)) {
        /* The period begins at the last wake-up, so a stop during the readings below is seen. */
        struct pauses_sample sample = {.due_ns = woke_ns + WATCHER_PERIOD_NS};
        uint64_t own_waited_ns = own.waited_ns;
        sleep_until(sample.due_ns);
        woke_ns = clock_now_ns();
        sample.woke_ns = woke_ns;
        cpu_times_read(own_file, &own);
        sample.waited_ns = own.waited_ns - own_waited_ns;
        for (uint32_t i = 0; i < PAUSES_THREADS; i++) {
            cpu_times_read(watcher->files[i], &times[i]);
            sample.threads[i].ran_ns = times[i].ran_ns - before[i].ran_ns;
            sample.threads[i].waited_ns = times[i].waited_ns - before[i].waited_ns;
            sample.threads[i].turns = times[i].turns - before[i].turns;
        }
        /* The ring fills up while the sender reads log files. Then the next sample covers this one.
         */
        if (ring_push(&watcher->samples, &sample)) {
            memcpy(before, times, sizeof(before));
        }
    }
    (void)close(own_file);
    return nullptr;
}

int watcher_start(struct watcher *watcher, pid_t replicas, struct fault *fault)
{
    watcher->files[PAUSES_SENDER] = cpu_times_open(gettid());
    watcher->files[PAUSES_REPLICAS] = replicas != 0 ? cpu_times_open(replicas) : -1;
    watcher->knows_waits = watcher->files[PAUSES_SENDER] >= 0;
    atomic_init(&watcher->stop, false);
    if (pthread_create(&watcher->thread, nullptr, thread_main, watcher) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot make a thread that watches for pauses");
    }
    (void)pthread_setname_np(watcher->thread, "thole-watcher"); /* For top(1). */
    watcher->started = true;
    return 0;
}

void watcher_follow(struct watcher *watcher)
{
    cpu_set_t cpus;
    if (watcher->started && sched_getaffinity(0, sizeof(cpus), &cpus) == 0) {
        (void)pthread_setaffinity_np(watcher->thread, sizeof(cpus), &cpus);
    }
}

bool watcher_next(struct watcher *watcher, uint64_t until_ns, struct pauses_sample *sample)
{
    watcher->has_next = watcher->has_next || ring_pop(&watcher->samples, &watcher->next);
    if (!watcher->has_next || watcher->next.woke_ns > until_ns) {
        return false;
    }
    *sample = watcher->next;
    watcher->has_next = false;
    return true;
}

void watcher_report(struct watcher *watcher, struct pauses *pauses, uint64_t until_ns)
{
    struct pauses_sample sample;
    while (watcher_next(watcher, until_ns, &sample)) {
        pauses_sample(pauses, &sample);
    }
}

uint64_t watcher_begin(struct watcher *watcher, struct pauses *pauses, struct pauses_effect *effect)
{
    struct pauses_sample old;
    while (watcher_next(watcher, UINT64_MAX, &old)) {
    }
    uint64_t now_ns = clock_now_ns();
    pauses_begin(pauses, effect, now_ns);
    return now_ns;
}

void watcher_end(struct watcher *watcher, struct pauses *pauses, uint64_t end_ns)
{
    uint64_t give_up_ns = clock_now_ns() + LAST_SAMPLE_WAIT_NS;
    while (!pauses_are_settled(pauses) && clock_now_ns() < give_up_ns) {
        clock_sleep_ns(LAST_SAMPLE_NAP_NS);
        watcher_report(watcher, pauses, UINT64_MAX);
    }
    pauses_end(pauses, end_ns);
}

void watcher_stop(struct watcher *watcher)
{
    if (!watcher->started) {
        return;
    }
    atomic_store_explicit(&watcher->stop, true, memory_order_relaxed);
    int result = pthread_join(watcher->thread, nullptr);
    ASSERT(result == 0);
    watcher->started = false;
    for (uint32_t i = 0; i < PAUSES_THREADS; i++) {
        if (watcher->files[i] >= 0) {
            (void)close(watcher->files[i]);
        }
    }
}
