/* nic_dpdk_open.c: opens and closes an Ethernet port. See nic_dpdk_port.h.
 *
 * The open checks first what a user can fix most easily: the interface, then EAL, the driver, its
 * limits, its memory, and at last whether another host has the address. A failure undoes all
 * earlier steps.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "engine/base/min_max.h"
#include "net/dpdk/nic_dpdk_capture.h"
#include "net/dpdk/nic_dpdk_device.h"
#include "net/dpdk/nic_dpdk_eal.h"
#include "net/dpdk/nic_dpdk_hand_over.h"
#include "net/kernel/filter.h"
#include "net/kernel/pci_nic.h"

#include <errno.h>
#include <linux/mempolicy.h>
#include <net/if.h>
#include <rte_malloc.h>
#include <rte_version.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t CACHE_LINE = 64;
constexpr uint32_t POOL_OVERHEAD = 4u << 20;
constexpr uint32_t NAP_NS = 1'000'000;
constexpr uint32_t RESOLVE_NS = 5'000'000;
constexpr uint32_t IPV4_UDP_BYTES = IPV4_BYTES + UDP_BYTES;

/* ---- Sizes ---- */

static uint32_t frame_bytes_min_of(const struct nic_port_config *config)
{
    return config->frame_bytes_min == 0 ? FRAME_BYTES_MIN : config->frame_bytes_min;
}

/* Choose MTU and sizes. */
static int plan_fill(struct port_plan *plan, const struct interface *interface, struct fault *fault)
{
    static uint32_t queue_number; /* One thread at a time opens a port. */
    const struct nic_spec *spec = plan->spec;
    uint32_t frame_bytes_min = frame_bytes_min_of(plan->config);
    plan->first_number = queue_number;
    queue_number += plan->queue_count;
    plan->mtu_min = frame_bytes_min + IPV4_UDP_BYTES;
    plan->numa_node = pci_nic_numa_node("", spec);
    uint32_t interface_mtu = device_has_interface(spec->kind) ? interface->mtu : PORT_MTU_MAX;
    int result = interface_mtu_check(spec, interface_mtu, frame_bytes_min, &plan->mtu, fault);
    if (result != 0) {
        return result;
    }
    plan->pool = pool_plan(spec->kind, plan->mtu, plan->config->buffers);
    return 0;
}

/* The longest packet that a buffer holds, and so an inbox. */
static uint32_t packet_bytes_max(const struct port_plan *plan)
{
    return plan->pool.data_room - RTE_PKTMBUF_HEADROOM;
}

static uint64_t inbox_bytes(const struct port_plan *plan)
{
    return plan->queue_count > 1 ? inbox_memory_bytes(PORT_INBOX_SLOTS, packet_bytes_max(plan)) : 0;
}

/* ---- Queues ---- */

/* Memory that only CPUs use lies with the one that polls the queue, if its node has some. */
static void *queue_memory(const struct port_plan *plan, uint32_t number, uint64_t bytes)
{
    void *near =
        rte_zmalloc_socket("queue", bytes, CACHE_LINE, device_polling_socket(plan, number));
    return near != nullptr ? near : rte_zmalloc("queue", bytes, CACHE_LINE);
}

static int memory_fault(struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT, "DPDK has no memory left for a port");
    return -ENOMEM;
}

static int queues_create(struct nic_port *port, const struct port_plan *plan, struct fault *fault)
{
    for (uint32_t number = 0; number < plan->queue_count; number++) {
        struct nic_queue *queue = queue_memory(plan, number, sizeof(*queue));
        if (queue == nullptr) {
            return memory_fault(fault);
        }
        queue->nic.self.ip = plan->config->self.ip;
        queue->nic.self.port = plan->queues[number].udp_port;
        queue->port = port;
        queue->number = number;
        queue->vlan = (uint16_t)plan->spec->vlan;
        queue->is_for_clients = plan->config->is_for_clients;
        queue->socket_fd = -1;
        queue->event_fd = -1;
        queue->epoll_fd = -1;
        queue->shared_nic = SHARED_NIC_CLOSED;
        (void)pthread_mutex_init(&queue->own_mutex, nullptr);
        port->udp_ports[number] = queue->nic.self.port;
        port->queues[port->queue_count++] = queue;
    }
    return 0;
}

/* Let the kernel drop unwanted packets: a packet socket receives everything on the segment. Any
 * socket of the port may get the packets of any queue. */
static int
packets_filter(const struct nic_port *port, const struct port_plan *plan, struct fault *fault)
{
    if (port->kind != NIC_AF_PACKET || plan->queues[0].accept.word_count == 0) {
        return 0;
    }
    struct filter filter;
    filter_packets(&filter, ip_to_v4(plan->config->self.ip));
    for (uint32_t i = 0; i < port->queue_count; i++) {
        filter_packets_add(&filter, plan->queues[i].udp_port, &plan->queues[i].accept);
    }
    int result = 0;
    for (uint32_t i = 0; i < port->queue_count && result == 0; i++) {
        result = filter_attach(port->queues[i]->socket_fd, &filter);
    }
    if (result == -ENOMEM) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot start the port `%s:%s`: its packet filter needs more memory than "
                  "net.core.optmem_max allows. Raise that with",
                  nic_kind_name(port->kind), plan->spec->device);
        fault_remedy(fault, "sudo sysctl net.core.optmem_max=131072");
    } else if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot start the port `%s:%s`: the kernel refuses SO_ATTACH_FILTER: %s. Run "
                  "outside a sandbox that emulates sockets",
                  nic_kind_name(port->kind), plan->spec->device, strerror(-result));
    }
    return result;
}

/* Choose the port's MAC address. The kernel's end of a tap interface has the address of the DPDK
 * port and would drop frames from it as its own, so the port needs another one there. The vhost
 * driver has the same address in every process, and virtio_user a new one at each start. */
static struct mac mac_choose(const struct nic_queue *queue)
{
    struct rte_ether_addr address;
    struct mac mac = {{0}};
    bool needs_own = strcmp(queue->facts.driver, "net_tap") == 0 ||
                     strcmp(queue->facts.driver, "net_vhost") == 0 ||
                     nic_kind_is_link(queue->port->kind);
    if (!needs_own && rte_eth_macaddr_get(queue->device_id, &address) == 0) {
        memcpy(mac.bytes, address.addr_bytes, MAC_BYTES);
    }
    return mac_is_unicast(&mac) ? mac : mac_from_ipv4(ip_to_v4(queue->nic.self.ip));
}

/* From DPDK 26.03 on the tap driver drops packets to addresses that it does not know. Earlier
 * versions have no such filter, and do not support the call. */
static int mac_admit(const struct nic_queue *queue, const struct mac *mac, struct fault *fault)
{
    if (strcmp(queue->facts.driver, "net_tap") != 0) {
        return 0;
    }
    struct rte_ether_addr address;
    memcpy(address.addr_bytes, mac->bytes, MAC_BYTES);
    int result = rte_eth_dev_mac_addr_add(queue->device_id, &address, 0);
    if (result == 0 || result == -ENOTSUP) {
        return 0;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "DPDK's tap driver refuses the port's MAC address (%s). DPDK said: %s",
              strerror(-result), eal_errors());
    return result;
}

/* Where the kernel has put the first buffer; NO_NUMA_NODE: it does not say. */
static int numa_node_of(const struct rte_mempool *pool)
{
    int node = NO_NUMA_NODE;
    void *address = STAILQ_FIRST(&pool->mem_list)->addr;
    (void)syscall(SYS_get_mempolicy, &node, nullptr, 0ul, address, MPOL_F_NODE | MPOL_F_ADDR);
    return node;
}

static void queue_describe(struct nic_queue *queue, const struct port_plan *plan)
{
    struct nic_port_facts *facts = &queue->facts;
    bool is_xdp = plan->spec->kind == NIC_AF_XDP;
    memcpy(facts->mac, queue->endpoint.self.mac.bytes, MAC_BYTES);
    facts->mtu = plan->mtu;
    facts->memory_bytes = pool_bytes(&plan->pool) + inbox_bytes(plan);
    facts->numa_node = plan->numa_node != NO_NUMA_NODE ? numa_node_of(queue->pool) : NO_NUMA_NODE;
    facts->queue = plan->spec->queue + queue->number;
    facts->is_zero_copy = is_xdp && driver_socket_is_zero_copy(queue->socket_fd);
    facts->xdp = queue->port->xdp.mode;
    facts->shares_address = plan->shares_address;
    facts->needs_steering = is_xdp && queue->port->interface.rx_queues > plan->queue_count;
}

static int queue_init(struct nic_queue *queue, const struct port_plan *plan, struct fault *fault)
{
    struct headers_end self = {.mac = mac_choose(queue), .address = queue->nic.self};
    int result = mac_admit(queue, &self.mac, fault);
    if (result != 0) {
        return result;
    }
    endpoint_init(&queue->endpoint, &self, plan->config->fresh_ns, &queue->nic.counters);
    queue->endpoint.accept = plan->queues[queue->number].accept;
    queue->endpoint.gateway = (struct endpoint_gateway){
        .ipv4 = plan->spec->gateway_ipv4,
        .mask = nic_spec_mask(plan->spec),
    };
    if (plan->shares_address && plan->spec->gateway_ipv4 == 0) {
        queue->endpoint.gateway = shared_nic_gateway(&queue->shared_nic);
    }
    queue->nic.ops = &nic_port_ops;
    uint32_t frame_bytes = plan->mtu - IPV4_UDP_BYTES;
    queue->nic.frame_bytes_max = min_u32(frame_bytes, FRAME_BYTES_MAX);
    queue->nic.shares_device = plan->queue_count > 1;
    queue->open = true;
    queue_describe(queue, plan);
    if (!queue->nic.shares_device) {
        return 0;
    }
    void *inbox = queue_memory(plan, queue->number, inbox_bytes(plan));
    if (inbox == nullptr) {
        return memory_fault(fault);
    }
    result = hand_over_open(queue, inbox, packet_bytes_max(plan));
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot create the descriptors that wake a queue: %s. See `ulimit -n`",
                  strerror(-result));
    }
    return result;
}

/* ---- The segment ---- */

/* Process packets for a while. Frames are dropped. */
static void segment_listen(const struct nic_port *port, uint64_t nap_ns)
{
    struct timespec nap = {.tv_nsec = NAP_NS};
    for (uint64_t i = 0; i < nap_ns / NAP_NS; i++) {
        for (uint32_t number = 0; number < port->queue_count; number++) {
            struct nic *nic = &port->queues[number]->nic;
            struct nic_frame frames[RX_BURST_MAX];
            nic_rx_release(nic, frames, nic_rx_burst(nic, frames, RX_BURST_MAX));
            nic_queue_read_copies(port->queues[number]);
        }
        (void)nanosleep(&nap, nullptr);
    }
}

static int threads_start(struct nic_port *port, const struct port_plan *plan, struct fault *fault)
{
    struct watch_target target = {
        .kind = port->kind,
        .driver = port->queues[0]->facts.driver,
        .interface = device_has_interface(port->kind) ? &port->interface : nullptr,
        .self = port->queues[0]->endpoint.self,
        .missed_arp = port->missed_arp.arp_fd >= 0 ? &port->missed_arp : nullptr,
        .shares_address = plan->shares_address,
        .connection_fd = link_has_connection(&plan->link) ? &port->connection.fd : nullptr,
        .reconnect = device_reconnects(plan) ? devices_reconnect : nullptr,
        .port = port,
        .queue_count = port->queue_count,
    };
    for (uint32_t i = 0; i < port->queue_count; i++) {
        struct nic_queue *queue = port->queues[i];
        queue->watch.queue_id = queue->queue_id;
        queue->watch.socket_fd = queue->socket_fd;
        target.queues[i] = &queue->watch;
    }
    int result = port_watch_start(&port->watch, &target);
    if (result == 0 && port->queue_count > 1) {
        result = hand_over_start(port);
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start the thread that watches the port: %s",
                  strerror(-result));
    }
    return result;
}

/* A NIC's link goes down for seconds when its driver starts or gets an XDP program, and probes
 * would be lost meanwhile. A port whose link stays down opens all the same. */
static void link_wait(const struct nic_port *port)
{
    bool is_expected = port->kind == NIC_PCI || (port->interface.flags & IFF_RUNNING) != 0;
    segment_listen(port, NAP_NS);
    for (uint64_t waited_ns = 0;
         is_expected && port->queues[0]->nic.link_is_down && waited_ns < PORT_LINK_WAIT_NS;
         waited_ns += NAP_NS) {
        segment_listen(port, NAP_NS);
    }
    for (uint32_t i = 0; i < port->queue_count; i++) {
        port->queues[i]->nic.counters.link_losses = 0;
    }
}

/* The first queue speaks for all. It gets every ARP packet. */
static int address_acquire(const struct nic_port *port, struct fault *fault)
{
    struct nic_queue *first = port->queues[0];
    link_wait(port);
    if (port->plan.shares_address) { /* The kernel has the address already. */
        return 0;
    }
    for (uint32_t i = 0; i < PORT_PROBES; i++) {
        nic_queue_send_arp(first, 0, ip_to_v4(first->nic.self.ip));
        segment_listen(port, PORT_PROBE_NS);
    }
    if (first->nic.counters.rx_arp_conflicts > 0) {
        uint32_t ipv4 = ip_to_v4(first->nic.self.ip);
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "the address %u.%u.%u.%u is taken: another host on this segment replies to ARP "
            "requests for it. Find it with `arping` or `ip neighbour` on a neighbour and stop "
            "it, or choose another address",
            ipv4 >> 24, ipv4 >> 16 & 255u, ipv4 >> 8 & 255u, ipv4 & 255u);
        return -EADDRINUSE;
    }
    first->has_address = true;
    nic_queue_send_arp(first, ip_to_v4(first->nic.self.ip), ip_to_v4(first->nic.self.ip));
    return 0;
}

/* A frame to a neighbour whose MAC address is unknown would be lost. */
static void peers_resolve(const struct nic_port *port, const struct nic_port_config *config)
{
    struct nic_queue *first = port->queues[0];
    for (uint32_t i = 0; i < config->peer_count; i++) {
        struct mac mac;
        uint32_t wanted_ipv4 = 0;
        if (!endpoint_route(&first->endpoint, config->peers[i], first->now_ns, &mac,
                            &wanted_ipv4) &&
            wanted_ipv4 != 0) {
            nic_queue_send_arp(first, ip_to_v4(first->nic.self.ip), wanted_ipv4);
        }
    }
    segment_listen(port, config->peer_count > 0 ? RESOLVE_NS : 0);
}

/* ---- Open and close ---- */

void nic_port_free(struct nic_port *port)
{
    hand_over_stop(port);
    port_watch_stop(&port->watch);
    xdp_mute();
    devices_close(port);
    xdp_unmute();
    xdp_detach(&port->xdp);
    shared_nic_close(&port->missed_arp);
    for (uint32_t i = 0; i < port->queue_count; i++) {
        shared_nic_close(&port->queues[i]->shared_nic);
        hand_over_close(port->queues[i]);
        rte_mempool_free(port->queues[i]->pool);
        rte_free(port->queues[i]->inbox);
        rte_free(port->queues[i]);
    }
    if (port->link_lock_fd >= 0) {
        link_socket_release(port->link_lock_fd);
    }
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
                              struct port_plan *plan,
                              struct interface *interface,
                              struct fault *fault)
{
    const struct nic_spec *spec = config->spec;
    struct interface_needs needs = {
        .spec = spec,
        .self = config->self,
        .queue_count = plan->queue_count,
        .pinned_bytes = plan->queue_count * nic_dpdk_port_pinned_bytes(spec->kind),
        .frame_bytes_min = frame_bytes_min_of(config),
        .is_for_clients = config->is_for_clients,
    };
    int result = 0;
    if (config->link != nullptr) {
        plan->link = *config->link;
    } else {
        result = link_socket_describe(spec, config->connects, &plan->link, fault);
    }
    if (result == 0 && device_has_interface(spec->kind)) {
        result = interface_check(&needs, interface, fault);
        plan->shares_address = interface_shares_address(&needs);
    } else if (result == 0) {
        result = interface_address_check(spec, ip_to_v4(config->self.ip), fault);
    }
    if (result == 0 && spec->kind == NIC_TAP) {
        result = interface_tap_check(spec, fault);
    }
    if (result == 0 && spec->kind == NIC_PCI) {
        result = pci_nic_check("", spec, fault);
    }
    return result == 0 ? plan_fill(plan, interface, fault) : result;
}

static struct eal_needs eal_needs_of(const struct port_plan *plan)
{
    const struct nic_port_config *config = plan->config;
    uint64_t port_count = config->port_count == 0 ? 1 : config->port_count;
    uint64_t queue_bytes = pool_bytes(&plan->pool) + inbox_bytes(plan) + POOL_OVERHEAD;
    struct eal_needs needs = {
        .memory_bytes = port_count * plan->queue_count * queue_bytes,
        /* vhost shares at most eight files of memory, and each huge page is one. */
        .huge_pages = config->spec->kind == NIC_PCI ||
                      !(config->is_for_clients || link_has_connection(&plan->link)),
        .is_guest = config->is_for_clients && config->eal_argc == 0,
        .pci = config->spec->kind == NIC_PCI ? config->spec->device : nullptr,
        .pci_arguments = config->spec->arguments,
        .pci_defaults = pci_nic_defaults("", config->spec, RTE_VER_YEAR * 100 + RTE_VER_MONTH),
        .has_numa_node = plan->numa_node != NO_NUMA_NODE,
        .numa_node = plan->numa_node,
    };
    if (config->capture != nullptr) {
        needs.memory_bytes +=
            nic_dpdk_capture_memory_bytes(config->capture, plan->mtu + ETHERNET_BYTES);
    }
    return needs;
}

int nic_dpdk_port_huge_pages_check(const struct nic_spec *spec,
                                   uint32_t queue_count,
                                   struct fault *fault)
{
    const struct port_plan plan = {
        .config = &(struct nic_port_config){.spec = spec},
        .queue_count = queue_count,
        .pool = pool_plan(spec->kind, spec->mtu != 0 ? spec->mtu : PORT_MTU_DEFAULT, 0),
        .numa_node = pci_nic_numa_node("", spec),
    };
    const struct eal_needs needs = eal_needs_of(&plan);
    return eal_huge_pages_check(&needs, fault);
}

static int xdp_start(struct nic_port *port, struct fault *fault)
{
    const struct xdp_match match = {
        .ipv4 = ip_to_v4(port->config.self.ip),
        .vlan = (uint16_t)port->spec.vlan,
        .udp_ports = port->udp_ports,
        .udp_port_count = port->plan.shares_address ? port->queue_count : 0,
    };
    int result = 0;
    for (uint32_t i = 0; i < port->queue_count && result == 0; i++) {
        struct nic_queue *queue = port->queues[i];
        result = shared_nic_open(&queue->shared_nic,
                                 port->plan.shares_address ? &queue->nic.self : nullptr,
                                 &port->interface, match.vlan, fault);
    }
    if (result == 0 && !port->plan.shares_address) {
        result = shared_nic_open(&port->missed_arp, nullptr, &port->interface, match.vlan, fault);
    }
    xdp_mute();
    result = result == 0 ? xdp_attach(&port->xdp, &port->interface, &match, fault) : result;
    result = result == 0 ? devices_start(port, fault) : result;
    xdp_unmute();
    return result;
}

static int port_start(struct nic_port *port, struct fault *fault)
{
    const struct port_plan *plan = &port->plan;
    int result = queues_create(port, plan, fault);
    if (result == 0 && nic_kind_is_link(port->kind) && !plan->link.listens) {
        result = link_socket_lock(&plan->link, &port->link_lock_fd, fault);
    }
    if (result == 0) {
        result = port->kind == NIC_AF_XDP ? xdp_start(port, fault) : devices_start(port, fault);
    }
    if (result == 0) {
        result = packets_filter(port, plan, fault);
    }
    for (uint32_t i = 0; i < port->queue_count && result == 0; i++) {
        struct nic_queue *queue = port->queues[i];
        result = queue_init(queue, plan, fault);
        if (result == 0 && port->kind == NIC_AF_XDP) {
            result = shared_nic_follow_neighbours(&queue->shared_nic, &port->interface,
                                                  &queue->endpoint, fault);
        }
    }
    if (result == 0) {
        result = threads_start(port, plan, fault);
    }
    return result == 0 ? address_acquire(port, fault) : result;
}

int nic_dpdk_port_open(struct nic **nics, const struct nic_port_config *config, struct fault *fault)
{
    ASSERT(config->spec->kind != NIC_RING);
    ASSERT(config->spec->kind != NIC_UDP);
    ASSERT(config->queue_count <= PORT_QUEUES_MAX);
    const struct nic_queue_config only = {config->self.port, config->accept, .cpu = -1};
    struct port_plan plan = {
        .config = config,
        .spec = config->spec,
        .queues = config->queue_count == 0 ? &only : config->queues,
        .queue_count = config->queue_count == 0 ? 1 : config->queue_count,
    };
    struct interface interface = {0};
    int result = requirements_check(config, &plan, &interface, fault);
    if (result == 0) {
        const struct eal_needs needs = eal_needs_of(&plan);
        result =
            eal_start(&needs, &(struct eal_arguments){config->eal_argc, config->eal_argv}, fault);
    }
    if (result != 0) {
        return result;
    }
    struct nic_port *port = rte_zmalloc("port", sizeof(*port), CACHE_LINE);
    if (port == nullptr) {
        return memory_fault(fault);
    }
    port->kind = config->spec->kind;
    port->interface = interface;
    port->xdp = (struct xdp_link){.fd = -1, .mode.is_generic = config->spec->generic};
    port->connection = (struct link_connection){-1, -1};
    port->link_lock_fd = -1;
    port->missed_arp = SHARED_NIC_CLOSED;
    port->spec = *config->spec;
    port->config = *config;
    port->plan = plan;
    port->plan.spec = &port->spec;
    port->plan.config = &port->config;
    result = port_start(port, fault);
    if (result != 0) {
        nic_port_free(port);
        return result;
    }
    peers_resolve(port, config);
    port->open_count = port->queue_count;
    for (uint32_t i = 0; i < port->queue_count; i++) {
        nics[i] = &port->queues[i]->nic;
    }
    return 0;
}
