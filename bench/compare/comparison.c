/* comparison.c: see comparison.h. */
#include "bench/compare/comparison.h"

#include "bench/compare/input.h"

#include <errno.h>
#include <math.h>

/* The traits in which two groups must agree to be paired. Later rules pair what earlier ones left,
 * so that sides with other names, or with one system each, still match. */
static const uint32_t pairing_rules[] = {
    TRAITS_LOAD | TRAITS_SYSTEM,
    TRAITS_LOAD | (TRAITS_SYSTEM & ~(1u << TRAIT_NAME)),
    TRAITS_LOAD | 1u << TRAIT_TARGET,
};

const char *side_name(enum side side)
{
    return side == SIDE_A ? "A" : "B";
}

const char *comparison_noun(enum saved_kind kind)
{
    static const char *const nouns[SAVED_KINDS] = {"run", "curve", "failover"};
    ASSERT(kind < SAVED_KINDS);
    return nouns[kind];
}

static bool agree(const struct saved_group *a, const struct saved_group *b, uint32_t set)
{
    return (traits_differing(&a->runs->traits, &b->runs->traits) & set) == 0;
}

bool pair_is_compared(const struct pair *pair)
{
    return pair->groups[SIDE_A] != nullptr && pair->groups[SIDE_A]->valid_count > 0 &&
           pair->groups[SIDE_B] != nullptr && pair->groups[SIDE_B]->valid_count > 0;
}

bool pair_has_one_load(const struct pair *pair)
{
    return pair->groups[SIDE_A] != nullptr && pair->groups[SIDE_B] != nullptr &&
           agree(pair->groups[SIDE_A], pair->groups[SIDE_B], TRAITS_LOAD);
}

const struct saved_group *pair_group(const struct pair *pair)
{
    return pair->groups[pair->groups[SIDE_B] != nullptr ? SIDE_B : SIDE_A];
}

/* ---- Pairing. Each group begins as a pair of its own. ---- */

/* The only pair that has `side` alone and agrees with `group`; nullptr if there are none or
 * several.
 */
static struct pair *only_single(struct comparison *comparison,
                                enum side side,
                                const struct saved_group *group,
                                uint32_t set)
{
    struct pair *found = nullptr;
    uint32_t found_count = 0;
    for (uint32_t i = 0; i < comparison->pair_count; i++) {
        struct pair *pair = &comparison->pairs[i];
        if (pair->groups[side] != nullptr &&
            pair->groups[side == SIDE_A ? SIDE_B : SIDE_A] == nullptr &&
            agree(pair->groups[side], group, set)) {
            found = pair;
            found_count++;
        }
    }
    return found_count == 1 ? found : nullptr;
}

static void join_singles(struct comparison *comparison, uint32_t set)
{
    for (uint32_t i = 0; i < comparison->sides[SIDE_A].group_count; i++) {
        struct pair *pair = &comparison->pairs[i];
        const struct saved_group *group = pair->groups[SIDE_A];
        if (pair->groups[SIDE_B] != nullptr ||
            only_single(comparison, SIDE_A, group, set) == nullptr) {
            continue;
        }
        struct pair *other = only_single(comparison, SIDE_B, group, set);
        if (other != nullptr) {
            pair->groups[SIDE_B] = other->groups[SIDE_B];
            other->groups[SIDE_B] = nullptr;
        }
    }
}

static bool has_one_system(const struct saved_runs *saved)
{
    bool one = true;
    for (uint32_t i = 1; one && i < saved->group_count; i++) {
        one = agree(&saved->groups[0], &saved->groups[i], TRAITS_SYSTEM);
    }
    return one;
}

static void pair_groups(struct comparison *comparison)
{
    const struct saved_runs *sides = comparison->sides;
    for (uint32_t side = 0; side < SIDE_COUNT; side++) {
        for (uint32_t i = 0; i < sides[side].group_count; i++) {
            comparison->pairs[comparison->pair_count++].groups[side] = &sides[side].groups[i];
        }
    }
    for (size_t i = 0; i < sizeof(pairing_rules) / sizeof(pairing_rules[0]); i++) {
        join_singles(comparison, pairing_rules[i]);
    }
    if (has_one_system(&sides[SIDE_A]) && has_one_system(&sides[SIDE_B])) {
        join_singles(comparison, comparison->pair_count == SIDE_COUNT ? 0 : TRAITS_LOAD);
    }
    uint32_t kept_count = 0;
    for (uint32_t i = 0; i < comparison->pair_count; i++) {
        if (pair_group(&comparison->pairs[i]) != nullptr) {
            comparison->pairs[kept_count++] = comparison->pairs[i];
        }
    }
    comparison->pair_count = kept_count;
}

/* ---- Differences. ---- */

double change_percent(const double values[SIDE_COUNT])
{
    double a = values[SIDE_A];
    double b = values[SIDE_B];
    return a == b ? 0 : (b - a) * 100 / a;
}

static enum verdict judge(const struct spread *a, const struct spread *b, bool is_gain)
{
    if (a->count == 0 || b->count == 0) {
        return VERDICT_UNMEASURED;
    }
    if (a->count == 1 || b->count == 1) {
        return VERDICT_NO_SPREAD;
    }
    if (b->min <= a->max && a->min <= b->max) {
        return VERDICT_WITHIN_SPREAD;
    }
    return (b->min > a->max) == is_gain ? VERDICT_BETTER : VERDICT_WORSE;
}

static struct difference differ(const struct pair *pair, const struct metric *metric)
{
    struct difference difference = {.p_value = (double)NAN};
    struct sample samples[SIDE_COUNT] = {0};
    for (uint32_t side = 0; side < SIDE_COUNT; side++) {
        if (pair->groups[side] != nullptr) {
            samples[side] = saved_group_sample(pair->groups[side], metric, false);
        }
        difference.sides[side] = spread_of(samples[side].values, samples[side].count);
    }
    const struct spread *a = &difference.sides[SIDE_A];
    const struct spread *b = &difference.sides[SIDE_B];
    difference.percent = change_percent((const double[]){a->median, b->median});
    difference.verdict = judge(a, b, metric->is_gain);
    if (a->count > 1 && b->count > 1) {
        difference.p_value = statistics_mann_whitney(&samples[SIDE_A], &samples[SIDE_B]);
    }
    return difference;
}

/* A sample with 0 for each valid run and 1 for each invalid one. */
static struct sample invalidity_sample(const struct saved_group *group)
{
    struct sample sample = {.count = group->run_count};
    for (uint32_t i = group->valid_count; i < group->run_count; i++) {
        sample.values[i] = 1;
    }
    return sample;
}

static bool b_is_invalid_more_often(const struct pair *pair)
{
    const struct saved_group *a = pair->groups[SIDE_A];
    const struct saved_group *b = pair->groups[SIDE_B];
    if (a == nullptr || b == nullptr ||
        b->valid_count * a->run_count >= a->valid_count * b->run_count) {
        return false;
    }
    struct sample a_sample = invalidity_sample(a);
    struct sample b_sample = invalidity_sample(b);
    return statistics_mann_whitney(&a_sample, &b_sample) <= STATISTICS_LEVEL;
}

/* ---- Notes. ---- */

enum {
    DOUBT_LATENCIES,
    DOUBT_RECORDS,
    DOUBT_RATE,
    DOUBT_CPU,
    DOUBT_SENDER,
    DOUBT_STALL,
    DOUBT_KNEE,
    DOUBT_SETTINGS,
    DOUBT_COUNT
};

static bool has_assumed_settings(const json_t *result)
{
    const json_t *nodes = input_at(result, "nodes");
    bool has_assumed = false;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        has_assumed |= json_is_false(input_at(json_array_get(nodes, i), "settings_reported"));
    }
    return has_assumed;
}

static void
note_side(const struct saved_group *group, enum side side, const char *noun, json_t *notes)
{
    struct {
        const char *subject;
        const char *words;
        uint32_t count; /* Of valid runs. */
    } doubts[DOUBT_COUNT] = {
        [DOUBT_LATENCIES] = {"latencies", "are not trusted"},
        [DOUBT_RECORDS] = {"records", "were not all verified"},
        [DOUBT_RATE] = {"rate", "is the generator's limit"},
        [DOUBT_CPU] = {"nodes", "moved to one CPU to avoid the host's pauses"},
        [DOUBT_SENDER] = {"sender", "was late by more than 10 % of the p99"},
        [DOUBT_STALL] = {"p99", "was set by stalled writes"},
        [DOUBT_KNEE] = {"highest rate", "is only a lower limit"},
        [DOUBT_SETTINGS] =
            {"settings", "are from the client's file, because a node is too old to report them,"},
    };
    for (uint32_t i = 0; i < group->run_count; i++) {
        const json_t *result = group->runs[i].object;
        if (group->runs[i].is_valid) {
            doubts[DOUBT_LATENCIES].count += json_is_false(input_at(result, "latency_trusted"));
            doubts[DOUBT_RECORDS].count += json_is_null(json_object_get(result, "verify")) ||
                                           input_number(result, "verify.unread") > 0;
            doubts[DOUBT_CPU].count += json_is_true(input_at(result, "moved_to_one_cpu"));
            doubts[DOUBT_SENDER].count += json_is_true(input_at(result, "sender_late"));
            doubts[DOUBT_STALL].count += input_at(result, "p99_set_by.stall") != nullptr;
            doubts[DOUBT_KNEE].count += json_is_true(input_at(result, "may_reach_more"));
            doubts[DOUBT_SETTINGS].count += has_assumed_settings(result);
            doubts[DOUBT_RATE].count += json_is_true(input_at(result, "generator_limited"));
        }
    }
    if (group->valid_count == 0) {
        json_array_append_new(notes, json_sprintf("%s has no valid run", side_name(side)));
    }
    for (uint32_t i = 0; i < DOUBT_COUNT; i++) {
        if (doubts[i].count > 0) {
            json_t *note =
                json_sprintf("the %s of %s %s in %u of %u %ss", doubts[i].subject, side_name(side),
                             doubts[i].words, doubts[i].count, group->valid_count, noun);
            json_array_append_new(notes, note);
        }
    }
    saved_group_note_differences(group, side_name(side), notes);
}

/* A run is on both sides if one folder is within the other, or if a link leads to it. */
static void note_shared_runs(const struct pair *pair, json_t *notes)
{
    const struct saved_group *a = pair->groups[SIDE_A];
    const struct saved_group *b = pair->groups[SIDE_B];
    uint32_t shared_count = 0;
    for (uint32_t i = 0; i < a->run_count; i++) {
        for (uint32_t k = 0; k < b->run_count; k++) {
            shared_count += a->runs[i].device == b->runs[k].device &&
                            a->runs[i].inode == b->runs[k].inode &&
                            a->runs[i].part == b->runs[k].part;
        }
    }
    if (shared_count > 0) {
        json_array_append_new(
            notes, json_sprintf("A and B have %u run%s in common, which can hide a difference",
                                shared_count, shared_count == 1 ? "" : "s"));
    }
}

static json_t *make_notes(const struct pair *pair, const char *noun)
{
    json_t *notes = json_array();
    for (uint32_t side = 0; side < SIDE_COUNT; side++) {
        if (pair->groups[side] == nullptr) {
            json_array_append_new(notes, json_sprintf("%s has no matching run", side_name(side)));
            return notes;
        }
    }
    note_shared_runs(pair, notes);
    const struct traits *a = &pair->groups[SIDE_A]->runs->traits;
    const struct traits *b = &pair->groups[SIDE_B]->runs->traits;
    uint32_t set = traits_differing(a, b) & ~(1u << TRAIT_NAME);
    if ((set & 1u << TRAIT_TARGET) != 0) { /* Two systems differ in these as a matter of course. */
        set &= ~(1u << TRAIT_VERSION | 1u << TRAIT_SETTINGS | 1u << TRAIT_IDLE |
                 1u << TRAIT_NODE_IDLE);
    }
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        if ((set >> i & 1) != 0) {
            json_t *texts[] = {traits_contrast(a, b, i), traits_contrast(b, a, i)};
            json_array_append_new(notes, json_sprintf("%s differs: `%s` in A, `%s` in B",
                                                      traits_title(i), json_string_value(texts[0]),
                                                      json_string_value(texts[1])));
            json_decref(texts[0]);
            json_decref(texts[1]);
        }
    }
    traits_note_unfair(a, b, notes);
    for (uint32_t side = 0; side < SIDE_COUNT; side++) {
        note_side(pair->groups[side], side, noun, notes);
    }
    return notes;
}

static void compare_sides(struct comparison *comparison)
{
    pair_groups(comparison);
    for (uint32_t i = 0; i < comparison->pair_count; i++) {
        struct pair *pair = &comparison->pairs[i];
        for (uint32_t metric = 0; metric < METRIC_COUNT; metric++) {
            pair->differences[metric] = differ(pair, &metrics[metric]);
        }
        pair->b_is_invalid_more_often = b_is_invalid_more_often(pair);
        pair->notes = make_notes(pair, comparison_noun(comparison->kind));
    }
}

static bool has_runs(const struct saved_runs *saved)
{
    return saved->run_count > 0 || json_array_size(saved->unfinished) > 0;
}

static int
read_side(struct comparison comparisons[SAVED_KINDS], enum side side, struct fault *fault)
{
    struct saved_runs *all = &comparisons[SAVED_RESULT].sides[side];
    all->accepts_unfinished = true;
    int result = saved_runs_read(all, &comparisons->paths[side], 1, fault);
    for (uint32_t kind = SAVED_SWEEP; kind < SAVED_KINDS && result == 0; kind++) {
        result = saved_runs_of_summaries(&comparisons[kind].sides[side], all, kind, fault);
    }
    return result;
}

int comparisons_init(struct comparison comparisons[SAVED_KINDS],
                     char *const *paths,
                     struct fault *fault)
{
    comparisons->paths = paths;
    if (read_side(comparisons, SIDE_A, fault) != 0 || read_side(comparisons, SIDE_B, fault) != 0) {
        return -EINVAL;
    }
    /* If only one side has runs, the others must not stand in for them. */
    bool a_has_runs = has_runs(&comparisons[SAVED_RESULT].sides[SIDE_A]);
    if (a_has_runs != has_runs(&comparisons[SAVED_RESULT].sides[SIDE_B])) {
        return fault_set(fault, FAULT_USAGE, "%s has a summary, but no %s of a run to compare",
                         paths[a_has_runs ? SIDE_B : SIDE_A], SAVED_RESULT_NAME);
    }
    bool is_any_possible = false;
    for (uint32_t kind = 0; kind < SAVED_KINDS; kind++) {
        struct comparison *comparison = &comparisons[kind];
        comparison->paths = paths;
        comparison->kind = kind;
        comparison->is_possible =
            has_runs(&comparison->sides[SIDE_A]) && has_runs(&comparison->sides[SIDE_B]);
        if (comparison->is_possible) {
            compare_sides(comparison);
        }
        is_any_possible |= comparison->is_possible;
    }
    return is_any_possible
               ? 0
               : fault_set(
                     fault, FAULT_USAGE,
                     "%s and %s have no %s of a run, and not both a sweep over rates or failovers",
                     paths[SIDE_A], paths[SIDE_B], SAVED_RESULT_NAME);
}

void comparisons_fini(struct comparison comparisons[SAVED_KINDS])
{
    for (struct comparison *comparison = comparisons; comparison < comparisons + SAVED_KINDS;
         comparison++) {
        for (uint32_t i = 0; i < comparison->pair_count; i++) {
            json_decref(comparison->pairs[i].notes);
        }
        for (uint32_t side = 0; side < SIDE_COUNT; side++) {
            saved_runs_fini(&comparison->sides[side]);
        }
    }
}
