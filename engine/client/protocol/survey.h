/* survey.h: gets the status of all nodes, while the client renews their claims to a log.
 *
 * A survey also asks the members that the client learns meanwhile, and those that it finds at
 * another address. Afterwards client_log() says which of the nodes serve the log in use. The caller
 * decides what the answers mean.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_SURVEY_H
#define ENGINE_CLIENT_PROTOCOL_SURVEY_H

#include "engine/client/protocol/ask.h"

constexpr uint32_t SURVEY_NODES_MAX = 2u * NODES_MAX; /* The nodes of the file, and the members. */

/* The most by which a survey exceeds its timeout, to ask new members or to choose a log. */
constexpr uint64_t SURVEY_EXTRA_NS = 3ull * IDENTITY_PATIENCE_NS;

struct survey_answer {
    struct ask ask; /* Targets the node. The other members are valid once it is ASK_ANSWERED. */
    struct log_sender sender;
    struct wire_status_reply status;
};

struct survey_config {
    struct client *client;
    uint64_t timeout_ns; /* For a node that does not answer. At most INT64_MAX. */
    bool asks_outsiders; /* Also ask the nodes of the file that are not members. */
};

/* A survey must be zeroed before its first use, and must not move while it is active. */
struct survey {
    bool is_active;
    struct survey_config config;
    uint32_t count;
    struct survey_answer answers[SURVEY_NODES_MAX];
    raft_set claimed;   /* Nodes that have renewed their claims. */
    raft_set elsewhere; /* Members that were sought at another address. */
    bool has_rechecked;
    struct wait_limit clock;
    uint64_t end_ns; /* The survey ends when clock.waited_ns reaches this value. */
};

/* Begin a survey, in place of any earlier one. The next survey_poll() sends the requests. */
void survey_begin(struct survey *survey, struct survey_config config);

/* Call this between client_poll() and asks_poll(). Returns the amount of work. */
uint32_t survey_poll(struct survey *survey, uint64_t now_ns);

/* When to call survey_poll() at the latest. */
uint64_t survey_deadline_ns(const struct survey *survey);

/* End the survey. The answers that have arrived stay. */
void survey_cancel(struct survey *survey);

/* The answer of this node. If the node was not asked, the answer's ask is ASK_IDLE. */
const struct survey_answer *survey_answer_of(const struct survey *survey, uint8_t node);

/* How the log of the process that gave this answer relates to the client's; LOG_UNKNOWN if the
 * node's claim comes from another process. */
enum log_relation survey_relation(const struct survey *survey, const struct survey_answer *answer);

#endif
