/* made_up_result.h: a valid result of a run, for tests that change its figures. One file of a
 * program includes it. */
#ifndef TESTS_UNIT_BENCH_MADE_UP_RESULT_H
#define TESTS_UNIT_BENCH_MADE_UP_RESULT_H

#include "bench/result/result.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

/* The build generates these for the program. */
const char build_version[] = "test";
const char build_commit[] = "test";
const char build_type[] = "test";
const char build_compiler[] = "test";
const char build_dpdk_version[] = "test";
const char build_liburing_version[] = "test";

static struct result result;
static struct histogram response;
static struct histogram outside; /* Responses outside pauses. */
static struct histogram service;
static struct histogram delay;
static struct histogram stages[STAGE_COUNT];
static struct histogram floor_commit;

/* Fill in a valid open loop: 10,000 records, each sent when it was due and answered after 10 ms. */
static int reset_result(void **state)
{
    (void)state;
    memset(stages, 0, sizeof(stages));
    struct histogram *const all[] = {&response, &outside, &service, &delay, &floor_commit};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        histogram_reset(all[i]);
    }
    result = (struct result){
        .config = {.command = "demo",
                   .nodes = 3,
                   .durable = true,
                   .net = "ring",
                   .idle = "auto (yield)",
                   .idle_words = "auto (yield or nap)",
                   .arrivals = "poisson",
                   .client = "test",
                   .rate_per_s = 1000},
        .counts = {.scheduled = 10000, .sent = 10000, .acked = 10000, .acked_in_run = 10000},
        .load_s = 10,
        .response = &response,
        .outside = &outside,
        .service = &service,
        .delay = &delay,
        .in_process = true,
        .stages = stages,
        .verified = true,
        .verify_by = "log files",
    };
    histogram_record_many(&response, 10000 * NS_PER_US, 10000);
    histogram_record_many(&outside, 10000 * NS_PER_US, 10000);
    histogram_record_many(&service, 10000 * NS_PER_US, 10000);
    return 0;
}

static uint32_t reasons(void)
{
    result.reason_count = 0;
    result_judge(&result);
    return result.reason_count;
}

/* Judge the result, and check that its report has all of `words`, and not `absent`. */
static void assert_report(const char *const *words, const char *absent)
{
    char *text = nullptr;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    assert_non_null(out);
    int code = reasons() == 0 ? 0 : FAULT_FAILED;
    assert_int_equal(result_print_report(&result, out, false), code);
    fclose(out);
    for (; *words != nullptr; words++) {
        if (strstr(text, *words) == nullptr) {
            fail_msg("no `%s` in\n%s", *words, text);
        }
    }
    assert_null(strstr(text, absent));
    free(text);
}

#endif
