/* node_watch.c: on the main thread, run a group when its disk has opened, and stop it when that
 * disk fails.
 *
 * Invariant: in a process with several groups the main thread makes no system call on a group's
 * disk, because any such call may never return. A group runs at most once: after a failed write
 * only a recovery can tell what the log contains. A late request has not failed, so its group
 * counts as stopped only while it waits.
 */
#define _GNU_SOURCE /* pthread_setname_np() */
#include "engine/node/internal.h"

#include "engine/base/clock.h"

/* Between two attempts to open a log that may still come. */
constexpr uint64_t RETRY_NS = NS_PER_SEC;

/* ---- Opening the disk. ---- */

static void *open_disk(void *context)
{
    struct node *node = context;
    struct node_opening *opening = &node->opening;
    const struct node_config *config = &node->config;
    struct node_cause cause = {0};
    cause.result = config->find_log != nullptr ? config->find_log(config, &cause.fault) : 0;
    if (cause.result == 0) {
        cause.result = node_disk_open(node, opening->locked_bytes, &cause.fault);
    }
    opening->outcome = cause;
    atomic_store(&opening->is_in_progress, false);
    return nullptr;
}

void node_begin_opening(struct node *node)
{
    struct node_opening *opening = &node->opening;
    opening->since_ns = clock_now_ns();
    atomic_store(&opening->is_in_progress, true);
    pthread_t thread;
    if (node->config.find_log == nullptr) {
        (void)open_disk(node);
    } else if (pthread_create(&thread, nullptr, open_disk, node) == 0) {
        (void)pthread_setname_np(thread, "thole-open");
        (void)pthread_detach(thread);
    } else {
        opening->outcome.result = -EAGAIN;
        fault_set(&opening->outcome.fault, FAULT_ENVIRONMENT,
                  "cannot create the thread that opens the log; see `ulimit -u`");
        atomic_store(&opening->is_in_progress, false);
    }
}

bool node_is_opening(const struct node *node)
{
    return atomic_load(&node->opening.is_in_progress);
}

bool node_has_disk(const struct node *node)
{
    return !node_is_opening(node) && node->opening.outcome.result == 0;
}

/* A disk may be mounted late, and the lock of an ended process lasts while its disk hangs. */
static bool may_open_later(int result)
{
    return result == -ENOENT || result == -ETIMEDOUT;
}

static void watch_opening(struct node *node)
{
    struct node_cause *outcome = &node->opening.outcome;
    uint64_t waited_ns = clock_now_ns() - node->opening.since_ns;
    if (node_is_opening(node)) {
        if (waited_ns >= DISK_DEAD_NS) {
            node->stop = (struct node_cause){.result = -ETIMEDOUT};
        }
        return;
    }
    if (outcome->result == 0 && node->keyed.nic == nullptr) {
        outcome->result = node_port_open(node, &outcome->fault);
    }
    node->stop = *outcome;
    if (outcome->result == 0) {
        node_run(node);
    } else if (!may_open_later(outcome->result) || node->disk != nullptr) {
        node_leave(node);
    } else if (waited_ns >= RETRY_NS) {
        node_begin_opening(node);
    }
}

/* ---- A group that runs. ---- */

static void watch_loop(struct node *node)
{
    int failure = atomic_load_explicit(&node->failure, memory_order_acquire);
    node->is_stuck = disk_is_stuck(node->opened_disk, &node->disk_watch, clock_now_ns());
    /* A process that ends because of a late request must exit with that cause. */
    bool may_go_on = node->awaits_disk && !atomic_load(&node->shared->is_ending);
    if (node->stop.result != 0 && !may_go_on) {
        return;
    }
    node->awaits_disk =
        failure == 0 && (node->is_stuck || atomic_load(&node->opened_disk->is_overdue));
    if (failure != 0) {
        node->stop = (struct node_cause){failure, node->fault};
        node_leave(node);
    } else {
        node->stop = (struct node_cause){.result = node->awaits_disk ? -ETIMEDOUT : 0};
    }
}

void node_watch(struct node *node)
{
    if (node->opened_disk != nullptr) {
        watch_loop(node);
    } else if (!atomic_load(&node->shared->is_ending)) {
        watch_opening(node);
    }
}

enum node_state node_state(const struct node *node)
{
    if (node->stop.result != 0) {
        return NODE_STOPPED;
    }
    if (!node_was_opened(node)) {
        return NODE_OPENING;
    }
    return atomic_load(&node->repairing) ? NODE_REPAIRING : NODE_SERVING;
}
