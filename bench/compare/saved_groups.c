/* saved_groups.c: sorts saved runs into groups of repetitions, and names them. See saved_runs.h. */
#define _GNU_SOURCE /* strverscmp() */
#include "bench/compare/input.h"
#include "bench/compare/saved_runs.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

static int compare_texts(const struct saved_file *a, const struct saved_file *b, uint32_t set)
{
    int order = 0;
    for (uint32_t i = 0; order == 0 && i < TRAIT_COUNT; i++) {
        if ((set >> i & 1) != 0) {
            order = strverscmp(traits_text(&a->traits, i), traits_text(&b->traits, i));
        }
    }
    return order;
}

/* Closed loops have no rate, so they come before open ones. */
static int compare_loads(const struct saved_file *a, const struct saved_file *b)
{
    static const char *const numbers[] = {"config.groups", "config.nodes", "config.size_bytes",
                                          "config.rate_per_s"};
    int order = 0;
    for (size_t i = 0; order == 0 && i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        double left = input_number(a->object, numbers[i]);
        double right = input_number(b->object, numbers[i]);
        order = (left > right) - (left < right);
    }
    return order != 0 ? order : compare_texts(a, b, TRAITS_LOAD);
}

static bool is_thole(const struct saved_file *run)
{
    return strcmp(traits_text(&run->traits, TRAIT_TARGET), "thole") == 0;
}

static bool is_durable(const struct saved_file *run)
{
    return json_is_true(input_at(run->object, "durable"));
}

static int compare_files(const void *left, const void *right)
{
    const struct saved_file *a = left;
    const struct saved_file *b = right;
    int order = (int)a->kind - (int)b->kind;
    if (order == 0 && a->kind == SAVED_RESULT) {
        order = compare_loads(a, b);
        order = order != 0 ? order : is_thole(b) - is_thole(a);
        order = order != 0 ? order : is_durable(b) - is_durable(a);
        order = order != 0 ? order : compare_texts(a, b, TRAITS_SYSTEM);
    }
    return order != 0 ? order : strverscmp(a->path, b->path);
}

/* The trait with which the name of a system begins. */
static enum trait first_trait(const struct traits *traits)
{
    return traits_text(traits, TRAIT_NAME)[0] != '\0' ? TRAIT_NAME : TRAIT_TARGET;
}

static json_t *name_system(const struct saved_runs *saved, const struct saved_file *run)
{
    enum trait first = first_trait(&run->traits);
    uint32_t set = 1u << first;
    for (uint32_t i = 0; i < saved->group_count; i++) {
        const struct traits *other = &saved->groups[i].runs->traits;
        if (json_equal(run->traits.texts[first], other->texts[first_trait(other)])) {
            set |= traits_differing(&run->traits, other) & TRAITS_SYSTEM;
        }
    }
    /* A system that is not durable, or is slowed, says so wherever it is named. */
    set &= ~(1u << TRAIT_DURABILITY);
    set |= is_durable(run) ? 0 : 1u << TRAIT_DURABILITY;
    return traits_join(&run->traits, set | 1u << TRAIT_SLOW_DISKS | 1u << TRAIT_POSIX_DISKS);
}

void saved_runs_group(struct saved_runs *saved)
{
    ASSERT(saved->group_count == 0);
    qsort(saved->files, saved->file_count, sizeof(saved->files[0]), compare_files);
    struct saved_group *group = nullptr;
    for (uint32_t i = 0; i < saved->run_count; i++) {
        struct saved_file *run = &saved->files[i];
        run->is_valid = json_is_true(input_at(run->object, "valid"));
        if (group == nullptr || compare_texts(group->runs, run, TRAITS_SYSTEM | TRAITS_LOAD) != 0) {
            group = &saved->groups[saved->group_count++];
            group->runs = run;
        }
        group->run_count++;
        group->valid_count += run->is_valid;
        saved->valid_count += run->is_valid;
    }
    for (uint32_t i = 0; i < saved->group_count; i++) {
        group = &saved->groups[i];
        group->system = name_system(saved, group->runs);
        group->load = traits_join(&group->runs->traits, TRAITS_LOAD);
    }
}

struct sample
saved_group_sample(const struct saved_group *group, const struct metric *metric, bool with_invalid)
{
    struct sample sample = {0};
    for (uint32_t i = 0; i < group->run_count; i++) {
        double value = metric_value(metric, group->runs[i].object);
        if (!isnan(value) && (with_invalid || group->runs[i].is_valid)) {
            sample.values[sample.count++] = value;
        }
    }
    return sample;
}

void saved_group_note_differences(const struct saved_group *group, const char *who, json_t *notes)
{
    const struct traits *first = &group->runs->traits;
    uint32_t noted = 0;
    for (uint32_t run = 1; run < group->run_count; run++) {
        const struct traits *other = &group->runs[run].traits;
        uint32_t set = traits_differing(first, other) & ~noted;
        for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
            if ((set >> i & 1) != 0) {
                json_t *texts[] = {traits_contrast(first, other, i),
                                   traits_contrast(other, first, i)};
                json_array_append_new(
                    notes, json_sprintf("%s differs between the runs of %s: `%s` and `%s`",
                                        traits_title(i), who, json_string_value(texts[0]),
                                        json_string_value(texts[1])));
                json_decref(texts[0]);
                json_decref(texts[1]);
            }
        }
        noted |= set;
    }
}
