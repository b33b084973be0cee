/* reader_positions.c: a leader lists, stores and removes the positions of readers (POSITION).
 *
 * At most one entry with positions is uncommitted. The client repeats its request until the
 * committed table has what it wants, so the request survives a change of leader.
 */
#include "engine/replica/proposals/proposals_internal.h"

#include "engine/base/min_max.h"

static bool is_done(const struct positions *positions, const struct wire_position *request)
{
    const struct reader_position *stored = positions_find(positions, &request->reader);
    if (request->action == WIRE_POSITION_SET) {
        return stored != NULL && stored->offset >= request->reader.offset;
    }
    if (request->action == WIRE_POSITION_REWIND) {
        return stored != NULL && stored->offset <= request->reader.offset;
    }
    return request->action == WIRE_POSITION_LIST || stored == NULL;
}

static bool has_committed_in_term(const struct replica *r)
{
    return raft_entry_term(r->raft, raft_commit_index(r->raft)) == raft_term(r->raft);
}

/* A leader may be unable to commit until a trim makes room, and `thole trim` lists the positions
 * first. Such a leader lists the newest table of its log, which commits before any trim of its. */
static bool lists_uncommitted(const struct replica *r)
{
    return r->was_leader && !has_committed_in_term(r) &&
           r->context.now_ns - r->leading_ns >= r->config.election_max_ns;
}

static enum wire_position_outcome carry_out(struct replica *r, const struct wire_position *request)
{
    if (!raft_is_leader(r->raft) || r->context.stopping) {
        return WIRE_POSITION_NOT_LEADER;
    }
    if (r->log.last.index > 0 && replicated_last_level(&r->replicated) < LEVEL_MEMBERS) {
        return WIRE_POSITION_OLD_LEVEL;
    }
    /* Before an entry of its term is committed, a leader may not know the committed table. */
    bool can_list = has_committed_in_term(r) || lists_uncommitted(r);
    if (request->action == WIRE_POSITION_LIST ? !can_list : !raft_accepts_configurations(r->raft)) {
        return WIRE_POSITION_IN_PROGRESS;
    }
    replica_apply(r, raft_commit_index(r->raft));
    if (is_done(&r->replicated.positions, request)) {
        return WIRE_POSITION_DONE;
    }
    if (request->reader.offset > r->context.committed_offset) {
        return WIRE_POSITION_BEYOND_END;
    }
    if (r->replicated.next_positions_index != 0) {
        return WIRE_POSITION_IN_PROGRESS;
    }
    struct positions next = r->replicated.positions;
    if (request->action == WIRE_POSITION_REMOVE) {
        positions_remove(&next, &request->reader);
    } else if (!positions_set(&next, &request->reader)) {
        return WIRE_POSITION_TOO_MANY;
    }
    replica_update_limits(r);
    if (!replica_has_room_for_positions(r)) {
        return r->batcher.limits.trims ? WIRE_POSITION_IN_PROGRESS : WIRE_POSITION_FULL;
    }
    (void)replica_propose_positions(r, &next);
    return WIRE_POSITION_IN_PROGRESS;
}

void replica_answer_position(struct replica *r,
                             const struct wire_frame *frame,
                             struct nic_address from)
{
    ASSERT(frame->header.kind == WIRE_POSITION);
    enum wire_position_outcome outcome = carry_out(r, &frame->position);
    bool is_uncommitted = lists_uncommitted(r);
    const struct positions *positions = is_uncommitted && r->replicated.next_positions_index != 0
                                            ? &r->replicated.next_positions
                                            : &r->replicated.positions;
    uint32_t first = positions_slot(positions, &frame->position.reader);
    uint32_t rest = outcome == WIRE_POSITION_DONE ? positions->count - first : 0;
    uint32_t count = min_u32(rest, WIRE_READERS_MAX);
    struct wire_frame reply = replica_reply(r, frame, WIRE_POSITION_REPLY);
    reply.position_reply = (struct wire_position_reply){
        .outcome = (uint8_t)outcome,
        .leader = raft_leader(r->raft),
        .count = (uint8_t)count,
        .has_more = count < rest,
        .start_offset = r->log.start.offset,
        .threatened_offset = replica_threatened_offset(r),
        .end_offset = is_uncommitted ? r->log.next_offset : r->context.committed_offset,
    };
    reply.payload = (const uint8_t *)(positions->readers + first);
    reply.payload_bytes = count * (uint32_t)sizeof(struct reader_position);
    outbox_put(&r->outbox, from, &reply);
    (void)outbox_flush(&r->outbox); /* The next commit may change the table. */
}
