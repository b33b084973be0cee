/* test_report_metrics.c: the table decides the name and the type of each item's metric. */
#include "engine/tools/metrics/report_metrics.h"

#include "tests/support/cmocka.h"

#include <string.h>

static char text[16384];

static void print(const struct series *node)
{
    FILE *out = fmemopen(text, sizeof text, "w");
    assert_non_null(out);
    exposition_print(node->exposition, out);
    assert_int_equal(fclose(out), 0);
    json_decref(node->exposition);
}

static void assert_has(const char *part)
{
    if (strstr(text, part) == nullptr) {
        fail_msg("no %s in:\n%s", part, text);
    }
}

static void items_peers_and_keys_become_metrics(void **state)
{
    (void)state;
    static const struct report_list list = {
        .count = 11,
        .items = {{"loop.busy_ns", "", 1500000000, WIRE_ITEM_COUNTER},
                  {"replica.scrub_waiting", "", 2, WIRE_ITEM_COUNTER},
                  {"port.tx_dropped", "", 3, WIRE_ITEM_DROP},
                  {"frames.wrong_crc", "", 4, WIRE_ITEM_DROP},
                  {"newer.things", "", 5, WIRE_ITEM_COUNTER},
                  {"program.start_ns", "", 6000000000, WIRE_ITEM_FACT},
                  {"follower.63.window_bytes", "", 4096, WIRE_ITEM_FACT},
                  {"follower.63.window_bytes", "", 7777, WIRE_ITEM_FACT},
                  {"follower.63.newer", "", 7777, WIRE_ITEM_FACT},
                  {"follower.2.network_ns", "", 250000000, WIRE_ITEM_FACT},
                  {"port.tx_external", "", 0, WIRE_ITEM_COUNTER}},
        .key_count = 1,
        .keys = {{"Bill@a", "writer", 7000000000}},
    };
    struct report report = {.is_complete = true, .scope = REPORT_ALL};
    report_set(&report, REPORT_peers_reached, 1u << 2);
    report_set(&report, REPORT_peers_unreached, 1u << 3);
    const struct series node = series_with(&(struct series){json_object()}, "n", "1");
    report_metrics_add(&node, &report, &list);
    print(&node);
    assert_has(report_rows[REPORT_loop_busy_ns].help);
    assert_has("thole_loop_busy_seconds_total{n=\"1\"} 1.5");
    assert_has("TYPE thole_log_unrepaired_places gauge");
    assert_has("TYPE thole_port_tx_dropped_total counter");
    assert_has("thole_drops_total{n=\"1\",layer=\"frames\",reason=\"wrong_crc\"} 4");
    assert_has("thole_newer_things_total{n=\"1\"} 5");
    assert_has("thole_node_start_time_seconds{n=\"1\"} 6.0");
    assert_has("thole_node_reaches_peer{n=\"1\",peer=\"2\"} 1");
    assert_has("thole_node_reaches_peer{n=\"1\",peer=\"3\"} 0");
    assert_has("thole_key_last_used_time_seconds{n=\"1\",key=\"Bill@a\",role=\"writer\"} 7.0");
    assert_has("thole_follower_window_bytes{n=\"1\",peer=\"63\"} 4096");
    assert_has("thole_follower_network_seconds{n=\"1\",peer=\"2\"} 0.25");
    assert_null(strstr(text, "7777"));
    assert_null(strstr(text, "follower_round_trip"));
    assert_null(strstr(text, "tx_external"));
    assert_null(strstr(text, "reason=\"tx_dropped\""));
}

static void a_bucket_counts_all_shorter_times(void **state)
{
    (void)state;
    struct latency latency = {0};
    latency_record(&latency, 8191);
    latency_record(&latency, 8192);
    const struct series node = {json_object()};
    report_metrics_add_histogram(&node, (struct metric){"h", "H.", METRIC_HISTOGRAM}, &latency);
    print(&node);
    assert_has("le=\"8.192e-06\"} 1\n");
    assert_has("le=\"1.2288e-05\"} 2\n");
    assert_has("le=\"+Inf\"} 2\n");
    assert_has(" 0.000016383\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(items_peers_and_keys_become_metrics),
        cmocka_unit_test(a_bucket_counts_all_shorter_times),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
