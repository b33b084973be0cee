/* cluster_query.h: the frame of commands that query the nodes of a running cluster: configuration,
 * query, answers, and what the answers mean for the cluster. */
#ifndef ENGINE_TOOLS_CLUSTER_CLUSTER_QUERY_H
#define ENGINE_TOOLS_CLUSTER_CLUSTER_QUERY_H

#include "engine/tools/cluster/health.h"
#include "engine/tools/cluster/member_view.h"

/* Large: one a process. */
struct cluster_query {
    const char *path;     /* Of the configuration. */
    struct config config; /* With the members that were learned: see member_view_learn(). */
    struct query_members members;
    struct query query;
    struct query_answer answers[NODES_MAX]; /* answers[i] is of config.nodes[i]. */
    struct health health;                   /* What the answers mean. */
    struct fault fault;                     /* Why the command fails. */
};

/* Load the configuration and open the query. With `follows`, for a command that runs for long, the
 * hosts in the configuration are looked up again and again.
 *
 * Returns 0; or the exit code of the command, with the fault printed and nothing open.
 */
MUST_USE int cluster_query_open(struct cluster_query *cluster, const char *path, bool follows);

/* Learn the members, get the status of every node, and judge it. cluster_query_examine() also gives
 * an election time to end, and finds out why a node does not answer (examine.h). */
void cluster_query_status(struct cluster_query *cluster, uint64_t timeout_ns);
void cluster_query_examine(struct cluster_query *cluster);

/* Close the query, and print the fault if there is one. Returns the exit code of the command: that
 * of the fault, or else `code`. */
MUST_USE int cluster_query_close(struct cluster_query *cluster, int code);

#endif
