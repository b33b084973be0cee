/* writer_repeats.c: holds the outcomes of repeated records until the caller has compared them.
 *
 * Invariant: while the writer holds repeats, it has sent no number from `repeats_end` on, and has
 * reported no request that reaches beyond `held.number`.
 */
#include "engine/client/writer/writer_internal.h"

void writer_hold_repeats(struct writer *writer)
{
    const uint64_t number = writer->queue.sent;
    if (writer->next_sequence < writer->repeats_end
            ? writer->config.holds_repeats
            : writer->config.holds_first && writer->repeats_end == 1 &&
                  writer->config.name_bytes > 0) {
        writer->held = (struct writer_held){.number = number, .batch = number, .span = number};
    }
}

bool writer_holds_repeats(const struct writer *writer)
{
    return writer->held.number != UINT64_MAX;
}

void writer_release_repeats(struct writer *writer)
{
    writer->held.number = UINT64_MAX;
}

/* The request with the next record to compare, if the cluster has answered all its records. */
static const struct writer_request *held_request(const struct writer *writer)
{
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        const struct writer_request *request = &writer->requests[at % WRITER_REQUESTS];
        if (request->first_number + request->count > writer->held.number) {
            return request->pending == 0 && request->full == 0 ? request : nullptr;
        }
    }
    return nullptr;
}

static bool has_first(const struct writer *writer)
{
    return writer->repeats_end == 1 && writer->held.number < writer->queue.tail;
}

bool writer_has_repeat(const struct writer *writer)
{
    return has_first(writer) || held_request(writer) != nullptr;
}

static const uint8_t *held_record(struct writer *writer, struct record_header *header)
{
    const struct writer_span *span = writer_span_at(writer, writer->held.span);
    const uint8_t *record = writer->queue.bytes + span->at + writer->held.passed_bytes;
    memcpy(header, record, sizeof *header);
    return record + sizeof *header;
}

static void pass_record(struct writer *writer)
{
    struct writer_held *held = &writer->held;
    struct record_header header;
    (void)held_record(writer, &header);
    held->number++;
    held->passed_bytes += record_body_bytes(header.bytes);
    held->batch = header.continues ? held->batch : held->number;
    if (held->number == held->span + writer_span_at(writer, held->span)->count) {
        held->span = held->number;
        held->passed_bytes = 0;
    }
    if (held->number == writer->queue.sent && writer->next_sequence == writer->repeats_end) {
        writer_release_repeats(writer);
    }
}

bool writer_next_repeat(struct writer *writer, struct writer_repeat *repeat)
{
    const struct writer_held *held = &writer->held;
    const struct writer_request *request = nullptr;
    while ((request = held_request(writer)) != nullptr &&
           writer_span_at(writer, held->span)->result == WRITER_REJECTED) {
        pass_record(writer); /* The log has no record with a refused number. */
    }
    if (request == nullptr && !has_first(writer)) {
        return false;
    }
    const struct writer_span *span = writer_span_at(writer, held->span);
    struct record_header header;
    const uint8_t *payload = held_record(writer, &header);
    *repeat = (struct writer_repeat){
        .record = {.payload = payload, .bytes = header.bytes},
        .sequence = request != nullptr
                        ? request->first_sequence + (held->number - request->first_number)
                        : 1,
        .offset = span->offset_known ? span->value + (held->number - held->span) : UINT64_MAX,
        .batch_number = held->batch,
        .has_condition = request != nullptr && request->conditional,
    };
    return true;
}

void writer_pass_repeat(struct writer *writer, uint64_t offset)
{
    struct writer_held *held = &writer->held;
    if (offset != UINT64_MAX && !writer_span_at(writer, held->span)->offset_known) {
        writer_queue_split(&writer->queue, held->span, held->number);
        writer_queue_split(&writer->queue, held->number, held->number + 1);
        held->span = held->number;
        held->passed_bytes = 0;
        struct writer_span *span = writer_span_at(writer, held->span);
        span->result = WRITER_COMMITTED;
        span->status = WIRE_OK;
        span->offset_known = true;
        span->value = offset;
    }
    pass_record(writer);
}

void writer_refuse_repeat(struct writer *writer, uint64_t offset, writer_done done, void *context)
{
    writer_stop(writer, WRITER_DIFFERS, WIRE_OK, offset);
    (void)writer_report_settled(writer, done, context);
}

void writer_give_up_repeats(struct writer *writer, writer_done done, void *context)
{
    writer_stop(writer, WRITER_TIMED_OUT, WIRE_OK, 0);
    (void)writer_report_settled(writer, done, context);
}

void writer_doubt_repeats(struct writer *writer, writer_done done, void *context)
{
    writer_stop(writer, WRITER_UNPROVEN, WIRE_OK, UINT64_MAX);
    (void)writer_report_settled(writer, done, context);
}
