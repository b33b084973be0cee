/* upgrade.c: feature levels (engine/base/level.h). In half of the seeds all nodes know the newest
 * level from the start, and the cluster begins with it, as a new cluster does. In a quarter the
 * nodes get a new version one by one, while an operator keeps requesting the new level. In the
 * others the nodes keep their versions. The old version knows the first level, or that of release
 * 0.2.0 or 0.3.0. Some nodes may try the new one early and return to the old one, so that clients
 * meet both.
 *
 * It has its own random numbers, so the other seeds do not depend on it.
 */
#include "tests/sim/sim.h"

#include "engine/base/level.h"

#define ELECTIONS_MAX       100u /* Latest start of the upgrade. */
#define EARLY_ELECTIONS_MAX 12u  /* The same if a fault needs the new version. */

static void plan(struct sim *sim, uint64_t from_ns)
{
    uint64_t gap_ns = prng_between(&sim->random_upgrade, 1, sim->swarm.election_max_ns);
    queue_push(&sim->queue, &(struct sim_event){.at_ns = from_ns + gap_ns, .kind = SIM_UPGRADE});
}

void upgrade_from(struct sim *sim, uint64_t at_ns)
{
    sim->upgrade_ns = at_ns;
    plan(sim, at_ns > sim->now_ns ? at_ns : sim->now_ns);
}

bool upgrade_is_done(const struct sim *sim)
{
    return sim->committed[sim->applied_index].level == LEVEL_NEWEST;
}

void upgrade_begin(struct sim *sim)
{
    uint64_t draw = prng_below(&sim->random_upgrade, 8);
    static const uint32_t old_levels[] = {LEVEL_MEMBERS, LEVEL_FIRST, LEVEL_FIRST, LEVEL_TIME,
                                          LEVEL_BATCHES};
    sim->old_level = old_levels[prng_below(&sim->random_upgrade, 5)];
    if (sim->swarm.upgrades_early) {
        uint64_t most_ns = EARLY_ELECTIONS_MAX * sim->swarm.election_max_ns;
        /* Also from the start, because a late founder makes the cluster begin at the first level.
         */
        upgrade_from(sim, draw < 6 ? 0 : sim->now_ns + prng_below(&sim->random_upgrade, most_ns));
    } else if (sim->swarm.keeps_first_level || (sim->swarm.herd_named && draw % 2 == 1)) {
        sim->old_level = LEVEL_FIRST; /* Only at this level does a name evict another. */
    } else if (draw < 4) {
        sim->upgrade_ns = 0;
    } else if (draw < 6) {
        uint64_t most_ns = ELECTIONS_MAX * sim->swarm.election_max_ns;
        upgrade_from(sim, sim->now_ns + prng_below(&sim->random_upgrade, most_ns));
    }
}

uint32_t upgrade_level(struct sim *sim, uint32_t number)
{
    bool is_early =
        (sim->swarm.upgraded_set >> number & 1) != 0 && prng_below(&sim->random_upgrade, 4) > 0;
    return is_early || sim->now_ns >= sim->upgrade_ns ? LEVEL_NEWEST : sim->old_level;
}

bool upgrade_refuses(const struct sim_node *node, const struct wire_frame *frame)
{
    uint8_t kind = frame->header.kind;
    bool has_marks = kind == WIRE_REQUEST && frame->request.offset == 0 &&
                     frame->payload[offsetof(struct record_header, continues)] != 0;
    if (kind == WIRE_REQUEST && frame->request.early) {
        return node->level < LEVEL_NEWEST;
    }
    if ((kind == WIRE_REQUEST && frame->request.large) ||
        (kind == WIRE_READ_RANGE && frame->read_range.large)) {
        return node->level < LEVEL_LARGE;
    }
    if (kind == WIRE_REQUEST && frame->request.wants_next) {
        return node->level < LEVEL_WANTS_NEXT;
    }
    if (has_marks || (kind == WIRE_READ_RANGE && frame->read_range.batches)) {
        return node->level < LEVEL_BATCHES;
    }
    return node->level < LEVEL_CLIENTS && (kind == WIRE_LEAVE || kind == WIRE_READ_RANGE ||
                                           (kind == WIRE_READ && frame->read.by_time) ||
                                           (kind == WIRE_REQUEST && frame->request.pipelined));
}

/* Stop a node of the old version cleanly; it restarts with the new one. */
static bool restart_one(struct sim *sim)
{
    uint32_t first = (uint32_t)prng_below(&sim->random_upgrade, sim->swarm.node_count);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        uint32_t number = (first + i) % sim->swarm.node_count;
        struct sim_node *node = &sim->nodes[number];
        if (node->state == SIM_UP && !node->stops && node->level < LEVEL_NEWEST &&
            sim->now_ns >= node->frozen_until_ns) {
            operator_stop_node(sim, number);
            return true;
        }
    }
    return false;
}

void upgrade_act(struct sim *sim)
{
    if (upgrade_is_done(sim)) {
        return;
    }
    plan(sim, sim->now_ns);
    if (sim->calm || (prng_below(&sim->random_upgrade, 2) == 0 && restart_one(sim))) {
        return;
    }
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (sim->nodes[i].state == SIM_UP && sim->nodes[i].leads) {
            struct wire_frame frame = {.header = {.kind = WIRE_UPGRADE},
                                       .upgrade = {.level = LEVEL_NEWEST}};
            scripted_send(sim, 0, sim->clients[0].plain, &frame, i);
        }
    }
}
