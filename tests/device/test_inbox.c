/* test_inbox.c: the inbox of a queue (net/dpdk/inbox.h), with real threads and a real eventfd. */
#define _GNU_SOURCE
#include "net/dpdk/inbox.h"
#include "tests/support/cmocka.h"

#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

constexpr uint32_t SLOTS = 64;
constexpr uint32_t PRODUCERS = 3;
constexpr uint32_t PACKETS = 3000; /* Of each producer. */
constexpr int WAIT_MS = 20000;

struct packet {
    uint32_t producer;
    uint32_t number;
};

static struct inbox *inbox;

static int setup(void **state)
{
    (void)state;
    inbox = aligned_alloc(INBOX_ALIGN, inbox_memory_bytes(SLOTS, sizeof(struct packet)));
    inbox_init(inbox, SLOTS, sizeof(struct packet), eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    return inbox->event_fd >= 0 ? 0 : 1;
}

static int teardown(void **state)
{
    (void)state;
    int result = close(inbox->event_fd);
    free(inbox);
    return result;
}

static bool put(struct packet packet)
{
    struct inbox_slot *slot = inbox_reserve(inbox, sizeof packet);
    if (slot != nullptr) {
        memcpy(slot->packet, &packet, sizeof packet);
        inbox_publish(slot);
        inbox_wake(inbox);
    }
    return slot != nullptr;
}

static bool get(struct packet *packet)
{
    const struct inbox_slot *slot = inbox_peek(inbox);
    if (slot != nullptr) {
        memcpy(packet, slot->packet, sizeof *packet);
        inbox_pop(inbox);
    }
    return slot != nullptr;
}

static bool is_readable(int wait_ms)
{
    return poll(&(struct pollfd){inbox->event_fd, POLLIN, 0}, 1, wait_ms) == 1;
}

static void inbox_counts_what_does_not_fit_and_keeps_the_rest(void **state)
{
    (void)state;
    assert_null(inbox_reserve(inbox, sizeof(struct packet) + 1));
    for (uint32_t i = 0; i < SLOTS + 2; i++) {
        assert_int_equal(put((struct packet){.number = i}), i < SLOTS);
    }
    assert_int_equal(inbox->drop_count, 3);
    struct packet packet = {0};
    for (uint32_t i = 0; i < SLOTS; i++) {
        assert_true(get(&packet));
        assert_int_equal(packet.number, i);
    }
    assert_false(get(&packet));
}

static void rewind_returns_only_an_empty_inbox_to_its_first_slot(void **state)
{
    struct packet packet = {0};
    for (uint32_t length = 1; length < 3 * SLOTS; length++) {
        for (uint32_t i = 0; i < length; i++) {
            assert_true(put((struct packet){.number = i}));
            assert_int_equal((const void *)inbox_peek(inbox) == inbox + 1, i % SLOTS == 0);
            inbox_rewind(inbox);
            assert_true(get(&packet) && packet.number == i && !get(&packet));
        }
        inbox_rewind(inbox);
    }
    inbox_counts_what_does_not_fit_and_keeps_the_rest(state);
}

static void descriptor_is_readable_while_a_packet_waits(void **state)
{
    (void)state;
    struct packet packet = {0};
    assert_false(is_readable(0));
    assert_true(put(packet));
    inbox_rest(inbox); /* As if the packet had come after the owner found the inbox empty. */
    assert_true(is_readable(0));
    assert_true(get(&packet));
    inbox_rest(inbox);
    assert_false(is_readable(0));
}

static void *produce(void *context)
{
    for (uint32_t number = 0; number < PACKETS; number++) {
        while (!put((struct packet){*(const uint32_t *)context, number})) {
            (void)sched_yield();
        }
    }
    return nullptr;
}

static void owner_that_sleeps_gets_every_packet_in_order(void **state)
{
    (void)state;
    pthread_t threads[PRODUCERS];
    uint32_t producers[PRODUCERS];
    uint32_t next[PRODUCERS] = {0};
    for (uint32_t i = 0; i < PRODUCERS; i++) {
        producers[i] = i;
        assert_int_equal(pthread_create(&threads[i], nullptr, produce, &producers[i]), 0);
    }
    for (uint32_t i = 0; i < PRODUCERS * PACKETS; i++) {
        struct packet packet = {0};
        while (!get(&packet)) {
            inbox_rest(inbox);
            assert_true(is_readable(WAIT_MS));
        }
        assert_in_range(packet.producer, 0, PRODUCERS - 1);
        assert_int_equal(packet.number, next[packet.producer]++);
    }
    for (uint32_t i = 0; i < PRODUCERS; i++) {
        assert_int_equal(pthread_join(threads[i], nullptr), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(inbox_counts_what_does_not_fit_and_keeps_the_rest, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(rewind_returns_only_an_empty_inbox_to_its_first_slot, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(descriptor_is_readable_while_a_packet_waits, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(owner_that_sleeps_gets_every_packet_in_order, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
