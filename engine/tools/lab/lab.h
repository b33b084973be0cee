/* lab.h: a test cluster on one machine. Each node, and the clients, have a host of their own; a
 * bridge joins the hosts.
 *
 *     host n1   [eth0] -- [n1]   \
 *     host n2   [eth0] -- [n2]    br0 in the switch's namespace, which also injects the faults:
 *     host home [eth0] -- [home] /    they affect sockets and raw ports in the hosts alike
 *
 * A host is a network namespace without a name. One process, the keeper, holds them by descriptors.
 * It is the first process of a PID namespace in which the nodes run: when it ends, for any reason,
 * the kernel ends the nodes and removes the network, so a crash leaves only files. Without
 * privilege everything is in a user namespace.
 *
 * DIR/lab.json describes the lab for later commands and for other tools:
 *
 *     version         1
 *     boot            the kernel's boot id: after a reboot the lab has ended
 *     user_namespace  whether the lab is in a user namespace, that of /proc/KEEPER/ns/user
 *     spec            of the nodes' ports, e.g. "af_xdp:eth0"; "" without nodes
 *     idle            of the nodes
 *     keeper          {pid, start}; `start` is the start time in /proc/PID/stat, which tells the
 *                     process from a later one with the same pid
 *     switch          {namespace, inode}
 *     hosts           [{name, address, namespace, inode, node}], ascending by address: `namespace`
 *                     is a path for `nsenter --net=PATH`, `inode` its inode, `node` the number of
 *                     the host's node or null. The interface is eth0, the network 10.77.0.0/24. A
 *                     node on a raw port has the address itself. Its kernel has the same host
 *                     number in 10.78.0.0/24, for the lifelines
 *     nodes           [{id, pid, start, said}]: the last process of each node, and the file with
 *                     its output
 *
 * Each command holds a lock on DIR. Nothing here is on the data path.
 */
#ifndef ENGINE_TOOLS_LAB_LAB_H
#define ENGINE_TOOLS_LAB_LAB_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/limits.h"
#include "engine/os/process.h"
#include "net/spec.h"

#include <limits.h>
#include <stdint.h>

/* A host's port of the bridge has its name. */
constexpr uint32_t LAB_NAME_BYTES = INTERFACE_NAME_BYTES;
constexpr uint32_t LAB_ADDRESS_BYTES = 16;
constexpr uint32_t LAB_NAMESPACE_BYTES = 64;
constexpr uint32_t LAB_KEEPER_FD = 10; /* The keeper's descriptor of host 0; host i has 10 + i. */
constexpr uint32_t LAB_PORT = 7001;
#define LAB_HOME "home" /* The clients' host. */
constexpr uint32_t LAB_SWITCH = UINT32_MAX;

/* The address of node 1; those of the other nodes follow. */
constexpr uint32_t LAB_FIRST_IPV4 = 10u << 24 | 77u << 16 | 1u;

/* The address of the kernel beside a node on a raw port, by the node's number. */
#define LAB_KERNEL_ADDRESS "10.78.0.%u"

struct lab_host {
    char name[LAB_NAME_BYTES];
    char address[LAB_ADDRESS_BYTES];
    uint32_t node;  /* 0: none. */
    uint64_t inode; /* Of the namespace. */
};

enum lab_life {
    LAB_NONE, /* Never created, or ended by `lab down`. */
    LAB_DEAD, /* The keeper has ended without it: only files are left. */
    LAB_ALIVE,
};

struct lab {
    char dir[PATH_MAX]; /* Absolute. */
    int dir_fd;         /* Locked. -1: closed. */
    enum lab_life life;
    bool user_namespace;
    char spec[NIC_SPEC_BYTES];
    char idle[LAB_NAME_BYTES];
    struct process_id keeper;
    uint64_t switch_inode;
    uint32_t host_count;
    struct lab_host hosts[LAB_HOSTS_MAX];
    uint32_t queue_count; /* Of every interface; 0: the kernel's default. Only `lab up` knows it. */
    uint32_t node_count;
    struct process_id nodes[VOTERS_MAX]; /* Of node i + 1. */
};

/* Lock DIR and read lab.json if it exists. Returns 0, or -errno with the fault set. */
MUST_USE int lab_open(struct lab *lab, const char *dir, struct fault *fault);

/* Likewise, and fail unless the lab is alive. */
MUST_USE int lab_open_running(struct lab *lab, const char *dir, struct fault *fault);

/* Unlock DIR; the lab continues. */
void lab_close(struct lab *lab);

/* Write lab.json. Returns 0, or -errno with the fault set. */
MUST_USE int lab_save(const struct lab *lab, struct fault *fault);

/* The path of a file in DIR; `number` replaces "%u" in its name. */
void lab_path(const struct lab *lab, const char *name, uint32_t number, char path[PATH_MAX]);

/* Find a host by its name or by the number of its node. Returns 0 with its place in hosts[], or
 * -EINVAL. */
MUST_USE int
lab_find_host(const struct lab *lab, const char *word, uint32_t *place, struct fault *fault);

/* The path of the namespace of a host, or of LAB_SWITCH, for setns(2) and nsenter(1). */
void lab_namespace(const struct lab *lab, uint32_t host, char path[LAB_NAMESPACE_BYTES]);

/* ---- keeper.c ---- */

/* Create the keeper and a namespace for each host in `lab`; sets lab->keeper and the inodes. With
 * `tied` the keeper ends when this process does. Returns 0, or -errno with the fault set, which
 * names the setting of this machine that forbids it. */
MUST_USE int keeper_start(struct lab *lab, bool tied, struct fault *fault);

/* Kill the keeper; the kernel then ends the nodes and removes the network. */
void keeper_end(const struct lab *lab);

/* ---- end.c ---- */

/* Stop the nodes cleanly, kill all other processes at the hosts except this one and its ancestors,
 * and end the keeper. Then delete lab.json. The nodes' files and cluster.ini stay. If the keeper
 * has already ended, only delete lab.json. */
void lab_end(struct lab *lab);

/* Check that DIR holds no cluster that a lab did not create: neither another cluster.ini, nor logs
 * without one. Returns 0, or -errno with the fault set. */
MUST_USE int lab_check_files(const struct lab *lab, struct fault *fault);

/* After lab_end(): delete the files that `lab up` and the nodes created, and DIR if it is empty
 * then. Returns 0, or -errno with the fault set. */
MUST_USE int lab_remove_files(const struct lab *lab, struct fault *fault);

#endif
