/* pending_lists.c: a leader lists sessions and positions only after a quorum has confirmed that it
 * leads.
 *
 * A deposed leader could list an old id of a session's name, by which a client would end another
 * session. It could also list an old position, or lack a reader that a trim must not pass.
 *
 * Each list of sessions reads the ids of all names, so one iteration of the poll loop sends at most
 * one. A client without a reply repeats its request.
 */
#include "engine/replica/status/status_internal.h"

static struct pending_list *pending_at(struct status_state *status, uint32_t at)
{
    return &status->lists[(status->list_head + at) % PENDING_LISTS_MAX];
}

static bool is_pending(struct status_state *status, uint64_t token, struct nic_address from)
{
    for (uint32_t i = 0; i < status->list_count; i++) {
        const struct pending_list *list = pending_at(status, i);
        if (list->request.header.token == token && nic_address_equal(list->from, from)) {
            return true;
        }
    }
    return false;
}

/* Returns 0 if the core refuses. The leader of a full log may be unable to commit, so the
 * confirmation must not need a commit. */
static uint64_t take_ticket(struct replica *r)
{
    const struct raft_event event = {
        .kind = RAFT_EVENT_READ, .now_ns = r->context.now_ns, .read.only_leadership = true};
    return raft_step(r->raft, &event) == RAFT_ACCEPTED ? raft_read_ticket(r->raft) : 0;
}

/* Returns false if no further request can wait. */
static bool add_pending(struct replica *r,
                        const struct wire_frame *frame,
                        struct nic_address from,
                        replica_answer *answer)
{
    struct status_state *status = r->status;
    if (status->list_count == PENDING_LISTS_MAX) {
        return false;
    }
    if (!is_pending(status, frame->header.token, from)) {
        *pending_at(status, status->list_count++) = (struct pending_list){
            .ticket = take_ticket(r), .request = *frame, .from = from, .answer = answer};
    }
    return true;
}

void replica_answer_sessions(struct replica *r,
                             const struct wire_frame *frame,
                             struct nic_address from)
{
    struct status_state *status = r->status;
    bool must_wait = raft_is_leader(r->raft) && frame->sessions.after != WIRE_SESSIONS_NONE;
    if (!must_wait && status->sessions_answered_ns != r->context.now_ns) {
        status->sessions_answered_ns = r->context.now_ns;
        replica_list_sessions(r, frame, from);
    } else if (!must_wait || !add_pending(r, frame, from, replica_list_sessions)) {
        r->counters.frames_dropped++;
    }
}

/* Many readers may ask at once. Without a reply they would take the leader for silent. */
void replica_confirm_position(struct replica *r,
                              const struct wire_frame *frame,
                              struct nic_address from,
                              replica_answer *answer)
{
    if (!raft_is_leader(r->raft) || frame->position.action != WIRE_POSITION_LIST) {
        answer(r, frame, from);
    } else if (!add_pending(r, frame, from, answer)) {
        struct wire_frame reply = replica_reply(r, frame, WIRE_POSITION_REPLY);
        reply.position_reply = (struct wire_position_reply){.outcome = WIRE_POSITION_IN_PROGRESS,
                                                            .leader = raft_leader(r->raft)};
        outbox_put(&r->outbox, from, &reply);
    }
}

static bool confirm_leadership(struct replica *r, struct pending_list *list)
{
    if (list->ticket == 0 || raft_read_state(r->raft, list->ticket) == RAFT_READ_LOST) {
        list->ticket = take_ticket(r);
    }
    return list->ticket != 0 && raft_read_state(r->raft, list->ticket) == RAFT_READ_CONFIRMED;
}

bool replica_poll_lists(struct replica *r, uint32_t *work)
{
    struct status_state *status = r->status;
    if (LIKELY(status->list_count == 0)) {
        return false;
    }
    struct pending_list *list = pending_at(status, 0);
    if (!raft_is_leader(r->raft) || confirm_leadership(r, list)) {
        list->answer(r, &list->request, list->from);
        status->list_head = (status->list_head + 1) % PENDING_LISTS_MAX;
        status->list_count--;
        ++*work;
    }
    return status->list_count > 0;
}
