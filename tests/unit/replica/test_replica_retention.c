/* test_replica_retention.c: the log holds the retention, so the file of one node decides nothing.
 */
#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/wire/layout.h"
#include "tests/support/stored_log.h"

constexpr uint64_t SHORT = 1ull << 20;

static const uint64_t small_disks[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES,
                                                  SMALL_DISK_BYTES};
static const uint64_t one_is_short[WORLD_NODES] = {0, SHORT, 0};
static const uint64_t two_are_short[WORLD_NODES] = {SHORT, SHORT, 0};

static void lead(struct world *w, uint32_t node)
{
    while (world_wait_leader(w) != node) {
        transfer_away(w);
    }
    world_run_by(w, 100, WORLD_MS);
}

static void assert_no_leader_trims(struct world *w)
{
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        lead(w, node);
        assert_int_equal(status_of(w, node).log_start_position, 0);
    }
}

static void retention_is_adopted_when_all_voters_run_with_it(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    assert_int_equal(fill(w, 40), 40);
    world_restart_each(w, two_are_short);
    assert_no_leader_trims(w);
    isolate(w, 2);
    world_restart(w, SHORT);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(status_of(w, world_wait_leader(w)).log_start_position, 0);
    isolate(w, WORLD_NODES);
    check_in_step(w);
    assert_true(status_of(w, 2).log_start_position > 0);

    /* The configuration with the retention is soon trimmed, so the snapshots must have it. */
    assert_int_equal(fill(w, 50), 50);
    world_restart_each(w, one_is_short);
    lead(w, 0);
    assert_int_equal(fill(w, 150), 150);
    world_restart(w, 0);
    lead(w, 0);
    assert_true(fill(w, 150) < 150);
    world_close(w);
}

static void new_cluster_whose_files_differ_begins_with_the_longest_retention(void **state)
{
    (void)state;
    static const uint64_t one_is_long[WORLD_NODES] = {SHORT, SHORT, 3 * SHORT};
    for (uint32_t i = 0; i < 2; i++) {
        struct world *w = world_open_sizes(8192, 0, small_disks);
        world_restart_each(w, i == 0 ? two_are_short : one_is_long);
        assert_int_equal(fill(w, 40), 40);
        assert_no_leader_trims(w);
        assert_int_equal(fill(w, 100) == 100, i == 1);
        world_close(w);
    }
}

static uint64_t in_force(struct world *w, enum report_item item)
{
    world_run_by(w, 1500, WORLD_MS);
    uint32_t leader = world_wait_leader(w);
    assert_int_equal(status_of(w, leader).level, LEVEL_SERVED);
    return report_number(world_ask_report(w, leader), item);
}

static uint64_t reports_arrive_ns;

static bool delay_reports(void *world, struct nic_address, struct nic_address, const uint8_t *data)
{
    struct world *w = world;
    if (world_leader(w) == WORLD_NODES) {
        reports_arrive_ns = w->now_ns + 100 * WORLD_MS;
    }
    return data[offsetof(struct header_layout, kind)] == WIRE_STATS_REPLY &&
           w->now_ns < reports_arrive_ns;
}

static void stored_cluster_is_trimmed_only_by_the_longest_retention_of_its_voters(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 2 * WORLD_NODES; i++) {
        uint64_t retentions[WORLD_NODES] = {SHORT, SHORT, SHORT};
        const uint64_t longest = retentions[i / 2] = i % 2 * 3 * SHORT;
        struct world *w = world_open_stored(
            (struct stored_log){.level = LEVEL_RETENTION - 1, .record_count = 40});
        world_restart_each(w, retentions);
        w->net.lose = delay_reports;
        w->net.context = w;
        assert_int_equal(in_force(w, REPORT_log_retention_in_force), longest);
        assert_no_leader_trims(w);
        world_close(w);
    }
}

static void full_stored_log_is_busy_until_its_voters_have_reported_their_retentions(void **state)
{
    (void)state;
    for (uint32_t agree = 0; agree < 2; agree++) {
        struct world *w = world_open_stored(
            (struct stored_log){.level = LEVEL_FIRST, .free_bytes = LOG_RESERVE_BYTES});
        world_restart_each(w, (const uint64_t[]){SHORT, SHORT, agree * SHORT});
        w->net.lose = delay_reports;
        w->net.context = w;
        const bool knows_at_once = world_wait_leader(w) == 2 && !agree;
        world_run_by(w, 50, WORLD_MS);
        assert_int_equal(fill_until(w, 1, knows_at_once ? WIRE_FULL : WIRE_BUSY), 0);
        world_run_by(w, 1000, WORLD_MS);
        assert_int_equal(status_of(w, 0).log_start_position > 0, agree);
        assert_int_equal(fill(w, 1), agree);
        world_close(w);
    }
}

static void raise_keeps_the_retention_without_a_lost_voter_and_stores_no_age(void **state)
{
    (void)state;
    struct world *w = world_open_stored((struct stored_log){.level = LEVEL_FIRST});
    w->retention_age_ns[0] = w->retention_age_ns[1] = NS_PER_SEC;
    world_restart(w, SHORT);
    isolate(w, 2);
    assert_int_equal(in_force(w, REPORT_log_retention_in_force), SHORT);
    assert_int_equal(in_force(w, REPORT_log_age_in_force), 0);
    world_close(w);
}

static void raise_keeps_the_retention_that_the_log_has(void **state)
{
    (void)state;
    struct world *w = world_open_stored(
        (struct stored_log){.level = LEVEL_RETENTION, .retention_bytes = 3 * SHORT});
    world_restart_each(w, two_are_short);
    assert_int_equal(in_force(w, REPORT_log_retention_in_force), 3 * SHORT);
    world_close(w);
}
int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retention_is_adopted_when_all_voters_run_with_it),
        cmocka_unit_test(new_cluster_whose_files_differ_begins_with_the_longest_retention),
        cmocka_unit_test(stored_cluster_is_trimmed_only_by_the_longest_retention_of_its_voters),
        cmocka_unit_test(full_stored_log_is_busy_until_its_voters_have_reported_their_retentions),
        cmocka_unit_test(raise_keeps_the_retention_without_a_lost_voter_and_stores_no_age),
        cmocka_unit_test(raise_keeps_the_retention_that_the_log_has),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
