/* host_names.h: resolves the host names in a configuration to IPv4 addresses. Parsing does not do
 * that; config_load() calls config_host_resolve_all() after it. */
#ifndef ENGINE_CONFIG_HOST_NAMES_H
#define ENGINE_CONFIG_HOST_NAMES_H

#include "engine/config/config.h"

/* Resolves a host name. Returns 0 and sets the address, or returns an error of getaddrinfo().
 * `known` is the last known address, or 0. If the host has several addresses, that one is kept
 * while it is among them. */
typedef int (*config_host_resolver)(const char *host, uint32_t known, uint32_t *ipv4);

/* The same through getaddrinfo(), which uses /etc/hosts, DNS or what else the system is configured
 * for. Blocks. Of several addresses it chooses the lowest one, so that all nodes choose the same.
 * It chooses a loopback address only if there is no other. */
MUST_USE int config_host_resolve(const char *host, uint32_t known, uint32_t *ipv4);

struct host_lookup {
    struct config_node *node;
    config_host_resolver resolve;
};

/* Set the node's address or its host_error. */
void config_host_look_up(const struct host_lookup *lookup);

/* Two ways to do that for several nodes. The library starts no threads, so it uses the first. */
void config_hosts_in_turn(struct host_lookup *lookups, uint32_t count);
void config_hosts_side_by_side(struct host_lookup *lookups, uint32_t count);

struct host_search {
    config_host_resolver resolve;
    void (*run)(struct host_lookup *lookups, uint32_t count);
};

/* The body of config_load() and config_load_generated(). `origin` may be NULL. */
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
void config_host_fault(const struct config_node *node, struct fault *fault);

/* Check that a node can serve at its own address: its host was found, and does not have a loopback
 * address, which peers on other machines cannot reach. Returns 0, or sets the fault and returns
 * -EDESTADDRREQ for a host that was not found, and -EHOSTUNREACH for a loopback address. */
MUST_USE int config_host_check_self(const struct config *config,
                                    const struct config_node *self,
                                    struct fault *fault);

/* Parse HOST:PORT. Returns false if the text is of another form. */
MUST_USE bool config_host_parse(const char *text, char host[CONFIG_HOST_BYTES], uint16_t *port);

#endif
