/* test_net_filter.c: the filters drop only what the port would drop. The kernel runs them on a pair
 * of UNIX sockets, where a filter sees the bytes as they were sent. */
#define _GNU_SOURCE /* SO_MEMINFO */
#include "net/ethernet/arp.h"
#include "net/ethernet/endpoint.h"
#include "net/kernel/filter.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <linux/sock_diag.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t SEED = 1;
constexpr uint32_t RANDOM_RUNS = 100'000;
constexpr uint32_t ROOM = 256;
constexpr uint32_t BYTES_MIN = 96;
constexpr uint32_t OPTMEM_MAX = 20480; /* In the kernel of Debian 12. */

static const struct nic_address self_address = {.ip = IP_V4(0x0a000001), .port = 7001};
static const struct nic_address peer_address = {.ip = IP_V4(0x0a000002), .port = 7002};
static const struct mac self_mac = {{0x02, 0, 0, 0, 0, 1}};
static const struct mac peer_mac = {{0x02, 0, 0, 0, 0, 2}};
static const struct nic_accept accept_words = {
    .bytes_min = BYTES_MIN,
    .word_count = 3,
    .words = {{.offset = 0, .bytes = {'T', 'H', 'O', 'F'}},
              {.offset = 24, .bytes = {0x88, 0x77, 0x6d, 0x5b}},
              {.offset = 28, .bytes = {0x4e, 0x0a, 0x3c, 0x9f}}},
};

static int sockets[2];

static void sockets_open(const struct filter *filter)
{
    assert_int_equal(socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, sockets), 0);
    assert_int_equal(filter_attach(sockets[1], filter), 0);
}

static void sockets_close(void)
{
    close(sockets[0]);
    close(sockets[1]);
}

/* Whether the filter passes a packet. It must not truncate it. */
static bool passes(const uint8_t *bytes, uint32_t count)
{
    uint8_t received[ROOM];
    assert_int_equal(send(sockets[0], bytes, count, 0), count);
    ssize_t got = recv(sockets[1], received, sizeof received, MSG_DONTWAIT);
    assert_true(got == -1 || got == (ssize_t)count);
    return got >= 0;
}

static void accepted_words_write(uint8_t *payload)
{
    for (uint32_t i = 0; i < accept_words.word_count; i++) {
        memcpy(payload + accept_words.words[i].offset, accept_words.words[i].bytes, 4);
    }
}

static void bytes_corrupt(struct prng *prng, uint8_t *bytes, uint32_t count)
{
    uint64_t changes = prng_below(prng, 3);
    for (uint64_t i = 0; i < changes; i++) {
        bytes[prng_below(prng, count)] ^= (uint8_t)prng_between(prng, 1, 255);
    }
}

static void datagram_filter_passes_exactly_what_the_port_accepts(void **state)
{
    (void)state;
    struct filter filter;
    struct prng prng;
    uint8_t bytes[ROOM] = {0};
    uint32_t passed = 0;
    prng_init(&prng, SEED);
    filter_datagrams(&filter, &accept_words);
    sockets_open(&filter);
    for (uint32_t run = 0; run < RANDOM_RUNS; run++) {
        uint32_t payload_bytes = (uint32_t)prng_between(&prng, 1, ROOM - UDP_BYTES);
        accepted_words_write(bytes + UDP_BYTES);
        bytes_corrupt(&prng, bytes + UDP_BYTES, 40);
        bool wanted = nic_accepts(&accept_words, bytes + UDP_BYTES, payload_bytes);
        assert_int_equal(passes(bytes, UDP_BYTES + payload_bytes), wanted);
        passed += wanted;
    }
    assert_in_range(passed, RANDOM_RUNS / 20, RANDOM_RUNS);
    sockets_close();
}

/* Build a frame, an ARP request or a ping for this endpoint, and corrupt some of its bytes. */
static uint32_t packet_make(struct prng *prng, uint8_t *packet)
{
    struct headers_end self = {.mac = self_mac, .address = self_address};
    struct headers_end peer = {.mac = peer_mac, .address = peer_address};
    uint32_t payload_bytes = (uint32_t)prng_between(prng, BYTES_MIN - 4, BYTES_MIN + 40);
    uint32_t bytes = HEADERS_BYTES + payload_bytes;
    memset(packet, 0, ROOM);
    if (prng_below(prng, 8) == 0) {
        arp_build_request(packet, &peer_mac, ip_to_v4(peer_address.ip), ip_to_v4(self_address.ip));
        bytes = ETHERNET_PACKET_MIN;
    } else {
        headers_build(packet, &peer, &self, payload_bytes);
        accepted_words_write(packet + HEADERS_BYTES);
        if (prng_below(prng, 8) == 0) {
            packet[23] = PROTOCOL_ICMP;
        }
    }
    bytes_corrupt(prng, packet, HEADERS_BYTES + 32);
    if (prng_below(prng, 2) == 0) { /* Or the checksum would hide the other wrong fields. */
        headers_checksum_write(packet);
    }
    return prng_below(prng, 16) == 0 ? (uint32_t)prng_between(prng, 1, bytes) : bytes;
}

static void packet_filter_drops_only_what_the_endpoint_drops(void **state)
{
    (void)state;
    static struct endpoint endpoint;
    struct headers_end self = {.mac = self_mac, .address = self_address};
    struct nic_counters counters = {0};
    struct headers_found found;
    struct filter filter;
    struct prng prng;
    uint8_t packet[ROOM];
    uint32_t frames = 0;
    uint32_t dropped = 0;
    prng_init(&prng, SEED);
    endpoint_init(&endpoint, &self, 0, &counters);
    endpoint.accept = accept_words;
    /* The endpoint's port is the last of as many as a filter holds. */
    filter_packets(&filter, ip_to_v4(self_address.ip));
    for (uint32_t i = PORT_QUEUES_MAX; i-- > 0;) {
        filter_packets_add(&filter, (uint16_t)(self_address.port + 100 * i), &accept_words);
    }
    sockets_open(&filter);
    for (uint32_t run = 0; run < RANDOM_RUNS; run++) {
        uint32_t bytes = packet_make(&prng, packet);
        bool through = passes(packet, bytes);
        uint64_t unwanted = counters.rx_unwanted;
        enum endpoint_verdict verdict = endpoint_receive(&endpoint, packet, &bytes, 0, &found);
        assert_true(through || verdict == ENDPOINT_DROPPED);
        assert_false(through && counters.rx_unwanted > unwanted);
        frames += verdict == ENDPOINT_FRAME;
        dropped += !through;
    }
    assert_in_range(frames, RANDOM_RUNS / 20, RANDOM_RUNS);
    assert_in_range(dropped, RANDOM_RUNS / 20, RANDOM_RUNS);
    sockets_close();
}

static void filter_of_the_most_groups_fits_the_default_memory_of_a_socket(void **state)
{
    (void)state;
    struct filter filter;
    struct nic_accept accept = accept_words;
    filter_packets(&filter, ip_to_v4(self_address.ip));
    for (uint32_t i = 0; i < PORT_QUEUES_MAX; i++) {
        accept.words[2].bytes[0] = (uint8_t)(0x80 + i); /* A high bit costs another instruction. */
        filter_packets_add(&filter, (uint16_t)(self_address.port + 100 * i), &accept);
    }
    sockets_open(&filter);
    for (uint32_t i = 0; i < PORT_QUEUES_MAX * PORT_QUEUES_MAX; i++) {
        uint8_t packet[ROOM] = {0};
        struct headers_end self = {.mac = self_mac, .address = self_address};
        struct headers_end peer = {.mac = peer_mac, .address = peer_address};
        uint32_t group = i / PORT_QUEUES_MAX;
        uint32_t sender_group = i % PORT_QUEUES_MAX;
        self.address.port = (uint16_t)(self_address.port + 100 * group);
        headers_build(packet, &peer, &self, BYTES_MIN);
        accepted_words_write(packet + HEADERS_BYTES);
        packet[HEADERS_BYTES + accept.words[2].offset] = (uint8_t)(0x80 + sender_group);
        assert_int_equal(passes(packet, HEADERS_BYTES + BYTES_MIN), group == sender_group);
    }
    uint32_t memory[SK_MEMINFO_VARS];
    socklen_t bytes = sizeof memory;
    int result = getsockopt(sockets[1], SOL_SOCKET, SO_MEMINFO, memory, &bytes);
    sockets_close();
    if (result != 0 || bytes != sizeof memory) {
        print_message("this kernel or emulator does not report a socket's memory\n");
        skip();
    }
    print_message("the filter takes %u bytes\n", memory[SK_MEMINFO_OPTMEM]);
    assert_in_range(memory[SK_MEMINFO_OPTMEM], 1, OPTMEM_MAX - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(datagram_filter_passes_exactly_what_the_port_accepts),
        cmocka_unit_test(packet_filter_drops_only_what_the_endpoint_drops),
        cmocka_unit_test(filter_of_the_most_groups_fits_the_default_memory_of_a_socket),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
