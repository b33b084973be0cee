/* host_names.h: resolves the host names in a configuration to addresses. Parsing does not do that;
 * config_load() calls config_host_resolve_all() after it.
 *
 * All nodes have addresses of one family. An IP address in the file decides which. Otherwise it is
 * IPv4, unless at most one host has IPv4 and more have IPv6. That one may be the machine's own
 * name, for which /etc/hosts has addresses that the other machines do not find.
 */
#ifndef ENGINE_CONFIG_HOST_NAMES_H
#define ENGINE_CONFIG_HOST_NAMES_H

#include "engine/config/config.h"

constexpr struct ip_address HOST_ANY_IPV4 =
    IP_V4(UINT32_MAX); /* Like IP_V6_ANY, it names a family. */

/* One of these two, for the nodes of a configuration; IP_NONE: no node has an address. */
struct ip_address config_host_family(const struct config *config);

/* The addresses of a host: the lowest first, so that all nodes choose the same, and loopback last.
 */
constexpr uint32_t HOST_ADDRESSES_MAX = 32;
struct host_addresses {
    struct ip_address ips[HOST_ADDRESSES_MAX];
    uint32_t count;
    bool has_known; /* Also beyond the list. */
};

/* Lists a host's addresses in the family of `known`. Returns 0, or an error of getaddrinfo(). */
typedef int
config_host_lister(const char *host, struct ip_address known, struct host_addresses *list);

/* The one that uses /etc/hosts, DNS or what else the system is configured for. Blocks. */
MUST_USE config_host_lister config_host_list;

/* Choose the first of that list, but keep `known` while the host has it. With IP_NONE the addresses
 * of IPv4 count, or those of IPv6 if the host has no others. */
MUST_USE int config_host_resolve(const char *host, struct ip_address known, struct ip_address *ip);

/* Whether the file has no IP address as an `address`, so that lookups decide the family. */
bool config_has_only_hosts(const struct config *config);

/* Whether the hosts of such a file have IPv4 by now; "" ends the list. Blocks. A name server may
 * still deny a new host's IPv4 address while it gives that of IPv6. So a client that has chosen
 * IPv6 asks this before each lookup. */
bool config_hosts_have_ipv4(const char *const hosts[NODES_MAX]);

struct host_lookup {
    struct config_node *node;
    config_host_lister *list;
    struct ip_address family; /* As `known`. */
};

/* Set the node's address or its host_error. */
void config_host_look_up(const struct host_lookup *lookup);

/* Two ways to do that for several nodes. The library starts no threads, so it uses the first. */
void config_hosts_in_turn(struct host_lookup *lookups, uint32_t count);
void config_hosts_side_by_side(struct host_lookup *lookups, uint32_t count);

struct host_search {
    config_host_lister *list;
    void (*run)(struct host_lookup *lookups, uint32_t count);
};

/* The body of config_load() and config_load_generated(). `origin` may be nullptr. */
MUST_USE int config_load_with(struct config *config,
                              const char *path,
                              const char *origin,
                              struct host_search search,
                              struct fault *fault);

/* Like config_load(), but look up no host. */
MUST_USE int config_load_unresolved(struct config *config, const char *path, struct fault *fault);

/* Forget the addresses of all hosts, and look them up side by side. Returns like the next. */
MUST_USE int config_host_resolve_anew(struct config *config, const char *path, struct fault *fault);

/* Resolve the host of every node that has no address yet. A host that is not found keeps the
 * address {0, 0}, to which no port sends. Returns 0, or -EINVAL with the fault set if two nodes
 * have the same address. */
MUST_USE int config_host_resolve_all(struct config *config,
                                     const char *path,
                                     struct host_search search,
                                     struct fault *fault);

/* Whether two different host names have one address. Either the file is wrong, or a name server
 * still repeats an address that has another owner by now. */
bool config_host_may_be_stale(const struct config *config);

/* Set a fault that says why the host of a node was not found, and in which line it is. The code is
 * FAULT_UNAVAILABLE if another attempt may succeed. */
void config_host_fault(const struct config *config,
                       const struct config_node *node,
                       struct fault *fault);

/* Check that a node can serve at its own address: its host was found, and does not have a loopback
 * address, which peers on other machines cannot reach. Returns 0, or sets the fault and returns
 * -EDESTADDRREQ for a host that was not found, and -EHOSTUNREACH for a loopback address. */
MUST_USE int config_host_check_self(const struct config *config,
                                    const struct config_node *self,
                                    struct fault *fault);

/* Check that a port of this kind can serve the family of the node's address, at the node's
 * `listen`. Returns 0, or -EAFNOSUPPORT with the fault set. */
MUST_USE int
config_host_check_family(const struct config_node *self, enum nic_kind kind, struct fault *fault);

/* Whether it is a multicast or broadcast address of IPv4. No node can serve there, but a
 * client can use the other nodes of the file. So it counts as a host name that is never found. */
bool config_host_is_group(const char *host);

/* Parse HOST:PORT. Returns false if the text is of another form. */
MUST_USE bool config_host_parse(const char *text, char host[CONFIG_HOST_BYTES], uint16_t *port);

#endif
