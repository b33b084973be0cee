/* state_report.c: see state_report.h. */
#include "engine/tools/backup/state_report.h"

#include "engine/base/restore_mark.h"
#include "engine/tools/common/json_output.h"

static const char kept_advice[] =
    "  - Let each named writer repeat its records with their old numbers, as\n"
    "    `thole append --session NAME --first 1` does. The cluster appends only those that it\n"
    "    lacks. A writer without a name appends again what it repeats.\n"
    "  - The next number of a session may have gone back. A program that only asks for that "
    "number\n"
    "    repeats nothing, so no check notices if it skips lost records. Before you start it, "
    "compare\n"
    "    `thole sessions` with what it has appended.\n"
    "  - All locks are free. A fencing token that was issued after the last record can repeat.\n";

static const char lost_advice[] =
    "  - A named writer is refused if it repeats restored records, or continues its own numbers.\n"
    "    Find its last record with `thole tail`, and append only the later ones, without --first.\n"
    "    `thole sessions --end " RESTORE_MARK_NAME "` ends that check for all writers.\n"
    "  - Readers have no positions, so a trim does not wait for them. Store each one with\n"
    "    `thole position`.\n"
    "  - Fencing tokens begin at 1. Reset the highest token that their receivers remember.\n";

static const char archive_advice[] =
    "  - An archiver needs a new folder, and holds the retention only from its first run on.\n";

/* Several groups share one copy of each advice. */
static void advise(const char *advice, bool *is_printed, FILE *out)
{
    if (!*is_printed) {
        (void)fputs(advice, out);
    }
    *is_printed = true;
}

void state_report_print(const struct backup_state_header *state, FILE *out)
{
    static bool has_printed_kept;
    static bool has_printed_lost;
    static bool has_printed_archive;
    if (!backup_state_is_known(state)) {
        fprintf(out, "The new log has no sessions, positions or locks of the old one.\n");
        advise(lost_advice, &has_printed_lost, out);
        advise(archive_advice, &has_printed_archive, out);
        return;
    }
    fprintf(out, "Kept %u named session%s and %u position%s of readers, as at the last record.\n",
            state->session_count, state->session_count == 1 ? "" : "s", state->position_count,
            state->position_count == 1 ? "" : "s");
    advise(kept_advice, &has_printed_kept, out);
    advise(archive_advice, &has_printed_archive, out);
    if (state->is_partial != 0) {
        fprintf(out, "The old log may lack sessions, positions and locks from before its first "
                     "record.\n`thole sessions` and `thole position` list those that it had. For "
                     "the others:\n");
        (void)fputs(lost_advice, out);
    }
}

void state_report_print_copied(const struct backup_state_header *state, FILE *out)
{
    if (!backup_state_is_known(state)) {
        fprintf(out, "it lacks the sessions, positions and tokens of its log\n");
        return;
    }
    fprintf(out, "it has %u named session%s and %u position%s%s\n", state->session_count,
            state->session_count == 1 ? "" : "s", state->position_count,
            state->position_count == 1 ? "" : "s",
            state->is_partial != 0 ? "; the log may lack older ones" : "");
}

void state_report_add(const struct backup_state_header *state, json_t *summary)
{
    const char *extent = state->is_partial != 0 ? "partial" : "whole";
    json_object_set_new(summary, "state",
                        json_string(backup_state_is_known(state) ? extent : "none"));
    json_object_set_new(summary, "sessions", output_number(state->session_count));
    json_object_set_new(summary, "positions", output_number(state->position_count));
}
