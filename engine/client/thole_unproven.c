/* thole_unproven.c: the public library decides on repeated records that the log has trimmed.
 *
 * Such a repeat counts as stored if a later one matches. Until then it is *unproven*, and the
 * client withholds its outcome. If the program cannot go on without that outcome, the client
 * *presumes* the repeat: it reports it as committed, and a later outcome or thole_end_repeats() has
 * the verdict.
 *
 * Invariant: the writer sends no new record while a repeat is unproven.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/min_max.h"

#include <errno.h>

enum verdict { VERDICT_WAIT, VERDICT_PRESUME, VERDICT_STOP };

void thole_unproven_add(struct thole *client, const struct writer_repeat *repeat)
{
    struct thole_unproven *unproven = &client->repeats.unproven;
    if (unproven->sequence == 0) {
        unproven->sequence = repeat->sequence;
        unproven->number = repeat->batch_number;
    }
}

void thole_unproven_clear(struct thole *client)
{
    if (thole_uncompared(client) > 0) {
        losses_decide(&client->callers.losses, false);
    }
    client->repeats.unproven.sequence = 0;
    client->repeats.unproven.presumed_count = 0;
}

uint64_t thole_unproven_sequence(const struct thole *client)
{
    return client->repeats.unproven.sequence;
}

uint64_t thole_uncompared(const struct thole *client)
{
    return client->repeats.unproven.presumed_count;
}

void thole_presume_repeats(struct thole *client)
{
    client->repeats.presumes = true;
}

/* Whether the list of sessions shows that even the session's newest record is trimmed. */
static bool cannot_match(const struct thole *client)
{
    const struct thole_repeats_check *check = &client->repeats;
    const struct wire_session *own = &check->sessions.list[0];
    return check->ask.state == ASK_ANSWERED && check->sessions.reply.count > 0 &&
           own->session == writer_session(client->writer) && own->end_offset != 0 &&
           own->end_offset <= check->log.start;
}

/* Whether only a further record of the program can prove the withheld outcomes. */
static bool awaits_program(const struct thole *client)
{
    return writer_pending(client->writer) == 0 && client->withheld_count > 0;
}

/* Whether the program has a record for which the client has had no room. */
static bool is_crowded(const struct thole *client)
{
    return client->repeats.unproven.crowded_number == writer_accepted(client->writer);
}

static enum verdict find_verdict(const struct thole *client)
{
    const struct thole_repeats_check *check = &client->repeats;
    if (!writer_holds_repeats(client->writer) || cannot_match(client)) {
        return VERDICT_STOP;
    }
    if (!awaits_program(client)) {
        return VERDICT_WAIT;
    }
    if (check->unproven.ended_number == writer_accepted(client->writer) && !is_crowded(client)) {
        return VERDICT_STOP;
    }
    if ((check->presumes || is_crowded(client)) && check->ask.state == ASK_ANSWERED) {
        return VERDICT_PRESUME;
    }
    return wait_limit_is_over(&check->unproven.limit, 0) ? VERDICT_STOP : VERDICT_WAIT;
}

static void stop(struct thole *client)
{
    thole_repeats_blame(client, &(struct repeat_stop){REPEAT_CAUSE_TRIMMED,
                                                      client->repeats.unproven.sequence,
                                                      THOLE_NO_OFFSET, false});
    writer_doubt_repeats(client->writer, thole_receive_outcome, client);
}

/* Returns how many outcomes the program has got. */
static uint32_t publish(struct thole *client, uint64_t end)
{
    struct thole_unproven *unproven = &client->repeats.unproven;
    const uint64_t first = client->done_tail;
    for (uint64_t number = first; number < end; number++) {
        const struct thole_completion *done = &client->done[number & client->mask];
        if (done->outcome == THOLE_COMMITTED) {
            unproven->durable_sequence = done->sequence;
            if (unproven->sequence != 0 && number >= unproven->number) {
                unproven->presumed_count++;
                thole_note_presumed(client, number);
            }
        }
    }
    thole_publish_outcomes(client, end);
    return (uint32_t)(end - first);
}

uint32_t thole_unproven_step(struct thole *client, uint64_t now_ns)
{
    struct thole_repeats_check *check = &client->repeats;
    struct thole_unproven *unproven = &check->unproven;
    if (unproven->sequence != 0 && !writer_is_stopped(client->writer)) {
        if (check->ask.state == ASK_IDLE) {
            ask_sessions(&check->ask, (struct ask_target){client->core, .timeout_ns = UINT64_MAX},
                         writer_session(client->writer) - 1, &check->sessions);
        }
        if (unproven->limit_number != writer_accepted(client->writer) || !awaits_program(client)) {
            wait_limit_begin(&unproven->limit, client->timeout_ns, now_ns);
            unproven->limit_number = awaits_program(client) ? writer_accepted(client->writer) : 0;
        }
        wait_limit_poll(&unproven->limit, now_ns);
        const enum verdict verdict = find_verdict(client);
        if (verdict == VERDICT_WAIT) {
            const uint64_t end = client->done_tail + client->withheld_count;
            return publish(client, min_u64(max_u64(unproven->number, client->done_tail), end));
        }
        if (verdict == VERDICT_STOP) {
            stop(client);
        }
    }
    if (unproven->sequence != 0 && writer_is_stopped(client->writer)) {
        thole_doubt_outcomes(client, unproven->number);
    }
    return publish(client, client->done_tail + client->withheld_count);
}

uint64_t thole_unproven_deadline_ns(const struct thole *client)
{
    const struct thole_unproven *unproven = &client->repeats.unproven;
    if (unproven->sequence == 0 || !awaits_program(client)) {
        return UINT64_MAX;
    }
    return find_verdict(client) != VERDICT_WAIT ? 0 : wait_limit_deadline_ns(&unproven->limit, 0);
}

int thole_end_repeats(struct thole *client)
{
    struct thole_unproven *unproven = &client->repeats.unproven;
    thole_check_fork(client);
    unproven->ended_number = writer_accepted(client->writer);
    if (unproven->presumed_count == 0 || thole_pending(client) > 0 ||
        (is_crowded(client) && !writer_is_stopped(client->writer))) {
        return 0;
    }
    if (!writer_is_stopped(client->writer)) {
        stop(client);
    }
    (void)thole_fail_stopped(client);
    return -EIO;
}
