/* liveness.c: when the faults have ended, the cluster must make progress, unless the simulator can
 * name what it has destroyed: a quorum, or the last copy of an entry.
 */
#include "tests/sim/sim.h"

#include "engine/replica/shared/shared.h"
#include "engine/replica/space/space.h"

#include <inttypes.h>
#include <stdio.h>

/* Election timeouts until all must have a new record. */
constexpr uint32_t LIVENESS_ELECTIONS = 200;
constexpr uint64_t LIVENESS_EXTRA_NS = 3'000'000'000;

static uint32_t running_count(const struct sim *sim)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        count += sim->nodes[i].state == SIM_UP;
    }
    return count;
}

static bool are_linked(const struct sim *sim, uint32_t one, uint32_t other)
{
    return sim->partitioned_until_ns[one][other] != SIM_NEVER &&
           sim->partitioned_until_ns[other][one] != SIM_NEVER;
}

static bool reaches_leader(const struct sim *sim, uint32_t number)
{
    return sim->cut_off == 0 || are_linked(sim, number, sim_newest_leader(sim, number));
}

/* Whether a running, undamaged member holds the entry that this damaged node requests next. The
 * pages of truncated entries stay on a disk, but no node serves them. */
static bool can_repair(const struct sim *sim, uint32_t number)
{
    struct replica_repair repair;
    replica_repair_progress(sim->nodes[number].replica, &repair);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *other = &sim->nodes[i];
        bool holds = i != number && other->state == SIM_UP &&
                     (members_repairing_from(sim, i) >> number & 1) != 0 &&
                     repair.wanted.index > raft_start(replica_raft(other->replica)).index &&
                     repair.wanted.index <= raft_last(replica_raft(other->replica)).index &&
                     !other->damaged && are_linked(sim, i, number) &&
                     sim_disk_holds(&other->disk, repair.wanted.index, repair.wanted.term);
        if (holds) {
            return true;
        }
    }
    return false;
}

static bool all_have(const struct sim *sim, uint64_t index)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state == SIM_REPAIRING && members_include(sim, i) && can_repair(sim, i)) {
            return false;
        }
        if (node->state == SIM_UP && node->commit_index < index && members_include(sim, i) &&
            reaches_leader(sim, i)) {
            return false;
        }
    }
    return true;
}

/* Without retention no log is trimmed. Endless elections can then fill the space that is reserved
 * for their no-ops. They leave room for a trim, the sessions and the release of each reader. */
static bool has_used_reserve(const struct sim *sim, const struct sim_node *node)
{
    if (sim->swarm.retention_bytes != 0 || node->state != SIM_UP) {
        return false;
    }
    const struct sim_entry *last =
        &node->disk.entries[raft_last(replica_raft(node->replica)).index];
    uint64_t end = last->position + (uint64_t)last->pages * PAGE_BYTES;
    return end + replica_elections_leave_bytes(node->replica) >= node->disk.geometry.ring_bytes;
}

/* The others have committed more than this node's smaller log holds, for example while it was down
 * (docs/internals/protocol.md, "Full"). */
static bool is_outgrown(const struct sim *sim, const struct sim_node *node)
{
    return has_used_reserve(sim, node) &&
           raft_last(replica_raft(node->replica)).index < sim->commit_index;
}

bool sim_node_keeps_up(const struct sim *sim, uint32_t number)
{
    const struct sim_node *node = &sim->nodes[number];
    return node->state == SIM_UP && members_include(sim, number) && reaches_leader(sim, number) &&
           !is_outgrown(sim, node);
}

static bool log_is_full(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (has_used_reserve(sim, &sim->nodes[i])) {
            return true;
        }
    }
    return false;
}

/* Whether the leader has no room for the no-op of its term. It then commits nothing and answers
 * `busy` until an operator trims the log (docs/internals/protocol.md, "The reserve"). */
static bool awaits_trim(const struct sim *sim)
{
    const struct sim_node *node = &sim->nodes[sim_newest_leader(sim, 0)];
    if (node->state != SIM_UP || !log_is_full(sim)) {
        return false;
    }
    const struct raft *raft = replica_raft(node->replica);
    return raft_is_leader(raft) && raft_last(raft).term < raft_term(raft);
}

/* Whether the node can vote: with a vote threshold it needs a candidate whose last entry is at
 * least that. */
static bool may_vote(const struct sim *sim, const struct sim_node *node)
{
    struct entry_id threshold = raft_vote_threshold(replica_raft(node->replica));
    for (uint32_t i = 0; i < sim->swarm.node_count && threshold.index != 0; i++) {
        const struct sim_node *other = &sim->nodes[i];
        if (other->state != SIM_UP ||
            raft_vote_threshold(replica_raft(other->replica)).index != 0) {
            continue;
        }
        struct entry_id last = raft_last(replica_raft(other->replica));
        if (last.term > threshold.term ||
            (last.term == threshold.term && last.index >= threshold.index)) {
            return true;
        }
    }
    return threshold.index == 0;
}

/* Whether the disk holds every entry that the node has acknowledged. */
static bool holds_promised(const struct sim_node *node)
{
    const struct sim_disk *disk = &node->disk;
    for (uint64_t i = disk->superblock.start_index + 1; i <= node->promised_index; i++) {
        if (!sim_disk_holds(disk, i, disk->entries[i].term)) {
            return false;
        }
    }
    return true;
}

/* Whether the node can replicate and vote, now or after it has started and repaired its log. */
static bool is_able(const struct sim *sim, uint32_t number)
{
    const struct sim_node *node = &sim->nodes[number];
    if ((sim->cut_off >> number & 1) != 0 || rollback_excludes(sim, number)) {
        return false;
    }
    switch (node->state) {
    case SIM_DOWN:
        return ((sim->kept_down | sim->absent) >> number & 1) == 0;
    case SIM_REPAIRING:
        /* Of a corrupted disk, only an entry from another node makes the log whole again. */
        return can_repair(sim, number) || (!node->damaged && holds_promised(node));
    case SIM_REFUSED:
        return false;
    case SIM_UP:
        break;
    }
    return may_vote(sim, node);
}

/* Whether a node within the leader's reach knows that the first entry is committed. Until then the
 * cluster needs every voter. */
static bool first_commit_is_known(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        bool knows = node->state == SIM_UP ? raft_bootstrapped(replica_raft(node->replica))
                                           : node->disk.superblock.bootstrapped != 0;
        if (knows && ((sim->kept_down | sim->absent | sim->cut_off) >> i & 1) == 0 &&
            reaches_leader(sim, i)) {
            return true;
        }
    }
    return false;
}

/* Whether enough nodes for a quorum are able to work. */
static bool quorum_is_possible(const struct sim *sim)
{
    uint64_t able = 0;
    bool all_are_able = true;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        able |= (uint64_t)is_able(sim, i) << i;
        all_are_able = all_are_able && ((able >> i & 1) != 0 || !members_include(sim, i));
    }
    return members_allow_quorum(sim, able) && !members_election_is_blocked(sim, able) &&
           (all_are_able || first_commit_is_known(sim));
}

/* Whether the simulator has corrupted this committed entry, and no node with a corrupt copy
 * asks a member within reach that has it. */
static bool is_lost(const struct sim *sim, uint64_t index)
{
    static alignas(8) uint8_t bytes[ENTRY_BYTES_MAX];
    uint64_t corrupt = 0;
    uint64_t asking = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (!node_runs(node) || !members_include(sim, i) ||
            index <= node->disk.superblock.start_index || index > node->last_index) {
            continue;
        }
        bool is_rotten = sim_disk_is_rotten(&node->disk, index);
        bool is_intact = !is_rotten && sim_disk_read(sim, i, index, bytes);
        if (is_intact && (sim->cut_off >> i & 1) == 0) {
            asking |= members_repairing_from(sim, i);
        }
        corrupt |= (uint64_t)(is_rotten || (node->decayed && !is_intact)) << i;
    }
    return corrupt != 0 && (corrupt & asking) == 0;
}

uint64_t liveness_lost_index(const struct sim *sim)
{
    uint64_t index = sim->commit_index;
    while (index > 0 && !is_lost(sim, index)) {
        index--;
    }
    return index;
}

/* Whether the node needs no entry up to the lost one. A leader finds an entry on its disk by
 * reading from the last indexed entry before it. */
static bool is_past_loss(const struct sim *sim, uint32_t number, uint64_t lost_index)
{
    const struct sim_node *node = &sim->nodes[number];
    const struct sim_node *leader = &sim->nodes[sim_newest_leader(sim, number)];
    if (node->state != SIM_UP || node->commit_index < lost_index) {
        return false;
    }
    const struct log *log = &leader->replica->log;
    return leader == node || node->commit_index >= log->last.index ||
           node->commit_index < log->start.last.index ||
           log_find_index(log, node->commit_index + 1).index > lost_index;
}

bool liveness_is_possible(const struct sim *sim)
{
    uint64_t lost_index = liveness_lost_index(sim);
    uint64_t past_loss = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        past_loss |= (uint64_t)(is_past_loss(sim, i, lost_index) && is_able(sim, i)) << i;
    }
    return quorum_is_possible(sim) && (lost_index == 0 || members_allow_quorum(sim, past_loss));
}

void liveness_print(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state != SIM_UP) {
            fprintf(stderr, "  node %u: %s\n", i + 1,
                    node->state == SIM_DOWN        ? "down"
                    : node->state == SIM_REPAIRING ? "repairing"
                                                   : "refused");
            continue;
        }
        struct replica_status status;
        replica_status(node->replica, &status);
        fprintf(stderr,
                "  node %u: role %d term %" PRIu64 " leader %u commit %" PRIu64 " durable %" PRIu64
                " last %" PRIu64 " of term %" PRIu64 " applied %" PRIu64 " of %" PRIu64
                " start %" PRIu64 " of term %" PRIu64 " failed %d voters %" PRIx64 " member %d\n",
                i + 1, (int)status.role, status.term, status.leader, status.commit_index,
                status.durable_index, status.last_index,
                raft_last(replica_raft(node->replica)).term, node->applied_index, sim->commit_index,
                raft_start(replica_raft(node->replica)).index,
                raft_start(replica_raft(node->replica)).term, status.failed,
                node->configuration.voters, members_include(sim, i));
    }
    for (uint32_t i = 0; i < sim->swarm.client_count; i++) {
        program_print(sim, &sim->programs[i]);
    }
}

static void liveness_fail(struct sim *sim)
{
    liveness_print(sim);
    sim_violation(
        sim,
        "after all faults ended a new record was not committed everywhere in time, or a program "
        "still waits for its writer or its fetch");
}

/* Send a new record to every node that considers itself leader. */
static void leaders_probe(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state == SIM_UP && raft_is_leader(replica_raft(node->replica))) {
            scripted_probe(sim, 0, i);
        }
    }
}

static bool all_programs_are_settled(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.client_count; i++) {
        if (!program_is_settled(sim, &sim->programs[i])) {
            return false;
        }
    }
    return true;
}

uint64_t liveness_deadline_ns(const struct sim *sim)
{
    uint64_t wait_ns = LIVENESS_ELECTIONS * sim->swarm.election_max_ns + LIVENESS_EXTRA_NS;
    return sim->now_ns + quota_slowdown(&sim->swarm) * wait_ns;
}

/* A retention by age keeps the log growing, so a node that lacks CPU time may never reach its end.
 * It must still get the new record. The next check follows without the quotas. */
static bool may_outrun_members(const struct sim *sim)
{
    return sim->swarm.retention_age_ns != 0 && quota_slowdown(&sim->swarm) > 1;
}

void liveness_prove(struct sim *sim)
{
    const struct sim_swarm *swarm = &sim->swarm;
    uint64_t until_ns = liveness_deadline_ns(sim);
    uint64_t probe_ns = 0;
    struct sim_client *client = &sim->clients[0];
    uint64_t first_probe = client->next_sequence;
    bool full = false;
    bool has_answer = false;
    uint64_t answered_index = 0; /* The commit index when the new record got its answer. */
    sim->is_live = false;
    sim->totals->covers.liveness_runs++;
    for (uint32_t i = 0; i < swarm->client_count; i++) {
        program_set_goals(sim, &sim->programs[i]);
    }
    while (sim->now_ns < until_ns) {
        sim_step(sim);
        if (sim->now_ns >= probe_ns) {
            leaders_probe(sim);
            probe_ns = sim->now_ns + swarm->election_max_ns / 2;
        }
        /* Without retention `full` is a correct reply. */
        full = full ||
               (swarm->retention_bytes == 0 && sim->totals->replies[WIRE_FULL] > sim->full_before);
        for (uint64_t i = first_probe; i < client->next_sequence && !has_answer; i++) {
            const struct sim_record *record = ledger_record(sim, ledger_stream(sim, 0, i), i);
            has_answer =
                record->reply == SIM_REPLY_OK || (full && record->reply == SIM_REPLY_REFUSED);
            answered_index = sim->commit_index;
        }
        bool is_joint = sim->members.applied.core.outgoing != 0;
        if (has_answer && (full || (all_programs_are_settled(sim) && !is_joint)) &&
            all_have(sim, may_outrun_members(sim) ? answered_index : sim->commit_index)) {
            sim->is_live = !awaits_trim(sim);
            sim->totals->covers.liveness_skipped += !sim->is_live;
            return;
        }
        if (running_count(sim) > 0 && sim->commit_index > 0 && !quorum_is_possible(sim)) {
            break;
        }
    }
    /* A reader or a node may wait for a lost entry, but the others must still commit. */
    bool waits_for_loss = has_answer && liveness_lost_index(sim) != 0;
    if (liveness_is_possible(sim) && !log_is_full(sim) && !waits_for_loss) {
        liveness_fail(sim);
    }
    sim->totals->covers.liveness_skipped++;
}
