/* restore_set.c: see restore_set.h. */
#include "engine/tools/backup/restore_set.h"

#include "engine/base/min_max.h"
#include "engine/base/text/date.h"
#include "engine/base/text/name.h"
#include "engine/tools/common/archive_folder.h"
#include "engine/tools/common/groups.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int read_header(const char *path, struct backup_header *header, struct fault *fault)
{
    static struct backup_reader reader; /* Large. */
    struct stat file;
    if (stat(path, &file) == 0 ? S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)
                               : strcmp(path, "-") == 0) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "%.200s is a pipe, but a restore reads its backup more than once: save it "
                         "to a file first",
                         path);
    }
    if (backup_open(&reader, path, fault) == 0) {
        *header = reader.header;
        backup_close(&reader);
    }
    return fault_errno(fault);
}

/* Read the header of `name`.G. A missing file is no fault, and leaves `header` alone. */
static int
read_group(const char *name, uint32_t group, struct backup_header *header, struct fault *fault)
{
    char path[PATH_MAX + 16];
    (void)snprintf(path, sizeof path, "%.*s.%u", PATH_MAX, name, group);
    return access(path, F_OK) != 0 && errno == ENOENT ? 0 : read_header(path, header, fault);
}

/* Refuse a set for this cause, or warn if the user accepts it. Returns 0 or -errno. */
static int report_partial(const struct restore_arguments *arguments,
                          const struct fault *cause,
                          const char *result,
                          struct fault *fault)
{
    if (arguments->accepts_partial) {
        fprintf(stderr, "warning: %s; %s\n", cause->text, result);
        return 0;
    }
    return fault_set(fault, cause->code,
                     "%.360s. Restore all files of one run, or give --accept-partial: then %s",
                     cause->text, result);
}

/* Explain the names of the files, if BACKUP and the configuration differ in the number of groups.
 * Returns 0 or -errno. */
static int check_name(const struct restore_arguments *arguments, struct fault *fault)
{
    const char *name = arguments->backup_path;
    char first[PATH_MAX];
    (void)snprintf(first, sizeof first, "%s.0", name);
    bool is_file = access(name, F_OK) == 0;
    bool is_set = access(first, F_OK) == 0;
    if (archive_is_folder(name) && !is_set) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "%.150s is a folder. To restore an archive, first cut a backup out of it "
                         "with `thole archive read %s --output FILE`",
                         name, name_path(name).text);
    }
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

/* The configuration has one group, or one is chosen. */
static int read_one(struct backup_header *header,
                    const struct restore_arguments *arguments,
                    struct fault *fault)
{
    const char *name = arguments->backup_path;
    struct fault cause = {0};
    if (read_header(name, header, fault) != 0 || header->group_count == 0) {
        return fault_errno(fault);
    }
    if (groups_has_choice() && header->group == groups_current()) {
        return 0;
    }
    if (groups_has_choice()) {
        option_refuse(&cause, "%.200s is the backup of group %u, not of group %u", name,
                      header->group, groups_current());
        return report_partial(arguments, &cause, "its records change their group", fault);
    }
    option_refuse(&cause, "%.200s holds only one of the %u groups of its cluster", name,
                  header->group_count);
    return report_partial(arguments, &cause, "the new cluster lacks the other groups", fault);
}

static bool is_in_place(const struct restore_set *set, uint32_t group)
{
    const struct backup_header *header = &set->headers[group];
    return set->headers[0].version != 0
               ? header->cluster == config_group_id(set->headers[0].cluster, group)
               : header->group_count == 0 || header->group == group;
}

static const char *name_run(const struct backup_header *header, char text[DATE_TEXT_BYTES])
{
    return header->run_ns != 0 ? date_format(header->run_ns, text) : "an unknown time";
}

/* Compare the file of `group` with that of `first`, the lowest group that has one. */
static int check_group(const struct restore_set *set,
                       uint32_t first,
                       uint32_t group,
                       const struct restore_arguments *arguments,
                       struct fault *fault)
{
    const struct backup_header *header = &set->headers[group];
    const char *name = arguments->backup_path;
    struct fault cause = {0};
    char times[2][DATE_TEXT_BYTES];
    if (header->version == 0) {
        fault_set(&cause, FAULT_ENVIRONMENT, "%.200s.%u, the backup of group %u, is missing", name,
                  group, group);
        return report_partial(arguments, &cause, "that group begins empty", fault);
    }
    if (!is_in_place(set, group)) {
        return option_refuse(fault,
                             "%.150s.0 and %.150s.%u are not groups 0 and %u of one cluster: "
                             "give the files the names with which they were written",
                             name, name, group, group);
    }
    if (header->run_ns == set->headers[first].run_ns) {
        return 0;
    }
    option_refuse(&cause, "the backup mixes two runs: %.110s.%u is of %s, and %.110s.%u of %s",
                  name, first, name_run(&set->headers[first], times[0]), name, group,
                  name_run(header, times[1]));
    return report_partial(arguments, &cause, "the groups are of different times", fault);
}

/* Check that the configuration has every group of the backup with this header. */
static int check_count(const struct backup_header *header,
                       const struct restore_arguments *arguments,
                       struct fault *fault)
{
    const char *name = arguments->backup_path;
    uint32_t count = groups_covered();
    struct backup_header next = {0};
    struct fault cause = {0};
    bool has_more = header->group_count != 0
                        ? header->group_count > count
                        : count < GROUPS_MAX && read_group(name, count, &next, &cause) == 0 &&
                              next.cluster == config_group_id(header->cluster, count);
    if (!has_more) {
        return 0;
    }
    option_refuse(&cause, "%.120s.%u belongs to the backup too, but %.120s has `groups = %u`", name,
                  count, arguments->path, count);
    return report_partial(arguments, &cause, "the new cluster lacks the further groups", fault);
}

int restore_set_read(struct restore_set *set,
                     const struct restore_arguments *arguments,
                     struct fault *fault)
{
    const char *name = arguments->backup_path;
    uint32_t count = groups_covered();
    uint32_t first = count;
    *set = (struct restore_set){0};
    if (check_name(arguments, fault) != 0) {
        return fault_errno(fault);
    }
    if (count == 1) {
        return read_one(&set->headers[0], arguments, fault);
    }
    for (uint32_t group = count; group-- > 0;) {
        if (read_group(name, group, &set->headers[group], fault) != 0) {
            return fault_errno(fault);
        }
        uint32_t level = backup_level(&set->headers[group]);
        set->level = max_u32(level, set->level);
        first = set->headers[group].version != 0 ? group : first;
    }
    if (first == count) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "cannot open the backup: none of the files %.150s.0 to %.150s.%u exists",
                         name, name, count - 1);
    }
    for (uint32_t group = 0; group < count; group++) {
        if (check_group(set, first, group, arguments, fault) != 0) {
            return fault_errno(fault);
        }
    }
    if (check_count(&set->headers[first], arguments, fault) == 0 &&
        set->headers[first].run_ns == 0) {
        fprintf(stderr,
                "warning: %s.%u does not name its run, so the files may be of different times\n",
                name_shown(name).text, first);
    }
    return fault_errno(fault);
}
