/* answer.c: checks the replies to clients against the ledger.
 *
 * A reply is checked at the end of the poll that sent it, when everything that the node knew to be
 * committed is applied. It may be an old one, so the checks use only facts that never change.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

/* An END gets an OPEN_REPLY too, which library/queries.c checks. The tokens of a client's ENDs are
 * close to each other, and far from those of its OPENs. */
static bool answers_end(const struct sim *sim, const struct wire_header *header)
{
    const struct sim_incarnation *client = ledger_incarnation(sim, header->to_incarnation);
    return client != nullptr && client->requests_end &&
           header->token - client->end_token + INT32_MAX < UINT32_MAX;
}

void answer_note(struct sim *sim, uint32_t node, uint32_t to, const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_OPEN_REPLY && answers_end(sim, &frame->header)) {
        return;
    }
    if (sim->answer_count == SIM_ANSWERS_MAX) {
        sim_violation(sim, "node %u sends more replies in one poll than the simulator can hold",
                      node + 1);
    }
    struct sim_answer *answer = &sim->answers[sim->answer_count++];
    *answer = (struct sim_answer){
        .node = node,
        .endpoint = to,
        .incarnation = frame->header.to_incarnation,
        .is_open = frame->header.kind == WIRE_OPEN_REPLY,
    };
    if (answer->is_open) {
        answer->open = frame->open_reply;
    } else {
        answer->reply = frame->reply;
    }
}

static const struct sim_incarnation *incarnation_of(struct sim *sim,
                                                    const struct sim_answer *answer)
{
    const struct sim_incarnation *incarnation = ledger_incarnation(sim, answer->incarnation);
    /* The first scripted client has no session, but sends the plain copies of clients/stray.c. */
    const bool is_for_copy =
        answer->endpoint == sim->swarm.node_count && !answer->is_open && answer->reply.session != 0;
    if (incarnation == nullptr || (incarnation->endpoint != answer->endpoint && !is_for_copy)) {
        sim_violation(sim, "node %u replies to a client that does not exist", answer->node + 1);
    }
    return incarnation;
}

/* ---- Requests. ---- */

static void record_acked(struct sim *sim, struct sim_record *record, uint64_t offset)
{
    if (record->outcome != SIM_APPENDED || record->offset != offset) {
        sim_violation(sim, "a client gets offset %" PRIu64 " of a record that is %s %" PRIu64,
                      offset,
                      record->outcome == SIM_APPENDED ? "at" : "not in the log:", record->offset);
    }
    if (record->reply == SIM_REPLY_REFUSED) {
        sim_violation(sim, "a client gets offset %" PRIu64 " of a record that was refused", offset);
    }
    record->reply = SIM_REPLY_OK;
}

static void record_refused(struct sim *sim, struct sim_record *record, uint64_t tail)
{
    if (record->outcome != SIM_REFUSED_RECORD || record->offset != tail) {
        sim_violation(sim,
                      "a client gets a refusal at the tail %" PRIu64 "; the log %s it at %" PRIu64,
                      tail, record->outcome == SIM_APPENDED ? "holds" : "refused", record->offset);
    }
}

/* Without a session a refusal is final. A failed condition must be in the log; otherwise the log
 * must not have decided the record. */
static void
plain_refused(struct sim *sim, struct sim_record *record, const struct wire_reply *reply)
{
    bool by_log = reply->status == WIRE_CONDITION;
    if (record->outcome != (by_log ? SIM_REFUSED_RECORD : SIM_UNDECIDED)) {
        sim_violation(sim, "a client gets '%s', which contradicts the log at offset %" PRIu64,
                      wire_status_name(reply->status), record->offset);
    }
    sim->totals->covers.refused += record->reply == SIM_NO_REPLY;
    record->reply = SIM_REPLY_REFUSED;
}

/* The condition of a request applies to its first record. */
static void plain_condition_check(struct sim *sim,
                                  const struct sim_record *record,
                                  const struct wire_reply *reply)
{
    if (!record->conditional || record->expected_offset == reply->detail ||
        reply->detail > sim->offset_end) {
        sim_violation(
            sim, "a condition failed at the tail %" PRIu64 ", which the client did not exclude",
            reply->detail);
    }
}

static void plain_check(struct sim *sim, const struct sim_answer *answer)
{
    const struct wire_reply *reply = &answer->reply;
    switch (reply->status) {
    case WIRE_OK:
    case WIRE_BUSY:
    case WIRE_FULL:
    case WIRE_NOT_LEADER:
    case WIRE_CONDITION:
        break;
    default:
        sim_violation(sim, "a client without a session gets '%s'", wire_status_name(reply->status));
    }
    for (uint32_t i = 0; i < reply->record_count; i++) {
        uint64_t sequence = reply->first_sequence + i;
        struct sim_stream *stream = ledger_stream(sim, 0, sequence);
        struct sim_record *record =
            stream == nullptr ? nullptr : ledger_record(sim, stream, sequence);
        if (record == nullptr ||
            sequence >> SIM_NUMBER_SHIFT != answer->endpoint - sim->swarm.node_count + 1) {
            sim_violation(sim, "a client gets a reply to a request that it never sent");
        }
        if (reply->status == WIRE_CONDITION && i == 0) {
            plain_condition_check(sim, record, reply);
        }
        if (reply->status != WIRE_OK) {
            plain_refused(sim, record, reply);
            continue;
        }
        sim->totals->covers.acked += record->reply == SIM_NO_REPLY;
        record_acked(sim, record, reply->first_offset + i);
    }
}

/* `forgotten`: the records were decided so long ago that the session no longer keeps their run. */
static void
forgotten_check(struct sim *sim, const struct sim_answer *answer, struct sim_stream *stream)
{
    const struct wire_reply *reply = &answer->reply;
    uint64_t kept = stream->next_sequence;
    for (uint32_t i = 0; i < stream->run_count; i++) {
        kept -= stream->runs[i].count;
    }
    if (reply->first_sequence + reply->record_count > kept) {
        sim_violation(sim,
                      "session %" PRIu64 " has forgotten record %" PRIu64
                      ", and the log keeps those from %" PRIu64 " on",
                      reply->session, reply->first_sequence + reply->record_count - 1, kept);
    }
    sim->totals->covers.forgotten++;
}

static void
decided_check(struct sim *sim, const struct sim_answer *answer, struct sim_stream *stream)
{
    const struct wire_reply *reply = &answer->reply;
    for (uint32_t i = 0; i < reply->record_count; i++) {
        struct sim_record *record = ledger_record(sim, stream, reply->first_sequence + i);
        if (record == nullptr) {
            sim_violation(sim, "a client gets a reply to a record that it never sent");
        }
        if (reply->status == WIRE_OK) {
            sim->totals->covers.acked += !record->answered;
            record_acked(sim, record, reply->first_offset + i);
        } else {
            sim->totals->covers.conditions_told += !record->answered;
            record_refused(sim, record, reply->detail);
        }
        sim->totals->covers.repeats_answered += record->answered;
        record->answered = true;
    }
}

/* `fenced`: a later writer has the session and continues at `next_sequence`. */
static void fenced_check(struct sim *sim,
                         const struct sim_stream *stream,
                         uint32_t epoch,
                         uint64_t next_sequence)
{
    const struct sim_register *later = ledger_register(sim, stream, epoch + 1);
    if (later == nullptr) {
        sim_violation(sim, "the newest writer of session %" PRIu64 " is fenced in epoch %u",
                      stream->session, epoch);
    }
    if (next_sequence < later->next_sequence || next_sequence > stream->next_sequence) {
        sim_violation(sim,
                      "by the reply to a fenced writer session %" PRIu64 " expects record %" PRIu64
                      "; the log says %" PRIu64 " to %" PRIu64,
                      stream->session, next_sequence, later->next_sequence, stream->next_sequence);
    }
    sim->totals->covers.fenced++;
}

/* The first epoch in which this client has opened the session; 0: it never has. A late OPEN for an
 * ended session of the same name can give it a further one, of which it does not know. */
static uint32_t epoch_of(const struct sim *sim, const struct sim_stream *stream, uint64_t owner)
{
    uint32_t at = stream == nullptr ? 0 : stream->newest_register;
    uint32_t epoch = 0;
    for (; at != 0; at = sim->ledger.registers[at].previous) {
        epoch = sim->ledger.registers[at].owner == owner ? sim->ledger.registers[at].epoch : epoch;
    }
    return epoch;
}

static void session_check(struct sim *sim, const struct sim_answer *answer)
{
    const struct wire_reply *reply = &answer->reply;
    const struct sim_incarnation *incarnation = incarnation_of(sim, answer);
    struct sim_stream *stream = ledger_session(sim, reply->session);
    uint32_t epoch = epoch_of(sim, stream, incarnation->owner);
    if (epoch == 0) {
        sim_violation(sim, "a client gets a reply for session %" PRIu64 ", which it never had",
                      reply->session);
    }
    switch (reply->status) {
    case WIRE_OK:
    case WIRE_CONDITION:
        decided_check(sim, answer, stream);
        return;
    case WIRE_FORGOTTEN:
        forgotten_check(sim, answer, stream);
        return;
    case WIRE_FENCED:
        fenced_check(sim, stream, epoch, reply->detail);
        return;
    case WIRE_NO_SESSION:
        if (!stream->ended) {
            sim_violation(sim, "session %" PRIu64 " is reported as ended and still exists",
                          stream->session);
        }
        sim->totals->covers.no_session++;
        return;
    case WIRE_GAP: /* The missing number may refer to a log tail that is truncated later. */
        if (reply->detail == 0 || reply->detail >= reply->first_sequence) {
            sim_violation(sim, "record %" PRIu64 " waits for record %" PRIu64,
                          reply->first_sequence, reply->detail);
        }
        sim->totals->covers.gaps++;
        return;
    case WIRE_BUSY:
    case WIRE_FULL:
    case WIRE_NOT_LEADER:
        return;
    case WIRE_TRIMMED:
    case WIRE_STATUS_COUNT:
        break;
    }
    sim_violation(sim, "a request gets the wrong reply '%s'", wire_status_name(reply->status));
}

/* ---- Openings. ---- */

static void opened_check(struct sim *sim,
                         const struct sim_incarnation *incarnation,
                         const struct wire_open_reply *reply)
{
    const struct sim_stream *stream = ledger_session(sim, reply->session);
    const struct sim_register *registered =
        stream == nullptr ? nullptr : ledger_register(sim, stream, reply->epoch);
    /* A child of fork() first asks whether a relative owns the session. */
    if (registered == nullptr ||
        (registered->owner != incarnation->owner &&
         !ledger_is_relative(sim, incarnation, registered->owner)) ||
        !ledger_name_is(stream, incarnation->name, incarnation->name_bytes)) {
        sim_violation(sim,
                      "a client gets session %" PRIu64 " in epoch %u; the log says "
                      "otherwise",
                      reply->session, reply->epoch);
    }
    if (reply->next_sequence < registered->next_sequence ||
        reply->next_sequence > stream->next_sequence) {
        sim_violation(sim,
                      "a client must begin at record %" PRIu64 " of session %" PRIu64
                      "; the log says %" PRIu64 " to %" PRIu64,
                      reply->next_sequence, reply->session, registered->next_sequence,
                      stream->next_sequence);
    }
}

/* `fenced`: another client has registered a session of the same name with the epoch in the reply.
 * That session may have ended since. */
static void open_fenced_check(struct sim *sim,
                              const struct sim_incarnation *incarnation,
                              const struct wire_open_reply *reply)
{
    const struct sim_ledger *ledger = &sim->ledger;
    /* A leader that does not know of its successor may reply from before the first registration. */
    bool lawful = reply->epoch == 0 && incarnation->name_bytes > 0;
    for (uint32_t i = SIM_CLIENTS_MAX; i < ledger->stream_count && incarnation->name_bytes > 0;
         i++) {
        const struct sim_stream *stream = &ledger->streams[i];
        if (!ledger_name_is(stream, incarnation->name, incarnation->name_bytes)) {
            continue;
        }
        const struct sim_register *registered = ledger_register(sim, stream, reply->epoch);
        /* A late copy of a child's question names the relative, also if the child is the owner. */
        lawful = lawful || (registered != nullptr && (registered->owner != incarnation->owner ||
                                                      incarnation->asks_for_relative));
    }
    if (!lawful) {
        sim_violation(sim,
                      "a client is fenced by epoch %u, in which no other client has its session",
                      reply->epoch);
    }
    sim->totals->covers.openings_fenced++;
}

static void open_check(struct sim *sim, const struct sim_answer *answer)
{
    const struct sim_incarnation *incarnation = incarnation_of(sim, answer);
    if (incarnation->contends) {
        return;
    }
    if (answer->open.status == WIRE_OK) {
        opened_check(sim, incarnation, &answer->open);
    } else if (answer->open.status == WIRE_FENCED) {
        open_fenced_check(sim, incarnation, &answer->open);
    }
}

void answers_check(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->answer_count; i++) {
        const struct sim_answer *answer = &sim->answers[i];
        if (answer->is_open) {
            open_check(sim, answer);
            continue;
        }
        sim->totals->replies[answer->reply.status]++;
        if (answer->reply.early) {
            early_check_reply(sim, answer->node, &answer->reply);
        } else if (answer->reply.session != 0) {
            session_check(sim, answer);
        } else {
            plain_check(sim, answer);
        }
    }
    sim->answer_count = 0;
    early_check_promises(sim);
}
