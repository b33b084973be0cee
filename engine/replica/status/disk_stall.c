/* disk_stall.c: see disk_stall.h. */
#include "engine/replica/status/disk_stall.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

void stall_time_lost(struct stall *stall, uint64_t now_ns, uint64_t lost_ns)
{
    ASSERT(lost_ns <= now_ns);
    ASSERT(now_ns >= stall->lost_at_ns);
    stall->lost_ns += lost_ns;
    stall->lost_at_ns = now_ns;
}

uint64_t stall_age_ns(struct stall *stall, uint64_t now_ns, uint64_t oldest_ns)
{
    /* A request cannot have lost more time than passed between its submit and the last loss. */
    uint64_t most_ns = oldest_ns < stall->lost_at_ns ? stall->lost_at_ns - oldest_ns : 0;
    stall->lost_ns = min_u64(stall->lost_ns, most_ns);
    uint64_t submitted_ns = min_u64(oldest_ns, now_ns);
    uint64_t age_ns = now_ns - submitted_ns;
    return age_ns > stall->lost_ns ? age_ns - stall->lost_ns : 0;
}
