/* leader_report.h: prints which node leads a group, why this node has stopped leading, changes of
 * the members, and which members the leader does not hear.
 *
 * Each report is the difference between a sample and what was printed before. So the limit on the
 * rate can skip states, but the last lines always come to describe the present. Must not know the
 * replica or a clock.
 */
#ifndef ENGINE_NODE_LEADERS_LEADER_REPORT_H
#define ENGINE_NODE_LEADERS_LEADER_REPORT_H

#include "engine/replica/replica.h"

#include <stdio.h>

/* After a burst of this many reports, one follows in each interval. A report has up to 5 lines. */
constexpr uint32_t LEADER_REPORT_BURST = 10;
constexpr uint64_t LEADER_REPORT_INTERVAL_NS = 3'000'000'000;

struct leader_sample {
    uint8_t leader; /* RAFT_NO_NODE: unknown. */
    uint64_t term;
    raft_set members;
    raft_set silent;       /* Only on a leader. */
    uint64_t quorums_lost; /* How often this node has stepped down for that reason. */
    bool is_excused;       /* Another message says why this node has no leader. */
    raft_set voters;       /* 0: the log is empty, or the configuration is joint. */
    raft_set learners;

    /* What explains the end of this node's leadership. The numbers are counters. */
    uint64_t step_downs;
    uint64_t transfers;
    uint64_t pauses;
    enum fitness fitness;
    bool is_transferring;
    bool is_stopping;
};

struct leader_report {
    /* The caller sets these, and zeros the rest. */
    FILE *out;
    uint8_t self;
    uint16_t udp_port;
    uint64_t overdue_ns; /* When a first leader should be known. */
    uint64_t silence_ns; /* A pause explains a step-down for this long. */

    struct leader_sample latest;
    uint64_t paused_until_ns;
    const char *cause; /* Of a step-down that is not printed yet, or nullptr. */
    struct leader_sample printed;
    raft_set voters; /* As printed, like the next. */
    raft_set learners;
    uint64_t refilled_ns; /* From then on a whole burst is allowed. */
};

void leader_report_update(struct leader_report *report,
                          const struct leader_sample *sample,
                          uint64_t now_ns);

/* Print "2, 3", and "node 2" or "nodes 2, 3". */
void node_print_ids(FILE *out, raft_set nodes);
void node_print_set(FILE *out, raft_set nodes);

#endif
