/* backoff.c: see backoff.h. */
#include "engine/base/flow/backoff.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

/* The wait reaches BACKOFF_MAX_NS after this long without progress. */
constexpr uint64_t OUTAGE_NS = 2ull * BACKOFF_MAX_NS;

void backoff_fail(struct backoff *backoff, uint64_t sent_ns)
{
    if (backoff_waited_ns(backoff, sent_ns) == 0) {
        backoff->since_ns = sent_ns;
    }
    backoff->latest_ns = sent_ns;
}

/* A number from 0 to `most_ns`. */
static uint64_t jitter_ns(uint64_t seed, uint64_t most_ns)
{
    uint64_t mixed = seed * 0x9e3779b97f4a7c15u;
    mixed = (mixed ^ mixed >> 32) * 0x9e3779b97f4a7c15u;
    return (mixed >> 32) * most_ns >> 32;
}

uint64_t backoff_due_ns(const struct backoff *backoff, uint64_t sent_ns, uint64_t usual_ns)
{
    if (LIKELY((backoff->since_ns | backoff->min_ns) == 0)) {
        return sent_ns + usual_ns;
    }
    uint64_t waited_ns = backoff_waited_ns(backoff, sent_ns);
    waited_ns = min_u64(waited_ns, OUTAGE_NS);
    uint64_t square_ns = waited_ns * waited_ns / OUTAGE_NS * BACKOFF_MAX_NS / OUTAGE_NS;
    uint64_t wait_ns = usual_ns + waited_ns;
    wait_ns = min_u64(wait_ns, BACKOFF_DOUBLING_NS);
    wait_ns = max_u64(wait_ns, waited_ns / BACKOFF_PARTS);
    wait_ns = max_u64(wait_ns, square_ns);
    wait_ns = max_u64(wait_ns, backoff->min_ns);
    wait_ns = min_u64(wait_ns, BACKOFF_MAX_NS);
    wait_ns = max_u64(wait_ns, usual_ns);
    return sent_ns + wait_ns - jitter_ns(backoff->seed ^ sent_ns, (wait_ns - usual_ns) / 2);
}

uint64_t backoff_next_ns(struct backoff *backoff, uint64_t sent_ns, uint64_t usual_ns)
{
    backoff_fail(backoff, sent_ns);
    return backoff_due_ns(backoff, sent_ns, usual_ns);
}
