/* thole_position.c: the public library stores and gets the positions of readers (POSITION). */
#include "engine/client/thole_internal.h"

#include <errno.h>

_Static_assert(THOLE_READER_NAME_MAX == READER_NAME_MAX, "the header says what a name takes");

static int check_outcome(struct thole *client, const struct wire_position_reply *reply)
{
    switch (reply->outcome) {
    case WIRE_POSITION_BEYOND_END:
        return thole_fail(client, -ERANGE, "the position is beyond the end of the log, offset %llu",
                          (unsigned long long)reply->end_offset);
    case WIRE_POSITION_TOO_MANY:
        return thole_fail(client, -ENOSPC,
                          "the cluster stores the positions of %u readers already: remove one with "
                          "`thole position NAME --forget`",
                          READERS_MAX);
    case WIRE_POSITION_FULL:
        return thole_fail(client, -ENOSPC, "the log is full: see `thole check`");
    case WIRE_POSITION_OLD_LEVEL:
        return thole_fail(client, -ENOTSUP, "positions of readers need `thole upgrade` first");
    default:
        return 0;
    }
}

static int carry_out(struct thole *client,
                     const char *name,
                     struct wire_position request,
                     struct position_list *answer)
{
    if (client->in_callback) {
        return thole_fail(client, -EBUSY, "a callback must neither store nor get a position");
    }
    if (name == NULL || !reader_set_name(&request.reader, name)) {
        return thole_fail(client, -EINVAL, "the name of a reader has 1 to %u bytes",
                          READER_NAME_MAX);
    }
    const struct ask_target leader = {.client = client->core, .timeout_ns = client->timeout_ns};
    struct ask ask = {0};
    ask_positions(&ask, leader, request, answer);
    int result = thole_await(client, &ask);
    if (ask.state == ASK_DENIED) {
        return thole_fail_denied(client);
    }
    if (ask.state == ASK_TIMED_OUT) {
        thole_fail_unavailable(client, &(struct unavailable){.waited_ns = client->timeout_ns,
                                                             .any_reply = ask.has_reply});
        return -ETIMEDOUT;
    }
    return result != 0 ? result : check_outcome(client, &answer->reply);
}

int thole_set_position(struct thole *client, const char *name, uint64_t offset)
{
    if (offset > CLIENT_OFFSET_MAX) {
        return thole_fail(client, -EINVAL, "no record has the offset %llu",
                          (unsigned long long)offset);
    }
    struct position_list answer = {0};
    struct wire_position request = {.action = WIRE_POSITION_SET, .reader = {.offset = offset}};
    return carry_out(client, name, request, &answer);
}

int thole_get_position(struct thole *client, const char *name, uint64_t *offset)
{
    struct position_list answer = {0};
    struct wire_position request = {.action = WIRE_POSITION_LIST};
    int result = carry_out(client, name, request, &answer);
    if (result == 0 && answer.count == 0) {
        return thole_fail(client, -ENOENT, "reader `%s` has stored no position", name);
    }
    if (result == 0) {
        *offset = answer.readers[0].offset;
    }
    return result;
}
