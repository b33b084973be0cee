/* test_base_ring.c: elements stay complete and in order, also between two threads. */
#include "engine/base/ring.h"

#include "engine/base/limits.h"
#include "engine/base/mem_gaps.h"
#include "tests/support/cmocka.h"

#include <pthread.h>
#include <sched.h>

constexpr uint32_t CAPACITY = 8;
constexpr uint32_t THREAD_COUNT = 200'000; /* Elements that pass between the threads. */

struct element {
    uint64_t number;
    uint64_t inverse; /* ~number, to detect a torn copy. */
    uint64_t filler;
};

static alignas(PAGE_BYTES) uint8_t region[PAGE_BYTES + MEM_GAPS_BYTES];

static void ring_make(struct ring *ring)
{
    struct mem mem;
    mem_init(&mem, region, sizeof region);
    ring_init(ring, &mem, CAPACITY, sizeof(struct element));
}

static struct element element_of(uint64_t number)
{
    return (struct element){number, ~number, number * 3};
}

static void push_to_a_full_ring_and_pop_from_an_empty_one_fail(void **state)
{
    (void)state;
    struct ring ring;
    ring_make(&ring);
    struct element element;
    assert_false(ring_pop(&ring, &element));
    for (uint64_t i = 0; i < CAPACITY; i++) {
        element = element_of(i);
        assert_true(ring_push(&ring, &element));
    }
    element = element_of(99);
    assert_false(ring_push(&ring, &element));
    for (uint64_t i = 0; i < CAPACITY; i++) {
        assert_true(ring_pop(&ring, &element));
        assert_true(element.number == i);
    }
    assert_false(ring_pop(&ring, &element));
}

static void order_is_kept_when_the_counters_wrap_around(void **state)
{
    (void)state;
    struct ring ring;
    ring_make(&ring);
    /* Start just below the value at which the counters wrap around. */
    atomic_store(&ring.head, UINT32_MAX - 2);
    atomic_store(&ring.tail, UINT32_MAX - 2);
    uint64_t popped = 0;
    for (uint64_t pushed = 0; pushed < 100;) {
        for (unsigned i = 0; i < 5; i++) {
            struct element element = element_of(pushed);
            pushed += ring_push(&ring, &element);
        }
        for (unsigned i = 0; i < 3; i++) {
            struct element element;
            assert_true(ring_pop(&ring, &element));
            assert_true(element.number == popped);
            popped++;
        }
    }
}

static void *produce(void *argument)
{
    struct ring *ring = argument;
    for (uint64_t i = 0; i < THREAD_COUNT;) {
        struct element element = element_of(i);
        if (ring_push(ring, &element)) {
            i++;
        } else {
            sched_yield();
        }
    }
    return nullptr;
}

static void elements_pass_between_threads_once_and_intact(void **state)
{
    (void)state;
    struct ring ring;
    ring_make(&ring);
    pthread_t producer;
    assert_int_equal(pthread_create(&producer, nullptr, produce, &ring), 0);
    uint64_t wrong = 0;
    for (uint64_t i = 0; i < THREAD_COUNT;) {
        struct element element;
        if (!ring_pop(&ring, &element)) {
            sched_yield();
            continue;
        }
        wrong += element.number != i;
        wrong += element.inverse != ~element.number;
        wrong += element.filler != element.number * 3;
        i++;
    }
    assert_int_equal(pthread_join(producer, nullptr), 0);
    assert_true(wrong == 0);
    struct element element;
    assert_false(ring_pop(&ring, &element));
}

static void capacity_must_be_a_power_of_two(void **state)
{
    (void)state;
    struct ring ring;
    struct mem mem;
    mem_init(&mem, region, sizeof region);
    expect_assert_failure(ring_init(&ring, &mem, 6, 8));
    expect_assert_failure(ring_init(&ring, &mem, 0, 8));
    expect_assert_failure(ring_init(&ring, &mem, 8, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(push_to_a_full_ring_and_pop_from_an_empty_one_fail),
        cmocka_unit_test(order_is_kept_when_the_counters_wrap_around),
        cmocka_unit_test(elements_pass_between_threads_once_and_intact),
        cmocka_unit_test(capacity_must_be_a_power_of_two),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
