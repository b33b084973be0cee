/* test_client_names.c: a client gets addresses of host names, which may be out of date. */
#include "tests/unit/client/members_fixture.h"

static void name_gives(uint8_t node, uint8_t host)
{
    client_offer_address(client, node, nic_of(host)->self);
}

/* In one round these hosts answer for node 3, if the client has asked them. 0: none. */
static void run_round(uint8_t first, uint8_t second)
{
    now_ns += BACKOFF_MAX_NS;
    search();
    raft_set asked = 0;
    for (uint8_t host = 1; host <= HOSTS; host++) {
        asked |= set_has(receive_requests(host), 3) ? set_of(host) : 0;
    }
    reply(1, 1);
    if (first != 0 && set_has(asked, first)) {
        reply(3, first);
    }
    if (second != 0 && set_has(asked, second)) {
        reply(3, second);
    }
}

/* Node 3 has restarted at host 4 and then at host 5, and the client has followed the reports. */
static int open_after_two_restarts(void **state)
{
    (void)open_confirmed(state);
    reply(3, 3);
    hosts[3] = 5;
    list.index++;
    for (uint32_t i = 0; i < 3; i++) {
        run_round(5, 0);
    }
    assert_true(is_at(3, 5));
    return 0;
}

static void late_name_does_not_take_the_client_from_a_node_that_answers(void **)
{
    name_gives(3, 4);
    assert_true(is_at(3, 5));
    assert_int_equal(receive_requests(4), 1u << 3);
    for (uint32_t i = 0; i < 10; i++) { /* Nor does an outage of the node. */
        run_round(i < 8 ? 0 : 5, 0);
        assert_true(is_at(3, 5));
    }
    now_ns += BACKOFF_MAX_NS;
    search();
    assert_int_not_equal(receive_requests(5), 0);
    assert_int_equal(receive_requests(4), 0);
}

static void two_caches_that_disagree_do_not_move_the_client(void **)
{
    for (uint32_t i = 0; i < 12; i++) {
        name_gives(3, (uint8_t)(3 + i % 3));
        assert_true(is_at(3, 5));
        run_round(i % 4 == 0 ? 5 : 0, 0);
        assert_true(is_at(3, 5));
    }
}

/* The nodes still report host 5. */
static void client_follows_a_name_at_which_the_member_has_restarted(void **)
{
    name_gives(3, 3);
    name_gives(3, 4);
    run_round(0, 0);
    incarnation++;
    reply(3, 3); /* The name no longer has this address. */
    assert_true(is_at(3, 5));
    reply(3, 4);
    assert_true(is_at(3, 4));
}

static void name_of_an_old_machine_counts_only_when_the_member_stays_silent(void **)
{
    name_gives(3, 4);
    assert_int_equal(receive_requests(4), 1u << 3);
    reply(3, 4);
    for (uint32_t i = 0; i < 8; i++) { /* Every other reply of the member is lost. */
        run_round(4, i % 2 == 0 ? 0 : 5);
        assert_true(is_at(3, 5));
    }
    for (uint32_t i = 0; i < IDENTITY_PATIENCE_NS / IDENTITY_WAIT_MAX_NS; i++) {
        run_round(4, 0);
    }
    assert_true(is_at(3, 4));
}

static void client_returns_from_a_name_to_the_reported_address(void **)
{
    name_gives(3, 4);
    for (uint32_t i = 0; i < 2 * IDENTITY_PATIENCE_NS / IDENTITY_WAIT_MAX_NS; i++) {
        run_round(0, 0);
    }
    const struct wire_members_reply own = list;
    list = (struct wire_members_reply){.level = LEVEL_MEMBERS, .empty = true};
    reply(3, 4); /* A node with an empty log gives no address for itself. */
    assert_true(is_at(3, 4));
    list = own;
    for (uint32_t i = 0; i < 3; i++) {
        run_round(5, 0);
    }
    assert_true(is_at(3, 5));
}

static void name_replaces_an_address_that_has_never_answered(void **)
{
    name_gives(3, 4);
    assert_true(is_at(3, 4));
}

/* Behind forwarded ports only the name shows where a node is. */
static void client_looks_for_a_follower_whose_name_has_changed(void **)
{
    reply(3, 3);
    elect_node_1();
    name_gives(3, 4);
    (void)receive_requests(4); /* It does not run there yet. */
    for (uint32_t i = 0; i < 2; i++) {
        now_ns += MEMBERS_REFRESH_NS;
        (void)client_poll(client, now_ns);
        assert_int_not_equal(receive_requests(1), 0);
        reply(1, 1);
    }
    assert_int_equal(receive_requests(4), 1u << 3);
    incarnation++;
    hosts[3] = 4;
    reply(3, 4);
    assert_true(is_at(3, 4));
    (void)receive_requests(2);
    now_ns += MEMBERS_REFRESH_NS;
    (void)client_poll(client, now_ns);
    assert_int_equal(receive_requests(2), 0); /* The search has ended. */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(late_name_does_not_take_the_client_from_a_node_that_answers,
                                        open_after_two_restarts, close_client),
        cmocka_unit_test_setup_teardown(two_caches_that_disagree_do_not_move_the_client,
                                        open_after_two_restarts, close_client),
        cmocka_unit_test_setup_teardown(client_follows_a_name_at_which_the_member_has_restarted,
                                        open_after_two_restarts, close_client),
        cmocka_unit_test_setup_teardown(
            name_of_an_old_machine_counts_only_when_the_member_stays_silent,
            open_after_two_restarts, close_client),
        cmocka_unit_test_setup_teardown(client_returns_from_a_name_to_the_reported_address,
                                        open_after_two_restarts, close_client),
        cmocka_unit_test_setup_teardown(name_replaces_an_address_that_has_never_answered,
                                        open_confirmed, close_client),
        cmocka_unit_test_setup_teardown(client_looks_for_a_follower_whose_name_has_changed,
                                        open_confirmed, close_client),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
