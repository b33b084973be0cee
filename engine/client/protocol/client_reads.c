/* client_reads.c: the lanes of a client: sends their READs, and passes each reply to its lane. */
#include "engine/client/protocol/client_internal.h"

#include "engine/base/min_max.h"

struct read_lane *client_first_lane(struct client *client)
{
    return &client->lanes;
}

/* The lane gets the lowest free number, so its stream replaces an abandoned one at the node. */
void client_add_lane(struct client *client, struct read_lane *lane)
{
    struct read_lane *before = &client->lanes;
    while (before->next != nullptr && before->next->number == before->number + 1) {
        before = before->next;
    }
    *lane = (struct read_lane){.next = before->next, .number = before->number + 1};
    before->next = lane;
    if (lane->number > client->self.lane_max) {
        client->self.lane_max = lane->number;
    }
}

void client_remove_lane(struct client *client, const struct read_lane *lane)
{
    struct read_lane *before = &client->lanes;
    while (before->next != lane) {
        before = before->next;
    }
    before->next = lane->next;
}

void client_clear_lane(struct read_lane *lane)
{
    lane->read.active = false;
    lane->receive_stream = nullptr;
}

void client_post_in_lane(struct client *client,
                         const struct read_lane *lane,
                         struct wire_frame *frame,
                         uint8_t node)
{
    frame->header.to = node;
    frame->header.group = client->config.group;
    frame->header.cluster = client->config.cluster;
    frame->header.from_store = client->config.id;
    frame->header.from_incarnation = client->config.id + lane->number;
    client->counters.posts++;
    outbox_put(&client->outbox, client_address(client, node), frame);
}

static void send_read(struct client *client, const struct read_lane *lane, uint64_t now_ns)
{
    struct wire_frame frame = {.header = {.kind = WIRE_READ, .token = lane->read.token},
                               .read = lane->read.what};
    frame.read.frame_bytes = (uint16_t)client_use_path(client, lane->read.node, now_ns);
    client_post_in_lane(client, lane, &frame, lane->read.node);
    client_flush(client);
}

bool client_read(struct client *client, uint64_t now_ns, const struct client_read *read)
{
    ASSERT(now_ns > 0);
    ASSERT(read->done != nullptr);
    struct read_lane *lane = read->lane != nullptr ? read->lane : &client->lanes;
    if (lane->read.active) {
        return false;
    }
    lane->read = (struct open_read){
        .active = true,
        .to_leader = read->node == 0,
        .node = read->node == 0 ? client_leader(client) : read->node,
        .token = client->next_token++,
        .sent_ns = now_ns,
        .successors = client->counters.successors,
        .what = read->what,
        .probes = client_begin_probes(client, now_ns),
        .trip = lane->read.trip,
        .expired = lane->read.expired,
        .done = read->done,
        .context = read->context,
    };
    send_read(client, lane, now_ns);
    client->counters.reads_sent++;
    return true;
}

static struct client_read_result result_of(const struct client *client,
                                           const struct wire_frame *frame,
                                           enum log_relation relation,
                                           uint64_t now_ns)
{
    /* An outdated follower merely lags. An outdated leader has begun a history of its own. */
    bool is_of_log = relation == LOG_CURRENT ||
                     (relation == LOG_OUTDATED && frame->read_reply.leader != frame->header.from);
    return (struct client_read_result){
        .outcome = CLIENT_ANSWERED,
        .node = frame->header.from,
        .token = frame->header.token,
        .now_ns = now_ns,
        .log = is_of_log ? client_log_number(client) : 0,
        .reply = frame->read_reply,
        .records = frame->payload,
        .records_bytes = frame->payload_bytes,
    };
}

static void pass_to_stream(struct client *client,
                           const struct read_lane *lane,
                           const struct client_read_result *result)
{
    if (lane->receive_stream != nullptr) {
        lane->receive_stream(lane->stream_context, result);
    } else {
        client->counters.replies_unasked++;
    }
}

static void receive_proof(struct client *client,
                          struct read_lane *lane,
                          const struct wire_frame *frame,
                          uint64_t now_ns)
{
    uint64_t *proof = &lane->proofs[frame->header.from];
    if (*proof != frame->read_proof.proof) {
        *proof = frame->read_proof.proof;
        pass_to_stream(client, lane,
                       &(struct client_read_result){.outcome = CLIENT_NEW_PROOF,
                                                    .node = frame->header.from,
                                                    .token = frame->header.token,
                                                    .now_ns = now_ns});
    }
}

static uint64_t timeout_ns(const struct client *client, const struct open_read *read)
{
    return read->sent_ns + round_trip_patience_ns(&read->trip, client->config.read_timeout_ns);
}

uint64_t client_log_end(const struct client *client)
{
    const struct known_end *end = &client->end;
    return end->log != 0 && end->log == client_log_number(client) ? end->offset : UINT64_MAX;
}

/* A follower, a new leader or a late frame may name an earlier end. That counts only if it was
 * confirmed as the end after `proven_ns`, because the log has then lost records. */
static void
note_end(struct client *client, const struct client_read_result *result, uint64_t proven_ns)
{
    struct known_end *end = &client->end;
    const uint64_t offset = result->reply.committed_offset;
    if (result->log != 0 &&
        (offset > end->offset || result->log != end->log || proven_ns > end->raised_ns)) {
        *end = (struct known_end){result->log, offset, result->now_ns};
    }
}

static void receive_read_reply(struct client *client,
                               struct read_lane *lane,
                               const struct wire_frame *frame,
                               enum log_relation relation,
                               uint64_t now_ns)
{
    struct client_read_result result = result_of(client, frame, relation, now_ns);
    if (frame->read_reply.streamed) {
        note_end(client, &result, 0);
        pass_to_stream(client, lane, &result);
        return;
    }
    const struct open_read *read = &lane->read;
    if (!read->active || read->token != frame->header.token || read->node != frame->header.from) {
        expired_answer(&lane->read.expired, &lane->read.trip, frame->header.token, now_ns);
        client->counters.reads_late++;
        return;
    }
    if (read->to_leader) {
        (void)client_follow_hint(client, read->node, frame->read_reply.leader, now_ns);
    }
    if (frame->read_reply.status == WIRE_OK) {
        note_end(client, &result, read->what.linearizable ? read->sent_ns : 0);
    }
    lane->read.expired.sent_ns = 0; /* This reply came in time, so the timeout is long enough. */
    round_trip_add(&lane->read.trip, now_ns - read->sent_ns);
    lane->read.active = false;
    client->counters.reads_answered++;
    lane->read.done(lane->read.context, &result);
}

void client_reads_receive(struct client *client,
                          const struct wire_frame *frame,
                          enum log_relation relation,
                          uint64_t now_ns)
{
    uint64_t to = frame->header.to_incarnation;
    struct read_lane *lane = &client->lanes;
    while (to != 0 && to != client->config.id + lane->number) {
        lane = lane->next;
        if (lane == nullptr) {
            client->counters.reads_late++;
            return;
        }
    }
    if (frame->header.kind == WIRE_READ_REPLY) {
        receive_read_reply(client, lane, frame, relation, now_ns);
    } else {
        receive_proof(client, lane, frame, now_ns);
    }
}

static bool is_read_outdated(const struct client *client, const struct read_lane *lane)
{
    return lane->read.to_leader && lane->read.successors != client->counters.successors;
}

uint64_t client_lane_deadline_ns(const struct client *client, const struct read_lane *lane)
{
    const struct open_read *read = &lane->read;
    if (!read->active) {
        return UINT64_MAX;
    }
    uint64_t probe_ns =
        is_read_outdated(client, lane) ? 0 : probes_due_ns(&read->probes, &read->trip);
    return min_u64(probe_ns, timeout_ns(client, read));
}

/* Probe the read, or end it if its timeout has passed or its leader has a successor. Returns the
 * work done. */
static uint32_t poll_read(struct client *client, struct read_lane *lane, uint64_t now_ns)
{
    struct open_read *read = &lane->read;
    if (LIKELY(now_ns < client_lane_deadline_ns(client, lane))) {
        return 0;
    }
    if (!is_read_outdated(client, lane) && now_ns < timeout_ns(client, read)) {
        send_read(client, lane, now_ns);
        client->counters.repeats++;
        if (read->to_leader) {
            client_note_probe(client, &read->probes, now_ns);
        } else {
            probes_sent(&read->probes, now_ns);
        }
        return 1;
    }
    struct client_read_result result = {.outcome = CLIENT_UNANSWERED, .node = lane->read.node};
    expired_note(&read->expired, (struct expired){read->token, read->sent_ns});
    client_doubt_path(client, result.node, now_ns);
    if (lane->read.to_leader && result.node == client_leader(client) &&
        !is_read_outdated(client, lane)) {
        client_choose_next_leader(client, now_ns);
    } else if (!lane->read.to_leader) {
        client_search(client, now_ns); /* The chosen node may have moved. */
    }
    lane->read.active = false;
    client->counters.reads_unanswered++;
    lane->read.done(lane->read.context, &result);
    return 1;
}

uint32_t client_reads_poll(struct client *client, uint64_t now_ns)
{
    uint32_t work = 0;
    for (struct read_lane *lane = &client->lanes; lane != nullptr; lane = lane->next) {
        work += poll_read(client, lane, now_ns);
    }
    return work;
}

uint64_t client_deadline_ns(const struct client *client)
{
    uint64_t due_ns = UINT64_MAX;
    for (const struct read_lane *lane = &client->lanes; lane != nullptr; lane = lane->next) {
        uint64_t read_ns = client_lane_deadline_ns(client, lane);
        due_ns = min_u64(read_ns, due_ns);
    }
    return due_ns;
}
