/* test_nic_port.c: Ethernet ports against the contract of net/nic.h, and on a segment
 * (tests/device/nic_segment.c).
 *
 * The first argument is the driver: af_packet, af_xdp, tap or vhost. The second one selects a
 * single test. The ports are on a segment of this process (tests/device/segment.h), except those of
 * vhost, which share memory. Some tests do not fit a tap: it has no existing interface, counts no
 * drops, and delivers frames late, at the next signal.
 */
#define _GNU_SOURCE
#include "net/dpdk/nic_dpdk.h"
#include "tests/device/nic_entries.h"
#include "tests/device/nic_rig.h"
#include "tests/device/segment.h"
#include "tests/support/cmocka.h"

#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <rte_version.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t XDP_BUFFERS = PORT_DESCRIPTORS + 40u;
constexpr uint32_t PACKET_BUFFERS = 40;

/* ---- The contract ---- */

static void frames_of_every_size_arrive(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    assert_int_equal(cases.nics[0]->frame_bytes_max, 1500 - 28);
    nic_case_frames_of_every_size_arrive(&cases);
    rig_close(&cases);
}

static void entries_arrive_in_any_number_of_fragments(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    nic_case_entries_arrive_in_any_number_of_fragments(&cases);
    rig_close(&cases);
}

static void mixed_burst_reaches_each_destination(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    nic_case_mixed_burst_reaches_each_destination(&cases);
    rig_close(&cases);
}

static void port_recovers_from_an_overflow(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    nic_case_port_recovers_from_an_overflow(&cases);
    rig_poll(&cases, 2 * PORT_CHECK_NS / 1000000);
    assert_true(cases.nics[1]->counters.rx_no_buffer > 0);
    assert_int_equal(cases.nics[0]->counters.rx_no_buffer, 0);
    rig_close(&cases);
}

static void two_threads_send_to_each_other(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    uint64_t missing = nic_case_two_threads_send_to_each_other(&cases, RIG_SEED);
    print_message("%llu frames waiting or lost\n", (unsigned long long)missing);
    rig_close(&cases);
}

/* ---- Buffers and sizes ---- */

static void port_recovers_from_an_exhausted_pool(void **state)
{
    (void)state;
    struct nic_cases cases;
    struct nic_port_config config = {.buffers = rig_is_xdp() ? XDP_BUFFERS : PACKET_BUFFERS};
    rig_open(&cases, &config);
    uint8_t byte = 1;
    struct nic_send sends[TX_BURST_MAX];
    for (uint32_t i = 0; i < TX_BURST_MAX; i++) {
        sends[i] = (struct nic_send){.to = rig_address(0), .head = &byte, .head_bytes = 1};
    }
    assert_int_equal(nic_tx_burst(cases.nics[1], sends, TX_BURST_MAX), TX_BURST_MAX);
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t held = 0;
    for (uint32_t try = 0; try < RIG_POLL_TRIES && held < RX_BURST_MAX; try++) {
        rig_sleep_1ms(); /* So that one burst has them all. */
        held = nic_rx_burst(cases.nics[0], frames, RX_BURST_MAX);
        if (held < RX_BURST_MAX) {
            nic_rx_release(cases.nics[0], frames, held);
            held = 0;
            assert_int_equal(nic_tx_burst(cases.nics[1], sends, TX_BURST_MAX), TX_BURST_MAX);
        }
    }
    assert_int_equal(held, RX_BURST_MAX);
    for (uint32_t i = 0; i < TX_BURST_MAX; i++) {
        sends[i].to = rig_address(1);
    }
    struct nic_counters *counters = &cases.nics[0]->counters;
    uint32_t sent = nic_tx_burst(cases.nics[0], sends, TX_BURST_MAX);
    assert_in_range(sent, 1, TX_BURST_MAX - 1);
    assert_int_equal(counters->tx_no_buffer, TX_BURST_MAX - sent);
    nic_rx_release(cases.nics[0], frames, held);
    rig_poll(&cases, 5);
    assert_int_equal(nic_tx_burst(cases.nics[0], sends, TX_BURST_MAX / 2), TX_BURST_MAX / 2);
    rig_close(&cases);
}

/* ---- A fake driver ---- */

/* Replaces the transmit function of port 0, which is the first port of this process. It accepts a
 * part of a burst. */
static struct {
    eth_tx_burst_t real;
    uint32_t accepts; /* Packets of a burst. */
} fake_driver;

static uint16_t fake_driver_tx(void *queue, struct rte_mbuf **buffers, uint16_t count)
{
    uint16_t accepted = count < fake_driver.accepts ? count : (uint16_t)fake_driver.accepts;
    return fake_driver.real(queue, buffers, accepted);
}

static void fake_driver_install(uint32_t accepts)
{
    fake_driver.real = rte_eth_fp_ops[0].tx_pkt_burst;
    fake_driver.accepts = accepts;
    rte_eth_fp_ops[0].tx_pkt_burst = fake_driver_tx;
}

static void fake_driver_remove(void)
{
    rte_eth_fp_ops[0].tx_pkt_burst = fake_driver.real;
}

constexpr uint32_t BODY_BYTES = 1400;

/* Send a burst from port 0 to port 1. */
static uint32_t bodies_send(const struct nic_cases *cases)
{
    static uint8_t bodies[TX_BURST_MAX][BODY_BYTES];
    static const uint8_t head = 1;
    struct nic_send sends[TX_BURST_MAX];
    for (uint32_t i = 0; i < TX_BURST_MAX; i++) {
        nic_case_fill(bodies[i], BODY_BYTES, i);
        sends[i] = (struct nic_send){
            .to = rig_address(1),
            .head = &head,
            .head_bytes = 1,
            .body = bodies[i],
            .body_bytes = BODY_BYTES,
        };
    }
    return nic_tx_burst(cases->nics[0], sends, TX_BURST_MAX);
}

static void frames_that_the_driver_rejects_are_dropped(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    const struct nic_counters *counters = &cases.nics[0]->counters;
    for (uint32_t accepts = 0; accepts <= TX_BURST_MAX; accepts++) {
        struct nic_counters before = *counters;
        fake_driver_install(accepts);
        assert_int_equal(bodies_send(&cases), accepts);
        fake_driver_remove();
        assert_int_equal(counters->tx_frames - before.tx_frames, accepts);
        assert_int_equal(counters->tx_bytes - before.tx_bytes, accepts * (BODY_BYTES + 1));
        assert_int_equal(counters->tx_dropped - before.tx_dropped, TX_BURST_MAX - accepts);
        for (uint32_t i = 0; i < accepts; i++) {
            uint8_t expected[BODY_BYTES];
            struct nic_frame frame;
            nic_case_receive(cases.nics[1], &frame);
            nic_case_fill(expected, BODY_BYTES, i);
            assert_int_equal(frame.bytes, BODY_BYTES + 1);
            assert_memory_equal(frame.data + 1, expected, BODY_BYTES);
            nic_rx_release(cases.nics[1], &frame, 1);
        }
    }
    nic_case_mixed_burst_reaches_each_destination(&cases); /* It needs all buffers. */
    rig_close(&cases);
}

/* ---- The watch ---- */

/* Of DPDK's interface for drivers, whose headers Debian does not install. */
struct rte_eth_dev;
extern char rte_eth_devices[];
int rte_eth_dev_callback_process(struct rte_eth_dev *, enum rte_eth_event_type, void *);

int driver_stats(uint16_t port, struct rte_eth_stats *stats) __asm__("__real_rte_eth_stats_get");
int counted_stats(uint16_t port, struct rte_eth_stats *stats) __asm__("__wrap_rte_eth_stats_get");

static _Atomic uint32_t stats_calls[2]; /* By other threads, and by the main one. */

int counted_stats(uint16_t port, struct rte_eth_stats *stats)
{
    stats_calls[gettid() == getpid()]++;
    return driver_stats(port, stats);
}

static void polling_thread_asks_the_driver_for_nothing(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    uint32_t own_calls = stats_calls[1];
    uint32_t other_calls = stats_calls[0];
    rig_poll(&cases, 5 * PORT_CHECK_NS / 1000000);
    assert_int_equal(stats_calls[1], own_calls);
    assert_true(stats_calls[0] > other_calls || strcmp(rig_driver, "af_packet") == 0);
    rig_close(&cases);
}

static void port_that_sends_nothing_fails(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    fake_driver_install(0);
    uint32_t rounds = 0;
    while (nic_dpdk_port_failure(cases.nics[0]) == NIC_PORT_WORKS) {
        assert_in_range(rounds++, 0, 10 * RIG_POLL_TRIES);
        assert_int_equal(bodies_send(&cases), 0);
        rig_poll(&cases, 10);
    }
    fake_driver_remove();
    assert_true(rounds >= PORT_MUTE_CHECKS / 2);
    assert_int_equal(nic_dpdk_port_failure(cases.nics[0]), NIC_PORT_MUTE);
    assert_int_equal(nic_dpdk_port_failure(cases.nics[1]), NIC_PORT_WORKS);
    rig_close(&cases);
}

/* The driver of device 0, which accepts nothing from its first queue. */
static uint16_t first_queue_mute_tx(void *queue, struct rte_mbuf **buffers, uint16_t count)
{
    return queue == rte_eth_fp_ops[0].txq.data[0] ? 0 : fake_driver.real(queue, buffers, count);
}

static void mute_queue_fails_although_another_one_sends(void **state)
{
    (void)state;
    struct nic_cases cases = {.count = 2};
    rig_queues_open(cases.nics, 2);
    fake_driver_install(0);
    rte_eth_fp_ops[0].tx_pkt_burst = first_queue_mute_tx;
    static const uint8_t head = 1;
    const struct nic_send send = {
        .to = {IP_V4(SEGMENT_KERNEL_IPV4), RIG_PORT}, .head = &head, .head_bytes = 1};
    for (uint32_t rounds = 0; nic_dpdk_port_failure(cases.nics[1]) == NIC_PORT_WORKS; rounds++) {
        assert_in_range(rounds, 0, RIG_POLL_TRIES);
        assert_int_equal(nic_tx_burst(cases.nics[0], &send, 1), 0);
        (void)nic_tx_burst(cases.nics[1], &send, 1);
        rig_poll(&cases, 10);
    }
    fake_driver_remove();
    assert_true(cases.nics[1]->counters.tx_frames >= PORT_MUTE_CHECKS / 2);
    assert_int_equal(nic_dpdk_port_failure(cases.nics[0]), NIC_PORT_MUTE);
    nic_close(cases.nics[0]);
    nic_close(cases.nics[1]);
}

static void port_whose_card_asks_for_a_reset_fails(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    assert_int_equal(nic_dpdk_port_failure(cases.nics[0]), NIC_PORT_WORKS);
    (void)rte_eth_dev_callback_process((struct rte_eth_dev *)(void *)rte_eth_devices,
                                       RTE_ETH_EVENT_INTR_RESET, nullptr);
    assert_int_equal(nic_dpdk_port_failure(cases.nics[0]), NIC_PORT_RESET);
    rig_close(&cases);
}

/* ---- The filter of tap ---- */

typedef int mac_adder(uint16_t port, struct rte_ether_addr *address, uint32_t pool);
mac_adder driver_mac_add __asm__("__real_rte_eth_dev_mac_addr_add");
mac_adder noted_mac_add __asm__("__wrap_rte_eth_dev_mac_addr_add");

static struct rte_ether_addr added_mac;
static int mac_refusal; /* 0: the driver answers. */

int noted_mac_add(uint16_t port, struct rte_ether_addr *address, uint32_t pool)
{
    added_mac = *address;
    return mac_refusal != 0 ? mac_refusal : driver_mac_add(port, address, pool);
}

/* From DPDK 26.03 on the tap driver drops packets to other addresses. */
static void only_tap_is_given_the_mac_of_its_port(void **state)
{
    (void)state;
    struct fault fault = {0};
    struct nic *nic = nullptr;
    mac_refusal = -ENOSPC;
    int result = rig_port_try_open(&nic, 1, "", &rig_plain, &fault);
    assert_int_equal(result, rig_is_tap() ? -ENOSPC : 0);
    mac_refusal = 0;
    if (rig_is_tap()) {
        nic = rig_port_open(0, "", &rig_plain);
        assert_memory_equal(added_mac.addr_bytes, nic_dpdk_port_facts(nic).mac, sizeof added_mac);
    }
    nic_close(nic);
}

/* ---- Large frames ---- */

/* Set the MTU of both ends of every pair, and with them that of the bridge. */
static void segment_mtu(uint32_t mtu)
{
    for (uint32_t i = 0; i < NIC_CASES_PORTS; i++) {
        char words[RIG_TEXT_BYTES];
        (void)snprintf(words, sizeof(words), "link set p%u mtu %u", i, mtu);
        assert_true(segment_ip(words));
        (void)snprintf(words, sizeof(words), "link set b%u mtu %u", i, mtu);
        assert_true(segment_ip(words));
    }
}

static void larger_mtu_carries_larger_frames(void **state)
{
    (void)state;
    uint32_t mtu = rig_is_xdp() ? 3442 : 9000; /* The largest of each driver. */
    char options[RIG_TEXT_BYTES];
    char remedy[RIG_TEXT_BYTES];
    (void)snprintf(options, sizeof(options), ",mtu=%u", mtu);
    (void)snprintf(remedy, sizeof(remedy), "ip link set dev p0 mtu %u", mtu);
    struct fault fault = {0};
    struct nic *nic = nullptr;
    assert_int_not_equal(rig_port_try_open(&nic, 0, options, &rig_plain, &fault), 0);
    print_message("%s\n", fault.text);
    assert_non_null(strstr(fault.text, remedy));
    segment_mtu(mtu);
    if (rig_is_xdp()) {
        assert_int_not_equal(rig_port_try_open(&nic, 0, ",mtu=3443", &rig_plain, &fault), 0);
    }
    struct nic_cases cases = {.not_to_itself = true};
    for (uint32_t i = 0; i < NIC_CASES_PORTS; i++) {
        cases.nics[i] = rig_port_open(i, options, &rig_plain);
    }
    nic_case_connect(&cases);
    assert_int_equal(cases.nics[0]->frame_bytes_max,
                     mtu - 28 < FRAME_BYTES_MAX ? mtu - 28 : FRAME_BYTES_MAX);
    nic_case_frames_of_every_size_arrive(&cases);
    rig_close(&cases);
    segment_mtu(PORT_MTU_DEFAULT);
}

/* ---- Running ---- */

static int eal_teardown(void **state)
{
    (void)state;
    nic_dpdk_stop();
    return 0;
}

/* Run a test in a process of its own, because DPDK's AF_XDP driver cannot open an interface twice
 * in one process, and to close what a failed test leaves open. */
static int run(const struct CMUnitTest *test)
{
    (void)fflush(nullptr);
    pid_t child = fork();
    if (child == 0) {
        const struct CMUnitTest tests[] = {*test};
        int failed = cmocka_run_group_tests_name(rig_driver, tests, nullptr, eal_teardown);
        (void)fflush(nullptr);
        _exit(failed);
    }
    int status = 0;
    bool ended = child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status);
    if (rig_is_xdp() && !segment_pair_replace(0, 1)) { /* The test may have added queues. */
        return 1;
    }
    if (!ended) {
        (void)printf("%s ended by a signal\n", test->name);
    }
    return ended ? WEXITSTATUS(status) : 1;
}

int main(int argc, char **argv)
{
    rig_driver = argc > 1 ? argv[1] : rig_driver;
    const char *reason = nullptr;
    if (rig_is_tap() && access("/dev/net/tun", R_OK | W_OK) != 0) {
        reason = "/dev/net/tun cannot be opened here";
    }
    reason = reason == nullptr && !rig_is_vhost() ? segment_open(rig_is_xdp()) : reason;
    if (reason != nullptr) {
        (void)fprintf(stderr, "skipped: %s\n", reason);
        return RIG_SKIPPED;
    }
    const struct {
        struct CMUnitTest test;
        const char *also_for; /* The drivers that run it besides af_packet and af_xdp. */
    } tests[] = {
        {cmocka_unit_test(frames_of_every_size_arrive), "tap vhost"},
        {cmocka_unit_test(entries_arrive_in_any_number_of_fragments), "tap vhost"},
        {cmocka_unit_test(frames_that_the_driver_rejects_are_dropped), "tap vhost"},
        {cmocka_unit_test(polling_thread_asks_the_driver_for_nothing), "tap vhost"},
        {cmocka_unit_test(port_that_sends_nothing_fails), ""},
        {cmocka_unit_test(port_whose_card_asks_for_a_reset_fails), ""},
        {cmocka_unit_test(only_tap_is_given_the_mac_of_its_port), "tap"},
        {cmocka_unit_test(mixed_burst_reaches_each_destination), "tap vhost"},
        {cmocka_unit_test(port_recovers_from_an_overflow), ""},
        {cmocka_unit_test(two_threads_send_to_each_other), "tap"},
        {cmocka_unit_test(port_recovers_from_an_exhausted_pool), ""},
        {cmocka_unit_test(larger_mtu_carries_larger_frames), ""},
        {cmocka_unit_test(segment_case_port_survives_a_link_loss), ""},
        {cmocka_unit_test(segment_case_port_survives_a_carrier_loss), ""},
        {cmocka_unit_test(segment_case_peer_with_a_new_mac_is_found), ""},
        {cmocka_unit_test(segment_case_peer_that_starts_late_is_found), "tap"},
        {cmocka_unit_test(segment_case_silent_neighbour_is_requested_again_and_expires), ""},
        {cmocka_unit_test(segment_case_ping_is_answered), "tap"},
        {cmocka_unit_test(segment_case_kernel_socket_and_port_exchange_frames), "tap"},
        {cmocka_unit_test(segment_case_foreign_packets_are_counted_and_do_no_harm), "tap"},
        {cmocka_unit_test(segment_case_one_burst_reaches_a_frame_behind_unwanted_ones), ""},
        {cmocka_unit_test(segment_case_interface_in_use_is_refused_with_a_remedy), ""},
        {cmocka_unit_test(segment_case_address_of_another_host_is_refused), ""},
        {cmocka_unit_test(segment_case_close_restores_the_interface), ""},
        {cmocka_unit_test(queues_case_each_queue_gets_exactly_its_own_frames), "tap"},
        {cmocka_unit_test(queues_case_every_queue_learns_from_arp_and_one_replies), "tap"},
        {cmocka_unit_test(queues_case_sleeping_owner_wakes_for_a_frame), ""},
        {cmocka_unit_test(queues_case_full_inbox_drops_only_its_own_frames), "tap"},
        {cmocka_unit_test(queues_case_closed_queue_holds_back_no_other), "tap"},
        /* Later versions of tap have as many queues as a port can ask for. */
        {cmocka_unit_test(queues_case_too_few_queues_are_refused_with_a_remedy),
         RTE_VERSION < RTE_VERSION_NUM(24, 11, 0, 0) ? "tap vhost" : "vhost"},
        {cmocka_unit_test(mute_queue_fails_although_another_one_sends), "tap"},
    };
    int failed = 0;
    for (uint32_t i = 0; i < sizeof(tests) / sizeof(tests[0]); i++) {
        bool selected = argc <= 2 || strcmp(argv[2], tests[i].test.name) == 0;
        bool runs =
            (!rig_is_tap() && !rig_is_vhost()) || strstr(tests[i].also_for, rig_driver) != nullptr;
        if (selected && runs) {
            failed += run(&tests[i].test);
        }
    }
    (void)printf("%s: %d tests failed\n", rig_driver, failed);
    return failed == 0 ? 0 : 1;
}
