/* test_staging.c: which requests of a crowd a leader holds, and in which order. */
#include "engine/replica/requests/staging.h"

#include "tests/support/cmocka.h"

constexpr uint32_t SMALL_BYTES = 1000;

static struct mem mem;
static struct staging staging;

static int setup(void **state)
{
    (void)state;
    assert_int_equal(mem_open(&mem, staging_memory_bytes()), 0);
    staging_init(&staging, &mem);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    staging_reset(&staging);
    mem_close(&mem);
    return 0;
}

static struct client_request request_of(uint64_t client, uint64_t sequence)
{
    return (struct client_request){.head = {.session = client,
                                            .first_sequence = sequence,
                                            .record_count = 1,
                                            .request_bytes = SMALL_BYTES},
                                   .client = client,
                                   .token = sequence};
}

static bool hold(struct client_request request, uint64_t now_ns)
{
    struct staging_request *staged =
        staging_begin(&staging, &request, request.head.first_sequence > 1, now_ns);
    if (staged != nullptr) {
        staging_make_ready(&staging, staged);
        assert_ptr_equal(staging_find(&staging, &request), staged);
    }
    return staged != nullptr;
}

static void first_requests_keep_slots_and_come_first(void **state)
{
    (void)state;
    for (uint64_t client = 1; client <= 700; client++) {
        assert_true(hold(request_of(client, 1), 1));
        for (uint64_t sequence = 2; sequence <= SESSION_REQUESTS_MAX; sequence++) {
            (void)hold(request_of(client, sequence), 1);
        }
    }
    assert_in_range(staging.count, 2000, 2048);
    for (uint64_t last = 1; staging_next(&staging) != nullptr; staging_serve_next(&staging)) {
        assert_in_range(staging_next(&staging)->request.head.first_sequence, last, last + 1);
        last = staging_next(&staging)->request.head.first_sequence;
    }
}

static void silence_costs_only_a_request_that_is_not_ready_its_slot(void **state)
{
    (void)state;
    const struct client_request partial = request_of(1, 1);
    assert_non_null(staging_begin(&staging, &partial, false, 0));
    uint64_t client = 2;
    while (hold(request_of(client, 1), STAGING_IDLE_NS - 1)) {
        client++;
    }
    assert_true(hold(request_of(client, 1), STAGING_IDLE_NS));
    assert_null(staging_find(&staging, &partial));
    assert_false(hold(request_of(client + 1, 1), 100ull * STAGING_IDLE_NS));
}

static void request_is_ready_again_when_the_one_before_it_is_decided(void **state)
{
    (void)state;
    for (uint64_t sequence = 2; sequence <= 3; sequence++) {
        assert_true(hold(request_of(1, sequence), 0));
        staging_defer_next(&staging);
    }
    const struct client_request first = request_of(1, 1);
    staging_resume(&staging, &first, 1);
    assert_int_equal(staging.ready_count, 1);
    assert_int_equal(staging_next(&staging)->request.head.first_sequence, 2);
    staging_resume(&staging, &first, STAGING_HOLD_NS);
    assert_int_equal(staging.count, 1);
}

static void one_client_cannot_take_all_slots(void **state)
{
    (void)state;
    for (uint64_t sequence = 1; hold(request_of(1, sequence), 1); sequence++) {
    }
    assert_in_range(staging.count, SESSION_REQUESTS_MAX, 128);
}

static void paced_request_keeps_its_slot_against_those_that_are_ahead(void **state)
{
    (void)state;
    const struct client_request partial = request_of(1, 1);
    assert_non_null(staging_begin(&staging, &partial, false, 0));
    uint64_t client = 2;
    while (hold(request_of(client, 2), STAGING_HOLD_NS - 1)) {
        client++;
    }
    assert_non_null(staging_find(&staging, &partial));
    assert_true(hold(request_of(client, 2), STAGING_HOLD_NS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(first_requests_keep_slots_and_come_first, setup, teardown),
        cmocka_unit_test_setup_teardown(silence_costs_only_a_request_that_is_not_ready_its_slot,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(request_is_ready_again_when_the_one_before_it_is_decided,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(one_client_cannot_take_all_slots, setup, teardown),
        cmocka_unit_test_setup_teardown(paced_request_keeps_its_slot_against_those_that_are_ahead,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
