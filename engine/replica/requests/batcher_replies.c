/* batcher_replies.c: sends the replies to requests, at once or after their commit. */
#include "engine/replica/requests/batcher_internal.h"

static_assert((CLIENT_RUNS_MAX & (CLIENT_RUNS_MAX - 1)) == 0, "run = number & (max - 1)");

void batcher_answer(const struct replica_context *context, const struct batcher_run *run)
{
    struct wire_frame frame = {.header = context->header};
    frame.header.kind = run->is_open ? WIRE_OPEN_REPLY : WIRE_REPLY;
    frame.header.to_incarnation = run->client_incarnation;
    frame.header.token = run->token;
    if (run->is_open) {
        frame.open_reply = run->open;
        frame.open_reply.leader = raft_leader(context->raft);
    } else {
        frame.reply = run->reply;
        frame.reply.leader = raft_leader(context->raft);
    }
    outbox_put(context->outbox, run->address, &frame);
    context->counters->replies++;
}

/* A refusal has no room for a name, so a frame of its own precedes it. */
[[gnu::cold]] static void name_archiver(const struct replica_context *context,
                                        const struct batcher_run *run)
{
    struct wire_frame frame = {.header = context->header,
                               .payload = (const uint8_t *)context->archiver,
                               .payload_bytes = sizeof *context->archiver};
    frame.header.kind = WIRE_POSITION_REPLY;
    frame.header.to_incarnation = run->client_incarnation;
    frame.header.token = run->token;
    frame.position_reply = (struct wire_position_reply){.outcome = WIRE_POSITION_FULL, .count = 1};
    outbox_put(context->outbox, run->address, &frame);
    (void)outbox_flush(context->outbox); /* The next request may change the position. */
}

void batcher_refuse(const struct replica_context *context,
                    struct batcher_run run,
                    enum wire_status status)
{
    struct replica_counters *counters = context->counters;
    counters->busy += status == WIRE_BUSY;
    counters->full += status == WIRE_FULL;
    counters->not_leader += status == WIRE_NOT_LEADER;
    if (UNLIKELY(context->archiver != nullptr) && (status == WIRE_BUSY || status == WIRE_FULL)) {
        name_archiver(context, &run);
    }
    if (run.is_open) {
        run.open = (struct wire_open_reply){.status = status};
    } else {
        run.reply.status = status;
    }
    batcher_answer(context, &run);
}

void batcher_answer_when_committed(struct batcher *batcher,
                                   const struct replica_context *context,
                                   const struct batcher_run *run)
{
    uint64_t index = raft_last(context->raft).index + (batcher->slot != nullptr ? 1 : 0);
    if (index <= raft_commit_index(context->raft)) {
        batcher_answer(context, run);
        return;
    }
    ASSERT(batcher->run_tail - batcher->run_head < CLIENT_RUNS_MAX);
    struct batcher_run *pending = &batcher->runs[batcher->run_tail++ & (CLIENT_RUNS_MAX - 1)];
    *pending = *run;
    pending->index = index;
}

uint32_t
batcher_commit(struct batcher *batcher, const struct replica_context *context, uint64_t index)
{
    uint32_t count = 0;
    gate_note_commit(&batcher->gate, index, context->now_ns);
    while (batcher->run_head != batcher->run_tail) {
        const struct batcher_run *run = &batcher->runs[batcher->run_head & (CLIENT_RUNS_MAX - 1)];
        if (run->index > index) {
            break;
        }
        batcher_answer(context, run);
        batcher->run_head++;
        count++;
    }
    return count;
}
