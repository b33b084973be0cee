/* own_address.c: see own_address.h. */
#define _GNU_SOURCE /* SOCK_CLOEXEC */
#include "engine/tools/common/own_address.h"

#include "engine/base/clock.h"
#include "engine/config/host_names.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/tool_disk.h"
#include "net/kernel/address.h"
#include "net/kernel/own_ipv6.h"

#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <poll.h>
#include <unistd.h>

/* A running peer sends to a member many times a second, also if it has no leader. */
constexpr uint64_t LEARN_NS = 5 * NS_PER_SEC;
constexpr int GREET_MS = 250;

static int open_socket(struct ip_address like)
{
    return kernel_socket(kernel_family(like), SOCK_DGRAM | SOCK_CLOEXEC);
}

static void close_socket(int fd)
{
    if (fd >= 0) {
        (void)close(fd);
    }
}

bool own_address_is_missing(struct ip_address ip)
{
    int fd = open_socket(ip);
    if (fd < 0) {
        return false;
    }
    bool is_refused = kernel_bind(fd, (struct nic_address){ip}) != 0 && errno == EADDRNOTAVAIL;
    (void)close(fd);
    return is_refused && (!ip_is_v6(ip) || own_ipv6_find(ip).state == OWN_IPV6_MISSING);
}

/* IP_NONE: there is no route. This sends nothing. */
static struct ip_address find_source(struct nic_address to)
{
    int fd = open_socket(to.ip);
    if (fd < 0) {
        return IP_NONE;
    }
    const struct ip_address source =
        kernel_connect(fd, to) == 0 ? kernel_bound_address(fd).ip : IP_NONE;
    (void)close(fd);
    return source;
}

/* IP_NONE: the node has no log here that has committed. */
static struct ip_address find_logged(const struct config *file, const struct config_node *node)
{
    char path[PATH_MAX];
    struct superblock found;
    if (file->durability == CONFIG_MEMORY || node->data[0] == '\0' ||
        !data_log_path(node->data, path, sizeof path) || !tool_disk_superblock(path, &found) ||
        found.cluster != file->cluster || found.node != node->id || found.bootstrapped == 0) {
        return IP_NONE;
    }
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        if (found.members.members[i].id == node->id) {
            return found.members_ipv6.ports[i] != 0 ? ip_from_v6(found.members_ipv6.addresses[i])
                                                    : ip_from_v4(found.members.members[i].ipv4);
        }
    }
    return IP_NONE;
}

static bool list_has(const struct host_addresses *list, struct ip_address ip)
{
    bool has = false;
    for (uint32_t i = 0; i < list->count; i++) {
        has = has || ip_equal(list->ips[i], ip);
    }
    return has && !ip_is_loopback(ip);
}

/* The kernel of this machine refuses a datagram for a closed port before send() returns. */
static bool has_listener(struct nic_address address)
{
    int fd = open_socket(address.ip);
    int error = 0;
    bool has = fd >= 0 && kernel_connect(fd, address) == 0 && send(fd, "", 1, 0) == 1 &&
               getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) == 0 &&
               error == 0;
    close_socket(fd);
    return has;
}

/* IP_NONE: the node does not run, or listens on all addresses. */
static struct ip_address find_served(const struct host_addresses *list, uint16_t port)
{
    struct ip_address served = IP_NONE;
    uint32_t count = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (!own_address_is_missing(list->ips[i]) &&
            has_listener((struct nic_address){list->ips[i], port})) {
            served = list->ips[i];
            count++;
        }
    }
    return count == 1 ? served : IP_NONE;
}

/* Such an address is routed to the machine, and in its name on purpose. A sandbox may hide it. */
static bool is_on_loopback_interface(struct ip_address ip)
{
    struct ifaddrs *all = nullptr;
    bool is_there = false;
    if (getifaddrs(&all) != 0) {
        return false;
    }
    for (const struct ifaddrs *one = all; one != nullptr; one = one->ifa_next) {
        if ((one->ifa_flags & IFF_LOOPBACK) != 0 && one->ifa_addr != nullptr &&
            one->ifa_addr->sa_family == kernel_family(ip)) {
            union kernel_address address;
            memcpy(&address, one->ifa_addr, kernel_address_bytes(kernel_family(ip)));
            is_there = is_there || ip_equal(kernel_address_get(&address).ip, ip);
        }
    }
    freeifaddrs(all);
    return is_there;
}

static bool is_elsewhere(const struct config_node *peer)
{
    return peer->address.port == 0 || own_address_is_missing(peer->address.ip);
}

/* If a peer's host has as many addresses, DNS lists several for each, and all use the lowest. */
static enum own_choice choose_by_routes(const struct config *file,
                                        struct config_node *node,
                                        const struct host_addresses *list)
{
    enum own_choice choice = OWN_CHOICE_CERTAIN;
    for (const struct config_node *peer = file->nodes; peer < file->nodes + file->node_count;
         peer++) {
        if (!is_elsewhere(peer)) {
            continue;
        }
        const struct ip_address source =
            peer->address.port != 0 ? find_source(peer->address) : IP_NONE;
        if (!ip_is_set(source)) {
            choice = OWN_CHOICE_OPEN;
        } else if (ip_equal(source, node->address.ip)) {
            return OWN_CHOICE_CERTAIN;
        } else {
            if (list_has(list, source) && peer->host_address_count < node->host_address_count &&
                !is_on_loopback_interface(node->address.ip)) {
                node->address.ip = source;
            }
            return OWN_CHOICE_GUESSED;
        }
    }
    return choice;
}

enum own_choice own_address_choose_one(const struct config *file, struct config_node *node)
{
    struct host_addresses list;
    if (node->host_address_count <= 1 || own_address_is_missing(node->address.ip) ||
        config_host_list(node->host, node->address.ip, &list) != 0) {
        return OWN_CHOICE_CERTAIN;
    }
    const struct ip_address served = find_served(&list, node->port);
    const struct ip_address known = list_has(&list, served) ? served : find_logged(file, node);
    if (!list_has(&list, known)) {
        return choose_by_routes(file, node, &list);
    }
    node->address.ip = known;
    return OWN_CHOICE_CERTAIN;
}

void own_address_choose(struct config *file)
{
    for (uint32_t i = 0; i < file->node_count; i++) {
        (void)own_address_choose_one(file, &file->nodes[i]);
    }
}

/* ---- Asking the peers. ---- */

static void greet_peers(const struct config *file)
{
    for (uint32_t i = 0; i < file->node_count; i++) {
        if (file->nodes[i].address.port != 0 && is_elsewhere(&file->nodes[i])) {
            (void)has_listener(file->nodes[i].address);
        }
    }
}

static bool receives_from_peer(const struct config *file, int fd)
{
    union kernel_address from = {.v6 = {}};
    bool is_peer = false;
    if (recvfrom(fd, &(char){}, 1, MSG_DONTWAIT, &from.any, &(socklen_t){sizeof from}) < 0) {
        return false;
    }
    for (uint32_t i = 0; i < file->node_count; i++) {
        const struct config_node *peer = &file->nodes[i];
        is_peer |= ip_equal(kernel_address_get(&from).ip, peer->address.ip) && is_elsewhere(peer);
    }
    return is_peer;
}

void own_address_learn(const struct config *file, struct config_node *node)
{
    struct host_addresses list;
    struct pollfd fds[HOST_ADDRESSES_MAX];
    (void)!config_host_list(node->host, node->address.ip, &list);
    for (uint32_t i = 0; i < list.count; i++) {
        fds[i] = (struct pollfd){open_socket(list.ips[i]), POLLIN};
        (void)kernel_bind(fds[i].fd, (struct nic_address){list.ips[i], node->port});
    }
    const uint64_t end_ns = clock_now_ns() + LEARN_NS;
    uint64_t greet_ns = 0;
    struct ip_address used = IP_NONE;
    while (!ip_is_set(used) && clock_now_ns() < end_ns) {
        if (clock_now_ns() >= greet_ns) {
            greet_ns = clock_now_ns() + GREET_MS * NS_PER_MS;
            greet_peers(file);
        }
        (void)poll(fds, list.count, GREET_MS);
        for (uint32_t i = 0; i < list.count; i++) {
            used = receives_from_peer(file, fds[i].fd) ? list.ips[i] : used;
        }
    }
    for (uint32_t i = 0; i < list.count; i++) {
        close_socket(fds[i].fd);
    }
    node->address.ip = ip_is_set(used) ? used : node->address.ip;
}

const char *own_address_describe(const struct config_node *node, char text[OWN_ADDRESS_TEXT_BYTES])
{
    struct host_addresses list;
    char ip[IP_TEXT_BYTES];
    size_t at = (size_t)snprintf(text, OWN_ADDRESS_TEXT_BYTES, "%s", ip_text(node->address.ip, ip));
    const char *joint = ", and not";
    (void)!config_host_list(node->host, node->address.ip, &list);
    for (uint32_t i = 0; i < list.count && at < OWN_ADDRESS_TEXT_BYTES; i++) {
        if (!ip_equal(list.ips[i], node->address.ip)) {
            at += (size_t)snprintf(text + at, OWN_ADDRESS_TEXT_BYTES - at, "%s %s", joint,
                                   ip_text(list.ips[i], ip));
            joint = " or";
        }
    }
    return text;
}
