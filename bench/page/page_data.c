/* page_data.c: the JSON object from which the page's scripts draw. page_data.d.ts describes it. */

#include "bench/page/page.h"
#include "engine/tools/common/command.h"

#include <math.h>

/* Invalid runs give a group its figures only if it has no others. The page marks such a group. */
static bool shows_invalid(const struct saved_group *group)
{
    return group->valid_count == 0;
}

/* The number of the repetition that the charts show: the one with the median p99, or with the
 * median p50 if a run has no p99. Of two in the middle it is the slower one. */
static uint32_t median_run(const struct saved_group *group)
{
    static const char *const names[] = {"p99", "p50", "throughput"};
    bool with_invalid = shows_invalid(group);
    uint32_t count = with_invalid ? group->run_count : group->valid_count;
    uint32_t found = UINT32_MAX;
    for (size_t i = 0; found == UINT32_MAX && i < sizeof(names) / sizeof(names[0]); i++) {
        const struct metric *metric = metric_find(names[i]);
        struct sample sample = saved_group_sample(group, metric, with_invalid);
        bool is_in_all = spread_of(sample.values, sample.count).count == count; /* It sorts them. */
        for (uint32_t run = 0; is_in_all && run < group->run_count; run++) {
            if ((with_invalid || group->runs[run].is_valid) &&
                metric_value(metric, group->runs[run].object) == sample.values[count / 2]) {
                found = run;
            }
        }
    }
    ASSERT(found < group->run_count); /* Every result has a throughput. */
    return found;
}

static json_t *file_json(const struct saved_file *file)
{
    return json_pack("{s:o, s:O}", "path", result_printable(file->path), "content", file->object);
}

static json_t *metrics_json(const struct saved_group *group)
{
    json_t *object = json_object();
    for (uint32_t i = 0; i < METRIC_COUNT; i++) {
        struct sample sample = saved_group_sample(group, &metrics[i], shows_invalid(group));
        struct spread spread = spread_of(sample.values, sample.count);
        json_object_set_new(object, metrics[i].name, spread_json(&spread));
    }
    return object;
}

static json_t *load_json(const struct saved_group *group)
{
    json_t *const *texts = group->runs->traits.texts;
    json_t *load = json_pack("{s:O, s:O, s:O, s:O, s:O}", "name", group->load, "loop",
                             texts[TRAIT_LOOP], "size", texts[TRAIT_SIZE], "nodes",
                             texts[TRAIT_NODES], "readers", texts[TRAIT_READERS]);
    if (json_string_length(texts[TRAIT_GROUPS]) > 0) {
        json_object_set(load, "groups", texts[TRAIT_GROUPS]);
    }
    if (json_string_length(texts[TRAIT_WRITERS]) > 0) {
        json_object_set(load, "writers", texts[TRAIT_WRITERS]);
    }
    return load;
}

static json_t *group_json(const struct saved_group *group, uint32_t shown)
{
    const struct metric *refused = metric_find("refused_share");
    json_t *runs = json_array();
    json_t *shares = json_array();
    for (uint32_t i = 0; i < group->run_count; i++) {
        json_array_append_new(runs, file_json(&group->runs[i]));
        double share = metric_value(refused, group->runs[i].object);
        json_array_append_new(shares, isnan(share) ? json_null() : json_real(share));
    }
    json_t *notes = json_array();
    saved_group_note_differences(group, json_string_value(group->system), notes);
    json_t *object = json_pack("{s:O, s:o, s:o, s:o, s:i, s:o, s:o}", "system", group->system,
                               "load", load_json(group), "runs", runs, "refused_shares", shares,
                               "shown", (int)shown, "metrics", metrics_json(group), "notes", notes);
    ASSERT(object != nullptr);
    return object;
}

static json_t *summaries_json(const struct saved_runs *saved, enum saved_kind kind)
{
    json_t *list = json_array();
    for (uint32_t i = saved->run_count; i < saved->file_count; i++) {
        if (saved->files[i].kind == kind) {
            json_array_append_new(list, file_json(&saved->files[i]));
        }
    }
    return list;
}

/* Each sentence once. */
static json_t *unfair_json(const struct saved_runs *saved)
{
    json_t *notes = json_object();
    for (uint32_t i = 0; i < saved->group_count; i++) {
        for (uint32_t k = 0; k < i; k++) {
            json_t *found = json_array();
            traits_note_unfair(&saved->groups[i].runs->traits, &saved->groups[k].runs->traits,
                               found);
            for (size_t at = 0; at < json_array_size(found); at++) {
                json_object_set_new(notes, json_string_value(json_array_get(found, at)),
                                    json_true());
            }
            json_decref(found);
        }
    }
    return notes;
}

json_t *page_data(const struct saved_runs *saved, struct fault *fault)
{
    json_t *groups = json_array();
    for (uint32_t i = 0; i < saved->group_count; i++) {
        uint32_t shown = median_run(&saved->groups[i]);
        json_t *group = group_json(&saved->groups[i], shown);
        json_array_append_new(groups, group);
        if (run_files_read(&saved->groups[i].runs[shown], group, fault) != 0) {
            json_decref(groups);
            return nullptr;
        }
    }
    json_t *data = json_pack("{s:s, s:o, s:o, s:o, s:O, s:o}", "version", build_version, "groups",
                             groups, "sweeps", summaries_json(saved, SAVED_SWEEP), "failovers",
                             summaries_json(saved, SAVED_FAILOVER), "unfinished", saved->unfinished,
                             "unfair", unfair_json(saved));
    ASSERT(data != nullptr);
    return data;
}
