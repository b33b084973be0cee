/* cmd_log_backup.c: `thole log backup`: copy every record of a stopped node to one file. */
#include "engine/tools/backup/backup_log.h"
#include "engine/tools/backup/state_report.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/inspect/folder_groups.h"

#include "engine/base/text/units.h"

#include <inttypes.h>
#include <stdio.h>

struct log_backup {
    struct backup_flags flags; /* First: the shared flags fill it. */
    const char *data;
    struct folder_groups groups;
    struct backup_log log;
};

static const struct option_row log_backup_options[] = {
    {nullptr, "DATA", OFFLINE_DATA_HELP, OPTION_TEXT(struct log_backup, data), .required = true},
    OPTION_TABLE(backup_output_options),
    OPTION_TABLE_IN(struct log_backup, groups, folder_groups_options),
    {0},
};

static int print_summary(const struct log_backup *backup)
{
    const struct recovery *found = &backup->log.offline.found;
    const struct backup_writer *writer = &backup->log.writer;
    char size[UNITS_TEXT_BYTES];
    if (!recover_is_whole(found)) {
        fprintf(stderr, "thole: records from offset %" PRIu64 " on are left out: %s\n",
                writer->end_offset, found->what);
    }
    if (!backup->flags.json) {
        fprintf(stderr,
                "copied %" PRIu64 " records of node %u, offsets %" PRIu64 " to before %" PRIu64
                ", %s; the last %" PRIu64 " of them are not known to be committed\n",
                writer->record_count, found->node, found->start.offset, writer->end_offset,
                units_format_size(writer->file_bytes, size), backup->log.uncommitted_count);
        state_report_print_copied(&backup->log.state, stderr);
        return 0;
    }
    json_t *object = output_object((struct output_member[]){
        {"cluster", output_id(found->cluster)},
        {"node", output_number(found->node)},
        {"first_offset", output_number(found->start.offset)},
        {"end_offset", output_number(writer->end_offset)},
        {"records", output_number(writer->record_count)},
        {"records_uncommitted", output_number(backup->log.uncommitted_count)},
        {"payload_bytes", output_number(writer->payload_bytes)},
        {"file_bytes", output_number(writer->file_bytes)},
        {"whole", json_boolean(recover_is_whole(found))},
        {"file", output_path(backup->flags.path)},
        {0},
    });
    state_report_add(&backup->log.state, object);
    return output_print_json(object, JSON_INDENT(2));
}

static int back_up_group(void *arguments)
{
    struct log_backup *backup = arguments;
    struct fault fault = {0};
    backup->log.keeps_state = !backup->flags.drops_state;
    backup->log.replaces = backup->flags.replace;
    backup->data = group_logs_enter(backup->data);
    if (folder_groups_check(&backup->groups, backup->data, &fault) != 0 ||
        backup_log_open(&backup->log, backup->data, backup->flags.path, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = 0;
    if (backup_log_finish(&backup->log, &fault) == 0) {
        code = print_summary(backup);
    }
    if (code == 0 && !recover_is_whole(&backup->log.offline.found)) {
        code = FAULT_FAILED;
    }
    return backup_log_close(&backup->log, &fault) != 0 ? command_fail(&fault) : code;
}

static int log_backup_run(void *arguments)
{
    struct log_backup *backup = arguments;
    struct fault fault = {0};
    if (folder_groups_find(&backup->groups, backup->data, &fault) != 0) {
        return command_fail(&fault);
    }
    int code =
        backup_each_group(&backup->flags, sizeof *backup, backup->groups.count, back_up_group);
    return folder_groups_report(&backup->groups, backup->flags.json ? nullptr : stderr, code);
}

const struct command command_log_backup = {
    .name = "log backup",
    .summary = "Copy all records of a stopped node's log to one file",
    .usage = "DATA",
    .help =
        "Copy all records in the log of a stopped node to one file, including the last ones, "
        "which may not be committed, and the sessions, positions and tokens at the last one. "
        "`thole restore` creates a new cluster from it. This is for "
        "the last remaining log of a cluster; while the cluster runs, use `thole backup`. Of a "
        "damaged log the records before the damage are copied. If DATA holds several groups, group "
        "G goes to FILE.G."
        "\vExit codes: 0 copied; 1 the log is damaged, and the records before the damage are "
        "copied; 3 DATA is not a log, lacks a group or is open in a running node, or FILE cannot "
        "be written or "
        "holds a backup that reaches further.\n\n"
        "Example:\n  thole log backup n1 --output cluster.bak",
    .options = log_backup_options,
    .arguments = &(struct log_backup){.flags = {0}},
    .check = backup_check_flags,
    .run = log_backup_run,
};
