/* test_health_elections.c: what `thole check` says about slow votes, new leaders and lifelines. */
#include "engine/base/report/lifeline_state.h"
#include "tests/support/answers.h"
#include "tests/support/cmocka.h"
#include "tests/unit/tools/health_fixture.h"

#include <string.h>

constexpr uint32_t FAST_NS = 1'000'000;
constexpr uint32_t SLOW_NS = 200'000'000;

/* All nodes are candidates, and node 3 took `write_ns` to save its latest vote. */
static struct world electing(uint64_t write_ns)
{
    struct world w = sound();
    w.config.election_min_ns = 150000000;
    for (uint32_t i = 0; i < NODES; i++) {
        w.answers[i].status.role = WIRE_CANDIDATE;
        w.answers[i].status.leader = 0;
        set_fact(&w.answers[i], REPORT_election_write_ns, i == 2 ? write_ns : FAST_NS);
    }
    return w;
}

static void election_that_waits_for_a_disk_names_it_and_no_firewall(void **state)
{
    (void)state;
    struct world w = electing(FAST_NS);
    judge(&w);
    assert_true(has_note(&w, "firewall"));
    w = electing(SLOW_NS);
    judge(&w);
    assert_true(has_note(&w, "disk of node 3"));
    assert_false(has_note(&w, "firewall"));
}

static void line_names_the_disk_although_the_old_leader_is_silent(void **state)
{
    (void)state;
    char line[HEALTH_LINE_BYTES];
    struct world w = electing(SLOW_NS);
    w.answers[1].reachable = false;
    judge(&w);
    assert_non_null(strstr(health_line(&w.health, line), "disk of node 3"));
    assert_true(has_note(&w, "node 2 does not answer"));
    w.answers[0].reachable = false;
    judge(&w);
    assert_false(has_note(&w, "disk of node 3"));
}

/* Node 3 waits to join, and has elected another such node in the same term. */
static void silent_leader_is_reported_only_by_its_own_followers(void **state)
{
    (void)state;
    struct world w = sound();
    w.answers[1].reachable = false;
    w.answers[2].status.leader = 4;
    judge(&w);
    assert_true(has_note(&w, "other nodes follow node 2"));
    assert_true(has_note(&w, "(reported by node 1)"));
}

static void new_leader_is_available_but_not_healthy_until_it_commits_earlier_entries(void **state)
{
    (void)state;
    struct world w = sound();
    set_fact(&w.answers[1], REPORT_commit_inherited, 1);
    judge(&w);
    assert_true(w.health.available);
    assert_false(w.health.healthy);
    assert_true(w.health.found[FINDING_leader_not_ready]);
}

/* Node 2 leads. */
static void missing_lifelines_are_named_with_their_cause_and_leave_the_cluster_healthy(void **state)
{
    (void)state;
    static const struct {
        enum lifeline_state states[NODES];
        bool warns;
        const char *words; /* nullptr: the line does not mention lifelines. */
    } rows[] = {
        {{LIFELINE_WORKS, LIFELINE_WORKS, LIFELINE_WORKS}, false, nullptr},
        {{LIFELINE_OFF, LIFELINE_OFF, LIFELINE_OFF}, false, "lifeline = off"},
        {{LIFELINE_OWN_ADDRESS, LIFELINE_OWN_ADDRESS, LIFELINE_OWN_ADDRESS},
         false,
         "`lifeline` in [node"},
        {{LIFELINE_WORKS, LIFELINE_WORKS, LIFELINE_OWN_ADDRESS}, true, "node 3 (the DPDK"},
        {{LIFELINE_NO_CONNECTION, LIFELINE_OFF, LIFELINE_NO_CONNECTION}, true, "on node 2 ("},
        {{LIFELINE_NO_LISTENER, LIFELINE_WORKS, LIFELINE_WORKS}, true, "node 1 (cannot listen"},
        {{LIFELINE_NO_CONNECTION, LIFELINE_WORKS, LIFELINE_NO_CONNECTION}, true, "nodes 1, 3 (no"},
    };
    for (uint32_t row = 0; row < sizeof rows / sizeof rows[0]; row++) {
        char line[HEALTH_LINE_BYTES];
        struct world w = sound();
        for (uint32_t i = 0; i < NODES; i++) {
            set_fact(&w.answers[i], REPORT_lifeline, rows[row].states[i]);
        }
        judge(&w);
        (void)health_line(&w.health, line);
        assert_true(w.health.healthy);
        assert_int_equal(w.health.found[FINDING_lifeline_missing], rows[row].warns);
        assert_int_equal(strstr(line, "TCP") != nullptr, rows[row].words != nullptr);
        assert_true(rows[row].words == nullptr || strstr(line, rows[row].words) != nullptr);
        assert_true(rows[row].states[1] == LIFELINE_WORKS || strstr(line, "firewall") == nullptr);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(election_that_waits_for_a_disk_names_it_and_no_firewall),
        cmocka_unit_test(line_names_the_disk_although_the_old_leader_is_silent),
        cmocka_unit_test(silent_leader_is_reported_only_by_its_own_followers),
        cmocka_unit_test(new_leader_is_available_but_not_healthy_until_it_commits_earlier_entries),
        cmocka_unit_test(
            missing_lifelines_are_named_with_their_cause_and_leave_the_cluster_healthy),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
