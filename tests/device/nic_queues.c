/* nic_queues.c: tests of a port with several queues. See nic_rig.h.
 *
 * The kernel is the peer. It sends from many UDP ports, so that a hash spreads the frames of every
 * queue over all queues of the device. A frame has the number of its queue, and then its own.
 */
#define _GNU_SOURCE
#include "tests/device/nic_rig.h"
#include "tests/device/segment.h"
#include "tests/support/cmocka.h"

#include <arpa/inet.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t QUEUES = 3;
constexpr uint32_t SOCKETS = 64;
constexpr int WAIT_MS = 5000;

static struct nic *nics[QUEUES];
static int sockets[SOCKETS];

/* The frame's number also chooses the socket. */
static void kernel_send(uint32_t queue, uint32_t number)
{
    const uint32_t frame[] = {queue, number};
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)(RIG_PORT + queue)),
                                   .sin_addr.s_addr = htonl(ip_to_v4(rig_address(0).ip))};
    ssize_t bytes = sendto(sockets[number % SOCKETS], frame, sizeof frame, 0,
                           (const struct sockaddr *)&to, sizeof to);
    assert_int_equal(bytes, sizeof frame);
}

/* Poll a queue once. Returns the number of its frames, and adds their numbers to `*sum`. */
static uint32_t queue_poll(uint32_t queue, uint64_t *sum)
{
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(nics[queue], frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t frame[2];
        assert_int_equal(frames[i].bytes, sizeof frame);
        memcpy(frame, frames[i].data, sizeof frame);
        assert_int_equal(frame[0], queue);
        *sum += frame[1];
    }
    nic_rx_release(nics[queue], frames, count);
    return count;
}

/* Send a frame from every socket to `queue`, and poll the queues from `first` on until it has
 * received them all. */
static void exchange(uint32_t queue, uint32_t first)
{
    uint64_t sums[QUEUES] = {0};
    uint32_t counts[QUEUES] = {0};
    for (uint32_t number = 0; number < SOCKETS; number++) {
        kernel_send(queue, number);
    }
    for (uint32_t tries = 0; counts[queue] < SOCKETS; tries++) {
        assert_in_range(tries, 0, RIG_POLL_TRIES);
        for (uint32_t i = first; i < QUEUES; i++) {
            counts[i] += queue_poll(i, &sums[i]);
            assert_true(i == queue || counts[i] == 0);
        }
        rig_sleep_1ms();
    }
    assert_int_equal(counts[queue], SOCKETS);
    assert_int_equal(sums[queue], SOCKETS * (SOCKETS - 1) / 2);
}

static void all_poll(uint32_t rounds)
{
    struct nic_cases cases = {.count = QUEUES};
    memcpy(cases.nics, nics, sizeof nics);
    rig_poll(&cases, rounds);
}

static void all_open(void)
{
    rig_queues_open(nics, QUEUES);
    assert_true(segment_ip("neighbour flush dev br0"));
    for (uint32_t i = 0; i < SOCKETS; i++) {
        sockets[i] = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        assert_true(sockets[i] >= 0);
    }
}

static void all_close(uint32_t first)
{
    for (uint32_t i = first; i < QUEUES; i++) {
        nic_close(nics[i]);
    }
    for (uint32_t i = 0; i < SOCKETS; i++) {
        assert_int_equal(close(sockets[i]), 0);
    }
}

void queues_case_each_queue_gets_exactly_its_own_frames(void **state)
{
    (void)state;
    all_open();
    for (uint32_t queue = 0; queue < QUEUES; queue++) {
        exchange(queue, 0);
        const struct nic_counters *counters = &nics[queue]->counters;
        bool has_rule = nic_dpdk_port_facts(nics[queue]).steering == NIC_STEERED_BY_RULE;
        print_message("queue %u: %s flow rule, %u of %u frames handed over\n", queue,
                      has_rule ? "a" : "no", (unsigned)counters->rx_handed_over, SOCKETS);
        assert_in_range(counters->rx_handed_over, has_rule ? 0 : 1, SOCKETS);
        assert_int_equal(counters->rx_hand_over_drops, 0);
        assert_int_equal(counters->rx_frames, SOCKETS);
    }
    all_close(0);
}

void queues_case_every_queue_learns_from_arp_and_one_replies(void **state)
{
    (void)state;
    all_open();
    uint64_t sent_before = nics[0]->counters.tx_arp; /* The probes and the announcement. */
    exchange(0, 0);
    all_poll(10);
    uint64_t replies = 0;
    for (uint32_t queue = 0; queue < QUEUES; queue++) {
        assert_int_equal(nics[queue]->counters.rx_arp, nics[0]->counters.rx_arp);
        replies += nics[queue]->counters.tx_arp;
    }
    assert_true(nics[0]->counters.rx_arp > 0);
    assert_int_equal(replies - sent_before, nics[0]->counters.rx_arp);
    /* The other queues have received no frame, and know the kernel's MAC address all the same. */
    struct sockaddr_in peer = {0};
    socklen_t peer_bytes = sizeof peer;
    assert_int_equal(getsockname(sockets[0], (struct sockaddr *)&peer, &peer_bytes), 0);
    for (uint32_t queue = 1; queue < QUEUES; queue++) {
        static const uint8_t head = 1;
        const struct nic_send send = {.to = {IP_V4(SEGMENT_KERNEL_IPV4), ntohs(peer.sin_port)},
                                      .head = &head,
                                      .head_bytes = 1};
        assert_int_equal(nic_tx_burst(nics[queue], &send, 1), 1);
        struct sockaddr_in from = {0};
        socklen_t from_bytes = sizeof from;
        uint8_t byte = 0;
        assert_int_equal(poll(&(struct pollfd){sockets[0], POLLIN, 0}, 1, WAIT_MS), 1);
        assert_int_equal(recvfrom(sockets[0], &byte, 1, 0, (struct sockaddr *)&from, &from_bytes),
                         1);
        assert_int_equal(ntohs(from.sin_port), RIG_PORT + queue);
    }
    all_close(0);
}

static bool is_readable(uint32_t queue, int wait_ms)
{
    return poll(&(struct pollfd){nic_wait_fd(nics[queue]), POLLIN, 0}, 1, wait_ms) == 1;
}

void queues_case_sleeping_owner_wakes_for_a_frame(void **state)
{
    (void)state;
    all_open();
    exchange(0, 0);
    for (uint32_t number = 0; number < SOCKETS; number++) {
        all_poll(2);
        assert_false(is_readable(0, 0));
        kernel_send(0, number);
        uint64_t sum = 0;
        for (uint32_t tries = 0; !is_readable(0, 1) || queue_poll(0, &sum) == 0; tries++) {
            assert_in_range(tries, 0, RIG_POLL_TRIES);
            assert_int_equal(queue_poll(1, &sum) + queue_poll(2, &sum), 0);
        }
        assert_int_equal(sum, number);
    }
    all_close(0);
}

void queues_case_full_inbox_drops_only_its_own_frames(void **state)
{
    (void)state;
    all_open();
    exchange(0, 0);
    /* Queue 0 stalls. The others get every frame, also those that the device puts into queue 0. */
    const uint32_t rounds = 2 * PORT_INBOX_SLOTS / SOCKETS;
    for (uint32_t round = 0; round < rounds; round++) {
        for (uint32_t number = 0; number < SOCKETS; number++) {
            kernel_send(0, number);
        }
        exchange(1 + round % 2, 1);
    }
    all_poll(PORT_INBOX_SLOTS / RX_BURST_MAX + 10);
    const struct nic_counters *stalled = &nics[0]->counters;
    assert_true(stalled->rx_hand_over_drops > 0);
    assert_true(stalled->rx_frames + stalled->rx_hand_over_drops >= (rounds + 1) * SOCKETS);
    assert_int_equal(nics[1]->counters.rx_hand_over_drops + nics[2]->counters.rx_hand_over_drops,
                     0);
    exchange(0, 0);
    all_close(0);
}

/* The kernel does not know the port's MAC address yet, so ARP needs a reply, too. */
void queues_case_closed_queue_holds_back_no_other(void **state)
{
    (void)state;
    all_open();
    nic_close(nics[0]);
    exchange(1, 1);
    exchange(2, 1);
    all_close(1);
}

void queues_case_too_few_queues_are_refused_with_a_remedy(void **state)
{
    (void)state;
    if (strcmp(rig_driver, "af_packet") == 0) {
        skip(); /* It has as many as the port asks for. */
    }
    struct nic_queue_config queues[PORT_QUEUES_MAX] = {{0}};
    const struct nic_port_config config = {
        .queues = queues,
        .queue_count = rig_is_tap() ? PORT_QUEUES_MAX : 2,
    };
    struct nic *refused[PORT_QUEUES_MAX];
    struct fault fault = {0};
    assert_int_not_equal(rig_port_try_open(refused, 0, "", &config, &fault), 0);
    print_message("%s\n", fault.text);
    assert_non_null(strstr(fault.text, "too few queues"));
    assert_non_null(strstr(fault.text, rig_is_xdp() ? "ethtool -L p0" : "--net udp"));
    nic_close(rig_port_open(0, "", &rig_plain)); /* Nothing was left open. */
}
