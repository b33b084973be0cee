/* log_time.h: the two times that a leader writes into an entry.
 *
 * The *time* is that of the voters' wall clocks, but never less than that of the entry before. The
 * *retention clock* decides what is old. It follows the wall clocks, but at most twice as fast as
 * the monotonic clock. A new leader continues it from its last entry. In a log without records it
 * equals the wall clocks.
 *
 * Invariant: an entry's time is at least the retention clock at its creation. So a retention by age
 * keeps each record for at least half of that age, whatever the wall clocks do.
 *
 * Must not know how the clocks of the voters are collected.
 */
#ifndef ENGINE_LOG_LOG_TIME_H
#define ENGINE_LOG_LOG_TIME_H

#include "engine/base/min_max.h"
#include "engine/log/log.h"

#include <stdckdint.h>

struct log_time {
    uint64_t term;              /* The rest is valid while this node leads in this term. */
    int64_t offset_ns;          /* The time that a quorum confirms, minus the monotonic clock. */
    uint64_t retention_ns;      /* The retention clock, ... */
    uint64_t advanced_ns;       /* ... as of this monotonic time, ... */
    int64_t advanced_offset_ns; /* ... at which offset_ns was this. */
};

/* What a wall clock with this offset shows: 1 to TIME_NS_MAX. */
static inline uint64_t log_time_at(int64_t offset_ns, uint64_t now_ns)
{
    int64_t time_ns;
    if (ckd_add(&time_ns, offset_ns, now_ns)) {
        return TIME_NS_MAX;
    }
    return time_ns > 0 ? (uint64_t)time_ns : 1;
}

/* The time for the next entry. */
static inline uint64_t
log_time_next(const struct log_time *time, const struct log *log, uint64_t now_ns)
{
    uint64_t time_ns = log_time_at(time->offset_ns, now_ns);
    time_ns = max_u64(time_ns, time->retention_ns);
    return max_u64(time_ns, log->last_wall_ns);
}

/* The times of this new entry are inherited, and so the same at any leader. Let its header differ
 * from that of a second leader in the term (rule M8). */
void log_time_distinguish(struct entry_header *header, uint64_t now_ns);

/* A quorum has confirmed time->offset_ns to the leader of `term`. */
void log_time_advance(struct log_time *time, const struct log *log, uint64_t term, uint64_t now_ns);

#endif
