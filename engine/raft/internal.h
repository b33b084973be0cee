/* internal.h: struct raft, and the functions that the files of the core offer each other.
 *
 * raft.c checks each event and passes it to the file that handles it. election.c changes the role,
 * the term and the vote, follower.c and leader.c the log and the commit index. drain.c derives the
 * effects. Only engine/raft/ includes this header.
 */
#ifndef ENGINE_RAFT_INTERNAL_H
#define ENGINE_RAFT_INTERNAL_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"
#include "engine/base/prng.h"
#include "engine/raft/quorum.h"
#include "engine/raft/raft.h"
#include "engine/raft/terms.h"

#include <stddef.h>
#include <stdint.h>

/* A truncation waits (WANTED) until every entry that it keeps is durable, because their writes may
 * be in flight. Meanwhile no entry above `truncate_keep` is written, acknowledged or committed.
 * Once TRUNCATE_LOG is drained (WRITING) the core's log ends at `truncate_keep`. The stage is also
 * WRITING while the caller replaces the log with a snapshot. */
enum truncate_stage { TRUNCATE_NONE, TRUNCATE_WANTED, TRUNCATE_WRITING };

/* A leader first finds where a peer's log matches its own, then streams entries to it. */
enum progress { PROGRESS_PROBE, PROGRESS_REPLICATE };

/* The request that a reply answers when it is drained. */
struct reply_due {
    uint64_t token;
    uint64_t term;
    uint32_t stream_number;
    bool granted; /* Of a pre-vote. Whether a vote is granted follows from the hard state. */
};

struct peer {
    uint64_t store;             /* Of its last message. */
    uint64_t incarnation;       /* The highest one heard of that store. */
    uint64_t incarnation_token; /* The newest token made before that one was heard. */
    uint64_t pinned_store;      /* Of its first reply, while the configuration names no store. */
    struct reply_due vote_reply;
    struct reply_due pre_vote_reply;
    struct reply_due stale_reply; /* To an APPEND of an older term (rule A6). */

    /* On a leader: replication (progress.c). */
    enum progress progress;
    uint32_t stream_number;
    uint64_t next_index;  /* REPLICATE: the first entry of the stream. */
    uint64_t held_index;  /* The peer has verified its log up to here, in this stream. */
    uint64_t probe_index; /* PROBE: does the peer have this entry? */
    uint64_t probe_token; /* Of the first APPEND that probes probe_index; 0: none was sent. */
    uint64_t sent_token;  /* Of the newest APPEND. */
    uint64_t heard_token; /* The newest one that the peer has answered. */
    bool behind;          /* The peer lacks the last trimmed entry, so it needs trimmed entries. */
    bool has_threshold;   /* The peer's newest reply names a vote threshold. */

    /* On a leader: whether the peer has caught up. A round ends when the peer has acknowledged what
     * the log had at the beginning of the round (section 4.2.1). */
    uint64_t round_index;
    uint64_t round_begin_ns;
    bool round_was_short; /* The last one took less than the shortest election timeout. */

    /* On a leader: detecting and readmitting a peer that rolled back (rolled_back.c). */
    struct entry_id acked;  /* The last entry acknowledged to this leader, in any stream. */
    bool heard_rolled_back; /* This leader has heard it, so a newer incarnation is a restart. */
    uint64_t readmit_index; /* The peer must have this entry first; UINT64_MAX: it must restart. */
    uint64_t readmit_token; /* The newest token made before its readmission was reported. */
};

/* What reports say about this node's removal: see raft_report_is_proof(). */
enum removal { REMOVAL_NONE, REMOVAL_REPORTED, REMOVAL_PROVEN };

/* The first round of pre-votes after the loss of a leader (rule B12). */
enum first_round {
    FIRST_ROUND_OVER,
    FIRST_ROUND_AHEAD,   /* The node has neither asked nor granted since it heard the leader. */
    FIRST_ROUND_RUNNING, /* It is a pre-candidate. */
    FIRST_ROUND_GRANTED, /* It has a quorum, and waits for the voters of a higher rank. */
};

/* The token of a PRE_VOTE that a candidate repeats while it writes its vote (rule B14). No other
 * request has it, so a reply counts for nothing. */
constexpr uint32_t CANDIDATE_TOKEN = 0;

struct raft {
    struct raft_config config;
    struct prng prng;
    uint64_t now_ns; /* Of the last event. */
    struct raft_counters counters;

    /* What raft_drain() examines. Each set has the receivers of a message that is due. */
    bool dirty; /* Something may be due. */
    raft_set append_due;
    raft_set vote_due;
    raft_set pre_vote_due;
    raft_set vote_reply_due;
    raft_set pre_vote_reply_due;
    raft_set stale_reply_due;
    bool append_reply_due;
    bool timeout_now_due;
    bool create_due;

    /* Role, term and vote. */
    enum raft_role role;
    uint8_t leader;          /* The one that this node follows, or itself; or RAFT_NO_NODE. */
    uint8_t term_leader;     /* Of this term, once seen: a term never has a second one. */
    bool unhealthy;          /* The disk stalls. */
    struct hard_state state; /* Is written while it differs from state_durable. */
    struct hard_state state_writing;
    struct hard_state state_durable;
    bool state_in_flight; /* state_writing is. */
    uint64_t state_submitted_ns;
    uint64_t state_write_ns; /* How long the last write took. */

    /* Elections. */
    uint64_t timeout_ns; /* The random election timeout, drawn at the last change of role. */
    uint64_t election_due_ns;
    uint64_t resend_due_ns; /* When a candidate repeats requests that were not answered. */
    uint64_t token;         /* The newest one of all requests. It grows across restarts too. */
    uint64_t attempt_token; /* Of the requests of this campaign. */
    raft_set granted;
    raft_set answered;
    bool campaign_for_transfer; /* The last leader ordered this campaign. */
    enum first_round first_round;
    uint64_t pre_vote_begin_ns;
    uint32_t leaderless_terms; /* Terms that this node has entered since it last knew a leader. */
    uint64_t leader_gone_ns;   /* When LEADER_GONE came; 0: there is no such evidence. */
    uint64_t awaits_until_ns;  /* So long it expects a VOTE, and ignores the leader (rule B14). */
    uint64_t leader_back_ns;   /* When it first ignored the lost leader; 0: it has not. */

    /* The log. commit_index <= verified_index <= last index; durable_index <= submitted_index. */
    struct entry_id start;    /* The last trimmed entry. */
    uint64_t epoch;           /* Every truncation raises it. */
    uint64_t submitted_index; /* Up to here WRITE_LOG was drained. */
    uint64_t durable_index;
    uint64_t verified_index; /* Up to here the log equals that of this term's leader. */
    uint64_t commit_index;
    uint64_t commit_drained; /* The index of the last COMMIT. */
    enum truncate_stage truncation;
    struct entry_id truncate_keep;

    /* A follower. The first three survive a new term: what a leader committed stays committed. */
    bool leader_heard;
    uint64_t sticky_until_ns;
    uint64_t leader_commit;
    uint64_t append_token; /* Of the newest APPEND; 0: none has come. */
    uint32_t append_stream_number;
    struct entry_id append_prev;
    uint64_t ack_sent_index; /* The durable_index of the last APPEND_REPLY. */

    /* How this node meets state.vote_threshold (rule M2). */
    uint64_t threshold_target_index; /* A follower must durably have this entry; 0: not known. */
    struct entry_id threshold_met;   /* The last one met, and the term in which it was. */
    uint64_t threshold_met_term;

    /* A leader. */
    uint64_t heartbeat_due_ns;
    uint64_t term_first_index; /* Of its first entry of this term; UINT64_MAX: not proposed yet. */
    uint64_t match[NODE_ID_MAX + 1];    /* Acknowledged in this stream; own: durable_index. */
    uint64_t heard_ns[NODE_ID_MAX + 1]; /* Own: UINT64_MAX. */
    raft_set new_logs; /* Voters whose logs were never opened, before the first entry commits. */

    /* A leadership transfer. */
    uint8_t transfer_to;       /* RAFT_NO_NODE: none is in progress. */
    raft_set transfers_failed; /* The targets that did not take over this leadership. */
    bool transfer_ordered;     /* TIMEOUT_NOW has become due since the last heartbeat. */
    uint64_t transfer_due_ns;

    /* Linearizable reads. A ticket is the number of the round of heartbeats that confirms it. */
    uint64_t read_ticket;    /* The newest one given: that of read_round or of the next round. */
    uint64_t read_round;     /* The newest one begun. */
    uint64_t read_confirmed; /* The newest one confirmed by a quorum. */
    uint64_t read_lost;      /* Tickets up to this one are lost. */
    uint64_t read_token;     /* The newest token made before read_round: only newer ones count. */
    raft_set read_answered;  /* The peers that have answered read_round. */

    /* Membership. */
    raft_set members; /* Of the configuration in force, without this node. */
    struct raft_configuration configuration;
    struct raft_configuration configuration_before; /* In force again after a truncation. */
    struct raft_configuration reported;             /* Of the accepted REPORT; no members: none. */
    enum removal removal;

    /* Peers that rolled back. */
    raft_set rolled_back;      /* See raft_rolled_back(). */
    raft_set readmitting;      /* Of these on a leader: caught up, but no quorum knows yet. */
    uint64_t rolled_back_term; /* Term and token of the APPEND that reported rolled_back. */
    uint64_t rolled_back_token;

    struct peer peers[NODE_ID_MAX + 1];
    struct terms terms;
};

/* The fields that every message of this node has. */
static inline void raft_fill_header(const struct raft *r,
                                    struct raft_message *m,
                                    enum raft_message_kind kind,
                                    uint8_t to)
{
    m->kind = kind;
    m->from = r->config.self;
    m->to = to;
    m->from_store = r->config.store;
    m->from_incarnation = r->config.incarnation;
    m->term = r->state.term;
}

/* The last index of the log, without entries that a waiting truncation will remove. */
static inline uint64_t raft_kept_index(const struct raft *r)
{
    return UNLIKELY(r->truncation == TRUNCATE_WANTED) ? r->truncate_keep.index
                                                      : r->terms.last_index;
}

/* The index that an APPEND_REPLY may acknowledge (rules C4, E2). */
static inline uint64_t raft_ackable_index(const struct raft *r)
{
    return min_u64(r->durable_index, r->verified_index);
}

/* The term of an entry of the log, or of the last trimmed one; 0: unknown, or index 0. */
static inline uint64_t raft_term_of(const struct raft *r, uint64_t index)
{
    return index == r->start.index ? r->start.term : terms_at(&r->terms, index);
}

/* raft.c */
void raft_log_append(struct raft *r,
                     struct entry_id id,
                     const struct raft_configuration *configuration);
void raft_commit_to(struct raft *r, uint64_t index);

/* election.c */
void election_init(struct raft *r);
void election_tick(struct raft *r);
bool election_may_campaign(const struct raft *r);
void election_campaign_for_transfer(struct raft *r);
void election_become_follower(struct raft *r, uint64_t term, uint8_t leader);
void election_follow(struct raft *r, uint8_t leader);
void election_leader_heard(struct raft *r);
void election_leader_gone(struct raft *r);
bool election_ignores_leader(struct raft *r);
bool election_sticky(const struct raft *r);
void election_state_durable(struct raft *r);
void election_time_lost(struct raft *r, uint64_t lost_ns);
void election_on_pre_vote(struct raft *r, const struct raft_message *m);
void election_on_pre_vote_reply(struct raft *r, const struct raft_message *m);
void election_on_vote(struct raft *r, const struct raft_message *m);
void election_on_vote_reply(struct raft *r, const struct raft_message *m);

/* leader.c */
void leader_begin(struct raft *r);
void leader_tick(struct raft *r);
void leader_time_lost(struct raft *r, uint64_t lost_ns);
enum raft_result leader_on_new_log(struct raft *r, uint8_t node, uint64_t store);
void leader_update_commit(struct raft *r);
void leader_on_append_reply(struct raft *r, const struct raft_message *m);
void leader_build_create_entry(const struct raft *r, struct raft_effect *effect);
bool leader_may_create_entry(const struct raft *r);
bool leader_is_ready(const struct raft *r);
bool leader_may_change_members(const struct raft *r);
enum raft_result leader_propose(struct raft *r, const struct raft_event *event);

/* transfer.c */
void transfer_begin(struct raft *r, uint8_t to);
void transfer_tick(struct raft *r);
void transfer_heartbeat(struct raft *r);
void transfer_advance(struct raft *r);
void transfer_end(struct raft *r);
void transfer_or_step_down(struct raft *r);
void transfer_build(struct raft *r, struct raft_message *order);
void transfer_on_timeout_now(struct raft *r, const struct raft_message *m);

/* read.c */
enum raft_result read_register(struct raft *r, bool only_leadership);
void read_on_answer(struct raft *r, uint8_t from, uint64_t token);
void read_lose(struct raft *r);

/* follower.c */
void follower_new_term(struct raft *r);
bool follower_finds_violation(const struct raft *r, const struct raft_message *m);
void follower_on_append(struct raft *r, const struct raft_message *m);
enum raft_result follower_on_entry(struct raft *r, const struct raft_event *event);
bool follower_may_reply(const struct raft *r);
void follower_build_reply(const struct raft *r, struct raft_message *reply);
bool follower_truncate_ready(const struct raft *r);
void follower_truncate_begin(struct raft *r);
void follower_meet_threshold(struct raft *r);
void follower_truncate_durable(struct raft *r, uint64_t epoch);

/* install.c */
enum raft_result install_on_snapshot(struct raft *r, const struct raft_snapshot *snapshot);
void install_durable(struct raft *r, const struct raft_snapshot *snapshot);

/* progress.c */
void progress_probe(struct raft *r, uint8_t id, uint64_t index);
bool progress_finds_violation(const struct raft *r, const struct raft_message *m);
void progress_on_reply(struct raft *r, const struct raft_message *m, bool fresh);
bool progress_has_caught_up(const struct raft *r, uint8_t id);
void progress_build_append(struct raft *r, uint8_t id, struct raft_message *append);

/* rolled_back.c */
bool is_rolled_back(const struct raft *r, uint8_t id);
void rolled_back_mark(struct raft *r, uint8_t id);
void rolled_back_adopt_report(struct raft *r, const struct raft_message *m);
void rolled_back_on_vote_reply(struct raft *r, const struct raft_message *m);
void rolled_back_fill_vote_reply(const struct raft *r, struct raft_message *reply);
void rolled_back_fill_append(struct raft *r, struct raft_message *append);
void rolled_back_on_election_won(struct raft *r);
void rolled_back_on_restart(struct raft *r, uint8_t id);
void rolled_back_on_append_reply(struct raft *r, uint8_t from);
uint64_t rolled_back_quorum_value(const struct raft *r, const uint64_t *values, bool all);

/* membership.c */
void membership_init(struct raft *r, const struct raft_recovered *recovered);
void membership_append(struct raft *r,
                       const struct raft_configuration *configuration,
                       uint64_t index);
void membership_truncate(struct raft *r, uint64_t keep_index);
void membership_replace(struct raft *r, const struct raft_configuration *committed);
bool membership_votes(const struct raft *r, uint8_t id);
bool membership_may_lead(const struct raft *r);
void membership_forget(struct raft *r, uint8_t id);
uint64_t membership_committed_index(const struct raft *r);
raft_set membership_voters(const struct raft *r);
raft_set membership_other_voters(const struct raft *r);
void membership_pin(struct raft *r, uint8_t id, uint64_t store);
bool membership_stores_known(const struct raft *r);
bool membership_accepts_first(const struct raft *r, const struct raft_configuration *first);
void membership_build_first(const struct raft *r, struct raft_configuration *first);

/* senders.c */
bool senders_has(const struct raft *r, uint8_t id);
bool senders_accept(struct raft *r, const struct raft_message *m);
enum raft_result senders_on_report(struct raft *r, const struct raft_report *report);

/* change.c */
void change_build_leave_joint(const struct raft *r, struct raft_configuration *next);

#endif
