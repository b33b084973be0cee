/* test_replica_bootstrap.c: the first start of a cluster: configuration files that disagree, and
 * voters that are missing.
 */
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <string.h>

constexpr uint32_t STEP_NS = WORLD_MS / 10;
constexpr uint32_t PATIENCE = 20000; /* Steps that take several elections. */
constexpr uint32_t ALL = 1u << 1 | 1u << 2 | 1u << 3;
constexpr uint32_t RECORD_BYTES = 100;

static struct replica_status status_of(const struct world *w, uint32_t node)
{
    struct replica_status status;
    replica_status(w->replica[node], &status);
    return status;
}

static struct replica_dispute dispute_of(const struct world *w, uint32_t node)
{
    struct replica_dispute dispute;
    replica_dispute(w->replica[node], &dispute);
    return dispute;
}

/* Run for several elections, and check that no node has an entry. */
static void run_without_entries(struct world *w)
{
    for (uint32_t i = 0; i < PATIENCE; i++) {
        world_run_by(w, 1, STEP_NS);
        for (uint32_t node = 0; node < WORLD_NODES; node++) {
            assert_int_equal(status_of(w, node).last_index, 0);
            assert_false(status_of(w, node).accepts_proposals);
        }
    }
}

static void no_first_entry_is_created_until_all_files_list_the_same_members(void **state)
{
    (void)state;
    static const raft_set lists[][WORLD_NODES] = {
        {1u << 1 | 1u << 2, ALL, ALL},
        {ALL, 1u << 2 | 1u << 3, ALL},
        {1u << 1 | 1u << 2, 1u << 2 | 1u << 3, 1u << 1 | 1u << 3},
    };
    for (uint32_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        struct world *w = world_open_members(lists[i]);
        run_without_entries(w);
        for (uint32_t node = 0; node < WORLD_NODES; node++) {
            struct replica_dispute dispute = dispute_of(w, node);
            assert_int_equal(dispute.own, lists[i][node]);
            assert_int_not_equal(dispute.peer, 0);
            assert_int_equal(dispute.listed, lists[i][dispute.peer - 1]);
        }
        memset(w->members, 0, sizeof w->members); /* The files are corrected. */
        world_restart(w, 0);
        uint32_t leader = world_wait_leader(w);
        assert_int_equal(dispute_of(w, leader).peer, 0);
        world_close(w);
    }
}

static bool lose_all_between_nodes(void *context,
                                   struct nic_address from,
                                   struct nic_address to,
                                   const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address client = w->net.ports[WORLD_NODES].nic.self;
    (void)data;
    return !nic_address_equal(from, client) && !nic_address_equal(to, client);
}

static uint8_t append(struct world *w, uint32_t node, uint64_t sequence)
{
    uint32_t before = w->answer_count;
    world_send_record(w, node, sequence, RECORD_BYTES);
    for (uint32_t i = 0; i < PATIENCE && w->answer_count == before; i++) {
        world_run_by(w, 1, STEP_NS);
    }
    assert_int_equal(w->answer_count, before + 1);
    return w->answers[before].status;
}

static void cluster_of_one_accepts_no_appends_while_others_count_it_as_a_member(void **state)
{
    (void)state;
    static const raft_set lists[WORLD_NODES] = {1u << 1, ALL, ALL};
    struct world *w = world_open_members(lists);
    w->net.lose = lose_all_between_nodes;
    w->net.context = w;
    world_run_by(w, PATIENCE, STEP_NS);
    uint64_t committed = status_of(w, 0).commit_index;
    w->net.lose = nullptr;
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(append(w, 0, 1), WIRE_BUSY);
    raft_set outsiders = dispute_of(w, 0).outsiders;
    assert_int_not_equal(outsiders, 0);
    assert_int_equal(outsiders & ~(1u << 2 | 1u << 3), 0);
    struct wire_status_reply reply = world_ask_status(w, 0);
    assert_int_equal(reply.strangers, outsiders);
    assert_int_equal(reply.voters, 1u << 1);
    assert_false(reply.degraded); /* Its disk is sound. */
    assert_int_equal(status_of(w, 0).commit_index, committed);
    for (uint32_t node = 1; node < WORLD_NODES; node++) {
        assert_int_equal(status_of(w, node).last_index, 0); /* And there is no second log. */
    }
    w->net.lose = lose_all_between_nodes;
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(dispute_of(w, 0).outsiders, 0);
    assert_int_equal(append(w, 0, 2), WIRE_OK);
    world_close(w);
}

static void cluster_of_one_with_a_record_lets_other_nodes_wait_to_be_added(void **state)
{
    (void)state;
    static const raft_set lists[WORLD_NODES] = {1u << 1, ALL, ALL};
    struct world *w = world_open_members(lists);
    w->net.lose = lose_all_between_nodes;
    w->net.context = w;
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(append(w, 0, 1), WIRE_OK);
    w->net.lose = nullptr;
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(append(w, 0, 2), WIRE_OK);
    assert_int_equal(dispute_of(w, 0).outsiders, 0);
    for (uint32_t node = 1; node < WORLD_NODES; node++) {
        assert_true(raft_is_joining(replica_raft(w->replica[node])));
        assert_int_equal(dispute_of(w, node).peer, 0);
    }
    world_close(w);
}

static uint32_t isolated; /* The node whose frames lose_one() drops. */

static bool
lose_one(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address address = w->net.ports[isolated].nic.self;
    (void)data;
    return nic_address_equal(from, address) || nic_address_equal(to, address);
}

static uint32_t leader_of_two(const struct world *w)
{
    uint32_t leader = status_of(w, 0).role == RAFT_LEADER ? 0 : 1;
    assert_int_equal(status_of(w, leader).role, RAFT_LEADER);
    return leader;
}

static void first_start_waits_for_a_silent_voter_unless_its_log_was_never_opened(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    isolated = 2;
    w->net.lose = lose_one;
    w->net.context = w;
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(replica_missing(w->replica[leader_of_two(w)]), 0); /* It may still start. */
    world_run_by(w, 2 * PATIENCE, STEP_NS);
    uint32_t leader = leader_of_two(w);
    assert_int_equal(replica_missing(w->replica[leader]), 1u << 3);
    assert_int_equal(replica_missing(w->replica[1 - leader]), 0);
    assert_int_equal(status_of(w, leader).last_index, 0);
    /* Ignored: that node answers. */
    replica_note_unopened(w->replica[leader], (struct unopened_log){(uint8_t)(2 - leader), 1001});
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(status_of(w, leader).last_index, 0);
    replica_note_unopened(w->replica[leader], (struct unopened_log){3, status_of(w, 2).store});
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(append(w, leader, 1), WIRE_OK);
    assert_int_equal(status_of(w, 2).last_index, 0);
    w->net.lose = nullptr; /* It starts, and has the store id that the first entry names. */
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(status_of(w, 2).commit_index, status_of(w, leader).commit_index);
    assert_int_equal(world_ask_status(w, leader).strangers, 0);
    world_close(w);
}

/* The leader stops after it created the first entry, but before the commit. */
static void interrupted_first_start_continues_without_the_silent_voter(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    isolated = 2;
    w->net.lose = lose_one;
    w->net.context = w;
    world_run_by(w, 3 * PATIENCE, STEP_NS);
    uint32_t leader = leader_of_two(w);
    w->disk[1 - leader].held = true;
    replica_note_unopened(w->replica[leader], (struct unopened_log){3, status_of(w, 2).store});
    world_run_by(w, PATIENCE / 100, STEP_NS);
    assert_int_equal(status_of(w, leader).last_index, 1);
    assert_int_equal(status_of(w, leader).commit_index, 0);
    world_restart(w, 0);
    world_run_by(w, 3 * PATIENCE, STEP_NS);
    leader = leader_of_two(w);
    assert_int_equal(status_of(w, leader).commit_index, 0);
    assert_int_equal(replica_missing(w->replica[leader]), 1u << 3);
    replica_note_unopened(
        w->replica[leader],
        (struct unopened_log){3, 999}); /* Another store than the first entry names. */
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(status_of(w, leader).commit_index, 0);
    replica_note_unopened(w->replica[leader], (struct unopened_log){3, status_of(w, 2).store});
    world_run(w, 1); /* It applies the first entry. */
    assert_int_equal(append(w, leader, 1), WIRE_OK);
    world_close(w);
}

/* A cluster began without node 3, and then one disk was replaced. Node 3 and the new disk are a
 * majority without entries, and must not start another log. */
static void node_that_joins_late_starts_no_second_log_with_a_wiped_node(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    isolated = 2;
    w->net.lose = lose_one;
    w->net.context = w;
    world_run_by(w, 3 * PATIENCE, STEP_NS);
    uint32_t leader = leader_of_two(w);
    replica_note_unopened(w->replica[leader], (struct unopened_log){3, status_of(w, 2).store});
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(append(w, leader, 1), WIRE_OK);
    uint64_t committed = status_of(w, leader).commit_index;
    uint32_t kept = 1 - leader;
    world_restart_wiped(w, leader);
    isolated = kept;
    w->net.lose = lose_one;
    world_run_by(w, PATIENCE, STEP_NS); /* The other two elect a leader. */
    w->net.lose = nullptr;
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(status_of(w, kept).role, RAFT_LEADER);
    assert_true(status_of(w, kept).commit_index > committed);
    assert_int_equal(status_of(w, 2).commit_index, status_of(w, kept).commit_index);
    world_close(w);
}

static void founding_delay_begins_again_with_each_answer_of_a_survivor(void **state)
{
    (void)state;
    const raft_set voters = 1u << 1 | 1u << 2;
    struct world *w = world_open_members((const raft_set[]){voters, voters, ALL});
    assert_int_equal(append(w, world_wait_leader(w), 1), WIRE_OK);
    world_change(w, (struct raft_change){RAFT_ADD, .node = 3, .store = WORLD_FIRST_STORE + 2});
    w->founding_delay_ns = 5000ull * WORLD_MS;
    world_restart_wiped(w, 0);
    world_restart_wiped(w, 1);
    world_run_by(w, 6000, WORLD_MS);
    isolated = 2;
    w->net.lose = lose_one;
    w->net.context = w;
    world_run_by(w, 4000, WORLD_MS);
    assert_int_equal(status_of(w, 0).last_index, 0);
    assert_int_equal(status_of(w, 1).last_index, 0);
    world_close(w);
}

static struct world *open_without_permission(void)
{
    struct world *w = world_open_members((const raft_set[]){ALL, ALL, ALL});
    w->needs_permission = true;
    world_restart(w, 0);
    return w;
}

static void empty_nodes_neither_lead_nor_begin_a_log_without_the_permission(void **state)
{
    (void)state;
    struct world *w = open_without_permission();
    run_without_entries(w);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_true(replica_awaits_permission(w->replica[node]));
        assert_int_equal(status_of(w, node).term, 0);
    }
    replica_permit_new_log(w->replica[1], true);
    assert_int_equal(world_wait_leader(w), 1);
    replica_permit_new_log(w->replica[1], false);
    assert_int_equal(append(w, 1, 1), WIRE_OK);

    world_restart_wiped(w, 0); /* It finds the cluster, which needs no permission. */
    world_run_by(w, PATIENCE, STEP_NS);
    assert_false(replica_awaits_permission(w->replica[0]));
    assert_true(status_of(w, 0).is_waiting);
    world_close(w);
}

static void permission_that_ends_within_the_founding_delay_begins_no_log(void **state)
{
    (void)state;
    struct world *w = open_without_permission();
    w->founding_delay_ns = 1500ull * WORLD_MS;
    world_restart(w, 0);
    run_without_entries(w);
    replica_permit_new_log(w->replica[0], true);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(status_of(w, 0).role, RAFT_LEADER);
    replica_permit_new_log(w->replica[0], false);
    run_without_entries(w);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_first_entry_is_created_until_all_files_list_the_same_members),
        cmocka_unit_test(first_start_waits_for_a_silent_voter_unless_its_log_was_never_opened),
        cmocka_unit_test(interrupted_first_start_continues_without_the_silent_voter),
        cmocka_unit_test(node_that_joins_late_starts_no_second_log_with_a_wiped_node),
        cmocka_unit_test(cluster_of_one_with_a_record_lets_other_nodes_wait_to_be_added),
        cmocka_unit_test(cluster_of_one_accepts_no_appends_while_others_count_it_as_a_member),
        cmocka_unit_test(founding_delay_begins_again_with_each_answer_of_a_survivor),
        cmocka_unit_test(empty_nodes_neither_lead_nor_begin_a_log_without_the_permission),
        cmocka_unit_test(permission_that_ends_within_the_founding_delay_begins_no_log),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
