/* test_raft_failover.c: when a node asks for votes after the loss of a leader (rules B11 to B14).
 */
#include "tests/unit/raft/core_fixture.h"

constexpr uint32_t LEADER = 5;
constexpr uint64_t STALL_NS = UINT64_C(5000);
#define AWAITED_NS                                                                                 \
    (UINT64_C(3) * HEARTBEAT_NS) /* A voter waits so long for a repeat (rule B14).                 \
                                  */

static int start(void **state)
{
    (void)state;
    core_prepare(5);
    core.config.disk_stall_ns = STALL_NS;
    core_start();
    core_elapse(1);
    return 0;
}

static uint64_t wait_ns(void)
{
    return raft_deadline_ns(core.raft) - core.now_ns;
}

static void lose_leader(uint64_t term)
{
    core_follow(LEADER, term);
    core_event(RAFT_EVENT_LEADER_GONE);
    core_elapse(0);
    core_settle();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
}

static bool grants_pre_vote(uint8_t from, struct entry_id last)
{
    struct raft_message m = core_message(RAFT_PRE_VOTE, from, raft_term(core.raft) + 1);
    m.vote.last = last;
    core_receive(&m);
    core_settle();
    return core_sent(RAFT_PRE_VOTE_REPLY, from)->vote_reply.granted;
}

static void hear_leader(uint64_t token)
{
    struct raft_message append = core_append(LEADER, id(2, 3));
    append.token = token;
    core_receive(&append);
    core_settle();
}

/* B11 */
static void candidate_waits_for_its_disk_and_as_long_for_those_of_the_voters(void **state)
{
    (void)state;
    core_pre_campaign();
    core_grant(RAFT_PRE_VOTE, 2);
    core_grant(RAFT_PRE_VOTE, 3);
    core_drain();
    core_elapse(STALL_NS);
    assert_int_equal(raft_state_write_ns(core.raft, core.now_ns), STALL_NS);
    core_state_durable();
    core_drain();
    core_elapse(STALL_NS);
    core_grant(RAFT_VOTE, 2);
    core_grant(RAFT_VOTE, 3);
    assert_int_equal(raft_role(core.raft), RAFT_LEADER);
}

/* Otherwise `check` would blame one slow write for every later partition. */
static void pre_candidate_reports_no_write_of_the_past(void **state)
{
    (void)state;
    const struct raft_message m = core_vote_request(2, 3, id(2, 3));
    core_receive(&m);
    core_drain();
    core_elapse(STALL_NS);
    core_state_durable();
    core_drain();
    assert_int_equal(raft_state_write_ns(core.raft, core.now_ns), STALL_NS);
    lose_leader(3);
    assert_int_equal(raft_state_write_ns(core.raft, core.now_ns), 0);
}

static uint64_t wait_after_vote_ns(uint64_t term)
{
    const struct raft_message m = core_vote_request(2, term, id(2, 3));
    core_receive(&m);
    core_settle();
    assert_int_equal(raft_term(core.raft), term);
    return wait_ns();
}

/* B11 */
static void voter_waits_longer_with_each_failed_term_until_it_has_a_leader(void **state)
{
    (void)state;
    assert_in_range(wait_after_vote_ns(3), ELECTION_MIN_NS, ELECTION_MAX_NS);
    assert_in_range(wait_after_vote_ns(4), 4 * ELECTION_MIN_NS, 4 * ELECTION_MAX_NS);
    for (uint64_t term = 5; term < 100; term++) {
        assert_in_range(wait_after_vote_ns(term), 16 * ELECTION_MIN_NS,
                        ELECTION_MAX_NS + 4 * STALL_NS);
    }
    core_follow(2, 99);
    assert_in_range(wait_ns(), ELECTION_MIN_NS, ELECTION_MAX_NS);
    for (uint32_t i = 0; i < 10; i++) { /* Failed pre-votes do not count. */
        core_elapse(ELECTION_MAX_NS);
    }
    assert_int_equal(raft_counters(core.raft)->pre_votes_started, 10);
    assert_in_range(wait_after_vote_ns(100), ELECTION_MIN_NS, ELECTION_MAX_NS);
}

/* B12 */
static void first_round_yields_to_a_longer_log_and_asks_a_shorter_one_again_once(void **state)
{
    (void)state;
    lose_leader(2);
    assert_false(grants_pre_vote(2, id(1, 2)));
    assert_non_null(core_sent(RAFT_PRE_VOTE, 2));
    assert_false(grants_pre_vote(2, id(1, 2)));
    assert_null(core_sent(RAFT_PRE_VOTE, 2));
    assert_true(grants_pre_vote(3, id(2, 4)));
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    core_event(RAFT_EVENT_LEADER_GONE);
    assert_in_range(wait_ns(), ELECTION_MIN_NS, ELECTION_MAX_NS);
}

/* B12 */
static void node_that_yields_at_once_still_shows_that_it_has_lost_the_leader(void **state)
{
    (void)state;
    core_follow(LEADER, 2);
    assert_false(grants_pre_vote(2, id(2, 5)));
    core_event(RAFT_EVENT_LEADER_GONE);
    assert_true(grants_pre_vote(3, id(2, 4)));
    assert_non_null(core_sent(RAFT_PRE_VOTE, 2));
}

/* B12: the ranks change with the term. */
static void quorum_waits_for_a_silent_voter_only_if_that_has_the_higher_rank(void **state)
{
    (void)state;
    uint32_t waits = 0;
    for (uint64_t term = 2; term < 42; term += 2) {
        lose_leader(term);
        bool is_higher = grants_pre_vote(4, id(2, 3));
        core.now_ns += AWAITED_NS;
        hear_leader(UINT32_MAX);
        core_elapse(AWAITED_NS);
        core_settle();
        core_grant(RAFT_PRE_VOTE, 2);
        core_grant(RAFT_PRE_VOTE, 3);
        assert_int_equal(raft_role(core.raft), is_higher ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE);
        core_elapse(HEARTBEAT_NS);
        assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
        waits += is_higher;
    }
    assert_in_range(waits, 4, 16);
}

/* B12: a pre-candidate that cannot win delays the others only once. */
static void only_the_first_grant_restarts_the_timeout(void **state)
{
    (void)state;
    core_follow(LEADER, 2);
    const uint64_t timeout_ns = wait_ns();
    core.now_ns += ELECTION_MIN_NS;
    assert_true(grants_pre_vote(2, id(2, 3)));
    assert_int_equal(wait_ns(), timeout_ns);
    core_elapse(1);
    assert_true(grants_pre_vote(2, id(2, 3)));
    assert_int_equal(wait_ns(), timeout_ns - 1);
}

/* B13 */
static void evidence_outlasts_the_last_messages_but_not_a_leader_that_lives(void **state)
{
    (void)state;
    lose_leader(2);
    core_elapse(1);
    hear_leader(1000);
    assert_int_equal(wait_ns(), 1);
    for (uint32_t i = 1; i <= ELECTION_MAX_NS / HEARTBEAT_NS; i++) {
        core_elapse(HEARTBEAT_NS);
        hear_leader(1000 + i);
    }
    assert_int_equal(raft_counters(core.raft)->pre_votes_started, 2);
    assert_in_range(wait_ns(), ELECTION_MIN_NS, ELECTION_MAX_NS);
    core_elapse(ELECTION_MIN_NS - 1);
    assert_false(grants_pre_vote(2, id(2, 3)));
}

/* B13 */
static void evidence_does_not_count_against_the_next_leader(void **state)
{
    (void)state;
    lose_leader(2);
    core_follow(2, 3);
    assert_in_range(wait_ns(), ELECTION_MIN_NS, ELECTION_MAX_NS);
    assert_false(grants_pre_vote(3, id(2, 3)));
}

static bool follows_leader(void)
{
    static uint64_t token = 1000;
    hear_leader(token++);
    return core_sent(RAFT_APPEND_REPLY, LEADER) != nullptr;
}

/* The leader is silent, and node 2 has got this node's pre-vote. */
static void grant_pre_vote(void)
{
    core_follow(LEADER, 2);
    core.now_ns += ELECTION_MIN_NS;
    assert_true(grants_pre_vote(2, id(2, 3)));
}

/* B14 */
static void voter_follows_the_leader_again_when_the_repeats_stop(void **state)
{
    (void)state;
    grant_pre_vote();
    assert_int_equal(raft_leader(core.raft), RAFT_NO_NODE); /* So the caller drops entries. */
    core.now_ns += AWAITED_NS - 1;
    assert_false(follows_leader());
    core.now_ns++;
    assert_true(follows_leader());
    assert_false(grants_pre_vote(2, id(2, 3)));
    assert_true(follows_leader());
}

/* How long the voter ignores a leader that is back, while node 2 repeats its PRE_VOTE. */
static uint64_t ignored_ns(uint64_t token)
{
    struct raft_message repeat = core_message(RAFT_PRE_VOTE, 2, 3);
    repeat.token = token;
    repeat.vote.last = id(2, 3);
    const uint64_t back_ns = core.now_ns;
    while (!follows_leader() && core.now_ns - back_ns < STALL_NS) {
        core.now_ns += HEARTBEAT_NS;
        core_receive(&repeat);
    }
    return core.now_ns - back_ns;
}

/* B14: otherwise a node that only sends would cost the leader its quorum. */
static void pre_candidate_holds_a_voter_for_half_a_timeout_after_each_loss(void **state)
{
    (void)state;
    grant_pre_vote();
    assert_int_equal(ignored_ns(7), ELECTION_MIN_NS / 2);
    core.now_ns += ELECTION_MIN_NS;
    assert_true(grants_pre_vote(2, id(2, 3)));
    assert_int_equal(ignored_ns(7), ELECTION_MIN_NS / 2);
}

/* B14 */
static void candidate_holds_a_voter_while_it_writes_but_not_against_the_next_leader(void **state)
{
    (void)state;
    grant_pre_vote();
    assert_int_equal(ignored_ns(0), STALL_NS);
    core_follow(3, 3);
    assert_non_null(core_sent(RAFT_APPEND_REPLY, 3));
}

/* B14 */
static void node_repeats_its_pre_vote_until_its_own_vote_is_durable(void **state)
{
    (void)state;
    lose_leader(2);
    core_grant(RAFT_PRE_VOTE, 2);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_non_null(core_sent(RAFT_PRE_VOTE, 2));
    core_grant(RAFT_PRE_VOTE, 3);
    core_grant(RAFT_PRE_VOTE, 4);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    assert_int_equal(core_sent(RAFT_PRE_VOTE, 2)->term, 3);
    assert_int_equal(core_sent(RAFT_PRE_VOTE, 2)->token, 0);
    assert_null(core_sent(RAFT_VOTE, 2));
    core_elapse(HEARTBEAT_NS);
    core_state_durable();
    core_drain();
    assert_null(core_sent(RAFT_PRE_VOTE, 2));
    assert_non_null(core_sent(RAFT_VOTE, 2));
}

/* B14: its voters ignore the leader, so it must not give up. */
static void pre_candidate_with_a_quorum_ignores_the_leader(void **state)
{
    (void)state;
    for (uint64_t term = 2; raft_role(core.raft) != RAFT_PRE_CANDIDATE; term += 2) {
        assert_true(term < 100);
        lose_leader(term);
        core_grant(RAFT_PRE_VOTE, 2);
        core_grant(RAFT_PRE_VOTE, 3);
    }
    assert_false(follows_leader());
    core_elapse(HEARTBEAT_NS);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
}

/* B12: that voter may have been sticky only because its last heartbeat came later. */
static void first_round_asks_a_voter_that_has_refused_again_and_later_rounds_do_not(void **state)
{
    (void)state;
    lose_leader(2);
    for (uint32_t round = 0; round < 2; round++) {
        struct raft_message refusal = core_reply(core_sent(RAFT_PRE_VOTE, 2), false);
        refusal.term = 2;
        core_receive(&refusal);
        core_elapse(HEARTBEAT_NS);
        core_drain();
        assert_int_equal(core_sent(RAFT_PRE_VOTE, 2) != nullptr, round == 0);
        core_elapse(ELECTION_MAX_NS);
        core_drain();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(candidate_waits_for_its_disk_and_as_long_for_those_of_the_voters, start),
        CORE_TEST(pre_candidate_reports_no_write_of_the_past, start),
        CORE_TEST(voter_waits_longer_with_each_failed_term_until_it_has_a_leader, start),
        CORE_TEST(first_round_yields_to_a_longer_log_and_asks_a_shorter_one_again_once, start),
        CORE_TEST(node_that_yields_at_once_still_shows_that_it_has_lost_the_leader, start),
        CORE_TEST(quorum_waits_for_a_silent_voter_only_if_that_has_the_higher_rank, start),
        CORE_TEST(only_the_first_grant_restarts_the_timeout, start),
        CORE_TEST(evidence_outlasts_the_last_messages_but_not_a_leader_that_lives, start),
        CORE_TEST(evidence_does_not_count_against_the_next_leader, start),
        CORE_TEST(voter_follows_the_leader_again_when_the_repeats_stop, start),
        CORE_TEST(pre_candidate_holds_a_voter_for_half_a_timeout_after_each_loss, start),
        CORE_TEST(candidate_holds_a_voter_while_it_writes_but_not_against_the_next_leader, start),
        CORE_TEST(node_repeats_its_pre_vote_until_its_own_vote_is_durable, start),
        CORE_TEST(pre_candidate_with_a_quorum_ignores_the_leader, start),
        CORE_TEST(first_round_asks_a_voter_that_has_refused_again_and_later_rounds_do_not, start),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
