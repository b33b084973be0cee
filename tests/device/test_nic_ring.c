/* test_nic_ring.c: the ring (net/dpdk/nic_dpdk_ring.h) against the contract of net/nic.h.
 *
 * All tests use one EAL. Each one opens a ring, closes it, and checks that no buffer is lost.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_ring.h"
#include "net/ethernet/headers.h"
#include "tests/device/nic_cases.h"
#include "tests/device/nic_entries.h"
#include "tests/support/cmocka.h"

#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t ENDPOINTS = NIC_CASES_PORTS;
constexpr uint32_t BUFFERS_SMALL = 256;
constexpr uint32_t SLOTS_SMALL = 64;
constexpr uint32_t STORM_ROUNDS = 10000;
constexpr uint32_t GROUP_ROUNDS = 20;
constexpr uint32_t SEED = 1;

static const struct nic_address addresses[ENDPOINTS] = {
    {.ip = IP_V4(0x7f000001), .port = 7001},
    {.ip = IP_V4(0x7f000001), .port = 7002}, /* The address of the first one, with another port. */
    {.ip = IP_V4(0x0a000003), .port = 7003},
    {.ip = IP_V4(0x0a000004), .port = 7004},
};

static uint32_t group_number; /* Of the open ring. The names of its ports and pools have it. */

static void group_open(struct nic **nics, uint32_t slots, uint32_t buffers)
{
    struct nic_ring_config config = {
        .addresses = addresses,
        .count = ENDPOINTS,
        .frame_bytes_max = FRAME_BYTES_MAX,
        .slots = slots,
        .buffers = buffers,
    };
    struct fault fault = {0};
    int result = nic_dpdk_ring_open(nics, &config, &fault);
    if (result != 0) {
        fail_msg("%s", fault.text);
    }
}

static void group_name(char *name, uint32_t bytes, uint32_t endpoint)
{
    (void)snprintf(name, bytes, "thole%u_%u", group_number, endpoint);
}

static struct rte_mempool *pool_find(uint32_t endpoint)
{
    char name[32];
    group_name(name, sizeof(name), endpoint);
    struct rte_mempool *pool = rte_mempool_lookup(name);
    assert_non_null(pool);
    return pool;
}

/* Empty all ports, check that no buffer is lost, and close the ring. */
static void group_close(struct nic **nics)
{
    struct nic_cases cases = {0};
    memcpy(cases.nics, nics, sizeof(cases.nics));
    nic_case_drain(&cases);
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        assert_int_equal(rte_mempool_in_use_count(pool_find(i)), 0);
    }
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        nic_close(nics[i]);
    }
    group_number++;
}

static struct nic_cases cases_for(struct nic **nics)
{
    struct nic_cases cases = {
        .in_order = true,
        .storm_rounds = STORM_ROUNDS,
        .thread_enter = nic_dpdk_thread_enter,
        .thread_leave = nic_dpdk_thread_leave,
    };
    memcpy(cases.nics, nics, sizeof(cases.nics));
    return cases;
}

static void frames_of_every_size_arrive(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 0, 0);
    struct nic_cases cases = cases_for(nics);
    nic_case_frames_of_every_size_arrive(&cases);
    group_close(nics);
}

static void entries_arrive_in_any_number_of_fragments(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 0, 0);
    struct nic_cases cases = cases_for(nics);
    nic_case_entries_arrive_in_any_number_of_fragments(&cases);
    group_close(nics);
}

static void mixed_burst_reaches_each_destination_in_order(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 0, 0);
    struct nic_cases cases = cases_for(nics);
    nic_case_mixed_burst_reaches_each_destination(&cases);
    group_close(nics);
}

static void port_recovers_from_an_overflow(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 0, 0);
    struct nic_cases cases = cases_for(nics);
    nic_case_port_recovers_from_an_overflow(&cases);
    group_close(nics);
}

static void full_ring_accepts_a_part_of_a_burst(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, SLOTS_SMALL, 0);
    uint8_t byte = 1;
    struct nic_send sends[TX_BURST_MAX];
    for (uint32_t i = 0; i < TX_BURST_MAX; i++) {
        sends[i] = (struct nic_send){.to = addresses[1], .head = &byte, .head_bytes = 1};
    }
    uint32_t accepted = 0;
    for (uint32_t i = 0; i < 5; i++) {
        accepted += nic_tx_burst(nics[0], sends, 25);
    }
    assert_int_equal(accepted, SLOTS_SMALL);
    assert_int_equal(nics[0]->counters.tx_frames, SLOTS_SMALL);
    assert_int_equal(nics[0]->counters.tx_dropped, 5 * 25 - SLOTS_SMALL);
    /* Other destinations still accept frames. */
    sends[0].to = addresses[2];
    assert_int_equal(nic_tx_burst(nics[0], sends, 1), 1);
    group_close(nics);
}

static void port_recovers_from_an_exhausted_pool(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 1024, BUFFERS_SMALL);
    uint8_t byte = 1;
    struct nic_send sends[TX_BURST_MAX];
    for (uint32_t i = 0; i < TX_BURST_MAX; i++) {
        sends[i] = (struct nic_send){.to = addresses[1], .head = &byte, .head_bytes = 1};
    }
    for (uint32_t round = 0; round < 3; round++) {
        uint32_t accepted = 0;
        for (uint32_t i = 0; i < 20; i++) {
            accepted += nic_tx_burst(nics[0], sends, TX_BURST_MAX);
        }
        assert_int_equal(accepted, BUFFERS_SMALL);
        assert_true(nics[0]->counters.tx_no_buffer > 0);
        assert_int_equal(nics[0]->counters.tx_no_buffer, nics[0]->counters.tx_dropped);
        /* Other ports have pools of their own. */
        assert_int_equal(nic_tx_burst(nics[2], sends, 1), 1);
        uint32_t received = 0;
        struct nic_frame frames[RX_BURST_MAX];
        uint32_t count = nic_rx_burst(nics[1], frames, RX_BURST_MAX);
        while (count > 0) {
            received += count;
            nic_rx_release(nics[1], frames, count);
            count = nic_rx_burst(nics[1], frames, RX_BURST_MAX);
        }
        assert_int_equal(received, BUFFERS_SMALL + 1);
    }
    group_close(nics);
}

static void frame_to_an_unknown_destination_is_counted(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 0, 0);
    uint8_t byte = 1;
    struct nic_send sends[2] = {
        {.to = {.ip = IP_V4(0x0a0000ff), .port = 1}, .head = &byte, .head_bytes = 1},
        {.to = addresses[1], .head = &byte, .head_bytes = 1},
    };
    assert_int_equal(nic_tx_burst(nics[0], sends, 2), 1);
    assert_int_equal(nics[0]->counters.tx_unknown, 1);
    assert_int_equal(nics[0]->counters.tx_dropped, 1);
    group_close(nics);
}

/* Send a packet to port 1 without the nic's own checks. */
static void raw_send(const uint8_t *packet, uint32_t bytes, uint32_t segments)
{
    char name[48] = "net_ring_";
    group_name(name + 9, sizeof(name) - 9, 0);
    uint16_t port;
    assert_int_equal(rte_eth_dev_get_port_by_name(name, &port), 0);
    struct rte_mbuf *first = nullptr;
    for (uint32_t i = 0; i < segments; i++) {
        struct rte_mbuf *buffer = rte_pktmbuf_alloc(pool_find(0));
        assert_non_null(buffer);
        char *room = rte_pktmbuf_append(buffer, (uint16_t)bytes);
        assert_non_null(room);
        memcpy(room, packet, bytes);
        if (first == nullptr) {
            first = buffer;
        } else {
            assert_int_equal(rte_pktmbuf_chain(first, buffer), 0);
        }
    }
    assert_int_equal(rte_eth_tx_burst(port, 1, &first, 1), 1);
}

static void invalid_packets_are_counted_and_freed(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 0, BUFFERS_SMALL);
    struct headers_end from = {mac_from_ipv4(ip_to_v4(addresses[0].ip)), addresses[0]};
    struct headers_end to = {mac_from_ipv4(ip_to_v4(addresses[1].ip)), addresses[1]};
    uint8_t packet[HEADERS_BYTES + 8] = {0};
    struct nic_frame frame;

    headers_build(packet, &from, &to, 8);
    packet[12] = 0x08;
    packet[13] = 0x06; /* ARP */
    raw_send(packet, sizeof(packet), 1);
    headers_build(packet, &from, &to, 8);
    packet[24] ^= 1; /* Checksum */
    raw_send(packet, sizeof(packet), 1);
    to.address.port = 9;
    headers_build(packet, &from, &to, 8);
    raw_send(packet, sizeof(packet), 1);
    to.address.port = addresses[1].port;
    headers_build(packet, &from, &to, 9); /* One byte more than the packet has. */
    raw_send(packet, sizeof(packet), 1);
    headers_build(packet, &from, &to, 8);
    raw_send(packet, sizeof(packet), 2); /* A chain of two buffers. */
    raw_send(packet, 1, 1);
    assert_int_equal(nic_rx_burst(nics[1], &frame, 1), 0);
    while (nics[1]->counters.rx_short < 2) {
        assert_int_equal(nic_rx_burst(nics[1], &frame, 1), 0);
    }
    assert_int_equal(nics[1]->counters.rx_not_ipv4, 1);
    assert_int_equal(nics[1]->counters.rx_checksum, 1);
    assert_int_equal(nics[1]->counters.rx_not_mine, 1);
    assert_int_equal(nics[1]->counters.rx_long, 1);
    assert_int_equal(nics[1]->counters.rx_frames, 0);
    group_close(nics);
}

static void ring_can_be_opened_repeatedly(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < GROUP_ROUNDS; i++) {
        struct nic *nics[ENDPOINTS];
        group_open(nics, 0, 0);
        uint8_t byte = 1;
        struct nic_send send = {.to = addresses[1], .head = &byte, .head_bytes = 1};
        assert_int_equal(nic_tx_burst(nics[0], &send, 1), 1);
        nic_close(nics[1]); /* The frame is still in its ring. */
        assert_int_equal(nic_tx_burst(nics[0], &send, 1), 1);
        nic_close(nics[3]);
        nic_close(nics[0]);
        nic_close(nics[2]);
        group_number++;
    }
}

static void ring_that_exceeds_the_memory_is_refused_with_a_reason(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    struct nic_ring_config config = {
        .addresses = addresses,
        .count = ENDPOINTS,
        .frame_bytes_max = FRAME_BYTES_MAX,
        .buffers = 1u << 19,
    };
    struct fault fault = {0};
    assert_true(nic_dpdk_ring_open(nics, &config, &fault) < 0);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "MiB"));
    group_number++;
    group_open(nics, 0, 0); /* The failed open has released its memory. */
    group_close(nics);
}

static void two_threads_lose_no_buffer(void **state)
{
    (void)state;
    struct nic *nics[ENDPOINTS];
    group_open(nics, 0, 0);
    struct nic_cases cases = cases_for(nics);
    (void)nic_case_two_threads_send_to_each_other(&cases, SEED);
    group_close(nics); /* This checks that no buffer is lost. */
}

static int eal_teardown(void **state)
{
    (void)state;
    nic_dpdk_stop();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_of_every_size_arrive),
        cmocka_unit_test(entries_arrive_in_any_number_of_fragments),
        cmocka_unit_test(mixed_burst_reaches_each_destination_in_order),
        cmocka_unit_test(port_recovers_from_an_overflow),
        cmocka_unit_test(full_ring_accepts_a_part_of_a_burst),
        cmocka_unit_test(port_recovers_from_an_exhausted_pool),
        cmocka_unit_test(frame_to_an_unknown_destination_is_counted),
        cmocka_unit_test(invalid_packets_are_counted_and_freed),
        cmocka_unit_test(ring_can_be_opened_repeatedly),
        cmocka_unit_test(ring_that_exceeds_the_memory_is_refused_with_a_reason),
        cmocka_unit_test(two_threads_lose_no_buffer),
    };
    return cmocka_run_group_tests(tests, nullptr, eal_teardown);
}
