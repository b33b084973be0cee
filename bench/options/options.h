/* options.h: the flags that `demo` and `bench run` share, and the runs that they describe. */
#ifndef BENCH_OPTIONS_OPTIONS_H
#define BENCH_OPTIONS_OPTIONS_H

#include "bench/options/options_value.h"
#include "bench/run/ports.h"
#include "bench/run/run.h"

#include <argp.h>
#include <signal.h>
#include <stdbool.h>

#define OPTIONS_NODES "1 to 7; an even number outlives no more failures than one fewer"

struct options {
    uint32_t nodes;
    bool nodes_given;
    const char *local_flag; /* A given flag that a running cluster does not have; NULL: none. */
    double rate_per_s;
    bool rate_given;
    bool rate_max;
    bool closed;
    uint32_t clients;
    bool uniform;
    uint32_t size_bytes;
    uint64_t duration_ns;
    uint64_t warmup_ns;
    bool memory;
    enum idle_mode idle;
    uint32_t cpu_count;
    int cpus[OPTIONS_CPUS_MAX];
    uint64_t log_bytes;
    bool log_size_given;
    uint64_t retention_bytes;
    bool retention_given;
    uint32_t outstanding;
    bool outstanding_given;
    const char *folder; /* NULL: a temporary one in the current folder. */
    const char *out;
    uint64_t seed;
    bool json;
    bool verbose;
    bool strict;
    bool no_floor;
    uint32_t local;          /* Of --local; 0: not given. */
    const char *config_path; /* Of a running cluster; NULL: the run starts its own. */
    const char *target;      /* Another system, as typed; NULL: thole. */
    bool processes;          /* The run starts the nodes as processes of their own. */
    const char *name;        /* Of the run in reports; NULL: none. */
    uint32_t tail_readers;   /* Readers that follow the end of the log. */
    bool catch_up_reader;    /* A reader begins at the start of the log during the load. */
    const char *slow_disk;   /* As `start --slow-disk`, for one disk at a time; NULL: none. */
    const char *net_given;   /* NULL: --net was not given. */
    struct ports_spec net;   /* Of a cluster in this process. */
    /* Of the floor beside a running cluster: */
    struct nic_spec floor_net;
    bool floor_net_given;
    uint32_t floor_ipv4;
    char *floor_namespaces[VOTERS_MAX];
    uint32_t floor_namespace_count;
    uint32_t eal_argc;
    char *const *eal_argv;
    char *const *command_line;
};

/* The parser of these flags, a child of a command's parser. Its input is a struct options. */
extern const struct argp options_argp;

/* Set the defaults, and parse a command line. `input` is that of `argp`, and contains `options`.
 * Returns 0 or FAULT_USAGE. */
MUST_USE int
options_parse(struct options *options, const struct argp *argp, void *input, int argc, char **argv);

/* The steps of that parser, for a command that collects its flags first: set the defaults, set each
 * flag of the table, and check them together. The latter two return 0 or FAULT_USAGE. */
extern const struct argp_option options_table[];
void options_defaults(struct options *options);
MUST_USE int options_set(struct options *options, const struct flag *flag, struct fault *fault);
MUST_USE int options_finish(struct options *options, struct fault *fault);

/* Print the fault as argp prints an error, and end the program with its code. */
_Noreturn void options_fail(const struct argp_state *state, const struct fault *fault);

/* Parse the value of a flag. An error ends the program as argp does. */
uint64_t options_number(
    struct argp_state *state, const char *flag, const char *value, uint64_t min, uint64_t max);

/* The same for a list of CPUs. Returns their number, at least 1. */
uint32_t options_cpus(struct argp_state *state, const char *value, int cpus[OPTIONS_CPUS_MAX]);

/* Catch SIGINT, SIGTERM and SIGHUP, so that a run can remove its files. The result becomes true
 * with the first signal. */
const volatile sig_atomic_t *options_catch_interrupts(void);

struct load_config options_load(const struct options *options);

/* Return the words of the command line, then NULL; NULL without memory. Call it once, and before
 * argp reorders `argv`. */
char *const *options_command_line(int argc, char **argv);

/* Create the folder of --out, so that a run fails before it begins and not after its end. Returns
 * 0, or prints the fault and returns the exit code. */
MUST_USE int options_prepare(const struct options *options);

/* Judge and print the result, and write the files of --out. `command` is the name of the command.
 * Returns the exit code. */
int options_print(const struct options *options, const char *command, struct result *result);

/* Carry out a run with replicas in this process, or against the running cluster of the
 * configuration at `path`. Both print the result and return the exit code. */
int options_run(struct options *options, const char *command);
int options_run_cluster(const struct options *options, const char *path);

#endif
