/* test_health_retention.c: which differences of retentions and sizes would delete records. */
#include "engine/base/level.h"
#include "engine/raft/quorum.h"
#include "engine/tools/health/health_retention.h"
#include "tests/support/answers.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"

#include <string.h>

constexpr uint64_t MIB = 1ull << 20;
constexpr uint32_t VOTERS = 0x0e; /* Nodes 1 to 3. Node 1 leads, and node 4 is a learner. */

static struct node_answer answers[5];
static char text[HEALTH_NOTE_BYTES];

/* The logs have 32 MiB, of which 16 MiB are used. */
static struct retention_survey survey_of(uint64_t retention_bytes)
{
    struct retention_survey survey = {.leader = 1, .voters = VOTERS, .known = VOTERS | set_of(4)};
    for (uint32_t id = 1; id <= 4; id++) {
        answers[id] = (struct node_answer){0};
        set_fact(&answers[id], REPORT_log_room_bytes, 31 * MIB);
        set_fact(&answers[id], REPORT_log_used_bytes, 16 * MIB);
        set_fact(&answers[id], REPORT_log_ring_bytes, 32 * MIB);
        set_fact(&answers[id], REPORT_log_segment_bytes, MIB);
        set_fact(&answers[id], REPORT_log_retention_in_force, retention_bytes);
        set_fact(&answers[id], REPORT_log_retention_bytes, retention_bytes);
        survey.answers[id] = &answers[id];
    }
    return survey;
}

static void difference_is_named_with_what_the_shortest_retention_deletes(void **state)
{
    (void)state;
    struct retention_survey survey = survey_of(24 * MIB);
    assert_false(retention_differs(&survey, survey.known, text));
    set_fact(&answers[2], REPORT_log_retention_bytes, 0);
    assert_true(retention_differs(&survey, survey.known, text));
    assert_non_null(strstr(text, "fill"));
    set_fact(&answers[4], REPORT_log_retention_bytes, 2 * MIB);
    assert_true(retention_differs(&survey, survey.known, text));
    assert_non_null(strstr(text, "nodes 2, 4"));
    assert_non_null(strstr(text, "oldest 14"));
    assert_false(retention_differs(&survey, set_of(1) | set_of(3), text));
    assert_null(strstr(text, "leads"));
    answers[1].report.is_complete = true;
    set_fact(&answers[1], REPORT_level, LEVEL_RETENTION - 1);
    assert_true(retention_differs(&survey, survey.known, text));
    assert_non_null(strstr(text, "leads"));
}

static void small_voter_forces_a_trim_only_with_a_retention_and_records_beyond_it(void **state)
{
    (void)state;
    struct retention_survey survey = survey_of(24 * MIB);
    set_fact(&answers[4], REPORT_log_ring_bytes, 18 * MIB);
    assert_true(retention_exceeds_log(&survey, survey.known, text));
    assert_false(retention_forces_trim(&survey, VOTERS | set_of(4), text));
    set_fact(&answers[4], REPORT_log_segment_bytes, 2 * MIB);
    assert_true(retention_forces_trim(&survey, VOTERS | set_of(4), text));
    assert_false(retention_forces_trim(&survey, VOTERS & ~set_of(3), text));
    survey = survey_of(0);
    set_fact(&answers[4], REPORT_log_ring_bytes, 8 * MIB);
    assert_false(retention_exceeds_log(&survey, survey.known, text));
    assert_false(retention_forces_trim(&survey, VOTERS | set_of(4), text));
}

static void short_retention_of_a_new_voter_forces_no_trim(void **)
{
    struct retention_survey survey = survey_of(0);
    set_fact(&answers[4], REPORT_log_retention_bytes, 2 * MIB);
    assert_false(retention_forces_trim(&survey, VOTERS | set_of(4), text));
    survey = survey_of(24 * MIB);
    set_fact(&answers[4], REPORT_log_retention_bytes, 20 * MIB);
    assert_false(retention_shrinks(&survey, VOTERS | set_of(4), text));
}

static void removal_of_the_last_voter_that_keeps_more_forces_a_trim(void **state)
{
    (void)state;
    struct retention_survey survey = survey_of(0);
    set_fact(&answers[2], REPORT_log_retention_bytes, 2 * MIB);
    set_fact(&answers[3], REPORT_log_retention_bytes, 2 * MIB);
    assert_false(retention_forces_trim(&survey, VOTERS & ~set_of(3), text));
    assert_true(retention_forces_trim(&survey, VOTERS & ~set_of(1), text));
    survey = survey_of(0);
    set_fact(&answers[1], REPORT_log_retention_bytes, 2 * MIB);
    set_fact(&answers[2], REPORT_log_retention_bytes, 2 * MIB);
    survey.known = set_of(1) | set_of(2); /* Node 3 is down. */
    assert_true(retention_forces_trim(&survey, VOTERS & ~set_of(3), text));
    assert_false(retention_forces_trim(&survey, VOTERS | set_of(4), text));
}

static void departure_of_the_last_voter_without_an_age_forces_a_trim(void **state)
{
    (void)state;
    struct retention_survey survey = survey_of(0);
    set_fact(&answers[1], REPORT_log_age_ns, RETENTION_AGE_NS_MIN);
    assert_false(retention_forces_trim(&survey, 0x6, text));
    set_fact(&answers[2], REPORT_log_age_ns, RETENTION_AGE_NS_MIN);
    assert_true(retention_forces_trim(&survey, 0x6, text));
    set_fact(&answers[1], REPORT_log_age_in_force, RETENTION_AGE_NS_MIN);
    assert_false(retention_forces_trim(&survey, 0x6, text));
}

static void retention_shrinks_only_below_what_the_voters_keep(void **state)
{
    (void)state;
    struct retention_survey survey = survey_of(24 * MIB);
    set_fact(&answers[4], REPORT_log_ring_bytes, 26 * MIB);
    assert_false(retention_shrinks(&survey, VOTERS | set_of(4), text));
    set_fact(&answers[4], REPORT_log_ring_bytes, 20 * MIB);
    assert_false(retention_forces_trim(&survey, VOTERS | set_of(4), text));
    assert_true(retention_shrinks(&survey, VOTERS | set_of(4), text));
    set_fact(&answers[3], REPORT_log_ring_bytes, 22 * MIB);
    assert_true(retention_shrinks(&survey, VOTERS | set_of(4), text));
    set_fact(&answers[3], REPORT_log_ring_bytes, 20 * MIB);
    assert_false(retention_shrinks(&survey, VOTERS | set_of(4), text));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retention_shrinks_only_below_what_the_voters_keep),
        cmocka_unit_test(departure_of_the_last_voter_without_an_age_forces_a_trim),
        cmocka_unit_test(difference_is_named_with_what_the_shortest_retention_deletes),
        cmocka_unit_test(small_voter_forces_a_trim_only_with_a_retention_and_records_beyond_it),
        cmocka_unit_test(short_retention_of_a_new_voter_forces_no_trim),
        cmocka_unit_test(removal_of_the_last_voter_that_keeps_more_forces_a_trim),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
