/* cmd_restore.c: `thole restore`: create the logs of a new cluster from a backup. */
#include "engine/tools/backup/restore_groups.h"
#include "engine/tools/backup/state_report.h"
#include "engine/tools/cluster/first_keys.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"

static const struct option_row restore_options[] = {
    {nullptr, "BACKUP", "a file that `thole backup`, `thole log backup` or `thole recover` wrote",
     OPTION_TEXT(struct restore_arguments, backup_path), .required = true},
    {"restore-id", "ID",
     "Continue the restore that printed this id, on another machine or after an interruption (a "
     "new restore)",
     OPTION_READ(struct restore_arguments, id, restore_read_id)},
    {"accept-partial", nullptr,
     "Restore several groups although a file is missing, or the files are of different runs. A "
     "group without a file begins empty",
     OPTION_SWITCH(struct restore_arguments, accepts_partial)},
    OPTION_TABLE(restore_flags),
    {0},
};

static int restore_group(void *context)
{
    const struct restore_arguments *arguments = context;
    static struct config config;   /* Large. */
    static struct restore restore; /* Large. */
    struct fault fault = {0};
    if (restore_load_config(&config, arguments, &fault) != 0) {
        return command_fail(&fault);
    }
    json_t *summary = restore_nodes(&restore, &config, arguments, &fault);
    if (summary == nullptr) {
        return command_fail(&fault);
    }
    state_report_print(&restore.state, stderr);
    if (arguments->json) {
        state_report_add(&restore.state, summary);
        return output_print_json(summary, JSON_INDENT(2));
    }
    json_decref(summary);
    return 0;
}

static int restore_run(void *arguments)
{
    return restore_groups(&(struct restore_job){arguments, restore_group, arguments,
                                                sizeof(struct restore_arguments)});
}

const struct command command_restore = {
    .name = "restore",
    .summary = "Create a new cluster's logs from a backup",
    .usage = "[-c FILE] BACKUP",
    .help =
        "Create the logs of a new cluster from a backup, with every record at its offset, and with "
        "the backup's sessions, positions and tokens. The "
        "nodes must not run. The whole backup is checked before anything is written. If the nodes "
        "have machines of their own, run this on each with --node, the same backup and the same "
        "configuration; the first run prints a restore id that the others need. A log gets its "
        "name when it is complete. After an interruption run this again with the id: complete logs "
        "stay. Without the id it is another restore, and its nodes ignore those of the first. With "
        "several groups it reads group G from BACKUP.G, and requires all files of one run. To "
        "restore "
        "from an archive, or to begin or end at an offset or a time, first cut out a backup with "
        "`thole archive read --output`.\n\n" FIRST_KEYS_HELP
        "\vExit codes: 0 restored; 1 the backup is damaged; 2 the configuration has the `id` of "
        "the cluster in the backup, --restore-id belongs to another backup or configuration, or "
        "the files are of different runs or more groups; 3 a file is missing, or a data folder is "
        "not empty or too small.\n\n"
        "Example:\n  thole restore -c new.ini cluster.bak",
    .options = restore_options,
    .arguments = &(struct restore_arguments){0},
    .run = restore_run,
};
