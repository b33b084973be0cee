/* appender.h: the client of a failover run: appends an open loop of records, and reads them back.
 *
 * It uses the public library with its defaults for retries and for the search of the leader, so the
 * run measures what an application gets. It must not know faults or processes.
 */
#ifndef BENCH_FAILOVER_APPENDER_H
#define BENCH_FAILOVER_APPENDER_H

#include "bench/failover/ledger.h"
#include "bench/failover/tail.h"
#include "bench/load/load.h"
#include "bench/load/watcher.h"
#include "bench/verify/own_records.h"
#include "engine/base/fault.h"
#include "engine/raft/quorum.h"

#include <signal.h>

struct appender_config {
    const char *path; /* Of the cluster's configuration. */
    uint32_t group;
    raft_set nodes;         /* From which the records are read back. */
    bool is_shared;         /* The log may have records of other clients. */
    struct own_records own; /* With `is_shared`. */
    uint64_t rate_per_s;
    uint32_t record_bytes;
    uint64_t timeout_ns; /* A record without an answer for this long ends the run. */
    uint64_t seed;
    const volatile sig_atomic_t *interrupted;
};

/* Too large for the stack. */
struct appender {
    struct appender_config config;
    struct thole *client;
    struct tail tail; /* It is polled together with the load. */
    struct mem mem;
    struct load load;
    struct ledger ledger;
    struct watcher watcher;
    struct pauses pauses;
    struct pauses_list paused;      /* In this repetition. Their sum is in the load's effect. */
    uint64_t watched_ns;            /* The last reading of the clock that `pauses` knows. */
    struct verify logs[VOTERS_MAX]; /* Of `nodes`, by ascending id. */
    uint8_t payload[RECORD_BYTES_MAX];
    uint64_t acked_offset;  /* The highest one that an acknowledgement has named. */
    uint64_t unread_offset; /* Where the records of this repetition begin. */
    uint64_t read_end;      /* The offset behind the last record that was read. */
    struct fault failure;   /* Of a callback. */
};

/* The functions with a fault return 0, or -errno with `fault` set. */

/* Call appender_close() also after a failure. */
MUST_USE int
appender_open(struct appender *appender, const struct appender_config *config, struct fault *fault);
void appender_close(struct appender *appender);

/* Start the schedule of a repetition, and watch for pauses of the machine until appender_end(). */
void appender_begin(struct appender *appender);
void appender_end(struct appender *appender);

/* Append the records that become due for this time. */
MUST_USE int appender_run_for(struct appender *appender, uint64_t length_ns, struct fault *fault);

/* The same until the record with this number is acknowledged. */
MUST_USE int appender_run_until(struct appender *appender, uint64_t number, struct fault *fault);

/* The same until the tail has all records that are acknowledged now, and at least one. */
MUST_USE int appender_await_tail(struct appender *appender, struct fault *fault);

/* Wait until all appended records are acknowledged. A caller that is about to block does so first,
 * or its own delay would look like an outage. */
MUST_USE int appender_settle(struct appender *appender, struct fault *fault);

/* After appender_settle(): read the records of the repetition from every node, and compare them
 * with the ledger. `errors` is the sum over the nodes. */
MUST_USE int
appender_verify(struct appender *appender, struct verify_result *errors, struct fault *fault);

#endif
