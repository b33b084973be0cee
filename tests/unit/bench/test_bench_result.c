/* test_bench_result.c: the rules of validity on both sides of each limit, and which values of the
 * JSON object are null. */
#include "bench/load/load.h"
#include "bench/result/result.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"
#include "tests/unit/bench/made_up_result.h"

#include <stdlib.h>
#include <string.h>

static void open_loop_without_errors_is_valid(void **state)
{
    (void)state;
    assert_int_equal(reasons(), 0);
}

static void open_loop_is_valid_from_99_percent_acknowledged_on(void **state)
{
    (void)state;
    result.counts.acked = 9900;
    assert_int_equal(reasons(), 0);
    result.counts.acked = 9899;
    assert_int_equal(reasons(), 1);
    assert_non_null(strstr(result.reasons[0], "98.99 %"));
}

static void records_that_were_never_sent_count_against_the_99_percent(void **state)
{
    (void)state;
    result.counts.sent = 9899;
    result.counts.acked = 9899; /* Every record that was sent. */
    assert_int_equal(reasons(), 1);
}

static void run_without_acknowledged_records_is_invalid(void **state)
{
    (void)state;
    result.counts.acked = 0;
    assert_int_equal(reasons(), 1);
    result.config.closed = true;
    assert_int_equal(reasons(), 1);
}

/* The histogram is exact to a thousandth. */
static void sender_delay_up_to_a_tenth_of_response_is_valid_and_above_is_not(void **state)
{
    (void)state;
    histogram_reset(&response);
    histogram_record_many(&response, 2000 * NS_PER_US, 10000);
    histogram_record_many(&delay, 200 * NS_PER_US, 10000);
    assert_int_equal(reasons(), 0);
    histogram_reset(&delay);
    histogram_record_many(&delay, 201 * NS_PER_US, 10000);
    assert_int_equal(reasons(), 1);
    assert_non_null(strstr(result.reasons[0], "10 %"));
}

static void sender_delay_above_a_millisecond_is_invalid_with_any_response(void **state)
{
    (void)state;
    histogram_reset(&response);
    histogram_record_many(&response, 1000000 * NS_PER_US, 10000);
    histogram_record_many(&delay, 998 * NS_PER_US, 10000);
    assert_int_equal(reasons(), 0);
    histogram_reset(&delay);
    histogram_record_many(&delay, 1002 * NS_PER_US, 10000);
    assert_int_equal(reasons(), 1);
    assert_non_null(strstr(result.reasons[0], "1 ms"));
}

static void sender_delay_is_judged_by_its_p99_and_not_by_its_maximum(void **state)
{
    (void)state;
    histogram_record_many(&delay, 1, 9900);
    histogram_record_many(&delay, 9000 * NS_PER_US, 100);
    assert_int_equal(reasons(), 0);
    histogram_record(&delay, 9000 * NS_PER_US);
    assert_true(reasons() > 0);
}

static void closed_loop_is_valid_when_every_send_was_answered(void **state)
{
    (void)state;
    result.config.closed = true;
    result.counts.acked = 5000;
    result.counts.refused[WIRE_BUSY] = 5000;
    histogram_record_many(&delay, 5000 * NS_PER_US,
                          10000); /* Without a schedule the delay has no meaning. */
    assert_int_equal(reasons(), 0);
    result.counts.unanswered = 1;
    assert_int_equal(reasons(), 1);
}

static void each_error_of_the_verifier_makes_a_run_invalid(void **state)
{
    (void)state;
    uint64_t *const findings[] = {&result.verify.lost, &result.verify.duplicated,
                                  &result.verify.out_of_order, &result.verify.damaged};
    for (size_t i = 0; i < sizeof(findings) / sizeof(findings[0]); i++) {
        *findings[i] = 1;
        assert_int_equal(reasons(), 1);
        *findings[i] = 0;
    }
    assert_int_equal(reasons(), 0);
    result.verify.why = "a page is bad";
    assert_int_equal(reasons(), 1);
}

/* Return the object that the result prints. The caller owns it. */
static json_t *object(void)
{
    char *text = nullptr;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    assert_non_null(out);
    int code = result_print_json(&result, out);
    fclose(out);
    assert_int_equal(code, result_code(&result));
    json_t *found = json_loads(text, 0, nullptr);
    assert_non_null(found);
    free(text);
    return found;
}

/* Let 300 of the 10,000 records be in flight during pauses and take 16 ms; the others take 10 ms.
 */
static void add_pauses(void)
{
    histogram_reset(&outside);
    histogram_record_many(&outside, 10000 * NS_PER_US, 9700);
    histogram_reset(&response);
    histogram_add(&response, &outside);
    histogram_record_many(&response, 16000 * NS_PER_US, 300);
    result.pauses = (struct pauses_sum){.count = 3,
                                        .longest_ns = 16000 * NS_PER_US,
                                        .total_ns = 48000 * NS_PER_US,
                                        .measured_ns = 480000 * NS_PER_US};
}

static void run_with_pauses_is_valid_but_its_latencies_are_not_trusted(void **state)
{
    (void)state;
    add_pauses();
    assert_int_equal(reasons(), 0);
    assert_int_equal(result_code(&result), 0);
    assert_false(result_includes_pauses(&result, 90));
    assert_true(result_includes_pauses(&result, 99));
    assert_non_null(strstr(result.latency_why, "p99 is 16"));
    json_t *found = object();
    assert_true(json_is_true(json_object_get(found, "valid")));
    assert_true(json_is_false(json_object_get(found, "latency_trusted")));
    json_t *pauses = json_object_get(found, "pauses");
    assert_int_equal(json_integer_value(json_object_get(pauses, "count")), 3);
    assert_true(json_real_value(json_object_get(pauses, "share")) > 0.099);
    assert_true(json_real_value(json_object_get(pauses, "share")) < 0.101);
    json_t *included = json_object_get(pauses, "included_in");
    assert_int_equal(json_array_size(included), 2); /* The other is p99.9. */
    assert_string_equal(json_string_value(json_array_get(included, 0)), "p99");
    json_decref(found);
}

static void strict_run_fails_when_its_latencies_are_not_trusted(void **state)
{
    (void)state;
    result.strict = true;
    assert_int_equal(reasons(), 0);
    assert_int_equal(result_code(&result), 0);
    add_pauses();
    assert_int_equal(reasons(), 0); /* The run is valid. */
    assert_int_equal(result_code(&result), FAULT_FAILED);
}

static void latencies_that_pauses_hardly_changed_are_trusted(void **state)
{
    (void)state;
    add_pauses();
    histogram_reset(&response);
    histogram_add(&response, &outside);
    histogram_record_many(&response, 10900 * NS_PER_US,
                          300); /* RESULT_PAUSED_RATIO allows a tenth more. */
    assert_int_equal(reasons(), 0);
    assert_string_equal(result.latency_why, "");
}

static void send_nothing(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)context;
    (void)first_sequence;
    (void)count;
    (void)now_ns;
}

static void add_sample(struct pauses *pauses, uint64_t due_ns, uint64_t woke_ns)
{
    struct pauses_sample sample = {.due_ns = due_ns, .woke_ns = woke_ns};
    pauses_sample(pauses, &sample);
}

/* Simulate a second with 10,000 records in which the sender has ten gaps of 16 ms. If `machine`,
 * the whole machine stands still; otherwise the sender works, and the watcher takes samples. */
static uint32_t reasons_with_an_absent_sender(bool machine)
{
    static struct pauses pauses;
    static struct load load;
    struct mem mem;
    struct load_config config = {.uniform = true, .rate_per_s = 10000, .outstanding_max = 1024};
    assert_int_equal(mem_open(&mem, load_memory_bytes(&config) + pauses_memory_bytes()), 0);
    load_init(&load, &mem, &config);
    pauses_init(&pauses, &mem);
    load.pauses = &pauses;
    load_begin(&load, 0, LOAD_ENDLESS);
    pauses_begin(&pauses, &load.effect, 0);
    uint64_t now_ns = 0;
    for (uint64_t ms = 0; ms < 1000; ms++) {
        uint64_t before_ns = now_ns;
        now_ns = ms * 1000 * NS_PER_US;
        if (ms % 100 == 50) {
            ms += 16;
            now_ns = ms * 1000 * NS_PER_US;
            pauses_gap(&pauses, before_ns, now_ns);
        }
        for (uint64_t at_ns = before_ns; at_ns < now_ns && !machine; at_ns += 1000 * NS_PER_US) {
            add_sample(&pauses, at_ns, at_ns);
        }
        add_sample(&pauses, machine ? before_ns + 1000 * NS_PER_US : now_ns, now_ns);
        for (uint64_t i = 0; i < 10; i++) { /* Outside the gaps every answer takes 90 us. */
            uint64_t first = load.next_sequence;
            uint32_t sent = load_step(&load, now_ns + i * 100 * NS_PER_US, send_nothing, nullptr);
            load_answered(&load, first, sent, WIRE_OK,
                          now_ns + i * 100 * NS_PER_US + 90 * NS_PER_US);
        }
        now_ns += 990 * NS_PER_US;
    }
    add_sample(&pauses, now_ns, now_ns);
    pauses_end(&pauses, now_ns);
    load_remove_pauses(&load);
    result.counts = load.counts;
    result.response = load.response;
    result.outside = load.outside;
    result.delay = load.delay;
    uint32_t found = reasons();
    mem_close(&mem);
    return found;
}

static void sender_delay_counts_its_own_work_but_no_pauses(void **state)
{
    (void)state;
    assert_int_equal(reasons_with_an_absent_sender(true), 0);
    assert_true(reasons_with_an_absent_sender(false) > 0);
    assert_non_null(strstr(result.reasons[0], "the sender's own delay p99"));
}

static void invalid_run_has_no_trusted_latency(void **state)
{
    (void)state;
    result.counts.acked = 9000;
    assert_int_equal(reasons(), 1);
    assert_string_not_equal(result.latency_why, "");
}

static void ratio_is_null_without_a_floor(void **state)
{
    (void)state;
    json_t *found = object();
    json_t *ratio = json_object_get(found, "ratio_to_floor");
    assert_true(json_is_null(json_object_get(ratio, "p50")));
    assert_true(json_is_null(json_object_get(ratio, "p99")));
    json_decref(found);

    result.floors.commit = &floor_commit;
    histogram_record_many(&floor_commit, 5000 * NS_PER_US, 100);
    found = object();
    ratio = json_object_get(found, "ratio_to_floor");
    double p50 = json_real_value(json_object_get(ratio, "p50"));
    assert_true(p50 > 1.99);
    assert_true(p50 < 2.01);
    assert_true(json_is_null(json_object_get(ratio, "p99"))); /* Only one sample is beyond it. */
    json_decref(found);
}

static void missing_floor_is_null_and_has_a_reason(void **state)
{
    (void)state;
    json_t *found = object();
    assert_true(json_is_object(json_object_get(found, "floors_ns")));
    assert_true(json_is_null(json_object_get(found, "floors_why")));
    json_decref(found);
    snprintf(result.floors_why, sizeof(result.floors_why), "node 2 is on another machine");
    found = object();
    assert_true(json_is_null(json_object_get(found, "floors_ns")));
    assert_string_equal(json_string_value(json_object_get(found, "floors_why")),
                        "node 2 is on another machine");
    json_decref(found);
}

static void facts_about_replicas_in_other_processes_are_null(void **state)
{
    (void)state;
    result.in_process = false;
    result.stages = nullptr;
    json_t *found = object();
    assert_true(json_is_null(json_object_get(found, "stages_ns")));
    assert_true(json_is_null(json_object_get(found, "writes")));
    json_t *config = json_object_get(found, "config");
    assert_true(json_is_null(json_object_get(config, "registered_buffers")));
    assert_true(json_is_null(json_object_get(config, "cpu_time_limited")));
    json_decref(found);
}

static void percentile_is_null_with_fewer_than_ten_samples_beyond_it(void **state)
{
    (void)state;
    histogram_reset(&response);
    histogram_record_many(&response, 100 * NS_PER_US, 999); /* 9 beyond p99. */
    json_t *latency = result_latency_json(&response);
    assert_true(json_is_null(json_object_get(latency, "p99")));
    assert_true(json_is_integer(json_object_get(latency, "p90")));
    json_decref(latency);
    histogram_record(&response, 100 * NS_PER_US);
    latency = result_latency_json(&response);
    assert_true(json_is_integer(json_object_get(latency, "p99")));
    assert_true(json_is_null(json_object_get(latency, "p99_9")));
    json_decref(latency);
}

static void verify_is_null_when_nothing_was_read(void **state)
{
    (void)state;
    result.verified = false;
    result.verify.lost = 7; /* Ignored. */
    assert_int_equal(reasons(), 0);
    json_t *found = object();
    assert_true(json_is_null(json_object_get(found, "verify")));
    json_decref(found);
}

static void run_in_memory_mode_is_not_durable(void **state)
{
    (void)state;
    result.config.durable = false;
    json_t *found = object();
    assert_true(json_is_false(json_object_get(found, "durable")));
    const char *mode =
        json_string_value(json_object_get(json_object_get(found, "config"), "durability"));
    assert_string_equal(mode, "memory");
    json_decref(found);
}

static void keys_of_refusals_have_no_spaces(void **state)
{
    (void)state;
    result.counts.refused[WIRE_NOT_LEADER] = 3;
    json_t *found = object();
    json_t *refused = json_object_get(json_object_get(found, "counts"), "refused");
    assert_int_equal(json_integer_value(json_object_get(refused, "not_leader")), 3);
    const char *key;
    json_t *value;
    json_object_foreach(refused, key, value)
    {
        assert_null(strchr(key, ' '));
    }
    json_decref(found);
}

static void sender_delay_of_a_fast_run_is_only_noted_up_to_50_us(void **state)
{
    (void)state;
    histogram_reset(&response);
    histogram_record_many(&response, 69 * NS_PER_US, 10000);
    histogram_record_many(&delay, 6 * NS_PER_US, 10000);
    assert_report((const char *[]){"RESULT: VALID", nullptr}, "note: ");
    histogram_record_many(&delay, 50 * NS_PER_US, 10000);
    assert_int_equal(reasons(), 0);
    assert_report((const char *[]){"note: the sender was 50.0 us late", nullptr}, "INVALID");
    histogram_record_many(&delay, 51 * NS_PER_US, 10000);
    assert_int_equal(reasons(), 1);
}

static void describe_another_system(void)
{
    result.config = (struct result_config){.command = "bench run",
                                           .name = "a\033[2J\xff",
                                           .target = "etcd",
                                           .target_version = "3.4",
                                           .nodes = 3,
                                           .closed = true};
    result.in_process = false;
    result.stages = nullptr;
    result.floors.disk = &floor_commit;
    result_verify_count(&result, (struct result_count){.held = 11, .acked = 10, .sent = 12});
}

static void report_of_another_system_has_only_what_is_known(void **state)
{
    (void)state;
    describe_another_system();
    result.cost.flushes = (struct cost_count){true, 2500};
    assert_report((const char *[]){"a\\x1b[2J\\xff: 1000 records/s, p99 ", "NOT DURABLE",
                                   "etcd 3.4: 3 replicas, ", "one durable write",
                                   "I/O per record: flushes 0.25\n",
                                   "count: 10 acknowledged, 11 in the system", nullptr},
                  "CPU per record");
    assert_report((const char *[]){"RESULT: VALID", nullptr}, "commit without engine");
    json_t *found = object();
    json_t *cost = json_object_get(found, "cost_per_record");
    assert_true(json_real_value(json_object_get(cost, "flushes")) == 0.25);
    assert_true(json_is_null(json_object_get(cost, "disk_bytes")));
    assert_true(json_is_null(json_object_get(json_object_get(found, "verify"), "damaged")));
    assert_true(json_is_null(json_object_get(json_object_get(found, "config"), "log_size_bytes")));
    assert_string_equal(json_string_value(json_object_get(found, "name")), "a\\x1b[2J\\xff");
    json_decref(found);
}

static void count_outside_of_acknowledged_and_sent_makes_a_run_invalid(void **state)
{
    (void)state;
    for (uint64_t held = 9; held <= 13; held++) {
        result_verify_count(&result, (struct result_count){.held = held, .acked = 10, .sent = 12});
        assert_int_equal(reasons(), held == 9 || held == 13);
    }
}

static void each_error_of_a_reader_makes_a_run_invalid(void **state)
{
    (void)state;
    const struct result_readers errors[] = {
        {.missed = 1}, {.duplicated = 1}, {.out_of_order = 1}, {.misplaced = 1}, {.trimmed = 1}};
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        result.readers = errors[i];
        assert_int_equal(reasons(), 1);
    }
    result.readers = (struct result_readers){.catch_up = {.ran = true, .behind = 7, .trimmed = 3}};
    assert_report(
        (const char *[]){"still 7 behind", "3 records were trimmed", "order only", nullptr},
        "INVALID");
}

static bool is_set(const char *key)
{
    (void)reasons();
    json_t *object = result_json(&result);
    assert_true(json_is_boolean(json_object_get(object, key)));
    bool value = json_is_true(json_object_get(object, key));
    json_decref(object);
    return value;
}

static void overload_has_its_own_verdict_unless_the_run_has_another_fault(void **state)
{
    (void)state;
    result.counts.acked = result.counts.acked_in_run = 5000;
    assert_false(is_set("overloaded"));
    result.backlog_grows = true;
    assert_true(is_set("overloaded") && !is_set("valid"));
    assert_report((const char *[]){"RESULT: OVERLOADED", nullptr}, "invalid");
    result.verify.lost = 1;
    assert_false(is_set("overloaded"));
    assert_report((const char *[]){"RESULT: INVALID", nullptr}, "OVERLOADED");
}

static void starved_run_blames_the_pauses_and_not_its_window(void **state)
{
    (void)state;
    result.backlog_grows = result.window_was_full = true;
    result.counts.acked_in_run = 1000;
    result.pauses = (struct pauses_sum){.count = 40, .total_ns = 90, .measured_ns = 100};
    assert_report((const char *[]){"paused for 90 %", "in p50 and up", nullptr}, "--outstanding");
    assert_true(is_set("starved") && !is_set("generator_limited"));
    result.pauses.total_ns = 20; /* Too little to explain the missing records. */
    assert_false(is_set("starved"));
}

static void placement_counts_the_machines_and_disks_of_the_nodes(void **state)
{
    (void)state;
    static const char *const expected[] = {
        "on one machine and one disk", "on 2 machines and 2 disks", "on 3 machines and 3 disks"};
    result.in_process = false;
    result.nodes.count = 3;
    for (uint32_t machines = 1; machines <= 3; machines++) {
        for (uint8_t i = 0; i < 3; i++) {
            result.nodes.list[i] = (struct result_node){
                .id = (uint8_t)(i + 1), .host_id = 1 + i % machines, .facts[NODE_DEVICE] = "vda"};
        }
        json_t *object = result_json(&result);
        assert_true(json_is_string(json_object_get(object, "placement")));
        assert_string_equal(json_string_value(json_object_get(object, "placement")),
                            expected[machines - 1]);
        json_decref(object);
    }
}

static void flushes_are_added_once_for_each_device(void **state)
{
    (void)state;
    static struct result_nodes nodes[3];
    const struct result_nodes *groups[] = {&nodes[0], &nodes[1], &nodes[2]};
    for (uint32_t group = 0; group < 3; group++) {
        nodes[group].count = 4;
        /* Nodes 1 and 2 are on one machine, and node 4 is silent. Group 1 has its own disk. */
        for (uint8_t id = 1; id <= 3; id++) {
            struct result_node *node = &nodes[group].list[id - 1];
            *node = (struct result_node){.id = id, .has_answered = true, .host_id = 1 + id / 3};
            (void)snprintf(node->facts[NODE_DEVICE], STATS_TEXT_MAX, "nvme%un1", group % 2);
            node->counts[NODE_FLUSHES] =
                (struct cost_count){.known = true, .value = 10 + group % 2};
        }
        nodes[group].list[3].id = 4;
    }
    assert_int_equal(result_nodes_flushes(groups, 1, 0).value, 2 * 10);
    assert_int_equal(result_nodes_flushes(groups, 3, 0).value, 2 * (10 + 11));
    assert_int_equal(result_nodes_flushes(groups, 3, 2).value, 10 + 11);
    assert_true(result_nodes_flushes(groups, 3, 0).known);
    assert_false(result_nodes_flushes(groups, 3, 4).known);
}

static void run_is_valid_with_up_to_one_percent_unread(void **state)
{
    (void)state;
    result.verify = (struct verify_result){.acked = 10000, .unread = 100};
    assert_int_equal(reasons(), 0);
    result.verify.unread++;
    assert_int_equal(reasons(), 1);
}

static void election_is_invalid_unless_the_machine_explains_it(void **state)
{
    (void)state;
    result.in_process = false;
    result.elections = 1;
    assert_int_equal(reasons(), 1);
    result.pauses.longest_ns = 200000 * NS_PER_US;
    assert_int_equal(reasons(), 0);
    assert_string_not_equal(result.latency_why, "");
}

static void node_that_stands_still_alone_for_most_of_the_load_is_absent(void **state)
{
    (void)state;
    result.nodes.count = 1;
    result.nodes.list[0].counts[NODE_PAUSES].value = 1;
    result.nodes.list[0].counts[NODE_PAUSE_NS].value = 6000000 * NS_PER_US;
    assert_int_equal(reasons(), 1);
    result.pauses.total_ns = 6000000 * NS_PER_US;
    assert_int_equal(reasons(), 0);
}

static void latency_is_trusted_only_with_enough_samples_for_p99(void **state)
{
    (void)state;
    histogram_reset(&response);
    histogram_record_many(&response, 10000 * NS_PER_US, 999);
    assert_int_equal(reasons(), 0);
    assert_string_not_equal(result.latency_why, "");
    histogram_record(&response, 10000 * NS_PER_US);
    assert_int_equal(reasons(), 0);
    assert_string_equal(result.latency_why, "");
}

static void floor_that_the_system_beats_gives_no_ratio(void **state)
{
    (void)state;
    double ratio = 0;
    result.floors.commit = &floor_commit;
    histogram_record_many(&floor_commit, 10500 * NS_PER_US, 1000);
    assert_true(result_ratio(&result, 99, false, &ratio));
    histogram_record_many(&floor_commit, 10600 * NS_PER_US, 2000);
    assert_false(result_ratio(&result, 99, false, &ratio));
    assert_int_equal(reasons(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(sender_delay_of_a_fast_run_is_only_noted_up_to_50_us, reset_result),
        cmocka_unit_test_setup(run_is_valid_with_up_to_one_percent_unread, reset_result),
        cmocka_unit_test_setup(election_is_invalid_unless_the_machine_explains_it, reset_result),
        cmocka_unit_test_setup(node_that_stands_still_alone_for_most_of_the_load_is_absent,
                               reset_result),
        cmocka_unit_test_setup(latency_is_trusted_only_with_enough_samples_for_p99, reset_result),
        cmocka_unit_test_setup(floor_that_the_system_beats_gives_no_ratio, reset_result),
        cmocka_unit_test_setup(open_loop_without_errors_is_valid, reset_result),
        cmocka_unit_test_setup(open_loop_is_valid_from_99_percent_acknowledged_on, reset_result),
        cmocka_unit_test_setup(records_that_were_never_sent_count_against_the_99_percent,
                               reset_result),
        cmocka_unit_test_setup(run_without_acknowledged_records_is_invalid, reset_result),
        cmocka_unit_test_setup(sender_delay_up_to_a_tenth_of_response_is_valid_and_above_is_not,
                               reset_result),
        cmocka_unit_test_setup(sender_delay_above_a_millisecond_is_invalid_with_any_response,
                               reset_result),
        cmocka_unit_test_setup(sender_delay_is_judged_by_its_p99_and_not_by_its_maximum,
                               reset_result),
        cmocka_unit_test_setup(closed_loop_is_valid_when_every_send_was_answered, reset_result),
        cmocka_unit_test_setup(each_error_of_the_verifier_makes_a_run_invalid, reset_result),
        cmocka_unit_test_setup(run_with_pauses_is_valid_but_its_latencies_are_not_trusted,
                               reset_result),
        cmocka_unit_test_setup(strict_run_fails_when_its_latencies_are_not_trusted, reset_result),
        cmocka_unit_test_setup(latencies_that_pauses_hardly_changed_are_trusted, reset_result),
        cmocka_unit_test_setup(sender_delay_counts_its_own_work_but_no_pauses, reset_result),
        cmocka_unit_test_setup(invalid_run_has_no_trusted_latency, reset_result),
        cmocka_unit_test_setup(ratio_is_null_without_a_floor, reset_result),
        cmocka_unit_test_setup(missing_floor_is_null_and_has_a_reason, reset_result),
        cmocka_unit_test_setup(facts_about_replicas_in_other_processes_are_null, reset_result),
        cmocka_unit_test_setup(percentile_is_null_with_fewer_than_ten_samples_beyond_it,
                               reset_result),
        cmocka_unit_test_setup(verify_is_null_when_nothing_was_read, reset_result),
        cmocka_unit_test_setup(run_in_memory_mode_is_not_durable, reset_result),
        cmocka_unit_test_setup(keys_of_refusals_have_no_spaces, reset_result),
        cmocka_unit_test_setup(report_of_another_system_has_only_what_is_known, reset_result),
        cmocka_unit_test_setup(count_outside_of_acknowledged_and_sent_makes_a_run_invalid,
                               reset_result),
        cmocka_unit_test_setup(each_error_of_a_reader_makes_a_run_invalid, reset_result),
        cmocka_unit_test_setup(overload_has_its_own_verdict_unless_the_run_has_another_fault,
                               reset_result),
        cmocka_unit_test_setup(starved_run_blames_the_pauses_and_not_its_window, reset_result),
        cmocka_unit_test_setup(placement_counts_the_machines_and_disks_of_the_nodes, reset_result),
        cmocka_unit_test(flushes_are_added_once_for_each_device),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
