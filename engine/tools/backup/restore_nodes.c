/* restore_nodes.c: see restore_nodes.h. */
#include "engine/tools/backup/restore_nodes.h"

#include "engine/base/text/name.h"
#include "engine/keys/key_file.h"
#include "engine/os/file.h"
#include "engine/raft/quorum.h"
#include "engine/tools/cluster/first_keys.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/tool_disk.h"
#include "storage/kernel/disk_content.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/superblock.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const struct option_row restore_flags[] = {
    {"config", "FILE", "The new cluster's configuration, with an `id` of its own",
     OPTION_TEXT(struct restore_arguments, path), .letter = 'c',
     .if_absent = option_default_config},
    OPTION_GROUP,
    {"node", "N", "Create only the log of this node (of all nodes)",
     OPTION_NODE(struct restore_arguments, node)},
    {"json", nullptr, "Print a summary as one JSON object",
     OPTION_SWITCH(struct restore_arguments, json), .letter = 'j'},
    {0},
};

int restore_read_id(const struct option_row *row, const char *text, void *id, struct fault *fault)
{
    (void)row;
    return restore_id_parse(text, id)
               ? 0
               : option_refuse(fault, "is not an id that `thole restore` printed");
}

int restore_load_config(struct config *config,
                        const struct restore_arguments *arguments,
                        struct fault *fault)
{
    if (groups_config(arguments->path, config, fault) != 0 ||
        config_check_voters(config, arguments->path, fault) != 0) {
        return fault_errno(fault);
    }
    if (arguments->node != 0 && config_node_of(config, arguments->node, fault) == nullptr) {
        return fault_errno(fault);
    }
    if (config->durability == CONFIG_MEMORY) {
        return fault_set(fault, FAULT_USAGE,
                         "%.200s sets `durability = memory`, so its nodes have no logs to restore",
                         arguments->path);
    }
    return 0;
}

/* ---- One node. ---- */

/* Check that a device without superblocks holds nothing but an unfinished restore. Returns 0, or
 * -errno with the fault set. */
static int check_device(const char *path, struct fault *fault)
{
    struct disk_file file;
    int result = disk_file_open(path, DISK_ACCESS_READ, &file, fault);
    if (result != 0) {
        return result;
    }
    enum disk_content content = DISK_CONTENT_NONE;
    const char *name = "";
    result = disk_content_identify(&file, path, &content, &name, fault);
    disk_file_close(&file);
    if (result == 0 && content == DISK_CONTENT_NONE) {
        result = create_log_check_no_entries(
            path, "keep a copy of it, and name another device, or clear this one with", fault);
    } else if (result == 0 && content != DISK_CONTENT_UNFINISHED) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.200s holds %s: name another device, or clear this one with", path, name);
        result = -EEXIST;
    }
    if (result == -EEXIST) {
        fault_remedy(fault, "blkdiscard --zeroout %s", name_path(path).text);
    }
    return result;
}

/* Check what is at the path of a log. Returns 0 and sets `already`, or -errno with the fault set.
 */
static int
check_path(const char *path, const struct format_config *format, bool *already, struct fault *fault)
{
    struct stat status;
    struct tool_disk tool;
    struct superblock_set set = {0};
    struct fault unreadable = {0};
    if (stat(path, &status) != 0) {
        return 0;
    }
    int result = tool_disk_open(&tool, path, DISK_ACCESS_READ_SHARED, PAGE_BYTES, fault);
    if (result != 0) {
        return result;
    }
    uint8_t *page = mem_alloc(&tool.mem, "superblock", 1, PAGE_BYTES, PAGE_BYTES);
    bool readable = superblock_load(tool.disk, page, &set, &unreadable) == 0;
    tool_disk_close(&tool);
    if (!superblock_set_any_valid(&set) && S_ISBLK(status.st_mode)) {
        return check_device(path, fault);
    }
    bool same_node =
        readable && set.newest.cluster == format->cluster && set.newest.node == format->node;
    *already = same_node && set.newest.store == format->store;
    if (*already) {
        return 0;
    }
    if (same_node) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.200s is a log of this node already, but not of this restore: to continue an "
                  "interrupted one, give the --restore-id that it printed; else remove the log",
                  path);
    } else {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.200s holds another log: name another folder for node %u, or remove it", path,
                  format->node);
    }
    return -EEXIST;
}

static struct format_config format_of(const struct restore *restore, const struct config_node *node)
{
    return (struct format_config){
        .cluster = restore->config->cluster,
        .store = restore_id_store(&restore->id, node->id),
        .node = node->id,
        .segment_bytes = restore->config->segment_bytes,
        .window_bytes = WRITE_WINDOW_BYTES,
        .log_bytes = restore->config->size_bytes / PAGE_BYTES * PAGE_BYTES,
        .first_offset = restore->source.first_offset,
        .entry_term = RESTORE_TERM,
        .protection = restore->protection,
    };
}

/* Check that a node's log can be created. `already` tells whether this very restore has created it
 * before. Writes nothing. Returns 0 or -errno. */
static int check_node(const struct restore *restore,
                      const struct config_node *node,
                      bool *already,
                      struct fault *fault)
{
    const struct format_config format = format_of(restore, node);
    char path[PATH_MAX];
    struct stat status;
    *already = false;
    if (disk_durability_check(node->data, restore->config->cache_protected, fault) != 0) {
        return fault_errno(fault);
    }
    if (!data_log_path(node->data, path, sizeof path - sizeof DISK_FILE_UNFINISHED)) {
        return fault_set(fault, FAULT_ENVIRONMENT, "the name %.64s... is too long", node->data);
    }
    int result = check_path(path, &format, already, fault);
    if (result == 0 && !*already && stat(node->data, &status) == 0 && S_ISDIR(status.st_mode)) {
        result = create_log_check_folder(node->data, DATA_LOG_NAME DISK_FILE_UNFINISHED, fault);
    }
    ASSERT((result != 0) == (fault->code != 0));
    return fault_errno(fault);
}

struct write_context {
    struct restore *restore;
    struct format_config format;
};

static int write_log(void *context, const char *path, struct fault *fault)
{
    const struct write_context *write = context;
    return restore_log_write(write->restore, path, &write->format, fault);
}

/* Create the log durably. Returns 0, or -errno, with no new file left. */
static int
restore_node(struct restore *restore, const struct config_node *node, struct fault *fault)
{
    struct write_context context = {.restore = restore, .format = format_of(restore, node)};
    const struct log_source source = {
        .bytes = context.format.log_bytes,
        .writes_all = true,
        .suffix = DISK_FILE_UNFINISHED,
        .write = write_log,
        .context = &context,
    };
    char path[PATH_MAX];
    bool created;
    if (create_log_folder(node->data, &created, fault) != 0) {
        return fault_errno(fault);
    }
    bool fits = data_log_path(node->data, path, sizeof path);
    ASSERT(fits); /* By check_node(). */
    bool is_folder = strcmp(path, node->data) != 0;
    if (create_log_from(path, &source, fault) == 0 && is_folder &&
        file_sync_entry(node->data) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot make the folder %.200s durable: %s", node->data,
                  strerror(errno));
    }
    if (fault->code != 0 && created) {
        (void)rmdir(node->data);
    }
    return fault_errno(fault);
}

/* ---- All chosen nodes. ---- */

static bool is_chosen(const struct restore_arguments *arguments, uint8_t id)
{
    return arguments->node == 0 || arguments->node == id;
}

/* `already`: the nodes that an earlier run has restored. Returns 0 or -errno. */
static int check_nodes(const struct restore *restore,
                       const struct restore_arguments *arguments,
                       raft_set *already,
                       struct fault *fault)
{
    const struct config *config = restore->config;
    for (uint32_t i = 0; i < config->node_count; i++) {
        uint8_t id = config->nodes[i].id;
        bool is_restored = false;
        if (is_chosen(arguments, id) &&
            (config_node_of(config, id, fault) == nullptr ||
             check_node(restore, &config->nodes[i], &is_restored, fault) != 0)) {
            return fault_errno(fault);
        }
        *already |= is_restored ? set_of(id) : 0;
    }
    return 0;
}

int restore_check_nodes(const struct restore *restore,
                        const struct restore_arguments *arguments,
                        struct fault *fault)
{
    raft_set already = 0;
    return check_nodes(restore, arguments, &already, fault);
}

const char *restore_printed_id(const struct restore *restore,
                               const struct restore_arguments *arguments,
                               char *text)
{
    return restore_id_format(arguments->whole_id.number != 0 ? &arguments->whole_id : &restore->id,
                             text);
}

/* Check that the logs of all chosen nodes can be created, then create them, and append each to
 * `list`. Returns 0 or -errno. */
static int create_logs(struct restore *restore,
                       const struct restore_arguments *arguments,
                       json_t *list,
                       struct fault *fault)
{
    const struct config *config = restore->config;
    raft_set restored = 0;
    char text[RESTORE_ID_BYTES];
    if (check_nodes(restore, arguments, &restored, fault) != 0) {
        return fault_errno(fault);
    }
    first_keys_create(groups_file());
    uint32_t of_key_file = key_file_initial_protection(config);
    restore->protection =
        (of_key_file | arguments->protection | restore->source.protection) & PROTECTION_KEYS;
    restore_warn(restore);
    fprintf(stderr,
            "restore id %s: needed with --restore-id on other machines, and to continue after an "
            "interruption\n",
            restore_printed_id(restore, arguments, text));
    if (restore->protection != of_key_file) {
        fprintf(stderr,
                "the new logs require keys, like the old cluster: start the nodes with a key "
                "file, or run `thole key forget` first\n");
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        bool already = set_has(restored, node->id);
        if (!is_chosen(arguments, node->id)) {
            continue;
        }
        if (!already && restore_node(restore, node, fault) != 0) {
            return fault_errno(fault);
        }
        fprintf(stderr, "%s node %u of cluster %016" PRIx64 " in %s\n",
                already ? "already restored:" : "restored", node->id, config->cluster,
                name_shown(node->data).text);
        json_array_append_new(list, json_pack("{s:i, s:b, s:o}", "node", (int)node->id, "already",
                                              (int)already, "data", output_path(node->data)));
    }
    if (!groups_is_one_of_many() || groups_current() + 1 == groups_covered()) {
        first_keys_advise(config);
    }
    return 0;
}

static json_t *
summarize(const struct restore *restore, const struct restore_arguments *arguments, json_t *nodes)
{
    char text[RESTORE_ID_BYTES];
    return output_object((struct output_member[]){
        {"restore_id", json_string(restore_printed_id(restore, arguments, text))},
        {"cluster", output_id(restore->config->cluster)},
        {"source_cluster", output_id(restore->source.cluster)},
        {"source_node", output_number(restore->source.node)},
        {"first_offset", output_number(restore->source.first_offset)},
        {"end_offset", output_number(restore->source.end_offset)},
        {"records", output_number(restore->trailer.record_count)},
        {"payload_bytes", output_number(restore->trailer.payload_bytes)},
        {"log_bytes", output_number(restore->log_bytes)},
        {"nodes", json_incref(nodes)},
        {0},
    });
}

json_t *restore_nodes(struct restore *restore,
                      const struct config *config,
                      const struct restore_arguments *arguments,
                      struct fault *fault)
{
    json_t *nodes = json_array();
    json_t *summary = nullptr;
    if (restore_check(restore, config, arguments, fault) == 0 &&
        restore_join(restore, arguments->id.number != 0 ? &arguments->id : nullptr, fault) == 0 &&
        create_logs(restore, arguments, nodes, fault) == 0) {
        summary = summarize(restore, arguments, nodes);
        ASSERT(summary != nullptr);
    }
    json_decref(nodes);
    return summary;
}
