/* static_neighbours.c: see static_neighbours.h. */
#define _GNU_SOURCE /* SOCK_NONBLOCK */
#include "net/kernel/static_neighbours.h"

#include "net/kernel/netlink.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>
#include <unistd.h>

/* The kernel fills no more, unless a reader has offered more. */
constexpr uint32_t DATAGRAM_BYTES = 8192;
constexpr uint32_t DATAGRAMS_MAX = 512; /* That one call reads. */

int static_neighbours_open(struct static_neighbours *statics, uint32_t interface_index)
{
    const struct sockaddr_nl changes = {AF_NETLINK, .nl_groups = RTMGRP_NEIGH};
    statics->interface_index = interface_index;
    statics->needs_list = true;
    statics->list.count = 0;
    statics->fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
    bool is_open = statics->fd >= 0 &&
                   bind(statics->fd, (const struct sockaddr *)&changes, sizeof changes) == 0;
    return is_open ? 0 : -errno;
}

void static_neighbours_close(struct static_neighbours *statics)
{
    if (statics->fd >= 0) {
        (void)close(statics->fd);
    }
    statics->fd = -1;
}

static void request_list(struct static_neighbours *statics)
{
    const struct {
        struct nlmsghdr header;
        struct ndmsg neighbour;
    } request = {{sizeof request, RTM_GETNEIGH, NLM_F_REQUEST | NLM_F_DUMP}, {AF_INET}};
    if (send(statics->fd, &request, sizeof request, 0) > 0) {
        statics->needs_list = false;
        statics->list.count = 0;
    }
}

static bool apply(struct static_neighbours *statics, const struct nlmsghdr *message)
{
    struct netlink_neighbour found;
    if (!netlink_neighbour_parse(message, &found) ||
        found.interface_index != statics->interface_index) {
        return false;
    }
    struct neighbour_list *list = &statics->list;
    uint32_t place = neighbour_list_find(list, found.ipv4);
    if (place < list->count) {
        list->entries[place] = list->entries[--list->count];
    }
    if (!found.is_static || !mac_is_unicast(&found.mac) || list->count == NEIGHBOURS_MAX) {
        return false;
    }
    list->entries[list->count++] = (struct neighbour_address){found.ipv4, found.mac};
    return true;
}

bool static_neighbours_read(struct static_neighbours *statics)
{
    alignas(struct nlmsghdr) uint8_t datagram[DATAGRAM_BYTES];
    bool has_changed = false;
    for (uint32_t i = 0; i < DATAGRAMS_MAX && statics->fd >= 0; i++) {
        ssize_t bytes = recv(statics->fd, datagram, sizeof datagram, 0);
        if (bytes < 0 && errno == ENOBUFS) {
            statics->needs_list = true;
        } else if (bytes < 0 && statics->needs_list) {
            request_list(statics); /* Only now, so that no older report follows. */
        } else if (bytes < 0) {
            break;
        }
        for (struct nlmsghdr *message = (void *)datagram; NLMSG_OK(message, bytes);
             message = NLMSG_NEXT(message, bytes)) {
            has_changed |= apply(statics, message);
        }
    }
    return has_changed;
}
