/* client_sender.h: the sender to thole: writers of the library, each with a port and a
 * session of its own.
 *
 * A writer repeats requests and finds the leader, so the load sees only the final outcome of each
 * record. Records for which no writer has room wait here, and the time in both places counts as
 * response time. A writer that has stopped is reopened for the next record. Of several writers,
 * only those are polled that have new records, frames or a timer that is due.
 */
#ifndef BENCH_SYSTEMS_CLIENT_SENDER_H
#define BENCH_SYSTEMS_CLIENT_SENDER_H

#include "bench/load/offset_span.h"
#include "bench/load/turns.h"
#include "bench/run/run.h"
#include "bench/systems/early_records.h"
#include "bench/verify/own_records.h"
#include "engine/client/thole_embed.h"

/* Records that are appended, or outcomes that are received, at once. */
constexpr uint32_t CLIENT_SENDER_BURST = 256;

struct client_writer {
    struct thole *client;
    uint64_t deadline_ns; /* thole_deadline_ns() after its last poll. */
    bool is_listed;       /* For the next poll. */
    struct early_records early;
};

struct client_sender {
    /* The caller sets these three, and zeroes the rest. */
    struct thole_port port; /* The cluster, and the first port with its keys. */
    struct own_records own; /* Zeros, unless the log is a user's. */
    /* Called four times a second, if it is set. A fault ends the load. */
    int (*check)(struct run *run, struct fault *fault);

    struct run *run;
    uint32_t writer_count;
    struct client_writer writers[LOAD_WRITERS_MAX];
    uint32_t listed_count;
    uint32_t listed[LOAD_WRITERS_MAX];
    uint64_t deadline_ns; /* No writer has an earlier one. */
    struct turns turns;
    uint64_t next_number; /* The load's records from this one on wait for room in a writer. */
    uint32_t pending;     /* Records in the writers. */
    uint64_t progress_ns; /* Of the last commit, or of the first append after a time without any. */
    uint64_t check_ns;
    struct offset_span committed; /* Since the caller last cleared it. */
    uint32_t burst_count;         /* Of `burst`, whose records point into `payloads`. */
    struct client_record burst[CLIENT_SENDER_BURST];
    uint8_t payloads[LARGE_RECORD_BYTES_MAX];
};

/* After run_open_client(): open a writer on each port of the run, and become its sender. Returns 0,
 * or -errno with `fault` set. The caller calls client_sender_close() in both cases. */
MUST_USE int client_sender_open(struct client_sender *sender, struct run *run, struct fault *fault);
void client_sender_close(struct client_sender *sender);

/* Send to this node first. */
void client_sender_set_leader(struct client_sender *sender, uint8_t leader);

/* Print the memory of the run, the library and the verifier to stderr. Returns their bytes. */
uint64_t client_sender_print_memory(const struct client_sender *sender);

/* Add the cluster and the frames to the run's result. */
void client_sender_describe(const struct client_sender *sender);

#endif
