/* transfer.c: when a leader begins a transfer of leadership that was requested.
 *
 * The core refuses appends from the beginning of a transfer until the target has the whole log. So
 * the leader first goes on serving until the target is *ready*: it has answered since the request,
 * and it lacks only the newest entries. A target that is dead or lags then delays no client.
 *
 * The leader measures the lag in rounds, as in 4.2.1 of the thesis. A target must have what was
 * committed when the present round began. So one with a slow disk never becomes ready under load.
 */
#include "engine/replica/proposals/proposals_internal.h"

/* A round lasts this part of the shortest election timeout. The target needs several such times to
 * take over: for the entries that it lacks, for its vote, and for its first entry. */
constexpr uint32_t ROUND_PARTS = 4;

/* A command repeats its request within this time. */
constexpr uint32_t TRANSFER_REPEAT_NS = 1'000'000'000;

static void begin_round(struct replica *r)
{
    r->proposals->transfer.commit_index = raft_commit_index(r->raft);
    r->proposals->transfer.round_ns = r->context.now_ns;
}

static bool is_pending(const struct replica *r)
{
    const struct transfer_request *request = &r->proposals->transfer;
    return request->term == raft_term(r->raft) && r->context.now_ns < request->until_ns;
}

/* A distant or slower target always lacks more entries than a pipeline holds. After some time it
 * suffices that the leader has sent them. */
static bool is_close(const struct replica *r, const struct stream_out *out)
{
    const struct transfer_request *request = &r->proposals->transfer;
    uint64_t commit_index = raft_commit_index(r->raft);
    bool has_waited = r->context.now_ns - request->since_ns >= r->config.election_min_ns / 2;
    return out->active && out->durable_index >= request->commit_index &&
           (out->durable_index + UNCOMMITTED_USUAL >= commit_index ||
            (has_waited && out->next_index > commit_index));
}

/* The target of the request if it is ready, or else RAFT_NO_NODE. */
static uint8_t find_ready(const struct replica *r)
{
    const struct transfer_request *request = &r->proposals->transfer;
    raft_set ready = 0;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        ready |= is_close(r, &r->outs[i]) ? set_of(r->outs[i].peer) : 0;
    }
    ready &= raft_heard_after(r->raft, request->token) & raft_transfer_candidates(r->raft);
    if (request->to == RAFT_NO_NODE) {
        return raft_transfer_choice(r->raft, ready);
    }
    return set_has(ready, request->to) ? request->to : RAFT_NO_NODE;
}

void replica_poll_transfer(struct replica *r)
{
    if (LIKELY(!is_pending(r))) {
        return;
    }
    if (r->context.now_ns - r->proposals->transfer.round_ns >
        r->config.election_min_ns / ROUND_PARTS) {
        begin_round(r);
    }
    uint8_t to = find_ready(r);
    if (to != RAFT_NO_NODE && raft_transfer_check(r->raft, to) == RAFT_TRANSFER_OK) {
        r->proposals->transfer.until_ns = 0;
        replica_seal_accepted(r);
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_TRANSFER, .transfer = {.to = to}});
    }
}

enum raft_transfer replica_request_transfer(struct replica *r, uint8_t to)
{
    ASSERT(r->opened);
    struct transfer_request *request = &r->proposals->transfer;
    uint64_t now_ns = r->context.now_ns;
    enum raft_transfer outcome = raft_transfer_check(r->raft, to);
    if (outcome != RAFT_TRANSFER_OK) {
        return outcome;
    }
    if (!is_pending(r) || request->to != to) {
        /* With a short election timeout, the request expires between a command's attempts. */
        bool continues = request->term == raft_term(r->raft) && request->to == to &&
                         request->until_ns != 0 && now_ns - request->until_ns < TRANSFER_REPEAT_NS;
        *request = (struct transfer_request){.term = raft_term(r->raft),
                                             .token = raft_token(r->raft),
                                             .since_ns = continues ? request->since_ns : now_ns,
                                             .to = to};
        begin_round(r);
        replica_notify(
            r, (struct raft_event){.kind = RAFT_EVENT_HEARTBEAT, .heartbeat = {.to = UINT64_MAX}});
    }
    bool is_absent = to != RAFT_NO_NODE && !set_has(raft_transfer_candidates(r->raft), to) &&
                     now_ns - request->since_ns >= r->config.election_min_ns;
    request->until_ns = is_absent ? 0 : now_ns + r->config.election_max_ns;
    return is_absent ? RAFT_TRANSFER_NO_VOTER_HEARD : RAFT_TRANSFER_OK;
}

/* A command takes a leader that accepts appends after RAFT_TRANSFER_OK for one whose transfer has
 * failed. So the reply is RAFT_TRANSFER_TOO_EARLY while the leader waits for the target. The
 * command then repeats its request, until STATUS shows the new leader. */
void replica_answer_transfer(struct replica *r,
                             const struct wire_frame *frame,
                             struct nic_address from)
{
    r->working = true;
    enum raft_transfer outcome = replica_request_transfer(r, frame->transfer.to);
    struct wire_frame reply = replica_reply(r, frame, WIRE_TRANSFER_REPLY);
    reply.transfer_reply = (struct wire_transfer_reply){
        .outcome = outcome == RAFT_TRANSFER_OK ? RAFT_TRANSFER_TOO_EARLY : outcome,
        .leader = raft_leader(r->raft),
        .to = raft_transfer_target(r->raft),
    };
    outbox_put(&r->outbox, from, &reply);
}
