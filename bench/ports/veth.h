/* veth.h: an Ethernet segment of veth interfaces, in a network namespace of this process. The
 * kernel removes both when the process ends.
 *
 *     two:      p0 --- p1
 *     more:     p0 - b0 \
 *               p1 - b1  br0
 *               p2 - b2 /
 *
 * The interfaces have no IP addresses: the ports have them, and the kernel must not answer for
 * them. The functions are called before any thread is created, because a namespace belongs to a
 * thread.
 */
#ifndef BENCH_PORTS_VETH_H
#define BENCH_PORTS_VETH_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>

constexpr uint32_t VETH_COUNT_MAX = 16;

/* Enter a new network namespace. A user who is not root gets a user namespace too, and is root
 * there. That is enough for everything except BPF, so `needs_root` refuses it. Returns 0, or -errno
 * with `fault` set. */
MUST_USE int veth_enter_namespace(bool needs_root, struct fault *fault);

/* Enter a new network namespace and create the segment there, with `ip`. Returns as
 * veth_enter_namespace(). After an error the process may be in the new namespace, and should end.
 */
MUST_USE int veth_open(uint32_t veth_count, uint32_t mtu, bool needs_root, struct fault *fault);

#endif
