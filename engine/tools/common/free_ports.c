/* free_ports.c: see free_ports.h. */
#include "engine/tools/common/free_ports.h"

#include "engine/config/group.h"

#include <errno.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

constexpr uint32_t PORT_FIRST = 10000;
constexpr uint32_t PORT_END = 32000;

/* A reservation is a socket with an abstract name, so the port itself stays free. */
static int reservations[FREE_PORTS_MAX * GROUPS_MAX];
static uint32_t reservation_count;

/* Returns a socket that is bound to `address`, or -errno. */
static int open_bound(int type, const struct sockaddr *address, size_t address_bytes)
{
    int descriptor = socket(address->sa_family, type | SOCK_CLOEXEC, 0);
    if (descriptor < 0) {
        return -errno;
    }
    if (bind(descriptor, address, (socklen_t)address_bytes) != 0) {
        int error = errno;
        (void)close(descriptor);
        return -error;
    }
    return descriptor;
}

static struct sockaddr_in loopback(uint32_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)port),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* bind() can succeed while the device is down. connect() needs a route, and sends nothing. */
static bool loopback_is_down(void)
{
    int probe = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (probe < 0) {
        return false; /* The search reports why there is no socket. */
    }
    struct sockaddr_in address = loopback(PORT_FIRST);
    bool is_down =
        connect(probe, (struct sockaddr *)&address, sizeof address) != 0 && errno == ENETUNREACH;
    (void)close(probe);
    return is_down;
}

static void release_reservations(uint32_t kept_count)
{
    while (reservation_count > kept_count) {
        (void)close(reservations[--reservation_count]);
    }
}

/* Returns 0, -EADDRINUSE if the port is reserved or bound already, or another -errno. The
 * reservation comes first, because the probe would disturb the start of another run's server. */
static int reserve_port(int type, uint32_t port)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    int length = snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "thole-port-%u", port);
    int reservation = open_bound(SOCK_DGRAM, (struct sockaddr *)&name,
                                 offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
    if (reservation < 0) {
        return reservation;
    }
    reservations[reservation_count++] = reservation;
    struct sockaddr_in address = loopback(port);
    int probe = open_bound(type, (struct sockaddr *)&address, sizeof address);
    if (probe < 0) {
        return probe;
    }
    (void)close(probe);
    return 0;
}

/* Reserve a server's ports in all groups, or none of them. Returns as reserve_port(). */
static int reserve_groups(int type, uint32_t port, uint32_t group_count)
{
    uint32_t kept_count = reservation_count;
    for (uint32_t group = 0; group < group_count; group++) {
        int error = reserve_port(type, port + group * GROUP_PORT_STEP);
        if (error != 0) {
            release_reservations(kept_count);
            return error;
        }
    }
    return 0;
}

static int
find(int type, uint32_t count, uint32_t group_count, uint16_t *ports, struct fault *fault)
{
    ASSERT(count <= FREE_PORTS_MAX && group_count >= 1 && group_count <= GROUPS_MAX);
    release_reservations(0);
    if (loopback_is_down()) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "cannot reach 127.0.0.1: check that the device lo is up");
    }
    uint32_t span = PORT_END - PORT_FIRST - (group_count - 1) * GROUP_PORT_STEP;
    uint32_t start = (uint32_t)getpid(); /* So that successive runs use different ports. */
    uint32_t found = 0;
    for (uint32_t i = 0; i < span && found < count; i++) {
        uint32_t port = PORT_FIRST + (start + i) % span;
        int error = reserve_groups(type, port, group_count);
        if (error == 0) {
            ports[found++] = (uint16_t)port;
        } else if (error != -EADDRINUSE) {
            release_reservations(0);
            return fault_set(fault, FAULT_ENVIRONMENT, "cannot find a free port on 127.0.0.1: %s%s",
                             strerror(-error),
                             error == -EMFILE          ? "; raise the limit with `ulimit -n`"
                             : error == -EADDRNOTAVAIL ? "; check that the device lo is up"
                                                       : "");
        }
    }
    if (found < count) {
        release_reservations(0);
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "too few of the ports %u to %u are free on 127.0.0.1: stop other servers, "
                         "or give fewer nodes or groups",
                         PORT_FIRST, PORT_END - 1);
    }
    return 0;
}

int free_ports_find(int type, uint32_t count, uint16_t *ports, struct fault *fault)
{
    return find(type, count, 1, ports, fault);
}

int free_ports_find_nodes(uint32_t count,
                          uint32_t group_count,
                          uint16_t *ports,
                          struct fault *fault)
{
    return find(SOCK_DGRAM, count, group_count, ports, fault);
}
