/* demo_answer.c: the end of the demo's report: its result in plain words, and the next command. */
#define _GNU_SOURCE /* program_invocation_name */
#include "bench/result/result.h"

#include "engine/base/text/units.h"

#include <errno.h>

static void print_times(const struct histogram *latency, FILE *out)
{
    char time[UNITS_TEXT_BYTES];
    fprintf(out, "%s at p50", units_format_duration(histogram_percentile(latency, 50), time));
    if (histogram_supports(latency, 99)) {
        fprintf(out, " and %s at p99",
                units_format_duration(histogram_percentile(latency, 99), time));
    }
}

static void print_commit(const struct result *result, FILE *out)
{
    const struct histogram *floor = result->floors.commit;
    fputs(result->config.durable ? "A durable commit took " : "A commit in memory took ", out);
    print_times(result->response, out);
    if (floor == nullptr || !histogram_supports(floor, 50) || result_beats_floor(result)) {
        fputs("; this run has no valid floor.\n", out);
        return;
    }
    fputs("; the machine's floor is ", out);
    print_times(floor, out);
    fputs(".\n", out);
}

/* Return what to make of the tail; nullptr: it is the engine's. */
static const char *tail_advice(const struct result *result)
{
    if (result->tail.stall == STAGES_DISK_OR_NODE) {
        return "That tail is a stall of the disk or a pause: repeat on an idle machine.";
    }
    if (result->tail.stall == STAGES_DISK) {
        return "That tail is a stall of the disk, not the engine's work: repeat on an idle disk.";
    }
    if (result->latency_why[0] == '\0') {
        return nullptr;
    }
    if (result->warmup_too_short) {
        return "These times are too high, because the machine was cold: give a longer --warmup.";
    }
    if (!histogram_supports(result->response, 99)) {
        return "The records are too few to judge the tail: raise --rate or --duration.";
    }
    return result_includes_pauses(result, 50)
               ? "These times include pauses, and say little of thole: repeat on an idle machine."
               : "The median holds, but the tail includes pauses: repeat on an idle machine.";
}

void result_print_demo_answer(const struct result *result, FILE *out)
{
    if (result->reason_count == 0 && histogram_supports(result->response, 50)) {
        print_commit(result, out);
    }
    if (result->reason_count == 0) {
        result_print_text(out, "", tail_advice(result), "\n");
    } else if (result_is_overloaded(result)) {
        fputs("This machine did not keep the rate, so the times above are those of a growing "
              "queue.\n",
              out);
    } else {
        return;
    }
    result_print_text(out, "Next, find the highest rate: ", program_invocation_name,
                      " bench sweep\n");
}
