/* pending_reads.c: see pending_reads.h. */
#include "engine/replica/requests/pending_reads.h"

static bool is_same_client(const struct read_client *one, const struct read_client *other)
{
    return one->token == other->token && one->incarnation == other->incarnation &&
           nic_address_equal(one->address, other->address);
}

static bool is_pending(const struct pending_reads *pending_reads,
                       const struct read_request *request)
{
    for (uint32_t i = 0; i < pending_reads->count; i++) {
        if (is_same_client(&pending_reads->reads[i].request.client, &request->client)) {
            return true;
        }
    }
    return false;
}

static void add_pending(struct pending_reads *pending_reads, const struct pending_read *read)
{
    ASSERT(pending_reads->count < PENDING_READS_MAX);
    pending_reads->reads[pending_reads->count++] = *read;
}

/* Request the core's confirmation that this node still leads. Returns false if it refuses. */
static bool take_ticket(const struct replica_context *context, struct pending_read *read)
{
    struct raft_event event = {.kind = RAFT_EVENT_READ, .now_ns = context->now_ns};
    read->index = max_u64(raft_commit_index(context->raft), context->early_answered_index);
    if (context->stopping || raft_step(context->raft, &event) != RAFT_ACCEPTED) {
        return false;
    }
    read->ticket = raft_read_ticket(context->raft);
    return true;
}

static void request_confirmation(struct pending_reads *pending_reads,
                                 const struct replica_context *context,
                                 struct pending_read *read)
{
    if (pending_reads->count == PENDING_READS_MAX || !take_ticket(context, read)) {
        bool is_leader = raft_is_leader(context->raft);
        context->counters->reads_refused++;
        reader_refuse(context, &read->request, is_leader ? WIRE_BUSY : WIRE_NOT_LEADER);
        return;
    }
    read->received_ns = context->now_ns;
    add_pending(pending_reads, read);
}

void pending_reads_request(struct pending_reads *pending_reads,
                           struct reader *reader,
                           const struct replica_context *context,
                           const struct wire_frame *frame,
                           struct nic_address from)
{
    struct pending_read read = {.request = {frame->read, read_client_of(frame, from)}};
    if (is_pending(pending_reads, &read.request)) {
        return;
    }
    if (frame->read.linearizable) {
        request_confirmation(pending_reads, context, &read);
    } else if (UNLIKELY(!raft_bootstrapped(context->raft))) {
        /* The log has not begun, and may never begin: the client must not see it as an empty
         * log. */
        reader_refuse(context, &read.request, WIRE_BUSY);
    } else {
        reader_request(reader, context, &read.request);
    }
}

/* Returns true if the read was answered. */
static bool serve_linearizable(struct reader *reader,
                               const struct replica_context *context,
                               struct pending_read *read)
{
    struct replica_counters *counters = context->counters;
    switch (raft_read_state(context->raft, read->ticket)) {
    case RAFT_READ_PENDING:
        return false;
    case RAFT_READ_CONFIRMED:
        if (context->applied_index < read->index) {
            return false;
        }
        counters->reads_confirmed++;
        reader_request(reader, context, &read->request);
        return true;
    case RAFT_READ_LOST:
        break;
    }
    /* After a pause, a node receives the waiting reads before it notices the lost time. */
    if (read->received_ns == context->now_ns && take_ticket(context, read)) {
        return false;
    }
    counters->reads_lost++;
    reader_refuse(context, &read->request,
                  raft_is_leader(context->raft) ? WIRE_BUSY : WIRE_NOT_LEADER);
    return true;
}

uint32_t pending_reads_serve(struct pending_reads *pending_reads,
                             struct reader *reader,
                             const struct replica_context *context)
{
    uint32_t before = pending_reads->count;
    for (uint32_t i = 0; i < pending_reads->count;) {
        if (serve_linearizable(reader, context, &pending_reads->reads[i])) {
            pending_reads->reads[i] = pending_reads->reads[--pending_reads->count];
        } else {
            i++;
        }
    }
    return before - pending_reads->count;
}
