/* balance.h: distributes the leaders of several groups evenly over the nodes.
 *
 * A node that stops, `thole leader spread` and `thole check` share it, so they agree on what is
 * even. Must not know why a node can lead a group.
 */
#ifndef ENGINE_NODE_LEADERS_BALANCE_H
#define ENGINE_NODE_LEADERS_BALANCE_H

#include <stdint.h>

struct balance_group {
    uint64_t candidates; /* A bit for each node id that may get the group. 0: it does not move. */
    uint8_t leader;      /* 0: none. */
};

/* Give each group without a leader to its candidate with the fewest groups. Then move groups until
 * no leader has two more than a candidate. Returns whether any leader has changed. */
bool balance_leaders(struct balance_group *groups, uint32_t count);

#endif
