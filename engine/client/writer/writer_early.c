/* writer_early.c: reports early outcomes, and compares them with the final replies.
 *
 * An early reply settles nothing. Its request stays in flight, so the usual repeats restore records
 * that the cluster has lost. Invariant: `early_end` lies between two requests.
 */
#include "engine/client/writer/writer_internal.h"

static bool is_reported(const struct writer *writer, const struct writer_request *request)
{
    return request->first_number < writer->early_end;
}

void writer_note_early(const struct writer *writer,
                       struct writer_request *request,
                       const struct wire_reply *reply)
{
    bool is_whole =
        reply->first_sequence == request->first_sequence && reply->record_count == request->count;
    if (writer->config.is_early && is_whole && !request->conditional && !request->is_large &&
        !is_reported(writer, request) && !writer_holds_repeats(writer)) {
        request->has_early_reply = true;
        request->early_offset = reply->first_offset;
    }
}

/* A program that has its outcome need not poll, so the final reply may have waited in the port
 * since the last poll. Keep that time out of the round trip, as far as it exceeds the usual one. */
static void discount_absence(const struct writer *writer, struct writer_request *request)
{
    uint64_t arrived_ns =
        max_u64(writer->looked_ns, request->sent_ns + writer->control.trip.smoothed_ns);
    uint64_t absent_ns = writer->now_ns - min_u64(arrived_ns, writer->now_ns);
    request->begun_ns += absent_ns;
    request->copy_ns += absent_ns;
    request->sent_ns += absent_ns;
}

/* The writer stops only when all requests are answered, so that it restores the later records too.
 */
[[gnu::noinline]] void writer_compare_early(struct writer *writer,
                                            struct writer_request *request,
                                            uint64_t number,
                                            const struct wire_reply *reply)
{
    if (!is_reported(writer, request)) {
        return;
    }
    if (request->pending == request->count) {
        discount_absence(writer, request);
    }
    if (reply->status != WIRE_OK || reply->first_offset - reply->first_sequence !=
                                        request->early_offset - request->first_sequence) {
        writer_fail_early(writer, request, number);
        writer->early.failed_state = WRITER_MOVED;
        writer->early.failed_cause = WRITER_MOVED;
        writer_stop_when_answered(writer, WRITER_MOVED, WIRE_OK, 0);
    }
}

/* The oldest request without an outcome, if it may have an early one now. */
static const struct writer_request *next_early(const struct writer *writer)
{
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        const struct writer_request *request = &writer->requests[at % WRITER_REQUESTS];
        if (!is_reported(writer, request)) {
            bool is_due = request->has_early_reply && request->pending == request->count;
            return is_due && writer_accepts_records(writer) ? request : nullptr;
        }
    }
    return nullptr;
}

[[gnu::noinline]] bool writer_has_early(const struct writer *writer)
{
    return next_early(writer) != nullptr;
}

[[gnu::noinline]] uint32_t
writer_report_early(struct writer *writer, writer_done done, void *context)
{
    uint32_t outcomes = 0;
    writer->looked_ns = writer->now_ns;
    for (const struct writer_request *request; (request = next_early(writer)) != nullptr;
         outcomes++) {
        const struct writer_outcome outcome = {.first_number = request->first_number,
                                               .first_sequence = request->first_sequence,
                                               .count = request->count,
                                               .result = WRITER_REPLICATED,
                                               .first_offset = request->early_offset,
                                               .offset_known = true};
        writer->early_end = request->first_number + request->count;
        writer->early.replicated += request->count;
        done(context, &outcome);
    }
    return outcomes;
}

const struct writer_early *writer_early(const struct writer *writer)
{
    return &writer->early;
}

bool writer_early_has_failed(const struct writer *writer)
{
    return writer->failed_number < writer->queue.head;
}
