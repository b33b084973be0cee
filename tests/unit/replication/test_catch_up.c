/* test_catch_up.c: the pace at which a leader sends committed entries, and its polls. */
#include "engine/base/time/units.h"
#include "engine/replica/replication/stream_out_internal.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"
#include "tests/support/stream_pair.h"

#include <string.h>

constexpr uint32_t LARGE_BYTES = RECORD_BYTES_MAX;
constexpr uint64_t SLOW_RATE = CATCHUP_BYTES_PER_S_MIN;

static struct pair pair;

static int setup(void **state)
{
    (void)state;
    pair_open_committing(&pair);
    pair_run(&pair, 2, NS_PER_US);
    pair_assert_same(&pair);
    pair.leader.context.catchup_bytes_per_s = SLOW_RATE;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    pair_close(&pair);
    return 0;
}

static void propose(uint32_t count, uint32_t record_bytes)
{
    for (uint32_t i = 0; i < count; i++) {
        pair_propose(&pair, record_bytes);
    }
    assert_int_equal(raft_commit_index(pair.leader.raft), pair.leader.log.last.index);
}

static uint64_t lag_bytes(void)
{
    return pair.leader.log.end_position - pair.follower.log.end_position;
}

/* Commit more than the leader's memory holds, and let the stream use up what it has saved. */
static void fall_behind(void)
{
    pair.now_ns += 1000 * NS_PER_MS;
    propose(64 + UNCOMMITTED_CLIENT_MAX, LARGE_BYTES);
    pair_run(&pair, 10, NS_PER_US);
    assert_null(log_bytes(&pair.leader.log, pair.follower.log.last.index + 1));
}

/* Expect that the lag has shrunk by what the rate allows in this time. */
static void expect_gain(uint64_t before_bytes, uint64_t duration_ns)
{
    uint64_t allowed_bytes =
        pair.leader.context.catchup_bytes_per_s * duration_ns / (1000 * NS_PER_MS);
    assert_in_range(before_bytes - lag_bytes(), allowed_bytes - 2 * ENTRY_BYTES_MAX,
                    allowed_bytes + 2 * ENTRY_BYTES_MAX);
}

static void follower_of_an_idle_log_gains_at_the_rate(void **state)
{
    (void)state;
    fall_behind();
    for (uint32_t i = 0; i < 3; i++) {
        uint64_t before_bytes = lag_bytes();
        pair_run(&pair, 1000, NS_PER_MS);
        expect_gain(before_bytes, 1000 * NS_PER_MS);
    }
    pair_run(&pair, 1000, NS_PER_MS);
    pair_assert_same(&pair);
}

/* The log grows eight times as fast as the rate: evenly by single pages, and in bursts. */
static void follower_gains_at_the_rate_however_the_log_grows(void **state)
{
    (void)state;
    fall_behind();
    uint64_t before_bytes = lag_bytes();
    for (uint32_t i = 0; i < 600; i++) {
        propose(1, 100);
        pair_run(&pair, 1, 500 * NS_PER_US);
    }
    for (uint32_t i = 0; i < 5; i++) {
        propose(UNCOMMITTED_USUAL, LARGE_BYTES);
        pair_run(&pair, 60, NS_PER_MS);
    }
    expect_gain(before_bytes, 600 * NS_PER_MS);
}

/* A leader may restate its sessions in a burst, and then trim all that precedes them. */
static void snapshot_does_not_cancel_the_allowance_for_the_growth(void **state)
{
    (void)state;
    const struct log *log = &pair.leader.log;
    fall_behind();
    const struct log_start start = {
        .last = log->last, .position = log->end_position, .offset = log->next_offset};
    propose(UNCOMMITTED_USUAL, LARGE_BYTES);
    pair_overtake(&pair, &start);
    pair_run(&pair, 20, NS_PER_MS); /* The rate alone allows less than one entry. */
    assert_int_equal(lag_bytes(), 0);
}

/* If the loop sleeps past the time when an entry is due, the next one may follow earlier. */
static void follower_gains_at_the_rate_if_the_leader_polls_seldom(void **state)
{
    (void)state;
    pair.leader.context.catchup_bytes_per_s = 16 * SLOW_RATE; /* An entry each 3.7 ms. */
    fall_behind();
    uint64_t before_bytes = lag_bytes();
    pair_run(&pair, 30, 5 * NS_PER_MS);
    expect_gain(before_bytes, 150 * NS_PER_MS);
}

static void deadline_of_a_stream_includes_the_next_entry_that_the_rate_allows(void **state)
{
    (void)state;
    fall_behind();
    uint64_t due_ns = stream_out_deadline_ns(&pair.out);
    uint64_t before_bytes = lag_bytes();
    assert_true(due_ns > pair.now_ns);
    pair_run(&pair, 1, due_ns - pair.now_ns - 1);
    assert_int_equal(lag_bytes(), before_bytes);
    pair_run(&pair, 1, 1);
    assert_true(lag_bytes() < before_bytes);
}

static void stream_to_a_silent_follower_does_not_keep_the_loop_awake(void **state)
{
    (void)state;
    fall_behind();
    pair.drops_all = true;
    for (uint32_t i = 0; i < 1000; i++) {
        pair_run(&pair, 1, NS_PER_MS);
        assert_true(stream_out_deadline_ns(&pair.out) > pair.now_ns);
    }
}

/* Nothing can commit before the follower has the entries, so a limit would protect nothing. */
static void rate_does_not_apply_while_commits_wait(void **state)
{
    (void)state;
    fall_behind();
    uint64_t due_ns = pair.out.pace.due_ns;
    pair.leader.context.commits_wait = true;
    pair_run(&pair, 50, 100 * NS_PER_US);
    pair_assert_same(&pair);
    assert_int_equal(pair.out.pace.due_ns, due_ns); /* These entries do not delay later ones. */
}

static void idle_leader_exceeds_the_rate_but_queues_little(void **state)
{
    (void)state;
    fall_behind();
    pair.leader.context.has_spare_disk = true;
    for (uint32_t i = 0; lag_bytes() > 0; i++) {
        assert_true(i < 70);
        uint64_t before_bytes = lag_bytes();
        pair_run(&pair, 1, NS_PER_US);
        assert_true(before_bytes - lag_bytes() <= STREAM_FETCH_BYTES + ENTRY_BYTES_MAX);
    }
}

static void rate_does_not_hold_back_a_follower_that_keeps_up(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 100; i++) { /* 6 MB, in 10 ms. */
        propose(1, LARGE_BYTES);
        pair_run(&pair, 1, 100 * NS_PER_US);
        assert_int_equal(lag_bytes(), 0);
    }
    assert_int_equal(pair.fetched_bytes, 0);
}

/* Commit entries while the leader's disk reads nothing, and the follower receives nothing. */
static void grow_log(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        propose(1, LARGE_BYTES);
        (void)pair_send(&pair);
    }
}

static void deficit_outlasts_a_short_wait_for_the_path_but_not_a_long_one(void **state)
{
    (void)state;
    fall_behind();
    grow_log(75);
    assert_true(pair.out.pace.deficit_bytes > CATCHUP_DEFICIT_BYTES);
    pair.out.flight.window.bytes = WINDOW_BYTES_MIN;
    assert_int_equal(pair_fetch(&pair), 1);
    grow_log(2);
    assert_int_equal(pair.out.holds.limit, STREAM_LIMIT_PATH);
    assert_true(pair.out.pace.deficit_bytes > CATCHUP_DEFICIT_BYTES);
    grow_log(60);
    assert_int_equal(pair.out.pace.deficit_bytes, 0);
}

static void full_port_causes_no_deficit_while_the_window_is_full_too(void **state)
{
    (void)state;
    fall_behind();
    pair.leader.outbox.backlog.tail = BACKLOG_BYTES;
    pair.out.flight.sent_number += STREAM_WINDOW_BYTES_MAX;
    for (uint32_t i = 0; i < 10; i++) {
        propose(1, LARGE_BYTES);
        assert_int_equal(stream_out_send(&pair.out, &pair.leader.context), 0);
    }
    assert_int_equal(pair.out.pace.deficit_bytes, 0);
    assert_int_equal(pair.out.holds.limit, STREAM_LIMIT_PATH);
}

static uint64_t deficit_of_one_entry(void)
{
    const uint64_t before_bytes = pair.out.pace.deficit_bytes;
    grow_log(1);
    return pair.out.pace.deficit_bytes - before_bytes;
}

static void voter_claims_little_more_than_the_growth_until_writers_give_way(void **state)
{
    (void)state;
    fall_behind();
    grow_log(5);
    const uint64_t entry_bytes = pair.out.pace.entry_bytes;
    assert_in_range(deficit_of_one_entry(), entry_bytes + 1, entry_bytes * 11 / 10);
    while (!stream_out_loses_ground(&pair.out)) {
        grow_log(1);
    }
    for (uint32_t i = 0; i < UNCOMMITTED_CLIENT_MAX; i++) {
        assert_int_equal(deficit_of_one_entry(), entry_bytes * 3 / 2);
    }
    assert_int_equal(pair.leader.counters.catchup_yields, 0);
    pair_run(&pair, 200, NS_PER_US);
    assert_true(pair.leader.counters.catchup_yields > 0);
    assert_false(stream_out_loses_ground(&pair.out));
    assert_true(stream_out_has_priority(&pair.out));
    pair.out.pace.log_position += 4 * CATCHUP_DEFICIT_BYTES;
    assert_false(stream_out_has_priority(&pair.out));
}

static void deficit_of_a_voter_rises_while_the_leader_is_mostly_the_limit(void **state)
{
    (void)state;
    fall_behind();
    grow_log(20);
    pair.out.holds.held_ns[STREAM_LIMIT_LEADER] = NS_PER_MS;
    pair.out.flight.window.bytes = WINDOW_BYTES_MIN;
    assert_int_equal(pair_fetch(&pair), 1);
    grow_log(2);
    assert_int_equal(pair.out.holds.limit, STREAM_LIMIT_PATH);
    assert_int_equal(deficit_of_one_entry(), pair.out.pace.entry_bytes * 17 / 16);
    pair.out.is_learner = true;
    pair.out.next_offset = pair.out.latest.fragment_bytes; /* Also within an entry. */
    grow_log(20);
    assert_int_equal(pair.out.pace.deficit_bytes, 0);
}

static void full_window_causes_no_deficit_while_the_entries_are_in_memory(void **state)
{
    (void)state;
    pair.out.holds.held_ns[STREAM_LIMIT_LEADER] = NS_PER_MS;
    pair.out.flight.window.bytes = WINDOW_BYTES_MIN;
    grow_log(10);
    assert_int_equal(pair.out.pace.deficit_bytes, 0);
}

static void deficit_falls_gradually_if_the_follower_has_little_room(void **state)
{
    (void)state;
    fall_behind();
    grow_log(20);
    const uint64_t before_bytes = pair.out.pace.deficit_bytes;
    pair.out.credit_position = pair.out.latest.position + 2 * ENTRY_BYTES_MAX;
    grow_log(1);
    assert_in_range(pair.out.pace.deficit_bytes, 1, before_bytes - 1);
}

/* The leader refuses appends until the target has the whole log. */
static void rate_does_not_apply_to_the_target_of_a_transfer(void **state)
{
    (void)state;
    pair_close(&pair);
    pair_open(&pair, FRAME_BYTES_USUAL); /* Here the follower is a voter. */
    pair_run(&pair, 2, NS_PER_US);
    pair.out.pace = (struct catch_up_pace){.log_position = pair.leader.log.end_position,
                                           .due_ns = pair.now_ns + NS_PER_SEC,
                                           .entry_bytes = ENTRY_BYTES_MAX};
    assert_false(catch_up_allows(&pair.out, &pair.leader.context));
    const struct raft_event transfer = {
        .kind = RAFT_EVENT_TRANSFER, .now_ns = pair.now_ns, .transfer = {.to = pair.follower.id}};
    assert_int_equal(raft_step(pair.leader.raft, &transfer), RAFT_ACCEPTED);
    assert_true(catch_up_allows(&pair.out, &pair.leader.context));
}

/* That would slow them down, and the voter would gain nothing by it. */
static void writers_do_not_give_way_while_the_leader_cannot_read_its_log(void **state)
{
    (void)state;
    fall_behind();
    memset(pair.leader.image, 0, pair.leader.log.resident_position);
    while (pair.leader.counters.fetches_failed == 0) {
        grow_log(1);
        (void)pair_fetch(&pair);
    }
    grow_log(75);
    assert_int_equal(pair.out.pace.deficit_bytes, 0);
}

/* Otherwise it would fall behind again just before the end of its catch-up. */
static void voter_with_priority_keeps_its_claim_when_its_entries_are_in_memory(void **state)
{
    (void)state;
    pair.out.pace.priority_position = UINT64_MAX;
    pair.out.holds.held_ns[STREAM_LIMIT_LEADER] = NS_PER_MS;
    pair.out.flight.window.bytes = WINDOW_BYTES_MIN;
    grow_log(10);
    assert_true(pair.out.pace.deficit_bytes > 5 * ENTRY_BYTES_MAX);
}

/* It has got the growth of the log and all the gain that `catchup` allows. */
static void voter_that_waits_for_the_rate_has_no_deficit(void **state)
{
    (void)state;
    fall_behind();
    pair.out.pace.deficit_bytes = CATCHUP_DEFICIT_BYTES / 4;
    assert_int_equal(pair_send(&pair), 0);
    assert_int_equal(pair.out.pace.deficit_bytes, 0);
}

static void leader_reads_each_byte_once(void **state)
{
    (void)state;
    fall_behind();
    pair.leader.context.commits_wait = true;
    pair_run(&pair, 50, 100 * NS_PER_US);
    pair_assert_same(&pair);
    assert_in_range(pair.fetched_bytes, 1, pair.leader.log.resident_position + READ_CHUNK_BYTES);
}

static void one_read_serves_neighbouring_gaps(void **state)
{
    (void)state;
    fall_behind();
    pair.out.gap_index = pair.out.next_index - 10;
    pair.out.gap_end_index = pair.out.gap_index + 4;
    for (uint64_t index = pair.out.gap_index; index < pair.out.gap_end_index; index++) {
        pair.out.sent[index % STREAM_ENTRIES_MAX].missing = 1;
    }
    (void)pair_send(&pair);
    assert_int_equal(pair_fetch(&pair), 1);
    (void)pair_send(&pair);
    assert_int_equal(pair.leader.counters.fragments_repaired, 4);
}

/* The entries that the leader sends in 24 ms, if the follower answers at these intervals. */
static uint64_t count_sent(uint32_t answer_ms, uint64_t commit_ms)
{
    const uint64_t index = pair.out.next_index;
    pair.leader.context.commit_ns = commit_ms * NS_PER_MS;
    for (uint32_t ms = 1; ms <= 24; ms++) {
        pair.now_ns += NS_PER_MS;
        do {
            (void)pair_send(&pair);
        } while (pair_fetch(&pair) > 0);
        if (ms % answer_ms == 0) {
            pair_receive(&pair);
        }
    }
    return pair.out.next_index - index;
}

static void gain_falls_only_while_the_stream_and_commits_both_queue(void **state)
{
    (void)state;
    pair.leader.context.catchup_bytes_per_s = 30 * SLOW_RATE; /* An entry each 2 ms. */
    fall_behind();
    assert_in_range(count_sent(1, 8), 11, 13);
    assert_in_range(count_sent(8, 0), 11, 13);
    assert_in_range(count_sent(8, 8), 1, 4);

    /* The path may have become slower. */
    (void)count_sent(1, 0);
    (void)count_sent(1, 0);
    const uint64_t base_ns = NS_PER_MS / 2;
    pair.out.pace.base_ns = base_ns;
    (void)count_sent(UINT32_MAX, 8);
    assert_true(pair.out.pace.base_ns > base_ns);
}

static void retransmitted_entry_does_not_measure_the_path(void **state)
{
    (void)state;
    fall_behind();
    pair.out.pace.base_ns = 0;
    pair.out.sent[pair.out.received_index % STREAM_ENTRIES_MAX].repeated = 1;
    pair.now_ns = pair.out.pace.due_ns;
    assert_int_equal(count_sent(UINT32_MAX, 0), 1);
    assert_int_equal(pair.out.pace.base_ns, 0);
}

static void entries_of_a_catch_up_ask_for_an_ack(void **state)
{
    (void)state;
    fall_behind();
    pair_run(&pair, 100, NS_PER_MS);
    assert_int_equal(pair.out.flight.asked_number, pair.out.flight.sent_number);
}

/* How long after an entry the leader polls, if ACKs have taken `trip_ns`. */
static uint64_t first_poll_ns(uint64_t trip_ns, bool is_received)
{
    for (uint32_t i = 0; i < 60; i++) {
        propose(1, 100);
        (void)pair_send(&pair);
        pair.now_ns += trip_ns;
        pair_receive(&pair);
    }
    pair.follower.disk_held = true;
    propose(1, 100);
    (void)pair_send(&pair);
    if (is_received) {
        pair_receive(&pair);
        pair_ack(&pair);
    }
    uint64_t wait_ns = stream_out_deadline_ns(&pair.out) - pair.now_ns;
    pair_receive(&pair);
    pair_durable(&pair, &pair.follower);
    return wait_ns;
}

static void polls_follow_the_round_trip(void **state)
{
    (void)state;
    assert_int_equal(first_poll_ns(20 * NS_PER_US, false), PROBE_MIN_NS);
    assert_in_range(first_poll_ns(300 * NS_PER_US, false), 590 * NS_PER_US, 600 * NS_PER_US);
    assert_int_equal(first_poll_ns(10 * NS_PER_MS, false), STREAM_POLL_LOST_NS);
    assert_in_range(first_poll_ns(10 * NS_PER_MS, true), 19 * NS_PER_MS, 20 * NS_PER_MS);
}

static void polls_wait_for_a_long_path_but_not_for_a_crowded_port(void **state)
{
    (void)state;
    pair.out.flight.trip = (struct round_trip){.smoothed_ns = 8 * NS_PER_MS};
    assert_int_equal(first_poll_ns(8 * NS_PER_MS, false), 10 * NS_PER_MS);
    pair.leader.context.crowded_until_ns = UINT64_MAX;
    assert_int_equal(first_poll_ns(8 * NS_PER_MS, false), STREAM_POLL_LOST_NS);
}

/* The window after a poll whose ACK has taken this long. */
static uint32_t window_after_poll(uint64_t trip_ns)
{
    propose(1, 100);
    (void)pair_send(&pair);
    pair.now_ns = pair.out.poll_ns;
    assert_int_equal(pair_send(&pair), 1);
    pair.now_ns += trip_ns;
    pair_receive(&pair);
    pair_ack(&pair);
    return pair.out.flight.window.bytes;
}

static void queue_in_the_leaders_own_port_does_not_shrink_the_window(void **state)
{
    (void)state;
    const uint32_t bytes = window_after_poll(100 * NS_PER_US);
    pair.leader.context.crowded_since_ns = pair.now_ns;
    assert_int_equal(window_after_poll(30 * NS_PER_MS), bytes);
    pair.leader.context.crowded_since_ns = 0;
    assert_int_equal(window_after_poll(100 * NS_PER_US), bytes);
    assert_true(window_after_poll(30 * NS_PER_MS) < bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(follower_of_an_idle_log_gains_at_the_rate, setup, teardown),
        cmocka_unit_test_setup_teardown(follower_gains_at_the_rate_however_the_log_grows, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(follower_gains_at_the_rate_if_the_leader_polls_seldom,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            deadline_of_a_stream_includes_the_next_entry_that_the_rate_allows, setup, teardown),
        cmocka_unit_test_setup_teardown(stream_to_a_silent_follower_does_not_keep_the_loop_awake,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(rate_does_not_apply_while_commits_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(idle_leader_exceeds_the_rate_but_queues_little, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(rate_does_not_hold_back_a_follower_that_keeps_up, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(polls_follow_the_round_trip, setup, teardown),
        cmocka_unit_test_setup_teardown(polls_wait_for_a_long_path_but_not_for_a_crowded_port,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            deficit_outlasts_a_short_wait_for_the_path_but_not_a_long_one, setup, teardown),
        cmocka_unit_test_setup_teardown(full_port_causes_no_deficit_while_the_window_is_full_too,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(queue_in_the_leaders_own_port_does_not_shrink_the_window,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            voter_claims_little_more_than_the_growth_until_writers_give_way, setup, teardown),
        cmocka_unit_test_setup_teardown(
            deficit_of_a_voter_rises_while_the_leader_is_mostly_the_limit, setup, teardown),
        cmocka_unit_test_setup_teardown(deficit_falls_gradually_if_the_follower_has_little_room,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(snapshot_does_not_cancel_the_allowance_for_the_growth,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(leader_reads_each_byte_once, setup, teardown),
        cmocka_unit_test_setup_teardown(one_read_serves_neighbouring_gaps, setup, teardown),
        cmocka_unit_test_setup_teardown(gain_falls_only_while_the_stream_and_commits_both_queue,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(entries_of_a_catch_up_ask_for_an_ack, setup, teardown),
        cmocka_unit_test_setup_teardown(retransmitted_entry_does_not_measure_the_path, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            full_window_causes_no_deficit_while_the_entries_are_in_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(rate_does_not_apply_to_the_target_of_a_transfer, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            writers_do_not_give_way_while_the_leader_cannot_read_its_log, setup, teardown),
        cmocka_unit_test_setup_teardown(
            voter_with_priority_keeps_its_claim_when_its_entries_are_in_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(voter_that_waits_for_the_rate_has_no_deficit, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
