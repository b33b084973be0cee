/* log_size.h: the size of the logs that a run creates, unless the user gives one.
 *
 * A log that holds the whole measured load is verified after it, so the verifier takes no CPU time
 * and no disk from the replicas. The size is an estimate: if the load writes more, the verifier
 * reads beside it.
 */
#ifndef BENCH_OPTIONS_LOG_SIZE_H
#define BENCH_OPTIONS_LOG_SIZE_H

#include "bench/load/load.h"

constexpr uint64_t LOG_SIZE_MIN_BYTES = 256ull << 20;
constexpr uint64_t LOG_SIZE_MAX_BYTES = 4ull << 30;

/* Return a size that holds the load. Returns LOG_SIZE_MIN_BYTES if that takes more than
 * LOG_SIZE_MAX_BYTES, or more than half of `free_bytes`, the room on the disk for each log. */
uint64_t log_size_for(const struct load_config *load, uint32_t record_bytes, uint64_t free_bytes);

/* Return the size of the segments of such a log. */
uint64_t log_size_segment_bytes(uint64_t log_bytes);

/* Return the largest retention for a log of this size, or 0 if the log is too small. */
uint64_t log_size_retention_max(uint64_t log_bytes);

/* Return half of the log, or that largest retention if it is less. */
uint64_t log_size_retention_default(uint64_t log_bytes);

#endif
