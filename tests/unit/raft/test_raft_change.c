/* test_raft_change.c: the limits of changes of the members (rule I8), and cases that the scripts
 * of tests/trace/ cannot show. */
#include "engine/base/level.h"
#include "tests/unit/raft/core_fixture.h"

static struct raft_configuration next;

static enum raft_change_outcome prepare(enum raft_change_kind kind, uint8_t node, uint8_t old)
{
    const struct raft_change change = {kind, node, old, kind == RAFT_ADD ? 100u + node : 0};
    return raft_change_prepare(core.raft, &change, &next);
}

/* Propose `next`. All members acknowledge it. */
static void commit(void)
{
    assert_true(configuration_is_valid(&next));
    assert_int_equal(core_propose(&next), RAFT_ACCEPTED);
    core_settle();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    for (uint32_t i = 1; i < next.member_count; i++) {
        core_acknowledge(next.members[i].id, raft_last(core.raft).index);
    }
    assert_int_equal(raft_commit_index(core.raft), raft_last(core.raft).index);
}

static void eighth_voter_is_refused_but_may_replace_one(void **state)
{
    (void)state;
    core_lead_and_commit();
    for (uint8_t node = 4; node <= 8; node++) {
        assert_int_equal(prepare(RAFT_ADD, node, 0), RAFT_CHANGE_OK);
        commit();
        if (node <= VOTERS_MAX) {
            assert_int_equal(prepare(RAFT_PROMOTE, node, 0), RAFT_CHANGE_OK);
            commit();
        }
    }
    assert_int_equal(prepare(RAFT_PROMOTE, 8, 0), RAFT_CHANGE_TOO_MANY_VOTERS);
    assert_int_equal(prepare(RAFT_REPLACE, 8, 2), RAFT_CHANGE_OK);
    assert_int_equal(next.outgoing, 0x0fe);
    assert_int_equal(next.voters, 0x1fa);
    commit();
    core_drain();
    const struct raft_effect *create = core_effect(RAFT_EFFECT_CREATE_ENTRY);
    assert_int_equal(create->create.what, RAFT_CREATE_LEAVE_JOINT);
    assert_int_equal(configuration_members(&create->create.configuration), 0x1fa);
    assert_true(configuration_is_valid(&create->create.configuration));
}

static void seventeenth_member_is_refused(void **state)
{
    (void)state;
    core_lead_and_commit();
    for (uint8_t node = NODE_ID_MAX; node > NODE_ID_MAX - (NODES_MAX - 3); node--) {
        assert_int_equal(prepare(RAFT_ADD, node, 0), RAFT_CHANGE_OK);
        commit();
    }
    assert_int_equal(prepare(RAFT_ADD, 4, 0), RAFT_CHANGE_TOO_MANY_MEMBERS);
    assert_int_equal(prepare(RAFT_REMOVE, NODE_ID_MAX, 0), RAFT_CHANGE_OK);
    commit();
    assert_int_equal(prepare(RAFT_ADD, 4, 0), RAFT_CHANGE_OK);
}

/* I14. Node 3 answers, but gets no further. */
static void change_is_refused_until_the_new_quorum_has_caught_up(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t old_index = raft_last(core.raft).index;
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    for (uint32_t i = 0; i < 30; i++) {
        core_elapse(HEARTBEAT_NS);
        core_settle();
        core_acknowledge(2, raft_last(core.raft).index);
        core_acknowledge(3, old_index);
    }
    assert_true(set_has(raft_working_members(core.raft), 3));
    assert_int_equal(prepare(RAFT_REMOVE, 2, 0), RAFT_CHANGE_NO_QUORUM);
    assert_int_equal(prepare(RAFT_REMOVE, 1, 0), RAFT_CHANGE_NO_QUORUM);
    assert_int_equal(prepare(RAFT_REMOVE, 3, 0), RAFT_CHANGE_OK);
    for (uint32_t i = 0; i < 2; i++) {
        core_elapse(HEARTBEAT_NS);
        core_settle();
        core_acknowledge(3, raft_last(core.raft).index);
    }
    assert_int_equal(prepare(RAFT_REMOVE, 2, 0), RAFT_CHANGE_OK);
}

/* I4. The caller may lack room for the entry at first. */
static void end_of_a_joint_configuration_is_due_again_with_the_next_heartbeat(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_int_equal(prepare(RAFT_ADD, 4, 0), RAFT_CHANGE_OK);
    commit();
    assert_int_equal(prepare(RAFT_REPLACE, 4, 3), RAFT_CHANGE_OK);
    commit();
    core_drain();
    assert_int_equal(core_count(RAFT_EFFECT_CREATE_ENTRY), 1);
    assert_int_equal(prepare(RAFT_REMOVE, 2, 0), RAFT_CHANGE_IN_PROGRESS);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    assert_int_equal(core_count(RAFT_EFFECT_CREATE_ENTRY), 1);
}

/* I10. Learners may elect one of themselves by their files, before they hear of the cluster. */
static void learner_that_leads_with_an_empty_log_is_not_followed(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_int_equal(prepare(RAFT_ADD, 4, 0), RAFT_CHANGE_OK);
    commit();
    struct raft_message append = core_append(4, id(0, 0));
    append.term = 9;
    core_receive(&append);
    assert_true(raft_is_leader(core.raft));
    append.append.prev = id(8, 7); /* It was promoted while this node was away. */
    core_receive(&append);
    assert_int_equal(raft_leader(core.raft), 4);
}

/* Node 2 reports a committed configuration with these voters, far above node 1's log. */
static void report_voters(raft_set voters)
{
    struct raft_report report = {
        .configuration = {.index = 94, .voters = voters, .level = LEVEL_MEMBERS},
        .sender = {2, core_message(RAFT_APPEND, 2, 1).from_store},
        .committed = true};
    struct raft_configuration *reported = &report.configuration;
    for (; voters != 0; voters &= voters - 1) {
        uint8_t node = set_first(voters);
        reported->members[reported->member_count++] =
            (struct raft_member){node, core_message(RAFT_APPEND, node, 1).from_store};
    }
    const struct raft_event event = {
        .kind = RAFT_EVENT_REPORT, .now_ns = core.now_ns, .report = &report};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

/* Voter 3 led term 9 with an empty log before it joined. Node 2 leads the cluster in that term. */
static void assert_late_heartbeat_is_ignored(void)
{
    struct raft_message late = core_append(3, id(0, 0));
    struct raft_message append = core_append(2, id(9, 95));
    late.term = 9;
    append.term = 9;
    core_receive(&late);
    core_receive(&append);
    core_receive(&late);
    assert_int_equal(raft_leader(core.raft), 2);
    assert_int_equal(raft_counters(core.raft)->protocol_violations, 0);
}

static void member_ignores_a_late_heartbeat_of_a_leader_without_entries(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_late_heartbeat_is_ignored();
}

static void joiner_ignores_a_late_heartbeat_of_a_leader_without_entries(void **state)
{
    (void)state;
    report_voters(set_of(2) | set_of(3));
    assert_late_heartbeat_is_ignored();
}

/* Each new term would restart the election timeout, so this node might never campaign. */
static void candidate_without_entries_raises_no_term_after_a_commit(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_follow(2, 9);
    core_elapse(ELECTION_MAX_NS);
    struct raft_message vote = core_vote_request(3, 10, id(0, 0));
    core_receive(&vote);
    assert_int_equal(raft_term(core.raft), 9);
    vote.vote.last = id(1, 1);
    core_receive(&vote);
    assert_int_equal(raft_term(core.raft), 10);
}

static void joiner_elects_no_candidate_without_entries(void **state)
{
    (void)state;
    report_voters(set_of(2) | set_of(3));
    core_elapse(ELECTION_MAX_NS);
    struct raft_message request = core_vote_request(3, 9, id(0, 0));
    core_receive(&request);
    request.kind = RAFT_PRE_VOTE;
    core_receive(&request);
    core_drain();
    assert_int_equal(raft_term(core.raft), 0);
    assert_int_equal(core_count(RAFT_EFFECT_SEND), 0);
    request.vote.last = id(1, 94);
    core_receive(&request);
    core_drain();
    assert_true(core_sent(RAFT_PRE_VOTE_REPLY, 3)->vote_reply.granted);
}

/* I15. Node 2 may run on a disk from the time when it was alone. */
static void voter_campaigns_although_an_only_voter_reports_its_removal(void **state)
{
    (void)state;
    report_voters(set_of(2));
    assert_true(raft_is_removed(core.raft));
    core_lead();
    assert_false(raft_is_removed(core.raft));
}

static void proven_removal_holds_when_one_voter_remains(void **state)
{
    (void)state;
    report_voters(set_of(2) | set_of(3));
    report_voters(set_of(2));
    core_elapse(ELECTION_MAX_NS);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(eighth_voter_is_refused_but_may_replace_one, core_three_nodes),
        CORE_TEST(seventeenth_member_is_refused, core_three_nodes),
        CORE_TEST(change_is_refused_until_the_new_quorum_has_caught_up, core_three_nodes),
        CORE_TEST(end_of_a_joint_configuration_is_due_again_with_the_next_heartbeat,
                  core_three_nodes),
        CORE_TEST(learner_that_leads_with_an_empty_log_is_not_followed, core_three_nodes),
        CORE_TEST(member_ignores_a_late_heartbeat_of_a_leader_without_entries, core_three_nodes),
        CORE_TEST(joiner_ignores_a_late_heartbeat_of_a_leader_without_entries,
                  core_three_new_nodes),
        CORE_TEST(candidate_without_entries_raises_no_term_after_a_commit, core_three_nodes),
        CORE_TEST(joiner_elects_no_candidate_without_entries, core_three_new_nodes),
        CORE_TEST(voter_campaigns_although_an_only_voter_reports_its_removal, core_three_nodes),
        CORE_TEST(proven_removal_holds_when_one_voter_remains, core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
