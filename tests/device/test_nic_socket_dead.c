/* test_nic_socket_dead.c: the UDP port beside machines that do not answer ARP, on the segment of
 * segment.h. Its send buffer is the one that Linux grants by default.
 *
 * The live destination is a socket of this machine, so a frame arrives within the call that sends
 * it.
 */
#define _GNU_SOURCE
#include "engine/base/clock.h"
#include "net/udp/nic_socket.h"
#include "tests/device/segment.h"
#include "tests/support/cmocka.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

constexpr uint32_t WMEM_MAX_BYTES = 212992;
constexpr uint32_t FIRST_DEAD = 0x0a0a0001; /* In 10.10.0.0/16, where no address answers. */
constexpr uint32_t SLOW_IPV4 = 0x0a0b0002;  /* Behind p5, with a fixed MAC address. */
constexpr uint32_t FRAME_BYTES = 1400;
/* Of bursts to each dead machine: four times what the kernel keeps. */
constexpr uint32_t ROUNDS = 20;
constexpr uint32_t CLIENTS = 32;
constexpr int POLL_MS = 5000;
constexpr uint64_t PATIENCE_NS = 10 * NS_PER_SEC;
constexpr int SKIPPED = 77;

struct port {
    struct mem mem;
    struct nic *nic;
};

static struct port sender;
static struct port live;

static int port_try(struct port *port, struct nic_address address)
{
    const struct nic_socket_config config = {
        .bind = address, .tx_buffer_bytes = WMEM_MAX_BYTES, .run_buffers = 1};
    struct fault fault = {0};
    assert_int_equal(mem_open(&port->mem, nic_socket_memory_bytes(1)), 0);
    int result = nic_socket_open(&port->nic, &port->mem, &config, &fault);
    if (result != 0) {
        mem_close(&port->mem);
    }
    return result;
}

static void port_open(struct port *port, uint32_t ipv4)
{
    assert_int_equal(port_try(port, (struct nic_address){.ip = IP_V4(ipv4)}), 0);
}

static void port_close(struct port *port)
{
    nic_close(port->nic);
    mem_close(&port->mem);
}

static int ports_open(void **state)
{
    (void)state;
    assert_true(segment_ip("neighbour flush nud all dev br0"));
    port_open(&sender, SEGMENT_KERNEL_IPV4);
    port_open(&live, SEGMENT_KERNEL_IPV4);
    return 0;
}

static int ports_close(void **state)
{
    (void)state;
    port_close(&sender);
    port_close(&live);
    return 0;
}

static uint32_t descriptor_count(void)
{
    uint32_t count = 0;
    DIR *folder = opendir("/proc/self/fd");
    assert_non_null(folder);
    while (readdir(folder) != nullptr) {
        count++;
    }
    (void)closedir(folder);
    return count;
}

static struct nic_send frame_to(struct nic_address to)
{
    static const uint8_t bytes[FRAME_BYTES];
    return (struct nic_send){
        .to = to, .head = bytes, .head_bytes = 1, .body = bytes, .body_bytes = FRAME_BYTES - 1};
}

/* Send a full burst to `ipv4`, of which the last frame goes to the live port. Returns whether the
 * port accepted all frames. */
static bool send_burst(uint32_t ipv4, bool joins)
{
    struct nic_send sends[TX_BURST_MAX];
    for (uint32_t i = 0; i < TX_BURST_MAX; i++) {
        sends[i] = frame_to((struct nic_address){IP_V4(ipv4), 7001});
        sends[i].goes_alone = !joins;
    }
    sends[TX_BURST_MAX - 1].to = live.nic->self;
    return nic_tx_burst(sender.nic, sends, TX_BURST_MAX) == TX_BURST_MAX;
}

static void expect_frame(struct nic *nic, const struct nic *from)
{
    struct pollfd readable = {.fd = nic_wait_fd(nic), .events = POLLIN};
    struct nic_frame frame;
    assert_int_equal(poll(&readable, 1, POLL_MS), 1);
    assert_int_equal(nic_rx_burst(nic, &frame, 1), 1);
    assert_int_equal(ip_to_v4(frame.from.ip), SEGMENT_KERNEL_IPV4);
    assert_int_equal(frame.from.port, from->self.port);
    nic_rx_release(nic, &frame, 1);
}

static void load_dead_machines(uint32_t count, bool joins)
{
    for (uint32_t i = 0; i < ROUNDS * count; i++) {
        assert_true(send_burst(FIRST_DEAD + i % count, joins));
        expect_frame(live.nic, sender.nic);
    }
}

static void dead_machines_cost_a_live_one_no_frame(void **state)
{
    (void)state;
    static const uint32_t counts[] = {3, NODES_MAX - 1, 100};
    uint32_t before = descriptor_count();
    for (uint32_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        load_dead_machines(counts[i], true);
        load_dead_machines(counts[i], false);
    }
    assert_int_equal(sender.nic->counters.tx_dropped, 0);
    assert_int_equal(descriptor_count(), before + 1);
}

/* The kernel would spread senders over the sockets of one address, by a hash of their ports. */
static void port_receives_every_frame_afterwards(void **state)
{
    (void)state;
    static const uint32_t addresses[] = {SEGMENT_KERNEL_IPV4, 0}; /* A node's, and a client's. */
    for (uint32_t i = 0; i < 2; i++) {
        port_close(&sender);
        port_open(&sender, addresses[i]);
        load_dead_machines(3, true);
        for (uint32_t k = 0; k < CLIENTS; k++) {
            struct port client;
            port_open(&client, SEGMENT_KERNEL_IPV4);
            struct nic_send send =
                frame_to((struct nic_address){IP_V4(SEGMENT_KERNEL_IPV4), sender.nic->self.port});
            assert_int_equal(nic_tx_burst(client.nic, &send, 1), 1);
            expect_frame(sender.nic, client.nic);
            port_close(&client);
        }
    }
}

static void address_stays_taken_until_the_port_closes(void **state)
{
    (void)state;
    struct nic_address address = sender.nic->self;
    struct port second;
    load_dead_machines(3, true);
    assert_int_equal(port_try(&second, address), -EADDRINUSE);
    port_close(&sender);
    assert_int_equal(port_try(&sender, address), 0);
}

static void send_until_a_frame_arrives(uint32_t ipv4)
{
    uint64_t end_ns = clock_now_ns() + PATIENCE_NS;
    while (!send_burst(ipv4, false)) {
        assert_true(clock_now_ns() < end_ns);
    }
}

static void port_without_a_free_descriptor_counts_its_drops_and_recovers(void **state)
{
    (void)state;
    struct rlimit usual;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, usual.rlim_max}), 0);
    for (uint32_t i = 0; i < 3 * ROUNDS; i++) {
        (void)send_burst(FIRST_DEAD + i % 3, false);
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_true(sender.nic->counters.tx_no_buffer > 0);
    send_until_a_frame_arrives(FIRST_DEAD);
}

/* Limit the link to SLOW_IPV4, and send until the port refuses a frame. */
static void fill_slow_link(const char *rate)
{
    char command[128];
    (void)snprintf(command, sizeof command,
                   "tc qdisc replace dev p5 root tbf rate %s burst 2k limit 64m", rate);
    if (system(command) != 0) {
        skip();
    }
    for (uint32_t i = 0; send_burst(SLOW_IPV4, false); i++) {
        assert_true(i < 10 * ROUNDS);
    }
}

static void busy_link_still_limits_what_waits_for_it(void **state)
{
    (void)state;
    uint32_t before = descriptor_count();
    fill_slow_link("50mbit");
    assert_true(sender.nic->counters.tx_no_buffer > 0);
    assert_int_equal(descriptor_count(), before);
}

/* So do the frames for a tunnel whose far end is dead, and no ARP entry shows it. */
static void frames_that_never_leave_do_not_stop_the_port(void **state)
{
    (void)state;
    fill_slow_link("8bit");
    send_until_a_frame_arrives(SLOW_IPV4);
}

int main(void)
{
    const char *reason = segment_open(false);
    if (reason != nullptr) {
        (void)fprintf(stderr, "skipped: %s\n", reason);
        return SKIPPED;
    }
    if (!segment_ip("link set lo up") || !segment_ip("route add 10.10.0.0/16 dev br0") ||
        !segment_ip("route add 10.11.0.0/16 dev p5") ||
        !segment_ip("neighbour add 10.11.0.2 lladdr 02:00:00:00:00:02 dev p5")) {
        return 1;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(busy_link_still_limits_what_waits_for_it, ports_open,
                                        ports_close),
        cmocka_unit_test_setup_teardown(frames_that_never_leave_do_not_stop_the_port, ports_open,
                                        ports_close),
        cmocka_unit_test_setup_teardown(dead_machines_cost_a_live_one_no_frame, ports_open,
                                        ports_close),
        cmocka_unit_test_setup_teardown(port_receives_every_frame_afterwards, ports_open,
                                        ports_close),
        cmocka_unit_test_setup_teardown(address_stays_taken_until_the_port_closes, ports_open,
                                        ports_close),
        cmocka_unit_test_setup_teardown(
            port_without_a_free_descriptor_counts_its_drops_and_recovers, ports_open, ports_close),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
