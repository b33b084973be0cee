/* client_nodes.c: see client_nodes.h. */
#include "tests/fuzz/client_nodes_internal.h"

#include "engine/base/level.h"
#include "engine/wire/layout.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

constexpr uint64_t COMMIT_NS = 1'000'000; /* From an early reply to the final one. */
constexpr raft_set VOTERS = (2u << NODES_COUNT) - 2;

struct cluster cluster;
struct nodes_record records[RECORDS_MAX];

struct nic_address nodes_address(uint8_t node)
{
    return (struct nic_address){.ip = IP_V4(0x0a000000u + node), .port = 7000};
}

static uint64_t store_of(uint8_t node)
{
    return 100 * cluster.format_count + node;
}

static bool is_dead(uint8_t node)
{
    return has_trouble((uint32_t)TROUBLE_DEAD << (node - 1));
}

void answer(const struct wire_frame *request, enum wire_kind kind, struct wire_frame reply)
{
    const uint8_t node = request->header.to;
    reply.header = (struct wire_header){.kind = (uint8_t)kind,
                                        .from = node,
                                        .cluster = NODES_CLUSTER,
                                        .from_store = store_of(node),
                                        .from_incarnation = cluster.incarnations[node],
                                        .to_incarnation = request->header.from_incarnation,
                                        .token = request->header.token};
    const bool follows_early = kind == WIRE_REPLY && request->request.early &&
                               reply.reply.status == WIRE_OK && !reply.reply.early;
    port_send(cluster.port, nodes_address(node), &reply, follows_early ? COMMIT_NS : 0);
}

enum wire_status readiness(const struct wire_frame *request)
{
    return request->header.to != cluster.leader ? WIRE_NOT_LEADER
           : has_trouble(TROUBLE_BUSY)          ? WIRE_BUSY
                                                : WIRE_OK;
}

/* ---- Reads. ---- */

static struct wire_read_reply view_of(const struct wire_frame *request, uint64_t offset)
{
    const bool lags = has_trouble(TROUBLE_LAG) && request->header.to != cluster.leader;
    return (struct wire_read_reply){
        .offset = offset,
        .start_offset = cluster.start,
        .committed_offset = lags ? max_u32(cluster.followers_end, cluster.start) : cluster.end,
        .status = offset < cluster.start ? WIRE_TRIMMED : WIRE_OK,
        .leader = cluster.leader};
}

static void receive_read(const struct wire_frame *request)
{
    struct wire_read_reply reply = view_of(request, CLIENT_OFFSET_MAX);
    ASSERT(request->read.by_time || request->read.offset == CLIENT_OFFSET_MAX);
    if (request->read.by_time) {
        reply.offset = cluster.start;
        while (reply.offset < reply.committed_offset &&
               records[reply.offset].time_ns < request->read.offset) {
            reply.offset++;
        }
    }
    reply.status = (uint8_t)(request->read.linearizable ? readiness(request) : WIRE_OK);
    answer(request, WIRE_READ_REPLY, (struct wire_frame){.read_reply = reply});
}

/* Send the next frame of a stream, with records that end before the offset `end`. */
static void send_frame(struct stream *stream, uint64_t end)
{
    uint8_t payload[FRAME_BYTES_USUAL] = {};
    struct wire_frame frame = {.read_reply = view_of(&stream->last, stream->offset),
                               .payload = payload};
    struct wire_read_reply *reply = &frame.read_reply;
    const uint32_t room = stream->last.read_range.frame_bytes - wire_head_bytes(WIRE_READ_REPLY);
    reply->skip = stream->skip;
    while (stream->offset < end && frame.payload_bytes + WIRE_STREAM_PADDING_BYTES <= room) {
        const struct nodes_record *record = &records[stream->offset];
        const uint32_t rest_bytes = record->bytes - min_u32(stream->skip, record->bytes);
        uint8_t *at = payload + frame.payload_bytes;
        struct record_header header = {.reserved = {1},
                                       .continues = record->continues,
                                       .session = record->session,
                                       .sequence = record->sequence};
        const uint32_t head_bytes = RECORD_HEADER_BYTES + wire_time_bytes(&header);
        header.bytes = min_u32(rest_bytes, (room - frame.payload_bytes - head_bytes) / 8 * 8);
        memcpy(at, &header, sizeof header);
        memcpy(at + sizeof header, &record->time_ns, sizeof record->time_ns);
        memcpy(at + head_bytes, record->data + record->bytes - rest_bytes, header.bytes);
        frame.payload_bytes += wire_time_bytes(&header) + record_body_bytes(header.bytes);
        reply->record_count++;
        reply->partial = header.bytes < rest_bytes;
        stream->skip = reply->partial ? stream->skip + header.bytes : 0;
        stream->offset += !reply->partial;
    }
    stream->number += reply->record_count > 0;
    reply->term = reply->record_count > 0;
    reply->streamed = true;
    reply->number = stream->number;
    answer(&stream->last, WIRE_READ_REPLY, frame);
}

static void continue_stream(struct stream *stream)
{
    const struct wire_read_range *range = &stream->last.read_range;
    const uint64_t end = min_u64(range->end, view_of(&stream->last, 0).committed_offset);
    if (stream->offset < cluster.start) {
        send_frame(stream, 0);
        *stream = (struct stream){};
        return;
    }
    while (stream->offset < end && stream->number - range->received < range->window) {
        send_frame(stream, end);
    }
}

static void receive_range(const struct wire_frame *request)
{
    const struct wire_read_range *range = &request->read_range;
    const uint64_t proof = cluster.incarnations[request->header.to];
    ASSERT(range->batches && range->large);
    if (range->proof != proof) {
        answer(request, WIRE_READ_PROOF, (struct wire_frame){.read_proof = {proof}});
        return;
    }
    struct stream repair = {};
    struct stream *stream =
        range->once ? &repair : &cluster.streams[request->header.from_incarnation % STREAMS];
    if (stream->last.header.token != request->header.token ||
        (int32_t)(stream->number - range->received) < 0) {
        *stream = (struct stream){{}, range->offset, range->skip, range->received};
    }
    stream->last = *request;
    if (range->asks) {
        send_frame(stream, 0);
    }
    continue_stream(stream);
}

/* ---- Other requests. ---- */

static enum wire_position_outcome change_position(const struct wire_position *request)
{
    struct reader_position *stored = &cluster.readers[request->reader.name[0] % NODES_READERS];
    const uint64_t offset = request->reader.offset;
    if (request->action == WIRE_POSITION_LIST) {
        return WIRE_POSITION_DONE;
    }
    if (has_trouble(TROUBLE_FULL) || offset > cluster.end) {
        return offset > cluster.end ? WIRE_POSITION_BEYOND_END : WIRE_POSITION_FULL;
    }
    if (request->action == WIRE_POSITION_REMOVE) {
        *stored = (struct reader_position){};
    } else if (stored->name[0] == '\0' ||
               (request->action == WIRE_POSITION_SET) == (offset > stored->offset)) {
        *stored = request->reader;
    }
    return WIRE_POSITION_DONE;
}

static void receive_position(const struct wire_frame *request)
{
    struct reader_position page[2]; /* Short, so that a list has several. */
    struct wire_position_reply reply = {
        .outcome =
            (uint8_t)(readiness(request) == WIRE_NOT_LEADER ? WIRE_POSITION_NOT_LEADER
                      : readiness(request) == WIRE_BUSY     ? WIRE_POSITION_IN_PROGRESS
                                                            : change_position(&request->position)),
        .leader = cluster.leader,
        .start_offset = cluster.start,
        .end_offset = cluster.end};
    for (uint32_t i = 0; i < NODES_READERS && reply.outcome == WIRE_POSITION_DONE; i++) {
        const struct reader_position *reader = &cluster.readers[i];
        if (reader->name[0] != '\0' && reader->name[0] >= request->position.reader.name[0]) {
            reply.has_more = reply.count == 2;
            if (!reply.has_more) {
                page[reply.count++] = *reader;
            }
        }
    }
    answer(request, WIRE_POSITION_REPLY,
           (struct wire_frame){.position_reply = reply,
                               .payload = (const uint8_t *)page,
                               .payload_bytes = reply.count * (uint32_t)sizeof page[0]});
}

static void receive_trim(const struct wire_frame *request)
{
    const enum wire_trim_outcome outcome =
        readiness(request) == WIRE_NOT_LEADER ? WIRE_TRIM_NOT_LEADER
        : readiness(request) == WIRE_BUSY     ? WIRE_TRIM_IN_PROGRESS
        : request->trim.before > cluster.end  ? WIRE_TRIM_BEYOND_END
                                              : WIRE_TRIM_DONE;
    if (outcome == WIRE_TRIM_DONE) {
        nodes_trim(request->trim.before);
    }
    answer(request, WIRE_TRIM_REPLY,
           (struct wire_frame){.trim_reply = {.outcome = (uint8_t)outcome,
                                              .start_offset = cluster.start,
                                              .end_offset = cluster.end}});
}

static void receive_status(const struct wire_frame *request)
{
    const bool leads = request->header.to == cluster.leader;
    answer(request, WIRE_STATUS_REPLY,
           (struct wire_frame){.status_reply = {.role = leads ? WIRE_LEADER : WIRE_FOLLOWER,
                                                .leader = cluster.leader,
                                                .bootstrapped = true,
                                                .accepts_proposals = leads,
                                                .term = cluster.term,
                                                .start_offset = cluster.start,
                                                .end_offset = cluster.end,
                                                .voters = VOTERS}});
}

static void receive_members(const struct wire_frame *request)
{
    uint8_t payload[WIRE_MEMBERS_BYTES_MAX];
    struct wire_member members[NODES_COUNT];
    for (uint8_t node = 1; node <= NODES_COUNT; node++) {
        const struct nic_address address = nodes_address(node);
        members[node - 1] =
            (struct wire_member){.store = store_of(node), .address = address, .id = node};
    }
    struct wire_frame reply = {.members_reply = {.index = 1,
                                                 .log_id = store_of(1),
                                                 .voters = VOTERS,
                                                 .level = LEVEL_NEWEST,
                                                 .count = NODES_COUNT,
                                                 .leader = cluster.leader,
                                                 .bootstrapped = true,
                                                 .committed = true}};
    wire_members_write(&reply, members, "", request->members.wants_ipv6, payload);
    answer(request, WIRE_MEMBERS_REPLY, reply);
}

static void receive_path(const struct wire_frame *request)
{
    struct wire_frame reply = {.header.kind = WIRE_PATH_REPLY,
                               .path_reply.frame_bytes = FRAME_BYTES_USUAL};
    wire_pad(&reply, wire_head_bytes(WIRE_PATH) + request->payload_bytes);
    answer(request, WIRE_PATH_REPLY, reply);
}

static void receive(const struct wire_frame *request)
{
    static void (*const receivers[])(const struct wire_frame *request) = {
        [WIRE_OPEN] = receive_open_or_end,  [WIRE_END] = receive_open_or_end,
        [WIRE_SESSIONS] = receive_sessions, [WIRE_REQUEST] = receive_request,
        [WIRE_READ] = receive_read,         [WIRE_READ_RANGE] = receive_range,
        [WIRE_POSITION] = receive_position, [WIRE_TRIM] = receive_trim,
        [WIRE_STATUS] = receive_status,     [WIRE_MEMBERS] = receive_members,
        [WIRE_PATH] = receive_path,
    };
    const uint8_t kind = request->header.kind;
    if (kind != WIRE_LEAVE) {
        ASSERT(kind < sizeof receivers / sizeof receivers[0] && receivers[kind] != nullptr);
        receivers[kind](request);
    }
}

void nodes_poll(void)
{
    for (struct port_frame frame; port_receive(cluster.port, &frame); free(frame.data)) {
        const uint8_t node = frame.data[offsetof(struct header_layout, to)];
        const struct wire_self self = {.cluster = NODES_CLUSTER, .node = node};
        struct wire_counters counters = {};
        struct wire_frame request;
        const enum wire_reason reason =
            wire_decode(&self, frame.data, frame.bytes, &request, &counters);
        const bool is_here =
            node <= NODES_COUNT && nic_address_equal(frame.node, nodes_address(node));
        /* A forged reply may have raised a number to its limit, or have named another node. */
        ASSERT(reason == WIRE_DROP_ok || (reason == WIRE_DROP_bad_field && nodes_may_contradict()));
        ASSERT(node != 0 && (is_here || nodes_may_contradict()));
        if (reason == WIRE_DROP_ok && is_here && !is_dead(node)) {
            receive(&request);
        }
    }
    for (struct stream *stream = cluster.streams; stream < cluster.streams + STREAMS; stream++) {
        if (stream->last.header.to != 0 && !is_dead(stream->last.header.to)) {
            continue_stream(stream);
        }
    }
}

/* ---- The log, and what happens to it. ---- */

static void begin_log(uint64_t format_count)
{
    cluster = (struct cluster){.port = cluster.port, .format_count = format_count};
    for (uint8_t node = 1; node <= NODES_COUNT; node++) {
        cluster.incarnations[node] = 1000; /* More than an input can restart a node. */
    }
    nodes_elect(1);
}

void nodes_open(struct port *port)
{
    cluster.port = port;
    begin_log(1);
}

void nodes_format(void)
{
    begin_log(cluster.format_count + 1);
}

bool nodes_may_contradict(void)
{
    return cluster.port->has_forged || cluster.format_count > 1;
}

uint64_t nodes_start(void)
{
    return cluster.start;
}

uint64_t nodes_end(void)
{
    return cluster.end;
}

const struct nodes_record *nodes_record(uint64_t offset)
{
    ASSERT(offset < cluster.end);
    return &records[offset];
}

void nodes_set_troubles(uint8_t troubles)
{
    cluster.followers_end = has_trouble(TROUBLE_LAG) ? cluster.followers_end : cluster.end;
    cluster.troubles = troubles;
}

void nodes_elect(uint8_t leader)
{
    cluster.leader = leader;
    cluster.admission = wire_first_admission(++cluster.term);
    memset(cluster.slots, 0, sizeof cluster.slots);
}

void nodes_restart(uint8_t node, bool has_old_disk)
{
    cluster.incarnations[node] += has_old_disk ? (uint64_t)-3 : 1;
    memset(cluster.streams, 0, sizeof cluster.streams);
    if (node == cluster.leader) {
        nodes_elect(node);
    }
}

void nodes_trim(uint64_t before)
{
    uint32_t start = (uint32_t)min_u64(before, cluster.end);
    while (start > 0 && records[start - 1].continues) {
        start--;
    }
    cluster.start = max_u32(start, cluster.start);
}
