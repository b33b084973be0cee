/* early_replies.c: checks that an early reply is justified when it leaves, and that its records
 * keep their offsets unless a majority of the voters, and at least two, have lost them.
 */
#include "tests/sim/sim.h"

#include "engine/base/min_max.h"
#include "engine/replica/shared/shared.h"
#include "storage/recovery/scan.h"

#include <inttypes.h>

constexpr uint32_t PROMISES_MAX = 65536;
constexpr uint32_t CRASHES_MAX = 8192;

struct promise {
    struct wire_reply reply;
    struct entry_id entry;
    raft_set voters;
    uint64_t stores[SIM_NODES_MAX];
};

/* A node has lost its entries from `first_index` to `last`. */
struct crash {
    uint8_t node;
    uint64_t first_index;
    struct entry_id last;
};

static struct promise promises[PROMISES_MAX];
static struct crash crashes[CRASHES_MAX];
static uint32_t verified[SIM_NODES_MAX][SIM_TERMS_MAX]; /* By the ACKs of each node. */
static uint32_t promise_count;
static uint32_t judged_count;
static uint32_t crash_count;

void early_reset(void)
{
    promise_count = 0;
    judged_count = 0;
    crash_count = 0;
    memset(verified, 0, sizeof verified);
}

uint32_t early_reply_count(void)
{
    return promise_count;
}

void early_note_ack(uint32_t number, const struct wire_frame *frame)
{
    uint32_t *index = &verified[number][frame->header.term];
    *index = max_u32((uint32_t)frame->ack.verified_index, *index);
}

/* A page from before a truncation or a recovery may have the same entry, and does not count. */
static bool is_recoverable(const struct sim_disk *disk, uint64_t index, uint64_t term)
{
    if (!sim_disk_holds(disk, index, term)) {
        return false;
    }
    const uint64_t position = disk->entries[index].position;
    const struct scan_log log = {.epoch = disk->superblock.epoch,
                                 .truncate_position = disk->superblock.truncate_position};
    struct node_header header;
    memcpy(&header, disk->image + disk->geometry.ring_offset + position % disk->geometry.ring_bytes,
           sizeof header);
    return scan_epoch_counts(&log, header.epoch, position);
}

void early_note_crash(struct sim *sim, uint32_t number)
{
    const struct sim_node *node = &sim->nodes[number];
    if (!sim_has(sim, FAULT_EARLY) || node->state != SIM_UP) {
        return;
    }
    const struct raft *raft = replica_raft(node->replica);
    uint64_t index = raft_durable_index(raft) + 1;
    while (index <= raft_last(raft).index &&
           is_recoverable(&node->disk, index, raft_entry_term(raft, index))) {
        index++;
    }
    bool is_clean = node->stops && replica_is_stopped(node->replica) && node->replica->failed == 0;
    if (index <= raft_last(raft).index && !is_clean) {
        ASSERT(crash_count < CRASHES_MAX);
        crashes[crash_count++] = (struct crash){(uint8_t)(number + 1), index, raft_last(raft)};
    }
}

/* ---- The reply. ---- */

static struct entry_id entry_with(const struct log *log, uint64_t offset)
{
    uint64_t index = log->last.index;
    while (log_entry(log, index)->first_offset > offset) {
        index--;
    }
    return (struct entry_id){log_entry(log, index)->term, index};
}

/* Why the leader must not send this reply; nullptr: it may. */
static const char *reply_fault(struct sim *sim, uint32_t leader, const struct promise *promise)
{
    const struct wire_reply *reply = &promise->reply;
    const struct raft *raft = replica_raft(sim->nodes[leader].replica);
    if (promise->voters == set_of((uint8_t)(leader + 1))) {
        return "it is the only voter";
    }
    if (members_at_answer(sim, raft, promise->entry.index)->index > sim->commit_index) {
        return "its configuration is uncommitted";
    }
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (i != leader && set_has(promise->voters, (uint8_t)(i + 1)) &&
            verified[i][promise->entry.term] < promise->entry.index) {
            return "a voter has not reported the entry";
        }
    }
    const struct sim_record *record =
        ledger_record(sim, ledger_session(sim, reply->session), reply->first_sequence);
    return record == nullptr ? "no client has sent the record" : nullptr;
}

void early_check_reply(struct sim *sim, uint32_t number, const struct wire_reply *reply)
{
    const struct replica *leader = sim->nodes[number].replica;
    const struct entry_id entry = entry_with(&leader->log, reply->first_offset);
    const struct raft_configuration *members = members_at_answer(sim, leader->raft, entry.index);
    ASSERT(promise_count < PROMISES_MAX);
    struct promise *promise = &promises[promise_count++];
    *promise = (struct promise){*reply, entry, members->voters | members->outgoing};
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        promise->stores[i] = sim->nodes[i].store;
    }
    SIM_TRACE(sim, "node %u answers early for entry %" PRIu64, number + 1, promise->entry.index);
    sim->totals->covers.early_replies++;
    const char *fault = reply_fault(sim, number, promise);
    if (fault != nullptr) {
        sim_violation(sim, "node %u answers early for entry %" PRIu64 ", but %s", number + 1,
                      promise->entry.index, fault);
    }
}

bool early_was_promised(const struct sim_replicated *record)
{
    for (uint32_t i = promise_count; i > 0; i--) {
        const struct wire_reply *reply = &promises[i - 1].reply;
        uint64_t distance = record->sequence - reply->first_sequence;
        if (reply->session == record->session && distance < reply->record_count &&
            reply->first_offset + distance == record->offset) {
            return true;
        }
    }
    return false;
}

/* ---- The guarantee. ---- */

static raft_set crashed_voters(const struct promise *promise)
{
    raft_set nodes = 0;
    for (const struct crash *crash = crashes; crash < crashes + crash_count; crash++) {
        bool has_lost = crash->first_index <= promise->entry.index &&
                        promise->entry.index <= crash->last.index &&
                        promise->entry.term <= crash->last.term;
        nodes |= has_lost ? set_of(crash->node) : 0;
    }
    return nodes & promise->voters;
}

/* A disk that was damaged, wiped or rolled back may have lost the entry after its write. */
static bool may_be_lost(const struct sim *sim, const struct promise *promise)
{
    raft_set failed = crashed_voters(promise) | sim->rolled_back;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        bool is_harmed = sim->nodes[i].damaged || sim->nodes[i].store != promise->stores[i];
        failed |= is_harmed ? set_of((uint8_t)(i + 1)) : 0;
    }
    return 2 * __builtin_popcountll(failed & promise->voters) >
           __builtin_popcountll(promise->voters);
}

static bool is_kept(const struct sim *sim, const struct promise *promise)
{
    const struct wire_reply *reply = &promise->reply;
    for (uint32_t i = 0; i < reply->record_count; i++) {
        const struct sim_offset *found = &sim->offsets[reply->first_offset + i];
        if (reply->first_offset + i >= sim->offset_end || found->session != reply->session ||
            found->sequence != reply->first_sequence + i || found->term != promise->entry.term) {
            return false;
        }
    }
    return true;
}

/* Whether the committed log has passed the entry, or has an entry of a later term before it. */
static bool is_decided(const struct sim *sim, const struct promise *promise)
{
    return sim->applied_index >= promise->entry.index ||
           sim->committed[sim->applied_index].term > promise->entry.term;
}

void early_check_promises(struct sim *sim)
{
    for (; judged_count < promise_count && is_decided(sim, &promises[judged_count]);
         judged_count++) {
        const struct promise *promise = &promises[judged_count];
        if (is_kept(sim, promise)) {
            sim->totals->covers.early_survived += crashed_voters(promise) != 0;
        } else if (may_be_lost(sim, promise)) {
            sim->totals->covers.early_lost++;
        } else {
            sim_violation(sim,
                          "entry %" PRIu64
                          " was answered early and is lost, although no majority has failed",
                          promise->entry.index);
        }
    }
}

uint64_t early_floor(const struct sim *sim, uint32_t reply_count)
{
    for (uint32_t i = reply_count; i > 0; i--) {
        const struct promise *promise = &promises[i - 1];
        if (is_kept(sim, promise) || !is_decided(sim, promise)) {
            return promise->reply.first_offset + promise->reply.record_count;
        }
    }
    return 0;
}
