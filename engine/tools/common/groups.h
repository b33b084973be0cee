/* groups.h: the Raft groups that a command covers.
 *
 * A command is written for one group, whose configuration it gets from groups_config(). The group
 * is the one that --group or --group-by chooses, or the only one of the file. A command that covers
 * all groups passes itself to groups_each(), which runs it for one group after the other, and
 * labels its output. With one group there is no label.
 *
 * Must not know what a command does.
 */
#ifndef ENGINE_TOOLS_COMMON_GROUPS_H
#define ENGINE_TOOLS_COMMON_GROUPS_H

#include "engine/client/protocol/group_check.h"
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
 * the chosen group. Returns 0 or -errno. */
MUST_USE int groups_load(const char *path, struct fault *fault);

/* The same for a command about one node or about logs on disk, which a stale name must not stop:
 * two host names may have one address. */
MUST_USE int groups_load_for_node(const char *path, struct fault *fault);

/* Look the hosts of that file up again. */
void groups_renew_addresses(void);

/* The file that groups_load() has read, with all its groups. */
const struct config *groups_file(void);

/* For a command that runs for long: use this file from now on. */
void groups_replace_file(const struct config *file);

/* What a client must check if --group-by has chosen the group. */
struct group_choice groups_by_key(void);

/* Refuse a file with several groups, unless one is chosen or groups_each() runs. Returns 0 or
 * -errno. */
MUST_USE int groups_require_one(struct fault *fault);

/* groups_load() and groups_require_one(), and get the configuration of the current group. */
MUST_USE int groups_config(const char *path, struct config *config, struct fault *fault);

/* The current group. */
uint32_t groups_current(void);

/* For a command without a configuration: apply the choice to this many groups. */
void groups_choose_among(uint32_t count);

/* ---- All groups. ---- */

/* How many groups the command covers, after groups_load(): one if it is chosen, else all. */
uint32_t groups_covered(void);

enum groups_order {
    GROUPS_IN_TURN,       /* One after the other. */
    GROUPS_UNTIL_FAILURE, /* Likewise, but none after one that has failed. */
};

struct groups_job {
    uint32_t count; /* Of groups: groups_covered(), or what a folder holds. */
    enum groups_order order;
    bool json; /* Each object gets a line and the member `group`. Other lines get "group G: ". */
    int (*run)(void *context); /* Returns an exit code. */
    void *context;
    /* Optional: what `run` changes. Each group finds it as it was before the first. */
    void *state;
    size_t state_bytes;
};

/* Run the job for each group. Returns the highest exit code. */
MUST_USE int groups_each(const struct groups_job *job);

/* Whether groups_each() is running one of several groups. */
bool groups_is_one_of_many(void);

/* Returns the name of the current group's file: `name`, or with several `name`.G in `buffer`. */
const char *groups_file_name(const char *name, char buffer[PATH_MAX + 8]);

#endif
