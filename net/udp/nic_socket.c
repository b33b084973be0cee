/* nic_socket.c: opens and closes the UDP port. See nic_socket.h. */
#define _GNU_SOURCE /* struct mmsghdr, SO_RCVBUFFORCE */
#include "engine/base/min_max.h"
#include "net/kernel/filter.h"
#include "net/kernel/route.h"
#include "net/udp/nic_socket_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define MTU_UNKNOWN_BYTES 1500u
#define MULTICAST_FIRST   0xe0000000u
#define INTERFACES_MAX    64u

static const struct nic_socket *to_const_nic_socket(const struct nic *nic)
{
    return (const struct nic_socket *)(const void *)nic;
}

static int socket_wait_fd(const struct nic *nic)
{
    const struct nic_socket *udp = to_const_nic_socket(nic);
    ASSERT(udp->open);
    ASSERT(udp->fd >= 0);
    return udp->fd;
}

static void socket_close(struct nic *nic)
{
    struct nic_socket *udp = to_nic_socket(nic);
    ASSERT(udp->open);
    ASSERT(udp->rx.held_count == 0);
    udp->open = false;
    nic_socket_sender_close(udp);
    if (udp->facts.clients_fd >= 0) {
        (void)close(udp->facts.clients_fd);
    }
    (void)close(udp->fd);
}

static const struct nic_ops socket_ops = {
    .rx_burst = nic_socket_rx_burst,
    .rx_release = nic_socket_rx_release,
    .tx_burst = nic_socket_tx_burst,
    .wait_fd = socket_wait_fd,
    .close = socket_close,
};

/* ---- MTU ---- */

/* The MTU of the route to `peer`, or 0 if there is none. This sends nothing. */
static uint32_t route_mtu(struct nic_address local, struct nic_address peer)
{
    if (peer.ipv4 == INADDR_ANY) {
        return 0; /* Its name was not found. The kernel would route this address to loopback. */
    }
    int probe = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (probe < 0) {
        return 0;
    }
    local.port = 0;
    struct sockaddr_in from = to_kernel(local);
    struct sockaddr_in to = to_kernel(peer);
    int mtu = 0;
    socklen_t bytes = sizeof(mtu);
    if (bind(probe, (const struct sockaddr *)&from, sizeof(from)) != 0 ||
        connect(probe, (const struct sockaddr *)&to, sizeof(to)) != 0 ||
        getsockopt(probe, IPPROTO_IP, IP_MTU, &mtu, &bytes) != 0) {
        mtu = 0;
    }
    (void)close(probe);
    if (mtu <= 0) {
        return 0;
    }
    /* The port keeps its limit for good, so a path that is narrow just now must not set it. */
    bool limits = (uint32_t)mtu < PACKET_HEAD_BYTES + FRAME_BYTES_MAX;
    uint32_t configured = limits ? route_mtu_before_icmp(local.ipv4, peer.ipv4) : 0;
    return configured != 0 ? configured : (uint32_t)mtu;
}

static bool interface_matches(uint32_t interface_ipv4, uint32_t bound_ipv4)
{
    bool both_loopback = nic_is_loopback(interface_ipv4) && nic_is_loopback(bound_ipv4);
    return bound_ipv4 == INADDR_ANY || interface_ipv4 == bound_ipv4 || both_loopback;
}

/* The smallest MTU of the interfaces with the bound address, or 0 if there is none. */
static uint32_t interface_mtu(int fd, uint32_t bound_ipv4)
{
    struct ifreq entries[INTERFACES_MAX];
    struct ifconf list = {.ifc_len = (int)sizeof(entries), .ifc_req = entries};
    if (ioctl(fd, SIOCGIFCONF, &list) != 0) {
        return 0;
    }
    uint32_t count = (uint32_t)list.ifc_len / (uint32_t)sizeof(entries[0]);
    ASSERT(count <= INTERFACES_MAX);
    uint32_t smallest = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct sockaddr_in address;
        memcpy(&address, &entries[i].ifr_addr, sizeof(address));
        bool matches = interface_matches(ntohl(address.sin_addr.s_addr), bound_ipv4);
        /* ifr_addr and ifr_mtu are members of one union. */
        if (!matches || ioctl(fd, SIOCGIFMTU, &entries[i]) != 0 || entries[i].ifr_mtu <= 0) {
            continue;
        }
        uint32_t mtu = (uint32_t)entries[i].ifr_mtu;
        smallest = smallest == 0 || mtu < smallest ? mtu : smallest;
    }
    return smallest;
}

static uint32_t mtu_find(int fd, const struct nic_socket_config *config)
{
    uint32_t smallest = 0;
    for (uint32_t i = 0; i < config->peer_count; i++) {
        uint32_t mtu = route_mtu(config->bind, config->peers[i]);
        smallest = smallest == 0 || (mtu > 0 && mtu < smallest) ? mtu : smallest;
    }
    if (smallest == 0) {
        smallest = interface_mtu(fd, config->bind.ipv4);
    }
    return smallest == 0 ? MTU_UNKNOWN_BYTES : smallest;
}

/* ---- Open ---- */

static void bind_fault(struct fault *fault, struct nic_address address, int error)
{
    char text[NIC_ADDRESS_BYTES];
    nic_address_text(address, text);
    if (error == EADDRINUSE) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: another process has this port. See which with "
                  "`ss -ulpn 'sport = :%u'`, stop it, or choose another port",
                  text, address.port);
    } else if (error == EADDRNOTAVAIL) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: no interface of this machine has this address. See "
                  "those it has with `ip -4 -brief address`, and correct the address. A node "
                  "behind a NAT needs one of them as `listen`",
                  text);
    } else if (error == EACCES || error == EPERM) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: a port this low needs CAP_NET_BIND_SERVICE, which "
                  "this process lacks. Choose a port above what `sysctl "
                  "net.ipv4.ip_unprivileged_port_start` says, or grant the capability",
                  text);
    } else {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: bind: %s. See the machine's addresses with "
                  "`ip -4 -brief address`, and choose one of them",
                  text, strerror(error));
    }
}

/* Only a privileged process can exceed the system's limit. getsockopt() reports twice the size that
 * the caller can use. */
uint32_t nic_socket_buffer_set(int fd, int forced_option, int option, uint32_t bytes)
{
    ASSERT(bytes <= INT32_MAX / 2);
    int asked = (int)bytes;
    if (setsockopt(fd, SOL_SOCKET, forced_option, &asked, sizeof(asked)) != 0) {
        (void)setsockopt(fd, SOL_SOCKET, option, &asked, sizeof(asked));
    }
    int given = 0;
    socklen_t given_bytes = sizeof(given);
    int result = getsockopt(fd, SOL_SOCKET, option, &given, &given_bytes);
    ASSERT(result == 0);
    ASSERT(given > 0);
    return (uint32_t)given / 2;
}

/* Attach the filter before bind(), so that the socket never holds an unwanted datagram. */
static int socket_filter(int fd, const struct nic_accept *accept, struct fault *fault)
{
    struct filter filter;
    filter_datagrams(&filter, accept);
    int result = filter_attach(fd, &filter);
    if (result != 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot set up a UDP socket: the kernel refuses SO_ATTACH_FILTER: %s. Run outside "
            "a sandbox that emulates sockets",
            strerror(-result));
    }
    return result;
}

static int socket_set_up(int fd, const struct nic_socket_config *config, struct fault *fault)
{
    /* Never fragment, and ignore what ICMP has reported: probes must find a path that has grown. */
    int whole = IP_PMTUDISC_PROBE;
    int on = 1;
    if (setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &whole, sizeof(whole)) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_RXQ_OVFL, &on, sizeof(on)) != 0 ||
        (config->source_ipv4 != 0 &&
         setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof(on)) != 0)) {
        int error = errno;
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot set up a UDP socket: the kernel refuses IP_MTU_DISCOVER, SO_RXQ_OVFL or "
            "IP_PKTINFO: %s. Run on Linux 2.6.33 or newer, outside a sandbox that emulates sockets",
            strerror(error));
        return -error;
    }
    return config->accept.word_count == 0 ? 0 : socket_filter(fd, &config->accept, fault);
}

static int socket_bind(int fd, const struct nic_socket_config *config, struct fault *fault)
{
    if (config->bind.ipv4 >= MULTICAST_FIRST) { /* bind() would accept it. */
        bind_fault(fault, config->bind, EADDRNOTAVAIL);
        return -EADDRNOTAVAIL;
    }
    int result = socket_set_up(fd, config, fault);
    if (result != 0) {
        return result;
    }
    struct sockaddr_in address = to_kernel(config->bind);
    if (bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0) {
        int error = errno;
        bind_fault(fault, config->bind, error);
        return -error;
    }
    return 0;
}

static struct nic_address bound_address(int fd)
{
    struct sockaddr_in bound = {0};
    socklen_t bound_bytes = sizeof(bound);
    int named = getsockname(fd, (struct sockaddr *)&bound, &bound_bytes);
    ASSERT(named == 0);
    return from_kernel(&bound);
}

/* Open the clients' socket. It joins before any that only sends, so it stays the group's second. */
static int
clients_open(int first_fd, const struct nic_socket_config *config, int *out, struct fault *fault)
{
    ASSERT(config->clients->node_offset < config->accept.bytes_min);
    ASSERT(config->clients->kind_offset < config->accept.bytes_min);
    int fd = nic_socket_join(first_fd, bound_address(first_fd), config->run_buffers > 0);
    if (fd < 0) {
        int error = errno;
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot open a second UDP socket: %s. See the limit of open files with `ulimit -n`",
            strerror(error));
        return -error;
    }
    int result = socket_set_up(fd, config, fault);
    if (result != 0) {
        (void)close(fd);
        return result;
    }
    (void)nic_socket_buffer_set(fd, SO_RCVBUFFORCE, SO_RCVBUF, config->rx_buffer_bytes);
    *out = fd;
    return 0;
}

static struct nic_socket_config config_with_defaults(const struct nic_socket_config *given)
{
    struct nic_socket_config config = *given;
    config.frame_bytes_max = given->frame_bytes_max == 0 ? FRAME_BYTES_MAX : given->frame_bytes_max;
    config.frame_bytes_min = given->frame_bytes_min == 0 ? FRAME_BYTES_MIN : given->frame_bytes_min;
    if (config.rx_buffer_bytes == 0) {
        config.rx_buffer_bytes = NIC_SOCKET_BYTES;
    }
    if (config.tx_buffer_bytes == 0) {
        config.tx_buffer_bytes = NIC_SOCKET_BYTES;
    }
    ASSERT(config.peers != NULL || config.peer_count == 0);
    ASSERT(config.source_ipv4 == 0 || config.bind.ipv4 == INADDR_ANY);
    ASSERT(config.frame_bytes_max <= FRAME_BYTES_MAX);
    ASSERT(config.frame_bytes_min >= FRAME_BYTES_MIN);
    ASSERT(config.frame_bytes_min <= config.frame_bytes_max);
    return config;
}

/* Set `*out` to the largest frame that needs no IP fragments. Returns 0, or -EMSGSIZE with `fault`
 * set. */
static int frame_limit(const struct nic_socket_config *config,
                       uint32_t mtu,
                       uint32_t *out,
                       struct fault *fault)
{
    if (mtu < PACKET_HEAD_BYTES + config->frame_bytes_min) {
        char text[NIC_ADDRESS_BYTES];
        nic_address_text(config->bind, text);
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot send from UDP %s: the MTU is %u bytes, and a frame of at least %u needs "
                  "%u. See `ip link`, and raise it with `ip link set dev INTERFACE mtu %u`",
                  text, mtu, config->frame_bytes_min, PACKET_HEAD_BYTES + config->frame_bytes_min,
                  PACKET_HEAD_BYTES + config->frame_bytes_min);
        return -EMSGSIZE;
    }
    uint32_t fits = mtu - PACKET_HEAD_BYTES;
    *out = min_u32(fits, config->frame_bytes_max);
    return 0;
}

/* Returns the descriptor, or -errno with `fault` set. */
static int socket_create(struct fault *fault)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot open a UDP socket: %s. See the limit of open files with `ulimit -n`, and "
                  "whether a sandbox forbids IPv4 sockets",
                  strerror(error));
        return -error;
    }
    return fd;
}

int nic_socket_open(struct nic **out,
                    struct mem *mem,
                    const struct nic_socket_config *given,
                    struct fault *fault)
{
    struct nic_socket_config config = config_with_defaults(given);
    int fd = socket_create(fault);
    if (fd < 0) {
        return fd;
    }
    uint32_t mtu = 0;
    uint32_t frame_bytes_max = 0;
    bool is_replaceable = nic_socket_sender_prepare(fd);
    int result = socket_bind(fd, &config, fault);
    if (result == 0) {
        mtu = mtu_find(fd, &config);
        result = frame_limit(&config, mtu, &frame_bytes_max, fault);
    }
    int clients_fd = -1;
    if (result == 0 && config.clients != NULL && is_replaceable) {
        result = clients_open(fd, &config, &clients_fd, fault);
    }
    if (result != 0) {
        (void)close(fd);
        return result;
    }
    struct nic_socket *udp = mem_alloc(mem, "socket nic", 1, sizeof(*udp), CACHE_LINE);
    udp->nic.ops = &socket_ops;
    udp->nic.self = bound_address(fd);
    udp->nic.frame_bytes_max = frame_bytes_max;
    udp->facts.mtu_bytes = mtu;
    udp->facts.clients_fd = clients_fd;
    udp->facts.rx_buffer_bytes =
        nic_socket_buffer_set(fd, SO_RCVBUFFORCE, SO_RCVBUF, config.rx_buffer_bytes);
    udp->facts.tx_buffer_bytes =
        nic_socket_buffer_set(fd, SO_SNDBUFFORCE, SO_SNDBUF, config.tx_buffer_bytes);
    udp->nic.rx_buffer_bytes = udp->facts.rx_buffer_bytes;
    udp->fd = fd;
    udp->sender = (struct socket_sender){.fd = fd, .is_replaceable = is_replaceable};
    udp->open = true;
    if (config.clients != NULL) {
        udp->clients.mark = *config.clients;
    }
    if (config.source_ipv4 != 0) {
        udp->sources = mem_alloc(mem, "socket sources", 1, sizeof(*udp->sources), CACHE_LINE);
        udp->sources->table.default_ipv4 = config.source_ipv4;
    }
    nic_socket_rx_init(udp, mem, &config);
    nic_socket_tx_init(udp);
    *out = &udp->nic;
    return 0;
}

int nic_socket_renew(struct nic *nic, struct fault *fault)
{
    ASSERT(nic->ops == &socket_ops);
    struct nic_socket *udp = to_nic_socket(nic);
    ASSERT(udp->facts.clients_fd < 0);
    int fd = socket_create(fault);
    if (fd < 0) {
        return fd;
    }
    const struct nic_socket_config config = {.bind.ipv4 = nic->self.ipv4, .accept = udp->rx.accept};
    bool is_replaceable = nic_socket_sender_prepare(fd);
    int result = socket_bind(fd, &config, fault);
    if (result == 0 && dup3(fd, udp->fd, O_CLOEXEC) < 0) {
        result =
            fault_set(fault, FAULT_ENVIRONMENT, "cannot replace a UDP socket: %s", strerror(errno));
    }
    if (result == 0) {
        int takes_runs = udp->rx.takes_runs;
        (void)setsockopt(fd, SOL_UDP, UDP_GRO, &takes_runs, sizeof(takes_runs));
        (void)nic_socket_buffer_set(fd, SO_RCVBUFFORCE, SO_RCVBUF, udp->facts.rx_buffer_bytes);
        (void)nic_socket_buffer_set(fd, SO_SNDBUFFORCE, SO_SNDBUF, udp->facts.tx_buffer_bytes);
        nic_socket_sender_close(udp);
        udp->sender = (struct socket_sender){.fd = udp->fd, .is_replaceable = is_replaceable};
        udp->rx.kernel_drops[0] = 0;
        nic->self = bound_address(fd);
    }
    (void)close(fd);
    return result;
}

uint64_t nic_socket_memory_bytes(uint32_t run_buffers)
{
    return sizeof(struct nic_socket) + CACHE_LINE + nic_socket_rx_memory_bytes(run_buffers);
}

uint64_t nic_socket_sources_bytes(void)
{
    return sizeof(struct socket_sources) + CACHE_LINE;
}

struct nic_socket_facts nic_socket_facts(const struct nic *nic)
{
    ASSERT(nic->ops == &socket_ops);
    return to_const_nic_socket(nic)->facts;
}
