/* members.h: who the other nodes of the cluster are, where they are, and what they report.
 *
 * Must not know how much room a log has, or how entries are proposed and written.
 */
#ifndef ENGINE_REPLICA_MEMBERS_MEMBERS_H
#define ENGINE_REPLICA_MEMBERS_MEMBERS_H

#include "engine/replica/shared/shared.h"

/* members.c */

uint64_t replica_members_memory_bytes(void);
void replica_members_init(struct replica *r, struct mem *mem);
/* Recovery has read the superblock, also if the log is damaged. */
void replica_members_recovered(struct replica *r);
/* The core has started. Call this before `opened` is set. */
void replica_members_begin(struct replica *r);
void replica_members_check(const struct replica *r);

/* peers.c */

/* Call this when the last configuration, the accepted report or the leadership has changed. */
void replica_peers_update(struct replica *r);
/* The address of a node as the configuration file has it; "": the file lacks the node. */
void replica_listed_text(const struct replica *r, uint8_t node, char text[MEMBER_ADDRESS_BYTES]);
/* Whether a frame of this node came within the shortest election timeout. */
bool replica_peer_is_heard(const struct replica *r, uint8_t node);
/* Where frames to a node go. Port 0: its host is not resolved yet. */
struct nic_address replica_address_of(const struct replica *r, uint8_t node);
/* The members that have this address in the log, resolved or as `text`, or still answer there. */
raft_set replica_members_at(const struct replica *r, struct nic_address address, const char *text);
/* Whether a member runs at the address of the file, and the log has an older one for it. */
bool replica_has_moved_by_file(const struct replica *r, uint8_t node);

/* admission.c */

enum sender {
    SENDER_HEARD,   /* The core accepts its requests. */
    SENDER_IGNORED, /* A member whose requests the core ignores. */
    SENDER_OUTSIDER /* No member has its id. */
};

/* Decode a frame. False: it was dropped and counted. A frame with a node's id must come from that
 * node's configured address: replies go there, so another sender would not get them. */
MUST_USE bool
replica_decode(struct replica *r, const struct nic_frame *received, struct wire_frame *frame);
/* True: the frame was a reply to a query of this node, and is processed. */
MUST_USE bool replica_receive_reply(struct replica *r, const struct nic_frame *received);
/* Whether to ignore a decoded frame of another node. If so, it was counted. */
MUST_USE bool
replica_drops(struct replica *r, const struct wire_header *header, struct nic_address from);
/* Note the store, the incarnation and the address of the node that has sent a frame. */
enum sender
replica_note_sender(struct replica *r, const struct wire_header *header, struct nic_address from);
/* The highest incarnation in the frames of a node. */
uint64_t replica_peer_incarnation(const struct replica *r, uint8_t node);
/* Nodes whose last frame had another store id than the configuration. */
raft_set replica_other_stores(const struct replica *r);
/* Those of them whose own store is silent. An old machine may send beside a member that works. */
raft_set replica_lost_stores(const struct replica *r);
/* The peer whose id a frame from an unknown address recently had, and that address; 0: none. */
uint8_t replica_peer_elsewhere(const struct replica *r, struct nic_address *address);
/* The peers that this node hears, and whose present incarnation has not reported. */
raft_set replica_restarts_wanted(const struct replica *r);

/* reports.c */

/* What a peer has last reported about itself. */
struct peer_report {
    raft_set voters; /* That it knows; 0: it has not replied. */

    /* The rest is of one store, which this node's log named when the reply came. */
    uint64_t store;
    uint64_t received_ns; /* When the fields below arrived; 0: there is no report. */
    uint64_t incarnation; /* That has sent them. */
    bool was_leader;      /* This node followed it then. */
    uint32_t level_newest;
    bool may_lead;
    uint64_t file_retention_bytes;
    uint64_t file_age_ns;
    uint64_t retention_bytes; /* In force. */
    uint64_t start_index;     /* The last entry that it has trimmed. */
    uint64_t trim_index;      /* The last entry that an operator has asked it to trim. */
    uint64_t ring_bytes;
    uint64_t segment_bytes;
    struct nic_address lifeline;
};

const struct peer_report *replica_peer_report(const struct replica *r, uint8_t peer);
/* The newest feature level that a peer knows; 0: it has no valid report. */
uint32_t replica_peer_level(const struct replica *r, uint8_t peer);
/* Those of `peers` whose reports are recent. All reports are renewed for some time from now on. */
raft_set replica_require_reports(struct replica *r, raft_set peers);
/* The peers to query for that, or for the cluster's first entry. */
raft_set replica_renewals_wanted(const struct replica *r);
/* The leader that this node follows, unless it has reported since that time. */
raft_set replica_leader_wanted(const struct replica *r, uint64_t since_ns);
/* Query the `wanted` peers if the deadline below has come. Returns the number of frames. */
uint32_t replica_query_peers(struct replica *r, raft_set wanted);
uint64_t replica_query_deadline_ns(const struct replica *r, raft_set wanted);

/* peer_paths.c */

/* What the latest test of each peer has found. A result stays until the next one replaces it. */
struct path_results {
    raft_set reached;
    raft_set unreached;
    raft_set lossy; /* Reached, but only by small frames. */
};

/* Test the path to each peer for a client, or let the client join a test that is in progress. */
void replica_paths_begin(struct replica *r, struct nic_address client);
/* The peers whose results may be older than that client's request. */
raft_set replica_paths_awaited(const struct replica *r, struct nic_address client);
struct path_results replica_path_results(const struct replica *r);
/* Send the tries that are due. Returns the number of frames. */
uint32_t replica_paths_poll(struct replica *r);
uint64_t replica_paths_deadline_ns(const struct replica *r);

/* clocks.c */

/* Call this at the start of each iteration. It keeps context.time of a leader up to date. */
void replica_clocks_poll(struct replica *r);
/* Read this node's wall clock. It also works while the log is being repaired. */
uint64_t replica_wall_ns(const struct replica *r);
/* This node's wall clock, for its leader or the candidate that gets its vote; 0: send none. */
uint64_t replica_clock_to_send(const struct replica *r);
void replica_clock_receive(struct replica *r, const struct wire_frame *frame);

/* All zero unless this node leads. */
struct clock_report {
    uint64_t ahead_ns;  /* The log's time is so far ahead of the clocks, and stands still. */
    raft_set differing; /* Members whose clocks differ from the time of the quorum. */
};
struct clock_report replica_clock_report(const struct replica *r);

/* discovery.c */

/* Query the nodes whose replies are needed, if a round is due. Returns the number of frames. */
uint32_t replica_discovery_poll(struct replica *r);
/* A node that may know a newer configuration has sent a frame from this address. */
void replica_discover(struct replica *r, uint8_t node, struct nic_address address);
/* Whether this node's log is empty, and the cluster that it has found lacks it. */
bool replica_is_waiting(const struct replica *r);

/* own_log.c */

/* The members as the superblock has them, or will have them. */
const struct kept_members *replica_kept_members(const struct replica *r);
/* Call this after each commit, so that the superblock records a committed configuration. */
void replica_members_committed(struct replica *r);
/* Whether this node was the only voter, and its log has later voters on other nodes. */
bool replica_is_superseded(const struct replica *r);
/* Whether this node is the only voter just because its log has lost a committed configuration. */
bool replica_has_lost_voters(const struct replica *r);
/* Whether the node is the only voter, and must not replicate to this learner before its report. */
bool replica_awaits_report(const struct replica *r, uint8_t learner);
/* Whether the log just read may give up durable entries: 0, or -EINVAL with `fault` set. */
MUST_USE int replica_check_discard(const struct replica *r, struct fault *fault);
/* Whether a configuration of this log names the node and its store. */
bool replica_knows(const struct replica *r, struct raft_member node);

/* history.c */

/* Whether this log has another history than a leader's. The node then serves no reads, and neither
 * discards its own entries nor makes a peer discard any. */
bool replica_is_diverged(const struct replica *r);
/* Whether a diverged node must not lead, because the other history may still have a quorum. */
bool replica_yields_to_others(const struct replica *r);
/* Call this for each APPEND of a node that the core hears, after the core has seen it. */
void replica_note_heartbeat(struct replica *r,
                            const struct wire_header *header,
                            struct nic_address from);
/* Request the comparison that the stream waits for, unless it is in flight. */
void replica_compare_history(struct replica *r);
void replica_receive_comparison(struct replica *r, const struct wire_frame *frame);
/* A frame has contradicted committed entries of this log. */
void replica_note_contradiction(struct replica *r);
/* Call this in every full iteration. */
void replica_watch_history(struct replica *r);

/* bootstrap.c */

/* Whether every voter knows the same voters, so that the first entry may be created. */
bool replica_voters_agree(const struct replica *r);
/* Call this in every full iteration. */
void replica_bootstrap_poll(struct replica *r);
/* The peers to query because the log is empty, and the voters do not agree yet. */
raft_set replica_bootstrap_wanted(const struct replica *r);
/* Whether the retentions for the cluster's first entry are known. */
bool replica_voters_have_reported(const struct replica *r);
/* Voters that the leader needs before it can create that entry, or that lack it on disk. */
raft_set replica_bootstrap_waits_for(const struct replica *r);
/* Begin without a voter of replica_missing(), whose log was never opened. */
void replica_bootstrap_without(struct replica *r, struct unopened_log log);
/* The permission of replica_permit_new_log(). */
bool replica_has_permission(const struct replica *r);
void replica_bootstrap_permit(struct replica *r, bool is_permitted);
/* Outside nodes that recently sent to this one as to a member, if that shows a wrong file. */
raft_set replica_outsiders(const struct replica *r);
/* This node is the only voter of its cluster, and other nodes count it among theirs. */
bool replica_is_alone_by_mistake(const struct replica *r);
/* This node's log is empty, and a voter with entries has no leader: that voter must lead. */
bool replica_joins_late(const struct replica *r);

/* member_list.c */

void replica_answer_members(struct replica *r,
                            const struct wire_frame *frame,
                            struct nic_address from);

#endif
