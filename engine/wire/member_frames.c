/* member_frames.c: encodes and decodes MEMBERS, CHANGE and their replies. See admin_frames.h.
 *
 * Wrong bytes in a received frame are reported, never asserted.
 */
#include "engine/base/text/ascii.h"
#include "engine/raft/quorum.h"
#include "engine/wire/layout.h"

#include <string.h>

_Static_assert(WIRE_HEADER_BYTES + sizeof(struct members_reply_layout) + WIRE_MEMBERS_BYTES_MAX <=
                   ENTRY_FRAME_BYTES_MIN,
               "every port accepts a list of members");

struct wire_member wire_member_at(const struct wire_frame *reply, uint32_t at)
{
    struct wire_member member;
    ASSERT(at < reply->members_reply.count);
    memcpy(&member, reply->payload + at * sizeof member, sizeof member);
    return member;
}

void wire_members_configuration(const struct wire_frame *reply,
                                struct raft_configuration *configuration)
{
    const struct wire_members_reply *members = &reply->members_reply;
    ASSERT(members->count <= NODES_MAX);
    *configuration = (struct raft_configuration){
        .index = members->index,
        .voters = members->voters,
        .outgoing = members->outgoing,
        .learners = members->learners,
        .level = members->level,
        .member_count = members->count,
    };
    for (uint32_t i = 0; i < members->count; i++) {
        const struct wire_member member = wire_member_at(reply, i);
        configuration->members[i] = (struct raft_member){member.id, member.store};
    }
}

/* Where the address as typed begins in the payload. */
static uint32_t text_offset(const struct wire_frame *frame)
{
    uint32_t count = frame->header.kind == WIRE_CHANGE ? 0 : frame->members_reply.count;
    return count * (uint32_t)sizeof(struct wire_member);
}

void wire_address_text(const struct wire_frame *frame, char text[MEMBER_ADDRESS_BYTES])
{
    uint32_t bytes = frame->payload_bytes - text_offset(frame);
    ASSERT(bytes < MEMBER_ADDRESS_BYTES);
    memcpy(text, frame->payload + text_offset(frame), bytes);
    text[bytes] = '\0';
}

static bool text_is_valid(const struct wire_frame *frame)
{
    uint32_t at = text_offset(frame);
    return frame->payload_bytes >= at && frame->payload_bytes - at < MEMBER_ADDRESS_BYTES &&
           ascii_is_word(frame->payload + at, frame->payload_bytes - at);
}

static enum wire_reason members_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct members_layout *fixed = &head->members;
    out->members = (struct wire_members){.address_of = fixed->address_of, .joiner = fixed->joiner};
    return (fixed->address_of | fixed->joiner) <= NODE_ID_MAX &&
                   wire_all_zero(fixed->reserved, sizeof fixed->reserved)
               ? WIRE_DROP_ok
               : WIRE_DROP_bad_field;
}

static bool members_are_valid(const struct wire_frame *reply)
{
    struct raft_configuration configuration;
    for (uint32_t i = 0; i < reply->members_reply.count; i++) {
        const struct wire_member member = wire_member_at(reply, i);
        if (member.is_working > 1 || (member.ipv4 == 0) != (member.port == 0) ||
            (member.missing_entries | member.missing_bytes) >= NUMBER_LIMIT) {
            return false;
        }
    }
    wire_members_configuration(reply, &configuration);
    return configuration.member_count == 0 ? configuration_members(&configuration) == 0
                                           : configuration_is_valid(&configuration);
}

static enum wire_reason members_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct members_reply_layout *fixed = &head->members_reply;
    if (fixed->count > NODES_MAX || fixed->leader > NODE_ID_MAX || fixed->reserved != 0 ||
        fixed->flags > (MEMBERS_BOOTSTRAPPED | MEMBERS_COMMITTED | MEMBERS_EMPTY) ||
        fixed->index >= NUMBER_LIMIT) {
        return WIRE_DROP_bad_field;
    }
    out->members_reply = (struct wire_members_reply){
        .index = fixed->index,
        .log_id = fixed->log_id,
        .voters = fixed->voters,
        .outgoing = fixed->outgoing,
        .learners = fixed->learners,
        .level = fixed->level,
        .count = fixed->count,
        .leader = fixed->leader,
        .bootstrapped = (fixed->flags & MEMBERS_BOOTSTRAPPED) != 0,
        .committed = (fixed->flags & MEMBERS_COMMITTED) != 0,
        .empty = (fixed->flags & MEMBERS_EMPTY) != 0,
    };
    return text_is_valid(out) && members_are_valid(out) ? WIRE_DROP_ok : WIRE_DROP_bad_field;
}

static enum wire_reason change_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct change_layout *fixed = &head->change;
    bool has_address = fixed->kind == RAFT_ADD || fixed->kind == RAFT_MOVE;
    if (fixed->kind >= RAFT_CHANGE_KIND_COUNT || fixed->node == 0 ||
        (fixed->node | fixed->old) > NODE_ID_MAX || fixed->base_index >= NUMBER_LIMIT ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    if ((fixed->old != 0) != (fixed->kind == RAFT_REPLACE) ||
        (fixed->store != 0 && fixed->kind != RAFT_ADD) || (fixed->ipv4 != 0) != has_address ||
        (fixed->port != 0) != has_address || (out->payload_bytes != 0) != has_address) {
        return WIRE_DROP_bad_field;
    }
    out->change = (struct wire_change){
        .what = {.kind = (enum raft_change_kind)fixed->kind,
                 .node = fixed->node,
                 .old = fixed->old,
                 .store = fixed->store},
        .base_index = fixed->base_index,
        .address = {fixed->ipv4, fixed->port},
    };
    return text_is_valid(out) ? WIRE_DROP_ok : WIRE_DROP_bad_field;
}

static enum wire_reason change_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct change_reply_layout *fixed = &head->change_reply;
    out->change_reply = (struct wire_change_reply){fixed->outcome, fixed->nodes};
    return fixed->outcome < WIRE_CHANGE_OUTCOME_COUNT && (fixed->nodes & 1) == 0 &&
                   wire_all_zero(fixed->reserved, sizeof fixed->reserved)
               ? WIRE_DROP_ok
               : WIRE_DROP_bad_field;
}

enum wire_reason wire_member_decode(const struct head_layout *head, struct wire_frame *out)
{
    switch (head->header.kind) {
    case WIRE_MEMBERS:
        return members_decode(head, out);
    case WIRE_MEMBERS_REPLY:
        return members_reply_decode(head, out);
    case WIRE_CHANGE:
        return change_decode(head, out);
    case WIRE_CHANGE_REPLY:
        return change_reply_decode(head, out);
    default:
        return WIRE_DROP_unknown_kind;
    }
}

static void members_reply_encode(const struct wire_members_reply *reply,
                                 struct members_reply_layout *fixed)
{
    fixed->index = reply->index;
    fixed->log_id = reply->log_id;
    fixed->voters = reply->voters;
    fixed->outgoing = reply->outgoing;
    fixed->learners = reply->learners;
    fixed->level = reply->level;
    fixed->count = reply->count;
    fixed->leader = reply->leader;
    fixed->flags =
        (uint8_t)((reply->bootstrapped ? MEMBERS_BOOTSTRAPPED : 0) |
                  (reply->committed ? MEMBERS_COMMITTED : 0) | (reply->empty ? MEMBERS_EMPTY : 0));
}

static void change_encode(const struct wire_change *change, struct change_layout *fixed)
{
    fixed->base_index = change->base_index;
    fixed->store = change->what.store;
    fixed->ipv4 = change->address.ipv4;
    fixed->port = change->address.port;
    fixed->kind = (uint8_t)change->what.kind;
    fixed->node = change->what.node;
    fixed->old = change->what.old;
}

void wire_member_encode(const struct wire_frame *frame, struct head_layout *head)
{
    switch (head->header.kind) {
    case WIRE_MEMBERS:
        head->members.address_of = frame->members.address_of;
        head->members.joiner = frame->members.joiner;
        return;
    case WIRE_MEMBERS_REPLY:
        members_reply_encode(&frame->members_reply, &head->members_reply);
        return;
    case WIRE_CHANGE:
        change_encode(&frame->change, &head->change);
        return;
    case WIRE_CHANGE_REPLY:
        head->change_reply.outcome = frame->change_reply.outcome;
        head->change_reply.nodes = frame->change_reply.nodes;
        return;
    default:
        ASSERT(false);
    }
}
