/* host_watch.h: resolves the host names of a configuration again while a program runs.
 *
 * Resolving a name may take many seconds, so a thread of its own does it. That thread ends with the
 * process. The poll loop only collects the results. A node watches the hosts of its peers, also
 * those that only the replicated configuration names. A client watches those of all nodes of its
 * file. Each group of a node has a watch of its own, because a result is collected only once.
 */
#ifndef ENGINE_CONFIG_HOST_WATCH_H
#define ENGINE_CONFIG_HOST_WATCH_H

#include "engine/base/fault.h"
#include "engine/config/config.h"

#include <stdio.h>

struct host_watch;

/* How often a host is resolved. A rise to one of the last two rates causes a lookup at once. The
 * pauses between the following ones grow from 0.1 s to 2 s. */
enum host_watch_rate {
    HOST_WATCH_NEVER,
    HOST_WATCH_SELDOM, /* Every 10 s. */
    HOST_WATCH_OFTEN,
    HOST_WATCH_URGENT, /* The same, with a new sign that the host has moved. */
};

enum host_watch_result {
    HOST_WATCH_PENDING, /* No lookup has had an answer yet, or the thread holds the lock. */
    HOST_WATCH_FOUND,
    HOST_WATCH_NOT_FOUND, /* The system has answered that there is no such host. */
};

/* Call this before a node opens its port. It checks that the node's own host name resolves to an
 * address that its peers can reach, and prepares to watch the hosts of the peers. Peers whose names
 * do not resolve yet are reported to `out`. Returns 0, or -errno with the fault set. */
MUST_USE int host_watch_start(struct host_watch **started,
                              const struct config *config,
                              const struct config_node *self,
                              FILE *out,
                              struct fault *fault);

/* Watch the hosts of all nodes, for a client. Returns 0, or -errno with the fault set. */
MUST_USE int host_watch_follow(const struct config *config, struct fault *fault);

/* The watch of host_watch_follow(). A process has one. */
struct host_watch *host_watch_of_client(void);

/* The name of the host of config->nodes[slot], or nullptr when it is not watched. */
const char *host_watch_name(const struct host_watch *watch, uint32_t slot);

/* Set how often the host of config->nodes[slot] is resolved. Never blocks. */
void host_watch_set_rate(struct host_watch *watch, uint32_t slot, enum host_watch_rate rate);

/* How often a rate has risen or a member has got a new host. A result may follow within moments. */
uint64_t host_watch_hurry_count(const struct host_watch *watch);

/* Whether the host of config->nodes[slot] has a new address since the last call. Never blocks. */
MUST_USE bool
host_watch_collect(struct host_watch *watch, uint32_t slot, struct nic_address *address);

/* Watch the host in `text`, HOST:PORT, for a member of the replicated configuration; any other text
 * ends that. A host that was never found is resolved at once, whatever the rate. `address` is
 * valid with HOST_WATCH_FOUND. Never blocks. */
MUST_USE enum host_watch_result host_watch_member(struct host_watch *watch,
                                                  uint8_t node,
                                                  const char *text,
                                                  enum host_watch_rate rate,
                                                  struct nic_address *address);

#endif
