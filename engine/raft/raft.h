/* raft.h: the Raft consensus core. Events go in, effects come out. Start reading here.
 *
 * The caller passes each event to raft_step(), which only changes the core's state. Then it calls
 * raft_drain() until that returns 0, and carries out the effects: messages to send, writes to the
 * disk, entries to apply. raft_drain() derives the effects from the state. They are not queued, so
 * a burst of 32 messages costs one drain, and nothing can overflow.
 *
 * The core is pure: no I/O, no clock, no allocation, no global state, and no randomness but the
 * seed in raft_config. The same events in the same order give the same effects, byte for byte; the
 * simulator (tests/sim/) relies on that. The core knows terms, votes, the term of each entry, the
 * progress of each peer and the configuration. Entries, frames and disks belong to the caller.
 *
 * Durability: what promises something (an acknowledgement, a vote) or counts for a quorum (the own
 * vote, the own log) waits until the caller has reported the matching write as durable. The caller
 *
 * - must carry out every WRITE_STATE, WRITE_LOG and TRUNCATE_LOG, and report its completion;
 * - must pass WRITE_LOG effects to the log in the order given, and may reorder all others of a
 * drain;
 * - may drop a SEND, because requests are repeated until they are answered.
 *
 * Replication: messages of the core carry no entries. The core finds the index up to which a peer's
 * log matches the leader's, and raft_replication() returns it. From there the caller streams the
 * entries (engine/replica/replication/stream.h) and handles loss. The follower's core receives them
 * whole and in order, and acknowledges them in APPEND_REPLY.
 *
 * "Section 3.10" is a section of Ongaro's thesis, "Consensus: Bridging Theory and Practice" (2014).
 * docs/internals/rules.md has the rules that the core keeps, and docs/internals/protocol.md the
 * differences from the thesis.
 */
#ifndef ENGINE_RAFT_RAFT_H
#define ENGINE_RAFT_RAFT_H

#include "engine/base/assert.h"
#include "engine/base/entry_id.h"
#include "engine/base/hard_state.h"
#include "engine/base/limits.h"
#include "engine/base/report/table.h"

#include <stdint.h>

constexpr uint32_t RAFT_NO_NODE = 0; /* Node ids begin at 1. */

/* A set of node ids: bit i is node i. */
typedef uint64_t raft_set;

/* Configurations. */

struct raft_member {
    uint8_t id; /* 1 to NODE_ID_MAX. */
    /* Store id of its log. 0: the first entry has not named it yet, or a learner was added before
     * it ran; its promotion names it. */
    uint64_t store;
};

/* The members of a cluster. While `outgoing` is not empty the configuration is joint, and a quorum
 * is a majority of `voters` and a majority of `outgoing`. A configuration is in force as soon as
 * its entry is appended (section 4.1). */
struct raft_configuration {
    uint64_t index; /* Of its entry; 0: it comes from the configuration file. */
    raft_set voters;
    raft_set outgoing;
    raft_set learners;
    uint32_t level; /* Feature level; 0: LEVEL_FIRST. The core only stores it. */
    uint32_t member_count;
    struct raft_member members[NODES_MAX]; /* Ascending by id. */
};

/* Start. */

struct raft_config {
    uint8_t self;
    uint64_t store;       /* Store id of this node's log. */
    uint64_t incarnation; /* The count of starts of that log. */
    /* Election timeouts are random in [min, max]. While a leader was heard within the last
     * election_min_ns, a node helps no other candidate. */
    uint64_t election_min_ns;
    uint64_t election_max_ns;
    uint64_t heartbeat_ns;  /* At most a tenth of election_min_ns. */
    uint64_t disk_stall_ns; /* The slowest write to a disk that elections allow for. */
    uint64_t seed;          /* Of the random timeouts. */
};

/* Consecutive entries of one term: from first_index up to the next run, or to the last entry. */
struct raft_term_run {
    uint64_t term;
    uint64_t first_index;
};

/* What recovery found on the disk. */
struct raft_recovered {
    struct hard_state hard;
    uint64_t epoch;        /* Of the open log. */
    struct entry_id start; /* The last trimmed entry; {0, 0}: none was trimmed. */
    struct entry_id last;
    uint64_t commit_index; /* The highest one that an entry of the log carries (rule A10). */
    const struct raft_term_run *runs; /* Of the log's entries, ascending; borrowed for the call. */
    uint32_t run_count;
    struct entry_id floor; /* If older runs did not fit: the entry before the first one that did. */
    struct raft_configuration configuration; /* The log's last one, or the configuration file's. */
    /* The configuration before that one, for when the last one is truncated. It may be left empty
     * if the last one is the file's, is in the first entry, or is committed. */
    struct raft_configuration configuration_before;
};

/* Messages. */

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

enum raft_message_kind {
    RAFT_PRE_VOTE, /* Would the receiver vote for the sender in this term (section 9.6)? */
    RAFT_PRE_VOTE_REPLY,
    RAFT_VOTE,
    RAFT_VOTE_REPLY,
    RAFT_APPEND, /* A heartbeat that also probes the receiver's log. It carries no entry. */
    RAFT_APPEND_REPLY,
    RAFT_TIMEOUT_NOW, /* Leadership transfer: the receiver campaigns at once (section 3.10). */
};

/* One decoded message.
 * `term` is the sender's, except that a PRE_VOTE has the term in which its sender would campaign,
 * and a reply that grants it repeats that term.
 *
 * The sender of a request chooses `token`, larger than all its earlier ones, and the reply repeats
 * it. A reply counts only for the request with its token, and only a newer token than all before
 * shows that the peer is alive (rules N7, N8).
 */
struct raft_message {
    enum raft_message_kind kind;
    uint8_t from;
    uint8_t to;
    uint64_t from_store;
    uint64_t from_incarnation;
    uint64_t term;
    uint64_t token;
    union {
        struct {                  /* PRE_VOTE, VOTE */
            struct entry_id last; /* Of the candidate's log. */
            bool transfer; /* VOTE: the leader ordered this campaign; stickiness does not apply. */
        } vote;
        struct { /* PRE_VOTE_REPLY, VOTE_REPLY */
            bool granted;
            /* The newest raft_rolled_back() that the voter has from a leader, with term and token
             * of that leader's APPEND. Term 0: none. */
            raft_set rolled_back;
            uint64_t rolled_back_term;
            uint64_t rolled_back_token;
        } vote_reply;
        struct {
            uint32_t stream_number; /* See struct raft_replication. */
            struct entry_id prev;   /* The probe: does the receiver's log have this entry? */
            uint64_t commit_index;
            /* Low half of the newest incarnation of the receiver that the leader has heard; 0:
             * none. The leader counts no acknowledgement of an earlier one. */
            uint32_t heard_incarnation;
            raft_set rolled_back; /* See raft_rolled_back(). */
        } append;
        struct {
            uint32_t stream_number; /* Of the APPEND. */
            bool matched;           /* The follower's log has `prev`. */
            bool bootstrapped;      /* The follower knows that the first entry is committed. */
            /* The follower's vote threshold, also if it was met in this term; {0, 0}: none. The
             * follower may have lost entries that it had acknowledged, up to this one. */
            struct entry_id threshold;
            /* Unless matched: the follower's last entry with at most the index and at most the term
             * of `prev`. The leader probes there next (rule C8). */
            struct entry_id hint;
            uint64_t verified_index; /* Up to here the follower's log equals the leader's. */
            uint64_t durable_index;  /* Acknowledged: verified and durable up to here. */
        } append_reply;
        struct {
            /* Of the leader's log, which does not grow during a transfer. A late order names
             * another entry than the receiver's last one, and is void. */
            struct entry_id last;
        } timeout_now;
    };
};

/* Events. */

enum raft_event_kind {
    RAFT_EVENT_TICK, /* raft_deadline_ns() has come. An earlier tick changes nothing. */
    /* This node did not run for a while. That time counts neither in election timeouts nor as
     * silence of a peer, and pending reads are lost (rule O2). */
    RAFT_EVENT_TIME_LOST,
    /* There is evidence that the process of raft_leader() has ended. It may be wrong (rule B13). */
    RAFT_EVENT_LEADER_GONE,
    RAFT_EVENT_MESSAGE,
    RAFT_EVENT_ENTRY,   /* A whole entry from a leader, after all checks of its bytes. */
    RAFT_EVENT_PROPOSE, /* The caller has created the entry after the last one. */
    /* A whole snapshot from a leader. If it is accepted, the caller must replace its log with the
     * snapshot, in a new epoch, and report SNAPSHOT_DURABLE. */
    RAFT_EVENT_SNAPSHOT,

    /* The caller's disk. */
    RAFT_EVENT_STATE_DURABLE,    /* The last WRITE_STATE is durable. */
    RAFT_EVENT_LOG_DURABLE,      /* All entries up to index are durable, as written in epoch. */
    RAFT_EVENT_TRUNCATE_DURABLE, /* The last TRUNCATE_LOG is durable, and its epoch is in force. */
    RAFT_EVENT_SNAPSHOT_DURABLE, /* The accepted snapshot has replaced the log. */
    RAFT_EVENT_TRIMMED,          /* The log no longer has the entries up to and with `start`. */
    /* The disk stalls. A leader transfers leadership or steps down, and the node does not campaign
     * before HEALTHY (rule B8). */
    RAFT_EVENT_UNHEALTHY,
    RAFT_EVENT_HEALTHY,

    /* Requests to a leader. */
    RAFT_EVENT_TRANSFER,  /* Begin a leadership transfer if raft_transfer_check() allows it. */
    RAFT_EVENT_HEARTBEAT, /* Send an APPEND to these members now. */
    /* A linearizable read of everything up to raft_commit_index(), or only its confirmation of the
     * leadership. If it is accepted, raft_read_ticket() returns its ticket. */
    RAFT_EVENT_READ,
    /* First start of a cluster: this voter's log was never opened, so the first entry can commit
     * without it. */
    RAFT_EVENT_NEW_LOG,

    /* Another node of the same log has reported its configuration. If it is accepted, this node
     * also hears the members of that one, which its own log may not name yet (rule I10). */
    RAFT_EVENT_REPORT,
    RAFT_EVENT_REPORT_EXPIRED, /* Forget the accepted report. */
};

struct raft_report {
    struct raft_member sender;
    struct raft_configuration configuration;
    bool committed;
};

/* What the core needs of a snapshot. */
struct raft_snapshot {
    struct entry_id last;                    /* The last entry that it replaces; committed. */
    struct raft_configuration configuration; /* In force at that entry. */
};

struct raft_event {
    enum raft_event_kind kind;
    uint64_t now_ns; /* Monotonic time; it never falls from one event to the next. */
    union {
        const struct raft_message *message;
        struct {
            uint64_t lost_ns; /* Up to now. */
        } time_lost;
        struct {
            uint8_t from;
            uint64_t term; /* The leader's. */
            uint64_t commit_index;
            struct entry_id id;
            uint64_t previous_term; /* Of the entry before it in the leader's log. */
            const struct raft_configuration *configuration; /* nullptr: another kind of entry. */
        } entry;
        struct {
            const struct raft_configuration *configuration; /* nullptr: another kind of entry. */
        } propose;
        const struct raft_snapshot *snapshot; /* SNAPSHOT and SNAPSHOT_DURABLE. */
        const struct raft_report *report;
        struct hard_state state_durable;
        struct {
            uint64_t epoch;
            uint64_t index;
        } log_durable;
        struct {
            uint64_t epoch;
        } truncate_durable;
        struct {
            struct entry_id start;
        } trimmed;
        struct {
            uint8_t to; /* RAFT_NO_NODE: the voter that has most of the log. */
        } transfer;
        struct {
            raft_set to;
        } heartbeat;
        struct {
            /* Confirm only the leadership, also before a commit in this term. The log then has all
             * committed entries, but the commit index may be too low. */
            bool only_leadership;
        } read;
        struct {
            uint8_t node;
            uint64_t store; /* Store id of its log. */
        } new_log;
    };
};

/* What raft_step() did with an ENTRY, SNAPSHOT, PROPOSE, READ, NEW_LOG or REPORT. It always accepts
 * the other events. */
enum raft_result {
    RAFT_REFUSED,  /* Not now or not at all, for example from an older term: drop the bytes. */
    RAFT_ACCEPTED, /* An entry is now the log's last one: keep the bytes. */
    RAFT_KNOWN,    /* The log has this entry already: drop the bytes. */
    RAFT_WAIT,     /* A truncation or another write must end first: pass the event again then. */
};

/* Effects. */

enum raft_effect_kind {
    RAFT_EFFECT_SEND,
    RAFT_EFFECT_WRITE_STATE, /* Make this hard state durable; report STATE_DURABLE. */
    RAFT_EFFECT_WRITE_LOG,   /* Write these entries; report LOG_DURABLE. */
    /* Remove the entries after `keep` and begin a new epoch; report TRUNCATE_DURABLE. `keep` is
     * never below the commit index, and is the core's last entry from now on. */
    RAFT_EFFECT_TRUNCATE_LOG,
    RAFT_EFFECT_COMMIT, /* The entries up to index are committed: apply them. */
    /* Leader: create this entry after the last one, and PROPOSE it. Due again with the next
     * heartbeat if that has not happened. */
    RAFT_EFFECT_CREATE_ENTRY,
};

enum raft_create {
    RAFT_CREATE_NOOP,
    RAFT_CREATE_FIRST_CONFIGURATION,
    RAFT_CREATE_LEAVE_JOINT, /* The configuration that ends a joint one (rule I4). */
};

struct raft_effect {
    enum raft_effect_kind kind;
    union {
        struct raft_message send;
        struct hard_state write_state;
        struct {
            uint64_t epoch;
            uint64_t first_index;
            uint64_t last_index;
        } write_log;
        struct {
            uint64_t epoch; /* The new one. */
            struct entry_id keep;
        } truncate_log;
        struct {
            uint64_t index;
        } commit;
        struct {
            enum raft_create what;
            struct raft_configuration configuration; /* Except with NOOP. */
        } create;
    };
};

struct raft_counters {
    RAFT_COUNTERS(REPORT_FIELD)
};
extern const char *const raft_counter_names[sizeof(struct raft_counters) / sizeof(uint64_t)];

struct raft; /* Memory of the caller: raft_size_bytes(), aligned to 64 bytes. */

uint32_t raft_size_bytes(void);

/* Start as a follower with what recovery found. The term is the larger of the hard state's and the
 * last entry's; if it comes from the entry, there is no vote (rule A7). */
void raft_init(struct raft *r,
               const struct raft_config *config,
               const struct raft_recovered *recovered,
               uint64_t now_ns);

/* Process one event in bounded time, without allocating.
 *
 * A message must come from wire_receive(): a malformed one fails an assertion. The core counts and
 * ignores a message of an unknown node or store, or of an older term, stream or token, but answers
 * a request of an older term once (rule A6). It does the same with a message that no correct peer
 * sends: of a second leader in a term, with other entries than are committed here, or with an
 * acknowledgement of entries that were never sent. A peer's disk has lost data then, or the sender
 * is an impostor, and neither may stop this node (rule C2).
 */
MUST_USE enum raft_result raft_step(struct raft *r, const struct raft_event *event);

/* Write up to `effects_max` effects that are due, and return their number. Call until it is 0. */
MUST_USE uint32_t raft_drain(struct raft *r, struct raft_effect *effects, uint32_t effects_max);

/* Whether raft_drain() may return effects. */
bool raft_needs_drain(const struct raft *r);

/* When the next RAFT_EVENT_TICK is due. */
uint64_t raft_deadline_ns(const struct raft *r);

/* State. */

enum raft_role raft_role(const struct raft *r);
static inline bool raft_is_leader(const struct raft *r)
{
    return raft_role(r) == RAFT_LEADER;
}
uint64_t raft_term(const struct raft *r);
uint8_t raft_vote(const struct raft *r);
uint8_t raft_leader(const struct raft *r); /* RAFT_NO_NODE: unknown. */
const struct raft_configuration *raft_configuration(const struct raft *r);
const struct raft_counters *raft_counters(const struct raft *r);

struct entry_id raft_start(const struct raft *r); /* The last trimmed entry. */
struct entry_id raft_last(const struct raft *r);
uint64_t raft_commit_index(const struct raft *r);
uint64_t raft_verified_index(const struct raft *r); /* Equal to the leader's log up to here. */
uint64_t raft_durable_index(const struct raft *r);  /* On this node's disk up to here. */
uint64_t raft_epoch(const struct raft *r);
bool raft_truncate_pending(const struct raft *r);
/* The term of an entry; 0: the log does not have it, or its term is no longer kept. */
uint64_t raft_entry_term(const struct raft *r, uint64_t index);
/* The terms of all entries (terms.h). The address does not change. */
const struct terms *raft_terms(const struct raft *r);

/* How long the last WRITE_STATE took, or the one in flight if that has taken longer by `now_ns`. */
uint64_t raft_state_write_ns(const struct raft *r, uint64_t now_ns);

/* Whether the first entry of the cluster is known to be committed. */
bool raft_bootstrapped(const struct raft *r);
/* {0, 0}, unless this node may have lost entries that it had acknowledged. It then votes only for
 * candidates, itself included, whose last entry is at least this one, until its log has everything
 * again that it may have acknowledged. */
struct entry_id raft_vote_threshold(const struct raft *r);
/* Nodes whose disk lost entries that they had acknowledged, without noticing, as a leader reported.
 * Their votes and acknowledgements do not count, and they get no votes, until they have restarted
 * and caught up. This node may be one of them. */
raft_set raft_rolled_back(const struct raft *r);

/* Whether the configuration in force has this node with this store id, or without any. Only such
 * nodes count in a quorum. */
bool raft_is_member(const struct raft *r, struct raft_member node);
/* Whether this node accepts requests of that one: of a leader or of a candidate. */
bool raft_hears(const struct raft *r, struct raft_member node);
/* This node's log is empty, and a REPORT has shown that the cluster exists. So it does not campaign
 * with the voters of its configuration file, and waits for a leader. */
bool raft_is_joining(const struct raft *r);
/* A committed REPORT lacks this node, and the node has had no leader since. */
bool raft_is_removed(const struct raft *r);
/* That REPORT was a proof, so the node does not campaign. */
bool raft_removal_is_proven(const struct raft *r);
/* Whether the cluster has certainly committed the reported configuration. An only voter on an old
 * disk commits configurations that the cluster never had, at any index. */
bool raft_report_is_proof(const struct raft_report *report);

/* Followers. */

/* Fill in the APPEND_REPLY that is true now, for a stream that acknowledges more often than the
 * core. Returns false if the node follows no leader, if its term is not durable yet, or if no
 * APPEND of this term has come. */
MUST_USE bool raft_ack(const struct raft *r, struct raft_message *reply);

/* Leaders. */

/* Up to this index each entry is committed or *held*: it is in the log of every voter, perhaps only
 * in memory. Votes compare the logs in memory, so every later leader has a held entry, unless a
 * majority of the voters lose it in crashes (rule F4). The index may fall. */
uint64_t raft_held_index(const struct raft *r);

/* How the leader's stream to one peer proceeds. */
struct raft_replication {
    bool active;            /* This node leads, and the logs match up to next_index - 1. */
    uint32_t stream_number; /* When it changes, everything in flight is void. */
    uint64_t incarnation;   /* The peer's. */
    uint64_t next_index;    /* The first entry of this stream. */
    uint64_t match_index;   /* Acknowledged by the peer. */
    bool behind; /* The peer lacks entries that this node has trimmed: it needs a snapshot. */
};
struct raft_replication raft_replication(const struct raft *r, uint8_t peer);

/* The incarnation of a peer whose messages count; 0: the next one that is heard. */
uint64_t raft_peer_incarnation(const struct raft *r, uint8_t peer);

/* The newest token of this node's requests, and the members that have answered a later APPEND. */
uint64_t raft_token(const struct raft *r);
raft_set raft_heard_after(const struct raft *r, uint64_t token);

/* Members that this leader has not heard for longer than `silence_ns`. Empty for other roles. */
raft_set raft_silent_members(const struct raft *r, uint64_t silence_ns);

/* Whether a client's entry may be proposed: this node leads and is a voter, its first entry of the
 * term is in the log, and no transfer is in progress. */
bool raft_accepts_proposals(const struct raft *r);
/* Whether a configuration may be proposed: as above, and the last configuration and an entry of
 * this term are committed (rule I2). */
bool raft_accepts_configurations(const struct raft *r);

/* Changes of the members (sections 4.1 to 4.3). */
enum raft_change_kind : uint8_t {
    RAFT_ADD,     /* `node` becomes a learner. */
    RAFT_PROMOTE, /* The learner `node` becomes a voter. */
    RAFT_REMOVE,
    RAFT_REPLACE, /* One joint change promotes `node` and removes the voter `old`. */
    RAFT_MOVE,    /* The members stay; the caller changes the address of `node`. */
    RAFT_CHANGE_KIND_COUNT
};

struct raft_change {
    enum raft_change_kind kind;
    uint8_t node;
    uint8_t old;
    uint64_t store; /* ADD: of the node's log; 0: not known. */
};

enum raft_change_outcome {
    RAFT_CHANGE_OK,
    RAFT_CHANGE_NOT_LEADER,
    RAFT_CHANGE_TOO_EARLY,   /* No entry of this term is committed, or a transfer is in progress. */
    RAFT_CHANGE_IN_PROGRESS, /* Another change is. */
    RAFT_CHANGE_IS_MEMBER,
    RAFT_CHANGE_NO_MEMBER,
    RAFT_CHANGE_IS_VOTER,
    RAFT_CHANGE_NO_VOTER, /* `old` is none. */
    RAFT_CHANGE_LAST_VOTER,
    RAFT_CHANGE_TOO_MANY_VOTERS,
    RAFT_CHANGE_TOO_MANY_MEMBERS,
    RAFT_CHANGE_LAGS,      /* The learner has not caught up (rule I6). */
    RAFT_CHANGE_NO_QUORUM, /* Too few voters of the new configuration work and have caught up. */
    RAFT_CHANGE_OUTCOME_COUNT
};

/* Check a change. With RAFT_CHANGE_OK the caller may PROPOSE `next` at once. */
MUST_USE enum raft_change_outcome raft_change_prepare(const struct raft *r,
                                                      const struct raft_change *change,
                                                      struct raft_configuration *next);
/* This leader, and the members whose acknowledgements and votes it can count on now. */
raft_set raft_working_members(const struct raft *r);
/* Those of them that have caught up (rule I6). */
raft_set raft_current_members(const struct raft *r);

/* Leadership transfer (section 3.10). */
enum raft_transfer : uint8_t {
    RAFT_TRANSFER_OK,
    RAFT_TRANSFER_NOT_LEADER,
    RAFT_TRANSFER_TOO_EARLY,      /* Ask again: the leader or the target is not ready yet. */
    RAFT_TRANSFER_IN_PROGRESS,    /* Another transfer is. */
    RAFT_TRANSFER_NOT_A_VOTER,    /* `to` is not another voter. */
    RAFT_TRANSFER_NO_VOTER_HEARD, /* No other voter was heard within election_min_ns. */
};
/* Whether a RAFT_EVENT_TRANSFER to `to` would begin a transfer now. */
enum raft_transfer raft_transfer_check(const struct raft *r, uint8_t to);
/* The voters that could lead next: they were heard recently, and may campaign. */
raft_set raft_transfer_candidates(const struct raft *r);
/* The candidate that a transfer would choose among these nodes, or RAFT_NO_NODE. */
uint8_t raft_transfer_choice(const struct raft *r, raft_set among);
/* The target of the transfer in progress, or RAFT_NO_NODE. A transfer ends when this node sees a
 * newer term. If that does not happen within one election timeout, the leader accepts proposals
 * again. */
uint8_t raft_transfer_target(const struct raft *r);

/* Linearizable reads (section 6.4). The leader may answer a read when a quorum has confirmed its
 * leadership since the read came, and the commit index of that moment is applied. */
enum raft_read_state {
    RAFT_READ_PENDING,   /* The confirming round of heartbeats is in progress, or comes next. */
    RAFT_READ_CONFIRMED, /* This node led when the read came. */
    RAFT_READ_LOST       /* The read will not be confirmed: the client must repeat it. */
};
/* The ticket of the newest accepted read. Reads that share a round of heartbeats share a ticket. */
uint64_t raft_read_ticket(const struct raft *r);
/* A confirmed ticket can still be lost, with the leadership or because this node did not run. So
 * check it right before answering the read. */
enum raft_read_state raft_read_state(const struct raft *r, uint64_t ticket);

#endif
