/* test_nic_socket.c: the UDP port against the contract of net/nic.h, over 127.0.0.1 and with ports
 * that the kernel chooses.
 *
 * The linker replaces the calls that send and receive with those below, so that a test can make
 * the kernel's calls fail.
 */
#define _GNU_SOURCE
#include "net/kernel/address.h"
#include "net/udp/nic_socket.h"
#include "tests/device/nic_cases.h"
#include "tests/device/nic_entries.h"
#include "tests/device/socket_fixture.h"
#include "tests/support/cmocka.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t SEED = 1;
constexpr uint32_t OVERFLOW_SENDS = 2000;

/* ---- Calls that fail ---- */

/* The linker's names for the kernel's and for the replacing functions (--wrap). */
int kernel_sendmmsg(int fd,
                    struct mmsghdr *messages,
                    unsigned int count,
                    int flags) __asm__("__real_sendmmsg");
int kernel_recvmmsg(int fd,
                    struct mmsghdr *messages,
                    unsigned int count,
                    int flags,
                    struct timespec *timeout) __asm__("__real_recvmmsg");
int refusing_sendmmsg(int fd,
                      struct mmsghdr *messages,
                      unsigned int count,
                      int flags) __asm__("__wrap_sendmmsg");
int refusing_recvmmsg(int fd,
                      struct mmsghdr *messages,
                      unsigned int count,
                      int flags,
                      struct timespec *timeout) __asm__("__wrap_recvmmsg");
ssize_t kernel_sendto(int fd,
                      const void *data,
                      size_t bytes,
                      int flags,
                      const void *to,
                      socklen_t to_bytes) __asm__("__real_sendto");
ssize_t refusing_sendto(int fd,
                        const void *data,
                        size_t bytes,
                        int flags,
                        const void *to,
                        socklen_t to_bytes) __asm__("__wrap_sendto");

/* Errors for the next calls; 0: none. A send first passes `after` messages on. */
static struct {
    int send_error;
    int receive_error;
    unsigned int after;
    bool lasts; /* The error of sendmmsg() also meets the calls after the next one. */
} kernel_fault;

int refusing_sendmmsg(int fd, struct mmsghdr *messages, unsigned int count, int flags)
{
    if (kernel_fault.send_error == 0) {
        return kernel_sendmmsg(fd, messages, count, flags);
    }
    if (kernel_fault.after > 0) {
        unsigned int accepted = kernel_fault.after < count ? kernel_fault.after : count;
        kernel_fault.after = 0;
        return kernel_sendmmsg(fd, messages, accepted, flags);
    }
    errno = kernel_fault.send_error;
    kernel_fault.send_error = kernel_fault.lasts ? errno : 0;
    return -1;
}

/* NOLINTNEXTLINE(readability-function-size): the parameters are those of sendto(). */
ssize_t refusing_sendto(
    int fd, const void *data, size_t bytes, int flags, const void *to, socklen_t to_bytes)
{
    if (kernel_fault.send_error == 0 || kernel_fault.after > 0) {
        kernel_fault.after = 0;
        return kernel_sendto(fd, data, bytes, flags, to, to_bytes);
    }
    errno = kernel_fault.send_error;
    kernel_fault.send_error = 0;
    return -1;
}

int refusing_recvmmsg(
    int fd, struct mmsghdr *messages, unsigned int count, int flags, struct timespec *timeout)
{
    if (kernel_fault.receive_error != 0) {
        errno = kernel_fault.receive_error;
        kernel_fault.receive_error = 0;
        return -1;
    }
    return kernel_recvmmsg(fd, messages, count, flags, timeout);
}

static void client_send(int fd, struct nic_address to, const void *data, uint32_t bytes)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons(to.port),
        .sin_addr.s_addr = htonl(ip_to_v4(to.ip)),
    };
    ssize_t sent = sendto(fd, data, bytes, 0, (const struct sockaddr *)&address, sizeof(address));
    assert_int_equal(sent, bytes);
}

static void expect_frames(struct nic *nic, uint32_t count)
{
    struct nic_frame frame;
    for (uint32_t i = 0; i < count; i++) {
        nic_case_receive(nic, &frame);
        nic_rx_release(nic, &frame, 1);
    }
    assert_int_equal(nic_rx_burst(nic, &frame, 1), 0);
}

/* ---- The contract ---- */

static void frames_of_every_size_arrive(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    assert_int_equal(cases.nics[0]->frame_bytes_max, FRAME_BYTES_MAX);
    nic_case_frames_of_every_size_arrive(&cases);
    ports_close(&cases);
}

static void entries_arrive_in_any_number_of_fragments(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    nic_case_entries_arrive_in_any_number_of_fragments(&cases);
    ports_close(&cases);
}

static void mixed_burst_reaches_each_destination(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    nic_case_mixed_burst_reaches_each_destination(&cases);
    ports_close(&cases);
}

static void port_recovers_from_an_overflow(void **state)
{
    (void)state;
    struct nic_cases cases;
    struct nic_socket_config config = plain;
    config.rx_buffer_bytes = 65536;
    ports_open(&cases, &config);
    nic_case_port_recovers_from_an_overflow(&cases);
    ports_close(&cases);
}

static void two_threads_send_to_each_other(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    uint64_t missing = nic_case_two_threads_send_to_each_other(&cases, SEED);
    print_message("%llu frames waiting or dropped by the kernel\n", (unsigned long long)missing);
    ports_close(&cases);
}

/* ---- Receiving ---- */

static void kernel_socket_and_port_exchange_frames(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_address client;
    int fd = socket_open(&client);
    client_send(fd, cases.nics[0]->self, "hello", 5);
    struct nic_frame frame;
    nic_case_receive(cases.nics[0], &frame);
    assert_int_equal(frame.bytes, 5);
    assert_memory_equal(frame.data, "hello", 5);
    assert_true(nic_address_equal(frame.from, client));
    struct nic_send send = {
        .to = frame.from,
        .head = (const uint8_t *)"he",
        .head_bytes = 2,
        .body = (const uint8_t *)"re",
        .body_bytes = 2,
    };
    nic_rx_release(cases.nics[0], &frame, 1);
    assert_int_equal(nic_tx_burst(cases.nics[0], &send, 1), 1);
    char answer[8];
    assert_int_equal(recv(fd, answer, sizeof(answer), 0), 4);
    assert_memory_equal(answer, "here", 4);
    (void)close(fd);
    ports_close(&cases);
}

static void only_a_short_burst_drains_the_socket(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_address client;
    int fd = socket_open(&client);
    struct nic *nic = cases.nics[0];
    struct pollfd readable = {.fd = nic_wait_fd(nic), .events = POLLIN};
    struct nic_frame frames[2];
    for (uint32_t wanted = 2; wanted > 0; wanted--) {
        client_send(fd, nic->self, "hello", 5);
        assert_int_equal(poll(&readable, 1, POLL_MS), 1);
        assert_int_equal(nic_rx_burst(nic, frames, wanted), 1);
        assert_int_equal(nic->was_drained, wanted == 2);
        nic_rx_release(nic, frames, 1);
    }
    (void)close(fd);
    ports_close(&cases);
}

static void datagram_of_invalid_size_is_counted(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    static uint8_t bytes[60000];
    struct nic_address client;
    int fd = socket_open(&client);
    struct nic *nic = cases.nics[0];
    client_send(fd, nic->self, bytes, FRAME_BYTES_MAX + 1);
    client_send(fd, nic->self, bytes, FRAME_BYTES_MAX);
    client_send(fd, nic->self, bytes, 0);
    client_send(fd, nic->self, bytes, sizeof(bytes));
    client_send(fd, nic->self, bytes, 1);
    struct nic_frame frame;
    nic_case_receive(nic, &frame);
    assert_int_equal(frame.bytes, FRAME_BYTES_MAX);
    nic_rx_release(nic, &frame, 1);
    nic_case_receive(nic, &frame);
    assert_int_equal(frame.bytes, 1);
    nic_rx_release(nic, &frame, 1);
    assert_int_equal(nic->counters.rx_long, 2);
    assert_int_equal(nic->counters.rx_short, 1);
    assert_int_equal(nic->counters.rx_frames, 2);
    assert_int_equal(nic->counters.rx_bytes, FRAME_BYTES_MAX + 1);
    (void)close(fd);
    ports_close(&cases);
}

static void port_recovers_from_a_full_receive_buffer(void **state)
{
    (void)state;
    struct nic_cases cases;
    struct nic_socket_config config = plain;
    config.rx_buffer_bytes = 16384;
    ports_open(&cases, &config);
    struct nic *nic = cases.nics[1];
    assert_true(nic_socket_facts(nic).rx_buffer_bytes < NIC_SOCKET_BYTES);
    struct nic_send sends[TX_BURST_MAX];
    sends_fill(sends, TX_BURST_MAX, nic->self);
    uint64_t sent = 0;
    for (uint32_t round = 0; round < 3; round++) {
        for (uint32_t i = 0; i < OVERFLOW_SENDS / TX_BURST_MAX; i++) {
            sent += nic_tx_burst(cases.nics[0], sends, TX_BURST_MAX);
        }
        nic_case_drain(&cases);
        /* The kernel reports the drops with the next frame. */
        sent += nic_tx_burst(cases.nics[0], sends, 1);
        expect_frames(nic, 1);
        assert_true(nic->counters.rx_no_buffer > 0);
        assert_int_equal(nic->counters.rx_frames + nic->counters.rx_no_buffer, sent);
    }
    ports_close(&cases);
}

static void unwanted_datagrams_neither_wake_the_reader_nor_fill_the_buffer(void **state)
{
    (void)state;
    struct nic_cases cases;
    struct nic_socket_config config = plain;
    config.rx_buffer_bytes = 16384;
    config.accept = (struct nic_accept){
        .bytes_min = 100, .word_count = 1, .words = {{.offset = 4, .bytes = {'W', 'A', 'N', 'T'}}}};
    ports_open(&cases, &config);
    struct nic *nic = cases.nics[1];
    struct pollfd wait = {.fd = nic_wait_fd(nic), .events = POLLIN};
    struct nic_address foreign;
    int fd = socket_open(&foreign);
    static const uint8_t wanted[4] = {'W', 'A', 'N', 'T'};
    uint8_t bytes[200] = {0};
    for (uint32_t i = 0; i < OVERFLOW_SENDS; i++) {
        client_send(fd, nic->self, bytes, sizeof bytes);
    }
    memcpy(bytes + 4, wanted, sizeof wanted);
    client_send(fd, nic->self, bytes, 99); /* Too short. */
    assert_int_equal(poll(&wait, 1, 0), 0);
    client_send(fd, nic->self, bytes, 100);
    client_send(fd, nic->self, bytes, sizeof bytes);
    assert_int_equal(poll(&wait, 1, POLL_MS), 1);
    expect_frames(nic, 2);
    assert_int_equal(nic->counters.rx_frames, 2);
    assert_int_equal(nic->counters.rx_bytes, 100 + sizeof bytes);
    assert_int_equal(nic->counters.rx_kernel_drops, OVERFLOW_SENDS + 1);
    assert_int_equal(nic->counters.rx_no_buffer, 0);
    close(fd);
    ports_close(&cases);
}

static void descriptor_is_readable_while_a_frame_waits(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct pollfd wait = {.fd = nic_wait_fd(cases.nics[1]), .events = POLLIN};
    assert_true(wait.fd >= 0);
    assert_int_equal(poll(&wait, 1, 0), 0);
    struct nic_send sends[2];
    sends_fill(sends, 2, cases.nics[1]->self);
    assert_int_equal(nic_tx_burst(cases.nics[0], sends, 2), 2);
    assert_int_equal(poll(&wait, 1, POLL_MS), 1);
    struct nic_frame frame;
    nic_case_receive(cases.nics[1], &frame);
    nic_rx_release(cases.nics[1], &frame, 1);
    assert_int_equal(poll(&wait, 1, POLL_MS), 1); /* For the second frame. */
    expect_frames(cases.nics[1], 1);
    assert_int_equal(poll(&wait, 1, 0), 0);
    ports_close(&cases);
}

static void receive_error_loses_no_frame(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_send sends[2];
    sends_fill(sends, 2, cases.nics[1]->self);
    assert_int_equal(nic_tx_burst(cases.nics[0], sends, 2), 2);
    kernel_fault.receive_error = ECONNREFUSED;
    expect_frames(cases.nics[1], 2);
    assert_int_equal(cases.nics[1]->counters.tx_unknown, 1);
    ports_close(&cases);
}

/* ---- Sending ---- */

static void closed_peer_port_does_not_affect_other_peers(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_address closed;
    (void)close(socket_open(&closed));
    struct nic_send sends[TX_BURST_MAX];
    for (uint32_t round = 0; round < 8; round++) {
        sends_fill(sends, TX_BURST_MAX, closed);
        sends_fill(sends + TX_BURST_MAX / 2, 1, cases.nics[1]->self);
        assert_int_equal(nic_tx_burst(cases.nics[0], sends, TX_BURST_MAX), TX_BURST_MAX);
        struct nic_frame frame;
        assert_int_equal(nic_rx_burst(cases.nics[0], &frame, 1), 0);
    }
    expect_frames(cases.nics[1], 8);
    assert_int_equal(cases.nics[0]->counters.tx_dropped, 0);
    ports_close(&cases);
}

static void invalid_destination_costs_only_its_frame(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_send sends[5];
    sends_fill(sends, 5, cases.nics[1]->self);
    sends[0].to.port = 0;
    sends[2].to = (struct nic_address){IP_V4(0xffffffffu), 9}; /* A broadcast. */
    sends[4].to.port = 0;
    assert_int_equal(nic_tx_burst(cases.nics[0], sends, 5), 2);
    expect_frames(cases.nics[1], 2);
    const struct nic_counters *counters = &cases.nics[0]->counters;
    assert_int_equal(counters->tx_unknown, 3);
    assert_int_equal(counters->tx_dropped, 3);
    assert_int_equal(counters->tx_frames, 2);
    assert_int_equal(counters->tx_bytes, 2);
    ports_close(&cases);
}

static void port_with_ipv4_sends_nothing_to_an_ipv6_address(void **state)
{
    (void)state;
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_send sends[2];
    sends_fill(sends, 2, cases.nics[1]->self);
    sends[0].to.ip = IP_V6_LOOPBACK;
    assert_int_equal(nic_tx_burst(cases.nics[0], sends, 2), 1);
    expect_frames(cases.nics[1], 1);
    assert_int_equal(cases.nics[0]->counters.tx_unknown, 1);
    ports_close(&cases);
}

/* Linux delivers a datagram from `::`, and would send the reply to a port of its own loopback. */
static void sender_without_a_usable_ipv6_address_is_no_host(void **state)
{
    (void)state;
    static const char *const senders[] = {"::", "fe80::1", "::ffff:224.0.0.1"};
    for (size_t i = 0; i < sizeof senders / sizeof senders[0]; i++) {
        union kernel_address from = {.v6 = {AF_INET6}};
        assert_int_equal(inet_pton(AF_INET6, senders[i], &from.v6.sin6_addr), 1);
        assert_false(ip_is_host(kernel_address_get(&from).ip));
    }
}

static void full_send_queue_drops_the_rest_of_the_burst(void **state)
{
    (void)state;
    static const int errors[] = {EAGAIN, ENOBUFS, ENOMEM};
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_send sends[TX_BURST_MAX];
    sends_fill(sends, TX_BURST_MAX, cases.nics[1]->self);
    for (uint32_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        kernel_fault.after = 5;
        kernel_fault.send_error = errors[i];
        kernel_fault.lasts = true; /* The port may try another socket. */
        uint32_t sent = nic_tx_burst(cases.nics[0], sends, TX_BURST_MAX);
        kernel_fault.lasts = false;
        kernel_fault.send_error = 0;
        assert_int_equal(sent, 5);
        expect_frames(cases.nics[1], 5);
        assert_int_equal(cases.nics[0]->counters.tx_no_buffer, (i + 1) * (TX_BURST_MAX - 5));
        assert_int_equal(cases.nics[0]->counters.tx_dropped, (i + 1) * (TX_BURST_MAX - 5));
    }
    ports_close(&cases);
}

static void send_error_costs_only_one_frame(void **state)
{
    (void)state;
    static const int errors[] = {ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, EPERM, EMSGSIZE, EINTR};
    uint32_t count = sizeof(errors) / sizeof(errors[0]);
    struct nic_cases cases;
    ports_open(&cases, &plain);
    struct nic_send sends[TX_BURST_MAX];
    sends_fill(sends, TX_BURST_MAX, cases.nics[1]->self);
    for (uint32_t i = 0; i < count; i++) {
        kernel_fault.after = i;
        kernel_fault.send_error = errors[i];
        assert_int_equal(nic_tx_burst(cases.nics[0], sends, TX_BURST_MAX), TX_BURST_MAX - 1);
        expect_frames(cases.nics[1], TX_BURST_MAX - 1);
    }
    assert_int_equal(cases.nics[0]->counters.tx_dropped, count);
    assert_int_equal(cases.nics[0]->counters.tx_unknown, count - 2);
    assert_int_equal(cases.nics[0]->counters.tx_no_buffer, 0);
    ports_close(&cases);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_of_every_size_arrive),
        cmocka_unit_test(entries_arrive_in_any_number_of_fragments),
        cmocka_unit_test(port_with_ipv4_sends_nothing_to_an_ipv6_address),
        cmocka_unit_test(sender_without_a_usable_ipv6_address_is_no_host),
        cmocka_unit_test(mixed_burst_reaches_each_destination),
        cmocka_unit_test(kernel_socket_and_port_exchange_frames),
        cmocka_unit_test(only_a_short_burst_drains_the_socket),
        cmocka_unit_test(datagram_of_invalid_size_is_counted),
        cmocka_unit_test(port_recovers_from_a_full_receive_buffer),
        cmocka_unit_test(unwanted_datagrams_neither_wake_the_reader_nor_fill_the_buffer),
        cmocka_unit_test(descriptor_is_readable_while_a_frame_waits),
        cmocka_unit_test(receive_error_loses_no_frame),
        cmocka_unit_test(closed_peer_port_does_not_affect_other_peers),
        cmocka_unit_test(invalid_destination_costs_only_its_frame),
        cmocka_unit_test(full_send_queue_drops_the_rest_of_the_burst),
        cmocka_unit_test(send_error_costs_only_one_frame),
        cmocka_unit_test(port_recovers_from_an_overflow),
        cmocka_unit_test(two_threads_send_to_each_other),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
