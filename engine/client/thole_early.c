/* thole_early.c: the public library reports what has become of its early outcomes. */
#include "engine/client/thole_internal.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>

uint64_t thole_durable(const struct thole *client)
{
    const struct thole_unproven *unproven = &client->repeats.unproven;
    return unproven->sequence != 0 ? unproven->durable_sequence : writer_durable(client->writer);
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

uint64_t thole_unconfirmed_offset(const struct thole *client)
{
    const struct writer_early *early = writer_early(client->writer);
    return early->failed_state == WRITER_IDLE ? THOLE_NO_OFFSET : early->failed_offset;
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

bool thole_stopped_at_early(const struct thole *client)
{
    const enum writer_state state = writer_state(client->writer);
    return state == WRITER_UNCONFIRMED || state == WRITER_MOVED;
}

int thole_fail_early(struct thole *client, int code, const char *cause)
{
    const struct writer_early *early = writer_early(client->writer);
    return thole_fail(client, code,
                      "the replicated records from offset %" PRIu64 " (sequence number %" PRIu64
                      ") on may be lost or at other offsets. Look for them after the last "
                      "confirmed record, and continue with "
                      "thole_reopen(). The cause: %s",
                      early->failed_offset, early->failed_sequence, cause);
}

struct thole_loss thole_early_loss(struct thole *client)
{
    const struct writer_early *early = writer_early(client->writer);
    const char *cause = early->failed_cause == WRITER_COPIED
                            ? "they have stayed with the parent of this process"
                            : thole_reason_name(thole_reason_of(early->failed_cause));
    (void)thole_fail_early(client, -EIO, cause);
    return (struct thole_loss){.sequence = early->failed_sequence,
                               .detail = early->failed_offset,
                               .count = early->failed - client->early_cleared,
                               .outcome = THOLE_UNKNOWN,
                               .reason = thole_reason_of(early->failed_state),
                               .kind = THOLE_LOSS_EARLY,
                               .has_unknown = true};
}

void thole_note_early_reported(struct thole *client, uint64_t failed_count)
{
    client->early_flushed = max_u64(failed_count, client->early_flushed);
    if (!writer_is_stopped(client->writer)) {
        client->early_cleared = client->early_flushed;
    }
}

int thole_report_early(struct thole *client)
{
    const struct writer_early *early = writer_early(client->writer);
    if (early->failed == client->early_cleared) {
        return 0;
    }
    (void)thole_early_loss(client);
    thole_note_early_reported(client, early->failed);
    return -EIO;
}
