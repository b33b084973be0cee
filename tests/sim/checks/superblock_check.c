/* superblock_check.c: a superblock never goes back. What one update has recorded, each later update
 * of the same store records too.
 *
 * An older copy of a disk replaces the simulator's own copy of the superblock, so it is no update.
 */
#include "tests/sim/sim.h"

static bool members_go_back(const struct kept_members *last, const struct kept_members *next)
{
    return last->log_id == next->log_id && next->committed_index < last->committed_index;
}

/* The name of a member of struct superblock that has fallen; nullptr: none has. */
static const char *find_fall(const struct superblock *last, const struct superblock *next)
{
    const struct {
        const char *name;
        uint64_t last;
        uint64_t next;
    } fields[] = {
        {"version", last->version, next->version},
        {"bootstrapped", last->bootstrapped, next->bootstrapped},
        {"incarnation", last->incarnation, next->incarnation},
        {"term", last->term, next->term},
        {"entry_term", last->entry_term, next->entry_term},
        {"epoch", last->epoch, next->epoch},
        {"start_position", last->start_position, next->start_position},
        {"start_index", last->start_index, next->start_index},
        {"start_offset", last->start_offset, next->start_offset},
        {"protection", last->protection, next->protection},
        {"members.highest_index", last->members.highest_index, next->members.highest_index},
        {"members.is_superseded", last->members.is_superseded, next->members.is_superseded},
    };
    for (uint32_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        if (fields[i].next < fields[i].last) {
            return fields[i].name;
        }
    }
    if ((last->members.all_voters & ~next->members.all_voters) != 0) {
        return "members.all_voters";
    }
    if (last->term == next->term && last->vote != 0 && last->vote != next->vote) {
        return "vote";
    }
    return members_go_back(&last->members, &next->members) ? "members.committed_index" : nullptr;
}

void superblock_check_update(const struct sim_disk *disk, const struct superblock *next)
{
    struct sim *sim = disk->sim;
    /* A crash may end an update after one copy, and that copy may decay before the next start. */
    const bool may_have_lost =
        sim->nodes[disk->node].decayed && next->incarnation != disk->superblock.incarnation;
    const struct superblock *last = may_have_lost ? &disk->complete : &disk->superblock;
    const char *field = last->store == next->store ? find_fall(last, next) : nullptr;
    if (field != nullptr && !sim->has_two_histories) {
        sim_violation(sim, "the superblock of node %u goes back in `%s`", disk->node + 1, field);
    }
}
