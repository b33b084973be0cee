/* cmd_lab_shell.c: `thole lab shell`: run a shell or a command on a host of a lab. */
#define _GNU_SOURCE /* memfd_create */
#include "engine/tools/common/command.h"
#include "engine/tools/lab/lab_arguments.h"

#include "engine/os/file.h"
#include "engine/tools/lab/host.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static error_t shell_parse(int key, char *value, struct argp_state *state)
{
    const struct lab_arguments *arguments = state->input;
    if (key == ARGP_KEY_END && arguments->word_count > 1) {
        argp_error(state, "`%s`: only one host is allowed; a command follows after `--`",
                   arguments->words[1]);
    }
    return lab_arguments_parse(key, value, state);
}

static const struct argp_option shell_options[] = {LAB_OPTION_DIR, {0}};

static const struct argp shell_argp = {
    .options = shell_options,
    .parser = shell_parse,
    .args_doc = "[HOST] [-- COMMAND...]",
    .doc = "Run a shell or a COMMAND on a host of a lab, in the lab's folder. The default host is "
           "`home`, or the first one if there is no `home`. The exit code is that of the command. "
           "`thole` is in the PATH there, and `thole lab` uses this lab. An ordinary user has root "
           "privileges inside the lab only."
           "\vExample:\n  thole lab shell -- thole status -c cluster.ini",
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
    shell = shell != NULL && shell[0] != '\0' ? shell : "/bin/sh";
    const char *base = strrchr(shell, '/');
    base = base != NULL ? base + 1 : shell;
    char prompt[64];
    (void)snprintf(prompt, sizeof prompt, "lab %s$ ", lab->hosts[host].name);
    (void)setenv("PS1", prompt, 1);
    int file = strcmp(base, "bash") == 0 ? memfd_create("thole-lab-rc", 0) : -1;
    if (file < 0) {
        (void)execl(shell, shell, (char *)NULL);
        return;
    }
    char path[64];
    dprintf(file, "[ -r ~/.bashrc ] && . ~/.bashrc\nPS1='(lab %s) '\"$PS1\"\n",
            lab->hosts[host].name);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    (void)execl(shell, shell, "--rcfile", path, (char *)NULL);
}

static uint32_t
choose_host(const struct lab *lab, const struct lab_arguments *arguments, struct fault *fault)
{
    if (arguments->word_count == 1) {
        return lab_find_host(lab, arguments->words[0], fault);
    }
    for (uint32_t i = 0; i < lab->host_count; i++) {
        if (strcmp(lab->hosts[i].name, LAB_HOME) == 0) {
            return i;
        }
    }
    return 0;
}

static int shell_run(int argc, char **argv)
{
    struct lab_arguments arguments = {0};
    static struct lab lab;
    struct fault fault = {0};
    int command_argc = 0;
    char **command = NULL;
    argc = command_split_eal(argc, argv, &command_argc, &command);
    command_parse_arguments(&shell_argp, argc, argv, &arguments);
    if (lab_open_running(&lab, lab_arguments_dir(&arguments), &fault) != 0) {
        return command_fail(&fault);
    }
    uint32_t host = choose_host(&lab, &arguments, &fault);
    lab_close(&lab);
    if (host == LAB_SWITCH) {
        return command_fail(&fault);
    }
    int result = lab_enter(&lab, host, false);
    if (result != 0 || chdir(lab.dir) != 0) {
        fault_set(&fault, FAULT_ENVIRONMENT,
                  "cannot enter the lab in %.200s: %s. Only its creator and root can", lab.dir,
                  strerror(result != 0 ? -result : errno));
        return command_fail(&fault);
    }
    set_environment(&lab);
    if (command_argc > 0) {
        (void)execvp(command[0], command);
    } else {
        exec_shell(&lab, host);
    }
    fault_set(&fault, FAULT_ENVIRONMENT, "cannot run %.100s: %s",
              command_argc > 0 ? command[0] : "a shell", strerror(errno));
    return command_fail(&fault);
}

const struct command command_lab_shell = {
    .name = "lab shell",
    .summary = "Run a shell or a command on a host of a lab",
    .argp = &shell_argp,
    .run_argv = shell_run,
};
