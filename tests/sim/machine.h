/* machine.h: a simulated machine: its port, its disk, and the node that runs on it. */
#ifndef TESTS_SIM_MACHINE_H
#define TESTS_SIM_MACHINE_H

#include "engine/base/mem.h"
#include "engine/replica/replica.h"
#include "net/nic.h"
#include "storage/disk.h"
#include "tests/sim/bounds.h"

/* Ethernet with preamble and gap, IPv4 and UDP. */
constexpr uint32_t SIM_PACKET_OVERHEAD_BYTES = 66;

/* link.c */
struct sim_frame {
    uint32_t bytes;
    uint16_t from; /* Endpoint. */
    uint16_t to;
    uint16_t from_port;
    bool from_stray; /* The stray node on the host `from` has sent it ... */
    bool to_stray;   /* ... or the one on the host `to` gets it. */
    uint8_t stray_kind;
    uint8_t role; /* Of its sender, once keys.c has opened it. */
    uint64_t sent_ns;
    bool has_passed; /* The bottleneck of its receiver. */
    bool late;
    bool copy;      /* A duplicate, or injected by the unknown sender. */
    uint64_t order; /* Number of the frame on its link. */
    uint8_t data[FRAME_BYTES_MAX];
};

struct sim_nic {
    struct nic nic; /* First member: the shipped code sees only this part. */
    struct sim *sim;
    uint32_t endpoint;
    uint64_t full_until_ns;   /* faults/ports.c: it refuses all frames until then. */
    uint64_t link_free_ns;    /* When its link has sent all frames, if that has a rate. */
    uint64_t outward_free_ns; /* The same for the two directions of its bottleneck. */
    uint64_t inward_free_ns;
    uint64_t to_node_free_ns[SIM_NODES_MAX]; /* And for its flows, if they have a cap. */
    uint64_t from_node_free_ns[SIM_NODES_MAX];
    uint64_t sent_bytes; /* In a timed run, with the headers of the packets. */
    struct nic *top;     /* What its owner uses: this port, or the layer of latency/layers.c. */
    uint32_t rx_head;
    uint32_t rx_count;
    uint32_t rx[SIM_RX_MAX]; /* Slots of `frames`. */
};

/* disk.c: what a page of the disk holds. */
struct sim_page {
    uint64_t mark_position; /* As in struct page_mark. */
    uint32_t term_low;
    bool valid;       /* A whole log page with a valid mark. */
    bool dirty;       /* Written since the disk was zeroed. */
    bool unreadable;  /* Reads fail until the page is written. */
    uint64_t rot_end; /* rot.c: end position of the page that was damaged; 0: none, or rewritten
                         since. */
};

struct sim_io {
    struct disk_io io;
    uint64_t order;
    uint64_t submitted_ns;
    uint32_t crc; /* Of the buffer when the write was submitted. */
    bool used;
};

struct sim_entry {
    uint64_t term;
    uint64_t position;
    uint32_t pages;
    uint32_t header_crc;
};

struct sim_disk {
    struct disk disk; /* First member: the shipped code sees only this part. */
    struct sim *sim;
    uint32_t node;
    uint8_t *image;
    bool blocking;       /* During a start: requests complete at once. */
    int64_t writes_left; /* While blocking: power fails during the last of these writes. Negative:
                            it does not. */
    uint64_t stalled_until_ns;
    uint64_t slow_until_ns; /* Until then each write takes slow_ns longer. */
    uint64_t slow_ns;
    uint64_t free_ns; /* When it has transferred the bytes of all requests, if it has a rate. */
    uint64_t request_free_ns; /* The same for its cap on requests. */
    uint64_t flush_begin_ns;  /* Of the latest flush, which may be still to begin. */
    uint64_t flush_end_ns;
    uint64_t order;
    uint32_t done_count;
    struct disk_done done[DISK_QUEUE_MAX];
    struct sim_io ios[DISK_QUEUE_MAX];
    struct geometry geometry;
    struct superblock superblock; /* The newest valid copy on the disk. */
    struct superblock complete;   /* The newest one of which both copies were written. */
    struct sim_page pages[SIM_DISK_PAGES];
    struct sim_entry entries[SIM_INDEX_MAX]; /* By index: the one written last. */
};

/* The pages of its file; 0: it is not formatted. */
static inline uint64_t sim_disk_page_count(const struct sim_disk *disk)
{
    return (disk->geometry.ring_offset + disk->geometry.ring_bytes) / PAGE_BYTES;
}

/* node.c */
enum sim_node_state { SIM_DOWN, SIM_UP, SIM_REPAIRING, SIM_REFUSED };

struct sim_node {
    struct mem mem;
    uint8_t *memory;
    struct sim_nic nic;
    struct sim_disk disk;
    enum sim_node_state state; /* node_reset() clears the fields from here on. */
    struct replica *replica;
    uint32_t life;
    uint64_t store; /* 0: not formatted yet. */
    uint16_t port;
    uint16_t listed_ports[SIM_NODES_MAX];    /* Its configuration file; 0: that lacks the node. */
    struct raft_configuration configuration; /* After its last poll. */
    uint64_t wake_ns;
    bool wake_is_timer;
    bool crash_now;
    bool stops;           /* An operator stops it cleanly. */
    bool write_failed;    /* A write error was injected since the start. */
    bool discards;        /* Its next start has --discard-damaged. */
    bool damaged;         /* Its log was corrupted or torn at some time. */
    bool decayed;         /* decay.c damaged it: it may never start again. */
    bool rotted;          /* rot.c damaged it: other nodes can repair it. */
    uint64_t evidence_ns; /* When it gets evidence that its leader has ended, ... */
    uint8_t gone;         /* ... and the id of that node; 0: there is no evidence. */
    uint64_t frozen_until_ns;
    int64_t drift_ppm;
    int64_t usual_drift_ppm; /* Unless slow_clock.c slows its clock. */
    uint64_t clock_offset_ns;
    uint64_t opened_ns;
    uint64_t opened_clock_ns; /* The same on its own clock. */
    /* Since the start of this life. */
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t table_index;    /* Entry of the last comparison of its session table. */
    uint64_t first_position; /* Where its log began at its start, or with the last snapshot. */
    uint64_t snapshots_installed;
    uint64_t violations_excused;
    uint32_t writes_until_crash; /* 0: no crash is planned. */
    uint64_t term;
    bool leads;
    uint32_t sent_now[SIM_NODES_MAX]; /* Frames to each node in this poll. */
    /* Since the store was formatted. A promise is a granted vote or an acknowledgement. */
    uint64_t promised_index;      /* Highest entry that it reported as durable. */
    uint64_t acked_index;         /* The same, but a truncation does not lower it. */
    uint64_t promised_term;       /* Term of its latest promise; a lower one must not follow. */
    uint8_t votes[SIM_TERMS_MAX]; /* By term: the node that this store voted for. */
};

static inline bool node_runs(const struct sim_node *node)
{
    return node->state == SIM_UP || node->state == SIM_REPAIRING;
}

#endif
