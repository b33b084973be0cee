/* answer.h: what a command has observed of one node. examine.h fills it, and health.h judges it. */
#ifndef ENGINE_TOOLS_HEALTH_ANSWER_H
#define ENGINE_TOOLS_HEALTH_ANSWER_H

#include "engine/base/min_max.h"
#include "engine/client/protocol/answers.h"
#include "engine/config/config.h"
#include "engine/raft/quorum.h"
#include "engine/tools/health/lag_trend.h"

/* What a datagram to the address of an unreachable node showed. */
enum answer_probe {
    ANSWER_PROBE_NONE,     /* None was sent. */
    ANSWER_PROBE_REFUSED,  /* The machine answered that nothing listens on the port. */
    ANSWER_PROBE_NO_REPLY, /* Nothing came back: the port is open, or the machine is unreachable. */
};

/* What the other groups of an unreachable node show about this one. */
enum answer_group {
    ANSWER_GROUP_UNKNOWN, /* None of them answers. */
    ANSWER_GROUP_SILENT,  /* The node runs, and reports no stop of this group. */
    ANSWER_GROUP_STOPPED,
};

/* What the replicated configuration says about a node. */
enum answer_member {
    ANSWER_UNDECIDED, /* It is not known, or the configuration files still decide. */
    ANSWER_VOTER,
    ANSWER_LEARNER,
    ANSWER_OUTSIDER, /* No member. */
};

/* Why a node that answers must not be used: see log_identity_strays(). */
enum answer_stray {
    ANSWER_NO_STRAY,
    ANSWER_OTHER_LOG,
    ANSWER_CONFLICT,        /* The nodes serve different logs, and none has a majority. */
    ANSWER_OUTDATED_LEADER, /* It leads under a configuration that has been replaced. */
};

/* Readers whose positions lie below some offset. */
struct late_readers {
    uint32_t count;
    struct reader_position lowest;
};

enum lag_cause { LAG_BY_LEADER, LAG_BY_PATH, LAG_BY_FOLLOWER };

/* The results of the tests that can take seconds. */
struct answer_tests {
    bool is_lossy;  /* Small frames pass between this machine and the node, and full ones do not. */
    bool is_narrow; /* Full frames pass, but not the larger ones that this machine sends. */
    raft_set lossy_peers; /* As in struct wire_path_reply, like the next. */
    raft_set narrow_peers;
    raft_set unreached_peers; /* They do not answer the node. */
    bool lags;     /* Still lacks entries a while after the leader reported them as committed. */
    bool advances; /* It has got entries during that while. */
    uint64_t lag_records; /* Committed ones that it lacked when it first answered. */
    enum lag_verdict trend;
    uint64_t lag_entries;     /* With LAG_PERSISTS: the committed entries that its disk lacks. */
    enum lag_cause lag_cause; /* With LAG_PERSISTS, as the leader sees it. */
};

/* Of an unreachable node only `member` and the fields below it count. */
struct node_answer {
    bool reachable;
    struct wire_status_reply status;
    uint64_t store;
    uint64_t incarnation;
    enum answer_stray stray;
    raft_set same_log;                 /* The nodes that serve the same log as this one. */
    struct nic_address member_address; /* Replicated; port 0: not examined, or a host name. */
    struct report report;
    bool lacks_facts; /* The node was asked for its report, and that has not arrived. */
    char version[STATS_TEXT_MAX + 1]; /* Of its program; "": not asked for, or not reported. */
    struct answer_tests tests;

    /* Of a leader: */
    bool lacks_lists;               /* It was asked for the following, and has not answered. */
    uint32_t names;                 /* Session names that the cluster remembers, ... */
    uint32_t names_max;             /* ... and how many it can remember; 0: not reported. */
    struct late_readers passed;     /* A trim has passed these, ... */
    struct late_readers threatened; /* ... and the retention will soon pass these. */
    struct late_readers gaps;       /* The marks of archivers, like the next. */
    struct late_readers refusals;
    struct late_readers holds; /* The positions that hold the retention, ... */
    bool hold_is_near;         /* ... which will soon want records of the lowest one. */

    enum answer_member member;
    bool is_displaced; /* The member runs elsewhere, and the file's address serves another log. */
    enum answer_probe probe;
    int send_error; /* The errno with which this machine has refused that datagram; 0: none. */
    enum answer_group group;
    bool was_asked_with_key; /* A node without keys does not answer then. */
    bool refuses_key;
    bool has_overload_mark; /* Only examined if replies are missing. */
    bool has_bypass_mark;
    bool has_shared_mark;
    long pid;       /* The process on this machine that has the node's log open; 0: none found. */
    bool stopped;   /* That process is stopped by a signal. */
    uint64_t age_s; /* Seconds since that process started. */
};

/* ---- All answers. answers[i] is of config->nodes[i]. ---- */

typedef bool answer_test(const struct node_answer *answer);

static inline raft_set answers_all_nodes(const struct config *config)
{
    raft_set nodes = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        nodes |= set_of(config->nodes[i].id);
    }
    return nodes;
}

/* The nodes whose answers pass `test`. */
static inline raft_set
answers_select(const struct config *config, const struct node_answer *answers, answer_test *test)
{
    raft_set nodes = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        nodes |= test(&answers[i]) ? set_of(config->nodes[i].id) : 0;
    }
    return nodes;
}

/* Where the configuration has the node with this id; node_count: it has none. */
static inline uint32_t answers_slot_of(const struct config *config, uint8_t id)
{
    uint32_t i = 0;
    while (i < config->node_count && config->nodes[i].id != id) {
        i++;
    }
    return i;
}

/* The answer of the node with this id, or nullptr. */
static inline const struct node_answer *
answers_find(const struct config *config, const struct node_answer *answers, uint8_t id)
{
    uint32_t i = answers_slot_of(config, id);
    return i < config->node_count ? &answers[i] : nullptr;
}

/* ---- One answer. ---- */

static inline bool answer_is_reachable(const struct node_answer *answer)
{
    return answer->reachable;
}

static inline bool answer_has_stopped_group(const struct node_answer *answer)
{
    return !answer->reachable && answer->group == ANSWER_GROUP_STOPPED;
}

static inline bool answer_leads(const struct node_answer *answer)
{
    return answer->reachable && answer->status.role == WIRE_LEADER;
}

/* While the files decide, each of their nodes counts as a voter. */
static inline bool answer_counts_as_voter(const struct node_answer *answer)
{
    return answer->member == ANSWER_VOTER || answer->member == ANSWER_UNDECIDED;
}

static inline bool answer_may_vote(const struct node_answer *answer)
{
    return answer_counts_as_voter(answer) && answer->stray == ANSWER_NO_STRAY;
}

/* Whether the node has answered, and what it says is about this cluster. */
static inline bool answer_is_of_member(const struct node_answer *answer)
{
    return answer->reachable && answer->member != ANSWER_OUTSIDER &&
           answer->stray == ANSWER_NO_STRAY;
}

/* ---- Its report. ---- */

static inline bool answer_has(const struct node_answer *answer, enum report_item item)
{
    return answer->report.is_complete && report_state(&answer->report, item) == REPORT_PRESENT;
}

/* The report must be complete. */
static inline uint64_t answer_number(const struct node_answer *answer, enum report_item item)
{
    return report_number(&answer->report, item);
}

/* Whether the node has reported a number above `limit`. */
static inline bool
answer_exceeds(const struct node_answer *answer, enum report_item item, uint64_t limit)
{
    return answer_has(answer, item) && answer_number(answer, item) > limit;
}

/* An overloaded node may send only a part of its report, or fall silent after it. */
static inline bool answer_is_overloaded(const struct node_answer *answer)
{
    return answer->has_overload_mark ||
           (answer->probe != ANSWER_PROBE_REFUSED &&
            report_number_or(&answer->report, REPORT_overloaded, 0) != 0);
}

/* Whether it is known if the node is overloaded. */
static inline bool answer_shows_load(const struct node_answer *answer)
{
    return answer_is_overloaded(answer) ||
           (answer->reachable && answer_has(answer, REPORT_overloaded));
}

/* REPORT_level or REPORT_level_known; 0: not received. */
static inline uint32_t answer_level(const struct node_answer *answer, enum report_item item)
{
    uint64_t level = answer->report.is_complete ? answer_number(answer, item) : 0;
    return level < UINT32_MAX ? (uint32_t)level : UINT32_MAX;
}

/* Whether the node has reported the size, the use and the retention of its log. */
static inline bool answer_describes_log(const struct node_answer *answer)
{
    return answer_has(answer, REPORT_log_room_bytes);
}

/* The retention that is in force if that node leads; 0: it trims nothing. */
static inline uint64_t answer_retention_bytes(const struct node_answer *answer)
{
    return report_number_or(&answer->report, REPORT_log_retention_in_force,
                            answer_number(answer, REPORT_log_retention_bytes));
}

/* The used part of that log in percent, at most 100. */
static inline uint32_t answer_full_percent(const struct node_answer *answer)
{
    uint64_t room = answer_number(answer, REPORT_log_room_bytes);
    uint64_t used = answer_number(answer, REPORT_log_used_bytes);
    return room >= 100 ? (uint32_t)(min_u64(used, room) / (room / 100)) : 0;
}

#endif
