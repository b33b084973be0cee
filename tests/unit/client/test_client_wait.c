/* test_client_wait.c: the system calls of a client that waits for a reply.
 *
 * The client sends to a socket that never answers. The linker replaces the clock and the calls that
 * wait, so that each test decides what happens during a wait.
 */
#define _GNU_SOURCE /* ppoll() */
#include "engine/client/thole_internal.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

constexpr uint32_t POLLS_MAX = 10; /* This many take BUSY_POLL_NS. */

static struct world {
    struct thole *client;
    int node;
    uint64_t now_ns;
    bool shares_cpu;
    bool signals; /* SIGUSR1 arrives between the first two polls. */
    uint64_t preemptions;
    uint32_t polls;
    uint32_t sleeps;
} world;

static volatile sig_atomic_t handled;

typedef int ppoll_call(struct pollfd *, nfds_t, const struct timespec *, const sigset_t *);
ppoll_call kernel_ppoll __asm__("__real_ppoll");
ppoll_call counting_ppoll __asm__("__wrap_ppoll");
int virtual_clock(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");
uint64_t virtual_preemptions(void) __asm__("__wrap_preemptions_count");
typedef int setsockopt_call(int, int, int, const void *, socklen_t);
setsockopt_call kernel_setsockopt __asm__("__real_setsockopt");
setsockopt_call portable_setsockopt __asm__("__wrap_setsockopt");

/* qemu-user refuses to count dropped datagrams, and no test here receives any. */
int portable_setsockopt(int fd, int level, int name, const void *value, socklen_t bytes)
{
    bool counts_drops = level == SOL_SOCKET && name == SO_RXQ_OVFL;
    return counts_drops ? 0 : kernel_setsockopt(fd, level, name, value, bytes);
}

int counting_ppoll(struct pollfd *fds,
                   nfds_t count,
                   const struct timespec *left,
                   const sigset_t *blocked)
{
    bool polls = left != nullptr && left->tv_sec == 0 && left->tv_nsec == 0;
    world.polls += polls;
    world.sleeps += !polls;
    world.now_ns += BUSY_POLL_NS / POLLS_MAX;
    int ready = kernel_ppoll(fds, count, &(struct timespec){0}, blocked);
    if (world.signals && world.polls == 1) {
        assert_int_equal(raise(SIGUSR1), 0);
    }
    return ready;
}

int virtual_clock(clockid_t clock, struct timespec *time)
{
    (void)clock;
    *time = (struct timespec){.tv_sec = 1000, .tv_nsec = (long)world.now_ns};
    return 0;
}

uint64_t virtual_preemptions(void)
{
    return world.preemptions += world.shares_cpu;
}

static void handle(int number)
{
    handled = number;
}

/* A client whose last replies were fast. */
static int open_client(void **state)
{
    (void)state;
    world = (struct world){.node = socket(AF_INET, SOCK_DGRAM, 0)};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t bytes = sizeof address;
    assert_int_equal(bind(world.node, (struct sockaddr *)&address, bytes), 0);
    assert_int_equal(getsockname(world.node, (struct sockaddr *)&address, &bytes), 0);
    char text[32];
    (void)snprintf(text, sizeof text, "127.0.0.1:%u", ntohs(address.sin_port));
    struct thole_error error;
    const struct thole_settings settings = {sizeof settings, .addresses = text, .cluster = 1};
    world.client = thole_client_open(&settings, &error);
    assert_non_null(world.client);
    world.client->busy_poll.short_count = BUSY_POLL_SHORT_WAITS;
    handled = 0;
    return sigaction(SIGUSR1, &(struct sigaction){.sa_handler = handle}, nullptr);
}

static int close_client(void **state)
{
    (void)state;
    thole_close(world.client);
    return close(world.node);
}

static int append_and_wait(void)
{
    assert_int_equal(thole_append(world.client, "x", 1, 0), 0);
    assert_int_equal(thole_poll(world.client, 0), 0);
    return thole_wait(world.client, nullptr, 0, UINT64_MAX);
}

static void a_client_polls_briefly_and_then_sleeps(void **state)
{
    (void)state;
    for (uint32_t waits = 1; waits <= 2; waits++) {
        assert_int_equal(append_and_wait(), 0);
        assert_int_equal(world.polls, POLLS_MAX); /* Only in the first wait. */
        assert_int_equal(world.sleeps, waits);
    }
}

static void a_client_that_expects_no_reply_sleeps_at_once(void **state)
{
    (void)state;
    assert_int_equal(thole_wait(world.client, nullptr, 0, UINT64_MAX), 0);
    assert_int_equal(world.polls, 0);
    assert_int_equal(world.sleeps, 1);
}

static void a_client_on_a_shared_cpu_sleeps_at_once(void **state)
{
    (void)state;
    world.shares_cpu = true;
    assert_int_equal(append_and_wait(), 0);
    assert_int_equal(world.polls, 0);
    assert_int_equal(world.sleeps, 1);
}

static void a_signal_between_two_polls_ends_the_wait(void **state)
{
    (void)state;
    world.signals = true;
    assert_int_equal(append_and_wait(), -EINTR);
    assert_int_equal(handled, SIGUSR1);
    assert_int_equal(world.sleeps, 0);
    handled = 0;
    assert_int_equal(raise(SIGUSR1), 0);
    assert_int_equal(handled, SIGUSR1); /* The wait has left it unblocked. */
}

static void a_signal_that_the_caller_blocks_stays_pending(void **state)
{
    (void)state;
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGUSR1);
    assert_int_equal(pthread_sigmask(SIG_BLOCK, &set, nullptr), 0);
    world.signals = true;
    assert_int_equal(append_and_wait(), 0);
    assert_int_equal(handled, 0);
    assert_int_equal(pthread_sigmask(SIG_UNBLOCK, &set, nullptr), 0);
    assert_int_equal(handled, SIGUSR1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_client_polls_briefly_and_then_sleeps, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(a_client_that_expects_no_reply_sleeps_at_once, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(a_client_on_a_shared_cpu_sleeps_at_once, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(a_signal_between_two_polls_ends_the_wait, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(a_signal_that_the_caller_blocks_stays_pending, open_client,
                                        close_client),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
