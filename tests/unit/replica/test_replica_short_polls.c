/* test_replica_short_polls.c: iterations that do only what a commit waits for must not keep a
 * replica from its other work.
 */
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

constexpr uint32_t STEP_NS = 1000; /* A hundred iterations between two full ones. */

static struct world *world_with_a_leader(uint64_t retention_bytes, uint32_t *leader)
{
    struct world *w = world_open(8192, retention_bytes);
    *leader = world_wait_leader(w);
    world_run_by(w, 200, WORLD_MS);
    return w;
}

/* Append one record and wait for its answer. Returns how many iterations that took. */
static uint32_t commit_one(struct world *w, uint32_t leader, uint64_t sequence)
{
    uint32_t iterations = 0;
    w->answer_count = 0;
    world_send_record(w, leader, sequence, 256);
    for (; w->answer_count == 0; iterations++) {
        assert_true(iterations < 100);
        world_run_by(w, 1, STEP_NS);
    }
    assert_int_equal(w->answers[0].status, WIRE_OK);
    return iterations;
}

static void follower_with_a_fast_disk_acks_in_the_iteration_that_brings_the_entry(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_a_leader(0, &leader);
    uint32_t quick = 0;
    for (uint32_t i = 0; i < 1000; i++) {
        /* One more iteration if the followers are polled before the leader. */
        quick += commit_one(w, leader, i) <= (leader == WORLD_NODES - 1 ? 3 : 2);
    }
    assert_true(quick > 900);
    world_close(w);
}

static uint32_t prefetch_count;

static void count_prefetch(struct disk *disk)
{
    (void)disk;
    prefetch_count++;
}

static void only_the_first_iteration_without_work_prefetches_the_next_entry(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_a_leader(0, &leader);
    struct disk_ops ops = *w->disk[leader].disk.ops;
    ops.prefetch = count_prefetch;
    w->disk[leader].disk.ops = &ops;
    world_send_record(w, leader, 0, 256);
    while (replica_poll(w->replica[leader], w->now_ns) > 0) {
        assert_int_equal(prefetch_count, 0);
    }
    assert_int_equal(prefetch_count, 1);
    world_run_by(w, 10, STEP_NS);
    assert_int_equal(prefetch_count, 1);
    world_close(w);
}

static void log_is_trimmed_although_commits_never_pause(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_a_leader(WORLD_DISK_BYTES / 4, &leader);
    for (uint32_t i = 0; i < 3 * WORLD_DISK_BYTES / PAGE_BYTES; i++) {
        (void)commit_one(w, leader, i);
    }
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_true(replica_counters(w->replica[node])->trims > 0);
    }
    world_close(w);
}

/* Records arrive all the time and disks are slow, so only the iteration that seals an entry has no
 * open one. */
static void log_is_trimmed_although_an_entry_is_almost_always_open(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_a_leader(WORLD_DISK_BYTES / 4, &leader);
    for (uint32_t i = 0; i < 2 * WORLD_DISK_BYTES / 256; i++) {
        for (uint32_t node = 0; node < WORLD_NODES; node++) {
            w->disk[node].held = i % 47 != 0;
        }
        w->answer_count = 0;
        world_send_record(w, leader, i, 256);
        world_run_by(w, 1, STEP_NS);
    }
    assert_int_equal(replica_counters(w->replica[leader])->busy, 0);
    assert_true(replica_counters(w->replica[leader])->trims > 0);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        w->disk[node].held = false;
    }
    world_run(w, 100);
    world_close(w);
}

static void heartbeat_of_an_idle_cluster_causes_no_further_wake_up(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_a_leader(0, &leader);
    uint32_t wake_count = 0;
    uint64_t end_ns = w->now_ns + 20 * w->config[leader].heartbeat_ns;
    for (; w->now_ns < end_ns; wake_count++) {
        w->now_ns = replica_deadline_ns(w->replica[leader]);
        while (replica_poll(w->replica[leader], w->now_ns) > 0) {
        }
        world_run_by(w, 5, STEP_NS);
    }
    assert_true(wake_count < 30);
    world_close(w);
}

static void loop_that_sleeps_after_a_commit_is_woken_for_a_full_iteration(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_a_leader(0, &leader);
    (void)commit_one(w, leader, 0);
    (void)commit_one(w, leader, 1);
    world_run_by(w, 5, STEP_NS);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_true(replica_deadline_ns(w->replica[node]) <= w->now_ns + SHORT_POLLS_SLEEP_NS);
    }
    world_close(w);
}

/* Such a loop has no cause to wake up before the watermark page is due. */
static void loop_that_polls_before_it_sleeps_has_had_its_full_iteration(void **)
{
    uint32_t leader;
    struct world *w = world_with_a_leader(0, &leader);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        w->disk[node].held = true;
    }
    world_send_record(w, leader, 0, 256);
    world_run_by(w, 310, STEP_NS); /* A slow write delays that page. */
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        w->disk[node].held = false;
    }
    world_run_by(w, IDLE_SPIN_NS / STEP_NS + 5, STEP_NS);
    assert_int_equal(w->answer_count, 1);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_true(replica_deadline_ns(w->replica[node]) > w->now_ns + SHORT_POLLS_SLEEP_NS);
    }
    world_close(w);
}

static void stop_between_two_commits_begins_the_transfer_in_the_next_iteration(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_with_a_leader(0, &leader);
    (void)commit_one(w, leader, 0);
    world_run_by(w, 5, STEP_NS);
    assert_int_equal(replica_poll(w->replica[leader], w->now_ns), 0);
    replica_stop(w->replica[leader]);
    assert_true(replica_poll(w->replica[leader], w->now_ns) > 0);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(follower_with_a_fast_disk_acks_in_the_iteration_that_brings_the_entry),
        cmocka_unit_test(only_the_first_iteration_without_work_prefetches_the_next_entry),
        cmocka_unit_test(log_is_trimmed_although_commits_never_pause),
        cmocka_unit_test(log_is_trimmed_although_an_entry_is_almost_always_open),
        cmocka_unit_test(heartbeat_of_an_idle_cluster_causes_no_further_wake_up),
        cmocka_unit_test(loop_that_sleeps_after_a_commit_is_woken_for_a_full_iteration),
        cmocka_unit_test(loop_that_polls_before_it_sleeps_has_had_its_full_iteration),
        cmocka_unit_test(stop_between_two_commits_begins_the_transfer_in_the_next_iteration),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
