/* checkpoint.c: the invariants of checkpoints. check.c compares the sessions, members and terms
 * that a start has restored, as after any start. */
#include "tests/sim/sim.h"

#include "storage/layout/snapshot.h"

#include <string.h>

/* A start from the checkpoint will not write this snapshot again. */
static void snapshot_check_written(struct sim *sim, const struct sim_disk *disk, uint64_t segment)
{
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        struct snapshot_header header;
        memcpy(&header, disk->image + snapshot_offset(&disk->geometry, segment, copy),
               sizeof header);
        if (header.magic != SNAPSHOT_MAGIC || header.segment != segment) {
            sim_violation(sim, "node %u writes a checkpoint before the snapshot of segment %lu",
                          disk->node + 1, segment);
        }
    }
}

void checkpoint_check_write(struct sim *sim, const struct sim_node *node, const struct disk_io *io)
{
    const struct sim_disk *disk = &node->disk;
    if (io->offset != layout_checkpoint_at(0) && io->offset != layout_checkpoint_at(1)) {
        return;
    }
    struct checkpoint_header header;
    memcpy(&header, io->buffer, sizeof header);
    sim->totals->covers.checkpoints++;
    if (header.index > sim->commit_index || header.term != sim->committed[header.index].term) {
        sim_violation(sim, "node %u writes a checkpoint of entry %lu, which is not committed",
                      disk->node + 1, header.index);
    }
    if (node->damaged) {
        return;
    }
    for (uint64_t i = disk->superblock.start_index + 1; i <= header.index; i++) {
        if (!sim_disk_holds(disk, i, sim->committed[i].term) && !sim_disk_is_rotten(disk, i)) {
            sim_violation(sim, "node %u writes a checkpoint of entry %lu; its disk lacks entry %lu",
                          disk->node + 1, header.index, i);
        }
    }
    uint64_t first = segment_number(&disk->geometry, disk->superblock.start_position) + 1;
    for (uint64_t i = first; i <= segment_number(&disk->geometry, header.position); i++) {
        snapshot_check_written(sim, disk, i);
    }
}

void checkpoint_check_start(struct sim *sim, const struct sim_node *node)
{
    const struct recovery *found = replica_found(node->replica);
    bool has_damage = false;
    for (uint64_t i = found->start.last.index + 1; i < found->checkpoint_index; i++) {
        if (raft_entry_term(replica_raft(node->replica), i) != sim->committed[i].term) {
            sim_violation(sim, "node %u restores a wrong term of entry %lu", node->disk.node + 1,
                          i);
        }
        has_damage = has_damage || sim_disk_is_rotten(&node->disk, i);
    }
    sim->totals->covers.quick_starts += found->checkpoint_index != 0;
    sim->totals->covers.unread_damage += has_damage;
}
