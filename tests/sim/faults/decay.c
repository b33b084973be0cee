/* decay.c: what recovery must cope with on a minority of the disks: any page becomes corrupt, and
 * writes tear within a page. A small write window lets recovery stop before the end of the ring.
 *
 * A node with such a disk may refuse to start for ever. So only the nodes of `damage_set` have one,
 * and some quorum always keeps every entry.
 */
#include "tests/sim/sim.h"

bool decay_is_allowed(const struct sim *sim, uint32_t number)
{
    return !sim->calm && (sim->swarm.damage_set >> number & 1) != 0 &&
           members_can_lose(sim, number);
}

static void choose_disks(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->damage_set = 1ull << prng_below(prng, swarm->node_count);
    if (swarm->node_count >= 5) {
        swarm->damage_set |= 1ull << prng_below(prng, swarm->node_count);
    }
}

static void corrupt_page(struct sim *sim)
{
    uint32_t number = faults_choose_victim(sim);
    while ((sim->swarm.damage_set >> number & 1) == 0) {
        number = (number + 1) % sim->swarm.node_count;
    }
    if (decay_is_allowed(sim, number)) {
        sim_disk_rot(sim, &sim->nodes[number]);
    }
}

const struct sim_fault decay_fault = {
    .flag = "--decay",
    .help = "any page of a minority's disks becomes corrupt, also a superblock",
    .percent = 25,
    .needs_three_nodes = true,
    .weight_min = 1,
    .weight_max = 6,
    .prepare = choose_disks,
    .act = corrupt_page,
    .states = (const char *const[]){"bad_pages", "mendings", "mended", "entries_mended",
                                    "crash_in_mending", NULL},
};

/* disk.c tears the writes that a crash or an error interrupts. */
const struct sim_fault tear_fault = {
    .flag = "--tear",
    .help = "on a minority's disks, interrupted writes tear at 512 bytes",
    .percent = 20,
    .needs_three_nodes = true,
    .prepare = choose_disks,
    .states = (const char *const[]){"opened_bounded", "bounds_met", NULL},
};

/* As in the product, checkpoints are at most a window apart. */
static void shrink_window(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->window_bytes = prng_between(prng, ENTRY_PAGES_MAX, 4 * ENTRY_PAGES_MAX) * PAGE_BYTES;
    if (swarm->checkpoint_every_bytes > swarm->window_bytes) {
        swarm->checkpoint_every_bytes = swarm->window_bytes;
    }
}

const struct sim_fault window_fault = {
    .flag = "--window",
    .help = "the write window is smaller than the ring, so recovery stops early",
    .percent = 40,
    .prepare = shrink_window,
    .states = (const char *const[]){"short_recoveries", "short_recoveries_with_bad_pages", NULL},
};
