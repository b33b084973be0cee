/* staging_uploads.c: the buffers of large requests, and their fragments. See staging.h. */
#include "engine/replica/requests/staging.h"

#include "engine/base/min_max.h"
#include "engine/wire/successors.h"

#include <string.h>

/* Bounds one call, because hundreds of senders may have died together. */
constexpr uint32_t DEPARTURES_MAX = 64;

/* A sender is silent after this many times its longest pause. */
constexpr uint32_t SILENT_PAUSES = 4;

static bool is_silent(const struct staging_request *staged, uint64_t least_ns, uint64_t now_ns)
{
    return now_ns - staged->updated_ns >= least_ns &&
           now_ns - staged->heard_ns >= SILENT_PAUSES * staged->pause_ns;
}

void staging_note_sender(struct staging *staging, struct staging_request *staged, uint64_t now_ns)
{
    staged->pause_ns =
        max_u64(min_u64(now_ns - staged->heard_ns, ROUND_TRIP_MAX_NS), staged->pause_ns);
    staged->heard_ns = now_ns;
    staging_touch(staged, now_ns);
    if (staged->upload == nullptr && !staged->is_in_line) {
        TAILQ_INSERT_TAIL(&staging->line, staged, in_line);
        staged->is_in_line = true;
    }
}

static void leave_line(struct staging *staging, struct staging_request *staged)
{
    TAILQ_REMOVE(&staging->line, staged, in_line);
    staged->is_in_line = false;
}

/* The request keeps its slot. If its sender returns, the pause shows how slow that is. */
static void take_buffer(struct staging_request *staged)
{
    staged->upload = nullptr;
    staged->state = STAGED_PARTIAL;
    staged->fragment_bytes = 0;
    staged->last_bytes = 0;
}

static struct staging_request *first_in_line(struct staging *staging, uint64_t now_ns)
{
    for (uint32_t i = 0; i < DEPARTURES_MAX; i++) {
        struct staging_request *first = TAILQ_FIRST(&staging->line);
        if (first == nullptr || !is_silent(first, STAGING_LINE_NS, now_ns)) {
            return first;
        }
        leave_line(staging, first);
    }
    return nullptr;
}

/* A request that is ready needs its sender no more. While there is one, the log is the limit and a
 * buffer will soon be free, so the others get more time. */
static struct upload *find_buffer(struct staging *staging, uint64_t now_ns)
{
    uint64_t least_ns = STAGING_IDLE_NS;
    for (uint32_t i = 0; i < UPLOADS_MAX; i++) {
        struct upload *upload = &staging->uploads[i];
        if (upload->owner == nullptr) {
            return upload;
        }
        least_ns = upload->owner->state == STAGED_READY ? STAGING_LINE_NS : least_ns;
    }
    struct upload *silent = nullptr;
    for (uint32_t i = 0; i < UPLOADS_MAX; i++) {
        const struct staging_request *owner = staging->uploads[i].owner;
        if (owner->state != STAGED_READY && is_silent(owner, least_ns, now_ns)) {
            silent = owner->upload;
        }
    }
    if (silent != nullptr) {
        take_buffer(silent->owner);
    }
    return silent;
}

const struct staging_request *staging_grant(struct staging *staging, uint64_t now_ns)
{
    struct staging_request *staged = first_in_line(staging, now_ns);
    struct upload *upload = staged != nullptr ? find_buffer(staging, now_ns) : nullptr;
    if (upload == nullptr) {
        return nullptr;
    }
    leave_line(staging, staged);
    *upload = (struct upload){.owner = staged, .bytes = upload->bytes};
    staged->upload = upload;
    staging_touch(staged, now_ns);
    return staged;
}

static bool has_fragment(const struct upload *upload, uint32_t number)
{
    return (upload->arrived[number / 64] >> number % 64 & 1) != 0;
}

bool staging_upload(struct staging_request *staged, const struct wire_frame *frame)
{
    const struct wire_request *head = &frame->request;
    const uint32_t bytes = frame->payload_bytes;
    struct upload *upload = staged->upload;
    ASSERT(head->offset + (1 + frame->successor_count) * bytes <= LARGE_BATCH_BYTES_MAX);
    if (upload == nullptr || staged->state != STAGED_PARTIAL) {
        return false;
    }
    if (head->offset + bytes == head->request_bytes) {
        memcpy(upload->bytes + head->offset, frame->payload, bytes);
        staged->last_bytes = bytes;
    } else if (staged->fragment_bytes == 0 || staged->fragment_bytes == bytes) {
        staged->fragment_bytes = bytes;
        for (uint32_t i = 0; i <= frame->successor_count; i++) {
            uint32_t number = head->offset / bytes + i;
            memcpy(upload->bytes + (size_t)number * bytes, successor_payload(frame, i), bytes);
            upload->arrived[number / 64] |= 1ull << number % 64;
        }
    }
    while (has_fragment(upload, upload->first_missing)) {
        upload->first_missing++;
    }
    return upload->first_missing * staged->fragment_bytes + staged->last_bytes ==
           head->request_bytes;
}

struct wire_receipt staging_describe_upload(const struct staging_request *staged)
{
    const struct upload *upload = staged->upload;
    struct wire_receipt receipt = {.session = staged->request.head.session,
                                   .has_last = staged->last_bytes > 0,
                                   .is_in_line = upload == nullptr};
    if (upload != nullptr) {
        const uint64_t *words = &upload->arrived[upload->first_missing / 64];
        uint32_t shift = upload->first_missing % 64;
        receipt.first_missing = (uint16_t)upload->first_missing;
        receipt.arrived = words[0] >> shift | words[1] << 1 << (63 - shift);
    }
    return receipt;
}

uint32_t staging_receipt_due(struct staging_request *staged, const struct wire_frame *frame)
{
    struct upload *upload = staged->upload;
    const uint32_t own_end = frame->request.asks ? frame->request.offset + frame->payload_bytes : 0;
    if (upload == nullptr) {
        return own_end;
    }
    const uint32_t end = max_u32(own_end, upload->asked_end);
    bool has_gap =
        staged->state == STAGED_PARTIAL && upload->first_missing * staged->fragment_bytes < end;
    upload->asked_end = has_gap ? end : 0;
    return own_end != 0 || has_gap ? own_end : end;
}
