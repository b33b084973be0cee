/* cards.h: an Ethernet segment of virtual cards, in a network namespace of this process. The kernel
 * removes both when the process ends.
 *
 *     2 cards:  p0 --- p1
 *     more:     p0 - b0 \
 *               p1 - b1  br0
 *               p2 - b2 /
 *
 * The cards have no IP addresses: the ports have them, and the kernel must not answer for them. The
 * functions are called before any thread is created, because a namespace belongs to a thread.
 */
#ifndef BENCH_RUN_CARDS_H
#define BENCH_RUN_CARDS_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdbool.h>
#include <stdint.h>

#define CARDS_MAX 16u

/* Enter a new network namespace. A user who is not root gets a user namespace too, and is root
 * there. That is enough for everything except BPF, so `needs_root` refuses it. Returns 0, or -errno
 * with `fault` set. */
MUST_USE int cards_enter(bool needs_root, struct fault *fault);

/* Enter a new network namespace and create the segment there, with `ip`. Returns as cards_enter().
 * After an error the process may be in the new namespace, and should end. */
MUST_USE int cards_open(uint32_t card_count, uint32_t mtu, bool needs_root, struct fault *fault);

#endif
