/* read_stream.c: see read_stream.h. Frame numbers wrap, so only their differences count. */
#include "engine/client/reader/read_stream.h"

#include "engine/base/min_max.h"

/* Credit is renewed when this part of the window is used, so that the node never runs out. */
#define RENEWAL_PART 4u
/* This part of the buffer gets no credit: it is for the frames that fill holes. */
#define REPAIR_PART 8u

static uint32_t numbers_after(uint32_t number, uint32_t before)
{
    return (int32_t)(number - before) > 0 ? number - before : 0;
}

void read_stream_init(struct read_stream *stream,
                      struct mem *mem,
                      struct client *client,
                      const struct read_lane *lane)
{
    const struct nic *nic = client_nic(client);
    *stream = (struct read_stream){.client = client, .lane = lane};
    read_buffer_init(&stream->buffer, mem, nic->frame_bytes_max);
    uint32_t bytes_min = RENEWAL_PART * nic->frame_bytes_max;
    uint32_t bytes_max = stream->buffer.capacity * nic->frame_bytes_max;
    if (nic->rx_buffer_bytes >= bytes_min && nic->rx_buffer_bytes < bytes_max) {
        bytes_max = nic->rx_buffer_bytes; /* The kernel would drop the rest. */
    }
    pace_init(&stream->pace, bytes_min, bytes_max, client_id(client) + lane->number);
}

static uint32_t window_frames(const struct read_stream *stream)
{
    uint32_t frames = stream->pace.window_bytes / stream->buffer.frame_bytes;
    uint32_t port_bytes = stream->sharers > 1 ? client_nic(stream->client)->rx_buffer_bytes : 0;
    if (port_bytes == 0) {
        return frames;
    }
    uint32_t share = port_bytes / stream->sharers / stream->buffer.frame_bytes;
    return share < RENEWAL_PART ? RENEWAL_PART : share < frames ? share : frames;
}

/* How many further frames the window allows, and the buffer has room for. */
static uint32_t credit_of(const struct read_stream *stream)
{
    const struct read_buffer *buffer = &stream->buffer;
    uint32_t usable = buffer->capacity - buffer->capacity / REPAIR_PART;
    uint32_t room = usable > buffer->count ? usable - buffer->count : 0;
    return min_u32(room, window_frames(stream));
}

static void send_range(struct read_stream *stream, uint64_t token, struct wire_read_range range)
{
    struct wire_frame frame = {.header = {.kind = WIRE_READ_RANGE, .token = token},
                               .read_range = range};
    frame.read_range.proof = stream->lane->proofs[stream->node];
    frame.read_range.batches = stream->has_batches;
    frame.read_range.large = stream->takes_large;
    frame.read_range.frame_bytes = (uint16_t)stream->frame_bytes;
    client_post_in_lane(stream->client, stream->lane, &frame, stream->node);
}

/* If the node has forgotten the stream, it continues where it was. */
static void send_state(struct read_stream *stream, bool asks)
{
    uint32_t credit = numbers_after(stream->granted, stream->received);
    send_range(stream, stream->token,
               (struct wire_read_range){.offset = stream->sent.offset,
                                        .skip = stream->sent.skip,
                                        .end = stream->end,
                                        .received = stream->received,
                                        .window = (uint16_t)credit,
                                        .asks = asks});
}

static void send_credit(struct read_stream *stream, bool asks, uint64_t now_ns)
{
    uint32_t credit = credit_of(stream);
    if (numbers_after(stream->received + credit, stream->granted) > 0) {
        if (stream->timed_ns == 0 && !stream->is_at_log_end) {
            stream->timed_ns = now_ns;
            stream->timed_after = stream->granted;
        }
        stream->granted = stream->received + credit;
    }
    send_state(stream, asks);
    stream->probes =
        stream->asks == 0 ? client_begin_probes(stream->client, now_ns) : (struct probes){0};
    stream->sent_ns = now_ns;
    if (asks && stream->asks++ == 0) {
        stream->asked_ns = now_ns;
    }
}

void read_stream_open(
    struct read_stream *stream, uint8_t node, struct read_point from, uint64_t end, uint64_t now_ns)
{
    ASSERT(node != 0);
    ASSERT(from.offset < end);
    read_stream_close(stream);
    *stream = (struct read_stream){
        .client = stream->client,
        .lane = stream->lane,
        .buffer = stream->buffer,
        .pace = stream->pace,
        .node = node,
        .sharers = stream->sharers,
        .client_id = client_id(stream->client),
        .has_batches = client_node_knows_batches(stream->client, node),
        .takes_large = client_node_knows_large(stream->client, node),
        .frame_bytes = client_use_path(stream->client, node, now_ns),
        .token = client_new_token(stream->client),
        .end = min_u64(end, CLIENT_OFFSET_MAX),
        .sent = from,
        .heard_ns = now_ns,
        .repair_ns = UINT64_MAX,
    };
    send_credit(stream, true, now_ns);
    client_flush(stream->client);
}

void read_stream_close(struct read_stream *stream)
{
    stream->node = 0;
    stream->buffer.count = 0;
}

bool read_stream_has(const struct read_stream *stream, const struct client_read_result *result)
{
    /* Tokens rise, so the repairs of this stream have later ones than itself. */
    return stream->node == result->node && (int64_t)(result->token - stream->token) >= 0;
}

/* Count a frame of the main stream. Returns how many frames before it are missing. */
static uint32_t count_frame(struct read_stream *stream,
                            const struct client_read_result *result,
                            const struct read_frame *frame)
{
    uint32_t step = numbers_after(result->reply.number, stream->received);
    uint32_t lost = step - (step > 0 && frame->record_count > 0);
    lost = min_u32(lost, stream->buffer.capacity);
    stream->received += step;
    stream->pace.sent_frames += lost + (step > lost);
    stream->pace.lost_frames += lost;
    stream->heard_ns = result->now_ns;
    stream->asks = 0;
    if (!read_point_is_before(frame->end, stream->sent)) {
        stream->sent = frame->end;
        stream->log_end = result->reply.committed_offset;
        stream->is_at_log_end = frame->end.offset >= result->reply.committed_offset;
    }
    if (step > 0) {
        stream->probes = probes_begin(result->now_ns);
    }
    if (step > 0 || stream->is_at_log_end) {
        stream->timeouts = 0;
        backoff_end(&stream->pace.backoff);
    }
    if (stream->timed_ns != 0 && numbers_after(stream->received, stream->timed_after) > 0) {
        round_trip_add(&stream->pace.trip, result->now_ns - stream->timed_ns);
        stream->pace.was_full = true;
        pace_answered(&stream->pace, stream->timed_ns, result->now_ns);
        stream->timed_ns = 0;
    }
    if (stream->is_at_log_end) {
        stream->timed_ns = 0; /* The node now waits for records, and not for credit. */
    }
    return lost;
}

void read_stream_put(struct read_stream *stream,
                     const struct client_read_result *result,
                     struct read_point delivered)
{
    struct read_frame frame = read_frame_of(&result->reply, result->records, result->records_bytes);
    if (frame.end.skip > LARGE_RECORD_BYTES_MAX ||
        read_point_is_before((struct read_point){stream->end, 0}, frame.end)) {
        return; /* No correct node sends that. */
    }
    if (result->token == stream->token) {
        frame.lost_frames = count_frame(stream, result, &frame);
    }
    if (read_buffer_put(&stream->buffer, &frame, delivered)) {
        stream->repair_ns = 0;
    }
}

static uint64_t retry_ns(const struct read_stream *stream, uint64_t sent_ns)
{
    return pace_overdue_ns(&stream->pace, sent_ns, FETCH_RETRY_MIN_NS);
}

/* Request the hole from `begin` to the frame. The size of a hole is an estimate, so each attempt
 * allows more frames. */
static void repair(struct read_stream *stream, struct read_point begin, struct read_frame *frame)
{
    uint32_t frames = frame->lost_frames + 1;
    frames = min_u32(frames, window_frames(stream));
    frame->lost_frames = 2 * frames;
    send_range(stream, client_new_token(stream->client),
               (struct wire_read_range){.offset = begin.offset,
                                        .skip = begin.skip,
                                        .end = frame->begin.offset + (frame->begin.skip > 0),
                                        .window = (uint16_t)frames,
                                        .once = true});
}

static uint32_t repair_holes(struct read_stream *stream, struct read_point have, uint64_t now_ns)
{
    uint32_t count = 0;
    stream->repair_ns = UINT64_MAX;
    for (uint32_t i = 0; i < stream->buffer.count && count < FETCH_REPAIRS_MAX; i++) {
        struct read_frame *frame = read_buffer_at(&stream->buffer, i);
        if (read_point_is_before(have, frame->begin)) {
            bool overdue = frame->repair_ns != 0 && now_ns >= retry_ns(stream, frame->repair_ns);
            if (overdue) {
                client_doubt_path(stream->client, stream->node, now_ns);
            }
            if (overdue || frame->repair_ns == 0) {
                repair(stream, have, frame);
                frame->repair_ns = now_ns;
                count++;
            }
            uint64_t again_ns = retry_ns(stream, frame->repair_ns);
            stream->repair_ns = min_u64(again_ns, stream->repair_ns);
        }
        have = read_point_is_before(have, frame->end) ? frame->end : have;
    }
    return count;
}

static uint64_t last_exchange_ns(const struct read_stream *stream)
{
    return max_u64(stream->heard_ns, stream->sent_ns);
}

/* When to ask where the node's stream is. That also keeps the stream open there. */
static uint64_t question_ns(const struct read_stream *stream)
{
    if (stream->asks > 0) {
        return retry_ns(stream, stream->sent_ns);
    }
    uint64_t renewal_ns = stream->sent_ns + READ_HOLD_NS;
    uint64_t overdue_ns =
        stream->is_at_log_end ? UINT64_MAX : retry_ns(stream, last_exchange_ns(stream));
    return min_u64(overdue_ns, renewal_ns);
}

/* The last credit or the last frames may be lost, unless the node has nothing to send. */
static uint64_t probe_ns(const struct read_stream *stream)
{
    bool expects_frames = !stream->is_at_log_end && stream->sent.offset < stream->end;
    return expects_frames ? probes_due_ns(&stream->probes, &stream->pace.trip) : UINT64_MAX;
}

static bool needs_credit(const struct read_stream *stream)
{
    uint32_t more = numbers_after(stream->received + credit_of(stream), stream->granted);
    return stream->sent.offset < stream->end && more >= window_frames(stream) / RENEWAL_PART;
}

/* A node that has forgotten the stream reports no hole, so only the lack of progress shows that its
 * large frames are lost. */
static bool restarts_in_vain(const struct read_stream *stream, uint64_t now_ns)
{
    return stream->timeouts > 1 && now_ns - stream->sent_ns >= READ_STREAM_SILENCE_NS / 2;
}

uint32_t read_stream_poll(struct read_stream *stream, struct read_point delivered, uint64_t now_ns)
{
    ASSERT(stream->node != 0);
    uint32_t frame_bytes = client_use_path(stream->client, stream->node, now_ns);
    if (UNLIKELY(frame_bytes < stream->frame_bytes)) {
        /* Most frames in flight are lost, and a node of 0.3.0 keeps the first size of a stream. */
        pace_restart(&stream->pace);
        if (client_node_is_current(stream->client, stream->node)) {
            read_stream_open(stream, stream->node, delivered, stream->end, now_ns);
        } else {
            read_stream_close(stream); /* The node has restarted, and its version sets the flags. */
        }
        return 1;
    }
    stream->frame_bytes = frame_bytes;
    uint32_t work = now_ns >= stream->repair_ns ? repair_holes(stream, delivered, now_ns) : 0;
    if (now_ns >= question_ns(stream)) {
        if (stream->asks > 0) {
            pace_congested(&stream->pace, stream->asked_ns, now_ns);
        } else if (restarts_in_vain(stream, now_ns)) {
            client_doubt_path(stream->client, stream->node, now_ns);
        }
        if (stream->asks > 0 || !stream->is_at_log_end) {
            stream->timeouts++;
            backoff_fail(&stream->pace.backoff, last_exchange_ns(stream));
        }
        send_credit(stream, true, now_ns);
        stream->timed_ns = 0; /* It is not known which credit the node will use. */
        work++;
    } else if (needs_credit(stream)) {
        send_credit(stream, false, now_ns);
        work++;
    } else if (now_ns >= probe_ns(stream)) {
        send_state(stream, true);
        probes_sent(&stream->probes, now_ns);
        work++;
    }
    client_flush(stream->client);
    return work;
}

uint64_t read_stream_deadline_ns(const struct read_stream *stream)
{
    uint64_t deadline_ns = needs_credit(stream) ? 0 : question_ns(stream);
    uint64_t silent_ns = stream->asks > 1 ? stream->asked_ns + CLIENT_READ_TIMEOUT_NS : UINT64_MAX;
    deadline_ns = min_u64(silent_ns, deadline_ns);
    deadline_ns = min_u64(probe_ns(stream), deadline_ns);
    return min_u64(stream->repair_ns, deadline_ns);
}

bool read_stream_is_silent(const struct read_stream *stream, uint64_t now_ns)
{
    return stream->asks > 1 && now_ns - stream->asked_ns >= CLIENT_READ_TIMEOUT_NS;
}
