/* bench.h: the benchmark's subcommands, as engine/tools/main.c lists them. */
#ifndef BENCH_BENCH_H
#define BENCH_BENCH_H

#include "engine/tools/common/command.h"

extern const struct command command_demo;
extern const struct command command_bench_run;
extern const struct command command_bench_sweep;
extern const struct command command_bench_failover;
extern const struct command command_report;
extern const struct command command_compare;
extern const struct command command_floor_disk;
extern const struct command command_floor_net;
extern const struct command command_floor_all;
extern const struct command command_floor_serve;

#endif
