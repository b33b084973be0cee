/* run.c: sets a run up, adds the results of its groups, and delivers the verdict. See run.h. */
#include "bench/run/run.h"

#include "bench/result/out_folder.h"
#include "bench/result/sum.h"
#include "engine/tools/common/command.h"

#include <stdlib.h>
#include <string.h>

/* ---- Setting up. ---- */

static void derive_options(struct groups *groups, uint32_t group, struct options *own)
{
    const struct options *all = groups->options;
    uint32_t generators_before = all->generator.number > 0 ? all->generator.number - 1 : 0;
    *own = *all;
    own->groups = groups->count;
    own->group = group;
    own->seed = (all->seed + (uint64_t)generators_before * GROUPS_MAX + group) & INT64_MAX;
    own->cpus.count = all->cpus.count / groups->count;
    for (uint32_t row = 0; row < own->cpus.count; row++) {
        own->cpus.list[row] = all->cpus.list[row * groups->count + group];
    }
}

static void *allocate_zeros(size_t bytes)
{
    void *memory = nullptr;
    return posix_memalign(&memory, PAGE_BYTES, bytes) == 0 ? memset(memory, 0, bytes) : nullptr;
}

int groups_open(struct groups *groups, uint32_t count, struct fault *fault)
{
    ASSERT(count >= 1 && count <= GROUPS_MAX);
    if (options_check_cpus(&groups->options->cpus, count, fault) != 0) {
        return fault_errno(fault);
    }
    groups->list = allocate_zeros(count * sizeof(groups->list[0]));
    groups->count = groups->list != nullptr ? count : 0;
    bool has_memory = groups->list != nullptr;
    for (uint32_t i = 0; i < groups->count && has_memory; i++) {
        struct run *run = &groups->list[i];
        derive_options(groups, i, &run->options);
        run->groups = groups;
        run->payload_seed = run->options.seed;
        run->interrupted = groups->team.interrupted;
        run->placement = (struct driver_config){.idle = run->options.idle,
                                                .cpu = options_client_cpu(&run->options.cpus),
                                                .common_cpu = -1,
                                                .interrupted = run->interrupted};
        cost_meter_init(&run->meter, nullptr, 0, nullptr);
        run->state = allocate_zeros(groups->system->state_bytes);
        has_memory = run->state != nullptr;
    }
    return has_memory ? 0 : fault_set(fault, FAULT_ENVIRONMENT, "no memory for %u groups", count);
}

static int open_group(void *context, uint32_t group, struct fault *fault)
{
    const struct groups *groups = context;
    return groups->system->open(&groups->list[group], fault);
}

static int measure_group(void *context, uint32_t group, struct fault *fault)
{
    const struct groups *groups = context;
    return run_phases(&groups->list[group], fault);
}

/* Returns 0 if there is a result, even of a run that has failed, or else -errno. */
static int measure(struct groups *groups, struct fault *fault)
{
    struct team_work work = {groups, open_group, measure_group};
    bool has_result = team_run(&groups->team, work, groups->count, fault) == 0;
    for (uint32_t i = 0; i < groups->count; i++) {
        has_result = has_result || groups->list[i].load.next_sequence > 0;
        if (groups->list[i].result.response == nullptr) {
            return fault_errno(fault);
        }
    }
    return has_result ? 0 : fault_errno(fault);
}

static void close_group(struct run *run)
{
    ticker_stop(&run->ticker);
    watcher_stop(&run->driver.watcher);
    readers_close(run->readers);
    verifier_close(run->verifier);
    floor_nodes_stop(&run->floor.nodes); /* They keep the connections to a system open. */
    run->groups->system->close(run);
    port_set_close(&run->ports);
    mem_close(&run->mem);
    free(run->state);
}

/* ---- The result. ---- */

static void judge_group(struct run *run)
{
    struct result *result = &run->result;
    if (run->verifier != nullptr) {
        verifier_finish(run->verifier, result);
    }
    if (run->readers != nullptr) {
        readers_finish(run->readers, result);
    }
    run->groups->system->describe(run);
    options_describe(&run->options, run->groups->command, result);
    if (*run->interrupted != 0 && result->failure.code == 0) {
        result->ended_early = true;
        result_invalid(result, "interrupted%s",
                       run->groups->team.fault.code != 0 ? " by the failure of another group" : "");
    }
    result_judge(result);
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

/* The result is printed also if it cannot be saved. */
static int deliver(const struct options *options, struct result *result)
{
    struct fault fault = {0};
    share_with_generators(options, &result->cost);
    bool is_saved = options->out == nullptr || out_folder_write(options->out, result, &fault) == 0;
    int code = options->json ? result_print_json(result, stdout)
                             : result_print_report(result, stdout, command_has_colors(stdout));
    (void)fflush(stdout);
    if (result->failure.code != 0) {
        (void)command_fail(&result->failure);
    }
    return is_saved ? code : command_fail(&fault);
}

static int conclude(struct groups *groups)
{
    static struct result_sum sum; /* Too large for the stack. */
    const struct result *results[GROUPS_MAX];
    for (uint32_t i = 0; i < groups->count; i++) {
        struct run *run = &groups->list[i];
        judge_group(run);
        if (groups->count == 1) {
            return deliver(groups->options, &run->result);
        }
        result_sum_add(&sum, &run->result, "group", i);
        share_with_generators(groups->options, &run->result.cost);
        results[i] = &run->result;
    }
    sum.result.groups = results;
    sum.result.group_count = groups->count;
    if (groups->team.fault.code != 0) {
        sum.result.failure = groups->team.fault;
    }
    result_sum_finish(&sum);
    add_flushes(&sum.result);
    int code = deliver(groups->options, &sum.result);
    result_sum_fini(&sum);
    return code;
}

int run_execute(const struct system *system, const struct options *options, const char *command)
{
    struct fault fault = {0};
    struct groups groups = {system, options, command,
                            .team = {.start_date_ns = options->generator.start_date_ns,
                                     .interrupted = options_catch_interrupts()}};
    if (options->out != nullptr && out_folder_begin(options->out, &fault) != 0) {
        return command_fail(&fault);
    }
    (void)signal(SIGPIPE, SIG_IGN); /* A closed pipe must not prevent the clean-up. */
    bool has_result = system->start(&groups, &fault) == 0 && measure(&groups, &fault) == 0;
    int code = has_result ? conclude(&groups) : command_fail(&fault);
    if (!has_result && options->out != nullptr) {
        out_folder_abandon(options->out);
    }
    for (uint32_t i = 0; i < groups.count && groups.list[i].state != nullptr; i++) {
        close_group(&groups.list[i]);
    }
    free(groups.list);
    if (system->stop != nullptr) {
        system->stop();
    }
    return code;
}
