/* health_members.h: finds nodes that are no part of the cluster: they list other members, have a
 * new log, do not follow the leader, or lag behind it. A part of health.h.
 */
#ifndef ENGINE_TOOLS_CLUSTER_HEALTH_MEMBERS_H
#define ENGINE_TOOLS_CLUSTER_HEALTH_MEMBERS_H

#include "engine/tools/cluster/health.h"

/* Note the nodes that serve another log, or lead although they must not. */
void health_note_strays(struct health *health,
                        const struct config *config,
                        const struct query_answer *answers);

/* Note configuration files that contradict each other, or the log. */
void health_note_mismatch(struct health *health,
                          const struct config *config,
                          const struct query_answer *answers);

/* If the replicated configuration decides: note its learners, and warn where the file differs from
 * it. */
void health_note_others(struct health *health,
                        const struct config *config,
                        const struct query_answer *answers);

/* Note a cluster that has served before, but whose logs are new on a majority of its nodes. */
void health_note_lost_majority(struct health *health,
                               const struct config *config,
                               const struct query_answer *answers);

/* Note voters that answer but do not follow the leader or lag behind it, unless another note
 * explains it. `leader`: the leader's status, or NULL. */
void health_note_followers(struct health *health,
                           const struct config *config,
                           const struct query_answer *answers,
                           const struct wire_status_reply *leader);

/* Warn about the fullest log, from HEALTH_FULL_PERCENT on. */
void health_warn_full(struct health *health,
                      const struct config *config,
                      const struct query_answer *answers,
                      const struct wire_status_reply *leader);

/* Warn from HEALTH_NAMES_PERCENT on about session names that the cluster will forget or refuse. */
void health_warn_names(struct health *health,
                       const struct config *config,
                       const struct query_answer *answers);

/* Warn about readers whose records are trimmed, or soon will be. */
void health_warn_readers(struct health *health,
                         const struct config *config,
                         const struct query_answer *answers);

#endif
