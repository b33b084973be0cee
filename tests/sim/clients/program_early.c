/* program_early.c: checks a writer's early outcomes, and what the writer later says about them. */
#include "tests/sim/sim.h"

#include <inttypes.h>

bool early_outcomes_are_drawn(struct sim *sim)
{
    return sim_has(sim, FAULT_EARLY) && prng_below(&sim->random_client, 4) > 0;
}

const char *
early_outcomes_note(struct sim_writing *writing, const struct sim_accepted *record, uint64_t offset)
{
    ASSERT(writing->replicated - writing->confirmed - writing->failed < SIM_REPLICATED_MAX);
    struct sim_replicated *noted = &writing->early[writing->replicated++ % SIM_REPLICATED_MAX];
    *noted = (struct sim_replicated){writing->reported, record->session,     record->sequence,
                                     record->payload,   record->accepted_ns, offset};
    if (!writing->may_be_early || record->conditional ||
        (record->payload & SIM_PAYLOAD_LARGE) != 0) {
        return "must wait for its commit";
    }
    return early_was_promised(noted) ? nullptr : "had no such reply";
}

const struct sim_replicated *early_outcomes_oldest(const struct sim_writing *writing)
{
    uint64_t ended = writing->confirmed + writing->failed;
    return ended < writing->replicated ? &writing->early[ended % SIM_REPLICATED_MAX] : nullptr;
}

bool early_outcome_is_in_place(const struct sim *sim, const struct sim_replicated *record)
{
    return record->offset < sim->offset_end &&
           sim->offsets[record->offset].payload == record->payload;
}

static void check_first_failure(struct sim *sim, struct sim_program *program)
{
    const struct writer_early *early = writer_early(program->writing.writer);
    const struct sim_replicated *record = early_outcomes_oldest(&program->writing);
    bool has_cause = early->failed_state == WRITER_MOVED ? !early_outcome_is_in_place(sim, record)
                                                         : writing_has_stopped(&program->writing);
    if (!has_cause || early->failed_sequence != record->sequence ||
        early->failed_offset != record->offset ||
        writer_durable(program->writing.writer) >= record->sequence) {
        sim_violation(sim, "program %u gets a wrong report of the failure of record %" PRIu64,
                      program->number, record->sequence);
    }
}

static bool reports_failure(enum writer_state state)
{
    return state == WRITER_MOVED || state == WRITER_UNCONFIRMED;
}

enum writer_state writing_stop_cause(const struct sim_writing *writing)
{
    const enum writer_state state = writer_state(writing->writer);
    return reports_failure(state) ? writer_early(writing->writer)->failed_cause : state;
}

void early_outcomes_check_stop(struct sim *sim, const struct sim_program *program)
{
    const enum writer_state state = writer_state(program->writing.writer);
    const bool has_failed = program->writing.failed_incarnation == program->incarnation;
    if (state != WRITER_FENCED && state != WRITER_OVERTAKEN && state != WRITER_COPIED &&
        reports_failure(state) != has_failed) {
        sim_violation(sim, "the writer of program %u stops in state %d, although %s has failed",
                      program->number, (int)state, has_failed ? "an early outcome" : "none");
    }
}

void early_outcomes_check(struct sim *sim, struct sim_program *program)
{
    struct sim_writing *writing = &program->writing;
    const struct writer_early *early = writer_early(writing->writer);
    ASSERT(early->replicated == writing->replicated);
    for (; writing->confirmed < early->confirmed; writing->confirmed++) {
        const struct sim_replicated *record = early_outcomes_oldest(writing);
        if (!early_outcome_is_in_place(sim, record)) {
            sim_violation(sim,
                          "program %u: record %" PRIu64
                          " is confirmed, but not committed at offset %" PRIu64,
                          program->number, record->sequence, record->offset);
        }
        writing->goal = record->number >= writing->goal ? SIM_NEVER : writing->goal;
        program->next_sequence = record->sequence + 1;
        sim->totals->covers.early_confirmed++;
    }
    if (writing->failed < early->failed && writing->failed_incarnation != program->incarnation) {
        writing->failed_incarnation = program->incarnation;
        check_first_failure(sim, program);
    }
    sim->totals->covers.early_failed += early->failed - writing->failed;
    writing->failed = early->failed;
    if (writer_pending(writing->writer) == 0 && early_outcomes_oldest(writing) != nullptr) {
        sim_violation(sim, "the writer of program %u has dropped a replicated record",
                      program->number);
    }
}
