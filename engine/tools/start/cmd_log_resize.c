/* cmd_log_resize.c: `thole log resize`: enlarge the logs of a stopped node to the `size` of the
 * configuration. It checks the logs of all groups first, and then replaces each by a larger copy.
 */
#include "engine/base/text/name.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/tool_disk.h"

#include "engine/base/clock.h"
#include "engine/base/text/units.h"
#include "storage/kernel/disk_replace.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/superblock.h"
#include "storage/recovery/log_copy.h"

#include <inttypes.h>
#include <stdio.h>

struct resize {
    const char *path;
    uint32_t node;
    bool quick;
    /* How much more space each log will take that was checked so far, and where. */
    struct growth {
        dev_t filesystem;
        uint64_t bytes;
    } growths[GROUPS_MAX];
};

/* The log of one group, open and locked. */
struct old_log {
    char path[PATH_MAX];
    struct tool_disk tool;
    uint8_t *buffer; /* LOG_COPY_BUFFER_BYTES */
    struct disk_replacement replacement;
    uint64_t new_bytes;
    struct geometry new_geometry;
    bool grows;
};

static const struct option_row resize_options[] = {
    OPTION_CONFIG(struct resize, path),
    OPTION_GROUP,
    {"node", "N", "Enlarge the logs of this node", OPTION_NODE(struct resize, node),
     .required = true},
    {"quick", nullptr, "Leave the free part unwritten, like `thole format --quick`",
     OPTION_SWITCH(struct resize, quick)},
    {0},
};

/* ---- Checks. These return 0 or -errno. ---- */

/* A log keeps its segments, because it has snapshots only of their boundaries. */
static int choose_geometry(struct old_log *log, const struct superblock *old, struct fault *fault)
{
    char size[UNITS_TEXT_BYTES];
    char limit[UNITS_TEXT_BYTES];
    if (log->new_bytes / old->segment_bytes > SEGMENTS_MAX) {
        return fault_set(fault, FAULT_USAGE,
                         "%.200s keeps its segments of %s, so `size` can be at most %s. For a "
                         "larger log, replace the node: see `thole member replace --help`",
                         log->path, units_exact_size(old->segment_bytes, size),
                         units_exact_size(old->segment_bytes * SEGMENTS_MAX, limit));
    }
    if (!geometry_fit(&log->new_geometry, log->new_bytes, old->segment_bytes, old->window_bytes) ||
        log->new_geometry.ring_bytes < old->ring_bytes) {
        return fault_set(fault, FAULT_USAGE,
                         "%.200s is larger than `size = %s`, and a log cannot shrink: raise `size` "
                         "in [storage]",
                         log->path, units_exact_size(log->new_bytes, size));
    }
    log->grows = log->new_geometry.ring_bytes > old->ring_bytes;
    if (log->grows && S_ISBLK(log->replacement.old.st_mode)) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "%.200s is a block device, and only a log in a file can grow. Replace the "
                         "node by one that is formatted with this `size`: see `thole member "
                         "replace --help`",
                         log->path);
    }
    return 0;
}

static int
examine_log(struct old_log *log, const struct config *config, uint8_t node, struct fault *fault)
{
    struct superblock_set set;
    if (superblock_load(log->tool.disk, log->buffer, &set, fault) != 0) {
        return fault_errno(fault);
    }
    if (set.newest.cluster != config->cluster || set.newest.node != node) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "%.200s belongs to node %u of cluster %016" PRIx64
                         ": check `--node`, `id =` and `data =`",
                         log->path, set.newest.node, set.newest.cluster);
    }
    if (disk_replace_init(&log->replacement, log->path, fault) != 0) {
        return fault_errno(fault);
    }
    log->new_bytes = config->size_bytes / PAGE_BYTES * PAGE_BYTES;
    return choose_geometry(log, &set.newest, fault);
}

/* Open the log of the current group. After a failure nothing is open. */
static int open_log(const struct resize *resize, struct old_log *log, struct fault *fault)
{
    static struct config config; /* Large. */
    const struct config_node *node = group_logs_node(resize->path, resize->node, &config, fault);
    if (node == nullptr) {
        return fault_errno(fault);
    }
    bool fits = data_log_path(node->data, log->path, sizeof log->path);
    ASSERT(fits);
    struct tool_disk *tool = &log->tool;
    if (disk_durability_check(node->data, config.cache_protected, fault) != 0 ||
        tool_disk_open(tool, log->path, DISK_ACCESS_WRITE, LOG_COPY_BUFFER_BYTES, fault) != 0) {
        return fault_errno(fault);
    }
    log->buffer = mem_alloc(&tool->mem, "copy of a log", 1, LOG_COPY_BUFFER_BYTES, PAGE_BYTES);
    if (examine_log(log, &config, node->id, fault) != 0) {
        tool_disk_close(tool);
    }
    return fault_errno(fault);
}

/* The copy must fit beside the old log when the earlier groups have grown. */
static int check_space(struct resize *resize, const struct old_log *log, struct fault *fault)
{
    const struct stat *old = &log->replacement.old;
    uint64_t old_bytes = (uint64_t)old->st_blocks * 512u;
    uint64_t needed_bytes = log->new_bytes;
    for (uint32_t group = 0; group < groups_current(); group++) {
        const struct growth *earlier = &resize->growths[group];
        needed_bytes += earlier->filesystem == old->st_dev ? earlier->bytes : 0;
    }
    resize->growths[groups_current()] =
        (struct growth){old->st_dev, log->new_bytes > old_bytes ? log->new_bytes - old_bytes : 0};
    int result = disk_replace_check(&log->replacement, needed_bytes, fault);
    if (result == -ENOSPC) {
        char size[UNITS_TEXT_BYTES];
        fault_set(fault, FAULT_ENVIRONMENT,
                  "too little space to enlarge %.200s: a copy must fit beside the old log, so its "
                  "filesystem needs %s free. "
                  "Enlarge that filesystem. Or, if other nodes serve, replace this node by one "
                  "that is formatted with the new `size`: see `thole member replace --help`",
                  log->path, units_format_size(needed_bytes, size));
    }
    return result;
}

static int check_group(void *arguments)
{
    struct old_log log = {0};
    struct fault fault = {0};
    if (open_log(arguments, &log, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = log.grows ? check_space(arguments, &log, &fault) : 0;
    tool_disk_close(&log.tool);
    return code != 0 ? command_fail(&fault) : 0;
}

/* ---- The copy. ---- */

struct progress {
    uint64_t bytes_max[LOG_COPY_VERIFYING + 1]; /* Of each step. */
    uint64_t due_ns;
};

static void print_progress(void *context, enum log_copy_step step, uint64_t bytes)
{
    struct progress *progress = context;
    char done[UNITS_TEXT_BYTES];
    char all[UNITS_TEXT_BYTES];
    uint64_t now_ns = clock_now_ns();
    uint64_t bytes_max = progress->bytes_max[step];
    if (now_ns >= progress->due_ns && bytes <= bytes_max) {
        progress->due_ns = now_ns + NS_PER_SEC;
        fprintf(stderr, "%s %s of up to %s (%" PRIu64 " %%)\n",
                step == LOG_COPY_WRITING ? "wrote" : "verified", units_format_size(bytes, done),
                units_format_size(bytes_max, all), bytes * 100 / bytes_max);
    }
}

/* Returns 0, or -errno with the fault set. */
static int replace_log(const struct old_log *log, bool quick, struct fault *fault)
{
    struct tool_disk copy;
    int result = disk_replace_begin(&log->replacement, log->new_bytes, fault);
    if (result == 0) {
        result = tool_disk_open(&copy, log->replacement.new_path, DISK_ACCESS_WRITE, 0, fault);
    }
    if (result != 0) {
        return result;
    }
    uint64_t old_bytes = log->tool.disk->bytes;
    struct progress progress = {.bytes_max = {quick ? old_bytes : log->new_bytes, old_bytes}};
    const struct log_copy_config config = {
        .from = log->tool.disk,
        .to = copy.disk,
        .geometry = log->new_geometry,
        .quick = quick,
        .buffer = log->buffer,
        .progress = print_progress,
        .context = &progress,
    };
    result = log_copy(&config, fault);
    if (result == 0) {
        result = disk_replace_commit(&log->replacement, fault);
    }
    tool_disk_close(&copy);
    return result;
}

static int resize_group(void *arguments)
{
    const struct resize *resize = arguments;
    struct old_log log = {0};
    struct fault fault = {0};
    char before[UNITS_TEXT_BYTES];
    char size[UNITS_TEXT_BYTES];
    char segment[UNITS_TEXT_BYTES];
    if (open_log(resize, &log, &fault) != 0) {
        return command_fail(&fault);
    }
    units_format_size(log.new_geometry.segment_bytes, segment);
    if (!log.grows) {
        fprintf(stderr, "kept %s: it already has all segments of %s that fit `size = %s`\n",
                name_shown(log.path).text, segment, units_exact_size(log.new_bytes, size));
    } else if (replace_log(&log, resize->quick, &fault) == 0) {
        fprintf(stderr, "resized %s from %s to %s: it has %" PRIu64 " segments of %s\n",
                name_shown(log.path).text, units_format_size(log.tool.disk->bytes, before),
                units_format_size(log.new_bytes, size), log.new_geometry.segment_count, segment);
    } else {
        disk_replace_abort(&log.replacement);
        /* No client relies on this disk now. */
        fault.code = fault.code == FAULT_INTERNAL ? FAULT_ENVIRONMENT : fault.code;
    }
    tool_disk_close(&log.tool);
    return fault.code != 0 ? command_fail(&fault) : 0;
}

static int resize_run(void *arguments)
{
    struct resize *resize = arguments;
    struct fault fault = {0};
    if (groups_load_for_node(resize->path, &fault) != 0 ||
        group_logs_check(groups_file(), (uint8_t)resize->node, &fault) != 0) {
        return command_fail(&fault);
    }
    struct groups_job job = {groups_covered(), GROUPS_UNTIL_FAILURE, false, check_group, resize};
    int code = groups_each(&job);
    job.run = resize_group;
    return code != 0 ? code : groups_each(&job);
}

const struct command command_log_resize = {
    .name = "log resize",
    .summary = "Enlarge the logs of a stopped node",
    .usage = "[-c FILE] --node N",
    .help = "Enlarge the logs of a stopped node to the `size` of the configuration. Each log is "
            "copied into a new file, which needs that much free space and then replaces the old "
            "one. An interruption or a power cut leaves the old log or the new one: run the "
            "command again."
            "\vExample:\n  thole log resize -c cluster.ini --node 1",
    .options = resize_options,
    .arguments = &(struct resize){0},
    .run = resize_run,
};
