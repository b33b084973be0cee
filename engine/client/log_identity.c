/* log_identity.c: see log_identity.h. */
#include "engine/client/log_identity.h"

#include "engine/base/level.h"

#include <string.h>

_Static_assert(IDENTITY_REQUEST_MIN_NS < IDENTITY_WINDOW_NS,
               "the replies to one round of requests are within the window");
_Static_assert(IDENTITY_WINDOW_NS < IDENTITY_ALONE_MIN_NS,
               "known members have time to reply before a new node counts alone");

void log_identity_init(struct log_identity *identity, uint32_t node_count)
{
    ASSERT(node_count >= 1);
    ASSERT(node_count <= NODES_MAX);
    *identity = (struct log_identity){.node_count = node_count};
}

/* Whether the frame proves that the sender's log is not empty. */
static bool has_log(const struct wire_frame *frame)
{
    switch (frame->header.kind) {
    case WIRE_READ_REPLY:
        return frame->read_reply.committed_offset > 0;
    case WIRE_STATUS_REPLY:
        return frame->status_reply.bootstrapped;
    case WIRE_OPEN_REPLY:
        return frame->open_reply.status == WIRE_OK || frame->open_reply.status == WIRE_FENCED;
    case WIRE_REPLY:
        return frame->reply.status != WIRE_BUSY && frame->reply.status != WIRE_NOT_LEADER;
    case WIRE_MEMBERS_REPLY:
        return frame->members_reply.bootstrapped && !frame->members_reply.empty;
    default:
        return false;
    }
}

/* The id of the sender's log; 0: the frame has none, or the members of that log never change. */
static uint64_t log_id_of(const struct wire_frame *frame)
{
    bool has_id = frame->header.kind == WIRE_MEMBERS_REPLY && has_log(frame) &&
                  frame->members_reply.level >= LEVEL_MEMBERS;
    return has_id ? frame->members_reply.log_id : 0;
}

/* Make the next round of requests due at once, with the shortest pause behind it. */
static void request_now(struct log_identity *identity, uint64_t now_ns)
{
    identity->request_ns = now_ns;
    identity->pause_ns = 0;
}

/* Mark a node as a member, and with it all nodes that were heard within the window. */
static void set_known(struct log_identity *identity, struct log_node *node, uint64_t now_ns)
{
    node->known = true;
    node->changed = false;
    node->last_ns = now_ns;
    identity->known_ns = now_ns;
    for (uint32_t i = 0; i < identity->node_count; i++) {
        struct log_node *other = &identity->nodes[i];
        bool recent = other->store != 0 && now_ns - other->last_ns <= IDENTITY_WINDOW_NS;
        other->known = other->known || (recent && !other->replaces);
    }
}

/* Start with the log of this frame's sender: the first one, or another one than before. */
static enum log_origin set_log(struct log_identity *identity,
                               struct log_node *node,
                               const struct wire_frame *frame,
                               uint64_t now_ns)
{
    memset(identity->nodes, 0, sizeof identity->nodes);
    identity->number++;
    identity->log_id = log_id_of(frame);
    node->store = frame->header.from_store;
    set_known(identity, node, now_ns);
    request_now(identity, now_ns);
    return LOG_ORIGIN_KNOWN;
}

/* The sender has a log, in a store that is not known to be a member. */
static enum log_origin receive_unknown(struct log_identity *identity,
                                       struct log_node *node,
                                       const struct wire_frame *frame,
                                       uint64_t now_ns)
{
    uint64_t store = frame->header.from_store;
    if (node->store != store) {
        *node = (struct log_node){
            .store = store, .replaces = node->known || node->replaces, .first_ns = now_ns};
        request_now(identity, now_ns);
    }
    bool beside_member = now_ns - identity->known_ns <= IDENTITY_WINDOW_NS;
    bool is_alone = now_ns - node->first_ns >= IDENTITY_ALONE_MIN_NS;
    bool is_named = identity->log_id != 0 && log_id_of(frame) != 0;
    if (is_named && log_id_of(frame) != identity->log_id) {
        return beside_member && !node->replaces ? LOG_ORIGIN_UNKNOWN
                                                : set_log(identity, node, frame, now_ns);
    }
    node->last_ns = now_ns;
    if (is_named || ((beside_member || is_alone) && !node->replaces)) {
        set_known(identity, node, now_ns);
        return LOG_ORIGIN_KNOWN;
    }
    return is_alone ? set_log(identity, node, frame, now_ns) : LOG_ORIGIN_UNKNOWN;
}

enum log_origin log_identity_receive(struct log_identity *identity,
                                     uint32_t place,
                                     const struct wire_frame *frame,
                                     uint64_t now_ns)
{
    ASSERT(place < identity->node_count);
    struct log_node *node = &identity->nodes[place];
    if (node->known && node->store == frame->header.from_store) {
        set_known(identity, node, now_ns);
        identity->log_id = identity->log_id != 0 ? identity->log_id : log_id_of(frame);
        return has_log(frame) ? LOG_ORIGIN_KNOWN : LOG_ORIGIN_NONE;
    }
    if (!has_log(frame)) {
        if (node->known && !node->changed) {
            node->changed = true;
            request_now(identity, now_ns);
        }
        return LOG_ORIGIN_NONE;
    }
    if (identity->number == 0 || (node->known && identity->log_id == 0)) {
        return set_log(identity, node, frame, now_ns);
    }
    return receive_unknown(identity, node, frame, now_ns);
}

bool log_identity_needs_status(struct log_identity *identity, uint64_t now_ns)
{
    bool complete = true;
    for (uint32_t i = 0; i < identity->node_count; i++) {
        complete = complete && identity->nodes[i].known && !identity->nodes[i].changed;
    }
    if (identity->number == 0 || complete || now_ns < identity->request_ns) {
        return false;
    }
    uint64_t pause_ns = identity->pause_ns * 2;
    pause_ns = pause_ns < IDENTITY_REQUEST_MIN_NS ? IDENTITY_REQUEST_MIN_NS : pause_ns;
    identity->pause_ns = pause_ns < IDENTITY_REQUEST_MAX_NS ? pause_ns : IDENTITY_REQUEST_MAX_NS;
    identity->request_ns = now_ns + identity->pause_ns;
    return true;
}
