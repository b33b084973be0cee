/* floor.c: the nodes of the commit floor.
 *
 * Invariant: requests [request_head, request_tail) are in no round. The requests of a round stay in
 * their slots until its replies are sent. Lost frames are not sent again: the round ends after
 * FLOOR_ROUND_NS, and the client counts its records as unanswered.
 */
#include "bench/floor/floor.h"

#include "bench/floor/floor_payload.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/entry.h"

/* The cookie of a write has the id of its first round or probe, their count, and its owner: the
 * number of the node that leads the rounds, or OWNER_PROBE. */
constexpr uint32_t COUNT_SHIFT = 48;
constexpr uint32_t BUSY_ROUNDS_MAX = 2; /* Small rounds in flight while the disk works. */
constexpr uint32_t OWNER_SHIFT = 56;
constexpr uint32_t OWNER_PROBE = VOTERS_MAX;
constexpr uint64_t ID_MAX = (1ull << COUNT_SHIFT) - 1;

uint64_t floor_memory_bytes(void)
{
    return floor_payload_memory_bytes() + FLOOR_REQUESTS_MAX * sizeof(struct floor_request);
}

void floor_init(struct floor *floor, struct mem *mem, const struct floor_config *config)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= VOTERS_MAX);
    ASSERT(config->leader < config->node_count);
    ASSERT(floor_head_bytes(FLOOR_REPLY) <= floor_head_bytes(FLOOR_REQUEST));
    *floor = (struct floor){.config = *config};
    floor->payload = floor_payload_alloc(mem);
    floor->requests =
        mem_alloc(mem, "floor: requests", FLOOR_REQUESTS_MAX, sizeof(struct floor_request), 64);
    for (uint32_t i = 0; i < config->node_count; i++) {
        floor->nodes[i] = (struct floor_node){
            .floor = floor, .number = i, .link = {config->nics[i], config->cluster}, .event = -1};
    }
}

static void submit_queued(struct floor_node *node)
{
    const struct floor_write *write = &node->queued;
    if (write->count > 0) {
        const uint64_t cookie = (uint64_t)write->owner << OWNER_SHIFT |
                                (uint64_t)write->count << COUNT_SHIFT | write->first_id;
        floor_disk_write(node->disk, node->floor->payload, write->pages * PAGE_BYTES, cookie);
        if (node->timed_ns == 0) {
            node->timed_cookie = cookie;
            node->timed_ns = node->polled_ns;
        }
        node->queued.count = 0;
    }
}

/* Small rounds of one poll share a write, as the engine's entries do. Full ones do not, because the
 * first would wait for all others. */
static void queue_write(struct floor_node *node, uint32_t pages, uint32_t owner, uint64_t id)
{
    struct floor_write *write = &node->queued;
    ASSERT(pages <= ENTRY_PAGES_MAX);
    ASSERT(id <= ID_MAX);
    if (write->count == 0 || write->pages + pages > ENTRY_PAGES_MAX || owner == OWNER_PROBE ||
        write->owner != owner || write->first_id + write->count != id) {
        submit_queued(node);
        *write = (struct floor_write){.first_id = id, .owner = owner};
        node->writes_in_flight++;
    }
    write->count++;
    write->pages += pages;
}

static void
send_head(struct floor_node *node, struct nic_address to, enum floor_frame_kind kind, uint64_t id)
{
    struct floor_frame frame = {.kind = (uint8_t)kind, .id = id};
    floor_link_send(&node->link, to, &frame, nullptr);
}

static struct floor_node *leader_of(struct floor *floor)
{
    return &floor->nodes[floor->config.leader];
}

/* ---- Rounds, at the leader. ---- */

static struct floor_request *request_at(struct floor *floor, uint64_t number)
{
    return &floor->requests[number & (FLOOR_REQUESTS_MAX - 1)];
}

/* Count one more durable copy. The copy that makes a quorum causes the replies. */
static void count_copy(struct floor *floor, uint64_t round_id)
{
    struct floor_round *round = &floor->rounds[round_id % FLOOR_ROUNDS_MAX];
    if (round_id == 0 || round->id != round_id) {
        return; /* The round has ended. */
    }
    round->copies++;
    if (round->copies != floor->config.node_count / 2 + 1) {
        return;
    }
    struct floor_burst burst;
    floor_burst_begin(&burst, &leader_of(floor)->link);
    for (uint32_t i = 0; i < round->request_count; i++) {
        const struct floor_request *request = request_at(floor, round->first_request + i);
        struct floor_frame frame = {
            .kind = FLOOR_REPLY, .id = request->first_sequence, .count = request->count};
        if (request->count > 0) {
            floor_burst_add(&burst, request->client, &frame, nullptr);
        }
    }
    floor_burst_flush(&burst);
    round->id = 0;
}

static uint32_t records_in_rounds(const struct floor *floor)
{
    uint32_t count = 0;
    for (uint64_t id = floor->ended_round + 1; id <= floor->last_round; id++) {
        const struct floor_round *round = &floor->rounds[id % FLOOR_ROUNDS_MAX];
        count += round->id != 0 ? round->record_count : 0;
    }
    return count;
}

/* Put the waiting requests that fit one entry into a round, forward it and write it. */
static void begin_round(struct floor *floor, uint64_t now_ns)
{
    struct floor_node *leader = leader_of(floor);
    uint32_t body_bytes_max = entry_body_bytes_max(ENTRY_PAGES_MAX);
    uint32_t body_bytes = 0;
    uint32_t record_count = 0;
    uint64_t first_request = floor->request_head;
    while (floor->request_head < floor->request_tail) {
        uint32_t bytes = request_at(floor, floor->request_head)->bytes;
        if (body_bytes + bytes > body_bytes_max) {
            break;
        }
        body_bytes += bytes;
        record_count += request_at(floor, floor->request_head++)->count;
    }
    ASSERT(body_bytes > 0);
    uint64_t id = ++floor->last_round;
    floor->rounds[id % FLOOR_ROUNDS_MAX] = (struct floor_round){
        .id = id,
        .first_request = first_request,
        .request_count = (uint32_t)(floor->request_head - first_request),
        .record_count = record_count,
        .began_ns = now_ns,
    };
    leader->outstanding = records_in_rounds(floor);
    uint32_t pages = entry_pages(body_bytes);
    leader->link.joins = request_at(floor, first_request)->joins;
    struct floor_frame frame = {.kind = FLOOR_FORWARD,
                                .pages = (uint16_t)pages,
                                .id = id,
                                .outstanding = leader->outstanding,
                                .bytes = entry_used_bytes(body_bytes)};
    struct floor_burst burst;
    floor_burst_begin(&burst, &leader->link);
    for (uint32_t i = 0; i < floor->config.node_count; i++) {
        if (i != leader->number) {
            floor_burst_add(&burst, floor->config.addresses[i], &frame, floor->payload);
        }
    }
    floor_burst_flush(&burst);
    if (leader->disk != nullptr) {
        queue_write(leader, pages, leader->number, id);
    } else {
        count_copy(floor, id);
    }
}

/* Requests wait for the leader's disk, but not for the path: a floor that waited for earlier rounds
 * would hide that wait of the engine. Returns whether a round may begin. */
static bool is_gate_open(struct floor *floor, uint64_t now_ns)
{
    for (; floor->ended_round < floor->last_round; floor->ended_round++) {
        struct floor_round *round = &floor->rounds[(floor->ended_round + 1) % FLOOR_ROUNDS_MAX];
        if (round->id != 0 && now_ns - round->began_ns <= FLOOR_ROUND_NS) {
            break;
        }
        round->id = 0;
    }
    uint64_t waiting_bytes = 0;
    for (uint64_t i = floor->request_head;
         i < floor->request_tail && waiting_bytes <= ENTRY_BYTES_MAX / 2; i++) {
        waiting_bytes += request_at(floor, i)->bytes;
    }
    uint64_t in_flight = floor->last_round - floor->ended_round;
    uint32_t writes = leader_of(floor)->writes_in_flight;
    bool is_large = waiting_bytes > ENTRY_BYTES_MAX / 2;
    bool may_begin = is_large || in_flight < BUSY_ROUNDS_MAX || writes == 0;
    return waiting_bytes > 0 && may_begin && in_flight < FLOOR_ROUNDS_MAX &&
           writes < FLOOR_WRITES_MAX;
}

/* A request counts only if as much payload has arrived as it announces, so that a short frame
 * cannot make the leader forward a long one. */
static void receive_request(struct floor *floor,
                            const struct floor_frame *frame,
                            const struct nic_frame *received)
{
    floor->payload_bytes += received->bytes - floor_head_bytes(FLOOR_REQUEST);
    if (!frame->last || frame->bytes == 0 || frame->bytes > floor->payload_bytes ||
        frame->bytes > entry_body_bytes_max(ENTRY_PAGES_MAX)) {
        return;
    }
    floor->payload_bytes -= frame->bytes;
    if (floor->request_tail - floor->request_head < FLOOR_REQUESTS_MAX / 2) {
        *request_at(floor, floor->request_tail++) = (struct floor_request){
            frame->id, received->from, frame->count, frame->bytes, frame->pages == FLOOR_IN_RUNS};
    }
}

/* ---- Single writes and echoes, at the leader. They read the clock themselves, because a write may
 * complete in the iteration that submits it. ---- */

static void
begin_probe(struct floor_node *node, const struct floor_frame *question, struct nic_address client)
{
    struct floor *floor = node->floor;
    bool writes = question->kind == FLOOR_TIME_WRITE;
    bool can_write =
        node->disk != nullptr && question->pages > 0 && node->writes_in_flight < FLOOR_WRITES_MAX;
    if (writes ? !can_write : question->peer >= floor->config.node_count) {
        return;
    }
    uint64_t id = ++floor->last_probe;
    floor->probes[id % FLOOR_PROBES_MAX] =
        (struct floor_probe){id, question->id, client, clock_now_ns()};
    if (writes) {
        queue_write(node, question->pages, OWNER_PROBE, id);
    } else {
        send_head(node, floor->config.addresses[question->peer], FLOOR_ECHO, id);
    }
}

static void end_probe(struct floor *floor, uint64_t id)
{
    struct floor_probe *probe = &floor->probes[id % FLOOR_PROBES_MAX];
    if (id == 0 || probe->id != id) {
        return;
    }
    uint64_t time_ns = clock_now_ns() - probe->began_ns;
    struct floor_frame frame = {.kind = FLOOR_TIME_REPLY,
                                .id = probe->question_id,
                                .time_ns = time_ns < UINT32_MAX ? (uint32_t)time_ns : UINT32_MAX};
    floor_link_send(&leader_of(floor)->link, probe->client, &frame, nullptr);
    probe->id = 0;
}

/* ---- Frames and writes, at every node. ---- */

/* Return the number of the node at this address, or the node count if there is none. */
static uint32_t number_at(const struct floor *floor, struct nic_address address)
{
    uint32_t number = 0;
    while (number < floor->config.node_count &&
           !nic_address_equal(floor->config.addresses[number], address)) {
        number++;
    }
    return number;
}

static void
receive_forward(struct floor_node *node, const struct floor_frame *frame, struct nic_address from)
{
    uint32_t owner = number_at(node->floor, from);
    if (owner == node->floor->config.node_count || !frame->last || frame->pages == 0 ||
        frame->id > ID_MAX || node->writes_in_flight >= FLOOR_WRITES_MAX) {
        return;
    }
    node->outstanding = frame->outstanding;
    if (node->disk != nullptr) {
        queue_write(node, frame->pages, owner, frame->id);
    } else {
        send_head(node, from, FLOOR_ACK, frame->id);
    }
}

static void answer_hello(struct floor_node *node, uint64_t id, struct nic_address client)
{
    const struct floor_config *config = &node->floor->config;
    struct floor_frame frame = {
        .kind = FLOOR_HELLO_REPLY,
        .id = id,
        .identity = {(uint8_t)node->number, (uint8_t)config->node_count, config->durable,
                     config->port_kind},
    };
    floor_link_send(&node->link, client, &frame, nullptr);
}

static void receive_frame(struct floor_node *node, const struct nic_frame *received)
{
    struct floor *floor = node->floor;
    struct floor_frame frame;
    if (!floor_link_decode(&node->link, received, &frame) || frame.pages > ENTRY_PAGES_MAX) {
        return; /* Such as a late frame of the replicas, which used the port before. */
    }
    bool leads = node == leader_of(floor);
    if (frame.kind == FLOOR_REQUEST && leads) {
        receive_request(floor, &frame, received);
    } else if (frame.kind == FLOOR_FORWARD) {
        receive_forward(node, &frame, received->from);
    } else if (frame.kind == FLOOR_ACK) {
        count_copy(floor, frame.id);
    } else if (frame.kind == FLOOR_ECHO) {
        send_head(node, received->from, FLOOR_ECHO_REPLY, frame.id);
    } else if (frame.kind == FLOOR_ECHO_REPLY) {
        end_probe(floor, frame.id);
    } else if (frame.kind == FLOOR_HELLO) {
        answer_hello(node, frame.id, received->from);
    } else if ((frame.kind == FLOOR_TIME_WRITE || frame.kind == FLOOR_TIME_ECHO) && leads) {
        begin_probe(node, &frame, received->from);
    }
}

static uint32_t collect_writes(struct floor_node *node)
{
    struct floor *floor = node->floor;
    uint64_t cookies[FLOOR_ROUNDS_MAX];
    if (node->writes_in_flight == 0) {
        return 0;
    }
    uint32_t count = floor_disk_poll(node->disk, cookies, FLOOR_ROUNDS_MAX);
    ASSERT(count <= node->writes_in_flight);
    node->writes_in_flight -= count;
    for (uint32_t i = 0; i < count; i++) {
        if (cookies[i] == node->timed_cookie && node->timed_ns != 0) {
            node->write_ns = node->polled_ns - node->timed_ns;
            node->timed_ns = 0;
        }
        uint32_t owner = (uint32_t)(cookies[i] >> OWNER_SHIFT);
        uint64_t id = cookies[i] & ID_MAX;
        for (uint64_t end = id + (uint8_t)(cookies[i] >> COUNT_SHIFT); id < end; id++) {
            if (owner == OWNER_PROBE) {
                end_probe(floor, id);
            } else if (owner == node->number) {
                count_copy(floor, id);
            } else {
                send_head(node, floor->config.addresses[owner], FLOOR_ACK, id);
            }
        }
    }
    return count;
}

/* ---- The task of the poll loop. ---- */

static int node_open(void *context, uint64_t now_ns, struct fault *fault)
{
    (void)now_ns;
    struct floor_node *node = context;
    int result = node->floor->config.durable
                     ? floor_disk_open(&node->disk, node->path, node->event, fault)
                     : 0;
    if (node->disk != nullptr) {
        floor_disk_register(node->disk, node->floor->payload, ENTRY_BYTES_MAX);
    }
    return result;
}

static uint32_t node_poll(void *context, uint64_t now_ns)
{
    struct floor_node *node = context;
    struct nic_frame frames[RX_BURST_MAX];
    node->polled_ns = now_ns;
    uint32_t count = nic_rx_burst(node->link.nic, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        receive_frame(node, &frames[i]);
    }
    nic_rx_release(node->link.nic, frames, count);
    uint32_t work = count + collect_writes(node);
    while (node == leader_of(node->floor) && is_gate_open(node->floor, now_ns)) {
        begin_round(node->floor, now_ns);
        work++;
    }
    submit_queued(node);
    node->working = count > 0 || node->writes_in_flight > 0;
    return work;
}

static uint64_t node_outstanding(const void *context)
{
    const struct floor_node *node = context;
    return node->outstanding;
}

static uint64_t node_commit_ns(const void *context)
{
    const struct floor_node *node = context;
    return node->write_ns;
}

static bool node_is_working(const void *context)
{
    const struct floor_node *node = context;
    return node->working;
}

static bool node_leads(const void *context)
{
    const struct floor_node *node = context;
    return node->number == node->floor->config.leader;
}

static uint64_t node_deadline_ns(const void *context)
{
    const struct floor_node *node = context;
    return node->polled_ns + FLOOR_WAIT_NS;
}

static void node_close(void *context)
{
    struct floor_node *node = context;
    if (node->disk != nullptr) {
        floor_disk_close(node->disk);
        node->disk = nullptr;
    }
}

struct poll_loop_task floor_task(struct floor_node *node)
{
    return (struct poll_loop_task){
        .context = node,
        .open = node_open,
        .poll = node_poll,
        .is_working = node_is_working,
        .outstanding = node_outstanding,
        .commit_ns = node_commit_ns,
        .deadline_ns = node_deadline_ns,
        .leads = node_leads,
        .close = node_close,
    };
}
