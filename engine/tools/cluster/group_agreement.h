/* group_agreement.h: what the groups of one cluster must agree on: their members, their feature
 * level, and the number of groups in every file.
 *
 * A file with one group may be that of `thole config --group`. So most commands for all groups only
 * warn about it. The functions with a fault return 0 or -errno.
 */
#ifndef ENGINE_TOOLS_CLUSTER_GROUP_AGREEMENT_H
#define ENGINE_TOOLS_CLUSTER_GROUP_AGREEMENT_H

#include "engine/tools/cluster/cluster.h"

/* What the members of the view have reported. */
struct group_tally group_agreement_tally(const struct cluster_view *cluster);

/* After an examination: add a finding to each group that disagrees with the file or with a lower
 * group, and one about uneven leaders. A group that was chosen is judged alone. */
void group_agreement_judge(const struct cluster_set *groups);

/* For a command on all groups: refuse the file if the facts in the view contradict it. */
MUST_USE int group_agreement_check(const struct cluster_view *cluster, struct fault *fault);

/* Before a change of members: ask the nodes, and set cluster->fault unless they confirm the file.
 * That also refuses a file with one group, and the old file of a cluster that is growing. */
MUST_USE bool group_agreement_covers(struct cluster_view *cluster);

/* The same before another command for all groups, which loads the file. If it asks the nodes,
 * `reported` gets the most groups that one runs. 0: all are silent, so the command must check the
 * number when they answer it. */
MUST_USE int group_agreement_load(const char *path, uint32_t *reported, struct fault *fault);

/* With --group-by: refuse a wrong number before the command begins. The command's own client checks
 * it too, but gets no answer from a group that does not exist. */
MUST_USE int group_agreement_check_key(const char *path, struct fault *fault);

#endif
