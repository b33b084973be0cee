/* objective.h: limits on the latencies of a run, such as `p99.9<=500us`. */
#ifndef BENCH_SWEEP_OBJECTIVE_H
#define BENCH_SWEEP_OBJECTIVE_H

#include "bench/sweep/measurement.h"
#include "engine/base/fault.h"

constexpr uint32_t OBJECTIVE_TEXT_BYTES = 320;

struct objective_limit {
    uint64_t ns;      /* 0: this latency has no limit. */
    bool is_excluded; /* `<`: the limit itself misses the objective. */
};

/* All zero is no objective. */
struct objective {
    struct objective_limit limits[FIGURE_LATENCIES];
};

/* Add the limits of one --objective, which commas separate. Of two limits for one latency the lower
 * applies. Returns as an option_reader. */
MUST_USE int objective_parse(struct objective *objective, const char *text, struct fault *fault);

/* Return how many records a run needs to show that it meets the objective; 0: no objective. */
uint64_t objective_samples(const struct objective *objective);

/* Write "p99 <= 1ms and max < 5ms". Returns `text`. */
const char *objective_text(const struct objective *objective, char text[OBJECTIVE_TEXT_BYTES]);

/* Whether the run meets the objective: it is valid, no record was refused, and each limited latency
 * was measured and is within its limit. Otherwise `why` has a few words. */
bool objective_is_met(const struct objective *objective,
                      const struct measurement *run,
                      char why[OBJECTIVE_TEXT_BYTES]);

#endif
