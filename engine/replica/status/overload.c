/* overload.c: see overload.h. */
#include "engine/replica/status/overload.h"

#include "engine/base/assert.h"

/* A bulk writer finds the size of a small buffer by losing a few frames. */
constexpr uint32_t RECEIVED_PER_LOST = 16;

void overload_step(struct overload *overload, uint64_t now_ns, struct overload_counts counts)
{
    ASSERT(now_ns >= overload->due_ns);
    const struct overload_counts *before = &overload->counts;
    bool is_strained =
        counts.shed != before->shed ||
        counts.lost - before->lost > (counts.received - before->received) / RECEIVED_PER_LOST;
    uint64_t ended = 1 + (now_ns - overload->due_ns) / OVERLOAD_INTERVAL_NS;
    uint32_t earlier = ended < OVERLOAD_INTERVALS ? overload->strained << ended : 0;
    overload->strained = (earlier | is_strained) & ((1u << OVERLOAD_INTERVALS) - 1);
    uint32_t needed_count = OVERLOAD_INTERVALS / (overload->holds ? 3 : 2);
    overload->holds = (uint32_t)__builtin_popcount(overload->strained) >= needed_count;
    overload->counts = counts;
    overload->due_ns += ended * OVERLOAD_INTERVAL_NS;
}
