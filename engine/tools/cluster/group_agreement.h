/* group_agreement.h: what the groups of one cluster must agree on: their members, and the number
 * of groups in every node's file. */
#ifndef ENGINE_TOOLS_CLUSTER_GROUP_AGREEMENT_H
#define ENGINE_TOOLS_CLUSTER_GROUP_AGREEMENT_H

#include "engine/tools/cluster/cluster_query.h"

/* Call this before groups_each(). */
void group_agreement_init(void);

/* After cluster_query_examine(): add a note to cluster->health for each disagreement with the file
 * or with a lower group. A group that was chosen is judged alone. */
void group_agreement_judge(struct cluster_query *cluster);

/* The most groups that a node runs, by the facts in cluster->answers; 0: none has reported any. */
uint32_t group_agreement_most(const struct cluster_query *cluster);

#endif
