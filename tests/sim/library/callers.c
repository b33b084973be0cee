/* callers.c: the program on the library gives its appends callers and tenures, flushes with a
 * request, and checks each verdict against the outcomes that it has seen. */
#include "tests/sim/library/library.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>

void callers_configure(struct library *library)
{
    library->callers = (struct library_callers){.is_used = library_draw(library, 2) == 0};
}

void callers_choose(struct library *library, uint32_t count)
{
    struct library_callers *model = &library->callers;
    if (!model->is_used) {
        return;
    }
    const uint8_t caller = (uint8_t)library_draw(library, LIBRARY_CALLERS);
    const uint64_t tenure = thole_tenure(library->client);
    for (uint32_t i = 0; i < count; i++) {
        model->of_records[(library->program->writing.accepted + i) % SIM_PENDING_MAX] = caller;
    }
    thole_set_caller(library->client, caller, tenure - 1);
    if (tenure > 1 && thole_append(library->client, nullptr, 0, 0) != -ENOLCK) {
        sim_violation(library->sim, "the library accepts an append of an earlier tenure");
    }
    thole_set_caller(library->client, caller, library_draw(library, 2) * tenure);
}

void callers_note_outcome(struct library *library, const struct thole_completion *done)
{
    struct library_callers *model = &library->callers;
    const struct sim_writing *writing = &library->program->writing;
    const uint8_t caller = model->of_records[writing->reported % SIM_PENDING_MAX];
    if (done->outcome == THOLE_REPLICATED) {
        model->of_early[writing->replicated % SIM_REPLICATED_MAX] = caller;
    }
    model->may_have_repeats |= thole_uncompared(library->client) > 0;
    /* A conditional call can also fail behind its first request. */
    model->call_has_failed &= !writing->records[writing->reported % SIM_PENDING_MAX].starts_call;
    if (done->reason == THOLE_NONE || caller == 0 || model->call_has_failed) {
        return;
    }
    model->call_has_failed = true;
    model->shared_counts[caller]++;
    model->last_tag = done->tag;
    model->last_caller = caller;
}

void callers_note_early_failures(struct library *library, uint64_t first, uint64_t end)
{
    for (uint64_t at = first; at < end; at++) {
        const uint8_t caller = library->callers.of_early[at % SIM_REPLICATED_MAX];
        library->callers.has_early[caller] = caller != 0;
    }
}

static void check_verdict(struct library *library, uint8_t caller)
{
    struct library_callers *model = &library->callers;
    uint64_t count = model->own_counts[caller];
    for (uint32_t i = 0; i < LIBRARY_CALLERS; i++) {
        count += model->shared_counts[i];
        model->own_counts[i] += model->shared_counts[i];
        model->shared_counts[i] = 0;
    }
    struct thole_loss loss = {sizeof loss, caller};
    const int result = thole_get_losses(library->client, &loss, false);
    const bool must_be_early = model->has_early[caller] || library->early.is_unreported;
    const bool is_true = loss.kind == THOLE_LOSS_EARLY     ? library->early.failed > 0
                         : must_be_early                   ? false
                         : loss.kind == THOLE_LOSS_REPEATS ? model->may_have_repeats
                                                           : loss.count == count;
    if (!is_true || result != (loss.count > 0 ? -EIO : 0)) {
        sim_violation(library->sim,
                      "a caller of the library has %" PRIu64 " losses of kind %d, and %" PRIu64
                      " failed appends",
                      loss.count, (int)loss.kind, count);
    }
    thole_release_losses(library->client, caller, loss.mark);
    model->own_counts[caller] = 0;
    model->has_early[caller] = false;
    model->last_caller = 0;
    library->early.error_may_last |= library->early.is_unreported;
    library->early.is_unreported = false;
    library->sim->totals->covers.library_losses += result != 0;
}

static void collect_flush(struct library *library)
{
    struct library_callers *model = &library->callers;
    const struct sim_writing *writing = &library->program->writing;
    const int result = thole_request_wait(model->flush, nullptr, THOLE_NO_POLL);
    const struct sim_replicated *early = early_outcomes_oldest(writing);
    const bool may_end = writing->reported >= model->flush_end &&
                         (early == nullptr || early->number >= model->flush_end);
    if (result == -EINPROGRESS) {
        return;
    }
    if (result == 0 ? !may_end : result != -ECANCELED || !model->has_forked) {
        sim_violation(library->sim, "a flush request of the library ends too soon: %d", result);
    }
    thole_request_close(model->flush);
    model->flush = nullptr;
    check_verdict(library, (uint8_t)library_draw(library, LIBRARY_CALLERS));
}

void callers_collect(struct library *library)
{
    struct library_callers *model = &library->callers;
    if (model->last_caller != 0 && library_draw(library, 2) == 0) {
        thole_notice(library->client, model->last_tag);
        model->shared_counts[model->last_caller]--;
    }
    model->last_caller = 0;
    if (model->flush != nullptr) {
        collect_flush(library);
    }
}

void callers_act(struct library *library)
{
    struct library_callers *model = &library->callers;
    const struct thole_query query = {sizeof query, .verb = THOLE_FLUSH};
    model->flush_end = min_u64(model->flush_end, library->program->writing.accepted);
    if (model->is_used && model->flush == nullptr && library_draw(library, 8) == 0) {
        model->flush_end = library->program->writing.accepted;
        model->has_forked = false;
        if (thole_request_begin(library->client, &query, &model->flush) != 0) {
            sim_violation(library->sim, "%s", thole_error_text(library->client));
        }
    }
}
