/* floor_command.h: the options and the result of `thole floor disk`, `floor net` and `floor all`.
 *
 * Each command measures rows: a number of writes or frames of one size is kept in flight for a
 * time, and every latency is recorded.
 */
#ifndef BENCH_COMMANDS_FLOOR_COMMAND_H
#define BENCH_COMMANDS_FLOOR_COMMAND_H

#include "bench/options/options.h"

#include <signal.h>
#include <stdint.h>

struct floor_options {
    bool disk; /* Measure durable writes, */
    bool net;  /* and echoes. */
    bool json;
    uint64_t duration_ns; /* Of one row, or of the server; 0: the server runs until a signal. */
    enum idle_mode idle;
    struct options_cpus cpus;
    int first_cpu; /* Of the writer and of the server; -1: not pinned. */
    int last_cpu;  /* Of the client. */
    const volatile sig_atomic_t *interrupted;
    const char *folder;         /* To write in. */
    const char *spec;           /* Of the ports. */
    bool serves;                /* Run the server alone. */
    struct nic_address to;      /* Run the client alone, against this server; 0: not so. */
    struct nic_address address; /* Of the one end that runs here; 0: the kernel chooses. */
    uint32_t frame_bytes;       /* 0: 64 and 1400. */
    uint32_t depth;             /* Frames in flight; 0: 1 and FLOOR_ECHOES_MAX. */
    struct option_words eal;
};

constexpr uint32_t FLOOR_ROWS_MAX = 4;

struct floor_row {
    uint32_t bytes; /* Of one write or frame. */
    uint32_t depth; /* Writes or frames kept in flight. */
    uint64_t elapsed_ns;
    uint64_t lost; /* Frames without an answer. */
    struct histogram latency;
};

struct floor_rows {
    uint32_t count;
    struct floor_row rows[FLOOR_ROWS_MAX];
};

struct floor_result {
    struct floor_rows writes;
    struct floor_rows frames;
    char driver[32]; /* Of the port, as the rest. */
    uint32_t mtu;    /* 0: a ring has none. */
    uint32_t frame_bytes_max;
    bool copies_known;
    struct ports_copies copies;
};

/* Measure durable writes in `options->folder`, with bench/floor/floor_disk.h. No file is left
 * there. The functions below return 0, or -errno with `fault` set. */
MUST_USE int floor_measure_writes(const struct floor_options *options,
                                  struct floor_rows *rows,
                                  struct fault *fault);

/* Measure echoes between a client here and a server, which is here or at `options->to`. The process
 * calls this once, before it creates a thread. */
MUST_USE int floor_measure_echoes(const struct floor_options *options,
                                  struct floor_result *result,
                                  struct fault *fault);

/* Answer echoes. Print the server's address on stderr when it serves, and the number of answers at
 * the end. Called like floor_measure_echoes(). */
MUST_USE int floor_serve_echoes(const struct floor_options *options, struct fault *fault);

/* Print the result as a JSON object or as text. Returns 0 or FAULT_INTERNAL. */
MUST_USE int floor_print(const struct floor_options *options, const struct floor_result *result);

#endif
