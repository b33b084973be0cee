/* idle.h: what a poll loop does after an empty poll: poll again, yield or sleep
 * (docs/operating/cpu.md).
 *
 * A loop that spins is fastest on a CPU of its own. On a shared CPU it delays the kernel thread
 * that completes durable writes by a scheduler tick: 4 ms instead of 80 us. So the user chooses the
 * mode at start, and benchmarks record it.
 *
 * The mode `auto` adapts to scarce CPU time. A loop that yields uses as much of it as one that
 * spins, so a node sleeps through waits that are not worth it. If a quota or the host of a virtual
 * machine limits it, all loops can move to one of two CPUs, and the other sleeps
 * (engine/node/cpu_sharing.h). If a quota allows less, or there are more CPUs, the loops keep to a
 * CPU budget (engine/node/cpu_budget.h). If other threads compete for the CPU, a loop sleeps
 * instead of yielding, because a yield gives them the CPU for milliseconds.
 *
 * Must not know DPDK or io_uring, only descriptors and the time.
 */
#ifndef ENGINE_NODE_IDLE_H
#define ENGINE_NODE_IDLE_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/node/cpu_budget.h"
#include "engine/node/cpu_ownership.h"
#include "engine/node/cpu_sharing.h"

#include <poll.h>
#include <stdint.h>

/* A step that comes IDLE_LATE_NS late shows that other threads had the CPU, or that the whole
 * machine paused. After IDLE_LATE_COUNT of the first kind within IDLE_LATE_IN_NS the CPU counts as
 * crowded for IDLE_CROWDED_NS. */
constexpr uint32_t IDLE_LATE_NS = 1'000'000;
constexpr uint32_t IDLE_LATE_COUNT = 8;
constexpr uint32_t IDLE_LATE_IN_NS = 500'000'000;
constexpr uint32_t IDLE_CROWDED_NS = 1'000'000'000;
constexpr uint32_t IDLE_ACCOUNT_NS = 500'000; /* Between two checks of pauses and CPU times. */

/* Polling through a wait for work is *wasted* if commits take IDLE_SLOW_COMMIT_NS, because waking
 * up adds little to them. Where CPUs are few, it is also wasted if the wait lasts
 * IDLE_LONG_WAIT_NS; a writer with one record at a time causes shorter ones. A loop sleeps while
 * over a third of its recent time was wasted. IDLE_WASTE_MAX_NS bounds that memory, so a load that
 * rises is polled again within milliseconds, and one pause changes nothing. */
constexpr uint32_t IDLE_SLOW_COMMIT_NS = 900'000;
constexpr uint32_t IDLE_LONG_WAIT_NS = 400'000;
constexpr int IDLE_WASTE_MAX_NS = 4'000'000;

/* A machine is *small* if it has at most this many CPUs beyond the loops of this process. */
constexpr uint32_t IDLE_SPARE_CPUS_MAX = 2;

/* A sleep between commits, if a device has no descriptor. */
constexpr uint32_t IDLE_SHORT_NAP_NS = 50000;

static_assert(2 * IDLE_ACCOUNT_NS <= IDLE_LATE_NS,
              "the time that the thread waited is known before a step is late");

enum idle_mode {
    /* Spin on a CPU of its own. Elsewhere yield while there is work for clients, then block. Where
     * polling is wasted or CPU time is scarce, sleep instead. */
    IDLE_AUTO,
    IDLE_SPIN,  /* Poll again at once. */
    IDLE_YIELD, /* sched_yield() on every empty poll. */
    IDLE_BLOCK, /* Poll for IDLE_SPIN_NS, then wait for a descriptor or the deadline. */
    IDLE_SLEEP, /* Sleep for up to IDLE_NAP_NS: on some hosts a guest's yield has no effect. */
};

extern const char *const idle_mode_names[]; /* Ends with nullptr. */

struct idle {
    enum idle_mode mode;
    bool exclusive_core; /* The caller knows of no other user of this CPU. */
    bool lacks_fd;       /* A device has no descriptor, so a wait lasts at most IDLE_NAP_NS. */
    uint32_t fd_count;
    struct pollfd fds[IDLE_FDS_MAX];
    uint64_t last_work_ns;        /* When the last poll did any work. */
    uint64_t last_client_work_ns; /* When the last poll did log or client work. */

    /* For `auto`. */
    bool prefers_sleep; /* It does not poll on a shared CPU. */
    bool avoids_waste;  /* See idle_avoid_waste(). */
    bool is_small;      /* The machine. */
    uint64_t commit_ns; /* How long the latest commit took; 0: not known. */
    int64_t waste_ns;   /* Twice the wasted time less the other time, within IDLE_WASTE_MAX_NS. */
    struct cpu_ownership ownership; /* Only with `exclusive_core`. */
    struct cpu_budget budget;
    int common_cpu; /* The CPU that the loops can share; -1: none. */
    struct cpu_sharing sharing;
    uint64_t last_pause_ns; /* The last one that `sharing` knows. */
    uint64_t next_ns;       /* The earliest time of the next step; UINT64_MAX: unknown. */
    uint64_t waited_ns;     /* How long this thread had waited for a CPU at `account_ns`. */
    bool knows_waits;       /* Whether the kernel counts that. */
    uint64_t account_ns;
    uint32_t late_count; /* Steps that came late since `late_since_ns`. */
    uint64_t late_since_ns;
    uint64_t crowded_until_ns;
    uint64_t nap_end_ns; /* The planned end of the last step's sleep; UINT64_MAX: none. */

    /* Counters. */
    uint64_t yield_count;
    uint64_t wasteful_count; /* Of waits. */
    uint64_t wait_count;
    uint64_t pause_count;
};

/* Set how many loops this process runs, if not two: a quota that has a CPU for each is no limit.
 * Call this before any of them starts. */
void idle_set_loop_count(uint32_t count);

/* Call this on the thread that polls. `fds` are the wait descriptors of its ports and disks, -1 for
 * a device that has none. */
void idle_init(
    struct idle *idle, enum idle_mode mode, const int *fds, uint32_t fd_count, bool exclusive_core);

/* Replace the descriptors of idle_init(). */
void idle_set_fds(struct idle *idle, const int *fds, uint32_t fd_count);

/* Let `auto` move this thread to `cpu` and back, as engine/node/cpu_sharing.h decides. All loops of
 * a process get the same CPU, from polling_thread_common_cpu(). -1: the thread does not move. */
void idle_share_cpu(struct idle *idle, int cpu);

/* Report how many records are outstanding. The thread moves only while there are several. */
static inline void idle_note_load(struct idle *idle, uint64_t now_ns, uint64_t count)
{
    cpu_sharing_load(&idle->sharing, now_ns, count);
}

/* Let `auto` sleep on a shared CPU while polling is wasted, on a machine with `cpu_count` CPUs. All
 * work must then come with a descriptor or a deadline. A loop with a device that has no descriptor
 * goes on polling, because naps would delay its frames. */
void idle_avoid_waste(struct idle *idle, uint32_t cpu_count);

/* Report after an empty poll how long the latest commit took. */
static inline void idle_note_commit(struct idle *idle, uint64_t commit_ns)
{
    idle->commit_ns = commit_ns;
}

/* Let `auto` sleep after every empty poll on a shared CPU, or end that. */
static inline void idle_prefer_sleep(struct idle *idle, bool prefers)
{
    idle->prefers_sleep = prefers;
}

/* Call this if the thread did something else since the last step, so that the time does not count
 * as a pause. `before` is the loop that ran on this thread meanwhile, nullptr if there was none:
 * what it learned about CPU time applies here, too. */
void idle_resume(struct idle *idle, const struct idle *before);

/* Call this at the end of each iteration. `work` is how much it did, and `log_or_client_work`
 * whether some of that was for the log or a client; heartbeats are not. Returns at once after work.
 * Otherwise it yields or sleeps as the mode says, about until `deadline_ns` at the latest: the
 * caller's next timer, UINT64_MAX if there is none. `now_ns` is the CLOCK_MONOTONIC time of this
 * iteration. */
void idle_step(struct idle *idle,
               uint64_t now_ns,
               uint32_t work,
               bool log_or_client_work,
               uint64_t deadline_ns);

const char *idle_mode_name(enum idle_mode mode);

/* Call this between two tasks of one loop: yield to other threads on this CPU, if the mode yields
 * at all and the CPU is shared. That keeps a client on this CPU on schedule. One that has a single
 * record outstanding has nothing to send, and gets no turn. */
void idle_take_turns(struct idle *idle, uint64_t now_ns);

/* Whether this thread runs on the common CPU, because CPU time is limited. */
static inline bool idle_is_sharing(const struct idle *idle)
{
    return idle->common_cpu >= 0 && idle->sharing.together;
}

/* Whether the calling thread may run on exactly one CPU. poll_loop_cpu_is_own() tells whether
 * others run there. */
bool idle_thread_has_one_cpu(void);

#endif
