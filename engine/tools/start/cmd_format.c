/* cmd_format.c: `thole format`: create the empty log of one node. */
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"

#include "engine/base/text/units.h"
#include "engine/config/config.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/segment.h"

#include <limits.h>
#include <stdio.h>

struct format_arguments {
    const char *path;
    uint32_t node;
    bool force;
};

enum { KEY_NODE = 256, KEY_FORCE };

static const struct argp_option format_options[] = {
    COMMAND_OPTION_CONFIG,
    {"node", KEY_NODE, "N", 0, "Create the log of this node", 0},
    {"force", KEY_FORCE, NULL, 0, "Replace an existing log, if the new one fits; other files stay",
     0},
    {0},
};

static error_t format_parse(int key, char *value, struct argp_state *state)
{
    struct format_arguments *arguments = state->input;
    switch (key) {
    case KEY_NODE:
        arguments->node = command_parse_node(state, value);
        return 0;
    case KEY_FORCE:
        arguments->force = true;
        return 0;
    case ARGP_KEY_END:
        if (arguments->node == 0) {
            argp_error(state, "--node N is needed");
        }
        return command_parse_config(key, value, state, &arguments->path);
    default:
        return command_parse_config(key, value, state, &arguments->path);
    }
}

static const struct argp format_argp = {
    .options = format_options,
    .parser = format_parse,
    .args_doc = "[-c FILE] --node N",
    .doc = "Create the empty log of a node in its data folder. Every block is written once, so "
           "that no later write waits for the filesystem."
           "\vExample:\n  thole format -c cluster.ini --node 1",
};

static int format_node(const struct config *config,
                       const struct config_node *node,
                       bool force,
                       struct fault *fault)
{
    struct format_config format = {
        .cluster = config->cluster,
        .store = random_id(),
        .node = node->id,
        .segment_bytes = config->segment_bytes,
    };
    uint64_t bytes = config->size_bytes / PAGE_BYTES * PAGE_BYTES;
    if (disk_durability_check(node->data, config->cache_protected, fault) != 0) {
        return fault->code;
    }
    if (create_log(node->data, bytes, &format, force, fault) != 0) {
        return fault->code;
    }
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
    return 0;
}

static int format_run(int argc, char **argv)
{
    struct format_arguments arguments = {0};
    static struct config config; /* Large. */
    struct fault fault = {0};
    command_parse_arguments(&format_argp, argc, argv, &arguments);
    if (config_load(&config, arguments.path, &fault) != 0) {
        return command_fail(&fault);
    }
    const struct config_node *node = config_node_of(&config, arguments.node, &fault);
    if (node == NULL) {
        return command_fail(&fault);
    }
    if (config.durability == CONFIG_MEMORY) {
        fault_set(&fault, FAULT_USAGE,
                  "%s sets `durability = memory`, so its nodes have no logs to format",
                  arguments.path);
        return command_fail(&fault);
    }
    int code = format_node(&config, node, arguments.force, &fault);
    return code != 0 ? command_fail(&fault) : 0;
}

const struct command command_format = {
    .name = "format",
    .summary = "Create the empty log of one node",
    .argp = &format_argp,
    .run_argv = format_run,
};
