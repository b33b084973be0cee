/* admin_frames.c: encodes and decodes UPGRADE, TRIM, POSITION, PATH and their replies. See
 * admin_frames.h.
 *
 * Wrong bytes in a received frame are reported, never asserted.
 */
#include "engine/wire/layout.h"

#include <string.h>

_Static_assert(WIRE_HEADER_BYTES + sizeof(struct position_reply_layout) +
                       WIRE_READERS_MAX * sizeof(struct reader_position) <=
                   ENTRY_FRAME_BYTES_MIN,
               "every port accepts a list of readers");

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

static enum wire_reason position_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct position_layout *fixed = &head->position;
    if (fixed->action >= WIRE_POSITION_ACTION_COUNT || !reader_is_valid(&fixed->reader) ||
        (fixed->action != WIRE_POSITION_LIST && fixed->reader.name[0] == '\0') ||
        (fixed->action != WIRE_POSITION_SET && fixed->reader.offset != 0) ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    out->position = (struct wire_position){.action = fixed->action, .reader = fixed->reader};
    return WIRE_DROP_ok;
}

struct reader_position wire_reader_at(const struct wire_frame *reply, uint32_t at)
{
    struct reader_position reader;
    ASSERT(at < reply->position_reply.count);
    memcpy(&reader, reply->payload + at * sizeof reader, sizeof reader);
    return reader;
}

static enum wire_reason position_reply_decode(const struct head_layout *head,
                                              struct wire_frame *out)
{
    const struct position_reply_layout *fixed = &head->position_reply;
    if (fixed->outcome >= WIRE_POSITION_OUTCOME_COUNT || fixed->leader > NODE_ID_MAX ||
        fixed->count > WIRE_READERS_MAX || fixed->has_more > (fixed->count > 0 ? 1 : 0) ||
        (fixed->start_offset | fixed->threatened_offset | fixed->end_offset) >= NUMBER_LIMIT ||
        out->payload_bytes != fixed->count * sizeof(struct reader_position) ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    out->position_reply = (struct wire_position_reply){
        .outcome = fixed->outcome,
        .leader = fixed->leader,
        .count = fixed->count,
        .has_more = fixed->has_more == 1,
        .start_offset = fixed->start_offset,
        .threatened_offset = fixed->threatened_offset,
        .end_offset = fixed->end_offset,
    };
    struct reader_position previous = {0};
    for (uint32_t i = 0; i < fixed->count; i++) {
        const struct reader_position reader = wire_reader_at(out, i);
        if (!reader_is_valid(&reader) || reader_compare(&previous, &reader) >= 0) {
            return WIRE_DROP_bad_field;
        }
        previous = reader;
    }
    return WIRE_DROP_ok;
}

static enum wire_reason path_decode(const struct head_layout *head, struct wire_frame *out)
{
    out->path.begins = head->path.begins == 1;
    return head->path.begins <= 1 &&
                   wire_all_zero(head->path.reserved, sizeof head->path.reserved) &&
                   wire_all_zero(out->payload, out->payload_bytes)
               ? WIRE_DROP_ok
               : WIRE_DROP_bad_field;
}

static enum wire_reason path_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct path_reply_layout *fixed = &head->path_reply;
    if (fixed->frame_bytes < FRAME_BYTES_MIN || fixed->frame_bytes > FRAME_BYTES_MAX ||
        fixed->reserved != 0 || ((fixed->testing | fixed->lossy | fixed->narrow) & 1) != 0 ||
        !wire_all_zero(out->payload, out->payload_bytes)) {
        return WIRE_DROP_bad_field;
    }
    out->path_reply = (struct wire_path_reply){
        .frame_bytes = fixed->frame_bytes,
        .testing = fixed->testing,
        .lossy = fixed->lossy,
        .narrow = fixed->narrow,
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
    case WIRE_POSITION:
        return position_decode(head, out);
    case WIRE_POSITION_REPLY:
        return position_reply_decode(head, out);
    case WIRE_PATH:
        return path_decode(head, out);
    case WIRE_PATH_REPLY:
        return path_reply_decode(head, out);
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

static void position_reply_encode(const struct wire_position_reply *reply,
                                  struct position_reply_layout *fixed)
{
    fixed->outcome = reply->outcome;
    fixed->leader = reply->leader;
    fixed->count = reply->count;
    fixed->has_more = reply->has_more ? 1 : 0;
    fixed->start_offset = reply->start_offset;
    fixed->threatened_offset = reply->threatened_offset;
    fixed->end_offset = reply->end_offset;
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
    case WIRE_POSITION:
        head->position.action = frame->position.action;
        head->position.reader = frame->position.reader;
        return;
    case WIRE_POSITION_REPLY:
        position_reply_encode(&frame->position_reply, &head->position_reply);
        return;
    case WIRE_PATH:
        head->path.begins = frame->path.begins ? 1 : 0;
        return;
    case WIRE_PATH_REPLY:
        head->path_reply.frame_bytes = frame->path_reply.frame_bytes;
        head->path_reply.testing = frame->path_reply.testing;
        head->path_reply.lossy = frame->path_reply.lossy;
        head->path_reply.narrow = frame->path_reply.narrow;
        return;
    default:
        ASSERT(false);
    }
}
