/* frames.c: see frames.h.
 */
#include "tests/support/frames.h"

#include "engine/base/crc.h"
#include "tests/support/client_frames.h"

#include <string.h>

const enum wire_kind frame_kinds[] = {
    WIRE_PRE_VOTE,   WIRE_PRE_VOTE_REPLY, WIRE_VOTE,         WIRE_VOTE_REPLY,
    WIRE_APPEND,     WIRE_ENTRY,          WIRE_ACK,          WIRE_TIMEOUT_NOW,
    WIRE_REQUEST,    WIRE_REPLY,          WIRE_READ,         WIRE_READ_REPLY,
    WIRE_STATUS,     WIRE_STATUS_REPLY,   WIRE_OPEN,         WIRE_OPEN_REPLY,
    WIRE_TRANSFER,   WIRE_TRANSFER_REPLY, WIRE_STATS,        WIRE_STATS_REPLY,
    WIRE_PROBE,      WIRE_REPAIR_REQUEST, WIRE_REPAIR_ENTRY, WIRE_REPAIR_REPLY,
    WIRE_UPGRADE,    WIRE_UPGRADE_REPLY,  WIRE_SESSIONS,     WIRE_SESSIONS_REPLY,
    WIRE_END,        WIRE_SNAPSHOT,       WIRE_TRIM,         WIRE_TRIM_REPLY,
    WIRE_MEMBERS,    WIRE_MEMBERS_REPLY,  WIRE_CHANGE,       WIRE_CHANGE_REPLY,
    WIRE_POSITION,   WIRE_POSITION_REPLY, WIRE_LEAVE,        WIRE_RECEIPT,
    WIRE_READ_RANGE, WIRE_READ_PROOF,     WIRE_PATH,         WIRE_PATH_REPLY,
};
const uint32_t frame_kind_count = sizeof frame_kinds / sizeof frame_kinds[0];
constexpr uint32_t FRAME_KIND_AT = 6;
constexpr uint32_t FRAME_CRC_AT = 16;

static uint64_t page_aligned(struct prng *prng)
{
    return number_random(prng, 0, (NUMBER_LIMIT - 1) / PAGE_BYTES) * PAGE_BYTES;
}

static struct entry_id id_random(struct prng *prng, uint64_t term_max, bool may_be_empty)
{
    if (may_be_empty && prng_chance(prng, 100000)) {
        return (struct entry_id){0, 0};
    }
    return (struct entry_id){number_random(prng, 1, term_max),
                             number_random(prng, 1, NUMBER_LIMIT - 1)};
}

static void header_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame)
{
    bool from_client = kind == WIRE_REQUEST || kind == WIRE_READ || kind == WIRE_STATUS ||
                       kind == WIRE_OPEN || kind == WIRE_TRANSFER || kind == WIRE_STATS ||
                       kind == WIRE_UPGRADE || kind == WIRE_SESSIONS || kind == WIRE_END ||
                       kind == WIRE_TRIM || kind == WIRE_MEMBERS || kind == WIRE_CHANGE ||
                       kind == WIRE_POSITION || kind == WIRE_LEAVE || kind == WIRE_READ_RANGE ||
                       kind == WIRE_PATH;
    bool to_client = kind >= WIRE_REQUEST && !from_client;
    struct wire_header *header = &frame->header;
    header->kind = (uint8_t)kind;
    header->from = from_client ? 0 : (uint8_t)prng_between(prng, 1, 30);
    header->to = to_client ? 0 : (uint8_t)prng_between(prng, 31, 62);
    header->group = (uint16_t)prng_below(prng, 1000);
    header->cluster = prng_next(prng) | 2;
    header->from_store = prng_next(prng) | 1;
    header->from_incarnation = from_client ? 0 : number_random(prng, 1, UINT64_MAX);
    header->to_incarnation = prng_chance(prng, 500000) ? 0 : prng_next(prng) | 2;
    header->term = kind >= WIRE_REQUEST ? 0 : number_random(prng, 1, NUMBER_LIMIT - 1);
    header->token = prng_next(prng);
    if (kind <= WIRE_APPEND || kind == WIRE_TIMEOUT_NOW) {
        struct raft_message *message = &frame->message;
        message->kind =
            kind == WIRE_TIMEOUT_NOW ? RAFT_TIMEOUT_NOW : (enum raft_message_kind)(kind - 1);
        message->from = header->from;
        message->to = header->to;
        message->from_store = header->from_store;
        message->from_incarnation = header->from_incarnation;
        message->term = header->term;
        message->token = header->token;
    }
}

static void entry_random(struct prng *prng, struct wire_frame *frame)
{
    struct wire_entry *entry = &frame->entry;
    entry->stream_number = (uint32_t)prng_next(prng);
    entry->fragment_bytes = (uint16_t)(prng_between(prng, FRAGMENT_BYTES_MIN / 8, 8032 / 8) * 8);
    entry->pages = (uint8_t)prng_between(prng, 1, ENTRY_PAGES_MAX);
    uint32_t least = entry->pages == 1 ? 0 : entry_body_bytes_max(entry->pages - 1u) + 1;
    uint32_t body_bytes = (uint32_t)prng_between(prng, least, entry_body_bytes_max(entry->pages));
    entry->used_bytes = entry_used_bytes(body_bytes);
    entry->id = id_random(prng, frame->header.term, false);
    entry->previous_term = entry->id.index == 1 ? 0 : number_random(prng, 1, entry->id.term);
    entry->position = page_aligned(prng) / 2 / PAGE_BYTES * PAGE_BYTES;
    entry->commit_index = number_random(prng, 0, NUMBER_LIMIT - 1);
    uint64_t last_page = entry->pages - 1u;
    entry->last_mark.position = (entry->position + last_page * PAGE_BYTES) | last_page;
    entry->last_mark.term_low = (uint32_t)entry->id.term;
    entry->last_mark.crc = (uint32_t)prng_next(prng);
    if (prng_chance(prng, 100000)) {
        return; /* A poll. */
    }
    uint32_t part_bytes = entry->used_bytes - NODE_HEADER_BYTES;
    uint32_t fragments = (part_bytes + entry->fragment_bytes - 1) / entry->fragment_bytes;
    entry->offset = (uint32_t)prng_below(prng, fragments) * entry->fragment_bytes;
    uint32_t rest_bytes = part_bytes - entry->offset;
    frame->payload_bytes = rest_bytes < entry->fragment_bytes ? rest_bytes : entry->fragment_bytes;
}

static void snapshot_random(struct prng *prng, struct wire_frame *frame)
{
    struct wire_snapshot *snapshot = &frame->snapshot;
    uint64_t pages = prng_between(prng, 1, WIRE_COMMIT_LIMIT / PAGE_BYTES - 1);
    snapshot->last.term = prng_between(prng, 1, frame->header.term);
    snapshot->last.index = prng_between(prng, 1, pages);
    snapshot->position = pages * PAGE_BYTES;
    snapshot->start_offset = prng_below(prng, WIRE_COMMIT_LIMIT);
    snapshot->crc = (uint32_t)prng_next(prng);
    snapshot->bytes = (uint16_t)prng_between(prng, 1, SNAPSHOT_BYTES_MAX);
    snapshot->part = (uint8_t)prng_below(prng, wire_snapshot_parts(snapshot));
    snapshot->incomplete = prng_below(prng, 2) == 0;
    frame->payload_bytes = wire_snapshot_part_bytes(snapshot);
}

static void repair_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame)
{
    if (kind == WIRE_REPAIR_REQUEST) {
        frame->repair_request.id = id_random(prng, frame->header.term, false);
        frame->repair_request.end_position = page_aligned(prng) / 2 / PAGE_BYTES * PAGE_BYTES;
        frame->repair_request.end_position += PAGE_BYTES;
        return;
    }
    if (kind == WIRE_REPAIR_REPLY) {
        frame->repair_reply.id = id_random(prng, NUMBER_LIMIT - 1, false);
        frame->repair_reply.what = (uint8_t)prng_below(prng, WIRE_REPAIR_COUNT);
        frame->repair_reply.last = id_random(prng, frame->header.term, true);
        return;
    }
    while (frame->payload_bytes == 0) { /* At least one byte, because it is not a poll. */
        memset(&frame->entry, 0, sizeof frame->entry);
        entry_random(prng, frame);
    }
    frame->entry.stream_number = 0;
    frame->entry.commit_index = 0;
}

static void ack_random(struct prng *prng, struct wire_frame *frame)
{
    struct wire_ack *ack = &frame->ack;
    ack->stream_number = (uint32_t)prng_next(prng);
    ack->matched = prng_chance(prng, 500000);
    ack->bootstrapped = prng_chance(prng, 500000);
    ack->has_missing = prng_chance(prng, 500000);
    ack->wants_commits = ack->stream_number % 3 == 0;
    ack->probe = (uint8_t)prng_next(prng);
    ack->frame_bytes = prng_chance(prng, 200000)
                           ? 0
                           : (uint16_t)prng_between(prng, ENTRY_FRAME_BYTES_MIN, FRAME_BYTES_MAX);
    ack->hint = id_random(prng, frame->header.term, true);
    ack->threshold = id_random(prng, frame->header.term, true);
    ack->verified_index = number_random(prng, 0, NUMBER_LIMIT - 1);
    ack->durable_index = ack->verified_index == 0 ? 0 : number_random(prng, 0, ack->verified_index);
    ack->received_index = number_random(prng, 0, NUMBER_LIMIT - 1);
    ack->credit_position = page_aligned(prng);
    ack->space_position = page_aligned(prng);
    if (ack->has_missing) {
        ack->missing_index = number_random(prng, 1, NUMBER_LIMIT - 1);
        ack->missing_bitmap = prng_next(prng) | 1;
    } else if (ack->stream_number % 2 == 1) {
        frame->clock_ns = ack->received_index / 3;
    }
    if (ack->matched && !ack->has_missing && ack->probe % 2 == 1) {
        ack->hint = (struct entry_id){0};
        ack->echo = ack->verified_index + 1;
    }
}

static void probe_random(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    frame->probe.stream_number = (uint32_t)prng_next(prng);
    frame->probe.number = (uint8_t)prng_between(prng, 1, UINT8_MAX);
    frame->payload_bytes =
        (uint32_t)prng_below(prng, FRAME_BYTES_MAX - wire_head_bytes(WIRE_PROBE) + 1);
    memset(payload, 0, frame->payload_bytes);
}

static void vote_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame)
{
    if (kind == WIRE_TIMEOUT_NOW) {
        frame->message.timeout_now.last = id_random(prng, frame->header.term, false);
        return;
    }
    frame->message.vote.last = id_random(prng, frame->header.term, true);
    frame->message.vote.transfer = kind == WIRE_VOTE && prng_chance(prng, 500000);
}

static void vote_reply_random(struct prng *prng, struct raft_message *message)
{
    message->vote_reply.granted = prng_chance(prng, 500000);
    message->vote_reply.rolled_back = prng_next(prng) & ~1ull;
    message->vote_reply.rolled_back_term = number_random(prng, 0, NUMBER_LIMIT - 1);
    message->vote_reply.rolled_back_token = prng_next(prng);
}

static void append_random(struct prng *prng, struct raft_message *message, uint64_t term)
{
    message->append.stream_number = (uint32_t)prng_next(prng);
    message->append.heard_incarnation = (uint32_t)prng_next(prng);
    message->append.rolled_back = prng_next(prng) & ~1ull;
    message->append.prev = id_random(prng, term, true);
    message->append.commit_index = number_random(prng, 0, WIRE_COMMIT_LIMIT - 1);
}

void frame_random(struct prng *prng,
                  enum wire_kind kind,
                  struct wire_frame *frame,
                  uint8_t *payload)
{
    memset(frame, 0, sizeof *frame);
    header_random(prng, kind, frame);
    frame->payload = memset(payload, 0xa5, FRAME_BYTES_MAX);
    switch (kind) {
    case WIRE_PRE_VOTE:
    case WIRE_VOTE:
    case WIRE_TIMEOUT_NOW:
        vote_random(prng, kind, frame);
        return;
    case WIRE_PRE_VOTE_REPLY:
    case WIRE_VOTE_REPLY:
        vote_reply_random(prng, &frame->message);
        frame->clock_ns = kind == WIRE_VOTE_REPLY ? frame->header.token / 2000 * 1000 : 0;
        return;
    case WIRE_APPEND:
        append_random(prng, &frame->message, frame->header.term);
        return;
    case WIRE_ENTRY:
        entry_random(prng, frame);
        return;
    case WIRE_REPAIR_REQUEST:
    case WIRE_REPAIR_ENTRY:
    case WIRE_REPAIR_REPLY:
        repair_random(prng, kind, frame);
        return;
    case WIRE_SNAPSHOT:
        snapshot_random(prng, frame);
        return;
    case WIRE_ACK:
        ack_random(prng, frame);
        return;
    case WIRE_PROBE:
        probe_random(prng, frame, payload);
        return;
    default:
        client_frame_random(prng, kind, frame, payload);
    }
}

void frame_receiver(const struct wire_frame *frame, struct wire_self *self)
{
    *self = (struct wire_self){
        .cluster = frame->header.cluster,
        .incarnation = frame->header.to_incarnation == 0 ? 77 : frame->header.to_incarnation,
        .group = frame->header.group,
        .node = frame->header.to,
        .peers = frame->header.from == 0 ? 0 : 1ull << frame->header.from,
    };
}

uint32_t frame_write(const struct wire_frame *frame, uint8_t *bytes)
{
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    uint32_t head_bytes = wire_encode(frame, head);
    memcpy(bytes, head, head_bytes);
    if (frame->payload_bytes > 0) {
        memcpy(bytes + head_bytes, frame->payload, frame->payload_bytes);
    }
    return head_bytes + frame->payload_bytes;
}

void frame_reseal(uint8_t *bytes, uint32_t frame_bytes)
{
    if (frame_bytes < WIRE_HEADER_BYTES) {
        return;
    }
    uint8_t kind = bytes[FRAME_KIND_AT];
    uint32_t covered = frame_bytes;
    for (uint32_t i = 0; i < frame_kind_count; i++) {
        if (frame_kinds[i] == kind && kind < WIRE_REQUEST && kind != WIRE_SNAPSHOT &&
            kind != WIRE_ACK) {
            covered = wire_head_bytes(frame_kinds[i]);
        }
    }
    if (covered > frame_bytes) {
        return;
    }
    memcpy(bytes + 12, &frame_bytes, sizeof frame_bytes);
    memset(bytes + FRAME_CRC_AT, 0, 4);
    uint32_t crc = crc32c(0, bytes, covered);
    memcpy(bytes + FRAME_CRC_AT, &crc, sizeof crc);
}

static bool message_equal(const struct wire_frame *a, const struct wire_frame *b)
{
    const struct raft_message *x = &a->message;
    const struct raft_message *y = &b->message;
    if (x->kind != y->kind || x->from != y->from || x->to != y->to || x->term != y->term ||
        x->from_store != y->from_store || x->from_incarnation != y->from_incarnation ||
        x->token != y->token) {
        return false;
    }
    switch (x->kind) {
    case RAFT_PRE_VOTE:
    case RAFT_VOTE:
        return memcmp(&x->vote.last, &y->vote.last, sizeof x->vote.last) == 0 &&
               x->vote.transfer == y->vote.transfer;
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY:
        return x->vote_reply.granted == y->vote_reply.granted &&
               x->vote_reply.rolled_back == y->vote_reply.rolled_back &&
               x->vote_reply.rolled_back_term == y->vote_reply.rolled_back_term &&
               x->vote_reply.rolled_back_token == y->vote_reply.rolled_back_token;
    case RAFT_APPEND:
        return x->append.stream_number == y->append.stream_number &&
               memcmp(&x->append.prev, &y->append.prev, sizeof x->append.prev) == 0 &&
               x->append.commit_index == y->append.commit_index &&
               x->append.heard_incarnation == y->append.heard_incarnation &&
               x->append.rolled_back == y->append.rolled_back;
    case RAFT_TIMEOUT_NOW:
        return memcmp(&x->timeout_now, &y->timeout_now, sizeof x->timeout_now) == 0;
    case RAFT_APPEND_REPLY:
        break;
    }
    return false;
}

/* Compares the encoded heads. The tests of the layout show that every field is encoded, so this
 * shows that decoding loses none. */
bool frame_equal(const struct wire_frame *a, const struct wire_frame *b)
{
    uint8_t heads[2][WIRE_HEAD_BYTES_MAX] = {{0}};
    if (wire_encode(a, heads[0]) != wire_encode(b, heads[1]) ||
        memcmp(heads[0], heads[1], WIRE_HEAD_BYTES_MAX) != 0) {
        return false;
    }
    bool is_message = a->header.kind <= WIRE_APPEND || a->header.kind == WIRE_TIMEOUT_NOW;
    if (is_message && !message_equal(a, b)) {
        return false;
    }
    return a->payload_bytes == b->payload_bytes &&
           (a->payload_bytes == 0 || memcmp(a->payload, b->payload, a->payload_bytes) == 0);
}
