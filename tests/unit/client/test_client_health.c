/* test_client_health.c: thole_get_health() beside three replicas. The linker gives the client their
 * clock. */
#include "engine/base/clock.h"
#include "engine/client/thole_internal.h"
#include "engine/wire/seal_frames.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <errno.h>
#include <string.h>

constexpr uint32_t ALL_NODES = (1u << WORLD_NODES) - 1;
constexpr uint64_t STEP_NS = 2 * WORLD_MS;
constexpr uint64_t NOTICE_NS = 3 * NS_PER_SEC; /* An election timeout, and a client's patience. */

static struct fixture {
    struct world *world;
    struct thole *client;
    /* Sets of nodes, with the bit 0 for node 1. */
    uint32_t hidden; /* The client does not reach these, ... */
    uint32_t apart;  /* ... and no node reaches these. */
    bool loses_claims;
} f;

int virtual_clock(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");

int virtual_clock(clockid_t, struct timespec *time)
{
    const uint64_t now_ns = f.world != nullptr ? f.world->now_ns : 1;
    *time = (struct timespec){(time_t)(now_ns / NS_PER_SEC), (long)(now_ns % NS_PER_SEC)};
    return 0;
}

static uint32_t bit_of(struct nic_address address)
{
    uint32_t port = 0;
    while (!nic_address_equal(address, f.world->net.ports[port].nic.self)) {
        port++;
    }
    return 1u << port;
}

static bool lose(void *, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    if (f.loses_claims && data[offsetof(struct prefix_layout, kind)] == WIRE_MEMBERS_REPLY) {
        return true;
    }
    const uint32_t ends = bit_of(from) | bit_of(to);
    return (ends & (ends > ALL_NODES ? f.hidden : f.apart)) != 0;
}

static void open_client(uint64_t cluster, uint64_t seed)
{
    struct loop_port *ports = f.world->net.ports;
    struct thole_port port = {&ports[WORLD_NODES].nic, cluster, .node_count = WORLD_NODES};
    for (uint8_t i = 0; i < WORLD_NODES; i++) {
        port.nodes[i] = (struct client_node){i + 1, ports[i].nic.self};
    }
    struct fault fault;
    thole_close(f.client);
    assert_int_equal(thole_open_with(&(struct thole_settings){0},
                                     &(struct thole_setup){.port = &port, .seed = seed}, &f.client,
                                     &fault),
                     0);
}

static int open_world(void **)
{
    f = (struct fixture){0};
    f.world = world_open(FRAME_BYTES_USUAL, 0);
    (void)world_wait_leader(f.world);
    f.world->net.lose = lose;
    open_client(WORLD_CLUSTER, 1);
    return 0;
}

static int close_world(void **)
{
    thole_close(f.client);
    world_close(f.world);
    return 0;
}

static struct thole_health health(void)
{
    struct thole_health found = {.size = sizeof found};
    assert_int_equal(thole_get_health(f.client, &found), 0);
    return found;
}

static void run_nodes(uint64_t time_ns)
{
    for (uint64_t i = 0; i < time_ns / STEP_NS; i++) {
        f.world->now_ns += STEP_NS;
        for (uint32_t node = 0; node < WORLD_NODES; node++) {
            while (replica_poll(f.world->replica[node], f.world->now_ns) > 0) {
            }
        }
    }
}

/* Poll the client at this interval. Returns after how many polls it was cut off. */
static uint32_t poll_for(uint64_t time_ns, uint64_t gap_ns)
{
    uint32_t count = 0;
    for (uint64_t i = 0; i < time_ns / gap_ns; i++) {
        run_nodes(gap_ns);
        assert_true(thole_poll(f.client, 0) >= 0);
        count += health().is_cut_off;
    }
    return count;
}

static void stay_well(uint64_t time_ns)
{
    assert_int_equal(poll_for(time_ns, STEP_NS), 0);
}

/* The client is patient at first, and then stays cut off. */
static void become_cut_off(void)
{
    stay_well(CLIENT_CUT_OFF_NS / 2);
    (void)poll_for(NOTICE_NS, STEP_NS);
    assert_int_equal(poll_for(NOTICE_NS, STEP_NS), NOTICE_NS / STEP_NS);
}

static uint8_t leader_id(void)
{
    return (uint8_t)(world_leader(f.world) + 1);
}

static void heal(void)
{
    f.hidden = 0;
    f.apart = 0;
    (void)poll_for(NOTICE_NS, STEP_NS);
    stay_well(NOTICE_NS);
    assert_int_equal(health().leader, leader_id());
}

static struct thole_reader *open_tail(struct thole_range range)
{
    struct thole_reader *reader;
    const struct thole_item *item;
    range.size = sizeof range;
    range.from = THOLE_END;
    range.follow = true;
    assert_int_equal(thole_reader_open(f.client, &range, &reader), 0);
    assert_int_equal(thole_reader_next(reader, &item, THOLE_NO_POLL), -EINPROGRESS);
    return reader;
}

static struct thole_request *contend(void)
{
    const struct thole_query query = {sizeof query, "primary", 600 * NS_PER_SEC,
                                      .verb = THOLE_LOCK};
    struct thole_request *request;
    assert_int_equal(thole_request_begin(f.client, &query, &request), 0);
    return request;
}

static void commit(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct thole_completion done;
        assert_int_equal(thole_append(f.client, "x", 1, 0), 0);
        while (thole_next(f.client, &done, 1) == 0) {
            stay_well(STEP_NS);
        }
        assert_int_equal(done.outcome, THOLE_COMMITTED);
    }
}

/* Both explanations name the cause by this advice, whatever time the program has waited. */
static void assert_advice(struct thole_reader *reader, const char *advice)
{
    for (uint64_t waited_ns = 0; waited_ns <= 2 * NOTICE_NS; waited_ns += NS_PER_SEC) {
        assert_non_null(strstr(thole_explain_wait(f.client, waited_ns), advice));
        if (reader != nullptr) {
            const char *text = thole_reader_explain_wait(reader, waited_ns);
            assert_non_null(text);
            assert_non_null(strstr(text, advice));
        }
    }
}

static void new_client_knows_nothing(void **)
{
    const struct thole_health found = health();
    assert_int_equal(found.silent_ns, THOLE_NEVER);
    assert_int_equal(found.log_end, THOLE_NO_OFFSET);
    assert_int_equal(found.queued_bytes + found.retransmissions + found.leader, 0);
    assert_false(found.is_cut_off);
    assert_int_equal(thole_get_health(f.client, &(struct thole_health){0}), -EINVAL);
}

static void tail_is_cut_off_by_dead_nodes_and_not_by_a_quiet_log(void **)
{
    struct thole_reader *tail = open_tail((struct thole_range){0});
    stay_well(2 * NOTICE_NS);
    assert_null(thole_reader_explain_wait(tail, NOTICE_NS));
    const struct thole_health quiet = health();
    assert_int_equal(quiet.leader, leader_id());
    assert_true(quiet.silent_ns < MEMBERS_REFRESH_NS);
    assert_int_equal(quiet.log_end, 0);
    stay_well(NOTICE_NS);
    assert_int_equal(health().retransmissions, quiet.retransmissions);

    f.hidden = ALL_NODES;
    become_cut_off();
    assert_int_equal(health().leader, 0);
    assert_true(health().silent_ns >= 2 * NOTICE_NS);
    assert_true(health().retransmissions > quiet.retransmissions);
    assert_advice(tail, "thole start");
    heal();
    assert_null(thole_reader_explain_wait(tail, NOTICE_NS));
}

static void standby_is_cut_off_by_dead_nodes_and_not_by_a_holder(void **)
{
    struct thole_request *held = contend();
    stay_well(NS_PER_SEC);
    assert_int_equal(thole_request_wait(held, nullptr, THOLE_NO_POLL), 0);
    open_client(WORLD_CLUSTER, 2);
    struct thole_request *standby = contend();
    stay_well(2 * NOTICE_NS);
    assert_int_equal(thole_request_wait(standby, nullptr, THOLE_NO_POLL), -EINPROGRESS);
    f.hidden = ALL_NODES;
    become_cut_off();
    assert_advice(nullptr, "thole start");
    heal();
}

static void client_of_another_cluster_is_cut_off_only_while_it_waits(void **)
{
    open_client(WORLD_CLUSTER + 1, 1);
    struct thole_reader *tail = open_tail((struct thole_range){0});
    become_cut_off();
    assert_int_equal(health().silent_ns, THOLE_NEVER);
    assert_advice(tail, "[cluster] id");
    thole_reader_close(tail);
    stay_well(NOTICE_NS);
    (void)contend();
    assert_true(health().is_cut_off); /* So a program with short deadlines learns it too. */
}

static void lost_quorum_cuts_off_although_a_node_answers(void **)
{
    commit(1);
    for (uint32_t i = 0; i < 4; i++) { /* The leader or a follower remains. */
        struct thole_reader *tail = open_tail((struct thole_range){.stale = i >= 2});
        stay_well(NS_PER_SEC);
        f.apart = ALL_NODES & ~(1u << (world_leader(f.world) + i % 2) % WORLD_NODES);
        f.hidden = f.apart;
        become_cut_off();
        assert_true(health().silent_ns <= BACKOFF_MAX_NS);
        assert_int_equal(health().leader, 0);
        assert_advice(tail, "majority");
        heal();
        thole_reader_close(tail);
    }
}

static void writer_is_cut_off_from_a_leader_that_only_its_followers_reach(void **)
{
    commit(1);
    f.hidden = 1u << world_leader(f.world);
    assert_int_equal(thole_append(f.client, "x", 1, 0), 0);
    become_cut_off();
    assert_advice(nullptr, "firewall");
    heal();
}

static void reply_of_a_leader_ends_the_cut_without_its_claim(void **)
{
    commit(1);
    f.apart = ALL_NODES;
    run_nodes(NOTICE_NS);
    assert_int_equal(thole_append(f.client, "x", 1, 0), 0);
    become_cut_off();
    f.apart = 0;
    f.loses_claims = true;
    for (uint32_t i = 0; i < NOTICE_NS / STEP_NS && thole_pending(f.client) > 0; i++) {
        (void)poll_for(STEP_NS, STEP_NS);
    }
    assert_int_equal(thole_pending(f.client), 0);
    assert_int_equal(thole_append(f.client, "x", 1, 0), 0);
    assert_false(health().is_cut_off);
    assert_int_equal(health().leader, leader_id());
}

static void election_cuts_no_client_off(void **)
{
    (void)open_tail((struct thole_range){0});
    stay_well(NS_PER_SEC);
    for (uint32_t i = 0; i < 2 * WORLD_NODES; i++) {
        const uint8_t before = health().leader;
        f.apart = 1u << (before - 1);
        f.hidden = f.apart;
        stay_well(NOTICE_NS);
        assert_int_not_equal(health().leader, before);
        f.apart = 0;
        f.hidden = 0;
        stay_well(NS_PER_SEC);
        assert_int_equal(health().leader, leader_id());
    }
}

static void leader_is_the_node_that_has_just_committed(void **)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        commit(1);
        assert_int_equal(health().leader, leader_id());
        const uint32_t before = world_leader(f.world);
        world_begin_transfer(f.world, before, (uint8_t)((before + 1) % WORLD_NODES + 1));
        (void)world_other_leader(f.world, before);
    }
}

static void pauses_of_the_program_cut_no_client_off(void **)
{
    (void)open_tail((struct thole_range){0});
    (void)open_tail((struct thole_range){.node = leader_id() % WORLD_NODES + 1});
    assert_int_equal(poll_for(12 * NOTICE_NS, NOTICE_NS), 0);
    f.hidden = ALL_NODES; /* The replies to one poll are lost. */
    assert_int_equal(poll_for(NOTICE_NS, NOTICE_NS), 0);
    f.hidden = 0;
    assert_int_equal(poll_for(4 * NOTICE_NS, NOTICE_NS), 0);
    f.hidden = ALL_NODES;
    assert_int_not_equal(poll_for(8 * NOTICE_NS, NOTICE_NS), 0);
}

static void tail_of_a_chosen_node_depends_only_on_that_node(void **)
{
    commit(1);
    const uint32_t follower = (world_leader(f.world) + 1) % WORLD_NODES;
    struct thole_reader *tail = open_tail((struct thole_range){.node = follower + 1});
    stay_well(NS_PER_SEC);
    f.hidden = ALL_NODES & ~(1u << follower);
    stay_well(NOTICE_NS);
    heal();

    struct thole_reader *other = open_tail((struct thole_range){0});
    f.hidden = 1u << follower;
    become_cut_off();
    assert_advice(tail, "no answer from");
    assert_null(thole_reader_explain_wait(other, NOTICE_NS));
    heal();
    f.apart = 1u << follower;
    become_cut_off();
    assert_advice(tail, "no leader");
    heal();
}

static void queued_bytes_last_until_the_outcome(void **)
{
    static const uint8_t record[1000];
    const uint64_t bytes = sizeof record + THOLE_BATCH_HEADER_BYTES;
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(thole_append(f.client, record, sizeof record, 0), 0);
    }
    assert_int_equal(health().queued_bytes, 5 * bytes);
    assert_int_equal(thole_withdraw(f.client, 2), 0);
    assert_int_equal(health().queued_bytes, 3 * bytes);
    stay_well(NS_PER_SEC);
    assert_int_equal(health().queued_bytes, 0);

    const uint64_t retransmissions = health().retransmissions;
    f.hidden = ALL_NODES;
    assert_int_equal(thole_append(f.client, record, sizeof record, 0), 0);
    stay_well(CLIENT_RETRY_MAX_NS);
    assert_int_equal(health().queued_bytes, bytes);
    assert_true(health().retransmissions > retransmissions);
    heal();
    assert_int_equal(health().queued_bytes, 0);
}

static void log_end_follows_the_log_and_outlasts_its_reader(void **)
{
    commit(3);
    assert_int_equal(health().log_end, THOLE_NO_OFFSET);
    struct thole_reader *tail = open_tail((struct thole_range){0});
    stay_well(NS_PER_SEC);
    assert_int_equal(health().log_end, 3);
    commit(1);
    stay_well(NS_PER_SEC);
    assert_int_equal(health().log_end, 4);
    thole_reader_close(tail);

    const uint32_t follower = (world_leader(f.world) + 1) % WORLD_NODES;
    f.apart = 1u << follower;
    commit(1);
    tail = open_tail((struct thole_range){0});
    stay_well(CLIENT_RETRY_MAX_NS);
    thole_reader_close(tail);
    (void)open_tail((struct thole_range){.node = follower + 1, .stale = true});
    stay_well(CLIENT_RETRY_MAX_NS);
    assert_int_equal(health().log_end, 5);
}

/* The names are never looked up here. */
static void lookup_is_due_while_a_needed_node_is_silent(void **)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        memcpy(f.client->config.nodes[i].host, "localhost", sizeof "localhost");
    }
    (void)open_tail((struct thole_range){0});
    const uint32_t follower = (world_leader(f.world) + 1) % WORLD_NODES;
    f.hidden = 1u << follower;
    stay_well(NOTICE_NS);
    assert_false(thole_lookup_is_due(f.client));
    (void)open_tail((struct thole_range){.node = follower + 1});
    become_cut_off();
    assert_true(thole_lookup_is_due(f.client));
    heal();
    assert_false(thole_lookup_is_due(f.client));
    f.hidden = 1u << world_leader(f.world);
    become_cut_off();
    assert_true(thole_lookup_is_due(f.client));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(new_client_knows_nothing, open_world, close_world),
        cmocka_unit_test_setup_teardown(tail_is_cut_off_by_dead_nodes_and_not_by_a_quiet_log,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(standby_is_cut_off_by_dead_nodes_and_not_by_a_holder,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(client_of_another_cluster_is_cut_off_only_while_it_waits,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(lost_quorum_cuts_off_although_a_node_answers, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(
            writer_is_cut_off_from_a_leader_that_only_its_followers_reach, open_world, close_world),
        cmocka_unit_test_setup_teardown(reply_of_a_leader_ends_the_cut_without_its_claim,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(election_cuts_no_client_off, open_world, close_world),
        cmocka_unit_test_setup_teardown(leader_is_the_node_that_has_just_committed, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(pauses_of_the_program_cut_no_client_off, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(tail_of_a_chosen_node_depends_only_on_that_node, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(lookup_is_due_while_a_needed_node_is_silent, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(queued_bytes_last_until_the_outcome, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(log_end_follows_the_log_and_outlasts_its_reader, open_world,
                                        close_world),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
