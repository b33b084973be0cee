/* batcher_frames.c: makes complete requests of the frames of kind REQUEST. See batcher.h.
 *
 * A pipelined request is held while its session lacks earlier requests or the open entry has no
 * room, so its client sends each frame once unless the network loses it. A plain request, as a
 * client of version 0.9.0 sends at first, is held only behind others: those of its session, or
 * those that would otherwise take all the room. An OPEN or END is held while the open entry has no
 * room. To the session a held request is like a late datagram.
 *
 * A request of several frames that would begin the next entry is placed in that entry's slot of the
 * log (staging.h). Invariant: a request is placed only while no entry is open, and every other use
 * of the log's end by this leader evicts the request first. A node that does not lead adds nothing
 * to a placed request.
 */
#include "engine/replica/requests/batcher_internal.h"

#include <string.h>

/* A request of this size fits beside each portion of a large batch. */
constexpr uint32_t PASSING_BYTES_MAX = REQUEST_BYTES_MAX - PORTION_BODY_BYTES_MAX;

enum order {
    ORDER_NEXT,    /* The request has the next record of its session, or has no session. */
    ORDER_AHEAD,   /* Earlier records are missing. */
    ORDER_DECIDED, /* No record is new, so the head of the request suffices for the reply. */
};

struct ordering {
    enum order order;
    uint64_t next_sequence; /* Of the session. */
};

static struct ordering ordering_of(const struct replica_context *context,
                                   const struct client_request *request)
{
    const struct wire_request *head = &request->head;
    if (head->session == 0) {
        return (struct ordering){.order = ORDER_NEXT};
    }
    const struct session *session = sessions_find(context->sessions, head->session);
    if (session == nullptr || session->epoch != head->epoch || session->owner != request->client ||
        head->first_sequence + head->record_count <= session->next_sequence) {
        return (struct ordering){.order = ORDER_DECIDED};
    }
    bool is_ahead = head->first_sequence > session->next_sequence;
    return (struct ordering){is_ahead ? ORDER_AHEAD : ORDER_NEXT, session->next_sequence};
}

static void send_receipt(const struct replica_context *context,
                         const struct client_request *request,
                         struct wire_receipt receipt)
{
    struct wire_frame frame = {.header = context->header, .receipt = receipt};
    frame.header.kind = WIRE_RECEIPT;
    frame.header.to_incarnation = request->client_incarnation;
    frame.header.token = request->token;
    outbox_put(context->outbox, request->address, &frame);
    context->counters->receipts++;
}

/* Report what has arrived of a request, if it or an earlier one lacks frames. Returns whether one
 * does. */
static bool report_missing(const struct batcher *batcher,
                           const struct replica_context *context,
                           struct staging_request *staged,
                           uint64_t next_sequence)
{
    const struct client_request *request = &staged->request;
    uint64_t received = staging_received_end(&batcher->staging, request, next_sequence);
    if (received >= request->head.first_sequence + request->head.record_count) {
        return false;
    }
    staged->has_receipt = true;
    send_receipt(context, request,
                 (struct wire_receipt){.session = request->head.session,
                                       .received_sequence = received,
                                       .arrived = staged->arrived,
                                       .has_last = staged->last_bytes > 0});
    return true;
}

/* Correct an earlier receipt: the frame with this head has completed its request. A repair ends
 * with a frame that asks, so any other frame was late. */
[[gnu::noinline]] static void report_complete(const struct batcher *batcher,
                                              const struct replica_context *context,
                                              const struct client_request *request,
                                              uint64_t next_sequence)
{
    const struct wire_request *head = &request->head;
    send_receipt(context, request,
                 (struct wire_receipt){.session = head->session,
                                       .received_sequence = staging_received_end(
                                           &batcher->staging, request, next_sequence),
                                       .arrived = UINT64_MAX,
                                       .has_last = true,
                                       .asked_end = head->asks ? 0 : head->request_bytes});
}

/* Send a receipt for a large request. These receipts also advance the client's window. */
static void report_upload(const struct batcher *batcher,
                          const struct replica_context *context,
                          const struct staging_request *staged,
                          uint32_t asked_end)
{
    const struct client_request *request = &staged->request;
    const struct ordering ordering = ordering_of(context, request);
    struct wire_receipt receipt = staging_describe_upload(staged);
    receipt.asked_end = asked_end;
    receipt.received_sequence =
        ordering.order == ORDER_DECIDED
            ? request->head.first_sequence
            : staging_received_end(&batcher->staging, request, ordering.next_sequence);
    send_receipt(context, request, receipt);
}

/* Grant free buffers to large requests, and invite their clients with a receipt. `sender` needs no
 * invitation, because its frames are already arriving. */
static void grant_buffers(struct batcher *batcher,
                          const struct replica_context *context,
                          const struct staging_request *sender)
{
    const struct staging_request *granted;
    while ((granted = staging_grant(&batcher->staging, context->now_ns)) != nullptr) {
        if (granted != sender) {
            report_upload(batcher, context, granted, 0);
        }
    }
}

void batcher_invite(struct batcher *batcher, const struct replica_context *context)
{
    grant_buffers(batcher, context, nullptr);
}

/* Whether the frame begins a request that can be reassembled in place, in the next entry's slot. */
static bool is_placeable(const struct batcher *batcher,
                         const struct wire_frame *frame,
                         struct ordering ordering)
{
    const struct wire_request *head = &frame->request;
    return head->offset == 0 && frame->payload_bytes < head->request_bytes && head->pipelined &&
           !head->conditional && head->first_sequence == ordering.next_sequence &&
           batcher->staging.placed == nullptr && !batcher_holds_requests(batcher);
}

/* Whether an earlier request of the same session is held. After WIRE_GAP the client would repeat
 * both requests at once, for as long as the earlier one waits. */
[[gnu::noinline]] static bool follows_held_request(const struct batcher *batcher,
                                                   const struct replica_context *context,
                                                   const struct client_request *request)
{
    const struct ordering ordering = ordering_of(context, request);
    return ordering.order == ORDER_AHEAD &&
           staging_received_end(&batcher->staging, request, ordering.next_sequence) >=
               request->head.first_sequence;
}

/* Whether a plain request must wait behind others. */
static bool is_behind(const struct batcher *batcher,
                      const struct replica_context *context,
                      const struct client_request *request)
{
    return batcher_holds_requests(batcher) &&
           (!batcher_has_room(batcher, batcher_request_need(&request->head)) ||
            follows_held_request(batcher, context, request));
}

/* Find or allocate the staging slot of the request. Returns nullptr if no slot is free, or if the
 * request's slot holds other records. */
static struct staging_request *slot_of(struct batcher *batcher,
                                       const struct replica_context *context,
                                       const struct client_request *request,
                                       struct ordering ordering)
{
    struct staging *staging = &batcher->staging;
    const struct wire_request *head = &request->head;
    struct staging_request *staged = staging_find(staging, request);
    if (staged == nullptr) {
        staged = staging_begin(staging, request, ordering.order == ORDER_AHEAD, context->now_ns);
    }
    if (staged == nullptr) {
        if (head->pipelined ? head->asks : head->offset == 0) { /* One reply for all frames. */
            context->counters->requests_shed++;
            batcher_refuse_request(context, request, WIRE_BUSY);
        }
        return nullptr;
    }
    if (!staging_has_head(staged, head)) {
        return nullptr;
    }
    staged->request.address = request->address; /* An answer goes to the last sender. */
    return staged;
}

/* Put a frame into the slot of its request, and send the receipt that it calls for. */
static void stage(struct batcher *batcher,
                  const struct replica_context *context,
                  const struct client_request *request,
                  const struct wire_frame *frame,
                  struct ordering ordering)
{
    struct staging *staging = &batcher->staging;
    const struct wire_request *head = &request->head;
    struct staging_request *staged = slot_of(batcher, context, request, ordering);
    if (staged == nullptr) {
        return;
    }
    if (staged->received_bytes == 0 && !batcher_is_open(batcher) &&
        is_placeable(batcher, frame, ordering)) {
        uint8_t *entry = batcher_reserve(batcher, context, ENTRY_BYTES_MAX);
        if (entry != nullptr) {
            staging_place(staging, staged, entry);
        }
    }
    const bool completes = staging_put(staging, staged, frame, context->now_ns);
    if (completes && !staging_check(staging, staged)) {
        staging_remove(staging, staged);
        return;
    }
    if (completes && !head->pipelined && !is_behind(batcher, context, request)) {
        staging_remove(staging, staged);
        batcher_decide(batcher, context, request, staged->bytes);
        return;
    }
    if (completes) {
        staging_make_ready(staging, staged);
    }
    if (!head->pipelined ||
        (head->asks && report_missing(batcher, context, staged, ordering.next_sequence))) {
        return;
    }
    if (completes && (head->asks ? staging_was_overtaken(staging, request) : staged->has_receipt)) {
        report_complete(batcher, context, request, ordering.next_sequence);
    }
}

/* The records of a large request are checked portion by portion, when the request is cut. Checking
 * all of them here would take too long. */
[[gnu::noinline]] static void receive_large(struct batcher *batcher,
                                            const struct replica_context *context,
                                            const struct client_request *request,
                                            const struct wire_frame *frame,
                                            struct ordering ordering)
{
    struct staging_request *staged = slot_of(batcher, context, request, ordering);
    if (staged == nullptr) {
        return;
    }
    staged->request.admission = request->admission;
    staging_note_sender(&batcher->staging, staged, context->now_ns);
    grant_buffers(batcher, context, staged);
    if (staging_upload(staged, frame)) {
        staging_make_ready(&batcher->staging, staged);
    }
    uint32_t asked_end = staging_receipt_due(staged, frame);
    if (asked_end != 0) {
        report_upload(batcher, context, staged, asked_end);
    }
}

static void receive_plain(struct batcher *batcher,
                          const struct replica_context *context,
                          const struct client_request *request,
                          const struct wire_frame *frame)
{
    if (frame->payload_bytes == request->head.request_bytes &&
        !is_behind(batcher, context, request)) {
        batcher_decide(batcher, context, request, frame->payload);
        return;
    }
    staging_evict(&batcher->staging); /* The frame may belong to the placed request. */
    stage(batcher, context, request, frame, (struct ordering){.order = ORDER_NEXT});
}

/* Returns false if the open entry must be sealed first. */
static bool receive_pipelined(struct batcher *batcher,
                              const struct replica_context *context,
                              const struct client_request *request,
                              const struct wire_frame *frame)
{
    const struct wire_request *head = &request->head;
    struct ordering ordering = ordering_of(context, request);
    if (ordering.order == ORDER_DECIDED ||
        batcher_may_accept(batcher, context, (struct batcher_need){0}) != WIRE_OK) {
        if (head->asks) {
            batcher_decide(batcher, context, request, nullptr);
        }
        return true;
    }
    if (frame->payload_bytes == head->request_bytes && ordering.order == ORDER_NEXT &&
        batcher_has_room(batcher, batcher_request_need(head))) {
        if (UNLIKELY(batcher->staging.count > 0) &&
            staging_was_overtaken(&batcher->staging, request)) {
            report_complete(batcher, context, request, head->first_sequence + head->record_count);
        }
        batcher_decide(batcher, context, request, frame->payload);
        return true;
    }
    if (UNLIKELY(head->large)) {
        receive_large(batcher, context, request, frame, ordering);
        return true;
    }
    if (is_placeable(batcher, frame, ordering) &&
        !batcher_has_room(batcher, batcher_request_need(head)) &&
        batcher_may_seal(batcher, context)) {
        return false; /* The end of this burst would seal the entry anyway. */
    }
    stage(batcher, context, request, frame, ordering);
    return true;
}

/* Returns false if the open entry must be sealed first. */
static bool decide_frame(struct batcher *batcher,
                         const struct replica_context *context,
                         const struct wire_frame *frame,
                         struct nic_address from)
{
    return frame->header.kind == WIRE_OPEN ? batcher_open(batcher, context, frame, from)
                                           : batcher_end(batcher, context, frame, from);
}

/* Whether a leader has no room for `need`, and may not seal the open entry yet. */
static bool must_wait(const struct batcher *batcher,
                      const struct replica_context *context,
                      struct batcher_need need)
{
    return !batcher_has_room(batcher, need) && raft_accepts_proposals(context->raft) &&
           !batcher_must_seal_first(batcher, context, need);
}

bool batcher_request(struct batcher *batcher,
                     const struct replica_context *context,
                     const struct wire_frame *frame,
                     struct nic_address from)
{
    if (UNLIKELY(frame->header.kind != WIRE_REQUEST)) {
        bool is_held = must_wait(batcher, context, batcher_open_need()) &&
                       staging_hold_frame(&batcher->staging, frame, from, context->now_ns);
        return is_held || decide_frame(batcher, context, frame, from);
    }
    const struct client_request request = {
        .head = frame->request,
        .client = frame->header.from_store,
        .client_incarnation = frame->header.from_incarnation,
        .token = frame->header.token,
        .admission = frame->header.term,
        .address = from,
    };
    if (request.head.pipelined) {
        if (!receive_pipelined(batcher, context, &request, frame)) {
            return false;
        }
    } else if (batcher_must_seal_first(batcher, context, batcher_request_need(&request.head))) {
        return false;
    } else {
        receive_plain(batcher, context, &request, frame);
    }
    context->counters->requests += 1 + frame->successor_count;
    sessions_use(context->sessions,
                 (struct session_user){frame->request.session, frame->header.from_store},
                 context->now_ns);
    return true;
}

/* The records of a complete request, for batcher_decide(). Only batcher_cut() appends large ones.
 */
static const uint8_t *records_of(const struct staging *staging,
                                 const struct replica_context *context,
                                 const struct staging_request *staged)
{
    if (staged != staging->placed) {
        return staged->request.head.large ? nullptr : staged->bytes;
    }
    if (!raft_accepts_proposals(context->raft)) {
        return nullptr; /* Entries of another leader may have overwritten the records. */
    }
    ASSERT(staging->placed_entry == log_slot(context->log, context->log->end_position));
    ASSERT(staged->request.head.first_sequence ==
           ordering_of(context, &staged->request).next_sequence);
    return staging->placed_entry;
}

/* Decide about a held request whose turn has come. */
static void release(struct batcher *batcher,
                    const struct replica_context *context,
                    struct staging_request *staged,
                    enum order order)
{
    struct staging *staging = &batcher->staging;
    const uint8_t *records = records_of(staging, context, staged);
    staging_serve_next(staging);
    if (staged->request.is_frame) {
        struct wire_frame frame;
        memcpy(&frame, records, sizeof frame);
        bool is_decided = decide_frame(batcher, context, &frame, staged->request.address);
        ASSERT(is_decided);
    } else {
        batcher_decide(batcher, context, &staged->request, order == ORDER_NEXT ? records : nullptr);
    }
}

bool batcher_release(struct batcher *batcher, const struct replica_context *context)
{
    struct staging *staging = &batcher->staging;
    while (batcher_holds_requests(batcher)) {
        if (UNLIKELY(batcher_is_cutting(batcher)) && !batcher_is_open(batcher)) {
            batcher_cut(batcher, context);
        }
        struct staging_request *staged = staging_next(staging);
        if (staged == nullptr) {
            break;
        }
        const struct client_request *request = &staged->request;
        enum order order = ordering_of(context, request).order;
        if (order == ORDER_AHEAD && batcher_is_cutting(batcher)) {
            /* The request may be next after the batch that is being cut, however long
             * that takes. */
            staging_park_next(staging);
            continue;
        }
        /* A plain request gets no receipts, so only an answer reports its gap. */
        if (order == ORDER_AHEAD && request->head.pipelined) {
            staging_defer_next(staging);
            continue;
        }
        struct batcher_need need =
            request->is_frame ? batcher_open_need() : batcher_request_need(&request->head);
        bool appends = order == ORDER_NEXT && raft_accepts_proposals(context->raft);
        if (appends && batcher_is_cutting(batcher) && need.bytes > PASSING_BYTES_MAX) {
            staging_park_next(staging);
        } else if (appends && !batcher_has_room(batcher, need)) {
            return !batcher_must_seal_first(batcher, context, need);
        } else if (appends && request->head.large) {
            batcher_begin_cutting(batcher);
        } else {
            release(batcher, context, staged, order);
        }
    }
    return true;
}
