/* world.h: paths, disks and clients that a seed draws, and what an ideal sender would get there.
 *
 * The ideal knows the hardware, the documented windows and the cost of random loss. It must not
 * know how any sender chooses its window, its pace or its timeouts.
 */
#ifndef TESTS_SIM_LATENCY_WORLD_H
#define TESTS_SIM_LATENCY_WORLD_H

#include "tests/sim/latency/latency.h"

enum world_disturbance { WORLD_OUTAGE, WORLD_DISKS_STALL, WORLD_FOLLOWER_PAUSES };

struct world {
    uint32_t node_count;
    uint32_t writer_count;
    uint32_t reader_count;
    uint32_t record_bytes;
    uint64_t poll_gap_ns; /* Of all clients; 0: they poll whenever there is work. */

    struct sim_bottleneck bottleneck;
    uint64_t link_bits_per_s; /* At least the rate of the bottleneck. */
    uint64_t flow_bits_per_s; /* The cap of each flow, which only sites have. */
    uint32_t ring_frames;
    uint32_t loss_ppm;
    uint64_t client_trip_ns;
    uint64_t node_trip_ns;
    uint64_t far_trip_ns; /* To one follower; 0: it is as near as the others. */

    uint64_t write_ns;
    uint64_t read_ns;
    uint64_t disk_bytes_per_s;
    uint64_t disk_requests_per_s; /* 0: no cap. */
    struct sim_quota pauses;      /* Of all nodes at once, ... */
    bool pauses_disks;            /* ... or of their disks. */
    enum world_disturbance disturbance;
};

/* What all writers, or all readers, can get together. */
struct ideal {
    double records_per_s;
    const char *limit; /* What sets that rate. */
    /* The unit in which a run waits and measures: at least a round trip, with time for a few
     * frames of each client. */
    uint64_t round_ns;
    uint64_t
        sample_ns; /* A measurement of this length evens out rounds, pauses and single records. */
};

/* world.c */
struct world world_draw(struct prng *prng);
void world_print(const struct world *world);
void world_apply(const struct world *world, struct sim *sim);

/* ideal.c */
struct ideal ideal_of_writers(const struct world *world);
struct ideal ideal_of_readers(const struct world *world);

/* What one disk writes in full entries. */
double ideal_disk_records_per_s(const struct world *world);

/* How many windows a stream delivers in a second to the farthest follower. */
double ideal_stream_windows_per_s(const struct world *world);

/* The bytes that one of many records takes on the wire. */
double ideal_wire_bytes(const struct world *world);

#endif
