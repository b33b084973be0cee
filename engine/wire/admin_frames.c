/* admin_frames.c: encodes and decodes UPGRADE, TRIM, POSITION, PATH and their replies. See
 * admin_frames.h.
 *
 * Wrong bytes in a received frame are reported, never asserted.
 */
#include "engine/wire/layout.h"

#include <string.h>

static_assert(WIRE_HEADER_BYTES + sizeof(struct wire_position_reply) +
                      WIRE_READERS_MAX * sizeof(struct reader_position) <=
                  ENTRY_FRAME_BYTES_MIN,
              "every port accepts a list of readers");

struct reader_position wire_reader_at(const struct wire_frame *reply, uint32_t at)
{
    struct reader_position reader;
    ASSERT(at < reply->position_reply.count);
    memcpy(&reader, reply->payload + at * sizeof reader, sizeof reader);
    return reader;
}

static bool upgrade_reply_is_valid(const struct wire_upgrade_reply *reply)
{
    bool has_nodes = reply->outcome == WIRE_UPGRADE_ASKING || reply->outcome == WIRE_UPGRADE_OLDER;
    return reply->outcome < WIRE_UPGRADE_OUTCOME_COUNT && reply->leader <= NODE_ID_MAX &&
           reply->level != 0 && reply->wanted != 0 && (reply->nodes & 1) == 0 &&
           has_nodes == (reply->nodes != 0) &&
           wire_all_zero(reply->reserved, sizeof reply->reserved);
}

static bool trim_reply_is_valid(const struct wire_trim_reply *reply)
{
    return reply->outcome < WIRE_TRIM_OUTCOME_COUNT && reply->start_offset <= reply->end_offset &&
           reply->end_offset < NUMBER_LIMIT &&
           wire_all_zero(reply->reserved, sizeof reply->reserved);
}

static bool position_is_valid(const struct wire_position *request)
{
    return request->action < WIRE_POSITION_ACTION_COUNT && reader_is_valid(&request->reader) &&
           (request->action == WIRE_POSITION_LIST || request->reader.name[0] != '\0') &&
           (request->action == WIRE_POSITION_SET || request->action == WIRE_POSITION_REWIND ||
            request->reader.offset == 0) &&
           wire_all_zero(request->reserved, sizeof request->reserved);
}

static bool position_reply_is_valid(const struct wire_frame *frame)
{
    const struct wire_position_reply *reply = &frame->position_reply;
    if (reply->outcome >= WIRE_POSITION_OUTCOME_COUNT || reply->leader > NODE_ID_MAX ||
        reply->count > WIRE_READERS_MAX || reply->has_more > (reply->count > 0 ? 1 : 0) ||
        (reply->start_offset | reply->threatened_offset | reply->end_offset) >= NUMBER_LIMIT ||
        frame->payload_bytes != reply->count * sizeof(struct reader_position) ||
        !wire_all_zero(reply->reserved, sizeof reply->reserved)) {
        return false;
    }
    struct reader_position previous = {0};
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct reader_position reader = wire_reader_at(frame, i);
        if (!reader_is_valid(&reader) || reader_compare(&previous, &reader) >= 0) {
            return false;
        }
        previous = reader;
    }
    return true;
}

static bool path_reply_is_valid(const struct wire_path_reply *reply)
{
    return reply->frame_bytes >= FRAME_BYTES_MIN && reply->frame_bytes <= FRAME_BYTES_MAX &&
           reply->reserved == 0 && ((reply->testing | reply->lossy | reply->narrow) & 1) == 0;
}

static bool is_valid(const struct wire_frame *frame)
{
    switch (frame->header.kind) {
    case WIRE_UPGRADE:
        return frame->upgrade.remove <= NODE_ID_MAX &&
               wire_all_zero(frame->upgrade.reserved, sizeof frame->upgrade.reserved);
    case WIRE_UPGRADE_REPLY:
        return upgrade_reply_is_valid(&frame->upgrade_reply);
    case WIRE_TRIM:
        return frame->trim.before < NUMBER_LIMIT;
    case WIRE_TRIM_REPLY:
        return trim_reply_is_valid(&frame->trim_reply);
    case WIRE_POSITION:
        return position_is_valid(&frame->position);
    case WIRE_POSITION_REPLY:
        return position_reply_is_valid(frame);
    case WIRE_PATH:
        return frame->path.begins <= 1 &&
               wire_all_zero(frame->path.reserved, sizeof frame->path.reserved) &&
               wire_all_zero(frame->payload, frame->payload_bytes);
    default:
        ASSERT(frame->header.kind == WIRE_PATH_REPLY);
        return path_reply_is_valid(&frame->path_reply) &&
               wire_all_zero(frame->payload, frame->payload_bytes);
    }
}

/* The fixed parts of all kinds begin at one address, in a frame and in a head. POSITION has the
 * largest one here. */
static uint32_t fixed_bytes(const struct head_layout *head)
{
    uint32_t bytes = wire_head_bytes(head->header.kind) - WIRE_HEADER_BYTES;
    ASSERT(bytes <= sizeof head->position);
    return bytes;
}

enum wire_reason wire_admin_decode(const struct head_layout *head, struct wire_frame *out)
{
    memcpy(&out->position, &head->position, fixed_bytes(head));
    return is_valid(out) ? WIRE_DROP_ok : WIRE_DROP_bad_field;
}

void wire_admin_encode(const struct wire_frame *frame, struct head_layout *head)
{
    ASSERT(head->header.kind != WIRE_UPGRADE_REPLY ||
           upgrade_reply_is_valid(&frame->upgrade_reply));
    memcpy(&head->position, &frame->position, fixed_bytes(head));
}
