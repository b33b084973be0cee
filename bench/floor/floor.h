/* floor.h: the commit floor: what a durable commit costs on this machine without the engine.
 *
 * The floor uses the threads, CPUs, ports, idle policy, frame sizes, write sizes and schedule of
 * the run, but no Raft, log or checksums. Its unit is a *round*, the counterpart of an entry:
 *
 *     node 1          collects requests as the engine's commit gate does, writes the round, and
 *                     forwards it
 *     other nodes     write it on arrival, and acknowledge when the write is durable
 *     node 1          replies to the requests at the completion that makes a quorum
 *
 * So the result is a distribution of whole rounds, not a sum of medians.
 *
 * The nodes in this process share one struct floor. A node in a process of its own
 * (bench/floor/floor_nodes.h) has a struct floor to itself, and node 1 learns from FLOOR_BEGIN
 * frames what to measure. The floor must not know replicas.
 */
#ifndef BENCH_FLOOR_FLOOR_H
#define BENCH_FLOOR_FLOOR_H

#include "bench/floor/floor_disk.h"
#include "bench/load/load.h"
#include "engine/base/fault.h"
#include "engine/base/histogram.h"
#include "engine/base/mem.h"
#include "engine/node/poll_loop.h"
#include "net/nic.h"

#include <stdbool.h>
#include <stdint.h>

#define FLOOR_REQUESTS_MAX LOAD_OUTSTANDING_MAX
#define FLOOR_ROUND_NS     100000000u /* A round that takes longer has lost a frame, and ends. */
#define FLOOR_WAIT_NS                                                                              \
    10000000u /* Longest wait of a loop, which poll_loop_select() cannot wake.                     \
               */
#define FLOOR_WRITES_MAX (DISK_QUEUE_MAX / 2) /* In flight at one node. */

enum floor_mode {
    FLOOR_COMMIT,    /* Node 1 runs rounds, and answers echoes of the client. */
    FLOOR_DISK,      /* Node 1 writes, one write after the other. */
    FLOOR_PEER_ECHO, /* Node 1 sends echoes to node 2, one after the other. */
};

/* What node 1 measures itself. The client measures the rest. */
struct floor_measured {
    struct histogram write_ns;
    struct histogram peer_echo_ns;
};

struct floor_config {
    uint32_t node_count;
    struct nic *nics[VOTERS_MAX]; /* Of the nodes in this process. */
    struct nic_address addresses[VOTERS_MAX];
    struct nic_address client;       /* Replaced by the sender of a FLOOR_BEGIN. */
    bool durable;                    /* False: no writes, as in memory mode. */
    struct floor_measured *measured; /* The caller's; NULL: allocated from `mem`. */
};

struct floor_request {
    uint64_t first_sequence;
    uint32_t count;
    uint32_t bytes;
};

struct floor_round {
    uint64_t id; /* 0: the slot is free. */
    uint64_t first_request;
    uint32_t request_count;
    uint32_t copies; /* Durable ones. */
    uint64_t began_ns;
};

/* Measures echoes or writes, of which only one at a time is under way. */
struct floor_timer {
    struct histogram *latency;
    uint64_t began_ns; /* 0: none is under way. */
    uint64_t id;       /* Of the last one. */
};

/* Returns false while an earlier one is under way. */
static inline bool floor_timer_begin(struct floor_timer *timer, uint64_t now_ns)
{
    if (timer->began_ns != 0) {
        return false;
    }
    timer->began_ns = now_ns;
    timer->id++;
    return true;
}

static inline void floor_timer_end(struct floor_timer *timer, uint64_t id, uint64_t now_ns)
{
    if (timer->began_ns != 0 && timer->id == id) {
        histogram_record(timer->latency, now_ns - timer->began_ns);
        timer->began_ns = 0;
    }
}

struct floor;

struct floor_node {
    struct floor *floor;
    uint32_t number; /* From 0. */
    struct nic *nic;
    struct floor_disk *disk; /* NULL in memory mode. */
    const char *path;        /* Of a file whose whole length has been written. */
    int event;               /* The caller's eventfd for the disk; -1: none. */
    uint32_t writes_in_flight;
    uint64_t polled_ns;
    bool working; /* The last poll received a frame or left a write in flight. */
};

struct floor {
    struct floor_config config;
    enum floor_mode mode;
    uint32_t write_pages; /* The least that one write has. */
    struct floor_node nodes[VOTERS_MAX];
    uint8_t *payload; /* Of frames and writes: ENTRY_BYTES_MAX arbitrary bytes. */
    /* The rest is node 1's. */
    struct floor_request *requests; /* Slot = number & (FLOOR_REQUESTS_MAX - 1). */
    uint64_t request_head;          /* The first that is in no round yet. */
    uint64_t request_tail;
    struct floor_round rounds[UNCOMMITTED_MAX]; /* Slot = id % UNCOMMITTED_MAX. */
    uint64_t last_round;
    uint64_t begin_id; /* Of the last FLOOR_BEGIN. */
    struct floor_timer write;
    struct floor_timer peer_echo;
};

uint64_t floor_memory_bytes(void);
void floor_init(struct floor *floor, struct mem *mem, const struct floor_config *config);

/* The task that polls a node. */
struct poll_loop_task floor_task(struct floor_node *node);

/* Forget what was under way, and measure something else. Only while no node is polled, or on the
 * thread that polls node 1. */
void floor_begin(struct floor *floor, enum floor_mode mode, uint32_t write_pages);

/* The client's side: it sends the records of a load, and echoes. */
struct floor_client {
    struct nic *nic;
    struct nic_address leader; /* Node 1. */
    struct load *load;
    uint32_t record_bytes;  /* Payload of one record. */
    const uint8_t *payload; /* ENTRY_BYTES_MAX arbitrary bytes. */
    struct floor_timer echo;
    uint64_t begin_id; /* Of the last FLOOR_BEGIN. */
    bool begun;        /* Node 1 has confirmed it. */
};

/* A load_send function; `context` is the struct floor_client. */
void floor_client_send(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns);

/* Receive what has arrived. Returns the number of frames. */
uint32_t floor_client_poll(struct floor_client *client, uint64_t now_ns);

/* The floor has no window and repeats no frame. Return how many of a load's outstanding records it
 * keeps under way, and their frames, which are at most CLUSTER_FRAMES_MAX. */
uint32_t floor_outstanding_max(uint32_t outstanding_max, uint32_t record_bytes);
uint32_t floor_frames_max(uint32_t outstanding_max, uint32_t record_bytes);

/* Send one echo, unless one is under way. */
void floor_client_echo(struct floor_client *client, uint64_t now_ns);

/* Have node 1, in a process of its own, call floor_begin(). The caller repeats this with the same
 * `client->begin_id` until `client->begun`; node 1 begins once. */
void floor_client_begin(struct floor_client *client, enum floor_mode mode, uint32_t write_pages);

#endif
