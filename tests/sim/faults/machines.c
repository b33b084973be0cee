/* machines.c: machines crash, lose power, freeze or lack CPU time, and their disks stall. */
#include "tests/sim/sim.h"

static void crash(struct sim *sim)
{
    uint32_t number = faults_choose_victim(sim);
    sim->totals->faults.crash += node_runs(&sim->nodes[number]);
    node_kill(sim, number);
}

const struct sim_fault crash_fault = {
    .flag = "--crash",
    .help = "one machine loses power",
    .percent = 50,
    .weight_min = 1,
    .weight_max = 10,
    .act = crash,
};

static void cut_power(struct sim *sim)
{
    sim->totals->faults.power_cut++;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        node_kill(sim, i);
    }
}

const struct sim_fault power_fault = {
    .flag = "--power",
    .help = "all machines lose power at once",
    .percent = 40,
    .weight_min = 1,
    .weight_max = 4,
    .act = cut_power,
};

void machine_stall_disk(struct sim *sim, uint32_t number, uint64_t most_ns)
{
    sim->totals->faults.disk_stall++;
    sim->nodes[number].disk.stalled_until_ns =
        sim->now_ns + prng_between(&sim->random_chaos, 1000000, most_ns);
    SIM_TRACE(sim, "node %u: its disk stalls", number + 1);
}

static void stall(struct sim *sim)
{
    machine_stall_disk(sim, faults_choose_victim(sim), 2 * sim->swarm.disk_stall_ns);
}

const struct sim_fault stall_fault = {
    .flag = "--stall",
    .help = "a disk completes no request for a while",
    .percent = 40,
    .weight_min = 1,
    .weight_max = 6,
    .act = stall,
};

/* A frozen leader that wakes as soon as another node has this role (rule B14). */
static struct {
    uint32_t number; /* SIM_NODES_MAX: none. */
    enum raft_role role;
} sleeper;

static void begin_freezes(struct sim *sim)
{
    (void)sim;
    sleeper.number = SIM_NODES_MAX;
}

static void freeze(struct sim *sim)
{
    struct prng *prng = &sim->random_chaos;
    uint32_t number = faults_choose_victim(sim);
    bool is_aimed = number == sim_newest_leader(sim, SIM_NODES_MAX) &&
                    !sim_has_role(sim, RAFT_PRE_CANDIDATE) && prng_below(prng, 2) == 0;
    sim->totals->faults.freeze++;
    sim->nodes[number].frozen_until_ns = sim->now_ns + faults_draw_ns(sim, is_aimed ? 150 : 5, 300);
    SIM_TRACE(sim, "node %u freezes", number + 1);
    if (is_aimed) {
        sleeper.number = number;
        sleeper.role = prng_below(prng, 2) == 0 ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE;
    }
}

static void wake_sleeper(struct sim *sim)
{
    if (sleeper.number == SIM_NODES_MAX || !sim_has_role(sim, sleeper.role)) {
        return;
    }
    struct sim_node *node = &sim->nodes[sleeper.number];
    if (node->state == SIM_UP && sim->now_ns < node->frozen_until_ns) {
        sim->totals->covers.woke_in_election++;
        node->frozen_until_ns =
            sim->now_ns + prng_below(&sim->random_chaos, 2 * sim->swarm.delay_max_ns + 1);
        SIM_TRACE(sim, "node %u wakes during an election", sleeper.number + 1);
        node_wake(sim, sleeper.number);
    }
    sleeper.number = SIM_NODES_MAX;
}

const struct sim_fault freeze_fault = {
    .flag = "--freeze",
    .help = "a node does not run for a while, and a leader may wake during the election",
    .percent = 40,
    .weight_min = 1,
    .weight_max = 6,
    .begin = begin_freezes,
    .act = freeze,
    .watch = wake_sleeper,
    .states = (const char *const[]){"woke_in_election", nullptr},
};

/* Draw how the nodes pause. Nodes on one host pause together, for any time. Otherwise each node has
 * its own quota or none, and pauses for less than an election timeout, because longer pauses would
 * deny a quorum to every leader. Another fault or a world may still add nodes. */
static void draw_quotas(struct sim_swarm *swarm, struct prng *prng)
{
    bool together = prng_below(prng, 3) == 0;
    uint64_t most_ns = together ? 4 * swarm->election_max_ns : swarm->election_min_ns / 4 * 3;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        uint64_t pause_ns = prng_between(prng, swarm->election_min_ns / 8, most_ns);
        uint64_t run_ns = pause_ns / 100 * prng_between(prng, 10, 200);
        struct sim_quota own = {run_ns, pause_ns + run_ns, prng_below(prng, pause_ns)};
        if (together) {
            swarm->quotas[i] = i > 0 ? swarm->quotas[0] : own;
        } else if (prng_below(prng, 3) > 0) {
            swarm->quotas[i] = own;
        }
    }
}

uint64_t quota_slowdown(const struct sim_swarm *swarm)
{
    uint64_t most = 1;
    for (uint32_t i = 0; i < swarm->node_count; i++) {
        const struct sim_quota *quota = &swarm->quotas[i];
        uint64_t own = quota->period_ns == 0 ? 1 : quota->period_ns / quota->run_ns + 1;
        most = own > most ? own : most;
    }
    return most;
}

const struct sim_fault quota_fault = {
    .flag = "--quota",
    .help = "nodes run for only a part of the time, also after the other faults",
    .percent = 10,
    .prepare = draw_quotas,
    .states = (const char *const[]){"quota_pauses", nullptr},
};
