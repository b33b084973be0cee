/* cmd_log_backup.c: `thole log backup`: copy every record of a stopped node to one file. */
#include "engine/tools/backup/backup_log.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include "engine/base/text/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct log_backup {
    const char *data; /* Folder or device of the log. */
    const char *path; /* Of the backup. */
    bool replace;
    bool json;
    struct backup_log log;
};

enum { KEY_REPLACE = 256 };

static const struct argp_option log_backup_options[] = {
    {"output", 'o', "FILE", 0, "Write to this file, - for stdout (-)", 0},
    {"replace", KEY_REPLACE, NULL, 0,
     "Replace FILE even if it holds a backup that reaches further, or one of another cluster", 0},
    {"json", 'j', NULL, 0, "Print a summary as one JSON object; needs --output FILE", 0},
    {0},
};

static error_t log_backup_parse(int key, char *value, struct argp_state *state)
{
    struct log_backup *backup = state->input;
    switch (key) {
    case 'o':
        backup->path = value;
        return 0;
    case KEY_REPLACE:
        backup->replace = true;
        return 0;
    case 'j':
        backup->json = true;
        return 0;
    case ARGP_KEY_ARG:
        if (backup->data != NULL) {
            argp_error(state, "`%s`: one argument too many", value);
        }
        backup->data = value;
        return 0;
    case ARGP_KEY_END:
        if (backup->data == NULL) {
            argp_error(state, "DATA is missing: the folder or block device of a log");
        }
        if (backup->json && strcmp(backup->path, "-") == 0) {
            argp_error(state,
                       "--json: the backup goes to stdout; write it to a file with --output FILE");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp log_backup_argp = {
    .options = log_backup_options,
    .parser = log_backup_parse,
    .args_doc = "DATA",
    .doc = "Copy all records in the log of a stopped node to one file, including the last ones, "
           "which may not be committed. `thole restore` creates a new cluster from it. This is for "
           "the last remaining log of a cluster; while the cluster runs, use `thole backup`. Of a "
           "damaged log the records before the damage are copied."
           "\vExit codes: 0 copied; 1 the log is damaged, and the records before the damage are "
           "copied; 3 DATA is not a log or is open in a running node, or FILE cannot be written or "
           "holds a backup that reaches further.\n\n"
           "Example:\n  thole log backup n1 --output cluster.bak",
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
    if (!backup->json) {
        fprintf(stderr,
                "copied %" PRIu64 " records of node %u, offsets %" PRIu64 " to before %" PRIu64
                ", %s; the last %" PRIu64 " of them are not known to be committed\n",
                writer->record_count, found->node, found->start.offset, writer->end_offset,
                units_format_size(writer->file_bytes, size), backup->log.uncommitted_count);
        return 0;
    }
    return payload_print_json(
        json_pack("{s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b, s:o}", "cluster",
                  payload_id(found->cluster), "node", (json_int_t)found->node, "first_offset",
                  (json_int_t)found->start.offset, "end_offset", (json_int_t)writer->end_offset,
                  "records", (json_int_t)writer->record_count, "records_uncommitted",
                  (json_int_t)backup->log.uncommitted_count, "payload_bytes",
                  (json_int_t)writer->payload_bytes, "file_bytes", (json_int_t)writer->file_bytes,
                  "whole", recover_is_whole(found), "file", payload_path(backup->path)),
        JSON_INDENT(2));
}

static int log_backup_run(int argc, char **argv)
{
    static struct log_backup backup = {.path = "-"};
    struct fault fault = {0};
    command_parse_arguments(&log_backup_argp, argc, argv, &backup);
    if (backup_log_open(&backup.log, backup.data, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = backup_log_copy(&backup.log, backup.path, backup.replace, &fault);
    if (code == 0) {
        code = print_summary(&backup);
    }
    if (code == 0 && !recover_is_whole(&backup.log.offline.found)) {
        code = FAULT_FAILED;
    }
    code = offline_close(&backup.log.offline, code, &fault);
    return fault.code != 0 ? command_fail(&fault) : code;
}

const struct command command_log_backup = {
    .name = "log backup",
    .summary = "Copy all records of a stopped node's log to one file",
    .argp = &log_backup_argp,
    .run_argv = log_backup_run,
};
