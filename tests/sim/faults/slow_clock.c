/* slow_clock.c: a leader's monotonic clock runs at a tenth of its speed while the leader is cut
 * off.
 *
 * The leader then outlives the election of its successor by far. No answer may depend on clocks, so
 * it must still confirm no read. It either keeps a minority of the nodes, or receives old replies.
 */
#include "tests/sim/sim.h"

constexpr int SLOW_PPM = 1000000 / SLOW_CLOCK_FACTOR - 1000000;

void slow_clock_end(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count && sim->slow_until_ns != 0; i++) {
        node_set_drift(sim, i, sim->nodes[i].usual_drift_ppm);
    }
    sim->slow_until_ns = 0;
}

/* The leader, and as many other nodes as leave a quorum to the rest. */
static uint64_t choose_side(struct sim *sim, uint32_t leader)
{
    uint64_t side = 1ull << leader;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        uint64_t larger = side | 1ull << prng_below(&sim->random_mode, sim->swarm.node_count);
        side = members_allow_quorum(sim, ~larger) ? larger : side;
    }
    return side;
}

static void act(struct sim *sim)
{
    uint32_t leader = sim_newest_leader(sim, SIM_NODES_MAX);
    if (leader == SIM_NODES_MAX || sim->slow_until_ns != 0) {
        return;
    }
    SIM_TRACE(sim, "node %u: its clock slows down", leader + 1);
    sim->totals->covers.clocks_slowed++;
    node_set_drift(sim, leader, SLOW_PPM);
    if (prng_below(&sim->random_mode, 3) == 0) {
        uint64_t duration_ns = faults_draw_ns(sim, 200, 800);
        partition_split(sim, choose_side(sim, leader), duration_ns);
        sim->slow_until_ns = sim->now_ns + duration_ns;
    } else {
        partition_echo(sim, leader, faults_draw_ns(sim, 15, 300));
        sim->slow_until_ns = sim->echo.until_ns;
    }
}

static void watch(struct sim *sim)
{
    if (sim->now_ns >= sim->slow_until_ns) {
        slow_clock_end(sim);
    }
}

const struct sim_fault slow_clock_fault = {
    .flag = "--slow-clock",
    .help = "the clock of a leader that is cut off runs at a tenth of its speed",
    .percent = 25,
    .needs_three_nodes = true,
    .weight_min = 2,
    .weight_max = 10,
    .act = act,
    .watch = watch,
    .states = (const char *const[]){"clocks_slowed", "reads_of_deposed", nullptr},
};
