/* session_list.c: list the named sessions for operators (SESSIONS). */
#include "engine/replica/status/status_internal.h"

#include "engine/base/min_max.h"

#include <string.h>

/* The slots of the sessions with the lowest ids above the requested one, ascending by id. */
struct page {
    uint32_t count;
    uint16_t slots[WIRE_SESSIONS_MAX];
};

static void page_add(struct page *page, const struct session_table *table, uint32_t slot)
{
    uint64_t id = table->named_ids[slot];
    uint32_t at = page->count;
    while (at > 0 && table->named_ids[page->slots[at - 1]] > id) {
        at--;
    }
    if (at == WIRE_SESSIONS_MAX) {
        return;
    }
    page->count += page->count < WIRE_SESSIONS_MAX;
    memmove(&page->slots[at + 1], &page->slots[at], (page->count - 1 - at) * sizeof page->slots[0]);
    page->slots[at] = (uint16_t)slot;
}

static struct wire_session describe(const struct session *session)
{
    struct wire_session listed = {
        .session = session->id,
        .next_sequence = session->next_sequence,
        .epoch = session->epoch,
        .name_bytes = session->name_bytes,
    };
    for (uint32_t run = 0; run < session->run_count; run++) {
        const struct session_run *at = &session->runs[run];
        listed.end_offset = at->refused ? listed.end_offset : at->offset + at->count;
    }
    memcpy(listed.name, session->name, sizeof listed.name);
    return listed;
}

/* The next leader may give the id of an uncommitted session to another one, which an END would then
 * hit. So remove those from the page. Returns false while a new leader does not know which they
 * are. */
static bool keep_committed(const struct replica *r, struct page *page)
{
    const struct session_table *table = r->replicated.sessions.tail;
    uint32_t count = 0;
    while (count < page->count &&
           table->named_ids[page->slots[count]] < r->context.commit_position) {
        count++;
    }
    if (count == page->count ||
        raft_entry_term(r->raft, r->replicated.applied_index) == raft_term(r->raft)) {
        page->count = count;
        return true;
    }
    return false;
}

/* A writer of version 0.9.0 refuses large batches by the level of the reply. So a leader is silent
 * while the level is about to rise. */
static bool level_is_rising(const struct replica *r)
{
    return replicated_level(&r->replicated) < LEVEL_SERVED &&
           (replicated_last_level(&r->replicated) >= LEVEL_SERVED ||
            batcher_has_space(&r->batcher, &r->context));
}

void replica_list_sessions(struct replica *r,
                           const struct wire_frame *frame,
                           struct nic_address from)
{
    struct wire_frame reply = replica_reply(r, frame, WIRE_SESSIONS_REPLY);
    reply.sessions_reply.leader = raft_leader(r->raft);
    if (raft_is_leader(r->raft)) {
        const struct sessions *sessions = &r->replicated.sessions;
        const struct session_table *table = sessions->tail;
        struct page page = {0};
        /* An id is a position in the log, so above its end there is none. Requests for the counts
         * alone use that. */
        bool any = frame->sessions.after < r->log.end_position;
        for (uint32_t slot = 0; any && slot < table->named; slot++) {
            if (table->named_ids[slot] > frame->sessions.after) {
                page_add(&page, table, slot);
            }
        }
        replica_update_limits(r);
        if (!keep_committed(r, &page) || level_is_rising(r)) {
            r->counters.frames_dropped++;
            return;
        }
        struct wire_session *listed = r->status->sessions_page;
        /* Every path carries a reply of the base size. */
        uint32_t room_bytes = ENTRY_FRAME_BYTES_MIN - wire_head_bytes(WIRE_SESSIONS_REPLY);
        uint32_t count_max = room_bytes / (uint32_t)sizeof *listed;
        page.count = min_u32(page.count, count_max);
        for (uint32_t i = 0; i < page.count; i++) {
            listed[i] = describe(&table->slots[page.slots[i]]);
        }
        reply.sessions_reply = (struct wire_sessions_reply){
            .named = table->named,
            .max = sessions_names_max(sessions, r->batcher.limits.ring_bytes),
            .level = replicated_level(&r->replicated),
            .leader = raft_leader(r->raft),
            .leads = true,
            .count = (uint16_t)page.count,
        };
        reply.payload = (const uint8_t *)listed;
        reply.payload_bytes = page.count * (uint32_t)sizeof *listed;
    }
    outbox_put(&r->outbox, from, &reply);
}
