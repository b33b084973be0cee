/* cmd_format.c: `thole format`: create the empty log of one node. */
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"

#include "engine/base/text/units.h"
#include "engine/config/config.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/segment.h"

#include <limits.h>
#include <stdio.h>

struct format {
    const char *path;
    uint32_t node;
    bool force;
};

static const struct option_row format_options[] = {
    OPTION_CONFIG(struct format, path),
    {"node", "N", "Create the log of this node", OPTION_NODE(struct format, node),
     .required = true},
    {"force", NULL, "Replace an existing log, if the new one fits; other files stay",
     OPTION_SWITCH(struct format, force)},
    {0},
};

static void
print_formatted(const struct config *config, const struct config_node *node, uint64_t bytes)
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
            path, units_format_size(bytes, size), node->id, (unsigned long long)config->cluster,
            (unsigned long long)(segment_room_bytes(geometry.ring_bytes) / PAGE_BYTES),
            PAGE_BYTES >> 10);
}

/* Returns the code of the fault. */
static int
format_node(const struct format *format, const struct config *config, struct fault *fault)
{
    const struct config_node *node = config_node_of(config, format->node, fault);
    if (node == NULL) {
        return fault->code;
    }
    if (config->durability == CONFIG_MEMORY) {
        return fault_set(fault, FAULT_USAGE,
                         "%s sets `durability = memory`, so its nodes have no logs to format",
                         format->path);
    }
    const struct format_config log = {
        .cluster = config->cluster,
        .store = random_id(),
        .node = node->id,
        .segment_bytes = config->segment_bytes,
    };
    uint64_t bytes = config->size_bytes / PAGE_BYTES * PAGE_BYTES;
    if (disk_durability_check(node->data, config->cache_protected, fault) != 0 ||
        create_log(node->data, bytes, &log, format->force, fault) != 0) {
        return fault->code;
    }
    print_formatted(config, node, bytes);
    return 0;
}

static int format_run(void *arguments)
{
    static struct config config; /* Large. */
    const struct format *format = arguments;
    struct fault fault = {0};
    if (config_load(&config, format->path, &fault) != 0 ||
        format_node(format, &config, &fault) != 0) {
        return command_fail(&fault);
    }
    return 0;
}

const struct command command_format = {
    .name = "format",
    .summary = "Create the empty log of one node",
    .usage = "[-c FILE] --node N",
    .help = "Create the empty log of a node in its data folder. Every block is written once, so "
            "that no later write waits for the filesystem."
            "\vExample:\n  thole format -c cluster.ini --node 1",
    .options = format_options,
    .arguments = &(struct format){0},
    .run = format_run,
};
