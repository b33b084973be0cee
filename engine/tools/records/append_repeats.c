/* append_repeats.c: warns of repeated lines of `thole append` that differ from the log, or that
 * could not be compared with it. */
#include "engine/tools/records/append.h"

#include <inttypes.h>
#include <stdio.h>

static void warn_different(const struct append *append, const struct repeat_tally *tally)
{
    char text[REPEAT_DIFFERENCE_BYTES];
    const bool is_one = tally->different_count == 1;
    thole_explain_difference(&tally->difference, text);
    fprintf(stderr,
            "thole: warning: line %" PRIu64 " %s. In all, %" PRIu64 " repeated line%s not "
            "appended. The lines from the number %" PRIu64 " on, if there are any, are appended as "
            "usual.%s\n",
            append->different_line, text, tally->different_count,
            is_one ? " differs, and is" : "s differ, and are",
            writer_first_sequence(thole_writer(append->client)),
            append->accepts_differences
                ? ""
                : " If the differing lines are new, append only them again, without --first. With "
                  "--check-repeats a difference stops the command");
}

static void warn_uncompared(const struct append *append, const struct repeat_tally *tally)
{
    fprintf(stderr,
            "thole: warning: %" PRIu64 " repeated line%s not compared with the log, because %s. "
            "The first is line %" PRIu64 ". The log may never have had these lines\n",
            tally->uncompared_count, tally->uncompared_count == 1 ? " was" : "s were",
            append->accepts_differences
                ? "the log is trimmed, or a recovered line before them differs"
                : "the log is trimmed",
            append->uncompared_line);
}

void append_watch_repeats(struct append *append, bool ends)
{
    if (append->has_warned) {
        return;
    }
    const struct repeat_tally *tally = thole_repeat_tally(append->client);
    const struct writer *writer = thole_writer(append->client);
    if (tally->different_count > 0 && append->different_line == 0) {
        append->different_line = append_line_of_sequence(append, tally->difference.sequence);
    }
    if (tally->uncompared_count > 0 && append->uncompared_line == 0) {
        append->uncompared_line = append_line_of_sequence(append, tally->uncompared_sequence);
    }
    if (!ends && (writer_state(writer) != WRITER_OPEN || writer_holds_repeats(writer))) {
        return;
    }
    append->has_warned = true;
    if (tally->different_count > 0 && writer_state(writer) != WRITER_DIFFERS) {
        warn_different(append, tally);
    }
    if (tally->uncompared_count > 0 && append_has_repeat_flag(append)) {
        warn_uncompared(append, tally);
    }
    if (tally->damaged_sequence != 0) {
        fprintf(stderr,
                "thole: warning: the repeated lines from line %" PRIu64 " on were not compared "
                "with the log, because no node has sent their records. See `thole check`\n",
                append_line_of_sequence(append, tally->damaged_sequence));
    }
}
