/* gathering.c: see gathering.h. */
#include "engine/replica/requests/gathering.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"
#include "engine/replica/requests/mean.h"

/* Any other round lowers the trust by TRUST_LOSS. So chance does not begin the gathering, and two
 * odd rounds do not end it. */
#define TRUST_MAX  16u
#define TRUST_LOSS 3u

/* The clients have one turn to come back, and each next one at most this part of a turn. */
#define GAP_PARTS 2u

/* A record may wait this many turns behind uncommitted entries anyway, so no longer for clients. */
#define HOLD_TURNS_MAX 2u

uint64_t gathering_due_ns(const struct gathering *gathering, uint64_t opened_ns)
{
    return gathering->awaited_count == 0
               ? 0
               : min_u64(gathering->due_ns, opened_ns + HOLD_TURNS_MAX * gathering->turn_ns);
}

/* The last few clients may have stopped, and all others wait for them. So the gap shrinks with
 * their share. */
static void await_next(struct gathering *gathering, uint64_t now_ns)
{
    const uint64_t turn_ns = gathering->turn_ns;
    const uint64_t gap_ns = min_u64(turn_ns / GAP_PARTS, 2 * turn_ns * gathering->awaited_count /
                                                             gathering->answered_count);
    gathering->returned_ns = now_ns;
    gathering->due_ns = min_u64(now_ns + gap_ns, gathering->committed_ns + turn_ns);
}

void gathering_note_records(struct gathering *gathering, uint32_t count, uint64_t now_ns)
{
    const uint32_t returned_count =
        now_ns < gathering->due_ns ? min_u32(count, gathering->awaited_count) : 0;
    gathering->pending_count += count;
    gathering->awaited_count -= returned_count;
    gathering->other_count += count - returned_count;
    if (returned_count > 0) {
        await_next(gathering, now_ns);
    }
}

/* Whether the missing and the further records were few, and the last third of the round was quiet.
 * A small group of clients may have had this round, so all pending records are a measure too. A
 * lone client gains nothing from the gathering, and would only delay the records of others. */
static bool had_waiting_clients(const struct gathering *gathering, uint64_t now_ns)
{
    const uint64_t odd_count = (uint64_t)gathering->awaited_count + gathering->other_count;
    return (2 * odd_count <= gathering->answered_count ||
            4 * odd_count <= gathering->pending_count) &&
           3 * (gathering->returned_ns - gathering->committed_ns) <=
               2 * (now_ns - gathering->committed_ns) &&
           gathering->pending_count > 1;
}

void gathering_note_commit(struct gathering *gathering, const struct gathering_commit *commit)
{
    const uint64_t now_ns = commit->now_ns;
    if (gathering->awaited_count == 0 || now_ns >= gathering->due_ns) {
        gathering->trust = had_waiting_clients(gathering, now_ns)
                               ? min_u32(gathering->trust + 1, TRUST_MAX)
                               : gathering->trust - min_u32(gathering->trust, TRUST_LOSS);
        gathering->answered_count = 0;
        gathering->awaited_count = 0;
        gathering->other_count = 0;
    }
    if (now_ns > gathering->committed_ns) { /* Otherwise it has shared the flush of another one. */
        const uint64_t begun_ns = max_u64(commit->sealed_ns, gathering->committed_ns);
        gathering->turn_ns = mean_with(gathering->turn_ns, now_ns - begun_ns);
    }
    gathering->committed_ns = now_ns;
    ASSERT(gathering->pending_count >= commit->record_count);
    gathering->pending_count -= commit->record_count;
    gathering->answered_count += commit->record_count;
    gathering->awaited_count += commit->record_count;
    await_next(gathering, now_ns);
}
