/* options.c: the flags of `demo`, which `bench run` has too. */
#define _GNU_SOURCE /* CPU_SETSIZE */
#include "bench/options/options.h"

#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "engine/tools/common/command.h"

#include <libgen.h>
#include <math.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/statvfs.h>

constexpr uint32_t LARGE_BYTES_PER_S = 50u << 20; /* The default load of large records. */

/* ---- Flags. ---- */

int options_read_rate(const struct option_row *row,
                      const char *text,
                      void *member,
                      struct fault *fault)
{
    uint64_t *per_s = member;
    bool is_max = units_parse_rate(text, per_s) && *per_s == UNITS_RATE_MAX;
    return is_max ? 0 : option_read_rate(row, text, member, fault);
}

int options_read_cpus(const struct option_row *row,
                      const char *text,
                      void *member,
                      struct fault *fault)
{
    (void)row;
    struct options_cpus *cpus = member;
    if (!units_parse_numbers(text, CPU_SETSIZE - 1, cpus->list, OPTIONS_CPUS_MAX, &cpus->count)) {
        return option_refuse(fault, "is not a list of up to %u CPUs such as 0,1", OPTIONS_CPUS_MAX);
    }
    return 0;
}

static const char *const durability_names[] = {[false] = "dsync", [true] = "memory", nullptr};
static const char *const arrival_names[] = {[false] = "poisson", [true] = "uniform", nullptr};

static int
read_arrivals(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    struct options_arrivals *arrivals = member;
    char kind[UNITS_TEXT_BYTES];
    const char *colon = text + strcspn(text, ":");
    uint64_t count = 0;
    (void)snprintf(kind, sizeof kind, "%.*s", (int)(colon - text), text);
    if (*colon == ':' && option_is_word(kind, "burst") && units_parse_rate(colon + 1, &count) &&
        count >= 1 && count <= row->max) {
        *arrivals = (struct options_arrivals){.is_uniform = true, .burst = (uint32_t)count};
        return 0;
    }
    *arrivals = (struct options_arrivals){.is_uniform = option_is_word(text, arrival_names[true])};
    if (arrivals->is_uniform || option_is_word(text, arrival_names[false])) {
        return 0;
    }
    return option_refuse(fault, "is not poisson, uniform, or burst:N with N from 1 to %u",
                         (uint32_t)row->max);
}

const struct option_row options_load_table[] = {
    {"nodes", "N", "Replicas, " OPTIONS_NODES " (3)",
     OPTION_NUMBER(struct options, nodes, 1, VOTERS_MAX)},
    {"size", "BYTES", "Size of a record (256)",
     OPTION_SIZE(struct options, size_bytes, 0, LARGE_RECORD_BYTES_MAX)},
    {"duration", "TIME", "How long to send load; the floor takes more time (5s)",
     OPTION_DURATION(struct options, duration_ns, 1, UINT64_MAX)},
    {"warmup", "TIME", "How long to send load before it is measured (1s)",
     OPTION_DURATION(struct options, warmup_ns, 0, UINT64_MAX)},
    {"durability", "MODE",
     "dsync: acknowledged when on stable storage at a quorum; memory: NOT durable (dsync)",
     OPTION_CHOICE(struct options, memory, durability_names)},
    {"idle", "MODE", "auto, spin, yield, block or sleep (auto)",
     OPTION_CHOICE(struct options, idle, idle_mode_names)},
    {"cpu", "LIST", "CPUs: the first for the replicas, the last for the client",
     OPTION_READ(struct options, cpus, options_read_cpus)},
    {"log-size", "BYTES", "Size of each replica's log (256MiB; up to 4GiB if the load then fits)",
     OPTION_SIZE(struct options, log_bytes, 0, UINT64_MAX)},
    {"retention", "BYTES", "How much log to keep (half of --log-size)",
     OPTION_SIZE(struct options, retention_bytes, 0, UINT64_MAX)},
    {"outstanding", "N", "Most records in flight (1024 or more, by --rate and --size)",
     OPTION_NUMBER(struct options, outstanding, 1, LOAD_OUTSTANDING_MAX)},
    {"arrivals", "KIND",
     "Open loop: poisson; uniform; or burst:N, for N records at once at equal intervals (poisson)",
     OPTION_WITHIN(struct options, arrivals, read_arrivals, 1, LOAD_OUTSTANDING_MAX),
     .choices = arrival_names, .void_with = {"closed"}},
    {"net", "SPEC",
     "Ports (ring): " PORTS_FORM ". With -c: the port of the generator, such as af_xdp:eth1 (udp)",
     OPTION_TEXT(struct options, net_given)},
    {"seed", "N", "Seed of all random numbers (1)",
     OPTION_NUMBER(struct options, seed, 0, INT64_MAX)},
    {"no-floor", nullptr, "Do not measure the floor", OPTION_SWITCH(struct options, no_floor)},
    {"strict", nullptr, "Exit with 1 also when pauses of the machine make the latencies untrusted",
     OPTION_SWITCH(struct options, strict)},
    {"verbose", nullptr, "Print the allocated memory too, to stderr",
     OPTION_SWITCH(struct options, verbose), .letter = 'v'},
    OPTION_JSON(struct options, json),
    OPTION_REST(struct options, eal),
    {0},
};

const struct option_row options_demo_table[] = {
    {"rate", "N|max",
     "Records a second (50k; with a --size above 60000, as many as make 50 MiB); max: a closed "
     "loop of --outstanding",
     OPTION_WITHIN(struct options, rate_per_s, options_read_rate, 1, LOAD_RATE_MAX)},
    {"dir", "DIR", "Keep the logs in this folder (default: a temporary folder)",
     OPTION_TEXT(struct options, folder)},
    {"out", "DIR", "Keep result, intervals, histograms and machine there, for `thole report`",
     OPTION_TEXT(struct options, out)},
    OPTION_TABLE(options_load_table),
    {0},
};

int options_collect(const struct option_entry *entry,
                    const char *text,
                    void *options,
                    struct fault *fault)
{
    ASSERT(entry->base == 0);
    return flags_add(&((struct options *)options)->flags, (struct flag){entry->row, text}, fault);
}

/* Return one log's share of the free space below the logs' folder, which may not exist yet. */
static uint64_t free_bytes_of_node(const struct options *options)
{
    char path[PATH_MAX];
    struct statvfs space;
    (void)snprintf(path, sizeof(path), "%s", options->folder != nullptr ? options->folder : ".");
    bool known = statvfs(path, &space) == 0 || statvfs(dirname(path), &space) == 0;
    uint32_t log_count = options->nodes * (options->groups > 0 ? options->groups : 1);
    return known ? (uint64_t)space.f_bavail * space.f_frsize / log_count : 0;
}

uint32_t options_saturating_outstanding(const struct options *options)
{
    uint32_t count_max = options->target == nullptr ? 2 * SESSION_REQUESTS_MAX * REQUEST_RECORDS_MAX
                                                    : CLUSTER_FRAMES_MAX;
    uint32_t count = options->outstanding;
    while (count < count_max &&
           count * record_body_bytes(options->size_bytes) < 2 * WRITER_WINDOW_BYTES_MAX) {
        count *= 2;
    }
    return count;
}

/* The usual defaults would offer gigabytes a second. */
static void scale_to_large(struct options *options)
{
    if (!options_has(options, "rate")) {
        options->rate_per_s = LARGE_BYTES_PER_S / options->size_bytes;
    }
    if (!options_has(options, "outstanding")) {
        uint32_t bytes =
            options->rate_per_s == UNITS_RATE_MAX ? 2 * LARGE_BATCH_BYTES_MAX : WRITER_BYTES_MAX;
        uint32_t count = bytes / options->size_bytes;
        options->outstanding = max_u32(count, options->writers);
    }
}

int options_apply(struct options *options, struct fault *fault)
{
    const struct flags *flags = &options->flags;
    for (uint32_t i = 0; i < flags->count; i++) {
        if (flag_apply(flags->list[i], options, fault) != 0) {
            return flags_locate(flags, flags->list[i].line, fault);
        }
    }
    const char *open_flag = options_has(options, "rate") ? "rate" : "outstanding";
    if (options->closed && options_has(options, open_flag)) {
        return flags_refuse(
            flags, "closed", open_flag, fault,
            "--closed cannot be combined with --rate or --outstanding: give --clients instead");
    }
    if (options->writers > options->outstanding && !options_has(options, "outstanding")) {
        options->outstanding = LOAD_WRITERS_MAX;
    }
    if (options->rate_per_s == UNITS_RATE_MAX && !options_has(options, "outstanding")) {
        options->outstanding = options_saturating_outstanding(options);
    }
    if (options->size_bytes > RECORD_BYTES_MAX) {
        scale_to_large(options);
    }
    double due_count = (double)options->rate_per_s * (double)options->duration_ns / 1e9;
    if (!options_load(options).closed && options->arrivals.burst > ceil(due_count)) {
        return flags_refuse(flags, "arrivals", "rate", fault,
                            "--arrivals burst:%u is more than the whole load (%.0f): "
                            "raise --rate or --duration",
                            options->arrivals.burst, ceil(due_count));
    }
    if (!options_has(options, "clients")) {
        options->clients = options->writers;
    }
    if (!options_has(options, "log-size") && !options->memory) {
        struct load_config load = options_load(options);
        options->log_bytes = log_size_for(&load, options->size_bytes, free_bytes_of_node(options));
    }
    options->log_bytes &= ~(uint64_t)(PAGE_BYTES - 1);
    uint64_t retention_max = log_size_retention_max(options->log_bytes);
    if (!options_has(options, "retention")) {
        options->retention_bytes = log_size_retention_default(options->log_bytes);
    }
    if (retention_max > 0 && options->retention_bytes > retention_max) {
        char most[UNITS_TEXT_BYTES];
        return flags_refuse(
            flags, "retention", "log-size", fault,
            "--retention is above %s, what a log of this size can keep and not fill",
            units_format_size(retention_max, most));
    }
    return 0;
}

int options_check_writer_count(const struct options *options,
                               uint32_t group_count,
                               struct fault *fault)
{
    if (options->writers * group_count <= LOAD_WRITERS_MAX) {
        return 0;
    }
    return flags_refuse(
        &options->flags, "writers", "groups", fault,
        "--writers: each of the %u groups gets this many, and a run has at most %u: "
        "give at most %u",
        group_count, LOAD_WRITERS_MAX, LOAD_WRITERS_MAX / group_count);
}

int options_check_cpus(const struct options_cpus *cpus, uint32_t count, struct fault *fault)
{
    if (cpus->count % count == 0) {
        return 0;
    }
    return fault_set(fault, FAULT_USAGE,
                     "--cpu has %u CPU%s for %u groups: give %u in each place where one group "
                     "takes one, such as 0-%u",
                     cpus->count, cpus->count == 1 ? "" : "s", count, count, count - 1);
}

struct load_config options_load(const struct options *options)
{
    const struct result_generator *generator = &options->generator;
    bool closed = options->closed || options->rate_per_s == UNITS_RATE_MAX;
    bool interleaves = generator->count > 1 && options->arrivals.burst == 0;
    return (struct load_config){
        .closed = closed,
        .uniform = options->arrivals.is_uniform,
        .burst = closed ? 0 : options->arrivals.burst,
        .early = options->early && options->target == nullptr, /* No other reports its flush. */
        .phase = interleaves ? (double)(generator->number - 1) / generator->count : 0,
        .rate_per_s = closed ? 0 : (double)options->rate_per_s,
        .outstanding_max = options->closed ? options->clients : options->outstanding,
        .seed = options->seed,
        .duration_ns = options->duration_ns,
    };
}

static volatile sig_atomic_t interrupted;

static void interrupt(int signal_number)
{
    (void)signal_number;
    interrupted = 1;
}

volatile sig_atomic_t *options_catch_interrupts(void)
{
    struct sigaction action = {.sa_handler = interrupt, .sa_flags = SA_RESTART};
    (void)sigaction(SIGINT, &action, nullptr);
    (void)sigaction(SIGTERM, &action, nullptr);
    struct sigaction hangup;
    if (sigaction(SIGHUP, nullptr, &hangup) == 0 && hangup.sa_handler != SIG_IGN) { /* Not nohup. */
        (void)sigaction(SIGHUP, &action, nullptr);
    }
    return &interrupted;
}

/* ---- The result. ---- */

void options_describe(const struct options *options, const char *command, struct result *result)
{
    struct result_config *config = &result->config;
    struct load_config load = options_load(options);
    result->generator = options->generator;
    config->command = command;
    config->command_line = command_typed_words();
    config->name = options->name;
    config->size_bytes = options->size_bytes;
    config->closed = load.closed;
    config->rate_max = options->rate_per_s == UNITS_RATE_MAX;
    config->arrivals = arrival_names[load.uniform];
    config->burst = load.burst;
    config->rate_per_s = load.rate_per_s;
    config->outstanding = load.outstanding_max;
    config->writers = options->writers;
    config->duration_s = (double)options->duration_ns / 1e9;
    config->warmup_s = (double)options->warmup_ns / 1e9;
    config->seed = options->seed;
    if (config->idle == nullptr) {
        config->idle = idle_mode_name(options->idle);
        config->idle_words = config->idle;
    }
    if (!result->in_process) {
        config->replicas_cpu = -1;
        config->client_cpu = options_client_cpu(&options->cpus);
    }
    result->strict = options->strict;
}
