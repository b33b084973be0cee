/* test_raft_rolled_back.c: nodes whose disk lost writes that they had acknowledged (rule M7). */
#include "tests/unit/raft/core_fixture.h"

static void reply_as(uint64_t incarnation, struct raft_message reply)
{
    reply.from_incarnation = incarnation;
    core_receive(&reply);
}

/* `incarnation` of `peer` acknowledges up to `index` in reply to the next heartbeat. */
static void acknowledge(uint8_t peer, uint64_t incarnation, uint64_t index)
{
    struct raft_message append = core_heartbeat(peer);
    reply_as(incarnation, core_ack(&append, true, index));
}

/* `incarnation` of node 2 replies to the next heartbeat that its log ends with `last`. */
static void
reply_with_log_end(uint64_t incarnation, struct entry_id last, struct entry_id threshold)
{
    struct raft_message append = core_heartbeat(2);
    struct raft_message reply = core_ack(&append, false, 0);
    reply.append_reply.threshold = threshold;
    reply.append_reply.hint = last;
    reply_as(incarnation, reply);
}

static void reply_without_entry_4(uint64_t incarnation, struct entry_id threshold)
{
    reply_with_log_end(incarnation, id(2, 3), threshold);
}

/* Node 1 leads. Node 2 has acknowledged entry 4, restarts as incarnation 2, and lacks that entry.
 */
static void restart_without_entry_4(struct entry_id threshold)
{
    core_lead_and_commit();
    reply_without_entry_4(2, threshold); /* The restart begins a new stream. */
    reply_without_entry_4(2, threshold);
}

static void roll_back(void)
{
    restart_without_entry_4(id(0, 0));
}

/* M7 */
static void acknowledgements_of_a_rolled_back_peer_do_not_count(void **state)
{
    (void)state;
    roll_back();
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    acknowledge(2, 2, 5);
    assert_int_equal(raft_commit_index(core.raft), 4);
    assert_true(raft_replication(core.raft, 2).active); /* It still gets what it lacks. */
    acknowledge(3, 1, 5);
    assert_int_equal(raft_commit_index(core.raft), 5);
}

static void votes_of_a_rolled_back_peer_do_not_count(void **state)
{
    (void)state;
    roll_back();
    for (uint32_t i = 0; i < 40 && raft_is_leader(core.raft); i++) { /* No node replies. */
        core_elapse(HEARTBEAT_NS);
        core_settle();
    }
    assert_false(raft_is_leader(core.raft));
    core_pre_campaign();
    reply_as(2, core_reply(core_sent(RAFT_PRE_VOTE, 2), true));
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    core_grant(RAFT_PRE_VOTE, 3);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
}

static void peer_that_reports_its_loss_is_not_rolled_back(void **state)
{
    (void)state;
    restart_without_entry_4(id(3, 4));
    assert_int_equal(raft_rolled_back(core.raft), 0);
    struct raft_message append = core_heartbeat(2);
    assert_int_equal(append.append.heard_incarnation, 2);
    reply_as(2, core_ack(&append, true, append.append.prev.index));
    assert_true(raft_replication(core.raft, 2).active);
}

/* This is an old copy of a disk that had a vote threshold. It acknowledged later entries since. */
static void peer_whose_threshold_is_too_low_is_rolled_back(void **state)
{
    (void)state;
    restart_without_entry_4(id(2, 9));
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
}

/* The copy was made right before the incarnation that acknowledged, so its number is the same. */
static void old_copy_of_a_disk_is_detected_by_a_missing_entry(void **state)
{
    (void)state;
    core_lead_and_commit();
    reply_without_entry_4(1, id(0, 0));
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
}

static void peer_that_reported_its_loss_may_restart_before_it_catches_up(void **state)
{
    (void)state;
    restart_without_entry_4(id(3, 4));
    acknowledge(2, 2, 3); /* The threshold is met. */
    acknowledge(2, 3, 3); /* The restart begins a new stream, which probes entry 4. */
    reply_without_entry_4(3, id(0, 0));
    assert_int_equal(raft_rolled_back(core.raft), 0);
}

static void late_mismatch_does_not_prove_a_rollback(void **state)
{
    (void)state;
    core_lead();
    struct raft_message append = core_heartbeat(2);
    struct raft_message late = core_ack(&append, false, 0);
    late.append_reply.hint = id(1, 2);
    struct raft_message reply = core_ack(&append, false, 4);
    core_receive(&reply);
    core_receive(&late);
    assert_int_equal(raft_rolled_back(core.raft), 0);
}

static void old_copy_of_a_disk_is_detected_by_its_incarnation(void **state)
{
    (void)state;
    core_lead_and_commit();
    struct raft_message append = core_heartbeat(2);
    reply_as(7, core_ack(&append, true, 4));
    reply_as(6, core_ack(&append, true, 4)); /* This one is only late. */
    assert_int_equal(raft_rolled_back(core.raft), 0);
    acknowledge(2, 6, 4);
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    assert_int_equal(raft_counters(core.raft)->rollbacks, 1);
}

static void rolled_back_peer_does_not_confirm_leadership(void **state)
{
    (void)state;
    roll_back();
    struct raft_event read = {.kind = RAFT_EVENT_READ, .now_ns = core.now_ns};
    assert_int_equal(core_step(&read), RAFT_ACCEPTED);
    uint64_t ticket = raft_read_ticket(core.raft);
    acknowledge(2, 2, 4);
    assert_int_equal(raft_read_state(core.raft, ticket), RAFT_READ_PENDING);
    acknowledge(3, 1, 4);
    assert_int_equal(raft_read_state(core.raft, ticket), RAFT_READ_CONFIRMED);
    for (uint32_t i = 0; i < 40 && raft_is_leader(core.raft); i++) { /* Only node 2 replies. */
        core_elapse(HEARTBEAT_NS);
        core_settle();
        if (raft_is_leader(core.raft)) {
            reply_as(2, core_ack(core_sent(RAFT_APPEND, 2), true, 4));
        }
    }
    assert_false(raft_is_leader(core.raft));
}

static void leadership_is_not_transferred_to_a_rolled_back_peer(void **state)
{
    (void)state;
    roll_back();
    acknowledge(2, 2, 4);
    core_event(RAFT_EVENT_TRANSFER);
    assert_int_equal(raft_transfer_target(core.raft), 3);
}

static void every_append_reports_rolled_back_nodes(void **state)
{
    (void)state;
    roll_back();
    for (uint8_t peer = 2; peer <= 3; peer++) {
        assert_int_equal(core_heartbeat(peer).append.rolled_back, set_of(2));
    }
}

static void restarted_peer_is_readmitted_when_it_has_caught_up(void **state)
{
    (void)state;
    roll_back();
    acknowledge(2, 2, 4);
    acknowledge(3, 1, 4);
    assert_int_equal(raft_rolled_back(core.raft), set_of(2)); /* It has not restarted. */
    acknowledge(2, 3, 0);
    acknowledge(2, 3, 4);
    /* No quorum has confirmed the leadership since the restart. */
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    acknowledge(3, 1, 4);
    core_settle(); /* Node 3 has, and gets the report of the readmission at once. */
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    assert_non_null(core_sent(RAFT_APPEND, 3));
    assert_int_equal(core_sent(RAFT_APPEND, 3)->append.rolled_back, 0);
    acknowledge(2, 3, 4); /* Its own reply does not count for that quorum. */
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    acknowledge(3, 1, 4);
    assert_int_equal(raft_rolled_back(core.raft), 0);
    assert_int_equal(raft_counters(core.raft)->readmitted, 1);
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_settle();
    acknowledge(2, 3, 5);
    assert_int_equal(raft_commit_index(core.raft), 5);
}

static void restarted_peer_is_not_readmitted_before_it_has_caught_up(void **state)
{
    (void)state;
    roll_back();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_settle();
    acknowledge(2, 3, 0);
    acknowledge(3, 1, 4);
    acknowledge(2, 3, 4);
    acknowledge(3, 1, 4);
    /* The leader had entry 5 when it heard of the restart. */
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    acknowledge(2, 3, 5);
    acknowledge(3, 1, 4);
    assert_int_equal(raft_rolled_back(core.raft), 0);
}

static void peer_that_rolls_back_again_must_restart_again(void **state)
{
    (void)state;
    roll_back();
    acknowledge(2, 3, 0);
    acknowledge(2, 3, 4);
    reply_without_entry_4(3, id(0, 0));
    assert_int_equal(raft_counters(core.raft)->rollbacks, 2);
    acknowledge(2, 3, 4);
    acknowledge(3, 1, 4);
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
}

static void leader_replicates_to_the_older_incarnation_of_an_old_copy(void **state)
{
    (void)state;
    core_lead();
    acknowledge(2, 7, 4);
    acknowledge(3, 1, 4);
    acknowledge(2, 6, 4);
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    acknowledge(2, 6, 4);
    assert_true(raft_replication(core.raft, 2).active);
    acknowledge(2, 7, 0); /* The old copy restarts, as another incarnation 7. */
    acknowledge(2, 7, 4);
    acknowledge(3, 1, 4);
    acknowledge(3, 1, 4);
    assert_int_equal(raft_rolled_back(core.raft), 0);
}

/* Node 2 leads, and reports these nodes as rolled back. */
static void receive_report(uint64_t token, raft_set rolled_back)
{
    struct raft_message append = core_append(2, id(2, 3));
    append.token = token;
    append.append.rolled_back = rolled_back;
    core.now_ns +=
        UINT64_C(3) * HEARTBEAT_NS; /* The node may have granted a pre-vote (rule B14). */
    core_receive(&append);
    core_settle();
    assert_int_equal(raft_rolled_back(core.raft), rolled_back);
}

static void rolled_back_node_neither_votes_nor_campaigns(void **state)
{
    (void)state;
    receive_report(1, set_of(1));
    for (uint32_t i = 0; i < 10; i++) {
        core_time_out();
        core_settle();
        assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    }
    struct raft_message request = core_vote_request(3, raft_term(core.raft) + 1, id(2, 3));
    request.kind = RAFT_PRE_VOTE;
    core_receive(&request);
    core_settle();
    assert_false(core_sent(RAFT_PRE_VOTE_REPLY, 3)->vote_reply.granted);
    request.kind = RAFT_VOTE;
    core_receive(&request);
    core_settle();
    assert_false(core_sent(RAFT_VOTE_REPLY, 3)->vote_reply.granted);
}

/* The threshold outlives a restart. */
static void rolled_back_node_sets_its_threshold_to_the_commit_index(void **state)
{
    (void)state;
    struct raft_message append = core_append(2, id(2, 3));
    append.append.commit_index = 9;
    append.append.rolled_back = set_of(1);
    core_receive(&append);
    core_drain();
    const struct raft_effect *write = core_effect(RAFT_EFFECT_WRITE_STATE);
    assert_non_null(write);
    assert_int_equal(write->write_state.vote_threshold.term, append.term);
    assert_int_equal(write->write_state.vote_threshold.index, 9);
    core_state_durable();
    append.token++;
    append.append.commit_index = 12; /* The report is the same. */
    core_receive(&append);
    assert_int_equal(raft_vote_threshold(core.raft).index, 9);
}

/* A new leader may not know yet that the lost entries are committed, and a vote of this term may be
 * lost too. */
static void rolled_back_node_sets_a_threshold_without_a_commit_index(void **state)
{
    (void)state;
    struct raft_message append = core_append(2, id(2, 3));
    append.term = 3;
    append.append.rolled_back = set_of(1);
    core_receive(&append);
    core_settle();
    assert_int_equal(raft_vote_threshold(core.raft).term, 3);
    assert_int_equal(raft_vote_threshold(core.raft).index, 1);
    /* After a restart the node knows neither the leader nor its vote. */
    core.recovered.hard.term = 3;
    core.recovered.hard.vote_threshold = raft_vote_threshold(core.raft);
    core.config.incarnation++;
    core_start();
    struct raft_message request = core_vote_request(3, 3, id(2, 3));
    core_receive(&request);
    core_settle();
    assert_false(core_sent(RAFT_VOTE_REPLY, 3)->vote_reply.granted);
}

static void threshold_of_a_later_term_replaces_one_with_the_same_index(void **state)
{
    (void)state;
    core_prepare(3);
    core.recovered.hard.vote_threshold = id(1, 9);
    core_start();
    receive_report(1, 0); /* The term becomes durable. */
    struct raft_message append = core_append(2, id(2, 3));
    append.token = 2;
    append.append.commit_index = 9;
    append.append.rolled_back = set_of(1);
    core_receive(&append);
    core_drain();
    const struct raft_effect *write = core_effect(RAFT_EFFECT_WRITE_STATE);
    assert_non_null(write);
    assert_int_equal(write->write_state.vote_threshold.term, append.term);
    assert_int_equal(write->write_state.vote_threshold.index, 9);
    core_state_durable();
}

static void voter_passes_the_leaders_report_on_to_candidates(void **state)
{
    (void)state;
    receive_report(1, set_of(3));
    core_elapse(core.config.election_max_ns);
    core_settle();
    struct raft_message request = core_vote_request(3, raft_term(core.raft) + 1, id(2, 3));
    core_receive(&request);
    core_settle();
    assert_null(core_sent(RAFT_VOTE_REPLY, 3)); /* A rolled-back candidate gets no reply. */
    assert_int_equal(raft_counters(core.raft)->rolled_back_ignored, 1);
    request = core_vote_request(2, raft_term(core.raft) + 1, id(2, 3));
    core_receive(&request);
    core_settle();
    assert_true(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.granted);
    assert_int_equal(core_sent(RAFT_VOTE_REPLY, 2)->vote_reply.rolled_back, set_of(3));
}

static void follower_adopts_the_readmission_of_a_node(void **state)
{
    (void)state;
    receive_report(1, set_of(3));
    receive_report(2, 0);
}

/* It ignores what the report says of itself. */
static void candidate_adopts_the_newest_report_of_its_voters(void **state)
{
    (void)state;
    core_campaign();
    struct raft_message yes = core_reply(core_sent(RAFT_VOTE, 2), true);
    yes.vote_reply.rolled_back = set_of(1) | set_of(2);
    yes.vote_reply.rolled_back_term = 2;
    yes.vote_reply.rolled_back_token = 7;
    core_receive(&yes);
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
    yes = core_reply(core_sent(RAFT_VOTE, 3), true);
    yes.vote_reply.rolled_back_term = 2;
    yes.vote_reply.rolled_back_token = 6;
    core_receive(&yes);
    assert_true(raft_is_leader(core.raft));
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
}

/* It may know an earlier incarnation than the rolled-back one. */
static void new_leader_waits_for_a_restart_that_it_sees(void **state)
{
    (void)state;
    core_campaign();
    struct raft_message yes = core_reply(core_sent(RAFT_VOTE, 3), true);
    yes.vote_reply.rolled_back = set_of(2);
    yes.vote_reply.rolled_back_term = 2;
    core_receive(&yes);
    core_settle();
    assert_true(raft_is_leader(core.raft));
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    for (uint32_t i = 0; i < 4; i++) { /* Incarnation 2 may be the rolled-back one. */
        acknowledge(2, 2, 3);
        acknowledge(3, 1, 3);
    }
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
    for (uint32_t i = 0; i < 4; i++) {
        acknowledge(2, 3, 3);
        acknowledge(3, 1, 3);
    }
    assert_int_equal(raft_rolled_back(core.raft), 0);
}

static bool answers_pre_vote_of_node_3(uint64_t incarnation)
{
    struct raft_message request = core_vote_request(3, raft_term(core.raft) + 1, id(2, 3));
    request.kind = RAFT_PRE_VOTE;
    reply_as(incarnation, request);
    core_settle();
    return core_sent(RAFT_PRE_VOTE_REPLY, 3) != nullptr;
}

/* The copy of its disk is several starts old. */
static void follower_hears_a_readmitted_node_in_an_older_incarnation(void **state)
{
    (void)state;
    assert_true(answers_pre_vote_of_node_3(7));
    receive_report(1, 0);
    assert_false(answers_pre_vote_of_node_3(3));
    receive_report(2, set_of(3));
    receive_report(3, 0);
    assert_true(answers_pre_vote_of_node_3(4));
}

static void follower_that_missed_the_readmission_follows_that_node(void **state)
{
    (void)state;
    assert_true(answers_pre_vote_of_node_3(7));
    struct raft_message append = core_append(3, id(2, 3));
    append.term = raft_term(core.raft) + 1;
    reply_as(4, append);
    assert_int_equal(raft_leader(core.raft), 3);
}

/* Node 2 knows that node 3 was readmitted, and node 1 does not. */
static void newer_report_readmits_the_vote_of_a_node(void **state)
{
    (void)state;
    assert_true(answers_pre_vote_of_node_3(7));
    receive_report(1, set_of(3));
    core_pre_campaign();
    struct raft_message no = core_reply(core_sent(RAFT_PRE_VOTE, 2), false);
    no.term = raft_term(core.raft);
    no.vote_reply.rolled_back_term = raft_term(core.raft);
    no.vote_reply.rolled_back_token = 2;
    core_receive(&no);
    assert_int_equal(raft_rolled_back(core.raft), 0);
    core_grant(RAFT_PRE_VOTE, 3);
    assert_int_equal(raft_role(core.raft), RAFT_CANDIDATE);
}

/* Node 2 acknowledges entry 1 or 2, both of term 1. Then the leader commits and trims entry 4.
 * Returns the last APPEND that node 2 has received. */
static struct raft_message trim_ahead_of_node_2(uint64_t acknowledged_index)
{
    core_lead();
    reply_with_log_end(1, id(1, 1), id(0, 0));
    struct raft_message append = core_heartbeat(2);
    core_answer(&append, true, acknowledged_index);
    acknowledge(3, 1, 4);
    core_settle();
    core_trim(id(3, 4));
    return append;
}

static void restart_without_entry_2(struct entry_id threshold)
{
    for (uint32_t i = 0; i < 2; i++) { /* The restart begins a new stream. */
        reply_with_log_end(2, id(1, 1), threshold);
    }
}

static void peer_may_report_the_loss_of_an_entry_that_was_trimmed_since(void **state)
{
    (void)state;
    (void)trim_ahead_of_node_2(2);
    restart_without_entry_2(id(1, 2));
    assert_int_equal(raft_rolled_back(core.raft), 0);
}

static void peer_may_report_the_loss_of_an_entry_that_it_acknowledged_after_a_trim(void **state)
{
    (void)state;
    struct raft_message append = trim_ahead_of_node_2(1);
    core_answer(&append, true, 2);
    restart_without_entry_2(id(1, 2));
    assert_int_equal(raft_rolled_back(core.raft), 0);
}

static void peer_whose_threshold_is_below_a_trimmed_entry_is_rolled_back(void **state)
{
    (void)state;
    struct raft_message append = trim_ahead_of_node_2(1);
    core_answer(&append, true, 2);
    restart_without_entry_2(id(1, 1));
    assert_int_equal(raft_rolled_back(core.raft), set_of(2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(acknowledgements_of_a_rolled_back_peer_do_not_count, core_three_nodes),
        CORE_TEST(votes_of_a_rolled_back_peer_do_not_count, core_three_nodes),
        CORE_TEST(peer_that_reports_its_loss_is_not_rolled_back, core_three_nodes),
        CORE_TEST(peer_whose_threshold_is_too_low_is_rolled_back, core_three_nodes),
        CORE_TEST(old_copy_of_a_disk_is_detected_by_a_missing_entry, core_three_nodes),
        CORE_TEST(peer_that_reported_its_loss_may_restart_before_it_catches_up, core_three_nodes),
        CORE_TEST(late_mismatch_does_not_prove_a_rollback, core_three_nodes),
        CORE_TEST(old_copy_of_a_disk_is_detected_by_its_incarnation, core_three_nodes),
        CORE_TEST(rolled_back_peer_does_not_confirm_leadership, core_three_nodes),
        CORE_TEST(leadership_is_not_transferred_to_a_rolled_back_peer, core_three_nodes),
        CORE_TEST(every_append_reports_rolled_back_nodes, core_three_nodes),
        CORE_TEST(restarted_peer_is_readmitted_when_it_has_caught_up, core_three_nodes),
        CORE_TEST(restarted_peer_is_not_readmitted_before_it_has_caught_up, core_three_nodes),
        CORE_TEST(peer_that_rolls_back_again_must_restart_again, core_three_nodes),
        CORE_TEST(leader_replicates_to_the_older_incarnation_of_an_old_copy, core_three_nodes),
        CORE_TEST(rolled_back_node_neither_votes_nor_campaigns, core_three_nodes),
        CORE_TEST(rolled_back_node_sets_its_threshold_to_the_commit_index, core_three_nodes),
        CORE_TEST(rolled_back_node_sets_a_threshold_without_a_commit_index, core_three_nodes),
        CORE_TEST(threshold_of_a_later_term_replaces_one_with_the_same_index, core_three_nodes),
        CORE_TEST(voter_passes_the_leaders_report_on_to_candidates, core_three_nodes),
        CORE_TEST(follower_adopts_the_readmission_of_a_node, core_three_nodes),
        CORE_TEST(candidate_adopts_the_newest_report_of_its_voters, core_three_nodes),
        CORE_TEST(new_leader_waits_for_a_restart_that_it_sees, core_three_nodes),
        CORE_TEST(follower_hears_a_readmitted_node_in_an_older_incarnation, core_three_nodes),
        CORE_TEST(follower_that_missed_the_readmission_follows_that_node, core_three_nodes),
        CORE_TEST(newer_report_readmits_the_vote_of_a_node, core_three_nodes),
        CORE_TEST(peer_may_report_the_loss_of_an_entry_that_was_trimmed_since, core_three_nodes),
        CORE_TEST(peer_may_report_the_loss_of_an_entry_that_it_acknowledged_after_a_trim,
                  core_three_nodes),
        CORE_TEST(peer_whose_threshold_is_below_a_trimmed_entry_is_rolled_back, core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
