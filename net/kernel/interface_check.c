/* interface_check.c: the checks of interface.h. They refuse a port before DPDK starts, and name the
 * command that helps. */
#define _GNU_SOURCE /* setrlimit */
#include "net/kernel/interface.h"

#include "engine/base/text/name.h"
#include "engine/os/host.h"
#include "net/kernel/shared_nic.h"
#include "net/kernel/xdp.h"

#include <errno.h>
#include <linux/capability.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define LIST_INTERFACES "thole net ls"
constexpr uint32_t BPF_BIT = 39; /* CAP_BPF, which Linux has since 5.8. */

struct right {
    uint32_t bit;
    const char *name;
};

static int addresses_fault(int error, struct fault *fault)
{
    fault_set(
        fault, FAULT_ENVIRONMENT,
        "cannot read which addresses the kernel has (%s), so the node might conflict with one. "
        "A sandbox may forbid it: a service needs AF_NETLINK in RestrictAddressFamilies=",
        strerror(-error));
    return error;
}

/* Capabilities are not enough in a sandbox, and for BPF not in a user namespace. */
static int kernel_check(const struct nic_spec *spec, struct fault *fault)
{
    bool is_xdp = spec->kind == NIC_AF_XDP;
    int fd = socket(is_xdp ? AF_XDP : AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
    int result = fd < 0 ? -errno : close(fd);
    if (result == 0 && is_xdp) {
        result = xdp_try_load();
    }
    if (result != 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot open %s on %s: the kernel refuses %s (%s). It may lack that feature, or a "
            "user namespace, container or service may forbid it. See the other ports with",
            nic_kind_name(spec->kind), spec->device, fd < 0 ? "its socket" : "an XDP program",
            strerror(-result));
        fault_remedy(fault, LIST_INTERFACES);
    }
    return result;
}

static void rights_fault(const struct nic_spec *spec, const char *right, struct fault *fault)
{
    const char *advice = "Run it as root, in a namespace of its own (`unshare -Urn`), or grant it:";
    const char *remedy =
        "which thole thole-bench | sudo xargs -n1 setcap cap_net_raw,cap_net_admin+ep";
    if (getenv("NOTIFY_SOCKET") != nullptr) {
        advice = "Add the lines of \"As a service\" in the manual's network.md with";
        remedy = "systemctl edit thole@N";
    } else if (spec->kind == NIC_AF_XDP) {
        advice = "Use af_packet, which needs less, or run it as root:";
        remedy = "sudo -s";
    }
    fault_set(fault, FAULT_ENVIRONMENT, "cannot open %s on %s: this process lacks %s. %s",
              nic_kind_name(spec->kind), spec->device, right, advice);
    fault_remedy(fault, "%s", remedy);
}

static int rights_check(const struct nic_spec *spec, struct fault *fault)
{
    static const struct right packet[] = {{CAP_NET_RAW, "CAP_NET_RAW"},
                                          {CAP_NET_ADMIN, "CAP_NET_ADMIN"}};
    static const struct right xdp[] = {{CAP_NET_RAW, "CAP_NET_RAW"},
                                       {CAP_NET_ADMIN, "CAP_NET_ADMIN"},
                                       {BPF_BIT, "CAP_BPF"},
                                       {CAP_SYS_ADMIN, "CAP_SYS_ADMIN"}};
    bool is_xdp = spec->kind == NIC_AF_XDP;
    const struct right *needed = is_xdp ? xdp : packet;
    uint32_t count = is_xdp ? 4 : 2;
    uint64_t rights = host_capabilities();
    for (uint32_t i = 0; i < count; i++) {
        if ((rights >> needed[i].bit & 1u) == 0) {
            rights_fault(spec, needed[i].name, fault);
            return -EPERM;
        }
    }
    return kernel_check(spec, fault);
}

/* AF_XDP pins its buffers, which count against RLIMIT_MEMLOCK unless the process has
 * CAP_IPC_LOCK. */
static int pinned_check(const struct nic_spec *spec, uint64_t pinned_bytes, struct fault *fault)
{
    struct rlimit limit = {0};
    if (spec->kind != NIC_AF_XDP || host_memlock_bytes() >= pinned_bytes ||
        getrlimit(RLIMIT_MEMLOCK, &limit) != 0) {
        return 0;
    }
    limit.rlim_cur = limit.rlim_max;
    if (limit.rlim_max >= pinned_bytes && setrlimit(RLIMIT_MEMLOCK, &limit) == 0) {
        return 0;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "cannot open af_xdp on %s: it locks %llu KiB of memory, and this process may lock "
              "%llu. Grant CAP_IPC_LOCK, raise a service's LimitMEMLOCK=, or the shell's limit "
              "with",
              spec->device, (unsigned long long)(pinned_bytes >> 10),
              (unsigned long long)(limit.rlim_max >> 10));
    fault_remedy(fault, "sudo prlimit --pid $$ --memlock=%llu", (unsigned long long)pinned_bytes);
    return -EPERM;
}

static int gateway_check(const struct nic_spec *spec, uint32_t ipv4, struct fault *fault)
{
    uint32_t gateway = spec->gateway_ipv4;
    bool is_near = spec->prefix_bits == 32 || ((gateway ^ ipv4) & nic_spec_mask(spec)) == 0;
    if (is_near && gateway != ipv4) {
        return 0;
    }
    fault_set(fault, FAULT_USAGE,
              "the gateway %u.%u.%u.%u is not another host of the node's subnet, %u.%u.%u.%u/%u",
              gateway >> 24, gateway >> 16 & 255u, gateway >> 8 & 255u, gateway & 255u, ipv4 >> 24,
              ipv4 >> 16 & 255u, ipv4 >> 8 & 255u, ipv4 & 255u, spec->prefix_bits);
    return -EINVAL;
}

int interface_address_check(const struct nic_spec *spec, uint32_t ipv4, struct fault *fault)
{
    int result = gateway_check(spec, ipv4, fault);
    if (result != 0 || nic_kind_is_link(spec->kind)) { /* The kernel need not be on a link. */
        return result;
    }
    char interface[INTERFACE_NAME_BYTES];
    char text[INTERFACE_ADDRESS_BYTES];
    int found = interface_kernel_address(ipv4, nullptr, interface, text);
    if (found <= 0) {
        return found == 0 ? 0 : addresses_fault(found, fault);
    }
    if (interface_has_default_route(interface)) { /* Without it the machine would be cut off. */
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is this machine's own address on %s, and the kernel would reply in this "
                  "port's place. Choose a free address, or use `udp`. A node can also share it:",
                  text, interface);
        fault_remedy(fault, "thole start --node N --net af_xdp:%s", name_quoted(interface).text);
        return -EADDRINUSE;
    }
    fault_set(
        fault, FAULT_ENVIRONMENT,
        "the kernel itself has the address %s, on %s, and would reply in this port's place. Only a "
        "node on af_xdp can share the address of its own interface. Choose another address, use "
        "`udp`, or remove the address (add its prefix length) with",
        text, interface);
    fault_remedy(fault, "ip address del %s dev %s", text, name_quoted(interface).text);
    return -EADDRINUSE;
}

bool interface_shares_address(const struct interface_needs *needs)
{
    const struct nic_spec *spec = needs->spec;
    char holder[INTERFACE_NAME_BYTES];
    char text[INTERFACE_ADDRESS_BYTES];
    return spec->kind == NIC_AF_XDP && spec->vlan == 0 && !needs->is_for_clients &&
           interface_kernel_address(ip_to_v4(needs->self.ip), spec->device, holder, text) > 0;
}

static int address_check(const struct interface_needs *needs,
                         const struct interface *interface,
                         struct fault *fault)
{
    if (!interface_shares_address(needs)) {
        return interface_address_check(needs->spec, ip_to_v4(needs->self.ip), fault);
    }
    struct shared_nic trial;
    int result = shared_nic_open(&trial, &needs->self, interface, 0, fault);
    shared_nic_close(&trial);
    return result == 0 ? gateway_check(needs->spec, ip_to_v4(needs->self.ip), fault) : result;
}

static bool is_bond(const char *kind)
{
    return strcmp(kind, "bond") == 0 || strcmp(kind, "team") == 0;
}

static void advise_af_packet(const char *name, struct fault *fault)
{
    fault_remedy(fault, "thole start --node N --net af_packet:%s%s", name_quoted(name).text,
                 interface_has_default_route(name) ? ",force" : "");
}

static int kind_check(const struct interface_needs *needs,
                      const struct interface *interface,
                      struct fault *fault)
{
    const struct nic_spec *spec = needs->spec;
    const char *name = spec->device;
    bool is_xdp = spec->kind == NIC_AF_XDP;
    if (is_xdp && is_bond(interface->link.kind)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is a %s, and AF_XDP gets no packets from the queues of its members. Put a "
                  "macvlan above it, or use af_packet, which also follows a failover:",
                  name, interface->link.kind);
        advise_af_packet(name, fault);
    } else if (strcmp(interface->link.kind, "ipvlan") == 0 && !interface_shares_address(needs)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is an ipvlan, which gets only packets for the kernel's addresses. Use `udp`, "
                  "or the interface below it. List the interfaces with",
                  name);
        fault_remedy(fault, LIST_INTERFACES);
    } else if (is_xdp && spec->vlan != 0 && interface_is_stacked(interface)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is a %s, on which XDP sees no VLAN tags. Leave `vlan=` out, and use an "
                  "interface of that VLAN. Create one with",
                  name, interface->link.kind);
        fault_remedy(fault, "ip link add vlan%u link %s up type vlan id %u", spec->vlan,
                     name_quoted(name).text, spec->vlan);
    } else if (is_xdp && spec->vlan != 0 && interface->strips_tags && !spec->force) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the NIC of %s removes VLAN tags before XDP sees them. Add `,force` if its "
                  "driver keeps them for XDP, or turn that off with",
                  name);
        fault_remedy(fault, "ethtool -K %s rxvlan off", name_quoted(name).text);
    } else {
        return 0;
    }
    return -ENOTSUP;
}

/* A bond's members have its MAC address. A port on an idle member would draw the machine's packets
 * there, where the bond drops them. The virtual function below a cloud's NIC is such a member. */
static int
use_check(const struct nic_spec *spec, const struct interface *interface, struct fault *fault)
{
    const struct netlink_link *link = &interface->link;
    char master[IF_NAMESIZE];
    if (spec->force) {
        return 0;
    }
    if ((is_bond(link->master_kind) || link->master_kind[0] == '\0') &&
        if_indextoname(link->master_index, master) != nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is a member of %s. A port on it misses the packets of the other members, and "
                  "may disconnect the machine. Add `,force` if that is fine, or use %s itself:",
                  spec->device, master, master);
        advise_af_packet(master, fault);
        return -EBUSY;
    }
    if (spec->kind == NIC_AF_PACKET && interface_has_default_route(spec->device)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s carries this machine's default route, and with af_packet the kernel also "
                  "gets the node's packets, and may forward them. Use `af_packet:%s,force` if that "
                  "is fine, or choose af_xdp or another interface:",
                  spec->device, spec->device);
        fault_remedy(fault, LIST_INTERFACES);
        return -EBUSY;
    }
    return 0;
}

static int
state_check(const struct nic_spec *spec, struct interface *interface, struct fault *fault)
{
    int result = interface_read(spec->device, interface);
    if (result == -ENOTSUP) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is not an Ethernet interface. List the interfaces with", spec->device);
        fault_remedy(fault, LIST_INTERFACES);
        return result;
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot read the interface %s: %s. List the interfaces with", spec->device,
                  strerror(-result));
        fault_remedy(fault, LIST_INTERFACES);
        return result;
    }
    if ((interface->flags & IFF_UP) == 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "the interface %s is down. Set it up with",
                  spec->device);
        fault_remedy(fault, "ip link set dev %s up", name_quoted(spec->device).text);
        return -ENETDOWN;
    }
    return 0;
}

static void queues_fault(const struct interface_needs *needs, uint32_t count, struct fault *fault)
{
    const struct nic_spec *spec = needs->spec;
    if (needs->queue_count > 1 && spec->queue + needs->queue_count > count) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s has too few queues: it has %u, and the %u groups need queues %u to %u. Use "
                  "af_packet, run fewer groups on it (`--group LIST`), or add queues with",
                  spec->device, count, needs->queue_count, spec->queue,
                  spec->queue + needs->queue_count - 1);
    } else if (needs->queue_count > 1) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "%s spreads packets over %u queues, and the %u groups would get those of only one "
            "each. Steer their UDP ports to adjacent queues and name the first with "
            "`q=N`, or leave one queue for each group with",
            spec->device, count, needs->queue_count);
    } else if (spec->has_queue) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s has no queue %u: it receives on %u. Choose another `q=`, or add queues with",
                  spec->device, spec->queue, count);
    } else {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "%s spreads packets over %u queues, and af_xdp would get those of only one. Steer "
            "the node's UDP port to one queue and name it with `q=N`, or leave one "
            "queue with",
            spec->device, count);
    }
}

/* A socket of AF_XDP receives from one queue, and a NIC spreads packets over all of them. */
static int queues_check(const struct interface_needs *needs,
                        const struct interface *interface,
                        struct fault *fault)
{
    const struct nic_spec *spec = needs->spec;
    uint32_t count = interface->rx_queues;
    uint32_t wanted = spec->queue + needs->queue_count;
    if (spec->kind != NIC_AF_XDP || is_bond(interface->link.kind)) {
        return 0;
    }
    if (needs->queue_count > PORT_XDP_QUEUES_MAX) {
        fault_set(fault, FAULT_USAGE,
                  "af_xdp has too few queues: DPDK allows %u, and each of the %u groups needs one. "
                  "Run fewer groups on it (`--group LIST`), or use `--net udp`",
                  PORT_XDP_QUEUES_MAX, needs->queue_count);
        return -EINVAL;
    }
    if (wanted == count || (wanted < count && spec->has_queue)) {
        return 0;
    }
    if (!interface->has_channels) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s has too %s queues: it has %u, af_xdp needs %u, and its driver cannot change "
                  "that. Use af_packet, or a macvlan with that many queues. Create one with",
                  spec->device, count < wanted ? "few" : "many", count, wanted);
        fault_remedy(
            fault,
            "ip link add thole0 link %s numrxqueues %u numtxqueues %u up type macvlan mode bridge",
            name_quoted(spec->device).text, wanted, wanted);
        return -EINVAL;
    }
    queues_fault(needs, count, fault);
    if (interface->has_combined_queues) {
        fault_remedy(fault, "ethtool -L %s combined %u", name_quoted(spec->device).text, wanted);
    } else {
        fault_remedy(fault, "ethtool -L %s rx %u tx %u", name_quoted(spec->device).text, wanted,
                     wanted);
    }
    return -EINVAL;
}

int interface_check_requirement(enum interface_requirement requirement,
                                const struct interface_needs *needs,
                                struct interface *interface,
                                struct fault *fault)
{
    const struct nic_spec *spec = needs->spec;
    ASSERT(spec->kind == NIC_AF_PACKET || spec->kind == NIC_AF_XDP);
    switch (requirement) {
    case INTERFACE_STATE:
        return state_check(spec, interface, fault);
    case INTERFACE_KIND:
        return kind_check(needs, interface, fault);
    case INTERFACE_RIGHTS:
        return rights_check(spec, fault);
    case INTERFACE_USE:
        return use_check(spec, interface, fault);
    case INTERFACE_ADDRESS:
        return !ip_is_set(needs->self.ip) ? 0 : address_check(needs, interface, fault);
    case INTERFACE_PINNED:
        return pinned_check(spec, needs->pinned_bytes, fault);
    case INTERFACE_QUEUES:
        return queues_check(needs, interface, fault);
    case INTERFACE_MTU:
        return interface_mtu_check(spec, interface->mtu, needs->frame_bytes_min, &(uint32_t){0},
                                   fault);
    }
    ASSERT(requirement < INTERFACE_REQUIREMENTS);
    return -EINVAL;
}

int interface_check(const struct interface_needs *needs,
                    struct interface *interface,
                    struct fault *fault)
{
    int result = 0;
    for (uint32_t requirement = 0; requirement < INTERFACE_REQUIREMENTS && result == 0;
         requirement++) {
        result = interface_check_requirement((enum interface_requirement)requirement, needs,
                                             interface, fault);
    }
    return result;
}

static int
port_mtu_check(const struct nic_spec *spec, uint32_t mtu, uint32_t least, struct fault *fault)
{
    uint32_t xdp_max =
        PORT_XDP_PACKET_MAX - ETHERNET_BYTES - (spec->vlan != 0 ? VLAN_TAG_BYTES : 0);
    if (mtu < least) {
        fault_set(fault, FAULT_USAGE, "mtu=%u: a node needs at least %u", mtu, least);
        return -EMSGSIZE;
    }
    if (spec->kind == NIC_AF_XDP && mtu > xdp_max) {
        fault_set(
            fault, FAULT_USAGE,
            "af_xdp carries packets of at most %u bytes (a page less what the kernel and DPDK "
            "keep), not mtu=%u. Use a smaller one, or af_packet",
            xdp_max, mtu);
        return -EMSGSIZE;
    }
    return 0;
}

int interface_mtu_check(const struct nic_spec *spec,
                        uint32_t interface_mtu,
                        uint32_t frame_bytes_min,
                        uint32_t *mtu,
                        struct fault *fault)
{
    uint32_t least = frame_bytes_min + IPV4_BYTES + UDP_BYTES;
    *mtu = spec->mtu == 0 ? PORT_MTU_DEFAULT : spec->mtu;
    if (*mtu <= interface_mtu) {
        return port_mtu_check(spec, *mtu, least, fault);
    }
    if (spec->mtu != 0 || interface_mtu < least) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the MTU of %s is %u bytes, and the node needs %u. Raise it on both ends of the "
                  "link with",
                  spec->device, interface_mtu, spec->mtu != 0 ? *mtu : least);
        fault_remedy(fault, "ip link set dev %s mtu %u", name_quoted(spec->device).text, *mtu);
        return -EMSGSIZE;
    }
    *mtu = interface_mtu;
    return 0;
}

int interface_tap_check(const struct nic_spec *spec, struct fault *fault)
{
    if (if_nametoindex(spec->device) != 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "the interface %s exists already, and tap creates a new one. Choose another name, "
            "or delete it with",
            spec->device);
        fault_remedy(fault, "ip link del dev %s", name_quoted(spec->device).text);
        return -EEXIST;
    }
    if ((host_capabilities() >> CAP_NET_ADMIN & 1u) == 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot create the interface %s: this process lacks CAP_NET_ADMIN. Run it as root, "
            "in a namespace of its own (`unshare -Urn`), or grant it:",
            spec->device);
        fault_remedy(fault, "which thole thole-bench | sudo xargs -n1 setcap cap_net_admin+ep");
        return -EPERM;
    }
    return 0;
}
