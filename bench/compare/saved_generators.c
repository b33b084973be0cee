/* saved_generators.c: makes one run of the results of generators that began at one time.
 *
 * The run is the result of the first generator, with the figures of the sum (bench/result/sum.h).
 * It is invalid unless all generators are there, had the same load, and began together.
 */
#include "bench/compare/input.h"
#include "bench/compare/saved_runs.h"
#include "bench/result/out_folder.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

/* Of the duration. The sum of the rates is too high by as much. */
constexpr double APART_SHARE_MAX = 0.05;
#define CHANCE_COUNT                                                                               \
    20 /* Records by which random arrivals may precede those of another generator. */

struct generators {
    struct saved_file *files[SAVED_FILES_MAX];
    uint32_t count;
    bool has_several_logs; /* They chose different groups with --group. */
};

static uint32_t number_of(const struct saved_file *file)
{
    return (uint32_t)fmin(input_number(file->object, "generator.number"), UINT32_MAX);
}

static bool is_generator(const struct saved_file *file)
{
    return file->kind == SAVED_RESULT && input_number(file->object, "generator.count") > 1;
}

static bool have_same(const struct saved_file *a, const struct saved_file *b, const char *keys)
{
    return json_equal(input_at(a->object, keys), input_at(b->object, keys));
}

static int compare_numbers(const void *left, const void *right)
{
    uint32_t a = number_of(*(const struct saved_file *const *)left);
    uint32_t b = number_of(*(const struct saved_file *const *)right);
    return (a > b) - (a < b);
}

static int read_part(const struct saved_file *file, struct result_sum *part, struct fault *fault)
{
    char path[2 * PATH_MAX];
    const char *slash = strrchr(file->path, '/');
    (void)snprintf(path, sizeof(path), "%.*s" OUT_GENERATOR_NAME,
                   slash != nullptr ? (int)(slash + 1 - file->path) : 0, file->path);
    struct input input;
    if (input_open(&input, path, fault) != 0) {
        const struct fault cause = *fault;
        return fault_set(fault, FAULT_USAGE,
                         "%s; give the whole folder that a generator's --out wrote", cause.text);
    }
    json_t *saved = input_object(&input, nullptr, fault);
    const char *wrong = saved != nullptr ? result_sum_load(part, saved) : nullptr;
    if (wrong != nullptr) {
        fault_set(fault, FAULT_USAGE,
                  "%s: `%s` is missing or wrong: copy the file again, and use one version of thole",
                  path, wrong);
    }
    int result = saved == nullptr || wrong != nullptr ? -EINVAL : 0;
    json_decref(saved);
    input_close(&input);
    const json_t *reasons = input_at(file->object, "invalid_reasons");
    for (size_t i = 0; i < json_array_size(reasons); i++) {
        const char *reason = json_string_value(json_array_get(reasons, i));
        result_invalid(&part->result, "%s", reason != nullptr ? reason : "?");
    }
    if (json_is_true(input_at(file->object, "overloaded"))) {
        part->result.overload_reason_count = part->result.reason_count;
    }
    const json_t *lacks = input_at(file->object, "lacks");
    for (size_t i = 0; i < json_array_size(lacks); i++) {
        const char *lack = json_string_value(json_array_get(lacks, i));
        result_lacks(&part->result, "%s", lack != nullptr ? lack : "?");
    }
    const char *why = input_text(file->object, "floors_why", "");
    (void)snprintf(part->result.floors_why, RESULT_TEXT_BYTES, "%s", why);
    part->result.elections =
        (uint64_t)fmin(fmax(input_number(file->object, "elections"), 0), UINT32_MAX);
    part->result.ended_early = json_is_true(input_at(file->object, "ended_early"));
    part->result.config.rate_max = json_is_true(input_at(file->object, "config.rate_max"));
    part->result.generator_was_busy = json_is_true(input_at(file->object, "generator_saturated"));
    part->result.window_was_full = json_is_true(input_at(file->object, "generator_limited"));
    part->result.config.closed = input_at(file->object, "offered_per_s") == nullptr;
    return result;
}

/* ---- Whether the generators made one load. ---- */

static void judge_members(const struct generators *set, struct result *result)
{
    const struct saved_file *first = set->files[0];
    uint32_t next = 1;
    for (uint32_t i = 0; i < set->count; i++) {
        uint32_t number = number_of(set->files[i]);
        if (number < next) {
            result_invalid(result, "two generators have the number %u, and so the same seed",
                           number);
        } else if (number > next) {
            result_invalid(result, "the result of generator %u is missing", next);
        }
        next = number + 1;
        uint32_t differing = traits_differing(&first->traits, &set->files[i]->traits);
        if ((differing & (TRAITS_LOAD | 1u << TRAIT_DURABILITY | 1u << TRAIT_DURATION)) != 0) {
            result_invalid(result, "generator %u had another load than generator %u", number,
                           number_of(first));
        }
    }
    if (next <= input_number(first->object, "generator.count")) {
        result_invalid(result, "the result of generator %u is missing", next);
    }
}

/* The difference between the highest and the lowest of a number in the generators' results. */
static double range_of(const struct generators *set, const char *keys)
{
    double low = (double)INFINITY;
    double high = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        low = fmin(low, input_number(set->files[i]->object, keys));
        high = fmax(high, input_number(set->files[i]->object, keys));
    }
    return high - low;
}

/* The log is the one clock that all generators share: if they begin together, their first records
 * are neighbours in it. */
static void judge_starts(const struct generators *set, struct result *result)
{
    const struct saved_file *first = set->files[0];
    double late_s = range_of(set, "generator.late_ns") / 1e9;
    double between_count = set->has_several_logs ? 0 : range_of(set, "generator.first_offset");
    double own_count = (double)result->counts.acked / set->count /
                       fmax(input_number(first->object, "config.groups"), 1);
    double burst_count =
        input_number(first->object, result->config.closed ? "config.outstanding" : "config.burst");
    if (late_s > APART_SHARE_MAX * result->load_s) {
        result_invalid(result,
                       "a generator began %.3f s late, so the rates do not add: lower the load, "
                       "or give a longer --duration",
                       late_s);
    } else if (between_count >
               (APART_SHARE_MAX * own_count + burst_count + CHANCE_COUNT) * (set->count - 1)) {
        result_invalid(result,
                       "the generators began %.0f records apart, so the rates do not add: their "
                       "clocks disagree; synchronize them",
                       between_count);
    }
}

/* ---- The run. ---- */

static json_t *run_json(const struct generators *set, struct result_sum *sum)
{
    static const char *const keys[] = {
        "valid",
        "invalid_reasons",
        "offered_per_s",
        "achieved_per_s",
        "latency_ns",
        "early",
        "refused_share",
        "backlog_grows",
        "overloaded",
        "starved",
        "latency_trusted",
        "latency_why",
        "warmup_too_short",
        "sender_late",
        "ends_refusing",
        "pauses",
        "floors_ns",
        "floors_why",
        "ratio_to_floor",
        "counts",
        "cost_per_record",
        "ratio_to_floor_outside_pauses",
        "lacks",
        "floor_valid",
        "floor_frames",
        "elections",
        "ended_early",
        "generator_limited",
        "generator_saturated",
    };
    static const char *const verify_keys[] = {"acked",        "lost",    "duplicated",
                                              "out_of_order", "damaged", "unread"};
    struct result *result = &sum->result;
    judge_members(set, result);
    judge_starts(set, result);
    json_t *generators = json_array();
    for (uint32_t i = 0; i < set->count; i++) {
        json_array_append(generators, set->files[i]->object);
    }
    if (set->has_several_logs) { /* Each has seen only the bytes and the roles of its own group. */
        struct result_cost *cost = &result->cost;
        cost->disk_bytes.known = cost->wire_bytes.known = false;
        cost->leader_cpu_ns.known = cost->follower_cpu_ns.known = false;
    } else if (set->count > 1) {
        result->elections = (result->elections + set->count - 1) / set->count; /* All saw them. */
    }
    result_sum_finish(sum);
    result->config.command = result->config.arrivals = result->verify_by = "";
    json_t *figures = result_json(result);
    json_t *run = json_deep_copy(set->files[0]->object);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        json_object_set(run, keys[i], json_object_get(figures, keys[i]));
    }
    for (size_t i = 0; i < sizeof(verify_keys) / sizeof(verify_keys[0]); i++) {
        json_t *count = json_object_get(json_object_get(figures, "verify"), verify_keys[i]);
        json_object_set(json_object_get(run, "verify"), verify_keys[i], count);
    }
    if (!result->verified) {
        json_object_set_new(run, "verify", json_null());
    }
    json_object_set(json_object_get(run, "config"), "generators", input_at(run, "generator.count"));
    json_object_del(run, "generator");
    json_object_del(run, "groups");
    json_object_set_new(run, "generators", generators);
    json_decref(figures);
    return run;
}

static int add_up(struct saved_runs *saved, const struct generators *set, struct fault *fault)
{
    static struct result_sum part; /* Too large for the stack. */
    struct saved_file *first = set->files[0];
    first->sum = calloc(1, sizeof(*first->sum));
    ASSERT(first->sum != nullptr);
    for (uint32_t i = 0; i < set->count; i++) {
        int result = read_part(set->files[i], &part, fault);
        if (result == 0) {
            result_sum_add(first->sum, &part.result, "generator", number_of(set->files[i]));
        }
        result_sum_fini(&part);
        if (result != 0) {
            return result;
        }
    }
    json_t *run = run_json(set, first->sum);
    json_decref(first->object);
    first->object = run;
    traits_fini(&first->traits);
    traits_init(&first->traits, run);
    for (uint32_t i = 1; i < set->count; i++) {
        set->files[i]->kind = SAVED_GENERATOR;
        saved->run_count--;
    }
    return 0;
}

/* Find the generators that began with that of file `first`, and have the same value at `keys`. */
static void
collect(struct saved_runs *saved, uint32_t first, const char *keys, struct generators *set)
{
    const struct saved_file *file = &saved->files[first];
    set->count = 0;
    set->has_several_logs = false;
    for (uint32_t i = first; i < saved->file_count && is_generator(file); i++) {
        struct saved_file *other = &saved->files[i];
        if (is_generator(other) && have_same(file, other, "generator.start_ms") &&
            have_same(file, other, keys)) {
            set->files[set->count++] = other;
            set->has_several_logs |= !have_same(file, other, "cluster.id");
        }
    }
}

int saved_runs_add_generators(struct saved_runs *saved, struct fault *fault)
{
    static struct generators set; /* Too large for the stack. */
    for (uint32_t i = 0; i < saved->file_count; i++) {
        const struct saved_file *file = &saved->files[i];
        collect(saved, i, "cluster.id", &set);
        if (set.count < input_number(file->object, "generator.count") &&
            input_at(file->object, "generator.cluster") != nullptr) {
            collect(saved, i, "generator.cluster", &set);
        }
        qsort(set.files, set.count, sizeof(struct saved_file *), compare_numbers);
        if (set.count > 0 && add_up(saved, &set, fault) != 0) {
            return -EINVAL;
        }
    }
    return 0;
}
