/* answers.h: begins the ask for each kind of request, and stores its answer.
 *
 * An answer is valid when its ask is ASK_ANSWERED. A version that does not know a kind of request
 * never answers: 0.1.0 knows only STATUS, STATS and TRANSFER.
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
    uint8_t from; /* 0: no node has. */
    struct log_sender sender;
    struct wire_members_reply reply;
    struct wire_member list[NODES_MAX]; /* reply.count of them. */
    char address[MEMBER_ADDRESS_BYTES]; /* Of the requested member, as typed. */
};

/* Ask for the members, and for the address of one, unless that is 0. A node that is asked for its
 * own address reports no addresses of members that log_identity.h forbids to use. Without an answer
 * `members` stays as it is. */
void ask_members(struct ask *ask,
                 struct ask_target target,
                 uint8_t address_of,
                 struct member_list *members);

/* The member with this id, or NULL. */
const struct wire_member *member_list_find(const struct member_list *members, uint8_t id);

/* The members that follow the leader, if that has reported the list. */
raft_set member_list_working(const struct member_list *members);

/* The stored positions of readers. */
struct position_list {
    struct wire_position_reply reply; /* The last one. */
    uint32_t count;
    struct reader_position readers[READERS_MAX];
};

/* Carry out the request. The answer has the position of the reader that it names, if there is one;
 * without a name it has all. */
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

/* All that a node reports, also the items that this version does not know. Large. */
struct whole_report {
    struct report report;
    struct report_list list;
};

void ask_whole_report(struct ask *ask, struct ask_target target, struct whole_report *whole);

/* Only for a node whose fact `histograms` is at least `number`. */
void ask_histogram(struct ask *ask,
                   struct ask_target target,
                   uint8_t number,
                   struct stats_histogram *histogram);

#endif
