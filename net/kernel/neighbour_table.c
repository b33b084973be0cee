/* neighbour_table.c: see neighbour_table.h. */
#define _DEFAULT_SOURCE /* O_CLOEXEC */
#include "net/kernel/neighbour_table.h"

#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t CHUNK_BYTES = 4096;

static bool arp_is_resolved(void)
{
    static const char no_flags[] = " 0x0 "; /* An entry with a MAC address has ATF_COM. */
    int fd = open("/proc/thread-self/net/arp", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    char chunk[CHUNK_BYTES];
    uint32_t matched = 0;
    ssize_t bytes = 1;
    while (bytes > 0 && no_flags[matched] != '\0') {
        bytes = read(fd, chunk, sizeof chunk);
        for (ssize_t i = 0; i < bytes && no_flags[matched] != '\0'; i++) {
            matched = chunk[i] == no_flags[matched] ? matched + 1 : chunk[i] == no_flags[0];
        }
    }
    (void)close(fd);
    return bytes == 0;
}

struct neighbour {
    struct nlmsghdr header;
    struct ndmsg entry;
};

/* Read a dump of neighbours up to its end, or to the first one that has not answered. The kernel
 * has queued each part when the call before returns. */
static bool dump_is_resolved(int fd)
{
    uint8_t chunk[CHUNK_BYTES];
    for (ssize_t bytes; (bytes = recv(fd, chunk, sizeof chunk, MSG_DONTWAIT)) > 0;) {
        struct neighbour one;
        for (size_t at = 0; at + sizeof one.header <= (size_t)bytes;
             at += NLMSG_ALIGN(one.header.nlmsg_len)) {
            memcpy(&one.header, chunk + at, sizeof one.header);
            if (one.header.nlmsg_type != RTM_NEWNEIGH || one.header.nlmsg_len < sizeof one ||
                at + sizeof one > (size_t)bytes) {
                return one.header.nlmsg_type == NLMSG_DONE;
            }
            memcpy(&one, chunk + at, sizeof one);
            if ((one.entry.ndm_state & (NUD_INCOMPLETE | NUD_FAILED)) != 0) {
                return false;
            }
        }
    }
    return false;
}

static bool discovery_is_resolved(void)
{
    static const struct neighbour request = {
        {sizeof request, RTM_GETNEIGH, NLM_F_REQUEST | NLM_F_DUMP}, {AF_INET6}};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0) {
        return true;
    }
    bool is_resolved = send(fd, &request, sizeof request, 0) > 0 && dump_is_resolved(fd);
    (void)close(fd);
    return is_resolved;
}

bool neighbour_table_is_resolved(int family)
{
    return arp_is_resolved() && (family == AF_INET || discovery_is_resolved());
}
