/* groups.h: the Raft groups that a command covers.
 *
 * A command is written for one group, whose configuration it gets from groups_config(). The group
 * is the one that --group or --group-by chooses, or the only one of the file. A command that covers
 * all groups passes itself to groups_each(), which runs it in a child process for each group, and
 * labels the child's output. With one group there is no child and no label.
 *
 * Must not know what a command does.
 */
#ifndef ENGINE_TOOLS_COMMON_GROUPS_H
#define ENGINE_TOOLS_COMMON_GROUPS_H

#include "engine/config/group.h"
#include "engine/tools/common/option.h"

#include <limits.h>

/* ---- One group. ---- */

/* The rows of --group and --group-by. They fill no member of a command's struct. */
extern const struct option_row group_options[];
#define OPTION_GROUP OPTION_TABLE(group_options)

/* Whether one of these flags was given. */
bool groups_has_choice(void);

/* Read the configuration, unless this process has done that: it may be a pipe. Checks that it has
 * the chosen group. Returns the code of the fault. */
MUST_USE int groups_load(const char *path, struct fault *fault);

/* The file that groups_load() has read, with all its groups. */
const struct config *groups_file(void);

/* Resolve its host names again. A command that runs for long calls this. */
void groups_resolve_hosts(void);

/* Like groups_load(), and get the configuration of the current group. Refuses a file with several
 * groups, unless one is chosen or this is a child of groups_each(). */
MUST_USE int groups_config(const char *path, struct config *config, struct fault *fault);

/* The current group. */
uint32_t groups_current(void);

/* ---- All groups. ---- */

/* How many groups the command covers, after groups_load(): one if it is chosen, else all. */
uint32_t groups_covered(void);

enum groups_order {
    GROUPS_AT_ONCE,       /* The output still appears in the order of the groups. */
    GROUPS_IN_TURN,       /* One after the other. */
    GROUPS_UNTIL_FAILURE, /* Likewise, but none after one that has failed. */
};

struct groups_job {
    uint32_t count; /* Of groups: groups_covered(), or what a folder holds. */
    enum groups_order order;
    bool json; /* Each object gets a line and the member `group`. Other lines get "group G: ". */
    int (*run)(void *context); /* Returns an exit code. */
    void *context;
};

/* Run the job for each group. Returns the highest exit code. */
MUST_USE int groups_each(const struct groups_job *job);

/* Whether this process runs one of several groups for groups_each(). */
bool groups_is_child(void);

/* In a child, wait until those of the lower groups have ended. Printing waits likewise. */
void groups_wait_turn(void);

/* Zeroed memory that this process shares with its later children, until it ends. */
void *groups_share(size_t bytes);

/* Returns the name of the current group's file: `name`, or in a child `name`.G in `buffer`. */
const char *groups_file_name(const char *name, char buffer[PATH_MAX + 8]);

#endif
