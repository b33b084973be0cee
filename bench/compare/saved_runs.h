/* saved_runs.h: finds the results below folders, checks them, and groups the repetitions.
 *
 * `thole compare` and `thole report` both read runs through this file, so they agree on what a
 * repetition and its median are. It must not know how either shows them.
 */
#ifndef BENCH_COMPARE_SAVED_RUNS_H
#define BENCH_COMPARE_SAVED_RUNS_H

#include "bench/compare/metrics.h"
#include "bench/compare/traits.h"
#include "bench/result/statistics.h"
#include "bench/result/sum.h"
#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <sys/types.h>

constexpr uint32_t SAVED_FILES_MAX = STATISTICS_VALUES_MAX; /* Results and summaries together. */
constexpr uint32_t SAVED_ENTRIES_MAX = 1'000'000; /* Files and folders that one search looks at. */
#define SAVED_RESULT_NAME "result.json"
#define SAVED_UNFINISHED  "no result: the run failed, was killed, or is still running"

struct saved_file {
    enum saved_kind kind;
    char *path;
    dev_t device; /* With `inode`: a file that is found twice counts once. */
    ino_t inode;
    uint32_t part; /* Of a run that stands for a part of a summary: its place there. */
    json_t *object;
    bool is_valid;          /* Of a result, once it is grouped. */
    struct traits traits;   /* Of a result. */
    struct result_sum *sum; /* Of several generators, whose run this is; otherwise nullptr. */
};

/* The repetitions of one system under one load. */
struct saved_group {
    const struct saved_file *runs;
    uint32_t run_count; /* At least one. */
    uint32_t valid_count;
    json_t *system; /* Its name or target, and what sets it apart from others of that name. */
    json_t *load;   /* Likewise a string. */
};

/* Too large for a stack. It begins as zeros. */
struct saved_runs {
    struct saved_file files[SAVED_FILES_MAX]; /* Once grouped, the results come first. */
    uint32_t file_count;
    uint32_t run_count;
    uint32_t valid_count;
    struct saved_group groups[SAVED_FILES_MAX]; /* By ascending load, then by system. */
    uint32_t group_count;
    json_t *unfinished; /* Printable paths of the folders of runs without a result. */
    /* Set by the caller: a folder with only such runs is no error, and an earlier result does not
     * stand in for one of them. */
    bool accepts_unfinished;
};

/* Read each file, or the results and summaries at any depth below each folder, and group the runs.
 * Returns 0, or -EINVAL if a path has none, or one is unreadable or is not what `thole bench`
 * writes. saved_runs_fini() is due either way. */
MUST_USE int
saved_runs_read(struct saved_runs *saved, char *const *paths, int count, struct fault *fault);
void saved_runs_fini(struct saved_runs *saved);

/* Replace the results of generators that began together by their sum, after the last file was
 * added. Returns 0, or -EINVAL if the figures of a generator are missing or broken. */
MUST_USE int saved_runs_add_generators(struct saved_runs *saved, struct fault *fault);

/* Fill the empty `saved` with the sweeps or failovers of `from`, and group them. Each curve of a
 * sweep, and each repetition of a failover, becomes a run with the metrics of that kind. Returns 0,
 * or -EINVAL if they are too many. saved_runs_fini() is due either way. */
MUST_USE int saved_runs_of_summaries(struct saved_runs *saved,
                                     const struct saved_runs *from,
                                     enum saved_kind kind,
                                     struct fault *fault);

/* Sort and group the runs, once, after the last one was added. */
void saved_runs_group(struct saved_runs *saved);

/* The values of a metric in the valid runs of a group, or with `with_invalid` in all its runs. */
struct sample
saved_group_sample(const struct saved_group *group, const struct metric *metric, bool with_invalid);

/* Append a sentence to `notes` for each circumstance in which the group's runs differ. `who` names
 * the runs in it. */
void saved_group_note_differences(const struct saved_group *group, const char *who, json_t *notes);

#endif
