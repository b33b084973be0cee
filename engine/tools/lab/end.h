/* end.h: ends a lab, or removes what a crashed one has left. */
#ifndef ENGINE_TOOLS_LAB_END_H
#define ENGINE_TOOLS_LAB_END_H

#include "engine/tools/lab/lab.h"

/* Stop the nodes cleanly, kill all other processes at the hosts except this one and its ancestors,
 * and end the keeper. Then delete lab.json. The nodes' files and cluster.ini stay. If the keeper
 * has already ended, only delete lab.json. */
void lab_end(struct lab *lab);

/* Check that DIR holds no cluster that a lab did not create: neither another cluster.ini, nor logs
 * without one. Returns 0, or -errno with the fault set. */
MUST_USE int lab_check_files(const struct lab *lab, struct fault *fault);

/* After lab_end(): delete the files that `lab up` and the nodes created, and DIR if it is empty
 * then. Returns 0, or -errno with the fault set. */
MUST_USE int lab_remove_files(const struct lab *lab, struct fault *fault);

#endif
