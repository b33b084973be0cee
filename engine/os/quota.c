/* quota.c: see quota.h.
 *
 * /proc/self/cgroup names the group of the process in each hierarchy. /proc/self/mountinfo says
 * where that hierarchy, or a part of it, is mounted.
 */
#define _DEFAULT_SOURCE
#include "engine/os/quota.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"
#include "engine/os/file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t NUMBERS_BYTES = 64;
constexpr uint32_t MOUNT_FIELDS = 16;       /* Of a line of mountinfo. */
constexpr uint32_t KERNEL_BYTES = 2u << 20; /* A limit also counts page tables and stacks. */
constexpr uint32_t MILLI_PER_UNIT = 1000;

/* A mounted hierarchy of groups that can have a controller, such as "cpu". */
struct hierarchy {
    const char *controller;
    bool is_v2;
    bool is_read_only;
    char folder[QUOTA_PATH_BYTES]; /* The mount point. */
    char top[QUOTA_PATH_BYTES];    /* The group that is mounted there; "/": all groups are. */
};

/* Whether `word` is an element of a comma-separated list. */
static bool list_has(const char *list, const char *word)
{
    size_t word_bytes = strlen(word);
    for (const char *at = list; at != nullptr; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, word, word_bytes) == 0 &&
            (at[word_bytes] == ',' || at[word_bytes] == '\0')) {
            return true;
        }
    }
    return false;
}

/* Parse a line of mountinfo: "36 25 0:31 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu". Returns
 * false if it mounts no hierarchy that can have the controller. `line` is modified. */
static bool hierarchy_parse(char *line, const char *controller, struct hierarchy *found)
{
    const char *fields[MOUNT_FIELDS] = {0};
    uint32_t count = 0;
    uint32_t hyphen = 0;
    char *rest = nullptr;
    for (char *field = strtok_r(line, " \n", &rest); field != nullptr && count < MOUNT_FIELDS;
         field = strtok_r(nullptr, " \n", &rest)) {
        hyphen = strcmp(field, "-") == 0 ? count : hyphen;
        fields[count++] = field;
    }
    if (hyphen < 6 || hyphen + 3 >= count) {
        return false;
    }
    found->is_v2 = strcmp(fields[hyphen + 1], "cgroup2") == 0;
    bool is_v1 =
        strcmp(fields[hyphen + 1], "cgroup") == 0 && list_has(fields[hyphen + 3], controller);
    found->controller = controller;
    found->is_read_only = list_has(fields[5], "ro");
    (void)snprintf(found->top, sizeof(found->top), "%s", fields[3]);
    (void)snprintf(found->folder, sizeof(found->folder), "%s", fields[4]);
    return found->is_v2 || is_v1;
}

/* Find the group of this process in /proc/self/cgroup, whose lines are "4:cpu,cpuacct:/a/b" and,
 * for version 2, "0::/a/b". Returns false if there is none. */
static bool group_find(const char *root, const struct hierarchy *in, char group[QUOTA_PATH_BYTES])
{
    struct file_lines lines;
    bool found = false;
    file_lines_open(&lines, "%s/proc/self/cgroup", root);
    while (!found && file_lines_next(&lines)) {
        char *controllers = strchr(lines.line, ':');
        char *path = controllers == nullptr ? nullptr : strchr(controllers + 1, ':');
        if (path == nullptr) {
            continue;
        }
        *path++ = '\0';
        found = in->is_v2 ? controllers[1] == '\0' : list_has(controllers + 1, in->controller);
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
    return is_below && strstr(group, "/..") == nullptr ? group + top_bytes : "";
}

/* The group of this process, or one of its parents. */
struct group {
    const char *root;
    const struct hierarchy *hierarchy;
    char folder[2 * QUOTA_PATH_BYTES];
    bool is_parent;
};
typedef void group_visitor(const struct group *group, void *context);

static void
hierarchy_visit(const char *root, const struct hierarchy *from, group_visitor *visit, void *context)
{
    char name[QUOTA_PATH_BYTES] = "";
    if (!group_find(root, from, name)) {
        return;
    }
    const char *below = path_below(name, from->top);
    below = strcmp(below, "/") == 0 ? "" : below;
    struct group group = {root, from};
    int length = snprintf(group.folder, sizeof(group.folder), "%s%s", from->folder, below);
    ASSERT(length > 0);
    size_t top_bytes = strlen(from->folder);
    for (uint32_t i = 0; i < QUOTA_GROUPS_MAX; i++) {
        group.is_parent = i > 0;
        visit(&group, context);
        char *last = strrchr(group.folder + top_bytes, '/');
        if (last == nullptr) {
            return;
        }
        *last = '\0';
    }
}

static void
groups_visit(const char *root, const char *controller, group_visitor *visit, void *context)
{
    struct file_lines lines;
    file_lines_open(&lines, "%s/proc/self/mountinfo", root);
    while (file_lines_next(&lines)) {
        struct hierarchy hierarchy;
        if (hierarchy_parse(lines.line, controller, &hierarchy)) {
            hierarchy_visit(root, &hierarchy, visit, context);
        }
    }
    file_lines_close(&lines);
}

/* ---- CPU time ---- */

/* Read the quota of one group. */
static void group_read(const char *root, const char *folder, bool is_v2, struct quota *quota)
{
    char text[NUMBERS_BYTES];
    const char *name = is_v2 ? "cpu.max" : "cpu.cfs_quota_us";
    *quota = (struct quota){0};
    if (!file_read_line(text, sizeof(text), "%s%s/%s", root, folder, name)) {
        return;
    }
    char *period = nullptr;
    int64_t time_us = strtoll(text, &period, 10); /* Without a quota: "max", or -1 in version 1. */
    uint64_t period_us = is_v2 ? strtoull(period, nullptr, 10)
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

static void keep_strictest(const struct group *group, void *context)
{
    struct quota *strictest = context;
    struct quota quota;
    group_read(group->root, group->folder, group->hierarchy->is_v2, &quota);
    quota.is_inherited = group->is_parent;
    quota.is_read_only = group->hierarchy->is_read_only;
    if (is_stricter(&quota, strictest)) {
        *strictest = quota;
    }
}

void quota_read(struct quota *quota, const char *root)
{
    *quota = (struct quota){0};
    groups_visit(root, "cpu", keep_strictest, quota);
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

/* ---- Memory ---- */

/* Version 1 has a number near 2^63 for no limit. */
constexpr uint64_t UNLIMITED_BYTES = 1ull << 62;

struct memory_limits {
    uint64_t memory_bytes;
    uint64_t swap_bytes;
    uint64_t sum_bytes;
};

/* Version 2 has "max" for no limit. */
static void lower_to(const struct group *group, const char *name, uint64_t *bytes)
{
    char text[NUMBERS_BYTES];
    char *end = nullptr;
    file_read_line(text, sizeof text, "%s%s/%s", group->root, group->folder, name);
    uint64_t limit = strtoull(text, &end, 10);
    *bytes = end != text ? min_u64(*bytes, limit) : *bytes;
}

static void keep_lowest(const struct group *group, void *context)
{
    struct memory_limits *limits = context;
    if (group->hierarchy->is_v2) {
        lower_to(group, "memory.max", &limits->memory_bytes);
        lower_to(group, "memory.swap.max", &limits->swap_bytes);
    } else {
        lower_to(group, "memory.limit_in_bytes", &limits->memory_bytes);
        lower_to(group, "memory.memsw.limit_in_bytes", &limits->sum_bytes);
    }
}

static uint64_t read_kib_as_bytes(const char *root, const char *path, const char *name)
{
    char text[NUMBERS_BYTES];
    file_read_value(name, text, sizeof text, "%s%s", root, path);
    return strtoull(text, nullptr, 10) << 10;
}

uint64_t quota_memory_bytes(const char *root)
{
    struct memory_limits limits = {
        UNLIMITED_BYTES, read_kib_as_bytes(root, "/proc/meminfo", "SwapTotal:"), UNLIMITED_BYTES};
    groups_visit(root, "memory", keep_lowest, &limits);
    uint64_t bytes = min_u64(limits.memory_bytes + limits.swap_bytes, limits.sum_bytes);
    return bytes < UNLIMITED_BYTES ? bytes : UINT64_MAX;
}

static uint64_t read_anonymous_bytes(const struct group *group)
{
    const char *name = group->hierarchy->is_v2 ? "anon " : "total_rss ";
    uint64_t bytes = 0;
    struct file_lines lines;
    file_lines_open(&lines, "%s%s/memory.stat", group->root, group->folder);
    while (file_lines_next(&lines)) {
        if (strncmp(lines.line, name, strlen(name)) == 0) {
            bytes = strtoull(lines.line + strlen(name), nullptr, 10);
        }
    }
    file_lines_close(&lines);
    return bytes;
}

static void keep_least_room(const struct group *group, void *context)
{
    uint64_t *room_bytes = context;
    struct memory_limits own = {UNLIMITED_BYTES, UNLIMITED_BYTES, UNLIMITED_BYTES};
    keep_lowest(group, &own);
    if (own.memory_bytes < UNLIMITED_BYTES) {
        uint64_t used_bytes = min_u64(read_anonymous_bytes(group), own.memory_bytes);
        *room_bytes = min_u64(*room_bytes, own.memory_bytes - used_bytes);
    }
}

uint64_t quota_memory_room_bytes(const char *root)
{
    uint64_t room_bytes = UINT64_MAX;
    groups_visit(root, "memory", keep_least_room, &room_bytes);
    return room_bytes;
}

int quota_memory_check(uint64_t more_bytes, struct fault *fault)
{
    uint64_t limit_bytes = quota_memory_bytes("");
    uint64_t needed_bytes = read_kib_as_bytes("", "/proc/self/status", "RssAnon:") +
                            read_kib_as_bytes("", "/proc/self/status", "RssShmem:") + KERNEL_BYTES +
                            more_bytes;
    if (needed_bytes <= limit_bytes) {
        return 0;
    }
    return fault_set(
        fault, FAULT_ENVIRONMENT,
        "the memory limit of this container or service is %" PRIu64
        " MiB, and the process needs more than %" PRIu64 " MiB. "
        "The kernel would kill it: raise `--memory`, `resources.limits.memory` or `MemoryMax=`",
        limit_bytes >> 20, needed_bytes >> 20);
}
