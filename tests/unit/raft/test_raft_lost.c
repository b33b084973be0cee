/* test_raft_lost.c: a node that lost the end of its log, and so has a vote threshold (rule M2). */
#include "tests/unit/raft/core_fixture.h"

/* The log ends with (2,3), and may have had entries up to (2,6). This is incarnation 9. */
static int core_with_threshold(void **state)
{
    (void)state;
    core_prepare(3);
    core.config.incarnation = 9;
    core.recovered.hard.vote_threshold = id(2, 6);
    core_start();
    return 0;
}

static bool votes_for(struct entry_id last, enum raft_message_kind kind)
{
    uint64_t term = raft_term(core.raft) + 1;
    struct raft_message request = core_vote_request(2, term, last);
    request.kind = kind;
    core_receive(&request);
    core_settle();
    const struct raft_message *reply =
        core_sent(kind == RAFT_VOTE ? RAFT_VOTE_REPLY : RAFT_PRE_VOTE_REPLY, 2);
    assert_non_null(reply);
    return reply->vote_reply.granted;
}

/* Node 2 leads term 3. It sends its commit index, and the incarnation of node 1 that it has heard.
 */
static void
heartbeat(uint64_t token, struct entry_id prev, uint64_t commit, uint32_t heard_incarnation)
{
    struct raft_message append = core_append(2, prev);
    append.term = 3;
    append.token = token;
    append.append.commit_index = commit;
    append.append.heard_incarnation = heard_incarnation;
    core_receive(&append);
    core_settle();
}

static void append_entry(struct entry_id entry, uint64_t previous_term)
{
    assert_int_equal(core_entry(2, entry, previous_term), RAFT_ACCEPTED);
    core_settle();
}

/* M2, design D5 */
static void node_votes_only_for_logs_that_reach_its_vote_threshold(void **state)
{
    (void)state;
    assert_false(votes_for(id(2, 3), RAFT_PRE_VOTE));
    assert_false(votes_for(id(2, 5), RAFT_PRE_VOTE));
    assert_true(votes_for(id(2, 6), RAFT_PRE_VOTE));
    assert_true(votes_for(id(3, 1), RAFT_PRE_VOTE));
    assert_false(votes_for(id(2, 5), RAFT_VOTE));
    assert_int_equal(raft_vote(core.raft), RAFT_NO_NODE);
    assert_true(votes_for(id(2, 6), RAFT_VOTE));
    assert_int_equal(raft_vote(core.raft), 2);
}

static void node_below_its_vote_threshold_does_not_campaign(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 5; i++) {
        core_time_out();
        core_settle();
        assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    }
    heartbeat(1, id(2, 3), 1, 0);
    struct raft_message order = core_message(RAFT_TIMEOUT_NOW, 2, 3);
    order.token = 2;
    order.timeout_now.last = id(2, 3);
    core_receive(&order);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

/* No other node may have as much of the log. */
static void node_campaigns_when_its_log_reaches_its_vote_threshold(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 1, 9);
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    heartbeat(2, id(2, 3), 1, 9);
    append_entry(id(3, 4), 2);
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    assert_int_equal(raft_vote_threshold(core.raft).index, 6);
}

static void leader_meets_its_threshold_by_committing_an_entry_of_its_term(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 1, 9);
    append_entry(id(3, 4), 2);
    core_lead();
    core_acks(4);
    (void)core_heartbeat(2);
    assert_int_equal(raft_vote_threshold(core.raft).index, 6); /* The no-op is not committed yet. */
    core_acks(5);
    (void)core_heartbeat(2);
    assert_int_equal(raft_commit_index(core.raft), 5);
    assert_int_equal(raft_vote_threshold(core.raft).index, 0);
}

static void acknowledgements_carry_the_vote_threshold(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 1, 0);
    const struct raft_message *ack = core_sent(RAFT_APPEND_REPLY, 2);
    assert_non_null(ack);
    assert_true(ack->append_reply.matched);
    assert_int_equal(ack->append_reply.threshold.term, 2);
    assert_int_equal(ack->append_reply.threshold.index, 6);
    assert_int_equal(ack->append_reply.durable_index, 3); /* These entries are not lost. */
}

static void threshold_is_met_only_by_commits_after_the_leader_heard_this_incarnation(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 1, 0);
    append_entry(id(3, 4), 2);
    /* The leader may still count an acknowledgement of an earlier incarnation. */
    heartbeat(2, id(3, 4), 4, 0);
    assert_int_equal(raft_vote_threshold(core.raft).index, 6);
    heartbeat(3, id(3, 4), 4, 8);
    assert_int_equal(raft_vote_threshold(core.raft).index, 6);
    heartbeat(4, id(3, 4), 4, 9);
    assert_int_equal(raft_vote_threshold(core.raft).index, 0);
    assert_int_equal(raft_counters(core.raft)->thresholds_met, 1);
    const struct raft_effect *written = core_effect(RAFT_EFFECT_WRITE_STATE);
    assert_non_null(written);
    assert_int_equal(written->write_state.vote_threshold.index, 0);
}

static void threshold_is_not_met_by_an_entry_of_an_earlier_term(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 3, 9);
    assert_int_equal(raft_vote_threshold(core.raft).index, 6);
    append_entry(id(3, 4), 2);
    heartbeat(2, id(3, 4), 4, 9);
    assert_int_equal(raft_vote_threshold(core.raft).index, 0);
}

static void threshold_is_met_only_when_the_entry_is_durable(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 1, 9);
    heartbeat(2, id(2, 3), 5, 9); /* Entries 4 and 5 have not arrived. */
    append_entry(id(3, 4), 2);
    assert_int_equal(raft_vote_threshold(core.raft).index, 6);
    assert_int_equal(core_entry(2, id(3, 5), 3), RAFT_ACCEPTED);
    core_drain();
    assert_int_equal(raft_vote_threshold(core.raft).index, 6);
    core_log_durable(1, 5);
    assert_int_equal(raft_vote_threshold(core.raft).index, 0);
}

/* The election timeout may expire while the entry is being written. */
static void threshold_is_met_by_a_pre_candidate(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 5, 9);
    append_entry(id(3, 4), 2);
    assert_int_equal(core_entry(2, id(3, 5), 3), RAFT_ACCEPTED);
    core_drain();
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    core_log_durable(1, 5);
    assert_int_equal(raft_vote_threshold(core.raft).index, 0);
}

static void commit_index_of_an_earlier_leader_does_not_meet_the_threshold(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 5, 9);
    struct raft_message append = core_append(3, id(2, 3));
    append.term = 4;
    core_receive(&append);
    core_settle();
    assert_int_equal(core_entry(3, id(4, 4), 2), RAFT_ACCEPTED);
    assert_int_equal(core_entry(3, id(4, 5), 4), RAFT_ACCEPTED);
    core_settle();
    assert_int_equal(raft_vote_threshold(core.raft).index, 6);
}

static void leadership_is_not_transferred_to_a_peer_with_a_threshold(void **state)
{
    (void)state;
    core_lead_and_commit();
    for (uint8_t peer = 2; peer <= 3; peer++) {
        struct raft_message append = core_heartbeat(peer);
        struct raft_message reply = core_ack(&append, true, 4);
        reply.append_reply.threshold = id(3, 4);
        core_receive(&reply);
    }
    assert_int_equal(raft_transfer_check(core.raft, RAFT_NO_NODE), RAFT_TRANSFER_NO_VOTER_HEARD);
}

/* The leader may not have received any earlier reply, and would take the loss for a rollback. */
static void acknowledgements_carry_a_threshold_that_was_met_in_this_term(void **state)
{
    (void)state;
    heartbeat(1, id(2, 3), 1, 0);
    append_entry(id(3, 4), 2);
    heartbeat(2, id(3, 4), 4, 9);
    assert_int_equal(raft_vote_threshold(core.raft).index, 0);
    heartbeat(3, id(3, 4), 4, 9);
    assert_id(core_sent(RAFT_APPEND_REPLY, 2)->append_reply.threshold, 2, 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(node_votes_only_for_logs_that_reach_its_vote_threshold, core_with_threshold),
        CORE_TEST(node_below_its_vote_threshold_does_not_campaign, core_with_threshold),
        CORE_TEST(node_campaigns_when_its_log_reaches_its_vote_threshold, core_with_threshold),
        CORE_TEST(leader_meets_its_threshold_by_committing_an_entry_of_its_term,
                  core_with_threshold),
        CORE_TEST(acknowledgements_carry_the_vote_threshold, core_with_threshold),
        CORE_TEST(threshold_is_met_only_by_commits_after_the_leader_heard_this_incarnation,
                  core_with_threshold),
        CORE_TEST(threshold_is_not_met_by_an_entry_of_an_earlier_term, core_with_threshold),
        CORE_TEST(threshold_is_met_only_when_the_entry_is_durable, core_with_threshold),
        CORE_TEST(threshold_is_met_by_a_pre_candidate, core_with_threshold),
        CORE_TEST(commit_index_of_an_earlier_leader_does_not_meet_the_threshold,
                  core_with_threshold),
        CORE_TEST(leadership_is_not_transferred_to_a_peer_with_a_threshold, core_three_nodes),
        CORE_TEST(acknowledgements_carry_a_threshold_that_was_met_in_this_term,
                  core_with_threshold),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
