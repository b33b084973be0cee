/* log_file.h: read the log file of a running node from another process.
 *
 * The file is opened without a lock and never written. An entry is found without reading the log
 * from its start, by a binary search over the segment boundaries: the first entry at or after each
 * boundary contains its index. This module must not know what the records are.
 */
#ifndef BENCH_VERIFY_LOG_FILE_H
#define BENCH_VERIFY_LOG_FILE_H

#include "bench/verify/verify.h"
#include "engine/base/fault.h"
#include "storage/recovery/recover.h"

/* The log that is expected at `path`. */
struct log_file_owner {
    const char *path;
    uint64_t cluster;
    uint8_t node;
};

struct log_file {
    struct verify_log
        log;       /* `disk` nullptr: not open. `from` is the start in the last superblock. */
    uint8_t *page; /* For superblocks. */
    uint64_t cluster;
};

uint64_t log_file_memory_bytes(void);

/* Returns 0, or -errno with `fault` set: the file is missing, not readable for this user, or the
 * log of another node. */
MUST_USE int log_file_open(struct log_file *file,
                           struct mem *mem,
                           const struct log_file_owner *owner,
                           struct fault *fault);

/* Read the superblock again and update `file->log.from`. Returns false if it cannot be read. */
MUST_USE bool log_file_reload(struct log_file *file);

/* Find the place after entry `index`, which is durable in this file. `buffer` has
 * RECOVER_BUFFER_BYTES and is page aligned. Returns false if the entry is not there. */
MUST_USE bool
log_file_find(struct log_file *file, uint8_t *buffer, uint64_t index, struct log_start *after);

void log_file_close(struct log_file *file);

#endif
