/* xdp_mode.c: see xdp_mode.h.
 *
 * Source: Linux, ena_xdp_allowed(), verify_xdp_configuration() of gve, netvsc_bpf(),
 * mlx5e_skb_from_cqe_mpwrq_nonlinear() and xdp_do_redirect().
 */
#include "net/kernel/xdp_mode.h"

#include "net/kernel/interface.h"

#include <errno.h>

/* A packet shares 4 KiB with its headroom and the kernel's data. */
constexpr uint32_t PAGE_MTU_MAX = 3498;
constexpr uint32_t GVE_MTU_MAX = 2032;

constexpr uint32_t LINUX_JOINS_FRAGMENTS = 6006;

static bool has_driver(const struct interface *interface, const char *name)
{
    return strcmp(interface->driver, name) == 0;
}

static struct xdp_mode blame_mtu(const struct interface *interface, const char *verb)
{
    struct xdp_mode mode = {.is_generic = true};
    (void)snprintf(mode.cause, sizeof mode.cause, "the MTU %u %s too large for the driver",
                   interface->mtu, verb);
    (void)snprintf(mode.remedy, sizeof mode.remedy, "ip link set dev %s mtu %u", interface->name,
                   PORT_MTU_DEFAULT);
    return mode;
}

static struct xdp_mode blame_queues(const struct interface *interface)
{
    struct xdp_mode mode = {true, .cause = "the driver needs half of its queues for XDP"};
    uint32_t half = interface->tx_queues_max / 2;
    if (half > 0 && interface->has_combined_queues) {
        (void)snprintf(mode.remedy, sizeof mode.remedy, "ethtool -L %s combined %u",
                       interface->name, half);
    } else if (half > 0) {
        (void)snprintf(mode.remedy, sizeof mode.remedy, "ethtool -L %s rx %u tx %u",
                       interface->name, half, half);
    }
    return mode;
}

/* mlx5 puts even the shortest packet into a fragment, and older kernels drop such a packet on its
 * way to the socket. Newer ones join its fragments, also for a socket without XDP_USE_SG. */
bool xdp_mode_allows_fragments(const struct interface *interface)
{
    return !has_driver(interface, "mlx5_core") || interface->linux_version >= LINUX_JOINS_FRAGMENTS;
}

struct xdp_mode
xdp_mode_expect(const struct interface *interface, const uint64_t *features, bool wants_generic)
{
    bool is_gve = has_driver(interface, "gve");
    bool is_of_cloud = is_gve || has_driver(interface, "ena");
    if (wants_generic) {
        return (struct xdp_mode){true, true, "the port's spec asks for it"};
    }
    /* It passes a native program on to its virtual function, whose packets the socket refuses. */
    if (has_driver(interface, "hv_netvsc")) {
        return (struct xdp_mode){true, true, "hv_netvsc would lose packets in native mode"};
    }
    if (is_of_cloud && 2 * interface->tx_queues > interface->tx_queues_max) {
        return blame_queues(interface);
    }
    if (features != nullptr && (*features & XDP_FEATURES_NATIVE) != XDP_FEATURES_NATIVE) {
        return (struct xdp_mode){true, .cause = "the driver has no native XDP"};
    }
    bool needs_one_buffer =
        !xdp_mode_allows_fragments(interface) ||
        (features != nullptr ? (*features & XDP_FEATURE_FRAGMENTS) == 0 : is_of_cloud);
    if (needs_one_buffer && !has_driver(interface, "tun") && /* A tap does not check its MTU. */
        interface->mtu > (is_gve ? GVE_MTU_MAX : PAGE_MTU_MAX)) {
        return blame_mtu(interface, "is");
    }
    return (struct xdp_mode){0};
}

void xdp_mode_correct(struct xdp_mode *mode, const struct interface *interface, int result)
{
    if (mode->is_generic == (result != 0)) {
        return;
    }
    *mode = (struct xdp_mode){.is_generic = result != 0};
    if (result == -ENOSPC) {
        (void)snprintf(mode->cause, sizeof mode->cause, "the driver has too few queues for XDP");
    } else if (result == -ERANGE) { /* Of a veth. */
        (void)snprintf(mode->cause, sizeof mode->cause, "the MTU of the other end is too large");
    } else if (result != 0 && interface->mtu > PORT_MTU_DEFAULT) {
        *mode = blame_mtu(interface, "may be");
    } else if (result != 0) {
        (void)snprintf(mode->cause, sizeof mode->cause, "the driver refuses (%.32s)",
                       strerror(-result));
    }
}

const char *xdp_mode_text(const struct xdp_mode *mode, char text[STATS_TEXT_MAX + 1])
{
    (void)snprintf(text, STATS_TEXT_MAX + 1, "%s%s", mode->is_generic ? "generic: " : "native",
                   mode->cause);
    return text;
}
