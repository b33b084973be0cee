/* appends.c: the program on the library appends, and passes each completion to the checks of
 * clients/program_writer.c. A tag is the payload number of the first record of its call. */
#include "tests/sim/library/library.h"

#include "engine/base/clock.h"
#include "engine/client/thole_embed.h"

#include <errno.h>

#define MEMORY_BYTES     (4u * 1024u * 1024u)
#define DEFAULT_NS       (30ull * NS_PER_SEC) /* The time limit that thole.h promises for 0. */
#define CALL_RECORDS_MAX 12u
#define REWIND_MAX       32u

/* ---- Appends. ---- */

static int call_library(struct library *library, const struct sim_call *call)
{
    struct thole_data data[CALL_RECORDS_MAX] = {0};
    uint64_t tag = library->program->next_payload;
    for (uint32_t i = 0; i < call->count; i++) {
        data[i] = (struct thole_data){call->records[i].payload, call->records[i].bytes};
    }
    uint64_t offset = call->expected_offset == SIM_NEVER ? THOLE_ANY_OFFSET : call->expected_offset;
    if (call->is_batch) {
        return thole_append_batch(library->client, data, call->count, offset, tag);
    }
    return offset == THOLE_ANY_OFFSET
               ? thole_append(library->client, data[0].data, data[0].bytes, tag)
               : thole_append_at(library->client, data[0].data, data[0].bytes, offset, tag);
}

static void append(struct library *library, struct sim_call call)
{
    struct sim_writing *writing = &library->program->writing;
    writing_fill(library->sim, library->program, &call);
    uint32_t bytes = 0;
    for (uint32_t i = 0; i < call.count; i++) {
        bytes += record_body_bytes(call.records[i].bytes);
    }
    if (bytes > THOLE_BATCH_BYTES_MAX &&
        (library->program->next_payload & SIM_PAYLOAD_LARGE) == 0) {
        return; /* The checks know a large batch by its payloads. */
    }
    /* A large append may receive replies, so the writer can stop during the call. */
    int result = call_library(library, &call);
    int expected = call.count > writing->records_max    ? -EMSGSIZE
                   : writer_is_stopped(writing->writer) ? -ESHUTDOWN
                                                        : 0;
    if ((library->program->next_payload & SIM_PAYLOAD_LARGE) != 0 &&
        client_lacks_large(thole_core(library->client))) {
        expected = -EMSGSIZE;
    }
    bool is_empty =
        writing->accepted == writing->reported && early_outcomes_oldest(writing) == NULL;
    if (result != expected && (result != -EAGAIN || is_empty)) {
        sim_violation(library->sim, "an append of the library returns %d instead of %d", result,
                      expected);
    }
    if (result == 0) {
        writing_note_call(library->sim, library->program, &call);
    }
}

static void append_one(struct library *library)
{
    append(library, (struct sim_call){.count = 1, .expected_offset = SIM_NEVER});
}

/* The ledger never learns of these records, so they must not reach the log. */
static void withdraw(struct library *library)
{
    struct sim_writing *writing = &library->program->writing;
    uint32_t count = (uint32_t)library_draw(library, thole_unsent(library->client) + 1);
    bool divides_batch =
        count > 0 && !writing->records[(writing->accepted - count) % SIM_PENDING_MAX].starts_call;
    if (thole_withdraw(library->client, count) != (divides_batch ? -EINVAL : 0)) {
        sim_violation(library->sim, "thole_withdraw() has a wrong result for %u records", count);
    }
    if (!divides_batch) {
        writing->accepted -= count;
        library->program->next_payload -= count; /* stray.c needs adjacent payload numbers. */
        library->sim->totals->covers.library_withdrawn += count;
    }
}

/* ---- Outcomes. ---- */

static enum wire_status status_of(const struct sim_writing *writing,
                                  const struct thole_completion *completion)
{
    if (completion->reason == THOLE_UNCONFIRMED || completion->reason == THOLE_MOVED) {
        return writing_stop_cause(writing) == WRITER_FULL ? WIRE_FULL : WIRE_OK;
    }
    if (completion->reason == THOLE_EXPIRED && completion->detail == THOLE_FORGOTTEN) {
        return WIRE_FORGOTTEN;
    }
    return completion->reason == THOLE_CONDITION ? WIRE_CONDITION
           : completion->reason == THOLE_FULL    ? WIRE_FULL
                                                 : WIRE_OK;
}

/* A failure concerns the record itself, or has the reason for which the session has stopped. */
static bool has_right_reason(const struct library *library, const struct thole_completion *done)
{
    const struct sim_writing *writing = &library->program->writing;
    const enum wire_status status = status_of(writing, done);
    struct thole_session session;
    thole_session(library->client, &session);
    if (done->outcome == THOLE_COMMITTED || done->outcome == THOLE_REPLICATED) {
        return done->reason == THOLE_NONE;
    }
    if (session.stopped == THOLE_UNCONFIRMED || session.stopped == THOLE_MOVED) {
        return status == WIRE_CONDITION || status == WIRE_FORGOTTEN ||
               (done->reason == session.stopped &&
                done->detail == writer_early(writing->writer)->failed_offset);
    }
    return (done->reason != THOLE_DENIED || library_has_wrong_groups(library)) &&
           (status != WIRE_OK || done->reason == session.stopped);
}

static void check_completion(struct library *library, const struct thole_completion *done)
{
    static const enum writer_result results[] = {[THOLE_COMMITTED] = WRITER_COMMITTED,
                                                 [THOLE_REFUSED] = WRITER_REJECTED,
                                                 [THOLE_UNKNOWN] = WRITER_UNKNOWN,
                                                 [THOLE_REPLICATED] = WRITER_REPLICATED};
    const struct sim_writing *writing = &library->program->writing;
    uint64_t tag = writing->records[writing->reported % SIM_PENDING_MAX].first_payload;
    const struct writer_outcome outcome = {
        .first_number = writing->reported,
        .first_sequence = done->sequence,
        .count = 1,
        .result = results[done->outcome],
        .status = status_of(writing, done),
        .first_offset = done->offset,
        .offset_known = done->offset != THOLE_NO_OFFSET,
        .detail = done->detail,
    };
    writing_check_outcome(library->program, &outcome);
    if (done->tag != tag || !has_right_reason(library, done)) {
        sim_violation(library->sim, "an outcome of the library (%s: %s) has a wrong %s",
                      thole_outcome_name(done->outcome), thole_reason_name(done->reason),
                      done->tag != tag ? "tag" : "reason");
    }
    struct sim_cover_counters *covers = &library->sim->totals->covers;
    covers->library_committed += done->outcome == THOLE_COMMITTED;
    covers->library_refused += done->outcome == THOLE_REFUSED;
    covers->library_unknown += done->outcome == THOLE_UNKNOWN;
    library->met_full_log |= library->has_goals && outcome.status == WIRE_FULL;
}

static void on_completion(void *context, const struct thole_completion *done)
{
    struct library *library = context;
    check_completion(library, done);
    if (!library->sim->calm && library_draw(library, 8) == 0) {
        append_one(library);
    }
}

void appends_collect(struct library *library)
{
    struct thole_completion done[CALL_RECORDS_MAX];
    for (uint32_t count = CALL_RECORDS_MAX; count == CALL_RECORDS_MAX;) {
        count = thole_next(library->client, done, CALL_RECORDS_MAX);
        for (uint32_t i = 0; i < count; i++) {
            check_completion(library, &done[i]);
        }
    }
}

/* ---- The session. ---- */

void appends_configure(struct library *library, struct thole_settings *settings)
{
    static const uint32_t records[] = {1, 10, 64, 200};
    struct sim_writing *writing = &library->program->writing;
    uint64_t unit_ns = library->sim->swarm.election_max_ns;
    writing_choose_name(library->sim, library->program);
    writing->records_max = records[library_draw(library, 4)];
    *settings = (struct thole_settings){.session = writing->name_bytes > 0 ? writing->name : NULL,
                                        .memory_bytes = MEMORY_BYTES,
                                        .records_max = writing->records_max,
                                        .context = library};
    writing->may_be_early = early_outcomes_are_drawn(library->sim);
    settings->ack = writing->may_be_early ? THOLE_ACK_EARLY : THOLE_ACK_DURABLE;
    settings->on_completion = library_draw(library, 2) == 0 ? on_completion : NULL;
    settings->timeout_ns =
        library_draw(library, 2) == 0 ? 0 : prng_between(&library->prng, 2 * unit_ns, 20 * unit_ns);
    writing->timeout_ns = settings->timeout_ns != 0 ? settings->timeout_ns : DEFAULT_NS;
}

void appends_start(struct library *library)
{
    struct sim *sim = library->sim;
    struct sim_program *program = library->program;
    (void)program_new_id(sim, program);
    sim->ledger.incarnations[program->incarnation].owner = client_id(program->client);
    program->writing.sent_session = 0;
    program->writing.reopen_ns = 0;
    if (!sim->calm && program->writing.name_bytes > 0 &&
        sim_happens(&library->prng, sim->swarm.rewind_ppm)) {
        uint64_t distance = library_draw(library, REWIND_MAX);
        uint64_t next = program->next_sequence;
        int result = thole_set_first(library->client, next > distance ? next - distance : 1);
        ASSERT(result == 0);
    }
}

static void reopen_if_due(struct library *library)
{
    uint64_t due_ns = library->program->writing.reopen_ns;
    if (due_ns == 0 || library->sim->now_ns < due_ns) {
        return;
    }
    if (thole_reopen(library->client) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
    library->program->knowledge.knows_later_voters = 0; /* The call accepts outdated nodes. */
    library->sim->totals->covers.library_reopened++;
    appends_start(library);
}

void appends_act(struct library *library)
{
    struct sim *sim = library->sim;
    reopen_if_due(library);
    uint32_t count = 1 + (uint32_t)library_draw(library, CALL_RECORDS_MAX);
    struct sim_call call = {.is_batch = writing_draws_batch(sim)};
    call.count = call.is_batch ? count : 1;
    if (writing_begin_large(sim, library->program, &call, CALL_RECORDS_MAX)) {
        count = call.count;
    }
    for (uint32_t i = 0; i < count; i += call.count) {
        call.expected_offset = writing_draw_condition(sim, library->program);
        append(library, call);
    }
    writing_end_large(library->program);
    if (library_draw(library, 16) == 0) {
        withdraw(library);
    }
}

void appends_pursue_goal(struct library *library)
{
    reopen_if_due(library);
    if (thole_pending(library->client) == 0) {
        append_one(library);
    }
}
