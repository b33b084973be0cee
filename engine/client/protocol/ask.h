/* ask.h: a request that is neither an append nor a read, such as STATUS or TRIM.
 *
 * An ask begins without waiting, and repeats its request until the answer is complete or its
 * timeout has passed. So a request may arrive twice, and may take effect without an answer. A
 * client can have any number of asks. After an ask has ended or was cancelled, it sends nothing and
 * writes nothing.
 *
 * Must not know what a reply means: answers.h has the asks for each kind of request.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_ASK_H
#define ENGINE_CLIENT_PROTOCOL_ASK_H

#include "engine/client/protocol/client.h"
#include "engine/client/protocol/wait_limit.h"

/* Probes find a lost frame earlier than ASK_RESEND_NS. An election takes longer than
 * ASK_ELECTION_NS unless a lifeline starts it, and a new leader ends that wait. ASK_TIMEOUT_NS
 * allows for seven requests. No append waits for these times. */
/* After this time, an ask leaves a silent leader. */
constexpr uint32_t ASK_RESEND_NS = 100'000'000;
/* The usual time after which a node counts as silent. */
constexpr uint32_t ASK_TIMEOUT_NS = 500'000'000;
constexpr uint32_t ASK_COMMIT_NS = 1'000'000; /* The interval of repeats while the leader works. */
/* The interval of repeats while no leader is known. */
constexpr uint32_t ASK_ELECTION_NS = 20'000'000;

struct ask_target {
    struct client *client;
    /* The node to ask; id 0 means the leader of the log in use. The answer of a node given by id
     * counts even if the node serves another log. Its replies do not change the client's view of
     * the cluster. */
    struct client_node node;
    uint64_t timeout_ns; /* For each page of the answer; UINT64_MAX: none. */
    uint64_t from_ns;    /* Optional: nothing is sent before this time. */
};

enum ask_state {
    ASK_IDLE, /* The ask has not begun, or was cancelled. */
    ASK_PENDING,
    ASK_ANSWERED,
    ASK_TIMED_OUT, /* Also if there is no leader to ask, because the nodes serve different logs. */
    ASK_DENIED,
};

/* What a reply means for its ask. If the ask targets a node by id, the last two values also
 * complete the answer. */
enum ask_progress {
    ASK_COMPLETE,
    ASK_NEXT_PAGE, /* receive() has changed ask->request. */
    ASK_IN_PROGRESS,
    ASK_NOT_LEADER, /* receive() has set ask->leader. */
};

/* An ask must be zeroed before its first use, and must not move while it is pending. */
struct ask {
    enum ask_state state;
    bool has_reply;  /* A reply has arrived, even if it has not completed the answer. */
    bool is_refused; /* The node has refused the client's key. */
    uint8_t leader;  /* The leader that a reply names, or 0. */
    struct wire_frame request;
    void *answer;

    struct ask_target target;
    enum ask_progress (*receive)(struct ask *ask, const struct wire_frame *reply);
    struct ask *next;   /* The next in the client's list of pending asks. */
    bool is_privileged; /* The request needs a higher role than reader. */
    bool is_of_admin;   /* The request needs the role admin. */
    uint8_t sent_to;    /* 0: the request has yet to be sent. */
    uint8_t page_node;  /* The node that sent the last page, and is asked for the next; 0: none. */
    uint32_t page_count;
    uint64_t begun_ns; /* When the ask was first polled. */
    uint64_t send_ns;
    uint64_t successors; /* The client's counter when the ask last looked. */
    struct backoff backoff;
    struct probes probes;
    struct wait_limit limit;
};

/* Begin an ask that is not pending. The caller sets the request's kind, fixed part and payload.
 * That payload and `answer` are borrowed until the ask ends. The next asks_poll() sends. `receive`
 * stores each reply in ask->answer; it must neither begin nor cancel an ask. */
void ask_begin(struct ask *ask,
               struct ask_target target,
               const struct wire_frame *request,
               enum ask_progress (*receive)(struct ask *ask, const struct wire_frame *reply),
               void *answer);

/* Does nothing unless the ask is pending. */
void ask_cancel(struct ask *ask);

/* ---- All asks of a client. client_poll() receives their replies. ---- */

/* Send what is due, and end the asks whose timeout has passed. Returns the amount of work. */
uint32_t asks_poll(struct client *client, uint64_t now_ns);

/* When to call asks_poll() at the latest. */
uint64_t asks_deadline_ns(const struct client *client);

bool asks_are_privileged(const struct client *client); /* Whether any pending ask is privileged. */

/* Note that the node at this address has refused the key. A privileged ask to that node gets enough
 * time for the refusal to become final. */
void asks_note_refusal(struct client *client, struct nic_address node);

/* How many replies the asks with `is_of_admin` have received. */
uint64_t asks_admin_reply_count(const struct client *client);

/* End all asks with ASK_DENIED, or only the privileged ones. Returns how many. */
uint32_t asks_deny(struct client *client, bool all);

/* End the asks with `is_of_admin` with ASK_DENIED. Returns how many. */
uint32_t asks_deny_admin(struct client *client);

#endif
