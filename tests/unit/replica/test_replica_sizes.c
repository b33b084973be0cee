/* test_replica_sizes.c: a voter whose log is smaller than the others returns after it was away. */
#include "engine/wire/layout.h"
#include "tests/support/log_space.h"

#include <stdio.h>
#include <string.h>

static const uint64_t one_is_small[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                   WORLD_DISK_BYTES};

/* Open a world where node 2 has a small log, and missed twice as much as it holds. */
static struct world *open_behind(uint64_t retention_bytes)
{
    struct geometry small = geometry_of(SMALL_DISK_BYTES);
    struct world *w = world_open_sizes(8192, retention_bytes, one_is_small);
    isolate_second(w);
    while (status_of(w, 0).log_durable_position <= 2 * small.ring_bytes) {
        assert_int_equal(fill(w, 1), 1);
    }
    return w;
}

/* Its log has no room for what it missed, which includes the trim that would make room. */
static void voter_that_returns_with_a_small_log_catches_up(void **state)
{
    (void)state;
    struct geometry small = geometry_of(SMALL_DISK_BYTES);
    struct world *w = open_behind(10ull << 20);
    isolate(w, WORLD_NODES);
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(fill(w, 10), 10); /* The others do not wait for it. */
    world_run_by(w, 5000, WORLD_MS);
    check_in_step(w);
    /* No node trimmed more than the small log needs. */
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        uint64_t kept = status_of(w, i).log_durable_position - status_of(w, i).log_start_position;
        assert_true(kept + SEGMENT_BYTES_MIN > geometry_retention_max(&small));
    }
    assert_int_equal(fill(w, 100), 100);
    check_in_step(w);
    world_close(w);
}

/* While node 3 is away, nothing commits without the acknowledgements of node 2. */
static void quorum_that_needs_a_voter_with_a_small_log_goes_on(void **state)
{
    (void)state;
    for (uint32_t round = 0; round < 2; round++) {
        struct world *w = open_behind(10ull << 20);
        if (round == 1) { /* The next leader does not know what node 3 has on disk. */
            isolate(w, WORLD_NODES);
            transfer_away(w);
        }
        isolate(w, 2);
        world_run_by(w, 3000, WORLD_MS);
        assert_int_equal(fill(w, 300), 300);
        isolate(w, WORLD_NODES);
        world_run_by(w, 3000, WORLD_MS);
        assert_int_equal(fill(w, 10), 10);
        world_close(w);
    }
}

/* Its log no longer has the registration of a session that the others still know. */
static void voter_that_discarded_sessions_does_not_lead_before_the_next_trim(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 10ull << 20, one_is_small);
    struct wire_frame open = {.header = {.kind = WIRE_OPEN, .token = 1, .from_store = 1000}};
    world_ask(w, world_wait_leader(w), &open);
    assert_int_equal(fill(w, 1), 1);
    assert_int_equal(w->open_replies, 1);
    isolate_second(w);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        replica_hold_trim(w->replica[i], 0);
    }
    struct geometry small = geometry_of(SMALL_DISK_BYTES);
    while (status_of(w, 0).log_durable_position <= small.ring_bytes + SEGMENT_BYTES_MIN) {
        assert_int_equal(fill(w, 1), 1);
    }
    isolate(w, WORLD_NODES);
    world_run_by(w, 3000, WORLD_MS);
    check_in_step(w);
    assert_true(status_of(w, 1).log_start_position > 0);
    assert_int_equal(status_of(w, 0).log_start_position, 0);
    world_begin_transfer(w, world_wait_leader(w), 2);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(world_leader(w), 1); /* It still knows all sessions. */

    world_restart(w, 10ull << 20);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        replica_hold_trim(w->replica[i], 0);
    }
    for (uint32_t i = 0; i < 5; i++) {
        uint32_t leader = world_wait_leader(w);
        assert_int_not_equal(leader, 1);
        world_begin_transfer(w, leader, 2);
        world_run_by(w, 1000, WORLD_MS);
    }
    assert_int_not_equal(world_wait_leader(w), 1);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        replica_hold_trim(w->replica[i], UINT64_MAX);
    }
    (void)fill_until(w, 10, WIRE_BUSY); /* Until the voters have followed the trim. */
    check_in_step(w);
    assert_int_equal(fill(w, 10), 10);
    assert_true(status_of(w, 0).log_start_position > 0);
    world_begin_transfer(w, world_wait_leader(w), 2);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(world_leader(w), 1);
    world_close(w);
}

/* Without a retention the user wants to keep all records, so no node discards any. */
static void voter_with_a_full_log_keeps_it_without_a_retention(void **state)
{
    (void)state;
    struct world *w = open_behind(0);
    isolate(w, WORLD_NODES);
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(status_of(w, 1).log_start_position, 0);
    assert_true(status_of(w, 1).durable_index < status_of(w, 0).durable_index);
    world_close(w);
}

/* A leader of the same size trims in time, unless something needs the entries. */
static void voter_whose_log_is_as_large_as_the_leaders_discards_nothing(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 1ull << 20);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        replica_hold_trim(w->replica[i], 0);
    }
    (void)fill_until(w, 1000, WIRE_BUSY);
    for (uint32_t i = 0; i < 10; i++) {
        transfer_away(w); /* The no-ops use the reserve. */
    }
    check_in_step(w);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        assert_int_equal(status_of(w, i).log_start_position, 0);
    }
    world_close(w);
}

/* Open this many named sessions. */
static void open_sessions(struct world *w, uint32_t count)
{
    uint32_t leader = world_wait_leader(w);
    for (uint32_t i = 0; i < count; i++) {
        struct wire_frame open = {
            .header = {.kind = WIRE_OPEN, .token = 1, .from_store = 1000 + i}};
        open.open.name_bytes =
            (uint8_t)snprintf((char *)open.open.name, SESSION_NAME_MAX, "s%u", i);
        world_ask(w, leader, &open);
        world_run(w, i % 20 == 19 ? 1 : 0);
    }
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(w->open_replies, count);
}

/* Append this many records. The cluster may be busy now and then, but not for longer than 3 s. */
static void append_records(struct world *w, uint32_t count)
{
    uint64_t accepted_ns = w->now_ns;
    for (uint32_t accepted = 0; accepted < count;) {
        uint32_t more = fill_until(w, 1, WIRE_BUSY);
        accepted += more;
        accepted_ns = more > 0 ? w->now_ns : accepted_ns;
        assert_true(w->now_ns - accepted_ns < 3000ull * WORLD_MS);
        world_run_by(w, more > 0 ? 0 : 5, WORLD_MS);
    }
}

/* Open a world where node 2 has a log of `small_bytes`, and node 1 leads. While node 2 was away,
 * 3000 sessions were opened and `bytes` appended. */
static struct world *open_with_sessions(uint64_t small_bytes, uint64_t bytes)
{
    const uint64_t sizes[WORLD_NODES] = {40u << 20, small_bytes, 40u << 20};
    struct world *w = world_open_sizes(8192, 30u << 20, sizes);
    while (world_wait_leader(w) != 0) {
        transfer_away(w);
    }
    isolate(w, 1);
    world_run_by(w, 500, WORLD_MS); /* Until its log does not count any more. */
    open_sessions(w, 3000);
    assert_int_equal(replica_counters(w->replica[0])->sessions_registered, 3000);
    while (status_of(w, 0).log_durable_position < bytes) {
        append_records(w, 1);
    }
    return w;
}

/* It begins before the leader's log, at a boundary of its own, and so is full earlier. */
static void log_with_larger_segments_is_trimmed_in_time(void **state)
{
    (void)state;
    const uint64_t disks[WORLD_NODES] = {8ull << 20, 6ull << 20, 6ull << 20}; /* Equal rings. */
    const uint64_t segments[WORLD_NODES] = {SEGMENT_BYTES_MIN, 1ull << 20, 1ull << 20};
    struct geometry geometry;
    assert_true(geometry_fit(&geometry, disks[0], segments[0], WRITE_WINDOW_BYTES));
    struct world *w = world_open_segments(geometry_retention_max(&geometry), disks, segments);
    while (world_wait_leader(w) != 0) {
        transfer_away(w);
    }
    append_records(w, 500);
    check_in_step(w);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        transfer_away(w);
        append_records(w, 100);
    }
    world_close(w);
}

/* It needs the reserve of its log to restate the sessions before it can trim. */
static void small_log_that_was_full_has_room_to_lead(void **state)
{
    (void)state;
    for (uint32_t moment = 0; moment < 8; moment++) {
        struct world *w = open_with_sessions(SMALL_DISK_BYTES, 15u << 20);
        isolate(w, 2);
        uint64_t begun_ns = w->now_ns;
        while (status_of(w, 1).durable_index + 1 < status_of(w, 0).durable_index) {
            world_run(w, 10);
            assert_true(w->now_ns - begun_ns < 5000ull * WORLD_MS);
        }
        world_run(w, 400 * moment);
        isolate(w, 0);
        world_run_by(w, 2000, WORLD_MS);
        append_records(w, 40);
        isolate(w, WORLD_NODES);
        world_run_by(w, 1000, WORLD_MS);
        append_records(w, 40);
        world_close(w);
    }
}

/* If it counted or led, the leader would trim for it and restate the sessions without end. */
static void log_too_small_to_restate_all_sessions_neither_counts_nor_leads(void **state)
{
    (void)state;
    struct world *w = open_with_sessions(4u << 20, 21u << 20);
    isolate(w, WORLD_NODES);
    world_run_by(w, 2000, WORLD_MS);
    append_records(w, 20);
    world_begin_transfer(w, world_wait_leader(w), 2);
    world_run_by(w, 5000, WORLD_MS);
    uint32_t leader = world_wait_leader(w);
    assert_int_not_equal(leader, 1);
    append_records(w, 20);
    struct replica_status status = status_of(w, leader);
    assert_true(status.log_durable_position - status.log_start_position > 15u << 20);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        assert_true(replica_counters(w->replica[i])->sessions_restated <= 2 * 3000);
    }
    world_close(w);
}

/* The replies of node 3 to STATS are lost. */
static bool
lose_sizes(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct header_layout header;
    memcpy(&header, data, sizeof header);
    (void)to;
    return header.kind == WIRE_STATS_REPLY && nic_address_equal(from, w->net.ports[2].nic.self);
}

static void large_log_of_unknown_size_does_not_delay_trims_for_a_small_one(void **state)
{
    (void)state;
    struct world *w = open_with_sessions(SMALL_DISK_BYTES, 20u << 20);
    w->net.lose = lose_sizes;
    world_run_by(w, 3000, WORLD_MS);
    uint64_t begun_ns = w->now_ns;
    append_records(w, 280);
    assert_true(w->now_ns - begun_ns < 280ull * 20 * WORLD_MS);
    world_close(w);
}

/* Entries without records may lie between two places of one offset. So only the index of the
 * peers' start shows that they have trimmed the whole segment. */
static void voter_with_a_full_log_starts_it_exactly_where_its_peers_do(void **state)
{
    (void)state;
    struct world *w = open_behind(0);
    isolate(w, WORLD_NODES);
    world_run_by(w, 3000, WORLD_MS);
    isolate_second(w);
    struct wire_frame trim = {.header = {.kind = WIRE_TRIM, .token = 1},
                              .trim = {2 * SEGMENT_BYTES_MIN / LARGE_RECORD}};
    world_ask(w, world_wait_leader(w), &trim);
    world_run_by(w, 3000, WORLD_MS);
    uint64_t start_position = status_of(w, 0).log_start_position;
    assert_true(start_position > status_of(w, 1).log_start_position);
    world_restart(w, 0); /* The leader forgets the request, which names that index too. */
    isolate(w, WORLD_NODES);
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(status_of(w, 1).log_start_position, start_position);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(voter_that_returns_with_a_small_log_catches_up),
        cmocka_unit_test(quorum_that_needs_a_voter_with_a_small_log_goes_on),
        cmocka_unit_test(voter_that_discarded_sessions_does_not_lead_before_the_next_trim),
        cmocka_unit_test(voter_with_a_full_log_keeps_it_without_a_retention),
        cmocka_unit_test(voter_whose_log_is_as_large_as_the_leaders_discards_nothing),
        cmocka_unit_test(log_with_larger_segments_is_trimmed_in_time),
        cmocka_unit_test(small_log_that_was_full_has_room_to_lead),
        cmocka_unit_test(log_too_small_to_restate_all_sessions_neither_counts_nor_leads),
        cmocka_unit_test(large_log_of_unknown_size_does_not_delay_trims_for_a_small_one),
        cmocka_unit_test(voter_with_a_full_log_starts_it_exactly_where_its_peers_do),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
