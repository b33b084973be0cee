/* programs.c: the targets that speak the line protocol: a user's command, and libraft's driver. */
#define _GNU_SOURCE /* wordexp */
#include "bench/targets/line_client.h"
#include "engine/os/child.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wordexp.h>

#define DRIVER "thole-libraft"

/* Without a shell in between, the process that the run starts is the program itself. So it can be
 * the server, and the kernel ends it with the run. */
static int
open_exec(struct target **target, const struct target_config *config, struct fault *fault)
{
    const char *command = config->argument != NULL ? config->argument : "";
    wordexp_t words = {0};
    if (wordexp(command, &words, WRDE_NOCMD) != 0) {
        return fault_set(
            fault, FAULT_USAGE,
            "--target: `%.200s` has an open quote or needs a shell: give a program and its "
            "arguments, or exec:sh -c '...'",
            command);
    }
    int code = FAULT_USAGE;
    if (words.we_wordc == 0) {
        fault_set(fault, code, "--target exec needs a command, such as 'exec:python3 driver.py'");
    } else {
        const char *const *argv = (const char *const *)words.we_wordv;
        code = line_client_open(target, config, argv, LINE_PIPES, fault);
    }
    wordfree(&words);
    return code;
}

static int
open_libraft(struct target **target, const struct target_config *config, struct fault *fault)
{
    char path[PATH_MAX];
    if (config->argument != NULL) {
        return fault_set(fault, FAULT_USAGE, "--target libraft takes nothing after its name");
    }
    if (!config->durable) {
        return fault_set(fault, FAULT_USAGE,
                         "libraft always flushes: leave out --durability memory");
    }
    if (!child_find_sibling(DRIVER, path)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "libraft's driver " DRIVER " is neither beside this program nor in PATH. Build "
                  "it in thole's source folder with");
        fault_remedy(fault, "sudo apt install libraft-dev libuv1-dev && meson setup --reconfigure "
                            "build && ninja -C build " DRIVER);
        return fault->code;
    }
    const char *argv[] = {path, NULL};
    return line_client_open(target, config, argv, LINE_TCP, fault);
}

const struct target_kind target_exec = {
    .name = "exec",
    .may_lose = true,
    .open = open_exec,
    .send = line_client_send,
    .poll = line_client_poll,
    .count = line_client_count,
    .close = line_client_close,
};

const struct target_kind target_libraft = {
    .name = "libraft",
    .open = open_libraft,
    .send = line_client_send,
    .poll = line_client_poll,
    .count = line_client_count,
    .close = line_client_close,
};
