/* evidence.c: nodes get evidence that a process has ended, rightly or wrongly, and their disks may
 * be slow during the election that follows (rules B11 to B13). */
#include "tests/sim/sim.h"

/* A leader would still serve on these disks. */
static void slow_disks(struct sim *sim)
{
    struct prng *prng = &sim->random_chaos;
    uint64_t write_ns = prng_below(prng, sim->swarm.disk_stall_ns);
    uint64_t until_ns = sim->now_ns + prng_between(prng, 2, 12) * write_ns;
    sim->totals->covers.slow_elections++;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        struct sim_disk *disk = &sim->nodes[i].disk;
        disk->slow_ns = prng_below(prng, 3) > 0 ? write_ns : 0;
        disk->slow_until_ns = until_ns;
        SIM_TRACE(sim, "node %u: its writes take %lu us longer", i + 1, disk->slow_ns / 1000);
    }
}

/* Some nodes miss the evidence, and some get it when the election is long over. */
static void act(struct sim *sim)
{
    struct prng *prng = &sim->random_chaos;
    uint32_t victim = sim_newest_leader(sim, SIM_NODES_MAX);
    if (victim == SIM_NODES_MAX) {
        return;
    }
    if (prng_below(prng, 2) == 0) {
        sim->totals->covers.true_evidence++;
        node_kill(sim, victim);
    } else {
        sim->totals->covers.false_evidence++;
    }
    uint64_t latest_percent = prng_below(prng, 4) == 0 ? 200 : 1;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (prng_below(prng, 5) > 0) {
            node_give_evidence(&sim->nodes[i], victim, faults_draw_ns(sim, 0, latest_percent));
        }
    }
    if (prng_below(prng, 4) == 0) {
        slow_disks(sim);
    }
}

const struct sim_fault evidence_fault = {
    .flag = "--evidence",
    .help = "true and false evidence of a leader's end, and slow disks meanwhile",
    .percent = 40,
    .weight_min = 1,
    .weight_max = 10,
    .act = act,
    .states = (const char *const[]){"true_evidence", "false_evidence", "slow_elections", nullptr},
};
