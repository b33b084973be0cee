/* totals.h: what the simulator counts over all seeds. */
#ifndef TESTS_SIM_TOTALS_H
#define TESTS_SIM_TOTALS_H

#include "engine/base/counter.h"
#include "engine/wire/wire.h"

/* clang-format off */
/* One counter for each kind of fault. With --covered a kind that never occurred fails the run. */
#define SIM_FAULTS(X)                                                                              \
    X(loss) X(duplicate) X(late_duplicate) X(slow_frame) X(frame_reorder) X(corrupt) X(truncate)   \
    X(cut_symmetric) X(cut_asymmetric) X(frame_cut) X(rx_overflow) X(disk_slow) X(disk_reorder)    \
    X(disk_stall) X(write_error) X(crash) X(power_cut) X(crash_at_promise) X(crash_in_recovery)    \
    X(write_whole) X(write_absent) X(write_torn) X(rot_up) X(rot_down) X(rot_superblock)           \
    X(clock_drift) X(freeze) X(echo) X(too_large) X(stranger_garbage)                              \
    X(stranger_cluster) X(stranger_replay) X(stranger_forgery) X(stranger_question)                \
    X(program_cut) X(program_freeze) X(clock_step) X(read_error) X(crash_at_superblock)
COUNTERS_DECLARE(sim_fault, SIM_FAULTS);

/* States that the seeds reached; coverage.c checks those that --covered requires. The names are
 * keys of the JSON output. */
#define SIM_COVERS(X)                                                                              \
    X(elections) X(cuts) X(fragment_repairs) X(crashes_in_flight) X(commits) X(acked)              \
    X(unanswered) X(refused) X(reads) X(restarts) X(trims) X(wraps) X(staged) X(disk_fetches)      \
    X(reads_ahead)                                                                                 \
    X(promises) X(acks_checked) X(step_downs) X(liveness_runs)                                     \
    X(liveness_skipped) X(disk_stalls) X(large_records) X(bad_pages) X(stale_durable) X(frames)    \
    X(disk_completions) X(client_events) X(timers) X(transfers) X(transfers_aborted)               \
    X(transfer_campaigns) X(clean_stops) X(reads_confirmed) X(reads_refused) X(reads_died)         \
    X(reads_held) X(reads_of_deposed) X(registrations) X(reopenings) X(evictions)                  \
    X(named_evictions) X(incarnations) X(late_writers) X(sent_to_all) X(sent_again)                \
    X(repeats_answered) X(gaps) X(conditions_held) X(conditions_failed) X(conditions_told)         \
    X(fenced) X(openings_fenced) X(forgotten) X(no_session) X(tables_compared)                     \
    X(tables_recovered) X(states_compared) X(tails_rebuilt) X(crowded_entries)                     \
    X(client_frames_grown) X(client_frames_shrunk)                                                 \
    X(frames_grown) X(frames_shrunk) X(stranger_answers) X(frames_foreign)                         \
    X(mendings) X(mended) X(entries_mended) X(crash_in_mending) X(mended_by_faulty)                \
    X(mend_denials) X(opened_bounded) X(bounds_met) X(mends_given_up) X(refused_for_state)         \
    X(rot_serving) X(scrub_passes) X(scrub_bad) X(scrub_waited) X(repairs) X(crash_in_repair)      \
    X(checkpoints) X(quick_starts) X(unread_damage) X(sessions_saved_early)                        \
    X(went_back) X(lacking) X(regressions) X(regressed_ignored) X(regained)                        \
    X(true_evidence) X(false_evidence) X(slow_elections) X(woke_in_election)                       \
    X(clocks_slowed) X(links_kept_broken) X(short_recoveries) X(short_recoveries_with_bad_pages)   \
    X(kept_down) X(quota_pauses) X(snapshots_installed) X(crash_in_install)                        \
    X(snapshots_in_parts) X(restated) X(tables_partial) X(sent_plain)                              \
    X(trims_requested) X(additions) X(promotions) X(removals) X(replacements) X(leaders_removed)   \
    X(moves) X(all_moved) X(wipes) X(voters_lost) X(readditions) X(changes_refused)                \
    X(changes_truncated) X(joint_inherited) X(removals_noticed) X(positions_stored)                \
    X(positions_rewound) X(positions_removed) X(leaders_yielded)                                   \
    X(positions_listed) X(retentions_differ) X(rescues) X(refusals_final) X(readers_released)      \
    X(trims_beside_holds) X(archivers_stalled) X(archivers_returned) X(full_logs_read)             \
    X(outcomes_committed) X(outcomes_rejected) X(outcomes_unsent) X(outcomes_unknown)              \
    X(outcomes_repeated) X(requests_repeated) X(writers_filled) X(writers_fenced)                  \
    X(writers_expired) X(writers_timed_out) X(writers_full) X(writers_reopened) X(fetched)         \
    X(fetched_in_parts)                                                                            \
    X(fetched_in_batch) X(fetched_at_tail) X(fetched_from_chosen) X(fetches_paused)                \
    X(deep_entries) X(nodes_diverged) X(terms_used_twice)                                          \
    X(fetches_completed) X(fetches_trimmed) X(batches)                                             \
    X(requests_spanning) X(receipts) X(read_streams) X(read_repairs)                               \
    X(read_frames) X(read_proofs) X(read_blocks) X(locks_acquired) X(locks_broken)                 \
    X(locks_broken_on_retry)                                                                       \
    X(fetched_from_spare) X(commits_requested)                                                     \
    X(new_logs) X(old_machines) X(old_founders) X(test_beds) X(test_bed_clients) X(strays_led)     \
    X(strays_superseded) X(stray_claims) X(programs_misled) X(discards_refused)                    \
    X(handshakes) X(sealed_by_chacha) X(held_frames) X(keys_rotated) X(replays_dropped)            \
    X(clocks_outvoted) X(times_stood) X(expiries) X(expiries_hastened) X(times_found)              \
    X(library_committed) X(library_refused) X(library_unknown) X(library_withdrawn)                \
    X(library_reopened) X(library_killed) X(library_read) X(library_reads_ended)                   \
    X(library_reads_closed) X(library_reads_timed_out) X(library_answers) X(library_cancelled)     \
    X(library_slow_crowds) X(library_seldom_by_key) X(names_lagged)                                \
    X(library_sleeps) X(library_wakes) X(library_flushes) X(library_flushes_failed)                \
    X(library_early_failures) X(library_requests_withheld) X(library_repeats_equal)                \
    X(library_repeats_differed) X(library_repeats_trimmed) X(library_locks) X(library_locks_lost)  \
    X(library_locks_refused) X(library_unlocks) X(library_rewinds) X(library_forgettings)          \
    X(library_trims) X(library_trims_refused) X(library_forks) X(library_abandoned)                \
    X(library_sessions_inherited) X(library_awaited_records)                                       \
    X(library_mistakes) X(library_denied) X(library_recalls) X(library_losses)                     \
    X(examinations) X(examinations_cancelled) X(leaders_named) X(verdicts_healthy)                 \
    X(verdicts_unhealthy) X(verdicts_repeated) X(groups_confirmed) X(groups_refused)               \
    X(asks_cancelled) X(asks_timed_out) X(asked_reports) X(asked_histograms) X(asked_sessions)     \
    X(asked_ends) X(asked_positions) X(asked_long_lists) X(asked_trims) X(asked_transfers)         \
    X(asked_upgrades) X(asked_changes)                                                             \
    X(large_batches) X(large_abandoned) X(large_passed) X(large_interrupted) X(large_fetched)      \
    X(large_too_large)                                                                             \
    X(large_goals) X(largest_goals) X(large_goals_of_old_writers) X(large_goals_without_room)      \
    X(largest_batches) X(real_rings_wrapped) X(pipelines_deep) X(pipelines_full)                   \
    X(early_replies) X(early_survived) X(early_lost) X(early_confirmed) X(early_failed)            \
    X(outcomes_replicated) X(writers_moved)                                                        \
    X(disk_waits) X(disk_waits_repeated) X(resumptions)                                            \
    X(bursts_refused) X(frames_kept) X(requests_interrupted)                                       \
    X(paths_resized) X(sheddings) X(requests_shed) X(ambushes) X(foundings_delayed)                \
    X(flushes_shared) X(gatherings) X(catch_ups_overtaken) X(fragments_stranded)                   \
    X(wrong_tags) X(forged_refusals) X(forged_changes) X(forged_inventions) X(forged_repeats)
COUNTERS_DECLARE(sim_cover, SIM_COVERS);

/* clang-format on */

#define SIM_REFUSALS(X) X(superblock)
COUNTERS_DECLARE(sim_refusal, SIM_REFUSALS);

struct sim_totals {
    uint64_t seeds;
    uint64_t events;
    uint64_t violations;
    uint64_t replies[WIRE_STATUS_COUNT];
    struct sim_fault_counters faults;
    struct sim_cover_counters covers;
    struct sim_cover_counters seeds_with;     /* How many seeds reached each state. */
    uint64_t unfocused_seeds;                 /* Without a focused world, ... */
    struct sim_cover_counters unfocused_with; /* ... and how many of these reached each state. */
    struct sim_refusal_counters refusals;
    uint64_t corruptions; /* Tests of corruption.c. */
};

#endif
