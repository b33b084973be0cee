/* test_raft_configuration.c: a leader commits the first configuration and later ones (rules I, N).
 * */
#include "tests/unit/raft/core_fixture.h"

/* Design D6 */
static void first_entry_waits_for_the_store_ids_of_all_voters(void **state)
{
    (void)state;
    core_campaign();
    struct raft_message yes = core_reply(core_sent(RAFT_VOTE, 2), true);
    yes.from_store = 222;
    core_receive(&yes);
    assert_true(raft_is_leader(core.raft));
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_CREATE_ENTRY));
    assert_int_equal(core_propose(nullptr), RAFT_REFUSED);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    struct raft_message ack = core_ack(core_sent(RAFT_APPEND, 3), true, 0);
    ack.from_store = 333;
    core_receive(&ack); /* The pre-vote came from another store, so a new stream begins. */
    core_drain();
    ack = core_ack(core_sent(RAFT_APPEND, 3), true, 0);
    ack.from_store = 333;
    core_receive(&ack);
    core_drain();
    const struct raft_effect *create = core_effect(RAFT_EFFECT_CREATE_ENTRY);
    assert_int_equal(create->create.what, RAFT_CREATE_FIRST_CONFIGURATION);
    const struct raft_configuration *first = &create->create.configuration;
    assert_int_equal(first->index, 1);
    assert_int_equal(first->members[0].store, 101);
    assert_int_equal(first->members[1].store, 222);
    assert_int_equal(first->members[2].store, 333);
}

static void first_entry_commits_only_on_every_voter(void **state)
{
    (void)state;
    core_lead();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    core_acknowledge(2, 1);
    assert_int_equal(raft_commit_index(core.raft), 0);
    assert_false(raft_bootstrapped(core.raft));
    assert_false(raft_accepts_proposals(core.raft));
    assert_int_equal(core_propose(nullptr), RAFT_REFUSED);
    core_acknowledge(3, 1);
    assert_int_equal(raft_commit_index(core.raft), 1);
    assert_true(raft_accepts_proposals(core.raft));
    core_settle();
    assert_true(core_effect(RAFT_EFFECT_WRITE_STATE)->write_state.bootstrapped);
}

static enum raft_result new_log(uint8_t node, uint64_t store)
{
    struct raft_event event = {.kind = RAFT_EVENT_NEW_LOG,
                               .now_ns = core.now_ns,
                               .new_log = {.node = node, .store = store}};
    return core_step(&event);
}

/* Design D6: a majority must have the entry nevertheless. */
static void first_entry_commits_without_a_voter_whose_log_was_never_opened(void **state)
{
    (void)state;
    core_lead();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    assert_int_equal(new_log(3, 999), RAFT_REFUSED); /* Node 3 has replied with another store id. */
    core_acknowledge(2, 0);
    assert_int_equal(new_log(3, 103), RAFT_ACCEPTED);
    assert_int_equal(raft_commit_index(core.raft), 0);
    core_elapse(HEARTBEAT_NS);
    core_settle();
    core_acknowledge(2, 1);
    assert_int_equal(raft_commit_index(core.raft), 1);
    assert_true(raft_accepts_proposals(core.raft));
}

/* Before they know of it, the other nodes cannot commit without this leader. */
static void first_commit_is_reported_at_once(void **state)
{
    (void)state;
    core_lead();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    core_acknowledge(2, 1);
    core_acknowledge(3, 1);
    assert_int_equal(raft_commit_index(core.raft), 1);
    core_drain();
    assert_non_null(core_sent(RAFT_APPEND, 2));
    assert_int_equal(core_sent(RAFT_APPEND, 2)->append.commit_index, 1);
    assert_non_null(core_sent(RAFT_APPEND, 3));
}

static void leader_learns_from_a_voter_that_the_first_entry_is_committed(void **state)
{
    (void)state;
    core_prepare_log(3, &(uint64_t){1}, 1);
    core.recovered.hard.bootstrapped = false;
    core_start();
    core_lead();
    struct raft_message two = core_heartbeat(2);
    core_answer(&two, true, 2);
    assert_int_equal(raft_commit_index(core.raft), 0);
    struct raft_message ack = core_ack(&two, true, 2);
    ack.append_reply.bootstrapped = true;
    core_receive(&ack);
    assert_true(raft_bootstrapped(core.raft));
    assert_int_equal(raft_commit_index(core.raft), 2);
}

/* A8 */
static void store_id_of_the_first_reply_cannot_change(void **state)
{
    (void)state;
    core_campaign();
    core_grant(RAFT_VOTE, 2);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    struct raft_message other = core_ack(core_sent(RAFT_APPEND, 2), true, 0);
    other.from_store = 999;
    core_receive(&other);
    assert_int_equal(raft_counters(core.raft)->wrong_store, 1);
}

/* A8 */
static void vote_of_a_formatted_voter_does_not_count(void **state)
{
    (void)state;
    core_campaign();
    for (uint8_t peer = 2; peer <= 5; peer++) {
        struct raft_message yes = core_reply(core_sent(RAFT_VOTE, peer), true);
        yes.from_store += 50;
        core_receive(&yes);
    }
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    assert_int_equal(raft_counters(core.raft)->wrong_store, 4);
}

static struct raft_configuration without(uint8_t node)
{
    struct raft_configuration changed = *raft_configuration(core.raft);
    changed.voters &= ~set_of(node);
    changed.learners |= set_of(node);
    return changed;
}

/* I1, I2 */
static void configuration_waits_until_the_last_one_is_committed(void **state)
{
    (void)state;
    core_lead();
    struct raft_configuration changed = without(3);
    assert_int_equal(core_propose(&changed), RAFT_REFUSED); /* The no-op is not committed. */
    core_acks(4);
    assert_int_equal(core_propose(&changed), RAFT_ACCEPTED);
    assert_int_equal(raft_configuration(core.raft)->voters, set_of(1) | set_of(2));
    assert_int_equal(raft_configuration(core.raft)->index, 5);
    assert_int_equal(core_propose(&changed), RAFT_REFUSED);
    core_settle();
    struct raft_message two = core_heartbeat(2);
    core_answer(&two, true, 5);
    assert_int_equal(raft_commit_index(core.raft), 5);
    assert_int_equal(core_propose(&changed), RAFT_ACCEPTED);
}

/* I2: committed entries of earlier terms do not suffice. */
static void configuration_waits_until_an_entry_of_the_term_is_committed(void **state)
{
    (void)state;
    struct raft_message append = core_append(2, id(2, 3));
    append.append.commit_index = 3;
    core_receive(&append);
    core_settle();
    assert_int_equal(raft_commit_index(core.raft), 3);
    core_lead();
    struct raft_configuration changed = without(3);
    assert_false(raft_accepts_configurations(core.raft));
    assert_int_equal(core_propose(&changed), RAFT_REFUSED);
    core_acks(4);
    assert_true(raft_accepts_configurations(core.raft));
    assert_int_equal(core_propose(&changed), RAFT_ACCEPTED);
    assert_false(raft_accepts_configurations(core.raft));
}

/* I7, F2 */
static void leader_outside_of_the_configuration_commits_it_and_steps_down(void **state)
{
    (void)state;
    core_lead_and_commit();
    struct raft_configuration changed = without(1);
    assert_int_equal(core_propose(&changed), RAFT_ACCEPTED);
    core_settle();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    core_acknowledge(2, 5); /* The own disk does not count any more. */
    assert_int_equal(raft_commit_index(core.raft), 4);
    core_acknowledge(3, 5);
    assert_int_equal(raft_commit_index(core.raft), 5);
    assert_false(raft_accepts_proposals(core.raft));
    core_drain();
    assert_non_null(core_sent(RAFT_TIMEOUT_NOW, 2));
    for (uint32_t ns = 0; ns < ELECTION_MAX_NS - HEARTBEAT_NS; ns += HEARTBEAT_NS) {
        core_acks(5);
    }
    assert_true(raft_is_leader(core.raft));
    core_elapse(HEARTBEAT_NS); /* No voter has taken over. */
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(first_entry_waits_for_the_store_ids_of_all_voters, core_three_new_nodes),
        CORE_TEST(first_entry_commits_only_on_every_voter, core_three_new_nodes),
        CORE_TEST(first_entry_commits_without_a_voter_whose_log_was_never_opened,
                  core_three_new_nodes),
        CORE_TEST(first_commit_is_reported_at_once, core_three_new_nodes),
        CORE_TEST(leader_learns_from_a_voter_that_the_first_entry_is_committed, core_three_nodes),
        CORE_TEST(store_id_of_the_first_reply_cannot_change, core_three_new_nodes),
        CORE_TEST(vote_of_a_formatted_voter_does_not_count, core_five_nodes),
        CORE_TEST(configuration_waits_until_the_last_one_is_committed, core_three_nodes),
        CORE_TEST(configuration_waits_until_an_entry_of_the_term_is_committed, core_three_nodes),
        CORE_TEST(leader_outside_of_the_configuration_commits_it_and_steps_down, core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
