/* port_set.h: the ports from which a load is sent, one for each writer, and which have frames.
 *
 * The first port is the caller's. The others are like it: kernel sockets, or endpoints of the same
 * DPDK port. The writers and the floor use the same set, one after the other. It must not know
 * frames. One thread.
 */
#ifndef BENCH_LOAD_PORT_SET_H
#define BENCH_LOAD_PORT_SET_H

#include "bench/load/record_payload.h"
#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/config/config.h"
#include "net/nic.h"

constexpr uint32_t PORT_SET_READY_MAX = 32;

/* All zero is a closed set. */
struct port_set {
    uint32_t count;
    struct nic *nics[LOAD_WRITERS_MAX]; /* A port has its keys; nic_device() is without them. */
    struct mem mem;                     /* Of the sockets. */
    bool has_epoll; /* Otherwise several ports report to `arrivals`, without system calls. */
    int epoll;
    uint32_t cursor; /* The next of `arrivals` to look at. */
    _Atomic bool arrivals[LOAD_WRITERS_MAX];
};

/* Begin a set of one port, which stays the caller's. */
void port_set_init(struct port_set *set, struct nic *first);

/* Add ports that reach the cluster and have its keys, until there are `count`. Those of a DPDK port
 * get a descriptor only if the caller `blocks`. Returns 0, or -errno with `fault` set. The caller
 * calls port_set_close() in both cases. */
MUST_USE int port_set_grow(struct port_set *set,
                           uint32_t count,
                           bool blocks,
                           const struct config *cluster,
                           struct fault *fault);

/* List the numbers of ports that may have frames, without blocking. Returns how many. */
uint32_t port_set_ready(struct port_set *set, uint32_t ready[PORT_SET_READY_MAX]);

/* Return a descriptor that is readable while any port has frames, or -1 if there is none. */
int port_set_descriptor(const struct port_set *set);

/* Return the bytes that all ports have received. */
uint64_t port_set_rx_bytes(const struct port_set *set);

void port_set_close(struct port_set *set);

/* The usual soft limit of 1,024 is too low. If the hard limit is too, opening a socket says so. */
void port_set_raise_descriptor_limit(void);

#endif
