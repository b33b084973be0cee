/* saved_runs.c: finds and checks the files. saved_groups.c groups the runs. */
#define _GNU_SOURCE /* fts_open(), strverscmp() */
#include "bench/compare/saved_runs.h"

#include "bench/compare/input.h"
#include "bench/result/out_folder.h"

#include <errno.h>
#include <fts.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* What the readers of each file rely on; of a result also the metrics. Each list ends with zeros.
 */
static const struct input_rule result_rules[] = {
    {"config", INPUT_OBJECT, true},
    {"config.nodes", INPUT_AMOUNT, true},
    {"config.groups", INPUT_AMOUNT, false},
    {"config.size_bytes", INPUT_AMOUNT, true},
    {"config.load", INPUT_STRING, true},
    {"config.outstanding", INPUT_AMOUNT, true},
    {"config.writers", INPUT_AMOUNT, false},
    {"config.rate_per_s", INPUT_AMOUNT, false},
    {"config.target", INPUT_STRING, false},
    {"config.slow_disk", INPUT_OBJECT, false},
    {"config.slow_disk.delay_ns", INPUT_AMOUNT, false},
    {"config.slow_disk.share_percent", INPUT_AMOUNT, false},
    {"name", INPUT_STRING, false},
    {"date", INPUT_STRING, false},
    {"cluster", INPUT_OBJECT, false},
    {"cluster.id", INPUT_STRING, false},
    {"cluster.file", INPUT_STRING, false},
    {"cluster.addresses", INPUT_ARRAY, false},
    {"generator.number", INPUT_AMOUNT, false},
    {"generator.count", INPUT_AMOUNT, false},
    {"durable", INPUT_BOOLEAN, true},
    {"valid", INPUT_BOOLEAN, true},
    {"invalid_reasons", INPUT_ARRAY, true},
    {"latency_trusted", INPUT_BOOLEAN, false},
    {"achieved_per_s", INPUT_AMOUNT, true},
    {"latency_ns.response", INPUT_OBJECT, true},
    {"counts.scheduled", INPUT_AMOUNT, false},
    {"stages_ns", INPUT_OBJECT, false},
    {"stages_by_records_ns", INPUT_OBJECT, false},
    {"p99_set_by", INPUT_OBJECT, false},
    {"floors_ns", INPUT_OBJECT, false},
    {"pauses", INPUT_OBJECT, false},
    {"env", INPUT_OBJECT, false},
    {"nodes", INPUT_ARRAY, false},
    {"lacks", INPUT_ARRAY, false},
    {"command_line", INPUT_ARRAY, false},
    {0},
};
static const struct input_rule sweep_rules[] = {
    {"command_line", INPUT_ARRAY, true},
    {"complete", INPUT_BOOLEAN, true},
    {"objective", INPUT_ARRAY, false},
    {"searches", INPUT_ARRAY, false},
    {"points", INPUT_ARRAY, true},
    {"answers", INPUT_ARRAY, false},
    {0},
};
static const struct input_rule failover_rules[] = {
    {"config.fault", INPUT_STRING, true},
    {"config.nodes", INPUT_AMOUNT, true},
    {"config.rate_per_s", INPUT_AMOUNT, true},
    {"config.election_min_ns", INPUT_AMOUNT, true},
    {"config.election_max_ns", INPUT_AMOUNT, true},
    {"valid", INPUT_BOOLEAN, true},
    {"invalid_reasons", INPUT_ARRAY, true},
    {"verify", INPUT_OBJECT, true},
    {"repetitions", INPUT_ARRAY, true},
    {0},
};

static const struct {
    const char *file_name;
    const char *command;
    const char *schema;
    const struct input_rule *rules;
} kinds[SAVED_KINDS] = {
    [SAVED_RESULT] = {SAVED_RESULT_NAME, "run", "thole-result-1", result_rules},
    [SAVED_SWEEP] = {"sweep.json", "sweep", "thole-sweep-1", sweep_rules},
    [SAVED_FAILOVER] = {"failover.json", "failover", "thole-failover-1", failover_rules},
};

static int
check(const struct input *input, const json_t *object, enum saved_kind kind, struct fault *fault)
{
    const char *schema = input_text(object, "schema", "missing");
    if (strcmp(schema, kinds[kind].schema) != 0) {
        return fault_set(fault, FAULT_USAGE,
                         "%s:%u: not a result of `thole bench %s`: its `schema` is %.80s, not %s",
                         input->path, input_line_of(input, "schema"), kinds[kind].command, schema,
                         kinds[kind].schema);
    }
    int result = 0;
    for (const struct input_rule *rule = kinds[kind].rules; result == 0 && rule->keys != nullptr;
         rule++) {
        result = input_check(input, object, rule, fault);
    }
    for (uint32_t i = 0; result == 0 && kind == SAVED_RESULT && i < METRIC_COUNT; i++) {
        struct input_rule rule = {
            .keys = metrics[i].keys,
            .type = metrics[i].is_counts ? INPUT_OBJECT : INPUT_AMOUNT,
        };
        result = input_check(input, object, &rule, fault);
    }
    return result;
}

/* Returns the checked object of a file, or nullptr with `fault` set. The schema of a file that the
 * user named overrides `kind`, because the output of --json is saved under any name. */
static json_t *read_object(const FTSENT *entry, enum saved_kind *kind, struct fault *fault)
{
    struct input input;
    if (input_open(&input, entry->fts_path, fault) != 0) {
        return nullptr;
    }
    json_t *object = input_object(&input, nullptr, fault);
    for (uint32_t i = 0; entry->fts_level == FTS_ROOTLEVEL && i < SAVED_KINDS; i++) {
        if (strcmp(input_text(object, "schema", ""), kinds[i].schema) == 0) {
            *kind = (enum saved_kind)i;
        }
    }
    if (object != nullptr && check(&input, object, *kind, fault) != 0) {
        json_decref(object);
        object = nullptr;
    }
    input_close(&input);
    return object;
}

static int
add_file(struct saved_runs *saved, const FTSENT *entry, enum saved_kind kind, struct fault *fault)
{
    const struct stat *status = entry->fts_statp;
    for (uint32_t i = 0; i < saved->file_count; i++) {
        if (saved->files[i].device == status->st_dev && saved->files[i].inode == status->st_ino) {
            return 0;
        }
    }
    if (saved->file_count == SAVED_FILES_MAX) {
        return fault_set(fault, FAULT_USAGE,
                         "more than %u results, at %s: name folders with fewer runs",
                         SAVED_FILES_MAX, entry->fts_path);
    }
    json_t *object = read_object(entry, &kind, fault);
    if (object == nullptr) {
        return -EINVAL;
    }
    struct saved_file *file = &saved->files[saved->file_count++];
    *file = (struct saved_file){
        .kind = kind,
        .path = strdup(entry->fts_path),
        .device = status->st_dev,
        .inode = status->st_ino,
        .object = object,
    };
    ASSERT(file->path != nullptr);
    if (kind == SAVED_RESULT) {
        traits_init(&file->traits, object);
        saved->run_count++;
    }
    return 0;
}

/* Whether to read an entry of the search, and as what. A file that the user named is read
 * whatever its name, and may be a pipe. */
static bool is_wanted(const FTSENT *entry, enum saved_kind *kind)
{
    bool named = entry->fts_level == FTS_ROOTLEVEL;
    if (entry->fts_info != FTS_F && !(named && entry->fts_info == FTS_DEFAULT)) {
        return false;
    }
    const char *slash = strrchr(entry->fts_path, '/');
    for (uint32_t i = 0; i < SAVED_KINDS; i++) {
        if (strcmp(slash != nullptr ? slash + 1 : entry->fts_path, kinds[i].file_name) == 0) {
            *kind = (enum saved_kind)i;
            return true;
        }
    }
    *kind = SAVED_RESULT;
    return named;
}

/* List the folder of a file that marks a run as unfinished. */
static void add_unfinished(struct saved_runs *saved, const FTSENT *entry)
{
    char *folder = strndup(entry->fts_path, (size_t)entry->fts_pathlen - entry->fts_namelen - 1);
    ASSERT(folder != nullptr);
    json_array_append_new(saved->unfinished, result_printable(folder));
    free(folder);
}

/* Whether a later run has begun in the folder of this result. */
static bool is_superseded(const FTSENT *entry)
{
    char mark[PATH_MAX];
    (void)snprintf(mark, sizeof(mark), "%.*s" OUT_PARTIAL_NAME,
                   entry->fts_pathlen - entry->fts_namelen, entry->fts_path);
    return entry->fts_level > FTS_ROOTLEVEL && access(mark, F_OK) == 0;
}

static int search(struct saved_runs *saved, FTS *tree, const char *path, struct fault *fault)
{
    bool found = false;
    uint32_t entry_count = 0;
    for (const FTSENT *entry = fts_read(tree); entry != nullptr; entry = fts_read(tree)) {
        /* A folder that cannot be read may hold runs, and leaving them out would change medians. */
        if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR ||
            (entry->fts_info == FTS_NS && entry->fts_errno != ELOOP)) {
            return fault_set(fault, FAULT_USAGE, "cannot read %s: %s", entry->fts_path,
                             strerror(entry->fts_errno));
        }
        if (++entry_count > SAVED_ENTRIES_MAX) {
            return fault_set(fault, FAULT_USAGE,
                             "%s has more than %u files: name the folders of the runs", path,
                             SAVED_ENTRIES_MAX);
        }
        if (entry->fts_info == FTS_F && entry->fts_level > FTS_ROOTLEVEL &&
            strcmp(entry->fts_name, OUT_PARTIAL_NAME) == 0) {
            add_unfinished(saved, entry);
            found = found || saved->accepts_unfinished;
        }
        enum saved_kind kind = SAVED_RESULT;
        if (!is_wanted(entry, &kind) || (saved->accepts_unfinished && is_superseded(entry))) {
            continue;
        }
        found = true;
        if (add_file(saved, entry, kind, fault) != 0) {
            return -EINVAL;
        }
    }
    if (!found) {
        fault_set(fault, FAULT_USAGE, "no %s in or below %s; a run writes one with",
                  SAVED_RESULT_NAME, path);
        fault_remedy(fault, "thole bench run --out DIR");
        return -EINVAL;
    }
    return 0;
}

static int compare_names(const FTSENT **a, const FTSENT **b)
{
    return strverscmp((*a)->fts_name, (*b)->fts_name);
}

int saved_runs_read(struct saved_runs *saved, char *const *paths, int count, struct fault *fault)
{
    saved->unfinished = json_array();
    for (int i = 0; i < count; i++) {
        FTS *tree =
            fts_open((char *[]){paths[i], nullptr}, FTS_LOGICAL | FTS_NOCHDIR, compare_names);
        if (tree == nullptr) {
            return fault_set(fault, FAULT_USAGE, "cannot read `%s`: %s", paths[i], strerror(errno));
        }
        int result = search(saved, tree, paths[i], fault);
        (void)fts_close(tree);
        if (result != 0) {
            return result;
        }
    }
    if (saved_runs_add_generators(saved, fault) != 0) {
        return -EINVAL;
    }
    saved_runs_group(saved);
    return 0;
}

void saved_runs_fini(struct saved_runs *saved)
{
    for (uint32_t i = 0; i < saved->file_count; i++) {
        free(saved->files[i].path);
        json_decref(saved->files[i].object);
        traits_fini(&saved->files[i].traits);
        if (saved->files[i].sum != nullptr) {
            result_sum_fini(saved->files[i].sum);
            free(saved->files[i].sum);
        }
    }
    for (uint32_t i = 0; i < saved->group_count; i++) {
        json_decref(saved->groups[i].system);
        json_decref(saved->groups[i].load);
    }
    json_decref(saved->unfinished);
}
