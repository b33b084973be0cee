/* nic_dpdk_device.c: see nic_dpdk_device.h. */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_device.h"

#include "engine/base/clock.h"
#include "engine/os/host.h"
#include "net/dpdk/memif/guard.h"
#include "net/dpdk/nic_dpdk_eal.h"
#include "net/dpdk/nic_dpdk_probe.h"
#include "net/kernel/pci_nic.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <rte_bus_vdev.h>
#include <rte_version.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t GVE_MTU_MAX = 4080; /* DPDK 22.11 receives into one buffer of at most 4 KiB. */
constexpr uint64_t CLOSE_WAIT_NS = NS_PER_SEC; /* For the other end of a link. */

/* A device while it starts. */
struct start {
    struct nic_port *port;
    struct port_plan *plan;
    struct nic_device *device;
    uint32_t first;      /* The number of its first queue. */
    uint32_t count;      /* Of its queues. */
    uint32_t pair_count; /* Of the driver's queues that are polled. */
    struct nic_patience patience;
    const struct driver_sockets *before; /* While a device with a connection starts. */
    struct rte_eth_dev_info info;
};

/* ---- NUMA ---- */

int device_polling_socket(const struct port_plan *plan, uint32_t number)
{
    int cpu = plan->queues[number].cpu;
    for (uint32_t i = 0; cpu >= 0 && i < rte_socket_count(); i++) {
        char cpus[HOST_LIST_BYTES];
        host_numa_cpus(rte_socket_id_by_idx(i), cpus);
        if (host_list_has(cpus, cpu)) {
            return rte_socket_id_by_idx(i);
        }
    }
    return SOCKET_ID_ANY;
}

/* A NIC must have its memory on its own NUMA node. Other ports only prefer that. */
static int required_socket(const struct port_plan *plan)
{
    bool is_bound = plan->spec->kind == NIC_PCI && plan->numa_node != NO_NUMA_NODE;
    return is_bound ? plan->numa_node : SOCKET_ID_ANY;
}

/* Buffers that no NIC is near lie with the CPU that polls them, if its node has the memory. */
static struct rte_mempool *queue_pool_open(const struct port_plan *plan, uint32_t number)
{
    int near =
        plan->numa_node == NO_NUMA_NODE ? device_polling_socket(plan, number) : SOCKET_ID_ANY;
    uint32_t name = plan->first_number + number;
    struct rte_mempool *pool = near != SOCKET_ID_ANY ? pool_open(&plan->pool, name, near) : nullptr;
    return pool != nullptr ? pool : pool_open(&plan->pool, name, required_socket(plan));
}

/* ---- The driver ---- */

/* Whether the driver shares the NIC with an interface of the kernel, whose MTU it would change. */
static bool is_shared(const struct port_plan *plan, const struct rte_eth_dev_info *info)
{
    return plan->spec->kind == NIC_PCI && info->if_index != 0;
}

static bool is_early_gve(const struct rte_eth_dev_info *info)
{
    return RTE_VERSION < RTE_VERSION_NUM(23, 7, 0, 0) && strcmp(info->driver_name, "net_gve") == 0;
}

static uint32_t driver_mtu_max(const struct port_plan *plan, const struct rte_eth_dev_info *info)
{
    char name[IF_NAMESIZE];
    struct interface interface;
    if (is_shared(plan, info) && if_indextoname(info->if_index, name) != nullptr &&
        interface_read(name, &interface) == 0) {
        return interface.mtu;
    }
    return is_early_gve(info) && info->max_mtu > GVE_MTU_MAX ? GVE_MTU_MAX : info->max_mtu;
}

/* An existing interface keeps its MTU. Any other port stays within that of its driver. */
static int
driver_fit(struct port_plan *plan, const struct rte_eth_dev_info *info, struct fault *fault)
{
    const struct nic_spec *spec = plan->spec;
    uint32_t mtu_max = driver_mtu_max(plan, info);
    /* It offers LRO only with that format, and would crash when it creates the queues. */
    if (is_early_gve(info) && (info->rx_offload_capa & RTE_ETH_RX_OFFLOAD_TCP_LRO) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the NIC %s has queues in the format DQO, which needs DPDK 23.11 or later",
                  spec->device);
        return -ENOTSUP;
    }
    if (device_has_interface(spec->kind) || plan->mtu <= mtu_max) {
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

/* ---- Queues ---- */

static int device_configure(const struct start *start)
{
    const struct port_plan *plan = start->plan;
    const struct rte_eth_dev_info *info = &start->info;
    if (info->max_rx_queues == 0 || info->max_tx_queues == 0) {
        return -ENOTSUP;
    }
    /* Without a value DPDK configures RTE_ETHER_MTU. */
    bool sets_mtu = !device_has_interface(plan->spec->kind) &&
                    (plan->mtu > RTE_ETHER_MTU || info->max_mtu < RTE_ETHER_MTU);
    struct rte_eth_conf settings = {
        .rxmode.mtu = sets_mtu ? plan->mtu : 0,
        .intr_conf.rmv = (*info->dev_flags & RTE_ETH_DEV_INTR_RMV) != 0,
    };
    struct steering *steering = &start->device->steering;
    *steering = (struct steering){.device_id = start->device->id,
                                  .vlan = (uint16_t)plan->spec->vlan,
                                  .ipv4 = ip_to_v4(plan->config->self.ip),
                                  .queue_count = start->pair_count,
                                  .udp_ports = &start->port->udp_ports[start->first],
                                  .is_pci = plan->spec->kind == NIC_PCI,
                                  .is_for_clients = plan->config->is_for_clients};
    steering_configure(steering, info, &settings);
    uint16_t count = steering_pair_count(steering, info);
    int result = rte_eth_dev_configure(start->device->id, count, count, &settings);
    if (result == 0 && sets_mtu && !is_shared(plan, info)) {
        result = rte_eth_dev_set_mtu(start->device->id, (uint16_t)plan->mtu);
    }
    return result;
}

static int queue_setup(const struct start *start, uint16_t queue_id)
{
    struct nic_queue *queue = start->port->queues[start->first + queue_id];
    queue->device_id = start->device->id;
    queue->watch.device_id = start->device->id;
    if (queue->is_detached) { /* It has the rest already. */
        return 0;
    }
    queue->queue_id = queue_id < start->pair_count ? queue_id : 0;
    (void)snprintf(queue->facts.driver, sizeof(queue->facts.driver), "%.31s",
                   start->info.driver_name);
    queue->pool = queue_pool_open(start->plan, queue->number);
    return queue->pool != nullptr ? 0 : -ENOMEM;
}

/* A spare pair has the smallest rings, and borrows their buffers from a queue. */
static int pair_setup(const struct start *start, uint16_t queue_id)
{
    ASSERT(start->count > 0);
    const struct nic_queue *queue = start->port->queues[start->first + queue_id % start->count];
    uint16_t id = start->device->id;
    uint32_t socket = (uint32_t)required_socket(start->plan);
    bool is_spare = queue_id >= start->pair_count;
    uint16_t rx_descriptors = is_spare ? start->info.rx_desc_lim.nb_min : PORT_DESCRIPTORS;
    uint16_t tx_descriptors = is_spare ? start->info.tx_desc_lim.nb_min : PORT_DESCRIPTORS;
    if (device_may_be_zero_copy(start->port)) {
        /* The NIC receives the kernel's packets into the same PORT_DESCRIPTORS buffers. So the
         * ring of a stopped process must not hold them all. */
        rx_descriptors = PORT_DESCRIPTORS / 2;
    }
    int result = rte_eth_dev_adjust_nb_rx_tx_desc(id, &rx_descriptors, &tx_descriptors);
    if (result == 0) {
        result = rte_eth_rx_queue_setup(id, queue_id, rx_descriptors, socket, nullptr, queue->pool);
    }
    return result == 0 ? rte_eth_tx_queue_setup(id, queue_id, tx_descriptors, socket, nullptr)
                       : result;
}

static int queues_start(const struct start *start)
{
    int result = device_configure(start);
    for (uint32_t i = 0; i < start->count && result == 0; i++) {
        result = queue_setup(start, (uint16_t)i);
    }
    uint16_t pair_count = steering_pair_count(&start->device->steering, &start->info);
    for (uint16_t i = 0; i < pair_count && result == 0; i++) {
        result = pair_setup(start, i);
    }
    const struct link_end *link = &start->plan->link;
    if (result == 0 && link->is_virtio &&
        !link_socket_is_connected(link_socket_find(link, start->before))) {
        return -ECONNRESET; /* The driver would notice it in the next call. */
    }
    if (result == 0) {
        driver_enter(start->device->guard);
        result = rte_eth_dev_start(start->device->id);
        driver_leave(start->device->guard);
        start->device->started = result == 0;
    }
    if (result == 0 && start->plan->spec->vlan != 0) {
        /* Otherwise many NICs drop packets with the tag of a VLAN that they do not know. A driver
         * that cannot do it has no such filter. */
        (void)rte_eth_promiscuous_enable(start->device->id);
    }
    return result == 0 ? steering_start(&start->device->steering) : result;
}

/* ---- Start and close ---- */

static void start_fault(const struct port_plan *plan, int error, struct fault *fault)
{
    char queues[sizeof "4294967295 queues"] = "one queue";
    if (plan->queue_count > 1) {
        (void)snprintf(queues, sizeof queues, "%u queues", plan->queue_count);
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "cannot start the port `%s:%s` (%s): it needs %llu MiB of DPDK's memory, %s each way "
              "and packets of %u bytes. %sDPDK said: %s",
              nic_kind_name(plan->spec->kind), plan->spec->device, strerror(-error),
              (unsigned long long)(plan->queue_count * pool_bytes(&plan->pool) >> 20) + 1, queues,
              plan->mtu + ETHERNET_BYTES,
              plan->spec->kind == NIC_AF_XDP ? "No other AF_XDP socket may have those queues. "
                                             : "",
              eal_errors());
}

/* The other end of a link does not know how many queues this one has. So the device has one pair,
 * at which all queues of the port take turns. */
static pthread_mutex_t *mutex_choose(const struct start *start, struct nic_queue *queue)
{
    if (start->device->guard != nullptr) {
        return start->device->guard;
    }
    if (start->pair_count < start->count) {
        return &start->port->queues[0]->own_mutex;
    }
    return device_reconnects(start->plan) ? &queue->own_mutex : nullptr;
}

/* Other devices refuse a packet only while they are busy. */
static int ring_open(const struct start *start, struct nic_queue *queue, struct fault *fault)
{
    const struct nic_port *port = start->port;
    if (port->kind != NIC_AF_PACKET || strcmp(port->interface.driver, "veth") != 0) {
        return 0;
    }
    int result =
        packet_ring_open(&queue->ring, queue->socket_fd, pool_packet_frame_bytes(start->plan->mtu));
    if (result != 0) {
        start_fault(start->plan, result, fault);
    }
    return result;
}

static int driver_start(struct start *start, struct fault *fault)
{
    struct nic_device *device = start->device;
    int result = device_probe(start->port, start->first, fault);
    if (result != 0) {
        return result;
    }
    if (strncmp(device->name, "net_memif", strlen("net_memif")) == 0) {
        device->guard = memif_guard_add(device->id);
    }
    result = rte_eth_dev_info_get(device->id, &start->info);
    if (result == 0 &&
        (driver_fit(start->plan, &start->info, fault) != 0 ||
         steering_check_count(start->plan->spec, &start->info, start->pair_count, fault) != 0)) {
        return -ENOTSUP;
    }
    result = result == 0 ? queues_start(start) : result;
    if (result != 0) {
        start_fault(start->plan, result, fault);
    }
    return result;
}

static int start_with_connection(struct start *start, struct fault *fault)
{
    struct driver_sockets before;
    driver_sockets_list(&before, AF_UNIX);
    struct link_wait wait = {&start->plan->link, &before, &start->port->connection,
                             start->patience};
    if (!wait.end->is_virtio) {
        int result = driver_start(start, fault);
        return result == 0
                   ? link_memif_finish(&wait, start->device->id, &start->device->guard, fault)
                   : result;
    }
    int result = link_timer_start(&wait);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start a thread of the port: %s",
                  strerror(-result));
        return result;
    }
    start->before = &before;
    result = driver_start(start, fault);
    start->before = nullptr;
    link_timer_stop(&wait);
    if (!start->device->exists) {
        link_socket_discard(wait.end, &before); /* The driver of DPDK 22.11 leaves them open. */
    }
    return link_virtio_finish(&wait, result, fault);
}

static int start_with_sockets(struct start *start, struct fault *fault)
{
    struct driver_sockets before;
    driver_sockets_list(&before, start->port->kind == NIC_AF_XDP ? AF_XDP : AF_PACKET);
    int result = driver_start(start, fault);
    int fd = -1;
    for (uint32_t i = 0; i < start->count && result == 0; i++) {
        struct nic_queue *queue = start->port->queues[start->first + i];
        fd = driver_sockets_next_new(&before, fd);
        if (fd < 0) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "cannot find the driver's socket among the first %u descriptors. Open the "
                      "port earlier",
                      DRIVER_FDS_MAX);
            return -EMFILE;
        }
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
        queue->socket_fd = fd;
        result = ring_open(start, queue, fault);
    }
    return result;
}

static int device_start(struct start *start, struct fault *fault)
{
    int result = link_socket_prepare(&start->plan->link, fault);
    if (result != 0) {
        return result;
    }
    if (link_has_connection(&start->plan->link)) {
        return start_with_connection(start, fault);
    }
    return device_has_interface(start->port->kind) ? start_with_sockets(start, fault)
                                                   : driver_start(start, fault);
}

static struct start start_of(struct nic_port *port, uint32_t number, struct nic_patience patience)
{
    uint32_t count = port->queue_count / port->device_count;
    return (struct start){.port = port,
                          .plan = &port->plan,
                          .device = &port->devices[number],
                          .first = number,
                          .count = count,
                          .pair_count = nic_kind_is_link(port->kind) ? 1 : count,
                          .patience = patience};
}

/* The af_xdp driver of DPDK 22.11 refuses a second queue on a veth, and frees several queues
 * wrongly. So each queue is a device there. */
int devices_start(struct nic_port *port, struct fault *fault)
{
    port->device_count = port->kind == NIC_AF_XDP ? port->queue_count : 1;
    int result = 0;
    for (uint32_t number = 0; number < port->device_count && result == 0; number++) {
        struct start start = start_of(port, number, port->config.patience);
        result = device_start(&start, fault);
        for (uint32_t i = 0; i < start.count; i++) {
            struct nic_queue *queue = port->queues[start.first + i];
            queue->facts.steering = start.device->steering.results[i];
            queue->mutex = mutex_choose(&start, queue);
        }
    }
    return result;
}

static void device_close(struct nic_device *device, enum nic_kind kind)
{
    driver_enter(device->guard);
    steering_stop(&device->steering);
    if (device->started) {
        (void)rte_eth_dev_stop(device->id);
    }
    if (device->exists) {
        (void)rte_eth_dev_close(device->id);
    }
    if (device->exists && kind != NIC_PCI) {
        (void)rte_vdev_uninit(device->name);
    }
    if (device->guard != nullptr) {
        memif_guard_remove(device->id);
    }
    driver_leave(device->guard);
    *device = (struct nic_device){0};
}

static bool close_may_wait(void *unused, uint64_t waited_ns)
{
    (void)unused;
    return waited_ns < CLOSE_WAIT_NS;
}

void devices_close(struct nic_port *port)
{
    struct link_wait wait = {&port->plan.link, nullptr, &port->connection, {close_may_wait}};
    bool has_timer =
        wait.end->is_virtio && port->connection.fd >= 0 && link_timer_start(&wait) == 0;
    for (uint32_t i = 0; i < port->queue_count && port->device_count > 0; i++) {
        packet_ring_close(&port->queues[i]->ring);
    }
    for (uint32_t i = 0; i < port->device_count; i++) {
        /* The driver of DPDK 22.11.11 leaks this socket, which would keep its queue busy. */
        int xdp_fd = port->kind == NIC_AF_XDP ? port->queues[i]->socket_fd : -1;
        uint64_t xdp_inode = driver_socket_inode(xdp_fd);
        device_close(&port->devices[i], port->kind);
        driver_socket_discard(xdp_fd, xdp_inode);
    }
    if (has_timer) {
        link_timer_stop(&wait);
    }
    link_disconnect(&port->connection);
}

static void queues_set_detached(const struct nic_port *port, bool is_detached)
{
    for (uint32_t i = 0; i < port->queue_count; i++) {
        driver_enter(port->queues[i]->mutex);
        port->queues[i]->is_detached = is_detached;
        driver_leave(port->queues[i]->mutex);
    }
}

int devices_reconnect(struct nic_port *port, struct nic_patience patience, struct fault *fault)
{
    ASSERT(device_reconnects(&port->plan));
    queues_set_detached(port, true);
    devices_close(port);
    struct start start = start_of(port, 0, patience);
    int result = device_start(&start, fault);
    if (result == 0) {
        queues_set_detached(port, false);
    } else {
        devices_close(port);
    }
    return result;
}
