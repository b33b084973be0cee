/* examinations.c: the operator's program examines the cluster as `thole check` does. See
 * commands.h.
 *
 * While faults occur, an examination must end, and may name only a leader that has led in that
 * term. In a cluster at rest it must find exactly the members, and each failure needs a cause.
 */
#include "tests/sim/commands/commands.h"

#include "engine/tools/cluster/examine.h"

/* More than the limits of all steps together. */
constexpr uint64_t EXAMINATION_NS = 30'000'000'000;

void examination_begin(struct sim *sim, struct sim_commands *commands)
{
    /* It lacks the steps that ask the kernel why a node is silent. */
    static view_step *const plan[] = {
        examine_members, examine_election, EXAMINE_DETAILS, examine_leader,
        EXAMINE_TESTS,   EXAMINE_TRENDS,   nullptr,
    };
    SIM_TRACE(sim, "commands: an examination begins");
    commands->examined_ns = sim->now_ns;
    commands->view.positions.reply = (struct wire_position_reply){0}; /* For check_lists(). */
    view_begin(&commands->view, plan);
}

void examination_cancel(struct sim *sim, struct sim_commands *commands)
{
    sim->totals->covers.examinations_cancelled += commands->examined_ns != 0;
    commands->examined_ns = 0;
    view_cancel(&commands->view);
}

/* ---- At any time. ---- */

/* Whether the leader, or else a node that follows it, has answered that it knows of a commit. */
static bool leader_knows_a_commit(const struct cluster_view *view)
{
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        const uint8_t id = view->config.nodes[i].id;
        if (view->answers[i].status.bootstrapped &&
            (id == view->health.leader || set_has(view->health.naming, id))) {
            return true;
        }
    }
    return false;
}

static void check_leader(struct sim *sim, const struct cluster_view *view)
{
    const struct health *health = &view->health;
    uint8_t named = health->leader | health->silent_leader | health->unknown_leader; /* Only one. */
    if (sim->commit_index > 0 && !leader_knows_a_commit(view)) {
        return; /* After the first commit, check.c does not note a leader with an empty log. */
    }
    if (named != 0 && sim->leaders[health->term] != named) {
        sim_violation(sim, "an examination names node %u, which did not lead in term %lu", named,
                      health->term);
    }
    sim->totals->covers.leaders_named += named != 0;
}

/* A node that has just lost or won the leadership replies without its readers. */
static void check_lists(struct sim *sim, const struct cluster_view *view)
{
    bool is_noted = false;
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        is_noted |= view->answers[i].lacks_lists;
    }
    if (view->positions.reply.outcome != WIRE_POSITION_DONE && !is_noted) {
        sim_violation(sim, "an examination takes a refusal for the list of readers");
    }
}

void examination_polled(struct sim *sim, struct sim_commands *commands)
{
    const struct cluster_view *view = &commands->view;
    if (commands->examined_ns == 0) {
        return;
    }
    if (commands_awake_ns(sim, commands, commands->examined_ns) > EXAMINATION_NS) {
        sim_violation(sim, "an examination does not end");
    }
    if (view_is_running(view)) {
        return;
    }
    for (uint32_t i = 0; i < view->health.note_count; i++) {
        SIM_TRACE(sim, "commands: %s", view->health.notes[i].text);
    }
    if (commands->stray_heard_ns < commands->examined_ns) {
        check_leader(sim, view);
    }
    check_lists(sim, view);
    sim->totals->covers.examinations += !sim->calm;
    commands->examined_ns = 0;
}

/* ---- At rest. ---- */

/* The members that the end of the faults has not made whole. */
struct lasting_faults {
    raft_set down;
    raft_set lost; /* They run with another log than the configuration names. */
    raft_set damaged;
    raft_set latent;    /* They are damaged, but without a scrubber they need not find that. */
    raft_set shortened; /* They have a vote threshold. */
    raft_set behind;    /* They run, and cannot get every new entry. */
};

static struct lasting_faults find_faults(const struct sim *sim)
{
    struct lasting_faults faults = {0};
    const uint64_t lost_index = liveness_lost_index(sim);
    raft_set members = configuration_members(&sim->members.applied.core);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        raft_set member = members & set_of((uint8_t)(i + 1));
        faults.down |= node->state == SIM_DOWN || node->state == SIM_REFUSED ? member : 0;
        faults.lost |= members_include(sim, i) ? 0 : member;
        faults.damaged |= node->state == SIM_REPAIRING ? member : 0;
        bool has_threshold =
            node->state == SIM_UP && raft_vote_threshold(replica_raft(node->replica)).index != 0;
        faults.shortened |= has_threshold ? member : 0;
        faults.behind |= node->state == SIM_UP && !sim_node_keeps_up(sim, i) ? member : 0;
        /* The others have trimmed the entries that would repair it. */
        faults.damaged |= node->rotted ? faults.behind & member : 0;
        /* With larger segments than theirs, a log keeps such entries although it does not lag. */
        bool keeps_lost = lost_index > node->disk.superblock.start_index &&
                          sim_disk_is_rotten(&node->disk, lost_index);
        raft_set *keepers = sim->swarm.scrub_bytes_per_s != 0 ? &faults.damaged : &faults.latent;
        *keepers |= keeps_lost ? member : 0;
    }
    return faults;
}

static bool
has_cause(const struct sim *sim, const struct lasting_faults *faults, enum finding finding)
{
    switch (finding) {
    case FINDING_node_silent:
    case FINDING_learner_silent:
        return (faults->down | faults->lost) != 0;
    case FINDING_store_differs:
    case FINDING_addresses_differ: /* members_settle() corrects no address of a lost member. */
    case FINDING_voters_cut_off:
        return faults->lost != 0;
    case FINDING_first_start:
        return (faults->lost | faults->behind) != 0;
    case FINDING_log_rolled_back:
        return (sim->rolled_back & (faults->behind | faults->down | faults->damaged)) != 0;
    case FINDING_log_end_lost:
        return faults->shortened != 0;
    case FINDING_log_damaged:
        return (faults->damaged | faults->latent) != 0;
    case FINDING_behind_log_start:
    case FINDING_follower_lags:
    case FINDING_not_following:
    case FINDING_learner_stuck:
        return (faults->down | faults->damaged | faults->behind) != 0;
    case FINDING_log_full:
        return sim->swarm.retention_bytes == 0;
    default:
        return false;
    }
}

static bool is_learner(const struct node_answer *answer)
{
    return answer->member == ANSWER_LEARNER;
}

static bool lags(const struct node_answer *answer)
{
    return answer->tests.lags;
}

/* Without a retention the others may have outgrown the smallest log while its node was away. */
static bool only_smallest_lags(const struct sim *sim, const struct cluster_view *view)
{
    const struct node_answer *leader =
        answers_find(&view->config, view->answers, view->health.leader);
    return sim->swarm.retention_bytes == 0 && leader != nullptr && leader->status.full &&
           leader->status.smallest != 0 &&
           view_select(view, lags) == set_of(leader->status.smallest);
}

const char *examination_find_error(const struct sim *sim, const struct cluster_view *view)
{
    const struct raft_configuration *members = &sim->members.applied.core;
    const struct health *health = &view->health;
    const struct lasting_faults faults = find_faults(sim);
    if (view_select(view, answer_counts_as_voter) != (members->voters | members->outgoing) ||
        view_select(view, is_learner) != members->learners) {
        return "it finds other members";
    }
    for (uint32_t i = 0; i < health->note_count; i++) {
        enum finding finding = health->notes[i].finding;
        if (!has_cause(sim, &faults, finding) &&
            !(finding == FINDING_follower_lags && only_smallest_lags(sim, view))) {
            return health->notes[i].text;
        }
    }
    raft_set unfit = faults.down | faults.lost | faults.damaged | faults.behind;
    if ((configuration_members(members) & ~unfit & ~view_select(view, answer_is_of_member)) != 0) {
        return "it misses a member that runs";
    }
    return health->healthy && (unfit & members->voters) != 0 ? "it overlooks a failed voter"
                                                             : nullptr;
}
