/* cmd_lab_shell.c: `thole lab shell`: run a shell or a command on a host of a lab. */
#define _GNU_SOURCE /* memfd_create */
#include "engine/os/file.h"
#include "engine/tools/lab/host.h"
#include "engine/tools/lab/lab_arguments.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

struct shell_arguments {
    struct lab_arguments lab; /* First. */
    const char *host;         /* nullptr: not given. */
    struct option_words command;
};

static const struct option_row shell_options[] = {
    OPTION_TABLE(lab_options),
    {nullptr, "HOST", OPTION_TEXT(struct shell_arguments, host)},
    OPTION_REST(struct shell_arguments, command),
    {0},
};

/* Put this program first into PATH, and select the lab for `thole lab`. */
static void set_environment(const struct lab *lab)
{
    char self[PATH_MAX];
    static char path[2 * PATH_MAX];
    lab_set_path();
    if (file_read_link(self, sizeof self, "/proc/self/exe")) {
        *strrchr(self, '/') = '\0';
        int length = snprintf(path, sizeof path, "%s:%s", self, getenv("PATH"));
        if (length > 0 && (size_t)length < sizeof path) {
            (void)setenv("PATH", path, 1);
        }
    }
    (void)setenv("THOLE_LAB", lab->dir, 1);
}

/* Become the user's shell, with the host's name in its prompt. bash reads ~/.bashrc first, which
 * may set a prompt too. Returns only if the shell cannot be run. */
static void exec_shell(const struct lab *lab, uint32_t host)
{
    const char *shell = getenv("SHELL");
    shell = shell != nullptr && shell[0] != '\0' ? shell : "/bin/sh";
    const char *base = strrchr(shell, '/');
    base = base != nullptr ? base + 1 : shell;
    char prompt[64];
    (void)snprintf(prompt, sizeof prompt, "lab %s$ ", lab->hosts[host].name);
    (void)setenv("PS1", prompt, 1);
    int file = strcmp(base, "bash") == 0 ? memfd_create("thole-lab-rc", 0) : -1;
    if (file < 0) {
        (void)execl(shell, shell, (char *)nullptr);
        return;
    }
    char path[64];
    dprintf(file, "[ -r ~/.bashrc ] && . ~/.bashrc\nPS1='(lab %s) '\"$PS1\"\n",
            lab->hosts[host].name);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    (void)execl(shell, shell, "--rcfile", path, (char *)nullptr);
}

static uint32_t default_host(const struct lab *lab)
{
    for (uint32_t i = 0; i < lab->host_count; i++) {
        if (strcmp(lab->hosts[i].name, LAB_HOME) == 0) {
            return i;
        }
    }
    return 0;
}

/* Returns only after a failure. */
static int run_shell(struct lab *lab, const void *context, struct fault *fault)
{
    const struct shell_arguments *arguments = context;
    const struct option_words *command = &arguments->command;
    uint32_t host = default_host(lab);
    int result = arguments->host != nullptr ? lab_find_host(lab, arguments->host, &host, fault) : 0;
    lab_close(lab);
    if (result != 0 || lab_visit(lab, host, fault) != 0) {
        return fault_errno(fault);
    }
    set_environment(lab);
    if (command->count > 0) {
        (void)execvp(command->list[0], command->list);
    } else {
        exec_shell(lab, host);
    }
    return fault_set(fault, FAULT_ENVIRONMENT, "cannot run %.100s: %s",
                     command->count > 0 ? command->list[0] : "a shell", strerror(errno));
}

const struct command command_lab_shell = {
    .name = "lab shell",
    .summary = "Run a shell or a command on a host of a lab",
    .usage = "[HOST] [-- COMMAND...]",
    .help =
        "Run a shell or a COMMAND on a host of a lab, in the lab's folder. The default host is "
        "`home`, or the first one if there is no `home`. The exit code is that of the command. "
        "`thole` is in the PATH there, and `thole lab` uses this lab. An ordinary user has root "
        "privileges inside the lab only."
        "\vExample:\n  thole lab shell -- thole status -c cluster.ini",
    .options = shell_options,
    .arguments = &(struct shell_arguments){.lab.change = run_shell},
    .run = lab_command_run,
};
