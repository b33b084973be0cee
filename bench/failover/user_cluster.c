/* user_cluster.c: see user_cluster.h. */
#include "bench/failover/user_cluster.h"

#include "bench/systems/cost_cluster.h"
#include "engine/base/clock.h"
#include "engine/config/group.h"
#include "engine/os/child.h"
#include "engine/tools/common/command.h"

#include <stdio.h>
#include <string.h>

constexpr uint32_t VOTERS_MIN = 3;
constexpr uint32_t COMMAND_WAIT_S = 120;
constexpr uint32_t COMMAND_AGAIN_NS = 1'000'000;
constexpr uint64_t RETURN_WAIT_NS = 300 * NS_PER_SEC; /* A machine may have to boot. */
constexpr uint32_t VARIABLE_BYTES = CONFIG_HOST_BYTES + 32u;

/* ---- The commands. ---- */

static int start_command(const struct failover *run,
                         const char *command,
                         uint8_t id,
                         struct child *child,
                         struct fault *fault)
{
    const struct config *config = &run->view.config;
    uint32_t place = answers_slot_of(config, id);
    if (place >= config->node_count) {
        return fault_set(fault, FAULT_FAILED, "node %u leads, but was no voter at the start", id);
    }
    const struct config_node *node = &config->nodes[place];
    char address[NIC_ADDRESS_BYTES];
    char variables[3][VARIABLE_BYTES];
    (void)nic_address_text(node->address, address);
    (void)snprintf(variables[0], VARIABLE_BYTES, "THOLE_NODE=%u", id);
    (void)snprintf(variables[1], VARIABLE_BYTES, "THOLE_ADDRESS=%s", address);
    (void)ip_text(node->address.ip, address);
    (void)snprintf(variables[2], VARIABLE_BYTES, "THOLE_HOST=%s",
                   node->host[0] != '\0' ? node->host : address);
    const char *argv[] = {"env", variables[0], variables[1], variables[2],
                          "sh",  "-c",         command,      nullptr};
    struct child_config start = {.argv = argv, .keeps_group = true};
    return child_start(child, &start, fault);
}

/* Wait for the end of a command, under load unless `appender` is nullptr. */
static int
await_command(struct child *child, const char *flag, struct appender *appender, struct fault *fault)
{
    uint64_t end_ns = clock_now_ns() + COMMAND_WAIT_S * NS_PER_SEC;
    int result = 0;
    while (!child_has_ended(child) && clock_now_ns() < end_ns) {
        /* Half of a command may leave a state that the user has not foreseen: let it end. */
        if (appender != nullptr && result == 0) {
            result = appender_run_for(appender, COMMAND_AGAIN_NS, fault);
        } else {
            clock_sleep_ns(COMMAND_AGAIN_NS);
        }
    }
    bool is_late = !child_has_ended(child);
    char end[CHILD_TEXT_BYTES];
    child_stop(child, CHILD_STOP_NS);
    if (result == 0 && is_late) {
        return fault_set(fault, FAULT_FAILED,
                         "--%s has not ended in %u s: start a node in the background", flag,
                         COMMAND_WAIT_S);
    }
    if (result == 0 && !child_has_succeeded(child)) {
        return fault_set(fault, FAULT_FAILED, "--%s %s: it must exit with 0", flag,
                         child_describe_end(child, end));
    }
    return result;
}

int user_cluster_break(struct failover *run, uint8_t node, struct fault *fault)
{
    struct child child = {0};
    if (start_command(run, run->config.fault_command, node, &child, fault) != 0) {
        return fault_errno(fault);
    }
    run->broken = node;
    return await_command(&child, "fault-command", &run->appender, fault);
}

static int heal(struct failover *run, struct appender *appender, struct fault *fault)
{
    struct child child = {0};
    uint8_t node = run->broken;
    ASSERT(node != 0);
    run->broken = 0;
    if (start_command(run, run->config.heal_command, node, &child, fault) != 0) {
        return fault_errno(fault);
    }
    return await_command(&child, "heal-command", appender, fault);
}

/* ---- The nodes. ---- */

int user_cluster_heal(struct failover *run, uint64_t old_term, struct fault *fault)
{
    struct cluster_view *view = &run->view;
    cluster_look(view, plan_listed);
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        if (view->answers[i].reachable && view->answers[i].status.term > old_term) {
            return heal(run, &run->appender, fault);
        }
    }
    return fault_set(fault, FAULT_FAILED,
                     "no election followed --fault-command: it must stop node $THOLE_NODE or cut "
                     "it off, and end only when that has happened");
}

static bool is_interrupted(struct cluster_view *view, void *context)
{
    const struct failover *run = context;
    (void)view;
    return *run->config.nodes.interrupted != 0;
}

static int
wait_healthy(struct failover *run, uint64_t timeout_ns, const char *when, struct fault *fault)
{
    struct health_wait wait = {.timeout_ns = timeout_ns, .ends = is_interrupted, .context = run};
    char line[HEALTH_LINE_BYTES];
    if (cluster_wait_healthy(&run->view, &wait)) {
        return 0;
    }
    return *run->config.nodes.interrupted != 0
               ? fault_set(fault, FAULT_FAILED, "interrupted")
               : fault_set(fault, FAULT_UNAVAILABLE, "the cluster must be healthy %s: %s", when,
                           health_line(&run->view.health, line));
}

int user_cluster_wait_healthy(struct failover *run, struct fault *fault)
{
    return wait_healthy(run, RETURN_WAIT_NS, "after --heal-command", fault);
}

static void read_versions(struct failover *run)
{
    static struct report reports[NODES_MAX]; /* Too large for the stack. */
    char *all = run->config.versions;
    cost_cluster_read_reports(&run->view, answers_all_nodes(&run->view.config), reports);
    for (uint32_t i = 0; i < run->view.config.node_count; i++) {
        const char *version = report_text(&reports[i], REPORT_program_version);
        char own[FAILOVER_VERSIONS_BYTES] = "unknown";
        if (version[0] != '\0') {
            (void)snprintf(own, sizeof own, "%.32s (%.32s)", version,
                           report_text(&reports[i], REPORT_program_commit));
        }
        if (strstr(all, own) == nullptr) {
            size_t bytes = strlen(all);
            (void)snprintf(all + bytes, FAILOVER_VERSIONS_BYTES - bytes, "%s%s", i > 0 ? ", " : "",
                           own);
        }
    }
}

int user_cluster_open(struct failover *run, struct fault *fault)
{
    static struct config whole; /* Too large for the stack, like the next. */
    static struct config voters;
    struct own_records found[GROUPS_MAX];
    struct appender_config *config = &run->config.load;
    struct node_processes_config *nodes = &run->config.nodes;
    if (config_load(&whole, config->path, fault) != 0 ||
        config_check_group(&whole, config->path, config->group, fault) != 0) {
        return fault_errno(fault);
    }
    config_group(&whole, config->group, &voters);
    if (cluster_keep_voters(&voters, fault) != 0 ||
        config_check_voters(&voters, config->path, fault) != 0) {
        return fault_errno(fault);
    }
    if (voters.node_count < VOTERS_MIN) {
        return fault_set(fault, FAULT_USAGE,
                         "-c: a cluster needs %u voters to outlive its leader; this one has %u",
                         VOTERS_MIN, voters.node_count);
    }
    nodes->node_count = voters.node_count;
    nodes->durable = voters.durability == CONFIG_DSYNC;
    nodes->log_bytes = voters.size_bytes;
    nodes->election_min_ns = voters.election_min_ns;
    nodes->election_max_ns = voters.election_max_ns;
    nodes->heartbeat_ns = voters.heartbeat_ns;
    if (cluster_open(&run->view, &voters, nullptr, fault) != 0 ||
        wait_healthy(run, 3 * voters.election_max_ns, "before a fault", fault) != 0 ||
        own_records_check(&whole, run->config.force ? 1ull << config->group : UINT64_MAX,
                          run->config.force, found, fault) != 0) {
        return fault_errno(fault);
    }
    config->own = found[config->group];
    read_versions(run);
    return 0;
}

void user_cluster_close(struct failover *run)
{
    struct fault fault = {0};
    if (run->broken != 0 && heal(run, nullptr, &fault) != 0) {
        (void)command_fail(&fault);
    }
    if (run->view.library != nullptr) {
        cluster_close(&run->view);
    }
}
