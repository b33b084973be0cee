/* keeper.h: the process that holds the namespaces of a lab; the lab runs as long as it does. */
#ifndef ENGINE_TOOLS_LAB_KEEPER_H
#define ENGINE_TOOLS_LAB_KEEPER_H

#include "engine/tools/lab/lab.h"

/* Create the keeper and a namespace for each host in `lab`; sets lab->keeper and the inodes. With
 * `tied` the keeper ends when this process does. Returns 0, or -errno with the fault set, which
 * names the setting of this machine that forbids it. */
MUST_USE int keeper_start(struct lab *lab, bool tied, struct fault *fault);

/* Kill the keeper; the kernel then ends the nodes and removes the network. */
void keeper_end(const struct lab *lab);

#endif
