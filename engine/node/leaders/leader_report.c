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

static void print_leader(const struct leader_report *report, const struct leader_sample *sample)
{
    const struct leader_sample *before = &report->printed;
    if (sample->leader == report->self) {
        fprintf(report->out, "node %u leads in term %" PRIu64 "\n", report->self, sample->term);
    } else if (sample->leader != RAFT_NO_NODE) {
        fprintf(report->out, "node %u follows node %u, the leader of term %" PRIu64 "\n",
                report->self, sample->leader, sample->term);
    } else if (before->leader == report->self && sample->quorums_lost != before->quorums_lost) {
        fprintf(report->out,
                "node %u knows no leader: it led in term %" PRIu64 ", until no quorum answered\n",
                report->self, before->term);
    } else {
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
    bool is_new = sample->leader != before->leader || (has_leader && sample->term != before->term);
    if ((!is_new && sample->silent == before->silent) ||
        report->refilled_ns > now_ns + (LEADER_REPORT_BURST - 1) * LEADER_REPORT_INTERVAL_NS) {
        return;
    }
    report->refilled_ns = max_u64(report->refilled_ns, now_ns) + LEADER_REPORT_INTERVAL_NS;
    if (is_new) {
        print_leader(report, sample);
    }
    /* A new leader counts all members as heard, and a removed member has not returned. */
    raft_set were_silent = is_new ? 0 : before->silent & sample->members;
    print_members(report, sample->silent & ~were_silent, true);
    print_members(report, were_silent & ~sample->silent, false);
    report->printed = *sample;
}
