/* failover.h: a cluster under load whose leader fails and returns, again and again.
 *
 * Each repetition begins with a healthy cluster. The load runs before the fault, during the outage,
 * and while the node returns. Then the client reads the records back from every node. This module
 * must not know flags or how results are printed.
 */
#ifndef BENCH_FAILOVER_FAILOVER_H
#define BENCH_FAILOVER_FAILOVER_H

#include "bench/failover/appender.h"
#include "bench/failover/outage.h"
#include "bench/failover/partition.h"
#include "bench/processes/node_processes.h"

constexpr uint32_t FAILOVER_REPETITIONS_MAX = 1000;
constexpr uint32_t FAILOVER_VERSIONS_BYTES = 256;

enum failover_kind {
    FAILOVER_KILL,
    FAILOVER_PAUSE,
    FAILOVER_CUT,
    FAILOVER_RESTART,
    FAILOVER_COMMAND
};

/* The values of --fault. A user's command is none of them. */
extern const char *const failover_kind_names[];

struct failover_config {
    enum failover_kind kind;
    uint64_t at_ns; /* The time of load before each fault. */
    uint32_t repetition_count;
    struct appender_config
        load; /* The flags give rate, size and seed; with -c also path and group. */
    struct node_processes_config nodes; /* With all three times of Raft. */
    /* With FAILOVER_COMMAND, for which failover_open() fills `nodes` from the user's file: */
    bool force; /* The log of the user's cluster may have other records. */
    const char *fault_command;
    const char *heal_command;
    char versions[FAILOVER_VERSIONS_BYTES]; /* Those that its nodes report, each once. */
    const char *frames; /* port_keys_mode() of the client. failover_open() sets it. */
};

struct failover_repetition {
    uint8_t old_leader;
    uint8_t new_leader; /* At the end of the repetition, like `new_term`. */
    uint64_t old_term;
    uint64_t new_term;
    uint64_t acked;
    uint64_t dropped;           /* Datagrams, by a cut. */
    uint64_t failover_ns;       /* The outage that the fault itself caused. */
    uint64_t tail_ns;           /* The same for a reader that follows the log. */
    struct outage outage;       /* The longest. */
    struct pauses_sum pauses;   /* Of the client's machine. */
    uint64_t outage_outside_ns; /* The longest outage if paused time does not count. */
    uint64_t tail_outside_ns;   /* `tail_ns` less its paused time. */
    struct outage_timeline timeline;
    struct verify_result errors; /* The sum over the logs of all nodes. */
};

/* Too large for the stack. */
struct failover {
    struct failover_config config;
    struct node_processes nodes;
    struct cluster_view view; /* Of the user's voters. */
    uint8_t broken; /* The node of a fault command that no heal command has followed; or 0. */
    struct appender appender;
    struct partition partition;
};

/* The functions with a fault return 0, or -errno with `fault` set. */

/* Start the nodes, or find the user's, and connect the client. Call failover_close() also after a
 * failure. */
MUST_USE int
failover_open(struct failover *run, const struct failover_config *config, struct fault *fault);

/* Carry out one repetition. Errors in the logs are a part of `result`, not a failure. After a
 * failure `result` has the records and the longest outage so far. */
MUST_USE int
failover_repeat(struct failover *run, struct failover_repetition *result, struct fault *fault);

void failover_close(struct failover *run);

#endif
