/* test_health_members.c: the health of a cluster whose replicated configuration decides. */
#include "engine/tools/health/health.h"

#include "tests/support/answers.h"
#include "tests/support/cmocka.h"

#include <string.h>

static struct config config;
static struct node_answer answers[NODES_MAX];
static struct health health;

/* Three sound voters, led by node 1, and further sound nodes that are `others`. */
static void begin(uint32_t node_count, enum answer_member others)
{
    config = (struct config){.node_count = node_count};
    for (uint32_t i = 0; i < node_count; i++) {
        config.nodes[i].id = (uint8_t)(i + 1);
        config.nodes[i].given = 1;
        answers[i] = (struct node_answer){
            .reachable = true,
            .member = i < 3 ? ANSWER_VOTER : others,
            .status = {.role = i == 0 ? WIRE_LEADER : WIRE_FOLLOWER,
                       .leader = 1,
                       .durable = true,
                       .bootstrapped = true,
                       .accepts_proposals = i == 0,
                       .term = 5,
                       .voters = 0x0e},
        };
    }
}

static void assert_healthy_with_warning(const char *part)
{
    health_judge(&health, &config, answers);
    assert_true(health.healthy);
    assert_false(health.mismatch);
    assert_int_equal(health.node_count, 3);
    assert_int_equal(health.warning_count, 1);
    assert_non_null(strstr(health.warnings[0].text, part));
}

static void assert_available_with_note(const char *part)
{
    health_judge(&health, &config, answers);
    assert_true(health.available);
    assert_false(health.healthy);
    assert_int_equal(health.note_count, 1);
    assert_non_null(strstr(health.notes[0].text, part));
}

static void learner_is_a_warning_and_a_silent_one_a_note(void **state)
{
    (void)state;
    begin(4, ANSWER_LEARNER);
    assert_healthy_with_warning("a learner does not vote: node 4");
    answers[3].reachable = false;
    assert_available_with_note("thole member remove 4");
    assert_int_equal(health.reachable_count, 3);
}

static void verdict_says_how_far_the_last_learner_is_behind(void **state)
{
    (void)state;
    char line[HEALTH_LINE_BYTES];
    begin(5, ANSWER_LEARNER);
    answers[3].tests.lag_records = 12019;
    answers[4].tests.lag_records = 7;
    assert_healthy_with_warning("nodes 4, 5");
    assert_non_null(strstr(health_line(&health, line), "12019 records"));
    answers[3].tests.lags = true; /* It is cut off, and that failure hides the warning. */
    assert_available_with_note("node 4");
    assert_non_null(strstr(health_line(&health, line), "12019 records"));
}

static bool mentions(const char *part)
{
    bool is_found = false;
    for (uint32_t i = 0; i < health.note_count; i++) {
        is_found = is_found || strstr(health.notes[i].text, part) != nullptr;
    }
    for (uint32_t i = 0; i < health.warning_count; i++) {
        is_found = is_found || strstr(health.warnings[i].text, part) != nullptr;
    }
    return is_found;
}

/* `voter_count` voters answer, with learner 4. Learner 5 is silent. */
static void lose_majority(uint32_t voter_count)
{
    begin(5, ANSWER_LEARNER);
    for (uint32_t i = 0; i < 5; i++) {
        answers[i].reachable = i == 3 || i < voter_count;
        answers[i].probe = answers[i].reachable ? ANSWER_PROBE_NONE : ANSWER_PROBE_NO_REPLY;
        answers[i].status = (struct wire_status_reply){
            .role = WIRE_FOLLOWER, .bootstrapped = true, .term = 5, .end_offset = 1000};
    }
}

static void without_a_majority_only_a_recovery_is_advised(void **state)
{
    (void)state;
    for (uint32_t voter_count = 0; voter_count <= 1; voter_count++) {
        lose_majority(voter_count);
        health_judge(&health, &config, answers);
        assert_false(health.available);
        assert_true(mentions("mount"));
        assert_true(mentions("`thole recover`"));
        assert_false(mentions("thole member"));
        assert_false(mentions("no node answers"));
    }
}

static void verdict_names_the_learner_that_alone_answers(void **state)
{
    (void)state;
    char line[HEALTH_LINE_BYTES];
    lose_majority(0);
    health_judge(&health, &config, answers);
    health_line(&health, line);
    assert_non_null(strstr(line, "node 4"));
    assert_non_null(strstr(line, "offset 1000"));
    assert_non_null(strstr(line, "`thole recover`"));
    answers[3].status.leader = 2; /* The voters may serve other clients. */
    health_judge(&health, &config, answers);
    assert_non_null(strstr(health_line(&health, line), "follows node 2"));
    assert_false(mentions("stop the learner"));
}

static void node_of_the_file_that_is_no_member_is_only_a_warning(void **state)
{
    (void)state;
    begin(4, ANSWER_OUTSIDER);
    answers[3].status.role = WIRE_CANDIDATE;
    answers[3].status.term = 9;
    assert_healthy_with_warning("not a member of the cluster: node 4");
    assert_int_equal(health.leader, 1);
    answers[3].reachable = false;
    assert_healthy_with_warning("not a member of the cluster: node 4");
}

static void stray_is_a_note_and_never_the_leader(void **state)
{
    (void)state;
    const enum answer_stray strays[] = {ANSWER_OTHER_LOG, ANSWER_OUTDATED_LEADER};
    for (uint32_t place = 2; place <= 3; place++) { /* A voter, and a node that is no member. */
        for (uint32_t i = 0; i < sizeof strays / sizeof strays[0]; i++) {
            begin(4, ANSWER_OUTSIDER);
            answers[place].stray = strays[i];
            answers[place].status.role = WIRE_LEADER;
            answers[place].status.term = 9;
            assert_available_with_note(place == 2 ? "node 3" : "node 4");
            assert_int_equal(health.leader, 1);
        }
    }
}

static void learner_that_lags_is_a_note_unless_it_advances(void **state)
{
    (void)state;
    begin(4, ANSWER_LEARNER);
    answers[3].tests.lags = true;
    assert_available_with_note("node 4");
    answers[3].tests.advances = true;
    assert_healthy_with_warning("node 4");
    answers[0].status.strangers = 1u << 4;
    assert_available_with_note("thole member remove 4");
}

static void lag_that_persists_is_one_warning_or_part_of_a_note(void **state)
{
    (void)state;
    begin(3, ANSWER_VOTER);
    answers[1].tests.trend = answers[2].tests.trend = LAG_PERSISTS;
    answers[1].tests.lag_entries = 900;
    answers[2].tests.lag_entries = 15000;
    assert_healthy_with_warning("nodes 2, 3 does not shrink: node 3 lacks 15000");
    answers[1].tests.trend = LAG_PASSES;
    answers[2].tests.lags = true;
    answers[2].tests.lag_cause = LAG_BY_LEADER;
    assert_available_with_note("does not shrink. The leader's disk");
    answers[2].tests.lag_cause = LAG_BY_PATH;
    assert_available_with_note("the network from the leader");
    assert_int_equal(health.warning_count, 0);

    begin(NODES_MAX, ANSWER_LEARNER);
    for (uint32_t i = 3; i < NODES_MAX; i++) {
        answers[i].tests.lags = answers[i].tests.advances = true;
        answers[i].tests.trend = LAG_PERSISTS;
        answers[i].tests.lag_cause = LAG_BY_PATH;
        answers[i].tests.lag_entries = UINT64_MAX;
    }
    health_judge(&health, &config, answers);
    assert_true(health.healthy);
    assert_non_null(strstr(health.warnings[0].text, "Lower the load")); /* Its end fits. */
}

static void member_that_the_file_lacks_or_misplaces_is_only_a_warning(void **state)
{
    (void)state;
    begin(3, ANSWER_VOTER);
    config.nodes[2].is_learned = true;
    assert_healthy_with_warning("an outdated address for node 3");
    config.nodes[2].given = 0;
    assert_healthy_with_warning("no address for node 3");
}

static void follower_with_an_older_configuration_is_no_mismatch(void **state)
{
    (void)state;
    begin(3, ANSWER_VOTER);
    answers[2].status.voters = 0x1e;
    health_judge(&health, &config, answers);
    assert_true(health.healthy);
    assert_int_equal(health.warning_count, 0);
}

static void voter_with_another_store_is_named_with_the_replacement(void **state)
{
    (void)state;
    begin(3, ANSWER_VOTER);
    answers[0].status.strangers = 1u << 3;
    assert_available_with_note("thole member replace");
}

static void member_that_sends_from_another_address_is_named_with_the_move(void **state)
{
    (void)state;
    begin(3, ANSWER_VOTER);
    set_fact(&answers[0], REPORT_peers_unheard, 1u << 3);
    report_set_elsewhere(&answers[0].report, 3, (struct nic_address){IP_V4(0x0a000001), 1});
    health_judge(&health, &config, answers);
    assert_true(health.mismatch);
    assert_false(health.healthy);
    assert_non_null(strstr(health.notes[0].text, "thole member move 3=10.0.0.1:1"));
}

static void reader_that_a_trim_passes_is_a_warning(void **state)
{
    (void)state;
    begin(3, ANSWER_VOTER);
    answers[0].threatened = (struct late_readers){1, {5, "a\nb"}};
    assert_healthy_with_warning("will soon pass reader `a\\x0ab` at offset 5");
    answers[0].threatened.count = 0;
    answers[0].passed = (struct late_readers){2, {5, "a"}};
    assert_healthy_with_warning("has passed 2 readers");
}

/* The log begins at offset 10, and the retention soon wants the records below 20. */
static void judge_archiver(uint64_t offset)
{
    struct position_list positions = {
        {.start_offset = 10, .threatened_offset = 20, .end_offset = 30}, 2, {{offset, "e u"}}};
    positions.readers[1] = reader_mark(&positions.readers[0], MARK_HOLD);
    health_sort_readers(&answers[0], &positions);
    health_judge(&health, &config, answers);
}

static void hold_warns_before_it_fills_the_log_and_then_fails(void **state)
{
    (void)state;
    const char *way_out = "`thole position 'e u' --forget`";
    begin(3, ANSWER_VOTER);
    judge_archiver(20);
    assert_int_equal(health.warning_count, 0);
    judge_archiver(19);
    assert_healthy_with_warning(way_out);
    assert_true(health.found[FINDING_archive_holds]);
    set_fact(&answers[0], REPORT_hold_waited_ns, HOLD_STALL_NS);
    judge_archiver(20);
    assert_healthy_with_warning(way_out);
    answers[0].status.full = true;
    assert_available_with_note(way_out);
    assert_true(health.found[FINDING_log_full]);
    answers[0].status.full = answers[0].status.accepts_proposals = false;
    set_log(&answers[0], 1000, 1000);
    set_fact(&answers[0], REPORT_log_retention_in_force, 100);
    health_judge(&health, &config, answers);
    assert_int_equal(health.notes[0].finding, FINDING_log_full);
    answers[0].status.accepts_proposals = true;
    set_fact(&answers[0], REPORT_hold_overdue, 1);
    assert_available_with_note(way_out);
    assert_true(health.found[FINDING_archive_overdue]);
}

static void all_warnings_at_once_fit_into_the_line(void **state)
{
    (void)state;
    char line[HEALTH_LINE_BYTES];
    begin(NODES_MAX, ANSWER_LEARNER);
    answers[NODES_MAX - 1].member = ANSWER_OUTSIDER;
    config.nodes[4].is_learned = true;
    answers[0].passed = (struct late_readers){1, {5, "a"}};
    answers[0].threatened = (struct late_readers){1, {9, "b"}};
    health_judge(&health, &config, answers);
    assert_true(health.healthy);
    assert_int_equal(health.warning_count, 5);
    assert_non_null(strstr(health_line(&health, line), health.warnings[4].text));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stray_is_a_note_and_never_the_leader),
        cmocka_unit_test(learner_that_lags_is_a_note_unless_it_advances),
        cmocka_unit_test(lag_that_persists_is_one_warning_or_part_of_a_note),
        cmocka_unit_test(learner_is_a_warning_and_a_silent_one_a_note),
        cmocka_unit_test(verdict_says_how_far_the_last_learner_is_behind),
        cmocka_unit_test(without_a_majority_only_a_recovery_is_advised),
        cmocka_unit_test(verdict_names_the_learner_that_alone_answers),
        cmocka_unit_test(node_of_the_file_that_is_no_member_is_only_a_warning),
        cmocka_unit_test(member_that_the_file_lacks_or_misplaces_is_only_a_warning),
        cmocka_unit_test(follower_with_an_older_configuration_is_no_mismatch),
        cmocka_unit_test(voter_with_another_store_is_named_with_the_replacement),
        cmocka_unit_test(member_that_sends_from_another_address_is_named_with_the_move),
        cmocka_unit_test(reader_that_a_trim_passes_is_a_warning),
        cmocka_unit_test(hold_warns_before_it_fills_the_log_and_then_fails),
        cmocka_unit_test(all_warnings_at_once_fit_into_the_line),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
