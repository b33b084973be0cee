/* large.c: programs append large batches, and leaders lose their place or power within them. */
#include "tests/sim/sim.h"

#include "engine/replica/shared/shared.h"

static uint64_t seen_position; /* Where the leader's log ended at its latest portion. */

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    seen_position = 0;
    swarm->large_batch_ppm = (uint32_t)prng_between(prng, 20000, 300000);
    swarm->largest_ppm = 10000;
    swarm->interrupted_ppm = 40000;
    swarm->plain_ppm /= 2;
    swarm->fetch_ppm = 100000;
    swarm->fault_events *= 2; /* A batch has hundreds of frames. */
}

static void watch(struct sim *sim)
{
    uint32_t leader = sim_newest_leader(sim, 0);
    const struct sim_node *node = &sim->nodes[leader];
    if (node->state != SIM_UP || !node->replica->batcher.cutting.is_joined ||
        node->replica->log.end_position == seen_position) {
        return;
    }
    seen_position = node->replica->log.end_position;
    if (sim->calm || !sim_happens(&sim->random_chaos, sim->swarm.interrupted_ppm)) {
        return;
    }
    sim->totals->covers.large_interrupted++;
    uint64_t choice = prng_below(&sim->random_chaos, 3);
    if (choice == 0) {
        node_kill(sim, leader);
    } else if (choice == 1) {
        power_fault.act(sim);
    } else {
        operator_send_to_all(sim, (struct wire_frame){.header.kind = WIRE_TRANSFER});
    }
}

/* clang-format off */
static const char *const states[] = {
    "large_batches", "large_abandoned", "large_passed", "large_interrupted", "large_fetched",
    "large_goals", "large_goals_of_old_writers", nullptr,
};
/* clang-format on */

const struct sim_fault large_fault = {
    .flag = "--large",
    .help = "programs append large batches, and leaders fail within them",
    .percent = 10,
    .prepare = prepare,
    .watch = watch,
    .verify = large_goal_prove,
    .states = states,
};
