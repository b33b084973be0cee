/* test_net_endpoint.c: which packets an endpoint answers, what it learns from them, and how it
 * counts the others. */
#include "net/ethernet/arp.h"
#include "net/ethernet/endpoint.h"
#include "net/ethernet/icmp.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

constexpr uint64_t FRESH_NS = 1'000'000'000;
constexpr uint64_t NOW_NS = 50 * FRESH_NS;
constexpr uint32_t ROOM = 1600;
constexpr uint32_t ECHO_BYTES = 98; /* The size of a packet that `ping` sends. */
constexpr uint32_t RANDOM_RUNS = 200'000;
constexpr uint32_t SEED = 1;

static const struct nic_address self_address = {.ip = IP_V4(0x0a000001), .port = 7001};
static const struct nic_address peer_address = {.ip = IP_V4(0x0a000002), .port = 7002};
static const struct mac self_mac = {{0x02, 0, 0, 0, 0, 1}};
static const struct mac peer_mac = {{0x02, 0, 0, 0, 0, 2}};
static const struct mac other_mac = {{0x02, 0, 0, 0, 0, 3}};

static struct endpoint endpoint;
static struct nic_counters counters;
static uint8_t packet[ROOM];
static uint32_t packet_bytes;
static struct headers_found found;

static int endpoint_new(void **state)
{
    (void)state;
    struct headers_end self = {.mac = self_mac, .address = self_address};
    counters = (struct nic_counters){0};
    endpoint_init(&endpoint, &self, FRESH_NS, &counters);
    memset(packet, 0, sizeof(packet));
    return 0;
}

static enum endpoint_verdict receive(uint32_t bytes, uint64_t now_ns)
{
    packet_bytes = bytes;
    return endpoint_receive(&endpoint, packet, &packet_bytes, now_ns, &found);
}

static enum endpoint_verdict frame_receive(const struct mac *from, uint64_t now_ns)
{
    struct headers_end sender = {.mac = *from, .address = peer_address};
    struct headers_end self = {.mac = self_mac, .address = self_address};
    headers_build(packet, &sender, &self, 100);
    return receive(HEADERS_BYTES + 100, now_ns);
}

static enum endpoint_verdict
request_receive(const struct mac *from, uint32_t sender, uint32_t target, uint64_t now_ns)
{
    arp_build_request(packet, from, sender, target);
    return receive(ETHERNET_PACKET_MIN, now_ns);
}

/* Whether the endpoint sends frames for the peer to this MAC address. */
static bool knows(const struct mac *expected, uint64_t now_ns)
{
    struct mac mac;
    uint32_t request;
    return endpoint_route(&endpoint, peer_address, now_ns, &mac, &request) &&
           mac_equal(&mac, expected);
}

/* ---- ARP ---- */

static void arp_request_is_answered_and_teaches_its_sender(void **state)
{
    (void)state;
    assert_int_equal(
        request_receive(&peer_mac, ip_to_v4(peer_address.ip), ip_to_v4(self_address.ip), NOW_NS),
        ENDPOINT_REPLY);
    assert_int_equal(packet_bytes, ETHERNET_PACKET_MIN);
    static const uint8_t expected[42] = {
        2, 0, 0, 0, 0, 2, 2, 0,  0, 0, 0, 1, 8, 6, 0, 1, 8, 0,  6, 4, 0,
        2, 2, 0, 0, 0, 0, 1, 10, 0, 0, 1, 2, 0, 0, 0, 0, 2, 10, 0, 0, 2,
    };
    assert_memory_equal(packet, expected, sizeof(expected));
    for (uint32_t i = sizeof(expected); i < ETHERNET_PACKET_MIN; i++) {
        assert_int_equal(packet[i], 0);
    }
    assert_true(knows(&peer_mac, NOW_NS));
    assert_int_equal(counters.rx_arp, 1);
    assert_int_equal(counters.tx_arp, 1);
}

static void arp_reply_teaches_its_sender(void **state)
{
    (void)state;
    struct arp_packet arp_request = {true, self_mac, ip_to_v4(self_address.ip),
                                     ip_to_v4(peer_address.ip)};
    arp_build_reply(packet, &peer_mac, ip_to_v4(peer_address.ip), &arp_request);
    assert_int_equal(receive(42, NOW_NS), ENDPOINT_DROPPED);
    assert_true(knows(&peer_mac, NOW_NS));
}

static void arp_for_other_hosts_only_refreshes_known_neighbours(void **state)
{
    (void)state;
    assert_int_equal(request_receive(&peer_mac, ip_to_v4(peer_address.ip), 0x0a000009, NOW_NS),
                     ENDPOINT_DROPPED);
    assert_false(knows(&peer_mac, NOW_NS));
    assert_int_equal(frame_receive(&peer_mac, NOW_NS), ENDPOINT_FRAME);
    /* An announcement: the peer has another MAC address now. */
    assert_int_equal(
        request_receive(&other_mac, ip_to_v4(peer_address.ip), ip_to_v4(peer_address.ip), NOW_NS),
        ENDPOINT_DROPPED);
    assert_true(knows(&other_mac, NOW_NS));
    assert_int_equal(counters.neighbours_moved, 1);
}

static void arp_probe_is_answered_and_teaches_nothing(void **state)
{
    (void)state;
    assert_int_equal(request_receive(&peer_mac, 0, ip_to_v4(self_address.ip), NOW_NS),
                     ENDPOINT_REPLY);
    assert_false(knows(&peer_mac, NOW_NS));
    assert_int_equal(counters.rx_arp_conflicts, 0);
}

static void address_conflict_is_counted_and_teaches_nothing(void **state)
{
    (void)state;
    assert_int_equal(
        request_receive(&other_mac, ip_to_v4(self_address.ip), ip_to_v4(peer_address.ip), NOW_NS),
        ENDPOINT_DROPPED);
    assert_int_equal(
        request_receive(&other_mac, ip_to_v4(self_address.ip), ip_to_v4(self_address.ip), NOW_NS),
        ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_arp_conflicts, 2);
}

static void looped_back_arp_is_no_conflict(void **state)
{
    (void)state;
    endpoint_request(&endpoint, 0, ip_to_v4(self_address.ip), packet);
    assert_int_equal(receive(ETHERNET_PACKET_MIN, NOW_NS), ENDPOINT_DROPPED);
    endpoint_request(&endpoint, ip_to_v4(self_address.ip), ip_to_v4(self_address.ip), packet);
    assert_int_equal(receive(ETHERNET_PACKET_MIN, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_arp_conflicts, 0);
    assert_int_equal(counters.rx_not_mine, 2);
}

static void invalid_arp_is_counted(void **state)
{
    (void)state;
    static const uint8_t wrong[] = {14, 15, 16,
                                    18, 19, 20}; /* Offsets of bytes with a fixed value. */
    for (uint32_t i = 0; i < sizeof(wrong); i++) {
        arp_build_request(packet, &peer_mac, ip_to_v4(peer_address.ip), ip_to_v4(self_address.ip));
        packet[wrong[i]] ^= 0x40;
        assert_int_equal(receive(ETHERNET_PACKET_MIN, NOW_NS), ENDPOINT_DROPPED);
        assert_int_equal(counters.rx_arp_bad, i + 1);
    }
    for (uint32_t bytes = ETHERNET_BYTES; bytes < 42; bytes++) {
        uint64_t bad = counters.rx_arp_bad;
        arp_build_request(packet, &peer_mac, ip_to_v4(peer_address.ip), ip_to_v4(self_address.ip));
        assert_int_equal(receive(bytes, NOW_NS), ENDPOINT_DROPPED);
        assert_int_equal(counters.rx_arp_bad, bad + 1);
    }
    arp_build_request(packet, &peer_mac, ip_to_v4(peer_address.ip), ip_to_v4(self_address.ip));
    packet[22] |= 1; /* The sender is a group address. */
    assert_int_equal(receive(ETHERNET_PACKET_MIN, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_arp, 0);
    assert_false(knows(&peer_mac, NOW_NS));
}

/* ---- Neighbours ---- */

static void frame_teaches_the_mac_of_its_sender(void **state)
{
    (void)state;
    assert_int_equal(frame_receive(&peer_mac, NOW_NS), ENDPOINT_FRAME);
    assert_true(nic_address_equal(found.from, peer_address));
    assert_true(knows(&peer_mac, NOW_NS));
    assert_int_equal(frame_receive(&other_mac, NOW_NS + 1), ENDPOINT_FRAME);
    assert_true(knows(&other_mac, NOW_NS + 1));
    assert_int_equal(counters.neighbours_moved, 1);
}

static void invalid_frame_teaches_nothing(void **state)
{
    (void)state;
    struct headers_end sender = {.mac = peer_mac, .address = peer_address};
    struct headers_end self = {.mac = self_mac, .address = self_address};
    headers_build(packet, &sender, &self, 100);
    packet[24] ^= 1; /* In the checksum. */
    assert_int_equal(receive(HEADERS_BYTES + 100, NOW_NS), ENDPOINT_DROPPED);
    headers_build(packet, &sender, &self, 100);
    packet[6] |= 1; /* The sender is a group address. */
    assert_int_equal(receive(HEADERS_BYTES + 100, NOW_NS), ENDPOINT_DROPPED);
    assert_false(knows(&peer_mac, NOW_NS));
    assert_int_equal(counters.rx_checksum, 1);
    assert_int_equal(counters.rx_not_mine, 1);
}

static void unknown_neighbour_is_requested_at_a_bounded_rate(void **state)
{
    (void)state;
    struct mac mac;
    uint32_t request = 0;
    uint32_t requests = 0;
    for (uint64_t now_ns = NOW_NS; now_ns < NOW_NS + 10 * NEIGHBOUR_REQUEST_NS; now_ns += 1000000) {
        assert_false(endpoint_route(&endpoint, peer_address, now_ns, &mac, &request));
        requests += request == ip_to_v4(peer_address.ip);
    }
    assert_int_equal(requests, 10);
    assert_int_equal(counters.tx_unresolved, 10 * NEIGHBOUR_REQUEST_NS / 1000000);
    endpoint_request(&endpoint, ip_to_v4(self_address.ip), ip_to_v4(peer_address.ip), packet);
    assert_memory_equal(packet, mac_broadcast.bytes, MAC_BYTES);
    assert_int_equal(packet[41], 2);
}

static void ageing_neighbour_is_requested_again_and_then_expires(void **state)
{
    (void)state;
    struct mac mac;
    uint32_t request = 0;
    assert_int_equal(frame_receive(&peer_mac, NOW_NS), ENDPOINT_FRAME);
    assert_true(endpoint_route(&endpoint, peer_address, NOW_NS + FRESH_NS - 1, &mac, &request));
    assert_int_equal(request, 0);
    assert_true(endpoint_route(&endpoint, peer_address, NOW_NS + FRESH_NS, &mac, &request));
    assert_int_equal(request, ip_to_v4(peer_address.ip));
    assert_true(endpoint_route(&endpoint, peer_address, NOW_NS + FRESH_NS + 1, &mac, &request));
    assert_int_equal(request, 0);
    assert_true(knows(&peer_mac, NOW_NS + 2 * FRESH_NS - 1));
    assert_false(endpoint_route(&endpoint, peer_address, NOW_NS + 2 * FRESH_NS, &mac, &request));
    assert_int_equal(frame_receive(&peer_mac, NOW_NS + 3 * FRESH_NS), ENDPOINT_FRAME);
    assert_true(knows(&peer_mac, NOW_NS + 3 * FRESH_NS));
}

static void zero_and_own_address_have_no_route(void **state)
{
    (void)state;
    struct mac mac;
    uint32_t request = 1;
    assert_false(endpoint_route(&endpoint, self_address, NOW_NS, &mac, &request));
    assert_int_equal(request, 0);
    assert_false(
        endpoint_route(&endpoint, (struct nic_address){IP_V4(0), 1}, NOW_NS, &mac, &request));
    assert_int_equal(request, 0);
    assert_false(
        endpoint_route(&endpoint, (struct nic_address){IP_V6_LOOPBACK, 1}, NOW_NS, &mac, &request));
    assert_int_equal(counters.tx_unknown, 3);
}

static void other_subnets_are_reached_through_the_gateway(void **state)
{
    (void)state;
    const uint32_t gateway = ip_to_v4(self_address.ip) ^ 0xfe;
    const struct nic_address away = {IP_V4(ip_to_v4(self_address.ip) ^ 0x100), 7001};
    endpoint.gateway = (struct endpoint_gateway){.ipv4 = gateway, .mask = 0xffffff00};
    struct mac mac;
    uint32_t request = 0;
    assert_false(endpoint_route(&endpoint, away, NOW_NS, &mac, &request));
    assert_int_equal(request, gateway);
    (void)request_receive(&other_mac, gateway, ip_to_v4(self_address.ip), NOW_NS);
    assert_true(endpoint_route(&endpoint, away, NOW_NS, &mac, &request));
    assert_int_equal(request, 0);
    assert_true(mac_equal(&mac, &other_mac));
    /* A host of the own subnet needs no gateway. */
    assert_false(endpoint_route(&endpoint, peer_address, NOW_NS, &mac, &request));
    assert_int_equal(request, ip_to_v4(peer_address.ip));
}

static void full_table_keeps_active_neighbours(void **state)
{
    (void)state;
    uint64_t now_ns = NOW_NS;
    for (uint32_t i = 0; i < 50 * NEIGHBOURS_MAX; i++, now_ns += 1000) {
        if (i % 64 == 0) { /* A peer's heartbeat among many other senders. */
            assert_int_equal(frame_receive(&peer_mac, now_ns), ENDPOINT_FRAME);
        }
        (void)request_receive(&other_mac, 0x0a800000 + i, ip_to_v4(self_address.ip), now_ns);
        assert_true(knows(&peer_mac, now_ns));
    }
    assert_true(counters.neighbours_evicted > 0);
}

static void lookup_evicts_no_neighbour(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 50 * NEIGHBOURS_MAX; i++) {
        (void)request_receive(&other_mac, 0x0a800000 + i, ip_to_v4(self_address.ip), NOW_NS);
    }
    uint64_t evicted = counters.neighbours_evicted;
    struct mac mac;
    uint32_t request;
    uint32_t known = 0;
    for (uint32_t i = 0; i < 1000; i++) {
        struct nic_address to = {IP_V4(0x0b000000 + i), 1};
        assert_false(endpoint_route(&endpoint, to, NOW_NS, &mac, &request));
    }
    for (uint32_t i = 0; i < NEIGHBOURS_MAX; i++) {
        known += endpoint.neighbours.entries[i].resolved;
    }
    assert_int_equal(known, NEIGHBOURS_MAX);
    assert_int_equal(counters.neighbours_evicted, evicted);
}

static void static_neighbour_needs_no_arp_and_never_expires(void **state)
{
    (void)state;
    static struct neighbour_list statics = {.count = 1};
    statics.entries[0] = (struct neighbour_address){ip_to_v4(peer_address.ip), peer_mac};
    endpoint.statics = &statics;
    struct mac mac;
    uint32_t request;
    uint64_t now_ns = NOW_NS;
    for (uint32_t pause = 1; pause <= 3; now_ns += pause++ * FRESH_NS) {
        assert_true(endpoint_route(&endpoint, peer_address, now_ns, &mac, &request));
        assert_true(mac_equal(&mac, &peer_mac));
        assert_int_equal(request, 0);
    }
    statics.count = 0;
    assert_false(knows(&peer_mac, now_ns));
}

static uint32_t route_through_peer(const void *routes, uint32_t ipv4)
{
    (void)routes;
    (void)ipv4;
    return ip_to_v4(peer_address.ip);
}

/* Many clients send from `other_mac`, and each reply must go to `expected`. Returns the number of
 * ARP requests. */
static uint32_t serve_routed_clients(const struct mac *expected)
{
    endpoint.gateway = (struct endpoint_gateway){ENDPOINT_BY_ROUTES, .find = route_through_peer};
    uint32_t request_count = 0;
    for (uint32_t i = 1; i <= 8 * NEIGHBOURS_MAX; i++) {
        const struct headers_end client = {other_mac, {IP_V4(0x0b000000 + i), 1}};
        struct mac mac;
        uint32_t request;
        headers_build(packet, &client, &endpoint.self, 100);
        assert_int_equal(receive(HEADERS_BYTES + 100, NOW_NS + i), ENDPOINT_FRAME);
        assert_true(endpoint_route(&endpoint, client.address, NOW_NS + i, &mac, &request));
        assert_true(mac_equal(&mac, expected));
        request_count += request != 0;
    }
    return request_count;
}

static void routed_clients_do_not_evict_their_router(void **state)
{
    (void)state;
    (void)request_receive(&peer_mac, ip_to_v4(peer_address.ip), ip_to_v4(self_address.ip), NOW_NS);
    assert_int_equal(serve_routed_clients(&peer_mac), 0);
}

static void silent_router_is_replaced_by_the_mac_of_the_request(void **state)
{
    (void)state;
    assert_int_equal(serve_routed_clients(&other_mac), 1);
}

/* ---- ICMP echo ---- */

static uint32_t internet_sum(const uint8_t *at, uint32_t count)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < count; i++) {
        sum += (uint32_t)at[i] << (i % 2 == 0 ? 8 : 0);
    }
    while (sum >> 16 != 0) {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    return ~sum & 0xffff;
}

static void checksum_write(uint8_t *at, uint8_t *from, uint32_t count)
{
    at[0] = 0;
    at[1] = 0;
    uint32_t sum = internet_sum(from, count);
    at[0] = (uint8_t)(sum >> 8);
    at[1] = (uint8_t)sum;
}

/* Build an echo request whose packet has `bytes` bytes. */
static void echo_build(uint32_t bytes)
{
    struct headers_end sender = {.mac = peer_mac, .address = peer_address};
    struct headers_end self = {.mac = self_mac, .address = self_address};
    headers_build(packet, &sender, &self, bytes - HEADERS_BYTES);
    packet[22] = 7; /* TTL */
    packet[23] = PROTOCOL_ICMP;
    checksum_write(packet + 24, packet + 14, 20);
    for (uint32_t i = 34; i < bytes; i++) {
        packet[i] = (uint8_t)(i * 7);
    }
    packet[34] = 8;
    packet[35] = 0;
    checksum_write(packet + 36, packet + 34, bytes - 34);
}

static void ping_is_answered_with_its_payload(void **state)
{
    (void)state;
    for (uint32_t bytes = HEADERS_BYTES + 1; bytes < 1514; bytes++) {
        uint8_t sent[ROOM];
        echo_build(bytes);
        memcpy(sent, packet, bytes);
        assert_int_equal(receive(bytes, NOW_NS), ENDPOINT_REPLY);
        assert_int_equal(packet_bytes, bytes < ETHERNET_PACKET_MIN ? ETHERNET_PACKET_MIN : bytes);
        assert_memory_equal(packet, peer_mac.bytes, MAC_BYTES);
        assert_memory_equal(packet + MAC_BYTES, self_mac.bytes, MAC_BYTES);
        assert_memory_equal(packet + 26, sent + 30, 4);
        assert_memory_equal(packet + 30, sent + 26, 4);
        assert_int_equal(packet[22], IPV4_TTL);
        assert_int_equal(packet[34], 0);
        assert_memory_equal(packet + 38, sent + 38, bytes - 38);
        assert_int_equal(internet_sum(packet + 14, 20), 0);
        assert_int_equal(internet_sum(packet + 34, bytes - 34), 0);
    }
    assert_int_equal(counters.rx_echoes, 1514 - HEADERS_BYTES - 1);
}

static void other_icmp_is_not_answered(void **state)
{
    (void)state;
    echo_build(ECHO_BYTES);
    packet[60] ^= 1; /* The checksum no longer matches. */
    assert_int_equal(receive(ECHO_BYTES, NOW_NS), ENDPOINT_DROPPED);
    echo_build(ECHO_BYTES);
    packet[34] = 0; /* Type 0: a reply. */
    checksum_write(packet + 36, packet + 34, ECHO_BYTES - 34);
    assert_int_equal(receive(ECHO_BYTES, NOW_NS), ENDPOINT_DROPPED);
    echo_build(ECHO_BYTES);
    memset(packet, 0xff, MAC_BYTES); /* A broadcast. */
    assert_int_equal(receive(ECHO_BYTES, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_echoes_bad, 3);
    echo_build(ECHO_BYTES);
    packet[33] = 9; /* To another address. */
    checksum_write(packet + 24, packet + 14, 20);
    assert_int_equal(receive(ECHO_BYTES, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_not_mine, 1);
    echo_build(ECHO_BYTES);
    packet[20] = 0x20; /* The more-fragments flag. */
    checksum_write(packet + 24, packet + 14, 20);
    assert_int_equal(receive(ECHO_BYTES, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_fragmented, 1);
    echo_build(ECHO_BYTES);
    packet[23] = 6; /* TCP */
    checksum_write(packet + 24, packet + 14, 20);
    assert_int_equal(receive(ECHO_BYTES, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_not_udp, 1);
    assert_int_equal(counters.rx_echoes, 0);
}

/* ---- All packets ---- */

static void unwanted_frame_is_counted_and_teaches_nothing(void **state)
{
    (void)state;
    endpoint.accept = (struct nic_accept){
        .bytes_min = 96, .word_count = 1, .words = {{.offset = 8, .bytes = {1, 2, 3, 4}}}};
    assert_int_equal(frame_receive(&peer_mac, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_unwanted, 1);
    assert_false(knows(&peer_mac, NOW_NS));
    memcpy(packet + HEADERS_BYTES + 8, endpoint.accept.words[0].bytes, 4);
    assert_int_equal(frame_receive(&peer_mac, NOW_NS), ENDPOINT_FRAME);
    assert_true(knows(&peer_mac, NOW_NS));
    endpoint.accept.bytes_min = 101; /* The frame has 100. */
    assert_int_equal(frame_receive(&other_mac, NOW_NS), ENDPOINT_DROPPED);
    assert_int_equal(counters.rx_unwanted, 2);
    assert_int_equal(counters.rx_frames, 0); /* The port counts accepted frames. */
    assert_true(knows(&peer_mac, NOW_NS));
}

static void replies_are_limited_for_each_kind_of_request(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 2 * ENDPOINT_ANSWERS_MAX; i++) {
        assert_int_equal(request_receive(&peer_mac, ip_to_v4(peer_address.ip),
                                         ip_to_v4(self_address.ip), NOW_NS),
                         i < ENDPOINT_ANSWERS_MAX ? ENDPOINT_REPLY : ENDPOINT_DROPPED);
    }
    assert_int_equal(counters.rx_unanswered, ENDPOINT_ANSWERS_MAX);
    for (uint32_t i = 0; i < 2 * ENDPOINT_ANSWERS_MAX; i++) {
        echo_build(ECHO_BYTES);
        assert_int_equal(receive(ECHO_BYTES, NOW_NS),
                         i < ENDPOINT_ANSWERS_MAX ? ENDPOINT_REPLY : ENDPOINT_DROPPED);
    }
    assert_int_equal(counters.rx_unanswered, 2 * ENDPOINT_ANSWERS_MAX);
    uint64_t later_ns = NOW_NS + ENDPOINT_ANSWERS_NS;
    assert_int_equal(
        request_receive(&peer_mac, ip_to_v4(peer_address.ip), ip_to_v4(self_address.ip), later_ns),
        ENDPOINT_REPLY);
    echo_build(ECHO_BYTES);
    assert_int_equal(receive(ECHO_BYTES, later_ns), ENDPOINT_REPLY);
}

/* Corrupt and truncate valid packets, in a heap block of exactly the size that a port provides, so
 * that a sanitizer reports accesses beyond it. */
static void random_packets_stay_within_their_buffer(void **state)
{
    (void)state;
    print_message("seed %u\n", SEED);
    struct prng prng;
    prng_init(&prng, SEED);
    for (uint32_t run = 0; run < RANDOM_RUNS; run++) {
        uint32_t bytes = (uint32_t)prng_between(&prng, 1, 200);
        memset(packet, 0, sizeof(packet));
        if (run % 3 == 0) {
            echo_build(bytes <= HEADERS_BYTES ? HEADERS_BYTES + 1 : bytes);
        } else if (run % 3 == 1) {
            arp_build_request(packet, &peer_mac, ip_to_v4(peer_address.ip),
                              ip_to_v4(self_address.ip));
        } else {
            (void)frame_receive(&peer_mac, NOW_NS + run);
        }
        uint32_t errors = (uint32_t)prng_below(&prng, 4);
        for (uint32_t i = 0; i < errors; i++) {
            packet[prng_below(&prng, bytes)] = (uint8_t)prng_next(&prng);
        }
        uint32_t room = bytes < ETHERNET_PACKET_MIN ? ETHERNET_PACKET_MIN : bytes;
        uint8_t *exact = malloc(room);
        assert_non_null(exact);
        memcpy(exact, packet, room);
        enum endpoint_verdict verdict =
            endpoint_receive(&endpoint, exact, &bytes, NOW_NS + run, &found);
        assert_in_range(bytes, 1, room);
        assert_true(verdict != ENDPOINT_FRAME || HEADERS_BYTES + found.payload_bytes <= bytes);
        free(exact);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(arp_request_is_answered_and_teaches_its_sender, endpoint_new),
        cmocka_unit_test_setup(arp_reply_teaches_its_sender, endpoint_new),
        cmocka_unit_test_setup(arp_for_other_hosts_only_refreshes_known_neighbours, endpoint_new),
        cmocka_unit_test_setup(arp_probe_is_answered_and_teaches_nothing, endpoint_new),
        cmocka_unit_test_setup(address_conflict_is_counted_and_teaches_nothing, endpoint_new),
        cmocka_unit_test_setup(looped_back_arp_is_no_conflict, endpoint_new),
        cmocka_unit_test_setup(invalid_arp_is_counted, endpoint_new),
        cmocka_unit_test_setup(frame_teaches_the_mac_of_its_sender, endpoint_new),
        cmocka_unit_test_setup(invalid_frame_teaches_nothing, endpoint_new),
        cmocka_unit_test_setup(unknown_neighbour_is_requested_at_a_bounded_rate, endpoint_new),
        cmocka_unit_test_setup(ageing_neighbour_is_requested_again_and_then_expires, endpoint_new),
        cmocka_unit_test_setup(other_subnets_are_reached_through_the_gateway, endpoint_new),
        cmocka_unit_test_setup(zero_and_own_address_have_no_route, endpoint_new),
        cmocka_unit_test_setup(full_table_keeps_active_neighbours, endpoint_new),
        cmocka_unit_test_setup(lookup_evicts_no_neighbour, endpoint_new),
        cmocka_unit_test_setup(static_neighbour_needs_no_arp_and_never_expires, endpoint_new),
        cmocka_unit_test_setup(routed_clients_do_not_evict_their_router, endpoint_new),
        cmocka_unit_test_setup(silent_router_is_replaced_by_the_mac_of_the_request, endpoint_new),
        cmocka_unit_test_setup(ping_is_answered_with_its_payload, endpoint_new),
        cmocka_unit_test_setup(other_icmp_is_not_answered, endpoint_new),
        cmocka_unit_test_setup(unwanted_frame_is_counted_and_teaches_nothing, endpoint_new),
        cmocka_unit_test_setup(replies_are_limited_for_each_kind_of_request, endpoint_new),
        cmocka_unit_test_setup(random_packets_stay_within_their_buffer, endpoint_new),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
