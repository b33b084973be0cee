/* staging_fragments.c: reassembles one staged request. See staging.h.
 *
 * Invariant: all fragments of a request but the last have the same length, so that together they
 * leave no gap.
 */
#include "engine/replica/requests/staging.h"

#include "engine/wire/successors.h"

#include <string.h>

static bool has_no_gap(const struct staging_request *staged)
{
    return (staged->arrived & (staged->arrived + 1)) == 0;
}

void staging_place(struct staging *staging, struct staging_request *staged, uint8_t *entry)
{
    ASSERT(staging->placed == nullptr);
    ASSERT(staged->received_bytes == 0);
    staging->placed = staged;
    staging->placed_entry = entry;
}

void staging_evict(struct staging *staging)
{
    const struct staging_request *staged = staging->placed;
    if (staged == nullptr) {
        return;
    }
    /* Unless fragments are missing, the received bytes are the first ones. */
    bool is_prefix = staged->last_bytes == 0 && has_no_gap(staged);
    entry_body_read(staging->placed_entry, 0, staged->bytes,
                    is_prefix ? staged->received_bytes : staged->request.head.request_bytes);
    staging->placed = nullptr;
}

bool staging_has_head(const struct staging_request *staged, const struct wire_request *head)
{
    const struct wire_request *one = &staged->request.head;
    return one->large == head->large && one->request_bytes == head->request_bytes &&
           one->session == head->session && one->first_sequence == head->first_sequence &&
           one->record_count == head->record_count;
}

/* Note a fragment (bit 0) and its successors. Returns a bitmap of the new ones: none if the request
 * was fragmented in another way. */
static uint64_t note_fragments(struct staging_request *staged, const struct wire_frame *frame)
{
    uint32_t bytes = frame->payload_bytes;
    uint32_t end = frame->request.offset + (1 + frame->successor_count) * bytes;
    ASSERT(end <= staged->request.head.request_bytes);
    if (end == staged->request.head.request_bytes) {
        ASSERT(frame->successor_count == 0);
        bool is_new = staged->last_bytes == 0;
        staged->last_bytes = is_new ? bytes : staged->last_bytes;
        return is_new;
    }
    if (staged->arrived != 0 && staged->fragment_bytes != bytes) {
        return 0;
    }
    uint32_t first = frame->request.offset / bytes;
    uint64_t added = successor_bits(frame, first) & ~staged->arrived;
    staged->fragment_bytes = bytes;
    staged->arrived |= added;
    return added >> first;
}

bool staging_put(struct staging *staging,
                 struct staging_request *staged,
                 const struct wire_frame *frame,
                 uint64_t now_ns)
{
    const struct wire_request *head = &frame->request;
    ASSERT(staging_has_head(staged, head));
    staging_touch(staged, now_ns);
    staged->request.head.pipelined = head->pipelined;
    staged->request.admission = frame->header.term;
    uint64_t added = staged->state != STAGED_PARTIAL ? 0 : note_fragments(staged, frame);
    if (added == 0) {
        return false;
    }
    const uint32_t bytes = frame->payload_bytes;
    for (; added != 0; added &= added - 1) {
        uint32_t number = (uint32_t)__builtin_ctzll(added);
        uint32_t offset = head->offset + number * bytes;
        if (staged == staging->placed) {
            entry_body_write(staging->placed_entry, offset, successor_payload(frame, number),
                             bytes);
        } else {
            memcpy(staged->bytes + offset, successor_payload(frame, number), bytes);
        }
        staged->received_bytes += bytes;
    }
    return staged->received_bytes == head->request_bytes && staged->last_bytes > 0 &&
           has_no_gap(staged);
}

bool staging_check(const struct staging *staging, const struct staging_request *staged)
{
    const struct wire_request *head = &staged->request.head;
    ASSERT(staged->received_bytes == head->request_bytes);
    if (staged != staging->placed) {
        return wire_records_check(staged->bytes, head->request_bytes, head);
    }
    uint32_t end = 0;
    struct record_run run;
    return entry_run_check(staging->placed_entry, head->request_bytes, &end, &run) == nullptr &&
           end == head->request_bytes && run.count == head->record_count &&
           run.first.kind == RECORD_APPEND && run.first.session == head->session &&
           run.first.sequence == head->first_sequence;
}
