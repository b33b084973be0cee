/* test_leader_report.c: how many lines a node prints about its leaders, and about which. */
#include "engine/node/leaders/leader_report.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t MEMBERS = 0xe;
constexpr uint32_t NODE_3 = 0x8;
constexpr uint32_t OVERDUE_NS = 1000;

static struct leader_report report;
static char text[1024];

static int start(void **state)
{
    (void)state;
    report = (struct leader_report){.self = 1, .overdue_ns = OVERDUE_NS, .silence_ns = 10};
    return 0;
}

static uint32_t lines_for(struct leader_sample sample, uint64_t now_ns)
{
    uint32_t count = 0;
    text[0] = '\0';
    report.out = fmemopen(text, sizeof text, "w");
    leader_report_update(&report, &sample, now_ns);
    assert_int_equal(fclose(report.out), 0);
    for (const char *at = text; *at != '\0'; at++) {
        count += *at == '\n';
    }
    return count;
}

static void campaigns_print_nothing_but_one_line_when_a_leader_is_overdue(void **state)
{
    (void)state;
    for (uint64_t now_ns = OVERDUE_NS - 5; now_ns < OVERDUE_NS + 5; now_ns++) {
        assert_int_equal(lines_for((struct leader_sample){.term = now_ns}, now_ns),
                         now_ns == OVERDUE_NS);
    }
}

static void member_returns_neither_by_an_election_nor_by_its_removal(void **state)
{
    (void)state;
    assert_int_equal(lines_for((struct leader_sample){1, 1, MEMBERS, NODE_3}, 0), 2);
    assert_int_equal(lines_for((struct leader_sample){1, 2, MEMBERS}, 0), 1);
    assert_int_equal(lines_for((struct leader_sample){1, 2, MEMBERS, NODE_3}, 0), 1);
    assert_int_equal(lines_for((struct leader_sample){1, 2, MEMBERS & ~NODE_3}, OVERDUE_NS), 0);
}

static void storm_of_elections_is_bounded_and_ends_with_its_last_leader(void **state)
{
    (void)state;
    const uint64_t step_ns = LEADER_REPORT_INTERVAL_NS / 100;
    uint32_t count = 0;
    for (uint64_t term = 1; term <= 1000; term++) {
        count += lines_for((struct leader_sample){2, term}, term * step_ns);
    }
    assert_int_equal(count, LEADER_REPORT_BURST + 9);
    assert_int_equal(lines_for((struct leader_sample){2, 1000}, 1100 * step_ns), 1);
    assert_non_null(strstr(text, "1000"));
}

static void step_down_names_its_cause_also_after_the_limit_has_delayed_it(void **state)
{
    const struct {
        struct leader_sample before, after;
        uint64_t after_ns;
        const char *word;
    } cases[] = {
        {.after = {.transfers = 1}, .word = "request"},
        {.before = {.is_transferring = true}, .after = {.is_stopping = true}, .word = "shut down"},
        {.before = {.fitness = FITNESS_STALLED}, .after = {.transfers = 1}, .word = "disk"},
        {.after = {.transfers = 1, .voters = NODE_3}, .word = "voter"},
        {.after = {.quorums_lost = 1}, .word = "quorum"},
        {{.pauses = 1}, {.pauses = 1}, 9, "paused"},
        {{.pauses = 1, .transfers = 1}, {.pauses = 1, .transfers = 1}, 10, "later term"},
    };
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct leader_sample before = cases[i].before;
        struct leader_sample after = cases[i].after;
        (void)start(state);
        before.leader = 1;
        for (; before.term < LEADER_REPORT_BURST; before.term++) {
            assert_int_equal(lines_for(before, 0), 1);
        }
        after.leader = 3;
        after.step_downs = 1;
        assert_int_equal(lines_for(after, cases[i].after_ns), 0);
        assert_int_equal(lines_for(after, LEADER_REPORT_INTERVAL_NS), 2);
        assert_non_null(strstr(text, cases[i].word));
    }
}

static void change_of_members_is_printed_once(void **state)
{
    (void)state;
    const struct leader_sample demoted = {.voters = MEMBERS & ~NODE_3, .learners = NODE_3};
    assert_int_equal(lines_for((struct leader_sample){.voters = MEMBERS}, 0), 0);
    assert_int_equal(lines_for((struct leader_sample){.leader = 2, .voters = 0}, 0), 1);
    assert_int_equal(lines_for(demoted, 0), 2);
    assert_non_null(strstr(text, "voters 1, 2; learners 3"));
    assert_int_equal(lines_for(demoted, 0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(campaigns_print_nothing_but_one_line_when_a_leader_is_overdue,
                               start),
        cmocka_unit_test_setup(member_returns_neither_by_an_election_nor_by_its_removal, start),
        cmocka_unit_test_setup(storm_of_elections_is_bounded_and_ends_with_its_last_leader, start),
        cmocka_unit_test(step_down_names_its_cause_also_after_the_limit_has_delayed_it),
        cmocka_unit_test_setup(change_of_members_is_printed_once, start),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
