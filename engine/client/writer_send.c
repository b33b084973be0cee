/* writer_send.c: sends and repeats the requests of a writer. See writer.h.
 *
 * Nothing is sent during a pause. Requests that are due are sent in order and before new ones, so
 * the leader receives the numbers without gaps, unless the network loses or reorders frames.
 */
#include "engine/client/writer_internal.h"

#include <string.h>

#define BACKOFF_MAX 8u

_Static_assert(WRITER_RETRY_MIN_NS <= CLIENT_RETRY_FIRST_NS, "retry times are in order");
_Static_assert(CLIENT_RETRY_FIRST_NS <= CLIENT_RETRY_MAX_NS, "retry times are in order");
_Static_assert(WRITER_PAUSE_MIN_NS <= WRITER_PAUSE_MAX_NS, "pauses grow");

/* ---- Times. ---- */

void writer_measure(struct writer *writer, uint64_t sent_ns)
{
    ASSERT(writer->now_ns >= sent_ns);
    uint64_t took_ns = writer->now_ns - sent_ns;
    if (took_ns > CLIENT_RETRY_MAX_NS) {
        took_ns = CLIENT_RETRY_MAX_NS; /* The client may have been stopped meanwhile. */
    }
    if (writer->rtt_ns == 0) {
        writer->rtt_ns = took_ns;
        writer->rtt_spread_ns = took_ns / 2;
        return;
    }
    uint64_t off_ns =
        took_ns > writer->rtt_ns ? took_ns - writer->rtt_ns : writer->rtt_ns - took_ns;
    writer->rtt_spread_ns = (writer->rtt_spread_ns * 3 + off_ns) / 4;
    writer->rtt_ns = (writer->rtt_ns * 7 + took_ns) / 8;
}

uint64_t writer_retry_ns(const struct writer *writer)
{
    uint64_t retry_ns =
        writer->rtt_ns == 0 ? CLIENT_RETRY_FIRST_NS : writer->rtt_ns + 4 * writer->rtt_spread_ns;
    if (retry_ns < WRITER_RETRY_MIN_NS) {
        retry_ns = WRITER_RETRY_MIN_NS;
    }
    for (uint32_t i = 0; i < writer->backoff && retry_ns < CLIENT_RETRY_MAX_NS; i++) {
        retry_ns *= 2;
    }
    return retry_ns < CLIENT_RETRY_MAX_NS ? retry_ns : CLIENT_RETRY_MAX_NS;
}

/* Make all unanswered requests from this place on due. */
static void repeat_from(struct writer *writer, uint64_t place)
{
    for (uint64_t at = place; at < writer->request_tail; at++) {
        struct writer_request *request = writer_request_at(writer, at);
        request->due = request->pending > 0;
    }
    writer->opening.due = true;
    writer->confirm_ns = 0; /* Another node may be the presumed leader now. */
}

void writer_pause(struct writer *writer, uint64_t place)
{
    uint64_t pause_ns = writer->pause_ns == 0 ? WRITER_PAUSE_MIN_NS : writer->pause_ns * 2;
    writer->pause_ns = pause_ns > WRITER_PAUSE_MAX_NS ? WRITER_PAUSE_MAX_NS : pause_ns;
    writer->pause_until_ns = writer->now_ns + writer->pause_ns;
    repeat_from(writer, place);
}

void writer_progress(struct writer *writer)
{
    writer->progress_ns = writer->now_ns;
    writer->backoff = 0;
    writer->pause_ns = 0;
    writer->timeouts = 0;
    writer->redirects = 0;
    writer->any_reply = false;
}

/* ---- The leader. ---- */

void writer_redirect(struct writer *writer, uint8_t from, uint8_t hint)
{
    writer->counters.not_leader++;
    writer->unknown_leader = client_has_node(writer->client, hint) ? 0 : hint;
    if (from != client_leader(writer->client)) {
        return; /* The writer uses another node by now. */
    }
    /* Other nodes may still name a leader that does not answer. */
    if (hint == writer->ignored_leader && writer->now_ns < writer->ignored_until_ns) {
        hint = 0;
    }
    bool named = client_follow_hint(writer->client, from, hint, writer->now_ns);
    writer->timeouts = 0;
    if (named && ++writer->redirects <= NODES_MAX) {
        repeat_from(writer, writer->request_head);
    } else {
        writer->redirects = 0;
        writer_pause(writer, writer->request_head);
    }
}

/* A request that was sent at `sent_ns` has timed out. A frame may have been lost, so the writer
 * tries the next node only after several silences: timeouts in whose second half the presumed
 * leader did not reply. The first half does not count, because the last replies of a leader that
 * has just failed arrive then. */
static void handle_timeout(struct writer *writer, uint64_t sent_ns)
{
    if (writer->backoff < BACKOFF_MAX) {
        writer->backoff++;
    }
    if (writer->leader_replied_ns >= sent_ns + (writer->now_ns - sent_ns) / 2) {
        return;
    }
    writer->counters.silences++;
    if (++writer->timeouts < WRITER_TIMEOUTS_MAX) {
        return;
    }
    writer->timeouts = 0;
    writer->backoff = 0; /* The next node gets the same times as this one. */
    writer->ignored_leader = client_leader(writer->client);
    writer->ignored_until_ns = writer->now_ns + CLIENT_RETRY_MAX_NS;
    client_leader_timed_out(writer->client, writer->ignored_leader, writer->now_ns);
    repeat_from(writer, writer->request_head);
}

/* ---- The session. ---- */

void writer_begin_open(struct writer *writer, uint32_t epoch)
{
    writer->state = WRITER_OPENING;
    writer->opening = (struct writer_opening){
        .epoch = epoch, .token = client_new_token(writer->client), .due = true};
}

static uint32_t send_open(struct writer *writer)
{
    struct writer_opening *opening = &writer->opening;
    if (!opening->due && writer->now_ns - opening->sent_ns >= writer_retry_ns(writer)) {
        handle_timeout(writer, opening->sent_ns);
        opening->due = true;
    }
    if (!opening->due) {
        return 0;
    }
    /* Find out whether the log is full or the cluster remembers no further name. This comes first,
     * so that the reply arrives before another refusal. */
    if (opening->full_replies > 0) {
        struct wire_frame names = {.header = {.kind = WIRE_SESSIONS, .token = opening->token},
                                   .sessions = {.after = WIRE_SESSIONS_NONE}};
        (void)client_post(writer->client, &names, 0);
    }
    struct wire_frame frame = {
        .header = {.kind = WIRE_OPEN, .token = opening->token},
        .open = {.epoch = opening->epoch, .name_bytes = (uint8_t)writer->config.name_bytes},
    };
    memcpy(frame.open.name, writer->name, writer->config.name_bytes);
    (void)client_post(writer->client, &frame, 0);
    client_flush(writer->client);
    opening->due = false;
    opening->sends++;
    opening->sent_ns = writer->now_ns;
    writer->counters.opens_sent++;
    return 1;
}

/* ---- Requests. ---- */

static void send_request(struct writer *writer, struct writer_request *request)
{
    uint32_t part_bytes = client_request_bytes(writer->client);
    struct wire_frame frame = {
        .header = {.kind = WIRE_REQUEST, .token = request->token},
        .request = {.session = writer->session,
                    .first_sequence = request->first_sequence,
                    .expected_offset = request->expected_offset,
                    .epoch = writer->epoch,
                    .record_count = request->count,
                    .request_bytes = request->bytes,
                    .conditional = request->conditional},
    };
    for (uint32_t offset = 0; offset < request->bytes; offset += part_bytes) {
        uint32_t rest_bytes = request->bytes - offset;
        frame.request.offset = offset;
        frame.payload = writer->queue.bytes + request->at + offset;
        frame.payload_bytes = rest_bytes < part_bytes ? rest_bytes : part_bytes;
        (void)client_post(writer->client, &frame, 0);
    }
    request->due = false;
    request->sent_ns = writer->now_ns;
    request->send_number = ++writer->send_number;
    writer->counters.requests_repeated += request->sends > 0;
    writer->counters.requests_sent++;
    request->sends++;
}

bool writer_can_send_next(const struct writer *writer)
{
    const struct writer_queue *queue = &writer->queue;
    if (writer->state != WRITER_OPEN || writer->stop_state != WRITER_IDLE ||
        queue->sent == queue->tail ||
        writer->request_tail - writer->request_head >= SESSION_REQUESTS_MAX) {
        return false;
    }
    uint32_t in_flight_bytes = 0;
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        const struct writer_request *request = &writer->requests[at % WRITER_REQUESTS];
        if (request->conditional && request->pending > 0) {
            return false; /* If it is refused, no later request may be in flight. */
        }
        in_flight_bytes += request->pending > 0 ? request->bytes : 0;
    }
    uint32_t next_bytes = writer_queue_slot(queue, queue->sent)->bytes;
    return in_flight_bytes == 0 || in_flight_bytes + next_bytes <= WRITER_FLIGHT_BYTES;
}

/* Whether the next record can be added to the request. */
static bool may_join(const struct writer *writer,
                     const struct writer_request *request,
                     const struct writer_slot *slot)
{
    uint32_t room = client_request_bytes(writer->client);
    if (request->count == REQUEST_RECORDS_MAX || request->bytes + slot->bytes > room ||
        slot->at != request->at + request->bytes) {
        return false;
    }
    if (slot->conditional != request->conditional || (slot->conditional && slot->starts_call)) {
        return false;
    }
    return writer->next_sequence != writer->repeats_end;
}

/* Create a request with as many waiting records as fit. */
static struct writer_request *next_request(struct writer *writer)
{
    struct writer_queue *queue = &writer->queue;
    const struct writer_slot *first = writer_queue_slot(queue, queue->sent);
    struct writer_request *request = &writer->requests[writer->request_tail++ % WRITER_REQUESTS];
    *request = (struct writer_request){
        .first_number = queue->sent,
        .first_sequence = writer->next_sequence,
        .at = first->at,
        .token = client_new_token(writer->client),
        .conditional = first->conditional,
        .expected_offset = first->value,
        .due = true,
    };
    do {
        struct writer_slot *slot = writer_queue_slot(queue, queue->sent++);
        ASSERT(slot->state == SLOT_WAITING);
        slot->state = SLOT_SENT;
        slot->sequence = writer->next_sequence++;
        writer_queue_stamp(queue, slot, writer->session);
        request->bytes += slot->bytes;
        request->count++;
    } while (queue->sent < queue->tail &&
             may_join(writer, request, writer_queue_slot(queue, queue->sent)));
    request->pending = request->count;
    return request;
}

static uint32_t send_due(struct writer *writer)
{
    uint32_t work = 0;
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        struct writer_request *request = writer_request_at(writer, at);
        if (request->due && request->pending > 0) {
            send_request(writer, request);
            work++;
        }
    }
    return work;
}

static void check_timeouts(struct writer *writer)
{
    uint64_t retry_ns = writer_retry_ns(writer);
    uint64_t oldest_ns = 0;
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        struct writer_request *request = writer_request_at(writer, at);
        if (request->pending > 0 && !request->due &&
            writer->now_ns - request->sent_ns >= retry_ns) {
            request->due = true;
            oldest_ns =
                oldest_ns == 0 || request->sent_ns < oldest_ns ? request->sent_ns : oldest_ns;
        }
    }
    if (oldest_ns != 0) {
        handle_timeout(writer, oldest_ns);
    }
}

/* A cluster may remove a session without a name if it has many. While no request is in flight, the
 * writer can open the session again, or another one, without any effect on the caller. */
static bool may_have_expired(const struct writer *writer)
{
    return writer->config.name_bytes == 0 && writer->request_head == writer->request_tail &&
           writer_can_send_next(writer) && writer->now_ns - writer->progress_ns > WRITER_IDLE_NS;
}

static bool has_request_due(const struct writer *writer)
{
    for (uint64_t at = writer->request_head; at < writer->request_tail; at++) {
        const struct writer_request *request = &writer->requests[at % WRITER_REQUESTS];
        if (request->due && request->pending > 0) {
            return true;
        }
    }
    return writer_can_send_next(writer);
}

/* A leader that has not replied for some time may serve another log by now, in which the session's
 * id may belong to another session. So the writer first requests the leader's status, and sends its
 * requests after the reply, or after WRITER_RETRY_MIN_NS without one. */
static bool must_confirm_log(struct writer *writer)
{
    if (client_heard_leader(writer->client, writer->now_ns) || !has_request_due(writer)) {
        writer->confirm_ns = 0;
        return false;
    }
    if (writer->confirm_ns == 0) {
        client_request_leader_status(writer->client);
        writer->confirm_ns = writer->now_ns;
        return true;
    }
    if (writer->now_ns - writer->confirm_ns < WRITER_RETRY_MIN_NS) {
        return true;
    }
    writer->confirm_ns = 0; /* The next call requests the status again if necessary. */
    return false;
}

uint32_t writer_send(struct writer *writer)
{
    if (writer->now_ns < writer->pause_until_ns) {
        return 0;
    }
    if (may_have_expired(writer)) {
        writer_begin_open(writer, 0);
    }
    if (writer->state != WRITER_OPEN) {
        return send_open(writer);
    }
    check_timeouts(writer);
    if (must_confirm_log(writer)) {
        return 0;
    }
    uint32_t work = send_due(writer);
    while (writer_can_send_next(writer)) {
        send_request(writer, next_request(writer));
        work++;
    }
    client_flush(writer->client);
    return work;
}
