/* polling_thread.c: see polling_thread.h. */
#define _GNU_SOURCE /* CPU sets, gettid(), syscall() */
#include "engine/node/polling_thread.h"

#include "engine/os/cpu_times.h"

#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

constexpr uint64_t TIMER_SLACK_NS = 1000; /* The kernel's default of 50 us would double a nap. */

/* The time slice of the thread. The default of about 3 ms is as long as many commits. Linux ignores
 * the request before 6.12. */
constexpr uint32_t SLICE_NS = 100'000;

/* For sched_setattr(2): this C library has neither type nor function. */
struct attributes {
    uint32_t size;
    uint32_t policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns;
    uint64_t deadline_ns;
    uint64_t period_ns;
};

/* The CPUs that this thread was allowed last. If they differ now, the user has changed them. */
static thread_local cpu_set_t cpus;

/* The CPUs that it was allowed before polling_thread_move(). */
static thread_local cpu_set_t cpus_before;
static thread_local bool has_moved;

/* A file with the CPU times of the thread. */
static thread_local int times_file = -1;

static void request_short_slices(void)
{
    struct attributes attributes = {.size = sizeof(attributes)};
    long result = syscall(SYS_sched_getattr, 0, &attributes, sizeof(attributes), 0);
    if (result == 0 && attributes.policy == SCHED_OTHER) {
        attributes.runtime_ns = SLICE_NS;
        (void)syscall(SYS_sched_setattr, 0, &attributes, 0); /* May fail: slices stay long. */
    }
}

void polling_thread_init(void)
{
    (void)prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS, 0ul, 0ul, 0ul);
    request_short_slices();
    if (!has_moved) {
        (void)sched_getaffinity(0, sizeof(cpus),
                                &cpus); /* Fails above CPU 1023: then the thread never moves. */
    }
    times_file = times_file < 0 ? cpu_times_open(gettid()) : times_file;
}

void polling_thread_fini(void)
{
    if (times_file >= 0) {
        (void)close(times_file);
        times_file = -1;
    }
}

bool polling_thread_waited(uint64_t *waited_ns)
{
    struct cpu_times times = {0};
    cpu_times_read(times_file, &times);
    *waited_ns = times.waited_ns;
    return times.ran_ns > 0;
}

int polling_thread_common_cpu(int interrupt_cpu)
{
    cpu_set_t set;
    CPU_ZERO(&set);
    if (sched_getaffinity(0, sizeof(set), &set) != 0 || CPU_COUNT(&set) != 2) {
        return -1;
    }
    int last = 0;
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        last = CPU_ISSET((size_t)cpu, &set) ? cpu : last;
    }
    bool known = interrupt_cpu >= 0 && interrupt_cpu < CPU_SETSIZE;
    return known && CPU_ISSET((size_t)interrupt_cpu, &set) ? interrupt_cpu : last;
}

bool polling_thread_move(int cpu)
{
    ASSERT(cpu >= -1);
    if ((cpu >= 0) == has_moved) {
        return true;
    }
    cpu_set_t set;
    CPU_ZERO(&set);
    bool unchanged = sched_getaffinity(0, sizeof(set), &set) == 0 && CPU_EQUAL(&set, &cpus) != 0;
    if (has_moved) {
        set = cpus_before;
    } else {
        cpus_before = set;
        CPU_ZERO(&set);
        CPU_SET((size_t)cpu, &set);
    }
    bool moved = unchanged && sched_setaffinity(0, sizeof(set), &set) == 0 &&
                 sched_getaffinity(0, sizeof(cpus), &cpus) == 0;
    has_moved = moved && !has_moved;
    return moved;
}
