/* test_leader_report.c: how many lines a node prints about its leaders, and about which. */
#include "engine/node/leaders/leader_report.h"
#include "tests/support/cmocka.h"

#include <string.h>

#define MEMBERS    0xeu
#define NODE_3     0x8u
#define OVERDUE_NS 1000u

static struct leader_report report;
static char text[1024];

static int start(void **state)
{
    (void)state;
    report = (struct leader_report){.self = 1, .overdue_ns = OVERDUE_NS};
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(campaigns_print_nothing_but_one_line_when_a_leader_is_overdue,
                               start),
        cmocka_unit_test_setup(member_returns_neither_by_an_election_nor_by_its_removal, start),
        cmocka_unit_test_setup(storm_of_elections_is_bounded_and_ends_with_its_last_leader, start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
