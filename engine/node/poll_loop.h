/* poll_loop.h: one thread that polls several tasks in turn.
 *
 * Tasks that are polled together form a set, such as the replicas of this process, or a benchmark's
 * floor. One set runs at a time. The clock of a set stands still while another one runs, so a
 * replica that was suspended sees no elapsed time and starts no election when it continues.
 *
 * The loop's thread opens all tasks, because a disk belongs to the thread that first submits to it.
 * Memory is frozen before the first poll. The loop must not know what its tasks do.
 */
#ifndef ENGINE_NODE_POLL_LOOP_H
#define ENGINE_NODE_POLL_LOOP_H

#include "engine/base/fault.h"
#include "engine/base/latency.h"
#include "engine/base/limits.h"
#include "engine/base/mem.h"
#include "engine/node/idle.h"
#include "storage/kernel/disk_survey.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

/* The functions run on the loop's thread; `open` is called first, and once. */
struct poll_loop_task {
    void *context;
    int (*open)(void *context,
                uint64_t now_ns,
                struct fault *fault);                 /* 0 or -errno. May be nullptr. */
    uint32_t (*poll)(void *context, uint64_t now_ns); /* Returns the work done. */
    bool (*is_working)(const void *context);          /* Log or client work (idle policy). */
    uint64_t (*deadline_ns)(const void *context);     /* In the set's time; UINT64_MAX: none. */
    /* The records that wait for their commit, for idle_note_load(). May be nullptr. */
    uint64_t (*outstanding)(const void *context);
    /* How long its latest commit took, as far as it knows. May be nullptr. */
    uint64_t (*commit_ns)(const void *context);
    /* Whether this task waits for the others of its set, as a leader waits for its followers. It is
     * polled after each of them that did little work. May be nullptr. */
    bool (*leads)(const void *context);
    /* Before stop() the task is polled until this returns true. May be nullptr. */
    bool (*prepare_stop)(void *context);
    /* After stop() the task is polled until is_stopped(), at most for POLL_LOOP_STOP_NS. Both may
     * be nullptr if the task needs no clean end. */
    void (*stop)(void *context);
    bool (*is_stopped)(const void *context);
    void (*close)(void *context); /* May be nullptr. */
};

struct poll_loop_set {
    uint32_t task_count;
    struct poll_loop_task tasks[POLL_LOOP_TASKS_MAX];
    uint32_t fd_count;
    int fds[IDLE_FDS_MAX]; /* Wait descriptors of its nics and disks; -1: has none. */
    bool avoids_waste;     /* See idle_avoid_waste(). Its first task reports the commits. */
};

struct poll_loop_config {
    int cpu; /* -1: not pinned. */
    enum idle_mode idle;
    bool shares_cpu;     /* Another loop polls on this CPU: yield to it between tasks. */
    int common_cpu;      /* idle_share_cpu(); -1: none. */
    bool exclusive_core; /* poll_loop_cpu_is_own(). The thread must also be pinned to one CPU. */
    struct mem *mem;     /* To be frozen when all tasks are open; nullptr: none. */
    /* Called on the pinned thread first, so that it touches the memory that it will use. Returns 0
     * or -errno. May be nullptr. */
    int (*prepare)(void *context, struct fault *fault);
    void *prepare_context;
    void (*enter)(
        void); /* Called on the thread before the tasks open; leave() last. May be nullptr. */
    void (*leave)(void);
};

constexpr uint32_t POLL_LOOP_LIGHT_WORK = 16; /* Little work: about that of one short entry. */
constexpr uint32_t POLL_LOOP_STOP_NS = 2'000'000'000; /* Longest wait for a clean end. */
constexpr uint32_t POLL_LOOP_NONE = UINT32_MAX;       /* No set runs. */

enum poll_loop_stage {
    POLL_LOOP_PREPARING,
    POLL_LOOP_PREPARED, /* The thread waits for poll_loop_open(). */
    POLL_LOOP_OPENING,
    POLL_LOOP_OPEN,
    POLL_LOOP_ENDED, /* On request, or after a failure to prepare or to open. */
};

struct poll_loop_clock {
    uint64_t stopped_ns; /* Sum of the time during which the set did not run. */
    uint64_t since_ns;   /* When the set stopped last. */
    bool running;
};

/* An iteration that begins so late follows a pause. */
constexpr uint32_t POLL_LOOP_PAUSE_NS = 1'000'000;

/* How the loop has spent its time. Only its thread may read this. */
struct poll_loop_usage {
    uint64_t busy_ns; /* In iterations that did work. */
    uint64_t pause_count;
    uint64_t pause_ns;
    uint64_t busy_since_ns;    /* The start of the last iteration if it did work, else 0. */
    uint64_t due_ns;           /* Of the next iteration; UINT64_MAX: at any time. */
    struct latency iterations; /* Those that did work, each until the next one begins. */
};

struct poll_loop {
    struct poll_loop_config config;
    uint32_t set_count;
    struct poll_loop_set sets[POLL_LOOP_SETS_MAX];
    struct poll_loop_clock clocks[POLL_LOOP_SETS_MAX];
    struct idle idles[POLL_LOOP_SETS_MAX];
    struct poll_loop_usage usage;
    pthread_t thread;
    struct fault fault; /* Why a task did not open. */
    int open_result;
    _Atomic uint32_t wanted; /* Set number, POLL_LOOP_NONE, or POLL_LOOP_LEAVE. */
    _Atomic uint32_t active; /* What the loop runs. */
    _Atomic enum poll_loop_stage stage;
};

void poll_loop_init(struct poll_loop *loop, const struct poll_loop_config *config);

/* Add a copy of a set, and return its number. Call this before the tasks are opened. */
uint32_t poll_loop_add_set(struct poll_loop *loop, const struct poll_loop_set *set);

/* Create the thread, open every task and freeze the memory. No set runs yet. Returns 0, or a
 * negative errno with `fault` set, and then the thread has ended. */
MUST_USE int poll_loop_start(struct poll_loop *loop, struct fault *fault);

/* Run `set`, or none with POLL_LOOP_NONE. Returns when the earlier set has stopped and the new one
 * runs. Until the next call the caller may read what belongs to the sets that do not run. */
void poll_loop_select(struct poll_loop *loop, uint32_t set);

/* Stop and close every task, and end the thread. */
void poll_loop_stop(struct poll_loop *loop);

/* ---- The same in steps that do not wait, for a caller with several loops. ---- */

/* Create the thread, which pins and prepares itself. Returns 0, or -errno with `fault` set. */
MUST_USE int poll_loop_create(struct poll_loop *loop, struct fault *fault);

/* Let the prepared thread open every task, and then run `set`, or none with POLL_LOOP_NONE. */
void poll_loop_open(struct poll_loop *loop, uint32_t set);

/* Let the thread stop and close its tasks, and end. This is possible at every stage. */
void poll_loop_leave(struct poll_loop *loop);

enum poll_loop_stage poll_loop_stage(const struct poll_loop *loop);

/* Wait until the thread has ended. Returns 0, or the negative errno with which it failed to prepare
 * or to open; loop->fault has the reason. */
int poll_loop_join(struct poll_loop *loop);

/* Pin the calling thread. 0 or -errno. */
MUST_USE int poll_loop_pin(int cpu);

/* Whether a loop that is pinned to `cpu` has it for itself, as far as its process can know. -1: the
 * loop is not pinned. `is_shared`: another loop of the process may run there. `disk` has the log;
 * nullptr: the log is in memory. If the disk may interrupt that CPU, the answer is no, because a
 * loop that spins there delays the disk's completions. */
bool poll_loop_cpu_is_own(int cpu, bool is_shared, const struct disk_device *disk);

#endif
