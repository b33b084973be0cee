/* test_client_log_identity.c: how a client recognises that the nodes serve another log. */
#include "engine/client/log_identity.h"

#include "engine/base/level.h"
#include "tests/support/cmocka.h"

#define NODES  3u
#define SECOND 1000000000ull

struct fixture {
    struct log_identity identity;
    uint64_t now_ns;
};

/* Process a reply of the node at `place`, whose log is empty unless `has_log`. */
static enum log_origin receive(struct fixture *f, uint32_t place, uint64_t store, bool has_log)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_STATUS_REPLY, .from_store = store},
        .status_reply = {.bootstrapped = has_log},
    };
    return log_identity_receive(&f->identity, place, &frame, f->now_ns);
}

/* Three nodes with the stores 1, 2 and 3, all known. */
static int begin(void **state)
{
    static struct fixture f;
    f = (struct fixture){.now_ns = SECOND};
    log_identity_init(&f.identity, NODES);
    assert_false(log_identity_needs_status(&f.identity, f.now_ns));
    for (uint32_t place = 0; place < NODES; place++) {
        assert_int_equal(receive(&f, place, place + 1, true), LOG_ORIGIN_KNOWN);
    }
    assert_int_equal(f.identity.number, 1);
    assert_false(log_identity_needs_status(&f.identity, f.now_ns + SECOND));
    *state = &f;
    return 0;
}

static void known_nodes_serve_the_same_log_after_any_time(void **state)
{
    struct fixture *f = *state;
    for (uint32_t place = 0; place < NODES; place++) {
        f->now_ns += 1000 * SECOND;
        assert_int_equal(receive(f, place, place + 1, true), LOG_ORIGIN_KNOWN);
    }
    assert_int_equal(f->identity.number, 1);
}

static void known_node_with_another_store_and_a_log_serves_another_log(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(receive(f, 2, 13, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(f->identity.number, 2);
    assert_int_equal(receive(f, 0, 11, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(receive(f, 1, 12, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(f->identity.number, 2);
}

static void new_disk_of_one_node_does_not_change_the_log(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < 3; i++) {
        f->now_ns += SECOND;
        assert_int_equal(receive(f, 1, 12, false), LOG_ORIGIN_NONE);
        assert_int_equal(receive(f, 0, 1, true), LOG_ORIGIN_KNOWN);
        assert_true(log_identity_needs_status(&f->identity, f->now_ns));
    }
    assert_int_equal(f->identity.number, 1);
    assert_int_equal(receive(f, 1, 12, true), LOG_ORIGIN_KNOWN); /* Now its log is not empty. */
    assert_int_equal(f->identity.number, 2);
}

static void new_node_counts_if_a_known_one_is_heard(void **state)
{
    (void)state;
    struct fixture f = {.now_ns = SECOND};
    log_identity_init(&f.identity, NODES);
    assert_int_equal(receive(&f, 0, 1, true), LOG_ORIGIN_KNOWN);
    f.now_ns += SECOND;
    assert_int_equal(receive(&f, 1, 2, true), LOG_ORIGIN_UNKNOWN);
    f.now_ns += IDENTITY_WINDOW_NS / 2;
    assert_int_equal(receive(&f, 0, 1, true), LOG_ORIGIN_KNOWN);
    f.now_ns += SECOND;
    assert_int_equal(receive(&f, 1, 2, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(f.identity.number, 1);
}

static void new_node_counts_for_another_log_if_a_known_one_does(void **state)
{
    (void)state;
    struct fixture f = {.now_ns = SECOND};
    log_identity_init(&f.identity, NODES);
    assert_int_equal(receive(&f, 0, 1, true), LOG_ORIGIN_KNOWN);
    f.now_ns += SECOND;
    assert_int_equal(receive(&f, 1, 12, true), LOG_ORIGIN_UNKNOWN);
    assert_int_equal(receive(&f, 0, 11, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(f.identity.number, 2);
    assert_int_equal(receive(&f, 1, 12, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(f.identity.number, 2);
}

static void new_node_counts_alone_after_a_second(void **state)
{
    (void)state;
    struct fixture f = {.now_ns = SECOND};
    log_identity_init(&f.identity, NODES);
    assert_int_equal(receive(&f, 0, 1, true), LOG_ORIGIN_KNOWN);
    f.now_ns += SECOND;
    uint64_t first_ns = f.now_ns;
    while (receive(&f, 1, 2, true) == LOG_ORIGIN_UNKNOWN) {
        f.now_ns += IDENTITY_REQUEST_MIN_NS;
    }
    assert_in_range(f.now_ns - first_ns, IDENTITY_ALONE_MIN_NS,
                    IDENTITY_ALONE_MIN_NS + IDENTITY_REQUEST_MIN_NS);
    assert_int_equal(f.identity.number, 1);
}

static void status_requests_become_rare_until_a_store_changes(void **state)
{
    (void)state;
    struct fixture f = {.now_ns = SECOND};
    log_identity_init(&f.identity, NODES);
    assert_int_equal(receive(&f, 0, 1, true), LOG_ORIGIN_KNOWN);
    uint32_t requests = 0;
    for (uint32_t i = 0; i < 10000; i++) { /* 10 s. */
        requests += log_identity_needs_status(&f.identity, f.now_ns);
        f.now_ns += SECOND / 1000;
    }
    assert_in_range(requests, 10, 20);
    f.now_ns += SECOND;
    assert_true(log_identity_needs_status(&f.identity, f.now_ns));
    assert_false(log_identity_needs_status(&f.identity, f.now_ns + IDENTITY_REQUEST_MIN_NS));
    assert_int_equal(receive(&f, 0, 11, false), LOG_ORIGIN_NONE);
    assert_true(log_identity_needs_status(&f.identity, f.now_ns));
}

/* Process a MEMBERS_REPLY that names a log. */
static enum log_origin
receive_id(struct fixture *f, uint32_t place, uint64_t store, uint64_t log_id)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_MEMBERS_REPLY, .from_store = store},
        .members_reply = {.log_id = log_id, .level = LEVEL_MEMBERS, .bootstrapped = true},
    };
    return log_identity_receive(&f->identity, place, &frame, f->now_ns);
}

static void node_that_is_replaced_under_its_id_serves_the_same_log(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(receive_id(f, 0, 1, 1), LOG_ORIGIN_KNOWN);
    for (uint32_t place = 0; place < NODES; place++) {
        f->now_ns += SECOND;
        assert_int_equal(receive(f, place, 11 + place, false), LOG_ORIGIN_NONE);
        assert_int_equal(receive(f, place, 11 + place, true), LOG_ORIGIN_UNKNOWN);
        assert_true(log_identity_needs_status(&f->identity, f->now_ns));
        assert_int_equal(receive_id(f, place, 11 + place, 1), LOG_ORIGIN_KNOWN);
        assert_int_equal(receive(f, place, 11 + place, true), LOG_ORIGIN_KNOWN);
    }
    assert_int_equal(f->identity.number, 1);
}

static void known_member_does_not_confirm_a_replaced_node(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(receive_id(f, 0, 1, 1), LOG_ORIGIN_KNOWN);
    assert_int_equal(receive(f, 1, 12, true), LOG_ORIGIN_UNKNOWN);
    assert_int_equal(receive(f, 0, 1, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(receive(f, 1, 12, true), LOG_ORIGIN_UNKNOWN);
}

static void cluster_that_is_formatted_anew_serves_another_log(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(receive_id(f, 0, 1, 1), LOG_ORIGIN_KNOWN);
    f->now_ns += SECOND;
    assert_int_equal(receive(f, 1, 12, true), LOG_ORIGIN_UNKNOWN);
    assert_int_equal(f->identity.number, 1);
    assert_int_equal(receive_id(f, 1, 12, 11), LOG_ORIGIN_KNOWN);
    assert_int_equal(f->identity.number, 2);
    assert_int_equal(receive_id(f, 0, 11, 11), LOG_ORIGIN_KNOWN);
    assert_int_equal(f->identity.number, 2);
}

static void new_store_that_never_names_its_log_serves_another_one(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(receive_id(f, 0, 1, 1), LOG_ORIGIN_KNOWN);
    assert_int_equal(receive(f, 1, 12, true), LOG_ORIGIN_UNKNOWN);
    f->now_ns += IDENTITY_ALONE_MIN_NS;
    assert_int_equal(receive(f, 1, 12, true), LOG_ORIGIN_KNOWN);
    assert_int_equal(f->identity.number, 2);
}

static void new_node_of_another_log_does_not_count_beside_a_member(void **state)
{
    (void)state;
    struct fixture f = {.now_ns = SECOND};
    log_identity_init(&f.identity, NODES);
    assert_int_equal(receive_id(&f, 0, 1, 1), LOG_ORIGIN_KNOWN);
    assert_int_equal(receive_id(&f, 1, 12, 12), LOG_ORIGIN_UNKNOWN);
    assert_int_equal(receive_id(&f, 0, 1, 1), LOG_ORIGIN_KNOWN);
    assert_int_equal(receive_id(&f, 1, 12, 12), LOG_ORIGIN_UNKNOWN);
    assert_int_equal(f.identity.number, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(known_nodes_serve_the_same_log_after_any_time, begin),
        cmocka_unit_test_setup(known_node_with_another_store_and_a_log_serves_another_log, begin),
        cmocka_unit_test_setup(new_disk_of_one_node_does_not_change_the_log, begin),
        cmocka_unit_test(new_node_counts_if_a_known_one_is_heard),
        cmocka_unit_test(new_node_counts_for_another_log_if_a_known_one_does),
        cmocka_unit_test(new_node_counts_alone_after_a_second),
        cmocka_unit_test(status_requests_become_rare_until_a_store_changes),
        cmocka_unit_test_setup(node_that_is_replaced_under_its_id_serves_the_same_log, begin),
        cmocka_unit_test_setup(known_member_does_not_confirm_a_replaced_node, begin),
        cmocka_unit_test_setup(cluster_that_is_formatted_anew_serves_another_log, begin),
        cmocka_unit_test_setup(new_store_that_never_names_its_log_serves_another_one, begin),
        cmocka_unit_test(new_node_of_another_log_does_not_count_beside_a_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
