/* warmup.h: whether the latency was still falling during the measured load.
 *
 * The load is divided into five equal parts. A percentile *falls* if it is far higher in the first
 * two parts than in the last, and no part is clearly above the one before it. So neither one stall
 * nor noise counts.
 */
#ifndef BENCH_RESULT_WARMUP_H
#define BENCH_RESULT_WARMUP_H

#include "bench/result/intervals.h"

struct warmup_fall {
    double percentile; /* 50 or 99; 0: neither falls. */
    uint64_t first_ns;
    uint64_t last_ns;
};

/* `intervals` are finished, or nullptr. One thread at a time. */
struct warmup_fall warmup_find_fall(const struct intervals *intervals);

#endif
