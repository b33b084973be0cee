/* thole_trim.c: the public library trims the log, unless a reader still needs the records. */
#include "engine/client/thole_request.h"

#include <errno.h>
#include <inttypes.h>

static int fail_beyond_end(struct thole *client, uint64_t end_offset)
{
    return thole_fail(client, -ERANGE, "nothing was trimmed: the log ends at offset %" PRIu64,
                      end_offset);
}

/* Refuse or shorten a trim that would pass a reader. A reader below the start of the log has missed
 * records, but needs all the rest. */
static int protect_readers(struct thole_request *request)
{
    struct thole *client = request->client;
    const uint64_t before = request->query.value;
    const struct position_list *positions = &request->positions;
    const struct wire_position_reply *reply = &positions->reply;
    if (reply->outcome != WIRE_POSITION_DONE && reply->outcome != WIRE_POSITION_OLD_LEVEL) {
        return thole_fail(client, -ENOSPC,
                          "nothing was trimmed: the log is full, and its leader lists no readers. "
                          "Force the trim");
    }
    struct reader_position lowest = {.offset = before};
    for (uint32_t i = 0; i < positions->count; i++) {
        lowest = positions->readers[i].offset < lowest.offset ? positions->readers[i] : lowest;
    }
    if (lowest.offset == before || before <= reply->start_offset) {
        return 0;
    }
    if (before > reply->end_offset) {
        return fail_beyond_end(client, reply->end_offset);
    }
    if (request->query.verb == THOLE_TRIM_UP_TO_READERS) {
        request->query.value = lowest.offset;
        return 0;
    }
    return thole_fail(client, -EBUSY,
                      "nothing was trimmed: the trim would pass reader `%.*s` at offset %" PRIu64
                      ". Let it read on, or force the trim",
                      (int)reader_name_bytes(&lowest), (const char *)lowest.name, lowest.offset);
}

static int send_trim(struct thole_request *request)
{
    request->phase = PHASE_ACTING;
    request->frame =
        (struct wire_frame){.header.kind = WIRE_TRIM, .trim.before = request->query.value};
    ask_exchange(&request->ask, request_leader(request), &request->frame);
    return -EINPROGRESS;
}

static int accept_reply(struct thole_request *request)
{
    const struct wire_trim_reply *reply = &request->frame.trim_reply;
    if (reply->outcome == WIRE_TRIM_OLD_LEVEL) {
        return thole_fail(request->client, -ENOTSUP,
                          "the cluster's feature level has no trims. " LOW_LEVEL_ADVICE);
    }
    if (reply->outcome == WIRE_TRIM_BEYOND_END) {
        return fail_beyond_end(request->client, reply->end_offset);
    }
    request->answer.value = reply->start_offset;
    return 0;
}

int request_trim(struct thole_request *request)
{
    const uint64_t before = request->query.value;
    if (request->phase == PHASE_ACTING) {
        return accept_reply(request);
    }
    if (request->phase == PHASE_LOOKING) {
        int result = protect_readers(request);
        return result != 0 ? result : send_trim(request);
    }
    if (before > CLIENT_OFFSET_MAX) {
        return thole_fail(request->client, -EINVAL, "no record has the offset %" PRIu64, before);
    }
    if (request->query.verb == THOLE_FORCE_TRIM) {
        return send_trim(request);
    }
    request->phase = PHASE_LOOKING;
    ask_positions(&request->ask, request_leader(request),
                  (struct wire_position){.action = WIRE_POSITION_LIST}, &request->positions);
    return -EINPROGRESS;
}
