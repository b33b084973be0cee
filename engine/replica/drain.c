/* drain.c: execute the effects of the core: send messages, write the log and the hard state, apply
 * committed entries. Then the streams send, and the disk gets everything as one batch.
 */
#include "engine/replica/internal.h"

/* The receiver need not be a peer: a leader may be outside of this node's configuration. Its host
 * may be unresolved still. */
static void send_frame(struct replica *r, const struct wire_frame *frame)
{
    struct nic_address address = r->addresses[frame->header.to].current;
    if (LIKELY(address.port != 0)) {
        outbox_put(&r->outbox, address, frame);
    }
}

static void send_ack(struct replica *r, const struct raft_message *message)
{
    struct wire_frame frame = {.header = r->context.header};
    frame.header.kind = WIRE_ACK;
    frame.header.to = message->to;
    frame.header.to_incarnation = r->peer_incarnations[message->to];
    frame.header.term = message->term;
    frame.header.token = message->token;
    frame.ack = (struct wire_ack){
        .session = message->append_reply.session,
        .matched = message->append_reply.matched,
        .bootstrapped = message->append_reply.bootstrapped,
        .threshold = message->append_reply.threshold,
        .hint = message->append_reply.hint,
        .verified_index = message->append_reply.verified_index,
        .durable_index = message->append_reply.durable_index,
    };
    /* A deposed leader learns the term from this ACK. The stream's part is for the leader alone. */
    if (message->to == raft_leader(r->raft)) {
        stream_in_fill_ack(&r->in, &r->context, &frame.ack);
    }
    send_frame(r, &frame);
    r->counters.acks_sent++;
}

static void send_message(struct replica *r, const struct raft_message *message)
{
    if (message->kind == RAFT_APPEND_REPLY) {
        send_ack(r, message);
        return;
    }
    if (replica_awaits_report(r, message->to)) {
        replica_discover(r, message->to, r->addresses[message->to].current);
        return;
    }
    static const uint8_t kinds[] = {
        [RAFT_PRE_VOTE] = WIRE_PRE_VOTE, [RAFT_PRE_VOTE_REPLY] = WIRE_PRE_VOTE_REPLY,
        [RAFT_VOTE] = WIRE_VOTE,         [RAFT_VOTE_REPLY] = WIRE_VOTE_REPLY,
        [RAFT_APPEND] = WIRE_APPEND,     [RAFT_TIMEOUT_NOW] = WIRE_TIMEOUT_NOW,
    };
    struct wire_frame frame = {.header = r->context.header};
    frame.header.kind = kinds[message->kind];
    frame.header.to = message->to;
    frame.message = *message;
    bool reply = message->kind == RAFT_PRE_VOTE_REPLY || message->kind == RAFT_VOTE_REPLY;
    frame.header.to_incarnation = reply ? r->peer_incarnations[message->to] : 0;
    send_frame(r, &frame);
}

/* Truncate the log in memory now. The wal truncates the disk when no write is in flight. */
static void truncate_log(struct replica *r, const struct raft_effect *effect)
{
    struct log_end end;
    bool known = log_end_at(&r->log, effect->truncate_log.keep.index, &end);
    ASSERT(known); /* The memory knows far more entries than can be truncated. */
    ASSERT(end.last.term == effect->truncate_log.keep.term);
    log_truncate(&r->log, &end);
    replicated_truncate(&r->replicated, end.last.index, end.position);
    replica_peers_update(r);
    r->write_last = r->write_last > end.last.index ? end.last.index : r->write_last;
    r->write_first = r->write_first > end.last.index + 1 ? end.last.index + 1 : r->write_first;
    ASSERT(r->write_first == r->write_last + 1);
    wal_truncate(r->wal, end.last, end.position);
    r->truncate_requested = true;
    r->truncate_epoch = effect->truncate_log.epoch;
    ASSERT(r->truncate_epoch == wal_epoch(r->wal) + 1);
    r->counters.cuts++;
}

void replica_apply(struct replica *r, uint64_t index)
{
    if (index <= r->replicated.applied_index) {
        return; /* The commit index of a later entry applied it. */
    }
    /* The oldest recovered entries are not in memory. They were applied before the restart. */
    uint64_t from = r->replicated.applied_index + 1;
    from = from < r->log.known_index ? r->log.known_index : from;
    for (uint64_t i = from; i <= index; i++) {
        const struct log_entry *entry = log_entry(&r->log, i);
        ASSERT(entry != NULL);
        r->counters.entries_applied++;
        r->counters.records_applied += entry->record_count;
        r->context.committed_offset = entry->first_offset + entry->record_count;
        r->context.commit_position = entry->position + log_entry_bytes(entry);
        const uint8_t *bytes = r->apply_hook == NULL ? NULL : log_bytes(&r->log, i);
        if (bytes != NULL) {
            r->apply_hook(r->apply_context, r->config.self, bytes);
        }
    }
    /* A start that moves is work: follow_trim() sets it when it is durable here. */
    r->working = replicated_apply(&r->replicated, index) || r->working;
    r->context.applied_index = r->replicated.applied_index;
}

static void commit(struct replica *r, uint64_t index)
{
    replica_apply(r, index);
    if (raft_is_leader(r->raft)) {
        replica_stage_ended(r, STAGE_QUORUM, index);
        (void)batcher_commit(&r->batcher, &r->context, index);
    }
}

/* Snapshots of segment boundaries, from which the log can start later. */
static void write_snapshot(struct replica *r)
{
    const struct replicated_snapshot *due = replicated_snapshot_due(&r->replicated);
    if (due != NULL && wal_put_snapshot(r->wal, &due->boundary, due->state, due->bytes)) {
        replicated_snapshot_written(&r->replicated);
        r->counters.states_written++;
    }
}

/* Queue entries until the wal accepts no more. Those that are adjacent in memory are one write. */
static uint32_t write_log(struct replica *r)
{
    uint32_t writes = 0;
    while (r->write_first <= r->write_last) {
        const struct log_entry *first = log_entry(&r->log, r->write_first);
        ASSERT(first != NULL);
        uint8_t *slot = log_slot(&r->log, first->position);
        uint32_t bytes = log_entry_bytes(first);
        uint64_t last = r->write_first;
        const struct log_entry *at = first;
        while (last < r->write_last) {
            const struct log_entry *next = log_entry(&r->log, last + 1);
            bool follows = log_slot(&r->log, next->position) == slot + bytes;
            if (!follows || bytes + log_entry_bytes(next) > WRITE_BYTES_MAX) {
                break;
            }
            bytes += log_entry_bytes(next);
            at = next;
            last++;
        }
        struct wal_write write = {
            .bytes = slot,
            .position = first->position,
            .byte_count = bytes,
            .first = {.term = first->term, .index = r->write_first},
            .last = {.term = at->term, .index = last},
        };
        if (!wal_write(r->wal, &write)) {
            break;
        }
        r->write_first = last + 1;
        r->profile.writes++;
        r->profile.pages += bytes / PAGE_BYTES;
        r->profile.in_flight_sum += wal_writes_in_flight(r->wal);
        writes++;
    }
    return writes;
}

static void execute(struct replica *r, const struct raft_effect *effect)
{
    switch (effect->kind) {
    case RAFT_EFFECT_SEND:
        send_message(r, &effect->send);
        break;
    case RAFT_EFFECT_WRITE_STATE:
        wal_set_hard_state(r->wal, &effect->write_state);
        break;
    case RAFT_EFFECT_WRITE_LOG:
        ASSERT(effect->write_log.first_index == r->write_last + 1);
        ASSERT(effect->write_log.epoch == wal_epoch(r->wal));
        r->write_last = effect->write_log.last_index;
        break;
    case RAFT_EFFECT_TRUNCATE_LOG:
        truncate_log(r, effect);
        break;
    case RAFT_EFFECT_COMMIT:
        commit(r, effect->commit.index);
        break;
    case RAFT_EFFECT_CREATE_ENTRY:
        replica_create_entry(r, effect);
        break;
    }
}

static uint32_t send_streams(struct replica *r)
{
    uint32_t sent = 0;
    if (raft_is_leader(r->raft)) {
        for (uint32_t i = 0; i < r->context.peer_count; i++) {
            sent += stream_out_send(&r->outs[i], &r->context);
        }
        return sent + replica_snapshot_send(r);
    }
    struct raft_message reply;
    (void)stream_in_deliver(&r->in, &r->context);
    if (stream_in_ack_due(&r->in, &r->context)) {
        if (raft_ack(r->raft, &reply)) {
            send_ack(r, &reply);
            sent++;
        } else {
            r->in.ack_requested = false;
            r->in.gap_since_ns = 0;
        }
    }
    return sent;
}

uint32_t replica_drain(struct replica *r)
{
    struct raft_effect effects[EFFECTS_BATCH_MAX];
    uint32_t work = 0;
    while (raft_needs_drain(r->raft)) {
        uint32_t count = raft_drain(r->raft, effects, EFFECTS_BATCH_MAX);
        for (uint32_t i = 0; i < count; i++) {
            execute(r, &effects[i]);
        }
        work += count;
    }
    work += pending_reads_serve(&r->pending_reads, &r->reader, &r->context);
    work += send_streams(r);
    write_snapshot(r);
    /* The network comes first, because a submit to the disk is a system call. */
    (void)outbox_flush(&r->outbox);
    work += write_log(r);
    return work + replica_submit(r);
}
