/* lag_trend.h: decides from samples whether a follower's lag behind its leader shrinks.
 *
 * A lag jumps with every write and every pause of a machine. So the samples form periods, and only
 * the smallest lag of each period counts. Pure: it asks no node itself.
 */
#ifndef ENGINE_TOOLS_HEALTH_LAG_TREND_H
#define ENGINE_TOOLS_HEALTH_LAG_TREND_H

#include "engine/base/limits.h"

#include <stdint.h>

/* The leader has this many entries in flight, so a follower that keeps up may lack them. */
constexpr uint32_t LAG_FEW_ENTRIES = UNCOMMITTED_CLIENT_MAX;

constexpr uint32_t LAG_PERIODS = 5;
constexpr uint32_t LAG_PERIOD_NS = 200'000'000;

/* A gain proves nothing while the leader commits as much within this time. */
constexpr uint32_t LAG_NOISE_NS = 50'000'000;

/* Old and new entries can differ in size. A follower that gains in any unit is catching up. */
enum lag_unit { LAG_ENTRIES, LAG_RECORDS, LAG_UNITS };

/* How far both nodes have got at one time, in one unit. */
struct lag_pair {
    uint64_t leader;
    uint64_t follower;
};

struct lag_sample {
    uint64_t at_ns;
    struct lag_pair in[LAG_UNITS];
};

enum lag_verdict {
    LAG_UNKNOWN, /* It takes more samples. */
    LAG_PASSES,  /* The follower keeps up, or gains. */
    LAG_PERSISTS,
};

/* All zero at first. */
struct lag_trend {
    uint32_t sample_count;
    uint32_t period; /* The current one. */
    uint64_t period_end_ns;
    struct lag_sample first;
    struct lag_sample last;
    int64_t smallest[LAG_UNITS][LAG_PERIODS];
};

/* Negative if the follower is ahead. */
static inline int64_t lag_of(struct lag_pair pair)
{
    return (int64_t)(pair.leader - pair.follower);
}

/* Whether a follower's disk lacks more than a few of the committed entries. Its commit index would
 * not show that, because it runs ahead of a slow disk. */
static inline bool lag_is_real(struct lag_pair entries)
{
    return lag_of(entries) > (int64_t)LAG_FEW_ENTRIES;
}

/* Add a later sample. A verdict other than LAG_UNKNOWN ends the trend. */
enum lag_verdict lag_trend_add(struct lag_trend *trend, const struct lag_sample *sample);

/* Whether the follower has advanced clearly more than the leader within `elapsed_ns`. */
bool lag_has_shrunk(struct lag_pair before, struct lag_pair after, uint64_t elapsed_ns);

#endif
