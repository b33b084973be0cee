/* minority.c: when all other faults end, a minority of the nodes stays down, and the rest must make
 * progress (--minority).
 *
 * Clusters have 2 to 7 nodes. Logs may differ in size and in retention, and nodes may run for only
 * a part of the time, also after the faults. The nodes that stay down and one node with a damaged
 * log are together as many as the cluster tolerates.
 */
#include "tests/sim/sim.h"

#include "engine/raft/quorum.h"

/* How many nodes may fail while the others keep a quorum. */
static uint32_t tolerated(const struct sim_swarm *swarm)
{
    return (swarm->node_count - 1) / 2;
}

static void draw_damage(struct sim_swarm *swarm, struct prng *prng)
{
    bool damaged = tolerated(swarm) >= 2 && prng_below(prng, 2) == 0;
    swarm->rot_node = (uint32_t)prng_below(prng, swarm->node_count);
    swarm->damage_set = damaged ? 1ull << swarm->rot_node : 0;
    swarm->weight_rot = damaged ? swarm->weight_rot : 0;
    swarm->tears = damaged && swarm->tears;
}

/* Draw logs of different sizes: some nodes may keep more than the smallest log can. */
static void draw_logs(struct sim_swarm *swarm, struct prng *prng)
{
    bool differ = prng_below(prng, 2) == 0;
    for (uint32_t i = 0; differ && i < swarm->node_count; i++) {
        swarm->segments[i] = (uint32_t)prng_between(prng, SIM_SEGMENTS_MIN, SIM_SEGMENTS);
    }
    uint64_t draw = prng_below(prng, 3);
    if (swarm->retention_bytes != 0 && draw == 0) {
        swarm->retention_bytes = prng_between(prng, SIM_SEGMENT_BYTES, 2 * SIM_SEGMENT_BYTES);
    } else if (swarm->retention_bytes != 0 && draw == 1) {
        swarm->retention_bytes = UINT64_MAX; /* As much as each log allows. */
    }
}

/* Draw how the nodes pause. Nodes on one host pause together, for any time. Otherwise each node has
 * its own quota or none, and pauses for less than an election timeout, because longer pauses would
 * deny a quorum to every leader. */
static void draw_quotas(struct sim_swarm *swarm, struct prng *prng)
{
    if (prng_below(prng, 2) == 0) {
        return;
    }
    bool together = prng_below(prng, 3) == 0;
    uint64_t most_ns = together ? 4 * swarm->election_max_ns : swarm->election_min_ns / 4 * 3;
    for (uint32_t i = 0; i < swarm->node_count; i++) {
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

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    static const uint32_t counts[] = {2, 3, 3, 3, 4, 5, 5, 6, 7};
    swarm->node_count = counts[prng_below(prng, sizeof counts / sizeof counts[0])];
    for (uint32_t i = SIM_NODES_DRAWN; i < swarm->node_count; i++) {
        swarm->frame_bytes[i] = swarm->frame_bytes_max;
    }
    draw_damage(swarm, prng);
    draw_logs(swarm, prng);
    draw_quotas(swarm, prng);
}

/* Choose the nodes that stay down: as many as the cluster tolerates besides the damaged one, none
 * of `spared`, half of the time a leader. None before the first commit, which needs every node. */
static uint64_t minority_choose(struct sim *sim, uint64_t spared)
{
    struct prng *prng = &sim->random_mode;
    uint32_t left = tolerated(&sim->swarm) - (sim->swarm.damage_set != 0 ? 1 : 0);
    bool leader = prng_below(prng, 2) == 0;
    uint64_t chosen = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count && leader && left > 0; i++) {
        if (sim->nodes[i].state == SIM_UP && sim->nodes[i].leads && (spared >> i & 1) == 0) {
            chosen |= 1ull << i;
            left--;
        }
    }
    while (left > 0) {
        uint64_t node = 1ull << prng_below(prng, sim->swarm.node_count);
        bool fresh = ((chosen | spared) & node) == 0;
        left -= fresh;
        chosen |= fresh ? node : 0;
    }
    return sim->commit_index == 0 ? 0 : chosen;
}

/* Stop these nodes for good. Nodes that were kept down before may start again. */
static void keep_down(struct sim *sim, uint64_t nodes)
{
    sim->kept_down = nodes;
    for (uint64_t rest = nodes; rest != 0; rest &= rest - 1) {
        uint32_t number = (uint32_t)__builtin_ctzll(rest);
        enum sim_node_state state = sim->nodes[number].state;
        SIM_TRACE(sim, "node %u stays down", number + 1);
        sim->totals->covers.kept_down++;
        if (state == SIM_UP || state == SIM_REPAIRING) {
            node_crash(sim, number, 1);
        }
    }
}

/* In half of the seeds another minority is down before, for a part of the time: the final quorum
 * then depends on nodes that must catch up. */
static void play(struct sim *sim)
{
    bool was_absent = prng_below(&sim->random_mode, 2) == 0;
    uint64_t leave_events = prng_below(&sim->random_mode, sim->swarm.chaos_events);
    uint64_t absent = 0;
    upgrade_begin(sim);
    while (sim_faults_go_on(sim)) {
        sim_step(sim);
        if (!was_absent && sim->commit_index > 0 && sim->events >= leave_events) {
            absent = minority_choose(sim, 0);
            keep_down(sim, absent);
            was_absent = true;
        }
    }
    keep_down(sim, minority_choose(sim, absent));
    chaos_heal(sim);
    sim_prove_liveness(sim);
}

const struct sim_mode minority_mode = {.prepare = prepare, .play = play};
