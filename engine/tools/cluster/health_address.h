/* health_address.h: finds nodes whose configuration files give different addresses for a node. A
 * part of health.h.
 *
 * Followers do not talk to each other while a leader serves them. A wrong address that only
 * followers have for each other therefore shows when the leader fails, and then no majority can
 * elect another one.
 */
#ifndef ENGINE_TOOLS_CLUSTER_HEALTH_ADDRESS_H
#define ENGINE_TOOLS_CLUSTER_HEALTH_ADDRESS_H

#include "engine/tools/cluster/health.h"

/* Add one note for each node whose address is wrong in another node's file, or in this one. */
void health_note_addresses(struct health *health,
                           const struct config *config,
                           const struct query_answer *answers);

/* If the replicated configuration decides: note a member whose frames the leader drops, because
 * they come from an unknown address. */
void health_note_moved_member(struct health *health,
                              const struct config *config,
                              const struct query_answer *answers);

#endif
