/* stages.c: how long entries that this replica led spent in each stage of a commit.
 *
 * Stages are recorded only while they are traced, and each then reads the clock at its end.
 * Otherwise only the whole commit is recorded, with the times of its iterations. What an iteration
 * hands to the disk and to the port is timed at the start of the next one.
 */
#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/replica/status/status_internal.h"

#include <string.h>

const char *const replica_stage_names[STAGE_COUNT] = {
    [STAGE_RECEIVE] = "receive",
    [STAGE_SUBMIT] = "submit",
    [STAGE_LOCAL_DURABLE] = "local_durable",
    [STAGE_FOLLOWER_DURABLE] = "follower_durable",
    [STAGE_QUORUM] = "quorum",
    [STAGE_REPLY] = "reply",
};

void replica_stages_reset(struct replica *r)
{
    memset(r->status->times, 0, sizeof r->status->times);
    r->status->waiting_index = raft_commit_index(r->raft);
    r->status->waiting_ns = r->context.now_ns;
    for (uint32_t stage = 0; stage < STAGE_COUNT; stage++) {
        r->status->stage_next[stage] = r->log.last.index + 1;
    }
}

void replica_stage_sealed(struct replica *r, uint64_t index, uint64_t received_ns)
{
    r->status->times[index % STAGE_ENTRIES] =
        (struct stage_times){.index = index, .received_ns = received_ns};
    replica_stage_ended(r, STAGE_RECEIVE, index);
}

static void set_tracing(struct replica *r, uint64_t until_ns)
{
    if (until_ns == 0) { /* Their readings may be later than the time of this iteration. */
        memset(r->status->times, 0, sizeof r->status->times);
    }
    r->status->traced_until_ns = until_ns;
}

/* Returns when the stage began, or 0 if it has not begun or has ended before. */
static inline uint64_t
end_stage(struct replica *r, struct stage_times *times, enum replica_stage stage, uint64_t now_ns)
{
    static const enum replica_stage before[STAGE_COUNT] = {
        [STAGE_SUBMIT] = STAGE_RECEIVE,
        [STAGE_LOCAL_DURABLE] = STAGE_SUBMIT,
        [STAGE_FOLLOWER_DURABLE] = STAGE_SUBMIT,
        [STAGE_QUORUM] = STAGE_SUBMIT,
        [STAGE_REPLY] = STAGE_QUORUM,
    };
    uint64_t begin_ns = stage == STAGE_RECEIVE ? times->received_ns : times->end_ns[before[stage]];
    if (times->end_ns[stage] != 0 || begin_ns == 0) {
        return 0;
    }
    times->end_ns[stage] = now_ns;
    if (stage == STAGE_REPLY) {
        latency_record(&r->status->commit_latency, now_ns - times->received_ns);
    }
    return begin_ns;
}

static inline void end_stages(struct replica *r,
                              enum replica_stage stage,
                              uint64_t index,
                              uint64_t now_ns,
                              struct histogram *trace)
{
    uint64_t next = r->status->stage_next[stage];
    if (index >= STAGE_ENTRIES && next < index - STAGE_ENTRIES + 1) {
        next = index - STAGE_ENTRIES + 1;
    }
    for (; next <= index; next++) {
        struct stage_times *times = &r->status->times[next % STAGE_ENTRIES];
        /* Only entries with records of clients are timed. */
        uint64_t begin_ns = times->index == next ? end_stage(r, times, stage, now_ns) : 0;
        if (trace != nullptr && begin_ns != 0) {
            histogram_record(trace, now_ns - begin_ns);
            latency_record(&r->status->stage_latencies[stage], now_ns - begin_ns);
        }
    }
    r->status->stage_next[stage] = next;
}

/* Apart from the usual path, which then needs no call and saves no registers. */
[[gnu::noinline]] static void
trace_stages(struct replica *r, enum replica_stage stage, uint64_t index)
{
    const uint64_t *stopped_ns = r->config.stopped_ns;
    uint64_t now_ns = stopped_ns != nullptr ? clock_now_ns() - *stopped_ns : r->context.now_ns;
    end_stages(r, stage, index, now_ns, &r->status->stages[stage]);
    if (now_ns >= r->status->traced_until_ns) {
        set_tracing(r, 0);
    }
}

void replica_stage_ended(struct replica *r, enum replica_stage stage, uint64_t index)
{
    if (r->status->stage_next[stage] > index || !raft_is_leader(r->raft)) {
        return;
    }
    if (UNLIKELY(r->status->traced_until_ns != 0)) {
        trace_stages(r, stage, index);
    } else {
        end_stages(r, stage, index, r->context.now_ns, nullptr);
    }
}

void replica_stages_poll(struct replica *r, uint64_t queued_index)
{
    if (!r->was_leader) {
        return;
    }
    replica_stage_ended(r, STAGE_SUBMIT, queued_index);
    replica_stage_ended(r, STAGE_REPLY, raft_commit_index(r->raft));
}

/* 0: the entry is not timed, or has not ended the stage. */
static uint64_t stage_end_ns(const struct replica *r, enum replica_stage stage, uint64_t index)
{
    const struct stage_times *times = &r->status->times[index % STAGE_ENTRIES];
    return times->index == index ? times->end_ns[stage] : 0;
}

/* A commit pays nothing for this. So the wait of an entry that is not timed counts from the start
 * of the leadership, or from the first call that finds it. */
uint64_t replica_commit_stalled_ns(struct replica *r)
{
    struct status_state *status = r->status;
    if (!r->opened || !r->was_leader || raft_commit_index(r->raft) >= r->log.last.index) {
        return 0;
    }
    uint64_t index = raft_commit_index(r->raft);
    if (status->waiting_index != index) {
        uint64_t sealed_ns = stage_end_ns(r, STAGE_RECEIVE, index + 1);
        uint64_t committed_ns = stage_end_ns(r, STAGE_QUORUM, index);
        uint64_t since_ns = max_u64(sealed_ns, committed_ns);
        /* An ACK of this burst may have committed an entry whose time is not noted yet. */
        bool is_timed = sealed_ns != 0 && status->stage_next[STAGE_QUORUM] > index;
        status->waiting_index = index;
        status->waiting_ns = is_timed ? since_ns : r->context.now_ns;
    }
    return r->context.now_ns - status->waiting_ns;
}

void replica_trace_stages(struct replica *r, bool on)
{
    set_tracing(r, on ? UINT64_MAX : 0);
}

void replica_stages_requested(struct replica *r)
{
    set_tracing(r, r->context.now_ns + REPLICA_STAGES_TIMED_NS);
}

const struct histogram *replica_stages(const struct replica *r)
{
    return r->status->stages;
}
