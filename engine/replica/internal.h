/* internal.h: the state of a replica, and what its files offer each other. Only files of this
 * folder include it.
 */
#ifndef ENGINE_REPLICA_INTERNAL_H
#define ENGINE_REPLICA_INTERNAL_H

#include "engine/base/fitness.h"
#include "engine/identity/log_identity.h"
#include "engine/log/log.h"
#include "engine/log/replicated_state.h"
#include "engine/log/retention.h"
#include "engine/raft/quorum.h"
#include "engine/repair/repair.h"
#include "engine/repair/scrub.h"
#include "engine/replica/members/peer_address.h"
#include "engine/replica/replica.h"
#include "engine/replica/status/disk_stall.h"
#include "engine/replica/status/stats.h"
#include "engine/replication/stream.h"
#include "engine/requests/batcher.h"
#include "engine/requests/pending_reads.h"
#include "engine/requests/reader.h"
#include "engine/wire/outbox.h"

/* Entries whose stages are timed: more than can be uncommitted. */
#define STAGE_ENTRIES 64u

/* When an entry reached the end of each stage; 0: not yet. */
struct stage_times {
    uint64_t index;
    uint64_t received_ns;
    uint64_t end_ns[STAGE_COUNT];
};

/* Requests that this node sends to its peers as a client; see peer_query.c. */
struct queries {
    uint64_t token;      /* Of the newest requests. */
    uint64_t timeout_ns; /* Replies are accepted until then. */
};

/* What the peers report before the cluster's first entry is committed; see bootstrap.c. */
struct bootstrap {
    raft_set voters[NODE_ID_MAX + 1]; /* That each peer knows; 0: it has not replied. */
    raft_set served;                  /* Peers that know of a committed entry. */
    uint64_t opened_ns;               /* When this node opened its log. */
    uint64_t query_ns;                /* When the next queries are due. */
    raft_set outsiders;   /* No members here, but they send to this node as to a member. */
    uint64_t outsider_ns; /* When the last frame of one arrived. */
    uint64_t leading_ns;  /* Since when this node leads; 0: it does not. */
    raft_set unopened;    /* Silent voters whose logs were never opened. */
    raft_set started;     /* Voters whose logs are not empty, while this node's is. */
    raft_set leaderless;  /* Those of them that have no leader, or follow this node. */
    uint64_t started_ns;  /* When one of them replied last. */
};

/* Which feature levels the peers know, and the level to propose; see feature_level.c. */
struct levels {
    uint32_t known[NODE_ID_MAX + 1];           /* The newest level that each peer reported. */
    uint64_t retention_bytes[NODE_ID_MAX + 1]; /* What its file had then. */
    uint64_t replied_ns[NODE_ID_MAX + 1];      /* When it reported that; 0: never. */
    uint64_t incarnations[NODE_ID_MAX + 1];    /* Its incarnation at that time. */
    raft_set unfit;                            /* The peers that must not lead, as they said. */
    uint64_t query_ns;                         /* When the next queries are due. */
    uint64_t wanted_ns;                        /* An operator needs the levels until then. */
    struct wire_upgrade raise;                 /* What to propose; level 0: nothing. */
};

/* How long a new leader waits for silent voters before replica_missing() names them. */
#define BOOTSTRAP_PATIENCE_NS 3000000000ull

/* Where a node may be; see peers.c. Port 0: not known. */
struct node_addresses {
    struct nic_address current;  /* Frames go here. */
    struct nic_address listed;   /* In the configuration file. */
    struct nic_address member;   /* In the replicated configuration, resolved. */
    struct nic_address reported; /* By a node with a newer configuration. */
    uint32_t text_crc;           /* Of the replicated address as typed. */
    bool is_newer_than_file;     /* That text has changed since this node started. */
    bool awaits_lookup;          /* That text names a host, and no lookup has had a result yet. */
    bool is_own_host;            /* That text names this machine, by a loopback address. */
    uint64_t heard_ns;           /* When a frame last came from `current`; 0: never. */
};

/* What other nodes have reported about the members; see discovery.c. */
struct discovery {
    struct raft_report report; /* The accepted one; no members: none. */
    uint64_t log_id;           /* Of that report. */
    uint64_t reported_ns;      /* When a node last confirmed that the cluster exists; 0: never. */
    uint64_t led_ns;           /* When this node last knew a leader, or started. */
    uint64_t round_ns;         /* When the next round of queries is due. */
    uint64_t alone_ns;         /* When the only voter asks the other nodes next. */
    raft_set unanswered; /* Learners of the only voter that have not answered since it started. */
    uint64_t doubt_end_ns[NODE_ID_MAX + 1]; /* A second after one first reported later members. */
    uint64_t query_ns[NODE_ID_MAX + 1];     /* When an unknown sender may be queried again. */
};

/* The newest frame with a peer's id that came from another address than the configured one. */
struct elsewhere {
    uint8_t node; /* 0: there was none. */
    struct nic_address address;
    uint64_t heard_ns;
};

/* Facts that a replica reports in STATS before its counters, so that the first reply has all of
 * them. The last ones are the addresses of the nodes. */
#define REPLICA_FACTS_MAX (15u + NODES_MAX)

/* The retention in the node's file, and the one in force. Older versions report only the first. */
#define REPLICA_RETENTION_FACT "log.retention_bytes"
#define REPLICA_IN_FORCE_FACT  "log.retention_in_force"

/* The index of the last entry that was trimmed, and the sizes of the ring on disk and of its
 * segments. Nodes of version 0.1.0 report none of these. */
#define REPLICA_START_FACT   "log.start_index"
#define REPLICA_RING_FACT    "log.ring_bytes"
#define REPLICA_SEGMENT_FACT "log.segment_bytes"

/* The index of the last entry that an operator has asked this leader to trim. */
#define REPLICA_TRIM_FACT "log.trim_index"

/* The value of a fact in a STATS_REPLY; 0: it has none of that name. */
uint64_t replica_fact_value(const struct wire_frame *stats, const char *name);

/* What the peers of a follower with a full log have reported; see full_log.c. */
struct full_log {
    uint64_t discardable_offset;
    uint64_t discardable_index;
    uint64_t query_ns; /* When to query them again. */
};

/* What a peer has reported about its log; see log_sizes.c. */
struct log_size {
    uint64_t incarnation;     /* Of the peer that reported it; 0: there is no report. */
    uint64_t ring_bytes;      /* 0: the peer's version does not report it. */
    uint64_t retention_bytes; /* In its file. */
};

struct log_sizes {
    struct log_size peers[NODE_ID_MAX + 1];
    uint64_t query_ns;
};

/* The snapshot that a leader sends; see snapshot_out.c. */
struct snapshot_out {
    raft_set due;                          /* Peers whose last ACK showed that they need it. */
    uint32_t pieces_sent[NODE_ID_MAX + 1]; /* Selects the next piece for each peer. */
    uint64_t sent_ns[NODE_ID_MAX + 1];     /* When the last one was sent; 0: never. */
    struct wal_snapshot *snapshot;         /* As last read from the disk. */
};

enum snapshot_in_state { SNAPSHOT_IN_COLLECTING, SNAPSHOT_IN_COMPLETE, SNAPSHOT_IN_WRITING };

/* The snapshot that a follower receives; see snapshot_in.c. */
struct snapshot_in {
    enum snapshot_in_state state;
    struct wire_snapshot first; /* The first piece that arrived. */
    uint64_t missing;           /* Bit i: piece i. 0: no snapshot is being collected. */
    struct wal_snapshot *snapshot;
    struct raft_snapshot decoded; /* From COMPLETE on. */
};

/* The last trim that an operator has requested from this leader; see trim_request.c. */
struct trim_request {
    uint64_t before;        /* The offset in the request. */
    struct log_start start; /* Where the log is to begin. */
    uint64_t until_ns;      /* The leader expects room until then; 0: there was no request. */
};

/* When short iterations suffice; see short_poll.c. */
struct short_polls {
    uint64_t until_ns;    /* From then on iterations are full ones; 0: already now. */
    uint64_t deadline_ns; /* replica_deadline_ns(), unless until_ns is 0. */
    uint64_t worked_ns;   /* When replica_is_working() was last true. */
    bool has_more;        /* The last iteration may have left work that a commit waits for. */
};

struct replica_facts {
    uint32_t count;
    struct wire_item items[REPLICA_FACTS_MAX + REPLICA_PORT_FACTS_MAX]; /* The port's come last. */
    char names[REPLICA_FACTS_MAX][STATS_NAME_MAX + 1];
    char texts[REPLICA_FACTS_MAX][STATS_TEXT_MAX + 1];
};

struct replica {
    struct replica_config config;
    struct replica_context context; /* What the parts below share. */
    struct nic *nic;
    struct disk *disk;
    struct wal *wal;
    struct raft *raft;
    struct log log;
    struct replicated_state replicated;
    struct batcher batcher;
    struct reader reader;
    struct pending_reads pending_reads;
    struct outbox outbox;
    struct stream_in in;
    struct repair repair;
    struct scrub scrub;
    struct stream_out outs[PEERS_MAX];       /* In the order of context.peers. */
    const uint8_t *fetch_buffers[PEERS_MAX]; /* Of these, in an order that never changes. */
    struct node_addresses addresses[NODE_ID_MAX + 1];
    raft_set addressed;     /* The members whose replicated addresses are in `addresses`. */
    uint64_t readdress_ns;  /* When a leader next compares these with its file. */
    bool started_elsewhere; /* This node's log had another address for it than its file. */
    struct discovery discovery;
    struct kept_members kept; /* As in the superblock, or requested there; see own_log.c. */
    uint64_t peer_incarnations[NODE_ID_MAX + 1]; /* The highest seen of the store below. */
    uint64_t peer_stores[NODE_ID_MAX + 1];
    raft_set other_stores; /* Peers whose last frame had another store id than the configuration. */
    struct queries queries;
    struct bootstrap bootstrap;
    struct levels levels;
    struct elsewhere elsewhere;
    struct wire_self self;
    struct wire_counters wire_counters;
    struct replica_counters counters;

    /* Recovery. */
    struct recovery found;
    struct raft_term_run *recovered_runs; /* TERM_RUNS_MAX; used only while the log is opened. */
    uint32_t recovered_run_count;
    struct entry_id recovered_floor; /* The entry before the first of these runs. */
    bool begun;                      /* `log` and `replicated` have their start. */
    bool opened;                     /* The core runs. */

    /* What the core knows of the disk. */
    struct hard_state reported_hard;
    uint64_t reported_update_count; /* wal_update_count() at that time. */
    struct wal_durable reported_durable;
    struct log_start reported_start;
    bool truncate_requested;
    uint64_t truncate_epoch;

    /* Entries that the core released for writing and the wal has not accepted yet: from write_first
     * to write_last. */
    uint64_t write_first;
    uint64_t write_last;

    /* Trims. */
    uint64_t hold_trim_position; /* See replica_hold_trim(). */
    struct log_start trim_goal;  /* The log's next start; position 0: none is chosen. */
    uint64_t trim_index;         /* The next trim waits until this entry is committed. */
    struct trim_request trim_request;
    uint64_t retention_bytes; /* replica_retention_in_force() in the last full iteration. */
    struct retention retention;
    struct full_log full_log;
    struct log_sizes log_sizes;
    uint64_t smallest_ring_bytes; /* Of the voters in step; 0: the size of one is unknown. */

    struct snapshot_out snapshot_out;
    struct snapshot_in snapshot_in;

    /* Leadership. */
    uint64_t noop_term;  /* The no-op of this term is due, but had no room yet. */
    uint64_t leading_ns; /* When `was_leader` last changed. */
    bool was_leader;
    bool stalled;                /* The own disk stalls. */
    enum fitness fitness;        /* Whether this node may lead; see health.c. */
    uint64_t last_commit_index;  /* At the last poll. */
    uint64_t commit_progress_ns; /* When that rose, or nothing was uncommitted. */

    /* Time and health. */
    struct short_polls short_polls;
    uint64_t expected_ns; /* The next poll was due then. */
    struct stall stall;
    uint64_t last_submit_ns;      /* disk->submit_ns at the last poll. */
    uint64_t submit_stalled_ns;   /* A slow submit counts as a stalled disk until then. */
    uint64_t protocol_violations; /* Counted so far. */
    uint64_t violation_ns;        /* When that number last grew; 0: never. */
    bool working;                 /* See replica_is_working(). */
    bool disk_stopping;           /* wal_stop_begin() was called. */
    uint64_t stop_due_ns;         /* A replica that stops waits for its successor until then. */
    int failed;
    struct fault fault; /* The reason, if one is known. */

    replica_apply_hook apply_hook;
    void *apply_context;
    bool tracing;
    struct stage_times times[STAGE_ENTRIES];
    uint64_t stage_next[STAGE_COUNT]; /* Entries below it have ended the stage. */
    struct histogram *stages;         /* STAGE_COUNT */
    struct replica_write_profile profile;
    uint8_t stats[STATS_BYTES_MAX]; /* Items of a STATS_REPLY, until the outbox is flushed. */
    struct wire_session sessions_page[WIRE_SESSIONS_MAX]; /* The same for a SESSIONS_REPLY. */
    uint64_t sessions_answered_ns;                        /* When that was sent. */
};

/* replica.c */

/* Pass one event to the core. */
enum raft_result replica_step(struct replica *r, struct raft_event *event);
/* The same for an event that carries no entry. */
void replica_notify(struct replica *r, struct raft_event event);
/* Update what the parts know of the disk. Its state changes only in wal_poll(). */
void replica_follow_disk(struct replica *r);
/* Submit and complete requests of the disk. Returns how many. */
uint32_t replica_poll_disk(struct replica *r);
/* The same, unless nothing waits to be submitted. */
uint32_t replica_submit(struct replica *r);
/* Tell the core what has become durable. */
void replica_report_durable(struct replica *r);
/* The earliest deadline of the parts that a commit passes. */
uint64_t replica_commit_deadline_ns(const struct replica *r);

/* short_poll.c */

/* A full iteration has done this work, and the replica's next deadline is known. */
void replica_short_polls_begin(struct replica *r, uint32_t work, uint64_t deadline_ns);
/* Make the next iteration a full one. */
static inline void replica_short_polls_end(struct replica *r)
{
    r->short_polls.until_ns = 0;
}
/* Finish an iteration that has received `*work` frames, and add what it does. False: the iteration
 * must be a full one. */
MUST_USE bool replica_short_poll(struct replica *r, uint32_t *work);

/* peers.c */

void replica_peers_init(struct replica *r, struct mem *mem);
/* Call this when the last configuration, the accepted report or the leadership has changed. */
void replica_peers_update(struct replica *r);
/* The place of a peer in `outs` and context.peers; context.peer_count: the node is no peer. */
uint32_t replica_peer_place(const struct replica *r, uint8_t node);
/* The nodes of the configuration file. */
raft_set replica_listed_nodes(const struct replica *r);
/* The address of a node as the configuration file has it; "": the file lacks the node. */
void replica_listed_text(const struct replica *r, uint8_t node, char text[MEMBER_ADDRESS_BYTES]);
/* Whether the file is known to have another address for the node than the log. A host name that is
 * not found counts as another address. */
bool replica_file_differs(const struct replica *r, uint8_t node);
/* Whether a recent configuration had the address of the file for the node. */
bool replica_had_listed_address(const struct replica *r, uint8_t node);
/* Whether this node runs at the address that its log has, or last had, for it. */
bool replica_is_at_home(const struct replica *r);
/* Whether frames of this node may come from there. */
bool replica_is_address_of(const struct replica *r, uint8_t node, struct nic_address address);
/* A frame of this node, with the right store id, has come from such an address. */
void replica_peer_heard(struct replica *r, uint8_t node, struct nic_address address);
/* Whether one came within the shortest election timeout. */
bool replica_peer_is_heard(const struct replica *r, uint8_t node);

/* discovery.c */

/* Query the nodes whose replies are needed, if a round is due. Returns the number of frames. */
uint32_t replica_discovery_poll(struct replica *r);
/* A node that may know a newer configuration has sent a frame from this address. */
void replica_discover(struct replica *r, uint8_t node, struct nic_address address);
void replica_discovery_receive(struct replica *r,
                               const struct wire_frame *reply,
                               struct nic_address from);
/* The accepted report, if it is newer than the last configuration of the log; else NULL. */
const struct raft_report *replica_newer_report(const struct replica *r);

/* own_log.c */

/* The id of this node's log; 0: not known. */
uint64_t replica_log_id(const struct replica *r);
/* Whether the last configuration of the open log makes this node the only voter. */
bool replica_is_alone(const struct replica *r);
/* Whether that is only because the log has lost a committed configuration. */
bool replica_has_lost_voters(const struct replica *r);
/* Another node claims a log with these voters. */
void replica_check_superseded(struct replica *r, const struct log_claim *claim);
bool replica_is_committed(const struct replica *r, const struct raft_configuration *configuration);
bool replica_leads_alone(const struct replica *r);
/* Whether the node is alone, and must not replicate to this learner before it has its report. */
bool replica_awaits_report(const struct replica *r, uint8_t learner);
void replica_note_learner(struct replica *r, uint8_t learner, const struct log_claim *claim);
/* Call this when the last configuration has changed, or may have been committed. */
void replica_keep_members(struct replica *r);
/* Whether the log that was just read may give up durable entries. 0, or -EINVAL with `fault` set.
 */
MUST_USE int replica_check_discard(const struct replica *r, struct fault *fault);
/* Whether a configuration of this log names the node and its store. */
bool replica_knows(const struct replica *r, struct raft_member node);

/* member_list.c */
void replica_answer_members(struct replica *r,
                            const struct wire_frame *frame,
                            struct nic_address from);

/* member_change.c */

void replica_answer_change(struct replica *r,
                           const struct wire_frame *frame,
                           struct nic_address from);
/* Propose a configuration with these members and their addresses. False: it has no room now. */
bool replica_propose_members(struct replica *r, const struct raft_configuration *members);
/* Leader: propose the addresses of the configuration file if the members have moved there. */
bool replica_propose_addresses(struct replica *r);

/* reader_positions.c */
void replica_answer_position(struct replica *r,
                             const struct wire_frame *frame,
                             struct nic_address from);

/* open.c */

/* Set what identifies this node in frames. */
void replica_identify(struct replica *r, uint64_t store, uint64_t incarnation);
/* The disk has replaced the log with this snapshot: do the same in memory. */
void replica_log_replace(struct replica *r, const struct wal_snapshot *snapshot);
/* Recover the log and start the core. Blocks. 0, or a negative errno with `fault` set. */
MUST_USE int replica_log_open(struct replica *r, enum wal_accept accept, struct fault *fault);

/* repair.c */

/* Whether the log that recovery found is damaged in a way that peers may repair. */
bool replica_may_repair(const struct replica *r);
MUST_USE int replica_repair_begin(struct replica *r, struct fault *fault);
uint32_t replica_repair_poll(struct replica *r);
void replica_repair_status(const struct replica *r, struct replica_status *status);

/* receive.c */

/* Receive about one burst of frames and process them. Returns their number. */
uint32_t replica_receive(struct replica *r);
/* Decode a frame. False: it was dropped and counted. A frame with a node's id must come from that
 * node's configured address: replies go there, so another sender would not get them. */
MUST_USE bool
replica_decode(struct replica *r, const struct nic_frame *received, struct wire_frame *frame);

/* answers.c */

/* Answer a request of a client that neither appends nor reads records. */
void replica_answer(struct replica *r, const struct wire_frame *frame, struct nic_address from);
void replica_answer_stats(struct replica *r,
                          const struct wire_frame *frame,
                          struct nic_address from);
/* A reply to `request` without its body. */
struct wire_frame
replica_reply(const struct replica *r, const struct wire_frame *request, enum wire_kind kind);

/* status.c: the items point into `facts`, those of the port into the configuration. */
void replica_fill_facts(const struct replica *r, struct replica_facts *facts);

/* trim_request.c */
void replica_answer_trim(struct replica *r,
                         const struct wire_frame *frame,
                         struct nic_address from);
/* Whether a requested trim is under way, or the followers may still be carrying it out. */
static inline bool replica_trim_is_requested(const struct replica *r)
{
    return UNLIKELY(r->context.now_ns < r->trim_request.until_ns);
}

/* session_list.c */
void replica_answer_sessions(struct replica *r,
                             const struct wire_frame *frame,
                             struct nic_address from);

/* health.c: detect lost time and a stalled disk, and tell the core whether this node may lead. */
void replica_watch_health(struct replica *r);

/* proposals.c */

/* Leader: create and propose the entries that are due. Returns their number. */
uint32_t replica_propose(struct replica *r);
/* Leader: accept the held requests that need not wait any longer. Returns the number of entries
 * that it has proposed to make room. */
uint32_t replica_release_requests(struct replica *r);
/* Leader: propose the open entry if it is due. Returns the number of entries. */
uint32_t replica_propose_records(struct replica *r);
/* Seal the open entry and propose it. */
void replica_seal_open(struct replica *r);
/* Propose the records that a leader has accepted: before a transfer, or another kind of entry. */
void replica_seal_accepted(struct replica *r);
/* Propose an entry after those records. False: it has no room now. */
bool replica_propose_configuration(struct replica *r, struct configuration *configuration);
bool replica_propose_positions(struct replica *r, const struct positions *positions);
/* Create and propose the entry that a leader's core wants. */
void replica_create_entry(struct replica *r, const struct raft_effect *effect);
/* Follower: the core accepted an entry, whose bytes are in their slot. */
void replica_append(void *replica, const uint8_t *entry);

/* drain.c */

/* Execute the effects of the core, send what is due, and submit to the disk. Returns the number of
 * effects, frames and requests. */
uint32_t replica_drain(struct replica *r);
/* Entries up to `index` are committed: apply those that are not applied yet. */
void replica_apply(struct replica *r, uint64_t index);

/* disk_reads.c: reads of the own log, for catch-up, clients, repair of peers and scrubbing. */

/* Collect the reads that have ended. Returns their number. */
uint32_t replica_collect_reads(struct replica *r);
void replica_start_reads(struct replica *r);
/* The wal returns this number when the scrubber's read ends. */
#define REPLICA_SCRUB_COOKIE (PEERS_MAX + READ_CACHE_IOS + REPAIR_READS)

/* background_scrub.c */

/* Run one step of the scrubber. Returns the number of frames that it sent. */
uint32_t replica_scrub(struct replica *r);
/* Copy the wal's counters of bad snapshots. */
void replica_count_snapshots(struct replica *r);

/* stages.c: they do nothing unless replica_trace_stages() is on. */

/* A term of leadership begins or ends: forget the entries that are being timed. */
void replica_stages_reset(struct replica *r);
/* The entry was sealed; its first record arrived at `received_ns`. */
void replica_stage_sealed(struct replica *r, uint64_t index, uint64_t received_ns);
/* Entries up to `index` have ended the stage. */
void replica_stage_ended(struct replica *r, enum replica_stage stage, uint64_t index);
/* Call this at the start of an iteration. */
void replica_stages_poll(struct replica *r);

/* peer_query.c: begin a round of requests, and send one to the peer of outs[place]. */
void replica_query_begin(struct replica *r);
void replica_query(struct replica *r, uint32_t place, enum wire_kind kind);
/* Send `request`, which has its kind, its receiver and its body, to any address. */
void replica_query_at(struct replica *r, struct wire_frame *request, struct nic_address address);
/* True: the frame was a reply to such a request. */
MUST_USE bool replica_query_receive(struct replica *r, const struct nic_frame *received);

/* bootstrap.c */

/* Whether every voter knows the same voters, so that the first entry may be created. */
bool replica_voters_agree(const struct replica *r);
/* Query the peers while the log is empty and they do not agree. Returns the number of frames. */
uint32_t replica_bootstrap_query(struct replica *r);
uint64_t replica_bootstrap_deadline_ns(const struct replica *r);
void replica_bootstrap_receive(struct replica *r,
                               uint8_t peer,
                               const struct wire_status_reply *status);
/* A node that is no member here sent a frame to this node as to a member. */
void replica_note_outsider(struct replica *r, uint8_t node);
/* The nodes that did so recently, while that shows a mistake in a configuration file. */
raft_set replica_outsiders(const struct replica *r);
/* This node is the only voter of its cluster, and other nodes count it among theirs. */
bool replica_is_claimed(const struct replica *r);
/* This node's log is empty, and a voter whose log is not empty has no leader: that one must lead.
 */
bool replica_joins_late(const struct replica *r);

/* feature_level.c */

/* The level for the cluster's first entry; 0: not known yet. */
uint32_t replica_level_first(const struct replica *r);
/* The newest level that this node knows. */
uint32_t replica_level_newest(const struct replica *r);
/* Query the peers' levels while they are needed. Returns the number of frames. */
uint32_t replica_level_query(struct replica *r);
uint64_t replica_level_deadline_ns(const struct replica *r);
void replica_level_receive(struct replica *r, const struct wire_frame *stats);
/* Those of `peers` whose reports are recent. Queries the others from now on. */
raft_set replica_require_reports(struct replica *r, raft_set peers);
void replica_answer_upgrade(struct replica *r,
                            const struct wire_frame *frame,
                            struct nic_address from);
/* The configuration that raises the level, if one can be proposed now. */
MUST_USE bool replica_level_raise(struct replica *r, struct raft_configuration *configuration);

/* full_log.c: a node whose log is full discards old segments. A follower asks its peers first. */
void replica_full_discard(struct replica *r);
uint32_t replica_full_query(struct replica *r);
uint64_t replica_full_deadline_ns(const struct replica *r);
void replica_full_receive(struct replica *r, const struct wire_frame *reply);

/* log_sizes.c: a leader queries the voters for the sizes of their logs. */
uint32_t replica_sizes_query(struct replica *r);
uint64_t replica_sizes_deadline_ns(const struct replica *r);
void replica_sizes_receive(struct replica *r, const struct wire_frame *stats);
/* The size of the log of the peer at `place`; 0: unknown. */
uint64_t replica_peer_ring_bytes(const struct replica *r, uint32_t place);
/* Whether the peer at `place` runs, with this retention in its file. */
bool replica_peer_has_retention(const struct replica *r, uint32_t place, uint64_t retention_bytes);

/* retention_setting.c */

/* How much of the log this node keeps if it leads; 0: everything. */
uint64_t replica_retention_in_force(const struct replica *r);
/* The retention for the first configuration that has one, which has these voters. */
uint64_t replica_retention_first(const struct replica *r, raft_set voters);
/* Whether the files of these voters had one retention when they last reported their levels. */
bool replica_retentions_are_equal(const struct replica *r, raft_set voters);
/* Leader: propose the retention of the files, if all voters have it and the log has another. */
bool replica_propose_retention(struct replica *r);

/* snapshot_out.c */

/* Whether the feature level allows a leader to send snapshots. */
bool replica_has_snapshots(const struct replica *r);
/* Leader: send pieces of the snapshot to the peers in snapshot_out.due. Returns their number. */
uint32_t replica_snapshot_send(struct replica *r);
/* Whether the peer at `place` is receiving the snapshot, so that the log should keep its start. */
bool replica_snapshot_is_under_way(const struct replica *r, uint32_t place);

/* snapshot_in.c */

void replica_snapshot_receive(struct replica *r, const struct wire_frame *frame);
/* Begin to write a complete snapshot, if the core and the disk are ready. */
void replica_snapshot_install(struct replica *r);
/* Call this after every wal_poll(): the snapshot may be durable now. */
void replica_snapshot_follow(struct replica *r);

/* log_space.c */

/* Set how far the logs of the voters allow new entries. */
void replica_update_limits(struct replica *r);
/* Whether a retention is in force, so that a full log is trimmed. */
bool replica_trims(const struct replica *r);
/* The position at which the log of this node is full. */
uint64_t replica_own_space(const struct replica *r);
/* The same for a peer; UINT64_MAX: its log does not count. */
uint64_t replica_peer_space(const struct replica *r, uint32_t place);
/* Whether a log of this size has room to restate all sessions while it is trimmed. */
bool replica_restates_sessions(const struct replica *r, uint64_t ring_bytes);
/* Leader, once an iteration: note which peers have everything on disk. */
void replica_watch_space(struct replica *r);
/* Leader: entries up to this position fit the logs of a quorum. Peers that have not reported their
 * space count as full. */
uint64_t replica_quorum_space(const struct replica *r);
/* Where the entry after `index` begins, or an earlier position. */
uint64_t replica_position_after(const struct replica *r, uint64_t index);
/* Leader: which entries the members and the voters in step still need. */
struct retention_needs replica_retention_needs(const struct replica *r);

#endif
