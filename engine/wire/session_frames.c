/* session_frames.c: encodes and decodes the frames that list and end named session_frames. See
 * wire.h.
 *
 * Wrong bytes in a received frame are reported, never asserted. Assertions check what the caller
 * encodes.
 */
#include "engine/wire/layout.h"

#include <string.h>

static_assert(WIRE_SESSIONS_MAX >= 1, "a list of sessions comes to its end");

static struct wire_session session_at(const uint8_t *sessions, uint32_t at)
{
    struct wire_session session;
    memcpy(&session, sessions + (size_t)at * sizeof session, sizeof session);
    return session;
}

struct wire_session wire_session_at(const struct wire_frame *reply, uint32_t at)
{
    ASSERT(reply->header.kind == WIRE_SESSIONS_REPLY);
    ASSERT(at < reply->sessions_reply.count);
    return session_at(reply->payload, at);
}

static bool session_is_valid(const struct wire_session *session)
{
    if (session->session == 0 || session->next_sequence == 0 || session->epoch == 0 ||
        (session->session | session->next_sequence | session->end_offset) >= NUMBER_LIMIT) {
        return false;
    }
    /* An appended record has used a sequence number. */
    if (session->end_offset != 0 && session->next_sequence == 1) {
        return false;
    }
    return session->name_bytes >= 1 && session->name_bytes <= SESSION_NAME_MAX &&
           wire_all_zero(session->reserved, sizeof session->reserved) &&
           wire_all_zero(session->name + session->name_bytes,
                         SESSION_NAME_MAX - session->name_bytes);
}

/* Whether all sessions are valid, and their ids ascend. */
static bool sessions_are_valid(const uint8_t *sessions, uint32_t count)
{
    ASSERT(count <= WIRE_SESSIONS_MAX);
    uint64_t previous_id = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct wire_session session = session_at(sessions, i);
        if (!session_is_valid(&session) || session.session <= previous_id) {
            return false;
        }
        previous_id = session.session;
    }
    return true;
}

/* Only a leader lists sessions, and it names itself as the leader. There may be more names than
 * `max`, if a node with a smaller log has joined since. */
static bool
reply_is_valid(const struct head_layout *head, const uint8_t *sessions, uint32_t sessions_bytes)
{
    const struct sessions_reply_layout *fixed = &head->sessions_reply;
    if (fixed->leader > NODE_ID_MAX || fixed->leads > 1 || fixed->count > WIRE_SESSIONS_MAX ||
        sessions_bytes != fixed->count * sizeof(struct wire_session)) {
        return false;
    }
    if (fixed->leads == 0) {
        return (fixed->named | fixed->max | fixed->level | fixed->count) == 0;
    }
    return fixed->leader == head->header.from && fixed->level >= 1 &&
           fixed->count <= fixed->named && sessions_are_valid(sessions, fixed->count);
}

static enum wire_reason sessions_reply_decode(const struct head_layout *head,
                                              struct wire_frame *out)
{
    const struct sessions_reply_layout *fixed = &head->sessions_reply;
    if (!reply_is_valid(head, out->payload, out->payload_bytes)) {
        return WIRE_DROP_bad_field;
    }
    out->sessions_reply = (struct wire_sessions_reply){
        .named = fixed->named,
        .max = fixed->max,
        .level = fixed->level,
        .leader = fixed->leader,
        .leads = fixed->leads == 1,
        .count = fixed->count,
    };
    return WIRE_DROP_ok;
}

enum wire_reason wire_session_decode(const struct head_layout *head, struct wire_frame *out)
{
    switch (head->header.kind) {
    case WIRE_SESSIONS:
        out->sessions.after = head->sessions.after;
        return head->sessions.after < NUMBER_LIMIT ? WIRE_DROP_ok : WIRE_DROP_bad_field;
    case WIRE_SESSIONS_REPLY:
        return sessions_reply_decode(head, out);
    case WIRE_END:
    case WIRE_LEAVE:
        out->end.session = head->end.session;
        return head->end.session >= 1 && head->end.session < NUMBER_LIMIT ? WIRE_DROP_ok
                                                                          : WIRE_DROP_bad_field;
    default:
        return WIRE_DROP_unknown_kind;
    }
}

void wire_session_encode(const struct wire_frame *frame, struct head_layout *head)
{
    const struct wire_sessions_reply *reply = &frame->sessions_reply;
    switch (head->header.kind) {
    case WIRE_SESSIONS:
        ASSERT(frame->sessions.after < NUMBER_LIMIT);
        head->sessions.after = frame->sessions.after;
        return;
    case WIRE_SESSIONS_REPLY:
        head->sessions_reply.named = reply->named;
        head->sessions_reply.max = reply->max;
        head->sessions_reply.level = reply->level;
        head->sessions_reply.leader = reply->leader;
        head->sessions_reply.leads = reply->leads ? 1 : 0;
        head->sessions_reply.count = reply->count;
        ASSERT(reply_is_valid(head, frame->payload, frame->payload_bytes));
        return;
    case WIRE_END:
    case WIRE_LEAVE:
        ASSERT(frame->end.session >= 1);
        ASSERT(frame->end.session < NUMBER_LIMIT);
        head->end.session = frame->end.session;
        return;
    default:
        ASSERT(false);
    }
}
