/* options.h: the flags that `demo` and `bench run` share, and the runs that they describe. */
#ifndef BENCH_OPTIONS_OPTIONS_H
#define BENCH_OPTIONS_OPTIONS_H

#include "bench/floor/floor_addresses.h"
#include "bench/load/record_payload.h"
#include "bench/options/log_size.h"
#include "bench/ports/ports.h"
#include "bench/result/result.h"
#include "bench/workloads/flags.h"
#include "engine/base/clock.h"
#include "engine/base/text/units.h"
#include "engine/config/group.h"

#include <signal.h>

#define OPTIONS_NODES "1 to 7; an even number outlives no more failures than one fewer"

constexpr uint32_t OPTIONS_CPUS_MAX = (VOTERS_MAX + 1) * GROUPS_MAX;

struct options_cpus {
    uint32_t count; /* 0: not given. */
    int list[OPTIONS_CPUS_MAX];
};

struct options_arrivals {
    bool is_uniform;
    uint32_t burst; /* Of burst:N, which is uniform too; otherwise 0. */
};

struct options {
    struct flags flags; /* As they were given. options_apply() stores them in the other members. */
    uint32_t nodes;
    uint64_t rate_per_s; /* UNITS_RATE_MAX: a closed loop of `outstanding`. */
    bool closed;
    uint32_t clients;
    uint32_t writers; /* Clients of the library that share the load of one group. */
    struct options_arrivals arrivals;
    uint32_t size_bytes;
    uint64_t duration_ns;
    uint64_t warmup_ns;
    bool memory;
    bool early; /* --ack early */
    enum idle_mode idle;
    struct options_cpus cpus;
    uint64_t log_bytes;
    uint64_t retention_bytes;
    uint32_t outstanding;
    const char *folder; /* nullptr: a temporary one in the current folder. */
    const char *out;
    uint64_t seed;
    bool json;
    bool verbose;
    bool strict;
    bool no_floor;
    bool posix;              /* The demo's disks work without io_uring, which is denied. */
    uint32_t local;          /* Of --local; 0: not given. */
    const char *config_path; /* Of a running cluster; nullptr: the run starts its own. */
    bool force;              /* Its log may have other records. */
    const char *target;      /* Another system, as typed; nullptr: thole. */
    bool processes;          /* The run starts the nodes as processes of their own. */
    const char *name;        /* Of the run in reports; nullptr: none. */
    uint32_t tail_readers;   /* Readers that follow the end of the log. */
    bool catch_up_reader;    /* A reader begins at the start of the log during the load. */
    const char *slow_disk;   /* As `start --slow-disk`, for one disk at a time; nullptr: none. */
    const char *net_given;   /* nullptr: --net was not given. */
    uint32_t own_ipv4;       /* Of the client on a DPDK port, with -c; 0: not given. */
    /* Of the floor beside a running cluster: */
    struct floor_addresses floor_servers;
    struct nic_spec floor_net;
    bool floor_net_given;
    uint32_t floor_ipv4;
    const char *floor_namespaces[VOTERS_MAX];
    uint32_t floor_namespace_count;
    struct option_words eal;
    uint32_t groups; /* 0: not given. */
    uint32_t group;  /* Of --group, or the place of this run among `groups`. */
    bool group_given;
    struct result_generator generator;
};

#define OPTIONS_DEFAULT                                                                            \
    {.nodes = 3,                                                                                   \
     .rate_per_s = 50000,                                                                          \
     .size_bytes = 256,                                                                            \
     .duration_ns = 5 * NS_PER_SEC,                                                                \
     .warmup_ns = NS_PER_SEC,                                                                      \
     .idle = IDLE_AUTO,                                                                            \
     .log_bytes = LOG_SIZE_MIN_BYTES,                                                              \
     .outstanding = 1024,                                                                          \
     .clients = 1,                                                                                 \
     .writers = 1,                                                                                 \
     .seed = 1}

/* The flags of `demo`, and those of them that mean the same in a sweep. */
extern const struct option_row options_demo_table[];
extern const struct option_row options_load_table[];

/* A rate within the row's limits, or max, into a uint64_t; a struct options_cpus; the struct
 * nic_spec of a port between processes. */
option_reader options_read_rate, options_read_cpus, options_read_port;

/* The `collect` of a command whose struct begins with a struct options. */
int options_collect(const struct option_entry *entry,
                    const char *text,
                    void *options,
                    struct fault *fault);

/* Store the collected flags, derive the defaults that depend on them, and check those of `demo`
 * together. Returns 0 or -EINVAL. */
MUST_USE int options_apply(struct options *options, struct fault *fault);

/* Refuse more writers in this many groups than a run can have. Returns as above. */
MUST_USE int options_check_writer_count(const struct options *options,
                                        uint32_t group_count,
                                        struct fault *fault);

static inline bool options_has(const struct options *options, const char *flag)
{
    return flags_find(&options->flags, flag) != nullptr;
}

/* Return the CPU of the client, which is the last of the list, or -1. */
static inline int options_client_cpu(const struct options_cpus *cpus)
{
    return cpus->count > 0 ? cpus->list[cpus->count - 1] : -1;
}

/* Catch SIGINT, SIGTERM and SIGHUP, so that a run can remove its files. The result becomes true
 * with the first signal. */
volatile sig_atomic_t *options_catch_interrupts(void);

struct load_config options_load(const struct options *options);

/* Return enough records for the highest rate: one full window of a writer, and one that waits.
 * These are at least `options->outstanding`. */
uint32_t options_saturating_outstanding(const struct options *options);

/* Check that --cpu has whole rows: one CPU for each of `count` groups. Returns 0 or -EINVAL. */
MUST_USE int
options_check_cpus(const struct options_cpus *cpus, uint32_t count, struct fault *fault);

/* Fill in what the flags say about a result. `command` is the name of the command. */
void options_describe(const struct options *options, const char *command, struct result *result);

#endif
