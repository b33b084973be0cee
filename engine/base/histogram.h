/* histogram.h: latencies in the bucket layout of HdrHistogram, whose tools can read .hgrm files.
 *
 * Values are in ns, with three significant digits, up to 2^36 ns (about 68 s); larger ones count as
 * the highest. That makes 26 buckets of 2048 sub-buckets, and 27,648 counters. As in HdrHistogram,
 * a percentile is the highest value that its counter counts, but here it never exceeds the maximum.
 */
#ifndef ENGINE_BASE_HISTOGRAM_H
#define ENGINE_BASE_HISTOGRAM_H

#include <stdint.h>
#include <stdio.h>

constexpr uint32_t HISTOGRAM_SUB_BUCKETS = 2048;
constexpr uint32_t HISTOGRAM_BUCKETS = 26;
constexpr uint32_t HISTOGRAM_COUNTERS = (HISTOGRAM_BUCKETS + 1u) * (HISTOGRAM_SUB_BUCKETS / 2u);
constexpr uint64_t HISTOGRAM_VALUE_MAX = (1ull << 36) - 1;

struct histogram {
    uint64_t count;
    uint64_t max; /* The exact value. */
    uint64_t counters[HISTOGRAM_COUNTERS];
};

void histogram_reset(struct histogram *h);
void histogram_record(struct histogram *h, uint64_t value_ns);
void histogram_record_many(struct histogram *h, uint64_t value_ns, uint64_t count);
void histogram_add(struct histogram *to, const struct histogram *from);

/* The place in `counters` that counts this value. */
uint32_t histogram_counter(uint64_t value_ns);

/* The value at `percentile`, 0 to 100. Returns 0 for an empty histogram. */
uint64_t histogram_percentile(const struct histogram *h, double percentile);

/* Whether at least ten samples are above the percentile. With fewer it should not be reported. */
int histogram_supports(const struct histogram *h, double percentile);

/* Write the percentile distribution as a .hgrm file, with values in units of `unit_ns`. */
void histogram_write_hgrm(const struct histogram *h, FILE *out, double unit_ns);

#endif
