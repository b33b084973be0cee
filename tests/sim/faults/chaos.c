/* chaos.c: which fault occurs when, and the end of all faults. */
#include "tests/sim/sim.h"

static uint64_t election_ns(struct sim *sim, uint64_t least_parts, uint64_t most_parts)
{
    uint64_t unit = sim->swarm.election_max_ns / 100;
    return prng_between(&sim->random_chaos, least_parts * unit, most_parts * unit);
}

void chaos_plan(struct sim *sim)
{
    if (sim->swarm.fault_gap_ns == 0) {
        return;
    }
    sim->fault_planned = true;
    uint64_t gap_ns = prng_between(&sim->random_chaos, 1, 2 * sim->swarm.fault_gap_ns);
    queue_push(&sim->queue, &(struct sim_event){.at_ns = sim->now_ns + gap_ns, .kind = SIM_FAULT});
}

uint64_t chaos_down_ns(struct sim *sim)
{
    /* Half of the nodes start again within the election that their crash caused. */
    return prng_below(&sim->random_chaos, 2) == 0 ? election_ns(sim, 0, 50)
                                                  : election_ns(sim, 10, 800);
}

static void partition(struct sim *sim, uint32_t from, uint32_t to, uint64_t duration_ns)
{
    uint64_t until_ns = sim->now_ns + duration_ns;
    if (sim->partitioned_until_ns[from][to] < until_ns) {
        sim->partitioned_until_ns[from][to] = until_ns;
    }
}

static void inject_stall(struct sim *sim, struct sim_node *node, uint64_t most_ns)
{
    uint64_t until_ns = sim->now_ns + prng_between(&sim->random_chaos, 1000000, most_ns);
    sim->totals->faults.disk_stall++;
    node->disk.stalled_until_ns = until_ns;
    SIM_TRACE(sim, "node %u: its disk stalls", node->disk.node + 1);
}

/* The node for the next fault: half of the time a leader, because most known bugs need that. */
static uint32_t victim(struct sim *sim)
{
    uint32_t number = (uint32_t)prng_below(&sim->random_chaos, sim->swarm.node_count);
    bool leader = prng_below(&sim->random_chaos, 2) == 0;
    for (uint32_t i = 0; leader && i < sim->swarm.node_count; i++) {
        number = sim->nodes[i].state == SIM_UP && sim->nodes[i].leads ? i : number;
    }
    return number;
}

/* A partition of one node, one direction of one node, two groups of nodes, one link, or one
 * direction of a link. In a third of the cases that node's disk stalls too, so that its own entries
 * are still in flight when a new leader replaces them. */
static void inject_partition(struct sim *sim)
{
    uint32_t count = sim->swarm.node_count;
    uint32_t one = victim(sim);
    uint32_t other = (uint32_t)prng_below(&sim->random_chaos, count);
    uint64_t half = prng_next(&sim->random_chaos);
    uint64_t duration_ns = election_ns(sim, 20, 1500);
    uint64_t kind = prng_below(&sim->random_chaos, 6);
    bool symmetric = kind == 0 || kind == 3 || kind == 4;
    for (uint32_t from = 0; from < count; from++) {
        for (uint32_t to = 0; to < count; to++) {
            bool hit =
                (kind == 0 && (from == one || to == one)) || (kind == 1 && from == one) ||
                (kind == 2 && to == one) || (kind == 3 && (half >> from & 1) != (half >> to & 1)) ||
                (kind == 4 && ((from == one && to == other) || (from == other && to == one))) ||
                (kind == 5 && from == one && to == other);
            if (hit && from != to) {
                partition(sim, from, to, duration_ns);
            }
        }
    }
    sim->totals->faults.cut_symmetric += symmetric;
    sim->totals->faults.cut_asymmetric += !symmetric;
    SIM_TRACE(sim, "partition of kind %lu around node %u", kind, one + 1);
    if (prng_below(&sim->random_chaos, 3) == 0) {
        inject_stall(sim, &sim->nodes[one], duration_ns * 3 / 2);
    }
}

/* A program loses one node, in one direction or both, or it freezes. */
static void disturb_program(struct sim *sim, uint32_t node)
{
    uint32_t number = (uint32_t)prng_below(&sim->random_chaos, sim->swarm.client_count);
    uint64_t duration_ns = election_ns(sim, 20, 800);
    uint64_t kind = prng_below(&sim->random_chaos, 4);
    SIM_TRACE(sim, "program %u: fault of kind %lu, with node %u", number, kind, node + 1);
    if (kind == 0) {
        sim->totals->faults.program_freeze++;
        sim->programs[number].frozen_until_ns = sim->now_ns + duration_ns;
        return;
    }
    sim->totals->faults.program_cut++;
    if ((kind & 1) != 0) {
        partition(sim, SIM_FIRST_PROGRAM + number, node, duration_ns);
    }
    if ((kind & 2) != 0) {
        partition(sim, node, SIM_FIRST_PROGRAM + number, duration_ns);
    }
}

/* The delay is below an election timeout, so that a leader can keep its leadership. */
static void inject_echo(struct sim *sim)
{
    struct sim_echo *echo = &sim->echo;
    uint64_t unit = sim->swarm.election_min_ns / 100;
    echo->node = victim(sim);
    echo->lag_ns = prng_between(&sim->random_chaos, 30 * unit, 95 * unit);
    echo->mute_ns = sim->now_ns + echo->lag_ns + election_ns(sim, 10, 50);
    echo->until_ns = echo->mute_ns + election_ns(sim, 100, 300);
    sim->totals->faults.echo++;
    SIM_TRACE(sim, "node %u hears the others late", echo->node + 1);
}

static void inject_power(struct sim *sim)
{
    sim->totals->faults.power_cut++;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (sim->nodes[i].state == SIM_UP || sim->nodes[i].state == SIM_REPAIRING) {
            node_crash(sim, i, chaos_down_ns(sim));
        }
    }
}

static void inject_rot(struct sim *sim)
{
    uint32_t number = sim->swarm.rot_node;
    if (prng_below(&sim->random_chaos, 3) == 0) {
        number = victim(sim); /* If it belongs to the damage set. */
    }
    if (sim_disk_may_damage(sim, number)) {
        sim_disk_rot(sim, &sim->nodes[number]);
    }
}

void chaos_inject(struct sim *sim)
{
    const struct sim_swarm *swarm = &sim->swarm;
    const uint32_t weights[] = {swarm->weight_crash,     swarm->weight_power_cut,
                                swarm->weight_partition, swarm->weight_stall,
                                swarm->weight_freeze,    swarm->weight_rot};
    uint32_t total = 0;
    for (uint32_t i = 0; i < 6; i++) {
        total += weights[i];
    }
    sim->fault_planned = false;
    if (sim->calm || total == 0) {
        return;
    }
    uint64_t draw = prng_below(&sim->random_chaos, total);
    uint32_t number = victim(sim);
    struct sim_node *node = &sim->nodes[number];
    uint32_t kind = 0;
    while (draw >= weights[kind]) {
        draw -= weights[kind++];
    }
    if (kind == 0 && (node->state == SIM_UP || node->state == SIM_REPAIRING)) {
        sim->totals->faults.crash++;
        node_crash(sim, number, chaos_down_ns(sim));
    } else if (kind == 1) {
        inject_power(sim);
    } else if (kind == 2 && sim->now_ns > sim->echo.until_ns &&
               prng_below(&sim->random_chaos, 4) == 0) {
        inject_echo(sim);
    } else if (kind == 2) {
        inject_partition(sim);
    } else if (kind == 3) {
        inject_stall(sim, node, swarm->disk_stall_ns * 2);
    } else if (kind == 4) {
        sim->totals->faults.freeze++;
        node->frozen_until_ns = sim->now_ns + election_ns(sim, 5, 300);
        SIM_TRACE(sim, "node %u freezes", number + 1);
    } else if (kind == 5) {
        inject_rot(sim);
    }
    if (prng_below(&sim->random_chaos, 4) == 0) {
        disturb_program(sim, victim(sim));
    }
    chaos_plan(sim);
}

void chaos_pause(struct sim *sim)
{
    sim->calm = true;
    sim->echo.until_ns = 0;
    for (uint32_t from = 0; from < SIM_ENDPOINTS_MAX; from++) {
        for (uint32_t to = 0; to < SIM_ENDPOINTS_MAX; to++) {
            sim->partitioned_until_ns[from][to] = 0;
        }
    }
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        sim->nodes[i].disk.stalled_until_ns = 0;
        sim->nodes[i].frozen_until_ns = 0;
    }
}

void chaos_heal(struct sim *sim)
{
    chaos_pause(sim);
    SIM_TRACE(sim, "all faults end");
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        /* Restart damaged nodes, so that recovery finds the damage. */
        node->disk.writes_left = -1;
        if (node->state == SIM_UP && (node->damaged || node->write_failed)) {
            node_crash(sim, i, sim->swarm.election_min_ns);
        } else if (node->state == SIM_UP || node->state == SIM_REPAIRING) {
            node_wake(sim, i);
        } else if (node->state == SIM_DOWN) {
            node_restart(sim, i);
        }
    }
}
