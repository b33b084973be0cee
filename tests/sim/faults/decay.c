/* decay.c: what recovery must cope with on a minority of the disks: any page becomes corrupt, and
 * writes tear within a page. A small write window lets recovery stop before the end of the ring.
 *
 * A node with such a disk may refuse to start for ever. So only the nodes of `damage_set` have one,
 * and some quorum always keeps every entry.
 */
#include "tests/sim/sim.h"

#include "storage/layout/snapshot.h"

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

static void page_flip(struct sim_disk *disk, uint64_t page, struct prng *prng)
{
    uint64_t flips = prng_between(prng, 1, 16);
    for (uint64_t i = 0; i < flips; i++) {
        uint64_t at = prng_below(prng, PAGE_BYTES);
        disk->image[page * PAGE_BYTES + at] ^= (uint8_t)prng_between(prng, 1, 255);
    }
}

static void rot_count(struct sim *sim, struct sim_node *node, bool superblock)
{
    node->damaged = true;
    node->decayed = true;
    sim->totals->faults.rot_superblock += superblock;
    sim->totals->faults.rot_up += node->state == SIM_UP;
    sim->totals->faults.rot_down += node->state != SIM_UP;
}

/* Corrupt both copies of a superblock slot while the node is down and cannot rewrite them. Its next
 * start must refuse. */
static void rot_slot(struct sim *sim, struct sim_node *node)
{
    node_kill(sim, node->disk.node);
    uint32_t slot = (uint32_t)prng_below(&sim->random_disk, SUPERBLOCK_SLOTS);
    for (uint32_t copy = 0; copy < SUPERBLOCK_COPIES; copy++) {
        page_flip(&node->disk, layout_superblock_at(slot, copy) / PAGE_BYTES, &sim->random_disk);
    }
    rot_count(sim, node, true);
    SIM_TRACE(sim, "node %u: superblock slot %u is corrupted", node->disk.node + 1, slot);
}

/* The same for the snapshot at the start of its log, if it has one. */
static void rot_snapshot(struct sim *sim, struct sim_node *node)
{
    struct sim_disk *disk = &node->disk;
    if (disk->superblock.start_position == 0) {
        return;
    }
    node_kill(sim, disk->node);
    const uint64_t segment = disk->superblock.start_position / disk->geometry.segment_bytes;
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        page_flip(disk, snapshot_offset(&disk->geometry, segment, copy) / PAGE_BYTES,
                  &sim->random_disk);
    }
    rot_count(sim, node, false);
    SIM_TRACE(sim, "node %u: its snapshot is corrupted", disk->node + 1);
}

static void rot_any_page(struct sim *sim, struct sim_node *node)
{
    struct sim_disk *disk = &node->disk;
    struct prng *prng = &sim->random_disk;
    uint64_t first = disk->geometry.ring_offset / PAGE_BYTES;
    uint64_t end = sim_disk_page_count(disk);
    bool superblock = prng_below(prng, 10) == 0;
    if (sim_happens(prng, sim->swarm.snapshot_rot_ppm)) {
        rot_snapshot(sim, node);
        return;
    }
    if (prng_below(prng, 25) == 0) {
        rot_slot(sim, node);
        return;
    }
    for (uint32_t tries = 0; tries < 256 && end > 0; tries++) {
        uint64_t page = superblock ? prng_below(prng, first) : prng_between(prng, first, end - 1);
        if (!disk->pages[page].dirty) {
            continue;
        }
        page_flip(disk, page, prng);
        rot_count(sim, node, superblock);
        SIM_TRACE(sim, "node %u: page %lu is corrupted", disk->node + 1, page);
        return;
    }
}

static void corrupt_page(struct sim *sim)
{
    uint32_t number = faults_choose_victim(sim);
    while ((sim->swarm.damage_set >> number & 1) == 0) {
        number = (number + 1) % sim->swarm.node_count;
    }
    if (decay_is_allowed(sim, number)) {
        rot_any_page(sim, &sim->nodes[number]);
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
                                    "crash_in_mending", nullptr},
};

/* disk.c tears the writes that a crash or an error interrupts. */
const struct sim_fault tear_fault = {
    .flag = "--tear",
    .help = "on a minority's disks, interrupted writes tear at 512 bytes",
    .percent = 20,
    .needs_three_nodes = true,
    .prepare = choose_disks,
    .states = (const char *const[]){"opened_bounded", "bounds_met", nullptr},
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
    .states = (const char *const[]){"short_recoveries", "short_recoveries_with_bad_pages", nullptr},
};
