/* batcher_decide.c: decides which records of a request are appended, repeated or refused. */
#include "engine/replica/requests/batcher_internal.h"

#include "engine/base/min_max.h"

#include <string.h>

/* The records of a complete, checked request for which there is no reply yet. */
struct request {
    struct batcher_run run; /* What every reply to the request has in common. */
    uint64_t session;
    uint64_t owner; /* The client that sent the request. */
    uint64_t sequence;
    uint64_t expected_offset;
    uint64_t admission;
    uint32_t epoch;
    uint32_t count;
    bool conditional;
    bool wants_next;
    bool early;
    bool large;
    const uint8_t *records; /* nullptr: none of them is new. */
    uint32_t bytes;
};

static uint64_t tail_offset(const struct batcher *batcher, const struct replica_context *context)
{
    return context->log->next_offset + batcher->record_count;
}

/* Queue one reply for the next `count` records, and remove them from the request. */
static void answer_records(struct batcher *batcher,
                           const struct replica_context *context,
                           struct request *request,
                           uint32_t count,
                           struct wire_reply reply)
{
    ASSERT(count > 0);
    ASSERT(count <= request->count);
    reply.session = request->session;
    reply.first_sequence = request->sequence;
    reply.record_count = count;
    struct batcher_run run = request->run;
    run.reply = reply;
    batcher_answer_when_committed(batcher, context, &run);
    if (count == request->count) {
        request->count = 0;
        return; /* The usual case: the request is finished. */
    }
    for (uint32_t i = 0; request->records != nullptr && i < count; i++) {
        struct record_header record;
        memcpy(&record, request->records, sizeof record);
        request->records += record_body_bytes(record.bytes);
        request->bytes -= record_body_bytes(record.bytes);
    }
    request->sequence += count;
    request->expected_offset += count; /* The condition applies to the first remaining record. */
    request->count -= count;
    request->early = false; /* An early reply is for a whole request. */
}

/* Answer the remaining records at once. */
static void refuse_rest(const struct replica_context *context,
                        struct request *request,
                        enum wire_status status,
                        uint64_t detail)
{
    request->run.reply = (struct wire_reply){.session = request->session,
                                             .first_sequence = request->sequence,
                                             .record_count = request->count,
                                             .detail = detail};
    batcher_refuse(context, request->run, status);
    request->count = 0;
}

/* Record in the table of sessions that the remaining records were appended or refused. */
static void note_session(const struct replica_context *context,
                         const struct request *request,
                         uint64_t offset,
                         enum session_note_kind kind)
{
    struct session_note note = {
        .index = raft_last(context->raft).index + 1,
        .session = request->session,
        .sequence = request->sequence,
        .offset = offset,
        .count = request->count,
        .kind = kind,
    };
    sessions_accept(context->sessions, &note);
}

static void put_records(struct batcher *batcher, const struct request *request)
{
    if (request->records == batcher->slot) { /* The request was placed in this entry. */
        ASSERT(batcher->body_bytes == 0);
    } else {
        entry_body_write(batcher->slot, batcher->body_bytes, request->records, request->bytes);
    }
    batcher->body_bytes += request->bytes;
    batcher->session_record_count += request->session != 0 ? request->count : 0;
}

/* Append the remaining records to the open entry, or the next portion of them. */
static void append_records(struct batcher *batcher,
                           const struct replica_context *context,
                           struct request *request)
{
    if (LIKELY(!request->large)) {
        put_records(batcher, request);
    } else if (!batcher_put_portion(batcher)) {
        request->count = 0;
        return;
    }
    uint64_t offset = tail_offset(batcher, context);
    batcher->record_count += request->count;
    gate_note_records(&batcher->gate, request->count, context->now_ns);
    context->counters->request_records += request->count;
    if (UNLIKELY(request->early) && !request->conditional && !request->large) {
        request->run.is_early = true;
        batcher->has_early = true;
        context->counters->early_requests++;
    }
    if (request->session != 0) {
        note_session(context, request, offset, NOTE_APPENDED);
    }
    answer_records(batcher, context, request, request->count,
                   (struct wire_reply){.status = WIRE_OK, .first_offset = offset});
}

/* The condition is not met: append a refusal instead of the records. With a session, the refusal
 * uses up their sequence numbers. Without a session, the refusal only has to commit before the
 * reply, which proves that this node still leads: a deposed leader may have another end of
 * the log. */
static void refuse_condition(struct batcher *batcher,
                             const struct replica_context *context,
                             struct request *request)
{
    uint64_t tail = tail_offset(batcher, context);
    struct session_refused body = {.tail_offset = tail, .count = request->count};
    struct record_header header = {
        .bytes = sizeof body,
        .kind = RECORD_REFUSED,
        .session = request->session,
        .sequence = request->sequence,
    };
    batcher_put_record(batcher, &header, &body);
    if (request->session != 0) {
        note_session(context, request, tail, NOTE_REFUSED);
    }
    context->counters->conditions_failed++;
    answer_records(batcher, context, request, request->count,
                   (struct wire_reply){.status = WIRE_CONDITION, .detail = tail});
}

/* Whether the new records of a request may be appended. WIRE_FULL promises that no copy of the
 * request with an admission number up to batcher->admission ever commits. Copies that earlier
 * leaders have accepted are ruled out only once an entry of this term is committed. */
static enum wire_status
admit(struct batcher *batcher, const struct replica_context *context, const struct request *request)
{
    uint64_t term = raft_term(context->raft);
    uint64_t first = wire_first_admission(term);
    if (UNLIKELY(batcher->admission >> 32 != first >> 32)) {
        batcher->admission = first;
        batcher->admission_is_spent = false;
    }
    bool is_full = UNLIKELY(request->large)
                       ? !batcher_fits_batch(batcher, context)
                       : batcher->slot == nullptr && batcher_is_full(batcher, context);
    if (UNLIKELY(is_full)) {
        if (raft_entry_term(context->raft, raft_commit_index(context->raft)) != term) {
            return WIRE_BUSY;
        }
        batcher->admission_is_spent = true;
        return WIRE_FULL;
    }
    if (UNLIKELY(batcher->admission_is_spent)) {
        batcher->admission++;
        batcher->admission_is_spent = false;
    }
    return request->admission == batcher->admission ? WIRE_OK : WIRE_BUSY;
}

/* Append the remaining records, which are new, unless their condition is not met or there is no
 * room. */
static void append_or_refuse(struct batcher *batcher,
                             const struct replica_context *context,
                             struct request *request)
{
    ASSERT(request->records != nullptr);
    if (request->admission != 0) {
        enum wire_status status = admit(batcher, context, request);
        if (UNLIKELY(status != WIRE_OK)) {
            refuse_rest(context, request, status, batcher->admission);
            return;
        }
    }
    bool is_met =
        !request->conditional || request->expected_offset == tail_offset(batcher, context);
    if (batcher->slot == nullptr) {
        enum wire_status status = batcher_open_entry(batcher, context);
        if (status != WIRE_OK) {
            refuse_rest(context, request, status, 0);
            return;
        }
    } else if (UNLIKELY(batcher->limits.renewal_bytes != 0) &&
               !batcher_has_space(batcher, context)) {
        refuse_rest(context, request, WIRE_BUSY, 0); /* A renewal has opened this entry. */
        return;
    }
    if (is_met) {
        append_records(batcher, context, request);
    } else {
        refuse_condition(batcher, context, request);
    }
}

/* Decide about the next records of a request with a session. */
static void process_session_records(struct batcher *batcher,
                                    const struct replica_context *context,
                                    struct request *request)
{
    struct session_range range = {
        .session = request->session,
        .sequence = request->sequence,
        .epoch = request->epoch,
        .count = request->count,
    };
    struct session_decision decision = sessions_decide(context->sessions, &range);
    uint64_t log_end = context->log->end_position + batcher->body_bytes;
    if (decision.verdict == SESSION_UNKNOWN && request->session >= log_end) {
        /* This log may lack the entry that registers the session. */
        decision.verdict = SESSION_AHEAD;
    }
    if (UNLIKELY(!sessions_owned(context->sessions, &range, request->owner))) {
        decision = (struct session_decision){.verdict = SESSION_UNKNOWN, .count = request->count};
    }
    struct wire_reply reply = {.status = WIRE_OK};
    switch (decision.verdict) {
    case SESSION_NEW:
        append_or_refuse(batcher, context, request);
        return;
    case SESSION_GAP: /* The reply is only a hint, so it need not wait for a commit. */
        refuse_rest(context, request, WIRE_GAP, decision.next_sequence);
        context->counters->gaps++;
        return;
    case SESSION_OLD:
        reply.first_offset = decision.offset;
        reply.detail = request->wants_next ? decision.next_sequence : 0;
        context->counters->repeated_records += decision.count;
        break;
    case SESSION_REFUSED:
        reply.status = WIRE_CONDITION;
        reply.detail = decision.offset;
        context->counters->repeated_records += decision.count;
        break;
    case SESSION_FORGOTTEN:
        reply.status = WIRE_FORGOTTEN;
        context->counters->repeated_records += decision.count;
        break;
    case SESSION_FENCED:
        reply.status = WIRE_FENCED;
        reply.detail = decision.next_sequence;
        context->counters->fenced++;
        break;
    case SESSION_AHEAD: /* This node may have lost leadership without knowing it. */
        refuse_rest(context, request, WIRE_BUSY, 0);
        return;
    case SESSION_UNKNOWN:
        reply.status = WIRE_NO_SESSION;
        context->counters->sessions_unknown++;
        break;
    }
    answer_records(batcher, context, request, decision.count, reply);
}

struct batcher_need batcher_request_need(const struct wire_request *request)
{
    if (UNLIKELY(request->large)) {
        return (struct batcher_need){.bytes = REQUEST_BYTES_MAX};
    }
    struct batcher_need need = {.bytes = request->request_bytes,
                                .session_records =
                                    request->session != 0 ? request->record_count : 0};
    uint32_t refusal_bytes = record_body_bytes(sizeof(struct session_refused));
    if (request->conditional) {
        need.bytes = max_u32(need.bytes, refusal_bytes);
        need.session_records = need.session_records == 0 ? 1 : need.session_records;
    }
    return need;
}

static struct request request_of(const struct client_request *received, const uint8_t *records)
{
    const struct wire_request *head = &received->head;
    return (struct request){
        .run = {.client_incarnation = received->client_incarnation,
                .token = received->token,
                .address = received->address},
        .session = head->session,
        .owner = received->client,
        .sequence = head->first_sequence,
        .expected_offset = head->expected_offset,
        .admission = received->admission,
        .epoch = head->epoch,
        .count = head->record_count,
        .conditional = head->conditional,
        .wants_next = head->wants_next,
        .early = head->early,
        .large = head->large,
        .records = records,
        .bytes = head->request_bytes,
    };
}

void batcher_refuse_request(const struct replica_context *context,
                            const struct client_request *request,
                            enum wire_status status)
{
    struct request rest = request_of(request, nullptr);
    refuse_rest(context, &rest, status, 0);
}

void batcher_decide(struct batcher *batcher,
                    const struct replica_context *context,
                    const struct client_request *request,
                    const uint8_t *records)
{
    struct request rest = request_of(request, records);
    struct batcher_need need = records == nullptr || rest.large
                                   ? (struct batcher_need){0}
                                   : batcher_request_need(&request->head);
    enum wire_status status = batcher_may_accept(batcher, context, need);
    if (status != WIRE_OK) {
        refuse_rest(context, &rest, status, 0);
    } else if (rest.session == 0) {
        append_or_refuse(batcher, context, &rest);
    }
    while (rest.count > 0) {
        process_session_records(batcher, context, &rest);
    }
    if (UNLIKELY(batcher->staging.count > 0) && records != nullptr) {
        staging_resume(&batcher->staging, request, context->now_ns);
    }
}
