/* minority.c: when the other faults have ended, a minority of the nodes stays down or keeps broken
 * links. The rest must make progress without it.
 */
#include "tests/sim/sim.h"

constexpr uint32_t CHOICE_TRIES = 16;

/* These nodes (bit = number) were down while faults occurred. The final quorum should need them. */
static uint64_t were_absent;

/* Choose as many nodes as the cluster can spare beside the impaired ones, often with the leader.
 * Before the first commit it can spare none. */
static uint64_t choose(struct sim *sim, uint64_t spared)
{
    uint64_t impaired = sim->absent;
    uint64_t chosen = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        impaired |= (uint64_t)sim->nodes[i].decayed << i;
    }
    for (uint32_t i = 0; i < CHOICE_TRIES && sim->applied_index > 0; i++) {
        uint64_t number = i == 0 ? faults_choose_victim(sim)
                                 : prng_below(&sim->random_mode, sim->swarm.node_count);
        uint64_t more = chosen | (1ull << number & ~spared);
        chosen = members_allow_quorum(sim, ~(more | impaired)) ? more : chosen;
    }
    return chosen;
}

/* Some nodes may keep more than the smallest log can. */
static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    were_absent = 0;
    uint64_t draw = prng_below(prng, 3);
    if (swarm->retention_bytes != 0 && draw == 0) {
        swarm_shorten_retention(swarm, prng);
    } else if (swarm->retention_bytes != 0 && draw == 1) {
        swarm->retention_bytes = UINT64_MAX; /* As much as each log allows. */
    }
}

static void leave_early(struct sim *sim)
{
    if (sim->absent == 0 && prng_below(&sim->random_mode, 4) == 0) {
        were_absent = choose(sim, 0);
        nodes_set_absent(sim, were_absent);
    }
}

/* With --links, half of the seeds leave the minority to that fault. */
static void stay_down(struct sim *sim)
{
    if (!sim_has(sim, FAULT_LINKS) || prng_below(&sim->random_mode, 2) == 0) {
        nodes_set_absent(sim, choose(sim, were_absent));
        sim->totals->covers.kept_down += sim->absent != 0;
    }
}

const struct sim_fault minority_fault = {
    .flag = "--minority",
    .help = "a minority stays down when the other faults end",
    .percent = 20,
    .needs_three_nodes = true,
    .period = SIM_BY_STEPS,
    .weight_min = 1,
    .weight_max = 4,
    .prepare = prepare,
    .act = leave_early,
    .persist = stay_down,
    .states = (const char *const[]){"kept_down", nullptr},
};

static void break_link(struct sim *sim, uint32_t from, uint32_t to)
{
    SIM_TRACE(sim, "the link from node %u to node %u stays broken", from + 1, to + 1);
    sim->totals->covers.links_kept_broken++;
    sim->partitioned_until_ns[from][to] = SIM_NEVER;
}

/* Each direction of a link fails by itself. */
static void break_links(struct sim *sim)
{
    sim->cut_off = choose(sim, 0);
    for (uint32_t from = 0; from < sim->swarm.node_count; from++) {
        for (uint32_t to = 0; to < sim->swarm.node_count; to++) {
            bool is_of_minority = ((sim->cut_off >> from | sim->cut_off >> to) & 1) != 0;
            if (is_of_minority && from != to && prng_below(&sim->random_mode, 2) == 0) {
                break_link(sim, from, to);
            }
        }
    }
}

const struct sim_fault links_fault = {
    .flag = "--links",
    .help = "links of a minority stay broken when the other faults end",
    .percent = 20,
    .needs_three_nodes = true,
    .persist = break_links,
    .states = (const char *const[]){"links_kept_broken", nullptr},
};
