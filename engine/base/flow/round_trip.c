/* round_trip.c: see round_trip.h. */
#include "engine/base/flow/round_trip.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

constexpr uint32_t OUTLIER_FACTOR = 4;

/* Either end may have been stopped meanwhile, so one sample raises the estimate only so far. Up to
 * `trusted_ns` it always counts in full. */
static uint64_t bounded_ns(const struct round_trip *trip, uint64_t took_ns, uint64_t trusted_ns)
{
    if (took_ns <= trusted_ns) {
        return took_ns;
    }
    uint64_t most_ns = max_u64(trusted_ns, OUTLIER_FACTOR * trip->smoothed_ns);
    return min_u64(min_u64(took_ns, most_ns), ROUND_TRIP_MAX_NS);
}

void round_trip_add(struct round_trip *trip, uint64_t took_ns)
{
    took_ns = bounded_ns(trip, took_ns, CLIENT_RETRY_MAX_NS);
    /* A far shorter time shows that the estimate came from a pause. */
    if (trip->smoothed_ns == 0 ||
        UNLIKELY(trip->smoothed_ns > CLIENT_RETRY_MAX_NS + 64 * took_ns)) {
        trip->smoothed_ns = took_ns;
        trip->spread_ns = took_ns / 2;
        return;
    }
    uint64_t off_ns =
        took_ns > trip->smoothed_ns ? took_ns - trip->smoothed_ns : trip->smoothed_ns - took_ns;
    trip->spread_ns = (trip->spread_ns * 3 + off_ns) / 4;
    trip->smoothed_ns = (trip->smoothed_ns * 7 + took_ns) / 8;
}

void round_trip_correct(struct round_trip *trip, uint64_t exact_ns)
{
    if (exact_ns > 0 && trip->smoothed_ns / OUTLIER_FACTOR > exact_ns) {
        *trip = (struct round_trip){exact_ns, exact_ns / 2};
    }
}

void round_trip_restart(struct round_trip *trip, uint64_t took_ns)
{
    *trip = (struct round_trip){bounded_ns(trip, took_ns, 2ull * CLIENT_RETRY_MAX_NS)};
}

uint64_t round_trip_timeout_ns(const struct round_trip *trip, uint64_t min_ns)
{
    /* A steady round trip has no spread, but a little jitter must not cause a timeout. */
    uint64_t margin_ns =
        trip->spread_ns > trip->smoothed_ns / 16 ? 4 * trip->spread_ns : trip->smoothed_ns / 4;
    uint64_t timeout_ns =
        trip->smoothed_ns == 0 ? CLIENT_RETRY_FIRST_NS : trip->smoothed_ns + margin_ns;
    timeout_ns = max_u64(timeout_ns, min_ns);
    return min_u64(timeout_ns, round_trip_patience_ns(trip, CLIENT_RETRY_MAX_NS));
}
