/* command.h: one subcommand of the program, and helpers that several commands use.
 *
 * A command is a struct with its defaults, a table of the flags that fill it (option.h), and a
 * function that runs. It writes results to stdout and everything else to stderr.
 */
#ifndef ENGINE_TOOLS_COMMON_COMMAND_H
#define ENGINE_TOOLS_COMMON_COMMAND_H

#include "engine/base/fault.h"
#include "engine/tools/common/option.h"

#include <stdint.h>
#include <stdio.h>

struct command {
    const char *name;    /* "demo", or with a group "floor disk". */
    const char *summary; /* Its line in `thole --help`. */
    const char *usage;   /* Its arguments, such as "[-c FILE] DATA". */
    const char *help;    /* What precedes the flags in its help text, and after \v what follows. */
    const struct option_row *options;
    void *arguments; /* The struct that `options` describes, with the defaults. */

    /* Optional: gets each value in place of option_apply(). */
    int (*collect)(const struct option_entry *, const char *text, void *arguments, struct fault *);

    /* Optional: checks the flags together. Returns 0, or option_refuse(). */
    int (*check)(void *arguments, struct fault *fault);

    /* Returns the program's exit code: 0 or one of enum fault_code. */
    int (*run)(void *arguments);
};

/* Command `number` in the order of `thole --help` (engine/tools/main.c); nullptr after the last. */
const struct command *command_at(uint32_t number);

/* Parse a command line, whose argv[0] is "thole NAME", and run the command. A usage error ends the
 * program with FAULT_USAGE. */
int command_run(const struct command *command, int argc, char **argv);

/* The words of that command line as they were typed, then nullptr; nullptr if there was no memory.
 */
char *const *command_typed_words(void);

/* Call `once`, which prints and returns an exit code. With `watch` repeat it every second until a
 * signal ends the program or `once` fails to print; on a terminal each output replaces the previous
 * one, unless it is JSON. Returns the last exit code. */
int command_watch(bool watch, bool json, int (*once)(void *context), void *context);

/* Print "thole: " and the text of `fault` to stderr, and return its exit code. */
int command_fail(const struct fault *fault);

/* Whether `stream` is a terminal and the variable NO_COLOR is not set. */
bool command_has_colors(FILE *stream);

/* The width of the terminal in columns; UINT32_MAX if `stream` is no terminal. */
uint32_t command_columns(FILE *stream);

extern const struct command command_archive_read;
extern const struct command command_archive_write;
extern const struct command command_backup;
extern const struct command command_check;
extern const struct command command_append;
extern const struct command command_completion;
extern const struct command command_config;
extern const struct command command_doctor;
extern const struct command command_format;
extern const struct command command_init;
extern const struct command command_key_add;
extern const struct command command_key_forget;
extern const struct command command_key_new;
extern const struct command command_lab_cut;
extern const struct command command_lab_down;
extern const struct command command_lab_flap;
extern const struct command command_lab_heal;
extern const struct command command_lab_kill;
extern const struct command command_lab_lose;
extern const struct command command_lab_pause;
extern const struct command command_lab_repeat;
extern const struct command command_lab_resume;
extern const struct command command_lab_shell;
extern const struct command command_lab_slow_disk;
extern const struct command command_lab_start;
extern const struct command command_lab_status;
extern const struct command command_lab_stop;
extern const struct command command_lab_up;
extern const struct command command_leader_show;
extern const struct command command_leader_spread;
extern const struct command command_leader_transfer;
extern const struct command command_log_backup;
extern const struct command command_log_diff;
extern const struct command command_log_dump;
extern const struct command command_log_ls;
extern const struct command command_log_resize;
extern const struct command command_log_verify;
extern const struct command command_member_add;
extern const struct command command_member_join;
extern const struct command command_member_list;
extern const struct command command_member_move;
extern const struct command command_member_promote;
extern const struct command command_member_remove;
extern const struct command command_member_replace;
extern const struct command command_metrics;
extern const struct command command_net_ls;
extern const struct command command_net_show;
extern const struct command command_net_stat;
extern const struct command command_position;
extern const struct command command_read;
extern const struct command command_restore;
extern const struct command command_sandbox;
extern const struct command command_sessions;
extern const struct command command_start;
extern const struct command command_status;
extern const struct command command_tail;
extern const struct command command_lock;
extern const struct command command_recover;
extern const struct command command_trim;
extern const struct command command_upgrade;
extern const struct command command_version;

/* How this program was built (build.c, which meson creates). */
extern const char build_version[];
extern const char build_commit[];
extern const char build_type[];
extern const char build_compiler[];
extern const char build_dpdk_version[];
extern const char build_liburing_version[];

#endif
