/* result.c: the verdicts on a run. result_json.c and report.c print them. */
#include "bench/result/result.h"

#include "bench/result/warmup.h"
#include "engine/base/assert.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

/* The rules of validity, as in docs/reference/results.md. */
constexpr double ACKED_MIN = 0.99;       /* Of the scheduled records. */
constexpr double DELAY_RATIO_MAX = 0.10; /* Delay p99 of the sender to response p99. */
constexpr uint32_t DELAY_P99_MAX_NS = 1'000'000;
/* A sender that keeps its rate is late by this much, however fast the system is. */
constexpr uint32_t DELAY_USUAL_NS = 50000;
constexpr double UNREAD_MAX = 0.01; /* Of the acknowledged records. */
constexpr double FLOOR_RATIO_MIN = 0.95;
/* Shortest service to its median, above which there is no queue. */
constexpr double UNQUEUED_RATIO = 0.9;
constexpr uint32_t LONG_PAUSE_NS = 100'000'000; /* Of the machine. It can cause an election. */
constexpr double TIME_SLICE_NS = 1e7; /* Shorter pauses of a node are those of a crowded CPU. */
/* A node that pauses for this long, and for half of the load, is absent. */
constexpr double ABSENCE_MIN_S = 1.0;
constexpr double RATE_LOAD_MIN_S = 0.5; /* A shorter load can fall into one pause of the machine. */

constexpr double STARVED_SHARE_MIN = 0.1; /* Of the time. */
#define STARVED_RATIO_MIN                                                                          \
    0.8 /* The paused share of the time, to the missing share of the rate.                         \
         */

const struct result_percentile result_percentiles[RESULT_PERCENTILES] = {
    {"p50", 50}, {"p90", 90}, {"p99", 99}, {"p99_9", 99.9}, {"p99_99", 99.99}};

void result_verify_count(struct result *result, struct result_count count)
{
    result->verified = true;
    result->only_counted = true;
    result->verify_by = "count";
    result->verify = (struct verify_result){
        .acked = count.acked,
        .records = count.held,
        .lost = count.held < count.acked ? count.acked - count.held : 0,
        .duplicated = count.held > count.sent ? count.held - count.sent : 0,
    };
}

double result_refused_share(const struct result *result)
{
    const struct load_counts *counts = &result->counts;
    return counts->scheduled > 0 ? (double)load_refused_count(counts) / (double)counts->scheduled
                                 : 0;
}

/* ---- Verdicts. ---- */

void result_invalid(struct result *result, const char *format, ...)
{
    if (result->reason_count == RESULT_REASONS_MAX) {
        result->dropped_reason_count++;
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(result->reasons[result->reason_count++], FAULT_TEXT_BYTES, format, arguments);
    va_end(arguments);
}

void result_fail(struct result *result, const struct fault *fault)
{
    result->ended_early = true;
    result->failure = result->failure.code != 0 ? result->failure : *fault;
    result_invalid(result, "%s", fault->text);
}

void result_lacks(struct result *result, const char *format, ...)
{
    if (result->lack_count == RESULT_LACKS_MAX) {
        return;
    }
    char *text = result->lacks[result->lack_count];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, RESULT_TEXT_BYTES, format, arguments);
    va_end(arguments);
    uint32_t first = 0;
    while (strcmp(result->lacks[first], text) != 0) {
        first++;
    }
    result->lack_count += first == result->lack_count;
}

bool result_is_overloaded(const struct result *result)
{
    return result->backlog_grows && result->reason_count > 0 &&
           result->reason_count + result->dropped_reason_count == result->overload_reason_count;
}

bool result_is_starved(const struct result *result)
{
    double share = pauses_share(&result->pauses);
    double scheduled = (double)result->counts.scheduled;
    double missing = scheduled - (double)result->counts.acked_in_run;
    return result->backlog_grows && share >= STARVED_SHARE_MIN &&
           share * scheduled >= STARVED_RATIO_MIN * missing;
}

/* A system at its capacity has a queue, so most of its records take far longer than the fastest. */
static bool is_window_limited(const struct result *result)
{
    const struct result_config *config = &result->config;
    bool is_held_back =
        result->backlog_grows && result->window_was_full && !result_is_starved(result);
    return (config->closed ? config->rate_max : is_held_back) &&
           histogram_supports(result->service, 50) &&
           (double)histogram_percentile(result->service, 0) >
               UNQUEUED_RATIO * (double)histogram_percentile(result->service, 50);
}

/* A single writer packs more records into a request when it is busy, so it may have room left. */
bool result_is_generator_saturated(const struct result *result)
{
    bool wants_more =
        result->config.closed || (result->backlog_grows && !result_is_starved(result));
    return result->config.writers > 1 && result->generator_was_busy && wants_more;
}

bool result_is_generator_limited(const struct result *result)
{
    return result_is_generator_saturated(result) || is_window_limited(result);
}

static void judge_schedule(struct result *result)
{
    const struct load_counts *counts = &result->counts;
    if (result_is_starved(result)) {
        result_invalid(result,
                       "the backlog grows because the machine paused for %.0f %% of the time: %.0f "
                       "records/s were due, and %.0f acknowledged",
                       100 * pauses_share(&result->pauses), result_per_s(result, counts->scheduled),
                       result_achieved_per_s(result));
    } else if (result->backlog_grows) {
        char window[RESULT_TEXT_BYTES] = "";
        if (result->window_was_full) {
            (void)snprintf(window, sizeof(window),
                           ", with the generator's limit of %u in flight (--outstanding)",
                           result->config.outstanding);
        }
        result_invalid(
            result, "the backlog grows%s: %.0f records/s were due, and %.0f acknowledged%s",
            result_is_generator_limited(result) ? " in the generator, not in the system" : "",
            result_per_s(result, counts->scheduled), result_achieved_per_s(result), window);
    }
    if ((double)counts->acked < ACKED_MIN * (double)counts->scheduled) {
        result_invalid(result,
                       "%.2f %% of the scheduled sends were made and acknowledged, below %g %%: "
                       "%" PRIu64 " refused, %" PRIu64 " without an answer",
                       100.0 * (double)counts->acked / (double)counts->scheduled, 100.0 * ACKED_MIN,
                       load_refused_count(counts), counts->unanswered + counts->unsent);
    }
}

static void judge_load(struct result *result)
{
    const struct load_counts *counts = &result->counts;
    if (counts->refused[WIRE_FULL] > 0) {
        result_invalid(result,
                       "the log was full for %" PRIu64 " of %" PRIu64
                       " records: give it a retention that leaves room, or a larger size",
                       counts->refused[WIRE_FULL], counts->scheduled);
    }
    if (counts->acked == 0) {
        result_invalid(result, "no record was acknowledged");
    }
}

bool result_has_notable_delay(const struct result *result)
{
    return !result->config.closed &&
           (double)histogram_percentile(result->delay, 99) >
               DELAY_RATIO_MAX * (double)histogram_percentile(result->response, 99);
}

static void judge_pace(struct result *result)
{
    const struct load_counts *counts = &result->counts;
    if (counts->acked_in_run == 0 && result->load_s >= RATE_LOAD_MIN_S) {
        result_invalid(result, "no record was acknowledged before the load ended: give a "
                               "--duration far above the latency");
    }
    if (result->config.closed) {
        if (counts->unanswered > 0) {
            result_invalid(result,
                           "%" PRIu64 " of %" PRIu64 " sends of a closed loop were not answered",
                           counts->unanswered, counts->sent);
        }
        return;
    }
    judge_schedule(result);
    uint64_t delay_ns = histogram_percentile(result->delay, 99);
    if (delay_ns > DELAY_USUAL_NS && result_has_notable_delay(result)) {
        result_invalid(result,
                       "the sender's own delay p99, %.1f us, is above %g %% of response p99",
                       (double)delay_ns / 1e3, 100.0 * DELAY_RATIO_MAX);
    }
    if (delay_ns > DELAY_P99_MAX_NS) {
        result_invalid(result, "the sender's own delay p99, %.1f us, is above 1 ms",
                       (double)delay_ns / 1e3);
    }
}

static void judge_records(struct result *result)
{
    const struct verify_result *verify = &result->verify;
    if (!result->verified) {
        return;
    }
    if (result->only_counted && (verify->lost > 0 || verify->duplicated > 0)) {
        result_invalid(
            result, "the system counts %" PRIu64 " records: %" PRIu64 " lost, %" PRIu64 " doubled",
            verify->records, verify->lost, verify->duplicated);
    } else if (verify_has_bad_records(verify)) {
        result_invalid(result,
                       "the %s: %" PRIu64 " lost, %" PRIu64 " doubled, %" PRIu64
                       " out of order, %" PRIu64 " damaged",
                       result->verify_by, verify->lost, verify->duplicated, verify->out_of_order,
                       verify->damaged);
    }
    if (verify->why != nullptr) {
        result_invalid(result, "the %s: %s", result->verify_by, verify->why);
    }
}

static void judge_readers(struct result *result)
{
    const struct result_readers *readers = &result->readers;
    if (readers->missed > 0 || readers->duplicated > 0 || readers->out_of_order > 0) {
        result_invalid(result,
                       "the readers: %" PRIu64 " missed, %" PRIu64 " doubled, %" PRIu64
                       " out of order",
                       readers->missed, readers->duplicated, readers->out_of_order);
    }
    if (readers->misplaced > 0) {
        result_invalid(result, "%u readers got records at other offsets than were acknowledged",
                       readers->misplaced);
    }
}

/* The verifier and the readers must keep up with the load. */
static void judge_lag(struct result *result)
{
    const struct verify_result *verify = &result->verify;
    const struct result_readers *readers = &result->readers;
    if (result->verified && (double)verify->unread > UNREAD_MAX * (double)verify->acked) {
        result_invalid(
            result,
            "%" PRIu64 " of %" PRIu64
            " records left the log before they were verified: give it a larger size and retention",
            verify->unread, verify->acked);
    }
    if (readers->trimmed > 0) {
        result_invalid(result,
                       "%" PRIu64 " records were trimmed before a tail reader got them: lower the "
                       "rate or raise the retention",
                       readers->trimmed);
    }
    if (readers->untimed > 0) {
        result_invalid(result,
                       "a tail reader was too far behind to measure the latency of %" PRIu64
                       " records: lower the rate",
                       readers->untimed);
    }
}

/* Replicas in this process share a thread and a disk, so none of them fails alone. An election
 * among them is the machine's doing, as is one after a long pause. */
static void judge_nodes(struct result *result)
{
    for (uint32_t i = 0; i < result->nodes.count; i++) {
        const struct result_node *node = &result->nodes.list[i];
        double paused_s =
            ((double)node->counts[NODE_PAUSE_NS].value - (double)result->pauses.total_ns) / 1e9;
        bool stood_still = paused_s > ABSENCE_MIN_S && paused_s > result->load_s / 2 &&
                           paused_s * 1e9 > TIME_SLICE_NS * (double)node->counts[NODE_PAUSES].value;
        if (node->absence != nullptr || stood_still) {
            result_invalid(result, "node %u did not take part in the whole load: it %s", node->id,
                           node->absence != nullptr ? node->absence : "stood still for most of it");
        }
    }
    bool is_explained = result->in_process || result->config.slowed != 0 ||
                        result->pauses.longest_ns >= LONG_PAUSE_NS;
    if (result->elections > 0 && !is_explained) {
        result_invalid(result,
                       "the leader changed during the load; `thole bench failover` measures that");
    }
}

bool result_includes_pauses(const struct result *result, double at)
{
    if (!histogram_supports(result->response, at)) {
        return false;
    }
    /* `outside` still has the backlog that the pauses of a starved run have caused. */
    return result_is_starved(result) || !histogram_supports(result->outside, at) ||
           pauses_are_included((double)histogram_percentile(result->response, at),
                               (double)histogram_percentile(result->outside, at));
}

void result_judge_latencies(struct result *result)
{
    result->latency_why[0] = '\0';
    result->warmup_too_short = false;
    result->tail = stages_find_tail(result);
    if (result->reason_count > 0) {
        (void)snprintf(result->latency_why, sizeof(result->latency_why), "the run is %s",
                       result_is_overloaded(result) ? "overloaded" : "invalid");
        return;
    }
    const struct warmup_fall fall = warmup_find_fall(result->intervals);
    if (fall.percentile != 0) {
        result->warmup_too_short = true;
        (void)snprintf(result->latency_why, sizeof(result->latency_why),
                       "the warm-up was too short: p%g fell from %.1f to %.1f us during the load; "
                       "give a longer --warmup",
                       fall.percentile, (double)fall.first_ns / 1e3, (double)fall.last_ns / 1e3);
        return;
    }
    uint32_t number = 0;
    while (number < RESULT_TRUSTED &&
           !result_includes_pauses(result, result_percentiles[number].at)) {
        number++;
    }
    if (number == RESULT_TRUSTED) {
        (void)snprintf(result->latency_why, sizeof(result->latency_why), "%s",
                       result->elections > 0 ? "the leader changed during the load"
                       : histogram_supports(result->response, 99)
                           ? ""
                           : "too few records for a p99, which needs 1000");
        return;
    }
    double at = result_percentiles[number].at;
    char outside[RESULT_TEXT_BYTES] = "unknown without";
    if (histogram_supports(result->outside, at)) {
        (void)snprintf(outside, sizeof(outside), "%.1f us without",
                       (double)histogram_percentile(result->outside, at) / 1e3);
    }
    (void)snprintf(result->latency_why, sizeof(result->latency_why),
                   "p%g is %.1f us with pauses, and %s", at,
                   (double)histogram_percentile(result->response, at) / 1e3, outside);
}

void result_judge(struct result *result)
{
    judge_load(result);
    uint32_t other_count = result->reason_count;
    if (result->counts.acked > 0) {
        judge_pace(result);
    }
    judge_lag(result);
    result->overload_reason_count = result->reason_count - other_count;
    judge_records(result);
    judge_readers(result);
    judge_nodes(result);
    if (result_is_generator_saturated(result)) {
        result_lacks(result, "the system's capacity: the generator was the limit, because its "
                             "thread hardly ever waited; divide the load with --generator");
    } else if (is_window_limited(result)) {
        result_lacks(result,
                     "the system's capacity: it had no queue with the generator's %u records under "
                     "way; give a higher --outstanding",
                     result->config.outstanding);
    }
    result_judge_latencies(result);
}

int result_code(const struct result *result)
{
    if (result->failure.code != 0) {
        return result->failure.code;
    }
    bool untrusted = result->strict && result->latency_why[0] != '\0';
    return result->reason_count == 0 && !untrusted ? 0 : FAULT_FAILED;
}

bool result_per_record(const struct result *result, struct cost_count total, double *value)
{
    if (!total.known || total.shared || result->counts.acked == 0) {
        return false;
    }
    *value = (double)total.value / (double)result->counts.acked;
    return true;
}

/* The floor is that of a durable commit, so it does not bound an early answer. */
static bool divide(const struct result *result, double at, bool outside, double *ratio)
{
    const struct histogram *response = outside ? result->outside : result->response;
    const struct histogram *floor = outside ? result->floors.commit_outside : result->floors.commit;
    if (floor == nullptr || result_is_early(result) || !histogram_supports(floor, at) ||
        !histogram_supports(response, at) || histogram_percentile(floor, at) == 0) {
        return false;
    }
    *ratio = (double)histogram_percentile(response, at) / (double)histogram_percentile(floor, at);
    return true;
}

bool result_beats_floor(const struct result *result)
{
    double ratio = 0;
    return (divide(result, 50, false, &ratio) && ratio < FLOOR_RATIO_MIN) ||
           (divide(result, 50, true, &ratio) && ratio < FLOOR_RATIO_MIN);
}

bool result_ratio(const struct result *result, double at, bool outside, double *ratio)
{
    return !result_beats_floor(result) && divide(result, at, outside, ratio);
}

/* ---- The machine. ---- */

void result_machine(struct result_machine *machine, const char *folder)
{
    struct rlimit limit;
    host_read(&machine->host);
    disk_device_read(&machine->device, folder);
    bool limited = getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
    machine->memlock_bytes = limited ? limit.rlim_cur : UINT64_MAX;
}

static void
append_count(char text[RESULT_TEXT_BYTES], const char *before, uint32_t count, const char *noun)
{
    size_t bytes = strlen(text);
    if (count == 1) {
        (void)snprintf(text + bytes, RESULT_TEXT_BYTES - bytes, "%s one %s", before, noun);
    } else if (count > 1) {
        (void)snprintf(text + bytes, RESULT_TEXT_BYTES - bytes, "%s %u %ss", before, count, noun);
    }
}

const char *result_placement_text(const struct result *result, char text[RESULT_TEXT_BYTES])
{
    bool in_process = result->in_process;
    struct result_places places = in_process || result->config.is_local
                                      ? (struct result_places){1, 1}
                                      : result_nodes_places(&result->nodes);
    text[0] = '\0';
    append_count(text, in_process ? "in" : "on", places.machine_count,
                 in_process ? "process" : "machine");
    append_count(text, in_process ? " on" : " and", result->config.durable ? places.disk_count : 0,
                 "disk");
    return text;
}

const char *result_arrivals_text(const struct result_config *config, char text[RESULT_TEXT_BYTES])
{
    (void)snprintf(text, RESULT_TEXT_BYTES, "burst:%u", config->burst);
    return config->burst > 0 ? text : config->arrivals;
}

const char *result_date_text(const struct result *result, char text[RESULT_DATE_BYTES])
{
    time_t seconds = (time_t)result->began_s;
    struct tm date = {0};
    (void)gmtime_r(&seconds, &date);
    (void)strftime(text, RESULT_DATE_BYTES, "%Y-%m-%dT%H:%M:%SZ", &date);
    return text;
}

const char *result_disk_text(const struct disk_device *device, char text[RESULT_DISK_BYTES])
{
    static const char *const fua[] = {"", ", without FUA", ", with FUA"};
    ASSERT(device->fua >= -1);
    ASSERT(device->fua <= 1);
    (void)snprintf(text, RESULT_DISK_BYTES, "%s on %s, blocks of %u bytes, write cache: %s%s%s",
                   device->filesystem[0] == '\0' ? "no filesystem" : device->filesystem,
                   device->name[0] == '\0' ? "no device that the kernel shows" : device->name,
                   device->logical_bytes,
                   device->write_cache[0] == '\0' ? "unknown" : device->write_cache,
                   fua[device->fua + 1],
                   device->durability.means == DURABILITY_NOTHING ? ", never flushed" : "");
    return text;
}
