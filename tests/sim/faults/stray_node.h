/* stray_node.h: a machine that runs the shipped replica under the id of a node, but is not that
 * member of the cluster. mistakes.c starts one at a time. */
#ifndef TESTS_SIM_FAULTS_STRAY_NODE_H
#define TESTS_SIM_FAULTS_STRAY_NODE_H

#include "tests/sim/machine.h"

constexpr uint32_t SIM_TEST_BED_PORT = 20000; /* Of every node in the file of a test bed. */

enum sim_stray_kind {
    SIM_NEW_LOG,     /* A founder that was formatted with its first file. */
    SIM_OLD_MACHINE, /* The last disk of a member that was replaced. */
    SIM_OLD_FOUNDER, /* A disk from the time when the node was the only voter. */
    SIM_TEST_BED,    /* A copy of a disk, with a file that has other addresses. */
    SIM_STRAY_KINDS
};

/* It has no faults, and completes each request at once. */
struct sim_plain_disk {
    struct disk disk; /* First member: the shipped code sees only this part. */
    uint8_t *image;
    uint32_t done_count;
    struct disk_done done[DISK_QUEUE_MAX];
};

enum sim_stray_state { SIM_NO_STRAY, SIM_STRAY_OFF, SIM_STRAY_RUNS };

struct sim_stray_node {
    enum sim_stray_state state;
    enum sim_stray_kind kind;
    uint32_t number; /* Of the node whose id and host it has. */
    uint16_t listed_ports[SIM_NODES_MAX];
    struct raft_configuration configuration; /* The last one on its disk when that was copied. */
    uint64_t highest_index; /* No configuration that it has had has a higher one. */
    uint64_t store;
    struct replica *replica;
    struct mem mem;
    uint8_t *memory;
    struct sim_nic nic;
    struct sim_plain_disk disk;
    uint64_t wake_ns;
    uint64_t isolated_until_ns; /* Until then it exchanges no frames with nodes. */
    uint64_t next_sequence;     /* Of the records that its own clients append. */
    bool has_led;
    uint32_t signs; /* Reports of a later configuration that it was given. */
};

#endif
