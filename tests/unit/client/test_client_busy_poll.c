/* test_client_busy_poll.c: when a waiting client polls, in virtual time. */
#include "engine/client/protocol/busy_poll.h"
#include "tests/support/cmocka.h"

constexpr uint32_t FAST_NS = BUSY_POLL_NS / 5;
constexpr uint64_t SLOW_NS = BUSY_POLL_NS * 3ull;
constexpr uint32_t WAITS = 100'000;

struct world {
    struct busy_poll busy;
    uint64_t now_ns;
    bool shares_cpu;
};

/* Wait for `count` replies that take `reply_ns` each. Returns how often the client polled. */
static uint32_t wait_for(struct world *world, uint32_t count, uint64_t reply_ns)
{
    uint32_t polls = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct busy_poll_wait wait = {BUSY_POLL_UNTRIED, world->now_ns, world->now_ns + reply_ns};
        if (busy_poll_pays(&world->busy, world->now_ns)) {
            wait.result = world->shares_cpu         ? BUSY_POLL_PREEMPTED
                          : reply_ns < BUSY_POLL_NS ? BUSY_POLL_HIT
                                                    : BUSY_POLL_MISS;
            polls++;
        }
        busy_poll_add(&world->busy, wait);
        world->now_ns = wait.end_ns;
    }
    return polls;
}

static void a_client_polls_after_several_fast_replies(void **state)
{
    (void)state;
    struct world world = {0};
    assert_int_equal(wait_for(&world, BUSY_POLL_SHORT_WAITS, FAST_NS), 0);
    assert_int_equal(wait_for(&world, WAITS, FAST_NS), WAITS);
}

static void a_client_stops_polling_at_the_first_slow_reply(void **state)
{
    (void)state;
    struct world world = {0};
    assert_int_equal(wait_for(&world, WAITS, SLOW_NS), 0);
    (void)wait_for(&world, WAITS, FAST_NS);
    assert_int_equal(wait_for(&world, WAITS, SLOW_NS), 1);
}

/* Such as the receipt of a large request, and then its commit. */
static void a_client_never_polls_if_fast_and_slow_replies_alternate(void **state)
{
    (void)state;
    struct world world = {0};
    uint32_t polls = 0;
    for (uint32_t i = 0; i < WAITS; i++) {
        polls += wait_for(&world, 1, i % 2 == 0 ? FAST_NS : SLOW_NS);
    }
    assert_int_equal(polls, 0);
}

static void rare_slow_replies_do_not_end_polling(void **state)
{
    (void)state;
    struct world world = {0};
    for (uint32_t i = 0; i < 100; i++) {
        assert_true(wait_for(&world, 200, FAST_NS) > 180);
        (void)wait_for(&world, 1, SLOW_NS);
    }
}

static void a_client_seldom_polls_until_its_cpu_is_free_again(void **state)
{
    (void)state;
    struct world world = {.shares_cpu = true};
    assert_true(wait_for(&world, WAITS, FAST_NS) < WAITS / 1000);
    world.shares_cpu = false;
    world.now_ns += BUSY_POLL_BACKOFF_MAX_NS;
    assert_int_equal(wait_for(&world, WAITS, FAST_NS), WAITS);
}

static void one_lost_time_slice_causes_the_longest_backoff(void **state)
{
    (void)state;
    struct world world = {.shares_cpu = true};
    (void)wait_for(&world, BUSY_POLL_SHORT_WAITS, FAST_NS);
    assert_int_equal(wait_for(&world, 1, 4000000), 1);
    assert_int_equal(wait_for(&world, BUSY_POLL_BACKOFF_MAX_NS / FAST_NS, FAST_NS), 0);
    assert_int_equal(wait_for(&world, 1, FAST_NS), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_polls_after_several_fast_replies),
        cmocka_unit_test(a_client_stops_polling_at_the_first_slow_reply),
        cmocka_unit_test(a_client_never_polls_if_fast_and_slow_replies_alternate),
        cmocka_unit_test(rare_slow_replies_do_not_end_polling),
        cmocka_unit_test(a_client_seldom_polls_until_its_cpu_is_free_again),
        cmocka_unit_test(one_lost_time_slice_causes_the_longest_backoff),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
