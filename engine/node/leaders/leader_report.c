/* leader_report.c: see leader_report.h. */
#include "engine/node/leaders/leader_report.h"

#include "engine/base/min_max.h"

#include <inttypes.h>

void node_print_ids(FILE *out, raft_set nodes)
{
    const char *before = "";
    for (uint32_t id = 1; id <= NODE_ID_MAX; id++) {
        if ((nodes >> id & 1) != 0) {
            fprintf(out, "%s%u", before, id);
            before = ", ";
        }
    }
}

void node_print_set(FILE *out, raft_set nodes)
{
    fputs((nodes & (nodes - 1)) != 0 ? "nodes " : "node ", out);
    node_print_ids(out, nodes);
}

static const char no_quorum[] = "no quorum answered";

/* Why this node has stopped leading since the latest sample. */
static const char *
find_cause(const struct leader_report *report, const struct leader_sample *sample, uint64_t now_ns)
{
    const struct leader_sample *before = &report->latest;
    enum fitness fitness = sample->fitness != FITNESS_FIT ? sample->fitness : before->fitness;
    switch (fitness) {
    case FITNESS_STALLED:
        return "its disk stalled";
    case FITNESS_LACKS_SESSIONS:
        return "its log lacks sessions";
    case FITNESS_TOO_SMALL:
        return "its log is too small for the sessions";
    case FITNESS_UNSETTLED:
        return "it is not sure to which cluster it belongs";
    case FITNESS_DAMAGED:
        return "it cannot read an entry that its quorum needs";
    case FITNESS_FULL:
        return "its log is fuller than those of a quorum, and has no room for a reader's position";
    case FITNESS_NOT_PERMITTED:
        return "it has no permission to begin a log";
    case FITNESS_FIT:
        break;
    }
    if (sample->quorums_lost != before->quorums_lost) {
        return no_quorum;
    }
    if (sample->voters != 0 && (sample->voters >> report->self & 1) == 0) {
        return "it is no longer a voter";
    }
    if (before->is_transferring || sample->transfers != before->transfers) {
        return sample->is_stopping ? "it transferred its leadership to shut down"
                                   : "it transferred its leadership on request";
    }
    return now_ns < report->paused_until_ns ? "its process or machine paused"
                                            : "another node began a later term";
}

/* The limit on the rate skips no sample here, so a cause outlasts it. */
static void
note_sample(struct leader_report *report, const struct leader_sample *sample, uint64_t now_ns)
{
    if (sample->pauses != report->latest.pauses) {
        report->paused_until_ns = now_ns + report->silence_ns;
    }
    if (sample->step_downs != report->latest.step_downs) {
        report->cause = find_cause(report, sample, now_ns);
    }
    if (report->voters == 0) { /* The first members are no change. */
        report->voters = sample->voters;
        report->learners = sample->learners;
    }
    report->latest = *sample;
}

static void print_configuration(const struct leader_report *report)
{
    fputs("the members have changed: voters ", report->out);
    node_print_ids(report->out, report->voters);
    fputs(report->learners != 0 ? "; learners " : "", report->out);
    node_print_ids(report->out, report->learners);
    fputc('\n', report->out);
}

static void print_leader(const struct leader_report *report, const struct leader_sample *sample)
{
    const struct leader_sample *before = &report->printed;
    if (report->cause == no_quorum && before->leader == report->self &&
        sample->leader == RAFT_NO_NODE) {
        fprintf(report->out, "node %u knows no leader: it led in term %" PRIu64 ", until %s\n",
                report->self, before->term, no_quorum);
        return;
    }
    if (report->cause != nullptr) {
        fprintf(report->out, "node %u has stopped leading: %s\n", report->self, report->cause);
    }
    if (sample->leader == report->self) {
        fprintf(report->out, "node %u leads in term %" PRIu64 "\n", report->self, sample->term);
    } else if (sample->leader != RAFT_NO_NODE) {
        fprintf(report->out, "node %u follows node %u, the leader of term %" PRIu64 "\n",
                report->self, sample->leader, sample->term);
    } else if (before->leader != RAFT_NO_NODE) {
        fprintf(report->out, "node %u knows no leader: node %u led in term %" PRIu64 "\n",
                report->self, before->leader, before->term);
    }
}

static void print_members(const struct leader_report *report, raft_set members, bool are_silent)
{
    bool is_one = (members & (members - 1)) == 0;
    if (members != 0) {
        node_print_set(report->out, members);
        fprintf(report->out, are_silent ? " %s fallen silent\n" : " %s returned\n",
                is_one ? "has" : "have");
    }
}

void leader_report_update(struct leader_report *report,
                          const struct leader_sample *sample,
                          uint64_t now_ns)
{
    const struct leader_sample *before = &report->printed;
    bool has_leader = sample->leader != RAFT_NO_NODE;
    if (has_leader || sample->is_excused) {
        report->overdue_ns = UINT64_MAX;
    } else if (now_ns >= report->overdue_ns) {
        report->overdue_ns = UINT64_MAX;
        fprintf(report->out,
                "node %u has found no leader since its start. A majority of the voters must run, "
                "with the same `id` and keys, and no firewall may drop UDP to their ports, here "
                "%u\n",
                report->self, report->udp_port);
    }
    note_sample(report, sample, now_ns);
    bool has_other_members = sample->voters != 0 && (sample->voters != report->voters ||
                                                     sample->learners != report->learners);
    bool is_new = report->cause != nullptr || sample->leader != before->leader ||
                  (has_leader && sample->term != before->term);
    if ((!is_new && !has_other_members && sample->silent == before->silent) ||
        report->refilled_ns > now_ns + (LEADER_REPORT_BURST - 1) * LEADER_REPORT_INTERVAL_NS) {
        return;
    }
    report->refilled_ns = max_u64(report->refilled_ns, now_ns) + LEADER_REPORT_INTERVAL_NS;
    if (has_other_members) {
        report->voters = sample->voters;
        report->learners = sample->learners;
        print_configuration(report);
    }
    if (is_new) {
        print_leader(report, sample);
        report->cause = nullptr;
    }
    /* A new leader counts all members as heard, and a removed member has not returned. */
    raft_set were_silent = is_new ? 0 : before->silent & sample->members;
    print_members(report, sample->silent & ~were_silent, true);
    print_members(report, were_silent & ~sample->silent, false);
    report->printed = *sample;
}
