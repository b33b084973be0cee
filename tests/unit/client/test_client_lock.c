/* test_client_lock.c: a standby that contends for a lock in attempts shorter than a lease. */
#include "engine/client/lock/lease_owner.h"
#include "engine/client/lock/lock.h"
#include "engine/client/writer/writer_internal.h"
#include "tests/support/client/writers.h"
#include "tests/support/cmocka.h"

constexpr uint64_t LEASE_NS = 400'000'000;
constexpr uint64_t ATTEMPT_NS = LEASE_NS / 2;

enum { HOLDER, STANDBY };

static struct writers *f;
static struct lock locks[2];

static void begin(uint32_t who, const char *name, uint64_t lease_ns)
{
    const struct lock_config config = {f->authors[who].client, f->authors[who].writer, lease_ns,
                                       WRITERS_TIMEOUT_NS, f->now_ns};
    lock_acquire(&locks[who], &config, name, f->now_ns);
}

/* Only one lock is polled, so the holder is silent while the standby contends. */
static void step(uint32_t who)
{
    writers_step(f);
    (void)lock_poll(&locks[who], f->now_ns);
}

static void give_up(uint32_t who)
{
    lock_release(&locks[who], f->now_ns);
    while (lock_is_active(&locks[who])) {
        step(who);
    }
}

static bool attempt(uint32_t who, const char *name, uint64_t lease_ns)
{
    begin(who, name, lease_ns);
    while (f->now_ns - locks[who].begun_ns < ATTEMPT_NS) {
        step(who);
        if (locks[who].state == LOCK_HELD) {
            return true;
        }
    }
    give_up(who);
    return false;
}

static void hold(const char *name, uint64_t lease_ns)
{
    locks[HOLDER] = (struct lock){0};
    assert_true(attempt(HOLDER, name, lease_ns));
}

/* The standby must wait for the rest of the lease, and little longer. */
static void assert_takeover(const char *name)
{
    uint64_t end_ns = locks[HOLDER].renewed_ns + locks[HOLDER].config.lease_ns;
    while (!attempt(STANDBY, name, LEASE_NS)) {
        assert_true(f->now_ns < end_ns + ATTEMPT_NS);
    }
    assert_true(f->now_ns >= end_ns);
}

/* The holder's writer has sent no OPEN that could have measured the path. */
static void outage_during_the_first_request_of_a_holder_does_not_set_its_pace(void **state)
{
    (void)state;
    struct send_control *control = &f->authors[HOLDER].writer->control;
    send_control_bound_rtt(control, 2 * LEASE_NS);
    assert_in_range(control->window.period_ns, 1, ATTEMPT_NS / 10);
}

static int start(void **state)
{
    (void)state;
    f = writers_begin_with(1, (struct writer_config){0});
    writers_add_author(f, STANDBY, (struct writer_config){0});
    locks[STANDBY] = (struct lock){0};
    hold("job", LEASE_NS);
    assert_false(attempt(STANDBY, "job", LEASE_NS));
    return 0;
}

static int end(void **state)
{
    (void)state;
    writers_end(f);
    return 0;
}

static void attempts_add_up_to_a_lease(void **state)
{
    (void)state;
    assert_takeover("job");
}

static void renewal_between_attempts_restarts_the_wait_and_is_no_sign_of_life(void **state)
{
    (void)state;
    while (locks[HOLDER].renewed_ns < 2 * LEASE_NS) {
        step(HOLDER);
    }
    assert_false(attempt(STANDBY, "job", LEASE_NS));
    assert_false(locks[STANDBY].holder_is_alive);
    assert_takeover("job");
}

static void attempt_that_ends_while_it_breaks_the_lock_frees_it(void **state)
{
    (void)state;
    begin(STANDBY, "job", LEASE_NS);
    while (locks[STANDBY].step != LOCK_STEP_END_LEASE) {
        step(STANDBY);
    }
    give_up(STANDBY);
    assert_true(attempt(STANDBY, "job", LEASE_NS));
}

static void wait_does_not_count_for_another_name(void **state)
{
    (void)state;
    hold("other", LEASE_NS);
    assert_takeover("other");
}

static void wait_does_not_count_for_a_new_holder_of_the_same_epochs(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 3; i++) { /* The same lease, a longer one, and a shorter one. */
        session_model_expire(f->model, locks[HOLDER].acquisition.reply.session);
        session_model_expire(f->model, locks[STANDBY].lease_session);
        f->now_ns += 10 * LEASE_NS;
        hold("job", i == 1 ? 2 * LEASE_NS : LEASE_NS);
        assert_int_equal(locks[HOLDER].lease_epoch, locks[STANDBY].lease_epoch);
        assert_false(attempt(STANDBY, "job", LEASE_NS));
    }
    assert_takeover("job");
}

static void standby_finds_a_new_lease_that_its_interrupted_search_has_passed(void **state)
{
    (void)state;
    uint64_t lease_session = locks[STANDBY].lease_session;
    locks[STANDBY] = (struct lock){0};
    begin(STANDBY, "job", LEASE_NS);
    while (locks[STANDBY].next_class < lease_class_of(LEASE_NS)) {
        step(STANDBY);
    }
    give_up(STANDBY);
    session_model_expire(f->model, locks[HOLDER].acquisition.reply.session);
    session_model_expire(f->model, lease_session);
    f->now_ns += 10 * LEASE_NS;
    hold("job", LEASE_NS * 3 / 4);
    assert_takeover("job");
}

static void attempts_shorter_than_a_search_break_a_lock_without_a_lease(void **state)
{
    (void)state;
    locks[HOLDER] = (struct lock){0};
    begin(HOLDER, "other", LEASE_NS);
    while (locks[HOLDER].step != LOCK_STEP_ACQUIRE) {
        step(HOLDER);
    }
    const uint64_t end_ns = f->now_ns + LEASE_NS;
    begin(STANDBY, "other", LEASE_NS);
    while (locks[STANDBY].state != LOCK_HELD) {
        uint32_t before = locks[STANDBY].next_class;
        step(STANDBY);
        if (locks[STANDBY].next_class > before) {
            give_up(STANDBY);
            begin(STANDBY, "other", LEASE_NS);
        }
        assert_true(f->now_ns < end_ns + LEASE_NS);
    }
    assert_true(f->now_ns >= end_ns);
}

static void standby_learns_the_longer_lease_of_a_holder_with_the_same_token(void **state)
{
    (void)state;
    session_model_expire(f->model, locks[HOLDER].acquisition.reply.session);
    hold("job", 2 * LEASE_NS);
    assert_takeover("job");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(attempts_add_up_to_a_lease, start, end),
        cmocka_unit_test_setup_teardown(
            renewal_between_attempts_restarts_the_wait_and_is_no_sign_of_life, start, end),
        cmocka_unit_test_setup_teardown(attempt_that_ends_while_it_breaks_the_lock_frees_it, start,
                                        end),
        cmocka_unit_test_setup_teardown(wait_does_not_count_for_another_name, start, end),
        cmocka_unit_test_setup_teardown(wait_does_not_count_for_a_new_holder_of_the_same_epochs,
                                        start, end),
        cmocka_unit_test_setup_teardown(
            standby_learns_the_longer_lease_of_a_holder_with_the_same_token, start, end),
        cmocka_unit_test_setup_teardown(
            standby_finds_a_new_lease_that_its_interrupted_search_has_passed, start, end),
        cmocka_unit_test_setup_teardown(attempts_shorter_than_a_search_break_a_lock_without_a_lease,
                                        start, end),
        cmocka_unit_test_setup_teardown(
            outage_during_the_first_request_of_a_holder_does_not_set_its_pace, start, end),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
