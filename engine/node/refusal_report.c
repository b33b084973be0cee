/* refusal_report.c: see refusal_report.h. */
#include "engine/node/refusal_report.h"

#include <inttypes.h>

static const char *const texts[REFUSAL_KINDS] = {
    [REFUSAL_UNKNOWN_KEY] = "a key that its key file lacks",
    [REFUSAL_NO_KEY] = "a sender without a key",
    [REFUSAL_NO_ROOM] = "an append or a new session name for lack of room",
};

static void report_room(struct refusal_report *report, bool is_full, uint64_t now_ns)
{
    if (is_full && !report->printed.is_full && now_ns >= report->full_due_ns) {
        report->printed.is_full = true;
        report->full_due_ns = now_ns + FULL_REPORT_INTERVAL_NS;
        fprintf(
            report->out,
            "node %u refuses appends: the log is full. `thole trim` or `thole log resize` makes "
            "room, and `thole check` has the details\n",
            report->self);
    } else if (!is_full && report->printed.is_full) {
        report->printed.is_full = false;
        fprintf(report->out, "node %u accepts appends again: the log has room\n", report->self);
    }
}

void refusal_report_update(struct refusal_report *report,
                           const struct refusal_sample *sample,
                           uint64_t now_ns)
{
    uint64_t *printed = report->printed.counts;
    if (sample->leads) {
        report_room(report, sample->is_full, now_ns);
    }
    if (sample->is_full || report->was_full) { /* The full log explains these refusals. */
        printed[REFUSAL_NO_ROOM] = sample->counts[REFUSAL_NO_ROOM];
    }
    report->was_full = sample->is_full;
    for (uint32_t kind = 0; kind < REFUSAL_KINDS; kind++) {
        uint64_t count = sample->counts[kind] - printed[kind];
        if (count > 0 && now_ns >= report->due_ns[kind]) {
            printed[kind] += count;
            report->due_ns[kind] = now_ns + REFUSAL_REPORT_INTERVAL_NS;
            fprintf(report->out, "node %u has refused %s (%" PRIu64 " time%s)\n", report->self,
                    texts[kind], count, count == 1 ? "" : "s");
        }
    }
}
