/* cluster_command.h: the frame of a command that asks a running cluster. It opens a view of each
 * group that the command covers (groups.h), and prints the faults. */
#ifndef ENGINE_TOOLS_CLUSTER_CLUSTER_COMMAND_H
#define ENGINE_TOOLS_CLUSTER_CLUSTER_COMMAND_H

#include "engine/tools/cluster/cluster.h"

struct cluster_flags {
    const char *path; /* Of the configuration. */
    bool json;
    bool watch; /* Work and print again every second. */
    /* A command for all groups has this function, which looks at them at once before the work.
     * Other commands refuse several groups. Returns 0 or -errno. */
    int (*look)(const struct cluster_set *groups, void *context, struct fault *fault);
};

/* For each group in turn, call `work` unless that is nullptr, and `print` if it returns that it has
 * a result. Either may set cluster->fault, which is printed last. Returns the highest exit code:
 * that of a fault, or else that of `print`. */
MUST_USE int cluster_run(const struct cluster_flags *flags,
                         bool (*work)(struct cluster_view *cluster, void *context),
                         int (*print)(struct cluster_view *cluster, void *context),
                         void *context);

/* For `look`: all that `thole status` shows; or only the members and their status, from a file with
 * the right number of groups. */
int cluster_look_at_health(const struct cluster_set *groups, void *context, struct fault *fault);
int cluster_look_at_members(const struct cluster_set *groups, void *context, struct fault *fault);

/* Open a view of this group of groups_file(), and add it. Returns 0 or -errno. */
MUST_USE int
cluster_set_add(struct cluster_set *set, uint32_t group, const char *path, struct fault *fault);
void cluster_set_close(struct cluster_set *set);

/* For a command that looks again: use the new addresses of the file's host names. These are looked
 * up in the background from the first call on. Returns 0 or -errno. */
MUST_USE int cluster_set_follow_hosts(const struct cluster_set *set, struct fault *fault);

#endif
