/* behind.c: beside all other faults, one node after the other stays down until the others have
 * trimmed entries that it lacks, so that it needs a snapshot (--behind).
 *
 * The logs are small and may differ in size. A quarter of the clusters stay at the first feature
 * level until a node is behind: their snapshots hold the sessions, in several pieces. An operator
 * trims the log, too, and a quarter of the clusters have no retention.
 */
#include "tests/sim/sim.h"

#define ABSENCE_ELECTIONS 200u /* The longest absence, in election timeouts. */
#define STEPS_PER_TRIM    3000u

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->node_count = swarm->node_count < 3 ? 3 : swarm->node_count;
    for (uint32_t i = 0; i < swarm->node_count; i++) {
        swarm->segments[i] = SIM_SEGMENTS_MIN + (uint32_t)prng_below(prng, 3);
    }
    swarm->retention_bytes =
        prng_below(prng, 4) == 0 ? 0 : prng_between(prng, SIM_SEGMENT_BYTES, 2 * SIM_SEGMENT_BYTES);
}

static void step(struct sim *sim)
{
    sim_step(sim);
    if (prng_below(&sim->random_mode, STEPS_PER_TRIM) == 0) {
        uint64_t before = prng_between(&sim->random_mode, sim->offset_end / 2, sim->offset_end + 1);
        struct wire_frame frame = {.header = {.kind = WIRE_TRIM}, .trim = {.before = before}};
        scripted_send(sim, 0, sim->clients[0].plain, &frame, sim->swarm.node_count);
    }
}

/* Whether all running nodes have trimmed the entry after this one. */
static bool is_trimmed(const struct sim *sim, uint64_t index)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state == SIM_UP && node->disk.superblock.start_index <= index) {
            return false;
        }
    }
    return true;
}

static void leave_behind(struct sim *sim, uint32_t number)
{
    uint64_t last_index = sim->nodes[number].last_index;
    uint64_t until_ns = sim->now_ns + ABSENCE_ELECTIONS * sim->swarm.election_max_ns;
    sim->kept_down = 1ull << number;
    node_crash(sim, number, 1);
    while (sim_faults_go_on(sim) && sim->now_ns < until_ns && !is_trimmed(sim, last_index)) {
        step(sim);
    }
    sim->kept_down = 0;
    node_restart(sim, number);
}

static void play(struct sim *sim)
{
    struct prng *prng = &sim->random_mode;
    sim->upgrade_ns = prng_below(prng, 4) == 0 ? SIM_NEVER : 0;
    while (sim_faults_go_on(sim)) {
        uint64_t until_ns = sim->now_ns + prng_between(prng, 1, 8 * sim->swarm.election_max_ns);
        while (sim_faults_go_on(sim) && sim->now_ns < until_ns) {
            step(sim);
        }
        uint32_t number = (uint32_t)prng_below(prng, sim->swarm.node_count);
        bool upgrades = sim->upgrade_ns != SIM_NEVER && !upgrade_is_done(sim);
        if (sim->commit_index == 0 || upgrades || sim->nodes[number].state != SIM_UP) {
            continue;
        }
        leave_behind(sim, number);
        if (sim->upgrade_ns == SIM_NEVER) {
            upgrade_from(sim, sim->now_ns);
        }
    }
    chaos_heal(sim);
    sim_prove_liveness(sim);
}

const struct sim_mode behind_mode = {.prepare = prepare, .play = play};
