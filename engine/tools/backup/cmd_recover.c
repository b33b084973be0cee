/* cmd_recover.c: `thole recover`: create a new cluster from the logs of surviving nodes (rule P2).
 *
 * The command copies each group's best log to a backup, and restores that. It only reads old logs.
 */
#include "engine/base/text/name.h"
#include "engine/tools/backup/backup_log.h"
#include "engine/tools/backup/restore_groups.h"
#include "engine/tools/backup/state_report.h"
#include "engine/tools/backup/survivors.h"
#include "engine/tools/cluster/first_keys.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/tool_disk.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define RECOVER_OUTPUT_DEFAULT "recovered.bak"

struct recover_command {
    struct backup_flags flags; /* First, for backup_each_group(). */
    struct restore_arguments arguments;
    struct survivors survivors;
    struct config config;
};

/* The log that each group was copied from; closed. */
static struct backup_log sources[GROUPS_MAX];
static struct restore restore;

static const struct option_row recover_options[] = {
    {nullptr, "DATA", "the folder or block device of each surviving node",
     OPTION_WORDS(struct recover_command, survivors.data), .required = true},
    {"output", "FILE",
     "Write the backup for the other machines to this file (" RECOVER_OUTPUT_DEFAULT ")",
     OPTION_TEXT(struct recover_command, arguments.backup_path), .letter = 'o'},
    {"replace", nullptr, BACKUP_REPLACE_HELP, OPTION_SWITCH(struct recover_command, flags.replace)},
    {"accept-damage", nullptr,
     "If the best log is damaged, recover only the records before the damage; leave out logs that "
     "cannot be opened",
     OPTION_SWITCH(struct recover_command, survivors.accepts_damage)},
    {"without-state", nullptr, BACKUP_WITHOUT_STATE_HELP,
     OPTION_SWITCH(struct recover_command, flags.drops_state)},
    {"restore-id", "ID", "Continue the interrupted recovery that printed this id (a new recovery)",
     OPTION_READ(struct recover_command, arguments.id, restore_read_id)},
    OPTION_TABLE_IN(struct recover_command, arguments, restore_flags),
    {0},
};

static int recover_check(void *arguments, struct fault *fault)
{
    const char **path = &((struct recover_command *)arguments)->arguments.backup_path;
    *path = *path != nullptr ? *path : RECOVER_OUTPUT_DEFAULT;
    if (strcmp(*path, "-") == 0) {
        return option_refuse(fault,
                             "--output: name a file, because the command reads the backup again");
    }
    return 0;
}

/* Check that the new cluster shares neither its id nor a log with the old one. */
static int check_config(const struct recover_command *command, struct fault *fault)
{
    const struct config *config = &command->config;
    const struct restore_arguments *arguments = &command->arguments;
    if (config->cluster == sources[groups_current()].offline.found.cluster) {
        return fault_set(
            fault, FAULT_USAGE,
            "%.200s has the `id` of the old cluster. The new cluster needs another one, so "
            "that it ignores old nodes that return: copy the file, and set `id = %016" PRIx64 "`",
            arguments->path, random_id());
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        char path[PATH_MAX];
        bool chosen = arguments->node == 0 || arguments->node == node->id;
        if (chosen && data_log_path(node->data, path, sizeof path) &&
            survivors_have_log_at(&command->survivors, path)) {
            return fault_set(
                fault, FAULT_USAGE,
                "`data` of node %u in %.200s is the surviving log, which must stay: name "
                "another folder or device there",
                node->id, arguments->path);
        }
    }
    return 0;
}

static int check_survivor(const struct recover_command *command, struct fault *fault)
{
    const struct offline *log = &sources[groups_current()].offline;
    const struct recovery *found = &log->found;
    if (!recover_is_whole(found) && !command->survivors.accepts_damage) {
        fault_set(fault, FAULT_FAILED,
                  "the records of %.100s from offset %" PRIu64 " on cannot be recovered. Use "
                  "another surviving log, or give --accept-damage. The damage: %.250s",
                  log->path, found->next_offset, found->what);
    } else if (found->last.index == 0) {
        fault_set(fault, FAULT_FAILED,
                  "%.200s has no entries to recover: name the log of a node that has served",
                  log->path);
    }
    return fault_errno(fault);
}

/* The old `id` is a likely mistake. check_config() will refuse it, so the log needs no copy. */
static const char *copy_path(const struct recover_command *command, const char *log_path)
{
    struct superblock superblock;
    const bool has_old_id = tool_disk_superblock(log_path, &superblock) &&
                            superblock.cluster == command->config.cluster;
    return has_old_id ? nullptr : command->flags.path;
}

/* Write the backup of the current group. Returns an exit code. */
static int copy_best(void *arguments)
{
    struct recover_command *command = arguments;
    struct backup_log *source = &sources[groups_current()];
    struct fault fault = {0};
    char best[PATH_MAX];
    source->keeps_state = !command->flags.drops_state;
    source->replaces = command->flags.replace;
    if (restore_load_config(&command->config, &command->arguments, &fault) != 0 ||
        survivors_choose(&command->survivors, best, &fault) != 0 ||
        backup_log_open(source, best, copy_path(command, best), &fault) != 0) {
        return command_fail(&fault);
    }
    int result = check_config(command, &fault);
    if (result == 0) {
        result = check_survivor(command, &fault);
    }
    if (result == 0) {
        result = backup_log_finish(source, &fault);
    }
    return backup_log_close(source, &fault) != 0 || result != 0 ? command_fail(&fault) : 0;
}

static void print_losses(const struct recover_command *command, FILE *out)
{
    const struct backup_log *survivor = &sources[groups_current()];
    const struct recovery *found = &survivor->offline.found;
    fprintf(out,
            "Recovered %" PRIu64 " records of node %u, offsets %" PRIu64 " to before %" PRIu64
            ", as cluster %016" PRIx64 ".\n\n",
            survivor->writer.record_count, found->node, found->start.offset, found->next_offset,
            command->config.cluster);
    fprintf(out,
            "Records from offset %" PRIu64 " on may be lost, even acknowledged ones. New records "
            "reuse their offsets.\n",
            found->next_offset);
    if (!recover_is_whole(found)) {
        fprintf(out, "The surviving log is damaged: %s\n", found->what);
    }
    if (survivor->uncommitted_count > 0) {
        fprintf(out,
                "The recovered records from offset %" PRIu64 " on are not known to be committed. "
                "The old cluster may have\ncommitted other records at their offsets.\n",
                found->next_offset - survivor->uncommitted_count);
    }
    state_report_print(&survivor->state, out);
}

static void print_next_steps(const struct recover_command *command, FILE *out)
{
    const struct restore_arguments *arguments = &command->arguments;
    char id[RESTORE_ID_BYTES];
    char choice[24] = "";
    if (groups_has_choice()) {
        (void)snprintf(choice, sizeof choice, " --group %u", groups_current());
    }
    fprintf(out, "\nKeep all nodes of the old cluster stopped, and give %s to every client.\n",
            name_shown(arguments->path).text);
    if (arguments->node != 0 && command->config.node_count > 1) {
        fprintf(out, "Copy %s and %s%s to the other machines, and create their logs:\n",
                name_shown(arguments->path).text, name_shown(command->flags.path).text,
                groups_is_one_of_many() ? ".*" : "");
        for (uint32_t i = 0; i < command->config.node_count; i++) {
            uint8_t node = command->config.nodes[i].id;
            if (node != arguments->node) {
                fprintf(out, "  thole restore -c %s %s --node %u --restore-id %s%s\n",
                        name_path(arguments->path).text, name_path(command->flags.path).text, node,
                        restore_printed_id(&restore, arguments, id), choice);
            }
        }
    }
    fprintf(out, "Start each node with `thole start -c %s --node N`.\n",
            name_path(arguments->path).text);
}

static int recover_group(void *arguments)
{
    struct recover_command *command = arguments;
    struct fault fault = {0};
    if (restore_load_config(&command->config, &command->arguments, &fault) != 0) {
        return command_fail(&fault);
    }
    command->arguments.protection = sources[groups_current()].offline.found.protection;
    json_t *summary = restore_nodes(&restore, &command->config, &command->arguments, &fault);
    if (summary == nullptr) {
        return command_fail(&fault);
    }
    FILE *out = command->arguments.json ? stderr : stdout;
    print_losses(command, out);
    if (!groups_is_one_of_many() || groups_current() + 1 == groups_covered()) {
        print_next_steps(command, out);
    }
    if (!command->arguments.json) {
        json_decref(summary);
        return 0;
    }
    const struct backup_log *survivor = &sources[groups_current()];
    json_object_set_new(summary, "records_uncommitted", output_number(survivor->uncommitted_count));
    json_object_set_new(summary, "whole", json_boolean(recover_is_whole(&survivor->offline.found)));
    json_object_set_new(summary, "file", output_path(command->arguments.backup_path));
    state_report_add(&survivor->state, summary);
    return output_print_json(summary, JSON_INDENT(2));
}

static int recover_run(void *arguments)
{
    struct recover_command *command = arguments;
    struct fault fault = {0};
    if (groups_load_for_node(command->arguments.path, &fault) != 0 ||
        survivors_check(&command->survivors, command->arguments.path, &fault) != 0) {
        return command_fail(&fault);
    }
    command->flags.path = command->arguments.backup_path;
    int code = backup_each_group(&command->flags, sizeof *command, groups_covered(), copy_best);
    const struct restore_job job = {&command->arguments, recover_group, command, sizeof *command};
    return code != 0 ? code : restore_groups(&job);
}

const struct command command_recover = {
    .name = "recover",
    .summary = "Create a new cluster from the logs of surviving nodes",
    .usage = "[-c FILE] DATA...",
    .help =
        "Create a new cluster from DATA, the logs of stopped nodes, after a majority of the old "
        "cluster is lost for good. Every record keeps its offset. Named sessions, the positions of "
        "readers and the tokens of locks stay as they were at the last record. Records that only "
        "the lost nodes had are lost, even acknowledged ones; the command prints where they begin. "
        "It does not change DATA. The new configuration needs another `id` and empty data folders. "
        "If the nodes have machines of their own, give --node: the command prints what to run "
        "on the others. Name all survivors: each group is taken from the one whose log is the most "
        "up to date. With --group, DATA may be the folder of that group.\n\n" FIRST_KEYS_HELP
        "\vExit codes: 0 recovered; 1 the log is damaged or has no entries; 2 the configuration "
        "has the old `id`, or it or --output names DATA; 3 DATA is not a log or is open in a "
        "running node, the backup cannot be written, or a data folder is not empty or too "
        "small.\n\n"
        "Example:\n  thole recover -c new.ini n1 --node 1",
    .options = recover_options,
    .arguments = &(struct recover_command){.flags = {0}},
    .check = recover_check,
    .run = recover_run,
};
