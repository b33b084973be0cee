/* roles.c: the role that the sender of each frame needs. See wire.h. */
#include "engine/wire/seal_frames.h"

#include <string.h>

/* The switch has no default, so a kind without a role fails the build. */
#pragma GCC diagnostic error "-Wswitch"
enum nic_role wire_kind_role(enum wire_kind kind)
{
    switch (kind) {
    case WIRE_READ:
    case WIRE_READ_RANGE:
    case WIRE_STATUS:
    case WIRE_STATS:
    case WIRE_MEMBERS:
    case WIRE_SESSIONS:
    case WIRE_POSITION:
    case WIRE_PATH:
        return NIC_ROLE_READER;
    case WIRE_REQUEST:
    case WIRE_OPEN:
    case WIRE_LEAVE:
        return NIC_ROLE_WRITER;
    case WIRE_END:
    case WIRE_TRIM:
    case WIRE_TRANSFER:
    case WIRE_UPGRADE:
    case WIRE_CHANGE:
        return NIC_ROLE_ADMIN;
    case WIRE_PRE_VOTE:
    case WIRE_PRE_VOTE_REPLY:
    case WIRE_VOTE:
    case WIRE_VOTE_REPLY:
    case WIRE_APPEND:
    case WIRE_ENTRY:
    case WIRE_ACK:
    case WIRE_TIMEOUT_NOW:
    case WIRE_PROBE:
    case WIRE_REPAIR_REQUEST:
    case WIRE_REPAIR_ENTRY:
    case WIRE_REPAIR_REPLY:
    case WIRE_SNAPSHOT:
    case WIRE_REPLY: /* Nodes query each other as clients, and believe the replies. */
    case WIRE_READ_REPLY:
    case WIRE_STATUS_REPLY:
    case WIRE_OPEN_REPLY:
    case WIRE_TRANSFER_REPLY:
    case WIRE_STATS_REPLY:
    case WIRE_UPGRADE_REPLY:
    case WIRE_SESSIONS_REPLY:
    case WIRE_TRIM_REPLY:
    case WIRE_MEMBERS_REPLY:
    case WIRE_CHANGE_REPLY:
    case WIRE_POSITION_REPLY:
    case WIRE_RECEIPT:
    case WIRE_READ_PROOF:
    case WIRE_PATH_REPLY:
        break;
    }
    return NIC_ROLE_NODE;
}

/* An archiver has a reader's key, and ends its own hold and its own refusal. */
static bool removes_own_mark(const uint8_t *fixed, uint32_t bytes)
{
    struct wire_position request;
    if (bytes < sizeof request) {
        return false;
    }
    memcpy(&request, fixed, sizeof request);
    return reader_has_prefix(&request.reader, MARK_HOLD) ||
           reader_has_prefix(&request.reader, MARK_REFUSED);
}

enum nic_role wire_role_of(const uint8_t *data, uint32_t bytes)
{
    ASSERT(bytes >= FRAME_BYTES_MIN);
    const uint8_t *fixed = data + WIRE_HEADER_BYTES;
    uint8_t kind = data[offsetof(struct header_layout, kind)];
    if (kind == WIRE_MEMBERS && fixed[offsetof(struct members_layout, joiner)] != 0) {
        return NIC_ROLE_NODE; /* A joiner makes a new cluster of one refuse appends. */
    }
    if (kind == WIRE_POSITION &&
        fixed[offsetof(struct wire_position, action)] == WIRE_POSITION_REMOVE) {
        return removes_own_mark(fixed, bytes - WIRE_HEADER_BYTES) ? NIC_ROLE_READER
                                                                  : NIC_ROLE_ADMIN;
    }
    return wire_kind_role((enum wire_kind)kind);
}

enum nic_role wire_refused_role(const uint8_t *data, uint32_t bytes)
{
    struct refused_layout refused;
    if (bytes != sizeof refused) {
        return NIC_ROLE_NONE;
    }
    memcpy(&refused, data, sizeof refused);
    bool is_valid = refused.prefix.kind == WIRE_REFUSED && refused.cause == WIRE_REFUSED_PLAIN &&
                    refused.role <= NIC_ROLE_NODE;
    return is_valid ? refused.role : NIC_ROLE_NONE;
}
