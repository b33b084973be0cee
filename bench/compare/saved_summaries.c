/* saved_summaries.c: turns sweeps and failovers into runs, so that they are grouped, paired and
 * judged like those. See saved_runs.h.
 *
 * Such a run has the keys of a result that describe its set-up and its verdicts. Its figures are
 * in `curve` or `repetition`.
 */
#include "bench/compare/input.h"
#include "bench/compare/saved_runs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Takes `run`. */
static int add_run(struct saved_runs *saved,
                   const struct saved_file *file,
                   size_t part,
                   json_t *run,
                   struct fault *fault)
{
    if (saved->file_count == SAVED_FILES_MAX) {
        json_decref(run);
        return fault_set(fault, FAULT_USAGE,
                         "more than %u curves or repetitions, at %s: name folders with fewer",
                         SAVED_FILES_MAX, file->path);
    }
    struct saved_file *added = &saved->files[saved->file_count++];
    *added = (struct saved_file){.kind = SAVED_RESULT,
                                 .path = strdup(file->path),
                                 .device = file->device,
                                 .inode = file->inode,
                                 .part = (uint32_t)part,
                                 .object = run};
    ASSERT(added->path != nullptr);
    traits_init(&added->traits, run);
    saved->run_count++;
    return 0;
}

/* Give `to` the members of `from` with these keys, as far as it has them. */
static void share_keys(json_t *to, const json_t *from, const char *const *keys)
{
    for (; *keys != nullptr; keys++) {
        (void)json_object_set(to, *keys, json_object_get(from, *keys));
    }
}

/* ---- Failovers. ---- */

/* An invalid file is one invalid run. */
static int
add_failovers(struct saved_runs *saved, const struct saved_file *file, struct fault *fault)
{
    static const char *const keys[] = {"config",          "tool",   "env",  "valid",
                                       "invalid_reasons", "verify", nullptr};
    const json_t *repetitions = input_at(file->object, "repetitions");
    size_t count = json_is_true(input_at(file->object, "valid")) ? json_array_size(repetitions) : 1;
    int result = 0;
    for (size_t i = 0; i < count && result == 0; i++) {
        json_t *repetition = json_array_get(repetitions, i);
        json_t *run =
            json_pack("{s:b, s:O?, s:O?}", "durable",
                      !json_is_false(input_at(file->object, "config.durable")), "repetition",
                      repetition, "latency_trusted", input_at(repetition, "times_trusted"));
        share_keys(run, file->object, keys);
        result = add_run(saved, file, i, run, fault);
    }
    return result;
}

/* ---- Sweeps. ---- */

static bool have_one_curve(const json_t *a, const json_t *b)
{
    static const char *const keys[] = {"groups", "nodes", "size_bytes", "writers"};
    bool have_one = input_at(a, "rate_per_s") != nullptr && input_at(b, "rate_per_s") != nullptr;
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        have_one &= input_number(a, keys[i]) == input_number(b, keys[i]);
    }
    return have_one;
}

/* Return the first point of each curve. They are in the order of the answers. */
static json_t *first_points(const json_t *points)
{
    json_t *firsts = json_array();
    for (size_t i = 0; i < json_array_size(points) && json_array_size(firsts) <= SAVED_FILES_MAX;
         i++) {
        json_t *point = json_array_get(points, i);
        bool is_new = input_at(point, "rate_per_s") != nullptr;
        for (size_t k = 0; k < json_array_size(firsts) && is_new; k++) {
            is_new = !have_one_curve(point, json_array_get(firsts, k));
        }
        if (is_new) {
            json_array_append(firsts, point);
        }
    }
    return firsts;
}

static const json_t *result_of(const json_t *point, size_t run)
{
    return input_at(json_array_get(input_at(point, "runs"), run), "result");
}

/* Return a result with lost, doubled, reordered or damaged records, or nullptr. */
static const json_t *find_bad_result(const json_t *points)
{
    for (size_t i = 0; i < json_array_size(points); i++) {
        const json_t *point = json_array_get(points, i);
        for (size_t run = 0; run < json_array_size(input_at(point, "runs")); run++) {
            if (metrics_show_bad_records(result_of(point, run))) {
                return result_of(point, run);
            }
        }
    }
    return nullptr;
}

/* A search of a version without answers has no `limited_by`. */
static bool may_reach_more(const json_t *curve)
{
    static const char *const own_limits[] = {"overload", "capacity", "objective", "refusals"};
    const char *limit = input_text(curve, "limited_by", "overload");
    bool is_own = false;
    for (size_t i = 0; i < sizeof own_limits / sizeof own_limits[0]; i++) {
        is_own |= strcmp(limit, own_limits[i]) == 0;
    }
    return !is_own || input_at(curve, "failed_rate_per_s") == nullptr ||
           json_is_true(input_at(curve, "generator_limited"));
}

static json_t *run_of_curve(const json_t *sweep, json_t *curve, json_t *point, const json_t *bad)
{
    static const char *const keys[] = {"name",    "tool", "env",     "nodes",
                                       "durable", "date", "cluster", nullptr};
    const json_t *result = result_of(point, 0);
    const char *why = bad != nullptr ? "a run lost, doubled, reordered or damaged records"
                      : !json_is_true(input_at(sweep, "complete"))       ? "the sweep is incomplete"
                      : input_at(curve, "highest_rate_per_s") == nullptr ? "no rate was kept"
                                                                         : nullptr;
    json_t *config = json_object();
    (void)json_object_update(config, result != nullptr ? input_at(result, "config") : point);
    (void)json_object_del(config, "log_size_bytes"); /* It follows the rate. */
    json_t *run = json_pack("{s:o, s:O, s:O?, s:b, s:b, s:b, s:[s*]}", "config", config, "curve",
                            curve, "objective", input_at(sweep, "objective"), "may_reach_more",
                            may_reach_more(curve), "durable", true, "valid", why == nullptr,
                            "invalid_reasons", why);
    share_keys(run, result, keys);
    share_keys(run, bad, (const char *const[]){"verify", "readers", nullptr});
    return run;
}

static int add_curves(struct saved_runs *saved, const struct saved_file *file, struct fault *fault)
{
    const json_t *sweep = file->object;
    const json_t *curves =
        input_at(sweep, input_at(sweep, "answers") != nullptr ? "answers" : "searches");
    const json_t *bad = find_bad_result(input_at(sweep, "points"));
    json_t *firsts = first_points(input_at(sweep, "points"));
    int result = 0;
    for (size_t i = 0; i < json_array_size(curves) && result == 0; i++) {
        result = add_run(
            saved, file, i,
            run_of_curve(sweep, json_array_get(curves, i), json_array_get(firsts, i), bad), fault);
    }
    json_decref(firsts);
    return result;
}

int saved_runs_of_summaries(struct saved_runs *saved,
                            const struct saved_runs *from,
                            enum saved_kind kind,
                            struct fault *fault)
{
    ASSERT(kind == SAVED_SWEEP || kind == SAVED_FAILOVER);
    for (uint32_t i = from->run_count; i < from->file_count; i++) {
        const struct saved_file *file = &from->files[i];
        if (file->kind == kind &&
            (kind == SAVED_SWEEP ? add_curves : add_failovers)(saved, file, fault) != 0) {
            return -EINVAL;
        }
    }
    saved_runs_group(saved);
    return 0;
}
