/* busy_poll.c: see busy_poll.h. */
#include "engine/client/protocol/busy_poll.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

static void back_off(struct busy_poll *busy, struct busy_poll_wait wait, uint64_t min_ns)
{
    uint64_t longer_ns = max_u64(2 * busy->backoff_ns, min_ns);
    busy->backoff_ns = min_u64(longer_ns, BUSY_POLL_BACKOFF_MAX_NS);
    busy->resume_ns = wait.end_ns + busy->backoff_ns;
    busy->hit_count = 0;
}

void busy_poll_add(struct busy_poll *busy, struct busy_poll_wait wait)
{
    ASSERT(wait.begin_ns <= wait.end_ns);
    uint64_t took_ns = wait.end_ns - wait.begin_ns;
    if (took_ns >= BUSY_POLL_NS) {
        busy->short_count = 0;
    } else if (busy->short_count < BUSY_POLL_SHORT_WAITS) {
        busy->short_count++;
    }
    switch (wait.result) {
    case BUSY_POLL_UNTRIED:
        return;
    case BUSY_POLL_HIT:
        if (++busy->hit_count == BUSY_POLL_HITS) {
            busy->hit_count = 0;
            busy->backoff_ns /= 2;
        }
        return;
    case BUSY_POLL_MISS:
        back_off(busy, wait, BUSY_POLL_BACKOFF_MIN_NS);
        return;
    case BUSY_POLL_PREEMPTED:
        back_off(busy, wait, BUSY_POLL_BACKOFF_MIN_NS + BUSY_POLL_PREEMPTED_FACTOR * took_ns);
        return;
    }
}
