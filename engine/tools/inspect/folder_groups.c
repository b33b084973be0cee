/* folder_groups.c: see folder_groups.h. */
#include "engine/tools/inspect/folder_groups.h"

#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/config/group.h"
#include "engine/config/host_names.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"

#include <libgen.h>
#include <limits.h>
#include <sys/stat.h>

#define LIST_BYTES (sizeof "groups" + GROUPS_MAX * sizeof ", 63")

const struct option_row folder_groups_options[] = {
    {"config", "FILE",
     "Expect the groups of this configuration ($" CONFIG_VARIABLE ", else " CONFIG_FILE_DEFAULT
     ", if it is that of the logs)",
     OPTION_TEXT(struct folder_groups, config_path), .letter = 'c'},
    {0},
};

/* Whether DATA is the file of a log, or the folder of a further group. */
static bool is_single_log(const char *data)
{
    char copy[PATH_MAX];
    struct stat status;
    (void)snprintf(copy, sizeof copy, "%s", data);
    return stat(data, &status) != 0 || S_ISREG(status.st_mode) ||
           (data_is_group_folder(basename(copy)) && group_logs_count_places(data) == 1);
}

/* Raise the count to that of the configuration. Returns 0, or -errno if the logs have none. */
static int count_configured(struct folder_groups *groups, struct fault *fault)
{
    static struct config file; /* Large. */
    bool is_named = groups->config_path != nullptr;
    if (option_default_config(nullptr, nullptr, &groups->config_path, fault) != 0) {
        return fault_errno(fault);
    }
    if (config_load_unresolved(&file, groups->config_path, fault) != 0) {
        if (!is_named) {
            option_warn("a lost last group would go unnoticed, because the configuration is not "
                        "readable: %s",
                        fault->text);
        }
        return fault_errno(fault);
    }
    for (uint32_t group = 0; group < groups->count; group++) {
        if (group_logs_cluster(groups->data, group) == config_group_id(file.cluster, group)) {
            groups->count = max_u32(groups->count, file.group_count);
            return 0;
        }
    }
    return fault_set(fault, FAULT_USAGE,
                     "%.200s has no readable log of the cluster that %.200s describes: name its "
                     "configuration, or none",
                     groups->data, groups->config_path);
}

int folder_groups_find(struct folder_groups *groups, const char *data, struct fault *fault)
{
    bool is_named = groups->config_path != nullptr;
    groups->data = data;
    groups->count = group_logs_count_places(data);
    if (is_single_log(data)) {
        if (is_named) {
            option_warn("--config has no effect unless DATA is the folder or device of a node");
        }
        return 0;
    }
    for (uint32_t group = 0; group < groups->count; group++) {
        groups->found |= (uint64_t)group_logs_exists(data, group) << group;
    }
    struct fault ignored = {0}; /* The report says that no configuration was compared. */
    if (count_configured(groups, is_named ? fault : &ignored) != 0) {
        groups->config_path = nullptr;
    }
    return fault_errno(fault);
}

int folder_groups_check(const struct folder_groups *groups, const char *data, struct fault *fault)
{
    if (groups->found == 0 || group_logs_exists(data, 0)) {
        return 0;
    }
    return fault_set(fault, FAULT_ENVIRONMENT, "%.200s has no log", data);
}

/* "group 2", "groups 0, 1" */
static const char *name_groups(uint64_t set, char text[LIST_BYTES])
{
    int at = snprintf(text, LIST_BYTES, (set & (set - 1)) != 0 ? "groups" : "group");
    for (uint64_t rest = set; rest != 0; rest &= rest - 1) {
        at += snprintf(text + at, LIST_BYTES - (size_t)at, "%s %d", rest == set ? "" : ",",
                       __builtin_ctzll(rest));
    }
    return text;
}

int folder_groups_report(const struct folder_groups *groups, FILE *out, int code)
{
    char names[LIST_BYTES];
    struct fault fault = {0};
    uint64_t missing = UINT64_MAX >> (64 - groups->count) & ~groups->found;
    if (groups->found == 0 || (groups->count == 1 && code != 0)) {
        return code;
    }
    if (out != nullptr) {
        fprintf(out, "%s holds %s; %s%s\n", name_shown(groups->data).text,
                name_groups(groups->found, names),
                groups->config_path != nullptr
                    ? "compared with "
                    : "to detect a lost last group, name the configuration with ",
                name_shown(groups->config_path != nullptr ? groups->config_path : "-c FILE").text);
    }
    if (missing != 0) {
        fault_set(&fault, FAULT_ENVIRONMENT,
                  "%.100s is incomplete: the log of %s is missing. Check its mounts and links "
                  "before you format anything",
                  groups->data, name_groups(missing, names));
    } else if (group_logs_check_order(groups->data, &fault) == 0) {
        return code;
    }
    int failure = command_fail(&fault);
    return code != 0 ? code : failure;
}
