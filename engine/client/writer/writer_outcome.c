/* writer_outcome.c: stops a writer, and reports the outcomes of its records in order.
 *
 * Invariant: the requests contain the records [head, sent) of the queue, in order and without gaps.
 * Records leave the queue only with their whole request, because it may have to be sent again.
 */
#include "engine/client/writer/writer_internal.h"

/* ---- Stopping. ---- */

bool writer_is_stopped(const struct writer *writer)
{
    return writer->state > WRITER_OPEN;
}

bool writer_accepts_records(const struct writer *writer)
{
    return !writer_is_stopped(writer) && writer->stop_state == WRITER_IDLE;
}

/* Set the result of a span that is not settled when the writer stops. */
static void settle_unanswered(struct writer_span *span, enum wire_status status, uint64_t detail)
{
    switch (span->state) {
    case SPAN_SETTLED:
        return;
    case SPAN_WAITING:
        span->result = WRITER_UNSENT;
        span->status = (uint8_t)status;
        break;
    case SPAN_FULL:
        span->result = WRITER_REJECTED;
        span->status = WIRE_FULL;
        break;
    case SPAN_SENT: {
        /* WIRE_FENCED names the next number that the session expected. Records from it on are not
         * in the log. */
        bool certain = status == WIRE_FENCED && detail != 0 && span->sequence >= detail;
        span->result = certain ? WRITER_REJECTED : WRITER_UNKNOWN;
        span->status = (uint8_t)status;
        break;
    }
    }
    span->value = status == WIRE_FENCED ? 0 : detail;
    span->state = SPAN_SETTLED;
}

/* No repeated record counts as committed before the caller has passed its whole batch. */
static void
settle_held(struct writer *writer, bool differs, enum wire_status status, uint64_t detail)
{
    struct writer_queue *queue = &writer->queue;
    if (!differs && (status == WIRE_OK || status == WIRE_FENCED || status == WIRE_NO_SESSION)) {
        detail = WRITER_UNCOMPARED; /* The other statuses have a detail of their own. */
    }
    for (uint64_t number = queue->head; number < queue->sent;) {
        writer_queue_split(queue, number, writer->held.batch);
        struct writer_span *span = writer_span_at(writer, number);
        const bool is_undecided = span->state == SPAN_SENT ||
                                  (span->state == SPAN_SETTLED && span->result != WRITER_REJECTED);
        if (number >= writer->held.batch && is_undecided) {
            span->state = SPAN_SETTLED;
            span->result = differs ? WRITER_REJECTED : WRITER_UNKNOWN;
            span->status = (uint8_t)status;
            span->offset_known = false;
            span->value = detail;
        }
        number += span->count;
    }
    writer->held.number = UINT64_MAX;
}

static uint32_t oldest_large_bytes(struct writer *writer)
{
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        const struct writer_request *request = writer_request_at(writer, at);
        if (request->pending > 0 || request->full > 0) {
            return request->is_large ? request->bytes : 0;
        }
    }
    return 0;
}

uint32_t writer_stopped_large_bytes(const struct writer *writer)
{
    return writer->uploads.stopped_bytes;
}

void writer_fail_early(struct writer *writer, const struct writer_request *request, uint64_t number)
{
    if (number < writer->failed_number) {
        writer->failed_number = number;
        writer->early.failed_sequence = request->first_sequence + (number - request->first_number);
        writer->early.failed_offset = request->early_offset + (number - request->first_number);
    }
}

/* Returns whether a record with an early outcome is not known to be committed. */
static bool give_up_uncommitted(struct writer *writer)
{
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        const struct writer_request *request = writer_request_at(writer, at);
        const uint64_t end = min_u64(request->first_number + request->count, writer->early_end);
        for (uint64_t number = request->first_number; number < end;) {
            const struct writer_span *span = writer_span_at(writer, number);
            if (span->result != WRITER_COMMITTED) {
                writer_fail_early(writer, request, number);
                return true;
            }
            number += span->count;
        }
    }
    return false;
}

/* Programs reopen after a timeout or a full log, and would then append behind a hole. The states in
 * which another writer has the session stay, because reopening would fence that writer. */
static enum writer_state state_of_stop(struct writer *writer, enum writer_state cause)
{
    const bool gives_up = give_up_uncommitted(writer);
    if (writer->failed_number == UINT64_MAX) {
        return cause;
    }
    const bool has_successor =
        cause == WRITER_FENCED || cause == WRITER_COPIED || cause == WRITER_OVERTAKEN;
    writer->early.failed_cause = cause;
    writer->early.failed_state = has_successor ? cause
                                 : gives_up    ? WRITER_UNCONFIRMED
                                               : WRITER_MOVED;
    return writer->early.failed_state;
}

void writer_stop(struct writer *writer,
                 enum writer_state state,
                 enum wire_status status,
                 uint64_t detail)
{
    ASSERT(!writer_is_stopped(writer));
    struct writer_queue *queue = &writer->queue;
    writer->uploads.stopped_bytes = oldest_large_bytes(writer);
    writer_queue_close(queue);
    if (writer->held.number != UINT64_MAX) {
        settle_held(writer, state == WRITER_DIFFERS, status, detail);
    }
    for (uint64_t number = queue->head; number < queue->tail;) {
        struct writer_span *span = writer_span_at(writer, number);
        if (status == WIRE_FENCED && span->state == SPAN_SENT && detail > span->sequence) {
            writer_queue_split(queue, number, number + (detail - span->sequence));
        }
        settle_unanswered(span, status, detail);
        number += span->count;
    }
    queue->sent = queue->tail;
    writer->withdrawn.count = 0;
    writer->state = state_of_stop(writer, state);
    writer->request_head = writer->request_tail;
    writer->stop_status = status;
    writer->stop_detail = detail;
    ASSERT(writer_is_stopped(writer));
}

void writer_stop_when_answered(struct writer *writer,
                               enum writer_state state,
                               enum wire_status status,
                               uint64_t detail)
{
    if (writer->stop_state == WRITER_IDLE) {
        writer->stop_state = state;
        writer->stop_status = status;
        writer->stop_detail = detail;
    }
}

void writer_deny(struct writer *writer)
{
    writer_stop(writer, WRITER_DENIED, WIRE_OK, 0);
}

struct writer_outcome writer_refusal(const struct writer *writer)
{
    ASSERT(writer_is_stopped(writer));
    struct writer_span span = {.state = SPAN_WAITING};
    settle_unanswered(&span, writer->stop_status, writer->stop_detail);
    return (struct writer_outcome){
        .first_number = writer->queue.tail,
        .count = 1,
        .result = span.result,
        .status = span.status,
        .detail = span.value,
    };
}

/* ---- Reporting. ---- */

uint32_t writer_pending(const struct writer *writer)
{
    return (uint32_t)(writer->queue.tail - writer->queue.head);
}

uint64_t writer_durable(const struct writer *writer)
{
    return writer->durable_sequence;
}

/* Whether the span continues the outcome, with the next sequence number and the next offset. */
static bool follows(const struct writer_outcome *outcome, const struct writer_span *span)
{
    uint64_t sequence = outcome->first_sequence == 0 ? 0 : outcome->first_sequence + outcome->count;
    if (span->result != outcome->result || span->status != outcome->status ||
        span->offset_known != outcome->offset_known || span->sequence != sequence) {
        return false;
    }
    return span->offset_known ? span->value == outcome->first_offset + outcome->count
                              : span->value == outcome->detail;
}

static struct writer_outcome outcome_of(const struct writer_queue *queue)
{
    const struct writer_span *span = writer_queue_span(queue, queue->head);
    return (struct writer_outcome){
        .first_number = queue->head,
        .first_sequence = span->sequence,
        .result = span->result,
        .status = span->status,
        .first_offset = span->offset_known ? span->value : 0,
        .offset_known = span->offset_known,
        .detail = span->offset_known ? 0 : span->value,
    };
}

/* Remove the oldest span, which has had an early outcome. Returns the number of its records. After
 * one has failed, the later ones of the epoch count as failed too. */
[[gnu::noinline]] static uint32_t confirm(struct writer *writer)
{
    const uint64_t number = writer->queue.head;
    const struct writer_span *span = writer_span_at(writer, number);
    if (number < writer->failed_number) {
        ASSERT(span->result == WRITER_COMMITTED);
        writer->early.confirmed += span->count;
        writer->durable_sequence = span->sequence + span->count - 1;
    } else {
        writer->early.failed += span->count;
    }
    return writer_queue_pop(&writer->queue);
}

/* Report the oldest `count` records, and remove them. Returns the number of outcomes. */
static uint32_t report(struct writer *writer, uint32_t count, writer_done done, void *context)
{
    struct writer_queue *queue = &writer->queue;
    uint32_t outcomes = 0;
    for (; UNLIKELY(queue->head < writer->early_end) && count > 0; outcomes++) {
        count -= confirm(writer);
    }
    while (count > 0) {
        struct writer_outcome outcome = outcome_of(queue);
        while (outcome.count < count && follows(&outcome, writer_span_at(writer, queue->head))) {
            outcome.count += writer_queue_pop(queue);
        }
        ASSERT(outcome.count > 0);
        ASSERT(outcome.count <= count);
        count -= outcome.count;
        if (outcome.result == WRITER_COMMITTED && outcome.first_number < writer->failed_number) {
            writer->durable_sequence = outcome.first_sequence + outcome.count - 1;
        }
        done(context, &outcome);
        outcomes++;
    }
    return outcomes;
}

[[gnu::cold, gnu::noinline]] uint32_t
writer_report_withdrawn(struct writer *writer, writer_done done, void *context)
{
    struct writer_queue *queue = &writer->queue;
    if (queue->head != queue->sent) {
        return 0;
    }
    while (writer_next_is_withdrawn(writer)) {
        const uint32_t count = writer_span_at(writer, queue->sent)->count;
        queue->sent += count;
        writer->withdrawn.count -= count;
    }
    struct writer_outcome outcome = {.first_number = queue->head, .result = WRITER_WITHDRAWN};
    while (queue->head < queue->sent) {
        outcome.count += writer_queue_pop(queue);
    }
    if (outcome.count > 0) {
        done(context, &outcome);
    }
    return outcome.count > 0;
}

static bool is_final(const struct writer *writer, const struct writer_request *request)
{
    return request->pending == 0 && request->full == 0 &&
           request->first_number + request->count <= writer->held.number;
}

uint32_t writer_report_settled(struct writer *writer, writer_done done, void *context)
{
    uint32_t outcomes = 0;
    while (!writer_is_stopped(writer) && writer->request_head < writer->request_tail) {
        const struct writer_request *request = writer_request_at(writer, writer->request_head);
        if (!is_final(writer, request)) {
            break;
        }
        uint32_t count = request->count;
        writer->request_head++;
        outcomes += report(writer, count, done, context);
    }
    if (writer_is_stopped(writer)) {
        outcomes += report(writer, writer_pending(writer), done, context);
    } else if (UNLIKELY(writer->withdrawn.count != 0)) {
        outcomes += writer_report_withdrawn(writer, done, context);
    }
    return outcomes;
}

bool writer_has_outcome(const struct writer *writer)
{
    if (writer_is_stopped(writer)) {
        return writer_pending(writer) > 0;
    }
    const struct writer_request *oldest = &writer->requests[writer->request_head % WRITER_REQUESTS];
    return writer->request_head < writer->request_tail && is_final(writer, oldest);
}
