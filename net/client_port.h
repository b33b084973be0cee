/* client_port.h: how a client chooses a DPDK port, and what libthole-dpdk offers to libthole.
 *
 * A client names its port as a node does (spec.h), with one more option: `,address=A.B.C.D`. This
 * header and its parser need no DPDK.
 */
#ifndef NET_CLIENT_PORT_H
#define NET_CLIENT_PORT_H

#include "engine/base/fault.h"
#include "net/nic.h"
#include "net/spec.h"

#define CLIENT_PORT_VARIABLE "THOLE_NET"

struct client_port_config {
    struct nic_spec spec;
    uint32_t ipv4;
    /* If the port is not open yet, it requests the MAC addresses of these at once. */
    struct nic_address peers[NODES_MAX];
    uint32_t peer_count;
    uint32_t frame_bytes_min;

    /* Only the benchmark sets the rest. */
    uint32_t queue_count;                /* Of the port. 0: one. */
    uint16_t udp_ports[PORT_QUEUES_MAX]; /* The own one of each queue, which a NIC can steer. */
    uint32_t queue;                      /* Of this client. */
    bool owns_queue;                     /* The client gets the queue's own UDP port. */
    uint32_t eal_argc;
    char *const *eal_argv;
};

/* Set `spec` from `text`, and `ipv4` if the text has an address. memif and vhost get a default
 * address if `ipv4` is 0. nullptr and a blank text stand for udp. `source` names the text in
 * messages. Returns 0, or -EINVAL with `fault` set. */
MUST_USE int client_port_parse(const char *text,
                               const char *source,
                               struct client_port_config *config,
                               struct fault *fault);

/* Whether the text chooses no port. */
bool client_port_is_blank(const char *text);

/* The type of shared_port_open(), which net/dpdk/client/shared_port.h describes. */
typedef int (*client_port_opener)(struct nic **nic,
                                  const struct client_port_config *config,
                                  struct fault *fault);

/* The only symbol of libthole-dpdk. The two libraries share structs that may change with every
 * version, so they must have the same. `version` stays the first member. */
struct client_port_library {
    const char *version;
    client_port_opener open;
};
extern const struct client_port_library thole_dpdk_library;

#endif
