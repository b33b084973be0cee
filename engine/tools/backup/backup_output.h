/* backup_output.h: opens stdout or a file for a backup. The file gets its name when it is complete.
 * Until then it is locked, so only one backup at a time writes to a path. The files of several
 * groups get their names together, so a backup that fails leaves the older set whole. A
 * file is private from its creation, and inherits the readers of the one that it replaces.
 *
 * An older backup that reaches a higher offset, belongs to another log, or has a state that the new
 * one lacks is not replaced unless the caller asks for it: it may be the last copy. Does not know
 * where the records come from.
 */
#ifndef ENGINE_TOOLS_BACKUP_BACKUP_OUTPUT_H
#define ENGINE_TOOLS_BACKUP_BACKUP_OUTPUT_H

#include "engine/tools/common/backup_file.h"
#include "engine/tools/common/option.h"

#include <limits.h>

/* The first member of the struct of `thole backup` and `thole log backup`. */
struct backup_flags {
    const char *path; /* nullptr or "-": stdout. */
    bool replace;
    bool json;
    bool drops_state;
    bool names_state; /* --with-state, which is the default. */
};

#define BACKUP_REPLACE_HELP                                                                        \
    "Replace FILE even if it holds a backup that reaches further, is of another log, or has a "    \
    "state that the new one lacks"
#define BACKUP_WITHOUT_STATE_HELP                                                                  \
    "Leave out sessions, positions, tokens and the log id, so that version 0.9.0 can restore the " \
    "backup"

/* The rows of these flags, and the `check` of a command that has them. */
extern const struct option_row backup_output_options[];
int backup_check_flags(void *arguments, struct fault *fault);

/* Run such a command for `count` groups. With several, flags->path becomes FILE.G for group G.
 * `run` gets `flags`. Returns the exit code. */
MUST_USE int backup_each_group(struct backup_flags *flags,
                               size_t command_bytes,
                               uint32_t count,
                               int (*run)(void *));

/* During backup_each_group(): set the header's format, and its place in the set. The source has
 * this feature level, and is this one of at least this many groups. */
void backup_describe(struct backup_header *header,
                     uint32_t level,
                     uint32_t group,
                     uint32_t group_count);

struct backup_output {
    const char *path; /* "-": stdout. */
    struct block_output blocks;
    bool is_open; /* False also if it is complete, and waits for the other groups. */
    bool to_stdout;
    bool is_named;
    char target[PATH_MAX]; /* Of a symbolic link. `path` then points here. */
    char part[PATH_MAX];   /* The file's name until it is complete. */
};

/* The backup that will be written. */
struct backup_extent {
    uint64_t cluster;
    uint64_t log_id;     /* 0: not known. */
    uint64_t end_offset; /* Behind the last record. */
    bool replaces_state; /* It has the state, or the user has asked to drop that. */
};

/* Open the output, unless an existing backup at `path` must be kept; with `extent` nullptr replace
 * any. Never replaces a log or a special file. Returns 0, or -errno, with nothing open or
 * changed. */
MUST_USE int backup_output_open(struct backup_output *output,
                                const char *path,
                                const struct backup_extent *extent,
                                struct fault *fault);

/* That check alone, for a caller that learns the extent while it writes. */
MUST_USE int backup_output_check_replaced(const char *path,
                                          const struct backup_extent *extent,
                                          struct fault *fault);

/* Like backup_output_open() for a piece of an archive, which the group may read too. */
MUST_USE int
backup_output_open_piece(struct backup_output *output, const char *path, struct fault *fault);

/* Write the trailer, and give the complete file its name, durably; that of one of several groups
 * only after the last one. Returns 0, or -errno, also for an earlier write that failed. */
int backup_output_finish(struct backup_output *output,
                         struct backup_writer *writer,
                         struct fault *fault);

/* Close the output, and delete the file unless it has its name. */
void backup_output_close(struct backup_output *output);

#endif
