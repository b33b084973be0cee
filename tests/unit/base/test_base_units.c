/* test_base_units.c: durations, sizes and rates as people write them. */
#include "engine/base/text/units.h"

#include "tests/support/cmocka.h"

static void duration_is_a_number_with_a_unit(void **state)
{
    (void)state;
    const struct {
        const char *text;
        uint64_t ns;
    } good[] = {
        {"0", 0},
        {"20us", 20000},
        {"150ms", 150000000},
        {"1s", 1000000000},
        {"1.5ms", 1500000},
        {"0.000001ms", 1},
        {"7ns", 7},
        {"2min", 120000000000ull},
        {"1h", 3600000000000ull},
        {"18446744072s", 18446744072000000000ull},
        {"15 ms", 15000000},
        {" 1ms ", 1000000},
        {"1Ms", 1000000},
        {"15MS", 15000000},
        {".5ms", 500000},
        {"20\xc2\xb5s", 20000},                   /* The micro sign, ... */
        {"20\xce\xbcs", 20000},                   /* ... the Greek letter, ... */
        {"20\xb5s", 20000},                       /* ... and the sign in Latin-1. */
        {"15\xc2\xa0ms", 15000000},               /* A no-break space. */
        {"\xef\xbc\x91\xef\xbc\x95ms", 15000000}, /* Full-width digits. */
        {"10 seconds", 10000000000ull},
        {"1 second", 1000000000},
        {"5 Minutes", 300000000000ull},
        {"5m", 300000000000ull},
        {"2 hrs", 7200000000000ull},
        {"1d", 86400000000000ull},
        {"1h 30min", 5400000000000ull},
        {"1h30m", 5400000000000ull},
        {"1.0000000001s", 1000000000}, /* Fractions of a nanosecond are dropped. */
        {"33.3333333333333ms", 33333333},
    };
    for (uint32_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        uint64_t ns = 99;
        assert_true(units_parse_duration(good[i].text, &ns));
        assert_int_equal(ns, good[i].ns);
    }
}

static void malformed_durations_are_refused(void **state)
{
    (void)state;
    const char *const bad[] = {"",
                               "1",
                               "ms",
                               "-1ms",
                               "+1ms",
                               "1M",
                               "1 M",
                               "1.ms",
                               ".ms",
                               "1,5ms",
                               "1..5ms",
                               "1e3ms",
                               "0x1ms",
                               "1ms2s",
                               "0.5ns",
                               "1s 1s",
                               "15 m s",
                               "15ms x",
                               "1\xe2\x82\xacms",
                               "18446744073710s0",
                               "18446744075s",
                               "99999999999999999999ns",
                               "18446744073709551616ns"};
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        uint64_t ns = 99;
        assert_false(units_parse_duration(bad[i], &ns));
        assert_int_equal(ns, 99);
    }
}

static void range_is_two_durations_in_order(void **state)
{
    (void)state;
    uint64_t min_ns = 0;
    uint64_t max_ns = 0;
    assert_true(units_parse_range("150ms-300ms", &min_ns, &max_ns));
    assert_int_equal(min_ns, 150000000);
    assert_int_equal(max_ns, 300000000);
    assert_true(units_parse_range("10ms-10ms", &min_ns, &max_ns));
    assert_true(units_parse_range("0-1us", &min_ns, &max_ns));
    assert_int_equal(min_ns, 0);
    static const char *const same[] = {
        "150-300ms",
        "150 - 300 ms",
        "150 ms - 300 ms",
        "150ms\xe2\x80\x93"
        "300ms",
        "150ms..300ms",
        "150 to 300 ms",
        "0.15-0.3s",
        "150\xe2\x80\x94"
        "300\xc2\xa0ms",
    };
    for (uint32_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_true(units_parse_range(same[i], &min_ns, &max_ns));
        assert_int_equal(min_ns, 150000000);
        assert_int_equal(max_ns, 300000000);
    }
    assert_true(units_parse_range("10ms-10ms", &min_ns, &max_ns));
    const char *const bad[] = {"150ms", "300ms-150ms", "-150ms", "150ms-", "1ms-2ms-3ms",
                               "1-2",   "150ms-300",   "-",      "",       "150ms 300ms"};
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(units_parse_range(bad[i], &min_ns, &max_ns));
    }
    assert_int_equal(max_ns, 10000000);
}

static void size_units_are_powers_of_1024(void **state)
{
    (void)state;
    uint64_t bytes = 0;
    assert_true(units_parse_size("256MiB", &bytes));
    assert_int_equal(bytes, 256u << 20);
    assert_true(units_parse_size("64KiB", &bytes));
    assert_int_equal(bytes, 65536);
    assert_true(units_parse_size("4096", &bytes));
    assert_int_equal(bytes, 4096);
    assert_true(units_parse_size("1.5GiB", &bytes));
    assert_int_equal(bytes, 1610612736);
    static const char *const same[] = {"256MB",           "256M",         "256mib", "256 MiB",
                                       "256 mb",          "256Mi",        "0.25G",  "256m",
                                       "262144K",         "262144 kB",    " 256M ", "268435456 B",
                                       "268435456 bytes", "256 megabytes"};
    for (uint32_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_true(units_parse_size(same[i], &bytes));
        assert_int_equal(bytes, 256u << 20);
    }
    assert_true(units_parse_size("1.3KiB", &bytes));
    assert_int_equal(bytes, 1331);
    assert_true(units_parse_size("0.999999999TiB", &bytes));
    assert_true(units_parse_size("16777215TiB", &bytes));
    const char *const bad[] = {"",   "0.3",    "1.5 B",  "16777216TiB", "-1",      "M",
                               "1x", "1,5GiB", "256M M", "256MiB/s",    "1 2 MiB", "256Mbit"};
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(units_parse_size(bad[i], &bytes));
    }
}

static void rate_units_are_powers_of_1000(void **state)
{
    (void)state;
    uint64_t per_s = 0;
    assert_true(units_parse_rate("50k", &per_s));
    assert_int_equal(per_s, 50000);
    assert_true(units_parse_rate("1M", &per_s));
    assert_int_equal(per_s, 1000000);
    assert_true(units_parse_rate("1.25M", &per_s));
    assert_int_equal(per_s, 1250000);
    assert_true(units_parse_rate("20000", &per_s));
    assert_int_equal(per_s, 20000);
    assert_true(units_parse_rate("max", &per_s));
    assert_true(per_s == UNITS_RATE_MAX);
    assert_true(units_parse_rate(" Max", &per_s));
    assert_true(per_s == UNITS_RATE_MAX);
    static const char *const same[] = {"50K", "50 k", "50k/s", "50000/s", "0.05M"};
    for (uint32_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_true(units_parse_rate(same[i], &per_s));
        assert_int_equal(per_s, 50000);
    }
    const char *const bad[] = {"", "fast", "k", "0.5", "maximum", "maxs", "50KiB", "/s", "50k/min"};
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(units_parse_rate(bad[i], &per_s));
    }
}

static void size_rate_is_in_bytes_and_never_in_bits(void **state)
{
    (void)state;
    static const char *const same[] = {"64MiB", "64M", "64MiB/s", "64 MB/s", "64mb/s"};
    uint64_t bytes_per_s = 0;
    for (uint32_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_true(units_parse_size_rate(same[i], &bytes_per_s));
        assert_int_equal(bytes_per_s, 64u << 20);
    }
    const char *const bad[] = {"64Mb/s", "64 Gb/s", "64Mbit/s", "64MiB/h", "/s", ""};
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(units_parse_size_rate(bad[i], &bytes_per_s));
    }
}

static void percentage_is_at_most_100_with_four_decimals(void **state)
{
    (void)state;
    uint64_t ppm = 77;
    assert_true(units_parse_percent("0.5", &ppm));
    assert_int_equal(ppm, 5000);
    assert_true(units_parse_percent("100", &ppm));
    assert_int_equal(ppm, 1000000);
    assert_true(units_parse_percent("0", &ppm));
    assert_int_equal(ppm, 0);
    assert_true(units_parse_percent("5 %", &ppm));
    assert_int_equal(ppm, 50000);
    assert_true(units_parse_percent("0.0001", &ppm));
    assert_int_equal(ppm, 1);
    const char *const bad[] = {"", "100.1", "101", "-1", "0.00001", "5%%", "%", "1,5"};
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(units_parse_percent(bad[i], &ppm));
        assert_int_equal(ppm, 1);
    }
}

static void number_has_only_digits_and_is_within_its_range(void **state)
{
    (void)state;
    uint64_t number = 77;
    assert_true(units_parse_number("3", 1, 7, &number));
    assert_int_equal(number, 3);
    assert_true(units_parse_number("18446744073709551609", 0, UINT64_MAX, &number));
    assert_true(number == 18446744073709551609ull);
    assert_false(units_parse_number("18446744073709551614", 0, UINT64_MAX, &number));
    assert_true(units_parse_number(" 3 ", 1, 7, &number)); /* Like the output of `wc -l`. */
    const char *const bad[] = {"",  "3x", "x3", "3 3", "3%",         "+3",  "-3",
                               "0", "8",  "3.", "3.0", "4294967299", "0x3", "18446744073709551619"};
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        number = 77;
        assert_false(units_parse_number(bad[i], 1, 7, &number));
        assert_int_equal(number, 77);
    }
}

static void list_of_numbers_is_accepted_only_as_a_whole(void **state)
{
    (void)state;
    int numbers[3] = {0};
    uint32_t count = 0;
    assert_true(units_parse_numbers("7", 9, numbers, 3, &count));
    assert_int_equal(count, 1);
    assert_int_equal(numbers[0], 7);
    assert_true(units_parse_numbers("0,9,1", 9, numbers, 3, &count));
    assert_int_equal(count, 3);
    assert_int_equal(numbers[1], 9);
    static const char *const wrong[] = {"",    ",",     "1,",   ",1",   "1,,2", "1,2,3,4",
                                        "10",  "-1",    "1 2",  "a",    "1-",   "2-1",
                                        "0-3", "0,1-3", "8-10", "1-2-3"};
    assert_true(units_parse_numbers("7,2-3", 9, numbers, 3, &count));
    assert_memory_equal(numbers, ((int[]){7, 2, 3}), sizeof(numbers));
    assert_true(units_parse_numbers("0, 9, 1", 9, numbers, 3, &count));
    assert_int_equal(numbers[1], 9);
    for (uint32_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_false(units_parse_numbers(wrong[i], 9, numbers, 3, &count));
    }
    assert_int_equal(count, 3);
}

static void formatted_values_have_three_digits_or_are_exact(void **state)
{
    (void)state;
    char text[UNITS_TEXT_BYTES];
    assert_string_equal(units_format_duration(0, text), "0 ns");
    assert_string_equal(units_format_duration(842, text), "842 ns");
    assert_string_equal(units_format_duration(12345, text), "12.3 us");
    assert_string_equal(units_format_duration(1234567, text), "1.23 ms");
    assert_string_equal(units_format_duration(15000000, text), "15 ms");
    assert_string_equal(units_format_duration(5000000000, text), "5 s");
    assert_string_equal(units_format_size(100, text), "100 B");
    assert_string_equal(units_format_size(256u << 20, text), "256 MiB");
    assert_string_equal(units_format_size(1610612736, text), "1.50 GiB");
    assert_string_equal(units_format_rate(50000, text), "50 k");
    assert_string_equal(units_format_rate(123456, text), "123 k");
    assert_string_equal(units_format_rate(7, text), "7");
    assert_string_equal(units_format_rate(UNITS_RATE_MAX, text), "max");
    assert_non_null(units_format_size(UINT64_MAX, text));
}

static void exact_format_is_parsed_back_to_the_same_value(void **state)
{
    (void)state;
    char text[UNITS_TEXT_BYTES];
    assert_string_equal(units_exact_duration(0, text), "0");
    assert_string_equal(units_exact_duration(1500000, text), "1500us");
    assert_string_equal(units_exact_duration(90000000000ull, text), "90s");
    assert_string_equal(units_exact_duration(7200000000000ull, text), "2h");
    assert_string_equal(units_exact_size(0, text), "0");
    assert_string_equal(units_exact_size(1610612736, text), "1536MiB");
    assert_string_equal(units_exact_size(1331, text), "1331B");
    const uint64_t numbers[] = {0, 1, 999, 4096, 66u << 20, 1ull << 50, 3600000000001ull};
    for (uint32_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        uint64_t again = 77;
        assert_true(units_parse_duration(units_exact_duration(numbers[i], text), &again));
        assert_true(again == numbers[i]);
        assert_true(units_parse_size(units_exact_size(numbers[i], text), &again));
        assert_true(again == numbers[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(duration_is_a_number_with_a_unit),
        cmocka_unit_test(malformed_durations_are_refused),
        cmocka_unit_test(range_is_two_durations_in_order),
        cmocka_unit_test(size_units_are_powers_of_1024),
        cmocka_unit_test(rate_units_are_powers_of_1000),
        cmocka_unit_test(size_rate_is_in_bytes_and_never_in_bits),
        cmocka_unit_test(percentage_is_at_most_100_with_four_decimals),
        cmocka_unit_test(number_has_only_digits_and_is_within_its_range),
        cmocka_unit_test(list_of_numbers_is_accepted_only_as_a_whole),
        cmocka_unit_test(formatted_values_have_three_digits_or_are_exact),
        cmocka_unit_test(exact_format_is_parsed_back_to_the_same_value),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
