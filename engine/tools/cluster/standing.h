/* standing.h: whether one running node counts in the quorum of a group, and if not, why.
 *
 * A node that answers is not enough, and neither is its own opinion. The leader must have this very
 * log as a voter, must hear it, and must see little lag. Other nodes matter only as far as the
 * leader needs them for its quorum.
 */
#ifndef ENGINE_TOOLS_CLUSTER_STANDING_H
#define ENGINE_TOOLS_CLUSTER_STANDING_H

#include "engine/tools/cluster/cluster.h"

/* The first of these that applies. */
enum standing_kind {
    STANDING_SILENT,
    STANDING_NO_LEADER,
    STANDING_OTHER_LOG,   /* Its entries are not those of the cluster. */
    STANDING_OUTSIDER,    /* No member has its id. */
    STANDING_OTHER_STORE, /* The member with its id has another log. */
    STANDING_LEARNER,
    STANDING_LEAVING,
    STANDING_NOT_FOLLOWING,
    STANDING_NO_QUORUM,
    STANDING_LAGS,
    STANDING_NO_COMMITS, /* The leader has entries that it does not commit. */
    STANDING_ELSEWHERE,  /* Only set by the caller: it counts, but is not this machine's node. */
    STANDING_COUNTS,
};

struct standing {
    enum standing_kind kind;
    uint8_t node;
    struct nic_address address; /* Where the node was asked; port 0: none is known. */
    struct member_list own;     /* Its answer. */
    uint8_t leader;             /* From STANDING_OTHER_LOG on. */
    struct wire_member member;  /* As the leader lists the node's id; id 0: it does not. */
};

/* Call this after plan_status. It takes up to EXAMINE_LAG_NS if the node lags, or commits stall. */
void standing_find(struct cluster_view *cluster, uint8_t node, struct standing *standing);

/* Write one sentence about it, and return `text`. */
constexpr uint32_t STANDING_TEXT_BYTES = 320;
const char *standing_explain(const struct standing *standing, char text[STANDING_TEXT_BYTES]);

/* The node's `address` in the file, as the replicated configuration stores it. */
void standing_address_text(const struct config_node *node, char text[MEMBER_ADDRESS_BYTES]);

#endif
