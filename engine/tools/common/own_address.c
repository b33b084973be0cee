/* own_address.c: see own_address.h. */
#define _GNU_SOURCE /* SOCK_CLOEXEC */
#include "engine/tools/common/own_address.h"

#include "engine/config/host_names.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/tool_disk.h"
#include "net/kernel/address.h"
#include "net/kernel/own_ipv6.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

bool own_address_is_missing(struct ip_address ip)
{
    int fd = kernel_socket(kernel_family(ip), SOCK_DGRAM | SOCK_CLOEXEC);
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
    int fd = kernel_socket(kernel_family(to.ip), SOCK_DGRAM | SOCK_CLOEXEC);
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

/* If the peers' hosts have as many addresses, DNS lists several for each, and all use the lowest.
 */
static struct ip_address choose(const struct config *file, const struct config_node *node)
{
    struct host_addresses list;
    if (config_host_list(node->host, node->address.ip, &list) != 0) {
        return node->address.ip;
    }
    const struct ip_address logged = find_logged(file, node);
    if (list_has(&list, logged)) {
        return logged;
    }
    for (uint32_t i = 0; i < file->node_count; i++) {
        const struct config_node *peer = &file->nodes[i];
        if (peer->address.port != 0 && peer->host_address_count < node->host_address_count) {
            const struct ip_address source = find_source(peer->address);
            if (!ip_equal(source, peer->address.ip) && list_has(&list, source)) {
                return source;
            }
        }
    }
    return node->address.ip;
}

void own_address_choose(struct config *file)
{
    for (uint32_t i = 0; i < file->node_count; i++) {
        struct config_node *node = &file->nodes[i];
        if (node->host_address_count > 1 && !own_address_is_missing(node->address.ip)) {
            node->address.ip = choose(file, node);
        }
    }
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
