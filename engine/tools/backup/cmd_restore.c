/* cmd_restore.c: `thole restore`: create the logs of a new cluster from a backup. */
#include "engine/tools/backup/restore_nodes.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

static const struct argp_option restore_options[] = {
    {"config", 'c', "FILE", 0, "The new cluster's configuration, with an `id` of its own", 0},
    {"node", RESTORE_KEY_NODE, "N", 0, "Create only the log of this node (of all nodes)", 0},
    {"restore-id", RESTORE_KEY_ID, "ID", 0,
     "Continue the restore that printed this id, on another machine or after an interruption (a "
     "new restore)",
     0},
    {"json", 'j', NULL, 0, "Print a summary as one JSON object", 0},
    {0},
};

static error_t restore_parse(int key, char *value, struct argp_state *state)
{
    struct restore_arguments *arguments = state->input;
    switch (key) {
    case ARGP_KEY_ARG:
        if (arguments->backup_path != NULL) {
            return command_parse_config(key, value, state, &arguments->path);
        }
        arguments->backup_path = value;
        return 0;
    case ARGP_KEY_END:
        if (arguments->backup_path == NULL) {
            argp_error(state, "BACKUP is missing: a file that `thole backup` wrote");
        }
        return command_parse_config(key, value, state, &arguments->path);
    default:
        return restore_parse_option(key, value, state, arguments);
    }
}

static const struct argp restore_argp = {
    .options = restore_options,
    .parser = restore_parse,
    .args_doc = "[-c FILE] BACKUP",
    .doc =
        "Create the logs of a new cluster from a backup, with every record at its offset. The "
        "nodes must not run. The whole backup is checked before anything is written. If the nodes "
        "have machines of their own, run this on each with --node, the same backup and the same "
        "configuration; the first run prints a restore id that the others need. A log gets its "
        "name when it is complete. After an interruption run this again with the id: complete logs "
        "stay. Without the id it is another restore, and its nodes ignore those of the first."
        "\vExit codes: 0 restored; 1 the backup is damaged; 2 the configuration has the `id` of "
        "the cluster in the backup, or --restore-id belongs to another backup or configuration; 3 "
        "a data folder is not empty, or too small.\n\n"
        "Example:\n  thole restore -c new.ini cluster.bak",
};

static int restore_run(int argc, char **argv)
{
    struct restore_arguments arguments = {0};
    static struct config config;   /* Large. */
    static struct restore restore; /* Large. */
    struct fault fault = {0};
    command_parse_arguments(&restore_argp, argc, argv, &arguments);
    if (restore_load_config(&config, &arguments, &fault) != 0) {
        return command_fail(&fault);
    }
    json_t *summary = restore_nodes(&restore, &config, &arguments, &fault);
    if (summary == NULL) {
        return command_fail(&fault);
    }
    if (arguments.json) {
        return payload_print_json(summary, JSON_INDENT(2));
    }
    json_decref(summary);
    return 0;
}

const struct command command_restore = {
    .name = "restore",
    .summary = "Create a new cluster's logs from a backup",
    .argp = &restore_argp,
    .run_argv = restore_run,
};
