/* restore_groups.c: see restore_groups.h. */
#include "engine/tools/backup/restore_groups.h"

#include "engine/base/crc.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"

#include <unistd.h>

/* What the check of one group has found. */
struct checked_group {
    uint64_t source_cluster;
    struct restore_id id;
};

struct restore_set {
    const struct restore_job *job;
    uint64_t number; /* Of every group's restore id. */
    struct checked_group checked[GROUPS_MAX];
};

static struct restore_arguments *enter_group(const struct restore_set *set)
{
    static char name[PATH_MAX + 8];
    struct restore_arguments *arguments = set->job->arguments;
    arguments->backup_path = groups_file_name(arguments->backup_path, name);
    return arguments;
}

static int check_group(void *context)
{
    static struct config config; /* Large, like the next. */
    static struct restore restore;
    struct restore_set *set = context;
    const struct restore_job *job = set->job;
    const struct restore_arguments *arguments = enter_group(set);
    struct fault fault = {0};
    if (restore_load_config(&config, arguments, &fault) != 0 ||
        (job->prepare != NULL && job->prepare(job->context, &fault) != 0) ||
        restore_check(&restore, &config, arguments->path, arguments->backup_path, &fault) != 0) {
        return command_fail(&fault);
    }
    restore.id = restore_id_of(set->number, &config, &restore.source, &restore.trailer);
    set->checked[groups_current()] = (struct checked_group){restore.source.cluster, restore.id};
    return restore_check_nodes(&restore, arguments, &fault) != 0 ? command_fail(&fault) : 0;
}

static int restore_group(void *context)
{
    const struct restore_set *set = context;
    enter_group(set)->id = set->checked[groups_current()].id;
    return set->job->run(set->job->context);
}

/* The cluster of the backup in `name`.G; 0: there is none. */
static uint64_t source_of(const char *name, uint32_t group)
{
    static struct backup_reader reader; /* Large. */
    char path[PATH_MAX];
    struct fault ignored = {0};
    (void)snprintf(path, sizeof path, "%s.%u", name, group);
    if (backup_open(&reader, path, &ignored) != 0) {
        return 0;
    }
    backup_close(&reader);
    return reader.header.cluster;
}

/* Explain the names of the files, if BACKUP and the configuration differ in the number of groups.
 * Returns the code of the fault. */
static int check_name(const struct restore_arguments *arguments, struct fault *fault)
{
    const char *name = arguments->backup_path;
    char first[PATH_MAX];
    (void)snprintf(first, sizeof first, "%s.0", name);
    bool is_file = access(name, F_OK) == 0;
    bool is_set = access(first, F_OK) == 0;
    if (groups_covered() > 1 && is_file && !is_set) {
        return option_refuse(fault,
                             "%.150s is the backup of one group, and %.150s has %u: name FILE for "
                             "the backups FILE.0 to FILE.%u, or restore one group with --group G",
                             name, arguments->path, groups_covered(), groups_covered() - 1);
    }
    if (groups_covered() == 1 && !is_file && is_set) {
        return option_refuse(fault,
                             "there is no file %.120s, but %.120s of a backup of several groups: "
                             "%s",
                             name, first,
                             groups_has_choice() ? "name that of the chosen group"
                                                 : "set `groups` in [cluster] to their number");
    }
    return 0;
}

/* Check that the backups are all groups of one cluster, in their order, and compute the restore id
 * of the whole. Returns the code of the fault. */
static int join_groups(const struct restore_set *set, uint32_t count, struct fault *fault)
{
    struct restore_arguments *arguments = set->job->arguments;
    const char *name = arguments->backup_path;
    uint64_t source = set->checked[0].source_cluster;
    struct restore_id whole = {.number = set->number};
    for (uint32_t group = 0; group < count; group++) {
        const struct restore_id *id = &set->checked[group].id;
        if (set->checked[group].source_cluster != config_group_id(source, group)) {
            return option_refuse(fault,
                                 "%.150s.0 and %.150s.%u are not groups 0 and %u of one cluster: "
                                 "give the files the names with which they were written",
                                 name, name, group, group);
        }
        whole.configuration_crc =
            crc32c(whole.configuration_crc, &id->configuration_crc, sizeof(uint32_t));
        whole.backup_crc = crc32c(whole.backup_crc, &id->backup_crc, sizeof(uint32_t));
    }
    if (count < GROUPS_MAX && source_of(name, count) == config_group_id(source, count)) {
        return option_refuse(fault,
                             "%.200s.%u is the backup of a further group: raise `groups` in "
                             "[cluster] of %.200s",
                             name, count, arguments->path);
    }
    if (arguments->id.number != 0 && (arguments->id.configuration_crc != whole.configuration_crc ||
                                      arguments->id.backup_crc != whole.backup_crc)) {
        return option_refuse(
            fault, "--restore-id belongs to %s: use the same files on every machine",
            arguments->id.backup_crc != whole.backup_crc ? "other backups"
                                                         : "another configuration");
    }
    arguments->whole_id = whole;
    return 0;
}

int restore_groups(const struct restore_job *job)
{
    const struct restore_arguments *arguments = job->arguments;
    struct fault fault = {0};
    if (groups_load(arguments->path, &fault) != 0 ||
        (job->prepare == NULL && check_name(arguments, &fault) != 0)) {
        return command_fail(&fault);
    }
    if (groups_covered() == 1) {
        return job->run(job->context);
    }
    struct restore_set set = {
        .job = job,
        .number = arguments->id.number != 0 ? arguments->id.number : random_id(),
    };
    struct groups_job each = {
        groups_covered(), GROUPS_UNTIL_FAILURE, arguments->json, check_group, &set,
        job->context,     job->context_bytes};
    int code = groups_each(&each);
    if (code == 0 && join_groups(&set, each.count, &fault) != 0) {
        code = command_fail(&fault);
    }
    each.run = restore_group;
    return code != 0 ? code : groups_each(&each);
}
