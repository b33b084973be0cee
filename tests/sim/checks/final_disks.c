/* final_disks.c: recovers and checks every disk at the end of a seed. */
#include "tests/sim/sim.h"

#include "engine/base/entry.h"
#include "storage/recovery/recover.h"

#include <string.h>

alignas(PAGE_BYTES) static uint8_t recover_buffer[RECOVER_BUFFER_BYTES];

struct end_check {
    struct sim *sim;
    uint64_t last_index;
    uint32_t node;
};

static void end_entry(void *context, const uint8_t *entry)
{
    struct end_check *check = context;
    struct sim *sim = check->sim;
    uint64_t index = entry_header_of(entry)->index;
    check->last_index = index;
    /* Above its commit index a node that was partitioned may hold other entries. */
    if (index <= sim->nodes[check->node].commit_index &&
        sim->committed[index].crc != check_entry_crc(entry)) {
        sim_violation(sim, "the disk of node %u holds other bytes as entry %lu", check->node + 1,
                      index);
    }
}

/* After the last power failure every undamaged log must be complete, hold everything that was
 * promised, and have the same bytes as the others. Two recoveries must agree. */
void check_end(struct sim *sim)
{
    static struct recovery found[2];
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->state != SIM_UP || node->damaged) {
            continue;
        }
        node_crash(sim, i, 1);
        for (uint32_t turn = 0; turn < 2; turn++) {
            struct end_check check = {.sim = sim, .node = i};
            const struct recover_visitor visitor = {.entry = end_entry, .context = &check};
            const struct recover_config expected = {
                .cluster = SIM_CLUSTER,
                .node = (uint8_t)(i + 1),
                .buffer = recover_buffer,
                .visitor = &visitor,
            };
            struct fault fault = {0};
            sim_disk_open(sim, &node->disk, i);
            memset(&found[turn], 0, sizeof found[turn]);
            int result = recover(&node->disk.disk, &expected, &found[turn], &fault);
            if (result != 0 || found[turn].kind > RECOVER_TORN ||
                found[turn].last.index < node->promised_index) {
                sim_violation(sim,
                              "node %u at the end: %s, last entry %lu of %lu acknowledged, %s %s",
                              i + 1, recover_kind_name(found[turn].kind), found[turn].last.index,
                              node->promised_index, found[turn].what, fault.text);
            }
        }
        /* Both structures were zeroed, including their padding. */
        /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison) */
        if (memcmp(&found[0], &found[1], sizeof found[0]) != 0) {
            sim_violation(sim, "node %u: two recoveries of one disk differ", i + 1);
        }
    }
}
