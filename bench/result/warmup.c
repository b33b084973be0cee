/* warmup.c: see warmup.h. */
#include "bench/result/warmup.h"

#include <math.h>

constexpr uint32_t PARTS = 5;
/* In a shorter load one stall can cover several parts. */
constexpr uint32_t LOAD_MIN_NS = 500'000'000;
constexpr double RISE_MAX = 1.15; /* From one part to the next. */

struct rule {
    double percentile;
    double fall_min;   /* From the first part to the last; its square root from the second. */
    bool skips_pauses; /* A pause of the machine would decide this percentile. */
};

/* The answers that a pause has delayed may come in the next interval. */
static bool is_paused(const struct intervals *intervals, uint32_t number)
{
    return intervals->slots[number].pause_ns > 0 ||
           (number > 0 && intervals->slots[number - 1].pause_ns > 0);
}

/* 0: the part has too few records. */
static double percentile_of(const struct intervals *intervals, uint32_t part, struct rule rule)
{
    static struct histogram one; /* Large, like the next. */
    static struct histogram sum;
    histogram_reset(&sum);
    const uint32_t end = (part + 1) * intervals->count / PARTS;
    for (uint32_t i = part * intervals->count / PARTS; i < end; i++) {
        if (!rule.skips_pauses || !is_paused(intervals, i)) {
            interval_histogram(&intervals->slots[i], &one);
            histogram_add(&sum, &one);
        }
    }
    return histogram_supports(&sum, rule.percentile)
               ? (double)histogram_percentile(&sum, rule.percentile)
               : 0;
}

static struct warmup_fall apply(const struct intervals *intervals, struct rule rule)
{
    double parts_ns[PARTS];
    for (uint32_t i = 0; i < PARTS; i++) {
        parts_ns[i] = percentile_of(intervals, i, rule);
        if (parts_ns[i] == 0 || (i > 0 && parts_ns[i] > RISE_MAX * parts_ns[i - 1])) {
            return (struct warmup_fall){0};
        }
    }
    const double last_ns = parts_ns[PARTS - 1];
    bool falls =
        parts_ns[0] >= rule.fall_min * last_ns && parts_ns[1] >= sqrt(rule.fall_min) * last_ns;
    return (struct warmup_fall){falls ? rule.percentile : 0, (uint64_t)parts_ns[0],
                                (uint64_t)last_ns};
}

struct warmup_fall warmup_find_fall(const struct intervals *intervals)
{
    if (intervals == nullptr || intervals->count * intervals->length_ns < LOAD_MIN_NS) {
        return (struct warmup_fall){0};
    }
    const struct warmup_fall median = apply(intervals, (struct rule){50, 1.75, false});
    return median.percentile != 0 ? median : apply(intervals, (struct rule){99, 4, true});
}
