/* view.h: what a command knows about one group, and the plans by which it finds that out.
 *
 * A plan is a list of steps (examine.h). A step never waits: it begins asks of the library's
 * client, and is called again when these have ended. So one thread examines any number of groups at
 * once, and the simulator runs the same steps. Must not know clocks or sockets.
 */
#ifndef ENGINE_TOOLS_CLUSTER_VIEW_H
#define ENGINE_TOOLS_CLUSTER_VIEW_H

#include "engine/client/protocol/survey.h"
#include "engine/tools/health/health.h"

struct cluster_view;

/* Returns true if it need not be called again. The next step begins when its asks have ended. */
typedef bool view_step(struct cluster_view *view);

/* The version of a node's process. It lasts from one plan to the next. */
struct known_version {
    uint64_t store;
    uint64_t incarnation;
    char text[STATS_TEXT_MAX + 1]; /* "": none is known. */
};

/* What the steps keep about one node between their calls. */
struct view_notes {
    struct wire_frame frame;
    struct member_list members;
    uint32_t port_bytes; /* The largest frame of its port. */
    uint64_t durable_index;
    struct lag_trend trend;
    struct report report;
    struct known_version version;
    uint64_t pages; /* That it had written. */
    int probe_fd;
};

/* Too large for the stack. It must not move while a plan runs. */
struct cluster_view {
    /* The result. Members that the file lacks come last in `config`. */
    struct config config;
    struct node_answer answers[NODES_MAX]; /* answers[i] is of config.nodes[i]. */
    struct member_list members;            /* Of the leader, or else of the most advanced node. */
    struct position_list positions;        /* Of the leader; none if it has not listed them. */
    bool is_forwarded; /* The file has other addresses than the cluster, such as published ports. */
    struct health health; /* What the answers mean. */

    struct client *client;
    struct nic_address listed[NODE_ID_MAX + 1]; /* By node: its address in the file, or port 0. */
    bool has_key;
    uint64_t status_timeout_ns; /* For a silent node. A command that it must not delay lowers it. */

    /* The plan that runs. */
    view_step *const *step; /* nullptr: none does. */
    uint32_t round;         /* How often this step was called before. */
    struct wait_limit clock;
    uint64_t step_ns;   /* On that clock: when this step began. */
    uint64_t resume_ns; /* The real time at which its pause ends. */
    struct survey survey;
    struct ask asks[NODES_MAX]; /* In the order of `answers`, like the next. */
    struct view_notes notes[NODES_MAX];
    raft_set tested;   /* The nodes that several steps work on, ... */
    raft_set suspects; /* ... and those of them without a verdict. */
    uint64_t mark;     /* An index or a time with which a step compares. */
    struct session_page sessions;

    /* For cluster.h. */
    struct thole *library; /* It owns `client`. */
    const char *path;      /* Of the configuration. */
    uint32_t group;
    bool has_other_groups; /* Then group_silence.h looks for the processes of silent nodes, ... */
    bool wants_processes;  /* ... if an examination has asked for them. */
    uint8_t leader;        /* The next attempt goes to it; 0: it must be found. */
    struct fault fault;    /* Why the command fails. */
    struct fault denied;   /* Why the nodes refuse the client. Then no further request is sent. */
};

/* `config` has the nodes with which `client` began. */
void view_init(struct cluster_view *view, const struct config *config, struct client *client);

/* Begin a plan, which ends with nullptr, in place of any that runs. Its end sets view->health. */
void view_begin(struct cluster_view *view, view_step *const *plan);
void view_cancel(struct cluster_view *view);

static inline bool view_is_running(const struct cluster_view *view)
{
    return view->step != nullptr;
}

bool view_awaits_replies(const struct cluster_view *view);

/* Call this after the client was polled. Returns the amount of work. */
uint32_t view_poll(struct cluster_view *view, uint64_t now_ns);

/* When to call view_poll() at the latest, besides the client's own deadlines. */
uint64_t view_deadline_ns(const struct cluster_view *view);

/* ---- For steps. ---- */

/* How long this step has waited, without the time in which the process was stopped. */
uint64_t view_step_ns(const struct cluster_view *view);

/* Delay the asks that are begun from now on, and the next call of a step. */
void view_pause(struct cluster_view *view, uint64_t pause_ns);

struct ask_target view_target(const struct cluster_view *view, uint32_t slot, uint64_t timeout_ns);

/* Ask these nodes for their status. Those that do not answer become unreachable. */
void view_ask_status(struct cluster_view *view, raft_set nodes, uint64_t timeout_ns);

/* The node in this slot of `answers`, as a set. */
static inline raft_set view_node(const struct cluster_view *view, uint32_t slot)
{
    return set_of(view->config.nodes[slot].id);
}

/* Whether the node in this slot is one of `nodes`. */
static inline bool view_has(const struct cluster_view *view, raft_set nodes, uint32_t slot)
{
    return (nodes & view_node(view, slot)) != 0;
}

static inline raft_set view_select(const struct cluster_view *view, answer_test *test)
{
    return answers_select(&view->config, view->answers, test);
}

/* The nodes that have answered the asks of the last call of a step. */
raft_set view_answered(const struct cluster_view *view);

/* The slot of the voter that leads in the newest term; node_count: there is none. */
uint32_t view_leader_slot(const struct cluster_view *view);

#endif
