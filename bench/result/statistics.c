/* statistics.c: see statistics.h. Ranks are doubled, so that a mean rank is a whole number. */
#include "bench/result/statistics.h"

#include "engine/base/assert.h"

#include <math.h>
#include <stdlib.h>

constexpr uint32_t RANK_SUM_MAX = STATISTICS_EXACT_MAX * (STATISTICS_EXACT_MAX + 1);

static int compare_values(const void *left, const void *right)
{
    double a = *(const double *)left;
    double b = *(const double *)right;
    return (a > b) - (a < b);
}

struct spread spread_of(double *values, uint32_t count)
{
    bool is_known = count > 0;
    for (uint32_t i = 0; i < count; i++) {
        is_known = is_known && !isnan(values[i]);
    }
    if (!is_known) {
        return (struct spread){.median = (double)NAN, .min = (double)NAN, .max = (double)NAN};
    }
    qsort(values, count, sizeof(values[0]), compare_values);
    return (struct spread){
        .count = count,
        .median = (values[(count - 1) / 2] + values[count / 2]) / 2,
        .min = values[0],
        .max = values[count - 1],
    };
}

json_t *spread_json(const struct spread *spread)
{
    if (spread->count == 0) {
        return json_null();
    }
    return json_pack("{s:f, s:f, s:f, s:i}", "median", spread->median, "min", spread->min, "max",
                     spread->max, "count", (int)spread->count);
}

/* Write the doubled rank of each value among both samples: first those of `a`, then of `b`. */
static void rank(const struct sample *a, const struct sample *b, uint32_t *ranks)
{
    uint32_t a_next = 0;
    uint32_t b_next = 0;
    while (a_next < a->count || b_next < b->count) {
        bool from_a =
            b_next == b->count || (a_next < a->count && a->values[a_next] < b->values[b_next]);
        double value = from_a ? a->values[a_next] : b->values[b_next];
        uint32_t a_end = a_next;
        uint32_t b_end = b_next;
        while (a_end < a->count && a->values[a_end] <= value) {
            a_end++;
        }
        while (b_end < b->count && b->values[b_end] <= value) {
            b_end++;
        }
        uint32_t shared = (a_next + b_next + 1) + (a_end + b_end);
        for (; a_next < a_end; a_next++) {
            ranks[a_next] = shared;
        }
        for (; b_next < b_end; b_next++) {
            ranks[a->count + b_next] = shared;
        }
    }
}

/* The share of all ways to choose `chosen_count` ranks whose sum is at least `distance` from the
 * mean sum. ways[k][sum] counts the choices of k ranks; it stays below 2^53, so it is exact. */
static double exact_p(const uint32_t *ranks, uint32_t count, uint32_t chosen_count, double distance)
{
    double (*ways)[RANK_SUM_MAX + 1] = calloc(chosen_count + 1, sizeof(*ways));
    ASSERT(ways != nullptr);
    uint32_t sum_max = count * (count + 1);
    ways[0][0] = 1;
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t k = chosen_count; k > 0; k--) {
            for (uint32_t sum = ranks[i]; sum <= sum_max; sum++) {
                ways[k][sum] += ways[k - 1][sum - ranks[i]];
            }
        }
    }
    double all = 0;
    double extreme = 0;
    for (uint32_t sum = 0; sum <= sum_max; sum++) {
        all += ways[chosen_count][sum];
        extreme +=
            fabs(sum - chosen_count * (count + 1.0)) >= distance ? ways[chosen_count][sum] : 0;
    }
    free(ways);
    return extreme / all;
}

/* The variance is that of drawing from the actual ranks, which corrects it for equal values. Half a
 * rank is the correction for continuity. */
static double
approximate_p(const uint32_t *ranks, uint32_t count, uint32_t chosen_count, double distance)
{
    double squares = 0;
    for (uint32_t i = 0; i < count; i++) {
        squares += (ranks[i] - (count + 1.0)) * (ranks[i] - (count + 1.0));
    }
    double variance = squares * chosen_count * (count - chosen_count) / (count * (count - 1.0));
    return distance <= 1 ? 1 : erfc((distance - 1) / sqrt(2 * variance));
}

double statistics_mann_whitney(const struct sample *a, const struct sample *b)
{
    ASSERT(a->count > 0);
    ASSERT(b->count > 0);
    uint32_t count = a->count + b->count;
    uint32_t ranks[2 * STATISTICS_VALUES_MAX] = {0};
    rank(a, b, ranks);
    double sum = 0;
    for (uint32_t i = 0; i < a->count; i++) {
        sum += ranks[i];
    }
    double distance = fabs(sum - a->count * (count + 1.0));
    return count <= STATISTICS_EXACT_MAX ? exact_p(ranks, count, a->count, distance)
                                         : approximate_p(ranks, count, a->count, distance);
}

/* Two of all ways to divide the values between the samples separate them completely. */
bool statistics_has_enough(uint32_t a_count, uint32_t b_count)
{
    double p = 2;
    for (uint32_t i = 1; i <= a_count; i++) {
        p *= (double)i / (b_count + i);
    }
    return a_count > 1 && b_count > 1 && p <= STATISTICS_LEVEL;
}
