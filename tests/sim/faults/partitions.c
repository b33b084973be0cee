/* partitions.c: links between nodes, and those of programs, fail for a while. */
#include "tests/sim/sim.h"

static void partition(struct sim *sim, uint32_t from, uint32_t to, uint64_t duration_ns)
{
    uint64_t until_ns = sim->now_ns + duration_ns;
    if (sim->partitioned_until_ns[from][to] < until_ns) {
        sim->partitioned_until_ns[from][to] = until_ns;
    }
}

void partition_split(struct sim *sim, uint64_t nodes, uint64_t duration_ns)
{
    for (uint32_t from = 0; from < sim->swarm.node_count; from++) {
        for (uint32_t to = 0; to < sim->swarm.node_count; to++) {
            if ((nodes >> from & 1) != (nodes >> to & 1)) {
                partition(sim, from, to, duration_ns);
            }
        }
    }
}

void partition_echo(struct sim *sim, uint32_t number, uint64_t lag_ns)
{
    uint64_t mute_ns = sim->now_ns + lag_ns + faults_draw_ns(sim, 10, 50);
    sim->echo = (struct sim_echo){number, lag_ns, mute_ns, mute_ns + faults_draw_ns(sim, 100, 300)};
    sim->totals->faults.echo++;
    SIM_TRACE(sim, "node %u hears the others late", number + 1);
}

/* A partition of one node, one direction of one node, two groups of nodes, one link, or one
 * direction of a link. In a third of the cases that node's disk stalls too, so that its own entries
 * are still in flight when a new leader replaces them. */
static void inject_partition(struct sim *sim)
{
    uint32_t count = sim->swarm.node_count;
    uint32_t one = faults_choose_victim(sim);
    uint32_t other = (uint32_t)prng_below(&sim->random_chaos, count);
    uint64_t half = prng_next(&sim->random_chaos);
    uint64_t duration_ns = faults_draw_ns(sim, 20, 1500);
    uint64_t kind = prng_below(&sim->random_chaos, 6);
    bool symmetric = kind == 0 || kind == 3 || kind == 4;
    for (uint32_t from = 0; from < count; from++) {
        for (uint32_t to = 0; to < count; to++) {
            bool hit =
                (kind == 0 && (from == one || to == one)) || (kind == 1 && from == one) ||
                (kind == 2 && to == one) || (kind == 3 && (half >> from & 1) != (half >> to & 1)) ||
                (kind == 4 && ((from == one && to == other) || (from == other && to == one))) ||
                (kind == 5 && from == one && to == other);
            if (hit && from != to) {
                partition(sim, from, to, duration_ns);
            }
        }
    }
    sim->totals->faults.cut_symmetric += symmetric;
    sim->totals->faults.cut_asymmetric += !symmetric;
    SIM_TRACE(sim, "partition of kind %lu around node %u", kind, one + 1);
    if (prng_below(&sim->random_chaos, 3) == 0) {
        machine_stall_disk(sim, one, duration_ns * 3 / 2);
    }
}

/* The lag is below an election timeout, so that a leader can keep its leadership. */
static void disturb_nodes(struct sim *sim)
{
    if (sim->now_ns > sim->echo.until_ns && prng_below(&sim->random_chaos, 4) == 0) {
        uint32_t number = faults_choose_victim(sim);
        partition_echo(sim, number, faults_draw_ns(sim, 15, 47));
    } else {
        inject_partition(sim);
    }
}

const struct sim_fault partition_fault = {
    .flag = "--partition",
    .help = "links between nodes fail, in one direction or both",
    .percent = 50,
    .weight_min = 1,
    .weight_max = 10,
    .act = disturb_nodes,
};

/* With little load the events of a seed suffice for many elections, so that logs often conflict. */
static void lower_load(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->client_count = swarm->client_count > 2 ? 2 : swarm->client_count;
    swarm->request_gap_ns = swarm->election_min_ns / prng_between(prng, 2, 8);
    swarm->long_ppm = 0;
    swarm->burst_ppm = 0;
    swarm->herd_ppm = 0;
    swarm->scrub_bytes_per_s = 0;
    swarm->fault_period_ns = swarm->election_max_ns * prng_between(prng, 40, 80);
}

const struct sim_fault storm_fault = {
    .flag = "--storm",
    .help = "the load is low, and one partition follows another",
    .percent = 20,
    .needs_three_nodes = true,
    .weight_min = 10,
    .weight_max = 30,
    .prepare = lower_load,
    .act = disturb_nodes,
    .states = (const char *const[]){"cuts", nullptr},
};

/* A program loses one node, in one direction or both, or it freezes. */
static void disturb_program(struct sim *sim)
{
    uint32_t node = faults_choose_victim(sim);
    uint32_t number = (uint32_t)prng_below(&sim->random_chaos, sim->swarm.client_count);
    uint64_t duration_ns = faults_draw_ns(sim, 20, 800);
    uint64_t kind = prng_below(&sim->random_chaos, 4);
    SIM_TRACE(sim, "program %u: fault of kind %lu, with node %u", number, kind, node + 1);
    if (kind == 0) {
        sim->totals->faults.program_freeze++;
        sim->programs[number].frozen_until_ns = sim->now_ns + duration_ns;
        return;
    }
    sim->totals->faults.program_cut++;
    if ((kind & 1) != 0) {
        partition(sim, SIM_FIRST_PROGRAM + number, node, duration_ns);
    }
    if ((kind & 2) != 0) {
        partition(sim, node, SIM_FIRST_PROGRAM + number, duration_ns);
    }
}

const struct sim_fault programs_fault = {
    .flag = "--programs",
    .help = "a program freezes, or loses its link to a node",
    .percent = 80,
    .weight_min = 1,
    .weight_max = 5,
    .act = disturb_program,
};
