/* test_client_members.c: a client learns the members and their addresses from the nodes. */
#include "tests/unit/client/members_fixture.h"

static void client_learns_a_leader_that_its_file_lacks(void **state)
{
    (void)state;
    list.voters = 0x1e;
    now_ns += MEMBERS_SEARCH_NS;
    assert_false(client_follow_hint(client, client_leader(client), 4, now_ns));
    assert_int_equal(receive_requests(2), 1u << 2);
    reply(2, 2);
    assert_int_equal(known_members(), 0x1e);
    assert_true(is_at(4, 4));
    assert_true(client_follow_hint(client, client_leader(client), 4, now_ns));
    assert_int_equal(client_leader(client), 4);
}

static void client_follows_a_node_that_is_silent_and_answers_at_the_reported_address(void **state)
{
    (void)state;
    reply(3, 3);
    hosts[3] = 5;
    list.index++;
    reply(1, 1);
    search(); /* Node 3 was heard since the last search. */
    assert_int_equal(receive_requests(5), 0);
    search();
    assert_int_equal(receive_requests(5), 1u << 3);
    assert_true(is_at(3, 3));
    tokens[4] = tokens[5];
    reply(3, 4); /* No node has reported this address. */
    assert_true(is_at(3, 3));
    reply(3, 5);
    assert_true(is_at(3, 5));
}

/* Node 3 leaves the list and returns. Returns how often that restarts the check of groups. */
static uint64_t leave_and_return(bool has_new_process)
{
    const uint64_t before = client_counters(client)->processes_met;
    list.voters = 0x06;
    list.index++;
    reply(1, 1);
    if (has_new_process) {
        stores[3]++;
        reply(3, 3);
    }
    list.voters = 0x0e;
    list.index++;
    reply(1, 1);
    return client_counters(client)->processes_met - before;
}

static void returning_member_counts_once_for_each_of_its_processes(void **state)
{
    (void)state;
    reply(3, 3);
    assert_int_equal(leave_and_return(false), 1);
    assert_int_equal(leave_and_return(false), 0);
    assert_int_equal(leave_and_return(true), 1);
}

/* The replaced node repeats the new list, but gives its own address for its id. */
static void client_finds_a_member_although_the_node_that_it_replaced_answers_last(void **state)
{
    (void)state;
    const uint64_t old_store = stores[3];
    stores[3] = 200;
    hosts[3] = 5;
    list.index++;
    reply(1, 1);
    hosts[3] = 3;
    replaced_store = old_store;
    reply(3, 3);
    search();
    assert_int_equal(receive_requests(5), 1u << 3);
    hosts[3] = 5;
    reply(3, 5);
    assert_true(is_at(3, 5));
}

static void client_looks_for_a_follower_that_has_moved_while_the_leader_answers(void **state)
{
    (void)state;
    reply(3, 3);
    hosts[3] = 5;
    elect_node_1();
    for (uint32_t i = 0; i < 2; i++) {
        now_ns += MEMBERS_REFRESH_NS;
        (void)client_poll(client, now_ns);
        assert_int_not_equal(receive_requests(1), 0);
        reply(1, 1);
    }
    assert_int_equal(receive_requests(5), 1u << 3);
    reply(3, 5);
    assert_true(is_at(3, 5));
    (void)receive_requests(2);
    now_ns += MEMBERS_REFRESH_NS;
    (void)client_poll(client, now_ns);
    assert_int_equal(receive_requests(2), 0); /* The search has ended. */
}

static void client_keeps_a_forwarded_port_also_while_the_node_is_silent(void **state)
{
    (void)state;
    hosts[3] = 5;
    reply(3, 3);
    for (uint32_t i = 0; i < 3; i++) {
        search();
        reply(1, 1);
        assert_int_equal(receive_requests(3), 1u << 3);
        assert_int_equal(receive_requests(5), 0);
    }
    assert_true(is_at(3, 3));
}

/* The node at host 3 looks like a forwarded port of host 5, but runs on a copy of the disk. */
static void leave_silent_copy(uint8_t leader)
{
    char text[NIC_ADDRESS_BYTES];
    hosts[3] = 5;
    reply(3, 3);
    search();
    list.leader = leader;
    logged = nic_address_text(nic_of(1)->self, text);
    reply(1, 1);
    search();
    assert_int_equal(receive_requests(5), 1u << 3);
    logged = nic_address_text(nic_of(5)->self, text);
    reply(3, 5);
    assert_true(is_at(3, 5));
}

static void client_leaves_a_silent_copy_if_the_leader_runs_where_its_log_expects_it(void **state)
{
    (void)state;
    leave_silent_copy(1);
}

static void client_leaves_a_silent_copy_of_the_leader_that_a_follower_names(void **state)
{
    (void)state;
    leave_silent_copy(3);
}

static void client_does_not_presume_a_removed_node_to_lead(void **state)
{
    (void)state;
    list.voters = 0x0a;
    reply(1, 1);
    assert_int_equal(known_members(), 0x0a);
    assert_true(client_has_node(client, 2));
    for (uint32_t i = 0; i < 4; i++) {
        search();
        assert_int_not_equal(client_leader(client), 2);
    }
    list.voters = 0x0e; /* It is added again. */
    list.index++;
    reply(1, 1);
    assert_int_equal(known_members(), 0x0e);
}

static void older_list_counts_only_from_the_leader_if_that_answers(void **state)
{
    (void)state;
    list.voters = 0x0a;
    list.index++;
    list.committed = false;
    reply(1, 1);
    reply(3, 3);
    list.voters = 0x0e;
    list.index--;
    list.leader = 3;
    reply(2, 2);
    assert_int_equal(known_members(), 0x0a);
    reply(3, 3);
    assert_int_equal(known_members(), 0x0e);
}

static void list_that_is_not_requested_or_of_no_running_cluster_changes_nothing(void **state)
{
    (void)state;
    list.voters = 0x12;
    tokens[1]--;
    reply(1, 1);
    tokens[1]++;
    list.bootstrapped = false;
    reply(1, 1);
    assert_int_equal(known_members(), 0x0e);
}

static void client_leaves_an_earlier_node_with_the_id_of_a_member(void **state)
{
    (void)state;
    hosts[3] = 5;
    stores[3] = 203;
    list.index++;
    reply(1, 1);
    for (uint32_t i = 0; i < 2; i++) { /* The earlier node answers all the time. */
        hosts[3] = 3;
        stores[3] = 103;
        list.index--;
        reply(3, 3);
        client_set_leader(client, 3);
        assert_int_not_equal(client_ready_ns(client), 0);
        list.index++;
        search();
    }
    assert_int_equal(receive_requests(5), 1u << 3);
    hosts[3] = 5;
    stores[3] = 203;
    reply(3, 5);
    assert_true(is_at(3, 5));
    client_set_leader(client, 3);
    assert_int_equal(client_ready_ns(client), 0);
}

static void addresses_count_only_from_a_node_that_runs_where_its_log_expects_it(void **state)
{
    (void)state;
    char own[NIC_ADDRESS_BYTES];
    list.voters = 0x1e;
    logged = "10.9.9.9:7001";
    reply(1, 1);
    assert_false(client_has_node(client, 4));
    logged = nic_address_text(nic_of(1)->self, own);
    reply(1, 1);
    assert_true(is_at(4, 4));
}

static void idle_client_asks_the_leader_and_all_nodes_when_that_is_silent(void **state)
{
    (void)state;
    elect_node_1();
    for (uint32_t i = 0; i < 60; i++) { /* The backoff stretches the later waits. */
        now_ns += i < 4 ? MEMBERS_REFRESH_NS : BACKOFF_MAX_NS;
        (void)client_poll(client, now_ns);
        assert_int_not_equal(receive_requests(1), 0);
        assert_int_equal(receive_requests(2) != 0, i > 0);
        (void)receive_requests(3);
    }
    assert_true(client_is_unanswered(client));
    reply(2, 2);
    assert_false(client_is_unanswered(client));
}

static void member_does_not_count_as_silent_because_the_client_changes_its_id(void **state)
{
    (void)state;
    const uint64_t log_id = list.log_id;
    list.log_id = log_id + 1; /* Node 1 is a stray node. */
    reply(1, 1);
    client_set_id(client, CLIENT + 1000);
    list.log_id = log_id;
    reply(2, 2);
    assert_int_equal(log_identity_answering(client_log(client)), 0x06);
    tokens[3] += 1000; /* A reply to another request of the former id. */
    reply(3, 3);
    assert_int_equal(client_wire_counters(client)->wrong_boot, 1);
    tokens[3] -= 1000;
    reply(3, 3);
    assert_int_equal(client_log(client)->log.log_id, log_id);
}

/* Nodes 1 and 2 serve another log. Node 3 answers only in the last round, and behind them. */
static void member_does_not_count_as_silent_while_its_reply_is_in_the_port(void **state)
{
    (void)state;
    const uint32_t rounds = IDENTITY_PATIENCE_NS / IDENTITY_WAIT_MAX_NS;
    for (uint32_t round = 0; round <= rounds; round++) {
        client_set_leader(client, 1);
        list.log_id++;
        send_reply(1, 1);
        send_reply(2, 2);
        list.log_id--;
        if (round == rounds) {
            send_reply(3, 3);
        }
        (void)client_poll(client, now_ns);
        assert_int_equal(client_log(client)->log.log_id, list.log_id);
        assert_int_equal(receive_requests(3), round > 0 ? 1u << 3 : 0);
        now_ns += IDENTITY_WAIT_MAX_NS;
    }
}

/* Nodes 1 and 2 serve another log, and node 3 is probed at host 5. The node there answers with this
 * store, and with this log and list. Returns whether the client still uses its first log. */
static bool keeps_log_beside(uint64_t store, struct wire_members_reply answer)
{
    const struct wire_members_reply own = list;
    for (uint32_t round = 0; round < 2 * IDENTITY_PATIENCE_NS / IDENTITY_WAIT_MAX_NS; round++) {
        now_ns += IDENTITY_WAIT_MAX_NS;
        search();
        list.log_id = 999;
        reply(1, 1);
        reply(2, 2);
        (void)receive_requests(3);
        if (receive_requests(5) != 0) {
            list = answer;
            replaced_store = store;
            reply(3, 5);
        }
        list = own;
    }
    return client_log_number(client) == 1;
}

/* The nodes report that node 3 has moved to host 5. */
static int open_with_moved_node(void **state)
{
    (void)open_confirmed(state);
    hosts[3] = 5;
    list.leader = 1;
    reply(1, 1);
    return 0;
}

static void lagging_member_at_a_new_address_keeps_the_client_at_its_log(void **state)
{
    (void)state;
    struct wire_members_reply older = list;
    older.index--;
    assert_true(keeps_log_beside(stores[3], older));
    assert_true(is_at(3, 3));
    older.empty = true; /* Its disk was wiped. */
    assert_false(keeps_log_beside(stores[3], older));
}

static void another_store_at_a_new_address_does_not_keep_the_client(void **state)
{
    (void)state;
    assert_false(keeps_log_beside(stores[3] + 1000, list));
}

static void another_log_at_a_new_address_does_not_keep_the_client(void **state)
{
    (void)state;
    struct wire_members_reply other = list;
    other.index--;
    other.log_id++;
    assert_false(keeps_log_beside(stores[3], other));
}

/* It has not seen that node follow, so the answer shows no change of the role. */
static void client_asks_a_leader_other_than_the_presumed_one_for_its_term(void **state)
{
    (void)state;
    assert_int_not_equal(client_leader(client), 3);
    (void)receive_requests(3);
    list.leader = 3;
    statuses_due = 1;
    reply(3, 3);
    (void)receive_requests(3);
    assert_int_equal(statuses_due, 0);
}

/* Node 1 sends a frame under this incarnation. Returns whether the client has met a new process. */
static bool meets_process(uint64_t sender_incarnation, struct wire_frame frame)
{
    const uint64_t before = client_counters(client)->processes_met;
    const uint64_t accepted = client_wire_counters(client)->ok;
    incarnation = sender_incarnation;
    send_frame(1, 1, frame);
    (void)client_poll(client, now_ns);
    assert_int_equal(client_wire_counters(client)->ok, accepted + 1);
    return client_counters(client)->processes_met != before;
}

static struct wire_frame status_of_term(uint64_t term)
{
    return (struct wire_frame){
        .header.kind = WIRE_STATUS_REPLY,
        .status_reply = {.role = WIRE_LEADER, .leader = 1, .term = term, .voters = list.voters}};
}

/* Node 1 leads in term 7, under incarnation 5. */
static int open_admitted(void **state)
{
    (void)open_confirmed(state);
    elect_node_1();
    assert_true(client_lacks_admission(client));
    assert_false(meets_process(5, status_of_term(7)));
    assert_int_equal(client_admission(client), wire_first_admission(7));
    return 0;
}

static void restarted_leader_has_another_admission_number(void **)
{
    assert_true(meets_process(6, (struct wire_frame){.header.kind = WIRE_TRIM_REPLY}));
    assert_true(client_lacks_admission(client));
    replaced_store = stores[1] + 50; /* Its incarnation is lower, but of another store. */
    assert_true(meets_process(1, status_of_term(2)));
    assert_int_equal(client_admission(client), wire_first_admission(2));
}

static void late_frame_of_an_earlier_incarnation_only_renews_the_claim(void **)
{
    const uint64_t met = client_counters(client)->processes_met;
    assert_false(meets_process(4, status_of_term(6)));
    assert_int_equal(receive_requests(1), 1u << 1);
    incarnation = 5;
    reply(1, 1);
    assert_true(client_await_leader(client, now_ns));
    assert_int_equal(client_counters(client)->processes_met, met);
    assert_int_equal(client_admission(client), wire_first_admission(7));
}

static void claim_shows_that_a_node_has_restarted_on_an_old_disk(void **)
{
    const uint64_t met = client_counters(client)->processes_met;
    const uint64_t sent_ns = ++now_ns;
    assert_false(meets_process(3, status_of_term(2)));
    assert_false(client_await_leader(client, now_ns));
    assert_int_equal(receive_requests(1), 1u << 1);
    reply(1, 1);
    assert_int_equal(client_counters(client)->processes_met, met + 1);
    assert_true(client_had_restarted(client, 1u << 1, sent_ns));
    assert_true(client_await_leader(client, now_ns));
    assert_true(client_lacks_admission(client));
    assert_false(meets_process(3, status_of_term(2)));
    assert_int_equal(client_admission(client), wire_first_admission(2));
}

static void busy_leader_on_an_old_disk_lowers_the_admission_number(void **)
{
    const struct wire_frame busy = {.header.kind = WIRE_REPLY,
                                    .reply = {.status = WIRE_BUSY,
                                              .first_sequence = 1,
                                              .record_count = 1,
                                              .detail = wire_first_admission(2)}};
    assert_true(meets_process(3, busy));
    assert_int_equal(client_admission(client), wire_first_admission(2));
}

/* Otherwise a member and an old copy of its disk would hold the client for as long as both run. */
static void reply_to_a_probe_lowers_no_incarnation(void **)
{
    const struct wire_frame reply = {
        .header = {.kind = WIRE_MEMBERS_REPLY, .token = tokens[1] + PROBE_TOKEN}};
    assert_false(meets_process(3, reply));
    assert_int_equal(client_admission(client), wire_first_admission(7));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(client_learns_a_leader_that_its_file_lacks, open_confirmed,
                                        close_client),
        cmocka_unit_test_setup_teardown(
            client_follows_a_node_that_is_silent_and_answers_at_the_reported_address,
            open_confirmed, close_client),
        cmocka_unit_test_setup_teardown(
            client_looks_for_a_follower_that_has_moved_while_the_leader_answers, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(client_keeps_a_forwarded_port_also_while_the_node_is_silent,
                                        open_confirmed, close_client),
        cmocka_unit_test_setup_teardown(
            client_leaves_a_silent_copy_if_the_leader_runs_where_its_log_expects_it, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(
            client_leaves_a_silent_copy_of_the_leader_that_a_follower_names, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(client_does_not_presume_a_removed_node_to_lead,
                                        open_confirmed, close_client),
        cmocka_unit_test_setup_teardown(older_list_counts_only_from_the_leader_if_that_answers,
                                        open_confirmed, close_client),
        cmocka_unit_test_setup_teardown(
            list_that_is_not_requested_or_of_no_running_cluster_changes_nothing, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(client_leaves_an_earlier_node_with_the_id_of_a_member,
                                        open_confirmed, close_client),
        cmocka_unit_test_setup_teardown(
            addresses_count_only_from_a_node_that_runs_where_its_log_expects_it, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(
            idle_client_asks_the_leader_and_all_nodes_when_that_is_silent, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(
            member_does_not_count_as_silent_because_the_client_changes_its_id, open_client,
            close_client),
        cmocka_unit_test_setup_teardown(
            member_does_not_count_as_silent_while_its_reply_is_in_the_port, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(
            client_finds_a_member_although_the_node_that_it_replaced_answers_last, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(returning_member_counts_once_for_each_of_its_processes,
                                        open_confirmed, close_client),
        cmocka_unit_test_setup_teardown(lagging_member_at_a_new_address_keeps_the_client_at_its_log,
                                        open_with_moved_node, close_client),
        cmocka_unit_test_setup_teardown(another_store_at_a_new_address_does_not_keep_the_client,
                                        open_with_moved_node, close_client),
        cmocka_unit_test_setup_teardown(another_log_at_a_new_address_does_not_keep_the_client,
                                        open_with_moved_node, close_client),
        cmocka_unit_test_setup_teardown(
            client_asks_a_leader_other_than_the_presumed_one_for_its_term, open_confirmed,
            close_client),
        cmocka_unit_test_setup_teardown(restarted_leader_has_another_admission_number,
                                        open_admitted, close_client),
        cmocka_unit_test_setup_teardown(late_frame_of_an_earlier_incarnation_only_renews_the_claim,
                                        open_admitted, close_client),
        cmocka_unit_test_setup_teardown(claim_shows_that_a_node_has_restarted_on_an_old_disk,
                                        open_admitted, close_client),
        cmocka_unit_test_setup_teardown(busy_leader_on_an_old_disk_lowers_the_admission_number,
                                        open_admitted, close_client),
        cmocka_unit_test_setup_teardown(reply_to_a_probe_lowers_no_incarnation, open_admitted,
                                        close_client),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
