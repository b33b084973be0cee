/* log_size.c: see log_size.h. */
#include "bench/options/log_size.h"

#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "storage/layout/segment.h"

#include <math.h>

/* What three durable logs on one disk reach (docs/performance.md), with some room. */
constexpr double ENTRIES_PER_S = 12000.0;
constexpr double BYTES_PER_S = 448e6;

constexpr uint32_t SEGMENTS = 64; /* Of one log, about, unless they would be too small. */
constexpr uint64_t STEP_BYTES = 64ull << 20;

uint64_t log_size_for(const struct load_config *load, uint32_t record_bytes, uint64_t free_bytes)
{
    double records_per_s = load->closed ? load->outstanding_max * ENTRIES_PER_S : load->rate_per_s;
    double bytes_per_s = fmin(records_per_s, ENTRIES_PER_S) * PAGE_BYTES +
                         records_per_s * record_body_bytes(record_bytes);
    double load_bytes = fmin(bytes_per_s, BYTES_PER_S) * (double)load->duration_ns / 1e9;
    double bytes = ceil(load_bytes / STEP_BYTES) * STEP_BYTES;
    bool fits = bytes <= LOG_SIZE_MAX_BYTES && 2 * bytes <= (double)free_bytes;
    return fits && bytes > LOG_SIZE_MIN_BYTES ? (uint64_t)bytes : LOG_SIZE_MIN_BYTES;
}

/* Small segments keep a small log close to its retention. */
uint64_t log_size_segment_bytes(uint64_t log_bytes)
{
    uint64_t bytes = SEGMENT_BYTES_DEFAULT;
    while (bytes > SEGMENT_BYTES_MIN && bytes * SEGMENTS > log_bytes) {
        bytes /= 2;
    }
    return bytes;
}

uint64_t log_size_retention_max(uint64_t log_bytes)
{
    struct geometry geometry;
    bool fits =
        geometry_fit(&geometry, log_bytes, log_size_segment_bytes(log_bytes), WRITE_WINDOW_BYTES);
    return fits ? geometry_retention_max(&geometry) : 0;
}

uint64_t log_size_retention_default(uint64_t log_bytes)
{
    uint64_t max_bytes = log_size_retention_max(log_bytes);
    return min_u64(log_bytes / 2, max_bytes);
}
