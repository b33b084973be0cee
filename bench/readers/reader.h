/* reader.h: one reader of a run: a thread that follows the log as `thole tail -f` does.
 *
 * It has a socket, a client and a fetch of its own, reads from the leader, and blocks while it
 * waits. A tail reader begins at the end of the log, and measures how late each record arrives. A
 * catch-up reader begins at the start of the log during the load, and measures how fast it reads
 * until that ends. It must not know the other readers.
 */
#ifndef BENCH_READERS_READER_H
#define BENCH_READERS_READER_H

#include "bench/readers/readers.h"
#include "bench/readers/tally.h"
#include "bench/verify/log_client.h"

#include <pthread.h>
#include <stdatomic.h>

constexpr uint32_t READER_DUE_SLOTS = 1u << 20; /* Newest records whose due time is known. */

/* What the sender shares with all readers. */
struct reader_feed {
    /* Constant once a reader has started: */
    struct readers_config config;
    uint64_t first_offset; /* The end of the log before the run. */
    uint64_t catch_up_ns;  /* When the catch-up reader begins, in the time of the measured load. */

    _Atomic uint64_t *due_ns; /* Slot = sequence & (READER_DUE_SLOTS - 1). */
    _Atomic uint64_t due_end; /* The sequence after the newest in `due_ns`; stored before it. */
    _Atomic uint64_t measured_sequence; /* The first after the warm-up; UINT64_MAX: none yet. */
    _Atomic uint64_t base_ns;           /* When the measured load began; 0: it has not. */
    _Atomic bool load_ended;
    _Atomic bool stop;
    pthread_mutex_t lock;
    struct tally settled; /* Acknowledged until the end of the last load. Under `lock`. */
};

struct reader {
    struct reader_feed *feed;
    bool catches_up;
    struct log_client log;
    uint8_t *expected; /* The payload of one record. */
    pthread_t thread;
    bool started;

    /* Any thread may read these: */
    _Atomic uint64_t offset; /* The next to receive. */
    _Atomic bool has_failed;

    /* These belong to the thread until reader_join(): */
    struct fault fault;
    struct tally_reader tally;
    bool is_comparable; /* False: a trim removed records that `tally` does not account for. */
    uint64_t delivered; /* Records, also those of other clients. */
    uint64_t trimmed;   /* Records that a trim removed before it could read them. */
    uint64_t untimed;   /* Records whose due time had left `due_ns`. */
    struct histogram *latency;
    struct result_catch_up catch_up; /* Without `behind`. */
    uint64_t loaded_offset;          /* How far it read while the load ran. */
};

/* Open the socket. The caller has set `feed` and `catches_up`, and zeroed the rest. Returns 0, or
 * -errno with `fault` set. The caller calls reader_close() in both cases. */
MUST_USE int reader_open(struct reader *reader, struct fault *fault);

/* Start the thread, on the CPUs of the caller. Returns as reader_open(). */
MUST_USE int reader_start(struct reader *reader, struct fault *fault);

/* Wait for the thread, if there is one. feed->stop is set. */
void reader_join(struct reader *reader);
void reader_close(struct reader *reader);

#endif
