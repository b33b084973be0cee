/* receive.c: take frames from the port, decode them, and pass each to the core, a stream, the
 * batcher, the reader, or the part that answers it.
 */
#include "engine/replica/internal.h"

static bool has_other_store(const struct replica *r, uint8_t node)
{
    return set_has(r->other_stores, node);
}

/* Note the store and the incarnation of the sender. */
static void note_peer(struct replica *r, const struct wire_header *header)
{
    uint8_t from = header->from;
    /* Incarnations only rise within a store. A log that was formatted anew starts again. */
    if (r->peer_stores[from] != header->from_store ||
        header->from_incarnation > r->peer_incarnations[from]) {
        r->peer_incarnations[from] = header->from_incarnation;
    }
    r->peer_stores[from] = header->from_store;
    const struct raft_configuration *configuration = raft_configuration(r->raft);
    const struct raft_member *member = NULL;
    for (uint32_t i = 0; i < configuration->member_count; i++) {
        member = configuration->members[i].id == from ? &configuration->members[i] : member;
    }
    if (member == NULL) {
        replica_note_outsider(r, from);
    }
    /* The core ignores messages of another store than the configuration names. The streams must
     * ignore them, too. */
    bool agrees = member != NULL && (member->store == 0 || member->store == header->from_store);
    r->other_stores = agrees ? r->other_stores & ~set_of(from) : r->other_stores | set_of(from);
}

static void step_message(struct replica *r, const struct raft_message *message)
{
    replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_MESSAGE, .message = message});
}

static void receive_ack(struct replica *r, const struct wire_frame *frame)
{
    uint8_t from = frame->header.from;
    struct raft_message message;
    wire_ack_message(frame, &message);
    step_message(r, &message);
    uint32_t place = replica_peer_place(r, from);
    struct raft_replication replication = raft_replication(r->raft, from);
    if (place < r->context.peer_count && raft_is_leader(r->raft) && !has_other_store(r, from) &&
        frame->header.term == raft_term(r->raft) &&
        frame->header.from_incarnation == replication.incarnation) {
        r->snapshot_out.due |= replication.behind ? set_of(from) : 0;
        stream_out_ack(&r->outs[place], &r->context, &frame->ack);
        replica_stage_ended(r, STAGE_FOLLOWER_DURABLE, frame->ack.durable_index);
    }
}

static void receive_probe(struct replica *r, const struct wire_frame *frame)
{
    if (!has_other_store(r, frame->header.from)) {
        stream_in_probe(&r->in, &r->context, frame);
    }
}

static void receive_snapshot(struct replica *r, const struct wire_frame *frame)
{
    if (!has_other_store(r, frame->header.from)) {
        replica_snapshot_receive(r, frame);
    }
}

static void receive_entry(struct replica *r, const struct wire_frame *frame)
{
    if (has_other_store(r, frame->header.from)) {
        r->counters.fragments_refused++;
        return;
    }
    if (stream_in_entry(&r->in, &r->context, frame) > 0) {
        r->working = true;
    }
    /* At once, because a burst may bring more entries than the window holds. */
    (void)stream_in_deliver(&r->in, &r->context);
}

/* False: the records do not fit the open entry, which must be sealed first. */
static bool
offer_request(struct replica *r, const struct wire_frame *frame, struct nic_address from)
{
    replica_update_limits(r);
    switch (frame->header.kind) {
    case WIRE_OPEN:
        return batcher_open(&r->batcher, &r->context, frame, from);
    case WIRE_END:
        return batcher_end(&r->batcher, &r->context, frame, from);
    default:
        ASSERT(frame->header.kind == WIRE_REQUEST);
        return batcher_request(&r->batcher, &r->context, frame, from);
    }
}

static void
receive_request(struct replica *r, const struct wire_frame *frame, struct nic_address from)
{
    r->working = true;
    if (!offer_request(r, frame, from)) {
        replica_seal_open(r);
        bool accepted = offer_request(r, frame, from);
        ASSERT(accepted);
    }
}

bool replica_decode(struct replica *r, const struct nic_frame *received, struct wire_frame *frame)
{
    enum wire_reason reason =
        wire_decode(&r->self, received->data, received->bytes, frame, &r->wire_counters);
    if (reason != WIRE_DROP_ok) {
        r->counters.frames_dropped++;
        if (reason == WIRE_DROP_unknown_sender && frame->header.from != 0) {
            replica_note_outsider(r, frame->header.from);
        }
        return false;
    }
    if (frame->header.from == 0) {
        return true; /* A client. */
    }
    uint32_t place = replica_peer_place(r, frame->header.from);
    ASSERT(place < r->context.peer_count); /* wire_decode() drops frames of other nodes. */
    bool known = nic_address_equal(r->context.peers[place].address, received->from);
    r->counters.frames_dropped += !known;
    r->counters.frames_foreign += !known;
    if (UNLIKELY(!known)) {
        r->elsewhere = (struct elsewhere){frame->header.from, received->from, r->context.now_ns};
    }
    return known;
}

/* A reply to the scrubber. */
static void receive_repair(struct replica *r, const struct wire_frame *frame)
{
    r->scrub.disk = wal_scan_log(r->wal);
    if (frame->header.kind == WIRE_REPAIR_ENTRY) {
        scrub_receive(&r->scrub, &r->context, frame);
    } else {
        scrub_refused(&r->scrub, &r->context, frame);
    }
}

/* False: the frame was dropped. */
static bool receive(struct replica *r, const struct nic_frame *received)
{
    struct wire_frame frame;
    if (replica_query_receive(r, received)) {
        return true;
    }
    if (!replica_decode(r, received, &frame)) {
        return false;
    }
    if (frame.header.from != 0) {
        note_peer(r, &frame.header);
    }
    switch ((enum wire_kind)frame.header.kind) {
    case WIRE_PRE_VOTE:
    case WIRE_PRE_VOTE_REPLY:
    case WIRE_VOTE:
    case WIRE_VOTE_REPLY:
    case WIRE_APPEND:
    case WIRE_TIMEOUT_NOW:
        step_message(r, &frame.message);
        break;
    case WIRE_ACK:
        receive_ack(r, &frame);
        break;
    case WIRE_ENTRY:
        receive_entry(r, &frame);
        break;
    case WIRE_PROBE:
        receive_probe(r, &frame);
        break;
    case WIRE_SNAPSHOT:
        receive_snapshot(r, &frame);
        break;
    case WIRE_REPAIR_REQUEST:
        repair_answer(&r->repair, &r->context, &frame);
        break;
    case WIRE_REPAIR_ENTRY:
    case WIRE_REPAIR_REPLY:
        receive_repair(r, &frame);
        break;
    case WIRE_REQUEST:
    case WIRE_OPEN:
    case WIRE_END:
        receive_request(r, &frame, received->from);
        break;
    case WIRE_READ:
        pending_reads_request(&r->pending_reads, &r->reader, &r->context, &frame, received->from);
        break;
    case WIRE_STATUS:
    case WIRE_TRANSFER:
    case WIRE_STATS:
    case WIRE_UPGRADE:
    case WIRE_TRIM:
    case WIRE_SESSIONS:
        replica_answer(r, &frame, received->from);
        break;
    case WIRE_REPLY:
    case WIRE_READ_REPLY:
    case WIRE_STATUS_REPLY:
    case WIRE_OPEN_REPLY:
    case WIRE_TRANSFER_REPLY:
    case WIRE_STATS_REPLY:
    case WIRE_UPGRADE_REPLY:
    case WIRE_TRIM_REPLY:
    case WIRE_SESSIONS_REPLY:
        r->counters.frames_dropped++; /* Unreachable: wire_decode() drops replies to clients. */
        return false;
    }
    return true;
}

static void watch_violations(struct replica *r)
{
    uint64_t count = raft_counters(r->raft)->protocol_violations + r->counters.entries_unfit;
    r->violation_ns = count != r->protocol_violations ? r->context.now_ns : r->violation_ns;
    r->protocol_violations = count;
}

uint32_t replica_receive(struct replica *r)
{
    struct nic_frame frames[RX_BURST_MAX];
    r->repair.answered = 0;
    uint32_t accepted = 0;
    uint32_t count = RX_BURST_MAX;
    /* Dropped frames cost little, so further bursts follow until about one burst was accepted. */
    for (uint32_t i = 0; i < RX_BURSTS_MAX && count == RX_BURST_MAX && accepted < RX_BURST_MAX;
         i++) {
        count = nic_rx_burst(r->nic, frames, RX_BURST_MAX);
        for (uint32_t k = 0; k < count; k++) {
            accepted += receive(r, &frames[k]);
        }
        if (count > 0) {
            nic_rx_release(r->nic, frames, count);
        }
    }
    watch_violations(r);
    /* Dropped frames are no work that keeps a loop awake, but frames that still wait are. */
    return accepted == 0 && count == RX_BURST_MAX ? 1 : accepted;
}
