/* programs.c: the target `exec:COMMAND`, a user's program that speaks the line protocol. */
#define _GNU_SOURCE /* wordexp */
#include "bench/targets/line_client.h"

#include <errno.h>
#include <wordexp.h>

/* Without a shell in between, the process that the run starts is the program itself. So it can be
 * the server, and the kernel ends it with the run. */
int target_open_exec(struct target **target,
                     const struct target_config *config,
                     struct fault *fault)
{
    const char *command = config->argument != nullptr ? config->argument : "";
    wordexp_t words = {0};
    if (config->storage == TARGET_EARLY) {
        return fault_set(fault, FAULT_USAGE,
                         "--ack early: the line protocol cannot ask a program for that. Give "
                         "--durability memory, or an argument of the program");
    }
    if (wordexp(command, &words, WRDE_NOCMD) != 0) {
        return fault_set(
            fault, FAULT_USAGE,
            "--target: `%.200s` has an open quote or needs a shell: give a program and its "
            "arguments, or exec:sh -c '...'",
            command);
    }
    int result = -EINVAL;
    if (words.we_wordc == 0) {
        fault_set(fault, FAULT_USAGE,
                  "--target exec needs a command, such as 'exec:python3 driver.py'");
    } else {
        const char *const *argv = (const char *const *)words.we_wordv;
        result = line_client_open(target, config, argv, fault);
    }
    wordfree(&words);
    return result;
}
