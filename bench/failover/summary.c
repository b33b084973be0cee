/* summary.c: see summary.h. */
#include "bench/failover/summary.h"

#include "bench/ports/ports.h"
#include "bench/result/statistics.h"
#include "engine/base/min_max.h"
#include "engine/base/text/units.h"
#include "engine/base/time/units.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"

#include <inttypes.h>

constexpr uint32_t ERRORS_TEXT_BYTES = 192;

/* Of all repetitions together. The times are 0 if there is none. */
struct totals {
    uint64_t best_ns;
    uint64_t median_ns;
    uint64_t worst_ns;
    struct spread tail_ns;
    uint64_t bound_ns;
    uint64_t acked;
    struct verify_result errors;
    const struct failover_repetition *unfinished; /* nullptr: none. It has `acked` and an outage. */
    bool ended_above_bound;                       /* Its outage is longer than the bound. */
    bool is_bound_met;
    bool is_bound_unknown; /* Only with pauses of the machine are the outages above it. */
    struct pauses_sum pauses;
    uint32_t paused_count;    /* Repetitions whose times include pauses. */
    struct spread outside_ns; /* Of the outages outside pauses. */
};

static bool includes_pauses(const struct failover_repetition *repetition)
{
    return pauses_are_included((double)repetition->outage.length_ns,
                               (double)repetition->outage_outside_ns) ||
           pauses_are_included((double)repetition->tail_ns, (double)repetition->tail_outside_ns);
}

static void add_pauses(struct totals *totals, const struct failover_repetition *repetition)
{
    totals->pauses.count += repetition->pauses.count;
    totals->pauses.total_ns += repetition->pauses.total_ns;
    totals->pauses.measured_ns += repetition->pauses.measured_ns;
    totals->pauses.longest_ns = max_u64(repetition->pauses.longest_ns, totals->pauses.longest_ns);
    totals->paused_count += includes_pauses(repetition);
}

static struct totals totals_of(const struct summary *summary)
{
    struct totals totals = {.bound_ns = OUTAGE_BOUND * summary->config->nodes.election_max_ns};
    double lengths_ns[FAILOVER_REPETITIONS_MAX];
    double tails_ns[FAILOVER_REPETITIONS_MAX];
    double outside_ns[FAILOVER_REPETITIONS_MAX];
    uint32_t count = summary->count;
    for (uint32_t i = 0; i < count; i++) {
        const struct failover_repetition *repetition = &summary->repetitions[i];
        lengths_ns[i] = (double)repetition->outage.length_ns;
        tails_ns[i] = (double)repetition->tail_ns;
        outside_ns[i] = (double)repetition->outage_outside_ns;
        add_pauses(&totals, repetition);
        totals.acked += repetition->acked;
        ledger_errors_add(&totals.errors, &repetition->errors);
    }
    bool misses_outside = false; /* The bound. */
    if (count > 0) {
        totals.outside_ns = spread_of(outside_ns, count);
        misses_outside = totals.outside_ns.median > (double)totals.bound_ns;
        struct spread spread = spread_of(lengths_ns, count);
        totals.tail_ns = spread_of(tails_ns, count);
        totals.best_ns = (uint64_t)spread.min;
        totals.median_ns = (uint64_t)spread.median;
        totals.worst_ns = (uint64_t)spread.max;
    }
    if (summary->failure.code != 0 && count < summary->config->repetition_count) {
        totals.unfinished = &summary->repetitions[count];
        uint64_t length_ns = totals.unfinished->outage.length_ns;
        totals.worst_ns = max_u64(length_ns, totals.worst_ns);
        totals.ended_above_bound = length_ns > totals.bound_ns;
        misses_outside |= totals.unfinished->outage_outside_ns > totals.bound_ns;
        add_pauses(&totals, totals.unfinished);
    }
    totals.is_bound_met = totals.median_ns <= totals.bound_ns && !totals.ended_above_bound;
    totals.is_bound_unknown = !totals.is_bound_met && !misses_outside;
    return totals;
}

int summary_code(const struct summary *summary)
{
    struct totals totals = totals_of(summary);
    return verify_has_bad_records(&totals.errors) ? FAULT_FAILED : summary->failure.code;
}

static double in_timeouts(const struct summary *summary, uint64_t time_ns)
{
    return (double)time_ns / (double)summary->config->nodes.election_max_ns;
}

static const char *errors_text(const struct verify_result *errors, char text[ERRORS_TEXT_BYTES])
{
    (void)snprintf(text, ERRORS_TEXT_BYTES,
                   "%" PRIu64 " lost, %" PRIu64 " duplicated, %" PRIu64 " out of order, %" PRIu64
                   " moved, %" PRIu64 " damaged",
                   errors->lost, errors->duplicated, errors->out_of_order, errors->moved,
                   errors->damaged);
    return text;
}

/* ---- The report. ---- */

void summary_print_head(const struct summary *summary, FILE *out)
{
    static const char *const faults[] = {"killed", "paused", "cut off", "restarted",
                                         "hit by --fault-command"};
    const struct failover_config *config = summary->config;
    char text[3][UNITS_TEXT_BYTES];
    if (config->kind == FAILOVER_COMMAND) {
        fprintf(out, "%u running nodes, %s", config->nodes.node_count,
                config->nodes.durable ? "durable" : "NOT DURABLE");
    } else {
        fprintf(out, "%u durable nodes over udp (MTU %u)", config->nodes.node_count,
                ports_loopback_mtu());
    }
    fprintf(out, ", %s, election %s-%s, heartbeat %s\n", config->frames,
            units_exact_duration(config->nodes.election_min_ns, text[0]),
            units_exact_duration(config->nodes.election_max_ns, text[1]),
            units_exact_duration(config->nodes.heartbeat_ns, text[2]));
    fprintf(out, "%" PRIu64 " records/s of %u bytes; the leader is %s after %s\n\n",
            config->load.rate_per_s, config->load.record_bytes, faults[config->kind],
            units_exact_duration(config->at_ns, text[0]));
    fprintf(out, "%-10s  %15s  %8s  %11s  %6s  %5s  %9s  %s\n", "repetition", "without commits",
            "timeouts", "tail waits", "leader", "terms", "records", "logs");
    (void)fflush(out);
}

static void print_time(const struct summary *summary, const char *name, uint64_t time_ns, FILE *out)
{
    fprintf(out, "%10s  %12.1f ms  %8.2f", name, (double)time_ns / NS_PER_MS,
            in_timeouts(summary, time_ns));
}

static void print_tail(double time_ns, FILE *out)
{
    fprintf(out, "  %8.1f ms", time_ns / NS_PER_MS);
}

void summary_print_last_row(const struct summary *summary, FILE *out)
{
    ASSERT(summary->count > 0);
    const struct failover_repetition *last = &summary->repetitions[summary->count - 1];
    char text[ERRORS_TEXT_BYTES];
    (void)snprintf(text, sizeof text, "%u", summary->count);
    print_time(summary, text, last->outage.length_ns, out);
    print_tail((double)last->tail_ns, out);
    fprintf(out, "  %u -> %u  %5" PRIu64 "  %9" PRIu64 "  %s\n", last->old_leader, last->new_leader,
            last->new_term - last->old_term, last->acked,
            verify_has_bad_records(&last->errors) ? errors_text(&last->errors, text) : "correct");
    if (last->outage.length_ns > last->failover_ns) {
        fprintf(out,
                "%12sthis outage began at %+.1f ms from the fault; the failover took %.1f ms\n", "",
                (double)last->outage.start_ns / NS_PER_MS, (double)last->failover_ns / NS_PER_MS);
    }
    if (includes_pauses(last)) {
        fprintf(out,
                "%12sthe machine paused; outside pauses %.1f ms without commits, and the tail "
                "waits %.1f ms\n",
                "", (double)last->outage_outside_ns / NS_PER_MS,
                (double)last->tail_outside_ns / NS_PER_MS);
    }
    (void)fflush(out);
}

static void print_verdicts(const struct summary *summary, const struct totals *totals, FILE *out)
{
    const struct pauses_sum *pauses = &totals->pauses;
    char text[UNITS_TEXT_BYTES];
    if (pauses->count == 0) {
        fputs("pauses of the machine: none that held up the client\n", out);
    } else {
        fprintf(out, "pauses of the machine: %" PRIu64 ", longest %.1f ms, %.1f %% of the time\n",
                pauses->count, (double)pauses->longest_ns / NS_PER_MS, 100 * pauses_share(pauses));
    }
    if (totals->paused_count == 0) {
        fputs("TIMES: TRUSTED\n", out);
    } else {
        fprintf(out,
                "TIMES: NOT TRUSTED: pauses are in %u of %u repetitions; outside pauses the median "
                "is %.1f ms, and the worst %.1f ms\n",
                totals->paused_count, summary->count + (totals->unfinished != nullptr),
                totals->outside_ns.median / NS_PER_MS, totals->outside_ns.max / NS_PER_MS);
    }
    bool met = totals->is_bound_met;
    fprintf(out, "BOUND: %s the %s is %s %u times the longest election timeout of %s\n",
            met                        ? "MET:"
            : totals->is_bound_unknown ? "UNKNOWN: only with pauses"
                                       : "NOT MET:",
            totals->ended_above_bound ? "last outage" : "median", met ? "at most" : "more than",
            OUTAGE_BOUND, units_exact_duration(summary->config->nodes.election_max_ns, text));
}

void summary_print_end(const struct summary *summary, FILE *out)
{
    struct totals totals = totals_of(summary);
    char text[ERRORS_TEXT_BYTES];
    if (totals.unfinished != nullptr) {
        print_time(summary, "unfinished", totals.unfinished->outage.length_ns, out);
        fprintf(out, "  or more; %" PRIu64 " records, not verified\n", totals.unfinished->acked);
    }
    if (summary->count > 0) {
        print_time(summary, "median", totals.median_ns, out);
        print_tail(totals.tail_ns.median, out);
        fputc('\n', out);
        print_time(summary, "worst", totals.worst_ns, out);
        print_tail(totals.tail_ns.max, out);
        fprintf(out, "\n\n%" PRIu64 " acknowledged records, read back from each of %u nodes:\n",
                totals.acked, summary->config->nodes.node_count);
        fprintf(out, "  %s\n", errors_text(&totals.errors, text));
        print_verdicts(summary, &totals, out);
    }
    if (verify_has_bad_records(&totals.errors)) {
        fprintf(out, "RESULT: INVALID: the logs differ from the acknowledgements\n");
    } else if (summary->failure.code != 0) {
        fprintf(out, "RESULT: INVALID: the run ended after %u of %u repetitions\n", summary->count,
                summary->config->repetition_count);
    } else {
        fprintf(out, "RESULT: VALID\n");
    }
}

/* ---- The JSON object. ---- */

static json_t *config_json(const struct failover_config *config)
{
    bool is_users = config->kind == FAILOVER_COMMAND;
    return output_object((struct output_member[]){
        {"command", json_string("bench failover")},
        {"fault", json_string(is_users ? "command" : failover_kind_names[config->kind])},
        {"durable", json_boolean(config->nodes.durable)},
        {"file", output_path(config->load.path)},
        {"fault_command", output_path(config->fault_command)},
        {"heal_command", output_path(config->heal_command)},
        {"group", output_number(config->load.group)},
        {"at_ns", output_number(config->at_ns)},
        {"repeat", output_number(config->repetition_count)},
        {"nodes", output_number(config->nodes.node_count)},
        {"mtu", output_number_if(!is_users, ports_loopback_mtu())},
        {"frames", json_string(config->frames)},
        {"idle", is_users ? json_null() : json_string(idle_mode_names[config->nodes.idle])},
        {"target_version", is_users ? result_printable(config->versions)
                                    : json_sprintf("%s (%s)", build_version, build_commit)},
        {"rate_per_s", output_number(config->load.rate_per_s)},
        {"size_bytes", output_number(config->load.record_bytes)},
        {"election_min_ns", output_number(config->nodes.election_min_ns)},
        {"election_max_ns", output_number(config->nodes.election_max_ns)},
        {"heartbeat_ns", output_number(config->nodes.heartbeat_ns)},
        {"log_bytes", output_number(config->nodes.log_bytes)},
        {"seed", output_number(config->load.seed)},
        {0},
    });
}

static json_t *verify_json(uint64_t acked, const struct verify_result *errors)
{
    return output_object((struct output_member[]){
        {"acked", output_number(acked)},
        {"lost", output_number(errors->lost)},
        {"duplicated", output_number(errors->duplicated)},
        {"out_of_order", output_number(errors->out_of_order)},
        {"moved", output_number(errors->moved)},
        {"damaged", output_number(errors->damaged)},
        {0},
    });
}

static json_t *timeline_json(const struct outage_timeline *timeline)
{
    json_t *acked = json_array();
    for (uint32_t i = 0; i < timeline->step_count; i++) {
        json_array_append_new(acked, json_integer((json_int_t)timeline->acked[i]));
    }
    return json_pack("{s:I, s:I, s:o}", "start_ns", (json_int_t)timeline->start_ns, "step_ns",
                     (json_int_t)timeline->step_ns, "acked", acked);
}

static json_t *repetition_json(const struct failover_repetition *repetition, bool is_cut)
{
    return output_object((struct output_member[]){
        {"outage_ns", output_number(repetition->outage.length_ns)},
        {"outage_start_ns", json_integer(repetition->outage.start_ns)},
        {"failover_ns", output_number(repetition->failover_ns)},
        {"tail_outage_ns", output_number(repetition->tail_ns)},
        {"outage_outside_pauses_ns", output_number(repetition->outage_outside_ns)},
        {"tail_outage_outside_pauses_ns", output_number(repetition->tail_outside_ns)},
        {"times_trusted", json_boolean(!includes_pauses(repetition))},
        {"pauses", result_pauses_json(&repetition->pauses)},
        {"old_leader", output_number(repetition->old_leader)},
        {"new_leader", output_number(repetition->new_leader)},
        {"old_term", output_number(repetition->old_term)},
        {"new_term", output_number(repetition->new_term)},
        {"datagrams_dropped", output_number_if(is_cut, repetition->dropped)},
        {"verify", verify_json(repetition->acked, &repetition->errors)},
        {0},
    });
}

static json_t *reasons_json(const struct summary *summary, const struct totals *totals)
{
    json_t *reasons = json_array();
    char text[ERRORS_TEXT_BYTES];
    if (verify_has_bad_records(&totals->errors)) {
        json_array_append_new(reasons, json_string(errors_text(&totals->errors, text)));
    }
    if (summary->failure.code != 0) {
        json_t *why =
            json_string(summary->failure.text); /* nullptr if a path in it is not UTF-8. */
        json_array_append_new(reasons, why != nullptr ? why : json_string("the run ended early"));
    }
    return reasons;
}

static json_t *times_json(const struct spread *times_ns)
{
    return times_ns->count == 0
               ? json_null()
               : json_pack("{s:I, s:I, s:I}", "best", (json_int_t)times_ns->min, "median",
                           (json_int_t)times_ns->median, "worst", (json_int_t)times_ns->max);
}

json_t *summary_json(const struct summary *summary, bool with_timelines)
{
    struct totals totals = totals_of(summary);
    json_t *repetitions = json_array();
    for (uint32_t i = 0; i < summary->count; i++) {
        const struct failover_repetition *repetition = &summary->repetitions[i];
        json_t *item = repetition_json(repetition, summary->config->kind == FAILOVER_CUT);
        if (with_timelines) {
            json_object_set_new(item, "timeline", timeline_json(&repetition->timeline));
        }
        json_array_append_new(repetitions, item);
    }
    json_t *object =
        json_pack("{s:s, s:{s:s, s:s}, s:o, s:b, s:o, s:n, s:n, s:I, s:n, s:o, s:o, s:o}", "schema",
                  "thole-failover-1", "tool", "version", build_version, "commit", build_commit,
                  "config", config_json(summary->config), "valid", summary_code(summary) == 0,
                  "invalid_reasons", reasons_json(summary, &totals), "outage_ns",
                  "median_in_election_timeouts", "bound_ns", (json_int_t)totals.bound_ns,
                  "bound_met", "verify", verify_json(totals.acked, &totals.errors), "repetitions",
                  repetitions, "env", result_env_json(&summary->machine));
    ASSERT(object != nullptr);
    json_object_set_new(object, "tail_outage_ns", times_json(&totals.tail_ns));
    json_object_set_new(object, "outage_outside_pauses_ns", times_json(&totals.outside_ns));
    json_object_set_new(object, "times_trusted", json_boolean(totals.paused_count == 0));
    json_object_set_new(object, "pauses", result_pauses_json(&totals.pauses));
    if (totals.unfinished != nullptr) {
        json_object_set_new(object, "unfinished",
                            json_pack("{s:I, s:I}", "outage_ns",
                                      (json_int_t)totals.unfinished->outage.length_ns, "acked",
                                      (json_int_t)totals.unfinished->acked));
    }
    if (summary->count > 0) {
        json_object_set_new(object, "outage_ns",
                            json_pack("{s:I, s:I, s:I}", "best", (json_int_t)totals.best_ns,
                                      "median", (json_int_t)totals.median_ns, "worst",
                                      (json_int_t)totals.worst_ns));
        json_object_set_new(object, "median_in_election_timeouts",
                            json_real(in_timeouts(summary, totals.median_ns)));
        json_object_set_new(object, "bound_met",
                            totals.is_bound_unknown ? json_null()
                                                    : json_boolean(totals.is_bound_met));
    }
    return object;
}
