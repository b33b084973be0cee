/* test_raft_read.c: linearizable reads, and the rounds of heartbeats that confirm them (rules G1 to
 * G3, I3, J2, O2; thesis 6.4). */
#include "tests/unit/raft/core_fixture.h"

static enum raft_result request_read(void)
{
    struct raft_event event = {.kind = RAFT_EVENT_READ, .now_ns = core.now_ns};
    return core_step(&event);
}

/* The core accepts a read. Returns its ticket. */
static uint64_t accept_read(void)
{
    assert_int_equal(request_read(), RAFT_ACCEPTED);
    return raft_read_ticket(core.raft);
}

static void assert_state(uint64_t ticket, enum raft_read_state state)
{
    assert_int_equal(raft_read_state(core.raft, ticket), state);
}

/* The reply to the newest APPEND to `from`, for later delivery. */
static struct raft_message reply_of(uint8_t from)
{
    const struct raft_message *append = core_sent(RAFT_APPEND, from);
    assert_non_null(append);
    return core_ack(append, true, 4);
}

/* G1 */
static void read_is_confirmed_by_a_round_that_began_after_it(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t ticket = accept_read();
    assert_state(ticket, RAFT_READ_PENDING);
    core_drain();
    assert_state(ticket, RAFT_READ_PENDING);
    core_acknowledge(2, 4);
    assert_state(ticket, RAFT_READ_CONFIRMED);
}

/* G1: it does not wait for the next heartbeat. */
static void read_begins_a_round_at_once(void **state)
{
    (void)state;
    core_lead_and_commit();
    (void)accept_read();
    core_drain();
    assert_non_null(core_sent(RAFT_APPEND, 2));
    assert_non_null(core_sent(RAFT_APPEND, 3));
    assert_true(core.now_ns < raft_deadline_ns(core.raft));
}

/* G1, G2: the heartbeat was sent before the read came. */
static void reply_to_an_older_heartbeat_confirms_no_read(void **state)
{
    (void)state;
    core_lead_and_commit();
    core_elapse(HEARTBEAT_NS);
    core_drain();
    struct raft_message old[] = {reply_of(2), reply_of(3)};
    uint64_t ticket = accept_read();
    core_receive(&old[0]);
    core_receive(&old[1]);
    assert_state(ticket, RAFT_READ_PENDING);
    core_drain();
    core_receive(&old[0]);
    assert_state(ticket, RAFT_READ_PENDING);
    core_acknowledge(3, 4);
    assert_state(ticket, RAFT_READ_CONFIRMED);
}

/* G2 */
static void read_during_a_round_waits_for_the_next_one(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t first = accept_read();
    core_drain();
    struct raft_message early = reply_of(2);
    uint64_t second = accept_read();
    assert_true(second > first);
    core_drain();
    assert_null(core_sent(RAFT_APPEND, 2)); /* One round is in progress at a time. */
    core_receive(&early);
    assert_state(first, RAFT_READ_CONFIRMED);
    assert_state(second, RAFT_READ_PENDING);
    core_drain(); /* The next round begins when the first ends. */
    core_acknowledge(2, 4);
    assert_state(second, RAFT_READ_CONFIRMED);
}

/* G6 */
static void any_number_of_reads_share_a_round(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t first = accept_read();
    for (uint32_t i = 0; i < 100; i++) {
        assert_int_equal(accept_read(), first); /* No heartbeat of the round was sent yet. */
    }
    core_drain();
    uint64_t second = accept_read();
    for (uint32_t i = 0; i < 100; i++) {
        assert_int_equal(accept_read(), second);
    }
    core_acknowledge(2, 4);
    assert_state(first, RAFT_READ_CONFIRMED);
    core_drain();
    core_acknowledge(2, 4);
    assert_state(second, RAFT_READ_CONFIRMED);
    assert_int_equal(raft_counters(core.raft)->read_rounds, 2);
}

/* B2, N4 */
static void repeated_reply_counts_once_for_a_read(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t ticket = accept_read();
    core_drain();
    for (uint32_t i = 0; i < 5; i++) {
        core_acknowledge(2, 4);
    }
    assert_state(ticket, RAFT_READ_PENDING);
    core_acknowledge(4, 4);
    assert_state(ticket, RAFT_READ_CONFIRMED);
}

static void lost_round_is_repeated_by_the_next_heartbeat(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t ticket = accept_read();
    core_drain(); /* Lost. */
    core_elapse(HEARTBEAT_NS);
    core_drain();
    core_acknowledge(3, 4);
    assert_state(ticket, RAFT_READ_CONFIRMED);
    assert_int_equal(raft_counters(core.raft)->read_rounds, 1);
}

/* G1: before that the leader may not know all that is committed. */
static void read_is_refused_until_an_entry_of_the_own_term_is_committed(void **state)
{
    (void)state;
    assert_int_equal(request_read(), RAFT_REFUSED); /* A follower. */
    core_campaign();
    assert_int_equal(request_read(), RAFT_REFUSED); /* A candidate. */
    core_grant(RAFT_VOTE, 2);
    assert_true(raft_is_leader(core.raft));
    assert_int_equal(request_read(), RAFT_REFUSED); /* Its first entry is not in the log. */
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_settle();
    assert_int_equal(request_read(), RAFT_REFUSED); /* It is not committed. */
    core_acks(4);
    assert_int_equal(request_read(), RAFT_ACCEPTED);
}

static void leadership_is_confirmed_without_a_commit_but_not_in_a_transfer(void **state)
{
    (void)state;
    struct raft_event event = {
        .kind = RAFT_EVENT_READ, .now_ns = core.now_ns, .read.only_leadership = true};
    assert_int_equal(core_step(&event), RAFT_REFUSED); /* A follower. */
    core_lead();
    event.now_ns = core.now_ns;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    uint64_t ticket = raft_read_ticket(core.raft);
    core_drain();
    assert_state(ticket, RAFT_READ_PENDING);
    core_acknowledge(2, 3);
    assert_state(ticket, RAFT_READ_CONFIRMED);
    assert_int_equal(request_read(), RAFT_REFUSED);
    (void)core_step(
        &(struct raft_event){.kind = RAFT_EVENT_TRANSFER, .now_ns = core.now_ns, .transfer.to = 2});
    assert_int_equal(core_step(&event), RAFT_REFUSED);
}

static void only_voter_confirms_reads_alone(void **state)
{
    (void)state;
    core_campaign(); /* Its own vote elects it. */
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    assert_int_equal(request_read(), RAFT_REFUSED);
    core_settle();
    assert_int_equal(raft_commit_index(core.raft), 4);
    for (uint32_t i = 0; i < 3; i++) {
        assert_state(accept_read(), RAFT_READ_CONFIRMED);
        core_drain();
    }
}

/* I3 */
static void joint_configuration_confirms_reads_by_both_halves(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t ticket = accept_read();
    core_drain();
    core_acknowledge(2, 4);
    core_acknowledge(3, 4);
    assert_state(ticket, RAFT_READ_PENDING);
    core_acknowledge(5, 4);
    assert_state(ticket, RAFT_READ_CONFIRMED);
}

/* I3 */
static void learner_confirms_no_read(void **state)
{
    (void)state;
    core_prepare(5);
    core.recovered.configuration.voters = set_of(1) | set_of(2) | set_of(3) | set_of(5);
    core.recovered.configuration.learners = set_of(4);
    core_start();
    core_lead();
    core_acks(4);
    core_elapse(HEARTBEAT_NS);
    core_drain();
    uint64_t ticket = accept_read();
    core_drain();
    assert_non_null(core_sent(RAFT_APPEND, 2));
    assert_null(core_sent(RAFT_APPEND, 4));
    core_elapse(HEARTBEAT_NS);
    core_drain();
    core_acknowledge(4, 4);
    core_acknowledge(2, 4);
    assert_state(ticket, RAFT_READ_PENDING);
    core_acknowledge(3, 4);
    assert_state(ticket, RAFT_READ_CONFIRMED);
}

/* I7: it needs a majority of the others. */
static void leader_that_is_no_voter_does_not_confirm_reads(void **state)
{
    (void)state;
    core_lead_and_commit();
    struct raft_configuration without = *raft_configuration(core.raft);
    without.voters &= ~set_of(SELF);
    uint64_t ticket = accept_read();
    assert_int_equal(core_propose(&without), RAFT_ACCEPTED);
    assert_int_equal(request_read(), RAFT_REFUSED);
    core_drain();
    core_acknowledge(2, 4);
    assert_state(ticket, RAFT_READ_PENDING);
    core_acknowledge(3, 4);
    assert_state(ticket, RAFT_READ_CONFIRMED);
}

/* G3 */
static void reads_are_lost_with_the_leadership(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t first = accept_read();
    core_drain();
    struct raft_message late = reply_of(2);
    uint64_t second = accept_read();
    struct raft_message append = core_append(2, (struct entry_id){3, 4});
    append.term = 4;
    core_receive(&append);
    assert_int_equal(raft_role(core.raft), RAFT_FOLLOWER);
    assert_state(first, RAFT_READ_LOST);
    assert_state(second, RAFT_READ_LOST);
    core_receive(&late);
    assert_state(first, RAFT_READ_LOST);
    assert_int_equal(request_read(), RAFT_REFUSED);
}

/* O2 */
static void reads_are_lost_when_the_node_did_not_run(void **state)
{
    (void)state;
    core_lead_and_commit();
    uint64_t ticket = accept_read();
    core_drain();
    struct raft_message late = reply_of(2);
    core_event(RAFT_EVENT_TIME_LOST);
    assert_state(ticket, RAFT_READ_LOST);
    core_receive(&late);
    assert_state(ticket, RAFT_READ_LOST);
    uint64_t fresh = accept_read();
    core_receive(&late); /* It does not confirm the next read either. */
    assert_state(fresh, RAFT_READ_PENDING);
    core_drain();
    core_acknowledge(2, 4);
    assert_state(fresh, RAFT_READ_CONFIRMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CORE_TEST(read_is_confirmed_by_a_round_that_began_after_it, core_three_nodes),
        CORE_TEST(read_begins_a_round_at_once, core_three_nodes),
        CORE_TEST(reply_to_an_older_heartbeat_confirms_no_read, core_three_nodes),
        CORE_TEST(read_during_a_round_waits_for_the_next_one, core_three_nodes),
        CORE_TEST(any_number_of_reads_share_a_round, core_three_nodes),
        CORE_TEST(repeated_reply_counts_once_for_a_read, core_five_nodes),
        CORE_TEST(lost_round_is_repeated_by_the_next_heartbeat, core_three_nodes),
        CORE_TEST(read_is_refused_until_an_entry_of_the_own_term_is_committed, core_three_nodes),
        CORE_TEST(leadership_is_confirmed_without_a_commit_but_not_in_a_transfer, core_three_nodes),
        CORE_TEST(only_voter_confirms_reads_alone, core_one_node),
        CORE_TEST(joint_configuration_confirms_reads_by_both_halves, core_joint_nodes),
        CORE_TEST(learner_confirms_no_read, core_five_nodes),
        CORE_TEST(leader_that_is_no_voter_does_not_confirm_reads, core_three_nodes),
        CORE_TEST(reads_are_lost_with_the_leadership, core_three_nodes),
        CORE_TEST(reads_are_lost_when_the_node_did_not_run, core_three_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
