/* lab_arguments.h: the arguments and the frame that the commands of `thole lab` share. */
#ifndef ENGINE_TOOLS_LAB_LAB_ARGUMENTS_H
#define ENGINE_TOOLS_LAB_LAB_ARGUMENTS_H

#include "engine/tools/common/command.h"
#include "engine/tools/lab/lab.h"

#include <stdint.h>

/* The first member of every command's arguments. */
struct lab_arguments {
    const char *dir; /* nullptr: not given. */
    /* For lab_command_run(): change the running lab. Returns 0, or not 0 with the fault set. */
    int (*change)(struct lab *lab, const void *arguments, struct fault *fault);
};

extern const struct option_row lab_options[]; /* --dir */

/* The `run` of a command that changes a running lab: lock it, call `change`, and unlock it. */
int lab_command_run(void *arguments);

/* The folder of --dir, else of $THOLE_LAB, else the default. */
const char *lab_arguments_dir(const struct lab_arguments *arguments);

/* Parse a list of hosts, "n1" or "1,home", into bits. Returns 0 or -EINVAL. */
MUST_USE int
lab_arguments_hosts(const struct lab *lab, const char *word, uint64_t *hosts, struct fault *fault);

/* Parse the number of a node. Returns 0 or -EINVAL. */
MUST_USE int
lab_arguments_node(const struct lab *lab, const char *word, uint32_t *id, struct fault *fault);

#endif
