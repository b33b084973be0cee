/* quorum_writes.c: see quorum_writes.h. */
#include "bench/result/quorum_writes.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"

constexpr uint64_t ALL_WRITES = UINT64_MAX;

/* The least value that a majority of the values does not exceed. */
static uint64_t quorum_value(const uint64_t *values, uint32_t count)
{
    uint64_t least = UINT64_MAX;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t within = 0;
        for (uint32_t k = 0; k < count; k++) {
            within += values[k] <= values[i];
        }
        least = within > count / 2 ? min_u64(least, values[i]) : least;
    }
    return least;
}

static uint64_t quorum_lag_ns(const struct voter_writes *voters, uint32_t count)
{
    uint64_t lags_ns[VOTERS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        lags_ns[i] = voters[i].is_known ? voters[i].lag_ns : UINT64_MAX;
    }
    return quorum_value(lags_ns, count);
}

struct latency quorum_writes(const struct voter_writes *voters, uint32_t voter_count)
{
    ASSERT(voter_count <= VOTERS_MAX);
    const uint64_t common_lag_ns = quorum_lag_ns(voters, voter_count);
    struct latency sum = {0};
    /* Of each voter, the writes in this bucket and above: all, and those that `sum` has. */
    uint64_t longer[VOTERS_MAX] = {0};
    uint64_t kept[VOTERS_MAX] = {0};
    for (uint32_t bucket = LATENCY_BUCKETS; bucket-- > 0;) {
        const uint64_t from_ns = latency_bucket_ns(bucket);
        uint64_t slow[VOTERS_MAX];
        for (uint32_t i = 0; i < voter_count; i++) {
            bool lags = voters[i].lag_ns >= from_ns && voters[i].lag_ns / 2 > common_lag_ns;
            longer[i] += voters[i].is_known ? voters[i].writes.counts[bucket] : 0;
            slow[i] = !voters[i].is_known || lags ? ALL_WRITES : longer[i];
        }
        const uint64_t limit = quorum_value(slow, voter_count);
        for (uint32_t i = 0; i < voter_count; i++) {
            uint64_t now_kept = max_u64(kept[i], min_u64(longer[i], limit));
            sum.counts[bucket] += now_kept - kept[i];
            kept[i] = now_kept;
        }
    }
    return sum;
}
