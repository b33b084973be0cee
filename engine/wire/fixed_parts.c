/* fixed_parts.c: encodes and decodes the fixed part of frames between nodes, and makes every check
 * that needs only the frame. client_frames.c does the same for clients.
 *
 * Wrong bytes in a received frame are reported, never asserted. Assertions check what the caller
 * encodes.
 */
#include "engine/wire/layout.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

#include <string.h>

bool wire_all_zero(const uint8_t *bytes, uint32_t count)
{
    uint8_t any = 0;
    for (uint32_t i = 0; i < count; i++) {
        any |= bytes[i];
    }
    return any == 0;
}

/* Index 0 stands for an empty log and has term 0. Any other entry has a term, at most the
 * message's. */
static enum wire_reason id_check(struct entry_id id, uint64_t message_term)
{
    if (id.term >= NUMBER_LIMIT) {
        return WIRE_DROP_absurd_term;
    }
    if (id.index >= NUMBER_LIMIT || id.term > message_term) {
        return WIRE_DROP_bad_field;
    }
    return (id.index == 0) == (id.term == 0) ? WIRE_DROP_ok : WIRE_DROP_bad_field;
}

static enum wire_reason vote_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct vote_layout *fixed = &head->vote;
    struct entry_id last = {fixed->last_term, fixed->last_index};
    bool may_transfer = head->header.kind == WIRE_VOTE;
    if (fixed->transfer > (may_transfer ? 1 : 0) ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    out->message.vote.last = last;
    out->message.vote.transfer = fixed->transfer == 1;
    return id_check(last, head->header.term);
}

/* A leader that transfers leadership has an entry of its term, so its log is not empty. */
static enum wire_reason timeout_now_decode(const struct head_layout *head, struct wire_frame *out)
{
    struct entry_id last = {head->timeout_now.last_term, head->timeout_now.last_index};
    enum wire_reason reason = id_check(last, head->header.term);
    out->message.timeout_now.last = last;
    return reason == WIRE_DROP_ok && last.index == 0 ? WIRE_DROP_bad_field : reason;
}

static enum wire_reason vote_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct vote_reply_layout *fixed = &head->vote_reply;
    /* The term may be newer than the sender's, because pre-votes do not raise terms. */
    if (fixed->rolled_back_term >= NUMBER_LIMIT) {
        return WIRE_DROP_absurd_term;
    }
    uint64_t clock_us = 0;
    memcpy(&clock_us, fixed->clock_us, sizeof fixed->clock_us);
    uint64_t clock_us_max = head->header.kind == WIRE_VOTE_REPLY ? TIME_NS_MAX / NS_PER_US : 0;
    if (fixed->granted > 1 || (fixed->rolled_back & 1u) != 0 || clock_us > clock_us_max) {
        return WIRE_DROP_bad_field;
    }
    out->clock_ns = clock_us * NS_PER_US;
    out->message.vote_reply.granted = fixed->granted == 1;
    out->message.vote_reply.rolled_back = fixed->rolled_back;
    out->message.vote_reply.rolled_back_term = fixed->rolled_back_term;
    out->message.vote_reply.rolled_back_token = fixed->rolled_back_token;
    return WIRE_DROP_ok;
}

static enum wire_reason append_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct append_layout *fixed = &head->append;
    if (fixed->commit_index >= WIRE_COMMIT_LIMIT || (fixed->rolled_back & 1u) != 0) {
        return WIRE_DROP_bad_field;
    }
    struct entry_id prev = {fixed->prev_term, fixed->prev_index};
    out->message.append.stream_number = fixed->stream_number;
    out->message.append.prev = prev;
    out->message.append.commit_index = fixed->commit_index;
    out->message.append.heard_incarnation = fixed->heard_incarnation;
    out->message.append.rolled_back = fixed->rolled_back;
    return id_check(prev, head->header.term);
}

/* The used bytes of an entry end in its last page. */
static bool entry_used_bytes_fit(uint32_t used_bytes, uint32_t pages)
{
    uint32_t before_last = (pages - 1) * PAGE_BYTES;
    uint32_t least = pages == 1 ? ENTRY_BODY_OFFSET : before_last + 1;
    return used_bytes >= least && used_bytes <= before_last + PAGE_BYTES - PAGE_MARK_BYTES;
}

/* Whether the fragment fits the entry. A poll has no fragment. */
static bool entry_fragment_fits(const struct entry_layout *fixed, uint32_t payload_bytes)
{
    if (fixed->fragment_bytes < FRAGMENT_BYTES_MIN || fixed->fragment_bytes > FRAME_BYTES_MAX ||
        fixed->fragment_bytes % 8 != 0) {
        return false;
    }
    if (payload_bytes == 0) {
        return fixed->offset == 0;
    }
    uint32_t part_bytes = fixed->used_bytes - NODE_HEADER_BYTES;
    if (fixed->offset >= part_bytes || fixed->offset % fixed->fragment_bytes != 0) {
        return false;
    }
    uint32_t rest_bytes = part_bytes - fixed->offset;
    uint32_t whole_bytes = fixed->fragment_bytes;
    return payload_bytes == min_u32(rest_bytes, whole_bytes);
}

static enum wire_reason entry_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct entry_layout *fixed = &head->entry;
    struct entry_id id = {fixed->term, fixed->index};
    enum wire_reason reason = id_check(id, head->header.term);
    if (reason != WIRE_DROP_ok) {
        return reason;
    }
    if (id.index == 0 || fixed->previous_term > id.term ||
        (fixed->previous_term == 0) != (id.index == 1)) {
        return WIRE_DROP_bad_field;
    }
    if (fixed->reserved != 0 || fixed->pages < 1 || fixed->pages > ENTRY_PAGES_MAX ||
        !entry_used_bytes_fit(fixed->used_bytes, fixed->pages) ||
        !entry_fragment_fits(fixed, out->payload_bytes)) {
        return WIRE_DROP_bad_field;
    }
    if (fixed->position % PAGE_BYTES != 0 || fixed->position >= NUMBER_LIMIT ||
        fixed->commit_index >= NUMBER_LIMIT) {
        return WIRE_DROP_bad_field;
    }
    uint64_t last_page = fixed->pages - 1u;
    if (fixed->last_mark.position != ((fixed->position + last_page * PAGE_BYTES) | last_page) ||
        fixed->last_mark.term_low != (uint32_t)id.term) {
        return WIRE_DROP_bad_field;
    }
    out->entry = (struct wire_entry){
        .stream_number = fixed->stream_number,
        .fragment_bytes = fixed->fragment_bytes,
        .pages = fixed->pages,
        .used_bytes = fixed->used_bytes,
        .offset = fixed->offset,
        .id = id,
        .previous_term = fixed->previous_term,
        .position = fixed->position,
        .commit_index = fixed->commit_index,
        .last_mark = fixed->last_mark,
    };
    return WIRE_DROP_ok;
}

/* An entry for the repair of a log. It has no stream, and cannot be a poll. */
static enum wire_reason repair_entry_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct entry_layout *fixed = &head->entry;
    bool has_no_stream =
        fixed->stream_number == 0 && fixed->commit_index == 0 && out->payload_bytes > 0;
    return has_no_stream ? entry_decode(head, out) : WIRE_DROP_bad_field;
}

/* The term of the requested entry may be newer than this node's. */
static enum wire_reason repair_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct repair_reply_layout *fixed = &head->repair_reply;
    struct entry_id id = {fixed->term, fixed->index};
    struct entry_id last = {fixed->last_term, fixed->last_index};
    if (fixed->what >= WIRE_REPAIR_COUNT || id.index == 0 ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    out->repair_reply = (struct wire_repair_reply){.what = fixed->what, .id = id, .last = last};
    enum wire_reason reason = id_check(last, head->header.term);
    return reason == WIRE_DROP_ok ? id_check(id, NUMBER_LIMIT) : reason;
}

static enum wire_reason repair_request_decode(const struct head_layout *head,
                                              struct wire_frame *out)
{
    const struct repair_request_layout *fixed = &head->repair_request;
    struct entry_id id = {fixed->term, fixed->index};
    if (id.index == 0 || fixed->end_position == 0 || fixed->end_position % PAGE_BYTES != 0 ||
        fixed->end_position >= NUMBER_LIMIT) {
        return WIRE_DROP_bad_field;
    }
    out->repair_request =
        (struct wire_repair_request){.id = id, .end_position = fixed->end_position};
    return id_check(id, head->header.term);
}

[[gnu::cold, gnu::noinline]] static enum wire_reason gaps_decode(struct wire_frame *out)
{
    struct wire_ack *ack = &out->ack;
    ack->gaps = out->payload;
    ack->gap_count = out->payload_bytes / (uint32_t)sizeof(struct wire_gap);
    if (ack->echo == 0 || out->payload_bytes % sizeof(struct wire_gap) != 0) {
        return WIRE_DROP_bad_field;
    }
    uint64_t end = 1;
    for (uint32_t i = 0; i < ack->gap_count; i++) {
        const struct wire_gap gap = wire_gap_at(ack, i);
        if (gap.distance < end || gap.count == 0 || gap.bitmap == 0) {
            return WIRE_DROP_bad_field;
        }
        end = (uint64_t)gap.distance + gap.count;
    }
    return end <= REASSEMBLY_MAX + 1 ? WIRE_DROP_ok : WIRE_DROP_bad_field;
}

static enum wire_reason ack_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct ack_layout *fixed = &head->ack;
    uint64_t echo = (fixed->flags & ACK_ECHO) != 0 ? fixed->hint_index : 0;
    struct entry_id hint = {fixed->hint_term, fixed->hint_index - echo};
    struct entry_id threshold = {fixed->threshold_term, fixed->threshold_index};
    enum wire_reason reason = id_check(hint, head->header.term);
    reason = reason == WIRE_DROP_ok ? id_check(threshold, head->header.term) : reason;
    if (reason != WIRE_DROP_ok) {
        return reason;
    }
    if ((fixed->flags & ACK_ECHO) != 0 &&
        (echo == 0 || (fixed->flags & (ACK_MATCHED | ACK_MISSING)) != ACK_MATCHED)) {
        return WIRE_DROP_bad_field;
    }
    if ((fixed->flags & ~(ACK_WANTS_COMMITS | ACK_ECHO)) >
        (ACK_MATCHED | ACK_BOOTSTRAPPED | ACK_CLOCK)) {
        return WIRE_DROP_bad_field; /* Also ACK_CLOCK with ACK_MISSING. */
    }
    if (fixed->frame_bytes != 0 &&
        (fixed->frame_bytes < ENTRY_FRAME_BYTES_MIN || fixed->frame_bytes > FRAME_BYTES_MAX)) {
        return WIRE_DROP_bad_field;
    }
    bool has_missing = (fixed->flags & ACK_MISSING) != 0;
    bool has_clock = (fixed->flags & ACK_CLOCK) != 0;
    out->clock_ns = has_clock ? fixed->missing_bitmap : 0;
    if (has_missing != (fixed->missing_index != 0) ||
        (has_missing || has_clock) != (fixed->missing_bitmap != 0) || out->clock_ns > TIME_NS_MAX) {
        return WIRE_DROP_bad_field;
    }
    if (fixed->durable_index > fixed->verified_index || fixed->credit_position % PAGE_BYTES != 0 ||
        fixed->space_position % PAGE_BYTES != 0) {
        return WIRE_DROP_bad_field;
    }
    if ((fixed->verified_index | fixed->received_index | fixed->credit_position |
         fixed->space_position | fixed->missing_index) >= NUMBER_LIMIT) {
        return WIRE_DROP_bad_field;
    }
    out->ack = (struct wire_ack){
        .stream_number = fixed->stream_number,
        .matched = (fixed->flags & ACK_MATCHED) != 0,
        .bootstrapped = (fixed->flags & ACK_BOOTSTRAPPED) != 0,
        .has_missing = has_missing,
        .wants_commits = (fixed->flags & ACK_WANTS_COMMITS) != 0,
        .probe = fixed->probe,
        .frame_bytes = fixed->frame_bytes,
        .hint = hint,
        .threshold = threshold,
        .verified_index = fixed->verified_index,
        .durable_index = fixed->durable_index,
        .received_index = fixed->received_index,
        .credit_position = fixed->credit_position,
        .space_position = fixed->space_position,
        .missing_index = fixed->missing_index,
        .missing_bitmap = has_missing ? fixed->missing_bitmap : 0,
        .echo = echo,
    };
    return LIKELY(out->payload_bytes == 0) ? WIRE_DROP_ok : gaps_decode(out);
}

static enum wire_reason probe_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct probe_layout *fixed = &head->probe;
    if (fixed->number == 0 || !wire_all_zero(fixed->reserved, sizeof fixed->reserved) ||
        !wire_all_zero(out->payload, out->payload_bytes)) {
        return WIRE_DROP_bad_field;
    }
    out->probe =
        (struct wire_probe){.stream_number = fixed->stream_number, .number = fixed->number};
    return WIRE_DROP_ok;
}

static enum wire_reason part_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct snapshot_layout *fixed = &head->snapshot;
    out->snapshot = (struct wire_snapshot){
        .last = {fixed->last_term, fixed->last_index},
        .position = fixed->position,
        .start_offset = fixed->start_offset,
        .crc = fixed->crc,
        .bytes = fixed->bytes,
        .part = fixed->piece,
        .incomplete = fixed->incomplete == 1,
    };
    /* Every entry takes at least a page, and a superblock must hold the numbers. */
    if (fixed->last_index == 0 || fixed->last_index > fixed->position / PAGE_BYTES ||
        fixed->position % PAGE_BYTES != 0 ||
        (fixed->position | fixed->start_offset) >= WIRE_COMMIT_LIMIT) {
        return WIRE_DROP_bad_field;
    }
    if (fixed->incomplete > 1 || fixed->bytes > SNAPSHOT_BYTES_MAX ||
        fixed->piece >= wire_snapshot_parts(&out->snapshot) ||
        out->payload_bytes != wire_snapshot_part_bytes(&out->snapshot)) {
        return WIRE_DROP_bad_field;
    }
    return id_check(out->snapshot.last, head->header.term);
}

enum wire_reason wire_fixed_decode(const struct head_layout *head, struct wire_frame *out)
{
    switch (head->header.kind) {
    case WIRE_PRE_VOTE:
    case WIRE_VOTE:
        return vote_decode(head, out);
    case WIRE_PRE_VOTE_REPLY:
    case WIRE_VOTE_REPLY:
        return vote_reply_decode(head, out);
    case WIRE_APPEND:
        return append_decode(head, out);
    case WIRE_ENTRY:
        return entry_decode(head, out);
    case WIRE_ACK:
        return ack_decode(head, out);
    case WIRE_TIMEOUT_NOW:
        return timeout_now_decode(head, out);
    case WIRE_PROBE:
        return probe_decode(head, out);
    case WIRE_REPAIR_REQUEST:
        return repair_request_decode(head, out);
    case WIRE_REPAIR_ENTRY:
        return repair_entry_decode(head, out);
    case WIRE_REPAIR_REPLY:
        return repair_reply_decode(head, out);
    case WIRE_SNAPSHOT:
        return part_decode(head, out);
    default:
        return wire_client_decode(head, out);
    }
}

static void entry_encode(const struct wire_entry *entry, struct entry_layout *fixed)
{
    ASSERT(entry->fragment_bytes % 8 == 0);
    ASSERT(entry->id.index > 0);
    fixed->stream_number = entry->stream_number;
    fixed->fragment_bytes = entry->fragment_bytes;
    fixed->pages = entry->pages;
    fixed->used_bytes = entry->used_bytes;
    fixed->offset = entry->offset;
    fixed->term = entry->id.term;
    fixed->index = entry->id.index;
    fixed->previous_term = entry->previous_term;
    fixed->position = entry->position;
    fixed->commit_index = entry->commit_index;
    fixed->last_mark = entry->last_mark;
}

static void ack_encode(const struct wire_ack *ack, uint64_t clock_ns, struct ack_layout *fixed)
{
    ASSERT(ack->durable_index <= ack->verified_index);
    ASSERT(ack->credit_position % PAGE_BYTES == 0);
    fixed->stream_number = ack->stream_number;
    fixed->flags =
        (uint8_t)((ack->matched ? ACK_MATCHED : 0) | (ack->bootstrapped ? ACK_BOOTSTRAPPED : 0) |
                  (ack->wants_commits ? ACK_WANTS_COMMITS : 0) | (ack->echo != 0 ? ACK_ECHO : 0) |
                  (ack->has_missing ? ACK_MISSING
                   : clock_ns != 0  ? ACK_CLOCK
                                    : 0));
    fixed->probe = ack->probe;
    fixed->frame_bytes = ack->frame_bytes;
    fixed->hint_term = ack->hint.term;
    fixed->hint_index = ack->echo != 0 ? ack->echo : ack->hint.index;
    fixed->verified_index = ack->verified_index;
    fixed->durable_index = ack->durable_index;
    fixed->received_index = ack->received_index;
    fixed->credit_position = ack->credit_position;
    fixed->space_position = ack->space_position;
    fixed->missing_index = ack->has_missing ? ack->missing_index : 0;
    fixed->missing_bitmap = ack->has_missing ? ack->missing_bitmap : clock_ns;
    fixed->threshold_term = ack->threshold.term;
    fixed->threshold_index = ack->threshold.index;
}

static void vote_reply_encode(const struct wire_frame *frame, struct vote_reply_layout *fixed)
{
    const struct raft_message *message = &frame->message;
    uint64_t clock_us = frame->clock_ns / NS_PER_US;
    memcpy(fixed->clock_us, &clock_us, sizeof fixed->clock_us);
    fixed->granted = message->vote_reply.granted ? 1 : 0;
    fixed->rolled_back = message->vote_reply.rolled_back;
    fixed->rolled_back_term = message->vote_reply.rolled_back_term;
    fixed->rolled_back_token = message->vote_reply.rolled_back_token;
}

static void append_encode(const struct raft_message *message, struct append_layout *fixed)
{
    fixed->stream_number = message->append.stream_number;
    fixed->heard_incarnation = message->append.heard_incarnation;
    fixed->prev_term = message->append.prev.term;
    fixed->prev_index = message->append.prev.index;
    fixed->commit_index = message->append.commit_index;
    fixed->rolled_back = message->append.rolled_back;
}

static void part_encode(const struct wire_snapshot *snapshot, struct snapshot_layout *fixed)
{
    fixed->last_term = snapshot->last.term;
    fixed->last_index = snapshot->last.index;
    fixed->position = snapshot->position;
    fixed->start_offset = snapshot->start_offset;
    fixed->crc = snapshot->crc;
    fixed->bytes = snapshot->bytes;
    fixed->piece = snapshot->part;
    fixed->incomplete = snapshot->incomplete ? 1 : 0;
}

void wire_fixed_encode(const struct wire_frame *frame, struct head_layout *head)
{
    switch (head->header.kind) {
    case WIRE_PRE_VOTE:
    case WIRE_VOTE:
        head->vote.last_term = frame->message.vote.last.term;
        head->vote.last_index = frame->message.vote.last.index;
        head->vote.transfer = frame->message.vote.transfer ? 1 : 0;
        return;
    case WIRE_PRE_VOTE_REPLY:
    case WIRE_VOTE_REPLY:
        vote_reply_encode(frame, &head->vote_reply);
        return;
    case WIRE_APPEND:
        append_encode(&frame->message, &head->append);
        return;
    case WIRE_ENTRY:
        entry_encode(&frame->entry, &head->entry);
        return;
    case WIRE_ACK:
        ack_encode(&frame->ack, frame->clock_ns, &head->ack);
        return;
    case WIRE_TIMEOUT_NOW:
        head->timeout_now.last_term = frame->message.timeout_now.last.term;
        head->timeout_now.last_index = frame->message.timeout_now.last.index;
        return;
    case WIRE_PROBE:
        ASSERT(frame->probe.number > 0);
        head->probe.stream_number = frame->probe.stream_number;
        head->probe.number = frame->probe.number;
        return;
    case WIRE_REPAIR_REQUEST:
        head->repair_request.term = frame->repair_request.id.term;
        head->repair_request.index = frame->repair_request.id.index;
        head->repair_request.end_position = frame->repair_request.end_position;
        return;
    case WIRE_REPAIR_ENTRY:
        ASSERT(frame->entry.stream_number == 0);
        entry_encode(&frame->entry, &head->entry);
        return;
    case WIRE_REPAIR_REPLY:
        head->repair_reply.what = frame->repair_reply.what;
        head->repair_reply.term = frame->repair_reply.id.term;
        head->repair_reply.index = frame->repair_reply.id.index;
        head->repair_reply.last_term = frame->repair_reply.last.term;
        head->repair_reply.last_index = frame->repair_reply.last.index;
        return;
    case WIRE_SNAPSHOT:
        part_encode(&frame->snapshot, &head->snapshot);
        return;
    default:
        wire_client_encode(frame, head);
        return;
    }
}
