/* node.h: one node of a cluster, which `thole start` runs: its port, its disk, its replica and the
 * poll loop. It must not know flags, signals or terminals.
 */
#ifndef ENGINE_NODE_NODE_H
#define ENGINE_NODE_NODE_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/config/config.h"
#include "engine/node/peer_hosts.h"
#include "engine/node/poll_loop.h"
#include "engine/replica/replica.h"
#include "net/capture.h"
#include "net/kernel/capture_file.h"
#include "net/nic.h"
#include "storage/disk.h"
#include "storage/disks/disk_slow.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define NODE_GROUP 0u /* A node has one group. */

struct node_config {
    const struct config *cluster;
    const struct config_node *self; /* One of cluster->nodes. */
    const char *log_path;           /* A formatted log; not used in memory mode. */
    uint64_t store;                 /* Random: the store id of the log in memory mode. */
    uint64_t seed;                  /* Random: for the election timeouts. */
    enum idle_mode idle;
    int cpu;                     /* -1: not pinned. */
    const struct nic_spec *spec; /* Not NIC_RING, which joins nodes of one process. */
    struct capture_file *pcap;   /* An open file for all packets; NULL: no capture. */
    uint32_t eal_argc;           /* Arguments for DPDK, verbatim; none with NIC_UDP. */
    char *const *eal_argv;
    const struct disk_slow_settings *slow; /* Delays for tests; NULL: none. Borrowed. */
    bool posix;                            /* Use a disk without io_uring. */
    enum wal_accept accept;                /* struct replica_config */
    bool verbose;                          /* Print the memory table. */
    /* Called on the loop's thread when one of these has changed: node_failure(), node_missing(),
     * node_print_low_mtu_peers(), or node_is_repairing() to false. May be NULL. */
    void (*look)(void);
    /* Called on the thread of node_start() about once a millisecond while the log is read, with the
     * number of bytes read so far. Returns true to cancel the start. */
    bool (*opening)(uint64_t read_bytes);
    /* A system call for the disk has blocked the loop's thread for DISK_DEAD_NS and may never
     * return. This must end the process. Called by node_start(), node_watch() and node_stop(). */
    void (*stuck)(const struct node_config *config);
};

#define NODE_FACTS_MAX 6u
_Static_assert(NODE_FACTS_MAX <= REPLICA_PORT_FACTS_MAX, "a replica reports them");

struct node {
    struct node_config config;
    uint32_t fact_count;
    struct wire_item facts[NODE_FACTS_MAX]; /* About the port; they point to the texts below. */
    char fact_texts[NODE_FACTS_MAX][STATS_TEXT_MAX + 1];
    struct mem mem;
    struct nic *nic;
    struct capture *capture;  /* Of the port; NULL: none. */
    struct disk *disk;        /* NULL after the loop's thread has closed it. */
    struct disk *opened_disk; /* The same for other threads; valid until the memory is closed. */
    struct disk_watch disk_watch;
    struct peer_hosts peer_hosts;
    char address_texts[NODES_MAX][MEMBER_ADDRESS_BYTES]; /* For struct replica_node. */
    struct replica *replica;
    struct poll_loop loop;
    bool started;
    FILE *out;          /* For reports from the loop's thread. */
    uint64_t report_ns; /* When the progress of a repair is reported next. */
    bool has_threshold; /* The replica has a vote threshold. */
    bool is_waiting;    /* As reported last, like `is_removed`; see struct replica_status. */
    bool is_removed;
    bool is_superseded;
    uint64_t snapshots_reported;
    struct replica_dispute dispute; /* As reported last. */
    _Atomic bool repairing;         /* The log is damaged, and the node does not serve yet. */
    _Atomic int failure;            /* 0, or the negative errno of the disk. */
    struct fault fault;             /* The reason, if one is known; written before `failure`. */
    _Atomic raft_set low_mtu_peers; /* Peers that replica_low_mtu_peers() has named so far. */
    raft_set low_mtu_printed;
    _Atomic raft_set missing;                    /* replica_missing() */
    _Atomic uint64_t unopened_stores[NODES_MAX]; /* By slot in the configuration. */
    uint64_t missing_ns;                         /* When `missing` is reported next. */
};

/* Open everything, recover the log and start the poll loop. Blocks during recovery. Lines about the
 * port and the disk go to `out`; the loop's thread writes its reports there later.
 *
 * Returns 0 when the node serves, or repairs its log and will serve then. Otherwise returns a
 * negative errno with `fault` set, and leaves nothing open; -ECANCELED: config->opening() cancelled
 * the start. */
MUST_USE int
node_start(struct node *node, const struct node_config *config, FILE *out, struct fault *fault);

/* The memory that node_start() allocates, which does not grow later. A disk without io_uring needs
 * a few pages more. */
uint64_t node_memory_bytes(const struct config *cluster, const struct config_node *self);

/* The smallest frame with which a node works. A port's MTU must allow it. */
uint32_t node_frame_bytes_min(void);

/* The log is damaged, and the node serves when its peers have sent the missing entries. */
bool node_is_repairing(const struct node *node);

/* 0, or the negative errno of the disk that failed: the replica has stopped. */
int node_failure(const struct node *node);

/* Whether the port works only when it is opened again. If so, `fault` is set. */
bool node_port_has_failed(const struct node *node, struct fault *fault);

/* Whether the port has failed so that node_stop() would never return. */
bool node_port_is_blocked(const struct node *node);

/* Print which peers the largest frames do not reach, each once, and the remedy. */
void node_print_low_mtu_peers(struct node *node, FILE *out);

/* Check whether the disk blocks the loop's thread. Call this at least once a second. */
void node_watch(struct node *node);

/* Before the cluster's first commit: voters that are silent. If the caller finds that the log of
 * one was never opened, it passes that log's store id to node_note_unopened(), and the cluster
 * begins without that voter. */
raft_set node_missing(const struct node *node);
void node_note_unopened(struct node *node, uint8_t id, uint64_t store);

/* Stop cleanly and close everything. Takes at most POLL_LOOP_STOP_NS, or longer if the disk hangs.
 * The port's counters go to `counters_out`. */
void node_stop(struct node *node, FILE *counters_out);

#endif
