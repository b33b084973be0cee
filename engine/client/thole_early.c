/* thole_early.c: the public library reports what has become of its early outcomes. */
#include "engine/client/thole_internal.h"

#include <errno.h>
#include <inttypes.h>

uint64_t thole_durable(const struct thole *client)
{
    return writer_durable(client->writer);
}

int thole_get_early(struct thole *client, struct thole_early *early)
{
    const struct writer_early *own = writer_early(client->writer);
    const struct thole_early known = {.replicated = own->replicated,
                                      .confirmed = own->confirmed,
                                      .failed = own->failed,
                                      .failed_sequence = own->failed_sequence,
                                      .reason = thole_reason_of(own->failed_state)};
    return thole_struct_out("early", early, &known, sizeof known, &client->fault);
}

static bool early_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return thole_early_ended(client) >= *(const uint64_t *)client->awaited;
}

int thole_await_early(struct thole *client, int timeout_ms)
{
    const uint64_t count = thole_early_count(client);
    return thole_run_for(client, early_finished, &count, timeout_ms);
}

int thole_report_early(struct thole *client)
{
    const struct writer_early *early = writer_early(client->writer);
    const uint64_t count = early->failed - client->early_cleared;
    if (count == 0) {
        return 0;
    }
    client->early_flushed = early->failed;
    if (!writer_is_stopped(client->writer)) {
        client->early_cleared = early->failed;
    }
    return thole_fail(client, -EIO,
                      "%" PRIu64 " replicated records are not confirmed at their offsets, most "
                      "recently those from sequence number %" PRIu64 " on: %s. Read the log to see "
                      "which it has, and continue with thole_reopen()",
                      count, early->failed_sequence,
                      early->failed_state == WRITER_COPIED
                          ? "they have stayed with the parent of this process"
                          : thole_reason_name(thole_reason_of(early->failed_state)));
}
