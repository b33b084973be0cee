/* crowd.c: see crowd.h. */
#include "tests/unit/replica/crowd.h"

#include "engine/base/portion.h"
#include "storage/disks/disk_memory.h"
#include "storage/layout/format.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t CLUSTER = 0x7401e;
constexpr uint32_t STEP_NS = 10000;
constexpr uint32_t WAIT_STEP_NS = 1'000'000;
constexpr uint32_t STEPS_MAX = 100'000;
constexpr int64_t DATE_NS = INT64_C(1800000000000000000);

static struct nic *client_port(struct crowd *crowd)
{
    return &crowd->net.ports[crowd->config.node_count].nic;
}

static int64_t wall_offset_ns(void *context)
{
    (void)context;
    return DATE_NS;
}

static bool
is_cut(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    struct crowd *crowd = context;
    (void)data;
    if (crowd->apart == CROWD_NODES_MAX || nic_address_equal(from, client_port(crowd)->self)) {
        return false;
    }
    struct nic_address apart = crowd->net.ports[crowd->apart].nic.self;
    return nic_address_equal(from, apart) || nic_address_equal(to, apart);
}

static void start_node(struct crowd *crowd, uint32_t node)
{
    struct replica_config config = {
        .cluster = CLUSTER,
        .self = (uint8_t)(node + 1),
        .node_count = crowd->config.node_count,
        .election_min_ns = 150000000,
        .election_max_ns = 300000000,
        .heartbeat_ns = 15000000,
        .catchup_bytes_per_s = CATCHUP_BYTES_PER_S,
        .scrub_every_ns = SCRUB_EVERY_NS,
        .disk_stall_ns = 1000000000,
        .log_memory_bytes = 2 * LOG_MEMORY_MIN,
        .retention_bytes = crowd->config.retention_bytes,
        .checkpoint_every_bytes = crowd->config.checkpoint_every_bytes,
        .wall_clock = {wall_offset_ns, nullptr},
        .seed = 5,
    };
    for (uint32_t i = 0; i < config.node_count; i++) {
        config.nodes[i] = (struct replica_node){(uint8_t)(i + 1), crowd->net.ports[i].nic.self};
    }
    struct fault fault = {0};
    assert_int_equal(mem_open_huge(&crowd->mems[node], replica_memory_bytes(&config)), 0);
    crowd->replicas[node] = replica_create(&crowd->mems[node], &config, &crowd->net.ports[node].nic,
                                           crowd->disks[node]);
    assert_int_equal(replica_open(crowd->replicas[node], crowd->now_ns, &fault), 0);
}

static void format_disk(struct crowd *crowd, uint32_t node)
{
    struct mem *mem = &crowd->disk_mems[node];
    uint64_t bytes = crowd->config.disk_bytes;
    assert_int_equal(mem_open_huge(mem, disk_memory_memory_bytes(bytes) + 2 * PAGE_BYTES), 0);
    crowd->disks[node] = disk_memory_open(mem, bytes);
    crowd->disks[node]->durable = true;
    const struct format_config format = {.cluster = CLUSTER,
                                         .store = node + 1,
                                         .node = (uint8_t)(node + 1),
                                         .segment_bytes = crowd->config.segment_bytes};
    uint8_t *page = mem_alloc(mem, "page", 1, PAGE_BYTES, PAGE_BYTES);
    struct geometry geometry;
    struct fault fault = {0};
    assert_int_equal(storage_format(crowd->disks[node], &format, page, &geometry, &fault), 0);
}

struct crowd *crowd_open(const struct crowd_config *config)
{
    struct crowd *crowd = calloc(1, sizeof *crowd);
    assert_non_null(crowd);
    crowd->config = *config;
    crowd->apart = CROWD_NODES_MAX;
    loop_net_open(&crowd->net, config->node_count + 1, FRAME_BYTES_USUAL);
    for (uint32_t i = 0; i <= config->node_count; i++) { /* No iteration gets a page fault. */
        memset(crowd->net.ports[i].frames, 0, LOOP_FRAMES_MAX * sizeof(struct loop_frame));
    }
    crowd->net.lose = is_cut;
    crowd->net.context = crowd;
    for (uint32_t i = 0; i < config->node_count; i++) {
        format_disk(crowd, i);
        start_node(crowd, i);
    }
    crowd_elect(crowd);
    return crowd;
}

void crowd_close(struct crowd *crowd)
{
    for (uint32_t i = 0; i < crowd->config.node_count; i++) {
        mem_close(&crowd->mems[i]);
        mem_close(&crowd->disk_mems[i]);
    }
    loop_net_close(&crowd->net);
    free(crowd);
}

void crowd_restart(struct crowd *crowd, uint32_t node)
{
    struct disk_done done;
    while (disk_poll(crowd->disks[node], &done, 1) > 0) {
    }
    mem_close(&crowd->mems[node]);
    start_node(crowd, node);
}

static void receive_reply(struct crowd *crowd, const struct nic_frame *received)
{
    const struct wire_self self = {.cluster = CLUSTER, .incarnation = 1};
    struct wire_counters counters = {0};
    struct wire_frame frame;
    assert_int_equal(wire_decode(&self, received->data, received->bytes, &frame, &counters),
                     WIRE_DROP_ok);
    if (frame.header.kind == WIRE_OPEN_REPLY) {
        assert_int_equal(frame.open_reply.status, WIRE_OK);
        crowd->clients[frame.header.token - 1] =
            (struct crowd_client){frame.open_reply.session, frame.open_reply.next_sequence};
    } else if (frame.header.kind == WIRE_REPLY) {
        assert_int_equal(frame.reply.status, WIRE_OK);
        crowd->offset = frame.reply.first_offset;
    } else if (frame.header.kind == WIRE_READ_PROOF) {
        crowd->proof = frame.read_proof.proof;
    } else if (frame.header.kind == WIRE_READ_REPLY) {
        assert_true(frame.read_reply.record_count > 0);
    } else {
        assert_int_equal(frame.header.kind, WIRE_SESSIONS_REPLY);
    }
    assert_true(crowd->unanswered_count > 0);
    crowd->unanswered_count--;
}

void crowd_step(struct crowd *crowd)
{
    crowd->now_ns += STEP_NS;
    for (uint32_t i = 0; i < crowd->config.node_count; i++) {
        crowd->config.poll(crowd->replicas[i], crowd->now_ns);
    }
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(client_port(crowd), frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        receive_reply(crowd, &frames[i]);
    }
    nic_rx_release(client_port(crowd), frames, count);
}

void crowd_wait_ns(struct crowd *crowd, uint64_t wait_ns)
{
    for (uint64_t end_ns = crowd->now_ns + wait_ns; crowd->now_ns < end_ns;) {
        crowd->now_ns += WAIT_STEP_NS;
        crowd_step(crowd);
    }
}

void crowd_elect(struct crowd *crowd)
{
    for (uint32_t step = 0; step < STEPS_MAX; step++) {
        crowd_wait_ns(crowd, WAIT_STEP_NS);
        for (uint32_t i = 0; i < crowd->config.node_count; i++) {
            struct replica_status status;
            replica_status(crowd->replicas[i], &status);
            if (i != crowd->apart && status.accepts_proposals &&
                status.commit_index == status.last_index && status.commit_index > 0) {
                crowd->leader = i;
                return;
            }
        }
    }
    fail_msg("no node leads");
}

void crowd_settle(struct crowd *crowd)
{
    for (uint32_t step = 0; crowd->unanswered_count > 0; step++) {
        assert_true(step < STEPS_MAX);
        crowd_step(crowd);
    }
}

static void send_frame(struct crowd *crowd, uint32_t client, struct wire_frame *frame)
{
    frame->header.to = (uint8_t)(crowd->leader + 1);
    frame->header.cluster = CLUSTER;
    frame->header.from_store = client + 1;
    frame->header.from_incarnation = 1;
    frame->header.token = client + 1;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct nic_send send = {.to = crowd->net.ports[crowd->leader].nic.self,
                                  .head = head,
                                  .head_bytes = wire_encode(frame, head),
                                  .body = frame->payload,
                                  .body_bytes = frame->payload_bytes};
    assert_int_equal(nic_tx_burst(client_port(crowd), &send, 1), 1);
}

static void count_request(struct crowd *crowd)
{
    if (++crowd->unanswered_count == crowd->config.burst) {
        crowd_settle(crowd);
    }
}

void crowd_open_session(struct crowd *crowd, uint32_t client, bool has_name)
{
    struct wire_frame frame = {.header.kind = WIRE_OPEN};
    if (has_name) {
        frame.open.name_bytes =
            (uint8_t)snprintf((char *)frame.open.name, sizeof frame.open.name, "name %u", client);
    }
    send_frame(crowd, client, &frame);
    count_request(crowd);
}

static void
send_records(struct crowd *crowd, uint32_t client, struct record_header record, uint32_t count)
{
    static uint8_t body[LARGE_BATCH_BYTES_MAX];
    const uint32_t bytes = count * record_body_bytes(record.bytes);
    const bool is_large = batch_is_large(count, bytes, record.bytes);
    const uint64_t term = raft_term(replica_raft(crowd->replicas[crowd->leader]));
    const uint32_t part_bytes = wire_request_bytes(FRAME_BYTES_USUAL);
    for (uint32_t i = 0; i < count; i++) {
        struct record_header next = record;
        next.sequence += i;
        memcpy(body + i * record_body_bytes(record.bytes), &next, sizeof next);
    }
    for (uint32_t at = 0; at < bytes; at += part_bytes) {
        struct wire_frame frame = {
            .header = {.kind = WIRE_REQUEST, .term = is_large ? wire_first_admission(term) : 0},
            .request = {.session = record.session,
                        .first_sequence = record.sequence,
                        .epoch = record.session != 0,
                        .record_count = count,
                        .pipelined = is_large,
                        .large = is_large,
                        .request_bytes = bytes,
                        .offset = at},
            .payload = body + at,
            .payload_bytes = bytes - at < part_bytes ? bytes - at : part_bytes,
        };
        if (is_large && at / part_bytes % RX_BURST_MAX == 0) {
            crowd_step(crowd);
        }
        send_frame(crowd, client, &frame);
    }
    count_request(crowd);
}

void crowd_append(struct crowd *crowd, uint32_t client)
{
    struct crowd_client *own = &crowd->clients[client];
    send_records(crowd, client,
                 (struct record_header){
                     .bytes = 8, .session = own->session, .sequence = own->next_sequence++},
                 1);
}

void crowd_append_bytes(struct crowd *crowd, uint32_t bytes)
{
    send_records(crowd, 0, (struct record_header){.bytes = bytes, .sequence = 1}, 1);
    crowd_settle(crowd);
}

void crowd_append_large(struct crowd *crowd, uint32_t count, uint32_t bytes)
{
    struct crowd_client *own = &crowd->clients[CROWD_CLIENTS_MAX - 1];
    const struct record_header first = {
        .bytes = bytes, .session = own->session, .sequence = own->next_sequence};
    own->next_sequence += count;
    send_records(crowd, CROWD_CLIENTS_MAX - 1, first, count);
    crowd_settle(crowd);
}

void crowd_read(struct crowd *crowd, uint64_t offset, uint32_t skip)
{
    struct wire_frame frame = {.header.kind = WIRE_READ_RANGE,
                               .read_range = {.offset = offset,
                                              .skip = skip,
                                              .end = offset + 1,
                                              .window = 1,
                                              .frame_bytes = FRAME_BYTES_USUAL,
                                              .once = true,
                                              .large = true}};
    for (uint32_t i = 0; i < 2; i++) { /* The first request gets the proof. */
        send_frame(crowd, 0, &frame);
        count_request(crowd);
        crowd_settle(crowd);
        frame.read_range.proof = crowd->proof;
    }
}

void crowd_end_session(struct crowd *crowd, uint32_t client)
{
    struct wire_frame frame = {.header.kind = WIRE_END,
                               .end.session = crowd->clients[client].session};
    send_frame(crowd, client, &frame);
    count_request(crowd);
}

void crowd_list_sessions(struct crowd *crowd)
{
    send_frame(crowd, 0, &(struct wire_frame){.header.kind = WIRE_SESSIONS});
    count_request(crowd);
    crowd_settle(crowd);
}
