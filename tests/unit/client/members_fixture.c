/* members_fixture.c: see members_fixture.h. */
#include "tests/unit/client/members_fixture.h"

#include "tests/support/loop_nic.h"

#include <string.h>

constexpr uint32_t CLUSTER = 0x9f3c;

static struct loop_net net;
static struct mem mem;
struct client *client;
uint64_t now_ns;
uint64_t tokens[HOSTS + 1];
uint64_t stores[HOSTS + 1];
uint64_t replaced_store;
uint64_t incarnation;
const char *logged;
struct wire_members_reply list;
uint8_t hosts[HOSTS + 1];
uint32_t statuses_due;

struct nic *nic_of(uint8_t host)
{
    return &net.ports[host - 1].nic;
}

raft_set receive_requests(uint8_t host)
{
    struct nic_frame frames[RX_BURST_MAX];
    raft_set asked = 0;
    uint32_t count = nic_rx_burst(nic_of(host), frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        const struct wire_self self = {
            .cluster = CLUSTER, .incarnation = 1, .node = frames[i].data[9]};
        struct wire_counters counters = {0};
        struct wire_frame frame;
        assert_int_equal(wire_decode(&self, frames[i].data, frames[i].bytes, &frame, &counters), 0);
        if (frame.header.kind == WIRE_STATUS && statuses_due > 0) {
            statuses_due--;
        } else {
            assert_int_equal(frame.header.kind, WIRE_MEMBERS);
            tokens[host] = frame.header.token;
            asked |= 1ull << frame.header.to;
        }
    }
    nic_rx_release(nic_of(host), frames, count);
    return asked;
}

void send_frame(uint8_t node, uint8_t host, struct wire_frame frame)
{
    frame.header.from = node;
    frame.header.cluster = CLUSTER;
    frame.header.from_store = replaced_store != 0 ? replaced_store : stores[node];
    frame.header.from_incarnation = incarnation;
    frame.header.to_incarnation = CLIENT;
    replaced_store = 0;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct nic_send send = {.to = nic_of(HOSTS + 1)->self,
                                  .head = head,
                                  .head_bytes = wire_encode(&frame, head),
                                  .body = frame.payload,
                                  .body_bytes = frame.payload_bytes};
    assert_int_equal(nic_tx_burst(nic_of(host), &send, 1), 1);
}

void send_reply(uint8_t node, uint8_t host)
{
    struct wire_member members[HOSTS];
    uint8_t payload[WIRE_MEMBERS_BYTES_MAX];
    struct wire_frame frame = {.header = {.kind = WIRE_MEMBERS_REPLY, .token = tokens[host]},
                               .members_reply = list};
    for (uint8_t id = 1; id <= HOSTS; id++) {
        const struct nic_address at = nic_of(hosts[id])->self;
        if ((list.voters >> id & 1) != 0) {
            members[frame.members_reply.count++] =
                (struct wire_member){.store = stores[id], .address = at, .id = id};
        }
    }
    wire_members_write(&frame, members, logged, false, payload);
    send_frame(node, host, frame);
}

void reply(uint8_t node, uint8_t host)
{
    send_reply(node, host);
    assert_int_not_equal(client_poll(client, now_ns), 0);
}

void search(void)
{
    now_ns += MEMBERS_SEARCH_NS;
    client_leader_timed_out(client, client_leader(client), now_ns);
}

raft_set known_members(void)
{
    struct client_node members[NODES_MAX];
    raft_set known = 0;
    for (uint32_t i = client_members(client, members); i > 0; i--) {
        known |= 1ull << members[i - 1].id;
    }
    return known;
}

bool is_at(uint8_t node, uint8_t host)
{
    return nic_address_equal(client_address(client, node), nic_of(host)->self);
}

int open_client(void **state)
{
    (void)state;
    struct client_config config = {.cluster = CLUSTER,
                                   .id = CLIENT,
                                   .node_count = 3,
                                   .read_timeout_ns = 1000000000,
                                   .seed = 1,
                                   .watches_log = true,
                                   .follows_members = true};
    loop_net_open(&net, HOSTS + 1, FRAME_BYTES_MAX);
    for (uint8_t id = 1; id <= HOSTS; id++) {
        config.nodes[id - 1] = (struct client_node){id, nic_of(id)->self};
        hosts[id] = id;
        stores[id] = 100u + id;
        tokens[id] = 0;
    }
    incarnation = 5;
    logged = "";
    list = (struct wire_members_reply){.index = 5,
                                       .log_id = 101,
                                       .voters = 0x0e,
                                       .level = LEVEL_MEMBERS,
                                       .bootstrapped = true,
                                       .committed = true};
    now_ns = 1000;
    assert_int_equal(mem_open(&mem, client_memory_bytes()), 0);
    client = client_init(&mem, &config, nic_of(HOSTS + 1));
    (void)client_poll(client, now_ns);
    for (uint8_t id = 1; id <= 3; id++) {
        assert_int_equal(receive_requests(id), 1u << id);
    }
    return 0;
}

int open_confirmed(void **state)
{
    (void)open_client(state);
    reply(1, 1);
    assert_int_equal(client_log_number(client), 0);
    assert_false(client_await_leader(client, now_ns));
    reply(2, 2);
    assert_true(client_await_leader(client, now_ns));
    return 0;
}

int close_client(void **state)
{
    (void)state;
    mem_close(&mem);
    loop_net_close(&net);
    return 0;
}

void elect_node_1(void)
{
    list.leader = 1;
    statuses_due = 1;
    reply(1, 1);
    (void)receive_requests(1);
    assert_int_equal(statuses_due, 0);
    client_set_leader(client, 1);
}
