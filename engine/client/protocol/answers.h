/* answers.h: begins the ask for each kind of request, and stores its answer.
 *
 * An answer is valid when its ask is ASK_ANSWERED.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_ANSWERS_H
#define ENGINE_CLIENT_PROTOCOL_ANSWERS_H

#include "engine/client/protocol/ask.h"
#include "engine/wire/report.h"
#include "engine/wire/stats_latency.h"

/* Send the request in `frame`, and replace it by the reply without its payload. */
void ask_exchange(struct ask *ask, struct ask_target target, struct wire_frame *frame);

/* The configuration that one node has reported. */
struct member_list {
    uint8_t from; /* The reporting node; 0: no node has answered. */
    struct log_sender sender;
    struct wire_members_reply reply;
    struct wire_member list[NODES_MAX]; /* reply.count of them. */
    char address[MEMBER_ADDRESS_BYTES]; /* The address of the requested member, as typed. */
};

/* Ask for the members, and for the address of the member `address_of` unless that is 0. If a node
 * is asked for its own address, and log_identity.h forbids using the addresses in its reply, all
 * members get port 0. Without an answer, `members` does not change. */
void ask_members(struct ask *ask,
                 struct ask_target target,
                 uint8_t address_of,
                 struct member_list *members);

/* The member with this id, or nullptr. */
const struct wire_member *member_list_find(const struct member_list *members, uint8_t id);

/* The members that follow the leader. Valid only if the leader has reported the list. */
raft_set member_list_working(const struct member_list *members);

/* The stored positions of readers. */
struct position_list {
    struct wire_position_reply reply; /* The reply with the last page. */
    uint32_t count;
    struct reader_position readers[READERS_MAX];
};

/* Send a POSITION request. If the request names a reader, the answer has that reader's position, if
 * one is stored. Otherwise the answer has all positions. */
void ask_positions(struct ask *ask,
                   struct ask_target target,
                   struct wire_position request,
                   struct position_list *positions);

/* One page of the cluster's named sessions. */
struct session_page {
    struct wire_sessions_reply reply;
    struct wire_session list[WIRE_SESSIONS_MAX]; /* reply.count of them. */
};

/* Ask for the sessions with ids above `after`. */
void ask_sessions(struct ask *ask,
                  struct ask_target target,
                  uint64_t after,
                  struct session_page *page);

void ask_report(struct ask *ask,
                struct ask_target target,
                enum report_scope scope,
                struct report *report);

/* Everything that a node reports, including items unknown to this version. The struct is large. */
struct whole_report {
    struct report report;
    struct report_list list;
};

void ask_whole_report(struct ask *ask, struct ask_target target, struct whole_report *whole);

/* Ask for one histogram. The node's fact `histograms` must be at least `number`. */
void ask_histogram(struct ask *ask,
                   struct ask_target target,
                   uint8_t number,
                   struct stats_histogram *histogram);

#endif
