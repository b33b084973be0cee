/* groups.c: see groups.h. */
#include "bench/run/groups.h"

#include "bench/result/sum.h"
#include "engine/tools/common/command.h"

#include <stdlib.h>
#include <string.h>

int groups_check_cpus(const struct options_cpus *cpus, uint32_t count, struct fault *fault)
{
    if (cpus->count % count == 0) {
        return 0;
    }
    return fault_set(fault, FAULT_USAGE,
                     "--cpu has %u CPU%s for %u groups: give %u in each place where one group "
                     "takes one, such as 0-%u",
                     cpus->count, cpus->count == 1 ? "" : "s", count, count, count - 1);
}

static void derive_options(struct groups *groups, uint32_t group, struct options *own)
{
    const struct options *all = groups->options;
    uint32_t generators_before = all->generator.number > 0 ? all->generator.number - 1 : 0;
    *own = *all;
    own->team = &groups->team;
    own->groups = groups->count;
    own->group = group;
    own->seed = (all->seed + (uint64_t)generators_before * GROUPS_MAX + group) & INT64_MAX;
    own->cpus.count = all->cpus.count / groups->count;
    for (uint32_t row = 0; row < own->cpus.count; row++) {
        own->cpus.list[row] = all->cpus.list[row * groups->count + group];
    }
}

int groups_open(struct groups *groups,
                const struct options *options,
                uint32_t count,
                size_t run_bytes,
                struct fault *fault)
{
    ASSERT(count >= 1 && count <= GROUPS_MAX);
    *groups = (struct groups){
        .options = options,
        .team = {.start_date_ns = options->generator.start_date_ns,
                 .interrupted = options_catch_interrupts()},
    };
    if (groups_check_cpus(&options->cpus, count, fault) != 0) {
        return fault->code;
    }
    groups->list = calloc(count, sizeof(groups->list[0]));
    groups->count = groups->list != NULL ? count : 0;
    bool has_memory = groups->list != NULL;
    for (uint32_t i = 0; i < groups->count && has_memory; i++) {
        derive_options(groups, i, &groups->list[i].options);
        has_memory = posix_memalign(&groups->list[i].run, PAGE_BYTES, run_bytes) == 0;
        if (has_memory) {
            memset(groups->list[i].run, 0, run_bytes);
        }
    }
    return has_memory ? 0 : fault_set(fault, FAULT_ENVIRONMENT, "no memory for %u groups", count);
}

int groups_measure(struct groups *groups, struct team_work work, struct fault *fault)
{
    void *runs[GROUPS_MAX];
    for (uint32_t i = 0; i < groups->count; i++) {
        runs[i] = groups->list[i].run;
    }
    return team_run(&groups->team, work, runs, groups->count, fault);
}

void groups_mark_shared(const struct options *options, struct result_cost *cost)
{
    bool is_shared = options->groups > 1;
    cost->leader_cpu_ns.known = cost->leader_cpu_ns.known && !is_shared;
    cost->follower_cpu_ns.known = cost->follower_cpu_ns.known && !is_shared;
    cost->servers_cpu_ns.shared = cost->disk_bytes.shared = cost->flushes.shared = is_shared;
}

/* The nodes count the loads of all generators. */
static void share_with_generators(const struct options *options, struct result_cost *cost)
{
    if (options->generator.count > 1) {
        cost->leader_cpu_ns.shared = cost->follower_cpu_ns.shared = true;
        cost->servers_cpu_ns.shared = cost->disk_bytes.shared = true;
        cost->wire_bytes.shared = cost->flushes.shared = true;
    }
}

/* The groups of running nodes may be on one disk or on several. */
static void add_flushes(struct result *sum)
{
    const struct result_nodes *groups[GROUPS_MAX];
    if (sum->nodes.count == 0) {
        return;
    }
    for (uint32_t i = 0; i < sum->group_count; i++) {
        groups[i] = &sum->groups[i]->nodes;
    }
    sum->cost.flushes = result_nodes_flushes(groups, sum->group_count, 0);
    for (uint32_t i = 0; i < sum->nodes.count; i++) {
        struct result_node *node = &sum->nodes.list[i];
        node->counts[NODE_FLUSHES] = result_nodes_flushes(groups, sum->group_count, node->id);
    }
}

int groups_print(struct groups *groups, const char *command)
{
    static struct result_sum sum; /* Too large for the stack. */
    const struct result *results[GROUPS_MAX];
    if (groups->count == 1) {
        share_with_generators(groups->options, &groups->list[0].result.cost);
        return options_print(&groups->list[0].options, command, &groups->list[0].result);
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        struct group_run *group = &groups->list[i];
        options_judge(&group->options, command, &group->result);
        result_sum_add(&sum, &group->result, "group", i);
        share_with_generators(groups->options, &group->result.cost);
        results[i] = &group->result;
    }
    sum.result.groups = results;
    sum.result.group_count = groups->count;
    result_sum_finish(&sum);
    add_flushes(&sum.result);
    share_with_generators(groups->options, &sum.result.cost);
    int code = options_deliver(groups->options, &sum.result);
    result_sum_fini(&sum);
    return code;
}

void groups_close(struct groups *groups, void (*close)(void *run))
{
    for (uint32_t i = 0; i < groups->count && groups->list[i].run != NULL; i++) {
        close(groups->list[i].run);
        free(groups->list[i].run);
    }
    free(groups->list);
}
