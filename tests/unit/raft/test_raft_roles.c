/* test_raft_roles.c: how long a leader leads, and which nodes campaign or are heard (rules B4 to
 * B10, N, O). */
#include "tests/unit/raft/core_fixture.h"

/* Node 1 receives an APPEND of node 2. */
static void heartbeat(uint64_t token)
{
    struct raft_message append = core_append(2, id(2, 3));
    append.token = token;
    core_receive(&append);
}

/* B5 */
static void leader_without_a_quorum_steps_down(void **state)
{
    (void)state;
    core_lead();
    uint64_t began_ns = core.now_ns;
    for (uint32_t i = 0; raft_is_leader(core.raft); i++) {
        assert_true(i < 20);
        core_elapse(HEARTBEAT_NS);
    }
    assert_true(core.now_ns - began_ns >= ELECTION_MIN_NS - HEARTBEAT_NS);
    assert_true(core.now_ns - began_ns <= ELECTION_MIN_NS + HEARTBEAT_NS);
    assert_int_equal(raft_leader(core.raft), RAFT_NO_NODE);
    assert_int_equal(raft_counters(core.raft)->quorum_lost, 1);
}

/* Only `from` answers the next heartbeats, while node 1 leads. */
static void answer_heartbeats(uint8_t from, uint32_t rounds)
{
    for (uint32_t i = 0; i < rounds; i++) {
        core_elapse(HEARTBEAT_NS);
        core_drain();
        if (raft_is_leader(core.raft)) {
            core_acknowledge(from, 0);
        }
    }
}

/* B5 */
static void leader_that_hears_a_quorum_keeps_its_role(void **state)
{
    (void)state;
    core_lead();
    answer_heartbeats(3, 50);
    assert_true(raft_is_leader(core.raft));
}

/* B5, B6 */
static void repeated_replies_do_not_keep_a_leader_in_its_role(void **state)
{
    (void)state;
    core_lead();
    core_elapse(HEARTBEAT_NS);
    core_drain();
    struct raft_message two = core_ack(core_sent(RAFT_APPEND, 2), true, 0);
    struct raft_message three = core_ack(core_sent(RAFT_APPEND, 3), true, 0);
    for (uint32_t i = 0; i < 15; i++) {
        core_receive(&two);
        core_receive(&three);
        core_elapse(HEARTBEAT_NS);
        core_drain();
    }
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

/* B6 */
static void learner_does_not_keep_a_leader_in_its_role(void **state)
{
    (void)state;
    core.recovered.configuration.learners = set_of(3);
    core.recovered.configuration.voters = set_of(1) | set_of(2);
    core_start();
    core_lead();
    answer_heartbeats(3, 20);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

/* B5, I3 */
static void leader_of_a_joint_configuration_must_hear_both_halves(void **state)
{
    (void)state;
    core_lead();
    answer_heartbeats(2, 20);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

/* B5, I3 */
static void joint_election_needs_both_halves(void **state)
{
    (void)state;
    core_campaign();
    core_grant(RAFT_VOTE, 2);
    core_grant(RAFT_VOTE, 3);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    core_grant(RAFT_VOTE, 4);
    assert_int_equal(raft_role(core.raft), RAFT_LEADER);
}

/* B7 */
static void election_timeout_is_redrawn_at_every_change_of_role(void **state)
{
    uint64_t seen[20];
    bool differ = false;

    (void)state;
    for (uint32_t i = 0; i < 20; i++) {
        core_time_out();
        core_drain();
        core.now_ns += HEARTBEAT_NS;
        heartbeat(1 + i); /* Node 1 is a follower again. */
        seen[i] = raft_deadline_ns(core.raft) - core.now_ns;
        assert_in_range(seen[i], ELECTION_MIN_NS, ELECTION_MAX_NS);
        differ = differ || seen[i] != seen[0];
    }
    assert_true(differ);
}

/* B8 */
static void leader_with_a_stalled_disk_steps_down_and_does_not_campaign(void **state)
{
    (void)state;
    core_lead();
    core.now_ns += ELECTION_MIN_NS; /* No voter was heard recently, so there is no transfer. */
    core_event(RAFT_EVENT_UNHEALTHY);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    for (uint32_t i = 0; i < 5; i++) {
        core_time_out();
        core_drain();
        assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    }
    core_event(RAFT_EVENT_HEALTHY);
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
}

/* B9 */
static void new_leader_requests_a_noop_until_it_is_proposed(void **state)
{
    (void)state;
    core_campaign();
    core_grant(RAFT_VOTE, 2);
    core_drain();
    assert_int_equal(core_effect(RAFT_EFFECT_CREATE_ENTRY)->create.what, RAFT_CREATE_NOOP);
    assert_false(raft_accepts_proposals(core.raft));
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_CREATE_ENTRY));
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_non_null(core_effect(RAFT_EFFECT_CREATE_ENTRY));
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    assert_true(raft_accepts_proposals(core.raft));
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_CREATE_ENTRY));
}

/* B10 */
static void learner_never_campaigns_but_votes(void **state)
{
    (void)state;
    core.recovered.configuration.learners = set_of(1);
    core.recovered.configuration.voters = set_of(2) | set_of(3);
    core_start();
    for (uint32_t i = 0; i < 5; i++) {
        core_time_out();
        core_drain();
        assert_int_equal(core_count(RAFT_EFFECT_SEND), 0);
    }
    struct raft_message m = core_vote_request(2, 3, id(2, 3));
    core_receive(&m);
    core_settle();
    assert_true(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted);
}

/* Section 3.4 */
static void candidate_follows_the_leader_of_its_term(void **state)
{
    (void)state;
    core_campaign();
    struct raft_message append = core_append(3, id(2, 3));
    core_receive(&append);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_leader(core.raft), 3);
    assert_int_equal(raft_vote(core.raft), SELF);
}

/* N7: nor does it end a pre-vote. */
static void repeated_heartbeat_does_not_restart_the_election_timer(void **state)
{
    (void)state;
    core_follow(2, 3);
    heartbeat(5);
    uint64_t deadline_ns = raft_deadline_ns(core.raft);
    core.now_ns += HEARTBEAT_NS;
    heartbeat(5);
    heartbeat(4);
    assert_int_equal(raft_deadline_ns(core.raft), deadline_ns);
    assert_int_equal(raft_counters(core.raft)->stale_token, 2);
    core_time_out();
    heartbeat(5);
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    heartbeat(6);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

/* Design D11 */
static void unanswered_vote_requests_are_repeated_with_the_same_token(void **state)
{
    (void)state;
    core_campaign();
    uint64_t token = core_sent(RAFT_VOTE, 3)->token;
    struct raft_message no = core_reply(core_sent(RAFT_VOTE, 2), false);
    core_receive(&no);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_null(core_sent(RAFT_VOTE, 2));
    assert_int_equal(core_sent(RAFT_VOTE, 3)->token, token);
}

/* O2 */
static void leader_that_did_not_run_must_hear_a_quorum_again(void **state)
{
    (void)state;
    core_lead();
    core_lose_time(10 * ELECTION_MAX_NS);
    core_event(RAFT_EVENT_TICK);
    assert_true(raft_is_leader(core.raft));
    core_drain();
    assert_non_null(core_sent(RAFT_APPEND, 2));
    core_elapse(ELECTION_MIN_NS);
    assert_false(raft_is_leader(core.raft));
}

/* O2, B5: it runs for less than a heartbeat interval at a time. */
static void leader_that_runs_part_of_the_time_needs_a_quorum(void **state)
{
    (void)state;
    core_lead();
    uint64_t ran_ns = 0;
    for (; ran_ns < 2 * ELECTION_MIN_NS && raft_is_leader(core.raft); ran_ns += HEARTBEAT_NS / 2) {
        core_lose_time(ELECTION_MIN_NS);
        core_event(RAFT_EVENT_TICK);
        core_elapse(HEARTBEAT_NS / 2);
    }
    assert_false(raft_is_leader(core.raft));
    assert_true(ran_ns >= ELECTION_MIN_NS - HEARTBEAT_NS);
}

/* O2 */
static void election_timeout_excludes_time_when_the_node_did_not_run(void **state)
{
    (void)state;
    uint64_t left_ns = raft_deadline_ns(core.raft) - core.now_ns;
    for (uint32_t i = 0; i < 3; i++) {
        core_lose_time(10 * ELECTION_MAX_NS);
        core_elapse(left_ns / 4);
        assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    }
    core_elapse(left_ns - left_ns / 4 * 3);
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
}

/* O2: the last heartbeat of a failed leader has waited in the port during the pause. */
static void timeout_that_began_after_a_pause_does_not_grow_by_it(void **state)
{
    (void)state;
    const uint64_t lost_ns = 1000 * ELECTION_MAX_NS;
    core.now_ns += lost_ns;
    core_follow(2, 2);
    const struct raft_event event = {
        .kind = RAFT_EVENT_TIME_LOST, .now_ns = core.now_ns, .time_lost = {.lost_ns = lost_ns}};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    assert_in_range(raft_deadline_ns(core.raft) - core.now_ns, ELECTION_MIN_NS, ELECTION_MAX_NS);
}

static void one_to_seven_voters_elect_a_leader_by_majority(void **state)
{
    (void)state;
    for (uint8_t voters = 1; voters <= VOTERS_MAX; voters++) {
        core_prepare(voters);
        core_start();
        core_campaign();
        for (uint8_t peer = 2; 2 * (peer - 1) <= voters; peer++) {
            assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
            core_grant(RAFT_VOTE, peer);
        }
        assert_int_equal(raft_role(core.raft), RAFT_LEADER);
        assert_int_equal(raft_leader(core.raft), SELF);
    }
}

/* N10, design D6 */
static void messages_of_unknown_nodes_and_stores_are_not_answered(void **state)
{
    (void)state;
    struct raft_message unknown = core_vote_request(9, 50, id(40, 9));
    struct raft_message formatted = core_vote_request(2, 50, id(40, 9));
    formatted.from_store = 999;
    core_receive(&unknown);
    core_receive(&formatted);
    core_drain();
    assert_int_equal(core.effect_count, 0);
    assert_int_equal(raft_term(core.raft), 2);
    assert_int_equal(raft_counters(core.raft)->unknown_sender, 1);
    assert_int_equal(raft_counters(core.raft)->wrong_store, 1);
}

/* N6 */
static void message_of_an_earlier_incarnation_is_dropped(void **state)
{
    (void)state;
    struct raft_message m = core_vote_request(2, 3, id(2, 3));
    m.from_incarnation = 5;
    core_receive(&m);
    m.from_incarnation = 4;
    m.term = 9;
    core_receive(&m);
    assert_int_equal(raft_term(core.raft), 3);
    assert_int_equal(raft_counters(core.raft)->stale_session, 1);
}

static void drain_returns_0_when_nothing_is_due(void **state)
{
    struct raft_effect effect;

    (void)state;
    core_settle();
    core_event(RAFT_EVENT_TICK);
    assert_int_equal(raft_drain(core.raft, &effect, 1), 0);
}

static void drain_continues_after_a_full_array(void **state)
{
    struct raft_effect effect;
    uint32_t count = 0;

    (void)state;
    core_time_out();
    while (raft_drain(core.raft, &effect, 1) == 1) {
        assert_int_equal(effect.send.kind, RAFT_PRE_VOTE);
        count++;
    }
    assert_int_equal(count, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(leader_without_a_quorum_steps_down, core_three_nodes),
        CORE_TEST(leader_that_hears_a_quorum_keeps_its_role, core_three_nodes),
        CORE_TEST(repeated_replies_do_not_keep_a_leader_in_its_role, core_five_nodes),
        CORE_TEST(learner_does_not_keep_a_leader_in_its_role, core_three_nodes),
        CORE_TEST(leader_of_a_joint_configuration_must_hear_both_halves, core_joint_nodes),
        CORE_TEST(joint_election_needs_both_halves, core_joint_nodes),
        CORE_TEST(election_timeout_is_redrawn_at_every_change_of_role, core_three_nodes),
        CORE_TEST(leader_with_a_stalled_disk_steps_down_and_does_not_campaign, core_three_nodes),
        CORE_TEST(new_leader_requests_a_noop_until_it_is_proposed, core_three_nodes),
        CORE_TEST(learner_never_campaigns_but_votes, core_three_nodes),
        CORE_TEST(candidate_follows_the_leader_of_its_term, core_three_nodes),
        CORE_TEST(repeated_heartbeat_does_not_restart_the_election_timer, core_three_nodes),
        CORE_TEST(unanswered_vote_requests_are_repeated_with_the_same_token, core_three_nodes),
        CORE_TEST(leader_that_did_not_run_must_hear_a_quorum_again, core_three_nodes),
        CORE_TEST(leader_that_runs_part_of_the_time_needs_a_quorum, core_three_nodes),
        CORE_TEST(election_timeout_excludes_time_when_the_node_did_not_run, core_three_nodes),
        CORE_TEST(timeout_that_began_after_a_pause_does_not_grow_by_it, core_three_nodes),
        CORE_TEST(one_to_seven_voters_elect_a_leader_by_majority, core_three_nodes),
        CORE_TEST(messages_of_unknown_nodes_and_stores_are_not_answered, core_three_nodes),
        CORE_TEST(message_of_an_earlier_incarnation_is_dropped, core_three_nodes),
        CORE_TEST(drain_returns_0_when_nothing_is_due, core_three_nodes),
        CORE_TEST(drain_continues_after_a_full_array, core_five_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
