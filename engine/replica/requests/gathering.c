/* gathering.c: see gathering.h. */
#include "engine/replica/requests/gathering.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"
#include "engine/base/time/units.h"
#include "engine/replica/requests/mean.h"

/* Any other round lowers the trust by TRUST_LOSS. So chance does not begin the gathering, and two
 * odd rounds do not end it. */
constexpr uint32_t TRUST_MAX = 16;
constexpr uint32_t TRUST_LOSS = 3;

/* The clients have one turn to come back, and each next one at most this part of a turn. The first
 * one may take all of a short turn. */
constexpr uint32_t GAP_PARTS = 2;

/* A record may wait this many turns behind uncommitted entries anyway, so no longer for clients. */
constexpr uint32_t HOLD_TURNS_MAX = 2;

/* With a shorter turn, clients need much of it to come back. Their groups then drift apart, and
 * look like an open loop. Only a trial of the gathering shows the difference. */
constexpr uint64_t SHORT_TURN_NS = NS_PER_MS;

/* The rounds between two trials. Each trial lengthens the pause, and each gathered round shortens
 * it. So an open loop soon has fewer trials than its p99.9 would show. */
constexpr uint32_t TRIAL_PAUSE_MIN = 32;
constexpr uint32_t TRIAL_PAUSE_MAX = 8192;
constexpr uint32_t TRIAL_PAUSE_GROWTH = 4;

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
    gathering->request_count++;
    gathering->pending_count += count;
    gathering->awaited_count -= returned_count;
    gathering->other_count += count - returned_count;
    if (returned_count > 0) {
        await_next(gathering, now_ns);
    }
}

/* Whether the missing and the further records were few, and the last third of the round was quiet.
 * A small group of clients may have had this round, so all pending records are a measure too. A
 * lone client gains nothing from the gathering, however many records its request has. It would
 * only wait for itself, and delay the records of others. */
static bool had_waiting_clients(const struct gathering *gathering, uint64_t now_ns)
{
    const uint64_t odd_count = (uint64_t)gathering->awaited_count + gathering->other_count;
    return (2 * odd_count <= gathering->answered_count ||
            4 * odd_count <= gathering->pending_count) &&
           3 * (gathering->returned_ns - gathering->committed_ns) <=
               2 * (now_ns - gathering->committed_ns) &&
           gathering->request_count > 1;
}

/* A trial gives all trust in advance, which three odd rounds use up. */
static void count_for_trial(struct gathering *gathering)
{
    if (++gathering->split_count >= TRIAL_PAUSE_MIN + gathering->trial_delay) {
        gathering->trust = TRUST_MAX;
        gathering->split_count = 0;
        gathering->trial_delay =
            min_u32(TRIAL_PAUSE_GROWTH * gathering->trial_delay + TRIAL_PAUSE_MIN, TRIAL_PAUSE_MAX);
    }
}

/* Otherwise entries seldom wait for each other's flushes. The gathering would then only make near
 * clients wait for far ones. */
static bool write_takes_most_of_a_commit(const struct gathering *gathering)
{
    return 2 * gathering->write_ns > gathering->commit_ns;
}

static void end_round(struct gathering *gathering, const struct gathering_commit *commit)
{
    const bool may_gain = write_takes_most_of_a_commit(gathering);
    const bool has_waited = may_gain && had_waiting_clients(gathering, commit->now_ns);
    gathering->trust = has_waited ? min_u32(gathering->trust + 1, TRUST_MAX)
                                  : gathering->trust - min_u32(gathering->trust, TRUST_LOSS);
    if (gathering_is_on(gathering)) {
        gathering->trial_delay -= has_waited ? gathering->trial_delay / MEAN_PARTS : 0;
    } else if (may_gain && gathering->turn_ns < SHORT_TURN_NS &&
               gathering->pending_count > commit->record_count) {
        count_for_trial(gathering);
    }
    gathering->answered_count = 0;
    gathering->awaited_count = 0;
    gathering->other_count = 0;
}

void gathering_note_write(struct gathering *gathering, uint64_t write_ns)
{
    gathering->write_ns = mean_with(gathering->write_ns, write_ns);
}

void gathering_note_commit(struct gathering *gathering, const struct gathering_commit *commit)
{
    const uint64_t now_ns = commit->now_ns;
    if (gathering->awaited_count == 0 || now_ns >= gathering->due_ns) {
        end_round(gathering, commit);
    }
    if (now_ns > gathering->committed_ns) { /* Otherwise it has shared the flush of another one. */
        const uint64_t begun_ns = max_u64(commit->sealed_ns, gathering->committed_ns);
        gathering->turn_ns = mean_with(gathering->turn_ns, now_ns - begun_ns);
    }
    gathering->commit_ns = mean_with(gathering->commit_ns, now_ns - commit->sealed_ns);
    gathering->committed_ns = now_ns;
    ASSERT(gathering->pending_count >= commit->record_count);
    gathering->pending_count -= commit->record_count;
    gathering->request_count = gathering->pending_count == 0 ? 0 : gathering->request_count;
    gathering->answered_count += commit->record_count;
    gathering->awaited_count += commit->record_count;
    await_next(gathering, now_ns);
    if (gathering->turn_ns < SHORT_TURN_NS) {
        gathering->due_ns = now_ns + gathering->turn_ns;
    }
}
