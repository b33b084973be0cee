/* switch.h: the lab's network: a bridge, a veth pair for each host, and injected faults.
 *
 * A fault stays until it is removed. The kernel's nftables hold the faults; nothing else remembers
 * them. A set of hosts has bit i for lab->hosts[i].
 */
#ifndef ENGINE_TOOLS_LAB_SWITCH_H
#define ENGINE_TOOLS_LAB_SWITCH_H

#include "engine/tools/lab/lab.h"

#include <jansson.h>

static_assert(LAB_HOSTS_MAX <= 64, "a set of hosts is one word");

/* Create the network, and wait until the bridge forwards between all hosts. The kernel of each host
 * gets the host's address, or in `without_address` LAB_KERNEL_ADDRESS. This and the functions below
 * return 0, or -errno with the fault set. */
MUST_USE int switch_make(const struct lab *lab, uint64_t without_address, struct fault *fault);

/* Drop all frames between two sets of hosts, in both directions. */
MUST_USE int switch_cut(const struct lab *lab, uint64_t ones, uint64_t others, struct fault *fault);

/* Drop IP packets from `sources` to `targets`. ARP still passes, because a lost ARP reply would
 * stop the other direction too. */
MUST_USE int
switch_cut_one_way(const struct lab *lab, uint64_t sources, uint64_t targets, struct fault *fault);

/* Remove all partitions. Loss and repetition stay. */
MUST_USE int switch_heal(const struct lab *lab, struct fault *fault);

/* Remove all faults, and their hooks. */
MUST_USE int switch_heal_all(const struct lab *lab, struct fault *fault);

/* Drop IP packets between hosts at random, `ppm` of a million; 0 ends it. */
MUST_USE int switch_lose(const struct lab *lab, uint64_t ppm, struct fault *fault);

/* Duplicate IP packets at random, `ppm` of a million; 0 ends it. A copy may be duplicated again;
 * the kernel limits the depth. */
MUST_USE int switch_repeat(const struct lab *lab, uint64_t ppm, struct fault *fault);

/* Take the link of a host down, and after `down_ns` up again. */
MUST_USE int
switch_flap(const struct lab *lab, uint32_t host, uint64_t down_ns, struct fault *fault);

/* Returns {cuts: [[one, other]], one_way_cuts: [[source, target]], lose_percent, repeat_percent,
 * counted: {cut, one_way_cut, lost, repeated}}, which the caller owns; `counted` holds packets
 * since the lab was created. Returns nullptr with the fault set. */
json_t *switch_faults(const struct lab *lab, struct fault *fault);

#endif
