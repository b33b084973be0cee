/* result.h: the result of a run: its verdicts, the JSON object and the report for people.
 *
 * Other tools rely on the fields of the object (tests/cli/test_contract.py). A percentile with
 * fewer than ten samples beyond it is null. Nothing is measured here.
 */
#ifndef BENCH_RESULT_RESULT_H
#define BENCH_RESULT_RESULT_H

#include "bench/result/cost.h"
#include "bench/result/counts.h"
#include "bench/result/pauses.h"
#include "bench/result/result_nodes.h"
#include "bench/result/stages.h"
#include "engine/base/histogram.h"
#include "engine/os/host.h"
#include "engine/replica/replica.h"
#include "net/nic.h"
#include "storage/kernel/disk_survey.h"

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

constexpr uint32_t RESULT_REASONS_MAX = 16;
constexpr uint32_t RESULT_LACKS_MAX = 3u * VOTERS_MAX + 4u;
constexpr uint32_t RESULT_TEXT_BYTES = 160;

/* The percentiles of a latency. Those up to p99 can make it untrusted. */
constexpr uint32_t RESULT_PERCENTILES = 5;
constexpr uint32_t RESULT_TRUSTED = 3;
struct result_percentile {
    const char *key; /* In the JSON object. */
    double at;
};
extern const struct result_percentile result_percentiles[RESULT_PERCENTILES];

struct result_machine {
    struct host host;
    struct disk_device device; /* Below the logs. */
    uint64_t memlock_bytes;    /* RLIMIT_MEMLOCK; UINT64_MAX: unlimited. */
};

/* A text that does not apply to another system (`net`, `idle`, `client`) may be nullptr. Texts from
 * users and other programs may hold any bytes. */
struct result_config {
    const char *command;
    char *const *command_line;   /* Its words, then nullptr; nullptr: unknown. */
    const char *name;            /* Of --name; nullptr: none. */
    const char *target;          /* "etcd", "redis", ...; nullptr: thole. */
    const char *target_version;  /* "": unknown; nullptr: that of this program. */
    const char *target_settings; /* What an acknowledgement means there; nullptr: not stated. */
    uint32_t nodes;
    uint32_t size_bytes;
    bool durable;
    const char *net;
    uint32_t frame_bytes;   /* The largest frame of the client; 0: another system. */
    uint32_t mtu;           /* Between client and servers; 0: there is none, or it is unknown. */
    const char *frames;     /* port_keys_mode() of the client; nullptr: another system. */
    const char *idle;       /* The mode, and what it chose: "auto (yield)". */
    const char *idle_words; /* The same for people, with what else `auto` may do. */
    bool closed;
    bool rate_max; /* `--rate max`: a closed loop of --outstanding. */
    const char *arrivals;
    uint32_t burst; /* Records that are due together; 0: `arrivals` applies. */
    const char *client;
    double rate_per_s;
    uint32_t outstanding;
    uint32_t writers; /* Of one group. */
    double duration_s;
    double warmup_s;
    uint64_t log_bytes;
    uint64_t retention_bytes;
    uint64_t seed;
    int replicas_cpu; /* -1: not pinned. */
    int client_cpu;
    bool shares_cpu;        /* CPU time is limited, so replicas and client share a CPU. */
    bool is_local;          /* Another system, whose servers the run has started in one folder. */
    bool registered;        /* The disks' buffers are registered with the kernel. */
    uint64_t slow_delay_ns; /* Of this run's --slow-disk; 0: none. */
    uint64_t slow_share;    /* Of the writes, in millionths. */
    raft_set slowed;        /* Nodes with a disk that is slowed on request. */
    raft_set posix;         /* Nodes with a disk that does without io_uring. */
    uint8_t leader; /* Of a running cluster, at the end; 0: the cluster was in this process. */
};

/* nullptr: not measured. Each part may be missing on its own. */
struct result_floors {
    const struct histogram *disk;
    const struct histogram *client_echo;
    const struct histogram *peer_echo;
    const struct histogram *commit;
    const struct histogram *commit_outside; /* Rounds without what pauses explain. */
    uint32_t write_pages;                   /* Of one write. */
};

/* A reader that began at the start of the log during the load. */
struct result_catch_up {
    bool ran;
    bool reached_end;  /* While the load ran. */
    uint64_t began_ns; /* In the time of the load. */
    uint64_t backlog;  /* Records in the log when it began. */
    uint64_t records;  /* Read until it reached the end, or until the load ended. */
    uint64_t read_ns;  /* How long that took. */
    uint64_t trimmed;  /* Records that a trim removed meanwhile, before it could read them. */
    uint64_t behind;   /* Records that it lacked when the load ended, unless it reached the end. */
};

struct result_readers {
    uint32_t tail_count;                  /* Readers that followed the end of the log. */
    const struct histogram *tail_latency; /* From a record's due time to its arrival at each. */
    struct result_catch_up catch_up;
    uint32_t compared;  /* Readers whose records were compared with the acknowledgements. */
    uint32_t misplaced; /* Those of them that got records at other offsets than acknowledged. */
    uint64_t trimmed;   /* Records that a trim removed before a tail reader got them. */
    uint64_t untimed;   /* Records that reached a tail reader after their due time was forgotten. */
    /* Sums over all readers, of the records of this run with its warm-up: */
    uint64_t received;
    uint64_t missed;
    uint64_t duplicated;
    uint64_t out_of_order;
};

/* The cluster of thole that a run measured. */
struct result_cluster {
    uint64_t id;         /* 0: the run measured another system. */
    const char *path;    /* Of the user's configuration file; nullptr: the run started the nodes. */
    uint32_t node_count; /* Of the addresses. */
    struct nic_address addresses[VOTERS_MAX];
};

/* One of several load generators, which begin at one time. */
struct result_generator {
    uint32_t number;        /* From 1; 0: the run has one generator. */
    uint32_t count;         /* Of all. */
    uint64_t start_date_ns; /* Of --start-at, since 1970; 0: not given. */
    uint64_t cluster;       /* The id in the file, which all groups share. */
};

struct result {
    struct result_config config;
    const struct result *const
        *groups;          /* Of a sum over groups; the configuration is that of each. */
    uint32_t group_count; /* 0: it is no such sum. */
    struct result_generator generator;
    uint64_t first_offset; /* Of the measured load in the log, with -c. */
    struct result_cluster cluster;
    struct result_machine machine; /* The client's. */
    struct result_nodes nodes;
    struct load_counts counts;
    double load_s;           /* Length of the measured load's schedule. */
    bool backlog_grows;      /* An open loop offered more than the system served. */
    bool window_was_full;    /* Records of an open loop waited for room in the generator. */
    bool generator_was_busy; /* Its thread hardly ever waited. */
    uint64_t elections;      /* Terms that began during the load. */
    double began_s;          /* In seconds since 1970. */
    const struct intervals *intervals; /* nullptr: none were kept. */
    const struct histogram *response;
    const struct histogram *outside; /* Responses without what pauses explain. */
    const struct histogram *service;
    const struct histogram *until_durable; /* From the due time; nullptr without --ack early. */
    const struct histogram *delay;         /* Without pauses. */
    /* The replicas ran in this process. Otherwise their buffers are unknown. */
    bool in_process;
    const struct histogram
        *stages; /* STAGE_COUNT of them, for all replicas together; or nullptr. */
    const struct histogram *disk_writes; /* quorum_writes() of other processes; or nullptr. */
    struct stages_tail tail;             /* Found with the verdict on the latencies. */
    struct result_floors floors;
    char floors_why[RESULT_TEXT_BYTES]; /* Why the run has no floor; empty: it has one. */
    bool verified;                      /* False: nothing was read. */
    const char *verify_by;
    struct verify_result verify;
    bool verified_beside_load; /* The log was too small to be read after the load. */
    bool only_counted; /* `verify` is from result_verify_count(): order and bytes are unknown. */
    /* How the run showed that acknowledged records are durable, or failed to. The caller owns the
     * object; nullptr: no proof was tried. The report prints the text after "durable: ", or without
     * config.durable after "NOT DURABLE: ". */
    json_t *durability_proof;
    char durability_text[RESULT_TEXT_BYTES];
    struct result_cost cost;
    struct result_readers readers;
    uint64_t writes; /* Of all replicas during the load. */
    uint64_t write_pages;
    struct cost_count padding_bytes; /* In these pages. */
    double writes_in_flight;         /* Mean. */
    struct pauses_sum pauses;        /* During the load. */
    struct pauses_sum floor_pauses;
    /* Whether `--idle auto` had a replica on the common CPU when the load ended (cpu_sharing.h). */
    bool knows_move;
    bool has_moved;
    bool waits_known;      /* The kernel counts waits for a CPU. */
    bool warmup_too_short; /* The latency of a valid run was still falling. */
    bool strict;           /* Untrusted latencies fail the run. */
    char latency_why[2 *
                     RESULT_TEXT_BYTES]; /* Why the latencies are not trusted; empty: they are. */
    bool ended_early;                    /* By `failure`, or by an interrupt. */
    struct fault failure;                /* Its code is 0 if there was none. */
    uint32_t reason_count;
    uint32_t dropped_reason_count;  /* They found no room in `reasons`. */
    uint32_t overload_reason_count; /* Of both kinds, those that an overload causes too. */
    char reasons[RESULT_REASONS_MAX][FAULT_TEXT_BYTES]; /* Why the run is invalid. */
    uint32_t lack_count;
    char lacks[RESULT_LACKS_MAX][RESULT_TEXT_BYTES]; /* What it could not measure, and why. */
};

/* For a system whose records are not read. All three include the warm-up. */
struct result_count {
    uint64_t held; /* As the system counts them. */
    uint64_t acked;
    uint64_t sent;
};

/* Verify by counting: fewer held than acknowledged are lost, more than sent are doubled. */
void result_verify_count(struct result *result, struct result_count count);

/* Add a reason why the run is invalid. */
[[gnu::format(printf, 2, 3)]] void result_invalid(struct result *result, const char *format, ...);

/* The run has failed, and is invalid. The first fault gives the exit code. */
void result_fail(struct result *result, const struct fault *fault);

/* Whether the system was faster than the floor by more than the noise. That is then no floor. */
bool result_beats_floor(const struct result *result);

/* Whether the thread that drives several writers bounds the rate, and not the system. */
bool result_is_generator_saturated(const struct result *result);

/* Whether that thread does so, or the generator's limit of records in flight. */
bool result_is_generator_limited(const struct result *result);

/* Whether the backlog grows, and that explains every reason for which the run is not valid. */
bool result_is_overloaded(const struct result *result);

/* Whether the backlog grows, and pauses of the machine explain the records that are missing. */
bool result_is_starved(const struct result *result);

/* Write where the replicas ran, such as "in one process on one disk"; "": unknown. Returns `text`.
 */
const char *result_placement_text(const struct result *result, char text[RESULT_TEXT_BYTES]);

/* Add "WHAT: WHY" to what the result lacks, unless it is there. The run stays valid. */
[[gnu::format(printf, 2, 3)]] void result_lacks(struct result *result, const char *format, ...);

/* Return a count of the load as a rate. */
static inline double result_per_s(const struct result *result, uint64_t count)
{
    return result->load_s > 0 ? (double)count / result->load_s : 0;
}

/* Return the records a second that were acknowledged before the load ended. */
static inline double result_achieved_per_s(const struct result *result)
{
    return result_per_s(result, result->counts.acked_in_run);
}

static inline bool result_is_early(const struct result *result)
{
    return result->until_durable != nullptr;
}

/* Return the share of the acknowledgements that came before the commit, 0 to 1. */
static inline double result_early_share(const struct result *result)
{
    return result->counts.acked > 0 ? (double)result->counts.early / (double)result->counts.acked
                                    : 0;
}

/* Return the share of the scheduled records that the system refused, 0 to 1. */
double result_refused_share(const struct result *result);

/* Divide a total of the load by its acknowledged records. Returns false if that is unknown. */
MUST_USE bool
result_per_record(const struct result *result, struct cost_count total, double *value);

static inline double result_catch_up_per_s(const struct result_catch_up *catch_up)
{
    return catch_up->read_ns > 0 ? (double)catch_up->records * 1e9 / (double)catch_up->read_ns : 0;
}

/* Divide the response by the floor of a commit, at one percentile; if `outside`, both without
 * pauses. Returns false if one of them is unknown, or the floor is not valid. */
MUST_USE bool result_ratio(const struct result *result, double at, bool outside, double *ratio);

/* Whether the sender's own delay is more than a tenth of the response, at p99. */
bool result_has_notable_delay(const struct result *result);

/* Whether pauses raised this percentile of the response. */
bool result_includes_pauses(const struct result *result, double at);

/* Judge the run and its latencies. */
void result_judge(struct result *result);

/* Judge only the latencies. The reasons for which the run is invalid are complete. */
void result_judge_latencies(struct result *result);

/* Return the exit code of a judged result: 0, that of its failure, or FAULT_FAILED. */
int result_code(const struct result *result);

/* Read the facts of this machine, and of the disk below `folder`. */
void result_machine(struct result_machine *machine, const char *folder);

/* Return the arrivals of an open loop as --arrivals takes them. */
const char *result_arrivals_text(const struct result_config *config, char text[RESULT_TEXT_BYTES]);

/* Write when the load began, as "2026-12-26T20:04:01Z". Returns `text`. */
constexpr uint32_t RESULT_DATE_BYTES = 32;
const char *result_date_text(const struct result *result, char text[RESULT_DATE_BYTES]);

/* Describe the disk in a few words. */
constexpr uint32_t RESULT_DISK_BYTES = 4u * RESULT_TEXT_BYTES;
const char *result_disk_text(const struct disk_device *device, char text[RESULT_DISK_BYTES]);

/* "CPU 1", or "any CPU" for -1. */
constexpr uint32_t RESULT_CPU_BYTES = 16;
const char *result_cpu_text(int cpu, char text[RESULT_CPU_BYTES]);

/* Print a space and a cell of a table: microseconds, seconds with their unit, or "-" for NAN. */
void result_print_us(FILE *out, int columns, double ns);

/* Print text that a user or another program chose, if there is any, between two fixed ones. */
void result_print_text(FILE *out, const char *before, const char *text, const char *after);

/* Return such text as a JSON string, with \xNN for control characters and invalid UTF-8. */
json_t *result_printable(const char *text);

/* Return the JSON object of a judged result. The caller owns it. */
json_t *result_json(const struct result *result);

/* Return parts of the object that other commands print too. The caller owns them. */
json_t *result_latency_json(const struct histogram *h);
json_t *result_pauses_json(const struct pauses_sum *sum);
json_t *result_env_json(const struct result_machine *machine);

/* Print a value of the benchmark and a newline, and release the value. `flags` are those of
 * json_dumpf(). Returns false if there is no memory or a write fails. */
MUST_USE bool result_dump(json_t *value, size_t flags, FILE *out);

/* Print two or three lines for the reader of a demo; none if it is invalid. */
void result_print_demo_answer(const struct result *result, FILE *out);

/* Print the JSON object, or the report. Both return result_code(), the first also FAULT_INTERNAL.
 */
MUST_USE int result_print_json(const struct result *result, FILE *out);
MUST_USE int result_print_report(const struct result *result, FILE *out, bool colors);

#endif
