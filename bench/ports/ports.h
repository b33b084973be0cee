/* ports.h: the network ports of a benchmark: those of several nodes and a client, or one port.
 *
 * One spec describes all ports of a cluster. `ring` and `udp` (kernel sockets on loopback) need
 * nothing else. `af_packet` and `af_xdp` alone use virtual NICs, created for this run
 * (bench/ports/veth.h). With a device they use one existing interface for each port: for
 * `af_packet:veth%d` the nodes have veth1, veth2 and so on, and the client has veth0. This module
 * must not know replicas or floors.
 */
#ifndef BENCH_PORTS_PORTS_H
#define BENCH_PORTS_PORTS_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/keys/port_keys.h"
#include "engine/node/poll_loop.h"
#include "engine/tools/common/option.h"
#include "net/kernel/xdp_mode.h"
#include "net/nic.h"
#include "net/spec.h"

#include <stdint.h>

#define PORTS_FORM                                                                                 \
    "ring, udp, af_packet or af_xdp (virtual NICs of its own), or with one interface a port, "     \
    "where %d is 1 and up for the nodes and 0 for the client: af_packet:IF%d, af_xdp:IF%d"

/* The spec of several ports. */
struct ports_spec {
    struct nic_spec spec; /* Its device contains %d. */
    bool makes_nics;
    char text[NIC_SPEC_BYTES]; /* As the user wrote it. */
};

/* Returns false for a text of another form than PORTS_FORM. */
MUST_USE bool ports_spec_parse(const char *text, struct ports_spec *spec);

struct ports_config {
    const struct ports_spec *spec;
    uint32_t node_count; /* The client has one more port. */
    uint32_t set_count; /* Such sets that the process opens; 0: one. Only ring and udp have more. */
    uint32_t slots;     /* Frames that can wait at one port of a ring; 0: the default. */
    uint32_t frame_bytes_min;
    struct option_words eal; /* For DPDK, unchanged. */
};

struct ports {
    struct nic_spec spec;
    uint32_t count;
    uint32_t open_count;
    bool is_channel;
    struct nic *nics[VOTERS_MAX + 1];  /* The last one is the client's. */
    struct nic *keyed[VOTERS_MAX + 1]; /* The same after ports_give_keys(). A floor has no keys. */
    struct nic_address addresses[VOTERS_MAX + 1];
    struct mem mem; /* Of sockets. */
    uint64_t bytes; /* Memory of all ports. */
};

/* Open all ports, before any thread is created, and wait until they reach each other. Returns 0, or
 * -errno with `fault` set. The caller calls ports_close() in both cases. */
MUST_USE int
ports_open(struct ports *ports, const struct ports_config *config, struct fault *fault);

struct ports_one {
    const struct nic_spec *spec;     /* Not NIC_RING. nullptr: a kernel socket. */
    struct nic_address self;         /* For NIC_UDP, address or port 0: the kernel chooses. */
    const struct nic_address *peers; /* To which it will send, as far as they are known. */
    uint32_t peer_count;
    bool connects; /* A link: the other end listens. */
    uint32_t frame_bytes_min;
    struct option_words eal;
};

/* The same for a single port, ports->nics[0]. */
MUST_USE int
ports_open_one(struct ports *ports, const struct ports_one *config, struct fault *fault);

/* Make an open channel of a shared DPDK port the single port. ports_close() closes it. */
void ports_adopt_channel(struct ports *ports, struct nic *channel);

/* Set keyed[number] to that port with the keys of the file, or to the port itself if `path` is
 * nullptr. Returns as above. */
MUST_USE int ports_give_keys(struct ports *ports,
                             uint32_t number,
                             const char *path,
                             struct port_owner owner,
                             struct fault *fault);

/* The same for the nodes and the client of ports_open(). Unless THOLE_KEYS is set, they get a new
 * key that is in no file. */
MUST_USE int ports_give_all_keys(struct ports *ports, uint64_t cluster, struct fault *fault);

void ports_close(struct ports *ports);

/* Announce the calling thread to DPDK, if the ports use DPDK. */
void ports_enter_thread(const struct ports *ports);

/* Have the thread of a poll loop announce itself to DPDK, if the ports use DPDK. */
void ports_prepare_loop(const struct ports *ports, struct poll_loop_config *config);

/* Start a loop after poll_loop_init(), with one task as set 0. The task waits for ports->nics[0],
 * and for the descriptor `event` unless that is -1. Returns 0, or -errno with `fault` set. */
MUST_USE int ports_start_loop(const struct ports *ports,
                              struct poll_loop *loop,
                              struct poll_loop_task task,
                              int event,
                              struct fault *fault);

/* How often each byte of payload is copied on its way from the sender's memory to the receiver. */
struct ports_copies {
    uint32_t program;
    uint32_t driver;
    uint32_t kernel;
};

/* Returns false if that is not known for this port. */
MUST_USE bool ports_copies(const struct nic_spec *spec, struct ports_copies *copies);

/* Return the MTU by which the client's port sizes its frames. 0: a ring has none. */
uint32_t ports_mtu(const struct ports *ports);

/* Return the mode of the client's port. Only that of af_xdp can be generic. */
struct xdp_mode ports_xdp_mode(const struct ports *ports);

/* Return the MTU of the route to 127.0.0.1, or 0 if there is none. */
uint32_t ports_loopback_mtu(void);

/* Whether this machine has the address. */
bool ports_address_is_local(struct nic_address address);

#endif
