/* cmd_format.c: `thole format`: create the empty logs of one node, one for each group. */
#include "engine/base/text/name.h"
#include "engine/tools/cluster/first_keys.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/cluster/local_log.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/start/start.h"

#include "engine/base/text/units.h"
#include "engine/config/config.h"
#include "engine/keys/key_file.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/segment.h"

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

struct format {
    const char *path;
    uint32_t node;
    bool force;
    bool quick;
    bool keeps; /* The logs that exist. */
};

static const struct option_row format_options[] = {
    OPTION_CONFIG(struct format, path),
    OPTION_GROUP,
    {"node", "N", "Create the log of this node", OPTION_NODE(struct format, node),
     .required = true},
    {"force", nullptr, "Replace an existing log, if the new one fits; other files stay",
     OPTION_SWITCH(struct format, force)},
    {"quick", nullptr, "Allocate the file without writing it; commits are slower at first",
     OPTION_SWITCH(struct format, quick)},
    {0},
};

static void print_formatted(const struct config *config,
                            const struct config_node *node,
                            uint64_t bytes,
                            bool quick)
{
    char path[PATH_MAX];
    char size[UNITS_TEXT_BYTES];
    struct geometry geometry;
    bool fits = data_log_path(node->data, path, sizeof(path));
    ASSERT(fits);
    fits = geometry_fit(&geometry, bytes, config->segment_bytes, WRITE_WINDOW_BYTES);
    ASSERT(fits); /* create_log() has checked it. */
    fprintf(stderr,
            "formatted %s, %s, for node %u of cluster %016llx: room for %llu entries of %u KiB, "
            "the smallest size of an entry\n",
            name_shown(path).text, units_format_size(bytes, size), node->id,
            (unsigned long long)config->cluster,
            (unsigned long long)(segment_room_bytes(geometry.ring_bytes) / PAGE_BYTES),
            PAGE_BYTES >> 10);
    struct stat file;
    if (quick && stat(path, &file) == 0 && S_ISREG(file.st_mode)) {
        fprintf(stderr,
                "--quick left the blocks unwritten: commits are slower until the log has "
                "wrapped once, because each first write also updates the filesystem's metadata\n");
    }
}

int format_node_log(const struct config *group,
                    const struct config_node *node,
                    struct format_flags flags,
                    struct fault *fault)
{
    const struct format_config log = {
        .cluster = group->cluster,
        .store = random_id(),
        .node = node->id,
        .segment_bytes = group->segment_bytes,
        .quick = flags.quick,
        .protection = key_file_initial_protection(group),
        .joins_only = flags.joins_only,
    };
    uint64_t bytes = group->size_bytes / PAGE_BYTES * PAGE_BYTES;
    if (disk_durability_check(node->data, group->cache_protected, fault) != 0 ||
        create_log(node->data, bytes, &log, flags.force, fault) != 0) {
        return fault_errno(fault);
    }
    print_formatted(group, node, bytes, flags.quick);
    return 0;
}

/* A log from `thole start --format` counts as missing while it is empty. */
static bool has_log(const struct format *format, const struct config *config)
{
    return group_logs_has(config, (uint8_t)format->node) &&
           !local_log_waits_to_join(config, (uint8_t)format->node);
}

static bool may_replace(const struct format *format, const struct config *config)
{
    return format->force || local_log_waits_to_join(config, (uint8_t)format->node);
}

/* With several groups only the missing logs are created. */
static bool is_kept(const struct format *format, const struct config *config)
{
    return format->keeps && groups_is_one_of_many() && has_log(format, config);
}

/* Refuse what format_group() would refuse. Writes nothing. */
static int check_group(void *arguments)
{
    static struct config config; /* Large. */
    const struct format *format = arguments;
    struct fault fault = {0};
    const struct config_node *node = group_logs_node(format->path, format->node, &config, &fault);
    if (node == nullptr || (!is_kept(format, &config) && !may_replace(format, &config) &&
                            create_log_check(node->data, &fault) != 0)) {
        return command_fail(&fault);
    }
    return 0;
}

static int format_group(void *arguments)
{
    static struct config config; /* Large. */
    const struct format *format = arguments;
    struct fault fault = {0};
    const struct config_node *node = group_logs_node(format->path, format->node, &config, &fault);
    if (node == nullptr) {
        return command_fail(&fault);
    }
    if (is_kept(format, &config)) {
        fprintf(stderr, "kept the log in %s\n", name_shown(node->data).text);
        return 0;
    }
    first_keys_create(groups_file());
    const struct format_flags flags = {.force = may_replace(format, &config),
                                       .quick = format->quick};
    return format_node_log(&config, node, flags, &fault) != 0 ? command_fail(&fault) : 0;
}

static bool lacks_log(const struct format *format)
{
    static struct config config; /* Large. */
    for (uint32_t group = 0; group < groups_file()->group_count; group++) {
        config_group(groups_file(), group, &config);
        if (!has_log(format, &config)) {
            return true;
        }
    }
    return false;
}

static int format_run(void *arguments)
{
    struct format *format = arguments;
    struct fault fault = {0};
    if (groups_load(format->path, &fault) != 0 ||
        group_logs_check(groups_file(), (uint8_t)format->node, &fault) != 0) {
        return command_fail(&fault);
    }
    /* If none is missing, the command is refused as with one group. */
    format->keeps = !format->force && lacks_log(format);
    struct groups_job job = {groups_covered(), GROUPS_UNTIL_FAILURE, false, check_group, format};
    int code = job.count > 1 ? groups_each(&job) : 0;
    job.run = format_group;
    code = code != 0 ? code : groups_each(&job);
    if (code == 0) {
        first_keys_advise(groups_file());
    }
    return code;
}

const struct command command_format = {
    .name = "format",
    .summary = "Create the empty log of one node",
    .usage = "[-c FILE] --node N",
    .help = "Create the empty log of a node in its data folder. Every block is written once, so "
            "that no later write waits for the filesystem. With --quick a write can take two or "
            "three times as long, until the log has wrapped once. With several groups it creates "
            "the logs that are missing, also while the node runs; --force replaces all. An empty "
            "log from `thole start --format` counts as missing. Run as "
            "root, it gives the logs to the owner of their folder.\n\n" FIRST_KEYS_HELP
            "\vExample:\n  thole format -c cluster.ini --node 1",
    .options = format_options,
    .arguments = &(struct format){0},
    .run = format_run,
};
