/* coverage.c: the states that many seeds must reach. Without them a run proves little. */
#include "tests/sim/sim.h"

#include "engine/replica/shared/shared.h"

#include <stdio.h>

#define COVER_COUNT         (sizeof(struct sim_cover_counters) / sizeof(uint64_t))
#define RARE_SEEDS          4000u /* From this many seeds on, rare states must occur too. */
#define SHARE_SEEDS         100u  /* From this many on, the next limit applies. */
#define EXCUSED_PERCENT_MAX 15u   /* Of the checks of progress. */

/* Counters of SIM_COVERS, beside those that the faults name. */
/* clang-format off */
static const char *const common_states[] = {
    "elections", "fragment_repairs", "crashes_in_flight", "commits", "acked", "reads",
    "reads_confirmed", "reads_refused", "reads_died", "reads_held", "restarts", "trims", "wraps",
    "staged", "disk_fetches", "disk_stalls", "large_records", "liveness_runs", "registrations",
    "reopenings", "evictions", "named_evictions", "late_writers", "sent_to_all", "sent_again",
    "repeats_answered", "gaps", "conditions_held", "conditions_failed", "conditions_told", "fenced",
    "openings_fenced", "forgotten", "no_session", "tables_compared", "tables_recovered",
    "states_compared", "tails_rebuilt", "crowded_entries", "frames_grown", "frames_shrunk",
    "client_frames_grown", "client_frames_shrunk", "stranger_answers", "frames_foreign",
    "levels_begun", "levels_refused", "restated", "tables_partial", "quick_starts",
    "outcomes_committed", "outcomes_rejected", "outcomes_unsent", "outcomes_unknown",
    "outcomes_repeated", "requests_repeated", "writers_filled", "writers_fenced", "writers_expired",
    "writers_timed_out", "writers_full", "writers_reopened", "fetched", "fetched_in_parts",
    "fetched_at_tail", "fetched_from_chosen", "fetches_paused", "fetched_in_batch",
    "fetches_completed", "fetches_trimmed", "requests_spanning", "request_slices", "receipts",
    "deep_entries", "reads_ahead",
    "frames_too_new", "read_streams", "read_repairs", "read_frames", "read_proofs", "read_blocks",
    "batches", "batches_unsupported", "clocks_outvoted",
    "times_stood", "sessions_saved_early", "fetched_from_spare", "commits_requested",
    "foundings_delayed", "flushes_shared", "gatherings", NULL,
};
/* These occur in fewer than three of a hundred seeds. */
static const char *const rare_states[] = {
    "asked_changes", "asked_long_lists", "crash_in_repair", "discards_refused", "expiries_hastened",
    "groups_refused", "joint_inherited", "old_machines", "programs_misled", "regained",
    "short_recoveries_with_bad_pages", "strays_superseded", "test_bed_clients", "test_beds",
    "verdicts_unhealthy", "library_slow_crowds", "library_seldom_by_key", "terms_used_twice",
    "largest_batches", "pipelines_deep", "pipelines_full", "writers_moved",
    "library_flushes_failed", "library_early_failures", "library_requests_withheld",
    "library_repeats_differed", "library_repeats_trimmed", "library_locks", "library_locks_lost",
    "library_locks_refused", "library_unlocks", "library_trims_refused",
    "library_sessions_inherited", "library_denied", "library_recalls", NULL,
};
/* clang-format on */

void coverage_note_poll(struct sim *sim, const struct sim_node *node)
{
    struct sim_cover_counters *covers = &sim->totals->covers;
    const struct replica *replica = node->replica;
    covers->gatherings += node->leads && gathering_is_on(&replica->batcher.gate.gathering);
    for (uint32_t i = 0; i < replica->context.peer_count && node->leads; i++) {
        const struct stream_fetch *fetch = &replica->outs[i].fetch;
        covers->catch_ups_overtaken +=
            (fetch->state == FETCH_WANTED || fetch->state == FETCH_READING) &&
            fetch->position < replica->context.start.position;
    }
}

void coverage_note_seed(struct sim *sim)
{
    static uint64_t before[COVER_COUNT];
    uint64_t after[COVER_COUNT];
    uint64_t seeds[COVER_COUNT];
    memcpy(after, &sim->totals->covers, sizeof after);
    memcpy(seeds, &sim->totals->seeds_with, sizeof seeds);
    for (uint32_t i = 0; i < COVER_COUNT; i++) {
        seeds[i] += after[i] > before[i];
        before[i] = after[i];
    }
    memcpy(&sim->totals->seeds_with, seeds, sizeof seeds);
}

static uint32_t zeros_report(const char *const *names, const void *counters, uint32_t count)
{
    uint32_t zeros = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t value = 0;
        memcpy(&value, (const uint8_t *)counters + i * sizeof value, sizeof value);
        if (value == 0) {
            fprintf(stderr, "sim: never happened: %s\n", names[i]);
            zeros++;
        }
    }
    return zeros;
}

static uint32_t cover_counter_index(const char *name)
{
    uint32_t at = 0;
    while (strcmp(sim_cover_counter_names[at], name) != 0) {
        at++;
        ASSERT(at < COVER_COUNT);
    }
    return at;
}

static bool is_rare(const char *state)
{
    const char *const *rare = rare_states;
    while (*rare != NULL && strcmp(*rare, state) != 0) {
        rare++;
    }
    return *rare != NULL;
}

static uint32_t missing_report(const struct sim_totals *totals, const char *const *states)
{
    uint32_t missing = 0;
    for (; states != NULL && *states != NULL; states++) {
        size_t offset = cover_counter_index(*states) * sizeof(uint64_t);
        if (totals->seeds >= RARE_SEEDS || !is_rare(*states)) {
            missing += zeros_report(states, (const uint8_t *)&totals->covers + offset, 1);
        }
    }
    return missing;
}

bool coverage_is_complete(const struct sim *sim)
{
    const struct sim_totals *totals = sim->totals;
    uint32_t missing = 0;
    for (uint32_t kind = 0; kind < FAULT_KINDS; kind++) {
        if (sim->forced == 0 || (sim->forced & 1ull << kind) != 0) {
            missing += missing_report(totals, sim_faults[kind]->states);
        }
    }
    if (sim->forced != 0) {
        return missing == 0;
    }
    missing += missing_report(totals, common_states);
    missing += zeros_report(sim_fault_counter_names, &totals->faults, sizeof totals->faults / 8);
    missing +=
        zeros_report(sim_refusal_counter_names, &totals->refusals, sizeof totals->refusals / 8);
    return missing == 0;
}

bool coverage_has_progress(const struct sim *sim)
{
    const struct sim_cover_counters *covers = &sim->totals->covers;
    if (sim->totals->seeds < SHARE_SEEDS ||
        covers->liveness_skipped * 100 <= covers->liveness_runs * EXCUSED_PERCENT_MAX) {
        return true;
    }
    fprintf(stderr, "sim: the faults made progress impossible in %lu of %lu checks\n",
            covers->liveness_skipped, covers->liveness_runs);
    return false;
}
