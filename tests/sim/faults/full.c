/* full.c: beside all other faults, the logs become full, and only an operator trims them (--full).
 *
 * The logs differ in size and in segments. Once the log holds the retention, which is none, some
 * nodes get files with a short one, so nothing may be trimmed beyond the operator's offset. When
 * the faults have ended, elections may use up the reserve of the full log, and the quorum may come
 * to need a node whose log is too small for what it has missed. Then the operator lists the readers
 * and trims, as `thole trim` does, and the cluster must accept records again.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

#define TRANSFERS_MAX    90u /* More than the reserve of a log has room for. */
#define FILL_ELECTIONS   50u
#define RESCUE_ELECTIONS 200u

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    for (uint32_t i = 0; i < swarm->node_count; i++) {
        swarm->large_segments[i] = prng_below(prng, 4) == 0;
        swarm->segments[i] = swarm->large_segments[i]
                                 ? SEGMENTS_MIN
                                 : SIM_SEGMENTS_MIN + (uint32_t)prng_below(prng, 4);
    }
    swarm->retention_bytes = 0;
    swarm->chaos_events /= 2;
    swarm->weight_rot = 0; /* So that a quorum is possible at the end. */
    swarm->damage_set = 0;
    swarm->tears = false;
}

static void send_to_all(struct sim *sim, struct wire_frame frame)
{
    scripted_send(sim, 0, sim->clients[0].plain, &frame, sim->swarm.node_count);
}

/* The highest offset that the operator has named. */
static uint64_t trimmed_offset;

static void trim(struct sim *sim, uint64_t before)
{
    trimmed_offset = before > trimmed_offset ? before : trimmed_offset;
    send_to_all(sim, (struct wire_frame){.header = {.kind = WIRE_TRIM}, .trim = {before}});
}

static void step(struct sim *sim)
{
    sim_step(sim);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        uint64_t offset = sim->nodes[i].disk.superblock.start_offset;
        if (offset > trimmed_offset) {
            sim_violation(sim,
                          "the log of node %u begins at offset %" PRIu64
                          ", but the operator trimmed only below %" PRIu64,
                          i + 1, offset, trimmed_offset);
        }
    }
}

static void run_for(struct sim *sim, uint64_t duration_ns)
{
    for (uint64_t until_ns = sim->now_ns + duration_ns; sim->now_ns < until_ns;) {
        step(sim);
    }
}

/* The nodes read their files at their next start. One node keeps the value that the log has. */
static void edit_files(struct sim *sim)
{
    struct prng *prng = &sim->random_mode;
    uint32_t unchanged = (uint32_t)prng_below(prng, sim->swarm.node_count);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        bool is_short = i != unchanged && prng_below(prng, 2) == 0;
        sim->swarm.own_retention_bytes[i] = is_short ? SIM_SEGMENT_BYTES : 0;
        sim->totals->covers.retentions_differ += is_short;
    }
}

static void suffer_faults(struct sim *sim)
{
    struct prng *prng = &sim->random_mode;
    uint64_t steps_per_trim = prng_between(prng, 500, 20000);
    bool is_edited = false;
    while (sim_faults_go_on(sim)) {
        step(sim);
        if (!is_edited && upgrade_is_done(sim)) {
            edit_files(sim);
            is_edited = true;
        }
        if (prng_below(prng, steps_per_trim) == 0) {
            trim(sim, prng_between(prng, sim->offset_end / 2, sim->offset_end + 1));
        }
    }
}

static void probe_all(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        scripted_probe(sim, 0, i);
    }
}

/* Returns whether a leader has refused a record as full. */
static bool fill(struct sim *sim)
{
    uint64_t refusals = sim->totals->replies[WIRE_FULL];
    for (uint32_t i = 0; i < FILL_ELECTIONS * 20 && sim->totals->replies[WIRE_FULL] == refusals;
         i++) {
        probe_all(sim);
        run_for(sim, sim->swarm.election_max_ns / 20);
    }
    return sim->totals->replies[WIRE_FULL] > refusals;
}

static void rescue(struct sim *sim)
{
    uint64_t listings = sim->totals->covers.positions_listed;
    uint64_t end = SIM_NEVER;
    for (uint32_t i = 0; end == SIM_NEVER || sim->offset_end == end; i++) {
        if (i == 2 * RESCUE_ELECTIONS) {
            sim_violation(sim, end == SIM_NEVER ? "no leader of a full log lists the readers"
                                                : "a full log accepts no record after a trim");
        }
        if (sim->totals->covers.positions_listed == listings) {
            send_to_all(sim, (struct wire_frame){.header = {.kind = WIRE_POSITION}});
        } else {
            end = end == SIM_NEVER ? sim->offset_end : end;
            trim(sim, end);
            probe_all(sim);
        }
        run_for(sim, sim->swarm.election_max_ns / 2);
    }
    sim->totals->covers.rescues++;
    for (uint32_t i = 0; i < sim->swarm.client_count; i++) {
        stray_repeat_last(sim, &sim->programs[i]); /* Some of these were refused as full. */
    }
}

/* `number` SIM_NODES_MAX: all nodes run. */
static void keep_down(struct sim *sim, uint32_t number)
{
    sim->kept_down = number < SIM_NODES_MAX ? 1ull << number : 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if ((sim->kept_down >> i & 1) != 0 && sim->nodes[i].state == SIM_UP) {
            node_crash(sim, i, 0);
        }
        node_restart(sim, i);
    }
}

/* Of three nodes, half of the time the one with the smallest log; else SIM_NODES_MAX. */
static uint32_t choose_absent(struct sim *sim)
{
    uint32_t smallest = 0;
    if (sim->swarm.node_count != 3 || prng_below(&sim->random_mode, 2) == 0) {
        return SIM_NODES_MAX;
    }
    for (uint32_t i = 1; i < sim->swarm.node_count; i++) {
        smallest =
            sim->nodes[i].disk.disk.bytes < sim->nodes[smallest].disk.disk.bytes ? i : smallest;
    }
    return smallest;
}

static void play(struct sim *sim)
{
    trimmed_offset = 0;
    upgrade_from(sim, 0); /* A node that starts late makes a cluster begin at the first level. */
    suffer_faults(sim);
    chaos_heal(sim);
    uint32_t absent = upgrade_is_done(sim) ? choose_absent(sim) : SIM_NODES_MAX;
    keep_down(sim, absent);
    if (upgrade_is_done(sim) && fill(sim)) {
        for (uint32_t i = 0; i < sim->swarm.client_count; i++) {
            program_set_goals(sim, &sim->programs[i]); /* The writers meet the full log. */
        }
        run_for(sim, sim->swarm.election_max_ns);
        uint64_t count = prng_below(&sim->random_mode, 2) * TRANSFERS_MAX;
        for (uint32_t i = 0; i < count; i++) {
            send_to_all(sim, (struct wire_frame){.header = {.kind = WIRE_TRANSFER}});
            run_for(sim, sim->swarm.election_max_ns / 2);
        }
        keep_down(sim, absent < SIM_NODES_MAX ? (absent + 1) % 3 : absent);
        rescue(sim);
    }
    keep_down(sim, SIM_NODES_MAX);
    sim_prove_liveness(sim);
}

const struct sim_mode full_mode = {.prepare = prepare, .play = play};
