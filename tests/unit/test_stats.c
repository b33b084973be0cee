/* test_stats.c: a node reports every counter once, by its name. */
#include "engine/replica/status/stats.h"

#include "engine/wire/stats_latency.h"
#include "net/capture.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <string.h>

/* All items, from one or more replies. */
struct report {
    uint32_t total;
    uint32_t replies;
    uint64_t values[STATS_ITEMS_MAX];
    enum wire_item_kind kinds[STATS_ITEMS_MAX];
    char names[STATS_ITEMS_MAX][STATS_NAME_MAX + 1];
};

static void report_add(struct report *report,
                       const struct wire_stats_reply *reply,
                       const uint8_t *items,
                       uint32_t bytes)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < reply->count; i++) {
        struct wire_item item;
        assert_true(wire_item_next(items, bytes, &at, &item));
        uint32_t number = reply->first + i;
        snprintf(report->names[number], sizeof report->names[number], "%.*s", (int)item.name_bytes,
                 item.name);
        report->values[number] = item.value;
        report->kinds[number] = item.kind;
    }
    assert_int_equal(at, bytes);
    report->total = reply->total;
    report->replies++;
}

static void collect(const struct stats_sources *sources, uint32_t room, struct report *report)
{
    memset(report, 0, sizeof *report);
    uint32_t first = 0;
    do {
        uint8_t items[STATS_BYTES_MAX];
        struct wire_stats_reply reply;
        uint32_t bytes = stats_write(sources, first, items, room, &reply);
        assert_true(bytes <= room);
        assert_int_equal(reply.first, first);
        assert_true(reply.count > 0);
        report_add(report, &reply, items, bytes);
        first += reply.count;
    } while (first < report->total);
    assert_int_equal(first, report->total);
}

/* The number of the item with this name; there must be exactly one. */
static uint32_t number_of(const struct report *report, const char *prefix, const char *name)
{
    char whole[2 * STATS_NAME_MAX];
    uint32_t found = STATS_ITEMS_MAX;
    snprintf(whole, sizeof whole, "%s%s", prefix, name);
    for (uint32_t i = 0; i < report->total; i++) {
        if (strcmp(report->names[i], whole) == 0) {
            assert_int_equal(found, STATS_ITEMS_MAX);
            found = i;
        }
    }
    if (found == STATS_ITEMS_MAX) {
        fail_msg("no item is named %s", whole);
    }
    return found;
}

static void check_counters(const struct report *report,
                           const char *prefix,
                           const char *const *names,
                           const void *counters,
                           uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint64_t value;
        memcpy(&value, (const uint8_t *)counters + i * sizeof value, sizeof value);
        assert_true(report->values[number_of(report, prefix, names[i])] == value);
    }
}

/* Give all counters different values. */
static void fill(void *counters, size_t bytes, uint64_t *next)
{
    for (size_t at = 0; at < bytes; at += sizeof *next) {
        memcpy((uint8_t *)counters + at, next, sizeof *next);
        *next += 1000001;
    }
}

static void every_counter_is_reported_once_by_its_name(void **state)
{
    (void)state;
    struct capture capture = {0};
    struct nic nic = {.frame_bytes_max = 1472, .shares_device = true, .capture = &capture};
    struct wire_counters wire;
    struct replica_counters replica;
    struct wire_item fact = {.name = "port.mtu", .name_bytes = 8, .value = 1500};
    uint64_t next = 7;
    fill(&nic.counters, sizeof nic.counters, &next);
    fill(&wire, sizeof wire, &next);
    fill(&replica, sizeof replica, &next);
    fill(&capture.counters, sizeof capture.counters, &next);
    const struct stats_sources sources = {&fact, 1, &nic, &wire, &replica, {0}};
    struct report report;
    struct report same;
    collect(&sources, STATS_BYTES_MAX, &report);
    check_counters(&report, "port.", nic_counter_names, &nic.counters,
                   sizeof nic.counters / sizeof(uint64_t));
    check_counters(&report, "frames.", wire_counter_names, &wire, sizeof wire / sizeof(uint64_t));
    check_counters(&report, "replica.", replica_counter_names, &replica,
                   sizeof replica / sizeof(uint64_t));
    check_counters(&report, "capture.", capture_counter_names, &capture.counters,
                   sizeof capture.counters / sizeof(uint64_t));
    assert_true(report.values[number_of(&report, "", "port.mtu")] == 1500);
    assert_true(report.values[number_of(&report, "", "port.frame_bytes_max")] == 1472);
    assert_true(report.values[number_of(&report, "", "port.link_up")] == 1);
    /* More and smaller replies contain the same items. */
    collect(&sources, 120, &same);
    assert_true(same.replies > report.replies);
    same.replies = report.replies;
    assert_memory_equal(&same, &report, sizeof report);
}

static void drops_are_distinguished_from_traffic(void **state)
{
    (void)state;
    struct nic nic = {.frame_bytes_max = 1472, .link_is_down = true};
    struct wire_counters wire = {0};
    struct replica_counters replica = {0};
    const struct stats_sources sources = {NULL, 0, &nic, &wire, &replica, {0}};
    struct report report;
    collect(&sources, STATS_BYTES_MAX, &report);
    static const char *const traffic[] = {
        "port.rx_frames",          "port.rx_bytes",     "port.tx_frames",
        "port.tx_bytes",           "port.rx_arp",       "port.tx_arp",
        "port.rx_echoes",          "port.link_losses",  "port.neighbours_moved",
        "port.neighbours_evicted", "frames.ok",         "capture.packets",
        "replica.requests",        "replica.time_lost",
    };
    for (uint32_t i = 0; i < sizeof traffic / sizeof traffic[0]; i++) {
        assert_int_equal(report.kinds[number_of(&report, "", traffic[i])], WIRE_ITEM_COUNTER);
    }
    static const char *const drops[] = {
        "port.rx_no_buffer",
        "port.tx_dropped",
        "port.rx_arp_bad",
        "frames.wrong_crc",
        "frames.bad_field",
        "capture.dropped_behind",
        "capture.dropped_full",
        "replica.busy",
        "replica.full",
        "replica.not_leader",
        "replica.fenced",
        "replica.fragments_known",
        "replica.fragments_refused",
        "replica.pages_bad",
        "replica.fetches_failed",
        "replica.frames_dropped",
        "replica.frames_foreign",
        "replica.sessions_unknown",
        "replica.gaps",
        "replica.conditions_failed",
        "replica.reads_lost",
        "replica.reads_refused",
        "replica.mend_refusals",
        "replica.mend_dropped",
    };
    uint32_t replica_drops = 0;
    for (uint32_t i = 0; i < sizeof drops / sizeof drops[0]; i++) {
        assert_int_equal(report.kinds[number_of(&report, "", drops[i])], WIRE_ITEM_DROP);
        replica_drops += strncmp(drops[i], "replica.", 8) == 0;
    }
    for (uint32_t i = 0; i < report.total; i++) {
        bool is_drop = report.kinds[i] == WIRE_ITEM_DROP;
        replica_drops -= is_drop && strncmp(report.names[i], "replica.", 8) == 0;
    }
    assert_int_equal(replica_drops, 0);
    assert_true(report.values[number_of(&report, "", "port.link_up")] == 0);
}

static void no_item_follows_the_last_number(void **state)
{
    (void)state;
    struct nic nic = {.frame_bytes_max = 1472};
    struct wire_counters wire = {0};
    struct replica_counters replica = {0};
    const struct stats_sources sources = {NULL, 0, &nic, &wire, &replica, {0}};
    uint8_t items[STATS_BYTES_MAX];
    struct wire_stats_reply reply;
    assert_int_equal(stats_write(&sources, STATS_ITEMS_MAX - 1, items, sizeof items, &reply), 0);
    assert_int_equal(reply.count, 0);
    assert_int_equal(reply.first, STATS_ITEMS_MAX - 1);
    assert_true(reply.total > 80);
}

static struct wire_item further_item(void *calls, uint32_t number)
{
    ++*(uint32_t *)calls;
    return (struct wire_item){.name = "more", .name_bytes = 4, .value = number};
}

/* Released programs drop a reply with more than 256 items, whatever STATS_ITEMS_MAX becomes. */
static void the_largest_cluster_reports_at_most_256_items(void **state)
{
    (void)state;
    struct nic nic = {0};
    struct wire_counters wire = {0};
    struct replica_counters replica = {0};
    struct wire_item facts[REPLICA_FACTS_MAX + REPLICA_PORT_FACTS_MAX];
    uint32_t fact_count = sizeof facts / sizeof facts[0];
    for (uint32_t i = 0; i < fact_count; i++) {
        facts[i] = (struct wire_item){.name = "fact", .name_bytes = 4};
    }
    uint32_t calls = 0;
    const struct stats_sources sources = {
        facts, fact_count, &nic, &wire, &replica, {REPLICA_MORE_ITEMS_MAX, further_item, &calls}};
    uint8_t items[STATS_BYTES_MAX];
    struct wire_stats_reply reply;
    (void)stats_write(&sources, 0, items, sizeof items, &reply);
    assert_int_equal(calls, 0); /* Peers and clients ask only for this reply. */
    struct report report;
    collect(&sources, STATS_BYTES_MAX, &report);
    assert_in_range(report.total, fact_count + REPLICA_MORE_ITEMS_MAX, 256);
    assert_int_equal(report.values[report.total - 1], REPLICA_MORE_ITEMS_MAX - 1);
}

static void a_time_counts_in_the_bucket_that_is_named_after_its_end(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
        uint64_t width_ns = latency_bucket_ns(i + 1) - latency_bucket_ns(i);
        assert_int_equal(latency_bucket(latency_bucket_ns(i)), i);
        assert_int_equal(latency_bucket(latency_bucket_ns(i + 1) - 1), i);
        assert_true(width_ns == 16 || 8 * width_ns <= latency_bucket_ns(i));
    }
    assert_int_equal(latency_bucket(UINT64_MAX), LATENCY_BUCKETS - 1);
    struct latency latency = {0};
    latency_record(&latency, 1023);
    latency_record(&latency, 1024);
    struct report report = {0};
    struct wire_stats_reply reply = {0};
    do {
        uint8_t items[STATS_BYTES_MAX];
        uint32_t bytes =
            stats_write_latency("commit", &latency, reply.first + reply.count, items, &reply);
        report_add(&report, &reply, items, bytes);
    } while (reply.first + reply.count < reply.total);
    assert_int_equal(report.values[number_of(&report, "", "sum_ns")], 2047);
    assert_int_equal(report.values[number_of(&report, "below.", "1024")], 1);
    assert_int_equal(report.values[number_of(&report, "below.", "1152")], 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_counter_is_reported_once_by_its_name),
        cmocka_unit_test(the_largest_cluster_reports_at_most_256_items),
        cmocka_unit_test(a_time_counts_in_the_bucket_that_is_named_after_its_end),
        cmocka_unit_test(drops_are_distinguished_from_traffic),
        cmocka_unit_test(no_item_follows_the_last_number),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
