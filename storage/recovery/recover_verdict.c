/* recover_verdict.c: concludes from what recovery has read which kind of log this is and what it
 * may have lost, and describes it in one line. */
#include "storage/recovery/recover_internal.h"

#include "engine/base/min_max.h"

#include <inttypes.h>
#include <stdio.h>

/* If the evidence names an entry above the prefix, set `known`, and raise true_last to that entry.
 * If the prefix has another entry at that index, the disk lost a write: set mismatch_index. */
static void evidence_compare(struct recovery *found, const struct evidence *evidence, bool *known)
{
    if (evidence->last.index <= found->start.last.index ||
        evidence->last.index < found->checkpoint_index) {
        return; /* Recovery has not read that entry. */
    }
    if (!evidence->held) {
        *known = true;
        if (evidence->last.index >= found->true_last.index) {
            found->true_last = evidence->last;
        }
    } else if (evidence->held_term != evidence->last.term ||
               evidence->held_end != evidence->position) {
        found->mismatch_index = evidence->last.index;
    }
}

void recover_compare(struct recover_pass *pass)
{
    evidence_compare(pass->found, &pass->watermark, &pass->entry_known);
    evidence_compare(pass->found, &pass->truncation, &pass->entry_known);
}

/* Evidence is written after the entry that it names. So if the prefix has an entry of another term
 * at that index, the evidence is right. */
static void true_last_correct(struct recovery *found, const struct evidence *evidence)
{
    if (found->mismatch_index != 0 && evidence->held &&
        evidence->last.index == found->true_last.index) {
        found->true_last.term = evidence->last.term;
    }
}

/* Compute the vote threshold: a candidate whose last entry is at least this has all that this node
 * may have acknowledged. `nothing_known`: durable entries are gone, and nothing names any of them.
 */
static struct entry_id threshold_choose(const struct recover_pass *pass, bool nothing_known)
{
    const struct recovery *found = pass->found;
    uint64_t hidden = pass->bad_above;
    if (nothing_known) {
        hidden += (found->durable_position - found->end_position) / PAGE_BYTES +
                  pass->scan.log.geometry.window_bytes / PAGE_BYTES;
    }
    struct entry_id threshold = {
        .term = max_u64(found->hard.entry_term, found->true_last.term),
        .index = max_u64(found->true_last.index, found->last.index) + hidden,
    };
    uint64_t maybe_acked = pass->maybe_acked.last.index + pass->maybe_acked.hidden_entries;
    if (found->kind == RECOVER_SUSPECT || threshold.index < maybe_acked) {
        threshold.index = maybe_acked; /* Bad pages may reach beyond the window. */
    }
    if (threshold.term == 0) {
        threshold.index = 0; /* This log was never asked to store an entry. */
    }
    return entry_id_compare(found->hard.vote_threshold, threshold) > 0 ? found->hard.vote_threshold
                                                                       : threshold;
}

static const char *problem_text(const struct recover_pass *pass)
{
    const struct recovery *found = pass->found;
    if (pass->snapshot_bad) {
        return "neither copy of the snapshot at the log's start can be read";
    }
    if (pass->superblock_old) {
        return "the disk lost an update of the superblock";
    }
    if (found->mismatch_index != 0) {
        return "the disk lost a write that replaced an entry";
    }
    if (found->kind == RECOVER_DAMAGED) {
        return "entries that were durable are gone";
    }
    if (found->kind == RECOVER_SUSPECT) {
        return "its end is torn within a page, or corrupt";
    }
    return pass->entry_begun ? "a write was in flight when the power failed"
                             : "damaged pages above the end, where nothing was acknowledged";
}

static void describe(const struct recover_pass *pass)
{
    struct recovery *found = pass->found;
    char bad[128] = "";
    if (found->bad_pages > 0) {
        snprintf(bad, sizeof bad, "; %" PRIu32 " bad pages, the first at position %" PRIu64 " (%s)",
                 found->bad_pages, found->bad_position, pass->why);
    }
    snprintf(found->what, sizeof found->what,
             "%s: whole up to index %" PRIu64 " (position %" PRIu64
             "), durable up to position %" PRIu64 "%s",
             problem_text(pass), found->last.index, found->end_position, found->durable_position,
             bad);
}

void recover_judge(struct recover_pass *pass)
{
    struct recovery *found = pass->found;
    true_last_correct(found, &pass->watermark);
    true_last_correct(found, &pass->truncation);
    found->beyond_repair = pass->snapshot_bad || pass->superblock_old;
    found->window_end = recover_window_end(pass);
    found->bad_pages = pass->bad_below + pass->bad_above;
    found->bad_position = found->bad_pages > 0 ? pass->first_bad : found->end_position;
    found->suspect_end = pass->maybe_acked.bad_end;
    bool durable_gone = found->end_position < found->durable_position;
    if (durable_gone || found->mismatch_index != 0 || found->beyond_repair) {
        found->kind = RECOVER_DAMAGED;
    } else if (pass->maybe_acked.bad_pages > 0) {
        found->kind = RECOVER_SUSPECT;
    } else {
        found->kind = pass->entry_begun || found->bad_pages > 0 ? RECOVER_TORN : RECOVER_CLEAN;
    }
    bool nothing_known = durable_gone && !pass->entry_known;
    found->tail_unreadable = pass->bad_above > 0 || nothing_known;
    found->vote_threshold = threshold_choose(pass, nothing_known);
    if (found->kind != RECOVER_CLEAN) {
        describe(pass);
    }
}
