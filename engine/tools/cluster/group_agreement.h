/* group_agreement.h: what the groups of one cluster must agree on: their members, their feature
 * level, and the number of groups in every file. */
#ifndef ENGINE_TOOLS_CLUSTER_GROUP_AGREEMENT_H
#define ENGINE_TOOLS_CLUSTER_GROUP_AGREEMENT_H

#include "engine/tools/cluster/cluster_query.h"

/* Call this before groups_each(). */
void group_agreement_init(void);

/* After cluster_query_examine(): add a note to cluster->health for each disagreement with the file
 * or with a lower group. A group that was chosen is judged alone. */
void group_agreement_judge(struct cluster_query *cluster);

/* Ask the nodes whether the file has all their groups. False: it has fewer, or no node has
 * reported them. The fault is set then. */
MUST_USE bool group_agreement_covers(struct cluster_query *cluster);

/* The same before a command for all groups, which loads the file. A file with one group may be that
 * of `thole config --group`, so it only gets a warning. So do silent nodes, because the command
 * waits for them by itself. Returns the code of the fault. */
MUST_USE int group_agreement_load(const char *path, struct fault *fault);

#endif
