/* batcher_large.c: cuts one large request at a time into portions. docs/internals/large-batches.md
 * has the rules.
 *
 * Each portion passes batcher_decide() like a whole request, and only the last one is the append.
 * So a refusal at any portion abandons the batch, and leaves nothing to undo.
 */
#include "engine/replica/requests/batcher_internal.h"

void batcher_begin_cutting(struct batcher *batcher)
{
    ASSERT(!batcher->cutting.is_joined);
    const struct staging_request *staged = staging_cut_next(&batcher->staging);
    const struct wire_request *head = &staged->request.head;
    batcher->cutting.cutter = (struct portion_cutter){.records = staged->upload->bytes,
                                                      .bytes = head->request_bytes,
                                                      .count = head->record_count,
                                                      .session = head->session,
                                                      .first_sequence = head->first_sequence};
}

/* A trim cannot remove a part of the batch, and may have to keep a segment before the batch. */
bool batcher_fits_batch(const struct batcher *batcher, const struct replica_context *context)
{
    const struct batcher_limits *limits = &batcher->limits;
    const struct portion_cutter *cutter = &batcher->cutting.cutter;
    uint64_t end = context->log->end_position + portion_rest_bytes(cutter) + limits->reserve_bytes;
    bool has_room = end + limits->renewal_bytes <= limits->space_position;
    if (has_room && !limits->is_held && (!limits->trims || limits->trims_once)) {
        return true;
    }
    return (has_room || limits->trims || limits->awaits_archiver) &&
           end - cutter->portion.first_position <= limits->ring_bytes / 2;
}

[[gnu::noinline]] bool batcher_put_portion(struct batcher *batcher)
{
    struct batcher_cutting *cutting = &batcher->cutting;
    ASSERT(batcher->body_bytes == 0);
    cutting->has_cut = true;
    batcher->body_bytes = portion_cut(&cutting->cutter, batcher->slot);
    if (batcher->body_bytes == 0) { /* An invalid request gets no reply. */
        batcher->slot = nullptr;
        return false;
    }
    batcher->session_record_count = 1;
    cutting->is_joined = cutting->cutter.portion.count == 0;
    return !cutting->is_joined;
}

/* Whether the next portion must wait. Refusing it for lack of memory, or during a trim, would make
 * the client send the whole batch again. */
static bool must_wait(struct batcher *batcher, const struct replica_context *context)
{
    return (batcher->cutting.has_cut || batcher_has_abandoned(batcher) ||
            batcher_check_entry(batcher, context) == WIRE_BUSY) &&
           batcher_fits_batch(batcher, context) &&
           batcher_may_accept(batcher, context, (struct batcher_need){0}) == WIRE_OK;
}

/* Whether the session has already used some of the request's sequence numbers, but not all.
 * Appending only the rest would split the batch. */
static bool is_partly_used(const struct replica_context *context, const struct wire_request *head)
{
    const struct session *session = sessions_find(context->sessions, head->session);
    return session != nullptr && session->epoch == head->epoch &&
           head->first_sequence < session->next_sequence &&
           session->next_sequence < head->first_sequence + head->record_count;
}

[[gnu::noinline]] void batcher_cut(struct batcher *batcher, const struct replica_context *context)
{
    struct batcher_cutting *cutting = &batcher->cutting;
    const struct client_request *request = &batcher->staging.cut->request;
    ASSERT(!batcher_is_open(batcher));
    if (!cutting->is_joined) {
        cutting->cutter.portion.first_position = context->log->end_position;
        cutting->cutter.portion.first_offset = context->log->next_offset;
    }
    if (must_wait(batcher, context)) {
        return;
    }
    /* batcher_put_portion() sets this again unless it adds the last portion. */
    cutting->is_joined = false;
    if (is_partly_used(context, &request->head)) {
        batcher_refuse_request(context, request, WIRE_BUSY);
    } else {
        batcher_decide(batcher, context, request, cutting->cutter.records);
    }
    if (!cutting->is_joined) {
        context->counters->large_batches += cutting->cutter.portion.count > 0;
        staging_end_cut(&batcher->staging);
        batcher_invite(batcher, context);
    }
}
