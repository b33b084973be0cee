/* verify.h: compare the logs on disk with the acknowledgements that the client received.
 *
 * The verifier reads each log file through its own descriptor, up to what is durable and committed
 * there, and never asks a replica for a record. It checks that
 *
 *     entries chain, and their marks are valid
 *     offsets are consecutive, and the sequences of each writer of this run rise
 *     every record has the bytes that this run sent
 *     every acknowledged record is at its acknowledged offset in the files of a quorum
 *
 * A sequence is the number that the load gave a record (bench/load/record_payload.h), whatever
 * session carried it.
 *
 * It reads the logs part by part, so they may wrap during a run of any length. Its memory depends
 * on the number of *runs*, that is consecutive acknowledgements, and not of records.
 *
 * In a log that other clients write too (`shared`), their records are only counted, unless one is
 * at an offset that was acknowledged to this run. Where no file can be read, the caller reads the
 * records back through a client and passes them to verify_record().
 */
#ifndef BENCH_VERIFY_VERIFY_H
#define BENCH_VERIFY_VERIFY_H

#include "bench/load/record_payload.h"
#include "bench/result/counts.h"
#include "engine/base/limits.h"
#include "engine/base/mem.h"
#include "engine/base/portion.h"
#include "storage/disk.h"
#include "storage/recovery/scan.h"

#include <stdint.h>

constexpr uint32_t VERIFY_CHUNK_BYTES = 1024u * 1024u;
constexpr uint32_t VERIFY_WHY_BYTES = 256;

struct verify_config {
    uint32_t node_count;
    uint64_t cluster;
    uint64_t payload_seed;
    uint32_t record_bytes;
    bool has_writers; /* Several writers, whose acknowledgements form many short runs. */
    bool shared;      /* Other clients may append to the same log. */
    uint32_t quorum;  /* Files that must have a record; 0: a majority of node_count. */
};

struct verify_log {
    struct disk *disk; /* The caller's. */
    uint64_t store;
    struct geometry geometry;
    struct log_start from; /* The first entry to read. */
};

/* Consecutive sequences that were acknowledged at consecutive offsets. */
struct verify_acks {
    uint64_t first_sequence;
    uint64_t first_offset;
    uint32_t count;
};

/* The same, while the logs are compared with them. */
struct verify_run {
    uint64_t first_sequence;
    uint64_t first_offset;
    uint32_t count;
    bool closed;                  /* It does not grow any more: a scan may have passed it. */
    uint32_t missing[VOTERS_MAX]; /* Records that each file does not have at their offset. */
};

struct verify_node {
    bool dropped; /* Its file is not read any further. */
    struct scan scan;
    struct record_scan *records;
    uint64_t next_offset;
    uint64_t skipped_offset; /* Records below it that were not read are unread, and not missing. */
    uint64_t run;            /* The first run that the scan has not passed completely. */
    uint32_t in_run;         /* Records of it that the scan has passed. */
    uint64_t *seen;          /* Bitmap over the newest VERIFY_WINDOW sequences. */
    uint64_t newest;         /* The highest sequence + 1; 0: none. */
    uint64_t *newest_of_writers; /* The same for each writer. */
    struct verify_result found;  /* In this log; without `acked`, `lost` and `why`. */
    char why[VERIFY_WHY_BYTES];  /* The first error; empty: none. */
};

struct verify {
    struct verify_config config;
    struct verify_node nodes[VOTERS_MAX];
    struct verify_run *runs; /* Slot = number & (runs_max - 1). */
    uint32_t runs_max;
    uint64_t first_run;
    uint64_t next_run;
    uint8_t *expected;
    struct verify_result result;
};

/* Return how many runs can wait for their comparison, a power of two. */
uint32_t verify_runs_max(const struct verify_config *config);

uint64_t verify_memory_bytes(const struct verify_config *config);

/* Describe a log that its node is writing, for a scan from log->from on. */
struct scan_log verify_scan_log(const struct verify_log *log, uint64_t cluster);

/* Prepare to read the logs, or with `logs` nullptr and one node, for verify_record(). */
void verify_init(struct verify *verify,
                 struct mem *mem,
                 const struct verify_config *config,
                 const struct verify_log *logs);

/* `count` records from `first_sequence` on were acknowledged, at offsets from `first_offset` on.
 * While the memory for runs is full, they count as unread. */
void verify_acked(struct verify *verify,
                  uint64_t first_sequence,
                  uint64_t first_offset,
                  uint32_t count);

/* Whether the runs take up half of their memory: the caller should read the logs now. */
bool verify_is_filling(const struct verify *verify);

/* Read one log up to the entry `end_index`, which its node has reported as durable and committed.
 * Returns false if an entry cannot be read: the caller tries again, skips, or drops the log. */
MUST_USE bool verify_advance(struct verify *verify, uint32_t node, uint64_t end_index);

/* The log no longer has the records before `start`: continue there. */
void verify_skip(struct verify *verify, uint32_t node, const struct log_start *start);

/* Read a log no further. It counts as one without the records that were not read. */
void verify_drop(struct verify *verify, uint32_t node);

/* Check a record that was read back through a client, in the order of the offsets.
 * `session_sequence` is its number in its session. */
void verify_record(struct verify *verify,
                   uint64_t offset,
                   uint64_t session_sequence,
                   const uint8_t *payload,
                   uint32_t bytes);

/* Return the offset after the newest acknowledged records, or 0 if all of them are checked. */
uint64_t verify_end_offset(const struct verify *verify);

/* Sum up, once everything is read. Acknowledged records that were not read are lost. */
struct verify_result verify_finish(struct verify *verify);

#endif
