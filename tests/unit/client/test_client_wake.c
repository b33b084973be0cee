/* test_client_wake.c: other threads end the waits of a client, which has no node.
 *
 * A lost wake makes a case hang. The linker lets the cases see the calls for the eventfd.
 */
#define _DEFAULT_SOURCE /* usleep() */
#include "engine/client/thole_internal.h"
#include "tests/support/cmocka.h"
#include "tests/support/loop_nic.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/eventfd.h>
#include <unistd.h>

constexpr uint32_t THREADS = 4;
constexpr uint32_t ROUNDS = 500;

static struct fixture {
    struct loop_net net;
    struct nic_ops ops;
    int silent_fd; /* The descriptor of the port. */
    struct thole *client;
    bool lacks_descriptors;
    _Atomic uint32_t opens;
    _Atomic uint32_t writes;
    uint32_t message; /* Only the wake orders the accesses. */
} f;

int real_open(unsigned value, int flags) __asm__("__real_eventfd");
int counting_open(unsigned value, int flags) __asm__("__wrap_eventfd");
int real_write(int fd, eventfd_t value) __asm__("__real_eventfd_write");
int counting_write(int fd, eventfd_t value) __asm__("__wrap_eventfd_write");

int counting_open(unsigned value, int flags)
{
    f.opens++;
    return f.lacks_descriptors ? -1 : real_open(value, flags);
}

int counting_write(int fd, eventfd_t value)
{
    f.writes++;
    errno = EAGAIN;
    return real_write(fd, value);
}

static int silent_fd(const struct nic *nic)
{
    (void)nic;
    return f.silent_fd;
}

static bool has_no_frame(struct nic *nic)
{
    (void)nic;
    return false;
}

static int open_client(void **state)
{
    (void)state;
    f = (struct fixture){.silent_fd = real_open(0, 0)};
    loop_net_open(&f.net, 2, FRAME_BYTES_USUAL);
    const struct thole_port port = {&f.net.ports[0].nic, 1, .node_count = 1,
                                    .nodes = {{1, f.net.ports[1].nic.self}}};
    f.ops = *port.nic->ops;
    f.ops.wait_fd = silent_fd;
    port.nic->ops = &f.ops;
    struct fault fault;
    return thole_open_with(&(struct thole_settings){0},
                           &(struct thole_setup){.port = &port, .seed = 1}, &f.client, &fault);
}

static int close_client(void **state)
{
    (void)state;
    thole_close(f.client);
    loop_net_close(&f.net);
    return close(f.silent_fd);
}

static void a_wake_stays_pending_until_it_ends_a_wait(void **state)
{
    (void)state;
    thole_wake(f.client);
    thole_wake(f.client);
    assert_int_equal(thole_serve(f.client, 0), 0);
    assert_int_equal(thole_poll(f.client, -1), 0);
    assert_int_equal(thole_flush(f.client), 0);
    assert_int_equal(thole_serve(f.client, -1), -EINTR);
    assert_int_equal(thole_serve(f.client, 1), 0);
    thole_wake(f.client);
    assert_int_equal(f.writes, 0);
}

/* Returns nullptr if the wake has kept errno. */
static void *wake_sleeper(void *unused)
{
    while (f.lacks_descriptors ? f.opens == 0 : f.client->wakeup.bits != WAKEUP_SLEEPING) {
        (void)usleep(100);
    }
    f.message++;
    errno = 0;
    thole_wake(f.client);
    return errno == 0 ? unused : &f;
}

static void assert_woken(int (*call)(struct thole *, int))
{
    pthread_t thread;
    void *result = nullptr;
    f.message = 0;
    assert_int_equal(pthread_create(&thread, nullptr, wake_sleeper, nullptr), 0);
    assert_int_equal(call(f.client, -1), -EINTR);
    assert_int_equal(f.message, 1);
    assert_int_equal(pthread_join(thread, &result), 0);
    assert_null(result);
}

static void a_sleeping_owner_costs_one_write_on_both_kinds_of_port(void **state)
{
    (void)state;
    assert_woken(thole_serve);
    f.ops.has_frame = has_no_frame;
    f.net.ports[0].nic.signals_late = true;
    assert_woken(thole_serve);
    assert_int_equal(f.writes, 2);
    assert_int_equal(f.opens, 1);
}

static void a_client_keeps_no_eventfd_before_its_first_wake(void **state)
{
    (void)state;
    while (f.opens == 0) {
        assert_int_equal(thole_connect(f.client, 200), -ETIMEDOUT);
    }
    assert_false(f.client->wakeup.is_open);
    assert_woken(thole_connect);
    assert_true(f.client->wakeup.is_open);
}

static void a_wake_arrives_although_no_descriptor_is_left(void **state)
{
    (void)state;
    f.lacks_descriptors = true;
    assert_woken(thole_serve);
}

static void a_child_leaves_the_eventfd_to_its_parent(void **state)
{
    (void)state;
    assert_woken(thole_serve);
    *f.client->fork_mark.base = 0; /* As after fork(). */
    f.client->process = 0;
    assert_woken(thole_serve);
    assert_int_equal(f.opens, 2);
}

struct worker {
    pthread_t thread;
    _Atomic bool has_job;
    sem_t done;
};

static void *work(void *context)
{
    struct worker *worker = context;
    for (uint32_t i = 0; i < ROUNDS; i++) {
        atomic_store_explicit(&worker->has_job, true, memory_order_relaxed);
        thole_wake(f.client);
        (void)sem_wait(&worker->done);
    }
    return nullptr;
}

/* The client is idle, so no timer hides a lost wake. With one worker no other wake does either. */
static void no_wake_is_lost(void **state)
{
    (void)state;
    assert_int_equal(thole_timeout_ms(f.client), -1);
    for (uint32_t count = 1; count <= THREADS; count *= THREADS) {
        struct worker workers[THREADS] = {0};
        for (uint32_t i = 0; i < count; i++) {
            assert_int_equal(sem_init(&workers[i].done, 0, 0), 0);
            assert_int_equal(pthread_create(&workers[i].thread, nullptr, work, &workers[i]), 0);
        }
        for (uint32_t left = count * ROUNDS; left > 0;) {
            assert_int_equal(thole_serve(f.client, -1), -EINTR);
            for (uint32_t i = 0; i < count; i++) {
                left -=
                    atomic_exchange(&workers[i].has_job, false) && sem_post(&workers[i].done) == 0;
            }
        }
        for (uint32_t i = 0; i < count; i++) {
            assert_int_equal(pthread_join(workers[i].thread, nullptr), 0);
        }
    }
}

/* The wake comes after the owner's last look for one. */
static void a_wake_just_before_the_sleep_prevents_it(void **state)
{
    (void)state;
    wakeup_open(&f.client->wakeup);
    thole_wake(f.client);
    assert_int_equal(thole_wait(f.client, nullptr, 0, UINT64_MAX), 0);
    assert_int_equal(f.writes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_wake_stays_pending_until_it_ends_a_wait, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(a_sleeping_owner_costs_one_write_on_both_kinds_of_port,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(a_client_keeps_no_eventfd_before_its_first_wake,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(a_wake_arrives_although_no_descriptor_is_left, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(a_child_leaves_the_eventfd_to_its_parent, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(no_wake_is_lost, open_client, close_client),
        cmocka_unit_test_setup_teardown(a_wake_just_before_the_sleep_prevents_it, open_client,
                                        close_client),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
