/* test_shared_port.c: which of a port's clients a packet wakes, and what it costs.
 *
 * The library, the port's thread and the descriptors are real. The linker replaces the DPDK device
 * with a pipe that carries UDP port numbers, and counts the calls for eventfds. It also takes the
 * long timeout from the port's thread, so that a lost wake-up makes a case hang.
 */
#define _GNU_SOURCE /* pipe2() */
#include "engine/base/clock.h"
#include "engine/client/thole_embed.h"
#include "net/dpdk/client/endpoint.h"
#include "net/dpdk/client/shared_port.h"
#include "net/dpdk/nic_dpdk_port.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <sys/eventfd.h>
#include <unistd.h>

constexpr uint32_t CROWD = 200;
constexpr uint32_t FEW = 4;
constexpr uint32_t ROUNDS = 300;

struct user {
    struct nic *nic;
    struct thole *client;
    pthread_t thread;
    uint32_t wait_count;
};

static struct fixture {
    int pipe[2];
    struct nic device;
    uint16_t received[RX_BURST_MAX];
    struct user users[CROWD];
    uint32_t user_count;
    sem_t done;
    _Atomic uint32_t call_count;
    _Atomic uint32_t open_count;
    _Atomic bool has_failed;
} f;
static bool has_descriptor;

/* ---- The device ---- */

static uint32_t device_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    (void)nic;
    ssize_t bytes = read(f.pipe[0], f.received, frames_max * sizeof f.received[0]);
    uint32_t count = bytes < 0 ? 0 : (uint32_t)((size_t)bytes / sizeof f.received[0]);
    for (uint32_t i = 0; i < count; i++) {
        frames[i] =
            (struct nic_frame){.data = (const uint8_t *)"x", .bytes = 1, .owner = &f.received[i]};
    }
    return count;
}

static void device_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    (void)nic, (void)frames, (void)count;
}

static uint32_t device_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    (void)nic, (void)sends;
    return count;
}

void set_source(struct nic *nic, uint16_t udp_port) __asm__("__wrap_nic_dpdk_port_set_source");
void set_source(struct nic *nic, uint16_t udp_port)
{
    (void)nic, (void)udp_port;
}

static int device_wait_fd(const struct nic *nic)
{
    (void)nic;
    return has_descriptor ? f.pipe[0] : -1;
}

static void device_close(struct nic *nic)
{
    (void)nic;
    f.has_failed = false;
}

int device_open(struct nic **nics,
                const struct nic_port_config *config,
                struct fault *fault) __asm__("__wrap_nic_dpdk_port_open");
int device_open(struct nic **nics, const struct nic_port_config *config, struct fault *fault)
{
    (void)config, (void)fault;
    static const struct nic_ops ops = {.rx_burst = device_rx_burst,
                                       .rx_release = device_rx_release,
                                       .tx_burst = device_tx_burst,
                                       .wait_fd = device_wait_fd,
                                       .close = device_close};
    f.device = (struct nic){.ops = &ops, .frame_bytes_max = FRAME_BYTES_USUAL};
    nics[0] = &f.device;
    f.open_count++;
    return 0;
}

struct nic_port_facts device_facts(const struct nic *nic) __asm__("__wrap_nic_dpdk_port_facts");
struct nic_port_facts device_facts(const struct nic *nic)
{
    (void)nic;
    return (struct nic_port_facts){.mtu = PORT_MTU_DEFAULT};
}

enum nic_port_failure device_failure(const struct nic *nic) __asm__("__wrap_nic_dpdk_port_failure");
enum nic_port_failure device_failure(const struct nic *nic)
{
    (void)nic;
    return f.has_failed ? NIC_PORT_REMOVED : NIC_PORT_WORKS;
}

uint16_t destination_of(const struct nic_frame *frame) __asm__("__wrap_nic_dpdk_port_destination");
uint16_t destination_of(const struct nic_frame *frame)
{
    return *(const uint16_t *)frame->owner;
}

int counting_write(int fd, eventfd_t value) __asm__("__wrap_eventfd_write");
int counting_write(int fd, eventfd_t value)
{
    atomic_fetch_add_explicit(&f.call_count, 1, memory_order_relaxed);
    return write(fd, &value, sizeof value) < 0 ? -1 : 0;
}

int patient_poll(struct pollfd *wanted, nfds_t count, int timeout_ms) __asm__("__wrap_poll");
int patient_poll(struct pollfd *wanted, nfds_t count, int timeout_ms)
{
    const struct timespec timeout = {.tv_nsec = timeout_ms * (long)NS_PER_MS};
    bool is_endless = timeout_ms < 0 || timeout.tv_nsec == PORT_ABSENT_NS;
    return ppoll(wanted, count, is_endless ? nullptr : &timeout, nullptr);
}

/* ---- Its users ---- */

static void open_user(struct user *user)
{
    const struct client_port_config config = {.spec = {.kind = NIC_AF_PACKET}, .ipv4 = 9};
    struct fault fault;
    ASSERT(shared_port_open(&user->nic, &config, &fault) == 0);
    const struct thole_port port = {user->nic, 1, .node_count = 1, .nodes = {{1, {IP_V4(1), 1}}}};
    const struct thole_setup setup = {
        .port = &port, .seed = 1, .only_reads = true, .only_asks = true};
    ASSERT(thole_open_with(&(struct thole_settings){0}, &setup, &user->client, &fault) == 0);
}

static void close_user(const struct user *user)
{
    thole_close(user->client);
    nic_close(user->nic);
}

static void open_users(uint32_t count)
{
    f = (struct fixture){.user_count = count};
    assert_int_equal(pipe2(f.pipe, O_NONBLOCK) | sem_init(&f.done, 0, 0), 0);
    for (uint32_t i = 0; i < count; i++) {
        open_user(&f.users[i]);
    }
}

static int close_users(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < f.user_count; i++) {
        close_user(&f.users[i]);
    }
    return close(f.pipe[0]) | close(f.pipe[1]);
}

static void start_threads(void *(*run)(void *))
{
    for (uint32_t i = 0; i < f.user_count; i++) {
        assert_int_equal(pthread_create(&f.users[i].thread, nullptr, run, &f.users[i]), 0);
    }
}

static void join_threads(void)
{
    for (uint32_t i = 0; i < f.user_count; i++) {
        assert_int_equal(pthread_join(f.users[i].thread, nullptr), 0);
    }
}

static void send_to(const struct user *user)
{
    ASSERT(write(f.pipe[1], &user->nic->self.port, sizeof(uint16_t)) > 0);
}

static bool is_readable(const struct user *user, int timeout_ms)
{
    return poll(&(struct pollfd){thole_fd(user->client), POLLIN, 0}, 1, timeout_ms) == 1;
}

enum style { POLLING, SLEEPING, EVENT_LOOP, STYLE_COUNT };

static void receive(struct user *user, enum style style)
{
    const uint64_t before = user->nic->counters.rx_frames;
    for (; user->nic->counters.rx_frames == before; user->wait_count++) {
        ASSERT(style != SLEEPING || thole_wait(user->client, nullptr, 0, UINT64_MAX) == 0);
        ASSERT(style != EVENT_LOOP || is_readable(user, -1));
        (void)thole_poll(user->client, 0);
    }
}

static void exchange(struct user *user, enum style style, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        send_to(user);
        receive(user, style);
    }
}

/* ---- The cases ---- */

static void clients_that_poll_get_no_signal_although_they_have_slept(void **state)
{
    (void)state;
    open_users(FEW);
    for (uint32_t i = 0; i < FEW; i++) {
        assert_int_equal(thole_serve(f.users[i].client, 1), 0);
    }
    f.call_count = 0;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (uint32_t i = 0; i < FEW; i++) {
            send_to(&f.users[i]);
        }
        for (uint32_t i = 0; i < FEW; i++) {
            receive(&f.users[i], POLLING);
        }
    }
    assert_int_equal(f.call_count, 0);
}

static void *sleep_for_one_frame(void *user)
{
    receive(user, SLEEPING);
    ASSERT(sem_post(&f.done) == 0);
    return nullptr;
}

static void a_packet_wakes_one_of_many_threads(void **state)
{
    (void)state;
    open_users(CROWD);
    start_threads(sleep_for_one_frame);
    for (uint32_t i = 0; i < CROWD; i++) {
        send_to(&f.users[i]);
        assert_int_equal(sem_wait(&f.done), 0);
    }
    join_threads();
    for (uint32_t i = 0; i < CROWD; i++) {
        assert_int_equal(f.users[i].wait_count, 1);
    }
}

static void a_packet_makes_one_of_many_descriptors_readable(void **state)
{
    (void)state;
    open_users(CROWD);
    struct pollfd all[CROWD];
    for (uint32_t i = 0; i < CROWD; i++) {
        all[i] = (struct pollfd){thole_fd(f.users[i].client), POLLIN, 0};
    }
    for (uint32_t i = 0; i < CROWD; i++) {
        thole_wake(f.users[0].client);
        send_to(&f.users[i]);
        assert_int_equal(poll(all, CROWD, -1), 1);
        assert_int_equal(all[i].revents, POLLIN);
        receive(&f.users[i], POLLING);
    }
}

static void a_descriptor_signals_a_frame_from_before_its_first_use(void **state)
{
    (void)state;
    open_users(2);
    send_to(&f.users[0]);
    exchange(&f.users[1], POLLING, 1);
    assert_true(is_readable(&f.users[0], 0));
}

static void a_reply_ends_a_poll_unless_a_descriptor_must_be_cleared(void **state)
{
    (void)state;
    open_users(2);
    struct user *user = &f.users[0];
    for (uint32_t listens = 0; listens < 2; listens++) {
        assert_int_equal(nic_tx_burst(user->nic, &(struct nic_send){0}, 1), 1);
        send_to(user);
        assert_true(!listens || is_readable(user, -1));
        struct nic_frame frames[2];
        while (nic_rx_burst(user->nic, frames, 2) == 0) {
        }
        nic_rx_release(user->nic, frames, 1);
        assert_int_equal(user->nic->was_drained, !listens);
    }
}

static void a_busy_client_that_stops_leaves_no_listener_behind(void **state)
{
    (void)state;
    open_users(3);
    assert_false(is_readable(&f.users[0], 0));
    for (enum style style = POLLING; style < STYLE_COUNT; style++) {
        exchange(&f.users[1], style, style == POLLING ? 20 * ROUNDS : 2 * QUEUE_STREAK);
        exchange(&f.users[0], EVENT_LOOP, 1);
        exchange(&f.users[1], style, 2 * QUEUE_STREAK);
        exchange(&f.users[2], SLEEPING, 1);
    }
}

static void the_only_busy_client_waits_for_the_device_itself(void **state)
{
    (void)state;
    open_users(FEW);
    exchange(&f.users[0], SLEEPING, 2 * QUEUE_STREAK);
    f.call_count = 0;
    exchange(&f.users[0], SLEEPING, ROUNDS);
    assert_in_range(f.call_count, 0, 2); /* The port's thread may be in its last turn. */
}

static void a_listener_outlives_the_device(void **state)
{
    (void)state;
    open_users(2);
    assert_false(is_readable(&f.users[0], 0));
    f.has_failed = true;
    for (uint32_t i = 0; f.open_count < 2; i++) {
        exchange(&f.users[i % 2], EVENT_LOOP, 1);
    }
    exchange(&f.users[0], EVENT_LOOP, 1);
}

static void *come_and_go(void *context)
{
    struct user *user = context;
    for (uint32_t round = 0; round < 10; round++) {
        for (enum style style = POLLING; style < STYLE_COUNT; style++) {
            exchange(user, style, round * QUEUE_STREAK / 6);
        }
        send_to(user); /* Its signal races with the close. */
        const struct user old = {.nic = user->nic, .client = user->client};
        open_user(user);
        close_user(&old);
    }
    return nullptr;
}

static void no_frame_is_missed_while_clients_change_their_ways(void **state)
{
    (void)state;
    open_users(FEW);
    start_threads(come_and_go);
    join_threads();
}

static void *serve(void *context)
{
    const struct user *user = context;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        ASSERT(thole_serve(user->client, -1) == -EINTR);
        ASSERT(sem_post(&f.done) == 0);
    }
    return nullptr;
}

static void no_wake_is_lost_among_frames(void **state)
{
    (void)state;
    open_users(FEW);
    start_threads(serve);
    for (uint32_t i = 0; i < ROUNDS * FEW; i++) {
        send_to(&f.users[i % 3]);
        thole_wake(f.users[i % FEW].client);
        assert_int_equal(sem_wait(&f.done), 0);
    }
    join_threads();
}

int main(void)
{
    const struct CMUnitTest any_device[] = {
        cmocka_unit_test_teardown(clients_that_poll_get_no_signal_although_they_have_slept,
                                  close_users),
        cmocka_unit_test_teardown(a_packet_wakes_one_of_many_threads, close_users),
        cmocka_unit_test_teardown(a_packet_makes_one_of_many_descriptors_readable, close_users),
        cmocka_unit_test_teardown(a_descriptor_signals_a_frame_from_before_its_first_use,
                                  close_users),
        cmocka_unit_test_teardown(a_reply_ends_a_poll_unless_a_descriptor_must_be_cleared,
                                  close_users),
        cmocka_unit_test_teardown(a_busy_client_that_stops_leaves_no_listener_behind, close_users),
        cmocka_unit_test_teardown(a_listener_outlives_the_device, close_users),
        cmocka_unit_test_teardown(no_frame_is_missed_while_clients_change_their_ways, close_users),
        cmocka_unit_test_teardown(no_wake_is_lost_among_frames, close_users),
    };
    const struct CMUnitTest with_descriptor[] = {
        cmocka_unit_test_teardown(the_only_busy_client_waits_for_the_device_itself, close_users),
    };
    int failures = cmocka_run_group_tests(any_device, nullptr, nullptr);
    has_descriptor = true;
    failures += cmocka_run_group_tests(any_device, nullptr, nullptr);
    return failures + cmocka_run_group_tests(with_descriptor, nullptr, nullptr);
}
