/* trace.h: what trace.c, which reads scripts, and commands.c, which runs their commands, share. */
#ifndef TESTS_TRACE_TRACE_H
#define TESTS_TRACE_TRACE_H

#include "engine/raft/raft.h"

#include <stdint.h>

constexpr uint32_t TRACE_NODES_MAX = 8; /* Node ids below it. */

/* Add to the output of the current command. */
[[gnu::format(printf, 1, 2)]] void trace_print(const char *format, ...);

/* Print why the script cannot be run, and exit with 2. */
[[noreturn]] void trace_stop(const char *why, const char *what);

/* Run one command. Changes `line`. */
void commands_run(char *line);

/* Print the nodes whose role has changed. `roles` and `terms` have the last printed values, indexed
 * by node, and are updated. */
void commands_print_roles(enum raft_role *roles, uint64_t *terms);
void commands_check(void);
void commands_fini(void);

/* The commands of member_commands.c. */
void run_change(void);
void run_members(void);
void run_format(void);
void run_report(void);
void run_expire(void);
void run_trim(void);
void run_snapshot(void);
void run_installed(void);

#endif
