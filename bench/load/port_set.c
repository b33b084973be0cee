/* port_set.c: see port_set.h. */
#include "bench/load/port_set.h"

#include "engine/base/mem_gaps.h"
#include "engine/keys/port_keys.h"
#include "engine/wire/wire.h"
#include "net/dpdk/client/endpoint.h"
#include "net/dpdk/client/shared_port.h"
#include "net/udp/nic_socket.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

void port_set_init(struct port_set *set, struct nic *first)
{
    *set = (struct port_set){.count = 1, .nics = {first}};
}

void port_set_raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static uint64_t socket_bytes(void)
{
    return (nic_socket_memory_bytes(NIC_RUN_BUFFERS_LIBRARY) / PAGE_BYTES + 1) * PAGE_BYTES +
           MEM_GAPS_BYTES;
}

static int open_socket(struct port_set *set, const struct config *cluster, struct fault *fault)
{
    struct nic_address peers[NODES_MAX];
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        peers[i] = cluster->nodes[i].address;
    }
    struct nic_socket_config config = {
        .peers = peers,
        .peer_count = cluster->node_count,
        .frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN,
        .run_buffers = NIC_RUN_BUFFERS_LIBRARY,
    };
    struct mem part; /* One region lists too few allocations for all sockets. */
    mem_init(&part, set->mem.base + (set->count - 1) * socket_bytes(), socket_bytes());
    return nic_socket_open(&set->nics[set->count], &part, &config, fault);
}

static int add_port(struct port_set *set, const struct config *cluster, struct fault *fault)
{
    struct nic **nic = &set->nics[set->count];
    if ((nic_is_shared(set->nics[0]) ? shared_port_open_beside(nic, nic_device(set->nics[0]), fault)
                                     : open_socket(set, cluster, fault)) != 0) {
        return fault_errno(fault);
    }
    set->count++;
    const struct port_owner owner = {.cluster = cluster->cluster};
    return port_keys_load(nic, key_file_client_path(cluster), owner, fault);
}

static int fail_to_watch(struct fault *fault)
{
    return fault_set(fault, FAULT_ENVIRONMENT, "cannot wait for the writers' ports: epoll: %s",
                     strerror(errno));
}

static int watch_descriptors(struct port_set *set, struct fault *fault)
{
    set->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (set->epoll < 0) {
        return fail_to_watch(fault);
    }
    set->has_epoll = true;
    for (uint32_t i = 0; i < set->count; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};
        if (epoll_ctl(set->epoll, EPOLL_CTL_ADD, nic_wait_fd(set->nics[i]), &event) != 0) {
            return fail_to_watch(fault);
        }
    }
    return 0;
}

int port_set_grow(struct port_set *set,
                  uint32_t count,
                  bool blocks,
                  const struct config *cluster,
                  struct fault *fault)
{
    ASSERT(set->count == 1);
    ASSERT(count >= 1 && count <= LOAD_WRITERS_MAX);
    if (count == 1) {
        return 0;
    }
    port_set_raise_descriptor_limit();
    bool has_sockets = !nic_is_shared(set->nics[0]);
    if (has_sockets && mem_open(&set->mem, (count - 1) * socket_bytes()) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for %u sockets: lower --writers",
                         count);
    }
    while (set->count < count) {
        if (add_port(set, cluster, fault) != 0) {
            return fault_errno(fault);
        }
    }
    if (has_sockets || (blocks && !nic_signals_late(set->nics[0]))) {
        return watch_descriptors(set, fault);
    }
    for (uint32_t i = 0; i < count; i++) {
        endpoint_flag_arrivals(nic_device(set->nics[i]), &set->arrivals[i]);
    }
    return 0;
}

static uint32_t list_arrivals(struct port_set *set, uint32_t ready[PORT_SET_READY_MAX])
{
    endpoint_poll_queue(nic_device(set->nics[0]));
    uint32_t count = 0;
    uint32_t port = set->cursor;
    for (uint32_t i = 0; i < set->count && count < PORT_SET_READY_MAX; i++) {
        if (atomic_load_explicit(&set->arrivals[port], memory_order_relaxed)) {
            ready[count++] = port;
        }
        port = port + 1 < set->count ? port + 1 : 0;
    }
    set->cursor = port;
    return count;
}

uint32_t port_set_ready(struct port_set *set, uint32_t ready[PORT_SET_READY_MAX])
{
    if (set->count == 1) { /* Asking would cost as much as receiving. */
        ready[0] = 0;
        return 1;
    }
    if (!set->has_epoll) {
        return list_arrivals(set, ready);
    }
    struct epoll_event events[PORT_SET_READY_MAX];
    int count = epoll_wait(set->epoll, events, PORT_SET_READY_MAX, 0);
    ASSERT(count >= 0); /* No signal interrupts a call that does not wait. */
    for (int i = 0; i < count; i++) {
        ready[i] = events[i].data.u32;
    }
    return (uint32_t)count;
}

int port_set_descriptor(const struct port_set *set)
{
    return set->count == 1 ? nic_prompt_fd(set->nics[0]) : set->has_epoll ? set->epoll : -1;
}

uint64_t port_set_rx_bytes(const struct port_set *set)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        bytes += nic_device(set->nics[i])->counters.rx_bytes;
    }
    return bytes;
}

void port_set_close(struct port_set *set)
{
    for (uint32_t i = 1; i < set->count; i++) {
        nic_close(set->nics[i]);
    }
    set->count = 0;
    if (set->has_epoll) {
        (void)close(set->epoll);
        set->has_epoll = false;
    }
    if (set->mem.base != nullptr) {
        mem_close(&set->mem);
    }
}
