/* floor.h: the commit floor: what a durable commit costs on this machine without the engine.
 *
 * The floor uses the threads, CPUs, ports, idle policy, frame sizes, offloads and schedule of
 * the run, but no Raft, log or checksums. Its unit is a *round*, the counterpart of an entry:
 *
 *     the leader      collects requests while its disk is busy, writes the round, and forwards it
 *     other nodes     write it on arrival, and acknowledge when the write is durable
 *     the leader      replies to the requests at the completion that makes a quorum
 *
 * So the result is a distribution of whole rounds, not a sum of medians.
 *
 * The nodes in this process share one struct floor, and the first one leads. A server
 * (bench/floor/floor_server.h) has a struct floor to itself: it leads the requests that it gets,
 * and follows all other servers. A node keeps nothing about a client between two requests, so any
 * number of clients can measure at once. The floor must not know replicas.
 *
 * Invariant: an answer to a client is no longer than its question. All other frames go to the
 * configured nodes.
 */
#ifndef BENCH_FLOOR_FLOOR_H
#define BENCH_FLOOR_FLOOR_H

#include "bench/floor/floor_disk.h"
#include "bench/floor/floor_frame.h"
#include "bench/load/load.h"
#include "bench/load/port_set.h"
#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/node/poll_loop.h"
#include "net/nic.h"

#include <stdint.h>

constexpr uint32_t FLOOR_REQUESTS_MAX = LOAD_OUTSTANDING_MAX;
#define FLOOR_ROUNDS_MAX FLOOR_WRITES_MAX /* In flight. */
/* A round that takes longer has lost a frame, and ends. */
constexpr uint32_t FLOOR_ROUND_NS = 100'000'000;
/* The longest wait of a loop, which poll_loop_select() cannot wake. */
constexpr uint32_t FLOOR_WAIT_NS = 10'000'000;
constexpr uint32_t FLOOR_WRITES_MAX = DISK_QUEUE_MAX / 2; /* In flight at one node. */
constexpr uint32_t FLOOR_PROBES_MAX = 256; /* Writes and echoes that a leader times at once. */

struct floor_config {
    uint64_t cluster; /* Frames without this id are dropped. */
    uint32_t node_count;
    uint32_t leader;              /* The number of the node that gets the requests. */
    struct nic *nics[VOTERS_MAX]; /* Of the nodes in this process. */
    struct nic_address addresses[VOTERS_MAX];
    uint8_t ids[VOTERS_MAX]; /* Of the cluster's nodes beside them, for a client's messages. */
    uint8_t port_kind;       /* enum nic_kind, for FLOOR_HELLO_REPLY. */
    bool durable;            /* False: no writes, as in memory mode. */
};

struct floor_request {
    uint64_t first_sequence;
    struct nic_address client;
    uint32_t count;
    uint32_t bytes;
    bool joins;
};

struct floor_round {
    uint64_t id; /* 0: the slot is free. */
    uint64_t first_request;
    uint32_t request_count;
    uint32_t record_count;
    uint32_t copies; /* Durable ones. */
    uint64_t began_ns;
};

/* A write or an echo that the leader times for a client. */
struct floor_probe {
    uint64_t id; /* 0: the slot is free. */
    uint64_t question_id;
    struct nic_address client;
    uint64_t began_ns;
};

/* One write, for a probe or for consecutive rounds of one leader. */
struct floor_write {
    uint64_t first_id;
    uint32_t count;
    uint32_t owner;
    uint32_t pages;
};

struct floor;

struct floor_node {
    struct floor *floor;
    uint32_t number; /* From 0. */
    struct floor_link link;
    struct floor_disk *disk;   /* nullptr in memory mode. */
    const char *path;          /* Of a file whose whole length has been written. */
    int event;                 /* The caller's eventfd for the disk; -1: none. */
    struct floor_write queued; /* Until the end of the poll. */
    uint32_t writes_in_flight; /* With that one. */
    uint32_t outstanding;      /* Records without a reply when the latest round began. */
    uint64_t polled_ns;
    uint64_t timed_cookie; /* One write at a time is timed, for the idle policy. */
    uint64_t timed_ns;     /* When that write began; 0: none is in flight. */
    uint64_t write_ns;     /* How long the last one took. */
    bool working;          /* The last poll received a frame or left a write in flight. */
};

struct floor {
    struct floor_config config;
    struct floor_node nodes[VOTERS_MAX];
    uint8_t *payload; /* Of frames and writes: arbitrary bytes. */
    /* The rest is the leader's. */
    struct floor_request *requests; /* Slot = number & (FLOOR_REQUESTS_MAX - 1). */
    uint64_t request_head;          /* The first that is in no round yet. */
    uint64_t request_tail;
    struct floor_round rounds[FLOOR_ROUNDS_MAX]; /* Slot = id % FLOOR_ROUNDS_MAX. */
    uint64_t ended_round;                        /* It and all before it have ended. */
    uint64_t last_round;
    uint64_t payload_bytes;                      /* Received, and in no request yet. */
    struct floor_probe probes[FLOOR_PROBES_MAX]; /* Slot = id % FLOOR_PROBES_MAX. */
    uint64_t last_probe;
};

uint64_t floor_memory_bytes(void);
void floor_init(struct floor *floor, struct mem *mem, const struct floor_config *config);

/* The task that polls a node. */
struct poll_loop_task floor_task(struct floor_node *node);

/* The client's side: it sends the records of a load, and questions, one at a time. The records
 * leave from all ports in turn, in requests no larger than those of the run's writers. */
struct floor_client {
    struct port_set *ports;
    uint32_t next_port;
    uint64_t cluster;
    struct nic_address leader;
    struct load *load;
    uint32_t record_bytes;  /* Payload of one record. */
    uint32_t write_pages;   /* Of a single write that the leader times. */
    bool joins;             /* Runs of frames arrive. */
    const uint8_t *payload; /* ENTRY_BYTES_MAX arbitrary bytes. */
    uint64_t question_id;   /* Of the last question. */
    uint64_t answered_ns;   /* When its answer arrived; 0: not yet. */
    struct floor_frame answer;
};

/* A load_send function; `context` is the struct floor_client. */
void floor_client_send(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns);

/* Receive what has arrived. Returns the number of frames. */
uint32_t floor_client_poll(struct floor_client *client, uint64_t now_ns);

/* The floor has no window and repeats no frame. Return how many of a load's outstanding records it
 * keeps in flight, and their frames, which are at most CLUSTER_FRAMES_MAX. */
uint32_t floor_outstanding_max(uint32_t outstanding_max, uint32_t record_bytes);
uint32_t floor_frames_max(uint32_t outstanding_max, uint32_t record_bytes);

/* Send a question, and set its id. Answers to earlier questions are ignored from now on. */
void floor_client_ask(struct floor_client *client,
                      struct nic_address to,
                      struct floor_frame question);

#endif
