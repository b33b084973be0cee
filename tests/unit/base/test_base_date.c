/* test_base_date.c: points in time as people type them, in Central Europe. */
#include "engine/base/text/date.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

constexpr uint64_t NOW_NS = 1'798'459'200'000'000'000; /* 2026-12-28 12:00 UTC */

/* `expected` is a part of the formatted time, or of the error. */
static void assert_gives(const char *text, const char *expected)
{
    char formatted[DATE_TEXT_BYTES];
    uint64_t time_ns = 0;
    assert_int_equal(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
    const char *result = date_parse(text, NOW_NS, &time_ns);
    result = result != nullptr ? result : date_format(time_ns, formatted);
    if (strstr(result, expected) == nullptr) {
        fail_msg("`%s` gives `%s` instead of `%s`", text, result, expected);
    }
}

static void usual_forms_are_accepted(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"10min", "2026-12-28T11:50:00"},
        {"-10m", "2026-12-28T11:50:00"},
        {"10 Minutes AGO", "2026-12-28T11:50:00"},
        {"12:50", "2026-12-28T11:50:00"},
        {"12:50pm", "2026-12-28T11:50:00"},
        {"today 12:50", "2026-12-28T11:50:00"},
        {"11:50Z", "2026-12-28T11:50:00"},
        {" Now\t", "2026-12-28T12:00:00"},
        {"0s", "2026-12-28T12:00:00"},
        {"yesterday noon", "2026-12-27T11:00:00"},
        {"Midnight", "2026-12-27T23:00:00"},
        {"20261227", "2026-12-26T23:00:00"},
        {"08:30 -05:00", "2026-12-28T13:30:00"},
        {"+1h 30min", "2026-12-28T13:30:00"},
        {"2026-12-28 14:30", "2026-12-28T13:30:00"},
        {"2026-12-28T13:30:00Z", "2026-12-28T13:30:00"},
        {"2026-12-28t08:30:00-05:00", "2026-12-28T13:30:00"},
        {"2026/12/28 2:30 PM", "2026-12-28T13:30:00"},
        {"28.12.2026 14:30", "2026-12-28T13:30:00"},
        {"Dec 28th, 2026 at 2:30pm", "2026-12-28T13:30:00"},
        {"28 december 14:30", "2026-12-28T13:30:00"},
        {"Mon Dec 28 14:30:00 CET 2026", "2026-12-28T13:30:00"},
        {"Mon, 28 Dec 2026 19:00:00 +0530", "2026-12-28T13:30:00"},
        {"15:30 UTC+2", "2026-12-28T13:30:00"},
        {"2026\u201312\u201328\u00a014:30", "2026-12-28T13:30:00"},
        {"yesterday", "2026-12-26T23:00:00"},
        {"2026-12-27", "2026-12-26T23:00:00"},
        {"yesterday 12am", "2026-12-26T23:00:00"},
        {"2 weeks ago", "2026-12-14T12:00:00"},
        {"2026-7-1", "2026-06-30T22:00:00"},
        {"2026-10-25 02:30 CEST", "2026-10-25T00:30:00"},
        {"@1798459200.25", "2026-12-28T12:00:00.250000000Z"},
        {"2026-12-28 13:00:00,25", "2026-12-28T12:00:00.250000000Z"},
        {"1970-01-01", "1970-01-01T00:00:00"},
        {"@0", "1970-01-01T00:00:00"},
    };
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_gives(cases[i][0], cases[i][1]);
    }
}

static void other_texts_are_refused_with_their_cause(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"99999999999999999999s", "limit"},
        {"30000d", "limit"},
        {"+100000d", "limit"},
        {"@99999999999", "limit"},
        {"1969-12-31", "limit"},
        {"2263-01-01", "limit"},
        {"12026-01-01", "limit"},
        {"1798459200", "@SECONDS"},
        {"2026-02-29", "not exist"},
        {"2026-13-01", "not exist"},
        {"25:00", "not exist"},
        {"12:60", "not exist"},
        {"01/02/2026", "YEAR-MONTH-DAY"},
        {"", "no time"},
        {"10", "no time"},
        {"soon", "no time"},
        {"monday 14:00", "no time"},
        {"0", "no time"},
        {"14:30 PST", "-08:00"},
        {"10:00-11:00", "range"},
        {"13pm", "no time"},
        {"2026-12", "no time"},
        {"2026-12-281", "no time"},
        {"today Dec 28", "no time"},
    };
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_gives(cases[i][0], cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(usual_forms_are_accepted),
        cmocka_unit_test(other_texts_are_refused_with_their_cause),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
