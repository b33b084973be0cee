/* survey.h: what this machine's interfaces are and which ports they can carry, for `thole net` and
 * `thole doctor`.
 *
 * Nothing here changes the machine or needs a privilege. What the kernel does not report stays
 * unknown. The checks of a port are those of a start: net/kernel/interface.h, net/kernel/xdp.h.
 */
#ifndef NET_KERNEL_SURVEY_H
#define NET_KERNEL_SURVEY_H

#include "net/kernel/interface.h"
#include "net/kernel/xdp.h"

constexpr uint32_t SURVEY_INTERFACES_MAX = 256;
constexpr uint32_t SURVEY_ADDRESSES_MAX = 16;
constexpr uint32_t SURVEY_ADDRESS_BYTES = 52; /* For an IPv6 address and its prefix length. */

/* xdp_check() is one requirement more than those of net/kernel/interface.h. */
constexpr uint32_t SURVEY_XDP = INTERFACE_REQUIREMENTS;
constexpr uint32_t SURVEY_REQUIREMENTS = SURVEY_XDP + 1u;

struct survey_offload {
    const char *name;
    bool on;
};
constexpr uint32_t SURVEY_OFFLOADS = 6;

struct survey_interface {
    struct interface interface; /* Its name, and what interface_read() sets. */
    bool is_ethernet;
    bool is_up;
    bool is_running; /* It is up and has a carrier. */
    bool has_default_route;
    uint32_t address_count;
    char addresses[SURVEY_ADDRESSES_MAX][SURVEY_ADDRESS_BYTES]; /* "10.0.0.1/24" */
    struct xdp_state xdp;
    bool xdp_features_known; /* Kernels before 6.3 do not report them. */
    uint64_t xdp_features;
    struct survey_offload offloads[SURVEY_OFFLOADS];
};

/* Whether an interface can carry a port. */
struct survey_port {
    bool exists; /* There is such an Ethernet interface. If not, nothing else was checked. */
    uint32_t fault_count;
    struct fault faults[SURVEY_REQUIREMENTS]; /* By requirement. Code 0: it is met. */
};

/* Read everything about one interface. Returns 0 or -ENODEV. */
MUST_USE int survey_interface(const char *name, struct survey_interface *found);

/* Read the names of all interfaces, in the order of their indexes. Returns their number. */
uint32_t survey_names(char names[SURVEY_INTERFACES_MAX][INTERFACE_NAME_BYTES]);

/* Check a port of af_packet or af_xdp, as a start would. `found` describes the spec's device; it is
 * nullptr if that does not exist. This function sets `pinned_bytes` itself. */
void survey_port(struct interface_needs needs,
                 const struct survey_interface *found,
                 struct survey_port *port);

/* How the driver supports XDP: "native, zero copy", "native", "generic only" or "unknown". */
const char *survey_xdp_support(const struct survey_interface *found);

#endif
