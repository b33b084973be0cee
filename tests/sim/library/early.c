/* early.c: checks what the library reports about its early outcomes: the counts, the first record
 * that has failed, the newest durable one, and the result of a flush.
 *
 * clients/program_early.c has compared each confirmed record with the ledger before.
 */
#include "tests/sim/library/library.h"

#include <errno.h>
#include <inttypes.h>

constexpr uint32_t DEAF_ELECTIONS = 20; /* A longer time limit would outlast the faults. */

static void note_durable(struct library *library, struct sim_replicated record, uint32_t epoch)
{
    if (record.number >= library->early.durable.number) {
        library->early.durable = record;
        library->early.durable_epoch = epoch;
        library->early.may_have_none = false;
    }
}

void early_note_outcome(struct library *library, const struct thole_completion *done)
{
    const struct sim_writing *writing = &library->program->writing;
    const struct sim_accepted *record = &writing->records[writing->reported % SIM_PENDING_MAX];
    if (done->outcome == THOLE_COMMITTED) {
        note_durable(library,
                     (struct sim_replicated){writing->reported, record->session, done->sequence},
                     record->epoch);
    }
    if (done->outcome == THOLE_REPLICATED && library->program->locking.is_used) {
        sim_violation(library->sim, "a record under a lock has an early outcome");
    }
}

/* Follow the counts of struct sim_writing. */
static void follow(struct library *library, const struct thole_session *session)
{
    struct library_early *model = &library->early;
    const struct sim_writing *writing = &library->program->writing;
    const uint64_t next = writing->confirmed + model->failed;
    if (writing->confirmed > model->confirmed) {
        note_durable(library, writing->early[(next - 1) % SIM_REPLICATED_MAX], session->epoch);
    }
    if (writing->failed > model->failed) {
        if (model->failure_incarnation != library->program->incarnation) {
            model->failure = writing->early[next % SIM_REPLICATED_MAX];
            model->failure_incarnation = library->program->incarnation;
        }
        model->failure_epoch = session->epoch;
        model->is_unreported = true;
        callers_note_early_failures(library, next, writing->confirmed + writing->failed);
        library->sim->totals->covers.library_early_failures++;
    }
    if (model->failure_incarnation == library->program->incarnation) {
        /* After a record has moved, the session stops only when all requests are answered. */
        model->reason = session->stopped != THOLE_NONE ? session->stopped
                        : writing->is_copied           ? THOLE_FENCED
                                                       : THOLE_MOVED;
    }
    model->confirmed = writing->confirmed;
    model->failed = writing->failed;
}

static bool has_failed_in(const struct library_early *model, const struct thole_session *session)
{
    return session->id != 0 && model->failure.session == session->id &&
           model->failure_epoch == session->epoch;
}

/* It is the newest committed record of this epoch, unless an early outcome before it has failed. */
static bool is_durable_true(const struct library *library, const struct thole_session *session)
{
    const struct library_early *model = &library->early;
    const uint64_t durable = thole_durable(library->client);
    const bool has_record =
        model->durable_epoch == session->epoch && model->durable.session == session->id;
    if (has_record && has_failed_in(model, session) &&
        model->durable.number > model->failure.number) {
        return durable < model->failure.sequence;
    }
    return durable == (has_record ? model->durable.sequence : 0) ||
           (durable == 0 && model->may_have_none);
}

/* The library may name a record that has moved before it counts that record as failed. */
static bool is_about_to_fail(const struct library *library, uint64_t sequence, uint64_t offset)
{
    const struct sim_writing *writing = &library->program->writing;
    for (uint64_t i = writing->confirmed + writing->failed; i < writing->replicated; i++) {
        const struct sim_replicated *record = &writing->early[i % SIM_REPLICATED_MAX];
        if (record->sequence == sequence && record->offset == offset) {
            return !early_outcome_is_in_place(library->sim, record);
        }
    }
    return false;
}

static bool is_failure_true(const struct library *library, const struct thole_early *early)
{
    const struct library_early *model = &library->early;
    const uint64_t offset = thole_unconfirmed_offset(library->client);
    if (early->reason == THOLE_MOVED && is_about_to_fail(library, early->failed_sequence, offset)) {
        return true;
    }
    if (model->failed == 0) {
        return offset == THOLE_NO_OFFSET && early->reason == THOLE_NONE;
    }
    return offset == model->failure.offset && early->failed_sequence == model->failure.sequence &&
           early->reason == model->reason &&
           (early->reason == THOLE_UNCONFIRMED || early->reason == THOLE_MOVED ||
            early->reason == THOLE_FENCED);
}

void early_check_reports(struct library *library)
{
    const struct sim_writing *writing = &library->program->writing;
    struct thole_session session;
    struct thole_early early = {.size = sizeof early};
    thole_session(library->client, &session);
    follow(library, &session);
    if (thole_get_early(library->client, &early) != 0 || early.replicated != writing->replicated ||
        early.confirmed != writing->confirmed || early.failed != writing->failed) {
        sim_violation(library->sim, "thole_get_early() has wrong counts");
    }
    if (!is_failure_true(library, &early)) {
        sim_violation(library->sim,
                      "the library wrongly reports the failure of record %" PRIu64
                      " at offset %" PRIu64 ": %s",
                      early.failed_sequence, thole_unconfirmed_offset(library->client),
                      thole_reason_name(early.reason));
    }
    if (!is_durable_true(library, &session)) {
        sim_violation(library->sim, "thole_durable() wrongly names record %" PRIu64,
                      thole_durable(library->client));
    }
}

void early_act(struct library *library)
{
    struct sim *sim = library->sim;
    const struct sim_writing *writing = &library->program->writing;
    library->wants_to_wait |= library->early.is_unreported && library_happens(library, 250000);
    if (early_outcomes_oldest(writing) == nullptr || library_is_misled(library) ||
        library->now_ns < library->early.deaf_until_ns ||
        !library_happens(library, sim->swarm.library.loss_ppm)) {
        return;
    }
    queries_release_records(library);
    if (writing->timeout_ns > DEAF_ELECTIONS * sim->swarm.election_max_ns) {
        opening_fork(library);
        return;
    }
    library->early.deaf_until_ns = library->now_ns + 2 * writing->timeout_ns;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        sim->partitioned_until_ns[i][SIM_LIBRARY_ENDPOINT] = sim->now_ns + writing->timeout_ns;
    }
}

/* The error lasts until thole_reopen(), and in any case until one flush has returned it. */
void early_flush(struct library *library)
{
    struct library_early *model = &library->early;
    struct thole_session session;
    waits_begin(library);
    const int result = thole_flush(library->client);
    if (!waits_end(library, result)) {
        return;
    }
    thole_session(library->client, &session);
    const bool must_fail = model->is_unreported || has_failed_in(model, &session);
    if (!library_is_flushed(library)) {
        sim_violation(library->sim, "thole_flush() returns before all records have ended");
    }
    if (result == 0 ? must_fail
                    : result != -EIO || !(must_fail || model->error_may_last ||
                                          thole_uncompared(library->client) > 0)) {
        sim_violation(library->sim, "thole_flush() returns %d after %" PRIu64 " failed records",
                      result, model->failed);
    }
    model->is_unreported = false;
    model->error_may_last = result != 0 && session.stopped != THOLE_NONE;
    library->sim->totals->covers.library_flushes++;
    library->sim->totals->covers.library_flushes_failed += result != 0;
}
