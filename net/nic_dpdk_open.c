/* nic_dpdk_open.c: opens and closes an Ethernet port. See nic_dpdk_port.h.
 *
 * The open checks first what a user can fix most easily: the interface, then EAL, the driver, its
 * limits, its memory, and at last whether another host has the address. A failure undoes all
 * earlier steps.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/filter.h"
#include "net/nic_dpdk_capture.h"
#include "net/nic_dpdk_eal.h"
#include "net/nic_dpdk_port_data.h"

#include <errno.h>
#include <rte_bus_vdev.h>
#include <rte_errno.h>
#include <rte_malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#define CACHE_LINE         64u
#define POOL_CACHE         256u
#define POOL_OBJECT_EXTRA  128u /* Pool header and padding. */
#define POOL_OVERHEAD      (4u << 20)
#define XDP_HEADROOM       256u /* The kernel reserves it before each packet. */
#define XDP_OBJECT_MAX     4096u
#define XDP_ROOM_MAX       3840u      /* With more, the padded object would exceed a page. */
#define DATA_ROOM_MIN      2176u      /* Drivers of cards expect this much. */
#define PACKET_BUFFERS     1023u      /* For af_packet, which copies packets at once. */
#define PACKET_RING_BYTES  (4u << 20) /* For each direction; others' traffic comes in bursts. */
#define PACKET_FRAME_EXTRA 128u       /* The kernel's packet header, and padding. */
#define PCI_EXTRA          16u        /* The virtio driver requires so much beside the packet. */
#define ARGUMENT_BYTES     256u
#define IPV4_UDP_BYTES     (IPV4_BYTES + UDP_BYTES)

struct plan {
    const struct nic_port_config *config;
    const struct nic_spec *spec;
    uint32_t mtu;
    uint32_t data_room;
    uint32_t buffers;
    uint32_t number; /* Counts the ports of this process. */
    char arguments[ARGUMENT_BYTES];
};

static bool has_interface(enum nic_kind kind)
{
    return kind == NIC_AF_PACKET || kind == NIC_AF_XDP;
}

static uint32_t round_up(uint32_t value, uint32_t unit)
{
    return (value + unit - 1) / unit * unit;
}

/* ---- Sizes ---- */

/* The frame size of a packet socket. It is a power of two, so that frames fill the socket's
 * blocks. */
static uint32_t packet_frame_bytes(uint32_t mtu)
{
    uint32_t bytes = 2048;
    while (bytes < mtu + ETHERNET_BYTES + PACKET_FRAME_EXTRA) {
        bytes *= 2;
    }
    return bytes;
}

/* What a buffer needs besides headroom and MTU. */
static uint32_t extra_bytes(const struct nic_spec *spec)
{
    uint32_t extra = ETHERNET_BYTES + (spec->vlan != 0 ? VLAN_TAG_BYTES : 0);
    extra += spec->kind == NIC_AF_XDP ? XDP_HEADROOM : 0;
    return extra + (spec->kind == NIC_PCI ? PCI_EXTRA : 0);
}

static uint32_t data_room_of(const struct nic_spec *spec, uint32_t mtu)
{
    if (spec->kind == NIC_AF_PACKET) {
        return RTE_PKTMBUF_HEADROOM + packet_frame_bytes(mtu);
    }
    uint32_t room = RTE_PKTMBUF_HEADROOM + mtu + extra_bytes(spec);
    room = round_up(room, CACHE_LINE);
    return room < DATA_ROOM_MIN ? DATA_ROOM_MIN : room;
}

static uint64_t pool_bytes(const struct plan *plan)
{
    uint64_t object = sizeof(struct rte_mbuf) + plan->data_room + POOL_OBJECT_EXTRA;
    return plan->buffers * object;
}

/* Choose MTU and sizes. */
static int plan_fill(struct plan *plan, const struct interface *interface, struct fault *fault)
{
    static uint32_t port_number; /* Only the thread that starts the ports writes it. */
    const struct nic_spec *spec = plan->spec;
    uint32_t frame_bytes_min =
        plan->config->frame_bytes_min == 0 ? FRAME_BYTES_MIN : plan->config->frame_bytes_min;
    plan->number = port_number++;
    uint32_t interface_mtu = has_interface(spec->kind) ? interface->mtu : PORT_MTU_MAX;
    int result = interface_mtu_check(spec, interface_mtu, frame_bytes_min, &plan->mtu, fault);
    if (result != 0) {
        return result;
    }
    if (plan->mtu < frame_bytes_min + IPV4_UDP_BYTES) {
        fault_set(fault, FAULT_USAGE, "mtu=%u: a node needs at least %u", plan->mtu,
                  frame_bytes_min + IPV4_UDP_BYTES);
        return -EMSGSIZE;
    }
    plan->data_room = data_room_of(spec, plan->mtu);
    if (spec->kind == NIC_AF_XDP && plan->data_room > XDP_ROOM_MAX) {
        fault_set(
            fault, FAULT_USAGE,
            "af_xdp carries packets of at most %u bytes (a page less what the kernel and DPDK "
            "keep), not mtu=%u. Use a smaller one, or af_packet",
            XDP_ROOM_MAX - RTE_PKTMBUF_HEADROOM - extra_bytes(spec), plan->mtu);
        return -EMSGSIZE;
    }
    plan->buffers = plan->config->buffers;
    if (plan->buffers == 0) {
        plan->buffers = spec->kind == NIC_AF_PACKET ? PACKET_BUFFERS : PORT_BUFFERS;
    }
    return 0;
}

/* ---- The driver ---- */

/* Set the device's name and its arguments. */
static void device_describe(struct plan *plan, char name[RTE_ETH_NAME_MAX_LEN])
{
    const struct nic_spec *spec = plan->spec;
    uint32_t frame_bytes = packet_frame_bytes(plan->mtu);
    switch (spec->kind) {
    case NIC_AF_PACKET:
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "net_af_packet%u", plan->number);
        (void)snprintf(plan->arguments, ARGUMENT_BYTES,
                       "iface=%s,blocksz=%u,framesz=%u,framecnt=%u", spec->device,
                       frame_bytes < PAGE_BYTES ? PAGE_BYTES : frame_bytes, frame_bytes,
                       PACKET_RING_BYTES / frame_bytes);
        return;
    case NIC_AF_XDP:
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "net_af_xdp%u", plan->number);
        (void)snprintf(plan->arguments, ARGUMENT_BYTES, "iface=%s,start_queue=%u,busy_budget=0",
                       spec->device, spec->queue);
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
    return kind == NIC_AF_XDP ? "The driver of the interface may lack AF_XDP, or its queue is in "
                                "use: try af_packet"
                              : "See the interface with `ip -d link`";
}

static int device_probe(struct nic_port *port, struct plan *plan, struct fault *fault)
{
    device_describe(plan, port->name);
    int result = 0;
    if (port->kind != NIC_PCI) {
        result = rte_vdev_init(port->name, plan->arguments);
        port->has_device = result == 0;
    }
    if (result == 0) {
        result = rte_eth_dev_get_port_by_name(port->name, &port->port_id);
    }
    if (result == 0 && port->kind == NIC_PCI) {
        port->has_device = true;
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "DPDK's driver rejects `%s:%s` (%s). %s. DPDK said: %s",
                  nic_kind_name(port->kind), plan->spec->device, strerror(-result),
                  probe_remedy(port->kind, eal_last_message()), eal_last_message());
    }
    return result;
}

/* Create a pool of single-segment buffers. AF_XDP registers the pool as one area, so it must be one
 * piece of memory whose objects are packed (NO_IOVA_CONTIG); otherwise the driver registers a part
 * of it and loses packets. A card reads buffers by physical address, so its objects must not be
 * packed. */
static struct rte_mempool *pool_open(const struct plan *plan)
{
    char name[24];
    (void)snprintf(name, sizeof(name), "thole_port%u", plan->number);
    uint32_t flags = plan->spec->kind == NIC_PCI ? 0 : RTE_MEMPOOL_F_NO_IOVA_CONTIG;
    uint32_t cache = plan->buffers / 4 < POOL_CACHE ? plan->buffers / 4 : POOL_CACHE;
    struct rte_mempool *pool = rte_mempool_create_empty(
        name, plan->buffers, (uint32_t)sizeof(struct rte_mbuf) + plan->data_room, cache,
        sizeof(struct rte_pktmbuf_pool_private), SOCKET_ID_ANY, flags);
    if (pool == NULL) {
        return NULL;
    }
    struct rte_pktmbuf_pool_private private = {.mbuf_data_room_size = (uint16_t)plan->data_room};
    rte_pktmbuf_pool_init(pool, &private);
    if (rte_mempool_set_ops_byname(pool, "ring_mp_mc", NULL) != 0 ||
        rte_mempool_populate_default(pool) < 0) {
        rte_mempool_free(pool);
        return NULL;
    }
    rte_mempool_obj_iter(pool, rte_pktmbuf_init, NULL);
    uint32_t object = pool->header_size + pool->elt_size + pool->trailer_size;
    if (plan->spec->kind == NIC_AF_XDP && (pool->nb_mem_chunks != 1 || object > XDP_OBJECT_MAX)) {
        rte_mempool_free(pool);
        return NULL;
    }
    return pool;
}

static int queues_start(struct nic_port *port, const struct plan *plan)
{
    struct rte_eth_dev_info info;
    int result = rte_eth_dev_info_get(port->port_id, &info);
    if (result != 0) {
        return result;
    }
    (void)snprintf(port->facts.driver, sizeof(port->facts.driver), "%.31s", info.driver_name);
    if (info.max_rx_queues == 0 || info.max_tx_queues == 0) {
        return -ENOTSUP;
    }
    struct rte_eth_conf plain = {0};
    /* An existing interface keeps its MTU. */
    bool sets_mtu = !has_interface(port->kind) && plan->mtu > RTE_ETHER_MTU;
    if (sets_mtu && plan->mtu > info.max_mtu) {
        return -EMSGSIZE;
    }
    plain.rxmode.mtu = sets_mtu ? plan->mtu : 0;
    uint16_t rx_descriptors = PORT_DESCRIPTORS;
    uint16_t tx_descriptors = PORT_DESCRIPTORS;
    result = rte_eth_dev_configure(port->port_id, 1, 1, &plain);
    if (result == 0 && sets_mtu) {
        result = rte_eth_dev_set_mtu(port->port_id, (uint16_t)plan->mtu);
    }
    if (result == 0) {
        result = rte_eth_dev_adjust_nb_rx_tx_desc(port->port_id, &rx_descriptors, &tx_descriptors);
    }
    if (result == 0) {
        result = rte_eth_rx_queue_setup(port->port_id, 0, rx_descriptors, (uint32_t)SOCKET_ID_ANY,
                                        NULL, port->pool);
    }
    if (result == 0) {
        result =
            rte_eth_tx_queue_setup(port->port_id, 0, tx_descriptors, (uint32_t)SOCKET_ID_ANY, NULL);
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
    port->pool = pool_open(plan);
    result = port->pool == NULL ? -ENOMEM : queues_start(port, plan);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot start the port `%s:%s` (%s): it needs %llu MiB of DPDK's memory, one "
                  "queue each way and packets of %u bytes. DPDK said: %s%s%s",
                  nic_kind_name(port->kind), plan->spec->device, strerror(-result),
                  (unsigned long long)(pool_bytes(plan) >> 20) + 1, plan->mtu + ETHERNET_BYTES,
                  eal_last_message(), is_xdp ? "; libxdp: " : "", is_xdp ? xdp_last_warning() : "");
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
    struct timespec nap = {.tv_nsec = 1000000};
    for (uint64_t i = 0; i < nap_ns / 1000000; i++) {
        struct nic_frame frames[RX_BURST_MAX];
        uint32_t count = nic_rx_burst(&port->nic, frames, RX_BURST_MAX);
        nic_rx_release(&port->nic, frames, count);
        (void)nanosleep(&nap, NULL);
    }
}

static int address_claim(struct nic_port *port, struct fault *fault)
{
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
    nic_port_send_arp(port, port->nic.self.ipv4, port->nic.self.ipv4);
    return 0;
}

/* ---- Open and close ---- */

void nic_port_free(struct nic_port *port)
{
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
    const struct nic_spec spec = {.kind = kind};
    return kind != NIC_AF_XDP
               ? 0
               : (uint64_t)PORT_BUFFERS * (data_room_of(&spec, PORT_MTU_DEFAULT) + 2 * CACHE_LINE);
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
        result = interface_pci_check(spec->device, fault);
    }
    return result == 0 ? plan_fill(plan, interface, fault) : result;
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
    port->link_up = true;
    memcpy(port->facts.mac, self.mac.bytes, MAC_BYTES);
    port->facts.mtu = plan->mtu;
    port->facts.memory_bytes = pool_bytes(plan);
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
        .memory_bytes = port_count * (pool_bytes(&plan) + POOL_OVERHEAD),
        .huge_pages = true,
        .pci = config->spec->kind == NIC_PCI ? config->spec->device : NULL,
    };
    if (config->capture != NULL) {
        needs.memory_bytes +=
            nic_dpdk_capture_memory_bytes(config->capture, plan.mtu + ETHERNET_BYTES);
    }
    result = eal_start(&needs, &arguments, fault);
    if (result != 0) {
        return result;
    }
    struct nic_port *port = rte_zmalloc("port", sizeof(*port), CACHE_LINE);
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
        result = address_claim(port, fault);
    }
    if (result != 0) {
        nic_port_free(port);
        return result;
    }
    *out = &port->nic;
    return 0;
}
