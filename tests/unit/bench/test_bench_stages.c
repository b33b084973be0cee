/* test_bench_stages.c: the stages by records, and what a report says about the tail. */
#include "tests/unit/bench/made_up_result.h"

/* Ten seconds with 1,000 records each, which take 300 us. One write takes 400 ms, and so do the
 * four entries that meet it. Unless a quorum does without that disk, 400 records wait. */
static void stall_a_disk(bool holds_commits)
{
    histogram_reset(&response);
    for (uint64_t i = 0; i < 400; i++) {
        histogram_record(&response, holds_commits ? (i + 1) * NS_PER_MS : 300 * NS_PER_US);
    }
    histogram_record_many(&response, 300 * NS_PER_US, 9600);
    outside = response;
    for (uint32_t i = 0; i < STAGE_COUNT; i++) {
        bool has_disk = i >= STAGE_LOCAL_DURABLE && i <= STAGE_QUORUM;
        bool stalls =
            holds_commits ? i != STAGE_SUBMIT && i != STAGE_REPLY : i == STAGE_LOCAL_DURABLE;
        histogram_record_many(&stages[i], has_disk ? 250 * NS_PER_US : 10 * NS_PER_US, 9000);
        histogram_record_many(&stages[i], 400 * NS_PER_MS, stalls ? 4 : 0);
    }
}

static uint64_t p99_by_records_ms(enum replica_stage stage)
{
    static struct histogram by_records;
    stages_by_records(&result, stage, &by_records);
    return histogram_percentile(&by_records, 99) / NS_PER_MS;
}

static void stages_by_records_show_the_stall_that_sets_the_p99(void **state)
{
    (void)state;
    stall_a_disk(true);
    assert_in_range(histogram_percentile(&response, 99) / NS_PER_MS, 299, 301);
    assert_in_range(p99_by_records_ms(STAGE_LOCAL_DURABLE), 290, 315);
    assert_in_range(p99_by_records_ms(STAGE_QUORUM), 290, 315);
    assert_int_equal(p99_by_records_ms(STAGE_SUBMIT), 0);
    assert_int_equal(reasons(), 0);
    assert_int_equal(result.tail.stage, STAGE_QUORUM);
    assert_report((const char *[]){"TRUSTED up to p99; a stall of the disk", "400 ms", nullptr},
                  "NOT TRUSTED");
    result.strict = true;
    assert_int_equal(result_code(&result), 0);
    result.config.closed = true;
    assert_int_equal(p99_by_records_ms(STAGE_QUORUM), 0);
}

/* As with bursts, or with a slow disk. */
static void few_entries_with_many_records_have_a_p99(void **state)
{
    (void)state;
    static struct histogram by_records;
    histogram_record_many(&stages[STAGE_QUORUM], 9 * NS_PER_MS, 290);
    histogram_record_many(&stages[STAGE_QUORUM], 11 * NS_PER_MS, 10);
    stages_by_records(&result, STAGE_QUORUM, &by_records);
    assert_int_equal(by_records.count, response.count);
    assert_int_equal(histogram_percentile(&by_records, 96) / NS_PER_MS, 9);
    assert_int_equal(histogram_percentile(&by_records, 97) / NS_PER_MS, 11);
}

static void a_stall_that_delays_no_record_is_in_no_percentile(void **state)
{
    (void)state;
    stall_a_disk(false);
    assert_int_equal(p99_by_records_ms(STAGE_LOCAL_DURABLE), 0);
    assert_report((const char *[]){"TRUSTED up to p99\n", nullptr}, "is set by");
}

static void a_stall_is_the_disks_only_if_nothing_else_explains_it(void **state)
{
    (void)state;
    static struct histogram writes;
    stall_a_disk(true);
    result.pauses.longest_ns = 300 * NS_PER_MS;
    result.in_process = true; /* So the replicas paused too. */
    assert_int_equal(stages_find_tail(&result).stall, STAGES_DISK_OR_NODE);
    assert_report((const char *[]){"a stall of the disk or a pause", nullptr}, "not the engine's");
    result.in_process = false;
    assert_int_equal(stages_find_tail(&result).stall, STAGES_DISK);
    result.nodes = (struct result_nodes){1, {{.counts[NODE_PAUSE_NS] = {true, 400 * NS_PER_MS}}}};
    assert_int_equal(stages_find_tail(&result).stall, STAGES_DISK_OR_NODE);
    histogram_record_many(&writes, 250 * NS_PER_US, 27000); /* So it was the network. */
    histogram_record(&writes, 2 * NS_PER_SEC);              /* No commit has waited for this one. */
    result.disk_writes = &writes;
    assert_int_equal(stages_find_tail(&result).stall, STAGES_NO_STALL);
    assert_int_equal(stages_find_tail(&result).stage, STAGE_QUORUM);
    for (uint32_t i = 0; i < STAGE_COUNT; i++) { /* Or the client. */
        stages[i] = stages[STAGE_REPLY];
    }
    assert_true(stages_find_tail(&result).is_found);
    assert_int_equal(stages_find_tail(&result).stage, STAGE_COUNT);
    outside = writes; /* Or a pause of the machine. */
    assert_false(stages_find_tail(&result).is_found);
}

static void the_demo_ends_with_its_answer(void **state)
{
    (void)state;
    histogram_record_many(&floor_commit, 8 * NS_PER_MS, 1000);
    result.floors.commit = result.floors.commit_outside = &floor_commit;
    result.verify.acked = 12000;
    assert_report((const char *[]){"(with 2000 of the warm-up)\n", "A durable commit took 10",
                                   "floor is 8", " bench sweep\nRESULT: VALID\n", nullptr},
                  "repeat");
    histogram_record_many(&response, 90 * NS_PER_MS, 500);
    assert_report((const char *[]){"The median holds", " bench sweep\nRESULT: VALID\n", nullptr},
                  "stall");
    result.floors.commit = nullptr;
    stall_a_disk(true);
    assert_report((const char *[]){"no valid floor", "That tail is a stall of the disk", nullptr},
                  "median holds");
    result.verify.lost = 1;
    assert_report((const char *[]){"RESULT: INVALID", nullptr}, "commit took");
}

static void the_demo_leaves_the_details_to_a_run(void **state)
{
    (void)state;
    histogram_record_many(&floor_commit, 8 * NS_PER_MS, 1000);
    result.floors.commit = result.floors.commit_outside = result.floors.disk = &floor_commit;
    assert_report((const char *[]){"commit without engine", nullptr}, "one durable write");
    result.config.command = "bench run";
    assert_report((const char *[]){"one durable write", "service", nullptr}, "commit took");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(stages_by_records_show_the_stall_that_sets_the_p99, reset_result),
        cmocka_unit_test_setup(few_entries_with_many_records_have_a_p99, reset_result),
        cmocka_unit_test_setup(a_stall_that_delays_no_record_is_in_no_percentile, reset_result),
        cmocka_unit_test_setup(a_stall_is_the_disks_only_if_nothing_else_explains_it, reset_result),
        cmocka_unit_test_setup(the_demo_ends_with_its_answer, reset_result),
        cmocka_unit_test_setup(the_demo_leaves_the_details_to_a_run, reset_result),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
