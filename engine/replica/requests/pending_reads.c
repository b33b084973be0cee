/* pending_reads.c: see pending_reads.h. */
#include "engine/replica/requests/pending_reads.h"

static bool is_same_client(const struct read_client *one, const struct read_client *other)
{
    return one->token == other->token && one->incarnation == other->incarnation &&
           nic_address_equal(one->address, other->address);
}

static struct pending_read *read_of(struct pending_reads *pending_reads, uint64_t number)
{
    return &pending_reads->reads[number % PENDING_READS_MAX];
}

static uint64_t *newest_of(struct pending_reads *pending_reads,
                           const struct reader *reader,
                           const struct read_client *client)
{
    return &pending_reads->newest[reader_hash(reader, client) % PENDING_READS_MAX];
}

static bool is_pending(struct pending_reads *pending_reads,
                       const struct reader *reader,
                       const struct read_client *client)
{
    uint64_t number = *newest_of(pending_reads, reader, client);
    while (number > pending_reads->ended_count &&
           !is_same_client(&read_of(pending_reads, number)->request.client, client)) {
        number = read_of(pending_reads, number)->previous;
    }
    return number > pending_reads->ended_count;
}

static void add_pending(struct pending_reads *pending_reads,
                        const struct reader *reader,
                        struct pending_read read)
{
    ASSERT(pending_reads->count < PENDING_READS_MAX);
    uint64_t *newest = newest_of(pending_reads, reader, &read.request.client);
    read.previous = *newest;
    *newest = pending_reads->ended_count + ++pending_reads->count;
    *read_of(pending_reads, *newest) = read;
}

/* Request the core's confirmation that this node still leads. Returns false if it refuses. */
static bool take_ticket(const struct replica_context *context, struct pending_read *read)
{
    struct raft_event event = {.kind = RAFT_EVENT_READ, .now_ns = context->now_ns};
    event.read.only_leadership = replica_context_reads_without_commit(context);
    read->index = max_u64(raft_commit_index(context->raft), context->early_answered_index);
    if (context->stopping || raft_step(context->raft, &event) != RAFT_ACCEPTED) {
        return false;
    }
    read->ticket = raft_read_ticket(context->raft);
    return true;
}

static void request_confirmation(struct pending_reads *pending_reads,
                                 const struct reader *reader,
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
    add_pending(pending_reads, reader, *read);
}

void pending_reads_request(struct pending_reads *pending_reads,
                           struct reader *reader,
                           const struct replica_context *context,
                           const struct wire_frame *frame,
                           struct nic_address from)
{
    struct pending_read read = {.request = {frame->read, read_client_of(frame, from)}};
    if (frame->read.linearizable) {
        if (!is_pending(pending_reads, reader, &read.request.client)) {
            request_confirmation(pending_reads, reader, context, &read);
        }
    } else if (UNLIKELY(!raft_bootstrapped(context->raft))) {
        /* The log has not begun, and may never begin: the client must not see it as an empty
         * log. */
        reader_refuse(context, &read.request, WIRE_BUSY);
    } else {
        reader_request(reader, context, &read.request);
    }
}

/* The read has left the table, and its ticket is lost. */
static void renew_or_refuse(struct pending_reads *pending_reads,
                            const struct reader *reader,
                            const struct replica_context *context,
                            struct pending_read *read)
{
    /* After a pause, a node receives the waiting reads before it notices the lost time. */
    if (read->received_ns == context->now_ns && take_ticket(context, read)) {
        add_pending(pending_reads, reader, *read);
        return;
    }
    context->counters->reads_lost++;
    reader_refuse(context, &read->request,
                  raft_is_leader(context->raft) ? WIRE_BUSY : WIRE_NOT_LEADER);
}

uint32_t pending_reads_serve(struct pending_reads *pending_reads,
                             struct reader *reader,
                             const struct replica_context *context)
{
    uint32_t work = 0;
    for (; pending_reads->count > 0 && work < READ_FRAMES_PER_POLL; work++) {
        struct pending_read read = *read_of(pending_reads, pending_reads->ended_count + 1);
        const enum raft_read_state state = raft_read_state(context->raft, read.ticket);
        if (state == RAFT_READ_PENDING ||
            (state == RAFT_READ_CONFIRMED && context->applied_index < read.index)) {
            break;
        }
        pending_reads->ended_count++;
        pending_reads->count--;
        if (state == RAFT_READ_CONFIRMED) {
            context->counters->reads_confirmed++;
            reader_request(reader, context, &read.request);
        } else {
            renew_or_refuse(pending_reads, reader, context, &read);
        }
    }
    return work;
}
