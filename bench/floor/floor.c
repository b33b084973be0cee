/* floor.c: the nodes of the commit floor.
 *
 * Invariant: requests [request_head, request_tail) are in no round. The requests of a round stay in
 * their slots until its replies are sent. Lost frames are not sent again: the round ends after
 * FLOOR_ROUND_NS, and the client counts its records as unanswered.
 */
#include "bench/floor/floor.h"

#include "bench/floor/floor_frame.h"
#include "engine/base/assert.h"
#include "engine/base/entry.h"

#include <string.h>

uint64_t floor_memory_bytes(void)
{
    return FLOOR_REQUESTS_MAX * sizeof(struct floor_request) + ENTRY_BYTES_MAX +
           sizeof(struct floor_measured) + 4 * PAGE_BYTES;
}

void floor_init(struct floor *floor, struct mem *mem, const struct floor_config *config)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= VOTERS_MAX);
    *floor = (struct floor){.config = *config};
    floor->requests =
        mem_alloc(mem, "floor: requests", FLOOR_REQUESTS_MAX, sizeof(struct floor_request), 64);
    floor->payload = mem_alloc(mem, "floor: payload", 1, ENTRY_BYTES_MAX, PAGE_BYTES);
    memset(floor->payload, 0xa5, ENTRY_BYTES_MAX);
    if (config->measured == NULL) {
        floor->config.measured =
            mem_alloc(mem, "floor: histograms", 1, sizeof(struct floor_measured), 64);
    }
    floor->write.latency = &floor->config.measured->write_ns;
    floor->peer_echo.latency = &floor->config.measured->peer_echo_ns;
    for (uint32_t i = 0; i < config->node_count; i++) {
        floor->nodes[i] =
            (struct floor_node){.floor = floor, .number = i, .nic = config->nics[i], .event = -1};
    }
}

void floor_begin(struct floor *floor, enum floor_mode mode, uint32_t write_pages)
{
    ASSERT(write_pages >= 1);
    ASSERT(write_pages <= ENTRY_PAGES_MAX);
    floor->mode = mode;
    floor->write_pages = write_pages;
    floor->request_head = floor->request_tail;
    floor->write.began_ns = 0;
    floor->peer_echo.began_ns = 0;
    memset(floor->rounds, 0, sizeof(floor->rounds));
}

/* The disk returns the id of the round, or 0 for a write that belongs to none. */
static void submit_write(struct floor_node *node, uint32_t pages, uint64_t round_id)
{
    ASSERT(pages <= ENTRY_PAGES_MAX);
    floor_disk_write(node->disk, node->floor->payload, pages * PAGE_BYTES, round_id);
    node->writes_in_flight++;
}

static void
send_head(struct floor_node *node, struct nic_address to, enum floor_frame_kind kind, uint64_t id)
{
    struct floor_frame frame = {.kind = (uint8_t)kind, .id = id};
    floor_frame_send(node->nic, to, &frame, NULL);
}

/* ---- Rounds, at node 1. ---- */

static struct floor_request *request_at(struct floor *floor, uint64_t number)
{
    return &floor->requests[number & (FLOOR_REQUESTS_MAX - 1)];
}

/* Count one more durable copy. The copy that makes a quorum causes the replies. */
static void count_copy(struct floor *floor, uint64_t round_id)
{
    struct floor_round *round = &floor->rounds[round_id % UNCOMMITTED_MAX];
    if (round_id == 0 || round->id != round_id) {
        return; /* The round has ended. */
    }
    round->copies++;
    if (round->copies != floor->config.node_count / 2 + 1) {
        return;
    }
    for (uint32_t i = 0; i < round->request_count; i++) {
        const struct floor_request *request = request_at(floor, round->first_request + i);
        struct floor_frame frame = {
            .kind = FLOOR_REPLY, .id = request->first_sequence, .count = request->count};
        floor_frame_send(floor->nodes[0].nic, floor->config.client, &frame, NULL);
    }
    round->id = 0;
}

/* Put the waiting requests that fit one entry into a round, forward it and write it. */
static void begin_round(struct floor *floor, uint64_t now_ns)
{
    struct floor_node *leader = &floor->nodes[0];
    uint32_t body_bytes_max = entry_body_bytes_max(ENTRY_PAGES_MAX);
    uint32_t body_bytes = 0;
    uint64_t first_request = floor->request_head;
    while (floor->request_head < floor->request_tail) {
        uint32_t bytes = request_at(floor, floor->request_head)->bytes;
        if (body_bytes + bytes > body_bytes_max) {
            break;
        }
        body_bytes += bytes;
        floor->request_head++;
    }
    ASSERT(body_bytes > 0);
    uint64_t id = ++floor->last_round;
    floor->rounds[id % UNCOMMITTED_MAX] = (struct floor_round){
        .id = id,
        .first_request = first_request,
        .request_count = (uint32_t)(floor->request_head - first_request),
        .began_ns = now_ns,
    };
    uint32_t pages = entry_pages(body_bytes);
    pages = pages > floor->write_pages ? pages : floor->write_pages;
    for (uint32_t i = 1; i < floor->config.node_count; i++) {
        struct floor_frame frame = {
            .kind = FLOOR_FORWARD, .id = id, .count = pages, .bytes = entry_used_bytes(body_bytes)};
        floor_frame_send(leader->nic, floor->config.addresses[i], &frame, floor->payload);
    }
    if (leader->disk != NULL) {
        submit_write(leader, pages, id);
    } else {
        count_copy(floor, id);
    }
}

/* The engine's commit gate: two rounds may be under way, and eight while the waiting requests fill
 * more than half an entry. Returns whether a round may begin. */
static bool is_gate_open(struct floor *floor, uint64_t now_ns)
{
    uint32_t under_way = 0;
    for (uint32_t i = 0; i < UNCOMMITTED_MAX; i++) {
        struct floor_round *round = &floor->rounds[i];
        if (round->id != 0 && now_ns - round->began_ns > FLOOR_ROUND_NS) {
            round->id = 0;
        }
        under_way += round->id != 0;
    }
    uint64_t waiting_bytes = 0;
    for (uint64_t i = floor->request_head;
         i < floor->request_tail && waiting_bytes <= ENTRY_BYTES_MAX / 2; i++) {
        waiting_bytes += request_at(floor, i)->bytes;
    }
    uint32_t rounds_max = waiting_bytes > ENTRY_BYTES_MAX / 2 ? UNCOMMITTED_MAX : UNCOMMITTED_MIN;
    bool slot_is_free = floor->rounds[(floor->last_round + 1) % UNCOMMITTED_MAX].id == 0;
    return waiting_bytes > 0 && under_way < rounds_max && slot_is_free &&
           floor->nodes[0].writes_in_flight < FLOOR_WRITES_MAX;
}

/* Begin what the mode asks node 1 for. Returns the work done. */
static uint32_t lead(struct floor_node *node, uint64_t now_ns)
{
    struct floor *floor = node->floor;
    switch (floor->mode) {
    case FLOOR_COMMIT:
        if (!is_gate_open(floor, now_ns)) {
            return 0;
        }
        begin_round(floor, now_ns);
        return 1;
    case FLOOR_DISK:
        if (node->disk == NULL || node->writes_in_flight > 0 ||
            !floor_timer_begin(&floor->write, now_ns)) {
            return 0;
        }
        submit_write(node, floor->write_pages, 0);
        return 1;
    case FLOOR_PEER_ECHO:
        if (floor->config.node_count < 2 || !floor_timer_begin(&floor->peer_echo, now_ns)) {
            return 0;
        }
        send_head(node, floor->config.addresses[1], FLOOR_ECHO, floor->peer_echo.id);
        return 1;
    }
    return 0;
}

/* ---- Frames and writes, at every node. ---- */

static void receive_request(struct floor *floor, const struct floor_frame *frame)
{
    bool fits = frame->bytes > 0 && frame->bytes <= entry_body_bytes_max(ENTRY_PAGES_MAX);
    if (frame->last && fits && floor->request_tail - floor->request_head < FLOOR_REQUESTS_MAX / 2) {
        *request_at(floor, floor->request_tail++) = (struct floor_request){
            .first_sequence = frame->id, .count = frame->count, .bytes = frame->bytes};
    }
}

static void receive_forward(struct floor_node *node, const struct floor_frame *frame)
{
    if (!frame->last || frame->count == 0 || frame->count > ENTRY_PAGES_MAX ||
        node->writes_in_flight >= FLOOR_WRITES_MAX) {
        return;
    }
    if (node->disk != NULL) {
        submit_write(node, frame->count, frame->id);
    } else {
        send_head(node, node->floor->config.addresses[0], FLOOR_ACK, frame->id);
    }
}

/* The client repeats a FLOOR_BEGIN until it is confirmed. */
static void
receive_begin(struct floor_node *node, const struct floor_frame *frame, struct nic_address from)
{
    struct floor *floor = node->floor;
    if (node->number != 0 || frame->mode > FLOOR_PEER_ECHO || frame->count == 0 ||
        frame->count > ENTRY_PAGES_MAX) {
        return;
    }
    if (frame->id != floor->begin_id) {
        floor->config.client = from;
        floor_begin(floor, (enum floor_mode)frame->mode, frame->count);
        floor->begin_id = frame->id;
    }
    send_head(node, from, FLOOR_BEGUN, frame->id);
}

static void
receive_frame(struct floor_node *node, const struct nic_frame *received, uint64_t now_ns)
{
    struct floor_frame frame;
    if (!floor_frame_decode(received, &frame)) {
        return; /* A late frame of the replicas, which used the port before. */
    }
    switch (frame.kind) {
    case FLOOR_REQUEST:
        receive_request(node->floor, &frame);
        break;
    case FLOOR_FORWARD:
        receive_forward(node, &frame);
        break;
    case FLOOR_ACK:
        count_copy(node->floor, frame.id);
        break;
    case FLOOR_BEGIN:
        receive_begin(node, &frame, received->from);
        break;
    case FLOOR_ECHO:
        send_head(node, received->from, FLOOR_ECHO_REPLY, frame.id);
        break;
    case FLOOR_ECHO_REPLY:
        floor_timer_end(&node->floor->peer_echo, frame.id, now_ns);
        break;
    default:
        break;
    }
}

static uint32_t collect_writes(struct floor_node *node, uint64_t now_ns)
{
    struct floor *floor = node->floor;
    uint64_t round_ids[UNCOMMITTED_MAX];
    if (node->writes_in_flight == 0) {
        return 0;
    }
    uint32_t count = floor_disk_poll(node->disk, round_ids, UNCOMMITTED_MAX);
    ASSERT(count <= node->writes_in_flight);
    node->writes_in_flight -= count;
    for (uint32_t i = 0; i < count; i++) {
        if (round_ids[i] == 0) {
            floor_timer_end(&floor->write, floor->write.id, now_ns);
        } else if (node->number == 0) {
            count_copy(floor, round_ids[i]);
        } else {
            send_head(node, floor->config.addresses[0], FLOOR_ACK, round_ids[i]);
        }
    }
    return count;
}

/* ---- The task of the poll loop. ---- */

static int node_open(void *context, uint64_t now_ns, struct fault *fault)
{
    (void)now_ns;
    struct floor_node *node = context;
    return node->floor->config.durable
               ? floor_disk_open(&node->disk, node->path, node->event, fault)
               : 0;
}

static uint32_t node_poll(void *context, uint64_t now_ns)
{
    struct floor_node *node = context;
    struct nic_frame frames[RX_BURST_MAX];
    node->polled_ns = now_ns;
    uint32_t count = nic_rx_burst(node->nic, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        receive_frame(node, &frames[i], now_ns);
    }
    nic_rx_release(node->nic, frames, count);
    uint32_t work = count + collect_writes(node, now_ns);
    if (node->number == 0) {
        work += lead(node, now_ns);
    }
    node->working = count > 0 || node->writes_in_flight > 0;
    return work;
}

static bool node_is_working(const void *context)
{
    const struct floor_node *node = context;
    return node->working;
}

static bool node_leads(const void *context)
{
    const struct floor_node *node = context;
    return node->number == 0;
}

static uint64_t node_deadline_ns(const void *context)
{
    const struct floor_node *node = context;
    return node->polled_ns + FLOOR_WAIT_NS;
}

static void node_close(void *context)
{
    struct floor_node *node = context;
    if (node->disk != NULL) {
        floor_disk_close(node->disk);
        node->disk = NULL;
    }
}

struct poll_loop_task floor_task(struct floor_node *node)
{
    return (struct poll_loop_task){
        .context = node,
        .open = node_open,
        .poll = node_poll,
        .is_working = node_is_working,
        .deadline_ns = node_deadline_ns,
        .leads = node_leads,
        .close = node_close,
    };
}
