/* idle.c: see idle.h. */
#define _GNU_SOURCE /* ppoll, CPU sets */
#include "engine/node/idle.h"

#include "engine/base/min_max.h"
#include "engine/base/thread/preemptions.h"
#include "engine/base/time/units.h"
#include "engine/node/polling_thread.h"
#include "engine/os/host.h"
#include "engine/os/quota.h"

#include <sched.h>
#include <stdatomic.h>
#include <stddef.h>
#include <string.h>
#include <time.h>

/* The poll loops of this process. By default that of the replicas, and a client's. */
static uint32_t loop_count = 2;

/* The last long pause that any loop of this process has detected. A loop that sleeps detects few.
 */
static _Atomic uint64_t last_pause_ns;

const char *const idle_mode_names[] = {
    [IDLE_AUTO] = "auto",   [IDLE_SPIN] = "spin",   [IDLE_YIELD] = "yield",
    [IDLE_BLOCK] = "block", [IDLE_SLEEP] = "sleep", nullptr,
};
constexpr uint64_t MODE_COUNT = sizeof(idle_mode_names) / sizeof(idle_mode_names[0]) - 1;

const char *idle_mode_name(enum idle_mode mode)
{
    ASSERT((uint32_t)mode < MODE_COUNT);
    return idle_mode_names[mode];
}

bool idle_thread_has_one_cpu(void)
{
    cpu_set_t set;
    CPU_ZERO(&set);
    return sched_getaffinity(0, sizeof(set), &set) == 0 && CPU_COUNT(&set) == 1;
}

void idle_set_loop_count(uint32_t count)
{
    ASSERT(count > 0);
    loop_count = count;
}

void idle_set_fds(struct idle *idle, const int *fds, uint32_t fd_count)
{
    ASSERT(fd_count <= IDLE_FDS_MAX);
    idle->lacks_fd = false;
    idle->fd_count = 0;
    for (uint32_t i = 0; i < fd_count; i++) {
        if (fds[i] < 0) {
            idle->lacks_fd = true;
            continue;
        }
        idle->fds[idle->fd_count++] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    }
}

void idle_init(
    struct idle *idle, enum idle_mode mode, const int *fds, uint32_t fd_count, bool exclusive_core)
{
    ASSERT((uint32_t)mode < MODE_COUNT);
    *idle = (struct idle){.mode = mode,
                          .exclusive_core = exclusive_core,
                          .common_cpu = -1,
                          .next_ns = UINT64_MAX,
                          .nap_end_ns = UINT64_MAX};
    idle_set_fds(idle, fds, fd_count);
    polling_thread_init();
    idle->knows_waits = polling_thread_waited(&idle->waited_ns);
    /* A write, so that the process gets the variable's page now and not at the first pause. */
    idle->last_pause_ns = atomic_fetch_add_explicit(&last_pause_ns, 0, memory_order_relaxed);
    struct quota quota = {0};
    if (mode == IDLE_AUTO) {
        quota_read(&quota, "");
    }
    uint32_t cpu_count = host_process_cpus();
    cpu_budget_init(&idle->budget, min_u32(cpu_count, loop_count), quota_millicpus(&quota));
    cpu_sharing_init(&idle->sharing, false);
}

/* Move this thread to the common CPU or back, if `sharing` has changed. */
static void idle_move_thread(struct idle *idle)
{
    if (!polling_thread_move(idle_is_sharing(idle) ? idle->common_cpu : -1)) {
        idle->common_cpu = -1; /* The thread may not run there any more. */
    }
}

void idle_share_cpu(struct idle *idle, int cpu)
{
    ASSERT(cpu >= -1);
    if (idle->mode != IDLE_AUTO || idle->exclusive_core || cpu < 0) {
        return;
    }
    idle->common_cpu = cpu;
    cpu_sharing_init(&idle->sharing, cpu_budget_is_limited(&idle->budget));
}

void idle_avoid_waste(struct idle *idle, uint32_t cpu_count)
{
    idle->avoids_waste = true;
    idle->is_small = cpu_count <= loop_count + IDLE_SPARE_CPUS_MAX;
}

void idle_resume(struct idle *idle, const struct idle *before)
{
    idle->next_ns = UINT64_MAX;
    if (before != nullptr && before != idle) {
        idle->ownership = before->ownership;
        idle->budget = before->budget;
        idle->sharing = before->sharing;
        idle->last_pause_ns = before->last_pause_ns;
        idle->crowded_until_ns = before->crowded_until_ns;
    }
}

/* Sleep until a descriptor is ready, the deadline, or `nap_ns`, whichever is first. */
static void idle_wait(struct idle *idle, uint64_t now_ns, uint64_t deadline_ns, uint64_t nap_ns)
{
    if (deadline_ns <= now_ns) {
        return;
    }
    uint64_t wait_ns = deadline_ns == UINT64_MAX ? UINT64_MAX : deadline_ns - now_ns;
    wait_ns = min_u64(wait_ns, nap_ns);
    bool forever = wait_ns == UINT64_MAX;
    struct timespec timeout = {
        .tv_sec = (time_t)(wait_ns / NS_PER_SEC),
        .tv_nsec = (long)(wait_ns % NS_PER_SEC),
    };
    idle->nap_end_ns = forever ? UINT64_MAX : now_ns + wait_ns;
    idle->next_ns = idle->nap_end_ns;
    idle->wait_count++;
    /* The result does not matter, because the caller polls next in any case. */
    (void)ppoll(idle->fds, idle->fd_count, forever ? nullptr : &timeout, nullptr);
}

static void idle_yield(struct idle *idle)
{
    idle->yield_count++;
    (void)sched_yield();
}

void idle_take_turns(struct idle *idle, uint64_t now_ns)
{
    bool yields = idle->mode == IDLE_YIELD || (idle->mode == IDLE_AUTO && !idle->exclusive_core);
    if (yields && now_ns < idle->sharing.concurrent_until_ns) {
        idle_yield(idle);
    }
}

static void idle_block(struct idle *idle, uint64_t now_ns, uint64_t deadline_ns, bool yields)
{
    if (now_ns - idle->last_work_ns < IDLE_SPIN_NS) {
        if (yields) {
            idle_yield(idle); /* The receiver of the last frame may wait for this CPU. */
        }
        return;
    }
    idle_wait(idle, now_ns, deadline_ns, idle->lacks_fd ? IDLE_NAP_NS : UINT64_MAX);
}

/* ---- `auto`: what it measures. ---- */

static uint64_t process_cpu_ns(void)
{
    struct timespec time;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
    return (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
}

/* Note pauses that other loops detected, how long this thread has waited for a CPU, the CPU time of
 * the process if it is limited, and other threads on a CPU that should have none. */
static void idle_account(struct idle *idle, uint64_t now_ns)
{
    if (now_ns - idle->account_ns < IDLE_ACCOUNT_NS) {
        return;
    }
    idle->account_ns = now_ns;
    uint64_t pause_ns = atomic_load_explicit(&last_pause_ns, memory_order_relaxed);
    if (pause_ns != idle->last_pause_ns) {
        idle->last_pause_ns = pause_ns;
        cpu_sharing_pause(&idle->sharing, pause_ns);
    }
    cpu_sharing_step(&idle->sharing, now_ns);
    idle_move_thread(idle);
    idle->knows_waits = polling_thread_waited(&idle->waited_ns);
    if (cpu_budget_is_limited(&idle->budget)) {
        cpu_budget_account(&idle->budget, now_ns, process_cpu_ns());
    }
    if (idle->exclusive_core) {
        idle_yield(idle); /* Another thread that wants this CPU gets it, and is counted. */
        cpu_ownership_check(&idle->ownership, now_ns, preemptions_count());
    }
}

/* This step came `late_ns` late. If the kernel counts that time as waiting for the CPU, other
 * threads had it; otherwise the machine paused. */
static void idle_late(struct idle *idle, uint64_t now_ns, uint64_t late_ns)
{
    uint64_t waited_ns = 0;
    bool known = polling_thread_waited(&waited_ns) && idle->knows_waits;
    if (known && waited_ns - idle->waited_ns < late_ns / 2) {
        idle->pause_count++;
        uint64_t before_ns = atomic_load_explicit(&last_pause_ns, memory_order_relaxed);
        /* Otherwise another loop has detected the same pause. */
        bool is_new = now_ns > before_ns && now_ns - before_ns >= IDLE_LATE_NS;
        if (is_new && late_ns >= CPU_SHARING_PAUSE_MIN_NS) {
            atomic_store_explicit(&last_pause_ns, now_ns, memory_order_relaxed);
        }
        return;
    }
    if (now_ns - idle->late_since_ns > IDLE_LATE_IN_NS) {
        idle->late_since_ns = now_ns;
        idle->late_count = 0;
    }
    idle->late_count++;
    if (idle->late_count >= IDLE_LATE_COUNT) {
        idle->crowded_until_ns = now_ns + IDLE_CROWDED_NS;
    }
}

static void idle_learn(struct idle *idle, uint64_t now_ns, bool worked)
{
    idle->nap_end_ns = UINT64_MAX;
    uint64_t late_ns = now_ns > idle->next_ns ? now_ns - idle->next_ns : 0;
    if (UNLIKELY(late_ns >= IDLE_LATE_NS)) {
        idle_late(idle, now_ns, late_ns);
    }
    /* After an empty poll the next one follows at once, unless this step sleeps. After work it may
     * take any time. */
    idle->next_ns = worked ? UINT64_MAX : now_ns;
}

/* Work for a client has come `wait_ns` after the last such work. */
static void idle_judge_wait(struct idle *idle, uint64_t wait_ns)
{
    bool has_few_cpus =
        idle->is_small || idle->sharing.limited || cpu_budget_is_limited(&idle->budget);
    bool is_wasted =
        idle->commit_ns >= IDLE_SLOW_COMMIT_NS || (has_few_cpus && wait_ns >= IDLE_LONG_WAIT_NS);
    idle->wasteful_count += is_wasted;
    int64_t counted_ns = (int64_t)min_u64(wait_ns, IDLE_WASTE_MAX_NS / 2);
    int64_t waste_ns = idle->waste_ns + (is_wasted ? 2 * counted_ns : -counted_ns);
    idle->waste_ns = waste_ns > IDLE_WASTE_MAX_NS    ? IDLE_WASTE_MAX_NS
                     : waste_ns < -IDLE_WASTE_MAX_NS ? -IDLE_WASTE_MAX_NS
                                                     : waste_ns;
}

/* ---- `auto`: what it does. ---- */

static void idle_auto(struct idle *idle, uint64_t now_ns, uint64_t deadline_ns)
{
    bool busy = now_ns - idle->last_client_work_ns < IDLE_BUSY_NS;
    bool owns_cpu = idle->exclusive_core && cpu_ownership_holds(&idle->ownership, now_ns);
    if (!busy && (!owns_cpu || cpu_budget_is_limited(&idle->budget))) {
        idle_block(idle, now_ns, deadline_ns, false);
        return;
    }
    idle_account(idle, now_ns);
    bool scarce = cpu_budget_is_overdrawn(&idle->budget) || now_ns < idle->crowded_until_ns;
    bool sleeps = scarce || (!owns_cpu && idle->prefers_sleep);
    if (sleeps && now_ns < deadline_ns) {
        /* A nap that ends without work takes CPU time from a thread that has some. */
        idle_wait(idle, now_ns, deadline_ns, idle->lacks_fd ? IDLE_SHORT_NAP_NS : UINT64_MAX);
    } else if (!owns_cpu && idle->waste_ns > 0 && !idle->lacks_fd) {
        idle_block(idle, now_ns, deadline_ns, true);
    } else if (!owns_cpu || cpu_ownership_is_contested(&idle->ownership)) {
        idle_yield(idle);
    }
}

void idle_step(struct idle *idle,
               uint64_t now_ns,
               uint32_t work,
               bool log_or_client_work,
               uint64_t deadline_ns)
{
    ASSERT(now_ns >= idle->last_work_ns);
    ASSERT(!log_or_client_work || work > 0);
    if (idle->mode == IDLE_AUTO) {
        idle_learn(idle, now_ns, work > 0);
    }
    if (log_or_client_work) {
        if (idle->avoids_waste) {
            idle_judge_wait(idle, now_ns - idle->last_client_work_ns);
        }
        idle->last_client_work_ns = now_ns;
    }
    if (work > 0) {
        idle->last_work_ns = now_ns;
        return;
    }
    switch (idle->mode) {
    case IDLE_AUTO:
        idle_auto(idle, now_ns, deadline_ns);
        return;
    case IDLE_SPIN:
        return;
    case IDLE_YIELD:
        idle_yield(idle);
        return;
    case IDLE_BLOCK:
        idle_block(idle, now_ns, deadline_ns, !idle->exclusive_core);
        return;
    case IDLE_SLEEP:
        idle_wait(idle, now_ns, deadline_ns, IDLE_NAP_NS);
        return;
    }
}
