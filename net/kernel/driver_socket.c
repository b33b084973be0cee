/* driver_socket.c: see driver_socket.h. */
#define _GNU_SOURCE /* SO_DOMAIN */
#include "net/kernel/driver_socket.h"

#include "engine/os/file.h"

#include <errno.h>
#include <linux/if_packet.h>
#include <linux/if_xdp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint32_t TEXT_BYTES = 32;

static bool is_socket_in(int fd, int domain)
{
    int found = 0;
    socklen_t bytes = sizeof(found);
    return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &found, &bytes) == 0 && found == domain;
}

/* All descriptors of this process are below the result. */
static int descriptors_end(void)
{
    char text[TEXT_BYTES];
    file_read_value("FDSize:", text, sizeof text, "/proc/thread-self/status");
    unsigned long end = strtoul(text, nullptr, 10);
    return (int)(end > 0 && end < DRIVER_FDS_MAX ? end : DRIVER_FDS_MAX);
}

void driver_sockets_list(struct driver_sockets *sockets, int domain)
{
    memset(sockets, 0, sizeof(*sockets));
    sockets->domain = domain;
    for (int fd = descriptors_end() - 1; fd >= 0; fd--) {
        sockets->bits[fd / 64] |= (uint64_t)is_socket_in(fd, domain) << fd % 64;
    }
}

int driver_sockets_next_new(const struct driver_sockets *known, int after)
{
    int end = descriptors_end();
    for (int fd = after + 1; fd < end; fd++) {
        if ((known->bits[fd / 64] >> fd % 64 & 1u) == 0 && is_socket_in(fd, known->domain)) {
            return fd;
        }
    }
    return -1;
}

uint64_t driver_socket_inode(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

void driver_socket_discard(int fd, uint64_t inode)
{
    if (inode == 0 || driver_socket_inode(fd) != inode) {
        return;
    }
    char name[TEXT_BYTES];
    (void)snprintf(name, sizeof name, " socket:[%llu]", (unsigned long long)inode);
    struct file_lines lines;
    file_lines_open(&lines, "/proc/self/maps");
    while (file_lines_next(&lines)) {
        if (strstr(lines.line, name) != nullptr) { /* The line begins with BEGIN-END. */
            char *dash = nullptr;
            uintptr_t begin = strtoull(lines.line, &dash, 16);
            (void)munmap((void *)begin, strtoull(dash + 1, nullptr, 16) - begin);
        }
    }
    file_lines_close(&lines);
    (void)close(fd);
}

uint32_t driver_socket_drops(int fd)
{
    struct tpacket_stats stats = {0};
    socklen_t bytes = sizeof(stats);
    return getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &stats, &bytes) == 0 ? stats.tp_drops : 0;
}

uint64_t driver_socket_ring_drops(int fd)
{
    struct xdp_statistics stats = {0};
    socklen_t bytes = sizeof(stats);
    return getsockopt(fd, SOL_XDP, XDP_STATISTICS, &stats, &bytes) == 0 ? stats.rx_ring_full : 0;
}

bool driver_socket_is_zero_copy(int fd)
{
    struct xdp_options options = {0};
    socklen_t bytes = sizeof(options);
    return getsockopt(fd, SOL_XDP, XDP_OPTIONS, &options, &bytes) == 0 &&
           (options.flags & XDP_OPTIONS_ZEROCOPY) != 0;
}

/* A packet socket also gets ENETDOWN when its interface only goes down. AF_XDP has no name. */
bool driver_socket_is_unbound(int fd)
{
    int error = 0;
    socklen_t bytes = sizeof(error);
    (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &bytes);
    struct sockaddr_ll name = {0};
    bytes = sizeof(name);
    return getsockname(fd, (struct sockaddr *)&name, &bytes) == 0 ? name.sll_ifindex < 0
                                                                  : error == ENETDOWN;
}
