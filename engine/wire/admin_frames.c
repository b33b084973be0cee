/* admin_frames.c: encodes and decodes the frames by which an operator changes the replicated state.
 * See wire.h.
 *
 * Wrong bytes in a received frame are reported, never asserted.
 */
#include "engine/wire/layout.h"

static enum wire_reason upgrade_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct upgrade_layout *fixed = &head->upgrade;
    out->upgrade = (struct wire_upgrade){.level = fixed->level, .remove = fixed->remove};
    return fixed->remove <= NODE_ID_MAX && wire_all_zero(fixed->reserved, sizeof fixed->reserved)
               ? WIRE_DROP_ok
               : WIRE_DROP_bad_field;
}

static enum wire_reason upgrade_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct upgrade_reply_layout *fixed = &head->upgrade_reply;
    bool has_nodes = fixed->outcome == WIRE_UPGRADE_ASKING || fixed->outcome == WIRE_UPGRADE_OLDER;
    if (fixed->outcome >= WIRE_UPGRADE_OUTCOME_COUNT || fixed->leader > NODE_ID_MAX ||
        fixed->level == 0 || fixed->wanted == 0 || (fixed->nodes & 1) != 0 ||
        has_nodes != (fixed->nodes != 0) ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    out->upgrade_reply = (struct wire_upgrade_reply){
        .outcome = fixed->outcome,
        .leader = fixed->leader,
        .level = fixed->level,
        .wanted = fixed->wanted,
        .nodes = fixed->nodes,
    };
    return WIRE_DROP_ok;
}

static enum wire_reason trim_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct trim_reply_layout *fixed = &head->trim_reply;
    if (fixed->outcome >= WIRE_TRIM_OUTCOME_COUNT || fixed->start_offset > fixed->end_offset ||
        fixed->end_offset >= NUMBER_LIMIT ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    out->trim_reply = (struct wire_trim_reply){
        .outcome = fixed->outcome,
        .start_offset = fixed->start_offset,
        .end_offset = fixed->end_offset,
    };
    return WIRE_DROP_ok;
}

enum wire_reason wire_admin_decode(const struct head_layout *head, struct wire_frame *out)
{
    switch (head->header.kind) {
    case WIRE_UPGRADE:
        return upgrade_decode(head, out);
    case WIRE_UPGRADE_REPLY:
        return upgrade_reply_decode(head, out);
    case WIRE_TRIM:
        out->trim.before = head->trim.before;
        return head->trim.before < NUMBER_LIMIT ? WIRE_DROP_ok : WIRE_DROP_bad_field;
    case WIRE_TRIM_REPLY:
        return trim_reply_decode(head, out);
    default:
        return WIRE_DROP_unknown_kind;
    }
}

static void upgrade_reply_encode(const struct wire_upgrade_reply *reply,
                                 struct upgrade_reply_layout *fixed)
{
    ASSERT(reply->outcome < WIRE_UPGRADE_OUTCOME_COUNT);
    ASSERT(reply->level >= 1);
    ASSERT(reply->wanted >= 1);
    fixed->outcome = reply->outcome;
    fixed->leader = reply->leader;
    fixed->level = reply->level;
    fixed->wanted = reply->wanted;
    fixed->nodes = reply->nodes;
}

void wire_admin_encode(const struct wire_frame *frame, struct head_layout *head)
{
    switch (head->header.kind) {
    case WIRE_UPGRADE:
        head->upgrade.level = frame->upgrade.level;
        head->upgrade.remove = frame->upgrade.remove;
        return;
    case WIRE_UPGRADE_REPLY:
        upgrade_reply_encode(&frame->upgrade_reply, &head->upgrade_reply);
        return;
    case WIRE_TRIM:
        head->trim.before = frame->trim.before;
        return;
    case WIRE_TRIM_REPLY:
        head->trim_reply.outcome = frame->trim_reply.outcome;
        head->trim_reply.start_offset = frame->trim_reply.start_offset;
        head->trim_reply.end_offset = frame->trim_reply.end_offset;
        return;
    default:
        ASSERT(false);
    }
}
