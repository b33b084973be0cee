/* ambush.c: a fault strikes just after a node has done something that is rare in its seed.
 *
 * A rise of any counter of the replica or the core shows that. So this fault aims at the states
 * that no world names, also at those of later features.
 */
#include "tests/sim/sim.h"

constexpr uint64_t REPLICA_COUNT = sizeof(struct replica_counters) / sizeof(uint64_t);
constexpr uint64_t COUNTER_COUNT = REPLICA_COUNT + sizeof(struct raft_counters) / sizeof(uint64_t);
/* A counter that has risen more often in this seed is not rare. */
constexpr uint32_t RARE_RISES_MAX = 12;
constexpr uint32_t LATER_POLLS = 4; /* The strike follows within this many polls of the node. */

static struct {
    uint64_t rest_until_ns; /* The cluster gets time to recover from each strike. */
    uint32_t rises[COUNTER_COUNT];
    struct watched {
        uint32_t life;
        uint32_t polls_left; /* 0: no strike is planned. */
        uint64_t values[COUNTER_COUNT];
    } nodes[SIM_NODES_MAX];
} ambush;

/* Returns whether a rare counter has risen since the node's last poll. */
static bool note_rises(const struct sim_node *node, struct watched *watched)
{
    uint64_t values[COUNTER_COUNT];
    memcpy(values, replica_counters(node->replica), sizeof(struct replica_counters));
    memcpy(values + REPLICA_COUNT, raft_counters(replica_raft(node->replica)),
           sizeof(struct raft_counters));
    bool is_rare = false;
    for (uint32_t i = 0; i < COUNTER_COUNT && watched->life == node->life; i++) {
        if (values[i] > watched->values[i]) {
            is_rare |= ++ambush.rises[i] <= RARE_RISES_MAX;
        }
    }
    watched->polls_left = watched->life == node->life ? watched->polls_left : 0;
    watched->life = node->life;
    memcpy(watched->values, values, sizeof values);
    return is_rare;
}

static void strike(struct sim *sim, uint32_t number)
{
    struct prng *prng = &sim->random_chaos;
    const uint32_t victim = prng_below(prng, 3) > 0 ? number : sim_newest_leader(sim, number);
    SIM_TRACE(sim, "node %u has done something rare, so a fault strikes", number + 1);
    sim->totals->covers.ambushes++;
    ambush.rest_until_ns = sim->now_ns + faults_draw_ns(sim, 0, 800);
    switch (prng_below(prng, 8)) {
    case 0:
        power_fault.act(sim);
        break;
    case 1:
        partition_split(sim, 1ull << victim, faults_draw_ns(sim, 10, 300));
        break;
    case 2:
        machine_stall_disk(sim, victim, 2 * sim->swarm.disk_stall_ns);
        break;
    case 3:
        sim->nodes[victim].frozen_until_ns = sim->now_ns + faults_draw_ns(sim, 5, 300);
        break;
    case 4:
        operator_act(sim);
        break;
    default:
        node_kill(sim, victim);
    }
}

void ambush_polled(struct sim *sim, struct sim_node *node)
{
    struct watched *watched = &ambush.nodes[node->disk.node];
    if (!sim_has(sim, FAULT_AMBUSH) || sim->calm || sim->has_two_histories) {
        return;
    }
    if (note_rises(node, watched) && watched->polls_left == 0 &&
        sim->now_ns >= ambush.rest_until_ns &&
        sim_happens(&sim->random_chaos, sim->swarm.ambush_ppm)) {
        watched->polls_left = (uint32_t)prng_between(&sim->random_chaos, 1, LATER_POLLS);
    }
    if (watched->polls_left > 0 && --watched->polls_left == 0) {
        strike(sim, node->disk.node);
    }
}

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    memset(&ambush, 0, sizeof ambush);
    swarm->ambush_ppm = 250000u >> prng_below(prng, 4);
}

const struct sim_fault ambush_fault = {
    .flag = "--ambush",
    .help = "a fault strikes just after a node has done something rare",
    .percent = 25,
    .prepare = prepare,
    .states = (const char *const[]){"ambushes", nullptr},
};
