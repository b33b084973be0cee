/* quota.c: see quota.h.
 *
 * /proc/self/cgroup names the group of the process in each hierarchy. /proc/self/mountinfo says
 * where that hierarchy, or a part of it, is mounted.
 */
#define _DEFAULT_SOURCE
#include "engine/os/quota.h"

#include "engine/base/assert.h"
#include "engine/os/file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NUMBERS_BYTES  64u
#define MOUNT_FIELDS   16u /* Of a line of mountinfo. */
#define MILLI_PER_UNIT 1000u

/* A mounted hierarchy of groups that can limit CPU time. */
struct hierarchy {
    bool is_v2;
    bool is_read_only;
    char folder[QUOTA_PATH_BYTES]; /* The mount point. */
    char top[QUOTA_PATH_BYTES];    /* The group that is mounted there; "/": all groups are. */
};

/* Whether `word` is an element of a comma-separated list. */
static bool list_has(const char *list, const char *word)
{
    size_t word_bytes = strlen(word);
    for (const char *at = list; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, word, word_bytes) == 0 &&
            (at[word_bytes] == ',' || at[word_bytes] == '\0')) {
            return true;
        }
    }
    return false;
}

/* Parse a line of mountinfo: "36 25 0:31 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu". Returns
 * false if it mounts no hierarchy that can limit CPU time. `line` is modified. */
static bool hierarchy_parse(char *line, struct hierarchy *found)
{
    const char *fields[MOUNT_FIELDS] = {0};
    uint32_t count = 0;
    uint32_t hyphen = 0;
    char *rest = NULL;
    for (char *field = strtok_r(line, " \n", &rest); field != NULL && count < MOUNT_FIELDS;
         field = strtok_r(NULL, " \n", &rest)) {
        hyphen = strcmp(field, "-") == 0 ? count : hyphen;
        fields[count++] = field;
    }
    if (hyphen < 6 || hyphen + 3 >= count) {
        return false;
    }
    found->is_v2 = strcmp(fields[hyphen + 1], "cgroup2") == 0;
    bool is_v1 = strcmp(fields[hyphen + 1], "cgroup") == 0 && list_has(fields[hyphen + 3], "cpu");
    found->is_read_only = list_has(fields[5], "ro");
    (void)snprintf(found->top, sizeof(found->top), "%s", fields[3]);
    (void)snprintf(found->folder, sizeof(found->folder), "%s", fields[4]);
    return found->is_v2 || is_v1;
}

/* Find the group of this process in /proc/self/cgroup, whose lines are "4:cpu,cpuacct:/a/b" and,
 * for version 2, "0::/a/b". Returns false if there is none. */
static bool group_find(const char *root, bool is_v2, char group[QUOTA_PATH_BYTES])
{
    struct file_lines lines;
    bool found = false;
    file_lines_open(&lines, "%s/proc/self/cgroup", root);
    while (!found && file_lines_next(&lines)) {
        char *controllers = strchr(lines.line, ':');
        char *path = controllers == NULL ? NULL : strchr(controllers + 1, ':');
        if (path == NULL) {
            continue;
        }
        *path++ = '\0';
        found = is_v2 ? controllers[1] == '\0' : list_has(controllers + 1, "cpu");
        (void)snprintf(group, QUOTA_PATH_BYTES, "%.*s", (int)QUOTA_PATH_BYTES - 1, path);
    }
    file_lines_close(&lines);
    return found;
}

/* The path of a group below the mounted one. A container may see only its own group, under another
 * name. Then the mounted group is the one, and the path is "". */
static const char *path_below(const char *group, const char *top)
{
    size_t top_bytes = strcmp(top, "/") == 0 ? 0 : strlen(top);
    bool is_below = strncmp(group, top, top_bytes) == 0 &&
                    (group[top_bytes] == '/' || group[top_bytes] == '\0');
    return is_below && strstr(group, "/..") == NULL ? group + top_bytes : "";
}

/* Read the quota of one group. */
static void group_read(const char *root, const char *folder, bool is_v2, struct quota *quota)
{
    char text[NUMBERS_BYTES];
    const char *name = is_v2 ? "cpu.max" : "cpu.cfs_quota_us";
    *quota = (struct quota){0};
    if (!file_read_line(text, sizeof(text), "%s%s/%s", root, folder, name)) {
        return;
    }
    char *period = NULL;
    int64_t time_us = strtoll(text, &period, 10); /* Without a quota: "max", or -1 in version 1. */
    uint64_t period_us = is_v2 ? strtoull(period, NULL, 10)
                               : file_read_number(0, "%s%s/cpu.cfs_period_us", root, folder);
    if (time_us > 0 && period_us > 0) {
        quota->time_us = (uint64_t)time_us;
        quota->period_us = period_us;
        int length = snprintf(quota->file, sizeof(quota->file), "%s/%s", folder, name);
        ASSERT(length > 0);
    }
}

/* Whether `one` allows less than `other`. Without a quota, all CPU time is allowed. */
static bool is_stricter(const struct quota *one, const struct quota *other)
{
    return quota_millicpus(one) < quota_millicpus(other);
}

/* Compare the quotas of the process's group in this hierarchy, and of its parents, with
 * *strictest. */
static void hierarchy_read(const char *root, const struct hierarchy *from, struct quota *strictest)
{
    char group[QUOTA_PATH_BYTES] = "";
    if (!group_find(root, from->is_v2, group)) {
        return;
    }
    const char *below = path_below(group, from->top);
    below = strcmp(below, "/") == 0 ? "" : below;
    char folder[2 * QUOTA_PATH_BYTES];
    int length = snprintf(folder, sizeof(folder), "%s%s", from->folder, below);
    ASSERT(length > 0);
    size_t top_bytes = strlen(from->folder);
    for (uint32_t i = 0; i < QUOTA_GROUPS_MAX; i++) {
        struct quota quota;
        group_read(root, folder, from->is_v2, &quota);
        quota.is_inherited = i > 0;
        quota.is_read_only = from->is_read_only;
        if (is_stricter(&quota, strictest)) {
            *strictest = quota;
        }
        char *last = strrchr(folder + top_bytes, '/');
        if (last == NULL) {
            return;
        }
        *last = '\0';
    }
}

void quota_read(struct quota *quota, const char *root)
{
    *quota = (struct quota){0};
    struct file_lines lines;
    file_lines_open(&lines, "%s/proc/self/mountinfo", root);
    while (file_lines_next(&lines)) {
        struct hierarchy hierarchy;
        if (hierarchy_parse(lines.line, &hierarchy)) {
            hierarchy_read(root, &hierarchy, quota);
        }
    }
    file_lines_close(&lines);
    ASSERT(quota->time_us == 0 || quota->period_us > 0);
}

uint32_t quota_millicpus(const struct quota *quota)
{
    if (quota->time_us == 0) {
        return UINT32_MAX;
    }
    uint64_t millicpus = quota->time_us * MILLI_PER_UNIT / quota->period_us;
    return millicpus < UINT32_MAX ? (uint32_t)millicpus : UINT32_MAX;
}
