/* test_gate.c: the depth and the width of the commit gate, against models of a path and a disk. */
#include "engine/replica/requests/gate.h"

#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "engine/base/prng.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint64_t MIB = 1ull << 20;

struct model {
    uint64_t memory_bytes;
    uint64_t entry_ns; /* Entries take turns for this long, as on a link. */
    uint64_t path_ns;
    uint64_t flush_ns; /* Flushes follow each other, and each covers all earlier writes. */
};

static uint64_t commit_time_ns(const struct model *model, uint64_t sent_ns)
{
    uint64_t flush_ns = model->flush_ns;
    return model->path_ns + (flush_ns == 0 ? sent_ns : (sent_ns / flush_ns + 2) * flush_ns);
}

/* An entry that fills its pages, behind `count` uncommitted ones of the same size. */
static struct gate_request entry_of(uint32_t pages, uint64_t count, uint64_t now_ns)
{
    return (struct gate_request){.now_ns = now_ns,
                                 .pipeline = {count, count * pages * PAGE_BYTES, 4 * MIB},
                                 .unanswered_count = count,
                                 .body_bytes = entry_body_bytes_max(pages)};
}

/* Full entries always wait. Returns the most that were uncommitted in the second half. */
static uint64_t run(struct model model)
{
    enum { ENTRIES = 20000 };
    static uint64_t due_ns[ENTRIES];
    struct gate gate;
    gate_init(&gate, (struct gate_settings){0});
    uint64_t most = 0;
    uint64_t now_ns = NS_PER_US;
    uint64_t free_ns = 0;
    for (uint64_t sealed = 0, committed = 0; sealed < ENTRIES;) {
        uint64_t count = sealed - committed;
        struct gate_request request = entry_of(ENTRY_PAGES_MAX, count, now_ns);
        request.pipeline.memory_bytes = model.memory_bytes;
        most = sealed > ENTRIES / 2 && count > most ? count : most;
        if (gate_decide(&gate, &request).verdict == GATE_OPEN) {
            gate_note_sealed(&gate, &request, sealed);
            free_ns = (free_ns > now_ns ? free_ns : now_ns) + model.entry_ns;
            due_ns[sealed++] = commit_time_ns(&model, free_ns);
        } else {
            now_ns = due_ns[committed];
            gate_note_commit(&gate, committed++, now_ns);
        }
    }
    return most;
}

static void depth_is_twice_what_fills_the_path(void **state)
{
    (void)state;
    assert_int_equal(run((struct model){4 * MIB, 50 * NS_PER_US, 10 * NS_PER_US}), 3);
    assert_in_range(run((struct model){4 * MIB, 50 * NS_PER_US, 250 * NS_PER_US}), 11, 12);
}

static void disk_that_merges_flushes_gets_the_whole_depth(void **state)
{
    (void)state;
    assert_int_equal(run((struct model){4 * MIB, 10 * NS_PER_US, 10 * NS_PER_US, 2000 * NS_PER_US}),
                     28);
}

/* Entries commit one by one in 1 ms, and one of them closes the gate. */
static bool drains_after_closing_at(uint64_t closing_ms)
{
    struct gate gate;
    gate_init(&gate, (struct gate_settings){0});
    for (uint64_t ms = 1; ms < 200 && !gate.drains; ms++) {
        struct gate_request request = entry_of(ENTRY_PAGES_MAX, 0, ms * NS_PER_MS);
        request.pipeline.memory_bytes = ms == closing_ms ? 0 : 4 * MIB;
        gate_note_sealed(&gate, &request, ms);
        gate_note_commit(&gate, ms, (ms + 1) * NS_PER_MS);
    }
    return gate.drains;
}

static void backlog_at_the_start_of_a_period_causes_no_drain(void **state)
{
    (void)state;
    assert_false(drains_after_closing_at(5));
    assert_true(drains_after_closing_at(50));
}

static void memory_bounds_the_depth(void **state)
{
    (void)state;
    assert_int_equal(run((struct model){8 * MIB, NS_PER_US, 1000 * NS_PER_US}), 28);
    assert_int_equal(run((struct model){LOG_MEMORY_MIN, NS_PER_US, 1000 * NS_PER_US}), 12);
}

/* Small entries always wait. Each write takes `turn_ns` alone, and then 0.5 to 1.5 times `mean_ns`
 * beside the others. Returns the mean number of uncommitted entries, in tenths. */
static uint64_t mean_tenths(bool is_early, uint64_t turn_ns, uint64_t mean_ns)
{
    enum { STEPS = 200000, STEP_NS = 10000 };
    uint64_t due_ns[GATE_TIMED_MAX];
    struct gate gate;
    struct prng prng;
    gate_init(&gate, (struct gate_settings){0});
    prng_init(&prng, 1);
    uint64_t sum = 0;
    uint64_t free_ns = 0;
    for (uint64_t step = 1, sealed = 0, committed = 0; step <= STEPS; step++) {
        const uint64_t now_ns = step * STEP_NS;
        while (committed < sealed && due_ns[committed % GATE_TIMED_MAX] <= now_ns) {
            gate_note_commit(&gate, committed++, now_ns);
        }
        struct gate_request request = entry_of(1, sealed - committed, now_ns);
        request.has_early = is_early;
        request.unanswered_count = is_early ? 0 : sealed - committed;
        if (gate_decide(&gate, &request).verdict >= GATE_OVERLAPS) {
            gate_note_sealed(&gate, &request, sealed);
            free_ns = max_u64(free_ns, now_ns) + turn_ns;
            due_ns[sealed++ % GATE_TIMED_MAX] =
                free_ns + mean_ns / 2 + prng_below(&prng, mean_ns + 1);
        }
        sum += sealed - committed;
    }
    return 10 * sum / STEPS;
}

static void noise_of_a_parallel_disk_is_no_queue(void **state)
{
    (void)state;
    assert_in_range(mean_tenths(true, 0, NS_PER_MS), 100, 160);
    assert_in_range(mean_tenths(false, 0, NS_PER_MS), 30, 40);
}

static void serial_disk_keeps_the_width_near_its_minimum(void **state)
{
    (void)state;
    assert_in_range(mean_tenths(true, NS_PER_MS, 0), 19, 23);
    assert_in_range(mean_tenths(false, NS_PER_MS, 0), 19, 21);
}

/* ---- Single rules. The entries of `script` are committed at chosen times. ---- */

static struct {
    struct gate gate;
    uint64_t now_ns;
    uint64_t sealed;
    uint64_t committed;
} script;

static void seal(uint32_t pages)
{
    const struct gate_request request =
        entry_of(pages, script.sealed - script.committed, script.now_ns);
    gate_note_sealed(&script.gate, &request, script.sealed++);
}

static void commit_after(uint64_t wait_ns)
{
    script.now_ns += wait_ns;
    gate_note_commit(&script.gate, script.committed++, script.now_ns);
}

/* The gate has seen one commit without overlap. */
static void begin_script(uint64_t commit_ns)
{
    memset(&script, 0, sizeof script);
    gate_init(&script.gate, (struct gate_settings){0});
    seal(1);
    commit_after(commit_ns);
}

/* Three entries are uncommitted all the time, so each overlaps. */
static void overlap_steadily(uint32_t count, uint64_t commit_ns)
{
    for (uint32_t i = 0; i < count; i++) {
        while (script.sealed - script.committed <= UNCOMMITTED_MIN) {
            seal(1);
        }
        commit_after(commit_ns / (UNCOMMITTED_MIN + 1));
    }
}

/* Its width has grown to the maximum of 16 entries. */
static void begin_wide(uint64_t commit_ns)
{
    begin_script(commit_ns);
    overlap_steadily(100, commit_ns);
}

/* When busy disks get a further small entry of early clients. */
static uint64_t overlap_due_ns(uint64_t uncommitted_count, uint64_t unanswered_count, bool yields)
{
    struct gate_request request = entry_of(1, uncommitted_count, UINT64_MAX - 1); /* Pace aside. */
    request.unanswered_count = unanswered_count;
    request.has_early = true;
    request.yields = yields;
    return gate_decide(&script.gate, &request).paced_ns;
}

/* Each would take a request of the disk that the lagging voter needs. */
static void small_entries_do_not_overlap_while_writers_give_way(void **state)
{
    (void)state;
    begin_wide(NS_PER_MS);
    assert_int_equal(overlap_due_ns(UNCOMMITTED_MIN, 0, false), 0);
    assert_int_equal(overlap_due_ns(UNCOMMITTED_MIN, 0, true), UINT64_MAX);
}

/* Further entries would only wait in the same queue. */
static void clients_that_wait_for_four_entries_get_no_further_one(void **state)
{
    (void)state;
    begin_wide(NS_PER_MS);
    assert_in_range(overlap_due_ns(4, 3, false), script.gate.sealed_ns + 1,
                    script.now_ns + NS_PER_MS);
    assert_int_equal(overlap_due_ns(4, 4, false), UINT64_MAX);
}

static void burst_takes_half_of_the_width_and_the_rest_is_spread(void **state)
{
    (void)state;
    begin_wide(1600 * NS_PER_US);
    assert_int_equal(overlap_due_ns(7, 0, false), 0);
    assert_in_range(overlap_due_ns(8, 0, false) - script.gate.sealed_ns, 90 * NS_PER_US,
                    100 * NS_PER_US);
    assert_int_equal(overlap_due_ns(16, 0, false), UINT64_MAX);
}

static void commit_bulk(uint32_t count, uint64_t commit_ns)
{
    for (uint32_t i = 0; i < count; i++) {
        seal(ENTRY_PAGES_MAX);
        commit_after(commit_ns);
    }
}

/* One lucky first commit must not make all later ones look like a queue. */
static void slow_commits_lower_the_first_depth_only_after_a_period(void **state)
{
    (void)state;
    begin_script(NS_PER_MS);
    const uint64_t first_bytes = script.gate.depth_bytes;
    commit_bulk(1, NS_PER_MS);
    commit_bulk(10, 3 * NS_PER_MS);
    assert_int_equal(script.gate.depth_bytes, first_bytes);
    script.gate.is_measured = true;
    commit_bulk(10, 3 * NS_PER_MS);
    assert_true(script.gate.depth_bytes < first_bytes - ENTRY_BYTES_MAX);
}

static void one_stall_does_not_excuse_the_queues_that_follow(void **state)
{
    (void)state;
    begin_script(NS_PER_MS);
    seal(1);
    commit_after(NS_PER_SEC);
    overlap_steadily(12, 3 * NS_PER_MS);
    assert_int_equal(overlap_due_ns(UNCOMMITTED_MIN, 0, false), UINT64_MAX);
}

static void disks_do_not_count_as_faster_after_one_stall(void **state)
{
    (void)state;
    begin_script(NS_PER_MS);
    seal(1);
    commit_after(NS_PER_SEC);
    overlap_steadily(100, NS_PER_MS);
    assert_int_equal(overlap_due_ns(UNCOMMITTED_MIN, 0, false), 0);
}

/* Under a steady load, no commit without overlap would show it. */
static void steady_overlap_learns_that_the_disks_have_become_faster(void **state)
{
    (void)state;
    begin_wide(10 * NS_PER_MS);
    overlap_steadily(100, NS_PER_MS);
    overlap_steadily(60, 3 * NS_PER_MS);
    assert_int_equal(overlap_due_ns(UNCOMMITTED_MIN, 0, false), UINT64_MAX);
}

/* They may have a cap, whose queue takes almost as long as the slow writes did. */
static void gate_measures_disks_anew_that_have_become_a_little_faster(void **state)
{
    (void)state;
    begin_wide(4 * NS_PER_MS);
    overlap_steadily(100, 3700 * NS_PER_US);
    assert_int_equal(overlap_due_ns(UNCOMMITTED_MIN, 0, false), 0);
    overlap_steadily(100, 3 * NS_PER_MS);
    assert_int_equal(overlap_due_ns(UNCOMMITTED_MIN, 0, false), UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(depth_is_twice_what_fills_the_path),
        cmocka_unit_test(disk_that_merges_flushes_gets_the_whole_depth),
        cmocka_unit_test(backlog_at_the_start_of_a_period_causes_no_drain),
        cmocka_unit_test(memory_bounds_the_depth),
        cmocka_unit_test(noise_of_a_parallel_disk_is_no_queue),
        cmocka_unit_test(serial_disk_keeps_the_width_near_its_minimum),
        cmocka_unit_test(small_entries_do_not_overlap_while_writers_give_way),
        cmocka_unit_test(clients_that_wait_for_four_entries_get_no_further_one),
        cmocka_unit_test(burst_takes_half_of_the_width_and_the_rest_is_spread),
        cmocka_unit_test(slow_commits_lower_the_first_depth_only_after_a_period),
        cmocka_unit_test(one_stall_does_not_excuse_the_queues_that_follow),
        cmocka_unit_test(disks_do_not_count_as_faster_after_one_stall),
        cmocka_unit_test(steady_overlap_learns_that_the_disks_have_become_faster),
        cmocka_unit_test(gate_measures_disks_anew_that_have_become_a_little_faster),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
