/* test_raft_log.c: how a follower appends, verifies, acknowledges and truncates (rules C, E, I, N).
 */
#include "tests/unit/raft/core_fixture.h"

static uint64_t token;
static const uint64_t old_log[] = {1, 1, 2, 2, 2};

/* Node 1 follows node 2 in term 4. Its log has the entries of old_log, and none is verified. */
static int follower(void **state)
{
    (void)state;
    core_prepare_log(3, old_log, 5);
    core_start();
    struct raft_message append = core_append(2, id(3, 9));
    append.term = 4;
    append.token = token = 1;
    core_receive(&append);
    core_settle();
    return 0;
}

/* Node 2 probes `prev`. Returns the reply. */
static struct raft_message probe(struct entry_id prev, uint64_t commit_index)
{
    struct raft_message append = core_append(2, prev);
    append.token = ++token;
    append.append.commit_index = commit_index;
    core_receive(&append);
    core_drain();
    const struct raft_message *reply = core_sent(RAFT_APPEND_REPLY, 2);
    assert_non_null(reply);
    assert_int_equal(reply->token, token);
    return *reply;
}

static enum raft_result entry(struct entry_id entry_id, uint64_t previous_term)
{
    return core_entry(2, entry_id, previous_term);
}

/* C1 */
static void follower_appends_the_entry_after_its_last(void **state)
{
    (void)state;
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    assert_id(raft_last(core.raft), 4, 6);
    assert_int_equal(entry(id(4, 8), 4), RAFT_REFUSED);
    assert_int_equal(entry(id(4, 7), 3), RAFT_REFUSED);
    assert_id(raft_last(core.raft), 4, 6);
}

/* C1, N4 */
static void known_entry_changes_nothing(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(entry(id(1, 2), 1), RAFT_KNOWN);
        assert_int_equal(entry(id(2, 3), 1), RAFT_KNOWN);
        assert_id(raft_last(core.raft), 2, 5);
    }
    assert_false(raft_truncate_pending(core.raft));
}

static void entry_from_a_leader_of_an_older_term_is_refused(void **state)
{
    struct raft_event event = {.kind = RAFT_EVENT_ENTRY, .now_ns = core.now_ns};
    (void)state;
    event.now_ns = core.now_ns;
    event.entry.from = 3;
    event.entry.term = 3;
    event.entry.id = id(3, 6);
    event.entry.previous_term = 2;
    assert_int_equal(core_step(&event), RAFT_REFUSED);
    assert_int_equal(raft_counters(core.raft)->stale_term, 1);
    event.entry.term = 5;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    assert_int_equal(raft_term(core.raft), 5);
    assert_int_equal(raft_leader(core.raft), 3);
}

/* C4 */
static void unverified_entries_are_neither_acknowledged_nor_committed(void **state)
{
    (void)state;
    struct raft_message reply = probe(id(3, 9), 5);
    assert_false(reply.append_reply.matched);
    assert_int_equal(reply.append_reply.durable_index, 0);
    assert_int_equal(raft_commit_index(core.raft), 0);
    reply = probe(id(1, 2), 5);
    assert_true(reply.append_reply.matched);
    assert_int_equal(reply.append_reply.verified_index, 2);
    assert_int_equal(reply.append_reply.durable_index, 2);
    assert_int_equal(raft_commit_index(core.raft), 2);
    reply = probe(id(2, 5), 5);
    assert_int_equal(reply.append_reply.durable_index, 5);
    assert_int_equal(core_effect(RAFT_EFFECT_COMMIT)->commit.index, 5);
}

/* C4 */
static void new_term_resets_the_verified_index_to_the_commit_index(void **state)
{
    (void)state;
    assert_true(probe(id(2, 5), 3).append_reply.matched);
    assert_int_equal(raft_verified_index(core.raft), 5);
    struct raft_message newer = core_message(RAFT_APPEND_REPLY, 3, 6);
    core_receive(&newer);
    assert_int_equal(raft_verified_index(core.raft), 3);
}

/* F3: the core commits the leader's highest commit index, as far as the log is verified. */
static void commit_index_only_rises_and_is_reported_once(void **state)
{
    (void)state;
    static const struct {
        uint64_t verified;
        uint64_t leader_commit;
        uint64_t commit;
    } steps[] = {{2, 5, 2}, {2, 5, 2}, {2, 1, 2}, {4, 3, 4}, {5, 9, 5}, {5, 0, 5}, {1, 5, 5}};
    uint64_t applied = raft_commit_index(core.raft);
    for (uint32_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        uint64_t index = steps[i].verified;
        (void)probe(id(raft_entry_term(core.raft, index), index), steps[i].leader_commit);
        assert_int_equal(raft_commit_index(core.raft), steps[i].commit);
        const struct raft_effect *commit = core_effect(RAFT_EFFECT_COMMIT);
        assert_int_equal(core_count(RAFT_EFFECT_COMMIT), steps[i].commit > applied);
        if (commit != nullptr) {
            assert_true(commit->commit.index > applied);
            applied = commit->commit.index;
        }
        assert_int_equal(applied, steps[i].commit);
    }
}

/* E2 */
static void follower_acknowledges_only_durable_entries(void **state)
{
    (void)state;
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    assert_int_equal(entry(id(4, 7), 4), RAFT_ACCEPTED);
    core_drain();
    core_state_durable();
    core_drain();
    struct raft_message reply = probe(id(4, 7), 0);
    assert_true(reply.append_reply.matched);
    assert_int_equal(reply.append_reply.verified_index, 7);
    assert_int_equal(reply.append_reply.durable_index, 5);
    core_log_durable(1, 6);
    core_drain();
    assert_int_equal(core_sent(RAFT_APPEND_REPLY, 2)->append_reply.durable_index, 6);
    core_log_durable(1, 6);
    core_drain();
    assert_int_equal(core.effect_count, 0); /* Nothing new is durable. */
    core_log_durable(1, 7);
    core_drain();
    assert_int_equal(core_sent(RAFT_APPEND_REPLY, 2)->append_reply.durable_index, 7);
}

/* C3, C11 */
static void probe_at_or_below_the_commit_index_matches(void **state)
{
    (void)state;
    assert_true(probe(id(2, 5), 4).append_reply.matched);
    core_trim(id(2, 3));
    assert_true(probe(id(1, 1), 4).append_reply.matched); /* Trimmed, so its term is unknown. */
    assert_true(probe(id(0, 0), 4).append_reply.matched);
    assert_true(probe(id(2, 3), 4).append_reply.matched);
    assert_int_equal(entry(id(1, 1), 0), RAFT_KNOWN);
}

/* C8: with at most the term and the index of the probe, and not below the commit index. */
static void mismatch_names_the_last_own_entry_that_may_match(void **state)
{
    (void)state;
    assert_id(probe(id(4, 9), 0).append_reply.hint, 2, 5);
    assert_id(probe(id(3, 4), 0).append_reply.hint, 2, 4);
    assert_id(probe(id(1, 4), 0).append_reply.hint, 1, 2);
    assert_true(probe(id(1, 2), 2).append_reply.matched);
    assert_int_equal(raft_commit_index(core.raft), 2);
    assert_id(probe(id(1, 4), 0).append_reply.hint, 1, 2);
}

/* C1 */
static void conflicting_entry_truncates_the_log_before_it(void **state)
{
    (void)state;
    assert_int_equal(entry(id(3, 4), 2), RAFT_WAIT);
    assert_true(raft_truncate_pending(core.raft));
    core_drain();
    const struct raft_effect *truncation = core_effect(RAFT_EFFECT_TRUNCATE_LOG);
    assert_id(truncation->truncate_log.keep, 2, 3);
    assert_int_equal(truncation->truncate_log.epoch, 2);
    assert_id(raft_last(core.raft), 2, 3);
    assert_int_equal(raft_epoch(core.raft), 1);
    assert_int_equal(entry(id(3, 4), 2), RAFT_WAIT);
    core_truncate_durable(2);
    assert_int_equal(raft_epoch(core.raft), 2);
    assert_int_equal(entry(id(3, 4), 2), RAFT_ACCEPTED);
    core_settle();
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_LOG)->write_log.epoch, 2);
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_LOG)->write_log.first_index, 4);
    assert_int_equal(raft_durable_index(core.raft), 4);
}

static uint64_t protocol_violations(void)
{
    return raft_counters(core.raft)->protocol_violations;
}

/* C2 */
static void conflict_at_or_below_the_commit_index_is_a_violation(void **state)
{
    (void)state;
    assert_true(probe(id(2, 5), 4).append_reply.matched);
    assert_int_equal(entry(id(3, 4), 2), RAFT_REFUSED);
    assert_int_equal(entry(id(4, 5), 3), RAFT_REFUSED); /* The committed entry 4 has term 2. */
    assert_int_equal(protocol_violations(), 2);
    struct raft_message append = core_append(2, id(3, 4));
    append.term = 9; /* A newer term does not help. */
    append.token = ++token;
    core_receive(&append);
    core_drain();
    assert_null(core_sent(RAFT_APPEND_REPLY, 2));
    assert_int_equal(protocol_violations(), 3);
    assert_int_equal(raft_term(core.raft), 4);
    assert_id(raft_last(core.raft), 2, 5);
    assert_true(probe(id(2, 5), 5).append_reply.matched);
    assert_int_equal(raft_commit_index(core.raft), 5);
}

/* I2 */
static void configuration_before_the_last_one_is_committed_is_refused(void **state)
{
    struct raft_configuration changed = *raft_configuration(core.raft);
    struct raft_event event = {.kind = RAFT_EVENT_ENTRY, .now_ns = core.now_ns};

    (void)state;
    event.entry.from = 2;
    event.entry.term = 4;
    event.entry.configuration = &changed;
    event.entry.previous_term = 2;
    event.entry.id = id(4, 6);
    event.entry.commit_index = 1;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    event.entry.previous_term = 4;
    event.entry.id = id(4, 7);
    event.entry.commit_index = 5;
    assert_int_equal(core_step(&event), RAFT_REFUSED);
    assert_int_equal(protocol_violations(), 1);
    event.entry.commit_index = 6;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    assert_int_equal(raft_configuration(core.raft)->index, 7);
    assert_int_equal(raft_commit_index(core.raft), 6);
}

/* E6 */
static void truncation_waits_until_all_it_keeps_is_durable(void **state)
{
    (void)state;
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    assert_int_equal(entry(id(4, 7), 4), RAFT_ACCEPTED);
    core_drain();
    core_state_durable();
    core_drain(); /* The writes of 6 and 7 are in flight. */
    assert_int_equal(core_entry(3, id(5, 7), 4), RAFT_WAIT);
    core_settle(); /* Term 5 becomes durable, entry 6 does not. */
    assert_null(core_effect(RAFT_EFFECT_TRUNCATE_LOG));
    assert_id(raft_last(core.raft), 4, 7);
    core_log_durable(1, 5);
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_TRUNCATE_LOG));
    core_log_durable(1, 6);
    core_drain();
    assert_id(core_effect(RAFT_EFFECT_TRUNCATE_LOG)->truncate_log.keep, 4, 6);
}

/* E6: the truncation keeps entry 6, which was not written yet. */
static void entries_below_a_waiting_truncation_are_written(void **state)
{
    (void)state;
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    assert_int_equal(entry(id(4, 7), 4), RAFT_ACCEPTED);
    assert_int_equal(core_entry(3, id(5, 7), 4), RAFT_WAIT);
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_WRITE_LOG));
    core_state_durable();
    core_drain();
    const struct raft_effect *write = core_effect(RAFT_EFFECT_WRITE_LOG);
    assert_int_equal(write->write_log.first_index, 6);
    assert_int_equal(write->write_log.last_index, 6);
}

/* E3 */
static void late_completion_of_truncated_entries_does_not_count(void **state)
{
    (void)state;
    assert_int_equal(entry(id(3, 4), 2), RAFT_WAIT);
    core_drain();
    core_log_durable(1, 5); /* During the truncation. */
    assert_int_equal(raft_durable_index(core.raft), 3);
    core_truncate_durable(2);
    assert_int_equal(entry(id(3, 4), 2), RAFT_ACCEPTED);
    core_log_durable(1, 5); /* After it. */
    assert_int_equal(raft_durable_index(core.raft), 3);
    assert_int_equal(raft_counters(core.raft)->stale_durable, 2);
}

/* The new leader has the entries that are truncated, and sends them again. */
static void truncation_is_carried_out_under_a_new_leader(void **state)
{
    (void)state;
    assert_int_equal(entry(id(3, 4), 2), RAFT_WAIT);
    struct raft_message append = core_append(3, id(2, 5));
    append.term = 6;
    append.append.commit_index = 5;
    core_receive(&append);
    assert_int_equal(raft_verified_index(core.raft), 0);
    assert_int_equal(core_entry(3, id(2, 4), 2), RAFT_WAIT);
    core_settle();
    assert_non_null(core_effect(RAFT_EFFECT_TRUNCATE_LOG));
    const struct raft_message *reply = core_sent(RAFT_APPEND_REPLY, 3);
    assert_false(reply->append_reply.matched);
    assert_id(reply->append_reply.hint, 2, 3);
    assert_false(raft_truncate_pending(core.raft));
    assert_int_equal(core_entry(3, id(2, 4), 2), RAFT_ACCEPTED);
    assert_int_equal(raft_commit_index(core.raft), 4); /* The verified index. */
}

/* A hint does not name them either. */
static void entries_above_a_waiting_truncation_do_not_match(void **state)
{
    (void)state;
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    assert_int_equal(entry(id(4, 7), 4), RAFT_ACCEPTED);
    assert_int_equal(core_entry(3, id(5, 7), 4), RAFT_WAIT);
    core_drain();
    core_state_durable();
    struct raft_message append = core_append(3, id(4, 7));
    core_receive(&append);
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_TRUNCATE_LOG));
    const struct raft_message *reply = core_sent(RAFT_APPEND_REPLY, 3);
    assert_false(reply->append_reply.matched);
    assert_id(reply->append_reply.hint, 4, 6);
}

/* Once TRUNCATE_LOG is drained, a conflict at a lower index waits for a second truncation. */
static void waiting_truncation_can_move_to_a_lower_index(void **state)
{
    (void)state;
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    assert_int_equal(core_entry(3, id(5, 6), 2), RAFT_WAIT);
    assert_int_equal(core_entry(2, id(6, 5), 2), RAFT_WAIT);
    core_drain();
    assert_id(core_effect(RAFT_EFFECT_TRUNCATE_LOG)->truncate_log.keep, 2, 4);
    assert_int_equal(core_entry(2, id(3, 4), 2), RAFT_WAIT);
    core_drain();
    assert_null(core_effect(RAFT_EFFECT_TRUNCATE_LOG));
    core_truncate_durable(2);
    assert_int_equal(core_entry(2, id(3, 4), 2), RAFT_WAIT);
    core_settle();
    assert_id(raft_last(core.raft), 2, 3);
}

static void node_does_not_campaign_while_its_log_is_truncated(void **state)
{
    (void)state;
    assert_int_equal(entry(id(3, 4), 2), RAFT_WAIT);
    core_drain();
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    core_truncate_durable(2);
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
}

/* Its leader is still alive. */
static void pre_candidate_that_must_truncate_becomes_a_follower(void **state)
{
    (void)state;
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_PRE_CANDIDATE);
    assert_int_equal(entry(id(3, 4), 2), RAFT_WAIT);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_int_equal(raft_leader(core.raft), 2);
}

/* I1 */
static void configuration_is_in_force_from_append_to_truncation(void **state)
{
    struct raft_event event = {.kind = RAFT_EVENT_ENTRY, .now_ns = core.now_ns};
    struct raft_configuration changed = *raft_configuration(core.raft);

    (void)state;
    event.now_ns = core.now_ns;
    changed.voters = set_of(1) | set_of(2);
    changed.learners = set_of(3);
    event.entry.from = 2;
    event.entry.term = 4;
    event.entry.id = id(4, 6);
    event.entry.previous_term = 2;
    event.entry.commit_index = 1; /* The configuration before it is committed. */
    event.entry.configuration = &changed;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    assert_int_equal(raft_configuration(core.raft)->index, 6);
    assert_int_equal(raft_configuration(core.raft)->voters, changed.voters);
    assert_int_equal(core_entry(3, id(5, 6), 2), RAFT_WAIT);
    core_settle();
    assert_int_equal(raft_configuration(core.raft)->index, 1);
    assert_int_equal(raft_configuration(core.raft)->voters, set_of(1) | set_of(2) | set_of(3));
}

/* I1: then the configuration file's is in force, which names no stores. */
static void truncating_the_first_configuration_forgets_the_stores(void **state)
{
    (void)state;
    core_prepare_log(3, old_log, 1);
    core.recovered.hard.bootstrapped = false;
    core_start();
    assert_int_equal(core_entry(3, id(2, 1), 0), RAFT_WAIT);
    core_settle();
    assert_id(raft_last(core.raft), 0, 0);
    assert_int_equal(raft_configuration(core.raft)->index, 0);
    assert_int_equal(raft_configuration(core.raft)->members[1].store, 0);
    assert_int_equal(raft_configuration(core.raft)->voters, set_of(1) | set_of(2) | set_of(3));
}

/* I13: fewer voters, and more. */
static void first_configuration_with_other_voters_than_the_file_is_refused(void **state)
{
    (void)state;
    const raft_set lists[] = {set_of(1) | set_of(2), set_of(1) | set_of(2) | set_of(3) | set_of(4)};
    core_prepare_empty(3);
    core_start();
    struct raft_configuration first = core.recovered.configuration;
    struct raft_event event = {
        .kind = RAFT_EVENT_ENTRY,
        .now_ns = core.now_ns,
        .entry = {.from = 2, .term = 1, .id = {.term = 1, .index = 1}, .configuration = &first}};
    for (uint32_t i = 0; i < 2; i++) {
        first.voters = lists[i];
        first.member_count = (uint32_t)set_count(lists[i]);
        first.members[3].id = 4;
        assert_int_equal(core_step(&event), RAFT_REFUSED);
        assert_int_equal(raft_last(core.raft).index, 0);
    }
    assert_int_equal(raft_counters(core.raft)->members_differ, 2);
    first = core.recovered.configuration;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

/* N7: a known one may be a late copy. */
static void only_a_new_entry_restarts_the_election_timer(void **state)
{
    (void)state;
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    uint64_t deadline_ns = raft_deadline_ns(core.raft);
    core.now_ns += 5;
    assert_int_equal(entry(id(4, 6), 2), RAFT_KNOWN);
    assert_int_equal(raft_deadline_ns(core.raft), deadline_ns);
    assert_int_equal(entry(id(4, 7), 4), RAFT_ACCEPTED);
    assert_int_equal(raft_deadline_ns(core.raft), deadline_ns + 5);
}

/* N6: also if a durable entry is the reason for the acknowledgement. */
static void acknowledgement_names_the_newest_append(void **state)
{
    (void)state;
    struct raft_message append = core_append(2, id(2, 5));
    append.token = 40;
    append.append.stream_number = 7;
    core_receive(&append);
    core_drain();
    assert_int_equal(entry(id(4, 6), 2), RAFT_ACCEPTED);
    core_settle();
    const struct raft_message *reply = core_sent(RAFT_APPEND_REPLY, 2);
    assert_int_equal(reply->token, 40);
    assert_int_equal(reply->append_reply.stream_number, 7);
    assert_int_equal(reply->append_reply.durable_index, 6);
}

static void burst_of_entries_causes_one_write_and_one_acknowledgement(void **state)
{
    (void)state;
    assert_true(probe(id(2, 5), 0).append_reply.matched);
    for (uint64_t i = 0; i < 32; i++) {
        assert_int_equal(entry(id(4, 6 + i), i == 0 ? 2 : 4), RAFT_ACCEPTED);
    }
    core_settle();
    assert_int_equal(core_count(RAFT_EFFECT_WRITE_LOG), 1);
    assert_int_equal(core_count(RAFT_EFFECT_SEND), 1);
    assert_int_equal(core_sent(RAFT_APPEND_REPLY, 2)->append_reply.durable_index, 37);
}

/* C2 */
static void append_of_a_second_leader_in_a_term_is_a_violation(void **state)
{
    (void)state;
    struct raft_message append = core_append(3, id(2, 5));
    append.token = 99;
    core_receive(&append);
    core_drain();
    assert_null(core_sent(RAFT_APPEND_REPLY, 3));
    assert_int_equal(raft_leader(core.raft), 2);
    assert_int_equal(protocol_violations(), 1);
    append.term = 5;
    core_receive(&append);
    assert_int_equal(raft_leader(core.raft), 3);
}

static void malformed_messages_fail_an_assertion(void **state)
{
    (void)state;
    struct raft_message good = core_append(2, id(2, 5));
    struct raft_message bad = good;
    bad.to = 2;
    expect_assert_failure(core_receive(&bad));
    bad = good;
    bad.from = SELF;
    expect_assert_failure(core_receive(&bad));
    bad = good;
    bad.from = 0;
    expect_assert_failure(core_receive(&bad));
    bad = good;
    bad.from = 64;
    expect_assert_failure(core_receive(&bad));
    bad = good;
    bad.term = 0;
    expect_assert_failure(core_receive(&bad));
    bad = good;
    bad.append.prev = id(0, 5);
    expect_assert_failure(core_receive(&bad));
    bad.append.prev = id(9, 5);
    expect_assert_failure(core_receive(&bad));
    bad = core_vote_request(2, 8, id(9, 9));
    expect_assert_failure(core_receive(&bad));
    bad = core_message(RAFT_APPEND_REPLY, 2, 4);
    bad.append_reply.durable_index = 1;
    expect_assert_failure(core_receive(&bad));
}

static void malformed_events_fail_an_assertion(void **state)
{
    (void)state;
    expect_assert_failure((void)!entry(id(4, 0), 0));
    expect_assert_failure((void)!entry(id(4, 6), 5));
    expect_assert_failure((void)!entry(id(4, 6), 0));
    expect_assert_failure((void)!core_entry(SELF, id(4, 6), 2));
    expect_assert_failure(core_log_durable(1, 6));               /* It was never written. */
    expect_assert_failure(core_log_durable(2, 5));               /* The epoch has not begun. */
    expect_assert_failure(core_truncate_durable(2));             /* No truncation is in progress. */
    expect_assert_failure(core_event(RAFT_EVENT_STATE_DURABLE)); /* No write is in flight. */
    core.now_ns -= 1;
    expect_assert_failure(core_event(RAFT_EVENT_TICK));
}

static void malformed_configurations_fail_an_assertion(void **state)
{
    (void)state;
    struct raft_configuration good = core.recovered.configuration;
    core.recovered.configuration.voters |= set_of(9);
    expect_assert_failure(core_start());
    core.recovered.configuration = good;
    core.recovered.configuration.members[1].id = 1;
    expect_assert_failure(core_start());
    core.recovered.configuration = good;
    core.recovered.configuration.learners = set_of(1);
    expect_assert_failure(core_start());
    core.recovered.configuration = good;
    core.config.heartbeat_ns = ELECTION_MIN_NS / 10 + 1;
    expect_assert_failure(core_start());
}

/* I16 */
static void node_does_not_campaign_for_another_store_that_its_log_names(void **state)
{
    (void)state;
    core.recovered.configuration.members[0].store = 5;
    core_start();
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

static void recovered_log_knows_no_terms_below_the_floor(void **state)
{
    (void)state;
    const uint64_t terms[] = {1, 2, 2, 3, 4};
    core_prepare_log(3, terms, 5);
    /* Recovery kept the runs from index 4 on. */
    core.recovered.floor = (struct entry_id){2, 3};
    core.recovered.run_count = 2;
    core.runs[0] = (struct raft_term_run){3, 4};
    core.runs[1] = (struct raft_term_run){4, 5};
    core_start();
    assert_int_equal(raft_last(core.raft).index, 5);
    assert_int_equal(raft_last(core.raft).term, 4);
    assert_int_equal(raft_entry_term(core.raft, 4), 3);
    assert_int_equal(raft_entry_term(core.raft, 3), 2);
    assert_int_equal(raft_entry_term(core.raft, 2), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(recovered_log_knows_no_terms_below_the_floor, nullptr),
        CORE_TEST(follower_appends_the_entry_after_its_last, follower),
        CORE_TEST(known_entry_changes_nothing, follower),
        CORE_TEST(entry_from_a_leader_of_an_older_term_is_refused, follower),
        CORE_TEST(unverified_entries_are_neither_acknowledged_nor_committed, follower),
        CORE_TEST(new_term_resets_the_verified_index_to_the_commit_index, follower),
        CORE_TEST(commit_index_only_rises_and_is_reported_once, follower),
        CORE_TEST(follower_acknowledges_only_durable_entries, follower),
        CORE_TEST(probe_at_or_below_the_commit_index_matches, follower),
        CORE_TEST(mismatch_names_the_last_own_entry_that_may_match, follower),
        CORE_TEST(conflicting_entry_truncates_the_log_before_it, follower),
        CORE_TEST(conflict_at_or_below_the_commit_index_is_a_violation, follower),
        CORE_TEST(truncation_waits_until_all_it_keeps_is_durable, follower),
        CORE_TEST(entries_below_a_waiting_truncation_are_written, follower),
        CORE_TEST(late_completion_of_truncated_entries_does_not_count, follower),
        CORE_TEST(truncation_is_carried_out_under_a_new_leader, follower),
        CORE_TEST(entries_above_a_waiting_truncation_do_not_match, follower),
        CORE_TEST(waiting_truncation_can_move_to_a_lower_index, follower),
        CORE_TEST(node_does_not_campaign_while_its_log_is_truncated, follower),
        CORE_TEST(pre_candidate_that_must_truncate_becomes_a_follower, follower),
        CORE_TEST(configuration_is_in_force_from_append_to_truncation, follower),
        CORE_TEST(truncating_the_first_configuration_forgets_the_stores, follower),
        CORE_TEST(first_configuration_with_other_voters_than_the_file_is_refused, follower),
        CORE_TEST(only_a_new_entry_restarts_the_election_timer, follower),
        CORE_TEST(acknowledgement_names_the_newest_append, follower),
        CORE_TEST(burst_of_entries_causes_one_write_and_one_acknowledgement, follower),
        CORE_TEST(configuration_before_the_last_one_is_committed_is_refused, follower),
        CORE_TEST(append_of_a_second_leader_in_a_term_is_a_violation, follower),
        CORE_TEST(malformed_messages_fail_an_assertion, follower),
        CORE_TEST(malformed_events_fail_an_assertion, follower),
        CORE_TEST(node_does_not_campaign_for_another_store_that_its_log_names, core_three_nodes),
        CORE_TEST(malformed_configurations_fail_an_assertion, follower),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
