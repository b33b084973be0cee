/* host_names.c: see host_names.h. */
#include "engine/config/host_names.h"

#include "engine/base/clock.h"
#include "engine/base/text/ascii.h"
#include "net/kernel/address.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t PORT_MAX = 65535;
constexpr int HOST_PAUSE_NS = 250'000'000;
constexpr uint64_t OWN_HOST_PATIENCE_NS = 5'000'000'000;

bool config_host_is_group(const char *host)
{
    struct ip_address ip;
    return ip_parse_v4(host, strlen(host), &ip) && ip_is_group(ip);
}

bool config_host_parse(const char *text, char host[CONFIG_HOST_BYTES], uint16_t *port)
{
    const char *colon = strrchr(text, ':');
    size_t bytes = colon == nullptr ? 0 : (size_t)(colon - text);
    size_t known =
        strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_");
    if (bytes == 0 || bytes >= CONFIG_HOST_BYTES || known != bytes || text[0] == '-' ||
        text[0] == '.') {
        return false;
    }
    char name[CONFIG_HOST_BYTES];
    memcpy(name, text, bytes);
    name[bytes] = '\0';
    if (strspn(name, "0123456789.") == bytes && !config_host_is_group(name)) {
        return false; /* It is a malformed IPv4 address. */
    }
    uint32_t number = 0;
    const char *digit = colon + 1;
    for (; *digit >= '0' && *digit <= '9' && number <= PORT_MAX; digit++) {
        number = number * 10 + (uint32_t)(*digit - '0');
    }
    if (*digit != '\0' || number == 0 || number > PORT_MAX || colon[1] == '0') {
        return false;
    }
    memcpy(host, name, bytes + 1);
    *port = (uint16_t)number;
    return true;
}

struct ip_address config_host_family(const struct config *config)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (config->nodes[i].address.port != 0) {
            return ip_is_v6(config->nodes[i].address.ip) ? IP_V6_ANY : HOST_ANY_IPV4;
        }
    }
    return IP_NONE;
}

/* Add an address at its place in the order, unless the list has it, or is full of better ones. */
static void list_add(struct host_addresses *list, struct ip_address ip)
{
    const struct ipv6 bytes = ip_to_v6(ip);
    uint32_t place = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct ipv6 other = ip_to_v6(list->ips[i]);
        int order = ip_is_loopback(ip) - ip_is_loopback(list->ips[i]);
        order = order != 0 ? order : memcmp(&bytes, &other, sizeof bytes);
        if (order == 0) {
            return;
        }
        place += order > 0;
    }
    if (place < HOST_ADDRESSES_MAX) {
        list->count += list->count < HOST_ADDRESSES_MAX;
        memmove(&list->ips[place + 1], &list->ips[place], (list->count - 1 - place) * sizeof ip);
        list->ips[place] = ip;
    }
}

int config_host_list(const char *host, struct ip_address known, struct host_addresses *list)
{
    const struct addrinfo hints = {.ai_family = kernel_family(known), .ai_socktype = SOCK_DGRAM};
    struct addrinfo *found = nullptr;
    *list = (struct host_addresses){};
    int result = getaddrinfo(host, nullptr, &hints, &found);
    if (result != 0) {
        return result;
    }
    for (const struct addrinfo *one = found; one != nullptr; one = one->ai_next) {
        union kernel_address address;
        ASSERT(one->ai_addrlen <= sizeof address);
        memcpy(&address, one->ai_addr, one->ai_addrlen);
        const struct ip_address ip = kernel_address_get(&address).ip;
        if (ip_is_host(ip) && ip_same_family(ip, known)) {
            list->has_known = list->has_known || ip_equal(ip, known);
            list_add(list, ip);
        }
    }
    freeaddrinfo(found);
    return list->count > 0 ? 0 : EAI_NONAME;
}

static int resolve_in_family(const char *host, struct ip_address known, struct ip_address *ip)
{
    struct host_addresses list;
    int result = config_host_list(host, known, &list);
    if (result == 0) {
        *ip = list.has_known ? known : list.ips[0];
    }
    return result;
}

/* Whether the system has answered that a host has no address of a family. */
static bool is_denial(int error)
{
    return error != 0 && error != EAI_AGAIN;
}

int config_host_resolve(const char *host, struct ip_address known, struct ip_address *ip)
{
    int result = resolve_in_family(host, known, ip);
    bool has_ipv6 =
        !ip_is_set(known) && is_denial(result) && resolve_in_family(host, IP_V6_ANY, ip) == 0;
    return has_ipv6 ? 0 : result;
}

bool config_has_only_hosts(const struct config *config)
{
    bool has_only = true;
    for (uint32_t i = 0; i < config->node_count; i++) {
        has_only = has_only && config->nodes[i].host[0] != '\0';
    }
    return has_only;
}

bool config_hosts_have_ipv4(const char *const hosts[NODES_MAX])
{
    uint32_t count = 0;
    uint32_t found_count = 0;
    for (; count < NODES_MAX && hosts[count][0] != '\0' && found_count < 2; count++) {
        found_count +=
            config_host_resolve(hosts[count], HOST_ANY_IPV4, &(struct ip_address){}) == 0;
    }
    return found_count == 2 || found_count == count;
}

/* Whether a host name such as "db1.example" is that of this machine, "db1". */
static bool is_own_name(const char *host)
{
    char own[CONFIG_HOST_BYTES] = "";
    if (gethostname(own, sizeof own - 1) != 0) {
        return false;
    }
    size_t bytes = strcspn(own, ".");
    return bytes > 0 && strcspn(host, ".") == bytes && strncmp(own, host, bytes) == 0;
}

/* Refuse two nodes with the same address. The parser has compared those without a host name. */
static int check_addresses(const struct config *config, const char *path, struct fault *fault)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        for (uint32_t k = 0; k < i && node->address.port != 0; k++) {
            const struct config_node *other = &config->nodes[k];
            if (nic_address_equal(node->address, other->address)) {
                const struct config_node *named = node->host[0] != '\0' ? node : other;
                char text[IP_TEXT_BYTES];
                fault_set(fault, FAULT_USAGE,
                          "%.200s:%u: [node %u] has the same address as [node %u]: `%.60s` is %s",
                          path, named->address_line, node->id, other->id, named->host,
                          ip_text(node->address.ip, text));
                return -EINVAL;
            }
        }
    }
    return 0;
}

bool config_host_may_be_stale(const struct config *config)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        for (uint32_t k = 0; k < i && node->host[0] != '\0' && node->address.port != 0; k++) {
            const struct config_node *other = &config->nodes[k];
            if (other->host[0] != '\0' && strcasecmp(node->host, other->host) != 0 &&
                nic_address_equal(node->address, other->address)) {
                return true;
            }
        }
    }
    return false;
}

/* A node cannot start without its own name, and the name server may start later than the node. */
void config_host_look_up(const struct host_lookup *lookup)
{
    const struct timespec pause = {.tv_nsec = HOST_PAUSE_NS};
    struct config_node *node = lookup->node;
    uint64_t until_ns = is_own_name(node->host) ? clock_now_ns() + OWN_HOST_PATIENCE_NS : 0;
    struct host_addresses list = {};
    while ((node->host_error = lookup->list(node->host, lookup->family, &list)) == EAI_AGAIN &&
           clock_now_ns() < until_ns) {
        (void)nanosleep(&pause, nullptr);
    }
    if (node->host_error == 0) {
        node->address = (struct nic_address){list.ips[0], node->port};
    }
    node->host_address_count = 0;
    for (uint32_t i = 0; i < list.count; i++) {
        node->host_address_count += !ip_is_loopback(list.ips[i]);
    }
}

void config_hosts_in_turn(struct host_lookup *lookups, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        config_host_look_up(&lookups[i]);
    }
}

/* After lookups in IPv4, change to IPv6 if the rule in host_names.h says so. */
static void consider_ipv6(struct host_lookup *lookups, uint32_t count, struct host_search search)
{
    struct nic_address addresses[NODES_MAX];
    int errors[NODES_MAX];
    uint32_t counts[NODES_MAX];
    uint32_t with_ipv4 = 0;
    bool is_denied = false;
    for (uint32_t i = 0; i < count; i++) {
        addresses[i] = lookups[i].node->address;
        errors[i] = lookups[i].node->host_error;
        counts[i] = lookups[i].node->host_address_count;
        with_ipv4 |= (uint32_t)(addresses[i].port != 0) << i;
        is_denied = is_denied || is_denial(errors[i]);
    }
    if (!is_denied || __builtin_popcount(with_ipv4) > 1) {
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        lookups[i].node->address = (struct nic_address){0};
        lookups[i].family = IP_V6_ANY;
    }
    search.run(lookups, count);
    uint32_t with_ipv6 = 0;
    for (uint32_t i = 0; i < count; i++) {
        with_ipv6 |= (uint32_t)(lookups[i].node->address.port != 0) << i;
    }
    bool keeps_ipv4 = __builtin_popcount(with_ipv6) <= __builtin_popcount(with_ipv4);
    for (uint32_t i = 0; i < count; i++) {
        struct config_node *node = lookups[i].node;
        const struct nic_address unused = keeps_ipv4 ? node->address : addresses[i];
        node->has_both_families =
            ((with_ipv4 & with_ipv6) >> i & 1) != 0 && !ip_is_loopback(unused.ip);
        if (keeps_ipv4) {
            node->address = addresses[i];
            node->host_error = errors[i];
            node->host_address_count = counts[i];
        }
    }
}

int config_host_resolve_all(struct config *config,
                            const char *path,
                            struct host_search search,
                            struct fault *fault)
{
    struct host_lookup lookups[NODES_MAX];
    uint32_t count = 0;
    const struct ip_address family = config_host_family(config);
    for (struct config_node *node = config->nodes; node < config->nodes + config->node_count;
         node++) {
        if (node->host[0] != '\0' && node->address.port == 0) {
            node->has_both_families = false;
            lookups[count++] =
                (struct host_lookup){node, search.list, ip_is_set(family) ? family : HOST_ANY_IPV4};
        }
    }
    search.run(lookups, count);
    if (!ip_is_set(family)) {
        consider_ipv6(lookups, count, search);
    }
    return check_addresses(config, path, fault);
}

void config_host_fault(const struct config *config,
                       const struct config_node *node,
                       struct fault *fault)
{
    ASSERT(node->host_error != 0);
    if (config_host_is_group(node->host)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.20s, line %u of the configuration, is a multicast or broadcast address. Give "
                  "[node %u] an address of its machine",
                  node->host, node->address_line, node->id);
        return;
    }
    const struct ip_address family = config_host_family(config);
    char among[sizeof " in IPv4, which the other nodes use"] = "";
    if (ip_is_set(family)) {
        (void)snprintf(among, sizeof among, " in %s, which the other nodes use",
                       ip_family_name(family));
    }
    fault_set(
        fault, node->host_error == EAI_AGAIN ? FAULT_UNAVAILABLE : FAULT_ENVIRONMENT,
        "the host %.100s of [node %u], line %u of the configuration, is not found%s: %s. Check "
        "it with `getent ahosts%s %.100s`; a host in /etc/hosts needs no name server",
        node->host, node->id, node->address_line, among, gai_strerror(node->host_error),
        !ip_is_set(family) ? ""
        : ip_is_v6(family) ? "v6"
                           : "v4",
        node->host);
}

int config_host_check_self(const struct config *config,
                           const struct config_node *self,
                           struct fault *fault)
{
    if (self->address.port == 0) {
        config_host_fault(config, self, fault);
        return -EDESTADDRREQ;
    }
    if (self->host[0] == '\0' || !ip_is_loopback(self->address.ip)) {
        return 0;
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct nic_address other = config->nodes[i].address;
        if (other.port != 0 && !ip_is_loopback(other.ip)) {
            char text[IP_TEXT_BYTES];
            fault_set(
                fault, FAULT_ENVIRONMENT,
                "this machine's host name %.100s, line %u of the configuration, has the address "
                "%s here, which node %u cannot reach: write the machine's address on the "
                "network in /etc/hosts",
                self->host, self->address_line, ip_text(self->address.ip, text),
                config->nodes[i].id);
            return -EHOSTUNREACH;
        }
    }
    return 0;
}

int config_host_check_family(const struct config_node *self,
                             enum nic_kind kind,
                             struct fault *fault)
{
    char text[NIC_ADDRESS_BYTES];
    const struct nic_address own = config_listen_address(self, kind);
    if (kind != NIC_UDP && (ip_is_v6(own.ip) || ip_is_v6(self->address.ip))) {
        fault_set(
            fault, FAULT_USAGE,
            "[node %u] has the IPv6 address %s, but the port `%s` has only IPv4. Use the port "
            "`udp`, or IPv4 addresses",
            self->id, nic_address_text(ip_is_v6(own.ip) ? own : self->address, text),
            nic_kind_name(kind));
    } else if (!ip_is_any(own.ip) && !ip_same_family(own.ip, self->address.ip)) {
        fault_set(fault, FAULT_USAGE,
                  "[node %u] has an %s address, so it cannot reach the other nodes from `listen = "
                  "%s`. Use an address of that family, or 0.0.0.0 for all",
                  self->id, ip_family_name(self->address.ip), nic_address_text(own, text));
    } else {
        return 0;
    }
    return -EAFNOSUPPORT;
}

bool config_resolve_address(const char *text, struct nic_address *address)
{
    char plain[CONFIG_HOST_BYTES + 8];
    char host[CONFIG_HOST_BYTES];
    struct nic_address found = {0};
    if (!ascii_text(text, plain, sizeof plain)) {
        return false;
    }
    if (config_parse_address(plain, address)) {
        return true;
    }
    if (!config_host_parse(plain, host, &found.port) ||
        config_host_resolve(host, IP_NONE, &found.ip) != 0) {
        return false;
    }
    *address = found;
    return true;
}
