/* test_raft_install.c: a follower receives a snapshot (rules I11, K2, K3). */
#include "tests/unit/raft/core_fixture.h"

static struct raft_snapshot snapshot;

/* The log ends with (2,3). Node 2 leads term 4, and has probed (3,9). */
static int core_behind(void **state)
{
    (void)core_three_nodes(state);
    struct raft_message append = core_append(2, id(3, 9));
    append.term = 4;
    core_receive(&append);
    core_settle();
    snapshot.configuration = *raft_configuration(core.raft);
    return 0;
}

static enum raft_result pass(enum raft_event_kind kind, struct entry_id last)
{
    snapshot.last = last;
    return core_step(
        &(struct raft_event){.kind = kind, .now_ns = core.now_ns, .snapshot = &snapshot});
}

/* The first attempt waits, because the hard state must name the snapshot's term. */
static void begin_install(struct entry_id last)
{
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, last), RAFT_WAIT);
    core_settle();
    assert_int_equal(core_effect(RAFT_EFFECT_WRITE_STATE)->write_state.entry_term, last.term);
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, last), RAFT_ACCEPTED);
}

static void install(struct entry_id last)
{
    begin_install(last);
    (void)pass(RAFT_EVENT_SNAPSHOT_DURABLE, last);
    core_settle();
}

static void snapshot_is_acknowledged_only_when_it_is_durable(void **state)
{
    (void)state;
    struct raft_message ack;
    begin_install(id(3, 9));
    assert_true(raft_ack(core.raft, &ack));
    assert_false(ack.append_reply.matched);
    assert_id(raft_last(core.raft), 2, 3);

    (void)pass(RAFT_EVENT_SNAPSHOT_DURABLE, id(3, 9));
    core_drain();
    assert_true(core_sent(RAFT_APPEND_REPLY, 2)->append_reply.matched);
    assert_int_equal(core_sent(RAFT_APPEND_REPLY, 2)->append_reply.durable_index, 9);
    assert_null(core_effect(RAFT_EFFECT_COMMIT));
    assert_int_equal(core_entry(2, id(4, 10), 3), RAFT_ACCEPTED);
}

static void node_that_installs_a_snapshot_neither_appends_nor_campaigns(void **state)
{
    (void)state;
    begin_install(id(3, 9));
    assert_int_equal(core_entry(2, id(3, 4), 2), RAFT_WAIT);
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, id(3, 12)), RAFT_WAIT);
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

static void snapshot_waits_for_writes_of_entries(void **state)
{
    (void)state;
    assert_int_equal(core_entry(2, id(2, 4), 2), RAFT_ACCEPTED);
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, id(2, 9)), RAFT_WAIT);
    core_settle();
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, id(2, 9)), RAFT_ACCEPTED);
}

/* K2 */
static void log_with_the_last_entry_of_a_snapshot_is_kept(void **state)
{
    (void)state;
    assert_true(raft_commit_index(core.raft) < 2);
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, id(1, 2)), RAFT_KNOWN);
    assert_id(raft_last(core.raft), 2, 3);
}

/* K2 */
static void log_that_conflicts_with_a_snapshot_is_dropped_whole(void **state)
{
    (void)state;
    install(id(3, 2));
    assert_id(raft_start(core.raft), 3, 2);
    assert_id(raft_last(core.raft), 3, 2);
    assert_int_equal(raft_durable_index(core.raft), 2);
}

/* K3 */
static void snapshot_at_or_below_the_commit_index_is_ignored(void **state)
{
    (void)state;
    install(id(3, 9));
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, id(3, 9)), RAFT_KNOWN);
    assert_int_equal(pass(RAFT_EVENT_SNAPSHOT, id(3, 5)), RAFT_KNOWN);
    assert_int_equal(raft_commit_index(core.raft), 9);
}

/* I11 */
static void snapshot_replaces_the_configuration(void **state)
{
    (void)state;
    snapshot.configuration.voters = set_of(1) | set_of(2);
    snapshot.configuration.member_count = 2;
    install(id(3, 9));
    core_pre_campaign();
    assert_non_null(core_sent(RAFT_PRE_VOTE, 2));
    assert_null(core_sent(RAFT_PRE_VOTE, 3));
}

/* The snapshot is older than the replacement of this node's store (rule I16). */
static void node_does_not_campaign_for_another_store_that_a_snapshot_names(void **state)
{
    (void)state;
    snapshot.configuration.members[0].store++;
    install(id(3, 9));
    assert_id(raft_last(core.raft), 3, 9);
    core_time_out();
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(snapshot_is_acknowledged_only_when_it_is_durable, core_behind),
        CORE_TEST(node_that_installs_a_snapshot_neither_appends_nor_campaigns, core_behind),
        CORE_TEST(snapshot_waits_for_writes_of_entries, core_behind),
        CORE_TEST(log_with_the_last_entry_of_a_snapshot_is_kept, core_behind),
        CORE_TEST(log_that_conflicts_with_a_snapshot_is_dropped_whole, core_behind),
        CORE_TEST(snapshot_at_or_below_the_commit_index_is_ignored, core_behind),
        CORE_TEST(snapshot_replaces_the_configuration, core_behind),
        CORE_TEST(node_does_not_campaign_for_another_store_that_a_snapshot_names, core_behind),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
