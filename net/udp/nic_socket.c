/* nic_socket.c: opens and closes the UDP port. See nic_socket.h. */
#define _GNU_SOURCE /* struct mmsghdr, SO_RCVBUFFORCE */
#include "engine/base/min_max.h"
#include "net/kernel/filter.h"
#include "net/kernel/own_ipv6.h"
#include "net/udp/nic_socket_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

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

/* ---- Open ---- */

static void bind_fault(struct fault *fault, struct nic_address address, int error)
{
    char text[NIC_ADDRESS_BYTES];
    nic_address_text(address, text);
    int version = ip_is_v6(address.ip) ? 6 : 4;
    const struct own_ipv6 own =
        error == EADDRNOTAVAIL ? own_ipv6_find(address.ip) : (struct own_ipv6){};
    if (own.state == OWN_IPV6_DUPLICATE) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot receive on UDP %s: this address is a duplicate, because another machine "
            "on the link of %s has it. Remove it there, and add it here again. It is listed by",
            text, own.interface);
        fault_remedy(fault, "ip -6 address show dadfailed");
    } else if (own.state == OWN_IPV6_TENTATIVE) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: this address is still tentative. The kernel first "
                  "looks for a duplicate, which needs a link on %s. It is listed by",
                  text, own.interface);
        fault_remedy(fault, "ip -6 address show tentative");
    } else if (error == EADDRINUSE) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: another process has this port. See which with "
                  "`ss -ulpn 'sport = :%u'`, stop it, or choose another port",
                  text, address.port);
    } else if (error == EADDRNOTAVAIL) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: no interface of this machine has this address. See "
                  "those it has with `ip -%d -brief address`, and correct the address. A node "
                  "behind a NAT needs one of them as `listen`",
                  text, version);
    } else if (error == EACCES || error == EPERM) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: a port this low needs CAP_NET_BIND_SERVICE, which "
                  "this process lacks. Choose a port above what `sysctl "
                  "net.ipv4.ip_unprivileged_port_start` says, or grant the capability",
                  text);
    } else {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot receive on UDP %s: bind: %s. See the machine's addresses with "
                  "`ip -%d -brief address`, and choose one of them",
                  text, strerror(error), version);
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
    int family = kernel_family(config->bind.ip);
    int on = 1;
    if (!nic_socket_forbid_fragments(fd, family) ||
        setsockopt(fd, SOL_SOCKET, SO_RXQ_OVFL, &on, sizeof(on)) != 0 ||
        (ip_is_set(config->source) &&
         setsockopt(fd, family == AF_INET ? IPPROTO_IP : IPPROTO_IPV6,
                    family == AF_INET ? IP_PKTINFO : IPV6_RECVPKTINFO, &on, sizeof(on)) != 0)) {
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
    if (ip_is_group(config->bind.ip)) { /* bind() would accept it. */
        bind_fault(fault, config->bind, EADDRNOTAVAIL);
        return -EADDRNOTAVAIL;
    }
    int result = socket_set_up(fd, config, fault);
    if (result != 0) {
        return result;
    }
    if (kernel_bind(fd, config->bind) != 0) {
        int error = errno;
        bind_fault(fault, config->bind, error);
        return -error;
    }
    return 0;
}

/* Open the clients' socket. It joins before any that only sends, so it stays the group's second. */
static int
clients_open(int first_fd, const struct nic_socket_config *config, int *out, struct fault *fault)
{
    ASSERT(config->clients->node_offset < config->accept.bytes_min);
    ASSERT(config->clients->kind_offset < config->accept.bytes_min);
    int fd = nic_socket_join(first_fd, kernel_bound_address(first_fd), config->run_buffers > 0);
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
    ASSERT(config.peers != nullptr || config.peer_count == 0);
    for (uint32_t i = 0; i < config.peer_count && !ip_is_set(config.bind.ip); i++) {
        config.bind.ip = ip_any_like(config.peers[i].ip);
    }
    ASSERT(!ip_is_set(config.source) || ip_is_any(config.bind.ip));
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
    uint32_t head_bytes = packet_head_bytes(config->bind.ip);
    if (mtu < head_bytes + config->frame_bytes_min) {
        char text[NIC_ADDRESS_BYTES];
        nic_address_text(config->bind, text);
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot send from UDP %s: the MTU is %u bytes, and a frame of at least %u needs "
                  "%u. See `ip link`, and raise it with `ip link set dev INTERFACE mtu %u`",
                  text, mtu, config->frame_bytes_min, head_bytes + config->frame_bytes_min,
                  head_bytes + config->frame_bytes_min);
        return -EMSGSIZE;
    }
    uint32_t fits = mtu - head_bytes;
    *out = min_u32(fits, config->frame_bytes_max);
    return 0;
}

/* Returns the descriptor, or -errno with `fault` set. */
static int socket_create(struct ip_address own, struct fault *fault)
{
    int fd = kernel_socket(kernel_family(own), SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot open a UDP socket: %s. See the limit of open files with `ulimit -n`, and "
                  "whether the kernel or a sandbox forbids %s sockets",
                  strerror(error), ip_family_name(own));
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
    int fd = socket_create(config.bind.ip, fault);
    if (fd < 0) {
        return fd;
    }
    uint32_t mtu = 0;
    uint32_t frame_bytes_max = 0;
    bool is_replaceable = nic_socket_sender_prepare(fd);
    int result = socket_bind(fd, &config, fault);
    if (result == 0) {
        mtu = nic_socket_mtu(fd, &config);
        result = frame_limit(&config, mtu, &frame_bytes_max, fault);
    }
    int clients_fd = -1;
    if (result == 0 && config.clients != nullptr && is_replaceable) {
        result = clients_open(fd, &config, &clients_fd, fault);
    }
    if (result != 0) {
        (void)close(fd);
        return result;
    }
    struct nic_socket *udp = mem_alloc(mem, "socket nic", 1, sizeof(*udp), CACHE_LINE);
    udp->nic.ops = &socket_ops;
    udp->nic.self = kernel_bound_address(fd);
    udp->nic.frame_bytes_max = frame_bytes_max;
    udp->facts.mtu_bytes = mtu;
    udp->facts.clients_fd = clients_fd;
    udp->facts.rx_buffer_bytes =
        nic_socket_buffer_set(fd, SO_RCVBUFFORCE, SO_RCVBUF, config.rx_buffer_bytes);
    udp->facts.tx_buffer_bytes =
        nic_socket_buffer_set(fd, SO_SNDBUFFORCE, SO_SNDBUF, config.tx_buffer_bytes);
    udp->nic.rx_buffer_bytes = udp->facts.rx_buffer_bytes;
    udp->fd = fd;
    udp->family = kernel_family(config.bind.ip);
    udp->sender = (struct socket_sender){.fd = fd, .is_replaceable = is_replaceable};
    udp->open = true;
    if (config.clients != nullptr) {
        udp->clients.mark = *config.clients;
    }
    if (ip_is_set(config.source)) {
        udp->sources = mem_alloc(mem, "socket sources", 1, sizeof(*udp->sources), CACHE_LINE);
        udp->sources->table.usual = config.source;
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
    int fd = socket_create(nic->self.ip, fault);
    if (fd < 0) {
        return fd;
    }
    const struct nic_socket_config config = {.bind.ip = nic->self.ip, .accept = udp->rx.accept};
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
        nic->self = kernel_bound_address(fd);
    }
    (void)close(fd);
    return result;
}

bool nic_socket_has_ipv6(void)
{
    int fd = kernel_socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC);
    if (fd >= 0) {
        (void)close(fd);
    }
    return fd >= 0;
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
