/* test_idle.c: the idle policy: which mode yields or sleeps when, and what ends a wait. The tests
 * check orders and counts, no durations. */
#define _GNU_SOURCE /* CPU sets */
#include "engine/node/idle.h"

#include "engine/node/polling_thread.h"
#include "tests/support/cmocka.h"

#include <sched.h>
#include <time.h>
#include <unistd.h>

constexpr uint64_t START_NS = 1'000'000'000'000; /* Any time will do. */

static void spin_mode_never_yields_or_sleeps(void **state)
{
    (void)state;
    struct idle idle;
    idle_init(&idle, IDLE_SPIN, nullptr, 0, false);
    for (uint64_t i = 0; i < 100; i++) {
        idle_step(&idle, START_NS + i * IDLE_BUSY_NS, 0, false, UINT64_MAX);
    }
    assert_int_equal(idle.yield_count, 0);
    assert_int_equal(idle.wait_count, 0);
}

static void yield_mode_yields_only_after_an_empty_poll(void **state)
{
    (void)state;
    struct idle idle;
    idle_init(&idle, IDLE_YIELD, nullptr, 0, false);
    for (uint64_t i = 0; i < 100; i++) {
        idle_step(&idle, START_NS + i, i % 2 == 0, false, UINT64_MAX);
    }
    assert_int_equal(idle.yield_count, 50);
    assert_int_equal(idle.wait_count, 0);
}

static void block_mode_yields_first_and_then_waits(void **state)
{
    (void)state;
    struct idle idle;
    int no_fd = -1;
    idle_init(&idle, IDLE_BLOCK, &no_fd, 1, false);
    idle_step(&idle, START_NS, 1, true, UINT64_MAX);
    idle_step(&idle, START_NS + IDLE_SPIN_NS - 1, 0, false, UINT64_MAX);
    assert_int_equal(idle.wait_count, 0);
    idle_step(&idle, START_NS + IDLE_SPIN_NS, 0, false, UINT64_MAX);
    assert_int_equal(idle.wait_count, 1);
    assert_int_equal(idle.yield_count, 1);
}

static void a_readable_descriptor_ends_a_wait_without_deadline(void **state)
{
    (void)state;
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], "x", 1), 1);
    struct idle idle;
    idle_init(&idle, IDLE_BLOCK, ends, 1, false);
    idle_step(&idle, START_NS, 0, false, UINT64_MAX);
    assert_int_equal(idle.wait_count, 1);
    (void)close(ends[0]);
    (void)close(ends[1]);
}

static uint64_t clock_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static void a_deadline_ends_a_wait_and_a_past_deadline_prevents_it(void **state)
{
    (void)state;
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    struct idle idle;
    idle_init(&idle, IDLE_BLOCK, ends, 1, false);
    uint64_t now_ns = clock_ns();
    idle_step(&idle, now_ns, 0, false, now_ns + 2000000);
    assert_true(clock_ns() >= now_ns + 2000000);
    assert_int_equal(idle.wait_count, 1);
    idle_step(&idle, now_ns + 1, 0, false, now_ns);
    assert_int_equal(idle.wait_count, 1);
    (void)close(ends[0]);
    (void)close(ends[1]);
}

static void auto_yields_after_client_work_and_blocks_later(void **state)
{
    (void)state;
    struct idle idle;
    int no_fd = -1;
    idle_init(&idle, IDLE_AUTO, &no_fd, 1, false);
    idle_step(&idle, START_NS, 1, true, UINT64_MAX);
    idle_step(&idle, START_NS + IDLE_BUSY_NS - 1, 0, false, UINT64_MAX);
    assert_int_equal(idle.yield_count, 1);
    /* A heartbeat is work, but not for clients or the log. */
    idle_step(&idle, START_NS + IDLE_BUSY_NS, 1, false, UINT64_MAX);
    idle_step(&idle, START_NS + IDLE_BUSY_NS + IDLE_SPIN_NS, 0, false, UINT64_MAX);
    assert_int_equal(idle.yield_count, 1);
    assert_int_equal(idle.wait_count, 1);
}

/* ---- Where CPU time is scarce. ---- */

constexpr uint32_t LATE_NS = IDLE_LATE_NS + 1;

/* A loop in mode `auto` that waits for a reply. It ignores any quota of this machine. */
static void begin_waiting(struct idle *idle)
{
    int no_fd = -1;
    idle_init(idle, IDLE_AUTO, &no_fd, 1, false);
    cpu_budget_init(&idle->budget, 2, CPU_BUDGET_NONE);
    idle_step(idle, START_NS, 1, true, UINT64_MAX);
}

/* What the wrapped call reports: how long the thread has waited for a CPU. */
static uint64_t waited_ns;
static bool knows_waits = true;

/* NOLINTBEGIN(readability-identifier-naming) */
bool __wrap_polling_thread_waited(uint64_t *found_ns);
bool __wrap_polling_thread_waited(uint64_t *found_ns)
{
    *found_ns = waited_ns;
    return knows_waits;
}
/* NOLINTEND(readability-identifier-naming) */

static void auto_sleeps_where_yields_take_long(void **state)
{
    (void)state;
    struct idle idle;
    begin_waiting(&idle);
    uint64_t now_ns = START_NS;
    for (uint32_t i = 0; i <= IDLE_LATE_COUNT; i++) {
        assert_int_equal(idle.wait_count, 0);
        now_ns += LATE_NS;
        waited_ns += LATE_NS;
        idle_step(&idle, now_ns, 0, false, UINT64_MAX);
    }
    assert_int_equal(idle.wait_count, 1);
    assert_int_equal(idle.pause_count, 0);
    now_ns += IDLE_CROWDED_NS; /* Then it yields again. */
    idle_step(&idle, now_ns, 1, true, UINT64_MAX);
    idle_step(&idle, now_ns + 1, 0, false, UINT64_MAX);
    assert_int_equal(idle.wait_count, 1);
}

static void a_loop_on_a_crowded_cpu_naps_only_if_a_device_has_no_descriptor(void **state)
{
    (void)state;
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    const int fds[] = {ends[0], -1};
    const uint64_t deadline_ns = START_NS + 10ull * IDLE_SHORT_NAP_NS;
    for (uint32_t count = 1; count <= 2; count++) {
        struct idle idle;
        idle_init(&idle, IDLE_AUTO, fds, count, false);
        idle.crowded_until_ns = UINT64_MAX;
        idle_step(&idle, START_NS, 1, true, deadline_ns);
        idle_step(&idle, START_NS, 0, false, deadline_ns);
        assert_int_equal(idle.nap_end_ns, count == 1 ? deadline_ns : START_NS + IDLE_SHORT_NAP_NS);
    }
    (void)close(ends[0]);
    (void)close(ends[1]);
}

static void a_loop_on_a_crowded_cpu_yields_if_it_has_no_time_to_sleep(void **state)
{
    (void)state;
    struct idle idle;
    begin_waiting(&idle);
    idle.crowded_until_ns = UINT64_MAX;
    idle_step(&idle, START_NS + 1, 0, false, START_NS);
    assert_int_equal(idle.yield_count, 1);
}

/* Let `idle` detect `count` pauses of the machine. Returns the time afterwards. */
static uint64_t pause_machine(struct idle *idle, uint64_t now_ns, uint32_t count)
{
    idle_note_load(idle, now_ns, 2);
    idle_step(idle, now_ns, 1, true, UINT64_MAX);
    idle_step(idle, now_ns, 0, false, UINT64_MAX);
    for (uint32_t i = 0; i < count; i++) {
        now_ns += CPU_SHARING_PAUSE_MIN_NS;
        idle_step(idle, now_ns, 0, false, UINT64_MAX);
    }
    return now_ns;
}

static int cpu_count(void)
{
    cpu_set_t set;
    CPU_ZERO(&set);
    assert_int_equal(sched_getaffinity(0, sizeof(set), &set), 0);
    return CPU_COUNT(&set);
}

static void auto_moves_to_the_common_cpu_where_the_machine_pauses(void **state)
{
    (void)state;
    int common_cpu = polling_thread_common_cpu(-1);
    if (common_cpu < 0) {
        print_message("this thread may not run on exactly two CPUs\n");
        skip();
    }
    struct idle idle;
    begin_waiting(&idle);
    idle_share_cpu(&idle, common_cpu);
    int before = cpu_count();
    uint64_t now_ns = pause_machine(&idle, START_NS + 10000000000u, CPU_SHARING_PAUSES - 1);
    assert_false(idle_is_sharing(&idle));
    assert_int_equal(cpu_count(), before);
    now_ns = pause_machine(&idle, now_ns, 1);
    assert_true(idle_is_sharing(&idle));
    assert_int_equal(idle.pause_count, CPU_SHARING_PAUSES);
    assert_int_equal(cpu_count(), 1);
    assert_int_equal(sched_getcpu(), common_cpu);
    now_ns += CPU_SHARING_STAY_MIN_NS;
    idle_note_load(&idle, now_ns, 2);
    idle_step(&idle, now_ns, 1, true, UINT64_MAX);
    idle_step(&idle, now_ns, 0, false, UINT64_MAX);
    assert_false(idle_is_sharing(&idle));
    assert_int_equal(cpu_count(), before);
}

static void short_pauses_of_a_busy_host_move_no_loop(void **state)
{
    (void)state;
    struct idle idle;
    begin_waiting(&idle);
    /* After the pauses of other tests. */
    uint64_t now_ns = pause_machine(&idle, START_NS + 900000000000u, 0);
    for (uint32_t i = 0; i < 2 * CPU_SHARING_PAUSES; i++) {
        now_ns += CPU_SHARING_PAUSE_MIN_NS - 1;
        idle_step(&idle, now_ns, 0, false, UINT64_MAX);
    }
    assert_int_equal(idle.pause_count, 2 * CPU_SHARING_PAUSES);
    assert_false(idle.sharing.limited);
}

static void a_loop_without_a_common_cpu_stays(void **state)
{
    (void)state;
    struct idle idle;
    begin_waiting(&idle);
    int before = cpu_count();
    (void)pause_machine(&idle, START_NS + 100000000000u, 2 * CPU_SHARING_PAUSES);
    assert_false(idle_is_sharing(&idle));
    assert_int_equal(cpu_count(), before);
}

static void a_loop_counts_the_pauses_that_another_loop_detects(void **state)
{
    (void)state;
    struct idle idle;
    struct idle other;
    begin_waiting(&idle);
    begin_waiting(&other);
    uint64_t now_ns = START_NS + 200000000000u; /* After the pauses of other tests. */
    idle_step(&other, now_ns, 1, true, UINT64_MAX);
    for (uint32_t i = 0; i < CPU_SHARING_PAUSES; i++) {
        now_ns = pause_machine(&idle, now_ns, 1);
        idle_step(&other, now_ns, 0, false, UINT64_MAX);
        idle_step(&other, now_ns, 1, true, UINT64_MAX); /* After work it is not late. */
    }
    assert_int_equal(other.pause_count, 0);
    assert_true(idle.sharing.limited);
    assert_true(other.sharing.limited);
}

static void a_pause_that_two_loops_detect_counts_once(void **state)
{
    (void)state;
    struct idle idle;
    struct idle other;
    begin_waiting(&idle);
    begin_waiting(&other);
    uint64_t now_ns = START_NS + 300000000000u; /* After the pauses of other tests. */
    for (uint32_t i = 0; i < CPU_SHARING_PAUSES - 1; i++) {
        (void)pause_machine(&idle, now_ns, 1);
        now_ns = pause_machine(&other, now_ns + 1, 1) + IDLE_ACCOUNT_NS;
        idle_step(&idle, now_ns, 1, true, UINT64_MAX);
        idle_step(&idle, now_ns, 0, false, UINT64_MAX);
    }
    assert_int_equal(idle.pause_count, CPU_SHARING_PAUSES - 1);
    assert_int_equal(other.pause_count, CPU_SHARING_PAUSES - 1);
    assert_int_equal(idle.sharing.pauses, CPU_SHARING_PAUSES - 1);
    assert_false(idle.sharing.limited);
}

static void no_pause_is_detected_if_the_kernel_does_not_count_waits(void **state)
{
    (void)state;
    knows_waits = false;
    struct idle idle;
    begin_waiting(&idle);
    (void)pause_machine(&idle, START_NS + 400000000000u, CPU_SHARING_PAUSES);
    assert_int_equal(idle.pause_count, 0);
    assert_false(idle.sharing.limited);
    knows_waits = true;
}

/* A loop on two CPUs with a quota, under a concurrent load. It may move to `cpu`. */
static void
begin_limited(struct idle *idle, enum idle_mode mode, bool exclusive_core, uint32_t quota, int cpu)
{
    idle_init(idle, mode, nullptr, 0, exclusive_core);
    cpu_budget_init(&idle->budget, 2, quota);
    idle_share_cpu(idle, cpu);
    (void)pause_machine(idle, START_NS, 0);
}

static void a_quota_moves_a_loop_to_the_common_cpu_at_once(void **state)
{
    (void)state;
    struct idle idle;
    begin_limited(&idle, IDLE_AUTO, false, 1700, sched_getcpu());
    assert_true(idle_is_sharing(&idle));
    assert_int_equal(cpu_count(), 1);
    assert_true(polling_thread_move(-1));
    begin_limited(&idle, IDLE_AUTO, false, 1000, sched_getcpu());
    assert_true(idle_is_sharing(&idle));
    assert_true(cpu_budget_is_limited(&idle.budget));
    assert_true(polling_thread_move(-1));
}

static void a_loop_that_may_not_move_stays(void **state)
{
    (void)state;
    int before = cpu_count();
    struct idle idle;
    begin_limited(&idle, IDLE_AUTO, false, 1000, CPU_SETSIZE - 1); /* There is no such CPU. */
    assert_false(idle_is_sharing(&idle));
    begin_limited(&idle, IDLE_AUTO, true, 1000, sched_getcpu());
    assert_false(idle_is_sharing(&idle));
    begin_limited(&idle, IDLE_YIELD, false, 1000, sched_getcpu());
    assert_false(idle_is_sharing(&idle));
    assert_int_equal(cpu_count(), before);
}

static void a_sleep_that_ends_late_shows_a_pause(void **state)
{
    (void)state;
    int no_fd = -1;
    struct idle idle;
    idle_init(&idle, IDLE_AUTO, &no_fd, 1, false);
    /* It sleeps, because it had no work for long. */
    idle_step(&idle, START_NS, 0, false, UINT64_MAX);
    assert_int_equal(idle.wait_count, 1);
    idle_step(&idle, START_NS + IDLE_NAP_NS + LATE_NS, 0, false, UINT64_MAX);
    assert_int_equal(idle.pause_count, 1);
}

static void time_spent_outside_the_loop_is_no_pause(void **state)
{
    (void)state;
    struct idle idle;
    begin_waiting(&idle);
    uint64_t now_ns = START_NS;
    for (uint32_t i = 0; i < 4; i++) {
        idle_step(&idle, now_ns, 0, false, UINT64_MAX);
        now_ns += LATE_NS;
        idle_resume(&idle, nullptr);
        /* After work the next step may take any time. */
        idle_step(&idle, now_ns, 1, true, UINT64_MAX);
        now_ns += LATE_NS;
    }
    assert_int_equal(idle.pause_count, 0);
}

static void a_loop_inherits_what_the_earlier_loop_of_its_thread_learned(void **state)
{
    (void)state;
    struct idle idle;
    struct idle other;
    begin_waiting(&idle);
    begin_waiting(&other);
    cpu_budget_init(&idle.budget, 2, 1700);
    cpu_sharing_init(&idle.sharing, true);
    idle_resume(&other, &idle);
    assert_int_equal(other.budget.millicpus, idle.budget.millicpus);
    assert_true(other.sharing.limited);
}

static void every_empty_poll_sleeps_when_the_cpu_budget_is_exceeded(void **state)
{
    (void)state;
    struct idle idle;
    begin_waiting(&idle);
    cpu_budget_init(&idle.budget, 2, 1700);
    idle.budget.left_ns = -1;
    idle.account_ns = START_NS;
    idle_step(&idle, START_NS + 1, 0, false, UINT64_MAX);
    idle_step(&idle, START_NS + 2, 0, false, UINT64_MAX);
    assert_int_equal(idle.wait_count, 2);
    idle.budget.left_ns = 1;
    idle_step(&idle, START_NS + 3, 0, false, UINT64_MAX);
    assert_int_equal(idle.wait_count, 2);
    assert_int_equal(idle.yield_count, 1);
}

static void a_clock_that_runs_backwards_fails_an_assertion(void **state)
{
    (void)state;
    struct idle idle;
    idle_init(&idle, IDLE_SPIN, nullptr, 0, false);
    idle_step(&idle, START_NS, 1, false, UINT64_MAX);
    expect_assert_failure(idle_step(&idle, START_NS - 1, 0, false, UINT64_MAX));
}

/* ---- On a CPU of its own. ---- */

constexpr uint32_t STEPS_PER_CHECK = 10;

static bool has_rival;

uint64_t virtual_preemptions(void) __asm__("__wrap_preemptions_count");
uint64_t virtual_preemptions(void)
{
    static uint64_t count;
    return count += has_rival;
}

static void begin_pinned(struct idle *idle, uint32_t quota)
{
    int no_fd = -1;
    has_rival = false;
    idle_init(idle, IDLE_AUTO, &no_fd, 1, true);
    idle->ownership.preemptions = virtual_preemptions();
    cpu_budget_init(&idle->budget, 2, quota);
}

/* Find no work for the time of `checks` checks. The counters then cover only that time. */
static void poll_in_vain(struct idle *idle, uint64_t *now_ns, uint32_t checks)
{
    idle->yield_count = 0;
    idle->wait_count = 0;
    for (uint32_t i = 0; i < checks * STEPS_PER_CHECK; i++) {
        idle_step(idle, *now_ns, 0, false, UINT64_MAX);
        *now_ns += IDLE_ACCOUNT_NS / STEPS_PER_CHECK;
    }
}

static void auto_spins_on_a_cpu_of_its_own_except_while_another_thread_runs(void **state)
{
    (void)state;
    struct idle idle;
    uint64_t now_ns = START_NS;
    begin_pinned(&idle, CPU_BUDGET_NONE);
    for (uint32_t i = 0; i < 4 * CPU_OWNERSHIP_CHECKS; i++) {
        has_rival = i % 2 == 1;
        poll_in_vain(&idle, &now_ns, 1);
        assert_int_equal(idle.yield_count, has_rival ? 1 + STEPS_PER_CHECK : 1);
        assert_int_equal(idle.wait_count, 0);
    }
}

static void auto_leaves_its_cpu_to_a_thread_that_keeps_running_there(void **state)
{
    (void)state;
    struct idle idle;
    uint64_t now_ns = START_NS;
    begin_pinned(&idle, CPU_BUDGET_NONE);
    has_rival = true;
    poll_in_vain(&idle, &now_ns, CPU_OWNERSHIP_CHECKS);
    has_rival = false;
    poll_in_vain(&idle, &now_ns, 1);
    assert_int_equal(idle.wait_count, STEPS_PER_CHECK);
    now_ns += CPU_OWNERSHIP_LOST_NS;
    poll_in_vain(&idle, &now_ns, 1);
    assert_int_equal(idle.yield_count, 1);
    assert_int_equal(idle.wait_count, 0);
}

static void auto_spends_no_quota_on_spinning_without_clients(void **state)
{
    (void)state;
    struct idle idle;
    uint64_t now_ns = START_NS;
    begin_pinned(&idle, 1000);
    poll_in_vain(&idle, &now_ns, 1);
    assert_int_equal(idle.wait_count, STEPS_PER_CHECK);
}

/* ---- Where polling is wasted. ---- */

constexpr uint32_t SMALL_MACHINE = 4;
constexpr uint32_t LARGE_MACHINE = 5;
constexpr uint32_t QUICK_NS = 200'000; /* A commit of a writer that has one record at a time. */

/* A node whose devices all have descriptors. */
static void begin_node(struct idle *idle, uint32_t cpu_count, bool exclusive_core)
{
    has_rival = false;
    idle_init(idle, IDLE_AUTO, nullptr, 0, exclusive_core);
    idle->ownership.preemptions = virtual_preemptions();
    cpu_budget_init(&idle->budget, 2, CPU_BUDGET_NONE);
    idle_avoid_waste(idle, cpu_count);
    idle->last_work_ns = START_NS;
}

/* The loop works three times during each commit, and `gap_ns` pass until the next one. Returns
 * whether it then sleeps after IDLE_SPIN_NS without work. */
static bool sleeps_after(struct idle *idle, uint32_t count, uint64_t commit_ns, uint64_t gap_ns)
{
    uint64_t now_ns = idle->last_work_ns;
    idle_note_commit(idle, commit_ns);
    for (uint32_t i = 0; i < 4 * count; i++) {
        now_ns += i % 4 == 0 ? gap_ns : commit_ns / 3;
        idle_resume(idle, nullptr);
        idle_step(idle, now_ns, 1, true, UINT64_MAX);
    }
    const uint64_t wait_count = idle->wait_count;
    idle_step(idle, now_ns + IDLE_SPIN_NS - 1, 0, false, now_ns + IDLE_SPIN_NS);
    assert_int_equal(idle->wait_count, wait_count);
    idle_step(idle, now_ns + IDLE_SPIN_NS, 0, false, now_ns + IDLE_SPIN_NS + 1);
    return idle->wait_count > wait_count;
}

static void small_machine_sleeps_at_a_light_load_and_polls_for_a_busy_writer(void **state)
{
    (void)state;
    struct idle idle;
    begin_node(&idle, SMALL_MACHINE, false);
    assert_true(sleeps_after(&idle, 100, QUICK_NS, 5000000 - QUICK_NS));
    assert_true(sleeps_after(&idle, 100, QUICK_NS, 1000000 - QUICK_NS));
    assert_false(sleeps_after(&idle, 20, QUICK_NS, QUICK_NS / 4));
    assert_false(sleeps_after(&idle, 100, 2 * QUICK_NS, QUICK_NS / 4));
    assert_false(sleeps_after(&idle, 1, QUICK_NS, 16000000)); /* A pause of the machine. */
    assert_true(sleeps_after(&idle, 2, QUICK_NS, 5000000));
}

static void large_machine_polls_unless_commits_are_slow_or_its_cpu_time_is_limited(void **state)
{
    (void)state;
    struct idle idle;
    begin_node(&idle, LARGE_MACHINE, false);
    assert_false(sleeps_after(&idle, 100, QUICK_NS, 5000000));
    assert_true(sleeps_after(&idle, 100, 1000000, 5000000));
    assert_true(sleeps_after(&idle, 100, 1000000, 0));
    assert_false(sleeps_after(&idle, 3, QUICK_NS, 5000000));
    cpu_budget_init(&idle.budget, 2, 1000);
    assert_true(sleeps_after(&idle, 100, QUICK_NS, 5000000));
}

static void own_cpu_or_a_port_without_a_descriptor_is_polled_at_any_load(void **state)
{
    (void)state;
    const int no_fd = -1;
    struct idle idle;
    begin_node(&idle, SMALL_MACHINE, true);
    assert_false(sleeps_after(&idle, 100, 1000000, 5000000));
    begin_node(&idle, SMALL_MACHINE, false);
    idle_set_fds(&idle, &no_fd, 1);
    assert_false(sleeps_after(&idle, 100, 1000000, 5000000));
}

/* Not all of its work comes with a descriptor. */
static void loop_that_has_not_asked_for_it_never_sleeps_through_waits(void **state)
{
    (void)state;
    struct idle idle;
    begin_waiting(&idle);
    idle_set_fds(&idle, nullptr, 0);
    assert_false(sleeps_after(&idle, 100, 1000000, 5000000));
}

static void auto_does_not_yield_after_a_heartbeat(void **state)
{
    (void)state;
    struct idle idle;
    idle_init(&idle, IDLE_AUTO, nullptr, 0, false);
    idle_step(&idle, START_NS, 1, false, UINT64_MAX);
    idle_step(&idle, START_NS + IDLE_SPIN_NS - 1, 0, false, UINT64_MAX);
    assert_int_equal(idle.yield_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spin_mode_never_yields_or_sleeps),
        cmocka_unit_test(yield_mode_yields_only_after_an_empty_poll),
        cmocka_unit_test(block_mode_yields_first_and_then_waits),
        cmocka_unit_test(a_readable_descriptor_ends_a_wait_without_deadline),
        cmocka_unit_test(a_deadline_ends_a_wait_and_a_past_deadline_prevents_it),
        cmocka_unit_test(auto_yields_after_client_work_and_blocks_later),
        cmocka_unit_test(auto_sleeps_where_yields_take_long),
        cmocka_unit_test(a_loop_on_a_crowded_cpu_naps_only_if_a_device_has_no_descriptor),
        cmocka_unit_test(a_loop_on_a_crowded_cpu_yields_if_it_has_no_time_to_sleep),
        cmocka_unit_test(auto_moves_to_the_common_cpu_where_the_machine_pauses),
        cmocka_unit_test(short_pauses_of_a_busy_host_move_no_loop),
        cmocka_unit_test(a_loop_without_a_common_cpu_stays),
        cmocka_unit_test(a_sleep_that_ends_late_shows_a_pause),
        cmocka_unit_test(a_loop_counts_the_pauses_that_another_loop_detects),
        cmocka_unit_test(a_pause_that_two_loops_detect_counts_once),
        cmocka_unit_test(no_pause_is_detected_if_the_kernel_does_not_count_waits),
        cmocka_unit_test(a_quota_moves_a_loop_to_the_common_cpu_at_once),
        cmocka_unit_test(a_loop_that_may_not_move_stays),
        cmocka_unit_test(time_spent_outside_the_loop_is_no_pause),
        cmocka_unit_test(a_loop_inherits_what_the_earlier_loop_of_its_thread_learned),
        cmocka_unit_test(every_empty_poll_sleeps_when_the_cpu_budget_is_exceeded),
        cmocka_unit_test(a_clock_that_runs_backwards_fails_an_assertion),
        cmocka_unit_test(auto_spins_on_a_cpu_of_its_own_except_while_another_thread_runs),
        cmocka_unit_test(auto_leaves_its_cpu_to_a_thread_that_keeps_running_there),
        cmocka_unit_test(auto_spends_no_quota_on_spinning_without_clients),
        cmocka_unit_test(small_machine_sleeps_at_a_light_load_and_polls_for_a_busy_writer),
        cmocka_unit_test(large_machine_polls_unless_commits_are_slow_or_its_cpu_time_is_limited),
        cmocka_unit_test(own_cpu_or_a_port_without_a_descriptor_is_polled_at_any_load),
        cmocka_unit_test(loop_that_has_not_asked_for_it_never_sleeps_through_waits),
        cmocka_unit_test(auto_does_not_yield_after_a_heartbeat),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
