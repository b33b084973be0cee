/* turns.c: see turns.h. Invariant: a writer is in the queue at most once, and only with room. */
#include "bench/load/turns.h"

#include "engine/base/min_max.h"

static void enqueue(struct turns *turns, uint32_t writer)
{
    if (turns->room[writer] > 0 && !turns->is_queued[writer]) {
        turns->is_queued[writer] = true;
        turns->queue[turns->tail++ % LOAD_WRITERS_MAX] = writer;
    }
}

uint32_t turns_records_max(const struct load_config *load, uint32_t writer_count)
{
    uint32_t largest_share = (load->outstanding_max + writer_count - 1) / writer_count;
    return load->closed || writer_count == 1 ? largest_share : 1;
}

void turns_init(struct turns *turns, const struct load_config *load, uint32_t writer_count)
{
    ASSERT(writer_count >= 1 && writer_count <= LOAD_WRITERS_MAX);
    ASSERT(writer_count <= load->outstanding_max);
    *turns = (struct turns){.records_max = turns_records_max(load, writer_count)};
    for (uint32_t writer = 0; writer < writer_count; writer++) {
        turns->room[writer] = (load->outstanding_max + writer) / writer_count;
        enqueue(turns, writer);
    }
}

struct turn turns_begin(struct turns *turns)
{
    ASSERT(turns_has_next(turns));
    uint32_t writer = turns->queue[turns->head++ % LOAD_WRITERS_MAX];
    uint32_t room = turns->room[writer];
    turns->is_queued[writer] = false;
    return (struct turn){writer, min_u32(room, turns->records_max)};
}

void turns_end(struct turns *turns, struct turn accepted, bool is_blocked)
{
    ASSERT(accepted.record_count <= turns->room[accepted.writer]);
    turns->room[accepted.writer] -= accepted.record_count;
    if (!is_blocked) {
        enqueue(turns, accepted.writer);
    }
}

void turns_answered(struct turns *turns, struct turn answered)
{
    turns->room[answered.writer] += answered.record_count;
    enqueue(turns, answered.writer);
}
