/* test_bench_search.c: the search for the highest rate on synthetic systems, and the objective. */
#include "bench/sweep/objective.h"
#include "bench/sweep/search.h"

#include <math.h>

#include "tests/support/cmocka.h"

constexpr uint32_t RATE_MAX = 100'000'000;

/* A system meets the objective from `from` to `to`, and keeps up until `capacity`. */
struct curve {
    uint64_t from;
    uint64_t to;
    uint64_t capacity;
    uint32_t noisy_run; /* This run looks overloaded; 0: none. */
    uint32_t lucky_run; /* This run meets the objective; 0: none. */
};

struct found {
    struct search_state state;
    uint32_t run_count;
};

static const struct search_config usual = {.min_per_s = 100,
                                           .first_per_s = 10000,
                                           .max_per_s = RATE_MAX,
                                           .precision = 0.05,
                                           .met_runs = 1};

static struct found search_curve(struct search_config config, struct curve curve)
{
    struct search search = {.config = config};
    uint32_t run = 0;
    for (uint64_t rate = search_next(&search); rate != 0; rate = search_next(&search)) {
        assert_in_range(rate, config.min_per_s, config.max_per_s);
        assert_in_range(++run, 1, SEARCH_RATES_MAX * (config.met_runs + SEARCH_MISSES));
        assert_true(search_runs_left(&search) > 0);
        bool is_met = (rate >= curve.from && rate <= curve.to) || run == curve.lucky_run;
        bool is_overloaded = rate > curve.capacity || run == curve.noisy_run;
        search_record(&search,
                      is_overloaded ? SEARCH_OVERLOADED
                      : is_met      ? SEARCH_MET
                                    : SEARCH_MISSED,
                      (double)(rate < curve.capacity ? rate : curve.capacity));
    }
    assert_int_equal(search_runs_left(&search), 0);
    return (struct found){search_state(&search), run};
}

static void assert_finds(struct search_config config, struct curve curve)
{
    struct search_state state = search_curve(config, curve).state;
    assert_in_range(state.passed_per_s, 1, curve.to);
    assert_true(state.failed_per_s > curve.to);
    assert_true((double)state.failed_per_s <= (double)state.passed_per_s * (1 + config.precision) ||
                state.failed_per_s == state.passed_per_s + 1);
}

static void search_finds_every_limit_to_its_precision(void **state)
{
    (void)state;
    static const double precisions[] = {SEARCH_PRECISION_MIN, 0.05, 1};
    static const uint64_t firsts[] = {1, 10000, RATE_MAX};
    for (uint32_t i = 0; i < 9; i++) {
        struct search_config config = {1, firsts[i / 3], RATE_MAX, precisions[i % 3], 1};
        for (uint64_t to = 1; to < RATE_MAX; to += 1 + to / 7) {
            assert_finds(config, (struct curve){.to = to, .capacity = to});
        }
    }
}

static void search_needs_few_runs(void **state)
{
    (void)state;
    struct found found = search_curve(usual, (struct curve){.to = 130000, .capacity = 900000});
    assert_in_range(found.run_count, 5, 16);
    assert_int_equal(found.state.highest.per_s, 320000);
}

static void search_goes_on_after_one_noisy_run_wherever_it_is(void **state)
{
    (void)state;
    for (uint32_t run = 1; run < 20; run++) {
        assert_finds(usual, (struct curve){.to = 130000, .capacity = 200000, .noisy_run = run});
    }
}

static void search_with_repeats_ignores_one_lucky_run(void **state)
{
    (void)state;
    struct search_config config = usual;
    config.met_runs = 2;
    for (uint32_t run = 1; run < 30; run++) {
        assert_finds(config, (struct curve){.to = 130000, .capacity = 900000, .lucky_run = run});
    }
}

static void search_passes_low_rates_that_are_slower(void **state)
{
    (void)state;
    assert_finds(usual, (struct curve){.from = 150000, .to = 500000, .capacity = 700000});
}

static void search_goes_below_its_first_rate(void **state)
{
    (void)state;
    assert_finds(usual, (struct curve){.to = 1500, .capacity = 500000});
    assert_finds(usual, (struct curve){.to = 150, .capacity = 200});
}

static void search_ends_at_overload_if_no_rate_passes(void **state)
{
    (void)state;
    struct found found = search_curve(usual, (struct curve){.capacity = 50000});
    assert_int_equal(found.state.passed_per_s, 0);
    assert_int_equal(found.state.highest.per_s, 80000);
    assert_int_equal(found.state.lowest.per_s, 1250);
}

static void search_ends_at_its_upper_limit(void **state)
{
    (void)state;
    struct search_config config = usual;
    config.max_per_s = 33333;
    struct found found = search_curve(config, (struct curve){.to = 50000, .capacity = 50000});
    assert_int_equal(found.state.passed_per_s, 33333);
    assert_int_equal(found.state.failed_per_s, 0);
}

static void objective_needs_a_valid_run_with_samples_and_without_refusals(void **state)
{
    (void)state;
    struct objective objective = {0};
    struct fault fault = {0};
    char why[OBJECTIVE_TEXT_BYTES];
    assert_int_equal(objective_parse(&objective, "p50<100us, p99<=1ms", &fault), 0);
    assert_int_equal(objective_samples(&objective), 1000);
    const struct measurement good = {.figures = {[FIGURE_P50] = 99999, [FIGURE_P99] = 1000000}};
    assert_true(objective_is_met(&objective, &good, why));

    struct measurement runs[] = {good, good, good, good, good};
    runs[0].figures[FIGURE_P50]++;
    runs[1].figures[FIGURE_P99]++;
    runs[2].figures[FIGURE_P99] = (double)NAN;
    runs[3].invalid = "a reason";
    runs[4].refused = 1;
    const char *whys[] = {"p50", "p99", "too few samples for p99", "invalid", "1 refused"};
    for (uint32_t i = 0; i < 5; i++) {
        assert_false(objective_is_met(&objective, &runs[i], why));
        assert_string_equal(why, whys[i]);
    }
}

static void objective_names_percentiles_as_compare_does(void **state)
{
    (void)state;
    static const char *const texts[] = {"p99.9<1ms", "p999<1ms", " P99_9 <1ms"};
    struct fault fault = {0};
    for (uint32_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        struct objective objective = {0};
        assert_int_equal(objective_parse(&objective, texts[i], &fault), 0);
        assert_int_equal(objective.limits[FIGURE_P99_9].ns, 1000000);
    }
    assert_true(objective_parse(&(struct objective){0}, "tail_p99<1ms", &fault) < 0);
    assert_int_equal(fault.code, FAULT_USAGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(objective_names_percentiles_as_compare_does),
        cmocka_unit_test(search_finds_every_limit_to_its_precision),
        cmocka_unit_test(search_needs_few_runs),
        cmocka_unit_test(search_goes_on_after_one_noisy_run_wherever_it_is),
        cmocka_unit_test(search_with_repeats_ignores_one_lucky_run),
        cmocka_unit_test(search_passes_low_rates_that_are_slower),
        cmocka_unit_test(search_goes_below_its_first_rate),
        cmocka_unit_test(search_ends_at_overload_if_no_rate_passes),
        cmocka_unit_test(search_ends_at_its_upper_limit),
        cmocka_unit_test(objective_needs_a_valid_run_with_samples_and_without_refusals),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
