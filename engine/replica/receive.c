/* receive.c: take frames from the port, decode them, and pass each to the core, a stream, the
 * batcher, the reader, or the part that answers it.
 */
#include "engine/replica/internal.h"

/* Note the store and the incarnation of the sender. Returns whether the core accepts its requests.
 */
static bool note_peer(struct replica *r, const struct wire_header *header, struct nic_address from)
{
    const struct raft_member sender = {header->from, header->from_store};
    bool is_member = raft_is_member(r->raft, sender);
    bool is_heard = raft_hears(r->raft, sender);
    raft_set bit = set_of(sender.id);
    r->other_stores = is_member ? r->other_stores & ~bit : r->other_stores | bit;
    if (UNLIKELY(!is_heard)) {
        replica_discover(r, sender.id, from);
    }
    if (UNLIKELY(!is_heard) && !replica_knows(r, sender)) {
        if (!set_has(configuration_members(raft_configuration(r->raft)), sender.id)) {
            replica_note_outsider(r, sender.id);
        }
        return false;
    }
    /* Incarnations only rise within a store. A log that was formatted anew starts again. */
    if (r->peer_stores[sender.id] != sender.store ||
        header->from_incarnation > r->peer_incarnations[sender.id]) {
        r->peer_incarnations[sender.id] = header->from_incarnation;
    }
    r->peer_stores[sender.id] = sender.store;
    replica_peer_heard(r, sender.id, from);
    return is_heard;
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
    if (place < r->context.peer_count && raft_is_leader(r->raft) &&
        !set_has(r->other_stores, from) && frame->header.term == raft_term(r->raft) &&
        frame->header.from_incarnation == replication.incarnation) {
        r->snapshot_out.due |= replication.behind ? set_of(from) : 0;
        stream_out_ack(&r->outs[place], &r->context, &frame->ack);
        replica_stage_ended(r, STAGE_FOLLOWER_DURABLE, frame->ack.durable_index);
    }
}

static void receive_entry(struct replica *r, const struct wire_frame *frame)
{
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
    if (frame->header.kind == WIRE_REQUEST && frame->request.asks) {
        (void)replica_release_requests(r);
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
            replica_discover(r, frame->header.from, received->from);
        }
        return false;
    }
    if (frame->header.from == 0) {
        return true; /* A client. */
    }
    bool known = replica_is_address_of(r, frame->header.from, received->from);
    r->counters.frames_dropped += !known;
    r->counters.frames_foreign += !known;
    if (UNLIKELY(!known)) {
        r->elsewhere = (struct elsewhere){frame->header.from, received->from, r->context.now_ns};
        replica_discover(r, frame->header.from, received->from);
    }
    return known;
}

/* A reply to the scrubber. Another log may have an entry of the same term and index. */
static void receive_repair(struct replica *r, const struct wire_frame *frame, bool is_heard)
{
    if (!is_heard) {
        r->counters.frames_dropped++;
        return;
    }
    r->scrub.disk = wal_scan_log(r->wal);
    if (frame->header.kind == WIRE_REPAIR_ENTRY) {
        scrub_receive(&r->scrub, &r->context, frame);
    } else {
        scrub_refused(&r->scrub, &r->context, frame);
    }
}

/* The streams must ignore the senders that the core ignores. */
static void receive_stream(struct replica *r, const struct wire_frame *frame, bool is_heard)
{
    if (UNLIKELY(!is_heard)) {
        r->counters.fragments_refused += frame->header.kind == WIRE_ENTRY;
    } else if (LIKELY(frame->header.kind == WIRE_ENTRY)) {
        receive_entry(r, frame);
    } else if (frame->header.kind == WIRE_PROBE) {
        stream_in_probe(&r->in, &r->context, frame);
    } else {
        replica_snapshot_receive(r, frame);
    }
}

/* Whether the frame asks this node to follow or to vote. */
static bool is_from_rival(uint8_t kind)
{
    return kind == WIRE_PRE_VOTE || kind == WIRE_VOTE || kind == WIRE_APPEND ||
           kind == WIRE_ENTRY || kind == WIRE_PROBE || kind == WIRE_SNAPSHOT;
}

static void
receive_from_node(struct replica *r, const struct wire_frame *frame, struct nic_address from)
{
    if (UNLIKELY(r->kept.is_superseded != 0)) {
        r->counters.frames_dropped++;
        return;
    }
    /* If the sender is right, this node runs on an old disk, and its entries may differ. */
    if ((is_from_rival(frame->header.kind) && replica_leads_alone(r)) ||
        replica_awaits_report(r, frame->header.from)) {
        r->counters.frames_dropped++;
        replica_discover(r, frame->header.from, from);
        return;
    }
    bool is_heard = note_peer(r, &frame->header, from);
    switch (frame->header.kind) {
    case WIRE_ACK:
        receive_ack(r, frame);
        break;
    case WIRE_ENTRY:
    case WIRE_PROBE:
    case WIRE_SNAPSHOT:
        receive_stream(r, frame, is_heard);
        break;
    case WIRE_REPAIR_REQUEST:
        repair_answer(&r->repair, &r->context, frame, from);
        break;
    case WIRE_REPAIR_ENTRY:
    case WIRE_REPAIR_REPLY:
        receive_repair(r, frame, is_heard);
        break;
    default:
        ASSERT(frame->header.kind <= WIRE_TIMEOUT_NOW);
        step_message(r, &frame->message);
    }
}

/* wire_decode() has dropped replies to clients. */
static void
receive_from_client(struct replica *r, const struct wire_frame *frame, struct nic_address from)
{
    bool is_read = frame->header.kind == WIRE_READ || frame->header.kind == WIRE_READ_RANGE;
    if (UNLIKELY(r->kept.is_superseded != 0) && is_read) {
        r->counters.frames_dropped++;
        return;
    }
    switch (frame->header.kind) {
    case WIRE_REQUEST:
    case WIRE_OPEN:
    case WIRE_END:
        receive_request(r, frame, from);
        break;
    case WIRE_READ_RANGE:
        reader_range(&r->reader, &r->context, frame, from, raft_bootstrapped(r->raft));
        break;
    case WIRE_READ:
        pending_reads_request(&r->pending_reads, &r->reader, &r->context, frame, from);
        break;
    case WIRE_LEAVE:
        sessions_leave(r->context.sessions,
                       (struct session_user){frame->end.session, frame->header.from_store});
        break;
    default:
        replica_answer(r, frame, from);
    }
}

/* False: the frame was dropped. */
static bool receive(struct replica *r, const struct nic_frame *received)
{
    struct wire_frame frame;
    if (replica_query_receive(r, received)) {
        replica_short_polls_end(r);
        return true;
    }
    if (!replica_decode(r, received, &frame)) {
        replica_short_polls_end(r); /* Its sender may have to be queried. */
        return false;
    }
    uint8_t kind = frame.header.kind;
    if (UNLIKELY(kind != WIRE_REQUEST && kind != WIRE_ENTRY && kind != WIRE_ACK)) {
        replica_short_polls_end(r);
    }
    if (frame.header.from != 0) {
        receive_from_node(r, &frame, received->from);
    } else {
        receive_from_client(r, &frame, received->from);
    }
    return true;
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
    /* Dropped frames are no work that keeps a loop awake, but frames that still wait are. */
    return accepted == 0 && count == RX_BURST_MAX ? 1 : accepted;
}
