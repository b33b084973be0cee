/* entry_requester.c: see entry_requester.h. */
#include "engine/replica/repair/entry_requester.h"

uint64_t requester_memory_bytes(void)
{
    return ENTRY_BYTES_MAX + 1ull * PAGE_BYTES;
}

void requester_init(struct entry_requester *requester, struct mem *mem)
{
    *requester = (struct entry_requester){.due_ns = UINT64_MAX};
    requester->entry = mem_alloc(mem, "requested entry", 1, ENTRY_BYTES_MAX, PAGE_BYTES);
}

void requester_want(struct entry_requester *requester, const struct wanted_entry *want)
{
    requester->active = want != nullptr;
    requester->want = want != nullptr ? *want : (struct wanted_entry){0};
    requester->reassembly = (struct reassembly){0};
    requester->tried_count = 0;
    requester->rounds = 0;
    requester->waits_for = 0;
    requester->due_ns = requester->active ? 0 : UINT64_MAX;
}

bool requester_tried_all(const struct entry_requester *requester, uint64_t now_ns)
{
    return requester->rounds > 0 && now_ns >= requester->due_ns;
}

void requester_discard(struct entry_requester *requester)
{
    requester->reassembly = (struct reassembly){0};
}

uint64_t requester_deadline_ns(const struct entry_requester *requester)
{
    return requester->due_ns;
}

uint32_t requester_send(struct entry_requester *requester, const struct replica_context *context)
{
    if (!requester->active || context->now_ns < requester->due_ns) {
        return 0;
    }
    if (context->peer_count == 0) { /* The last peer was removed. */
        requester->rounds++;
        requester->due_ns = context->now_ns + REPAIR_PAUSE_NS;
        return 0;
    }
    bool moves_on = requester->token != 0 && requester->tried_count > 0;
    requester->peer = (requester->peer + moves_on) % context->peer_count;
    const struct replica_peer *peer = &context->peers[requester->peer];
    const struct wanted_entry *want = &requester->want;
    requester->tried_count++;
    requester->waits_for |= 1ull << peer->id;
    requester->due_ns = context->now_ns + REPAIR_TIMEOUT_NS;
    if (requester->tried_count >= context->peer_count) {
        /* All peers were asked: pause. This request counts as the first of the next round. */
        requester->tried_count = 1;
        requester->rounds++;
        requester->due_ns = context->now_ns + REPAIR_PAUSE_NS;
    }
    struct wire_frame frame = {.header =
                                   replica_context_header(context, WIRE_REPAIR_REQUEST, peer->id)};
    frame.header.token = ++requester->token;
    frame.repair_request = (struct wire_repair_request){
        .id = {.term = want->id.term, .index = want->id.index},
        .end_position = want->end_position,
    };
    outbox_put(context->outbox, peer->address, &frame);
    context->counters->mend_questions++;
    return 1;
}

static bool is_wanted(const struct entry_requester *requester, const struct wire_entry *entry)
{
    const struct wanted_entry *want = &requester->want;
    uint64_t end = entry->position + (uint64_t)entry->pages * PAGE_BYTES;
    return requester->active && entry->id.term == want->id.term &&
           entry->id.index == want->id.index && end == want->end_position;
}

uint8_t *requester_receive(struct entry_requester *requester,
                           const struct replica_context *context,
                           const struct wire_frame *frame)
{
    const struct wire_entry *entry = &frame->entry;
    struct reassembly *reassembly = &requester->reassembly;
    if (!is_wanted(requester, entry)) {
        context->counters->fragments_known++;
        return nullptr;
    }
    if (!reassembly_fits(reassembly, entry)) {
        /* The first fragment, or another peer uses another fragment size. */
        *reassembly = reassembly_begin(entry);
    }
    if (reassembly_new(reassembly, frame) == 0) {
        context->counters->fragments_known++;
        return nullptr;
    }
    context->counters->fragments_received++;
    requester->due_ns = context->now_ns + REPAIR_TIMEOUT_NS;
    if (!reassembly_put(reassembly, requester->entry, frame)) {
        return nullptr;
    }
    if (!reassembly_finish(reassembly, requester->entry, context->header.cluster, nullptr)) {
        context->counters->pages_bad++;
        return nullptr;
    }
    return requester->entry;
}

void requester_refused(struct entry_requester *requester,
                       const struct replica_context *context,
                       const struct wire_frame *frame)
{
    const struct wanted_entry *want = &requester->want;
    const struct wire_repair_reply *reply = &frame->repair_reply;
    bool is_current = requester->active && frame->header.token == requester->token &&
                      frame->header.from == context->peers[requester->peer].id &&
                      reply->id.term == want->id.term && reply->id.index == want->id.index;
    context->counters->mend_refusals++;
    bool is_pausing = context->now_ns + REPAIR_TIMEOUT_NS < requester->due_ns;
    if (is_current && !is_pausing) {
        requester->due_ns = 0; /* Ask the next peer now. */
    }
}
