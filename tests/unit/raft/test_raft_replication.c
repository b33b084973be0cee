/* test_raft_replication.c: a leader probes, replicates and commits (rules C, D, E, F; thesis 3.5,
 * 3.6). */
#include "tests/unit/raft/core_fixture.h"

/* The peer does not have the probed entry, and names `hint`. */
static void reply_mismatch(const struct raft_message *append, struct entry_id hint)
{
    struct raft_message ack = core_ack(append, false, 0);
    ack.append_reply.hint = hint;
    core_receive(&ack);
}

/* The same from a peer that reports, by its vote threshold, that it lost entries. */
static void reply_mismatch_and_loss(const struct raft_message *append, struct entry_id hint)
{
    struct raft_message ack = core_ack(append, false, 0);
    ack.append_reply.hint = hint;
    ack.append_reply.threshold = id(append->term, 1000);
    core_receive(&ack);
}

/* B9, F1 */
static void leader_does_not_commit_entries_of_an_older_term_alone(void **state)
{
    (void)state;
    core_lead(); /* The no-op of term 3 has index 4. */
    core_acks(3);
    assert_int_equal(raft_commit_index(core.raft), 0);
    core_acks(4);
    assert_int_equal(raft_commit_index(core.raft), 4);
    assert_int_equal(core_effect(RAFT_EFFECT_COMMIT)->commit.index, 4);
}

/* C2 */
static void acknowledgement_beyond_the_leaders_log_is_a_violation(void **state)
{
    (void)state;
    core_lead(); /* The last entry has index 4. */
    struct raft_message two = core_heartbeat(2);
    struct raft_message three = core_heartbeat(3);
    core_answer(&two, true, 5);
    core_answer(&three, true, UINT64_MAX);
    assert_int_equal(raft_counters(core.raft)->protocol_violations, 2);
    assert_int_equal(raft_replication(core.raft, 2).match_index, 0);
    assert_int_equal(raft_commit_index(core.raft), 0);
    two = core_heartbeat(2);
    core_answer(&two, true, 4);
    assert_int_equal(raft_replication(core.raft, 2).match_index, 4);
}

/* C7: also if a later reply names fewer entries. */
static void stream_begins_after_the_acknowledged_entries(void **state)
{
    (void)state;
    core_lead();
    struct raft_message append = core_heartbeat(2);
    struct raft_message ack = core_ack(&append, false, 4);
    ack.append_reply.verified_index = 4;
    core_receive(&ack);
    append = core_heartbeat(2);
    ack = core_ack(&append, true, 0);
    ack.append_reply.verified_index = 0;
    core_receive(&ack);
    assert_true(raft_replication(core.raft, 2).active);
    assert_true(raft_replication(core.raft, 2).next_index >
                raft_replication(core.raft, 2).match_index);
}

/* E1, F1 */
static void leader_commits_without_its_own_disk(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_drain(); /* The write never completes. */
    assert_int_equal(raft_durable_index(core.raft), 4);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    core_acknowledge(2, 5);
    assert_int_equal(raft_commit_index(core.raft), 4);
    core_acknowledge(3, 5);
    assert_int_equal(raft_commit_index(core.raft), 5);
    assert_int_equal(raft_durable_index(core.raft), 4);
}

/* E1 */
static void leader_counts_itself_when_its_write_is_durable(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_drain();
    struct raft_effect write = *core_effect(RAFT_EFFECT_WRITE_LOG);
    assert_int_equal(write.write_log.first_index, 5);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    core_answer(core_sent(RAFT_APPEND, 2), true, 5);
    assert_int_equal(raft_commit_index(core.raft), 4);
    core_log_durable(write.write_log.epoch, 5);
    assert_int_equal(raft_commit_index(core.raft), 5);
}

/* E1 */
static void only_voter_commits_when_its_write_is_durable(void **state)
{
    (void)state;
    core_prepare(1);
    core_start();
    core_campaign();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_drain();
    core_state_durable();
    core_log_durable(1, 3);
    core_drain();
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_LOG)->write_log.last_index, 4);
    assert_int_equal(raft_commit_index(core.raft), 0);
    core_log_durable(1, 4);
    assert_int_equal(raft_commit_index(core.raft), 4);
}

/* F2 */
static void leader_of_a_joint_configuration_commits_by_both_halves(void **state)
{
    (void)state;
    core_lead();
    core_elapse(HEARTBEAT_NS);
    core_settle();
    core_acknowledge(2, 4);
    assert_int_equal(raft_commit_index(core.raft), 0);
    core_acknowledge(4, 4);
    assert_int_equal(raft_commit_index(core.raft), 4);
}

/* F2 */
static void learner_does_not_count_for_a_commit(void **state)
{
    (void)state;
    core.recovered.configuration.voters = set_of(1) | set_of(2);
    core.recovered.configuration.learners = set_of(3);
    core_start();
    core_lead();
    struct raft_message three = core_heartbeat(3);
    struct raft_message two = core_heartbeat(2);
    core_answer(&three, true, 4);
    assert_int_equal(raft_commit_index(core.raft), 0);
    core_answer(&two, true, 4);
    assert_int_equal(raft_commit_index(core.raft), 4);
}

/* F3, C6 */
static void commit_and_match_index_never_fall(void **state)
{
    (void)state;
    core_lead_and_commit();
    struct raft_message append = core_heartbeat(2);
    struct raft_message ack = core_ack(&append, true, 2);
    core_receive(&ack);
    assert_int_equal(raft_replication(core.raft, 2).match_index, 4);
    assert_int_equal(raft_commit_index(core.raft), 4);
}

/* C6, N6 */
static void acknowledgement_of_an_older_stream_is_dropped(void **state)
{
    (void)state;
    core_lead();
    struct raft_message append = core_heartbeat(2);
    struct raft_message old = core_ack(&append, true, 4);
    old.append_reply.stream_number--;
    core_receive(&old);
    assert_int_equal(raft_replication(core.raft, 2).match_index, 0);
    assert_false(raft_replication(core.raft, 2).active);
    assert_int_equal(raft_counters(core.raft)->stale_session, 1);
}

/* N6 */
static void restarted_peer_gets_a_new_stream(void **state)
{
    (void)state;
    core_lead_and_commit();
    struct raft_replication before = raft_replication(core.raft, 2);
    assert_true(before.active);
    struct raft_message append = core_heartbeat(2);
    struct raft_message ack = core_ack(&append, true, 3);
    ack.from_incarnation = 2;
    core_receive(&ack);
    struct raft_replication after = raft_replication(core.raft, 2);
    assert_false(after.active);
    assert_true(after.stream_number > before.stream_number);
    assert_int_equal(after.match_index, 0);
    assert_int_equal(after.incarnation, 2);
    core_drain();
    assert_id(core_sent(RAFT_APPEND, 2)->append.prev, 3, 4);
}

/* C7, Q1 */
static void matched_probe_begins_the_stream_after_it(void **state)
{
    (void)state;
    core_lead();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    struct raft_message append = core_heartbeat(2);
    assert_id(append.append.prev, 2, 3);
    core_answer(&append, true, 1);
    struct raft_replication replication = raft_replication(core.raft, 2);
    assert_true(replication.active);
    assert_int_equal(replication.next_index, 4);
    assert_int_equal(replication.match_index, 1);
}

/* C8, C10 */
static void mismatch_causes_a_probe_of_the_hint_at_once(void **state)
{
    static const uint64_t log[] = {1, 1, 1, 4, 4, 5, 5, 6, 6, 6};
    (void)state;
    core_prepare_log(3, log, 10);
    core_start();
    core_lead();
    struct raft_message append = core_heartbeat(2);
    assert_id(append.append.prev, 6, 10);
    reply_mismatch(&append, id(3, 10)); /* The last log of figure 7 has no term above 3. */
    core_drain();
    assert_int_equal(core_count(RAFT_EFFECT_SEND), 1);
    append = *core_sent(RAFT_APPEND, 2);
    assert_id(append.append.prev, 1, 3);
    core_answer(&append, true, 3);
    assert_int_equal(raft_replication(core.raft, 2).next_index, 4);
}

/* C9 */
static void mismatch_of_an_earlier_probe_changes_nothing(void **state)
{
    (void)state;
    core_lead();
    struct raft_message first = core_heartbeat(2);
    reply_mismatch(&first, id(1, 2));
    core_drain();
    struct raft_message second = *core_sent(RAFT_APPEND, 2);
    assert_id(second.append.prev, 1, 2);
    reply_mismatch(&first, id(0, 0));
    core_drain();
    assert_int_equal(core.effect_count, 0);
    core_answer(&second, true, 2);
    reply_mismatch(&first, id(0, 0));
    reply_mismatch(&second, id(0, 0));
    assert_true(raft_replication(core.raft, 2).active);
    assert_int_equal(raft_replication(core.raft, 2).next_index, 3);
}

/* Q1: a reply to any probe of the same index counts. */
static void probe_is_repeated_with_every_heartbeat(void **state)
{
    (void)state;
    core_lead();
    struct raft_message first = core_heartbeat(2);
    core_drain();
    assert_null(core_sent(RAFT_APPEND, 2));
    struct raft_message second = core_heartbeat(2);
    assert_true(second.token > first.token);
    assert_id(second.append.prev, 2, 3);
    core_answer(&first, true, 3);
    assert_true(raft_replication(core.raft, 2).active);
}

/* Every log has the position before the first entry. */
static void probe_ends_at_the_empty_log(void **state)
{
    (void)state;
    core_lead();
    struct raft_message append = core_heartbeat(2);
    reply_mismatch(&append, id(0, 0));
    core_drain();
    append = *core_sent(RAFT_APPEND, 2);
    assert_id(append.append.prev, 0, 0);
    reply_mismatch(&append, id(0, 0)); /* An impossible reply does not cause an endless loop. */
    core_drain();
    assert_int_equal(core.effect_count, 0);
}

/* Q1: the peer lost entries that it had. */
static void mismatch_while_replicating_begins_a_new_stream(void **state)
{
    (void)state;
    core_lead_and_commit();
    struct raft_replication before = raft_replication(core.raft, 2);
    struct raft_message append = core_heartbeat(2);
    assert_id(append.append.prev, 3, 4);
    reply_mismatch_and_loss(&append, id(1, 2));
    assert_false(raft_replication(core.raft, 2).active);
    assert_int_equal(raft_replication(core.raft, 2).stream_number, before.stream_number + 1);
    core_drain();
    assert_id(core_sent(RAFT_APPEND, 2)->append.prev, 1, 2);
}

/* C7 */
static void stream_never_begins_at_or_below_the_match_index(void **state)
{
    (void)state;
    core_lead_and_commit();
    for (uint32_t round = 0; round < 4; round++) {
        struct raft_message append = core_heartbeat(2);
        reply_mismatch_and_loss(&append, id(1, 1)); /* The hint is far too low. */
        core_drain();
        struct raft_message probe = *core_sent(RAFT_APPEND, 2);
        assert_int_equal(raft_replication(core.raft, 2).match_index, 0);
        struct raft_message ack = core_ack(&probe, true, round);
        ack.append_reply.verified_index = 4;
        core_receive(&ack);
        struct raft_replication replication = raft_replication(core.raft, 2);
        assert_true(replication.active);
        assert_int_equal(replication.next_index, 5);
        assert_true(replication.next_index > replication.match_index);
        append = core_heartbeat(2);
        core_answer(&append, true, 4);
        assert_int_equal(raft_replication(core.raft, 2).match_index, 4);
        assert_int_equal(raft_replication(core.raft, 2).next_index, 5);
    }
}

/* C5 */
static void leader_neither_truncates_nor_overwrites_its_log(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_settle();
    /* Entries and an APPEND of an earlier leader, and mismatches. */
    for (uint64_t index = 1; index <= 7; index++) {
        for (uint64_t term = 1; term <= 2; term++) {
            struct raft_event event = {.kind = RAFT_EVENT_ENTRY,
                                       .now_ns = core.now_ns,
                                       .entry = {.from = 3,
                                                 .term = term,
                                                 .id = id(term, index),
                                                 .previous_term = index == 1 ? 0 : 1}};
            assert_int_equal(core_step(&event), RAFT_REFUSED);
        }
        struct raft_message older = core_message(RAFT_APPEND, 3, 2);
        older.append.prev = id(2, index);
        older.append.commit_index = 7;
        core_receive(&older);
        struct raft_message append = core_heartbeat(2);
        reply_mismatch(&append, id(1, 1));
        core_settle();
        assert_int_equal(core_count(RAFT_EFFECT_TRUNCATE_LOG), 0);
        assert_int_equal(core_count(RAFT_EFFECT_WRITE_LOG), 0);
    }
    assert_true(raft_is_leader(core.raft));
    assert_id(raft_last(core.raft), 3, 6);
    static const uint64_t terms[] = {1, 1, 2, 3, 3, 3};
    for (uint64_t index = 1; index <= 6; index++) {
        assert_int_equal(raft_entry_term(core.raft, index), terms[index - 1]);
    }
    assert_int_equal(raft_commit_index(core.raft), 4);
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    assert_id(raft_last(core.raft), 3, 7);
}

/* Q6 */
static void heartbeat_carries_the_commit_index(void **state)
{
    (void)state;
    core_lead_and_commit();
    struct raft_message append = core_heartbeat(3);
    assert_int_equal(append.append.commit_index, 4);
}

/* C5, H6 */
static void only_a_leader_accepts_proposals(void **state)
{
    (void)state;
    assert_int_equal(core_propose(nullptr), RAFT_REFUSED);
    core_lead();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    assert_id(raft_last(core.raft), 3, 5);
    core_event(RAFT_EVENT_UNHEALTHY);
    assert_int_equal(core_propose(nullptr), RAFT_REFUSED);
}

/* C11, design D10 */
static void leader_probes_no_lower_than_the_last_trimmed_entry(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_trim(id(1, 2));
    assert_id(raft_start(core.raft), 1, 2);
    assert_int_equal(raft_entry_term(core.raft, 1), 0);
    assert_int_equal(raft_entry_term(core.raft, 2), 1);
    struct raft_message append = core_heartbeat(2);
    reply_mismatch_and_loss(&append, id(0, 0));
    core_drain();
    assert_id(core_sent(RAFT_APPEND, 2)->append.prev, 1, 2);
}

/* Design D10: it stays behind when more entries are trimmed, until a probe matches. */
static void peer_without_the_last_trimmed_entry_is_behind(void **state)
{
    (void)state;
    core_lead_and_commit();
    assert_false(raft_replication(core.raft, 2).behind);
    core_trim(id(1, 2));
    struct raft_message append = core_heartbeat(2); /* It probes the match index. */
    reply_mismatch_and_loss(&append, id(0, 0));
    assert_false(raft_replication(core.raft, 2).behind);
    core_drain();
    append = *core_sent(RAFT_APPEND, 2);
    assert_id(append.append.prev, 1, 2);
    reply_mismatch_and_loss(&append, id(1, 1));
    assert_true(raft_replication(core.raft, 2).behind);
    assert_false(raft_replication(core.raft, 2).active);
    assert_false(raft_replication(core.raft, 3).behind);
    core_trim(id(2, 3));
    assert_true(raft_replication(core.raft, 2).behind);
    append = core_heartbeat(2);
    assert_id(append.append.prev, 2, 3);
    assert_true(raft_replication(core.raft, 2).behind);
    core_answer(&append, true, 3); /* It got the entries in another way. */
    assert_false(raft_replication(core.raft, 2).behind);
    assert_true(raft_replication(core.raft, 2).active);
}

/* Design D10: the new stream must probe again. */
static void restarted_peer_is_behind_only_after_a_new_mismatch(void **state)
{
    (void)state;
    core_lead();
    struct raft_message append = core_heartbeat(3);
    core_answer(&append, true, 4);
    core_trim(id(1, 2));
    append = core_heartbeat(2);
    reply_mismatch(&append, id(0, 0));
    core_drain();
    append = *core_sent(RAFT_APPEND, 2);
    reply_mismatch(&append, id(0, 0));
    assert_true(raft_replication(core.raft, 2).behind);
    append = core_heartbeat(2);
    struct raft_message reply = core_ack(&append, false, 0);
    reply.from_incarnation++;
    core_receive(&reply);
    assert_false(raft_replication(core.raft, 2).behind);
    append = core_heartbeat(2);
    reply = core_ack(&append, false, 0);
    reply.from_incarnation++;
    core_receive(&reply);
    core_drain();
    append = core_heartbeat(2);
    assert_id(append.append.prev, 1, 2);
    reply = core_ack(&append, false, 0);
    reply.from_incarnation++;
    core_receive(&reply);
    assert_true(raft_replication(core.raft, 2).behind);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(leader_does_not_commit_entries_of_an_older_term_alone, core_three_nodes),
        CORE_TEST(acknowledgement_beyond_the_leaders_log_is_a_violation, core_three_nodes),
        CORE_TEST(stream_begins_after_the_acknowledged_entries, core_three_nodes),
        CORE_TEST(leader_commits_without_its_own_disk, core_three_nodes),
        CORE_TEST(leader_counts_itself_when_its_write_is_durable, core_three_nodes),
        CORE_TEST(only_voter_commits_when_its_write_is_durable, core_three_nodes),
        CORE_TEST(leader_of_a_joint_configuration_commits_by_both_halves, core_joint_nodes),
        CORE_TEST(learner_does_not_count_for_a_commit, core_three_nodes),
        CORE_TEST(commit_and_match_index_never_fall, core_three_nodes),
        CORE_TEST(acknowledgement_of_an_older_stream_is_dropped, core_three_nodes),
        CORE_TEST(restarted_peer_gets_a_new_stream, core_three_nodes),
        CORE_TEST(matched_probe_begins_the_stream_after_it, core_three_nodes),
        CORE_TEST(mismatch_causes_a_probe_of_the_hint_at_once, core_three_nodes),
        CORE_TEST(mismatch_of_an_earlier_probe_changes_nothing, core_three_nodes),
        CORE_TEST(probe_is_repeated_with_every_heartbeat, core_three_nodes),
        CORE_TEST(probe_ends_at_the_empty_log, core_three_nodes),
        CORE_TEST(mismatch_while_replicating_begins_a_new_stream, core_three_nodes),
        CORE_TEST(stream_never_begins_at_or_below_the_match_index, core_three_nodes),
        CORE_TEST(leader_neither_truncates_nor_overwrites_its_log, core_three_nodes),
        CORE_TEST(heartbeat_carries_the_commit_index, core_three_nodes),
        CORE_TEST(only_a_leader_accepts_proposals, core_three_nodes),
        CORE_TEST(leader_probes_no_lower_than_the_last_trimmed_entry, core_three_nodes),
        CORE_TEST(peer_without_the_last_trimmed_entry_is_behind, core_three_nodes),
        CORE_TEST(restarted_peer_is_behind_only_after_a_new_mismatch, core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
