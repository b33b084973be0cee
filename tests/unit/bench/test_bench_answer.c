/* test_bench_answer.c: the answer of a sweep, for modelled systems with a known capacity. */
#include "bench/sweep/answer.h"
#include "tests/support/cmocka.h"

#include <math.h>
#include <string.h>

constexpr uint32_t CAPACITY_PER_S = 130'000;
constexpr uint32_t RUNS_MAX = 64;

static struct plan plan;
static struct sweep sweep;
static struct sweep_run runs[RUNS_MAX];
static const struct measurement overloaded = {.invalid = "slow", .is_only_overloaded = true};

static int reset(void **state)
{
    (void)state;
    plan = (struct plan){.point_count = 1};
    sweep = (struct sweep){.plan = &plan, .runs = runs};
    return 0;
}

/* A run without a `miss` keeps its rate. Its p50 in nanoseconds equals its rate. */
static struct sweep_run *add_run(uint64_t per_s, const struct measurement *miss)
{
    assert_true(sweep.run_count < RUNS_MAX);
    struct sweep_run *run = &runs[sweep.run_count++];
    *run = (struct sweep_run){.point.values[AXIS_RATE] = per_s};
    run->measurement = miss != nullptr ? *miss : (struct measurement){.figures = {(double)per_s}};
    run->is_met = objective_is_met(&plan.objective, &run->measurement, run->why);
    return run;
}

static struct answer search_up_to(uint64_t max_per_s, const struct measurement *miss)
{
    struct search *search = &sweep.searches[0];
    (void)reset(nullptr);
    plan.searches = true;
    search->config = (struct search_config){100, 10000, max_per_s, 0.05, 1};
    for (uint64_t per_s = search_next(search); per_s != 0; per_s = search_next(search)) {
        assert_true(sweep.run_count == 0 || answer_of(&sweep, 0).limit == ANSWER_INCOMPLETE);
        bool is_met = add_run(per_s, per_s > CAPACITY_PER_S ? miss : nullptr)->is_met;
        search_record(search,
                      is_met             ? SEARCH_MET
                      : miss->is_starved ? SEARCH_STARVED
                                         : SEARCH_OVERLOADED,
                      fmin((double)per_s, CAPACITY_PER_S - (miss->is_starved ? 50 : 0)));
    }
    return answer_of(&sweep, 0);
}

static bool says(const char *words)
{
    json_t *answers = answers_json(&sweep);
    bool found = strstr(input_text(json_array_get(answers, 0), "text", ""), words) != nullptr;
    json_decref(answers);
    return found;
}

static void knee_is_the_capacity_with_the_latency_of_that_rate(void **state)
{
    (void)state;
    struct answer answer = search_up_to(LOAD_RATE_MAX, &overloaded);
    assert_int_equal(answer.limit, ANSWER_OVERLOAD);
    assert_int_equal(answer.failed_per_s, 135000);
    assert_true(says("130k") && says("p50 130 us") && !says("at least") && !says("INVALID"));
    runs[sweep.run_count - 1].measurement.has_bad_records = true;
    assert_true(says("INVALID"));
}

static void answer_is_a_lower_bound_unless_the_system_was_the_limit(void **state)
{
    (void)state;
    struct measurement misses[] = {overloaded,
                                   overloaded,
                                   {.invalid = "an election"},
                                   {.invalid = "--strict", .was_warming_up = true}};
    const enum answer_limit limits[] = {ANSWER_PAUSES, ANSWER_GENERATOR, ANSWER_INVALID,
                                        ANSWER_WARMUP};
    misses[0].is_starved = true;
    misses[1].is_generator_limited = true;
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(search_up_to(LOAD_RATE_MAX, &misses[i]).limit, limits[i]);
        assert_true(says("at least 130k"));
    }
    assert_int_equal(search_up_to(50000, &overloaded).limit, ANSWER_RANGE);
    assert_true(says("at least 50k"));
    (void)search_up_to(LOAD_RATE_MAX, &overloaded);
    plan.has_small_window[0] = true;
    assert_int_equal(answer_of(&sweep, 0).limit, ANSWER_GENERATOR);
}

static void rate_that_passes_above_the_capacity_is_not_called_overloaded(void **state)
{
    (void)state;
    (void)search_up_to(LOAD_RATE_MAX, &overloaded);
    sweep.searches[0].capacity_per_s = CAPACITY_PER_S - 1;
    sweep.searches[0].config.precision = 0.1;
    assert_int_equal(answer_of(&sweep, 0).limit, ANSWER_CAPACITY);
}

static void rate_of_a_list_needs_most_of_its_runs_and_is_no_closed_loop(void **state)
{
    (void)state;
    plan.lists[AXIS_RATE] = (struct plan_list){4, {UNITS_RATE_MAX, 3000, 1000, 2000}, 0};
    plan.point_count = 4;
    for (uint32_t round = 0; round < 3; round++) {
        (void)add_run(UNITS_RATE_MAX, nullptr);
        (void)add_run(3000, &overloaded);
        add_run(1000, nullptr)->measurement.figures[FIGURE_P50] = (round + 1) % 3;
        (void)add_run(2000, round == 0 ? nullptr : &overloaded);
    }
    struct answer answer = answer_of(&sweep, 0);
    assert_ptr_equal(answer.kept, &runs[2]);
    assert_int_equal(answer.failed_per_s, 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(knee_is_the_capacity_with_the_latency_of_that_rate),
        cmocka_unit_test(answer_is_a_lower_bound_unless_the_system_was_the_limit),
        cmocka_unit_test(rate_that_passes_above_the_capacity_is_not_called_overloaded),
        cmocka_unit_test_setup(rate_of_a_list_needs_most_of_its_runs_and_is_no_closed_loop, reset),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
