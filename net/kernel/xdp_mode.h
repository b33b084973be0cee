/* xdp_mode.h: whether an XDP program runs in the driver, and if not, why.
 *
 * A driver that refuses a BPF link returns only an errno, and an attempt can reset its link. So the
 * cause follows from what is known about the interface. Pure.
 */
#ifndef NET_KERNEL_XDP_MODE_H
#define NET_KERNEL_XDP_MODE_H

#include "engine/base/limits.h"

#include <stdint.h>

struct interface;

/* Features of a driver, as in the kernel's Documentation/netlink/specs/netdev.yaml. */
constexpr uint32_t XDP_FEATURES_NATIVE = 3; /* It runs programs, and redirects packets. */
constexpr uint32_t XDP_FEATURE_ZERO_COPY = 8;
constexpr uint32_t XDP_FEATURE_FRAGMENTS = 32;

struct xdp_mode {
    bool is_generic;
    bool is_forced; /* Native mode must not be tried. */
    char cause[STATS_TEXT_MAX + 1 - (sizeof "generic: " - 1)];
    char remedy[64]; /* A command, or "". */
};

/* Whether the program may accept packets in fragments. Otherwise the driver refuses a jumbo MTU. */
bool xdp_mode_allows_fragments(const struct interface *interface);

/* The mode to expect. `features` is nullptr if the kernel does not report them. */
struct xdp_mode
xdp_mode_expect(const struct interface *interface, const uint64_t *features, bool wants_generic);

/* Correct that by the result of an attempt in native mode, which is 0 or -errno. */
void xdp_mode_correct(struct xdp_mode *mode, const struct interface *interface, int result);

/* "native", or "generic: " and the cause. */
const char *xdp_mode_text(const struct xdp_mode *mode, char text[STATS_TEXT_MAX + 1]);

#endif
