/* test_examine.c: how long `thole check` waits for the first commit of a new leader, and which
 * nodes it remembers from one examination to the next. */
#include "engine/base/level.h"
#include "engine/tools/cluster/examine.h"
#include "tests/support/answers.h"
#include "tests/support/cmocka.h"
#include "tests/unit/tools/health_fixture.h"

#include <string.h>

constexpr uint32_t LEADER_SLOT = 1;
constexpr uint32_t POLL_NS = 1'000'000;
constexpr uint32_t COMMIT_NS = 300'000'000;

static struct cluster_view view;
static uint64_t first_commit_ns;
static uint32_t whole_reports;

typeof(ask_report) answer_at_once __asm__("__wrap_ask_report");

/* The leader answers without a network, so the ask never becomes pending. */
void answer_at_once(struct ask *ask,
                    struct ask_target target,
                    enum report_scope scope,
                    struct report *report)
{
    (void)ask;
    (void)target;
    if (scope == REPORT_ALL) {
        whole_reports++;
        report_set_text(report, REPORT_program_version, "0.9.0");
        return;
    }
    assert_ptr_equal(report, &view.answers[LEADER_SLOT].report);
    report_set(report, REPORT_commit_inherited, view.resume_ns < first_commit_ns);
}

typeof(ask_positions) list_after_commit __asm__("__wrap_ask_positions");

void list_after_commit(struct ask *ask,
                       struct ask_target target,
                       struct wire_position request,
                       struct position_list *positions)
{
    (void)ask;
    (void)target;
    (void)request;
    positions->reply.outcome =
        view.resume_ns < first_commit_ns ? WIRE_POSITION_IN_PROGRESS : WIRE_POSITION_DONE;
}

/* Examine a leader that first commits at `commit_ns`. Returns the virtual time of the verdict. */
static uint64_t examine_with(view_step *step, uint64_t commit_ns)
{
    view_step *const plan[] = {step, nullptr};
    const struct world w = sound();
    view_init(&view, &w.config, nullptr);
    memcpy(view.answers, w.answers, sizeof view.answers);
    first_commit_ns = commit_ns;
    set_fact(&view.answers[LEADER_SLOT], REPORT_commit_inherited, commit_ns > 0);
    view_begin(&view, plan);
    uint64_t now_ns = 0;
    while (view_is_running(&view) && now_ns < 2ull * EXAMINE_SETTLE_NS) {
        now_ns += POLL_NS;
        view.asks[LEADER_SLOT].state = ASK_ANSWERED;
        (void)view_poll(&view, now_ns);
    }
    return now_ns;
}

static uint64_t examine(uint64_t commit_ns)
{
    return examine_with(examine_leader, commit_ns);
}

static void check_waits_only_until_the_leader_has_committed(void **state)
{
    (void)state;
    assert_in_range(examine(0), 0, EXAMINE_PAUSE_NS - 1);
    assert_true(view.health.healthy);
    assert_in_range(examine(COMMIT_NS), COMMIT_NS, COMMIT_NS + 2 * EXAMINE_PAUSE_NS);
    assert_true(view.health.healthy);
}

static void check_reports_a_leader_that_does_not_commit_in_time(void **state)
{
    (void)state;
    assert_in_range(examine(UINT64_MAX), EXAMINE_SETTLE_NS,
                    EXAMINE_SETTLE_NS + 2 * EXAMINE_PAUSE_NS);
    assert_false(view.health.healthy);
    assert_true(view.health.found[FINDING_leader_not_ready]);
}

static void check_waits_until_a_new_leader_lists_its_readers(void **state)
{
    (void)state;
    const uint64_t commit_ns = EXAMINE_AGAIN_NS / 2;
    assert_in_range(examine_with(examine_readers, commit_ns), commit_ns,
                    commit_ns + 2 * EXAMINE_PAUSE_NS);
    assert_false(view.health.found[FINDING_lists_missing]);
    assert_in_range(examine_with(examine_readers, UINT64_MAX), EXAMINE_AGAIN_NS,
                    EXAMINE_AGAIN_NS + 2 * EXAMINE_PAUSE_NS);
    assert_true(view.health.found[FINDING_lists_missing]);
}

/* Returns how many whole reports one more examination of these nodes requests. */
static uint32_t examine_versions_of(const struct world *w)
{
    memcpy(view.answers, w->answers, sizeof view.answers);
    whole_reports = 0;
    for (view.round = 0; !examine_versions(&view); view.round++) {
    }
    for (uint32_t i = 0; i < w->config.node_count; i++) {
        assert_string_equal(view.answers[i].version, "0.9.0");
    }
    return whole_reports;
}

static void view_asks_each_process_for_its_version_once(void **)
{
    struct world w = sound();
    view_init(&view, &w.config, nullptr);
    assert_int_equal(examine_versions_of(&w), 3);
    assert_int_equal(examine_versions_of(&w), 0);
    w.answers[0].incarnation++;
    w.answers[2].store++;
    assert_int_equal(examine_versions_of(&w), 2);
}

/* Node 1 has listed these members. The last round of the step copies them into the view. */
static void accept_members(uint64_t index, raft_set learners)
{
    view.members = (struct member_list){
        .from = 1,
        .reply = {.index = index,
                  .voters = set_of(1),
                  .learners = learners,
                  .level = LEVEL_NEWEST,
                  .count = (uint8_t)(1 + set_count(learners)),
                  .bootstrapped = true},
        .list = {{.id = 1}, {.id = 2}},
    };
    view.round = UINT16_MAX - 1;
    assert_true(examine_members(&view));
}

/* An exporter keeps its view. The founder's crash takes the entry that has added node 2. */
static void view_forgets_a_learner_that_a_sole_founder_has_lost(void **state)
{
    static alignas(PAGE_BYTES) uint8_t memory[1u << 20];
    (void)state;
    struct mem mem;
    struct nic port = {.frame_bytes_max = FRAME_BYTES_USUAL};
    struct world w = sound();
    w.config.node_count = 1;
    const struct client_config config = {.cluster = 1,
                                         .id = 1,
                                         .read_timeout_ns = CLIENT_READ_TIMEOUT_NS,
                                         .node_count = 1,
                                         .nodes = {{1, w.config.nodes[0].address}}};
    mem_init(&mem, memory, sizeof memory);
    view_init(&view, &w.config, client_init(&mem, &config, &port));
    accept_members(2, set_of(2));
    assert_int_equal(answers_all_nodes(&view.config), set_of(1) | set_of(2));
    accept_members(1, 0);
    assert_int_equal(answers_all_nodes(&view.config), set_of(1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(check_waits_only_until_the_leader_has_committed),
        cmocka_unit_test(check_reports_a_leader_that_does_not_commit_in_time),
        cmocka_unit_test(check_waits_until_a_new_leader_lists_its_readers),
        cmocka_unit_test(view_asks_each_process_for_its_version_once),
        cmocka_unit_test(view_forgets_a_learner_that_a_sole_founder_has_lost),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
