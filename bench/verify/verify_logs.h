/* verify_logs.h: reads the logs of a running cluster for the checks of bench/verify/verify.h.
 *
 * It reads the log files if those of a quorum are on this machine and readable. Otherwise it reads
 * the records back from the leader. It begins at the end that the log has when it is opened.
 *
 * Nodes do not wait for it. A file keeps a trimmed entry until the ring wraps over it. What is gone
 * before it was read is skipped, and counted. One thread calls all functions, because a disk
 * belongs to the thread that first reads it. This module must not know the load.
 */
#ifndef BENCH_VERIFY_VERIFY_LOGS_H
#define BENCH_VERIFY_VERIFY_LOGS_H

#include "bench/result/result.h"
#include "bench/verify/log_client.h"
#include "bench/verify/log_file.h"
#include "bench/verify/verify.h"
#include "engine/tools/health/answer.h"

#include <limits.h>
#include <signal.h>

struct verify_logs_config {
    struct verify_config verify; /* With the number of all nodes, and without `quorum`. */
    struct {
        uint8_t id;
        char path[PATH_MAX]; /* Of its log file; empty: it has none on this machine. */
    } nodes[VOTERS_MAX];
    uint64_t retention_bytes; /* 0: the nodes do not trim on their own. */
    const struct config
        *cluster; /* The caller's, to read records back; nullptr: only files count. */
    uint8_t leader;
    /* Get `reachable`, the indexes and end_offset of each node, in the order of `nodes`. */
    void (*status)(void *context, uint64_t timeout_ns, struct node_answer answers[NODES_MAX]);
    void *context;
    const volatile sig_atomic_t *interrupted;
};

/* How far a log is committed. */
struct verify_logs_end {
    uint64_t index;
    uint64_t offset;
};

/* It begins with all members zero. */
struct verify_logs {
    const struct verify_logs_config *config;
    struct verify verify;
    bool reads_back; /* False: it reads files. */
    struct log_client client;
    uint8_t *buffer;                   /* RECOVER_BUFFER_BYTES, to search a file. */
    struct log_file files[VOTERS_MAX]; /* In the order of verify.nodes. */
    uint32_t nodes[VOTERS_MAX];        /* Number of each file's node in the configuration. */
    uint32_t file_count;
    bool complete[VOTERS_MAX]; /* The last reading reached the end of what was committed. */
    bool failed;               /* Nothing more is read; `why` has the reason. */
    char why[RESULT_TEXT_BYTES];
    struct node_answer answers[NODES_MAX]; /* Of the last status. */
    uint32_t reachable_count;              /* In that status, as the next. */
    struct verify_logs_end committed_end;
    struct verify_logs_end read_end; /* At the last reading. */
    uint64_t kept_bytes; /* An entry is readable for this many bytes of log; UINT64_MAX: always. */
};

uint64_t verify_logs_memory_bytes(const struct verify_config *config);

/* Find out what can be read. Returns 0, or -errno with `fault` set. The caller calls
 * verify_logs_close() in both cases. */
MUST_USE int verify_logs_open(struct verify_logs *logs,
                              struct mem *mem,
                              const struct verify_logs_config *config,
                              struct fault *fault);

/* Get the status of the nodes. Returns at least the bytes of log since the last reading. */
uint64_t verify_logs_ask(struct verify_logs *logs, uint64_t timeout_ns);

/* The same, until every node that answers has all acknowledged records and knows their commit. */
void verify_logs_ask_until_even(struct verify_logs *logs);

/* Read up to the last status. logs->verify knows the acknowledgements of all records up to there.
 */
void verify_logs_read(struct verify_logs *logs);

/* Fill in what was verified. A run that could not be verified becomes invalid. */
void verify_logs_finish(struct verify_logs *logs, struct result *result);
void verify_logs_close(struct verify_logs *logs);

#endif
