/* test_log_identity.c: the rule by which a log is chosen, and which of its nodes may lead. */
#include "engine/identity/log_identity.h"

#include "engine/base/level.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t OURS = 100; /* Log ids. The store of a node is the id of its log plus its own. */
constexpr uint32_t THEIRS = 200;
constexpr uint32_t ROUNDS = IDENTITY_PATIENCE_NS / MEMBERS_SEARCH_NS;

static struct log_identity identity;
static struct wire_members_reply list; /* What the next node reports, apart from the log id. */

static bool report_store(uint8_t node, uint64_t log_id, uint64_t store)
{
    struct wire_member members[NODES_MAX];
    struct wire_members_reply reply = list;
    reply.log_id = log_id;
    for (uint8_t id = 1; id <= NODES_MAX; id++) {
        if ((list.voters >> id & 1) != 0) {
            members[reply.count++] =
                (struct wire_member){.id = id, .store = id == node ? store : log_id + id};
        }
    }
    struct log_report report = {{node, store, 1}, &reply};
    memcpy(report.members, members, reply.count * sizeof members[0]);
    return log_identity_report(&identity, &report);
}

static bool report(uint8_t node, uint64_t log_id)
{
    return report_store(node, log_id, log_id + node);
}

/* Nodes 1 to 3 answer in each round with these logs; 0: not at all. */
static void answer(uint32_t rounds, uint64_t first, uint64_t second, uint64_t third)
{
    const uint64_t logs[] = {first, second, third};
    for (uint32_t i = 0; i < rounds; i++) {
        for (uint8_t node = 1; node <= 3; node++) {
            if (logs[node - 1] != 0) {
                (void)report(node, logs[node - 1]);
            }
        }
        log_identity_waited(&identity, MEMBERS_SEARCH_NS);
    }
}

static void assert_uses(uint32_t number, uint64_t log_id, raft_set current)
{
    assert_int_equal(identity.number, number);
    assert_int_equal(identity.log.log_id, log_id);
    assert_int_equal(identity.current, current);
}

static int begin(void **state)
{
    (void)state;
    log_identity_init(&identity, 0x0e);
    list = (struct wire_members_reply){.index = 5,
                                       .voters = 0x0e,
                                       .level = LEVEL_MEMBERS,
                                       .bootstrapped = true,
                                       .committed = true};
    return 0;
}

static void majority_decides_at_once_and_the_first_reply_does_not(void **state)
{
    (void)state;
    assert_false(report(1, THEIRS));
    assert_false(report(2, OURS));
    assert_uses(0, 0, 0);
    assert_true(report(3, OURS));
    assert_uses(1, OURS, 0x0c);
    assert_int_equal(log_identity_strays(&identity), 0x02);
}

static void one_node_is_enough_a_second_after_its_first_reply(void **state)
{
    (void)state;
    answer(10 * ROUNDS, 0, 0, 0);
    answer(ROUNDS - 1, 0, OURS, 0);
    assert_true(log_identity_is_deciding(&identity));
    answer(1, 0, OURS, 0);
    assert_uses(1, OURS, 0x04);
}

static void nodes_without_a_log_are_not_waited_for_and_do_not_vote(void **state)
{
    (void)state;
    list.empty = true;
    assert_true(report(2, THEIRS)); /* It knows where a node with a log is. */
    assert_true(report(3, THEIRS));
    assert_uses(0, 0, 0);
    list.empty = false;
    (void)report(1, OURS);
    assert_uses(1, OURS, 0x02);
    assert_int_equal(log_identity_relation(&identity, 2), LOG_EMPTY);
}

static void first_choice_waits_for_nodes_that_were_empty_in_an_earlier_round(void **state)
{
    (void)state;
    list.empty = true;
    answer(1, 0, OURS, OURS);
    list.empty = false;
    (void)report(1, THEIRS);
    assert_uses(0, 0, 0);
    answer(1, 0, OURS, OURS);
    assert_uses(1, OURS, 0x0c);
}

static void nodes_that_disagree_are_named_until_a_majority_decides(void **state)
{
    (void)state;
    char text[LOG_IDENTITY_TEXT_BYTES];
    answer(3 * ROUNDS, THEIRS, OURS, 0);
    assert_true(log_identity_has_conflict(&identity));
    assert_int_equal(log_identity_strays(&identity), 0x06);
    assert_non_null(strstr(log_identity_describe(&identity, text), "node 1"));
    assert_non_null(strstr(text, "node 2"));
    (void)report(3, OURS);
    assert_false(log_identity_has_conflict(&identity));
    assert_uses(1, OURS, 0x0c);
}

static void minority_never_replaces_the_log(void **state)
{
    (void)state;
    answer(1, OURS, OURS, OURS);
    answer(10 * ROUNDS, THEIRS, 0, 0);
    assert_uses(1, OURS, 0x0c);
}

static void majority_replaces_the_log_only_when_no_member_answers(void **state)
{
    (void)state;
    answer(1, OURS, OURS, OURS);
    answer(10 * ROUNDS, THEIRS, THEIRS, OURS);
    answer(ROUNDS - 2, THEIRS, THEIRS, 0);
    assert_uses(1, OURS, 0x08);
    answer(1, THEIRS, THEIRS, 0);
    assert_uses(2, THEIRS, 0x06);
}

static void member_that_the_file_lacks_keeps_the_log(void **state)
{
    (void)state;
    list.voters = 0x1e;
    answer(1, OURS, OURS, OURS);
    for (uint32_t i = 0; i < 10 * ROUNDS; i++) {
        answer(1, THEIRS, THEIRS, THEIRS);
        (void)report(4, OURS);
    }
    assert_uses(1, OURS, 0x10);
}

static void member_keeps_the_log_until_its_removal_is_committed(void **state)
{
    for (int is_committed = 0; is_committed <= 1; is_committed++) {
        (void)begin(state);
        answer(1, OURS, OURS, OURS);
        const struct wire_members_reply before = list;
        list.index++;
        list.voters = 0x06;
        list.committed = is_committed;
        assert_true(report(1, OURS));
        list = before;
        answer(10 * ROUNDS, THEIRS, THEIRS, OURS);
        assert_int_equal(identity.log.log_id, is_committed ? THEIRS : OURS);
    }
}

static void log_is_replaced_at_once_unless_a_member_may_have_moved(void **state)
{
    (void)state;
    answer(1, OURS, OURS, OURS);
    identity.elsewhere = 0x08;
    answer(1, THEIRS, THEIRS, THEIRS);
    assert_uses(1, OURS, 0);
    identity.elsewhere = 0;
    (void)report(3, THEIRS);
    assert_uses(1, OURS, 0); /* The other answers are of an earlier round. */
    (void)report(1, THEIRS);
    (void)report(2, THEIRS);
    assert_uses(2, THEIRS, 0x0e);
}

static void pause_is_no_silence_of_the_nodes(void **state)
{
    (void)state;
    (void)report(1, THEIRS);
    log_identity_waited(&identity, 3600ull * IDENTITY_PATIENCE_NS);
    assert_uses(0, 0, 0);
    answer(1, OURS, OURS, OURS);
    answer(1, THEIRS, THEIRS, 0);
    log_identity_waited(&identity, 3600ull * IDENTITY_PATIENCE_NS);
    assert_uses(1, OURS, 0x08);
}

static void replaced_or_restarted_node_counts_after_it_has_named_its_log(void **state)
{
    (void)state;
    answer(1, OURS, OURS, OURS);
    assert_int_equal(log_identity_check(&identity, (struct log_sender){1, OURS + 1, 1}),
                     LOG_CURRENT);
    assert_int_equal(log_identity_check(&identity, (struct log_sender){1, OURS + 1, 2}),
                     LOG_UNKNOWN);
    assert_int_equal(log_identity_check(&identity, (struct log_sender){2, 77, 1}), LOG_UNKNOWN);
    answer(10 * ROUNDS, 0, 0, 0);
    assert_true(report_store(2, OURS, 77));
    assert_uses(1, OURS, 0x0c);
}

static void node_with_an_older_configuration_than_a_committed_one_may_not_lead(void **state)
{
    (void)state;
    list.leader = 1;
    answer(1, OURS, OURS, OURS);
    list.index++;
    list.committed = false;
    assert_true(report(2, OURS));
    assert_uses(1, OURS, 0x0e);
    list.committed = true;
    assert_true(report(2, OURS));
    assert_uses(1, OURS, 0x04);
    assert_int_equal(log_identity_strays(&identity), 0x02); /* Node 3 only lags. */
    list.index--;
    assert_false(report(1, OURS));
}

/* Node 2 reports a committed configuration. It then loses its log, or reports an uncommitted one.
 * Node 1 runs on an old disk. */
static void committed_configuration_counts_although_it_came_before_the_choice(void **state)
{
    for (uint32_t loses_log = 0; loses_log < 2; loses_log++) {
        (void)begin(state);
        list.index = 7;
        assert_false(report(2, OURS));
        list.index = 8;
        list.committed = false;
        if (loses_log) {
            (void)log_identity_check(&identity, (struct log_sender){2, 77, 1});
        }
        (void)report(loses_log ? 3 : 2, OURS);
        assert_int_equal(identity.number, 0);
        list.index = 5;
        list.committed = true;
        assert_false(report(1, OURS));
        assert_uses(1, OURS, loses_log ? 0x08 : 0x04);
    }
}

static void committed_configuration_of_another_log_outdates_no_node(void **state)
{
    (void)state;
    list.index = 7;
    assert_false(report(3, THEIRS));
    list.index = 5;
    answer(1, OURS, OURS, 0);
    assert_uses(1, OURS, 0x06);
}

static void outdated_nodes_are_accepted_on_request_only_if_no_current_one_answers(void **state)
{
    (void)state;
    answer(1, OURS, OURS, OURS);
    list.index++;
    assert_true(report(2, OURS));
    log_identity_accept_outdated(&identity);
    assert_uses(1, OURS, 0x04);
    list.index--;
    answer(2 * ROUNDS, OURS, 0, OURS);
    assert_uses(1, OURS, 0x04);
    log_identity_accept_outdated(&identity);
    assert_int_equal(identity.number, 1);
    assert_int_equal(identity.log.log_id, OURS);
}

static void old_list_of_a_lagging_node_does_not_hide_a_later_voter(void **state)
{
    (void)state;
    log_identity_init(&identity, 0x02);
    list.voters = 0x02;
    (void)report(1, OURS);
    for (uint32_t i = 0; i < 10 * ROUNDS; i++) {
        list.voters = 0x06;
        list.index = 6;
        list.committed = false;
        (void)report(2, OURS);
        list.voters = 0x02;
        list.index = 5;
        list.committed = true;
        list.leader = 1;
        (void)report(3, OURS);
        answer(1, THEIRS, 0, 0);
    }
    assert_int_equal(identity.log.log_id, OURS);
}

static void list_that_was_truncated_gives_way_to_one_with_the_leader(void **state)
{
    (void)state;
    answer(1, OURS, OURS, OURS);
    struct wire_members_reply before = list;
    list.index++;
    list.voters = 0x06;
    list.committed = false;
    assert_true(report(1, OURS));
    list = before;
    list.leader = 1;
    assert_false(report(2, OURS));
    list.leader = 3;
    assert_true(report(2, OURS));
}

static void nodes_that_name_no_log_are_known_by_their_stores(void **state)
{
    (void)state;
    list.level = LEVEL_FIRST;
    for (uint8_t node = 1; node <= 3; node++) {
        (void)report(node, 0);
    }
    assert_uses(1, 0, 0x0e);
    (void)report_store(2, 0, THEIRS + 2);
    assert_int_equal(log_identity_relation(&identity, 2), LOG_OTHER);
    assert_true(report_store(1, OURS, 1));
    assert_int_equal(identity.number, 1);
    assert_int_equal(identity.log.log_id, OURS);
}

/* Node 4 has joined, but still has a configuration from before that. */
static void old_list_of_a_lagging_member_does_not_exclude_it(void **state)
{
    (void)state;
    const struct wire_members_reply before = list;
    list.index = 9;
    list.voters = 0x1e;
    list.committed = false;
    answer(1, OURS, OURS, 0);
    list = before;
    list.leader = 3;
    assert_true(report(4, OURS));
    for (uint32_t i = 0; i < 2 * ROUNDS; i++) {
        (void)report(4, OURS);
        answer(1, THEIRS, THEIRS, 0);
    }
    assert_uses(1, OURS, 0x10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(majority_decides_at_once_and_the_first_reply_does_not, begin),
        cmocka_unit_test_setup(one_node_is_enough_a_second_after_its_first_reply, begin),
        cmocka_unit_test_setup(nodes_without_a_log_are_not_waited_for_and_do_not_vote, begin),
        cmocka_unit_test_setup(first_choice_waits_for_nodes_that_were_empty_in_an_earlier_round,
                               begin),
        cmocka_unit_test_setup(nodes_that_disagree_are_named_until_a_majority_decides, begin),
        cmocka_unit_test_setup(minority_never_replaces_the_log, begin),
        cmocka_unit_test_setup(majority_replaces_the_log_only_when_no_member_answers, begin),
        cmocka_unit_test_setup(member_that_the_file_lacks_keeps_the_log, begin),
        cmocka_unit_test_setup(member_keeps_the_log_until_its_removal_is_committed, begin),
        cmocka_unit_test_setup(log_is_replaced_at_once_unless_a_member_may_have_moved, begin),
        cmocka_unit_test_setup(pause_is_no_silence_of_the_nodes, begin),
        cmocka_unit_test_setup(replaced_or_restarted_node_counts_after_it_has_named_its_log, begin),
        cmocka_unit_test_setup(node_with_an_older_configuration_than_a_committed_one_may_not_lead,
                               begin),
        cmocka_unit_test_setup(committed_configuration_counts_although_it_came_before_the_choice,
                               begin),
        cmocka_unit_test_setup(committed_configuration_of_another_log_outdates_no_node, begin),
        cmocka_unit_test_setup(
            outdated_nodes_are_accepted_on_request_only_if_no_current_one_answers, begin),
        cmocka_unit_test_setup(old_list_of_a_lagging_node_does_not_hide_a_later_voter, begin),
        cmocka_unit_test_setup(list_that_was_truncated_gives_way_to_one_with_the_leader, begin),
        cmocka_unit_test_setup(nodes_that_name_no_log_are_known_by_their_stores, begin),
        cmocka_unit_test_setup(old_list_of_a_lagging_member_does_not_exclude_it, begin),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
