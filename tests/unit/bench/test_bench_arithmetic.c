/* test_bench_arithmetic.c: the load loop and the verdicts on a virtual clock, against a queue whose
 * responses follow from arithmetic.
 *
 * Each seed draws a load, and a system with a delay, a capacity, stalls, refusals and losses. The
 * expected figures come from a recurrence and a sorted list, without loop or histogram.
 */
#include "bench/load/load_loop.h"
#include "bench/result/result.h"
#include "bench/sweep/measurement.h"
#include "bench/sweep/search.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

#include <math.h>
#include <stdlib.h>

constexpr uint64_t BEGIN_NS = 7 * NS_PER_SEC;
constexpr uint32_t RECORDS_MAX = 20000;
constexpr uint32_t WINDOW_MAX = 1024;
constexpr uint32_t STALLS_MAX = 3;
constexpr uint64_t LOST_NS = NS_PER_SEC; /* Then the sender gives a lost record up. */

enum fate { FATE_ACKED, FATE_REFUSED, FATE_LOST };

struct answer {
    uint64_t sequence;
    uint64_t ns;
    enum fate fate;
};

/* One server with a queue. Its answers travel for the delay and a jitter, so they can overtake. */
struct system {
    uint64_t seed;
    uint64_t service_ns;
    uint64_t delay_ns;
    uint64_t jitter_ns;
    uint32_t refused_percent;
    uint32_t lost_percent;
    struct pauses_span stalls[STALLS_MAX]; /* In their order; the unused ones are 0. */
    uint64_t free_ns;
    uint64_t generator_ns; /* What each send and each answer costs the generator. */
};

static struct answer serve(struct system *system, uint64_t sequence, uint64_t arrival_ns)
{
    struct prng prng;
    prng_init(&prng, system->seed * RECORDS_MAX + sequence);
    uint64_t lot = prng_below(&prng, 100);
    if (lot < system->refused_percent) {
        return (struct answer){sequence, arrival_ns + system->delay_ns + 1, FATE_REFUSED};
    }
    if (lot < system->refused_percent + system->lost_percent) {
        return (struct answer){sequence, arrival_ns + LOST_NS, FATE_LOST};
    }
    uint64_t start_ns = arrival_ns > system->free_ns ? arrival_ns : system->free_ns;
    for (uint32_t i = 0; i < STALLS_MAX; i++) {
        bool stalls = start_ns >= system->stalls[i].begin_ns && start_ns < system->stalls[i].end_ns;
        start_ns = stalls ? system->stalls[i].end_ns : start_ns;
    }
    system->free_ns = start_ns + system->service_ns;
    uint64_t travel_ns = system->delay_ns + prng_below(&prng, system->jitter_ns + 1);
    return (struct answer){sequence, system->free_ns + travel_ns, FATE_ACKED};
}

/* ---- The instrument. ---- */

static struct {
    struct system system;
    struct answer in_flight[WINDOW_MAX]; /* The next answer is the last. */
    uint32_t count;
} world;

static struct mem mem;
static struct load load;
static struct result result;

static void send_records(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)context;
    for (uint32_t i = 0; i < count; i++) {
        struct answer answer = serve(&world.system, first_sequence + i, now_ns);
        uint32_t place = world.count++;
        for (; place > 0 && world.in_flight[place - 1].ns < answer.ns; place--) {
            world.in_flight[place] = world.in_flight[place - 1];
        }
        world.in_flight[place] = answer;
    }
}

static int poll_answers(void *context, struct load *polled, uint64_t now_ns, struct fault *fault)
{
    (void)context;
    (void)fault;
    int work = 0;
    for (; world.count > 0 && world.in_flight[world.count - 1].ns <= now_ns; work++) {
        struct answer answer = world.in_flight[--world.count];
        if (answer.fate == FATE_LOST) {
            load_unanswered(polled, answer.sequence, 1, now_ns);
        } else {
            load_answered(polled, answer.sequence, 1,
                          answer.fate == FATE_ACKED ? WIRE_OK : WIRE_BUSY, now_ns);
        }
    }
    return work;
}

static uint64_t advance_clock(void *context, uint64_t now_ns, uint32_t work, uint64_t deadline_ns)
{
    (void)context;
    uint64_t answer_ns = world.count > 0 ? world.in_flight[world.count - 1].ns : UINT64_MAX;
    uint64_t next_ns = answer_ns < deadline_ns ? answer_ns : deadline_ns;
    return work > 0 || next_ns < now_ns ? now_ns + work * world.system.generator_ns : next_ns;
}

static int close_load(void **state)
{
    (void)state;
    if (mem.base != nullptr) {
        mem_close(&mem);
    }
    mem.base = nullptr;
    return 0;
}

static void open_load(struct load_config config)
{
    close_load(nullptr);
    config.duration_ns = 0; /* Intervals take most of the memory, and have tests of their own. */
    assert_int_equal(mem_open(&mem, load_memory_bytes(&config)), 0);
    load_init(&load, &mem, &config);
}

/* Fill `result`. */
static void measure(struct load_config config, struct system system)
{
    static const volatile sig_atomic_t never = 0;
    open_load(config);
    world.system = system;
    struct load_plan plan = {.load = &load,
                             .sender = {.send = send_records, .poll = poll_answers},
                             .length_ns = config.duration_ns,
                             .catch_up_ns = SENDER_PATIENCE_NS};
    struct load_host host = {.interrupted = &never, .wait = advance_clock};
    struct fault fault = {0};
    uint64_t now_ns = BEGIN_NS;
    assert_int_equal(load_loop_run(&plan, &host, &now_ns, &fault), 0);
    result = (struct result){.config.closed = config.closed};
    load_result(&load, &result);
    result_judge(&result);
}

/* ---- The arithmetic. ---- */

static uint64_t due_ns[RECORDS_MAX];
static uint64_t responses_ns[RECORDS_MAX];

static void note_due(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)context;
    (void)now_ns;
    for (uint64_t sequence = first_sequence; sequence < first_sequence + count; sequence++) {
        due_ns[sequence] = load_find(&load, sequence)->due_ns;
    }
}

/* Fill `due_ns` from a load that never waits for an answer. Returns the number of records. */
static uint32_t list_schedule(struct load_config config)
{
    config.outstanding_max = RECORDS_MAX;
    open_load(config);
    load_begin(&load, BEGIN_NS, config.duration_ns);
    uint32_t count = load_step(&load, BEGIN_NS + config.duration_ns, note_due, nullptr);
    assert_int_equal(count, (uint64_t)ceil(config.rate_per_s * (double)config.duration_ns / 1e9));
    for (uint32_t i = 0; i < count && config.uniform; i++) {
        assert_true(fabs((double)(due_ns[i] - BEGIN_NS) - i * 1e9 / config.rate_per_s) < 2);
    }
    return count;
}

/* A record is sent when it is due and one of the window's places is free. Fills `responses_ns`. */
static struct load_counts
calculate(struct load_config config, struct system system, uint32_t *count)
{
    uint32_t scheduled = config.closed ? RECORDS_MAX : list_schedule(config);
    uint64_t end_ns = BEGIN_NS + config.duration_ns;
    uint64_t last_ns = end_ns;
    uint64_t free_ns[WINDOW_MAX] = {0};
    struct load_counts counts = {0};
    *count = 0;
    for (; counts.sent < scheduled; counts.sent++) {
        uint32_t place = 0;
        for (uint32_t i = 1; i < config.outstanding_max; i++) {
            place = free_ns[i] < free_ns[place] ? i : place;
        }
        uint64_t earliest_ns = config.closed ? BEGIN_NS : due_ns[counts.sent];
        uint64_t sent_ns = free_ns[place] > earliest_ns ? free_ns[place] : earliest_ns;
        if (sent_ns >= end_ns + (config.closed ? 0 : SENDER_PATIENCE_NS)) {
            break;
        }
        struct answer answer = serve(&system, counts.sent, sent_ns);
        free_ns[place] = answer.ns;
        last_ns = answer.ns > last_ns ? answer.ns : last_ns;
        counts.acked += answer.fate == FATE_ACKED;
        counts.acked_in_run += answer.fate == FATE_ACKED && answer.ns <= end_ns;
        counts.refused[WIRE_BUSY] += answer.fate == FATE_REFUSED;
        counts.unanswered += answer.fate == FATE_LOST;
        if (answer.fate != FATE_REFUSED) {
            responses_ns[(*count)++] = answer.ns - (config.closed ? sent_ns : earliest_ns);
        }
    }
    assert_true(counts.sent < RECORDS_MAX);
    counts.scheduled = config.closed ? counts.sent : scheduled;
    counts.unsent = counts.scheduled - counts.sent;
    for (uint64_t i = counts.sent; i < counts.scheduled; i++) {
        responses_ns[(*count)++] = last_ns - due_ns[i];
    }
    return counts;
}

static int by_value(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) -
           (*(const uint64_t *)a < *(const uint64_t *)b);
}

static void assert_figures(struct load_config config, struct system system)
{
    static const uint32_t thousandths[] = {10, 500, 900, 990, 999, 1000};
    uint32_t count = 0;
    struct load_counts expected = calculate(config, system, &count);
    qsort(responses_ns, count, sizeof(responses_ns[0]), by_value);
    measure(config, system);
    assert_memory_equal(&result.counts, &expected, sizeof(expected));
    assert_true(fabs(result_achieved_per_s(&result) * (double)config.duration_ns / 1e9 -
                     (double)expected.acked_in_run) < 0.001);
    assert_int_equal(result.response->count, count);
    assert_int_equal(result.response->max, count > 0 ? responses_ns[count - 1] : 0);
    for (uint32_t i = 0; i < sizeof(thousandths) / sizeof(thousandths[0]) && count > 0; i++) {
        uint64_t exact_ns = responses_ns[(count * thousandths[i] + 999) / 1000 - 1];
        uint64_t found_ns = histogram_percentile(result.response, thousandths[i] / 10.0);
        assert_in_range(found_ns, exact_ns, exact_ns + exact_ns / 1000);
        assert_true(found_ns <= result.response->max);
    }
}

/* ---- The cases. ---- */

static uint64_t between(struct prng *prng, uint64_t low, uint64_t high)
{
    return low + prng_below(prng, high - low + 1);
}

static void draw_stalls(struct prng *prng, struct system *system, uint64_t duration_ns)
{
    uint64_t from_ns = BEGIN_NS;
    for (uint32_t i = 0; i < STALLS_MAX && prng_below(prng, 2) == 0; i++) {
        uint64_t begin_ns = from_ns + prng_below(prng, duration_ns / 2);
        from_ns = begin_ns + prng_below(prng, 3 * NS_PER_SEC);
        system->stalls[i] = (struct pauses_span){begin_ns, from_ns};
    }
}

static void figures_equal_the_arithmetic_for_random_systems(void **state)
{
    (void)state;
    uint32_t with_unsent = 0;
    for (uint64_t seed = 1; seed <= 120; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct load_config config = {.seed = seed};
        config.closed = prng_below(&prng, 4) == 0;
        config.uniform = prng_below(&prng, 2) == 0;
        config.rate_per_s = config.closed ? 0 : (double)between(&prng, 20, 600);
        config.outstanding_max = 1u << prng_below(&prng, 7);
        config.duration_ns = between(&prng, 200, 4000) * NS_PER_MS;
        struct system system = {.seed = seed};
        system.service_ns = between(&prng, NS_PER_MS, 12 * NS_PER_MS);
        system.delay_ns = between(&prng, NS_PER_MS, 40 * NS_PER_MS);
        system.jitter_ns = prng_below(&prng, 2) * 30 * NS_PER_MS;
        system.refused_percent = (uint32_t)(prng_below(&prng, 3) == 0 ? prng_below(&prng, 76) : 0);
        system.lost_percent = (uint32_t)(prng_below(&prng, 3) == 0 ? prng_below(&prng, 4) : 0);
        draw_stalls(&prng, &system, config.duration_ns);
        print_message("seed %llu\n", (unsigned long long)seed);
        assert_figures(config, system);
        with_unsent += result.counts.unsent > 0;
    }
    assert_true(with_unsent > 0);
}

static struct load_config open_loop(double rate_per_s, uint64_t duration_ns)
{
    return (struct load_config){.uniform = true,
                                .rate_per_s = rate_per_s,
                                .outstanding_max = WINDOW_MAX,
                                .duration_ns = duration_ns};
}

static void system_that_is_offered_twice_its_capacity_achieves_its_capacity(void **state)
{
    (void)state;
    measure(open_loop(800, 10 * NS_PER_SEC), (struct system){.service_ns = NS_PER_SEC / 400});
    assert_int_equal(result.counts.acked_in_run, 4000);
    assert_in_range(result.response->max, 10 * NS_PER_SEC - 10 * NS_PER_MS,
                    10 * NS_PER_SEC + 10 * NS_PER_MS);
    assert_true(result.backlog_grows);
    assert_int_equal(result_code(&result), FAULT_FAILED);
}

static void stall_for_three_seconds_of_ten_is_in_p90_of_a_valid_run(void **state)
{
    (void)state;
    struct system system = {.delay_ns = 20 * NS_PER_MS,
                            .stalls = {{BEGIN_NS + 4 * NS_PER_SEC, BEGIN_NS + 7 * NS_PER_SEC}}};
    measure(open_loop(1000, 10 * NS_PER_SEC), system);
    assert_in_range(histogram_percentile(result.response, 90), 2019 * NS_PER_MS, 2023 * NS_PER_MS);
    assert_int_equal(result_code(&result), 0);
}

static void system_that_acknowledges_little_during_the_run_is_invalid(void **state)
{
    (void)state;
    measure(open_loop(100, 3 * NS_PER_SEC),
            (struct system){.stalls = {{BEGIN_NS + NS_PER_SEC / 2, BEGIN_NS + 4 * NS_PER_SEC}}});
    assert_true(result.backlog_grows);
    measure((struct load_config){.closed = true, .outstanding_max = 1, .duration_ns = NS_PER_SEC},
            (struct system){.delay_ns = 1500 * NS_PER_MS});
    assert_int_equal(result_code(&result), FAULT_FAILED);
}

static void backlog_grows_only_above_the_capacity(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        bool overloads = seed % 2 == 0;
        struct system system = {.seed = seed,
                                .service_ns = between(&prng, NS_PER_MS, 3 * NS_PER_MS)};
        system.delay_ns = prng_below(&prng, 2) * between(&prng, NS_PER_MS, 500 * NS_PER_MS);
        system.jitter_ns = prng_below(&prng, 2) * 20 * NS_PER_MS;
        uint64_t percent = overloads ? between(&prng, 104, 300) : between(&prng, 10, 80);
        struct load_config config = open_loop(1e7 * (double)percent / (double)system.service_ns, 0);
        config.duration_ns = between(&prng, 3, 6) * NS_PER_SEC;
        config.uniform = prng_below(&prng, 2) == 0;
        config.seed = seed;
        uint64_t stall_ns = BEGIN_NS + prng_below(&prng, config.duration_ns);
        system.stalls[0] =
            (struct pauses_span){stall_ns, stall_ns + prng_below(&prng, 500 * NS_PER_MS)};
        print_message("seed %llu\n", (unsigned long long)seed);
        measure(config, system);
        assert_int_equal(result.backlog_grows, overloads);
    }
}

/* The objective is so loose that only the verdict on the run can end the search. */
static void search_never_settles_above_the_capacity(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 24; seed++) {
        uint64_t capacity_per_s = 300 + 17 * seed;
        struct search search = {.config = {.min_per_s = 1,
                                           .first_per_s = 200,
                                           .max_per_s = 100000,
                                           .precision = 0.01,
                                           .met_runs = 1}};
        for (uint64_t per_s = search_next(&search); per_s != 0; per_s = search_next(&search)) {
            struct load_config config = open_loop((double)per_s, 3 * NS_PER_SEC);
            config.uniform = seed % 2 == 0;
            config.seed = seed;
            measure(config, (struct system){.service_ns = NS_PER_SEC / capacity_per_s});
            search_record(&search, result_code(&result) == 0 ? SEARCH_MET : SEARCH_OVERLOADED,
                          result_achieved_per_s(&result));
        }
        print_message("seed %llu\n", (unsigned long long)seed);
        assert_in_range(search_state(&search).passed_per_s, capacity_per_s * 85 / 100,
                        capacity_per_s);
    }
}

static void window_of_the_generator_is_not_the_capacity_of_the_system(void **state)
{
    (void)state;
    struct load_config config = open_loop(200, 3 * NS_PER_SEC);
    config.outstanding_max = 40;
    measure(config, (struct system){.delay_ns = 400 * NS_PER_MS});
    assert_true(result_code(&result) != 0 && result_is_generator_limited(&result));
    measure(config, (struct system){.service_ns = NS_PER_SEC / 100});
    assert_true(result_code(&result) != 0 && !result_is_generator_limited(&result));
    config.closed = true;
    measure(config, (struct system){.delay_ns = 400 * NS_PER_MS});
    result.config.rate_max = true;
    assert_true(result_code(&result) == 0 && result_is_generator_limited(&result));
}

static void busy_thread_of_the_generator_is_not_the_capacity_of_the_system(void **state)
{
    (void)state;
    struct load_config config = open_loop(200, 3 * NS_PER_SEC);
    config.outstanding_max = 40;
    for (uint32_t i = 0; i < 4; i++) {
        bool is_slow = i % 2 == 1;
        config.closed = i >= 2;
        measure(config, (struct system){.service_ns = 10 * NS_PER_MS,
                                        .generator_ns = (is_slow ? 20 : 3) * NS_PER_MS});
        result.config.writers = 40;
        assert_int_equal(result_is_generator_saturated(&result), is_slow);
        assert_int_equal(result_is_generator_limited(&result), is_slow);
    }
}

static bool search_finds_the_window(struct system system)
{
    struct search search = {0};
    for (uint32_t per_s = 100; per_s <= 800; per_s *= 2) {
        struct load_config config = open_loop(per_s, 3 * NS_PER_SEC);
        config.outstanding_max = 60;
        measure(config, system);
        assert_false(result_is_generator_limited(&result));
        json_t *saved = json_pack(
            "{s:b, s:b, s:f, s:{s:i}, s:{s:{}, s:{s:I}}}", "valid", result_code(&result) == 0,
            "backlog_grows", result.backlog_grows, "achieved_per_s", result_achieved_per_s(&result),
            "config", "outstanding", (int)config.outstanding_max, "latency_ns", "response",
            "service", "p50", (json_int_t)histogram_percentile(result.service, 50));
        struct measurement run;
        assert_true(measurement_read(&run, saved, false));
        measurement_note_window(&run, &search);
        json_decref(saved);
    }
    return search.is_generator_limited;
}

static void search_finds_the_window_although_service_times_vary(void **state)
{
    (void)state;
    assert_true(search_finds_the_window(
        (struct system){.delay_ns = 150 * NS_PER_MS, .jitter_ns = 100 * NS_PER_MS}));
    assert_false(search_finds_the_window((struct system){.service_ns = NS_PER_SEC / 300}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(figures_equal_the_arithmetic_for_random_systems),
        cmocka_unit_test(system_that_is_offered_twice_its_capacity_achieves_its_capacity),
        cmocka_unit_test(stall_for_three_seconds_of_ten_is_in_p90_of_a_valid_run),
        cmocka_unit_test(system_that_acknowledges_little_during_the_run_is_invalid),
        cmocka_unit_test(backlog_grows_only_above_the_capacity),
        cmocka_unit_test(search_never_settles_above_the_capacity),
        cmocka_unit_test(window_of_the_generator_is_not_the_capacity_of_the_system),
        cmocka_unit_test(busy_thread_of_the_generator_is_not_the_capacity_of_the_system),
        cmocka_unit_test(search_finds_the_window_although_service_times_vary),
    };
    return cmocka_run_group_tests(tests, nullptr, close_load);
}
