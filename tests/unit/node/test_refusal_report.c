/* test_refusal_report.c: how many lines a node prints about what it refuses. */
#include "engine/node/refusal_report.h"
#include "tests/support/cmocka.h"

static uint32_t
lines_for(struct refusal_report *report, struct refusal_sample sample, uint64_t now_ns)
{
    char text[1024] = "";
    uint32_t count = 0;
    report->out = fmemopen(text, sizeof text, "w");
    refusal_report_update(report, &sample, now_ns);
    assert_int_equal(fclose(report->out), 0);
    for (const char *at = text; *at != '\0'; at++) {
        count += *at == '\n';
    }
    return count;
}

static void log_that_keeps_filling_prints_two_lines_in_an_interval(void **state)
{
    (void)state;
    struct refusal_report report = {0};
    struct refusal_sample sample = {.leads = true};
    uint32_t count = 0;
    for (uint64_t i = 0; i <= 300; i++) {
        sample.is_full = i % 2 == 0;
        sample.counts[REFUSAL_NO_ROOM]++;
        count += lines_for(&report, sample, i * FULL_REPORT_INTERVAL_NS / 100);
    }
    assert_int_equal(count, 7);
    sample.leads = sample.is_full = false; /* A follower must not claim that there is room. */
    assert_int_equal(lines_for(&report, sample, 9 * FULL_REPORT_INTERVAL_NS), 0);
}

static void flood_prints_one_line_of_each_kind_in_an_interval(void **state)
{
    (void)state;
    struct refusal_report report = {0};
    struct refusal_sample sample = {0};
    for (uint64_t i = 0; i < 400; i++) {
        for (uint32_t kind = 0; kind < REFUSAL_KINDS && i < 150; kind++) {
            sample.counts[kind]++;
        }
        assert_int_equal(lines_for(&report, sample, i * REFUSAL_REPORT_INTERVAL_NS / 100),
                         i % 100 == 0 && i <= 200 ? REFUSAL_KINDS : 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(log_that_keeps_filling_prints_two_lines_in_an_interval),
        cmocka_unit_test(flood_prints_one_line_of_each_kind_in_an_interval),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
