/* histogram.c: see histogram.h.
 *
 * Bucket b counts values of b + 11 bits in steps of 2^b. Its lower half covers the same values as
 * the bucket before it, so only the first bucket has counters for its lower half.
 *
 * Source: HdrHistogram (Java), AbstractHistogram and PercentileIterator.
 */
#include "engine/base/histogram.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

#include <float.h>
#include <inttypes.h>
#include <string.h>

constexpr uint32_t HALF_COUNT = HISTOGRAM_SUB_BUCKETS / 2u;
constexpr uint32_t HALF_BITS = 10; /* 2^10 is HALF_COUNT. */
constexpr uint32_t SUPPORT_SAMPLES = 10;
constexpr double HGRM_TICKS_PER_HALF = 5.0;
constexpr double HGRM_LEVEL_MAX = 100.0 - 1e-10; /* Finer steps are lost to rounding. */

static_assert(1u << HALF_BITS == HALF_COUNT, "the half count is a power of two");
static_assert(HISTOGRAM_VALUE_MAX >> (HISTOGRAM_BUCKETS + HALF_BITS) == 0, "the highest fits");

uint32_t histogram_counter(uint64_t value_ns)
{
    uint64_t value = min_u64(value_ns, HISTOGRAM_VALUE_MAX);
    uint32_t bits = 64u - (uint32_t)__builtin_clzll(value | (HISTOGRAM_SUB_BUCKETS - 1));
    uint32_t bucket = bits - (HALF_BITS + 1);
    uint32_t sub_bucket = (uint32_t)(value >> bucket);
    uint32_t counter = ((bucket + 1) << HALF_BITS) + sub_bucket - HALF_COUNT;
    ASSERT(counter < HISTOGRAM_COUNTERS);
    return counter;
}

/* Returns the lowest value that a counter counts, and sets the highest one. */
static uint64_t counter_lowest(uint32_t counter, uint64_t *highest)
{
    uint32_t bucket = counter >> HALF_BITS;
    uint64_t sub_bucket = counter & (HALF_COUNT - 1);
    if (bucket > 0) {
        bucket -= 1;
        sub_bucket += HALF_COUNT;
    }
    uint64_t lowest = sub_bucket << bucket;
    *highest = lowest + (1ull << bucket) - 1;
    return lowest;
}

/* Return the highest value that this counter can have counted. */
static uint64_t counter_value(const struct histogram *h, uint32_t counter)
{
    uint64_t highest = 0;
    (void)counter_lowest(counter, &highest);
    return min_u64(highest, h->max);
}

/* The position of the percentile among the sorted samples, from 1 (nearest rank). */
static uint64_t percentile_rank(uint64_t count, double percentile)
{
    ASSERT(percentile >= 0.0);
    ASSERT(percentile <= 100.0);
    /* Slightly less, because rounding could otherwise make 99.9 % of 1000 the sample 1000. */
    double exact = (double)count * percentile / 100.0 * (1.0 - DBL_EPSILON);
    uint64_t rank = (uint64_t)exact;
    if ((double)rank < exact) {
        rank += 1;
    }
    return rank == 0 ? 1 : rank;
}

void histogram_reset(struct histogram *h)
{
    memset(h, 0, sizeof *h);
}

void histogram_record(struct histogram *h, uint64_t value_ns)
{
    histogram_record_many(h, value_ns, 1);
}

void histogram_record_many(struct histogram *h, uint64_t value_ns, uint64_t count)
{
    if (count == 0) {
        return;
    }
    h->counters[histogram_counter(value_ns)] += count;
    h->count += count;
    if (value_ns > h->max) {
        h->max = value_ns;
    }
}

void histogram_add(struct histogram *to, const struct histogram *from)
{
    ASSERT(to != from);
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        to->counters[i] += from->counters[i];
    }
    to->count += from->count;
    if (from->max > to->max) {
        to->max = from->max;
    }
}

uint64_t histogram_percentile(const struct histogram *h, double percentile)
{
    if (h->count == 0) {
        return 0;
    }
    uint64_t rank = percentile_rank(h->count, percentile);
    uint64_t below = 0;
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        below += h->counters[i];
        if (below >= rank) {
            return counter_value(h, i);
        }
    }
    ASSERT(below == h->count);
    return counter_value(h, HISTOGRAM_COUNTERS - 1);
}

int histogram_supports(const struct histogram *h, double percentile)
{
    if (h->count < SUPPORT_SAMPLES) {
        return false;
    }
    uint64_t rank = percentile_rank(h->count, percentile);
    return rank <= h->count && h->count - rank >= SUPPORT_SAMPLES;
}

/* Returns the mean and sets the standard deviation. A value counts as the middle of its counter's
 * range. */
static double histogram_mean(const struct histogram *h, double *deviation)
{
    double sum = 0;
    double squares = 0;
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        if (h->counters[i] == 0) {
            continue;
        }
        uint64_t highest = 0;
        uint64_t lowest = counter_lowest(i, &highest);
        uint64_t middle_ns = lowest + (highest - lowest + 1) / 2;
        double middle = (double)middle_ns;
        sum += middle * (double)h->counters[i];
        squares += middle * middle * (double)h->counters[i];
    }
    double mean = h->count == 0 ? 0 : sum / (double)h->count;
    double variance = h->count == 0 ? 0 : squares / (double)h->count - mean * mean;
    *deviation = __builtin_sqrt(max_f64(variance, 0)); /* One instruction, without libm. */
    return mean;
}

/* The next percentile to print: five steps for each halving of the distance to 100. */
static double next_level(double level)
{
    ASSERT(level < 100.0);
    uint64_t distance = (uint64_t)(100.0 / (100.0 - level));
    uint32_t halvings = 64u - (uint32_t)__builtin_clzll(distance | 1);
    return level + 100.0 / (HGRM_TICKS_PER_HALF * (double)(1ull << halvings));
}

void histogram_write_hgrm(const struct histogram *h, FILE *out, double unit_ns)
{
    ASSERT(unit_ns > 0);
    fprintf(out, "%12s %14s %10s %14s\n\n", "Value", "Percentile", "TotalCount",
            "1/(1-Percentile)");
    double level = 0;
    uint64_t seen = 0;
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS && seen < h->count; i++) {
        seen += h->counters[i];
        if (h->counters[i] == 0) {
            continue;
        }
        double value = (double)counter_value(h, i) / unit_ns;
        double percentile = 100.0 * (double)seen / (double)h->count;
        bool more = true;
        while (more && percentile >= level && level < HGRM_LEVEL_MAX) {
            fprintf(out, "%12.3f %2.12f %10" PRIu64 " %14.2f\n", value, level / 100.0, seen,
                    100.0 / (100.0 - level));
            level = next_level(level);
            more = seen < h->count; /* Print the last value once here, and once at 100 %. */
        }
        if (seen == h->count) {
            fprintf(out, "%12.3f %2.12f %10" PRIu64 "\n", value, 1.0, seen);
        }
    }
    double deviation = 0;
    double mean = histogram_mean(h, &deviation);
    fprintf(out, "#[Mean    = %12.3f, StdDeviation   = %12.3f]\n", mean / unit_ns,
            deviation / unit_ns);
    fprintf(out, "#[Max     = %12.3f, Total count    = %12" PRIu64 "]\n", (double)h->max / unit_ns,
            h->count);
    fprintf(out, "#[Buckets = %12u, SubBuckets     = %12u]\n", HISTOGRAM_BUCKETS,
            HISTOGRAM_SUB_BUCKETS);
}
