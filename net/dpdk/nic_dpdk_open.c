/* nic_dpdk_open.c: opens and closes an Ethernet port. See nic_dpdk_port.h.
 *
 * The open checks first what a user can fix most easily: the interface, then EAL, the driver, its
 * limits, its memory, and at last whether another host has the address. A failure undoes all
 * earlier steps.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_capture.h"
#include "net/dpdk/nic_dpdk_eal.h"
#include "net/dpdk/nic_dpdk_pool.h"
#include "net/dpdk/nic_dpdk_port_data.h"
#include "net/kernel/card.h"
#include "net/kernel/filter.h"

#include <errno.h>
#include <linux/mempolicy.h>
#include <net/if.h>
#include <rte_bus_vdev.h>
#include <rte_errno.h>
#include <rte_malloc.h>
#include <rte_version.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define CACHE_LINE        64u
#define POOL_OVERHEAD     (4u << 20)
#define PACKET_RING_BYTES (4u << 20) /* For each direction; others' traffic comes in bursts. */
#define GVE_MTU_MAX       4080u      /* DPDK 22.11 receives into one buffer of at most 4 KiB. */
#define NAP_NS            1000000u
#define ARGUMENT_BYTES    256u
#define IPV4_UDP_BYTES    (IPV4_BYTES + UDP_BYTES)

struct plan {
    const struct nic_port_config *config;
    const struct nic_spec *spec;
    uint32_t mtu;
    uint32_t mtu_min; /* That the frames need. */
    struct pool_plan pool;
    int numa_node;   /* Of the card, or CARD_NO_NODE. */
    uint32_t number; /* Counts the ports of this process. */
    char arguments[ARGUMENT_BYTES];
};

static bool has_interface(enum nic_kind kind)
{
    return kind == NIC_AF_PACKET || kind == NIC_AF_XDP;
}

/* ---- Sizes ---- */

/* Choose MTU and sizes. */
static int plan_fill(struct plan *plan, const struct interface *interface, struct fault *fault)
{
    static uint32_t port_number; /* Only the thread that starts the ports writes it. */
    const struct nic_spec *spec = plan->spec;
    uint32_t frame_bytes_min =
        plan->config->frame_bytes_min == 0 ? FRAME_BYTES_MIN : plan->config->frame_bytes_min;
    plan->number = port_number++;
    plan->mtu_min = frame_bytes_min + IPV4_UDP_BYTES;
    plan->numa_node = card_numa_node("", spec);
    uint32_t interface_mtu = has_interface(spec->kind) ? interface->mtu : PORT_MTU_MAX;
    int result = interface_mtu_check(spec, interface_mtu, frame_bytes_min, &plan->mtu, fault);
    if (result != 0) {
        return result;
    }
    if (plan->mtu < plan->mtu_min) {
        fault_set(fault, FAULT_USAGE, "mtu=%u: a node needs at least %u", plan->mtu, plan->mtu_min);
        return -EMSGSIZE;
    }
    if (plan->mtu > pool_mtu_max(spec)) {
        fault_set(
            fault, FAULT_USAGE,
            "af_xdp carries packets of at most %u bytes (a page less what the kernel and DPDK "
            "keep), not mtu=%u. Use a smaller one, or af_packet",
            pool_mtu_max(spec), plan->mtu);
        return -EMSGSIZE;
    }
    plan->pool = pool_plan(spec->kind, plan->mtu, plan->config->buffers);
    return 0;
}

/* A card must have its memory on its own NUMA node. Other ports only prefer that. */
static int socket_of(const struct plan *plan)
{
    bool is_bound = plan->spec->kind == NIC_PCI && plan->numa_node != CARD_NO_NODE;
    return is_bound ? plan->numa_node : SOCKET_ID_ANY;
}

/* ---- The driver ---- */

/* Set the device's name and its arguments. */
static void device_describe(struct plan *plan, struct nic_port *port)
{
    char *name = port->name;
    const struct nic_spec *spec = plan->spec;
    uint32_t frame_bytes = pool_packet_frame_bytes(plan->mtu);
    uint32_t page_bytes = (uint32_t)getpagesize(); /* The blocks of a packet socket are pages. */
    switch (spec->kind) {
    case NIC_AF_PACKET:
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "net_af_packet%u", plan->number);
        (void)snprintf(plan->arguments, ARGUMENT_BYTES,
                       "iface=%s,blocksz=%u,framesz=%u,framecnt=%u", spec->device,
                       frame_bytes < page_bytes ? page_bytes : frame_bytes, frame_bytes,
                       PACKET_RING_BYTES / frame_bytes);
        return;
    case NIC_AF_XDP:
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "net_af_xdp%u", plan->number);
        /* Without a budget the driver makes no system call to receive. But it then waits for up to
         * a second when a zero-copy card lacks buffers. A veth has no such mode. */
        (void)snprintf(plan->arguments, ARGUMENT_BYTES, "iface=%s,start_queue=%u%s", spec->device,
                       spec->queue,
                       strcmp(port->interface.driver, "veth") == 0 ? ",busy_budget=0" : "");
        return;
    case NIC_TAP:
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "net_tap%u", plan->number);
        (void)snprintf(plan->arguments, ARGUMENT_BYTES, "iface=%s", spec->device);
        return;
    case NIC_VDEV: {
        size_t bytes = strcspn(spec->device, ",");
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "%.*s", (int)bytes, spec->device);
        (void)snprintf(plan->arguments, ARGUMENT_BYTES, "%s",
                       spec->device[bytes] == ',' ? spec->device + bytes + 1 : "");
        return;
    }
    case NIC_PCI:
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "%s", spec->device);
        return;
    case NIC_RING:
    case NIC_UDP:
        break;
    }
    ASSERT(spec->kind == NIC_PCI);
}

/* What helps if a driver rejects its device, according to its message. */
static const char *probe_remedy(enum nic_kind kind, const char *message)
{
    if (strstr(message, "PACKET_FANOUT") != NULL) {
        return "DPDK numbers its packet sockets by the ids of the process and the interface, and "
               "another process in this network namespace has the same number. Start again to "
               "get another one";
    }
    if (kind == NIC_PCI) {
        return "Its driver may not be installed (librte-meta-net), or may reject an `arg=`. `-- "
               "--log-level=debug` shows more";
    }
    return kind == NIC_AF_XDP ? "The driver of the interface may lack AF_XDP, or its queue is in "
                                "use: try af_packet"
                              : "See the interface with `ip -d link`";
}

/* Drivers name the ports of a card in their own ways. Of several ports the first is used. */
static int card_port_find(const char *bdf, uint16_t *port_id)
{
    for (uint16_t id = 0; id < RTE_MAX_ETHPORTS; id++) {
        struct rte_eth_dev_info info;
        if (rte_eth_dev_is_valid_port(id) && rte_eth_dev_info_get(id, &info) == 0 &&
            strcmp(rte_dev_name(info.device), bdf) == 0) {
            *port_id = id;
            return 0;
        }
    }
    return -ENODEV;
}

static int device_probe(struct nic_port *port, struct plan *plan, struct fault *fault)
{
    device_describe(plan, port);
    bool is_card = port->kind == NIC_PCI;
    int result = is_card ? card_port_find(port->name, &port->port_id)
                         : rte_vdev_init(port->name, plan->arguments);
    port->has_device = result == 0;
    if (result == 0 && !is_card) {
        result = rte_eth_dev_get_port_by_name(port->name, &port->port_id);
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "DPDK's driver rejects `%s:%s` (%s). %s. DPDK said: %s",
                  nic_kind_name(port->kind), plan->spec->device, strerror(-result),
                  probe_remedy(port->kind, eal_last_message()), eal_last_message());
    }
    return result;
}

/* Whether the driver shares the card with an interface of the kernel, whose MTU it would change. */
static bool is_shared(const struct plan *plan, const struct rte_eth_dev_info *info)
{
    return plan->spec->kind == NIC_PCI && info->if_index != 0;
}

static bool is_early_gve(const struct rte_eth_dev_info *info)
{
    return RTE_VERSION < RTE_VERSION_NUM(23, 7, 0, 0) && strcmp(info->driver_name, "net_gve") == 0;
}

static uint32_t driver_mtu_max(const struct plan *plan, const struct rte_eth_dev_info *info)
{
    char name[IF_NAMESIZE];
    struct interface interface;
    if (is_shared(plan, info) && if_indextoname(info->if_index, name) != NULL &&
        interface_read(name, &interface) == 0) {
        return interface.mtu;
    }
    return is_early_gve(info) && info->max_mtu > GVE_MTU_MAX ? GVE_MTU_MAX : info->max_mtu;
}

/* An existing interface keeps its MTU. Any other port stays within that of its driver. */
static int driver_fit(struct plan *plan, const struct rte_eth_dev_info *info, struct fault *fault)
{
    const struct nic_spec *spec = plan->spec;
    uint32_t mtu_max = driver_mtu_max(plan, info);
    /* It offers LRO only with that format, and would crash when it creates the queues. */
    if (is_early_gve(info) && (info->rx_offload_capa & RTE_ETH_RX_OFFLOAD_TCP_LRO) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the card %s has queues in the format DQO, which needs DPDK 23.11 or later",
                  spec->device);
        return -ENOTSUP;
    }
    if (has_interface(spec->kind) || plan->mtu <= mtu_max) {
        return 0;
    }
    if (spec->mtu == 0 && mtu_max >= plan->mtu_min) {
        plan->mtu = mtu_max;
        return 0;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "`%s:%s` carries packets of at most %u bytes, and the node needs %u%s",
              nic_kind_name(spec->kind), spec->device, mtu_max,
              spec->mtu != 0 ? spec->mtu : plan->mtu_min,
              is_shared(plan, info) ? ". Raise the MTU of its interface with `ip link`" : "");
    return -EMSGSIZE;
}

static int
queues_start(struct nic_port *port, const struct plan *plan, const struct rte_eth_dev_info *info)
{
    if (info->max_rx_queues == 0 || info->max_tx_queues == 0) {
        return -ENOTSUP;
    }
    /* Without a value DPDK configures RTE_ETHER_MTU. */
    bool sets_mtu =
        !has_interface(port->kind) && (plan->mtu > RTE_ETHER_MTU || info->max_mtu < RTE_ETHER_MTU);
    struct rte_eth_conf plain = {
        .rxmode.mtu = sets_mtu ? plan->mtu : 0,
        .intr_conf.rmv = (*info->dev_flags & RTE_ETH_DEV_INTR_RMV) != 0,
    };
    uint32_t socket = (uint32_t)socket_of(plan);
    uint16_t rx_descriptors = PORT_DESCRIPTORS;
    uint16_t tx_descriptors = PORT_DESCRIPTORS;
    int result = rte_eth_dev_configure(port->port_id, 1, 1, &plain);
    if (result == 0 && sets_mtu && !is_shared(plan, info)) {
        result = rte_eth_dev_set_mtu(port->port_id, (uint16_t)plan->mtu);
    }
    if (result == 0) {
        result = rte_eth_dev_adjust_nb_rx_tx_desc(port->port_id, &rx_descriptors, &tx_descriptors);
    }
    if (result == 0) {
        result = rte_eth_rx_queue_setup(port->port_id, 0, rx_descriptors, socket, NULL, port->pool);
    }
    if (result == 0) {
        result = rte_eth_tx_queue_setup(port->port_id, 0, tx_descriptors, socket, NULL);
    }
    if (result == 0) {
        result = rte_eth_dev_start(port->port_id);
    }
    if (result == 0 && plan->spec->vlan != 0) {
        /* Otherwise many cards drop packets with the tag of a VLAN that they do not know. A driver
         * that cannot do it has no such filter. */
        (void)rte_eth_promiscuous_enable(port->port_id);
    }
    return result;
}

static int device_start(struct nic_port *port, struct plan *plan, struct fault *fault)
{
    bool is_xdp = port->kind == NIC_AF_XDP;
    int domain = port->kind == NIC_AF_PACKET ? AF_PACKET : -1; /* -1: no socket has it. */
    domain = is_xdp ? AF_XDP : domain;
    struct interface_sockets sockets;
    interface_sockets_list(&sockets, domain);
    int result = device_probe(port, plan, fault);
    if (result != 0) {
        return result;
    }
    struct rte_eth_dev_info info;
    result = rte_eth_dev_info_get(port->port_id, &info);
    if (result == 0 && driver_fit(plan, &info, fault) != 0) {
        return -ENOTSUP;
    }
    if (result == 0) {
        (void)snprintf(port->facts.driver, sizeof(port->facts.driver), "%.31s", info.driver_name);
        port->pool = pool_open(&plan->pool, plan->number, socket_of(plan));
        result = port->pool == NULL ? -ENOMEM : queues_start(port, plan, &info);
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot start the port `%s:%s` (%s): it needs %llu MiB of DPDK's memory, one "
                  "queue each way and packets of %u bytes. DPDK said: %s%s%s",
                  nic_kind_name(port->kind), plan->spec->device, strerror(-result),
                  (unsigned long long)(pool_bytes(&plan->pool) >> 20) + 1,
                  plan->mtu + ETHERNET_BYTES, eal_last_message(), is_xdp ? "; libxdp: " : "",
                  is_xdp ? xdp_last_warning() : "");
        return result;
    }
    port->started = true;
    port->wait_fd = interface_sockets_find_new(&sockets, domain);
    if (port->xdp.fd >= 0) {
        xdp_record(&port->xdp);
    }
    return 0;
}

/* Let the kernel drop unwanted packets: a packet socket receives everything on the segment. */
static int packets_filter(const struct nic_port *port, const struct plan *plan, struct fault *fault)
{
    if (port->kind != NIC_AF_PACKET || port->wait_fd < 0 || plan->config->accept.word_count == 0) {
        return 0;
    }
    struct filter filter;
    filter_packets(&filter, &plan->config->accept, plan->config->self);
    int result = filter_attach(port->wait_fd, &filter);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot start the port `%s:%s`: the kernel refuses SO_ATTACH_FILTER: %s. Run "
                  "outside a sandbox that emulates sockets",
                  nic_kind_name(port->kind), plan->spec->device, strerror(-result));
    }
    return result;
}

/* Choose the port's MAC address. The kernel's end of a tap interface has the address of the DPDK
 * port and would drop frames from it as its own, so the port needs another one there. */
static struct mac mac_choose(const struct nic_port *port, uint32_t ipv4)
{
    struct rte_ether_addr address;
    struct mac mac = {{0}};
    bool is_tap = strcmp(port->facts.driver, "net_tap") == 0;
    if (!is_tap && rte_eth_macaddr_get(port->port_id, &address) == 0) {
        memcpy(mac.bytes, address.addr_bytes, MAC_BYTES);
    }
    return mac_is_unicast(&mac) ? mac : mac_from_ipv4(ipv4);
}

/* ---- The segment ---- */

/* Process packets for a while. Frames are dropped. */
static void segment_listen(struct nic_port *port, uint64_t nap_ns)
{
    struct timespec nap = {.tv_nsec = NAP_NS};
    for (uint64_t i = 0; i < nap_ns / NAP_NS; i++) {
        struct nic_frame frames[RX_BURST_MAX];
        uint32_t count = nic_rx_burst(&port->nic, frames, RX_BURST_MAX);
        nic_rx_release(&port->nic, frames, count);
        (void)nanosleep(&nap, NULL);
    }
}

static int watch_start(struct nic_port *port, struct fault *fault)
{
    const struct watch_target target = {port->port_id, port->kind, port->facts.driver,
                                        port->interface.name, port->wait_fd};
    int result = port_watch_start(&port->watch, &target);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start the thread that watches the port: %s",
                  strerror(-result));
    }
    return result;
}

/* A card's link goes down for seconds when its driver starts or gets an XDP program, and probes
 * would be lost meanwhile. A port whose link stays down opens all the same. */
static void link_wait(struct nic_port *port)
{
    bool is_expected = port->kind == NIC_PCI || (port->interface.flags & IFF_RUNNING) != 0;
    segment_listen(port, NAP_NS);
    for (uint64_t waited_ns = 0;
         is_expected && port->nic.link_is_down && waited_ns < PORT_LINK_WAIT_NS;
         waited_ns += NAP_NS) {
        segment_listen(port, NAP_NS);
    }
    port->nic.counters.link_losses = 0;
}

static int address_claim(struct nic_port *port, struct fault *fault)
{
    link_wait(port);
    for (uint32_t i = 0; i < PORT_PROBES; i++) {
        nic_port_send_arp(port, 0, port->nic.self.ipv4);
        segment_listen(port, PORT_PROBE_NS);
    }
    if (port->nic.counters.rx_arp_conflicts > 0) {
        uint32_t ipv4 = port->nic.self.ipv4;
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "the address %u.%u.%u.%u is taken: another host on this segment replies to ARP "
            "requests for it. Find it with `arping` or `ip neighbour` on a neighbour and stop "
            "it, or choose another address",
            ipv4 >> 24, ipv4 >> 16 & 255u, ipv4 >> 8 & 255u, ipv4 & 255u);
        return -EADDRINUSE;
    }
    port->has_address = true;
    nic_port_send_arp(port, port->nic.self.ipv4, port->nic.self.ipv4);
    return 0;
}

/* ---- Open and close ---- */

void nic_port_free(struct nic_port *port)
{
    port_watch_stop(&port->watch);
    if (port->started) {
        (void)rte_eth_dev_stop(port->port_id);
    }
    if (port->has_device) {
        (void)rte_eth_dev_close(port->port_id);
        if (port->kind != NIC_PCI) {
            (void)rte_vdev_uninit(port->name);
        }
    }
    rte_mempool_free(port->pool);
    xdp_release(&port->xdp);
    if (port->interface.name[0] != '\0') {
        interface_restore(&port->interface);
    }
    rte_free(port);
}

uint64_t nic_dpdk_port_pinned_bytes(enum nic_kind kind)
{
    const struct pool_plan pool = pool_plan(kind, PORT_MTU_DEFAULT, 0);
    return kind == NIC_AF_XDP ? pool_bytes(&pool) : 0;
}

/* Check what must hold before EAL starts. */
static int requirements_check(const struct nic_port_config *config,
                              struct plan *plan,
                              struct interface *interface,
                              struct fault *fault)
{
    const struct nic_spec *spec = config->spec;
    struct interface_needs needs = {
        .spec = spec,
        .self = config->self,
        .pinned_bytes = nic_dpdk_port_pinned_bytes(spec->kind),
    };
    int result = 0;
    if (has_interface(spec->kind)) {
        result = interface_check(&needs, interface, fault);
    } else {
        result = interface_address_check(spec, config->self.ipv4, fault);
    }
    if (result == 0 && spec->kind == NIC_TAP) {
        result = interface_tap_check(spec, fault);
    }
    if (result == 0 && spec->kind == NIC_PCI) {
        result = card_check("", spec, fault);
    }
    return result == 0 ? plan_fill(plan, interface, fault) : result;
}

/* Where the kernel has put the first buffer; CARD_NO_NODE: it does not say. */
static int numa_node_of(const struct rte_mempool *pool)
{
    int node = CARD_NO_NODE;
    void *address = STAILQ_FIRST(&pool->mem_list)->addr;
    (void)syscall(SYS_get_mempolicy, &node, NULL, 0ul, address, MPOL_F_NODE | MPOL_F_ADDR);
    return node;
}

static void port_init(struct nic_port *port, const struct plan *plan)
{
    struct headers_end self = {.mac = mac_choose(port, plan->config->self.ipv4),
                               .address = plan->config->self};
    endpoint_init(&port->endpoint, &self, plan->config->fresh_ns, &port->nic.counters);
    port->endpoint.accept = plan->config->accept;
    port->endpoint.gateway = (struct endpoint_gateway){
        .ipv4 = plan->spec->gateway_ipv4,
        .mask = nic_spec_mask(plan->spec),
    };
    port->nic.ops = &nic_port_ops;
    port->nic.self = self.address;
    uint32_t frame_bytes = plan->mtu - IPV4_UDP_BYTES;
    port->nic.frame_bytes_max = frame_bytes < FRAME_BYTES_MAX ? frame_bytes : FRAME_BYTES_MAX;
    port->open = true;
    memcpy(port->facts.mac, self.mac.bytes, MAC_BYTES);
    port->facts.mtu = plan->mtu;
    port->facts.numa_node =
        plan->numa_node != CARD_NO_NODE ? numa_node_of(port->pool) : CARD_NO_NODE;
    port->facts.is_zero_copy =
        port->kind == NIC_AF_XDP && interface_socket_is_zero_copy(port->wait_fd);
    port->facts.needs_steering = port->kind == NIC_AF_XDP && port->interface.rx_queues > 1;
    port->facts.memory_bytes = pool_bytes(&plan->pool);
}

int nic_dpdk_port_open(struct nic **out, const struct nic_port_config *config, struct fault *fault)
{
    ASSERT(config->spec->kind != NIC_RING);
    ASSERT(config->spec->kind != NIC_UDP);
    struct plan plan = {.config = config, .spec = config->spec};
    struct interface interface = {0};
    int result = requirements_check(config, &plan, &interface, fault);
    if (result != 0) {
        return result;
    }
    struct eal_arguments arguments = {.count = config->eal_argc, .values = config->eal_argv};
    uint32_t port_count = config->port_count == 0 ? 1 : config->port_count;
    struct eal_needs needs = {
        .memory_bytes = port_count * (pool_bytes(&plan.pool) + POOL_OVERHEAD),
        .huge_pages = true,
        .pci = config->spec->kind == NIC_PCI ? config->spec->device : NULL,
        .pci_arguments = config->spec->arguments,
        .has_numa_node = plan.numa_node != CARD_NO_NODE,
        .numa_node = plan.numa_node,
    };
    if (config->capture != NULL) {
        needs.memory_bytes +=
            nic_dpdk_capture_memory_bytes(config->capture, plan.mtu + ETHERNET_BYTES);
    }
    result = eal_start(&needs, &arguments, fault);
    if (result != 0) {
        return result;
    }
    struct nic_port *port = rte_zmalloc_socket("port", sizeof(*port), CACHE_LINE, socket_of(&plan));
    if (port == NULL) {
        fault_set(fault, FAULT_ENVIRONMENT, "DPDK has no memory left for a port");
        return -ENOMEM;
    }
    port->kind = config->spec->kind;
    port->vlan = (uint16_t)config->spec->vlan;
    port->interface = interface;
    port->wait_fd = -1;
    port->xdp.fd = -1;
    result = port->kind == NIC_AF_XDP ? xdp_claim(&port->xdp, &interface, fault) : 0;
    if (result == 0) {
        result = device_start(port, &plan, fault);
    }
    if (result == 0) {
        result = packets_filter(port, &plan, fault);
    }
    if (result == 0) {
        port_init(port, &plan);
        result = watch_start(port, fault);
    }
    if (result == 0) {
        result = address_claim(port, fault);
    }
    if (result != 0) {
        nic_port_free(port);
        return result;
    }
    *out = &port->nic;
    return 0;
}
