/* huge_pages.h: whether this process can get huge pages.
 *
 * The machine's counts are not enough, because a cgroup may limit the process. So the check maps
 * the pages for a moment. It needs no privilege.
 */
#ifndef ENGINE_OS_HUGE_PAGES_H
#define ENGINE_OS_HUGE_PAGES_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>

/* While a process has its turn, no other process of thole checks or takes pages. */
struct huge_pages_turn {
    int fds[2];
};

/* Wait for the turn. After some seconds this goes on without it, because its holder may be stopped.
 */
void huge_pages_begin_turn(struct huge_pages_turn *turn);
void huge_pages_end_turn(struct huge_pages_turn *turn);

/* Check for `bytes` in pages of any one size, on a NUMA node unless that is negative.
 * Returns 0, or -ENOMEM with `fault` set. The result holds until the caller's turn ends. */
MUST_USE int huge_pages_check_in_turn(uint64_t bytes, int numa_node, struct fault *fault);

/* The same in a turn of its own. */
MUST_USE int huge_pages_check(uint64_t bytes, int numa_node, struct fault *fault);

#endif
