/* test_nic_socket_clients.c: the UDP port keeps a backlog of clients away from the frames of nodes.
 */
#define _GNU_SOURCE
#include "net/kernel/filter.h"
#include "net/udp/nic_socket.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <time.h>

constexpr uint32_t FLOOD_FRAMES = 2000; /* Several buffers. */
constexpr uint32_t NODE_KIND = 17;

enum sender { CLIENT, OTHER_CLIENT, NODE, NAMELESS_NODE, UNKNOWN_SENDER, SENDERS };

struct test_frame {
    uint8_t magic[4];
    uint8_t node;
    uint8_t kind;
    uint16_t sender;
    uint32_t number;
};

static const struct filter_clients clients = {4, 5, NODE_KIND};
static const struct nic_socket_config config = {
    .bind.ip = IP_V4(INADDR_LOOPBACK),
    .accept = {sizeof(struct test_frame), 1, {{0, {1, 2, 3, 4}}}},
    .clients = &clients,
    .rx_buffer_bytes = 200000,
};

static struct {
    struct mem mem;
    struct nic *port;
    struct nic *senders[SENDERS];
    uint32_t sent[SENDERS];
    uint32_t received[SENDERS];
    uint32_t latest[SENDERS];
    uint32_t call_count;
    time_t now_s;
} rig;

int kernel_recvmmsg(int fd,
                    struct mmsghdr *list,
                    unsigned count,
                    int flags,
                    struct timespec *wait) __asm__("__real_recvmmsg");
int counting_recvmmsg(int fd,
                      struct mmsghdr *list,
                      unsigned count,
                      int flags,
                      struct timespec *wait) __asm__("__wrap_recvmmsg");
int known_clock_gettime(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");

int counting_recvmmsg(
    int fd, struct mmsghdr *list, unsigned count, int flags, struct timespec *wait)
{
    rig.call_count++;
    return kernel_recvmmsg(fd, list, count, flags, wait);
}

int known_clock_gettime(clockid_t clock, struct timespec *time)
{
    (void)clock;
    *time = (struct timespec){.tv_sec = 1 + rig.now_s};
    return 0;
}

static int set_up(void **state)
{
    (void)state;
    struct fault fault = {0};
    const struct nic_socket_config plain = {.bind = config.bind};
    memset(&rig, 0, sizeof rig);
    assert_int_equal(mem_open(&rig.mem, (SENDERS + 1) * nic_socket_memory_bytes(0)), 0);
    for (uint32_t i = 0; i < SENDERS; i++) {
        assert_int_equal(nic_socket_open(&rig.senders[i], &rig.mem, &plain, &fault), 0);
    }
    return nic_socket_open(&rig.port, &rig.mem, &config, &fault);
}

static int tear_down(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < SENDERS; i++) {
        nic_close(rig.senders[i]);
    }
    nic_close(rig.port);
    mem_close(&rig.mem);
    return 0;
}

static void send_from(enum sender sender, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct test_frame frame = {.magic = {sender != UNKNOWN_SENDER, 2, 3, 4},
                                         .node = sender == NODE,
                                         .kind = sender == NAMELESS_NODE ? NODE_KIND : 0,
                                         .sender = (uint16_t)sender,
                                         .number = ++rig.sent[sender]};
        const struct nic_send send = {
            .to = rig.port->self, .head = (const uint8_t *)&frame, .head_bytes = sizeof frame};
        assert_int_equal(nic_tx_burst(rig.senders[sender], &send, 1), 1);
    }
}

/* One burst. The frames of each sender must keep their order. */
static uint32_t receive(void)
{
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(rig.port, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct test_frame frame;
        memcpy(&frame, frames[i].data, sizeof frame);
        assert_true(frame.number > rig.latest[frame.sender]);
        rig.latest[frame.sender] = frame.number;
        rig.received[frame.sender]++;
    }
    nic_rx_release(rig.port, frames, count);
    return count;
}

static void drain(void)
{
    while (receive() > 0) {
    }
}

/* A client sends twice what the port receives, beside a node. */
static void overload(void)
{
    for (uint32_t i = 0; i < FLOOD_FRAMES / RX_BURST_MAX; i++) {
        send_from(CLIENT, 2 * RX_BURST_MAX);
        send_from(NODE, 1);
        assert_int_equal(receive(), RX_BURST_MAX);
    }
}

static void frames_of_nodes_pass_a_full_buffer_of_clients(void **state)
{
    (void)state;
    overload();
    send_from(CLIENT, FLOOD_FRAMES);
    send_from(NODE, 10);
    send_from(NAMELESS_NODE, 10);
    (void)receive();
    assert_int_equal(rig.received[NODE], rig.sent[NODE]);
    assert_int_equal(rig.received[NAMELESS_NODE], 10);
}

static void clients_get_every_other_burst_beside_busy_nodes(void **state)
{
    (void)state;
    overload();
    rig.received[CLIENT] = 0;
    send_from(NODE, 6 * RX_BURST_MAX);
    for (uint32_t i = 1; i <= 6; i++) {
        (void)receive();
        assert_int_equal(rig.received[CLIENT], i / 2 * RX_BURST_MAX);
    }
}

static void lost_frames_of_clients_count_apart_from_unwanted_ones(void **state)
{
    (void)state;
    overload();
    drain();
    send_from(UNKNOWN_SENDER, 5);
    send_from(NODE, 1);
    send_from(CLIENT, 1);
    struct pollfd second = {.fd = nic_socket_facts(rig.port).clients_fd, .events = POLLIN};
    assert_int_equal(poll(&second, 1, 0), 1);
    drain();
    assert_int_equal(rig.port->counters.rx_kernel_drops, 5);
    assert_int_equal(rig.port->counters.rx_no_buffer, rig.sent[CLIENT] - rig.received[CLIENT]);
}

static void assert_one_call_for_a_burst(void)
{
    rig.call_count = 0;
    for (uint32_t i = 0; i < FLOOD_FRAMES; i++) {
        send_from(CLIENT, 1);
        send_from(NODE, 1);
        assert_int_equal(receive(), 2);
    }
    assert_int_equal(rig.call_count, FLOOD_FRAMES);
}

static void burst_takes_one_call_without_a_backlog_of_clients(void **state)
{
    (void)state;
    send_from(NODE, FLOOD_FRAMES);
    drain();
    assert_one_call_for_a_burst();
    overload();
    drain();
    rig.now_s++;
    assert_int_equal(receive() + receive(), 0);
    assert_one_call_for_a_burst();
}

static void lasting_backlog_counts_only_with_several_clients(void **state)
{
    (void)state;
    overload();
    rig.now_s++;
    overload();
    assert_int_equal(rig.port->counters.rx_backlogs, 0);
    for (uint32_t i = 0; i < FLOOD_FRAMES / RX_BURST_MAX; i++) {
        send_from(CLIENT, RX_BURST_MAX / 2);
        send_from(OTHER_CLIENT, RX_BURST_MAX / 2);
        (void)receive();
    }
    assert_int_equal(rig.port->counters.rx_backlogs, 1);
}

static uint32_t frames_that_fit(void)
{
    uint32_t before = rig.received[CLIENT];
    send_from(CLIENT, FLOOD_FRAMES);
    drain();
    return rig.received[CLIENT] - before;
}

static void slow_port_keeps_a_short_queue_until_its_backlog_ends(void **state)
{
    (void)state;
    overload();
    drain();
    uint32_t usual = frames_that_fit();
    for (uint32_t i = 0; i < 20; i++) {
        send_from(CLIENT, RX_BURST_MAX / 2);
        send_from(OTHER_CLIENT, RX_BURST_MAX / 2);
        rig.now_s++;
        assert_int_equal(receive(), RX_BURST_MAX);
    }
    assert_in_range(frames_that_fit(), usual / 4, usual * 3 / 4);
    assert_int_equal(frames_that_fit(), usual);
}

static void second_port_on_the_address_is_refused(void **state)
{
    (void)state;
    struct nic *second = nullptr;
    struct fault fault = {0};
    struct nic_socket_config same = config;
    same.bind = rig.port->self;
    assert_int_equal(nic_socket_open(&second, &rig.mem, &same, &fault), -EADDRINUSE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(frames_of_nodes_pass_a_full_buffer_of_clients, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(clients_get_every_other_burst_beside_busy_nodes, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(lost_frames_of_clients_count_apart_from_unwanted_ones,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(burst_takes_one_call_without_a_backlog_of_clients, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(lasting_backlog_counts_only_with_several_clients, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(slow_port_keeps_a_short_queue_until_its_backlog_ends,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(second_port_on_the_address_is_refused, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
