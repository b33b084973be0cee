/* wait_limit.c: see wait_limit.h. */
#include "engine/client/protocol/wait_limit.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

static uint64_t step_ns(const struct wait_limit *limit)
{
    uint64_t step_ns = limit->limit_ns / WAIT_STEPS;
    return max_u64(step_ns, WAIT_STEP_MIN_NS);
}

static uint64_t since_mark_ns(const struct wait_limit *limit, uint64_t mark)
{
    return limit->waited_ns > mark ? limit->waited_ns - mark : 0;
}

/* The part of the time since the last poll that counts. */
static uint64_t since_poll_ns(const struct wait_limit *limit, uint64_t now_ns)
{
    ASSERT(now_ns >= limit->polled_ns);
    uint64_t since_ns = now_ns - limit->polled_ns;
    if (since_ns <= step_ns(limit)) {
        return since_ns;
    }
    return limit->absence_allowed ? 0 : step_ns(limit);
}

void wait_limit_begin(struct wait_limit *limit, uint64_t limit_ns, uint64_t now_ns)
{
    *limit = (struct wait_limit){.limit_ns = limit_ns, .polled_ns = now_ns};
}

void wait_limit_poll(struct wait_limit *limit, uint64_t now_ns)
{
    limit->waited_ns += since_poll_ns(limit, now_ns);
    bool was_absent = now_ns - limit->polled_ns > step_ns(limit);
    limit->absence_allowed = limit->absence_allowed && !was_absent;
    limit->polled_ns = now_ns;
}

void wait_limit_allow_absence(struct wait_limit *limit)
{
    limit->absence_allowed = true;
}

uint64_t wait_limit_mark(const struct wait_limit *limit, uint64_t now_ns)
{
    return limit->waited_ns + since_poll_ns(limit, now_ns);
}

bool wait_limit_is_over(const struct wait_limit *limit, uint64_t mark)
{
    return since_mark_ns(limit, mark) >= limit->limit_ns;
}

uint64_t wait_limit_deadline_ns(const struct wait_limit *limit, uint64_t mark)
{
    if (wait_limit_is_over(limit, mark)) {
        return UINT64_MAX;
    }
    uint64_t left_ns = limit->limit_ns - since_mark_ns(limit, mark);
    uint64_t most_ns = step_ns(limit) / 2; /* The client may wake up half a step too late. */
    return limit->polled_ns + min_u64(left_ns, most_ns);
}
