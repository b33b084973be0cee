/* stream_out.c: the leader's half of a stream. See stream.h. */
#include "engine/replica/replication/stream_out_internal.h"

#include "engine/base/min_max.h"

void stream_out_init(struct stream_out *outs, uint32_t count, struct mem *mem)
{
    uint8_t *buffers = mem_alloc(mem, "fetch buffers", count, STREAM_FETCH_BYTES, PAGE_BYTES);
    struct stream_fragmentation *fragmentations = mem_alloc(
        mem, "fragmentations", (uint64_t)count * STREAM_ENTRIES_MAX, sizeof *fragmentations, 64);
    for (uint64_t i = 0; i < count; i++) {
        outs[i] = (struct stream_out){
            .fetch = {.buffer = buffers + i * STREAM_FETCH_BYTES},
            .fragmentations = fragmentations + i * STREAM_ENTRIES_MAX,
        };
    }
}

void stream_out_reuse(struct stream_out *out, uint8_t peer)
{
    /* A read in flight still ends in the buffer. */
    struct stream_fetch fetch = {.buffer = out->fetch.buffer};
    *out = (struct stream_out){
        .peer = peer,
        .fetch = out->fetch.state == FETCH_READING ? out->fetch : fetch,
        .fragmentations = out->fragmentations,
    };
}

uint64_t stream_out_space(const struct stream_out *out, uint64_t since_ns, uint64_t last_index)
{
    bool is_reported = out->active && out->space_position != 0 && out->heard_ns >= since_ns;
    bool in_window = out->received_index + STREAM_ENTRIES_MAX >= last_index;
    return is_reported && in_window ? out->space_position : UINT64_MAX;
}

static bool has_unacknowledged(const struct stream_out *out, uint64_t match_index)
{
    return out->active && match_index + 1 < out->next_index;
}

uint64_t stream_out_deadline_ns(const struct stream_out *out)
{
    if (!out->active || out->fetch.state == FETCH_READING) {
        return UINT64_MAX; /* The completed read wakes the loop. */
    }
    /* A read that is wanted starts in a full iteration. An overdue poll waits for it. */
    uint64_t deadline_ns = out->fetch.state == FETCH_WANTED ? 0 : out->poll_ns;
    if (UNLIKELY(out->pace.is_waiting) && out->pace.due_ns < deadline_ns) {
        deadline_ns = out->pace.due_ns;
    }
    if (UNLIKELY(out->path_test.is_running)) {
        return min_u64(out->path_test.next_ns, deadline_ns);
    }
    if (path_size_is_reduced(&out->frame_size.path) &&
        out->frame_size.path.next_probe_ns < deadline_ns) {
        deadline_ns = out->frame_size.path.next_probe_ns;
    }
    return deadline_ns;
}

bool stream_out_has_low_mtu(const struct stream_out *out)
{
    return out->active && path_size_is_reduced(&out->frame_size.path) &&
           out->frame_size.probes_failed >= STREAM_PROBES_REPORTED;
}

static void restart_poll_timer(struct stream_out *out, uint64_t now_ns)
{
    uint64_t wait_ns = probes_due_ns(&(struct probes){.left = PROBES_MAX}, &out->trip);
    bool may_be_lost = out->received_index + 1 < out->next_index;
    uint64_t most_ns = may_be_lost ? STREAM_POLL_LOST_NS : STREAM_POLL_MAX_NS;
    out->poll_interval_ns = min_u64(wait_ns, most_ns);
    out->poll_ns = now_ns + out->poll_interval_ns;
}

__attribute__((cold, noinline)) static void begin_stream(struct stream_out *out,
                                                         const struct replica_context *context)
{
    const struct raft_replication replication = raft_replication(context->raft, out->peer);
    out->active = true;
    out->stream_number = replication.stream_number;
    out->incarnation = replication.incarnation;
    out->next_index = replication.next_index;
    out->next_offset = 0;
    out->received_index = replication.next_index - 1;
    out->credit_position = 0;
    out->space_position = 0;
    out->durable_index = 0;
    out->missing_index = 0;
    out->retransmitted_index = 0;
    out->timed_index = 0;
    out->sent_commit_index = 0;
    catch_up_rest(out, context);
    frame_size_begin(out, context);
    if (out->fetch.state != FETCH_READING) {
        out->fetch.state = FETCH_NONE; /* The log may have been truncated since the read. */
    }
    restart_poll_timer(out, context->now_ns);
}

/* Follow the core's replication stream with the peer. A new stream begins with nothing in
 * flight. */
static inline struct raft_replication update_stream(struct stream_out *out,
                                                    const struct replica_context *context)
{
    struct raft_replication replication = raft_replication(context->raft, out->peer);
    if (!replication.active) {
        out->active = false;
        out->poll_ns = UINT64_MAX;
        return replication;
    }
    if (!out->active || out->stream_number != replication.stream_number ||
        out->incarnation != replication.incarnation) {
        begin_stream(out, context);
    }
    return replication;
}

static struct wire_frame entry_frame(const struct stream_out *out,
                                     const struct replica_context *context,
                                     const uint8_t *entry)
{
    struct wire_frame frame = {.header = replica_context_header(context, WIRE_ENTRY, out->peer)};
    uint64_t index = entry_header_of(entry)->index;
    frame.header.to_incarnation = out->incarnation;
    frame.entry = reassembly_describe(entry, frame_size_fragment_bytes(out, index));
    frame.entry.stream_number = out->stream_number;
    frame.entry.commit_index = raft_commit_index(context->raft);
    return frame;
}

static void send_fragments(const struct stream_out *out,
                           const struct replica_context *context,
                           const struct wire_frame *frame)
{
    outbox_put(context->outbox, out->address, frame);
    context->counters->fragments_sent += 1 + frame->successor_count;
}

/* Send the missing fragments again. Returns the number of frames; 0: the entry is not available
 * yet. */
static uint32_t retransmit(struct stream_out *out, const struct replica_context *context)
{
    const uint8_t *entry = catch_up_entry(out, context, out->missing_index);
    if (entry == NULL) {
        return 0;
    }
    frame_size_check_loss(out, context); /* May change fragment_bytes and missing_bitmap. */
    struct wire_frame frame = entry_frame(out, context, entry);
    frame.is_repeat = true;
    uint32_t fragmented_bytes = frame.entry.used_bytes - NODE_HEADER_BYTES;
    uint32_t sent = 0;
    for (uint32_t offset = 0, bit = 0; offset < fragmented_bytes; bit++) {
        ASSERT(bit < FRAGMENTS_MAX);
        if ((out->missing_bitmap >> bit & 1u) != 0) {
            offset = reassembly_fragment(&frame, entry, offset);
            send_fragments(out, context, &frame);
            context->counters->fragments_repaired++;
            sent++;
        } else {
            offset += frame.entry.fragment_bytes;
        }
    }
    out->retransmitted_index = out->missing_index;
    out->retransmitted_ns = context->now_ns;
    out->missing_index = 0;
    out->timed_index = 0;
    return sent;
}

/* Send up to `frames_max` fragments of the next entry. Returns the number of frames; 0: the entry
 * is not available yet, must wait for the pace, or ends above the credit position. */
static uint32_t
send_next(struct stream_out *out, const struct replica_context *context, uint32_t frames_max)
{
    bool is_paced = out->next_index <= raft_commit_index(context->raft) && out->next_offset == 0;
    if (UNLIKELY(is_paced) && !catch_up_allows(out, context)) {
        return 0;
    }
    const uint8_t *entry = catch_up_entry(out, context, out->next_index);
    if (entry == NULL) {
        return 0;
    }
    const struct entry_header *header = entry_header_of(entry);
    uint32_t entry_bytes = (uint32_t)header->pages * PAGE_BYTES;
    ASSERT(header->index == out->next_index);
    if (header->position + entry_bytes > out->credit_position) {
        catch_up_rest(out, context);
        return 0;
    }
    if (UNLIKELY(is_paced)) {
        catch_up_charge(out, context, entry_bytes);
    }
    if (out->next_offset == 0) {
        frame_size_begin_entry(out, out->next_index);
    }
    struct wire_frame frame = entry_frame(out, context, entry);
    uint32_t fragmented_bytes = frame.entry.used_bytes - NODE_HEADER_BYTES;
    uint32_t sent = 0;
    while (out->next_offset < fragmented_bytes && sent < frames_max) {
        uint32_t end = reassembly_fragment(&frame, entry, out->next_offset);
        uint32_t possible = successors_max(&frame);
        uint32_t allowed = frames_max - sent - 1;
        frame.successor_count = min_u32(possible, allowed);
        send_fragments(out, context, &frame);
        out->next_offset = end + frame.successor_count * frame.payload_bytes;
        sent += 1 + frame.successor_count;
    }
    if (out->next_offset >= fragmented_bytes) {
        if (out->timed_index == 0) {
            out->timed_index = out->next_index;
            out->timed_ns = context->now_ns;
        }
        out->sent_commit_index = frame.entry.commit_index;
        out->next_index++;
        out->next_offset = 0;
    }
    return sent;
}

/* The leader's writes may wait behind a read, so none is made to poll a follower that has ignored
 * the last polls. If it returns, it answers a heartbeat. */
static bool is_worth_a_read(const struct stream_out *out)
{
    return out->poll_interval_ns <= STREAM_POLL_LOST_NS ||
           out->heard_ns >= out->poll_ns - out->poll_interval_ns;
}

static void postpone_poll(struct stream_out *out, uint64_t now_ns)
{
    out->poll_interval_ns *= 2;
    if (out->poll_interval_ns > STREAM_POLL_MAX_NS) {
        out->poll_interval_ns = STREAM_POLL_MAX_NS;
    }
    out->poll_ns = now_ns + out->poll_interval_ns;
}

/* Request an ACK: the last fragments, or the ACK of them, may be lost. Returns the number of
 * frames; 0: the last entry sent, which the poll describes, is not available yet. */
static uint32_t poll_peer(struct stream_out *out, const struct replica_context *context)
{
    uint64_t index = out->next_index - 1;
    if (log_bytes(context->log, index) == NULL && !is_worth_a_read(out)) {
        postpone_poll(out, context->now_ns);
        return 0;
    }
    const uint8_t *entry = catch_up_entry(out, context, index);
    if (entry == NULL) {
        return 0;
    }
    postpone_poll(out, context->now_ns);
    struct wire_frame frame = entry_frame(out, context, entry); /* Without payload: a poll. */
    outbox_put(context->outbox, out->address, &frame);
    context->counters->polls_sent++;
    return 1;
}

uint32_t stream_out_send(struct stream_out *out, const struct replica_context *context)
{
    struct raft_replication replication = update_stream(out, context);
    if (!replication.active) {
        return 0;
    }
    uint32_t sent = UNLIKELY(out->path_test.is_running) ? path_test_send(out, context)
                                                        : frame_size_probe(out, context);
    bool was_idle = !has_unacknowledged(out, replication.match_index);
    uint64_t first_index = context->log->start.last.index + 1;
    /* A retransmission, a poll and new entries may each need an entry from disk, but there is one
     * fetch buffer. While one of them waits for it, those after it must not request another entry.
     */
    bool awaits_disk = false;
    if (out->missing_index >= first_index) {
        sent += retransmit(out, context);
        awaits_disk = out->missing_index != 0;
    }
    if (!was_idle && !awaits_disk && context->now_ns >= out->poll_ns &&
        out->next_index > first_index) {
        uint32_t polls = poll_peer(out, context);
        sent += polls;
        awaits_disk = polls == 0;
    }
    out->pace.is_waiting = false;
    while (!awaits_disk && sent < STREAM_FRAGMENTS_PER_DRAIN) {
        if (out->next_index > context->log->last.index ||
            out->next_index - out->received_index > STREAM_ENTRIES_MAX) {
            catch_up_rest(out, context);
            break;
        }
        uint32_t more = send_next(out, context, STREAM_FRAGMENTS_PER_DRAIN - sent);
        if (more == 0) {
            break;
        }
        sent += more;
    }
    if (!has_unacknowledged(out, replication.match_index)) {
        out->poll_ns = UINT64_MAX;
    } else if (was_idle || out->poll_ns == UINT64_MAX) {
        restart_poll_timer(out, context->now_ns);
    }
    return sent;
}

/* Whether a report of this gap may have left the follower before the retransmission arrived. */
static bool
is_under_way(const struct stream_out *out, const struct replica_context *context, uint64_t index)
{
    uint64_t trip_ns = out->trip.smoothed_ns != 0 ? out->trip.smoothed_ns : STREAM_POLL_LOST_NS;
    return index == out->retransmitted_index && context->now_ns - out->retransmitted_ns < trip_ns;
}

void stream_out_ack(struct stream_out *out,
                    const struct replica_context *context,
                    const struct wire_ack *ack)
{
    struct raft_replication replication = update_stream(out, context);
    if (!replication.active || ack->stream_number != out->stream_number) {
        return;
    }
    frame_size_ack(out, context, ack);
    if (UNLIKELY(out->path_test.is_running)) {
        path_test_ack(out, ack);
    }
    uint64_t received = ack->received_index;
    if (received >= out->next_index) {
        /* The follower had these entries already: continue after them. */
        received = min_u64(received, context->log->last.index);
        out->next_index = received + 1;
        out->next_offset = 0;
    }
    if (out->timed_index != 0 && replication.match_index >= out->timed_index) {
        round_trip_add(&out->trip, context->now_ns - out->timed_ns);
        out->timed_index = 0;
    }
    if (received > out->received_index) {
        out->received_index = received;
        restart_poll_timer(out, context->now_ns);
    }
    if (out->missing_index <= replication.match_index || out->missing_index <= received) {
        out->missing_index = 0; /* The fragments have arrived meanwhile. */
    }
    if (ack->credit_position > out->credit_position) {
        out->credit_position = ack->credit_position;
    }
    if (ack->space_position > out->space_position || replication.match_index > out->durable_index) {
        out->progress_ns = context->now_ns;
    }
    out->durable_index = replication.match_index;
    out->space_position = ack->space_position;
    out->wants_commits = ack->wants_commits;
    out->heard_ns = context->now_ns;
    /* The gap may lie at or below out->received_index, which never falls within a stream: when the
     * follower truncates its log, it also discards complete entries above the end of the log. */
    bool is_lost = ack->has_missing && ack->missing_index > replication.match_index &&
                   ack->missing_index < out->next_index + (out->next_offset > 0 ? 1 : 0);
    if (UNLIKELY(is_lost) && !is_under_way(out, context, ack->missing_index)) {
        out->missing_index = ack->missing_index;
        out->missing_bitmap = ack->missing_bitmap;
    }
}
