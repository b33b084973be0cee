/* target.h: another system under the benchmark's load: what the run needs from its client.
 *
 * A target starts the servers of its system, sends records to them without blocking, and reports
 * the answers. It must not know the schedule, the clock of the run or the result. One thread.
 */
#ifndef BENCH_TARGETS_TARGET_H
#define BENCH_TARGETS_TARGET_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/limits.h"

#include <signal.h>
#include <stdint.h>
#include <sys/types.h>

constexpr uint32_t TARGET_TEXT_BYTES = 160;
/* From count(): this time the system cannot tell. */
constexpr uint64_t TARGET_COUNT_UNKNOWN = UINT64_MAX;

constexpr uint32_t TARGET_BATCH_BYTES_MAX = 65536; /* Of the payloads of one batch. */
static_assert(TARGET_BATCH_BYTES_MAX >= RECORD_BYTES_MAX, "a batch holds any record");

/* Consecutive records. Sequences count up from 0. */
struct target_range {
    uint64_t first_sequence;
    uint32_t count;
};

enum target_storage {
    TARGET_DURABLE, /* An answer waits for flushes. */
    TARGET_EARLY,   /* The servers write files, but no answer waits for a flush. */
    TARGET_MEMORY,  /* The servers need not write. */
};

/* The flag that has chosen a storage other than the default. */
static inline const char *target_storage_flag(enum target_storage storage)
{
    return storage == TARGET_EARLY ? "--ack early" : "--durability memory";
}

struct target_config {
    const char *system;   /* The name of its kind. */
    const char *folder;   /* For the servers' data and messages. It exists and is empty. */
    const char *argument; /* What follows the name and a colon in --target; nullptr: nothing. */
    uint32_t node_count;
    uint32_t record_bytes;
    uint32_t outstanding_max; /* Records in flight at once. */
    uint32_t writer_count;    /* Connections that share them; 1: as many as suit the system. */
    enum target_storage storage;
    const volatile sig_atomic_t *interrupted;
    /* Receives the answer to records. `acknowledged` is false if the system refused them. */
    void (*answered)(void *context, struct target_range range, bool acknowledged);
    void *context;
};

/* The most records that one message may carry: a writer's share of those in flight. */
static inline uint32_t target_writer_share(const struct target_config *config)
{
    return (config->outstanding_max + config->writer_count - 1) / config->writer_count;
}

/* The first member of each kind's own state. */
struct target {
    const struct target_ops *ops;
    int descriptor; /* Readable whenever poll() has work; an epoll descriptor for several. */
    uint32_t server_count;
    pid_t servers[VOTERS_MAX];        /* The leader first. */
    char version[TARGET_TEXT_BYTES];  /* Of the system, such as "3.4.23". */
    char settings[TARGET_TEXT_BYTES]; /* What an acknowledgement means there, for the report. */
    char name[TARGET_TEXT_BYTES];     /* Of the system; "": that of its kind. */
};

/* Functions with a fault return 0, or -errno with `fault` set. */
struct target_ops {
    /* Queue a *batch*: records that are due together. Their payloads are adjacent, and are copied.
     */
    void (*send)(struct target *target, struct target_range batch, const uint8_t *payloads);
    /* Write what is queued and report the answers that arrived, without blocking. Fails if a
     * connection or a server is gone. It may call child_has_ended() only after a connection has
     * failed: the proof of durability traces the servers, and a traced server that is stopped looks
     * as if it had ended. */
    int (*poll)(struct target *target, struct fault *fault);
    /* Ask the system how many records it holds. Nothing is in flight. */
    int (*count)(struct target *target, uint64_t *record_count, struct fault *fault);
    /* Stop the servers, wait for them, and free the target. The folder is the caller's. */
    void (*close)(struct target *target);
};

/* Start the servers, wait until they take records, and connect. If this sets `*target`, the caller
 * closes it, also after a failure. */
typedef int
target_open(struct target **target, const struct target_config *config, struct fault *fault);

target_open target_open_etcd;
target_open target_open_redis; /* Also for Valkey. */
target_open target_open_libraft;
target_open target_open_nats;
target_open target_open_exec;

#endif
