/* shared_nic.c: see shared_nic.h. */
#define _GNU_SOURCE /* SOCK_CLOEXEC */
#include "net/kernel/shared_nic.h"

#include "net/ethernet/arp.h"
#include "net/kernel/filter.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

constexpr uint32_t COPIES_MAX = 256; /* About as many as the socket's buffer holds. */

/* Returns a descriptor or -errno. */
static int bound_socket(int type, const struct sockaddr *address, socklen_t bytes)
{
    int fd = socket(address->sa_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int result = fd >= 0 && bind(fd, address, bytes) == 0 ? fd : -errno;
    if (result < 0 && fd >= 0) {
        (void)close(fd);
    }
    return result;
}

static int udp_port_reserve(struct shared_nic *shared, struct nic_address self, struct fault *fault)
{
    const struct sockaddr_in udp = {AF_INET, htons(self.port), {htonl(ip_to_v4(self.ip))}};
    char text[NIC_ADDRESS_BYTES];
    int fd = bound_socket(SOCK_DGRAM, (const struct sockaddr *)&udp, sizeof udp);
    if (fd < 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot reserve %s, whose address the node shares with the kernel: %s. See who "
                  "has that port with",
                  nic_address_text(self, text), strerror(-fd));
        fault_remedy(fault, "ss -ulpn sport = :%u", self.port);
        return fd;
    }
    shared->udp_fd = fd;
    return 0;
}

/* Returns a descriptor or -errno. Only a socket for all protocols sees tags, and the packets that a
 * bridge takes. But its filter runs for each packet of the kernel. */
static int arp_socket_open(const struct interface *interface, uint16_t vlan)
{
    struct sockaddr_ll link = {AF_PACKET, 0, (int)interface->index};
    struct filter filter;
    int fd = bound_socket(SOCK_RAW, (const struct sockaddr *)&link, sizeof link);
    if (fd < 0) {
        return fd;
    }
    filter_arp(&filter, vlan);
    (void)setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &(int){1}, sizeof(int));
    link.sll_protocol =
        htons(vlan != 0 || interface->link.master_index != 0 ? ETH_P_ALL : ETH_P_ARP);
    if (filter_attach(fd, &filter) != 0 ||
        bind(fd, (const struct sockaddr *)&link, sizeof link) != 0) {
        int error = errno;
        (void)close(fd);
        return -error;
    }
    return fd;
}

int shared_nic_open(struct shared_nic *shared,
                    const struct nic_address *address,
                    const struct interface *interface,
                    uint16_t vlan,
                    struct fault *fault)
{
    int fd = arp_socket_open(interface, vlan);
    *shared = SHARED_NIC_CLOSED;
    shared->arp_fd = fd < 0 ? -1 : fd;
    shared->vlan = vlan;
    if (fd < 0 && (address != nullptr || fd != -EAFNOSUPPORT)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot open the packet socket with which af_xdp reads the kernel's ARP packets: "
                  "%s. A service needs AF_PACKET in RestrictAddressFamilies=",
                  strerror(-fd));
        return fd;
    }
    if (address == nullptr) {
        return 0;
    }
    shared->routes.from = address->ip;
    shared->routes.interface_index = interface->index;
    int result = routes_open(&shared->routes);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot open a netlink socket for the kernel's routes: %s. See `ulimit -n`",
                  strerror(-result));
        return result;
    }
    return udp_port_reserve(shared, *address, fault);
}

int shared_nic_follow_neighbours(struct shared_nic *shared,
                                 const struct interface *interface,
                                 struct endpoint *endpoint,
                                 struct fault *fault)
{
    int result = shared->vlan == 0 ? static_neighbours_open(&shared->statics, interface->index) : 0;
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot open a netlink socket for the kernel's neighbours: %s. See `ulimit -n`",
                  strerror(-result));
    }
    endpoint->statics = &shared->statics.list;
    return result;
}

void shared_nic_close(struct shared_nic *shared)
{
    if (shared->arp_fd >= 0) {
        (void)close(shared->arp_fd);
    }
    if (shared->udp_fd >= 0) {
        (void)close(shared->udp_fd);
    }
    routes_close(&shared->routes);
    static_neighbours_close(&shared->statics);
    *shared = SHARED_NIC_CLOSED;
}

static uint32_t find_hop(const void *routes, uint32_t ipv4)
{
    return routes_next_hop(routes, ipv4);
}

struct endpoint_gateway shared_nic_gateway(const struct shared_nic *shared)
{
    return (struct endpoint_gateway){ENDPOINT_BY_ROUTES, .find = find_hop,
                                     .routes = &shared->routes};
}

void shared_nic_learn(struct shared_nic *shared, struct endpoint *endpoint, uint64_t now_ns)
{
    if (endpoint->gateway.ipv4 == ENDPOINT_BY_ROUTES && routes_have_changed(&shared->routes)) {
        neighbours_forget_hops(&endpoint->neighbours);
    }
    if (static_neighbours_read(&shared->statics)) {
        for (uint32_t i = 0; i < shared->statics.list.count; i++) {
            const struct neighbour_address *entry = &shared->statics.list.entries[i];
            endpoint->counters->neighbours_moved +=
                neighbours_refresh(&endpoint->neighbours, entry->ipv4, &entry->mac, now_ns) ==
                NEIGHBOUR_MOVED;
        }
    }
    endpoint->only_learns = true;
    for (uint32_t i = 0; i < COPIES_MAX && shared->arp_fd >= 0; i++) {
        uint8_t packet[ETHERNET_PACKET_MIN];
        struct headers_found found;
        ssize_t received = recv(shared->arp_fd, packet, sizeof packet, 0);
        if (received < 0) {
            break;
        }
        uint32_t bytes = (uint32_t)received;
        (void)endpoint_receive(endpoint, packet, &bytes, now_ns, &found);
    }
    endpoint->only_learns = false;
}

void shared_nic_answer(const struct shared_nic *shared, const struct headers_end *self)
{
    uint8_t packet[ETHERNET_PACKET_MIN];
    uint16_t tag[] = {htons(ETHERTYPE_VLAN), htons(shared->vlan)};
    const struct iovec reply[] = {
        {packet, OFFSET_ETHERTYPE},
        {tag, shared->vlan != 0 ? sizeof tag : 0},
        {packet + OFFSET_ETHERTYPE, sizeof packet - OFFSET_ETHERTYPE},
    };
    for (uint32_t i = 0; i < COPIES_MAX; i++) {
        struct arp_packet arp;
        ssize_t received = recv(shared->arp_fd, packet, sizeof packet, 0);
        if (received < 0) {
            break;
        }
        if (arp_read(packet, (uint32_t)received, &arp) && arp.is_request &&
            arp.target_ipv4 == ip_to_v4(self->address.ip) &&
            arp.sender_ipv4 != ip_to_v4(self->address.ip)) {
            arp_build_reply(packet, &self->mac, ip_to_v4(self->address.ip), &arp);
            (void)!writev(shared->arp_fd, reply, sizeof reply / sizeof reply[0]); /* ARP repeats. */
        }
    }
}
