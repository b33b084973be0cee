/* status_internal.h: the state behind status.h, and what its files offer each other. */
#ifndef ENGINE_REPLICA_STATUS_STATUS_INTERNAL_H
#define ENGINE_REPLICA_STATUS_STATUS_INTERNAL_H

#include "engine/replica/status/disk_stall.h"
#include "engine/replica/status/overload.h"
#include "engine/replica/status/stats.h"
#include "engine/replica/status/status.h"
#include "engine/wire/stats_latency.h"

/* Entries whose stages are timed: more than can be uncommitted. */
constexpr uint32_t STAGE_ENTRIES = 64;

/* When an entry reached the end of each stage; 0: not yet. */
struct stage_times {
    uint64_t index;
    uint64_t received_ns;
    uint64_t end_ns[STAGE_COUNT];
};

constexpr uint32_t PENDING_LISTS_MAX = 64;

/* A SESSIONS or POSITION that waits until a quorum has confirmed the leadership. */
struct pending_list {
    uint64_t ticket; /* Of the confirmation; 0: none yet. */
    replica_answer *answer;
    struct wire_frame request;
    struct nic_address from;
};

constexpr uint32_t SEEKERS_MAX = 2048;

/* The latest STATUS or MEMBERS of a client. */
struct seeker {
    uint64_t until_ns; /* Later the slot is free. */
    uint64_t incarnation;
    uint64_t token;
    struct nic_address from;
    uint8_t kind;
    bool wants_ipv6;
    uint8_t address_of;
};

struct status_state {
    /* Health. */
    uint64_t expected_ns; /* The next poll was due then. */
    bool stalled;         /* This node's disk is too slow for a leader. */
    struct stall stall;
    uint64_t last_submit_ns;      /* disk->submit_ns at the last poll. */
    uint64_t submit_stalled_ns;   /* A slow submit counts as a stalled disk until then. */
    uint64_t protocol_violations; /* Counted so far. */
    uint64_t violation_ns;        /* When that number last grew; 0: never. */
    struct overload overload;

    /* Stages. */
    uint64_t traced_until_ns;         /* 0: they are not traced. */
    uint64_t stage_next[STAGE_COUNT]; /* Entries below it have ended the stage. */
    struct stage_times times[STAGE_ENTRIES];
    struct latency stage_latencies[STAGE_COUNT];
    struct latency commit_latency;
    struct histogram stages[STAGE_COUNT]; /* Only while they are traced. */

    /* Entries above this commit index have waited at least since then. */
    uint64_t waiting_index;
    uint64_t waiting_ns;

    /* Damage. */
    uint64_t damage_count; /* At the last look. */
    uint64_t damage_ns;    /* When that number last grew. */
    bool has_found_damage;
    uint64_t yielded_index;    /* The commit index at which damage has last ended its leadership. */
    uint64_t yielded_after_ns; /* Commits had stalled for this long then. */
    uint64_t yields_until_ns;

    uint8_t stats[STATS_BYTES_MAX]; /* Items of a STATS_REPLY, until the outbox is flushed. */
    struct wire_session sessions_page[WIRE_SESSIONS_MAX]; /* The same for a SESSIONS_REPLY. */
    uint64_t sessions_answered_ns; /* When a SESSIONS was last answered without waiting. */
    uint32_t list_head;
    uint32_t list_count;
    struct pending_list lists[PENDING_LISTS_MAX]; /* A ring, in the order of arrival. */

    uint32_t seeker_end; /* The slots from this one on are free. */
    struct seeker seekers[SEEKERS_MAX];
};

/* health.c: bring `overload` up to date. */
void replica_watch_overload(struct replica *r);

/* own_report.c: all items of the replica and its host. */
void replica_fill_report(struct replica *r, struct report *report);
struct follower_facts replica_follower_facts(const struct replica *r);

/* session_list.c: answer a SESSIONS now. */
void replica_list_sessions(struct replica *r,
                           const struct wire_frame *frame,
                           struct nic_address from);

/* stages.c: for how long a leader's entries have waited without a commit, at least. */
uint64_t replica_commit_stalled_ns(struct replica *r);

/* stages.c: a client reads the stages, so trace them for REPLICA_STAGES_TIMED_NS. */
void replica_stages_requested(struct replica *r);

#endif
