/* test_raft_election.c: terms, votes and pre-votes (rules A, B1 to B4; thesis 3.4 and 9.6). */
#include "tests/unit/raft/core_fixture.h"

/* A1 */
static void candidate_requests_votes_when_its_own_is_durable(void **state)
{
    (void)state;
    core_pre_campaign();
    core_grant(RAFT_PRE_VOTE, 2);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    core_drain();
    assert_int_equal(core_count(RAFT_EFFECT_SEND), 0);
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_STATE)->write_state.term, 3);
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_STATE)->write_state.vote, SELF);
    core_state_durable();
    core_drain();
    assert_int_equal(core_sent(RAFT_VOTE, 2)->term, 3);
    assert_non_null(core_sent(RAFT_VOTE, 3));
}

/* A1: the only voter is elected by its own vote. */
static void candidate_counts_its_own_vote_only_when_durable(void **state)
{
    (void)state;
    core_prepare_empty(1);
    core_start();
    core_time_out();
    core_drain();
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    core_state_durable();
    assert_int_equal(raft_role(core.raft), RAFT_LEADER);
}

/* A1 */
static void voter_replies_only_when_its_vote_is_durable(void **state)
{
    (void)state;
    struct raft_message m = core_vote_request(2, 3, id(2, 3));
    core_receive(&m);
    core_drain();
    assert_int_equal(core_count(RAFT_EFFECT_SEND), 0);
    core_state_durable();
    core_drain();
    const struct raft_message *reply = core_sent(RAFT_VOTE_REPLY, 2);
    assert_true(reply->vote_reply.granted);
    assert_int_equal(reply->term, 3);
    assert_int_equal(reply->token, m.token);
}

/* A1: the write in flight has an older state without the vote. */
static void vote_reply_waits_for_the_write_that_has_the_vote(void **state)
{
    (void)state;
    struct raft_message newer = core_message(RAFT_APPEND_REPLY, 3, 3);
    core_receive(&newer);
    core_drain();
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_STATE)->write_state.vote, RAFT_NO_NODE);
    struct raft_effect first = *core_effect(RAFT_EFFECT_WRITE_STATE);
    struct raft_message m = core_vote_request(2, 3, id(2, 3));
    core_receive(&m);
    core_drain();
    assert_int_equal(core.effect_count, 0); /* Only one write is in flight. */
    core.effects[0] = first;
    core.effect_count = 1;
    core_state_durable();
    core_drain();
    assert_null(core_sent(RAFT_VOTE_REPLY, 2));
    core_state_durable();
    core_drain();
    assert_true(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted);
}

/* A1 */
static void no_message_is_sent_before_its_term_is_durable(void **state)
{
    (void)state;
    struct raft_message append = core_append(2, id(2, 3));
    append.term = 5;
    core_receive(&append);
    core_drain();
    assert_int_equal(core_count(RAFT_EFFECT_SEND), 0);
    struct raft_message ack;
    assert_false(raft_ack(core.raft, &ack));
    core_state_durable();
    core_drain();
    assert_int_equal(core_sent(RAFT_APPEND_REPLY, 2)->term, 5);
    assert_true(raft_ack(core.raft, &ack));
    assert_memory_equal(&ack, core_sent(RAFT_APPEND_REPLY, 2), sizeof ack);
}

/* A2 */
static void stepping_down_in_the_same_term_keeps_the_vote(void **state)
{
    (void)state;
    core_lead();
    uint64_t term = raft_term(core.raft);
    core_elapse(ELECTION_MIN_NS);
    core_elapse(ELECTION_MIN_NS);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_term(core.raft), term);
    assert_int_equal(raft_vote(core.raft), SELF);
    struct raft_message m = core_vote_request(2, term, id(9, 9));
    m.vote.last = id(term, 9);
    core_receive(&m);
    core_settle();
    assert_false(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted);
}

/* A2, A3 */
static void voter_votes_once_in_a_term(void **state)
{
    (void)state;
    struct raft_message first = core_vote_request(2, 3, id(2, 3));
    struct raft_message second = core_vote_request(3, 3, id(2, 9));
    core_receive(&first);
    core_receive(&second);
    core_settle();
    assert_true(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted);
    assert_false(core_sent(RAFT_VOTE_REPLY, 3)->vote_reply.granted);
    second.term = 4;
    core_receive(&second);
    core_settle();
    assert_true(core_sent(RAFT_VOTE_REPLY, 3)->vote_reply.granted);
}

/* A3 */
static void repeated_vote_request_is_granted_again_without_a_write(void **state)
{
    (void)state;
    struct raft_message m = core_vote_request(2, 3, id(2, 3));
    core_receive(&m);
    core_settle();
    core_receive(&m);
    core_settle();
    assert_true(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted);
    assert_null(core_effect(RAFT_EFFECT_WRITE_STATE));
}

/* A3 */
static void vote_survives_a_restart(void **state)
{
    (void)state;
    core.recovered.hard.term = 3;
    core.recovered.hard.vote = 2;
    core_start();
    struct raft_message other = core_vote_request(3, 3, id(2, 9));
    struct raft_message same = core_vote_request(2, 3, id(2, 3));
    core_receive(&other);
    core_receive(&same);
    core_drain();
    assert_false(core_sent(RAFT_VOTE_REPLY, 3)->vote_reply.granted);
    assert_true(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted);
}

/* A4 */
static void entry_is_written_only_after_its_term_is_durable(void **state)
{
    (void)state;
    core_follow(2, 3);
    assert_int_equal(core_entry(2, id(3, 4), 2), RAFT_ACCEPTED);
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_WRITE_LOG));
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_STATE)->write_state.entry_term, 3);
    core_state_durable();
    core_drain();
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_LOG)->write_log.first_index, 4);
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_LOG)->write_log.last_index, 4);
    assert_int_equal(core_entry(2, id(3, 5), 3), RAFT_ACCEPTED);
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_WRITE_STATE)); /* The term is durable already. */
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_LOG)->write_log.first_index, 5);
}

/* A5: replies and requests. */
static void newer_term_in_any_message_is_adopted(void **state)
{
    static const enum raft_message_kind kinds[] = {RAFT_VOTE_REPLY, RAFT_PRE_VOTE_REPLY,
                                                   RAFT_APPEND_REPLY, RAFT_APPEND, RAFT_VOTE};
    (void)state;
    for (uint64_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        struct raft_message m = core_message(kinds[i], 3, 10 + i);
        if (kinds[i] == RAFT_VOTE) {
            core_elapse(ELECTION_MIN_NS); /* No leader was heard for this long. */
        }
        core_receive(&m);
        assert_int_equal(raft_term(core.raft), 10 + i);
    }
}

/* A5 */
static void leader_steps_down_on_a_newer_term_in_a_reply(void **state)
{
    (void)state;
    core_lead();
    struct raft_message m = core_message(RAFT_APPEND_REPLY, 3, 9);
    core_receive(&m);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_term(core.raft), 9);
    assert_int_equal(raft_counters(core.raft)->step_downs, 1);
}

/* A5, B3: they name a term that no node has yet. */
static void pre_vote_and_its_grant_raise_no_term(void **state)
{
    (void)state;
    struct raft_message m = core_message(RAFT_PRE_VOTE, 3, 9);
    core_receive(&m);
    m = core_message(RAFT_PRE_VOTE_REPLY, 3, 9);
    m.vote_reply.granted = true;
    core_receive(&m);
    assert_int_equal(raft_term(core.raft), 2);
}

/* A6 */
static void request_of_an_older_term_is_answered_with_the_own_term(void **state)
{
    static const enum raft_message_kind requests[] = {RAFT_PRE_VOTE, RAFT_VOTE, RAFT_APPEND};
    static const enum raft_message_kind replies[] = {RAFT_PRE_VOTE_REPLY, RAFT_VOTE_REPLY,
                                                     RAFT_APPEND_REPLY};
    (void)state;
    for (uint32_t i = 0; i < 3; i++) {
        struct raft_message m = core_message(requests[i], 3, 1);
        m.token = 77 + i;
        core_receive(&m);
        core_receive(&m);
        core_drain();
        assert_int_equal(core_count(RAFT_EFFECT_SEND), 1);
        const struct raft_message *reply = core_sent(replies[i], 3);
        assert_int_equal(reply->term, 2);
        assert_int_equal(reply->token, 77 + i);
        assert_false(reply->vote_reply.granted);
    }
}

/* A6 */
static void reply_of_an_older_term_is_dropped(void **state)
{
    (void)state;
    struct raft_message m = core_message(RAFT_VOTE_REPLY, 3, 1);
    core_receive(&m);
    core_drain();
    assert_int_equal(core.effect_count, 0);
    assert_int_equal(raft_counters(core.raft)->stale_term, 1);
}

/* A7 */
static void recovery_adopts_the_newer_term_of_the_log_and_clears_the_vote(void **state)
{
    (void)state;
    core.recovered.hard.term = 1;
    core.recovered.hard.vote = 3;
    core_start();
    assert_int_equal(raft_term(core.raft), 2);
    assert_int_equal(raft_vote(core.raft), RAFT_NO_NODE);
    core_drain();
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_STATE)->write_state.term, 2);
}

/* A10 */
static void commit_index_is_unknown_after_a_restart(void **state)
{
    (void)state;
    assert_int_equal(raft_commit_index(core.raft), 0);
    assert_int_equal(raft_durable_index(core.raft), 3);
    assert_int_equal(raft_verified_index(core.raft), 0);
}

/* A11 */
static void message_with_an_absurd_term_is_dropped(void **state)
{
    (void)state;
    struct raft_message m = core_message(RAFT_APPEND_REPLY, 3, 2 + TERM_JUMP_MAX + 1);
    core_receive(&m);
    m.term = UINT64_MAX;
    core_receive(&m);
    assert_int_equal(raft_term(core.raft), 2);
    assert_int_equal(raft_counters(core.raft)->absurd_term, 2);
    m.term = 2 + TERM_JUMP_MAX;
    core_receive(&m);
    assert_int_equal(raft_term(core.raft), 2 + TERM_JUMP_MAX);
}

/* B1: the last term counts first, then the last index. */
static void voter_refuses_a_candidate_with_an_older_log(void **state)
{
    static const struct {
        uint64_t term, index;
        bool granted;
    } cases[] = {{2, 3, true},  {2, 4, true},  {3, 1, true},
                 {2, 2, false}, {1, 9, false}, {0, 0, false}};
    (void)state;
    for (uint64_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct raft_message m = core_vote_request(2, 10 + i, id(cases[i].term, cases[i].index));
        core_receive(&m);
        core_settle();
        assert_int_equal(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted, cases[i].granted);
        m.kind = RAFT_PRE_VOTE;
        m.term++;
        core_receive(&m);
        core_settle();
        assert_int_equal(core_sent(RAFT_PRE_VOTE_REPLY, 2)->vote_reply.granted, cases[i].granted);
    }
}

/* B2 */
static void repeated_vote_reply_counts_once(void **state)
{
    (void)state;
    core_campaign();
    struct raft_message yes = core_reply(core_sent(RAFT_VOTE, 2), true);
    core_receive(&yes);
    core_receive(&yes);
    core_receive(&yes);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    yes = core_reply(core_sent(RAFT_VOTE, 5), true);
    core_receive(&yes);
    assert_int_equal(raft_role(core.raft), RAFT_LEADER);
}

/* B2: a grant of an earlier campaign, one of an earlier term, and a refusal. */
static void only_grants_of_this_campaign_count(void **state)
{
    (void)state;
    core_campaign();
    uint64_t stale_tokens = raft_counters(core.raft)->stale_token;
    struct raft_message two = core_reply(core_sent(RAFT_VOTE, 2), true);
    struct raft_message three = core_reply(core_sent(RAFT_VOTE, 3), true);
    two.token--;
    core_receive(&two);
    three.term--;
    core_receive(&three);
    three.term++;
    three.vote_reply.granted = false;
    core_receive(&three);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    assert_int_equal(raft_counters(core.raft)->stale_token, stale_tokens + 1);
    assert_int_equal(raft_counters(core.raft)->stale_term, 1);
}

/* B3 */
static void pre_candidate_keeps_its_term_and_vote(void **state)
{
    (void)state;
    core_pre_campaign();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    assert_int_equal(raft_term(core.raft), 2);
    assert_int_equal(raft_vote(core.raft), RAFT_NO_NODE);
    assert_int_equal(core_sent(RAFT_PRE_VOTE, 2)->term, 3);
    assert_int_equal(core_sent(RAFT_PRE_VOTE, 2)->vote.last.index, 3);
    assert_null(core_effect(RAFT_EFFECT_WRITE_STATE));
}

/* B3 */
static void pre_vote_does_not_change_the_voter(void **state)
{
    (void)state;
    uint64_t deadline_ns = raft_deadline_ns(core.raft);
    struct raft_message m = core_vote_request(2, 3, id(2, 3));
    m.kind = RAFT_PRE_VOTE;
    core_receive(&m);
    core_drain();
    assert_int_equal(core.effect_count, 1);
    assert_true(core_sent(RAFT_PRE_VOTE_REPLY, 2)->vote_reply.granted);
    assert_int_equal(core_sent(RAFT_PRE_VOTE_REPLY, 2)->term, 3);
    assert_int_equal(raft_term(core.raft), 2);
    assert_int_equal(raft_vote(core.raft), RAFT_NO_NODE);
    assert_int_equal(raft_deadline_ns(core.raft), deadline_ns);
}

/* B3: up to the shortest election timeout. */
static void pre_vote_is_refused_while_a_leader_is_heard(void **state)
{
    (void)state;
    core_follow(2, 3);
    struct raft_message m = core_vote_request(3, 4, id(2, 3));
    m.kind = RAFT_PRE_VOTE;
    core.now_ns += ELECTION_MIN_NS - 1;
    core_receive(&m);
    core_settle();
    assert_false(core_sent(RAFT_PRE_VOTE_REPLY, 3)->vote_reply.granted);
    core.now_ns += 1;
    core_receive(&m);
    core_settle();
    assert_true(core_sent(RAFT_PRE_VOTE_REPLY, 3)->vote_reply.granted);
}

/* B3 */
static void late_pre_vote_reply_is_not_a_vote(void **state)
{
    (void)state;
    core_pre_campaign();
    struct raft_message late = core_reply(core_sent(RAFT_PRE_VOTE, 4), true);
    struct raft_message two = core_reply(core_sent(RAFT_PRE_VOTE, 2), true);
    struct raft_message three = core_reply(core_sent(RAFT_PRE_VOTE, 3), true);
    core_receive(&two);
    core_receive(&three);
    core_settle();
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    core_grant(RAFT_VOTE, 2);
    core_receive(&late);
    core_receive(&three);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
}

/* B3 */
static void grant_of_an_earlier_pre_vote_does_not_count(void **state)
{
    (void)state;
    core_pre_campaign();
    struct raft_message two = core_reply(core_sent(RAFT_PRE_VOTE, 2), true);
    struct raft_message three = core_reply(core_sent(RAFT_PRE_VOTE, 3), true);
    core.now_ns += ELECTION_MAX_NS;
    core_pre_campaign();
    core_receive(&two);
    core_receive(&three);
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    assert_int_equal(raft_counters(core.raft)->stale_token, 2);
}

/* B3 */
static void failed_campaign_is_followed_by_a_pre_vote(void **state)
{
    (void)state;
    core_campaign();
    uint64_t term = raft_term(core.raft);
    core.now_ns += ELECTION_MAX_NS;
    core_pre_campaign();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    assert_int_equal(raft_term(core.raft), term);
    assert_int_equal(core_sent(RAFT_PRE_VOTE, 2)->term, term + 1);
}

/* I13: a crash has interrupted its first snapshot. */
static void empty_node_that_knows_of_the_first_commit_does_not_campaign(void **)
{
    core.recovered.hard = (struct hard_state){.term = 1, .entry_term = 1, .bootstrapped = true};
    core_start();
    core_elapse(2 * ELECTION_MAX_NS);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_counters(core.raft)->pre_votes_started, 0);
}

/* B4 */
static void vote_request_is_ignored_while_a_leader_is_heard(void **state)
{
    (void)state;
    core_follow(2, 3);
    struct raft_message m = core_vote_request(3, 8, id(7, 9));
    core_receive(&m);
    core_settle();
    assert_int_equal(core.effect_count, 0);
    assert_int_equal(raft_term(core.raft), 3);
    assert_int_equal(raft_counters(core.raft)->sticky_ignored, 1);
    core.now_ns += ELECTION_MIN_NS;
    core_receive(&m);
    assert_int_equal(raft_term(core.raft), 8);
    assert_int_equal(raft_vote(core.raft), 3);
}

/* B4 */
static void leader_ignores_vote_requests(void **state)
{
    (void)state;
    core_lead();
    core.now_ns += ELECTION_MAX_NS;
    struct raft_message m = core_vote_request(3, 8, id(7, 9));
    core_receive(&m);
    assert_int_equal(raft_role(core.raft), RAFT_LEADER);
    assert_int_equal(raft_counters(core.raft)->sticky_ignored, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(candidate_requests_votes_when_its_own_is_durable, core_three_nodes),
        CORE_TEST(candidate_counts_its_own_vote_only_when_durable, core_three_nodes),
        CORE_TEST(voter_replies_only_when_its_vote_is_durable, core_three_nodes),
        CORE_TEST(vote_reply_waits_for_the_write_that_has_the_vote, core_three_nodes),
        CORE_TEST(no_message_is_sent_before_its_term_is_durable, core_three_nodes),
        CORE_TEST(stepping_down_in_the_same_term_keeps_the_vote, core_three_nodes),
        CORE_TEST(empty_node_that_knows_of_the_first_commit_does_not_campaign,
                  core_three_new_nodes),
        CORE_TEST(voter_votes_once_in_a_term, core_three_nodes),
        CORE_TEST(repeated_vote_request_is_granted_again_without_a_write, core_three_nodes),
        CORE_TEST(vote_survives_a_restart, core_three_nodes),
        CORE_TEST(entry_is_written_only_after_its_term_is_durable, core_three_nodes),
        CORE_TEST(newer_term_in_any_message_is_adopted, core_three_nodes),
        CORE_TEST(leader_steps_down_on_a_newer_term_in_a_reply, core_three_nodes),
        CORE_TEST(pre_vote_and_its_grant_raise_no_term, core_three_nodes),
        CORE_TEST(request_of_an_older_term_is_answered_with_the_own_term, core_three_nodes),
        CORE_TEST(reply_of_an_older_term_is_dropped, core_three_nodes),
        CORE_TEST(recovery_adopts_the_newer_term_of_the_log_and_clears_the_vote, core_three_nodes),
        CORE_TEST(commit_index_is_unknown_after_a_restart, core_three_nodes),
        CORE_TEST(message_with_an_absurd_term_is_dropped, core_three_nodes),
        CORE_TEST(voter_refuses_a_candidate_with_an_older_log, core_three_nodes),
        CORE_TEST(repeated_vote_reply_counts_once, core_five_nodes),
        CORE_TEST(only_grants_of_this_campaign_count, core_five_nodes),
        CORE_TEST(pre_candidate_keeps_its_term_and_vote, core_three_nodes),
        CORE_TEST(pre_vote_does_not_change_the_voter, core_three_nodes),
        CORE_TEST(pre_vote_is_refused_while_a_leader_is_heard, core_three_nodes),
        CORE_TEST(late_pre_vote_reply_is_not_a_vote, core_five_nodes),
        CORE_TEST(grant_of_an_earlier_pre_vote_does_not_count, core_five_nodes),
        CORE_TEST(failed_campaign_is_followed_by_a_pre_vote, core_three_nodes),
        CORE_TEST(vote_request_is_ignored_while_a_leader_is_heard, core_three_nodes),
        CORE_TEST(leader_ignores_vote_requests, core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
