/* thole_flush.c: the flush of one caller of the public library: its wait, and its verdict. */
#include "engine/client/thole_request.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>

/* ---- The wait ---- */

/* Whether the presumed repeats are decided. If later appends cannot prove them, they end here. */
static bool decide_repeats(struct thole_request *request)
{
    struct thole *client = request->client;
    struct flush_wait *wait = &request->flush;
    if (thole_uncompared(client) == 0 || thole_end_repeats(client) != 0) {
        return true;
    }
    /* If none is pending, an append has found no room. The program may offer it again. */
    const uint64_t accepted = writer_accepted(client->writer);
    if (thole_pending(client) > 0 || wait->crowded_number != accepted) {
        wait->crowded_number = thole_pending(client) > 0 ? 0 : accepted;
        wait_limit_begin(&wait->crowded, client->timeout_ns, request->limit.polled_ns);
    }
    wait_limit_poll(&wait->crowded, request->limit.polled_ns);
    if (wait_limit_is_over(&wait->crowded, 0)) {
        client->repeats.unproven.crowded_number = 0;
        return thole_end_repeats(client) != 0;
    }
    return false;
}

int request_flush(struct thole_request *request)
{
    struct thole *client = request->client;
    struct flush_wait *wait = &request->flush;
    wait->end = min_u64(wait->end, writer_accepted(client->writer)); /* See thole_withdraw(). */
    while (request->query.value == THOLE_SKIP_CANCELLED && wait->end > client->done_tail &&
           thole_is_cancelled(client, wait->end - 1)) {
        wait->end--;
    }
    /* An early record stays in the writer until it is confirmed or has failed. */
    const uint64_t ended = writer_accepted(client->writer) - writer_pending(client->writer);
    const bool has_outcomes = min_u64(client->done_tail, ended) >= wait->end;
    if (has_outcomes && decide_repeats(request)) {
        return 0;
    }
    if (!has_outcomes && client->may_repeat && !client->repeats.presumes) {
        (void)thole_end_repeats(client); /* Or withheld outcomes would wait for further records. */
    }
    if (wait_limit_is_over(&request->limit, 0)) {
        (void)thole_explain_wait(client, request->limit.limit_ns);
        return -ETIMEDOUT;
    }
    return -EINPROGRESS;
}

bool request_flush_is_needless(const struct thole_request *request)
{
    const struct thole *client = request->client;
    return request->query.verb == THOLE_FLUSH && request->result == -EINPROGRESS &&
           writer_pending(client->writer) == 0 && thole_pending(client) == 0 &&
           thole_uncompared(client) == 0;
}

uint64_t request_flush_deadline_ns(const struct thole_request *request)
{
    const struct flush_wait *wait = &request->flush;
    return wait->crowded_number != 0 ? wait_limit_deadline_ns(&wait->crowded, 0) : UINT64_MAX;
}

/* ---- The verdict ---- */

int thole_add_loss(struct thole *client, const struct thole_loss *loss, const char *text)
{
    struct thole_loss known;
    int result = thole_struct_in("loss", loss, &known, sizeof known, &client->fault);
    if (result != 0) {
        return result;
    }
    if (text == nullptr || (known.outcome != THOLE_REFUSED && known.outcome != THOLE_UNKNOWN)) {
        return thole_fail(client, -EINVAL,
                          "a loss needs a text, and the outcome THOLE_REFUSED or THOLE_UNKNOWN");
    }
    known.kind = THOLE_LOSS_APPEND;
    known.count = 1;
    losses_add(&client->callers.losses, &known, text, LOSS_OF_PROGRAM);
    return 0;
}

struct thole_loss thole_repeats_loss(const struct thole *client)
{
    return (struct thole_loss){.sequence = thole_unproven_sequence(client),
                               .detail = THOLE_UNCOMPARED,
                               .count = thole_uncompared(client),
                               .outcome = THOLE_UNKNOWN,
                               .reason = THOLE_DIFFERS,
                               .kind = THOLE_LOSS_REPEATS,
                               .has_unknown = true};
}

/* The functions find_*() return a loss and set its text. Its count is 0 if there is none. */
static struct thole_loss find_unreceived(struct thole *client)
{
    struct thole_loss loss = {0};
    for (uint64_t number = client->failed_end; number-- > client->done_head;) {
        const struct thole_completion *done = &client->done[number & client->mask];
        if (number < client->done_tail && done->reason != THOLE_NONE &&
            thole_is_unclaimed(client, number)) {
            loss = (struct thole_loss){
                .tag = done->tag,
                .sequence = done->sequence,
                .detail = done->detail,
                .count = loss.count + (loss.count == 0 || done->tag != loss.tag),
                .outcome = done->outcome,
                .reason = done->reason,
                .has_unknown = loss.has_unknown || done->outcome == THOLE_UNKNOWN};
        }
    }
    if (loss.count > 0) {
        (void)thole_fail(client, -EIO, "%s", thole_failure_text(client, loss.reason));
    }
    return loss;
}

static struct thole_loss find_pending(struct thole *client)
{
    struct thole_loss loss = {.count = thole_early_count(client) - thole_early_ended(client),
                              .outcome = THOLE_UNKNOWN,
                              .code = ECANCELED,
                              .kind = THOLE_LOSS_PENDING};
    if (loss.count > 0) {
        loss.reason = THOLE_UNCONFIRMED;
        loss.detail = THOLE_NO_OFFSET;
        loss.has_unknown = true;
        (void)thole_fail(client, -EIO,
                         "the client closes before the commit of the last %" PRIu64
                         " of its replicated records. Look for them in the log",
                         loss.count);
        return loss;
    }
    /* From the newest to the oldest, which the loss describes. */
    for (uint64_t number = writer_accepted(client->writer); number-- > client->done_tail;) {
        const uint64_t tag = client->tags[number & client->mask];
        if (!thole_is_cancelled(client, number)) {
            loss.count += loss.count == 0 || tag != loss.tag;
            loss.tag = tag;
            loss.has_unknown |=
                !writer_is_unsent(client->writer, number) || client->callers.is_numbered;
        }
    }
    if (loss.count > 0) {
        loss.outcome = loss.has_unknown ? THOLE_UNKNOWN : THOLE_REFUSED;
        (void)thole_fail(client, -EIO,
                         "the client closes before the outcome of %" PRIu64 " of its appends",
                         loss.count);
    }
    return loss;
}

static struct thole_loss find_loss(struct thole *client, uint64_t caller, bool is_closing)
{
    struct thole_loss kept = {.caller = caller};
    const char *text = losses_find(&client->callers.losses, &kept);
    if (writer_early(client->writer)->failed != client->early_cleared) {
        struct thole_loss loss = thole_early_loss(client);
        loss.count = max_u64(kept.kind == THOLE_LOSS_EARLY ? kept.count : 0, loss.count);
        return loss;
    }
    if (kept.kind != THOLE_LOSS_EARLY && thole_uncompared(client) > 0) {
        (void)(writer_is_stopped(client->writer)
                   ? thole_fail_stopped(client)
                   : thole_fail_plain(client, -EIO, THOLE_UNMATCHED_TEXT));
        return thole_repeats_loss(client);
    }
    if (text == nullptr) {
        kept = find_unreceived(client);
    }
    if (is_closing && kept.kind == THOLE_LOSS_APPEND) {
        struct thole_loss loss = find_pending(client);
        loss.has_unknown |= kept.has_unknown;
        if (loss.count > 0) {
            return loss;
        }
    }
    if (text != nullptr) {
        (void)thole_fail(client, -EIO, "%s", text);
    }
    return kept;
}

int thole_get_losses(struct thole *client, struct thole_loss *loss, bool is_closing)
{
    struct thole_loss given;
    int result = thole_struct_in("loss", loss, &given, sizeof given, &client->fault);
    if (result != 0) {
        return result;
    }
    thole_check_fork(client);
    if (is_closing) {
        (void)thole_end_repeats(client);
    }
    thole_note_early_losses(client);
    struct thole_loss found = find_loss(client, given.caller, is_closing);
    found.caller = given.caller;
    found.mark = client->callers.losses.mark;
    result = thole_struct_out("loss", loss, &found, sizeof found, &client->fault);
    return result == 0 && found.count > 0 ? -EIO : result;
}

void thole_release_losses(struct thole *client, uint64_t caller, uint64_t mark)
{
    struct thole_callers *callers = &client->callers;
    losses_release(&callers->losses, caller, mark);
    if (mark >= callers->early_mark) {
        thole_note_early_reported(client, callers->early_failed);
    }
}
