/* poll_loop.c: see poll_loop.h.
 *
 * Invariant: between two changes of `active` the loop touches the tasks of at most one set. Only
 * this file reads the clock: once an iteration, and before it polls a leader again.
 */
#define _GNU_SOURCE /* CPU affinity. */
#include "engine/node/poll_loop.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/node/polling_thread.h"
#include "engine/os/host.h"

#include <errno.h>
#include <sched.h>
#include <stdckdint.h>
#include <stddef.h>

constexpr uint32_t POLL_LOOP_LEAVE = UINT32_MAX - 1;
constexpr uint32_t POLL_LOOP_NAP_NS = 20000;      /* Between two checks of `wanted` or `active`. */
constexpr uint32_t POLL_LOOP_WAIT_NS = 1'000'000; /* The same while tasks are opened or closed. */

int poll_loop_pin(int cpu)
{
    ASSERT(cpu >= 0);
    if (cpu >= CPU_SETSIZE) {
        return -EINVAL;
    }
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET((size_t)cpu, &set);
    return -pthread_setaffinity_np(pthread_self(), sizeof(set), &set);
}

/* A disk with several queues interrupts the CPU that wrote, and multipath NVMe shows none. Of a
 * stack only one disk is known. */
static bool may_interrupt(const struct disk_device *disk, int cpu)
{
    return disk->interrupt_cpu < 0 || disk->interrupt_cpu == cpu || disk->queue_count != 1 ||
           disk->is_stacked;
}

bool poll_loop_cpu_is_own(int cpu, bool is_shared, const struct disk_device *disk)
{
    ASSERT(cpu >= -1);
    return cpu >= 0 && !is_shared && (disk == nullptr || !may_interrupt(disk, cpu));
}

void poll_loop_init(struct poll_loop *loop, const struct poll_loop_config *config)
{
    ASSERT(config->cpu >= -1);
    *loop = (struct poll_loop){.config = *config, .usage.due_ns = UINT64_MAX};
    atomic_init(&loop->wanted, POLL_LOOP_NONE);
    atomic_init(&loop->active, POLL_LOOP_NONE);
    atomic_init(&loop->stage, POLL_LOOP_PREPARING);
}

uint32_t poll_loop_add_set(struct poll_loop *loop, const struct poll_loop_set *set)
{
    ASSERT(loop->set_count < POLL_LOOP_SETS_MAX);
    ASSERT(set->task_count <= POLL_LOOP_TASKS_MAX);
    ASSERT(set->fd_count <= IDLE_FDS_MAX);
    for (uint32_t i = 0; i < set->task_count; i++) {
        ASSERT(set->tasks[i].poll != nullptr);
        ASSERT(set->tasks[i].is_working != nullptr);
        ASSERT(set->tasks[i].deadline_ns != nullptr);
    }
    loop->sets[loop->set_count] = *set;
    return loop->set_count++;
}

static void clock_stop(struct poll_loop_clock *clock, uint64_t now_ns)
{
    ASSERT(clock->running);
    clock->running = false;
    clock->since_ns = now_ns;
}

static void clock_run(struct poll_loop_clock *clock, uint64_t now_ns)
{
    ASSERT(!clock->running);
    ASSERT(now_ns >= clock->since_ns);
    clock->running = true;
    clock->stopped_ns += now_ns - clock->since_ns;
}

static int open_set(struct poll_loop *loop, uint32_t number, uint64_t now_ns)
{
    struct poll_loop_set *set = &loop->sets[number];
    loop->clocks[number] = (struct poll_loop_clock){.since_ns = now_ns};
    idle_init(&loop->idles[number], loop->config.idle, set->fds, set->fd_count,
              loop->config.exclusive_core && idle_thread_has_one_cpu());
    idle_share_cpu(&loop->idles[number], loop->config.common_cpu);
    if (set->avoids_waste) {
        idle_avoid_waste(&loop->idles[number], host_online_cpus());
    }
    for (uint32_t i = 0; i < set->task_count; i++) {
        struct poll_loop_task *task = &set->tasks[i];
        int result = task->open != nullptr ? task->open(task->context, now_ns, &loop->fault) : 0;
        if (result != 0) {
            return result;
        }
    }
    return 0;
}

static int prepare(struct poll_loop *loop)
{
    int result = loop->config.cpu >= 0 ? poll_loop_pin(loop->config.cpu) : 0;
    if (result != 0) {
        fault_set(
            &loop->fault, FAULT_ENVIRONMENT,
            "cannot run on CPU %d: it does not exist or is not allowed to this process; choose "
            "others with --cpu",
            loop->config.cpu);
        return result;
    }
    const struct poll_loop_config *config = &loop->config;
    return config->prepare != nullptr ? config->prepare(config->prepare_context, &loop->fault) : 0;
}

static int open_all(struct poll_loop *loop)
{
    int result = 0;
    uint64_t now_ns = clock_now_ns();
    for (uint32_t i = 0; i < loop->set_count && result == 0; i++) {
        result = open_set(loop, i, now_ns);
    }
    if (result == 0 && loop->config.mem != nullptr) {
        mem_freeze(loop->config.mem);
    }
    return result;
}

static void close_all(struct poll_loop *loop)
{
    for (uint32_t i = 0; i < loop->set_count; i++) {
        for (uint32_t j = 0; j < loop->sets[i].task_count; j++) {
            struct poll_loop_task *task = &loop->sets[i].tasks[j];
            if (task->close != nullptr) {
                task->close(task->context);
            }
        }
    }
}

/* The state of one iteration of one set. */
struct iteration {
    uint64_t now_ns; /* In the set's time. */
    uint32_t work;
    bool is_working;
};

static uint32_t poll_task(const struct poll_loop_task *task, struct iteration *iteration)
{
    uint32_t done = task->poll(task->context, iteration->now_ns);
    iteration->is_working = task->is_working(task->context) || iteration->is_working;
    iteration->work += done;
    return done;
}

/* The task that leads, unless it is that of `index` or has the next turn anyway. Or nullptr. */
static const struct poll_loop_task *find_waiting_leader(const struct poll_loop_set *set,
                                                        uint32_t index)
{
    for (uint32_t ahead = 2; ahead < set->task_count; ahead++) {
        const struct poll_loop_task *task = &set->tasks[(index + ahead) % set->task_count];
        if (task->leads != nullptr && task->leads(task->context)) {
            return task;
        }
    }
    return nullptr;
}

static void count_usage(struct poll_loop_usage *usage, uint64_t now_ns)
{
    if (usage->busy_since_ns != 0) {
        latency_record(&usage->iterations, now_ns - usage->busy_since_ns);
    }
    if (UNLIKELY(now_ns > usage->due_ns && now_ns - usage->due_ns >= POLL_LOOP_PAUSE_NS)) {
        usage->pause_count++;
        usage->pause_ns += now_ns - usage->due_ns;
    } else if (usage->busy_since_ns != 0) {
        usage->busy_ns += now_ns - usage->busy_since_ns;
    }
}

/* One iteration of one set. A leader sees the ACK of a follower before the next follower runs, as
 * on separate machines: a commit waits for a quorum, and not for all. Under heavy load that would
 * only fill the queues of the followers beyond the CPU's caches. */
static void poll_set(struct poll_loop *loop, uint32_t number)
{
    struct poll_loop_set *set = &loop->sets[number];
    struct idle *idle = &loop->idles[number];
    uint64_t now_ns = clock_now_ns();
    uint64_t stopped_ns = loop->clocks[number].stopped_ns;
    ASSERT(loop->clocks[number].running);
    ASSERT(now_ns >= stopped_ns);

    count_usage(&loop->usage, now_ns);
    struct iteration iteration = {.now_ns = now_ns - stopped_ns};
    for (uint32_t i = 0; i < set->task_count; i++) {
        uint32_t done = poll_task(&set->tasks[i], &iteration);
        if (done == 0) {
            continue;
        }
        if (set->tasks[i].outstanding != nullptr) {
            idle_note_load(idle, now_ns, set->tasks[i].outstanding(set->tasks[i].context));
        }
        const struct poll_loop_task *leader = find_waiting_leader(set, i);
        if (leader != nullptr && done <= POLL_LOOP_LIGHT_WORK) {
            iteration.now_ns = clock_now_ns() - stopped_ns;
            (void)poll_task(leader, &iteration);
        }
        bool shared = loop->config.shares_cpu || idle_is_sharing(idle);
        if (shared && i + 1 < set->task_count) {
            idle_take_turns(idle, now_ns);
        }
    }
    uint32_t work = iteration.work;
    uint64_t deadline_ns = UINT64_MAX;
    for (uint32_t i = 0; work == 0 && i < set->task_count; i++) {
        const struct poll_loop_task *task = &set->tasks[i];
        ASSERT(task->deadline_ns != nullptr);
        uint64_t wanted_ns = task->deadline_ns(task->context);
        deadline_ns = min_u64(wanted_ns, deadline_ns);
    }
    if (work == 0 && set->avoids_waste && set->tasks[0].commit_ns != nullptr) {
        idle_note_commit(idle, set->tasks[0].commit_ns(set->tasks[0].context));
    }
    if (ckd_add(&deadline_ns, deadline_ns, stopped_ns)) {
        deadline_ns = UINT64_MAX;
    }
    uint64_t wait_count = idle->wait_count;
    idle_step(idle, now_ns, work, work > 0 && iteration.is_working, deadline_ns);
    loop->usage.busy_since_ns = work > 0 ? now_ns : 0;
    loop->usage.due_ns = idle->wait_count != wait_count ? idle->nap_end_ns : now_ns;
}

static void stop_set(struct poll_loop *loop, uint32_t number)
{
    struct poll_loop_set *set = &loop->sets[number];
    clock_run(&loop->clocks[number], clock_now_ns());
    idle_resume(&loop->idles[number], nullptr);
    for (uint32_t i = 0; i < set->task_count; i++) {
        const struct poll_loop_task *task = &set->tasks[i];
        while (task->prepare_stop != nullptr && !task->prepare_stop(task->context)) {
            poll_set(loop, number);
        }
        if (task->stop != nullptr) {
            task->stop(task->context);
        }
    }
    uint64_t begin_ns = clock_now_ns();
    bool stopped = false;
    while (!stopped && clock_now_ns() - begin_ns < POLL_LOOP_STOP_NS) {
        poll_set(loop, number);
        stopped = true;
        for (uint32_t i = 0; i < set->task_count; i++) {
            struct poll_loop_task *task = &set->tasks[i];
            stopped = stopped && (task->is_stopped == nullptr || task->is_stopped(task->context));
        }
    }
    clock_stop(&loop->clocks[number], clock_now_ns());
}

static void run(struct poll_loop *loop)
{
    uint32_t current = POLL_LOOP_NONE;
    const struct idle *before = nullptr; /* That of the set that ran last. */
    while (true) {
        uint32_t wanted = atomic_load_explicit(&loop->wanted, memory_order_acquire);
        if (wanted != current) {
            uint64_t now_ns = clock_now_ns();
            if (current < loop->set_count) {
                clock_stop(&loop->clocks[current], now_ns);
            }
            if (wanted < loop->set_count) {
                clock_run(&loop->clocks[wanted], now_ns);
                idle_resume(&loop->idles[wanted], before);
                before = &loop->idles[wanted];
            }
            current = wanted;
            loop->usage.busy_since_ns = 0;
            loop->usage.due_ns = UINT64_MAX;
            atomic_store_explicit(&loop->active, current, memory_order_release);
        }
        if (current == POLL_LOOP_LEAVE) {
            break;
        }
        if (current == POLL_LOOP_NONE) {
            clock_sleep_ns(POLL_LOOP_NAP_NS);
        } else {
            poll_set(loop, current);
        }
    }
}

static void set_stage(struct poll_loop *loop, enum poll_loop_stage stage)
{
    atomic_store_explicit(&loop->stage, stage, memory_order_release);
}

/* Returns false if the thread is to end instead. */
static bool wait_for_open(struct poll_loop *loop)
{
    set_stage(loop, POLL_LOOP_PREPARED);
    while (true) {
        /* In this order, so that a loop which was opened and then left closes its tasks. */
        bool leaves = atomic_load_explicit(&loop->wanted, memory_order_acquire) == POLL_LOOP_LEAVE;
        bool opens = poll_loop_stage(loop) == POLL_LOOP_OPENING;
        if (opens || leaves) {
            return opens;
        }
        clock_sleep_ns(POLL_LOOP_WAIT_NS);
    }
}

static void run_tasks(struct poll_loop *loop)
{
    if (loop->config.enter != nullptr) {
        loop->config.enter();
    }
    loop->open_result = open_all(loop);
    if (loop->open_result == 0) {
        set_stage(loop, POLL_LOOP_OPEN);
        run(loop);
        for (uint32_t i = 0; i < loop->set_count; i++) {
            stop_set(loop, i);
        }
    }
    close_all(loop);
    if (loop->config.leave != nullptr) {
        loop->config.leave();
    }
    polling_thread_fini();
}

static void *thread_main(void *argument)
{
    struct poll_loop *loop = argument;
    loop->open_result = prepare(loop);
    if (loop->open_result == 0 && wait_for_open(loop)) {
        run_tasks(loop);
    }
    set_stage(loop, POLL_LOOP_ENDED);
    return nullptr;
}

int poll_loop_create(struct poll_loop *loop, struct fault *fault)
{
    int result = -pthread_create(&loop->thread, nullptr, thread_main, loop);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot create a thread for the replicas");
        return result;
    }
    (void)pthread_setname_np(loop->thread, "thole-core"); /* A label for top and perf. */
    return 0;
}

void poll_loop_open(struct poll_loop *loop, uint32_t set)
{
    ASSERT(loop->set_count > 0);
    ASSERT(set == POLL_LOOP_NONE || set < loop->set_count);
    ASSERT(poll_loop_stage(loop) == POLL_LOOP_PREPARED);
    atomic_store_explicit(&loop->wanted, set, memory_order_release);
    set_stage(loop, POLL_LOOP_OPENING);
}

void poll_loop_leave(struct poll_loop *loop)
{
    atomic_store_explicit(&loop->wanted, POLL_LOOP_LEAVE, memory_order_release);
}

enum poll_loop_stage poll_loop_stage(const struct poll_loop *loop)
{
    return atomic_load_explicit(&loop->stage, memory_order_acquire);
}

int poll_loop_join(struct poll_loop *loop)
{
    int result = pthread_join(loop->thread, nullptr);
    ASSERT(result == 0);
    return loop->open_result;
}

/* Wait for the end of a stage. Returns false if the thread has ended. */
static bool wait_during(const struct poll_loop *loop, enum poll_loop_stage stage)
{
    while (poll_loop_stage(loop) == stage) {
        clock_sleep_ns(POLL_LOOP_WAIT_NS);
    }
    return poll_loop_stage(loop) != POLL_LOOP_ENDED;
}

int poll_loop_start(struct poll_loop *loop, struct fault *fault)
{
    int result = poll_loop_create(loop, fault);
    if (result != 0) {
        return result;
    }
    if (wait_during(loop, POLL_LOOP_PREPARING)) {
        poll_loop_open(loop, POLL_LOOP_NONE);
    }
    if (!wait_during(loop, POLL_LOOP_OPENING)) {
        result = poll_loop_join(loop);
        ASSERT(result != 0);
        *fault = loop->fault;
    }
    return result;
}

void poll_loop_select(struct poll_loop *loop, uint32_t set)
{
    ASSERT(set == POLL_LOOP_NONE || set < loop->set_count);
    atomic_store_explicit(&loop->wanted, set, memory_order_release);
    while (atomic_load_explicit(&loop->active, memory_order_acquire) != set) {
        clock_sleep_ns(POLL_LOOP_NAP_NS);
    }
}

void poll_loop_stop(struct poll_loop *loop)
{
    poll_loop_leave(loop);
    int result = poll_loop_join(loop);
    ASSERT(result == 0);
}
