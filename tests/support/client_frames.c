/* client_frames.c: see client_frames.h. */
#include "tests/support/client_frames.h"

#include "tests/support/frames.h"

#include "tests/support/member_frames.h"

#include <stddef.h>
#include <string.h>

uint64_t number_random(struct prng *prng, uint64_t low, uint64_t high)
{
    uint64_t span = high - low;
    uint64_t bits = prng_below(prng, 64);
    uint64_t value = prng_next(prng) & ((2ull << bits) - 1);
    return low + (value > span ? prng_below(prng, span + 1) : value);
}

static void read_request_random(struct prng *prng, struct wire_frame *frame)
{
    frame->read.offset = number_random(prng, 0, NUMBER_LIMIT - 1);
    frame->read.skip = (uint32_t)prng_below(prng, RECORD_BYTES_MAX + 1);
    frame->read.frame_bytes =
        prng_chance(prng, 200000)
            ? 0
            : (uint16_t)prng_between(prng, ENTRY_FRAME_BYTES_MIN, FRAME_BYTES_MAX);
    frame->read.linearizable = prng_chance(prng, 500000);
    frame->read.waits = prng_chance(prng, 500000);
    if (!frame->read.linearizable && !frame->read.waits && frame->read.offset % 2 == 1) {
        frame->read.by_time = true;
        frame->read.skip = 0;
    }
}

/* Write as many random records as fit. Returns their size in bytes. */
static uint32_t records_random(struct prng *prng,
                               uint8_t *payload,
                               uint32_t bytes_max,
                               struct wire_request *request)
{
    uint32_t at = 0;
    uint32_t count = (uint32_t)prng_between(prng, 1, 40);
    for (uint32_t i = 0; i < count; i++) {
        struct record_header record = {
            .bytes = (uint32_t)prng_below(prng, 300),
            .session = request->session,
            .sequence = request->first_sequence + i,
        };
        uint32_t whole_bytes = record_body_bytes(record.bytes);
        if (bytes_max - at < whole_bytes) {
            break;
        }
        memset(payload + at, 0, whole_bytes);
        memcpy(payload + at, &record, sizeof record);
        for (uint32_t j = 0; j < record.bytes; j++) {
            payload[at + RECORD_HEADER_BYTES + j] = (uint8_t)prng_next(prng);
        }
        at += whole_bytes;
        request->record_count++;
    }
    return at;
}

static void request_random(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    struct wire_request *request = &frame->request;
    request->session = prng_chance(prng, 500000) ? 0 : prng_next(prng) | 1;
    request->epoch = request->session == 0 ? 0 : (uint32_t)number_random(prng, 1, UINT32_MAX);
    request->first_sequence = number_random(prng, 1, NUMBER_LIMIT / 2);
    request->conditional = prng_chance(prng, 300000);
    request->expected_offset = request->conditional ? number_random(prng, 0, NUMBER_LIMIT - 1) : 0;
    request->pipelined = request->session != 0 && prng_chance(prng, 500000);
    request->asks = request->pipelined && prng_chance(prng, 500000);
    request->wants_next = request->pipelined && prng_chance(prng, 500000);
    request->early = request->pipelined && prng_chance(prng, 500000);
    uint32_t part_bytes = wire_request_bytes(FRAME_BYTES_MAX);
    if (prng_chance(prng, 700000)) {
        frame->payload_bytes = records_random(prng, payload, part_bytes, request);
        request->request_bytes = frame->payload_bytes;
        return;
    }
    part_bytes = (uint32_t)prng_between(prng, FRAGMENT_BYTES_MIN / 8, part_bytes / 8) * 8;
    request->record_count =
        request->pipelined ? (uint32_t)number_random(prng, 1, REQUEST_RECORDS_MAX) : 1;
    request->request_bytes =
        (uint32_t)prng_between(prng, part_bytes / 8 + 1, record_body_bytes(RECORD_BYTES_MAX) / 8) *
        8;
    uint32_t fragments = (request->request_bytes + part_bytes - 1) / part_bytes;
    request->offset = (uint32_t)prng_below(prng, fragments) * part_bytes;
    uint32_t rest_bytes = request->request_bytes - request->offset;
    frame->payload_bytes = rest_bytes < part_bytes ? rest_bytes : part_bytes;
    memset(payload, 0x5a, frame->payload_bytes);
}

static void reply_random(struct prng *prng, struct wire_frame *frame)
{
    frame->reply = (struct wire_reply){
        .session = prng_next(prng),
        .first_sequence = number_random(prng, 0, NUMBER_LIMIT - 1),
        .first_offset = number_random(prng, 0, NUMBER_LIMIT - 1),
        .record_count = (uint32_t)prng_between(prng, 1, ENTRY_RECORDS_MAX),
        .status = (uint8_t)prng_below(prng, WIRE_STATUS_COUNT),
        .leader = (uint8_t)prng_below(prng, 64),
    };
    frame->reply.early = frame->reply.status == WIRE_OK && prng_chance(prng, 500000);
    if (frame->reply.status == WIRE_GAP || frame->reply.status == WIRE_CONDITION) {
        frame->reply.detail = number_random(prng, 0, NUMBER_LIMIT - 1);
    }
}

static void open_request_random(struct prng *prng, struct wire_frame *frame)
{
    frame->open.epoch = (uint32_t)number_random(prng, 0, UINT32_MAX);
    frame->open.name_bytes = (uint8_t)prng_below(prng, SESSION_NAME_MAX + 1);
    for (uint32_t i = 0; i < frame->open.name_bytes; i++) {
        frame->open.name[i] = (uint8_t)prng_next(prng);
    }
}

static void open_reply_random(struct prng *prng, struct wire_frame *frame)
{
    static const uint8_t statuses[] = {WIRE_OK, WIRE_BUSY, WIRE_FULL, WIRE_NOT_LEADER, WIRE_FENCED};
    struct wire_open_reply *reply = &frame->open_reply;
    reply->status = statuses[prng_below(prng, sizeof statuses)];
    reply->leader = (uint8_t)prng_below(prng, 64);
    if (reply->status == WIRE_OK || reply->status == WIRE_FENCED) {
        reply->epoch = (uint32_t)number_random(prng, 1, UINT32_MAX);
    }
    if (reply->status == WIRE_OK) {
        reply->session = number_random(prng, 1, NUMBER_LIMIT - 1);
        reply->next_sequence = number_random(prng, 1, NUMBER_LIMIT - 1);
    }
}

static void open_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame)
{
    if (kind == WIRE_OPEN) {
        open_request_random(prng, frame);
    } else {
        open_reply_random(prng, frame);
    }
}

static void transfer_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame)
{
    if (kind == WIRE_TRANSFER) {
        frame->transfer.to = (uint8_t)prng_below(prng, NODE_ID_MAX + 1);
        return;
    }
    frame->transfer_reply = (struct wire_transfer_reply){
        .outcome = (uint8_t)prng_below(prng, RAFT_TRANSFER_NO_VOTER_HEARD + 1),
        .leader = (uint8_t)prng_below(prng, 64),
        .to = (uint8_t)prng_below(prng, 64),
    };
}

static void upgrade_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame)
{
    if (kind == WIRE_UPGRADE) {
        frame->upgrade.level = (uint32_t)prng_next(prng);
        frame->upgrade.remove = (uint8_t)(frame->upgrade.level % (NODE_ID_MAX + 1));
        return;
    }
    struct wire_upgrade_reply *reply = &frame->upgrade_reply;
    reply->outcome = (uint8_t)prng_below(prng, WIRE_UPGRADE_OUTCOME_COUNT);
    reply->leader = (uint8_t)prng_below(prng, NODE_ID_MAX + 1);
    reply->level = (uint32_t)number_random(prng, 1, UINT32_MAX);
    reply->wanted = (uint32_t)number_random(prng, 1, UINT32_MAX);
    if (reply->outcome == WIRE_UPGRADE_ASKING || reply->outcome == WIRE_UPGRADE_OLDER) {
        reply->nodes = number_random(prng, 1, NUMBER_LIMIT - 1) << 1;
    }
}

/* A session whose id is above `before`. */
static struct wire_session session_random(struct prng *prng, uint64_t before)
{
    struct wire_session session = {
        .session = before + number_random(prng, 1, NUMBER_LIMIT / 64),
        .next_sequence = number_random(prng, 1, NUMBER_LIMIT - 1),
        .epoch = (uint32_t)number_random(prng, 1, UINT32_MAX),
        .name_bytes = (uint8_t)prng_between(prng, 1, SESSION_NAME_MAX),
    };
    if (session.next_sequence > 1) {
        session.end_offset = number_random(prng, 0, NUMBER_LIMIT - 1);
    }
    for (uint32_t i = 0; i < session.name_bytes; i++) {
        session.name[i] = (uint8_t)prng_next(prng);
    }
    return session;
}

static void
sessions_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame, uint8_t *payload)
{
    if (kind == WIRE_SESSIONS) {
        frame->sessions.after = number_random(prng, 0, NUMBER_LIMIT - 1);
        return;
    }
    if (kind == WIRE_END || kind == WIRE_LEAVE) {
        frame->end.session = number_random(prng, 1, NUMBER_LIMIT - 1);
        return;
    }
    struct wire_sessions_reply *reply = &frame->sessions_reply;
    if (prng_chance(prng, 200000)) {
        reply->leader = (uint8_t)prng_below(prng, NODE_ID_MAX + 1);
        return;
    }
    reply->leads = true;
    reply->leader = frame->header.from;
    reply->level = (uint32_t)number_random(prng, 1, UINT32_MAX);
    reply->count = (uint16_t)prng_below(prng, WIRE_SESSIONS_MAX + 1);
    reply->named = (uint32_t)number_random(prng, reply->count, UINT32_MAX - 1);
    reply->max = (uint32_t)number_random(prng, reply->named + 1, UINT32_MAX);
    uint64_t before = 0;
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct wire_session session = session_random(prng, before);
        before = session.session;
        memcpy(payload + frame->payload_bytes, &session, sizeof session);
        frame->payload_bytes += (uint32_t)sizeof session;
    }
}

static void read_reply_random(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    struct wire_read_reply *reply = &frame->read_reply;
    reply->start_offset = number_random(prng, 0, NUMBER_LIMIT / 4);
    reply->offset = reply->start_offset + number_random(prng, 0, NUMBER_LIMIT / 8);
    reply->committed_offset = reply->offset + 1000;
    reply->leader = (uint8_t)prng_below(prng, 64);
    reply->streamed = prng_chance(prng, 500000);
    reply->number = reply->streamed ? (uint32_t)number_random(prng, 0, UINT32_MAX) : 0;
    if (prng_chance(prng, 200000)) {
        reply->status = (uint8_t)prng_below(prng, WIRE_STATUS_COUNT);
        return;
    }
    struct wire_request records = {.session = prng_next(prng)};
    frame->payload_bytes = records_random(prng, payload, 7000, &records);
    reply->record_count = records.record_count;
    reply->partial = reply->record_count == 1;
    reply->term = number_random(prng, 1, NUMBER_LIMIT - 1);
    reply->skip = (uint32_t)prng_below(prng, RECORD_BYTES_MAX + 1);
    if (reply->streamed && reply->term % 2 == 1) { /* The first record gets a time. */
        uint8_t *time = payload + RECORD_HEADER_BYTES;
        memmove(time + sizeof(uint64_t), time, frame->payload_bytes - RECORD_HEADER_BYTES);
        memcpy(time, &reply->committed_offset, sizeof(uint64_t));
        payload[offsetof(struct record_header, reserved)] = 1;
        frame->payload_bytes += sizeof(uint64_t);
    }
    if (reply->streamed) {
        reply->partial = prng_chance(prng, 500000);
        uint32_t padding_bytes = (uint32_t)prng_below(prng, WIRE_STREAM_PADDING_BYTES);
        memset(payload + frame->payload_bytes, 0, padding_bytes);
        frame->payload_bytes += padding_bytes;
    }
}

static void
read_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame, uint8_t *payload)
{
    if (kind == WIRE_READ) {
        read_request_random(prng, frame);
    } else {
        read_reply_random(prng, frame, payload);
    }
}

static void flow_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame)
{
    if (kind == WIRE_READ_PROOF) {
        frame->read_proof.proof = prng_next(prng);
        return;
    }
    if (kind == WIRE_RECEIPT) {
        frame->receipt.session = prng_next(prng) | 1;
        frame->receipt.received_sequence = number_random(prng, 1, NUMBER_LIMIT - 1);
        frame->receipt.arrived = prng_next(prng);
        frame->receipt.has_last = prng_chance(prng, 500000);
        return;
    }
    struct wire_read_range *range = &frame->read_range;
    range->offset = number_random(prng, 0, NUMBER_LIMIT - 1);
    range->end = number_random(prng, range->offset, NUMBER_LIMIT - 1);
    range->proof = prng_next(prng);
    range->skip = (uint32_t)prng_below(prng, RECORD_BYTES_MAX + 1);
    range->received = (uint32_t)number_random(prng, 0, UINT32_MAX);
    range->window = (uint16_t)number_random(prng, 0, UINT16_MAX);
    range->frame_bytes = (uint16_t)prng_between(prng, ENTRY_FRAME_BYTES_MIN, FRAME_BYTES_MAX);
    range->once = prng_chance(prng, 500000);
    range->asks = prng_chance(prng, 500000);
    range->batches = range->proof % 2 == 1;
}

static void status_reply_random(struct prng *prng, struct wire_frame *frame)
{
    struct wire_status_reply *reply = &frame->status_reply;
    reply->role = (uint8_t)prng_below(prng, WIRE_ROLE_COUNT);
    bool leads = reply->role == WIRE_LEADER;
    reply->leader = leads ? frame->header.from : (uint8_t)prng_below(prng, 64);
    reply->durable = prng_chance(prng, 500000);
    reply->bootstrapped = prng_chance(prng, 500000);
    reply->accepts_proposals = leads && reply->bootstrapped && prng_chance(prng, 500000);
    reply->degraded = prng_chance(prng, 500000);
    reply->slowed = prng_chance(prng, 500000);
    reply->unrepaired = prng_chance(prng, 500000);
    reply->full = reply->accepts_proposals && prng_chance(prng, 500000);
    reply->smallest = reply->full ? (uint8_t)prng_below(prng, 64) : 0;
    reply->diverged = prng_chance(prng, 500000);
    reply->posix = prng_chance(prng, 500000);
    reply->term = number_random(prng, 0, NUMBER_LIMIT - 1);
    reply->commit_index = number_random(prng, 0, NUMBER_LIMIT - 1);
    reply->durable_index = number_random(prng, 0, NUMBER_LIMIT - 1);
    reply->start_offset = number_random(prng, 0, NUMBER_LIMIT / 2);
    reply->end_offset = reply->start_offset + number_random(prng, 0, NUMBER_LIMIT / 4);
    reply->voters = (prng_next(prng) | 2) & ~1ull;
    reply->waiting = leads && !reply->bootstrapped ? prng_next(prng) & reply->voters : 0;
    reply->strangers = prng_next(prng) & ~1ull;
    reply->behind = leads ? prng_next(prng) & ~1ull : 0;
    reply->rolled_back = prng_next(prng) & ~1ull;
    reply->has_threshold = !leads && prng_chance(prng, 200000);
    if (!leads && !reply->has_threshold && prng_chance(prng, 200000)) {
        reply->faulty = true;
        reply->unrepaired = false;
        reply->diverged = false;
        reply->leader = 0;
        reply->waiting = prng_next(prng) & reply->voters;
    }
    reply->frames_dropped = number_random(prng, 0, NUMBER_LIMIT - 1);
}

/* A random item. `name` and `text` get its strings. */
static void item_random(struct prng *prng, struct wire_item *item, char *name, char *text)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz0123456789_.";
    *item = (struct wire_item){
        .name = name,
        .text = text,
        .name_bytes = (uint32_t)prng_between(prng, 1, STATS_NAME_MAX),
        .kind = (enum wire_item_kind)prng_below(prng, WIRE_ITEM_KIND_COUNT),
    };
    for (uint32_t i = 0; i < item->name_bytes; i++) {
        name[i] = letters[prng_below(prng, sizeof letters - 1)];
    }
    if (item->kind == WIRE_ITEM_FACT && prng_chance(prng, 500000)) {
        item->text_bytes = (uint32_t)prng_between(prng, 1, STATS_TEXT_MAX);
        for (uint32_t i = 0; i < item->text_bytes; i++) {
            text[i] = (char)prng_between(prng, ' ', '~');
        }
    } else {
        item->value = number_random(prng, 0, NUMBER_LIMIT - 1);
    }
}

static void
stats_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame, uint8_t *payload)
{
    if (kind == WIRE_STATS) {
        frame->stats.first = (uint16_t)prng_below(prng, STATS_ITEMS_MAX);
        frame->stats.histogram = (uint8_t)prng_next(prng);
        return;
    }
    struct wire_stats_reply *reply = &frame->stats_reply;
    uint32_t wanted = (uint32_t)prng_below(prng, 30);
    for (uint32_t i = 0; i < wanted; i++) {
        struct wire_item item;
        char name[STATS_NAME_MAX];
        char text[STATS_TEXT_MAX];
        item_random(prng, &item, name, text);
        uint32_t bytes = wire_item_write(&item, payload + frame->payload_bytes,
                                         STATS_BYTES_MAX - frame->payload_bytes);
        if (bytes == 0) {
            break;
        }
        frame->payload_bytes += bytes;
        reply->count++;
    }
    uint32_t before = (uint32_t)prng_between(prng, reply->count == 0, STATS_ITEMS_MAX / 2);
    uint32_t after = (uint32_t)prng_below(prng, STATS_ITEMS_MAX / 4);
    reply->first = (uint16_t)before;
    reply->total = (uint16_t)(before + (reply->count == 0 ? 0 : reply->count + after));
}

static void
path_random(struct prng *prng, enum wire_kind kind, struct wire_frame *frame, uint8_t *payload)
{
    frame->payload_bytes = (uint32_t)prng_below(prng, FRAME_BYTES_USUAL - WIRE_HEAD_BYTES_MAX);
    memset(payload, 0, frame->payload_bytes);
    if (kind == WIRE_PATH) {
        frame->path.begins = prng_chance(prng, 500000);
        return;
    }
    frame->path_reply.frame_bytes = (uint32_t)prng_between(prng, FRAME_BYTES_MIN, FRAME_BYTES_MAX);
    frame->path_reply.testing = prng_next(prng) & ~1ull;
    frame->path_reply.lossy = prng_next(prng) & ~1ull;
    frame->path_reply.narrow = prng_next(prng) & ~1ull;
}

void client_frame_random(struct prng *prng,
                         enum wire_kind kind,
                         struct wire_frame *frame,
                         uint8_t *payload)
{
    switch (frame->header.kind) {
    case WIRE_REQUEST:
        request_random(prng, frame, payload);
        return;
    case WIRE_REPLY:
        reply_random(prng, frame);
        return;
    case WIRE_READ:
    case WIRE_READ_REPLY:
        read_random(prng, kind, frame, payload);
        return;
    case WIRE_STATUS:
        return;
    case WIRE_STATUS_REPLY:
        status_reply_random(prng, frame);
        return;
    case WIRE_OPEN:
    case WIRE_OPEN_REPLY:
        open_random(prng, kind, frame);
        return;
    case WIRE_TRANSFER:
    case WIRE_TRANSFER_REPLY:
        transfer_random(prng, kind, frame);
        return;
    case WIRE_STATS:
    case WIRE_STATS_REPLY:
        stats_random(prng, kind, frame, payload);
        return;
    case WIRE_UPGRADE:
    case WIRE_UPGRADE_REPLY:
        upgrade_random(prng, kind, frame);
        return;
    case WIRE_SESSIONS:
    case WIRE_SESSIONS_REPLY:
    case WIRE_END:
    case WIRE_LEAVE:
        sessions_random(prng, kind, frame, payload);
        return;
    case WIRE_RECEIPT:
    case WIRE_READ_RANGE:
    case WIRE_READ_PROOF:
        flow_random(prng, kind, frame);
        return;
    case WIRE_PATH:
    case WIRE_PATH_REPLY:
        path_random(prng, kind, frame, payload);
        return;
    case WIRE_TRIM:
        frame->trim.before = number_random(prng, 0, NUMBER_LIMIT - 1);
        return;
    case WIRE_TRIM_REPLY:
        frame->trim_reply.outcome = (uint8_t)prng_below(prng, WIRE_TRIM_OUTCOME_COUNT);
        frame->trim_reply.end_offset = number_random(prng, 0, NUMBER_LIMIT - 1);
        frame->trim_reply.start_offset = number_random(prng, 0, frame->trim_reply.end_offset);
        return;
    default:
        member_frames_random(prng, frame, payload);
    }
}
