/* batcher_early.c: answers new records before their commit, once every voter holds them.
 *
 * The run stays in the queue, so the final reply follows as usual. A client that gets none repeats
 * its request, which restores a record that a majority has lost. Repeats, refusals, large batches
 * and records with a condition get only the final reply.
 */
#include "engine/replica/requests/batcher_internal.h"

#include "engine/base/time/units.h"

/* Nodes whose disks stall may end without their writes. So early replies stay within this time of
 * the oldest uncommitted entry. A healthy disk needs a fraction of it. */
constexpr uint64_t EARLY_LEAD_NS = 20 * NS_PER_MS;

uint64_t batcher_early_index(const struct batcher *batcher, const struct replica_context *context)
{
    uint64_t index =
        min_u64(raft_held_index(context->raft), gate_last_within(&batcher->gate, EARLY_LEAD_NS));
    return max_u64(index, raft_commit_index(context->raft));
}

uint32_t
batcher_answer_early(struct batcher *batcher, const struct replica_context *context, uint64_t index)
{
    uint64_t at = max_u64(batcher->run_early, batcher->run_head);
    uint32_t count = 0;
    for (; at < batcher->run_tail && batcher->runs[at % CLIENT_RUNS_MAX].index <= index; at++) {
        struct batcher_run run = batcher->runs[at % CLIENT_RUNS_MAX];
        if (run.is_early) {
            run.reply.early = true;
            batcher_answer(context, &run);
            count++;
        }
    }
    batcher->run_early = at;
    context->counters->early_replies += count;
    return count;
}
