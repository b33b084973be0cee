/* nic_segment.c: tests of what a port does on an Ethernet segment beyond the contract of
 * net/nic.h: lost links, new MAC addresses, traffic with the kernel, foreign packets, and
 * refused interfaces. */
#define _GNU_SOURCE
#include "net/dpdk/nic_dpdk.h"
#include "net/ethernet/arp.h"
#include "tests/device/nic_rig.h"
#include "tests/device/segment.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t FOREIGN_COUNT = 4000;
constexpr uint32_t FOREIGN_BYTES = 1514;
constexpr uint32_t FRESH_NS = 100'000'000;
constexpr uint32_t SETTLE_NAPS = 50; /* For sent packets to arrive. */

/* ---- Links and neighbours ---- */

/* Disable the link of port 1 with one `ip` command and enable it with another. */
static void link_case(const char *disable, const char *enable)
{
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    uint8_t byte = 1;
    struct nic_send to_it = {.to = rig_address(1), .head = &byte, .head_bytes = 1};
    struct nic_send from_it = {.to = rig_address(0), .head = &byte, .head_bytes = 1};
    assert_true(segment_ip(disable));
    uint32_t tries = 0;
    while (cases.nics[1]->counters.link_losses == 0) {
        assert_in_range(tries++, 0, RIG_POLL_TRIES);
        (void)nic_tx_burst(cases.nics[0], &to_it, 1);
        (void)nic_tx_burst(cases.nics[1], &from_it, 1);
        rig_poll(&cases, 1);
    }
    assert_true(segment_ip(enable));
    nic_case_connect(&cases);
    nic_case_mixed_burst_reaches_each_destination(&cases);
    assert_int_equal(cases.nics[0]->counters.link_losses, 0);
    rig_close(&cases);
}

void segment_case_port_survives_a_link_loss(void **state)
{
    (void)state;
    link_case("link set p1 down", "link set p1 up");
}

void segment_case_port_survives_a_carrier_loss(void **state)
{
    (void)state;
    link_case("link set b1 down", "link set b1 up"); /* The other end of the pair. */
}

void segment_case_peer_with_a_new_mac_is_found(void **state)
{
    (void)state;
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    uint64_t moved = cases.nics[0]->counters.neighbours_moved;
    nic_close(cases.nics[1]);
    struct nic_port_config config = {.self = rig_address(1)};
    cases.nics[1] = rig_port_open(SEGMENT_SPARE, "", &config); /* It announces its address. */
    rig_poll(&cases, 5);
    /* af_xdp reads the kernel's copy of the announcement after its next check. */
    for (uint32_t i = 0; i < RIG_POLL_TRIES && cases.nics[0]->counters.neighbours_moved == 0; i++) {
        rig_poll(&cases, 1);
    }
    assert_int_equal(cases.nics[0]->counters.neighbours_moved, moved + 1);
    uint64_t unresolved = cases.nics[0]->counters.tx_unresolved;
    nic_case_connect(&cases);
    assert_int_equal(cases.nics[0]->counters.tx_unresolved, unresolved);
    rig_close(&cases);
}

void segment_case_peer_that_starts_late_is_found(void **state)
{
    (void)state;
    struct nic *first = rig_port_open(0, "", &rig_plain);
    uint8_t byte = 1;
    struct nic_send send = {.to = rig_address(1), .head = &byte, .head_bytes = 1};
    for (uint32_t i = 0; i < 100; i++) {
        struct nic_frame frame;
        assert_int_equal(nic_tx_burst(first, &send, 1), 0);
        assert_int_equal(nic_rx_burst(first, &frame, 1), 0);
        rig_sleep_1ms();
    }
    assert_int_equal(first->counters.tx_unresolved, 100);
    assert_in_range(first->counters.tx_arp, 3, 30); /* Not for every frame. */
    struct nic_cases cases = {.not_to_itself = true, .nics = {first}};
    for (uint32_t i = 1; i < NIC_CASES_PORTS; i++) {
        cases.nics[i] = rig_port_open(i, "", &rig_plain);
    }
    nic_case_connect(&cases);
    rig_close(&cases);
}

void segment_case_silent_neighbour_is_requested_again_and_expires(void **state)
{
    (void)state;
    struct nic_cases cases;
    struct nic_port_config config = {.fresh_ns = FRESH_NS};
    rig_open(&cases, &config);
    uint8_t byte = 1;
    struct nic_send send = {.to = rig_address(1), .head = &byte, .head_bytes = 1};
    struct timespec time = {.tv_nsec = FRESH_NS + FRESH_NS / 4};
    uint64_t requests = 0;
    nic_case_connect(&cases);
    /* AF_XDP reads copies of ARP packets after a check of its watch. They renew the neighbour. */
    for (uint32_t i = 0; i < 5 && requests == 0; i++) {
        (void)nanosleep(&time, nullptr);
        nic_case_drain(&cases);
        uint64_t before = cases.nics[0]->counters.tx_arp;
        (void)nic_tx_burst(cases.nics[0], &send, 1);
        requests = cases.nics[0]->counters.tx_arp - before;
    }
    assert_int_equal(requests, 1);
    rig_poll(&cases, 5); /* Receive the ARP reply. */
    time.tv_nsec = 3 * FRESH_NS;
    (void)nanosleep(&time, nullptr);
    struct nic_frame frame;
    assert_int_equal(nic_rx_burst(cases.nics[0], &frame, 1), 0);
    uint64_t unresolved = cases.nics[0]->counters.tx_unresolved;
    assert_int_equal(nic_tx_burst(cases.nics[0], &send, 1), 0);
    assert_int_equal(cases.nics[0]->counters.tx_unresolved, unresolved + 1);
    nic_case_connect(&cases);
    rig_close(&cases);
}

/* ---- The kernel and foreign packets ---- */

void segment_case_ping_is_answered(void **state)
{
    (void)state;
    struct nic *nic = rig_port_open(0, "", &rig_plain);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)execlp("ping", "ping", "-q", "-c", "3", "-i", "0.1", "-W", "5", "-s", "1400",
                     "10.9.0.1", (char *)nullptr);
        _exit(RIG_SKIPPED);
    }
    int status = 0;
    pid_t ended = 0;
    for (uint32_t try = 0; try < 4 * RIG_POLL_TRIES && ended == 0; try++) {
        struct nic_frame frame;
        assert_int_equal(nic_rx_burst(nic, &frame, 1), 0);
        rig_sleep_1ms();
        ended = waitpid(child, &status, WNOHANG);
    }
    uint64_t echoes = nic->counters.rx_echoes;
    nic_close(nic);
    assert_int_equal(ended, child);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == RIG_SKIPPED) {
        skip(); /* There is no `ping` here. */
    }
    assert_int_equal(WEXITSTATUS(status), 0);
    assert_int_equal(echoes, 3);
}

void segment_case_kernel_socket_and_port_exchange_frames(void **state)
{
    (void)state;
    struct nic *nic = rig_port_open(0, "", &rig_plain);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in self = {.sin_family = AF_INET,
                               .sin_addr.s_addr = htonl(SEGMENT_KERNEL_IPV4)};
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(RIG_PORT),
                             .sin_addr.s_addr = htonl(ip_to_v4(rig_address(0).ip))};
    assert_int_equal(bind(fd, (struct sockaddr *)&self, sizeof(self)), 0);
    uint8_t bytes[1472];
    uint8_t back[1472];
    for (uint32_t round = 0; round < 50; round++) {
        uint32_t count = round == 0 ? 1 : 1472 - round;
        nic_case_fill(bytes, count, round);
        ssize_t sent = sendto(fd, bytes, count, 0, (struct sockaddr *)&to, sizeof(to));
        assert_int_equal(sent, count);
        struct nic_frame frame;
        nic_case_receive(nic, &frame);
        assert_int_equal(frame.bytes, count);
        assert_memory_equal(frame.data, bytes, count);
        assert_int_equal(ip_to_v4(frame.from.ip), SEGMENT_KERNEL_IPV4);
        struct nic_send send = {.to = frame.from, .head = frame.data, .head_bytes = frame.bytes};
        assert_int_equal(nic_tx_burst(nic, &send, 1), 1);
        nic_rx_release(nic, &frame, 1);
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        assert_int_equal(poll(&wait, 1, 5000), 1);
        assert_int_equal(recv(fd, back, sizeof(back), 0), count);
        assert_memory_equal(back, bytes, count);
    }
    (void)close(fd);
    nic_close(nic);
}

/* Build a packet of random bytes, or one for `to` with an error. */
static uint32_t
foreign_packet_build(struct prng *prng, const struct nic *to, const uint8_t *mac, uint8_t *out)
{
    uint32_t bytes = (uint32_t)prng_between(prng, 14, FOREIGN_BYTES);
    for (uint32_t i = 0; i < bytes; i++) {
        out[i] = (uint8_t)prng_next(prng);
    }
    struct headers_end from = {.mac = {{0x02, 9, 9, 9, 9, 9}}, .address = {IP_V4(0x0a0900fe), 1}};
    struct headers_end self = {.address = to->self};
    memcpy(self.mac.bytes, mac, MAC_BYTES);
    switch (prng_below(prng, 4)) {
    case 0:
        break;
    case 1:
        memset(out, 0xff, MAC_BYTES);
        break;
    case 2: /* An error that the IPv4 checksum detects. */
        bytes = bytes < 64 ? 64 : bytes;
        headers_build(out, &from, &self, bytes - HEADERS_BYTES);
        out[14 + prng_below(prng, IPV4_BYTES)] ^= (uint8_t)(1u << prng_below(prng, 8));
        break;
    default: /* An ARP request with an error, or from an unknown sender. */
        arp_build_request(out, &from.mac, ip_to_v4(from.address.ip), ip_to_v4(to->self.ip));
        out[12 + prng_below(prng, 8)] ^= (uint8_t)(1u << prng_below(prng, 8));
        bytes = ETHERNET_PACKET_MIN;
        break;
    }
    out[MAC_BYTES] = 0x02; /* A bridge drops packets whose sender is a group address. */
    return bytes;
}

static uint64_t rejected_sum(const struct nic_counters *counters)
{
    return counters->rx_not_ipv4 + counters->rx_not_udp + counters->rx_not_mine +
           counters->rx_short + counters->rx_long + counters->rx_checksum +
           counters->rx_fragmented + counters->rx_arp_bad + counters->rx_echoes_bad +
           counters->rx_arp;
}

void segment_case_foreign_packets_are_counted_and_do_no_harm(void **state)
{
    (void)state;
    print_message("seed %u\n", RIG_SEED);
    struct nic_cases cases;
    rig_open(&cases, &rig_plain);
    int fd = segment_injector_open();
    assert_true(fd >= 0);
    struct prng prng;
    prng_init(&prng, RIG_SEED);
    static uint8_t packet[FOREIGN_BYTES];
    struct nic_port_facts facts = nic_dpdk_port_facts(cases.nics[0]);
    uint64_t rejected = rejected_sum(&cases.nics[0]->counters);
    uint64_t frames = cases.nics[0]->counters.rx_frames;
    for (uint32_t i = 0; i < FOREIGN_COUNT; i++) {
        uint32_t bytes = foreign_packet_build(&prng, cases.nics[0], facts.mac, packet);
        assert_int_equal(send(fd, packet, bytes, 0), bytes);
        if (i % 64 == 63) {
            nic_case_drain(&cases);
        }
    }
    rig_poll(&cases, 20);
    assert_int_equal(cases.nics[0]->counters.rx_frames, frames);
    /* The XDP program leaves the random half to the kernel, but takes most ARP requests. */
    assert_in_range(rejected_sum(&cases.nics[0]->counters) - rejected,
                    FOREIGN_COUNT / (rig_is_xdp() ? 8 : 2), FOREIGN_COUNT / (rig_is_xdp() ? 2 : 1));
    nic_case_mixed_burst_reaches_each_destination(&cases);
    (void)close(fd);
    rig_close(&cases);
}

/* On a packet socket the kernel drops the unwanted frames, otherwise the port does. */
void segment_case_one_burst_reaches_a_frame_behind_unwanted_ones(void **state)
{
    (void)state;
    const struct nic_port_config config = {
        .accept = {.bytes_min = 100,
                   .word_count = 1,
                   .words = {{.offset = 4, .bytes = {'W', 'A', 'N', 'T'}}}}};
    struct nic *sender = rig_port_open(0, "", &rig_plain);
    struct nic *nic = rig_port_open(1, "", &config);
    static const uint8_t wanted[4] = {'W', 'A', 'N', 'T'};
    uint8_t bytes[200] = {0};
    struct nic_send send = {.to = nic->self, .head = bytes, .head_bytes = sizeof bytes};
    struct nic_frame frames[RX_BURST_MAX];
    memcpy(bytes + 4, wanted, sizeof wanted);
    /* Until the first frame arrives. */
    for (uint32_t i = 0; i < RIG_POLL_TRIES && nic->counters.rx_frames == 0; i++) {
        (void)nic_tx_burst(sender, &send, 1);
        rig_sleep_1ms();
        nic_rx_release(sender, frames, nic_rx_burst(sender, frames, RX_BURST_MAX));
        nic_rx_release(nic, frames, nic_rx_burst(nic, frames, RX_BURST_MAX));
    }
    memset(bytes + 4, 0, 4);
    uint32_t unwanted = (RX_BURSTS_MAX - 1) * RX_BURST_MAX;
    for (uint32_t i = 0; i < unwanted; i++) {
        assert_int_equal(nic_tx_burst(sender, &send, 1), 1);
    }
    memcpy(bytes + 4, wanted, sizeof wanted);
    assert_int_equal(nic_tx_burst(sender, &send, 1), 1);
    for (uint32_t i = 0; i < SETTLE_NAPS; i++) {
        rig_sleep_1ms();
    }
    uint32_t count = nic_rx_burst(nic, frames, RX_BURST_MAX);
    assert_int_equal(count, 1);
    assert_int_equal(frames[0].bytes, sizeof bytes);
    nic_rx_release(nic, frames, count);
    assert_int_equal(nic->counters.rx_unwanted, rig_is_xdp() ? unwanted : 0);
    assert_int_equal(nic->counters.rx_no_buffer, 0);
    nic_close(sender);
    nic_close(nic);
}

/* ---- Interfaces ---- */

static void expect_refusal(uint32_t port, const struct nic_port_config *config, const char *word)
{
    struct nic *nic = nullptr;
    struct fault fault = {0};
    assert_true(rig_port_try_open(&nic, port, "", config, &fault) < 0);
    print_message("%s\n", fault.text);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, word));
    assert_null(strchr(fault.text, '\n'));
}

void segment_case_interface_in_use_is_refused_with_a_remedy(void **state)
{
    (void)state;
    struct nic_port_config kernel_address = {.self = {IP_V4(SEGMENT_KERNEL_IPV4), RIG_PORT}};
    expect_refusal(9, &rig_plain, "thole net ls");
    expect_refusal(0, &kernel_address, "ip address del 10.9.0.100 dev br0");
    assert_true(segment_ip("link set p0 down"));
    expect_refusal(0, &rig_plain, "ip link set dev p0 up");
    assert_true(segment_ip("link set p0 up"));
    assert_true(segment_ip("route add default dev p0"));
    if (!rig_is_xdp()) {
        expect_refusal(0, &rig_plain, ",force");
    }
    nic_close(rig_port_open(0, rig_is_xdp() ? "" : ",force", &rig_plain));
    assert_true(segment_ip("route del default dev p0"));
    if (rig_is_xdp()) {
        assert_true(segment_ip("address add 10.9.1.1/24 dev p0"));
        const struct nic_port_config client = {.self = {IP_V4(0x0a090101), RIG_PORT},
                                               .is_for_clients = true};
        expect_refusal(0, &client, "ip address del 10.9.1.1 dev p0");
        assert_true(segment_ip("address flush dev p0"));
    }
}

/* Polls a port, so that it replies to ARP. */
struct server {
    struct nic *nic;
    atomic_bool ended;
};

static void *server_run(void *argument)
{
    struct server *server = argument;
    nic_dpdk_thread_enter();
    while (!atomic_load(&server->ended)) {
        struct nic_frame frame;
        uint32_t count = nic_rx_burst(server->nic, &frame, 1);
        nic_rx_release(server->nic, &frame, count);
        rig_sleep_1ms();
    }
    nic_dpdk_thread_leave();
    return nullptr;
}

void segment_case_address_of_another_host_is_refused(void **state)
{
    (void)state;
    struct server server = {.nic = rig_port_open(0, "", &rig_plain)};
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, nullptr, server_run, &server), 0);
    struct nic_port_config same = {.self = rig_address(0)};
    expect_refusal(1, &same, "10.9.0.1 is taken");
    atomic_store(&server.ended, true);
    assert_int_equal(pthread_join(thread, nullptr), 0);
    nic_close(server.nic);
}

void segment_case_close_restores_the_interface(void **state)
{
    (void)state;
    char before[RIG_TEXT_BYTES];
    char during[RIG_TEXT_BYTES];
    char after[RIG_TEXT_BYTES];
    assert_true(segment_ip("link set p0 promisc on"));
    segment_describe("p0", before, sizeof(before));
    struct nic *nic = rig_port_open(0, "", &rig_plain);
    segment_describe("p0", during, sizeof(during));
    nic_close(nic);
    segment_describe("p0", after, sizeof(after));
    assert_true(strlen(before) > 0);
    assert_string_equal(after, before);
    assert_true((strstr(during, "xdp") != nullptr) == rig_is_xdp());
    assert_true(segment_ip("link set p0 promisc off"));
}
