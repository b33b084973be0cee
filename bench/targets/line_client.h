/* line_client.h: the benchmark's side of the line protocol (docs/reference/line-protocol.md).
 *
 * The client starts a program and talks to it over its stdin and stdout. It reads whenever it
 * writes, and blocks in neither, so full pipes in both directions are no deadlock. This module
 * must not know what the program does with a record.
 */
#ifndef BENCH_TARGETS_LINE_CLIENT_H
#define BENCH_TARGETS_LINE_CLIENT_H

#include "bench/targets/line_stream.h"
#include "bench/targets/target.h"

constexpr int LINE_CLIENT_VERSION = 1;

/* Start the program `argv` and wait for its greeting. Otherwise like any target_open. */
MUST_USE int line_client_open(struct target **target,
                              const struct target_config *config,
                              const char *const *argv,
                              struct fault *fault);

#endif
