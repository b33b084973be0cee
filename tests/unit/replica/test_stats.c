/* test_stats.c: a reader decodes from the pages of STATS what the node has reported. */
#include "engine/replica/status/stats.h"

#include "engine/wire/stats_latency.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint64_t LONGEST_SET = UINT64_MAX << (64 - NODES_MAX);

static const struct nic_address longest_address = {IP_V4(0xc0a8c8c8), 65535};
static struct replica_host host;
static struct report sent;
static struct report report;
static struct report_list list;
static uint8_t payload[STATS_BYTES_MAX];

/* A node with every item, and the longest first reply. */
static int set_up(void **state)
{
    (void)state;
    host = (struct replica_host){0};
    sent = (struct report){.store = 1, .incarnation = 1};
    for (uint32_t item = 0; item < REPORT_ITEMS; item++) {
        enum report_type type = report_rows[item].type;
        if (item == REPORT_port_rx_buffer_bytes) {
            continue; /* A node has either the facts of `udp`, or the more numerous ones of DPDK. */
        }
        if (type == REPORT_TYPE_TEXT) {
            report_set_text(&sent, item, report_rows[item].name);
        } else if (type != REPORT_TYPE_ADDRESSES) {
            report_set(&sent, item, type == REPORT_TYPE_NODES ? LONGEST_SET : 1000 + item);
        }
    }
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        report_set_address(&sent, (uint8_t)(NODE_ID_MAX - i), longest_address);
    }
    report_set_elsewhere(&sent, NODE_ID_MAX, longest_address);
    report_set_text(&sent, REPORT_lifeline_at,
                    nic_address_text(longest_address, (char[NIC_ADDRESS_BYTES]){0}));
    report_set_text(&sent, REPORT_keys_send, "authenticated");
    report_set(&sent, REPORT_lists,
               report_list_bit(STATS_LIST_EXTRA) | report_list_bit(STATS_LIST_RARE));
    report_begin(&report, REPORT_ALL);
    return 0;
}

static struct wire_frame empty_reply(void)
{
    return (struct wire_frame){.header = {.kind = WIRE_STATS_REPLY,
                                          .from_store = sent.store,
                                          .from_incarnation = sent.incarnation},
                               .payload = payload};
}

static struct wire_frame exchange(void)
{
    struct wire_frame reply = empty_reply();
    reply.payload_bytes =
        stats_write(&sent, &host, report_request(&report), payload, &reply.stats_reply);
    assert_in_range(reply.stats_reply.total, 1, 256); /* Released programs drop other replies. */
    report_receive(&report, &reply, &list);
    return reply;
}

static uint32_t complete(void)
{
    uint32_t replies = 0;
    for (; !report.is_complete; replies++) {
        assert_true(replies < STATS_ITEMS_MAX);
        (void)exchange();
    }
    return replies;
}

/* The node's next list has only this item. */
static void receive_text(const char *name, const char *text)
{
    const struct wire_item item = {name, text, (uint32_t)strlen(name), (uint32_t)strlen(text)};
    struct wire_frame reply = empty_reply();
    reply.stats_reply = (struct wire_stats_reply){.total = 1, .count = 1};
    reply.payload_bytes = wire_item_write(&item, payload, sizeof payload);
    report_receive(&report, &reply, &list);
}

static void receive_followers(const struct follower_facts *facts)
{
    report_begin(&report, REPORT_ALL);
    report_set(&sent, REPORT_lists,
               report_list_bit(STATS_LIST_EXTRA) | report_list_bit(STATS_LIST_FOLLOWERS));
    while (report_request(&report).histogram != STATS_LIST_FOLLOWERS) {
        (void)exchange();
    }
    while (!report.is_complete) {
        struct wire_frame reply = empty_reply();
        reply.payload_bytes =
            stats_write_followers(facts, report_request(&report), payload, &reply.stats_reply);
        assert_true(reply.stats_reply.count > 0);
        report_receive(&report, &reply, &list);
    }
}

static void followers_have_only_the_facts_that_are_known(void **state)
{
    (void)state;
    struct follower_facts facts = {0};
    receive_followers(&facts);
    const uint32_t other_count = list.count;
    for (; facts.count < PEERS_MAX; facts.count++) {
        facts.nodes[facts.count] = (uint8_t)(NODE_ID_MAX - facts.count);
        memcpy(facts.values[facts.count], (uint64_t[]){4096, 900, facts.count},
               sizeof facts.values[0]);
    }
    receive_followers(&facts);
    assert_int_equal(list.count, other_count + PEERS_MAX * FOLLOWER_ITEMS - 1);
    assert_null(report_list_find(&list, "follower.63.network_ns"));
    assert_int_equal(report_list_find(&list, "follower.48.network_ns")->value, 15);
    assert_true(list.count + KEYS_MAX < REPORT_LIST_ITEMS_MAX);
}

static void every_item_arrives_once(void **state)
{
    (void)state;
    while (!report.is_complete) {
        const struct wire_frame reply = exchange();
        report_receive(&report, &reply, &list); /* The network has repeated it. */
    }
    assert_int_equal(list.count, REPORT_ITEMS - 2 + NODES_MAX);
    assert_memory_equal(report.is_present, sent.is_present, sizeof sent.is_present);
    assert_memory_equal(report.numbers, sent.numbers, sizeof sent.numbers);
    assert_string_equal(report_text(&report, REPORT_host_cpu), "host.cpu");
    assert_true(nic_address_equal(report_address(&report, NODE_ID_MAX), longest_address));
    assert_true(nic_address_equal(report_lifeline(&report), longest_address));
    assert_int_equal(report_address(&report, 1).port, 0);
    struct nic_address from;
    assert_int_equal(report_elsewhere(&report, &from), NODE_ID_MAX);
    assert_true(nic_address_equal(from, longest_address));
    assert_int_equal(report_list_find(&list, "port.mtu")->kind, WIRE_ITEM_FACT);
    assert_int_equal(report_list_find(&list, "frames.ok")->kind, WIRE_ITEM_COUNTER);
    assert_int_equal(report_list_find(&list, "replica.scrub_waiting")->kind, WIRE_ITEM_COUNTER);
    assert_int_equal(report_list_find(&list, "replica.busy")->kind, WIRE_ITEM_DROP);
}

static void a_fact_is_absent_only_after_all_facts_have_arrived(void **state)
{
    (void)state;
    sent.is_present[REPORT_groups] = false;
    report_set(&sent, REPORT_lists, report_list_bit(STATS_LIST_EXTRA));
    report_begin(&report, REPORT_FACTS);
    (void)exchange();
    assert_int_equal(report_state(&report, REPORT_groups), REPORT_NOT_RECEIVED);
    assert_int_equal(complete(), 2);
    assert_int_equal(report_state(&report, REPORT_groups), REPORT_ABSENT);
    assert_int_equal(report_number(&report, REPORT_groups), 1);
    assert_int_equal(report_state(&report, REPORT_port_rx_frames), REPORT_NOT_RECEIVED);
}

static void rare_facts_are_among_the_facts_while_the_node_announces_them(void **state)
{
    (void)state;
    report_begin(&report, REPORT_FACTS);
    while (report_request(&report).histogram != STATS_LIST_RARE) {
        (void)exchange();
        assert_int_equal(report_state(&report, REPORT_new_log_permitted), REPORT_NOT_RECEIVED);
    }
    assert_int_equal(complete(), 1);
    assert_int_equal(report_state(&report, REPORT_new_log_permitted), REPORT_PRESENT);
    report_set(&sent, REPORT_lists, report_list_bit(STATS_LIST_EXTRA));
    report_begin(&report, REPORT_FACTS);
    (void)complete();
    assert_int_equal(report_state(&report, REPORT_new_log_permitted), REPORT_ABSENT);
}

static void a_list_is_requested_only_if_the_node_announces_it(void **state)
{
    (void)state;
    sent.is_present[REPORT_lists] = false;
    (void)complete();
    assert_int_equal(report_state(&report, REPORT_raft_quorum_lost), REPORT_ABSENT);
}

static void a_report_begins_again_when_items_are_renumbered(void **state)
{
    (void)state;
    (void)exchange();
    sent.is_present[REPORT_keys_outdated] = false;
    (void)complete();
    assert_memory_equal(report.is_present, sent.is_present, sizeof sent.is_present);
    assert_null(report_list_find(&list, "keys.outdated"));
}

/* The node's store or incarnation, `origin`, changes after each reply in turn. */
static void expect_report_of_one(uint64_t *origin)
{
    for (uint32_t before = complete() - 1; before > 0; before--) {
        report_begin(&report, REPORT_ALL);
        for (uint32_t i = 0; i < before; i++) {
            (void)exchange();
        }
        report_set(&sent, REPORT_level, ++*origin);
        (void)complete();
        assert_int_equal(report.incarnation, sent.incarnation);
        assert_int_equal(report_number(&report, REPORT_level), *origin);
    }
}

static void a_report_begins_again_when_the_node_restarts(void **state)
{
    (void)state;
    expect_report_of_one(&sent.incarnation);
}

/* A new store counts its incarnations from the start, so the number may be the same. */
static void a_report_begins_again_when_the_node_has_another_store(void **state)
{
    (void)state;
    expect_report_of_one(&sent.store);
}

static void unknown_items_and_malformed_texts_are_only_listed(void **state)
{
    (void)state;
    const char *names[] = {"peers.unheard", "peers.elsewhere", "address.2",
                           "address",       "address.258",     "newer"};
    const char *texts[] = {"",
                           "none",
                           "2,",
                           "2,64",
                           "18446744073709551618",
                           "2 1.2.3.4",
                           "1.2.3.256:1",
                           "1.2.3.4:65537",
                           "64 1.2.3.4:5"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        for (size_t k = 0; k < sizeof texts / sizeof texts[0]; k++) {
            struct nic_address from;
            report_begin(&report, REPORT_ALL);
            receive_text(names[i], texts[k]);
            assert_int_equal(report_number(&report, REPORT_peers_unheard), 0);
            assert_int_equal(report_elsewhere(&report, &from), 0);
            assert_int_equal(report_address(&report, 2).port, 0);
            assert_string_equal(report_list_find(&list, names[i])->text, texts[k]);
        }
    }
}

static void keys_are_listed_by_their_names_as_typed(void **state)
{
    (void)state;
    const char *texts[] = {"Bill-2@a writer 1709251199999", "Bill-2@a node 0", "Bill-2@a admin 0",
                           "odd reader"};
    report_set(&sent, REPORT_lists, report_list_bit(STATS_LIST_KEYS));
    while (report_request(&report).histogram != STATS_LIST_KEYS) {
        (void)exchange();
    }
    struct wire_frame reply = empty_reply();
    reply.stats_reply = (struct wire_stats_reply){.total = 4, .count = 4};
    for (uint32_t i = 0; i < reply.stats_reply.count; i++) {
        const struct wire_item item = {"key.0", texts[i], 5, (uint32_t)strlen(texts[i])};
        reply.payload_bytes += wire_item_write(&item, payload + reply.payload_bytes,
                                               STATS_BYTES_MAX - reply.payload_bytes);
    }
    report_receive(&report, &reply, &list);
    assert_true(report.is_complete);
    assert_int_equal(list.key_count, 3);
    assert_int_equal(list.keys[0].used_ns, 1709251199999000000);
    assert_string_equal(report_list_find(&list, "key.Bill-2@a")->text,
                        "writer 2024-02-29T23:59:59Z");
    assert_string_equal(report_list_find(&list, "key.Bill-2@a#3")->text, "admin unused");
    assert_string_equal(report_list_find(&list, "key.0")->text, "odd reader");
}

static uint64_t count_call(void *calls, enum report_item item)
{
    assert_int_equal(item, REPORT_disk_flushes);
    return ++*(uint32_t *)calls;
}

static void the_host_is_asked_only_for_a_reply_that_reaches_its_item(void **state)
{
    (void)state;
    static struct report of_host;
    static uint32_t calls;
    report_set(&of_host, REPORT_disk_flushes, 0);
    host = (struct replica_host){&of_host, count_call, &calls};
    (void)complete();
    assert_in_range(calls, 1, 2);
    assert_int_equal(report_number(&report, REPORT_disk_flushes), calls);
}

static void no_item_follows_the_last_number(void **state)
{
    (void)state;
    sent.address_count--; /* With all items the list uses every number. */
    const struct wire_stats request = {.first = STATS_ITEMS_MAX - 1};
    struct wire_stats_reply reply;
    assert_int_equal(stats_write(&sent, &host, request, payload, &reply), 0);
    assert_int_equal(reply.count, 0);
    assert_int_equal(reply.first, request.first);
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
    while (!report.is_complete) {
        struct wire_frame reply = empty_reply();
        reply.payload_bytes = stats_write_latency("commit", &latency, report_request(&report).first,
                                                  payload, &reply.stats_reply);
        report_receive(&report, &reply, &list);
    }
    assert_int_equal(report_list_find(&list, "sum_ns")->value, 2047);
    assert_int_equal(report_list_find(&list, "below.1024")->value, 1);
    assert_int_equal(report_list_find(&list, "below.1152")->value, 1);
}

/* The node's store or incarnation, `origin`, changes after two replies. */
static void expect_histogram_of_one(uint64_t *origin)
{
    struct latency latency = {0};
    struct stats_histogram histogram;
    stats_histogram_begin(&histogram, STATS_LATENCY_COMMIT);
    for (uint32_t replies = 0; !histogram.is_complete; replies++) {
        *origin += replies == 2;
        latency.sum_ns = *origin;
        for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
            latency.counts[i] = i + *origin;
        }
        const struct wire_stats request = stats_histogram_request(&histogram);
        assert_int_equal(request.histogram, STATS_LATENCY_COMMIT);
        struct wire_frame reply = empty_reply();
        reply.payload_bytes =
            stats_write_latency("commit", &latency, request.first, payload, &reply.stats_reply);
        stats_histogram_receive(&histogram, &reply);
    }
    assert_int_equal(*origin, 2);
    assert_int_equal(histogram.incarnation, sent.incarnation);
    assert_memory_equal(&histogram.latency, &latency, sizeof latency);
}

static void a_histogram_arrives_from_one_incarnation(void **state)
{
    (void)state;
    expect_histogram_of_one(&sent.incarnation);
}

static void a_histogram_arrives_from_one_store(void **state)
{
    (void)state;
    expect_histogram_of_one(&sent.store);
}

/* If this fails, a new counter lacks IN_EXTRA_LIST, or a released one has changed its list. */
static void main_list_has_only_the_counters_of_released_versions(void **state)
{
    (void)state;
    uint32_t count = 0;
    for (uint32_t item = REPORT_FACTS_END; item < REPORT_ITEMS; item++) {
        count += report_rows[item].list == STATS_LIST_MAIN;
    }
    assert_int_equal(count, 184);
}

/* The scope REPORT_FACTS fetches only the main list, and would call any other fact absent. So no
 * rule of `thole check` would ever fire for it. */
static void every_fact_is_in_the_list_that_check_fetches(void **state)
{
    (void)state;
    for (uint32_t item = 0; item < REPORT_FACTS_END; item++) {
        if (report_rows[item].list != STATS_LIST_MAIN) {
            fail_msg("the fact %s is not in the main list", report_rows[item].name);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(every_item_arrives_once, set_up),
        cmocka_unit_test_setup(a_fact_is_absent_only_after_all_facts_have_arrived, set_up),
        cmocka_unit_test_setup(rare_facts_are_among_the_facts_while_the_node_announces_them,
                               set_up),
        cmocka_unit_test_setup(a_list_is_requested_only_if_the_node_announces_it, set_up),
        cmocka_unit_test_setup(a_report_begins_again_when_items_are_renumbered, set_up),
        cmocka_unit_test_setup(a_report_begins_again_when_the_node_restarts, set_up),
        cmocka_unit_test_setup(a_report_begins_again_when_the_node_has_another_store, set_up),
        cmocka_unit_test_setup(unknown_items_and_malformed_texts_are_only_listed, set_up),
        cmocka_unit_test_setup(the_host_is_asked_only_for_a_reply_that_reaches_its_item, set_up),
        cmocka_unit_test_setup(keys_are_listed_by_their_names_as_typed, set_up),
        cmocka_unit_test_setup(followers_have_only_the_facts_that_are_known, set_up),
        cmocka_unit_test_setup(no_item_follows_the_last_number, set_up),
        cmocka_unit_test_setup(a_time_counts_in_the_bucket_that_is_named_after_its_end, set_up),
        cmocka_unit_test_setup(a_histogram_arrives_from_one_incarnation, set_up),
        cmocka_unit_test_setup(a_histogram_arrives_from_one_store, set_up),
        cmocka_unit_test(main_list_has_only_the_counters_of_released_versions),
        cmocka_unit_test(every_fact_is_in_the_list_that_check_fetches),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
