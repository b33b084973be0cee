/* member_view.h: a command learns the members of a cluster from the nodes of its file that answer.
 */
#ifndef ENGINE_TOOLS_CLUSTER_MEMBER_VIEW_H
#define ENGINE_TOOLS_CLUSTER_MEMBER_VIEW_H

#include "engine/tools/cluster/query.h"

/* Call this after query_status(). It chooses the log (query_log_choose()), and gets its members
 * from the leader, or else from the node with the most committed entries. view->from stays 0 if
 * that node does not report any.
 *
 * If the replicated configuration decides who the members are, this adds those that `config` lacks,
 * corrects the addresses of those that do not answer, asks these for their status, and sets
 * `member` in all answers. `config` is that of the query. Its nodes keep their slots, so they are
 * no longer sorted. */
void member_view_learn(struct query *query,
                       struct config *config,
                       uint64_t timeout_ns,
                       struct query_answer answers[NODES_MAX],
                       struct query_members *view);

/* Call this before a further query_status(), with the last answers. A node that did not answer at
 * its learned address is then asked at that of the file, and the other way round. It may have been
 * down for a while, and behind a forwarded port only the file's address reaches it. */
void member_view_try_spares(struct config *config, const struct query_answer answers[NODES_MAX]);

/* The member with this id, or NULL. */
const struct wire_member *member_view_find(const struct query_members *view, uint8_t id);

/* The members that follow the leader, if that has reported the view. */
raft_set member_view_working(const struct query_members *view);

/* Make the nodes of `config` the voters of the running cluster, if a node reports them. Returns 0,
 * or -errno with the fault set. */
MUST_USE int member_view_keep_voters(struct config *config, struct fault *fault);

/* query_log.c: call this after a query of the status, which has waited `waited_ns` for the nodes
 * that did not answer. It asks the others which log they serve, waits for further nodes if the rule
 * demands that, and marks the strays in `answers`. lists[i] is what config->nodes[i] has reported,
 * without the addresses if these do not count. */
void query_log_choose(struct query *query,
                      uint64_t waited_ns,
                      struct query_answer answers[NODES_MAX],
                      struct query_members lists[NODES_MAX]);

#endif
