/* quorum_writes.h: which writes to the voters' disks can have delayed a commit.
 *
 * A commit waits for the fastest quorum, so a long write is harmless if a quorum was faster. The
 * voters report only histograms, which do not say when a write happened. So for each length, a
 * voter keeps at most as many writes of that length or more as the slowest member of the fastest
 * quorum has. Its other writes count as shorter ones.
 */
#ifndef BENCH_RESULT_QUORUM_WRITES_H
#define BENCH_RESULT_QUORUM_WRITES_H

#include "engine/base/latency.h"

/* One voter during the load. */
struct voter_writes {
    bool is_known; /* Otherwise it was down or has not reported, and counts as slow. */
    struct latency writes;
    /* For how long it may have lagged, whatever its disk did. It counts as slow up to that length,
     * if a quorum has lagged less than half as long. Otherwise the lags explain the delay. */
    uint64_t lag_ns;
};

/* The writes of all voters, each shortened to the time for which a commit can have waited. */
struct latency quorum_writes(const struct voter_writes *voters, uint32_t voter_count);

#endif
