/* lag_trend.c: see lag_trend.h. */
#include "engine/tools/health/lag_trend.h"

#include "engine/base/assert.h"

static bool exceeds_noise(double gain, uint64_t growth, uint64_t elapsed_ns)
{
    return gain * (double)elapsed_ns > (double)growth * LAG_NOISE_NS;
}

bool lag_has_shrunk(struct lag_pair before, struct lag_pair after, uint64_t elapsed_ns)
{
    double gain = (double)lag_of(before) - (double)lag_of(after);
    return exceeds_noise(gain, after.leader - before.leader, elapsed_ns);
}

/* A lag also moves with the load. So while the log grows, only the last period can show a gain. */
static bool gains_clearly(const struct lag_trend *trend, enum lag_unit unit)
{
    const int64_t *smallest = trend->smallest[unit];
    uint64_t growth = trend->last.in[unit].leader - trend->first.in[unit].leader;
    return (growth == 0 || trend->period == LAG_PERIODS - 1) &&
           exceeds_noise((double)smallest[0] - (double)smallest[trend->period], growth,
                         trend->last.at_ns - trend->first.at_ns);
}

/* A gain below the noise counts if every period shows it. */
static bool gains_steadily(const struct lag_trend *trend, enum lag_unit unit)
{
    const int64_t *smallest = trend->smallest[unit];
    uint32_t period = 1;
    while (period < LAG_PERIODS && smallest[period] < smallest[period - 1]) {
        period++;
    }
    return period == LAG_PERIODS;
}

enum lag_verdict lag_trend_add(struct lag_trend *trend, const struct lag_sample *sample)
{
    ASSERT(trend->period < LAG_PERIODS);
    bool begins_period = trend->period_end_ns == 0;
    if (trend->sample_count++ == 0) {
        trend->first = trend->last = *sample;
    }
    /* The two nodes answer at different times, so the follower is held to the previous sample. */
    const struct lag_pair entries = {trend->last.in[LAG_ENTRIES].leader,
                                     sample->in[LAG_ENTRIES].follower};
    bool passes = !lag_is_real(entries);
    trend->last = *sample;
    for (enum lag_unit unit = 0; unit < LAG_UNITS; unit++) {
        int64_t lag = lag_of(sample->in[unit]);
        int64_t *smallest = &trend->smallest[unit][trend->period];
        *smallest = begins_period || lag < *smallest ? lag : *smallest;
        passes = passes || gains_clearly(trend, unit);
    }
    if (begins_period) {
        trend->period_end_ns = sample->at_ns + LAG_PERIOD_NS;
    } else if (sample->at_ns >= trend->period_end_ns) {
        trend->period_end_ns = 0;
        trend->period++;
    }
    if (passes || trend->period < LAG_PERIODS) {
        return passes ? LAG_PASSES : LAG_UNKNOWN;
    }
    bool gains = gains_steadily(trend, LAG_ENTRIES) || gains_steadily(trend, LAG_RECORDS);
    return gains ? LAG_PASSES : LAG_PERSISTS;
}
