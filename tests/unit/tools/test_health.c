/* test_health.c: what the answers of the nodes mean for the cluster. */
#include "engine/base/fitness.h"
#include "engine/tools/health/health.h"

#include "engine/base/level.h"
#include "tests/support/answers.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"
#include "tests/unit/tools/health_fixture.h"

#include <string.h>

static void faulty_node_is_named_with_the_nodes_it_waits_for(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[0].status = (struct wire_status_reply){.faulty = true, .voters = VOTERS};
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "node 1 is faulty: its log is being repaired"));
    w.answers[0].status.waiting = 1u << 2 | 1u << 3;
    judge(&w);
    assert_true(has_note(
        &w, "node 1 is faulty: its log is being repaired, and waits for an entry of nodes 2, 3"));
}

static void node_that_lost_its_log_end_and_rolled_back_node_are_named(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[0].status.has_threshold = true;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "node 1 has lost the end of its log"));
    w = sound();
    w.answers[1].status.rolled_back = 1u << 3;
    judge(&w);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "the log of node 3 lacks entries that it had acknowledged"));
    w.answers[0].status.rolled_back = 1u << 1; /* Only the leader's report counts. */
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    w.answers[1].reachable = false;
    judge(&w);
    assert_false(w.health.available);
    assert_true(has_note(&w, "the log of node 1 lacks entries that it had acknowledged"));
}

static void cluster_that_cannot_elect_a_leader_names_the_ways_out(void **state)
{
    (void)state;
    struct world w = sound();
    for (uint32_t i = 0; i < w.config.node_count; i++) {
        bool faulty = i == 0;
        w.answers[i].status = (struct wire_status_reply){
            .faulty = faulty, .has_threshold = !faulty, .voters = VOTERS, .term = 5};
    }
    judge(&w);
    assert_false(w.health.available);
    assert_true(has_note(&w, "no node can lead"));
    assert_true(has_note(&w, "--discard-suspect"));
    assert_true(has_note(&w, "node 3 has lost the end of its log"));
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line), "answer; no node can lead: "));
    w.answers[2].status.has_threshold =
        false; /* Its log may end below the others' vote thresholds. */
    judge(&w);
    assert_false(has_note(&w, "no node can lead"));
    assert_true(has_note(&w, "no leader: the logs of 2 of 3 nodes have lost entries"));
    assert_false(has_note(&w, "an election is in progress"));
    w.answers[1].status.has_threshold = false;
    judge(&w);
    assert_true(has_note(&w, "an election is in progress"));
    w.answers[1].status.has_threshold = true;
    w.answers[2].reachable = false; /* It may have the lost entries. */
    judge(&w);
    assert_false(has_note(&w, "no node can lead"));
    assert_true(has_note(&w, "no leader"));
}

static void voters_that_cannot_lead_are_no_election(void **state)
{
    (void)state;
    struct world w = sound();
    for (uint32_t i = 0; i < 3; i++) {
        w.answers[i].status.role = WIRE_FOLLOWER;
        w.answers[i].status.leader = 0;
        set_fact(&w.answers[i], REPORT_unfit, FITNESS_LACKS_SESSIONS);
    }
    judge(&w);
    assert_true(has_note(&w, "none of the voters that answer can lead"));
    assert_false(has_note(&w, "an election is in progress"));
    set_fact(&w.answers[1], REPORT_unfit, FITNESS_FIT);
    judge(&w);
    assert_true(has_note(&w, "an election is in progress"));
}

static void permission_is_advised_only_while_no_node_has_served(void **state)
{
    (void)state;
    struct world w = sound();
    for (uint32_t i = 0; i < 3; i++) {
        w.answers[i].status = (struct wire_status_reply){.role = WIRE_FOLLOWER, .voters = VOTERS};
        set_fact(&w.answers[i], REPORT_unfit, FITNESS_NOT_PERMITTED);
    }
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    assert_true(w.health.found[FINDING_new_log_forbidden]);
    w.answers[2].status.bootstrapped = true;
    set_fact(&w.answers[2], REPORT_unfit, FITNESS_FIT);
    judge(&w);
    assert_false(w.health.found[FINDING_new_log_forbidden]);
    assert_true(w.health.found[FINDING_majority_lost]);
}

static void node_that_serves_with_damaged_entries_is_named(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].status.unrepaired = true;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "node 2 serves, but its log has damaged entries"));
}

static void full_log_names_the_smallest_log_and_the_remedy(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].status.full = true;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "the log is full: appends are refused"));
    assert_true(has_note(&w, "`retention` in [storage]"));
    w.answers[1].status.smallest = 3;
    judge(&w);
    assert_true(has_note(&w, "the log is full (node 3 has the least room): "));
    assert_true(has_note(&w, "restart all nodes, one after the other"));
}

static void leader_without_room_for_its_first_entry_counts_as_a_full_log(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].status.accepts_proposals = false;
    set_log(&w.answers[2], 1000, 1050);
    judge(&w);
    assert_false(w.health.available);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "the log is full (node 3 has the least room)"));
    set_fact(&w.answers[2], REPORT_log_retention_in_force, 500);
    judge(&w);
    assert_true(has_note(&w, "does not accept appends yet"));
}

static void diverged_node_is_named_with_the_remedy(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[2].status.diverged = true;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "the leader lacks entries that node 3 committed: a disk"));
    assert_true(has_note(&w, "replace it, or keep its history"));
    w = sound();
    w.answers[1].status.diverged = true; /* It leads. */
    judge(&w);
    assert_false(w.health.healthy);
    assert_true(
        has_note(&w, "node 2 leads, but lacks entries that other nodes have committed: a disk"));
    assert_int_equal(w.health.diverged, 1u << 2);
    w.answers[1].status.commit_index = 36; /* The commit indexes show which node. */
    w.answers[0].status.commit_index = 36;
    w.answers[2].status.commit_index = 73;
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "the leader lacks entries that node 3 committed: a disk"));
    assert_int_equal(w.health.diverged, 1u << 3);
    w.answers[1].status.diverged = false; /* Node 3 only answered a moment later. */
    judge(&w);
    assert_true(w.health.healthy);
}

static void three_sound_nodes_are_healthy(void **state)
{
    (void)state;
    struct world w = sound();
    judge(&w);
    assert_true(w.health.healthy);
    assert_true(w.health.available);
    assert_int_equal(w.health.leader, 2);
    assert_int_equal(w.health.note_count, 0);
    char line[HEALTH_LINE_BYTES];
    assert_string_equal(health_line(&w.health, line), "healthy: node 2 leads 3 nodes in term 5");
}

static void voter_that_lags_is_named_with_its_commit_index(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].status.commit_index = 1800;
    w.answers[0].status.commit_index = 1800;
    w.answers[2].status.commit_index = 17;
    judge(&w);
    assert_true(w.health.healthy); /* It may have answered before the others. */
    w.answers[2].tests.lags = true;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.note_count, 1);
    assert_true(has_note(&w, "node 3 lags behind: it has 17 of 1800 committed entries"));
    w.answers[1].status.behind = 1u << 3; /* This note replaces that one. */
    judge(&w);
    assert_int_equal(w.health.note_count, 1);
    assert_false(has_note(&w, "lags behind"));
}

static void majority_of_new_logs_beside_an_old_one_names_the_remedy(void **state)
{
    (void)state;
    struct world w = sound(); /* Nodes 2 and 3 were formatted anew; node 1 has the old log. */
    for (uint32_t i = 1; i < NODES; i++) {
        w.answers[i].status.bootstrapped = false;
        w.answers[i].status.accepts_proposals = false;
    }
    w.answers[0].status.leader = 0;
    w.answers[0].status.role = WIRE_CANDIDATE;
    judge(&w);
    assert_false(w.health.available);
    assert_false(w.health.mismatch);
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line),
                           "answer; the logs of nodes 2, 3 are new, but node 1 served before"));
    const char *mounts = strstr(line, "mount");
    assert_non_null(mounts);
    assert_non_null(strstr(mounts, "`thole recover`"));
    assert_false(has_note(&w, "thole backup"));
    w.answers[2].status.bootstrapped = true; /* A single new log leaves a majority. */
    judge(&w);
    assert_false(has_note(&w, "are new"));
}

static void fullest_log_without_retention_is_a_warning_from_80_percent_on(void **state)
{
    (void)state;
    struct world w = sound();
    char line[HEALTH_LINE_BYTES];
    set_log(&w.answers[0], 1000, 799);
    judge(&w);
    assert_int_equal(w.health.warning_count, 0);
    set_log(&w.answers[2], 1000, 910);
    set_fact(&w.answers[0], REPORT_log_used_bytes, 800);
    judge(&w);
    assert_true(w.health.healthy);
    assert_non_null(strstr(health_line(&w.health, line),
                           "in term 5; the log of node 3 is 91 % full: set `retention`"));
    struct world aged = w;
    for (uint32_t i = 0; i < 3; i++) {
        set_fact(&aged.answers[i], REPORT_log_age_in_force, RETENTION_AGE_NS_MIN);
        set_fact(&aged.answers[i], REPORT_log_age_ns, RETENTION_AGE_NS_MIN);
    }
    judge(&aged);
    assert_non_null(strstr(health_line(&aged.health, line), "shorten `retention_age`"));
    set_fact(&w.answers[2], REPORT_log_retention_in_force, 500);
    judge(&w);
    assert_non_null(strstr(w.health.warnings[0].text, "node 1 is 80 % full"));
    set_fact(&w.answers[0], REPORT_log_retention_in_force, 500);
    judge(&w);
    assert_int_equal(w.health.warning_count, 0);
}

/* Only the leader's numbers count: another node's are from the time when it led. */
static void session_names_are_a_warning_when_they_run_out(void **state)
{
    (void)state;
    struct world w = sound();
    char line[HEALTH_LINE_BYTES];
    w.answers[0].names = w.answers[0].names_max = 256;
    w.answers[1].names_max = 10000;
    w.answers[1].names = 7999;
    judge(&w);
    assert_int_equal(w.health.warning_count, 0);
    w.answers[1].names = 8000;
    set_log(&w.answers[2], 1000, 910);
    judge(&w);
    assert_true(w.health.healthy);
    health_line(&w.health, line);
    assert_non_null(strstr(line, "the log of node 3 is 91 % full"));
    assert_non_null(strstr(line, "8000 of 10000 session names"));
    set_fact(&w.answers[1], REPORT_level, LEVEL_FIRST);
    judge(&w);
    assert_false(w.health.found[FINDING_session_names_scarce]);
}

static void leader_that_does_not_answer_does_not_count(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1] = (struct node_answer){0};
    judge(&w);
    assert_int_equal(w.health.leader, 0);
    assert_int_equal(w.health.term, 5);
    assert_false(w.health.available);
    assert_true(has_note(&w, "no leader"));
}

static void leader_of_the_highest_term_counts(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[2].status = w.answers[1].status;
    w.answers[2].status.leader = 3;
    w.answers[2].status.term = 6;
    w.answers[2].status.accepts_proposals = false;
    judge(&w);
    assert_int_equal(w.health.leader, 3);
    assert_int_equal(w.health.term, 6);
    assert_false(w.health.available);
    assert_true(has_note(&w, "does not accept appends yet"));
}

static void first_start_names_the_nodes_it_waits_for(void **state)
{
    (void)state;
    struct world w = sound();
    for (uint32_t i = 0; i < NODES; i++) {
        w.answers[i].status.bootstrapped = false;
    }
    w.answers[1].status.accepts_proposals = false;
    w.answers[1].status.waiting = 1u << 1 | 1u << 3;
    judge(&w);
    assert_false(w.health.available);
    assert_int_equal(w.health.leader, 2);
    assert_true(has_note(&w, "the first start waits for nodes 1, 3:"));
    assert_int_equal(w.health.note_count, 1);
}

static void voter_that_does_not_know_of_the_first_commit_is_not_healthy(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[0].status.bootstrapped = false;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_true(has_note(&w, "node 1 does not know yet"));
}

static void node_with_a_wrong_store_id_and_degraded_node_are_named(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].status.strangers = 1u << 1;
    w.answers[0].status.bootstrapped = false;
    w.answers[2].status.degraded = true;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_true(has_note(&w, "the log of node 1 has another store id"));
    assert_true(has_note(&w, "node 3 is degraded"));
    assert_int_equal(w.health.note_count, 2);
}

static void disk_slowed_on_request_is_healthy(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[2].status.slowed = true;
    w.answers[0].status.slowed = true;
    w.answers[0].reachable = false; /* Its old status does not count. */
    judge(&w);
    assert_true(w.health.slowed == 1u << 3);
    w.answers[0].reachable = true;
    judge(&w);
    assert_true(w.health.healthy);
    assert_true(w.health.slowed == (1u << 3 | 1u << 1));
}

static void disk_without_io_uring_is_reported_and_healthy(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].status.posix = true;
    judge(&w);
    assert_true(w.health.healthy);
    assert_true(w.health.posix == 1u << 2);
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line), "degraded on request: node 2 without"));
    w.answers[1].reachable = false;
    judge(&w);
    assert_true(w.health.posix == 0);
    assert_null(strstr(health_line(&w.health, line), "io_uring"));
}

static void all_faults_at_once_fit_into_the_notes(void **state)
{
    (void)state;
    struct world w = sound();
    w.config.node_count = VOTERS_MAX;
    for (uint32_t i = 0; i < VOTERS_MAX; i++) {
        w.config.nodes[i].id = (uint8_t)(i + 1);
        w.answers[i].reachable = true;
        w.answers[i].status.degraded = true;
        w.answers[i].status.diverged = true;
        w.answers[i].status.unrepaired = true;
    }
    w.answers[1].status.voters = UINT64_MAX & ~1ull;
    w.answers[1].status.strangers = 1ull << 63;
    w.answers[1].status.accepts_proposals = false;
    judge(&w);
    assert_true(w.health.note_count >= VOTERS_MAX + 3);
    assert_true(w.health.note_count <= HEALTH_NOTES_MAX);
    char line[HEALTH_LINE_BYTES];
    assert_true(strlen(health_line(&w.health, line)) < HEALTH_LINE_BYTES);
}

static void node_behind_the_log_start_is_named(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].status.behind = 1u << 3;
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_int_equal(w.health.behind, 1u << 3);
    assert_true(has_note(&w, "node 3 fell behind the log start of node 2"));
    assert_true(has_note(&w, "snapshot"));
    char line[HEALTH_LINE_BYTES];
    assert_non_null(strstr(health_line(&w.health, line), "node 3 fell behind"));
}

static void set_program(struct node_answer *answer, const char *version, uint32_t level_known)
{
    strcpy(answer->version, version);
    set_fact(answer, REPORT_level, min_u32(level_known, LEVEL_SERVED));
    set_fact(answer, REPORT_level_known, level_known);
}

static void node_of_a_version_before_0_9_0_is_the_first_failure(void **)
{
    static const struct {
        const char *version;
        uint32_t level_known;
        bool is_too_old;
    } rows[] = {
        {"", 1, true},       {"0.4.0", 5, true},   {"0.5.0", 6, true},  {"0.8.0", 6, true},
        {"0.9.0", 6, false}, {"0.10.0", 6, false}, {"1.0.0", 7, false}, {"", 6, false},
    };
    for (uint32_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct world w = sound();
        set_program(&w.answers[2], rows[i].version, rows[i].level_known);
        judge(&w);
        assert_int_equal(w.health.healthy, !rows[i].is_too_old);
        w.answers[0].reachable = false;
        judge(&w);
        assert_int_equal(w.health.notes[0].finding,
                         rows[i].is_too_old ? FINDING_version_too_old : FINDING_node_silent);
        assert_true(!rows[i].is_too_old || (has_note(&w, "stop all") && has_note(&w, "node 3")));
    }
}

static void low_level_makes_a_cluster_unavailable_unless_0_9_0_leads(void **)
{
    for (uint32_t level = LEVEL_FIRST; level <= LEVEL_SERVED; level++) {
        struct world w = sound();
        set_program(&w.answers[1], "0.9.0", LEVEL_SERVED);
        set_fact(&w.answers[1], REPORT_level, level);
        judge(&w);
        assert_true(w.health.healthy);
        strcpy(w.answers[1].version, ""); /* The command has not asked for it. */
        judge(&w);
        assert_true(w.health.available);
        strcpy(w.answers[1].version, "0.10.0");
        judge(&w);
        assert_int_equal(w.health.available, level == LEVEL_SERVED);
        assert_int_equal(w.health.found[FINDING_leader_not_ready], level < LEVEL_SERVED);
        assert_int_equal(has_note(&w, "thole trim"), level < LEVEL_SERVED);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(faulty_node_is_named_with_the_nodes_it_waits_for),
        cmocka_unit_test(node_that_lost_its_log_end_and_rolled_back_node_are_named),
        cmocka_unit_test(cluster_that_cannot_elect_a_leader_names_the_ways_out),
        cmocka_unit_test(node_that_serves_with_damaged_entries_is_named),
        cmocka_unit_test(full_log_names_the_smallest_log_and_the_remedy),
        cmocka_unit_test(leader_without_room_for_its_first_entry_counts_as_a_full_log),
        cmocka_unit_test(diverged_node_is_named_with_the_remedy),
        cmocka_unit_test(three_sound_nodes_are_healthy),
        cmocka_unit_test(voter_that_lags_is_named_with_its_commit_index),
        cmocka_unit_test(majority_of_new_logs_beside_an_old_one_names_the_remedy),
        cmocka_unit_test(fullest_log_without_retention_is_a_warning_from_80_percent_on),
        cmocka_unit_test(session_names_are_a_warning_when_they_run_out),
        cmocka_unit_test(node_of_a_version_before_0_9_0_is_the_first_failure),
        cmocka_unit_test(low_level_makes_a_cluster_unavailable_unless_0_9_0_leads),
        cmocka_unit_test(leader_that_does_not_answer_does_not_count),
        cmocka_unit_test(leader_of_the_highest_term_counts),
        cmocka_unit_test(voters_that_cannot_lead_are_no_election),
        cmocka_unit_test(permission_is_advised_only_while_no_node_has_served),
        cmocka_unit_test(first_start_names_the_nodes_it_waits_for),
        cmocka_unit_test(voter_that_does_not_know_of_the_first_commit_is_not_healthy),
        cmocka_unit_test(node_with_a_wrong_store_id_and_degraded_node_are_named),
        cmocka_unit_test(disk_without_io_uring_is_reported_and_healthy),
        cmocka_unit_test(disk_slowed_on_request_is_healthy),
        cmocka_unit_test(all_faults_at_once_fit_into_the_notes),
        cmocka_unit_test(node_behind_the_log_start_is_named),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
