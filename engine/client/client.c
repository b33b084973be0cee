/* client.c: see client.h.
 *
 * A ring holds the times of each record, by sequence number. Records are sent in that order, so the
 * first pending record is always the next one whose timeout passes, and records need no timers.
 */
#include "engine/client/client_internal.h"

#include <string.h>

COUNTERS_DEFINE(client, CLIENT_COUNTERS);

static uint32_t sent_record_count(const struct client_config *config)
{
    uint32_t count = CLIENT_WINDOW_MIN;
    while (count < (uint64_t)config->outstanding_max * CLIENT_WINDOW_FACTOR) {
        count *= 2;
    }
    return count;
}

uint64_t client_memory_bytes(const struct client_config *config)
{
    return sizeof(struct client) + sent_record_count(config) * sizeof(struct sent_record) +
           TX_BURST_MAX * FRAME_BYTES_MAX + LARGE_BYTES + 4ull * PAGE_BYTES;
}

struct client *client_init(struct mem *mem, const struct client_config *config, struct nic *nic)
{
    ASSERT(config->id != 0);
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= NODES_MAX);
    ASSERT(config->outstanding_max >= 1);
    ASSERT(config->outstanding_max <= CLIENT_OUTSTANDING_MAX);
    ASSERT(config->timeout_ns > 0);
    struct client *client = mem_alloc(mem, "client", 1, sizeof *client, 64);
    uint32_t sent_records = sent_record_count(config);
    client->config = *config;
    client->self = (struct wire_self){
        .cluster = config->cluster, .incarnation = config->id, .group = config->group};
    client->nic = nic;
    client->sent_records =
        mem_alloc(mem, "client's records", sent_records, sizeof(struct sent_record), 64);
    client->sent_mask = sent_records - 1;
    client->bodies = mem_alloc(mem, "client's frames", TX_BURST_MAX, FRAME_BYTES_MAX, 64);
    client->large = mem_alloc(mem, "client's large record", 1, LARGE_BYTES, 64);
    client->part_bytes = wire_request_bytes(nic->frame_bytes_max);
    prng_init(&client->prng, config->seed);
    client->next_token = prng_next(&client->prng);
    client->leader_place = (uint32_t)prng_below(&client->prng, config->node_count);
    log_identity_init(&client->log, config->node_count);
    return client;
}

/* ---- Sending. ---- */

void client_flush(struct client *client)
{
    if (client->send_count > 0) {
        uint32_t accepted = nic_tx_burst(client->nic, client->sends, client->send_count);
        client->counters.frames_sent += accepted;
        client->counters.frames_dropped += client->send_count - accepted;
        client->send_count = 0;
    }
}

void client_queue(struct client *client, struct wire_frame *frame, uint32_t place)
{
    client_queue_at(client, frame, client->config.nodes[place]);
}

void client_queue_at(struct client *client, struct wire_frame *frame, struct client_node node)
{
    ASSERT(client->send_count < TX_BURST_MAX);
    frame->header.to = node.id;
    frame->header.group = client->config.group;
    frame->header.cluster = client->config.cluster;
    if (frame->header.kind != WIRE_OPEN || frame->header.from_store == 0) {
        frame->header.from_store = client->config.id;
    }
    frame->header.from_incarnation = client->config.id;
    uint8_t *head = client->heads[client->send_count];
    client->sends[client->send_count] = (struct nic_send){
        .to = node.address,
        .head = head,
        .body = frame->payload_bytes == 0 ? NULL : frame->payload,
        .head_bytes = wire_encode(frame, head),
        .body_bytes = frame->payload_bytes,
        .is_repeat = frame->is_repeat,
    };
    if (++client->send_count == TX_BURST_MAX) {
        client_flush(client);
    }
}

void client_set_address(struct client *client, uint8_t node, struct nic_address address)
{
    uint32_t place = client_place(client, node);
    ASSERT(place < client->config.node_count);
    client->config.nodes[place].address = address;
}

uint8_t client_post(struct client *client, struct wire_frame *frame, uint8_t node)
{
    ASSERT(client->open.record_count == 0);
    uint32_t place = node == 0 ? client->leader_place : client_place(client, node);
    ASSERT(place < client->config.node_count);
    client->counters.posts++;
    client_queue(client, frame, place);
    return client->config.nodes[place].id;
}

uint64_t client_new_token(struct client *client)
{
    return client->next_token++;
}

static struct listener *listener_of(struct client *client, uint8_t kind)
{
    ASSERT(kind >= WIRE_REPLY);
    ASSERT(kind <= WIRE_READ_PROOF);
    return &client->listeners[kind - WIRE_REPLY];
}

void client_listen(struct client *client,
                   enum wire_kind kind,
                   client_listener receive,
                   void *context)
{
    ASSERT(kind == WIRE_REPLY || kind == WIRE_OPEN_REPLY || kind == WIRE_STATUS_REPLY ||
           kind == WIRE_TRANSFER_REPLY || kind == WIRE_SESSIONS_REPLY ||
           kind == WIRE_POSITION_REPLY || kind == WIRE_RECEIPT);
    *listener_of(client, (uint8_t)kind) = (struct listener){receive, context};
}

void client_set_id(struct client *client, uint64_t id)
{
    ASSERT(id != 0);
    ASSERT(id != client->config.id);
    ASSERT(client->outstanding == 0);
    client->config.id = id;
    client->self.incarnation = id;
}

static void send_open_request(struct client *client)
{
    struct open_request *open = &client->open;
    if (open->record_count == 0) {
        return;
    }
    struct wire_frame frame = {
        .header = {.kind = WIRE_REQUEST, .token = client->next_token++},
        .request = {.first_sequence = open->first_sequence,
                    .record_count = open->record_count,
                    .request_bytes = open->bytes},
        .payload = open->body,
        .payload_bytes = open->bytes,
    };
    client->counters.requests_sent++;
    client_queue(client, &frame, client->leader_place);
    open->record_count = 0;
    open->bytes = 0;
}

/* Write header, payload and padding of the next record. Returns their length. */
static uint32_t
record_write(const struct client *client, const struct client_record *record, uint8_t *to)
{
    struct record_header header = {.bytes = record->bytes, .sequence = client->next_sequence};
    uint32_t whole_bytes = record_body_bytes(record->bytes);
    memset(to + whole_bytes - 8, 0, 8);
    memcpy(to, &header, sizeof header);
    if (record->payload == NULL) {
        client_fill_payload(client->config.payload_seed, client->next_sequence,
                            to + RECORD_HEADER_BYTES, record->bytes);
    } else if (record->bytes > 0) {
        memcpy(to + RECORD_HEADER_BYTES, record->payload, record->bytes);
    }
    return whole_bytes;
}

/* Send a record that does not fit one frame. */
static void send_large(struct client *client, const struct client_record *record)
{
    uint32_t bytes = record_write(client, record, client->large);
    ASSERT(bytes <= LARGE_BYTES);
    struct wire_frame frame = {
        .header = {.kind = WIRE_REQUEST, .token = client->next_token++},
        .request = {.first_sequence = client->next_sequence,
                    .record_count = 1,
                    .request_bytes = bytes},
    };
    for (uint32_t offset = 0; offset < bytes; offset += client->part_bytes) {
        uint32_t rest_bytes = bytes - offset;
        frame.request.offset = offset;
        frame.payload = client->large + offset;
        frame.payload_bytes = rest_bytes < client->part_bytes ? rest_bytes : client->part_bytes;
        client_queue(client, &frame, client->leader_place);
    }
    client->counters.requests_sent++;
    client_flush(client);
}

static void send_small(struct client *client, const struct client_record *record)
{
    struct open_request *open = &client->open;
    uint32_t bytes = record_body_bytes(record->bytes);
    if (open->record_count == REQUEST_RECORDS_MAX || bytes > client->part_bytes - open->bytes) {
        send_open_request(client);
    }
    if (open->record_count == 0) {
        open->body = client->bodies + (uint64_t)client->send_count * FRAME_BYTES_MAX;
        open->first_sequence = client->next_sequence;
    }
    open->bytes += record_write(client, record, open->body + open->bytes);
    open->record_count++;
    ASSERT(open->bytes <= client->part_bytes);
}

static struct sent_record *sent_record(const struct client *client, uint64_t sequence)
{
    return &client->sent_records[sequence & client->sent_mask];
}

static void skip_completed(struct client *client)
{
    while (client->first_pending < client->next_sequence &&
           sent_record(client, client->first_pending)->sent_ns == 0) {
        client->first_pending++;
    }
}

uint32_t client_room(const struct client *client)
{
    uint64_t free_slots =
        client->sent_mask + 1ull - (client->next_sequence - client->first_pending);
    uint32_t allowed = client->config.outstanding_max - client->outstanding;
    return allowed < free_slots ? allowed : (uint32_t)free_slots;
}

uint32_t client_send(struct client *client,
                     uint64_t now_ns,
                     const struct client_record *records,
                     uint32_t count)
{
    ASSERT(now_ns > 0);
    ASSERT(client->open.record_count == 0);
    skip_completed(client);
    uint32_t accepted = 0;
    while (accepted < count && client_room(client) > 0) {
        const struct client_record *record = &records[accepted++];
        ASSERT(record->bytes <= RECORD_BYTES_MAX);
        if (record_body_bytes(record->bytes) > client->part_bytes) {
            send_open_request(client);
            send_large(client, record);
        } else {
            send_small(client, record);
        }
        *sent_record(client, client->next_sequence) =
            (struct sent_record){.sent_ns = now_ns, .intended_ns = record->intended_ns};
        client->next_sequence++;
        client->outstanding++;
    }
    send_open_request(client);
    client_flush(client);
    client->counters.records_sent += accepted;
    return accepted;
}

bool client_read(struct client *client, uint64_t now_ns, const struct client_read *read)
{
    ASSERT(now_ns > 0);
    ASSERT(read->done != NULL);
    if (client->read.active) {
        return false;
    }
    uint32_t place = read->node == 0 ? client->leader_place : client_place(client, read->node);
    ASSERT(place < client->config.node_count);
    client->read = (struct open_read){
        .active = true,
        .to_leader = read->node == 0,
        .node = client->config.nodes[place].id,
        .token = client->next_token++,
        .sent_ns = now_ns,
        .done = read->done,
        .context = read->context,
    };
    struct wire_frame frame = {.header = {.kind = WIRE_READ, .token = client->read.token},
                               .read = read->what};
    frame.read.frame_bytes = (uint16_t)client->nic->frame_bytes_max;
    client_queue(client, &frame, place);
    client_flush(client);
    client->counters.reads_sent++;
    return true;
}

/* ---- Receiving. ---- */

/* Complete the first record of `completion`, and those behind it, below `end`, that have the same
 * times. */
static void
complete_records(struct client *client, uint64_t end, struct client_completion *completion)
{
    uint64_t sequence = completion->first_sequence;
    const struct sent_record first = *sent_record(client, sequence);
    ASSERT(first.sent_ns != 0);
    completion->sent_ns = first.sent_ns;
    completion->intended_ns = first.intended_ns;
    struct sent_record *sent = sent_record(client, sequence);
    do {
        sent->sent_ns = 0;
        sent->intended_ns =
            completion->outcome == CLIENT_ANSWERED ? COMPLETED_ANSWERED : COMPLETED_UNANSWERED;
        sent = sent_record(client, ++sequence);
    } while (sequence < end && sent->sent_ns == first.sent_ns &&
             sent->intended_ns == first.intended_ns);
    completion->count = (uint32_t)(sequence - completion->first_sequence);
    ASSERT(completion->count <= client->outstanding);
    client->outstanding -= completion->count;
}

/* Count a reply to a record that is completed already. */
static void count_late_reply(struct client *client, uint64_t sequence)
{
    bool forgotten = client->next_sequence - sequence > client->sent_mask;
    bool late = forgotten || sent_record(client, sequence)->intended_ns == COMPLETED_UNANSWERED;
    client->counters.replies_late += late;
    client->counters.replies_repeated += !late;
}

static uint32_t receive_reply(struct client *client,
                              const struct wire_reply *reply,
                              client_complete complete,
                              void *context)
{
    uint64_t sequence = reply->first_sequence;
    uint64_t end = sequence + reply->record_count;
    if (end > client->next_sequence) {
        client->counters.replies_unknown++;
        return 0;
    }
    client->counters.replies++;
    uint32_t work = 0;
    while (sequence < end) {
        if (sequence < client->first_pending || sent_record(client, sequence)->sent_ns == 0) {
            count_late_reply(client, sequence);
            sequence++;
            continue;
        }
        struct client_completion completion = {
            .first_sequence = sequence,
            .outcome = CLIENT_ANSWERED,
            .status = (enum wire_status)reply->status,
            .first_offset = reply->status == WIRE_OK
                                ? reply->first_offset + (sequence - reply->first_sequence)
                                : 0,
        };
        complete_records(client, end, &completion);
        client->counters.records_answered += completion.count;
        sequence += completion.count;
        complete(context, &completion);
        work++;
    }
    return work;
}

static void receive_read_reply(struct client *client,
                               const struct wire_frame *frame,
                               enum log_origin origin,
                               uint64_t now_ns)
{
    const struct open_read *read = &client->read;
    if (!read->active || read->token != frame->header.token || read->node != frame->header.from) {
        client->counters.reads_late++;
        return;
    }
    if (read->to_leader) {
        (void)client_follow_hint(client, read->node, frame->read_reply.leader, now_ns);
    }
    struct client_read_result result = {
        .outcome = CLIENT_ANSWERED,
        .node = read->node,
        .log = origin == LOG_ORIGIN_KNOWN ? client_log_number(client) : 0,
        .store_is_known = client_knows_store(client, frame),
        .reply = frame->read_reply,
        .records = frame->payload,
        .records_bytes = frame->payload_bytes,
    };
    client->read.active = false;
    client->counters.reads_answered++;
    client->read.done(client->read.context, &result);
}

static uint32_t receive_frame(struct client *client,
                              const struct nic_frame *received,
                              uint64_t now_ns,
                              client_complete complete,
                              void *context)
{
    struct wire_frame frame;
    if (wire_decode(&client->self, received->data, received->bytes, &frame,
                    &client->wire_counters) != WIRE_DROP_ok) {
        return 0;
    }
    enum log_origin origin = client_identify_log(client, &frame, now_ns);
    client_versions_receive(client, &frame);
    if (UNLIKELY(frame.header.kind == WIRE_STATS_REPLY) && client->config.negotiates) {
        return 1;
    }
    if (UNLIKELY(frame.header.kind == WIRE_MEMBERS_REPLY)) {
        if (origin != LOG_ORIGIN_UNKNOWN) {
            client_members_receive(client, &frame, received->from);
        }
        return 1;
    }
    client->members.heard |= 1ull << frame.header.from;
    if (frame.header.kind == WIRE_READ_REPLY) {
        receive_read_reply(client, &frame, origin, now_ns);
        return 1;
    }
    if (frame.header.kind == WIRE_STATUS_REPLY && client->log_token != 0 &&
        frame.header.token == client->log_token) {
        return 1; /* The reply to request_status(). */
    }
    if (frame.header.kind != WIRE_STATUS_REPLY && origin == LOG_ORIGIN_UNKNOWN) {
        client->counters.replies_unproven++;
        return 0; /* The client repeats its request, and by then the log is known. */
    }
    if (frame.header.kind != WIRE_REPLY || frame.reply.session != 0) {
        const struct listener *listener = listener_of(client, frame.header.kind);
        if (listener->receive == NULL) {
            client->counters.replies_unasked++;
            return 0;
        }
        listener->receive(listener->context, &frame, now_ns);
        return 1;
    }
    if (frame.reply.status == WIRE_NOT_LEADER) {
        client_receive_not_leader(client, frame.header.from, frame.reply.leader, now_ns);
    } else if (frame.header.from == client_leader(client)) {
        client->answered_ns = now_ns;
    }
    return receive_reply(client, &frame.reply, complete, context);
}

static uint64_t read_deadline_ns(const struct client *client)
{
    uint64_t own_ns = client->config.read_timeout_ns;
    return client->read.sent_ns + (own_ns == 0 ? client->config.timeout_ns : own_ns);
}

/* Give up the first pending record, and those below `end` that were sent with it. */
static struct client_completion give_up_first(struct client *client, uint64_t end)
{
    struct client_completion completion = {
        .first_sequence = client->first_pending,
        .outcome = CLIENT_UNANSWERED,
    };
    complete_records(client, end, &completion);
    client->counters.records_unanswered += completion.count;
    skip_completed(client);
    return completion;
}

uint32_t client_give_up(struct client *client,
                        uint64_t end_sequence,
                        client_complete complete,
                        void *context)
{
    ASSERT(end_sequence <= client->next_sequence);
    uint32_t work = 0;
    skip_completed(client);
    for (; client->first_pending < end_sequence; work++) {
        struct client_completion completion = give_up_first(client, end_sequence);
        complete(context, &completion);
    }
    return work;
}

/* Complete records and the read whose timeout has passed. Try another leader if the presumed one
 * has answered nothing since such a record was sent. */
static uint32_t
expire(struct client *client, uint64_t now_ns, client_complete complete, void *context)
{
    uint32_t work = 0;
    uint64_t end = client->next_sequence; /* `complete` may send further records. */
    skip_completed(client);
    while (client->first_pending < end) {
        uint64_t sent_ns = sent_record(client, client->first_pending)->sent_ns;
        if (now_ns - sent_ns < client->config.timeout_ns) {
            break;
        }
        struct client_completion completion = give_up_first(client, end);
        if (sent_ns >= client->leader_since_ns && sent_ns >= client->answered_ns) {
            client_choose_random_leader(client, now_ns);
        }
        complete(context, &completion);
        work++;
    }
    if (client->read.active && now_ns >= read_deadline_ns(client)) {
        struct client_read_result result = {.outcome = CLIENT_UNANSWERED,
                                            .node = client->read.node};
        if (client->read.to_leader && result.node == client_leader(client)) {
            client_choose_next_leader(client, now_ns);
        }
        client->read.active = false;
        client->counters.reads_unanswered++;
        client->read.done(client->read.context, &result);
        work++;
    }
    return work;
}

uint32_t
client_poll(struct client *client, uint64_t now_ns, client_complete complete, void *context)
{
    ASSERT(now_ns > 0);
    ASSERT(complete != NULL || client->outstanding == 0);
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(client->nic, frames, RX_BURST_MAX);
    uint32_t work = count;
    for (uint32_t i = 0; i < count; i++) {
        work += receive_frame(client, &frames[i], now_ns, complete, context);
    }
    if (count > 0) {
        nic_rx_release(client->nic, frames, count);
    }
    work += expire(client, now_ns, complete, context);
    client_request_log_status(client, now_ns);
    client_members_refresh(client, now_ns);
    return work;
}

uint64_t client_deadline_ns(const struct client *client)
{
    uint64_t deadline_ns = UINT64_MAX;
    if (client->outstanding > 0) {
        uint64_t sent_ns = sent_record(client, client->first_pending)->sent_ns;
        /* sent_ns is 0 if skip_completed() has not run yet. Then the deadline is earlier, which
         * does no harm. */
        deadline_ns = sent_ns + client->config.timeout_ns;
    }
    if (client->read.active && read_deadline_ns(client) < deadline_ns) {
        deadline_ns = read_deadline_ns(client);
    }
    return deadline_ns;
}

uint32_t client_request_bytes(const struct client *client)
{
    return client->part_bytes;
}

uint64_t client_next_sequence(const struct client *client)
{
    return client->next_sequence;
}

uint32_t client_outstanding(const struct client *client)
{
    return client->outstanding;
}

const struct client_counters *client_counters(const struct client *client)
{
    return &client->counters;
}

const struct wire_counters *client_wire_counters(const struct client *client)
{
    return &client->wire_counters;
}

void client_fill_payload(uint64_t seed, uint64_t sequence, uint8_t *payload, uint32_t bytes)
{
    /* Begins like splitmix64, and then needs one multiplication a word. The payloads of two records
     * must differ, but they need not be random. */
    uint64_t state = seed + sequence * 0x9e3779b97f4a7c15ull;
    state = (state ^ state >> 30) * 0xbf58476d1ce4e5b9ull;
    state = (state ^ state >> 27) * 0x94d049bb133111ebull;
    uint32_t at = 0;
    for (; at + 8 <= bytes; at += 8) {
        state += 0x9e3779b97f4a7c15ull;
        uint64_t word = (state ^ state >> 32) * 0xd6e8feb86659fd93ull;
        memcpy(payload + at, &word, 8);
    }
    if (at < bytes) {
        uint64_t word = (state ^ state >> 29) * 0xd6e8feb86659fd93ull;
        memcpy(payload + at, &word, bytes - at);
    }
}
