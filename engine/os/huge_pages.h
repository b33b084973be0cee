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

/* Check for `bytes` in pages of any one size, on a NUMA node unless that is negative.
 * Returns 0, or -ENOMEM with `fault` set. */
MUST_USE int huge_pages_check(uint64_t bytes, int numa_node, struct fault *fault);

#endif
