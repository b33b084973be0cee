/* report.c: the report for people. It ends with the verdicts. That of `demo` fits on a screen of
 * 40 lines; the others also have two headline numbers and the costs. */
#include "bench/result/result.h"

#include "engine/base/text/name.h"
#include "engine/base/text/units.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define BOLD   "\033[1m"
#define RED    "\033[1;31m"
#define GREEN  "\033[1;32m"
#define YELLOW "\033[1;33m"
#define PLAIN  "\033[0m"

constexpr double LATE_SHARE_MIN = 0.01;   /* A few answers come after the end of every load. */
constexpr double SECONDS_FROM_NS = 999e6; /* More microseconds do not fit into a column. */

typedef const char *cost_format(uint64_t value, char *text);

const char *result_cpu_text(int cpu, char text[RESULT_CPU_BYTES])
{
    (void)snprintf(text, RESULT_CPU_BYTES, cpu < 0 ? "any CPU" : "CPU %d", cpu);
    return text;
}

static const char *color(bool colors, const char *escape)
{
    return colors ? escape : "";
}

void result_print_us(FILE *out, int columns, double ns)
{
    if (isnan(ns)) {
        fprintf(out, " %*s", columns, "-");
    } else if (ns >= SECONDS_FROM_NS) {
        fprintf(out, " %*.2fs", columns - 1, ns / 1e9);
    } else {
        fprintf(out, " %*.1f", columns, ns / 1e3);
    }
}

static void print_us(FILE *out, const struct histogram *h, double at)
{
    bool is_known = h != nullptr && histogram_supports(h, at);
    result_print_us(out, 8, is_known ? (double)histogram_percentile(h, at) : (double)NAN);
}

static void print_row(FILE *out, const char *title, const struct histogram *h)
{
    fprintf(out, "  %-24s", title);
    for (uint32_t i = 0; i < RESULT_PERCENTILES; i++) {
        print_us(out, h, result_percentiles[i].at);
    }
    if (h != nullptr && h->count > 0) {
        result_print_us(out, 8, (double)h->max);
    }
    fputc('\n', out);
}

static void print_head(FILE *out, const char *title, const char *remark)
{
    fprintf(out, "\n%-26s %8s %8s %8s %8s %8s %8s%s\n", title, "p50", "p90", "p99", "p99.9",
            "p99.99", "max", remark);
}

/* Print an option of some nodes that changes the result. */
static void print_nodes(FILE *out, bool colors, const char *what, raft_set nodes)
{
    if (nodes == 0) {
        return;
    }
    fprintf(out, "%s%s", color(colors, RED), what);
    for (uint32_t id = 1; id <= NODE_ID_MAX; id++) {
        if ((nodes >> id & 1) != 0) {
            fprintf(out, " %u", id);
        }
    }
    fprintf(out, "%s\n", color(colors, PLAIN));
}

void result_print_text(FILE *out, const char *before, const char *text, const char *after)
{
    if (text != nullptr && text[0] != '\0') {
        fprintf(out, "%s%s%s", before, name_shown(text).text, after);
    }
}

static void print_headline(const struct result *result, FILE *out, bool colors)
{
    fputs(color(colors, BOLD), out);
    result_print_text(out, "", result->config.name, ": ");
    fprintf(out, "%.0f records/s, ", result_achieved_per_s(result));
    if (histogram_supports(result->response, 99)) {
        fprintf(out, "p99 %.1f us", (double)histogram_percentile(result->response, 99) / 1e3);
    } else {
        fprintf(out, "too few for a p99");
    }
    const char *doubt = result->latency_why[0] != '\0' ? " (latency not trusted)" : "";
    fprintf(out, ", %s",
            !result->config.durable   ? "NOT DURABLE"
            : result_is_early(result) ? "ACKNOWLEDGED EARLY"
                                      : "durable");
    if (result_refused_share(result) > 0) {
        fprintf(out, ", %.3g %% refused", 100 * result_refused_share(result));
    }
    const char *verdict = result_is_overloaded(result) ? " (overloaded)" : " (invalid run)";
    fprintf(out, "%s%s\n\n", result->reason_count > 0 ? verdict : doubt, color(colors, PLAIN));
}

static void print_writers(const struct result_config *config, FILE *out)
{
    if (config->writers > 1) {
        fprintf(out, "%u writers share the load, each with its own %s\n", config->writers,
                config->target == nullptr ? "UDP port and session" : "connection");
    } else if (config->target == nullptr && config->closed && config->outstanding > 1) {
        fputs("one writer with one session packs these records into requests; --writers gives "
              "separate clients\n",
              out);
    }
}

static void print_load(const struct result *result, FILE *out)
{
    const struct result_config *config = &result->config;
    if (config->target != nullptr) {
        result_print_text(out, "", config->target, "");
        result_print_text(out, " ", config->target_version, "");
        fputs(": ", out);
    }
    if (result->group_count > 0) {
        fprintf(out, "%u groups, each with ", result->group_count);
    }
    fprintf(out, "%u replica%s", config->nodes, config->nodes == 1 ? "" : "s");
    result_print_text(out, " over ", config->net, "");
    if (config->mtu != 0) {
        fprintf(out, " (MTU %u)", config->mtu);
    } else if (config->frame_bytes != 0) {
        fprintf(out, " (frames of %u bytes)", config->frame_bytes);
    }
    result_print_text(out, ", ", config->frames, "");
    fprintf(out, ", %u bytes a record, ", config->size_bytes);
    if (config->closed) {
        fprintf(out, "closed loop, %u in flight", config->outstanding);
    } else {
        char arrivals[RESULT_TEXT_BYTES];
        fprintf(out, "open loop, %.0f/s (%s)", config->rate_per_s,
                result_arrivals_text(config, arrivals));
    }
    fprintf(out, ", %.1f s\n", result->load_s);
    print_writers(config, out);
}

static void print_durability(const struct result *result, FILE *out, bool colors)
{
    const struct result_config *config = &result->config;
    if (config->target != nullptr) {
        result_print_text(out, "settings: ", config->target_settings, "\n");
    } else if (result_is_early(result)) {
        fprintf(out,
                "%sack early: %.1f %% of the records were acknowledged before their commit%s\n",
                color(colors, YELLOW), 100 * result_early_share(result), color(colors, PLAIN));
    } else if (config->durable) {
        fprintf(out, "durability dsync: acknowledged when on stable storage at a quorum%s\n",
                config->registered || !result->in_process
                    ? ""
                    : " (buffers not registered: RLIMIT_MEMLOCK is too low)");
    }
    if (config->durable) {
        result_print_text(out, "durable: ", result->durability_text, "\n");
        return;
    }
    const char *why = result->durability_text[0] != '\0' ? result->durability_text
                      : config->target != nullptr
                          ? "a crash may lose acknowledged records"
                          : "durability memory, a crash loses acknowledged records";
    fputs(color(colors, RED), out);
    result_print_text(out, "NOT DURABLE: ", why, "");
    fprintf(out, "%s\n", color(colors, PLAIN));
}

static void print_placement(const struct result *result, FILE *out)
{
    const struct result_config *config = &result->config;
    int interrupt_cpu = result->machine.device.interrupt_cpu;
    if (result->group_count > 0) {
        fprintf(out, "%s, a client thread for each group",
                result->in_process ? "replicas in this process"
                                   : "replicas are processes of their own");
    } else if (!result->in_process) {
        char cpu[RESULT_CPU_BYTES];
        fprintf(out, "replicas are processes of their own%s, client on %s",
                result->has_moved ? " that moved to one CPU" : "",
                result_cpu_text(config->client_cpu, cpu));
    } else if (config->shares_cpu) {
        fprintf(out,
                "replicas and client on CPU %d (CPU time is limited), disk interrupts on CPU %d",
                config->replicas_cpu, interrupt_cpu);
    } else {
        fprintf(out, "replicas on CPU %d, client on CPU %d, disk interrupts on CPU %d",
                config->replicas_cpu, config->client_cpu, interrupt_cpu);
    }
    result_print_text(out, ", idle ", config->idle_words, "");
    fputc('\n', out);
}

static void print_origin(const struct result *result, FILE *out)
{
    char date[RESULT_DATE_BYTES];
    fputs(result_date_text(result, date), out);
    if (result->cluster.id != 0) {
        fprintf(out, ", cluster %016" PRIx64, result->cluster.id);
        result_print_text(out, " of ", result->cluster.path, "");
    }
    if (result->generator.count > 1) {
        fprintf(out, ", generator %u of %u (`thole report` adds them)", result->generator.number,
                result->generator.count);
    }
    fputc('\n', out);
}

static void print_machines(const struct result_nodes *nodes, FILE *out)
{
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct result_node *node = &nodes->list[i];
        char address[NIC_ADDRESS_BYTES];
        fprintf(out, "node %u at %s", node->id, nic_address_text(node->address, address));
        result_print_text(out, " over ", node->facts[NODE_PORT], "");
        result_print_text(out, " (", node->facts[NODE_XDP], ")");
        result_print_text(out, ", thole ", node->facts[NODE_VERSION], "");
        result_print_text(out, ", idle ", node->facts[NODE_IDLE], "");
        if (node->cpu_count > 0) {
            fprintf(out, "\n  %u CPUs", node->cpu_count);
        }
        result_print_text(out, ", ", node->facts[NODE_CPU], "");
        result_print_text(out, ", Linux ", node->facts[NODE_KERNEL], "");
        result_print_text(out, ", ", node->facts[NODE_FILESYSTEM], "");
        result_print_text(out, " on ", node->facts[NODE_DEVICE], "");
        result_print_text(out, ", ", node->facts[NODE_WRITE_CACHE], "");
        fputc('\n', out);
    }
}

static void print_config(const struct result *result, FILE *out, bool colors)
{
    const struct host *host = &result->machine.host;
    print_load(result, out);
    print_durability(result, out, colors);
    print_nodes(out, colors, "SLOW DISK on request, of node", result->config.slowed);
    print_nodes(out, colors,
                result->in_process ? "DEGRADED: no io_uring here, so a slower posix disk on node"
                                   : "DEGRADED on request: no io_uring (--io posix), of node",
                result->config.posix);
    print_placement(result, out);
    if (result->nodes.count > 0) {
        fprintf(out, "client: %u CPUs, %s, Linux %s\n", host->cpu_count, host->cpu, host->kernel);
        print_machines(&result->nodes, out);
        return;
    }
    char disk[RESULT_DISK_BYTES];
    fprintf(out, "%s, %u CPUs, Linux %s\n%s\n", host->cpu, host->cpu_count, host->kernel,
            result_disk_text(&result->machine.device, disk));
}

static void print_group(const struct result *result, FILE *out, const char *title)
{
    fprintf(out, "%5s %10.0f", title, result_achieved_per_s(result));
    print_us(out, result->response, 50);
    print_us(out, result->response, 99);
    print_us(out, result->floors.commit, 50);
    fprintf(out, " %6s", result->reason_count == 0 ? "yes" : "NO");
}

static void print_groups(const struct result *result, FILE *out)
{
    if (result->group_count == 0) {
        return;
    }
    fputs("\ngroup  records/s   p50 us   p99 us floor us  valid\n", out);
    for (uint32_t i = 0; i < result->group_count; i++) {
        const struct result_config *config = &result->groups[i]->config;
        char text[RESULT_CPU_BYTES];
        (void)snprintf(text, sizeof(text), "%u", i);
        print_group(result->groups[i], out, text);
        if (result->in_process) {
            fprintf(out, "  replicas on %s", result_cpu_text(config->replicas_cpu, text));
        } else {
            fprintf(out, "  leader %u", config->leader);
        }
        fprintf(out, ", client on %s\n", result_cpu_text(config->client_cpu, text));
    }
    print_group(result, out, "all");
    fputc('\n', out);
}

static void print_ratio(const struct result *result, FILE *out, double at, bool outside)
{
    double ratio = 0;
    bool is_known = result_ratio(result, at, outside, &ratio);
    fprintf(out, is_known ? " p%g %.2f" : " p%g -", at, ratio);
}

/* The demo leaves out details, so that its report fits one screen on a busy machine too. */
static bool is_brief(const struct result *result)
{
    return strcmp(result->config.command, "demo") == 0;
}

static void print_latencies(const struct result *result, FILE *out)
{
    print_head(out, "latency, us", "");
    print_row(out, "response, from due time", result->response);
    if (result->pauses.count > 0) {
        print_row(out, "... outside pauses", result->outside);
    }
    if (result_is_early(result)) {
        print_row(out, "durable, from due time", result->until_durable);
    }
    if (!is_brief(result)) {
        print_row(out, "service, from the send", result->service);
    }
    print_row(out, "delay of the sender", result->delay);
    if (result->readers.tail_count > 0) {
        print_row(out, "arrival at tail -f", result->readers.tail_latency);
    }
}

static void print_stages(const struct result *result, FILE *out)
{
    if (result->stages == nullptr) {
        return;
    }
    struct histogram *by_records = malloc(sizeof *by_records);
    ASSERT(by_records != nullptr);
    print_head(out, result->config.closed ? "stages of a commit, us" : "stages, by records, us",
               "");
    for (uint32_t i = 0; i < STAGE_COUNT; i++) {
        stages_by_records(result, i, by_records);
        print_row(out, stages_titles[i], by_records);
    }
    free(by_records);
    if (result->tail.is_found) {
        char text[STAGES_TEXT_BYTES];
        fprintf(out, "the p99 is set by %s\n", stages_tail_text(&result->tail, text));
    }
}

static void print_floor(const struct result *result, FILE *out)
{
    const struct result_floors *floors = &result->floors;
    const struct {
        const char *title;
        const struct histogram *latency;
    } rows[] = {
        {"commit without engine", floors->commit},
        {"... outside pauses", result->floor_pauses.count > 0 ? floors->commit_outside : nullptr},
        {"one durable write", floors->disk},
        {"client echo", floors->client_echo},
        {"peer echo", floors->peer_echo},
    };
    result_print_text(out, "\nno floor: ", result->floors_why, "\n");
    uint32_t printed = 0;
    size_t row_count = is_brief(result) ? 1 : sizeof(rows) / sizeof(rows[0]);
    for (size_t i = 0; i < row_count; i++) {
        if (rows[i].latency == nullptr) {
            continue;
        }
        if (printed++ == 0) {
            print_head(out, "floor of the same run, us", " (does not encrypt)");
        }
        print_row(out, rows[i].title, rows[i].latency);
    }
    if (floors->commit == nullptr || result_is_early(result)) {
        return;
    }
    if (result_beats_floor(result)) {
        fputs("the floor is NOT VALID, because the system was faster: there is no ratio\n", out);
        return;
    }
    fprintf(out, "response / floor:");
    print_ratio(result, out, 50, false);
    print_ratio(result, out, 99, false);
    if (result->pauses.count > 0) {
        fprintf(out, "; outside pauses:");
        print_ratio(result, out, 50, true);
        print_ratio(result, out, 99, true);
    }
    fputc('\n', out);
}

static void print_node_count(FILE *out, enum node_count which, struct cost_count count)
{
    char text[UNITS_TEXT_BYTES];
    if (!count.known) {
        fprintf(out, " %9s", "-");
    } else if (which == NODE_FLUSHES || which == NODE_PAUSES) {
        fprintf(out, " %9" PRIu64, count.value);
    } else if (which == NODE_RX_BYTES || which == NODE_DISK_BYTES) {
        fprintf(out, " %9s", units_format_size(count.value, text));
    } else {
        fprintf(out, " %9s", units_format_duration(count.value, text));
    }
}

static void print_node_counts(const struct result_nodes *nodes, FILE *out)
{
    static const char *const titles[NODE_COUNT_COUNT] = {"CPU",     "busy",   "received", "written",
                                                         "flushes", "pauses", "paused"};
    if (nodes->count == 0) {
        return;
    }
    fprintf(out, "\n%-10s", "counted by");
    for (uint32_t i = 0; i < NODE_COUNT_COUNT; i++) {
        fprintf(out, " %9s", titles[i]);
    }
    for (uint32_t i = 0; i < nodes->count; i++) {
        fprintf(out, "\n  node %-3u", nodes->list[i].id);
        for (uint32_t k = 0; k < NODE_COUNT_COUNT; k++) {
            print_node_count(out, k, nodes->list[i].counts[k]);
        }
    }
    fputc('\n', out);
}

static void print_counts(const struct result *result, FILE *out)
{
    const struct load_counts *counts = &result->counts;
    fprintf(out, "\nacknowledged %" PRIu64 " of %" PRIu64 " records: %.0f records/s, %.1f MB/s",
            counts->acked, counts->scheduled, result_achieved_per_s(result),
            result_achieved_per_s(result) * result->config.size_bytes / 1e6);
    if ((double)(counts->acked - counts->acked_in_run) > LATE_SHARE_MIN * (double)counts->acked) {
        fprintf(out, "; %" PRIu64 " after the load", counts->acked - counts->acked_in_run);
    }
    fputc('\n', out);
    for (uint32_t i = 1; i < WIRE_STATUS_COUNT; i++) {
        if (counts->refused[i] > 0) {
            fprintf(out, "refused, %s: %" PRIu64 " (%.3g %%)\n",
                    wire_status_name((enum wire_status)i), counts->refused[i],
                    100.0 * (double)counts->refused[i] / (double)counts->scheduled);
        }
    }
    if (counts->unanswered + counts->unsent > 0) {
        fprintf(out,
                "unanswered: %" PRIu64 ", never sent: %" PRIu64
                "; the response has the time that they waited\n",
                counts->unanswered, counts->unsent);
    }
}

static void print_writes(const struct result *result, FILE *out)
{
    if (result->writes > 0) {
        fprintf(out, "log writes: %" PRIu64 ", mean %.1f KiB, %.1f in flight", result->writes,
                (double)result->write_pages * 4.0 / (double)result->writes,
                result->writes_in_flight);
        if (result->padding_bytes.known && result->write_pages > 0) {
            fprintf(out, ", %" PRIu64 " %% padding",
                    100 * result->padding_bytes.value / (result->write_pages * PAGE_BYTES));
        }
        fputc('\n', out);
    }
}

/* One line of costs. Those that are unknown are left out, and so is a line without any. */
struct cost_line {
    const struct result *result;
    FILE *out;
    const char *title; /* nullptr once it is printed. */
};

/* `format` is nullptr for a cost without a unit. */
static void
print_cost(struct cost_line *line, const char *name, struct cost_count total, cost_format *format)
{
    double value = 0;
    if (!result_per_record(line->result, total, &value)) {
        return;
    }
    char text[UNITS_TEXT_BYTES];
    if (format != nullptr) {
        (void)format((uint64_t)llround(value), text);
    } else {
        (void)snprintf(text, sizeof(text), value > 0 && value < 0.01 ? "%.5f" : "%.3g", value);
    }
    fprintf(line->out, "%s%s %s", line->title != nullptr ? line->title : ", ", name, text);
    line->title = nullptr;
}

static void print_costs(const struct result *result, FILE *out)
{
    const struct result_cost *cost = &result->cost;
    struct cost_line line = {result, out, "CPU per record: "};
    print_cost(&line, "leader", cost->leader_cpu_ns, units_format_duration);
    print_cost(&line, "follower", cost->follower_cpu_ns, units_format_duration);
    print_cost(&line, cost->leader_cpu_ns.known ? "all" : "all replicas", cost->servers_cpu_ns,
               units_format_duration);
    print_cost(&line, "client", cost->client_cpu_ns, units_format_duration);
    fputs(line.title == nullptr ? "\n" : "", out);
    line.title = "I/O per record: ";
    print_cost(&line, "disks", cost->disk_bytes, units_format_size);
    print_cost(&line, "wire", cost->wire_bytes, units_format_size);
    print_cost(&line, "flushes", cost->flushes, nullptr);
    fputs(line.title == nullptr ? "\n" : "", out);
}

static void print_readers(const struct result_readers *readers, FILE *out)
{
    const struct result_catch_up *catch_up = &readers->catch_up;
    if (catch_up->ran) {
        char time[UNITS_TEXT_BYTES];
        fprintf(out, "catch-up from %" PRIu64 " records behind: %.0f records/s, ",
                catch_up->backlog, result_catch_up_per_s(catch_up));
        if (catch_up->reached_end) {
            fprintf(out, "at the end after %s\n", units_format_duration(catch_up->read_ns, time));
        } else {
            fprintf(out, "still %" PRIu64 " behind when the load ended\n", catch_up->behind);
        }
    }
    if (catch_up->trimmed > 0) {
        fprintf(out, "catch-up: %" PRIu64 " records were trimmed before it read them\n",
                catch_up->trimmed);
    }
    uint32_t count = readers->tail_count + catch_up->ran;
    if (count > 0) {
        fprintf(out,
                "readers: %" PRIu64 " received, %" PRIu64 " missed, %" PRIu64 " doubled, %" PRIu64
                " out of order\n",
                readers->received, readers->missed, readers->duplicated, readers->out_of_order);
    }
    if (readers->compared < count) {
        fprintf(out, "readers: %u of %u checked for order only\n", count - readers->compared,
                count);
    }
}

/* The verifier also counts the records before the measured load. */
static void end_verify_line(const struct result *result, FILE *out)
{
    if (result->verify.acked > result->counts.acked) {
        fprintf(out, " (with %" PRIu64 " of the warm-up)",
                result->verify.acked - result->counts.acked);
    }
    fputc('\n', out);
}

static void print_verify(const struct result *result, FILE *out)
{
    const struct verify_result *verify = &result->verify;
    if (!result->verified) {
        const char *why =
            result->config.durable ? "the log could not be read" : "memory mode keeps no files";
        fprintf(out, "not verified: %s\n",
                result->config.target != nullptr ? "the system did not count its records" : why);
        return;
    }
    if (result->only_counted) {
        fprintf(out,
                "count: %" PRIu64 " acknowledged, %" PRIu64 " in the system, %" PRIu64
                " lost, %" PRIu64 " doubled",
                verify->acked, verify->records, verify->lost, verify->duplicated);
        end_verify_line(result, out);
        return;
    }
    fprintf(out,
            "%s: %" PRIu64 " acknowledged, %" PRIu64 " lost, %" PRIu64 " doubled, %" PRIu64
            " out of order, %" PRIu64 " damaged",
            result->verify_by, verify->acked, verify->lost, verify->duplicated,
            verify->out_of_order, verify->damaged);
    end_verify_line(result, out);
    if (verify->unread > 0) {
        fprintf(out, "NOT VERIFIED: %" PRIu64 " of them left the log before they were read\n",
                verify->unread);
    }
    if (result->verified_beside_load) {
        fprintf(out, "the verifier read beside the load, which can slow it: give a larger log\n");
    }
}

static void print_pauses(const struct result *result, FILE *out)
{
    const struct pauses_sum *pauses = &result->pauses;
    if (pauses->count == 0) {
        fprintf(out, "pauses of the machine: none%s\n",
                result->in_process ? "" : " that held up the client");
        return;
    }
    uint32_t first = RESULT_PERCENTILES; /* The first percentile that includes pauses. */
    bool all_above = true;
    for (uint32_t i = 0; i < RESULT_PERCENTILES; i++) {
        double at = result_percentiles[i].at;
        bool included = result_includes_pauses(result, at);
        first = included && first == RESULT_PERCENTILES ? i : first;
        all_above = all_above && (included || first == RESULT_PERCENTILES ||
                                  !histogram_supports(result->response, at));
    }
    fprintf(out, "pauses of the machine: %" PRIu64 ", longest %.1f ms, %.1f %% of the time; ",
            pauses->count, (double)pauses->longest_ns / 1e6, 100 * pauses_share(pauses));
    if (first == RESULT_PERCENTILES) {
        fprintf(out, "in no percentile\n");
    } else {
        fprintf(out, "in p%g and %s\n", result_percentiles[first].at,
                all_above ? "up" : "some above");
    }
}

static void print_latency_verdict(const struct result *result, FILE *out, bool colors)
{
    bool is_trusted = result->latency_why[0] == '\0';
    enum stages_stall stall = result->tail.stall;
    fprintf(out, "\n%sLATENCY: %s%s",
            color(colors, is_trusted && stall == STAGES_NO_STALL ? GREEN : YELLOW),
            is_trusted ? "TRUSTED up to p99" : "NOT TRUSTED: ", result->latency_why);
    if (stall != STAGES_NO_STALL) {
        fprintf(out, "; %s has set the p99", stages_stall_names[stall]);
    }
    fprintf(out, "%s\n", color(colors, PLAIN));
}

int result_print_report(const struct result *result, FILE *out, bool colors)
{
    const char *plain = color(colors, PLAIN);
    if (!is_brief(result)) {
        print_headline(result, out, colors);
        print_origin(result, out);
    }
    print_config(result, out, colors);
    print_groups(result, out);
    print_latencies(result, out);
    print_stages(result, out);
    print_floor(result, out);
    print_node_counts(&result->nodes, out);
    print_counts(result, out);
    if (!is_brief(result)) {
        print_writes(result, out);
        print_costs(result, out);
    }
    print_verify(result, out);
    print_readers(&result->readers, out);
    print_pauses(result, out);
    if (result->reason_count == 0 && result_has_notable_delay(result)) {
        fprintf(out, "note: the sender was %.1f us late at p99, and the response includes that\n",
                (double)histogram_percentile(result->delay, 99) / 1e3);
    }
    for (uint32_t i = 0; i < result->lack_count; i++) {
        result_print_text(out, "LACKS ", result->lacks[i], "\n");
    }
    print_latency_verdict(result, out, colors);
    if (is_brief(result)) {
        result_print_demo_answer(result, out);
    }
    if (result->reason_count == 0) {
        fprintf(out, "%sRESULT: VALID%s%s%s\n", color(colors, GREEN),
                result->verify.unread > 0 ? " (not all records were verified)" : "",
                result_code(result) == 0 ? "" : ", but --strict requires trusted latencies", plain);
        return result_code(result);
    }
    bool is_overloaded = result_is_overloaded(result);
    fprintf(out, "%sRESULT: %s: ", color(colors, is_overloaded ? YELLOW : RED),
            is_overloaded ? "OVERLOADED" : "INVALID");
    for (uint32_t i = 0; i < result->reason_count; i++) {
        result_print_text(out, i > 0 ? "; " : "", result->reasons[i], "");
    }
    fprintf(out, "%s\n", plain);
    return result_code(result);
}
