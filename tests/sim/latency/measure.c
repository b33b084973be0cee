/* measure.c: what the events share: they run the cluster, disturb its nodes and judge figures. */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

#include <stdio.h>

constexpr uint64_t SETTLE_NS = 20 * NS_PER_MS;
constexpr uint64_t LOOK_EVERY_NS = 100 * NS_PER_US;
constexpr uint32_t FILL_BYTES = 1024;

void latency_run(struct sim *sim, uint64_t duration_ns)
{
    uint64_t until_ns = sim->now_ns + duration_ns;
    /* An event without an effect, so that no step passes the end. */
    queue_push(&sim->queue, &(struct sim_event){.at_ns = until_ns, .kind = SIM_CLIENT});
    while (sim->now_ns < until_ns) {
        sim_step(sim);
    }
}

void latency_begin(struct sim *sim)
{
    latency_run(sim, SETTLE_NS);
    applications_begin();
    sim->iteration_max_ns = 0;
}

struct replica_status latency_status(const struct sim *sim, uint32_t number)
{
    struct replica_status status = {0};
    if (sim->nodes[number].state == SIM_UP) {
        replica_status(sim->nodes[number].replica, &status);
    }
    return status;
}

uint32_t latency_leader(const struct sim *sim)
{
    uint32_t leader = sim->swarm.node_count;
    uint64_t term = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        struct replica_status status = latency_status(sim, i);
        if (status.role == RAFT_LEADER && status.term > term) {
            leader = i;
            term = status.term;
        }
    }
    return leader;
}

uint32_t latency_follower(const struct sim *sim, uint32_t distance)
{
    return (latency_leader(sim) + distance) % swarm_founder_count(&sim->swarm);
}

void latency_pause(struct sim *sim, uint32_t number, uint64_t duration_ns)
{
    sim->nodes[number].frozen_until_ns = sim->now_ns + duration_ns;
}

void latency_kill(struct sim *sim, uint32_t number)
{
    sim->kept_down |= 1ull << number;
    node_crash(sim, number, 0);
}

void latency_restart(struct sim *sim, uint32_t number)
{
    sim->kept_down &= ~(1ull << number);
    node_restart(sim, number);
}

void latency_stop(struct sim *sim, uint32_t number, uint64_t duration_ns)
{
    const uint64_t until_ns = sim->now_ns + duration_ns;
    sim->kept_down |= 1ull << number;
    operator_stop_node(sim, number);
    while (sim->nodes[number].state != SIM_DOWN) {
        if (sim->now_ns >= until_ns) {
            sim_violation(sim, "node %u has not stopped", number + 1);
        }
        latency_run(sim, LOOK_EVERY_NS);
    }
}

uint64_t latency_lag_bytes(const struct sim *sim, uint32_t number)
{
    uint64_t committed = latency_status(sim, latency_leader(sim)).commit_position;
    uint64_t durable = latency_status(sim, number).log_durable_position;
    return committed > durable ? committed - durable : 0;
}

uint64_t latency_await_catch_up(struct sim *sim, uint32_t number, uint64_t duration_ns)
{
    uint64_t begin_ns = sim->now_ns;
    while (sim->now_ns - begin_ns <= duration_ns &&
           latency_status(sim, number).durable_index + UNCOMMITTED_USUAL <
               latency_status(sim, latency_leader(sim)).commit_index) {
        latency_run(sim, LOOK_EVERY_NS);
    }
    return sim->now_ns - begin_ns;
}

void latency_set_disks(struct sim_swarm *swarm, uint64_t write_ns)
{
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->hardware.write_ns[i] = write_ns;
    }
}

void latency_fill(struct sim *sim, uint64_t bytes)
{
    latency_fill_with(sim, bytes, FILL_BYTES);
}

void latency_fill_with(struct sim *sim, uint64_t bytes, uint32_t record_bytes)
{
    struct application *bulk = application_start(
        sim, &(struct application_config){.kind = APPLICATION_BULK, .record_bytes = record_bytes});
    while (bulk->count * record_bytes < bytes) {
        latency_run(sim, LOOK_EVERY_NS);
    }
    application_stop(bulk);
    latency_run(sim, SETTLE_NS);
}

struct crowd
crowd_start(struct sim *sim, uint32_t count, struct application_config config, uint64_t gap_ns)
{
    struct application *first = application_start(sim, &config);
    config.latency = first->latency;
    for (uint32_t i = 1; i < count; i++) {
        latency_run(sim, gap_ns);
        (void)application_start(sim, &config);
    }
    return (struct crowd){first, count, first->latency};
}

void crowd_stop(struct crowd crowd)
{
    for (uint32_t i = 0; i < crowd.count; i++) {
        application_stop(&crowd.writers[i]);
    }
}

struct application *latency_writer(struct sim *sim)
{
    return application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                               .record_bytes = 100,
                                                               .records_per_s = 50000});
}

uint64_t latency_tail_ns(const struct application *application)
{
    if (!histogram_supports(application->latency, 99.9)) {
        sim_violation(application->sim, "%lu records are too few for a p99.9", application->count);
    }
    return histogram_percentile(application->latency, 99.9);
}

struct figure {
    const char *what;
    uint64_t value;
    uint64_t bound;
    const char *unit;
};

static char first_miss[256];

static void judge(struct sim *sim, struct figure figure, bool is_upper)
{
    const char *kind = is_upper ? "at most" : "at least";
    bool misses = is_upper ? figure.value > figure.bound : figure.value < figure.bound;
    SIM_TRACE(sim, "%s: %lu", figure.what, figure.value);
    printf("    %-52s %8lu %-2s   %s %lu%s\n", figure.what, figure.value, figure.unit, kind,
           figure.bound, misses ? "  MISSED" : "");
    fflush(stdout);
    if (misses && first_miss[0] == '\0') {
        snprintf(first_miss, sizeof first_miss, "%s: %lu%s, but it must be %s %lu", figure.what,
                 figure.value, figure.unit, kind, figure.bound);
    }
}

void latency_forget_figures(void)
{
    first_miss[0] = '\0';
}

void latency_judge(struct sim *sim)
{
    if (first_miss[0] != '\0') {
        sim_violation(sim, "%s", first_miss);
    }
}

void latency_expect_ns(struct sim *sim, const char *what, uint64_t value_ns, uint64_t max_ns)
{
    judge(sim,
          (struct figure){what, (value_ns + NS_PER_US - 1) / NS_PER_US, max_ns / NS_PER_US, "us"},
          true);
}

void latency_expect_max(struct sim *sim, const char *what, uint64_t value, uint64_t max)
{
    judge(sim, (struct figure){what, value, max, ""}, true);
}

void latency_expect_min(struct sim *sim, const char *what, uint64_t value, uint64_t min)
{
    judge(sim, (struct figure){what, value, min, ""}, false);
}
