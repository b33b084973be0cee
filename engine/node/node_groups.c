/* node_groups.c: see node_groups.h. */
#include "engine/node/node_groups.h"

#include "engine/base/clock.h"
#include "engine/node/internal.h"
#include "net/dpdk/nic_dpdk.h"

constexpr uint32_t NAP_NS = 1'000'000; /* Between two looks at a loop's thread. */

/* The groups wait this long for each other's disks, one of which may refuse the whole start. */
constexpr uint32_t OPEN_NAPS_MAX = 3000;
/* Closing a disk can hang too. This exceeds a stop, a stuck submit and the wait for requests. */
constexpr uint64_t END_NAPS_MAX = 2 * DISK_DEAD_NS / NAP_NS;

/* Each step returns 0, or -errno with `fault` set and the group in `failed`. */

static int create_threads(struct node_groups *groups,
                          const struct node_config *configs,
                          const struct node **failed,
                          struct fault *fault)
{
    int result = 0;
    for (uint32_t i = 0; i < groups->count && result == 0; i++) {
        *failed = &groups->nodes[i];
        groups->nodes[i].shared = &groups->shared;
        groups->nodes[i].succession = (struct succession){&groups->successors, configs[i].group};
        result = node_create(&groups->nodes[i], &configs[i], groups->count, fault);
    }
    return result;
}

static int await_memory(struct node_groups *groups, const struct node **failed, struct fault *fault)
{
    uint64_t locked_bytes = 0;
    for (uint32_t i = 0; i < groups->count; i++) {
        struct node *node = &groups->nodes[i];
        *failed = node;
        while (poll_loop_stage(&node->loop) == POLL_LOOP_PREPARING) {
            clock_sleep_ns(NAP_NS);
        }
        if (poll_loop_stage(&node->loop) == POLL_LOOP_ENDED) {
            *fault = node->loop.fault;
            return node->loop.open_result;
        }
        locked_bytes += node->mem.bytes;
        node->opening.locked_bytes = locked_bytes;
    }
    return 0;
}

static int open_disks(struct node_groups *groups, const struct node **failed, struct fault *fault)
{
    for (uint32_t i = 0; i < groups->count; i++) {
        node_begin_opening(&groups->nodes[i]);
    }
    uint32_t naps = 0;
    uint32_t failed_count = 0;
    *failed = nullptr;
    for (const struct node *node = groups->nodes; node < groups->nodes + groups->count; node++) {
        for (; naps < OPEN_NAPS_MAX && node_is_opening(node); naps++) {
            clock_sleep_ns(NAP_NS);
        }
        int result = node_is_opening(node) ? 0 : node->opening.outcome.result;
        failed_count += result != 0;
        bool is_mistake = result == -EBUSY || result == -EXDEV; /* Of the operator. */
        *failed = *failed == nullptr && is_mistake ? node : *failed;
    }
    *failed = *failed == nullptr && failed_count == groups->count ? groups->nodes : *failed;
    if (*failed == nullptr) {
        return 0;
    }
    *fault = (*failed)->opening.outcome.fault;
    return (*failed)->opening.outcome.result;
}

/* A group without a disk gets no socket yet: an ended process that hangs may still have it. */
static int open_ports(struct node_groups *groups, const struct node **failed, struct fault *fault)
{
    *failed = nullptr;
    int result = node_device_open(groups->nodes, groups->count, fault);
    for (uint32_t i = 0; i < groups->count && result == 0; i++) {
        *failed = &groups->nodes[i];
        result = node_has_disk(&groups->nodes[i]) ? node_port_open(&groups->nodes[i], fault) : 0;
    }
    return result;
}

int node_groups_start(struct node_groups *groups,
                      const struct node_config *configs,
                      uint32_t count,
                      struct fault *fault)
{
    ASSERT(groups->count == 0);
    ASSERT(count >= 1);
    ASSERT(count <= GROUPS_MAX);
    groups->count = count;
    successors_init(&groups->successors);
    if (count > 1) {
        idle_set_loop_count(count);
    }
    const struct node *failed = nullptr;
    int result = create_threads(groups, configs, &failed, fault);
    if (result == 0) {
        result = await_memory(groups, &failed, fault);
    }
    /* The disks come first: their locks find a second process that runs this node. */
    if (result == 0) {
        node_port_prefer_memory(&groups->nodes[0]);
        result = open_disks(groups, &failed, fault);
    }
    if (result == 0) {
        result = open_ports(groups, &failed, fault);
    }
    if (result != 0) {
        if (failed != nullptr) {
            node_name_group(&failed->config, fault);
        }
        (void)node_groups_stop(groups); /* No loop has used its disk. */
        return result;
    }
    (void)node_groups_watch(groups);
    return 0;
}

bool node_groups_watch(struct node_groups *groups)
{
    static_assert(GROUPS_MAX <= 64, "each group has a bit");
    uint64_t stopped = 0;
    bool lacks_keys = false;
    for (uint32_t i = 0; i < groups->count; i++) {
        struct node *node = &groups->nodes[i];
        node_watch(node);
        node_port_watch(node);
        stopped |= (uint64_t)(node_state(node) == NODE_STOPPED) << node->config.group;
        lacks_keys = lacks_keys || node->stop.result == -ENOKEY;
    }
    atomic_store(&groups->shared.stopped, stopped);
    return !lacks_keys && (uint32_t)__builtin_popcountll(stopped) < groups->count;
}

static bool has_loop(const struct node *node)
{
    return node->has_thread && poll_loop_stage(&node->loop) != POLL_LOOP_ENDED;
}

/* Whether each loop has ended or is stuck. */
static bool have_ended(struct node_groups *groups)
{
    bool ended = true;
    for (uint32_t i = 0; i < groups->count && groups->nodes[i].has_thread; i++) {
        struct node *node = &groups->nodes[i];
        bool runs = has_loop(node); /* First, so that the watch sees a loop's last failure. */
        node_watch(node);
        ended = ended && (!runs || node->is_stuck);
    }
    return ended;
}

bool node_groups_stop(struct node_groups *groups)
{
    atomic_store(&groups->shared.is_ending, true);
    for (uint32_t i = 0; i < groups->count; i++) {
        if (node_state(&groups->nodes[i]) == NODE_SERVING) {
            successors_await(&groups->successors, groups->nodes[i].config.group);
        }
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        node_leave(&groups->nodes[i]);
    }
    for (uint32_t naps = 0; !have_ended(groups) && naps < END_NAPS_MAX; naps++) {
        clock_sleep_ns(NAP_NS);
    }
    bool hangs = false;
    for (uint32_t i = 0; i < groups->count; i++) {
        struct node *node = &groups->nodes[i];
        if (has_loop(node) && node->opened_disk != nullptr) {
            hangs = true;
            node->stop.result = node->stop.result != 0 ? node->stop.result : -ETIMEDOUT;
        } else if (node->has_thread) {
            (void)poll_loop_join(&node->loop);
            node_close(node);
        }
    }
    if (!hangs && node_has_eal(&groups->nodes[0])) {
        nic_dpdk_stop();
    }
    return !hangs;
}
