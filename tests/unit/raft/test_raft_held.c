/* test_raft_held.c: when an entry counts as held by every voter (rule F4). */
#include "tests/unit/raft/core_fixture.h"

constexpr uint32_t COMMITTED = 4; /* After core_lead_and_commit(). */

/* The node has the whole log in memory, and entry 3 on disk. */
static void report_held(uint8_t node)
{
    const struct raft_message append = core_heartbeat(node);
    struct raft_message reply = core_ack(&append, true, 3);
    reply.append_reply.verified_index = raft_last(core.raft).index;
    core_receive(&reply);
}

static void propose(const struct raft_configuration *configuration)
{
    assert_int_equal(core_propose(configuration), RAFT_ACCEPTED);
    core_drain();
}

static void propose_change(struct raft_change change)
{
    struct raft_configuration next;
    assert_int_equal(raft_change_prepare(core.raft, &change, &next), RAFT_CHANGE_OK);
    propose(&next);
}

static void entry_is_held_only_with_the_last_voter_and_does_not_commit(void **state)
{
    (void)state;
    core_lead_and_commit();
    propose(nullptr);
    for (uint8_t node = 2; node <= 5; node++) {
        assert_int_equal(raft_held_index(core.raft), COMMITTED);
        report_held(node);
    }
    assert_int_equal(raft_held_index(core.raft), COMMITTED + 1);
    assert_int_equal(raft_commit_index(core.raft), COMMITTED);
}

static void only_voter_holds_nothing(void **state)
{
    (void)state;
    core_time_out();
    core_settle();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_settle();
    assert_true(raft_accepts_configurations(core.raft));
    propose(nullptr);
    assert_int_equal(raft_held_index(core.raft), raft_last(core.raft).index - 1);
}

/* A removed leader goes on until it has handed over, but its copy has no vote. */
static void removed_leader_is_no_second_voter(void **state)
{
    (void)state;
    core_prepare(2);
    core_start();
    core_lead_and_commit();
    core_acks(COMMITTED);
    propose_change((struct raft_change){RAFT_REMOVE, 1});
    propose(nullptr);
    report_held(2);
    const struct raft_message append = core_heartbeat(2);
    core_answer(&append, true, COMMITTED + 1);
    assert_true(raft_is_leader(core.raft));
    assert_int_equal(raft_held_index(core.raft), COMMITTED + 1);
}

static void nothing_is_held_under_an_uncommitted_configuration(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_acks(COMMITTED);
    propose_change((struct raft_change){RAFT_REMOVE, 3});
    propose(nullptr);
    report_held(2);
    assert_int_equal(raft_held_index(core.raft), COMMITTED);
}

static void nothing_is_held_before_the_first_commit_of_a_term(void **state)
{
    (void)state;
    core_lead();
    propose(nullptr);
    report_held(2);
    report_held(3);
    assert_true(raft_held_index(core.raft) < COMMITTED);
}

static void learner_need_not_hold_an_entry(void **state)
{
    (void)state;
    core_lead_and_commit();
    propose_change((struct raft_change){RAFT_ADD, 4, .store = 104});
    for (uint8_t node = 2; node <= 3; node++) {
        const struct raft_message append = core_heartbeat(node);
        core_answer(&append, true, COMMITTED + 1);
    }
    propose(nullptr);
    report_held(2);
    report_held(3);
    assert_int_equal(raft_held_index(core.raft), COMMITTED + 2);
}

static void restart_of_a_voter_voids_its_report(void **state)
{
    (void)state;
    core_lead_and_commit();
    propose(nullptr);
    report_held(2);
    const struct raft_message append = core_heartbeat(2);
    struct raft_message restarted = core_ack(&append, true, COMMITTED);
    restarted.from_incarnation++;
    core_receive(&restarted);
    report_held(3);
    assert_int_equal(raft_held_index(core.raft), COMMITTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(entry_is_held_only_with_the_last_voter_and_does_not_commit, core_five_nodes),
        CORE_TEST(only_voter_holds_nothing, core_one_node),
        CORE_TEST(removed_leader_is_no_second_voter, nullptr),
        CORE_TEST(nothing_is_held_under_an_uncommitted_configuration, core_three_nodes),
        CORE_TEST(nothing_is_held_before_the_first_commit_of_a_term, core_three_nodes),
        CORE_TEST(learner_need_not_hold_an_entry, core_three_nodes),
        CORE_TEST(restart_of_a_voter_voids_its_report, core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
