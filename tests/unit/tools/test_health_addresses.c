/* test_health_addresses.c: nodes that are silent, or are not where a configuration file says. */
#include "engine/tools/health/health.h"

#include "tests/support/answers.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"
#include "tests/unit/tools/health_fixture.h"

#include <string.h>

static void silent_cluster_is_reported_with_the_addresses_asked(void **state)
{
    (void)state;
    struct world w = sound();
    w.config.node_count = VOTERS_MAX;
    for (uint32_t i = 0; i < VOTERS_MAX; i++) {
        w.config.nodes[i].id = (uint8_t)(i + 1);
        w.config.nodes[i].address = (struct nic_address){.ip = IP_V4(0xc8c8c8c8), .port = 50000};
        w.answers[i].reachable = false;
    }
    w.config.nodes[VOTERS_MAX - 1].address =
        (struct nic_address){.ip = IP_V4(0x7f000001), .port = 7003};
    judge(&w);
    assert_false(w.health.available);
    assert_true(has_note(&w, "no node answers at 200.200.200.200:50000, "));
    assert_true(has_note(&w, "127.0.0.1:7003: a firewall blocks UDP, no node runs there, or it has "
                             "another [cluster] id"));
    assert_false(has_note(&w, "no leader"));
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line), "`thole start -c FILE --node N`"));
    assert_null(strstr(line, "more"));
    w.answers[1].pid = 4711; /* A node runs on this machine. */
    judge(&w);
    assert_true(has_note(&w, "127.0.0.1:7003"));
    assert_false(has_note(&w, "no node runs there"));
    assert_true(has_note(&w, "its process 4711"));
    w.answers[0].reachable = true;
    judge(&w);
    assert_true(has_note(&w, "no leader"));
    assert_false(has_note(&w, "no node answers"));
}

static void cluster_with_a_silent_voter_is_available_but_not_healthy(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[2] = (struct node_answer){0};
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_true(has_note(&w, "node 3 does not answer"));
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line), "degraded: 2 of 3 nodes answer; node 3"));
}

static void line_counts_no_notes_that_another_one_implies(void **state)
{
    (void)state;
    struct world w = sound();
    char line[HEALTH_LINE_BYTES];
    w.answers[2] = (struct node_answer){.probe = ANSWER_PROBE_REFUSED};
    for (uint32_t i = 0; i < 2; i++) { /* A first start. */
        w.answers[i].status.bootstrapped = false;
        w.answers[i].status.accepts_proposals = false;
    }
    w.answers[1].status.waiting = 1u << 3;
    judge(&w);
    assert_int_equal(w.health.note_count, 2);
    assert_string_equal(health_line(&w.health, line),
                        "unavailable: 2 of 3 nodes answer; node 3 does not answer: start it with "
                        "`thole start -c FILE --node 3`. If it runs, a firewall rejects UDP");
    w.config.node_count = 1; /* A cluster of one, whose process is stopped. */
    w.answers[0] = (struct node_answer){.pid = 77, .stopped = true};
    judge(&w);
    assert_string_equal(health_line(&w.health, line),
                        "unavailable: 0 of 1 nodes answer; node 1 does not answer: its process 77 "
                        "is stopped; resume it with `kill -CONT 77`");
    w = sound(); /* Two of three are down: the second one is not implied. */
    w.answers[0] = w.answers[1] = (struct node_answer){.probe = ANSWER_PROBE_REFUSED};
    judge(&w);
    assert_non_null(strstr(health_line(&w.health, line), "rejects UDP (1 more: `thole status`)"));
}

static void silent_node_with_a_running_process_need_not_be_started(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[2] = (struct node_answer){0};
    judge(&w);
    assert_true(has_note(&w,
                         "node 3 does not answer: start it with `thole start -c FILE --node 3`, or "
                         "check why it hangs"));
    w.answers[2].pid = 77;
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    assert_true(
        has_note(&w, "node 3 does not answer, but its process 77 runs and has its log open: it "
                     "started 0 s ago and may still be reading the log; otherwise check its disk"));
    assert_false(has_note(&w, "thole start"));
    w.answers[2].age_s = 3600;
    judge(&w);
    assert_true(has_note(&w, "runs and has its log open: check its disk"));
    w.answers[2].stopped = true;
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(
        &w, "node 3 does not answer: its process 77 is stopped; resume it with `kill -CONT 77`"));
}

static void overload_is_a_warning_and_explains_lost_tests_of_paths(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].tests = (struct answer_tests){.is_lossy = true, .lossy_peers = set_of(1)};
    w.answers[2].tests.unreached_peers = set_of(2);
    report_set(&w.answers[1].report, REPORT_overloaded, 1);
    judge(&w);
    assert_true(w.health.healthy);
    assert_true(w.health.found[FINDING_overloaded]);
}

static void line_names_overload_for_any_silent_node_that_may_run(void **state)
{
    (void)state;
    static const struct node_answer silent[] = {
        {.has_overload_mark = true},
        {.has_overload_mark = true, .pid = 77},
        {.pid = 77, .was_asked_with_key = true},
        {.probe = ANSWER_PROBE_NO_REPLY},
        {.group = ANSWER_GROUP_SILENT},
    };
    char line[HEALTH_LINE_BYTES];
    for (size_t k = 0; k < sizeof silent / sizeof silent[0]; k++) {
        struct world w = sound();
        for (uint32_t i = 0; i < NODES; i++) {
            w.answers[i] = silent[k];
            judge(&w);
            assert_true(w.health.found[FINDING_node_silent]);
            assert_int_equal(w.health.found[FINDING_overloaded], silent[k].has_overload_mark);
            assert_non_null(strstr(health_line(&w.health, line), "overloaded"));
            assert_false(has_note(&w, "kill"));
        }
    }
}

static void node_of_the_file_that_is_no_member_is_named_running_or_not(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[0].status.voters = 1u << 1 | 1u << 2;
    w.answers[1].status.voters = 1u << 1 | 1u << 2;
    w.answers[2] = (struct node_answer){0};
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_true(w.health.mismatch);
    assert_true(has_note(&w, "in this file, but not a member of the cluster: node 3"));
    assert_int_equal(w.health.note_count, 1);
    w.answers[2] = (struct node_answer){.reachable = true, .status = {.voters = VOTERS}};
    judge(&w);
    assert_true(has_note(&w,
                         "node 3 has other members (nodes 1, 2, 3) than the other nodes (nodes 1, "
                         "2): correct its configuration file"));
}

static void file_with_other_members_than_the_other_files_is_a_mismatch(void **state)
{
    (void)state;
    struct world w = sound(); /* A first start; node 1's file lists node 1 alone. */
    for (uint32_t i = 0; i < NODES; i++) {
        w.answers[i].status.bootstrapped = false;
        w.answers[i].status.accepts_proposals = false;
    }
    w.answers[0].status.voters = 1u << 1;
    w.answers[0].status.leader = 0;
    w.answers[0].status.strangers = 1u << 2 | 1u << 3;
    w.answers[1].status.waiting = 1u << 1;
    judge(&w);
    assert_false(w.health.available);
    assert_true(w.health.mismatch);
    char line[HEALTH_LINE_BYTES];
    assert_string_equal(
        health_line(&w.health, line),
        "unavailable: 3 of 3 nodes answer; node 1 has other members (node 1) than "
        "the other nodes (nodes 1, 2, 3): correct its configuration file and restart "
        "it (1 more: `thole status`)");
    w.config.node_count = 1; /* By node 1's own file. */
    judge(&w);
    assert_false(w.health.healthy);
    assert_true(w.health.mismatch);
    assert_true(has_note(&w, "the members differ: node 1 is a member for nodes 2, 3, which this "
                             "file does not list"));
}

static void node_that_sends_from_an_unexpected_address_is_named_with_it(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[2] = (struct node_answer){0};
    report_set_elsewhere(&w.answers[0].report, 3, (struct nic_address){IP_V4(0x7f000001), 7013});
    judge(&w);
    assert_true(w.health.mismatch);
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line),
                           "the addresses differ: node 3 sends from 127.0.0.1:7013"));
    (void)snprintf(w.config.nodes[2].host, sizeof w.config.nodes[2].host, "db3");
    judge(&w);
    assert_true(w.health.found[FINDING_addresses_differ]);
    assert_false(w.health.mismatch); /* Node 1 looks the name up again, so waiting may help. */
}

static struct nic_address address_of(uint16_t port)
{
    return (struct nic_address){.ip = IP_V4(0x7f000001), .port = port};
}

/* Every node has the right address of every node. */
static struct world addressed(void)
{
    struct world w = sound();
    for (uint32_t i = 0; i < NODES; i++) {
        w.config.nodes[i].address = address_of((uint16_t)(7001 + i));
        for (uint32_t k = 0; k < NODES; k++) {
            report_set_address(&w.answers[i].report, (uint8_t)(k + 1),
                               address_of((uint16_t)(7001 + k)));
        }
    }
    return w;
}

static void wrong_address_in_a_followers_file_is_named_while_the_leader_serves(void **state)
{
    (void)state;
    struct world w = addressed();
    judge(&w);
    assert_true(w.health.healthy);
    report_set_address(&w.answers[0].report, 3, address_of(7013));
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_true(w.health.mismatch);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "node 3 sends from 127.0.0.1:7003, but the file of node 1 has "
                             "127.0.0.1:7013 for it"));
    report_set_elsewhere(&w.answers[1].report, 3, address_of(7013)); /* The same mismatch again. */
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    w.config.nodes[2].host[0] = 'd'; /* A host name, which is resolved again: waiting may help. */
    judge(&w);
    assert_false(w.health.healthy);
    assert_false(w.health.mismatch);
    w = addressed();
    report_set_address(&w.answers[0].report, 3, (struct nic_address){0});
    judge(&w);
    assert_true(w.health.healthy);
}

static void wrong_address_in_this_file_explains_a_silent_node(void **state)
{
    (void)state;
    struct world w = addressed();
    w.answers[2] = (struct node_answer){0};
    judge(&w);
    assert_false(w.health.mismatch);
    w.config.nodes[2].address = address_of(7013);
    judge(&w);
    assert_true(w.health.mismatch);
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line),
                           "this file has 127.0.0.1:7013 for node 3, but the file of node 2, "
                           "the leader, has 127.0.0.1:7003: correct the wrong one"));
    assert_null(strstr(line, "more"));
}

static void voter_that_answers_but_does_not_follow_is_named(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[2].status.leader = 0; /* It receives nothing from the leader. */
    w.answers[2].status.role = WIRE_CANDIDATE;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_false(w.health.mismatch);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "node 3 hears no leader"));
    w.answers[2].status = w.answers[0].status;
    w.answers[2].status.term = 4;
    w.answers[2].status.leader = 1;
    judge(&w);
    assert_true(has_note(&w, "node 3 follows node 1 in term 4, not node 2 in term 5"));
    w.answers[2].status.role = WIRE_LEADER;
    w.answers[2].status.leader = 3;
    judge(&w);
    assert_int_equal(w.health.leader, 2);
    assert_true(has_note(&w, "node 3 believes that it leads, in the older term 4"));
    w.answers[2].status = w.answers[0].status;
    set_fact(&w.answers[1], REPORT_peers_unheard, 1u << 3);
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "node 3 follows, but its answers do not reach node 2, the leader"));
    w.answers[0].report = w.answers[1].report; /* A follower's report does not count. */
    set_fact(&w.answers[1], REPORT_peers_unheard, 0);
    judge(&w);
    assert_true(w.health.healthy);
}

static void voter_without_an_address_in_the_file_is_named(void **state)
{
    (void)state;
    struct world w = sound();
    for (uint32_t i = 0; i < NODES; i++) {
        w.answers[i].status.voters = VOTERS | 1u << 9;
    }
    judge(&w);
    assert_false(w.health.healthy);
    assert_true(has_note(&w, "no address for node 9"));
}

static void leader_that_the_file_does_not_list_is_named(void **state)
{
    (void)state;
    struct world w = sound();
    w.config.nodes[1] = w.config.nodes[2]; /* Node 2, which leads, is not in the file. */
    w.answers[1] = w.answers[2];
    w.config.node_count = 2;
    judge(&w);
    assert_false(w.health.available);
    assert_int_equal(w.health.leader, 0);
    assert_int_equal(w.health.unknown_leader, 2);
    assert_true(has_note(&w, "other nodes follow node 2 as their leader"));
    assert_false(has_note(&w, "no leader"));
    w.answers[0].status.term = 6; /* A newer term without a known leader. */
    w.answers[0].status.leader = 0;
    judge(&w);
    assert_int_equal(w.health.unknown_leader, 0);
    assert_true(has_note(&w, "no leader"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(silent_cluster_is_reported_with_the_addresses_asked),
        cmocka_unit_test(cluster_with_a_silent_voter_is_available_but_not_healthy),
        cmocka_unit_test(line_counts_no_notes_that_another_one_implies),
        cmocka_unit_test(silent_node_with_a_running_process_need_not_be_started),
        cmocka_unit_test(overload_is_a_warning_and_explains_lost_tests_of_paths),
        cmocka_unit_test(line_names_overload_for_any_silent_node_that_may_run),
        cmocka_unit_test(node_of_the_file_that_is_no_member_is_named_running_or_not),
        cmocka_unit_test(file_with_other_members_than_the_other_files_is_a_mismatch),
        cmocka_unit_test(node_that_sends_from_an_unexpected_address_is_named_with_it),
        cmocka_unit_test(wrong_address_in_a_followers_file_is_named_while_the_leader_serves),
        cmocka_unit_test(wrong_address_in_this_file_explains_a_silent_node),
        cmocka_unit_test(voter_that_answers_but_does_not_follow_is_named),
        cmocka_unit_test(voter_without_an_address_in_the_file_is_named),
        cmocka_unit_test(leader_that_the_file_does_not_list_is_named),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
