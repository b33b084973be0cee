/* seekers.c: a new leader announces itself to the clients that were looking for one.
 *
 * A client without a leader asks all nodes with STATUS or MEMBERS, at growing intervals. A node
 * remembers each client's latest request, and answers it a second time when it begins to lead. So
 * the client need not wait for its next attempt. That attempt covers a lost or forgotten answer.
 */
#include "engine/replica/status/status_internal.h"

#include "engine/base/min_max.h"

/* A client that still waits asks again sooner. */
constexpr uint64_t SEEKER_NS = 3ull * BACKOFF_MAX_NS;
constexpr uint32_t SEEKER_SLOTS = 8; /* In which one client may be. */

/* The client's slot, or else the one with the oldest request. */
static uint32_t find_slot(const struct seeker *seekers, uint64_t incarnation)
{
    uint32_t first = (uint32_t)(incarnation * 0x9e3779b97f4a7c15u >> 32) % SEEKERS_MAX;
    uint32_t oldest = first;
    for (uint32_t i = 0; i < SEEKER_SLOTS; i++) {
        uint32_t slot = (first + i) % SEEKERS_MAX;
        if (seekers[slot].incarnation == incarnation) {
            return slot;
        }
        oldest = seekers[slot].until_ns < seekers[oldest].until_ns ? slot : oldest;
    }
    return oldest;
}

void replica_note_seeker(struct replica *r, const struct wire_frame *frame, struct nic_address from)
{
    const struct wire_header *header = &frame->header;
    if ((header->kind != WIRE_STATUS && header->kind != WIRE_MEMBERS) || raft_is_leader(r->raft)) {
        return;
    }
    uint32_t slot = find_slot(r->status->seekers, header->from_incarnation);
    r->status->seekers[slot] = (struct seeker){
        .until_ns = r->context.now_ns + SEEKER_NS,
        .incarnation = header->from_incarnation,
        .token = header->token,
        .from = from,
        .kind = header->kind,
        .address_of = header->kind == WIRE_MEMBERS ? frame->members.address_of : 0,
        .wants_ipv6 = header->kind == WIRE_MEMBERS && frame->members.wants_ipv6,
    };
    r->status->seeker_end = max_u32(slot + 1, r->status->seeker_end);
}

static void answer(struct replica *r, const struct seeker *seeker)
{
    const struct wire_frame request = {
        .header = {.kind = seeker->kind,
                   .from_incarnation = seeker->incarnation,
                   .token = seeker->token},
        .members = {.address_of = seeker->address_of, .wants_ipv6 = seeker->wants_ipv6},
    };
    if (seeker->kind == WIRE_STATUS) {
        replica_answer_status(r, &request, seeker->from);
    } else {
        replica_answer_members(r, &request, seeker->from);
    }
}

uint32_t replica_answer_seekers(struct replica *r)
{
    struct status_state *status = r->status;
    if (LIKELY(status->seeker_end == 0) || !raft_accepts_proposals(r->raft)) {
        return 0;
    }
    uint32_t count = 0;
    while (status->seeker_end > 0 && count < TX_BURST_MAX) {
        struct seeker *seeker = &status->seekers[--status->seeker_end];
        if (r->context.now_ns < seeker->until_ns) {
            seeker->until_ns = 0;
            answer(r, seeker);
            count++;
        }
    }
    return count;
}
