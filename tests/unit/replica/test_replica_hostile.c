/* test_replica_hostile.c: how many frames a node sends because of one frame that it receives, valid
 * or not (docs/internals/protocol.md). The time stands still while the tests count, so timers send
 * nothing.
 */
#include "engine/log/replicated_state.h"
#include "engine/wire/reassembly.h"
#include "tests/support/cmocka.h"
#include "tests/support/frames.h"
#include "tests/support/replica_world.h"

#include <string.h>

constexpr uint32_t SEED = 1;
constexpr uint32_t ROUNDS = 200; /* Of each kind. */
constexpr uint32_t FRAME_BYTES = 1472;
constexpr uint32_t GARBAGE = 200;
constexpr uint32_t READ_RECORDS = 40;
constexpr uint32_t OFFSET_CRC = 16;
constexpr uint32_t OFFSET_GROUP = 10;
constexpr uint32_t OFFSET_MAGIC = 0;
constexpr uint32_t OFFSET_CLUSTER = 24;

/* Frames that nodes have sent since the last poll(). */
static struct {
    uint32_t to_client;
    uint32_t to_client_bytes;
    uint32_t to_nodes;
} sent;

static bool
count(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address client = w->net.ports[WORLD_NODES].nic.self;
    if (nic_address_equal(from, client)) {
        return false;
    }
    uint32_t bytes;
    memcpy(&bytes, data + 12, sizeof bytes);
    bool is_client = nic_address_equal(to, client);
    sent.to_client += is_client;
    sent.to_client_bytes += is_client ? bytes : 0;
    sent.to_nodes += !is_client;
    return true; /* No frame arrives, so every case starts from the same state. */
}

/* A cluster with some records. */
static struct world *world_with_records(uint32_t *leader)
{
    struct world *w = world_open(FRAME_BYTES, 0);
    *leader = world_wait_leader(w);
    for (uint64_t k = 0; k < READ_RECORDS; k++) {
        world_send_record(w, *leader, k, 500);
        world_run(w, 20);
    }
    world_run(w, 3000);
    assert_int_equal(w->answer_count, READ_RECORDS);
    w->net.lose = count;
    w->net.context = w;
    return w;
}

static void inject(struct world *w, uint32_t node, const uint8_t *bytes, uint32_t frame_bytes)
{
    struct nic_send send = {
        .to = w->net.ports[node].nic.self, .head = bytes, .head_bytes = frame_bytes};
    assert_int_equal(nic_tx_burst(&w->net.ports[WORLD_NODES].nic, &send, 1), 1);
}

/* Poll one node without advancing the time, and count what it sends. */
static void poll(struct world *w, uint32_t node)
{
    memset(&sent, 0, sizeof sent);
    (void)replica_poll(w->replica[node], w->now_ns);
}

static bool is_client_kind(uint8_t kind)
{
    return kind >= WIRE_REQUEST;
}

/* Write a random valid frame of this kind to this node of the cluster. Returns its size. */
static uint32_t valid_frame(struct prng *prng, enum wire_kind kind, uint32_t node, uint8_t *bytes)
{
    static uint8_t payload[FRAME_BYTES_MAX];
    struct wire_frame frame;
    uint32_t frame_bytes;
    do {
        frame_random(prng, kind, &frame, payload);
        bool message = kind <= WIRE_APPEND || kind == WIRE_TIMEOUT_NOW;
        frame.header.cluster = WORLD_CLUSTER;
        frame.header.group = 0;
        frame.header.to_incarnation = 0;
        if (!is_client_kind((uint8_t)kind)) {
            frame.header.to = (uint8_t)(node + 1);
            frame.header.from = (uint8_t)((node + prng_between(prng, 1, 2)) % WORLD_NODES + 1);
        }
        if (message) {
            frame.message.from = frame.header.from;
            frame.message.to = frame.header.to;
        }
        if (frame.header.from == 0) {
            frame.header.to = (uint8_t)(node + 1);
        }
        frame_bytes = frame_write(&frame, bytes);
    } while (frame_bytes > FRAME_BYTES);
    return frame_bytes;
}

static uint64_t foreign(const struct world *w, uint32_t node)
{
    return replica_counters(w->replica[node])->frames_foreign;
}

static void frame_with_a_nodes_id_from_another_address_is_dropped_without_a_reply(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    struct prng prng;
    prng_init(&prng, SEED);
    uint8_t bytes[FRAME_BYTES_MAX];
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        poll(w, node); /* It sends what was due before. */
        uint64_t term = raft_term(replica_raft(w->replica[node]));
        for (uint32_t i = 0; i < frame_kind_count; i++) {
            for (uint32_t k = 0; k < ROUNDS && frame_kinds[i] < WIRE_REQUEST; k++) {
                uint64_t before = foreign(w, node);
                inject(w, node, bytes, valid_frame(&prng, frame_kinds[i], node, bytes));
                poll(w, node);
                assert_int_equal(foreign(w, node), before + 1);
                assert_int_equal(sent.to_client, 0);
                assert_int_equal(sent.to_nodes, 0);
            }
        }
        assert_int_equal(raft_term(replica_raft(w->replica[node])), term);
    }
    world_close(w);
}

static void invalid_or_foreign_frame_gets_no_reply(void **state)
{
    (void)state;
    static const uint32_t offsets[] = {OFFSET_MAGIC, OFFSET_GROUP, OFFSET_CLUSTER};
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    struct prng prng;
    prng_init(&prng, SEED);
    uint8_t bytes[FRAME_BYTES_MAX];
    poll(w, leader);
    for (uint32_t i = 0; i < frame_kind_count; i++) {
        for (uint32_t k = 0; k < ROUNDS; k++) {
            uint32_t frame_bytes = valid_frame(&prng, frame_kinds[i], leader, bytes);
            uint64_t damage = prng_below(&prng, 5);
            if (damage < 3) { /* One field is wrong, and the CRC is right. */
                bytes[offsets[damage]] ^= (uint8_t)prng_between(&prng, 1, 255);
                frame_reseal(bytes, frame_bytes);
            } else if (damage == 3) {
                bytes[OFFSET_CRC] ^= (uint8_t)prng_between(&prng, 1, 255);
            } else {
                frame_bytes = (uint32_t)prng_between(&prng, 1, frame_bytes - 1);
            }
            uint64_t before = replica_counters(w->replica[leader])->frames_dropped;
            inject(w, leader, bytes, frame_bytes);
            poll(w, leader);
            assert_int_equal(replica_counters(w->replica[leader])->frames_dropped, before + 1);
            assert_int_equal(sent.to_client, 0);
            assert_int_equal(sent.to_nodes, 0);
        }
    }
    world_close(w);
}

/* Send a request, and count what the poll that receives it sends. */
static void request(struct world *w, uint32_t node, struct wire_frame frame, uint64_t token)
{
    frame.header.token = token;
    world_ask(w, node, &frame);
    poll(w, node);
}

static void request_gets_one_frame_as_its_reply(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    uint64_t token = 1000;
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        poll(w, node);
        const struct wire_frame status = {.header = {.kind = WIRE_STATUS}};
        request(w, node, status, ++token);
        assert_int_equal(sent.to_client, 1);
        assert_int_equal(sent.to_client_bytes, wire_head_bytes(WIRE_STATUS_REPLY));
        assert_int_equal(sent.to_nodes, 0);
        const struct wire_frame read = {.header = {.kind = WIRE_READ}};
        request(w, node, read, ++token); /* The log holds far more than one frame. */
        assert_int_equal(sent.to_client, 1);
        assert_in_range(sent.to_client_bytes, FRAME_BYTES / 2, FRAME_BYTES);
        assert_int_equal(sent.to_nodes, 0);
        const struct wire_frame held = {.header = {.kind = WIRE_READ},
                                        .read = {.offset = READ_RECORDS, .waits = true}};
        request(w, node, held, ++token);
        request(w, node, held, token); /* The repeated frame does not wait a second time. */
        assert_int_equal(sent.to_client, 0);
        assert_int_equal(sent.to_nodes, 0);
    }
    const struct wire_frame proof = {.header = {.kind = WIRE_READ}, .read = {.linearizable = true}};
    request(w, leader, proof, ++token); /* Heartbeats to the followers, and no reply yet. */
    assert_int_equal(sent.to_client, 0);
    assert_in_range(sent.to_nodes, 0, WORLD_NODES - 1);
    uint32_t follower = (leader + 1) % WORLD_NODES;
    request(w, follower, proof, ++token);
    assert_int_equal(sent.to_client, 1);
    assert_int_equal(sent.to_client_bytes, wire_head_bytes(WIRE_READ_REPLY));
    const struct wire_frame transfer = {.header = {.kind = WIRE_TRANSFER}};
    request(w, follower, transfer, ++token);
    assert_int_equal(sent.to_client, 1);
    assert_int_equal(sent.to_nodes, 0);
    const struct wire_frame upgrade = {.header = {.kind = WIRE_UPGRADE}};
    request(w, follower, upgrade, ++token);
    assert_int_equal(sent.to_client, 1);
    assert_int_equal(sent.to_nodes, 0);
    const struct wire_frame open = {.header = {.kind = WIRE_OPEN}};
    request(w, follower, open, ++token);
    assert_int_equal(sent.to_client, 1);
    assert_int_equal(sent.to_nodes, 0);
    const struct wire_frame end = {.header = {.kind = WIRE_END}, .end = {.session = 7}};
    request(w, follower, end, ++token);
    assert_int_equal(sent.to_client, 1);
    assert_int_equal(sent.to_nodes, 0);
    struct wire_frame sessions = {.header = {.kind = WIRE_SESSIONS}};
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        poll(w, node);
        w->now_ns++;
        world_ask(w, node, &sessions); /* Only one of two gets a reply. */
        request(w, node, sessions, ++token);
        if (node == leader) { /* Its reply waits for a round of heartbeats. */
            assert_int_equal(sent.to_client, 0);
            assert_in_range(sent.to_nodes, 0, WORLD_NODES - 1);
            continue;
        }
        assert_int_equal(sent.to_client, 1);
        assert_in_range(sent.to_client_bytes, 1, FRAME_BYTES_USUAL);
        assert_int_equal(sent.to_nodes, 0);
    }
    world_close(w);
}

static void range_without_a_proof_gets_one_frame_that_is_shorter(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    struct prng prng;
    prng_init(&prng, SEED);
    poll(w, leader);
    for (uint32_t k = 0; k < ROUNDS; k++) {
        const struct wire_frame range = {.header = {.kind = WIRE_READ_RANGE},
                                         .read_range = {.end = READ_RECORDS,
                                                        .proof = prng_next(&prng),
                                                        .window = UINT16_MAX,
                                                        .frame_bytes = FRAME_BYTES,
                                                        .once = k % 2 == 0,
                                                        .asks = k % 3 == 0}};
        request(w, leader, range, k);
        assert_int_equal(sent.to_client, 1);
        assert_in_range(sent.to_client_bytes, 1, wire_head_bytes(WIRE_READ_RANGE) - 1);
        assert_int_equal(sent.to_nodes, 0);
    }
    assert_int_equal(replica_counters(w->replica[leader])->read_proofs, ROUNDS);
    assert_int_equal(replica_counters(w->replica[leader])->reads, 0);
    world_close(w);
}

static void append_gets_one_reply_and_its_entry_goes_to_the_followers(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    poll(w, leader);
    world_send_record(w, leader, 1000, 1000);
    poll(w, leader);
    assert_int_equal(sent.to_client, 0);
    assert_in_range(sent.to_nodes, WORLD_NODES - 1, (WORLD_NODES - 1) * PEER_FRAMES_PER_POLL);
    uint32_t follower = (leader + 1) % WORLD_NODES;
    poll(w, follower);
    world_send_record(w, follower, 1001, 1000);
    poll(w, follower);
    assert_int_equal(sent.to_client, 1);
    assert_int_equal(sent.to_client_bytes, wire_head_bytes(WIRE_REPLY));
    assert_int_equal(sent.to_nodes, 0);
    world_close(w);
}

static void valid_frame_after_garbage_is_answered_by_the_same_poll(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    struct prng prng;
    prng_init(&prng, SEED);
    uint8_t bytes[FRAME_BYTES_MAX];
    poll(w, leader);
    for (uint32_t i = 0; i < GARBAGE; i++) {
        uint32_t frame_bytes = valid_frame(&prng, WIRE_STATUS, leader, bytes);
        bytes[OFFSET_CRC] ^= 1;
        inject(w, leader, bytes, frame_bytes);
    }
    const struct wire_frame status = {.header = {.kind = WIRE_STATUS}};
    request(w, leader, status, 1);
    assert_int_equal(sent.to_client, 1);
    /* The number of frames that one poll receives is limited. */
    uint64_t before = replica_counters(w->replica[leader])->frames_dropped;
    for (uint32_t i = 0; i < RX_BURSTS_MAX * RX_BURST_MAX + 1; i++) {
        inject(w, leader, bytes, FRAME_BYTES_MIN);
    }
    assert_true(replica_poll(w->replica[leader], w->now_ns) >
                0); /* Work, because one more frame waits. */
    uint64_t dropped = replica_counters(w->replica[leader])->frames_dropped - before;
    assert_int_equal(dropped, RX_BURSTS_MAX * RX_BURST_MAX);
    world_close(w);
}

/* A forged APPEND in the leader's name says that this node lost entries up to an absurd index. */
static void vote_threshold_that_no_disk_can_store_is_not_adopted(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    uint32_t node = (leader + 1) % WORLD_NODES;
    const struct raft *raft = replica_raft(w->replica[node]);
    struct wire_frame frame = {.header = {.kind = WIRE_APPEND, .cluster = WORLD_CLUSTER}};
    frame.message = (struct raft_message){.kind = RAFT_APPEND,
                                          .from = (uint8_t)(leader + 1),
                                          .to = (uint8_t)(node + 1),
                                          .from_incarnation = 1u << 20,
                                          .term = raft_term(raft),
                                          .token = 1ull << 60};
    frame.message.from_store = raft_configuration(raft)->members[leader].store;
    frame.message.append.commit_index = 1ull << 62;
    frame.message.append.rolled_back = 1ull << (node + 1);
    uint8_t bytes[FRAME_BYTES_MAX];
    struct nic_send send = {
        .to = w->net.ports[node].nic.self, .head = bytes, .head_bytes = wire_encode(&frame, bytes)};
    w->net.lose = nullptr;
    assert_int_equal(nic_tx_burst(&w->net.ports[leader].nic, &send, 1), 1);
    for (uint32_t i = 0; i < 100; i++) {
        poll(w, node);
    }
    assert_int_equal(raft_vote_threshold(raft).index, 0);
    world_restart(w, 0);
    (void)world_wait_leader(w);
    world_close(w);
}

/* Send the entry that would follow the leader's last one, with this configuration. */
static void configuration_send(struct world *w,
                               uint32_t leader,
                               uint32_t node,
                               const struct raft_configuration *configuration)
{
    static alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
    uint8_t body[CONFIGURATION_BYTES_MAX];
    const struct configuration whole = {.core = *configuration};
    uint32_t body_bytes = configuration_encode(&whole, body);
    const struct raft *raft = replica_raft(w->replica[leader]);
    struct entry_id last = raft_last(raft);
    struct replica_status status;
    replica_status(w->replica[leader], &status);
    const struct entry_header header = {.kind = ENTRY_CONFIGURATION,
                                        .cluster = WORLD_CLUSTER,
                                        .term = raft_term(raft),
                                        .index = last.index + 1,
                                        .previous_term = last.term,
                                        .position = status.log_durable_position,
                                        .first_offset = status.log_end_offset,
                                        .leader_time_ns = w->now_ns,
                                        .body_bytes = body_bytes,
                                        .commit_index = last.index};
    entry_body_write(entry, 0, body, body_bytes);
    entry_seal(entry, &header);
    struct wire_frame frame = {.header = {.kind = WIRE_ENTRY,
                                          .from = (uint8_t)(leader + 1),
                                          .to = (uint8_t)(node + 1),
                                          .cluster = WORLD_CLUSTER,
                                          .from_store = configuration->members[leader].store,
                                          .from_incarnation = status.incarnation,
                                          .term = header.term}};
    frame.entry = reassembly_describe(entry, wire_fragment_bytes(FRAME_BYTES));
    frame.entry.stream_number = raft_replication(raft, (uint8_t)(node + 1)).stream_number;
    frame.entry.commit_index = last.index;
    (void)reassembly_fragment(&frame, entry, 0);
    uint8_t bytes[FRAME_BYTES_MAX];
    struct nic_send send = {
        .to = w->net.ports[node].nic.self, .head = bytes, .head_bytes = frame_write(&frame, bytes)};
    assert_int_equal(nic_tx_burst(&w->net.ports[leader].nic, &send, 1), 1);
}

/* The configuration file does not list node 9. */
static void member_without_an_address_gets_no_frames(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_records(&leader);
    uint32_t node = (leader + 1) % WORLD_NODES;
    const struct raft *raft = replica_raft(w->replica[node]);
    struct raft_configuration configuration = *raft_configuration(raft);
    configuration.voters |= 1ull << 9;
    configuration.members[configuration.member_count++] = (struct raft_member){9, 1234};
    w->net.lose = nullptr;
    configuration_send(w, leader, node, &configuration);
    w->net.lose = count;
    for (uint32_t i = 0; i < 2000; i++) {
        w->now_ns += WORLD_MS;
        poll(w, node);
    }
    assert_int_equal(raft_configuration(raft)->member_count, 4);
    assert_true(raft_counters(raft)->pre_votes_started > 0);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frame_with_a_nodes_id_from_another_address_is_dropped_without_a_reply),
        cmocka_unit_test(invalid_or_foreign_frame_gets_no_reply),
        cmocka_unit_test(request_gets_one_frame_as_its_reply),
        cmocka_unit_test(range_without_a_proof_gets_one_frame_that_is_shorter),
        cmocka_unit_test(append_gets_one_reply_and_its_entry_goes_to_the_followers),
        cmocka_unit_test(vote_threshold_that_no_disk_can_store_is_not_adopted),
        cmocka_unit_test(member_without_an_address_gets_no_frames),
        cmocka_unit_test(valid_frame_after_garbage_is_answered_by_the_same_poll),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
