/* test_raft_transfer.c: leadership transfer (rules J, B4; thesis 3.10). */
#include "tests/unit/raft/core_fixture.h"

/* Node 2 orders node 1 to campaign. */
static void order(uint64_t term, uint64_t token, struct entry_id last)
{
    struct raft_message m = core_message(RAFT_TIMEOUT_NOW, 2, term);
    m.token = token;
    m.timeout_now.last = last;
    core_receive(&m);
}

/* J1 */
static void target_with_the_whole_log_is_ordered_at_once(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_transfer(2);
    core_drain();
    const struct raft_message *m = core_sent(RAFT_TIMEOUT_NOW, 2);
    assert_non_null(m);
    assert_int_equal(m->term, 3);
    assert_int_equal(m->timeout_now.last.term, 3);
    assert_int_equal(m->timeout_now.last.index, 4);
    assert_null(core_sent(RAFT_TIMEOUT_NOW, 3));
    assert_true(raft_is_leader(core.raft));
}

/* J1: the next leader could not reply to this leader's clients. */
static void order_waits_until_every_entry_is_committed(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_transfer(2);
    core_elapse(HEARTBEAT_NS);
    core_settle();
    struct raft_message first = core_ack(core_sent(RAFT_APPEND, 2), true, 5);
    struct raft_message second = core_ack(core_sent(RAFT_APPEND, 3), true, 5);
    core_receive(&first);
    core_drain();
    assert_int_equal(raft_commit_index(core.raft), 4);
    assert_null(core_sent(RAFT_TIMEOUT_NOW, 2));
    core_receive(&second);
    core_drain();
    assert_int_equal(raft_commit_index(core.raft), 5);
    assert_non_null(core_sent(RAFT_TIMEOUT_NOW, 2));
}

/* J1 */
static void order_waits_for_the_leaders_own_disk(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    struct raft_message reply = core_ack(core_sent(RAFT_APPEND, 2), true, 5);
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_drain();
    core_transfer(2);
    core_receive(&reply);
    core_drain();
    assert_null(core_sent(RAFT_TIMEOUT_NOW, 2));
    core_log_durable(1, 5);
    core_drain();
    assert_non_null(core_sent(RAFT_TIMEOUT_NOW, 2));
}

/* J3 */
static void order_is_repeated_with_every_heartbeat(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_transfer(2);
    core_drain();
    uint64_t token = core_sent(RAFT_TIMEOUT_NOW, 2)->token;
    core_event(RAFT_EVENT_TICK);
    core_drain();
    assert_null(core_sent(RAFT_TIMEOUT_NOW, 2));
    for (uint32_t i = 0; i < 3; i++) {
        core_elapse(HEARTBEAT_NS);
        core_drain();
        const struct raft_message *again = core_sent(RAFT_TIMEOUT_NOW, 2);
        assert_non_null(again);
        assert_true(again->token > token);
        assert_true(again->token > core_sent(RAFT_APPEND, 2)->token);
        token = again->token;
        core_acknowledge(2, 4);
    }
}

/* J1 */
static void restarted_target_is_ordered_when_it_has_the_whole_log(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_transfer(2);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    struct raft_message reply = core_ack(core_sent(RAFT_APPEND, 2), true, 4);
    reply.from_incarnation = 2;
    core_receive(&reply);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_null(core_sent(RAFT_TIMEOUT_NOW, 2));
    reply = core_ack(core_sent(RAFT_APPEND, 2), true, 4);
    reply.from_incarnation = 2;
    core_receive(&reply);
    core_drain();
    assert_non_null(core_sent(RAFT_TIMEOUT_NOW, 2));
}

/* J1 */
static void transfer_fails_after_one_election_timeout(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_transfer(2);
    uint64_t begin_ns = core.now_ns;
    while (raft_transfer_target(core.raft) != RAFT_NO_NODE) {
        assert_true(core.now_ns < begin_ns + ELECTION_MAX_NS);
        core_time_out();
        core_drain();
        if (core_sent(RAFT_APPEND, 3) != nullptr) {
            core_acknowledge(3, 4);
        }
    }
    assert_int_equal(core.now_ns, begin_ns + ELECTION_MAX_NS);
    assert_true(raft_is_leader(core.raft));
    assert_int_equal(raft_term(core.raft), 3);
    assert_true(raft_accepts_proposals(core.raft));
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    assert_int_equal(raft_counters(core.raft)->transfers_aborted, 1);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_null(core_sent(RAFT_TIMEOUT_NOW, 2));
}

static void target_that_did_not_take_over_is_chosen_last(void **state)
{
    (void)state;
    core_lead_and_commit();
    for (uint8_t expected = 2; expected <= 4; expected++) {
        core_transfer(RAFT_NO_NODE);
        assert_int_equal(raft_transfer_target(core.raft), expected);
        while (raft_transfer_target(core.raft) != RAFT_NO_NODE) {
            core_time_out();
            core_drain();
            for (uint8_t id = 2; id <= 5 && core_sent(RAFT_APPEND, 3) != nullptr; id++) {
                core_acknowledge(id, 4);
            }
        }
    }
}

/* J1: the node accepts proposals when it leads again. */
static void losing_leadership_ends_the_transfer(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_transfer(2);
    struct raft_message newer = core_message(RAFT_APPEND_REPLY, 3, 4);
    core_receive(&newer);
    assert_false(raft_is_leader(core.raft));
    assert_int_equal(raft_transfer_target(core.raft), RAFT_NO_NODE);
    core_settle();
    assert_null(core_sent(RAFT_TIMEOUT_NOW, 2));
    core_lead();
    assert_true(raft_accepts_proposals(core.raft));
}

/* B5, J1 */
static void leader_without_a_quorum_steps_down_during_a_transfer(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_transfer(2);
    for (uint32_t i = 0; i < ELECTION_MIN_NS / HEARTBEAT_NS; i++) {
        core_elapse(HEARTBEAT_NS);
    }
    assert_false(raft_is_leader(core.raft));
    assert_int_equal(raft_transfer_target(core.raft), RAFT_NO_NODE);
}

/* A refused transfer changes nothing. */
static void transfer_is_refused_for_each_reason(void **state)
{
    (void)state;
    assert_int_equal(raft_transfer_check(core.raft, 2), RAFT_TRANSFER_NOT_LEADER);
    core_transfer(2);
    core_campaign();
    core_grant(RAFT_VOTE, 2);
    assert_int_equal(raft_transfer_check(core.raft, 2), RAFT_TRANSFER_TOO_EARLY);
    core_transfer(2);
    assert_int_equal(raft_transfer_target(core.raft), RAFT_NO_NODE);
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    assert_int_equal(raft_transfer_check(core.raft, SELF), RAFT_TRANSFER_NOT_A_VOTER);
    assert_int_equal(raft_transfer_check(core.raft, 9), RAFT_TRANSFER_NOT_A_VOTER);
    core_transfer(9);
    assert_int_equal(raft_transfer_target(core.raft), RAFT_NO_NODE);
    core.now_ns += ELECTION_MIN_NS;
    core_event(RAFT_EVENT_HEALTHY); /* No node was heard meanwhile. */
    assert_int_equal(raft_transfer_check(core.raft, RAFT_NO_NODE), RAFT_TRANSFER_NO_VOTER_HEARD);
    assert_int_equal(raft_transfer_check(core.raft, 2), RAFT_TRANSFER_OK);
    core_transfer(2);
    assert_int_equal(raft_transfer_check(core.raft, 3), RAFT_TRANSFER_IN_PROGRESS);
    core_transfer(3);
    assert_int_equal(raft_transfer_target(core.raft), 2);
    assert_int_equal(raft_counters(core.raft)->transfers_started, 1);
}

static void leadership_is_not_transferred_to_a_learner(void **state)
{
    (void)state;
    core_prepare(3);
    core.recovered.configuration.voters = set_of(1) | set_of(2);
    core.recovered.configuration.learners = set_of(3);
    core_start();
    core_lead();
    assert_int_equal(raft_transfer_check(core.raft, 3), RAFT_TRANSFER_NOT_A_VOTER);
    core_transfer(RAFT_NO_NODE);
    assert_int_equal(raft_transfer_target(core.raft), 2);
}

static void best_target_is_the_recently_heard_voter_with_most_of_the_log(void **state)
{
    (void)state;
    core_lead();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    core_acknowledge(2, 2);
    core_acknowledge(3, 2);
    core_acknowledge(4, 2);
    core_acknowledge(5, 4); /* This is its last reply. */
    core.now_ns += ELECTION_MIN_NS - HEARTBEAT_NS;
    core_event(RAFT_EVENT_TICK);
    core_settle();
    core_acknowledge(2, 2);
    core_acknowledge(3, 3);
    core_acknowledge(4, 2);
    core.now_ns += HEARTBEAT_NS;
    core_event(RAFT_EVENT_HEALTHY);
    core_transfer(RAFT_NO_NODE);
    assert_int_equal(raft_transfer_target(core.raft), 3);
}

/* J3: an older term, and a newer one without a known leader. */
static void order_of_another_term_is_void(void **state)
{
    (void)state;
    core_follow(2, 3);
    order(2, 9, id(2, 3));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_term(core.raft), 3);
    order(4, 9, id(2, 3));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_term(core.raft), 4);
    assert_int_equal(raft_leader(core.raft), 2);
    assert_int_equal(raft_counters(core.raft)->elections_started, 0);
}

/* J3, N7 */
static void order_older_than_the_last_heartbeat_is_void(void **state)
{
    (void)state;
    core_follow(2, 3);
    order(3, 1, id(2, 3));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_counters(core.raft)->stale_token, 1);
}

/* J3: the leader accepted entries since, so that transfer has ended. */
static void order_that_names_another_last_entry_is_void(void **state)
{
    (void)state;
    core_follow(2, 3);
    assert_int_equal(core_entry(2, id(3, 4), 2), RAFT_ACCEPTED);
    order(3, 6, id(2, 3));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    order(3, 6, id(3, 5));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    order(3, 6, id(3, 4));
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
}

/* J3, B8, B10 */
static void node_that_may_not_campaign_ignores_an_order(void **state)
{
    (void)state;
    core_follow(2, 3);
    core_event(RAFT_EVENT_UNHEALTHY);
    order(3, 6, id(2, 3));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    core_prepare(3);
    core.recovered.configuration.learners = set_of(1);
    core.recovered.configuration.voters = set_of(2) | set_of(3);
    core_start();
    core_follow(2, 3);
    order(3, 6, id(2, 3));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

/* J3 */
static void order_of_a_node_that_does_not_lead_is_void(void **state)
{
    (void)state;
    core_follow(2, 3);
    struct raft_message m = core_message(RAFT_TIMEOUT_NOW, 3, 3);
    m.token = 6;
    m.timeout_now.last = id(2, 3);
    core_receive(&m);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

/* B4 */
static void vote_request_of_a_transfer_overrides_stickiness(void **state)
{
    (void)state;
    core_follow(2, 3);
    struct raft_message m = core_vote_request(3, 4, id(2, 3));
    core_receive(&m);
    assert_int_equal(raft_term(core.raft), 3);
    assert_int_equal(raft_counters(core.raft)->sticky_ignored, 1);
    m.vote.transfer = true;
    core_receive(&m);
    assert_int_equal(raft_term(core.raft), 4);
    core_settle();
    assert_true(core_sent(RAFT_VOTE_REPLY, 3)->vote_reply.granted);
}

/* B1 */
static void vote_request_of_a_transfer_needs_an_up_to_date_log(void **state)
{
    (void)state;
    core_follow(2, 3);
    struct raft_message m = core_vote_request(3, 4, id(2, 2));
    m.vote.transfer = true;
    core_receive(&m);
    core_settle();
    assert_false(core_sent(RAFT_VOTE_REPLY, 3)->vote_reply.granted);
}

/* J3 */
static void transfer_flag_ends_with_its_campaign(void **state)
{
    (void)state;
    core_follow(2, 3);
    order(3, 6, id(2, 3));
    core_settle();
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_true(core_sent(RAFT_VOTE, 3)->vote.transfer); /* The repeated request has it too. */
    while (raft_role(core.raft) == RAFT_CANDIDATE) {
        core_time_out();
        core_drain();
    }
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    assert_false(core_sent(RAFT_PRE_VOTE, 2)->vote.transfer);
    core_grant(RAFT_PRE_VOTE, 3);
    core_settle();
    assert_false(core_sent(RAFT_VOTE, 2)->vote.transfer);
}

/* Design D11: without waiting for its own disk. */
static void leader_with_a_stalled_disk_transfers_leadership(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_drain(); /* The write never completes. */
    core_elapse(HEARTBEAT_NS);
    core_drain();
    core_acknowledge(3, 5);
    core_drain();
    assert_int_equal(raft_commit_index(core.raft), 4);
    core_event(RAFT_EVENT_UNHEALTHY);
    assert_int_equal(raft_transfer_target(core.raft), 3);
    core_drain();
    assert_non_null(core_sent(RAFT_TIMEOUT_NOW, 3));
}

/* Design D11 */
static void leader_with_a_stalled_disk_steps_down_when_the_transfer_fails(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_event(RAFT_EVENT_UNHEALTHY);
    uint64_t begin_ns = core.now_ns;
    while (raft_is_leader(core.raft)) {
        assert_true(core.now_ns < begin_ns + ELECTION_MAX_NS);
        core_time_out();
        core_drain();
        if (core_sent(RAFT_APPEND, 3) != nullptr) {
            core_acknowledge(3, 4);
        }
    }
    assert_int_equal(core.now_ns, begin_ns + ELECTION_MAX_NS);
    assert_int_equal(raft_counters(core.raft)->transfers_aborted, 1);
}

/* Design D11: all voters have restarted, and their logs are probed again. */
static void leader_with_a_stalled_disk_steps_down_if_no_voter_has_all_commits(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    for (uint8_t peer = 2; peer <= 3; peer++) {
        struct raft_message reply = core_ack(core_sent(RAFT_APPEND, peer), true, 4);
        reply.from_incarnation = 2;
        core_receive(&reply);
    }
    assert_int_equal(raft_transfer_check(core.raft, RAFT_NO_NODE), RAFT_TRANSFER_OK);
    core_event(RAFT_EVENT_UNHEALTHY);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(target_with_the_whole_log_is_ordered_at_once, core_three_nodes),
        CORE_TEST(order_waits_until_every_entry_is_committed, core_five_nodes),
        CORE_TEST(order_waits_for_the_leaders_own_disk, core_three_nodes),
        CORE_TEST(order_is_repeated_with_every_heartbeat, core_three_nodes),
        CORE_TEST(restarted_target_is_ordered_when_it_has_the_whole_log, core_three_nodes),
        CORE_TEST(transfer_fails_after_one_election_timeout, core_three_nodes),
        CORE_TEST(target_that_did_not_take_over_is_chosen_last, core_five_nodes),
        CORE_TEST(losing_leadership_ends_the_transfer, core_three_nodes),
        CORE_TEST(leader_without_a_quorum_steps_down_during_a_transfer, core_three_nodes),
        CORE_TEST(transfer_is_refused_for_each_reason, core_three_nodes),
        CORE_TEST(leadership_is_not_transferred_to_a_learner, core_three_nodes),
        CORE_TEST(best_target_is_the_recently_heard_voter_with_most_of_the_log, core_five_nodes),
        CORE_TEST(order_of_another_term_is_void, core_three_nodes),
        CORE_TEST(order_older_than_the_last_heartbeat_is_void, core_three_nodes),
        CORE_TEST(order_that_names_another_last_entry_is_void, core_three_nodes),
        CORE_TEST(node_that_may_not_campaign_ignores_an_order, core_three_nodes),
        CORE_TEST(order_of_a_node_that_does_not_lead_is_void, core_three_nodes),
        CORE_TEST(vote_request_of_a_transfer_overrides_stickiness, core_three_nodes),
        CORE_TEST(vote_request_of_a_transfer_needs_an_up_to_date_log, core_three_nodes),
        CORE_TEST(transfer_flag_ends_with_its_campaign, core_three_nodes),
        CORE_TEST(leader_with_a_stalled_disk_transfers_leadership, core_three_nodes),
        CORE_TEST(leader_with_a_stalled_disk_steps_down_when_the_transfer_fails, core_three_nodes),
        CORE_TEST(leader_with_a_stalled_disk_steps_down_if_no_voter_has_all_commits,
                  core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
