/* test_replica_level.c: the first feature level of a cluster, and how it is raised. */
#include "engine/base/level.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <string.h>

#define STEP_NS  (WORLD_MS / 10)
#define PATIENCE 20000u /* Steps that take several elections. */

static const uint32_t all_old[WORLD_NODES] = {LEVEL_FIRST, LEVEL_FIRST, LEVEL_FIRST};
static const uint32_t all_new[WORLD_NODES];

static uint32_t level_of(const struct world *w, uint32_t node)
{
    struct replica_status status;
    replica_status(w->replica[node], &status);
    return status.level;
}

/* Run until all nodes have applied what is committed, and check their levels. */
static void check_levels(struct world *w, uint32_t level)
{
    world_run_by(w, 1000, STEP_NS);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_int_equal(level_of(w, node), level);
    }
}

/* Restart the nodes with other program versions. */
static uint32_t restart_with(struct world *w, const uint32_t levels[WORLD_NODES])
{
    memcpy(w->levels, levels, sizeof w->levels);
    world_restart(w, 0);
    return world_wait_leader(w);
}

/* Repeat the request until the reply is final. */
static struct wire_upgrade_reply upgrade(struct world *w, uint32_t node, uint32_t level)
{
    struct wire_upgrade_reply reply = world_ask_upgrade(w, node, level);
    for (uint32_t i = 0;
         i < 1000 && (reply.outcome == WIRE_UPGRADE_ASKING || reply.outcome == WIRE_UPGRADE_BUSY ||
                      reply.outcome == WIRE_UPGRADE_IN_PROGRESS);
         i++) {
        world_run_by(w, 10, STEP_NS);
        reply = world_ask_upgrade(w, node, level);
    }
    return reply;
}

static void new_cluster_begins_with_the_newest_level_that_all_voters_know(void **state)
{
    (void)state;
    for (uint32_t old = 0; old <= WORLD_NODES; old++) {
        uint32_t levels[WORLD_NODES] = {0};
        if (old < WORLD_NODES) {
            levels[old] = LEVEL_FIRST;
        }
        struct world *w = world_open_levels(levels);
        (void)world_wait_leader(w);
        check_levels(w, old < WORLD_NODES ? LEVEL_FIRST : LEVEL_NEWEST);
        world_close(w);
    }
}

static uint32_t isolated; /* lose_one() drops the frames between this node and the others. */

static bool
lose_one(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address address = w->net.ports[isolated].nic.self;
    struct nic_address client = w->net.ports[WORLD_NODES].nic.self;
    (void)data;
    bool its_own = nic_address_equal(from, address) || nic_address_equal(to, address);
    return its_own && !nic_address_equal(from, client) && !nic_address_equal(to, client);
}

static struct world *begin_without_a_voter(uint64_t format_level)
{
    struct world *w = world_open_levels(all_new);
    isolated = 2;
    w->net.lose = lose_one;
    w->net.context = w;
    world_run_by(w, 3 * PATIENCE, STEP_NS);
    struct replica_status status;
    replica_status(w->replica[2], &status);
    for (uint32_t node = 0; node < 2; node++) {
        replica_note_unopened(w->replica[node],
                              (struct unopened_log){3, status.store, format_level});
    }
    (void)world_wait_leader(w);
    w->net.lose = NULL;
    return w;
}

static void late_voter_counts_with_the_level_of_its_format(void **state)
{
    (void)state;
    struct world *w = begin_without_a_voter(LEVEL_NEWEST);
    check_levels(w, LEVEL_NEWEST);
    world_close(w);
}

static void late_voter_with_an_older_format_counts_with_the_first_level(void **state)
{
    (void)state;
    struct world *w = begin_without_a_voter(0);
    check_levels(w, LEVEL_FIRST);
    assert_int_equal(upgrade(w, world_wait_leader(w), LEVEL_NEWEST).outcome, WIRE_UPGRADE_DONE);
    check_levels(w, LEVEL_NEWEST);
    world_close(w);
}

static void old_cluster_keeps_its_level_until_an_operator_raises_it(void **state)
{
    (void)state;
    struct world *w = world_open_levels(all_old);
    (void)world_wait_leader(w);
    uint32_t leader = restart_with(w, all_new); /* Before there is any record. */
    world_run_by(w, PATIENCE, STEP_NS);
    check_levels(w, LEVEL_FIRST);
    world_begin_transfer(w, leader, (uint8_t)((leader + 1) % WORLD_NODES + 1));
    leader = world_other_leader(w, leader);
    check_levels(w, LEVEL_FIRST);

    struct wire_upgrade_reply reply = upgrade(w, leader, 0); /* Level 0 changes nothing. */
    assert_int_equal(reply.outcome, WIRE_UPGRADE_POSSIBLE);
    assert_int_equal(reply.level, LEVEL_FIRST);
    assert_int_equal(reply.wanted, LEVEL_NEWEST);
    check_levels(w, LEVEL_FIRST);

    reply = upgrade(w, leader, LEVEL_NEWEST);
    assert_int_equal(reply.outcome, WIRE_UPGRADE_DONE);
    assert_int_equal(reply.level, LEVEL_NEWEST);
    check_levels(w, LEVEL_NEWEST);
    uint64_t committed = world_commit_index(w, leader);
    assert_int_equal(upgrade(w, leader, LEVEL_NEWEST).outcome, WIRE_UPGRADE_DONE);
    assert_int_equal(world_commit_index(w, leader), committed); /* There is no second entry. */
    world_restart(w, 0);
    (void)world_wait_leader(w);
    check_levels(w, LEVEL_NEWEST);
    world_close(w);
}

static void upgrade_is_refused_naming_members_that_do_not_know_the_level(void **state)
{
    (void)state;
    struct world *w = world_open_levels(all_old);
    (void)world_wait_leader(w);
    static const uint32_t mixed[WORLD_NODES] = {LEVEL_FIRST, 0, LEVEL_FIRST};
    uint32_t leader = restart_with(w, mixed);
    struct wire_upgrade_reply reply = upgrade(w, leader, LEVEL_NEWEST);
    assert_int_equal(reply.outcome, WIRE_UPGRADE_OLDER);
    assert_int_equal(reply.nodes, 1u << 1 | 1u << 3);
    uint32_t other = (leader + 1) % WORLD_NODES;
    reply = world_ask_upgrade(w, other, LEVEL_NEWEST);
    assert_int_equal(reply.outcome, WIRE_UPGRADE_NOT_LEADER);
    assert_int_equal(reply.leader, leader + 1);
    check_levels(w, LEVEL_FIRST);

    leader = restart_with(w, all_new);
    assert_int_equal(upgrade(w, leader, LEVEL_NEWEST + 1).outcome, WIRE_UPGRADE_OLDER);
    isolated = (leader + 1) % WORLD_NODES;
    w->net.lose = lose_one;
    w->net.context = w;
    world_run_by(w, PATIENCE, STEP_NS); /* Its last report is too old. */
    reply = upgrade(w, leader, LEVEL_NEWEST);
    assert_int_equal(reply.outcome, WIRE_UPGRADE_ASKING);
    assert_int_equal(reply.nodes, 1ull << (isolated + 1));
    w->net.lose = NULL;
    check_levels(w, LEVEL_FIRST);
    world_close(w);
}

/* A leader raises the level, is isolated before another node has the entry, and restarts with it.
 */
static void uncommitted_level_is_truncated_with_its_entry(void **state)
{
    (void)state;
    struct world *w = world_open_levels(all_old);
    (void)world_wait_leader(w);
    uint32_t old = restart_with(w, all_new);
    assert_int_equal(upgrade(w, old, 0).outcome, WIRE_UPGRADE_POSSIBLE);
    check_levels(w, LEVEL_FIRST); /* All nodes know that the first entry is committed. */
    isolated = old;
    w->net.lose = lose_one;
    w->net.context = w;
    struct replica_status before;
    struct replica_status after;
    replica_status(w->replica[old], &before);
    assert_int_equal(world_ask_upgrade(w, old, LEVEL_NEWEST).outcome, WIRE_UPGRADE_IN_PROGRESS);
    world_run(w, 10);
    replica_status(w->replica[old], &after);
    assert_int_equal(after.last_index, before.last_index + 1);
    assert_int_equal(after.level, LEVEL_FIRST);
    world_run_by(w, PATIENCE, STEP_NS);
    uint32_t leader = world_other_leader(w, old);
    assert_true(world_commit_index(w, leader) > before.last_index);
    world_restart(w, 0);
    w->net.lose = NULL;
    leader = world_wait_leader(w);
    check_levels(w, LEVEL_FIRST);
    assert_int_equal(upgrade(w, leader, LEVEL_NEWEST).outcome, WIRE_UPGRADE_DONE);
    check_levels(w, LEVEL_NEWEST);
    world_close(w);
}

static void level_rises_under_load_and_no_record_is_lost(void **state)
{
    (void)state;
    struct world *w = world_open_levels(all_old);
    (void)world_wait_leader(w);
    uint32_t leader = restart_with(w, all_new);
    assert_int_equal(upgrade(w, leader, 0).outcome, WIRE_UPGRADE_POSSIBLE);
    for (uint64_t sequence = 1; sequence <= 2000; sequence++) {
        world_send_record(w, leader, sequence, 100);
        if (sequence % 100 == 50) {
            (void)world_ask_upgrade(w, leader, LEVEL_NEWEST);
        } else if (sequence % 3 == 0) {
            world_run(w, 1);
        }
    }
    world_run_by(w, PATIENCE, STEP_NS);
    assert_int_equal(level_of(w, leader), LEVEL_NEWEST);
    uint32_t answered = 0;
    for (uint32_t i = 0; i < w->answer_count; i++) {
        answered += w->answers[i].count;
    }
    assert_int_equal(answered, 2000);
    check_levels(w, LEVEL_NEWEST);
    world_close(w);
}

/* The new level reserves room in the log. A full log has none left for the entries of new leaders.
 */
static void upgrade_of_a_full_log_waits_for_a_retention(void **state)
{
    (void)state;
    struct world *w = world_open_levels(all_old);
    uint8_t status = WIRE_OK;
    for (uint64_t sequence = 0; status == WIRE_OK; sequence++) {
        assert_true(sequence < 1000);
        w->answer_count = 0;
        world_send_record(w, world_wait_leader(w), sequence, 50000);
        for (uint32_t i = 0; i < 100 && w->answer_count == 0; i++) {
            world_run(w, 20);
        }
        assert_int_equal(w->answer_count, 1);
        status = w->answers[0].status;
    }
    assert_int_equal(status, WIRE_FULL);
    uint32_t leader = restart_with(w, all_new);
    assert_int_equal(upgrade(w, leader, LEVEL_NEWEST).outcome, WIRE_UPGRADE_FULL);
    check_levels(w, LEVEL_FIRST);
    world_restart(w, 4u << 20);
    leader = world_wait_leader(w);
    assert_int_equal(upgrade(w, leader, LEVEL_NEWEST).outcome, WIRE_UPGRADE_DONE);
    check_levels(w, LEVEL_NEWEST);
    world_close(w);
}

static uint8_t upgrade_without(struct world *w, uint32_t leader, uint32_t level, uint32_t node)
{
    struct wire_frame frame = {.header = {.kind = WIRE_UPGRADE, .token = 1},
                               .upgrade = {.level = level, .remove = (uint8_t)(node + 1)}};
    for (uint32_t i = 0; i < 10; i++) {
        world_ask(w, leader, &frame);
        world_run_by(w, 10, WORLD_MS);
    }
    return w->upgrade_reply.outcome;
}

/* I3 */
static void member_that_an_upgrade_removes_neither_counts_nor_disturbs(void **state)
{
    (void)state;
    struct world *w = world_open_levels(all_old);
    (void)world_wait_leader(w);
    static const uint32_t mixed[WORLD_NODES] = {0, 0, LEVEL_FIRST};
    uint32_t leader = restart_with(w, mixed);
    check_levels(w, LEVEL_FIRST);
    world_begin_transfer(w, leader, 1);
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(upgrade_without(w, 0, LEVEL_SESSIONS, 0), WIRE_UPGRADE_NO_FOLLOWER);
    assert_int_equal(upgrade_without(w, 0, LEVEL_SESSIONS, 1), WIRE_UPGRADE_OLDER);
    assert_int_equal(upgrade_without(w, 0, LEVEL_SESSIONS, 2), WIRE_UPGRADE_DONE);
    assert_int_equal(upgrade_without(w, 0, LEVEL_SESSIONS, 1), WIRE_UPGRADE_TOO_LATE);
    assert_int_equal(upgrade_without(w, 0, LEVEL_NEWEST, 1), WIRE_UPGRADE_TOO_FEW);

    uint64_t term = world_ask_status(w, 0).term;
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(world_ask_status(w, 0).term, term);
    assert_int_equal(world_ask_status(w, 1).voters, 1u << 1 | 1u << 2);
    assert_int_equal(level_of(w, 2), LEVEL_FIRST);

    w->net.lose = lose_one;
    w->net.context = w;
    isolated = 2;
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(world_ask_status(w, 0).strangers, 0);
    isolated = 1; /* Node 3 is no part of a quorum any more. */
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(world_leader(w), WORLD_NODES);
    world_close(w);
}

/* Node 1 leads. All nodes know the newest level, but the cluster has an older one. */
static struct world *open_before_upgrade(void)
{
    static const uint32_t older[WORLD_NODES] = {LEVEL_CLIENTS, LEVEL_CLIENTS, LEVEL_CLIENTS};
    struct world *w = world_open_levels(older);
    (void)world_wait_leader(w);
    check_levels(w, LEVEL_CLIENTS);
    world_begin_transfer(w, restart_with(w, all_new), 1);
    world_run_by(w, 100, WORLD_MS);
    return w;
}

/* The leader accepts both requests in one poll, and the change gets its entry first. */
static void overtake_upgrade(struct world *w, uint8_t removed, struct raft_change change)
{
    assert_int_equal(upgrade(w, 0, 0).outcome, WIRE_UPGRADE_POSSIBLE);
    struct wire_frame frame = {.header = {.kind = WIRE_UPGRADE, .token = 1},
                               .upgrade = {.level = LEVEL_NEWEST, .remove = removed}};
    world_ask(w, 0, &frame);
    world_propose_change(w, change);
    assert_int_equal(w->upgrade_reply.outcome, WIRE_UPGRADE_IN_PROGRESS);
}

/* I4 */
static void level_does_not_rise_within_a_joint_configuration(void **state)
{
    (void)state;
    struct world *w = open_before_upgrade();
    world_change(w, (struct raft_change){RAFT_REMOVE, .node = 3});
    world_change(w, (struct raft_change){RAFT_ADD, .node = 3, .store = WORLD_FIRST_STORE + 2});
    overtake_upgrade(w, 0, (struct raft_change){RAFT_REPLACE, .node = 3, .old = 2});
    const struct raft_configuration *own = raft_configuration(replica_raft(w->replica[0]));
    for (uint32_t i = 0; own->outgoing != 0; i++) {
        assert_true(i < PATIENCE);
        assert_int_equal(own->level, LEVEL_CLIENTS);
        (void)world_ask_upgrade(w, 0, LEVEL_NEWEST);
    }
    assert_int_equal(upgrade(w, 0, LEVEL_NEWEST).outcome, WIRE_UPGRADE_DONE);
    world_close(w);
}

static void upgrade_removes_no_voter_after_another_change_has_left_only_two(void **state)
{
    (void)state;
    for (uint8_t other = 2; other <= 3; other++) {
        struct world *w = open_before_upgrade();
        overtake_upgrade(w, 3, (struct raft_change){RAFT_REMOVE, .node = other});
        world_run_by(w, 1000, STEP_NS);
        assert_int_equal(world_ask_status(w, 0).voters, 0xeu & ~(1u << other));
        assert_int_equal(level_of(w, 0), LEVEL_CLIENTS);
        world_close(w);
    }
}

/* I14. Node 3 commits the change while node 2 falls behind. */
static void upgrade_removes_no_voter_that_the_quorum_has_come_to_need(void **state)
{
    (void)state;
    struct world *w = open_before_upgrade();
    assert_int_equal(upgrade(w, 0, 0).outcome, WIRE_UPGRADE_POSSIBLE);
    w->disk[1].held = true;
    struct wire_frame frame = {.header = {.kind = WIRE_UPGRADE, .token = 1},
                               .upgrade = {.level = LEVEL_NEWEST, .remove = 3}};
    world_ask(w, 0, &frame);
    assert_int_equal(world_ask_move(w, 0, 1, "first:7000", w->net.ports[0].nic.self),
                     RAFT_CHANGE_OK);
    assert_int_equal(w->upgrade_reply.outcome, WIRE_UPGRADE_IN_PROGRESS);
    world_run_by(w, 1000, STEP_NS);
    assert_int_equal(world_ask_status(w, 0).voters, 0xeu);
    w->disk[1].held = false;
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_cluster_begins_with_the_newest_level_that_all_voters_know),
        cmocka_unit_test(late_voter_counts_with_the_level_of_its_format),
        cmocka_unit_test(late_voter_with_an_older_format_counts_with_the_first_level),
        cmocka_unit_test(old_cluster_keeps_its_level_until_an_operator_raises_it),
        cmocka_unit_test(upgrade_is_refused_naming_members_that_do_not_know_the_level),
        cmocka_unit_test(uncommitted_level_is_truncated_with_its_entry),
        cmocka_unit_test(level_rises_under_load_and_no_record_is_lost),
        cmocka_unit_test(upgrade_of_a_full_log_waits_for_a_retention),
        cmocka_unit_test(member_that_an_upgrade_removes_neither_counts_nor_disturbs),
        cmocka_unit_test(level_does_not_rise_within_a_joint_configuration),
        cmocka_unit_test(upgrade_removes_no_voter_after_another_change_has_left_only_two),
        cmocka_unit_test(upgrade_removes_no_voter_that_the_quorum_has_come_to_need),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
