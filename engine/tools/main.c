/* main.c: the list of all commands, and main(), which runs one.
 *
 * Both programs have it. `thole` leaves benchmark and lab to `thole-bench` (bench_commands.c).
 */
#include "bench/bench.h"
#include "engine/base/text/name.h"
#include "engine/os/child.h"
#include "engine/os/first_process.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/command_net.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr int COMMAND_NAME_BYTES = 64;
#define BENCH_PROGRAM   "thole-bench"
#define CALLER_VARIABLE "THOLE_CALLER_COMMIT" /* Of the executing `thole`. */

/* The commands by task, in the order in which a newcomer needs them. */
static const struct {
    const struct command *command;
    const char *task; /* nullptr: the same as before. */
} commands[] = {
    {&command_demo, "Try it"},
    {&command_sandbox},
    {&command_doctor},
    {&command_version},
    {&command_init, "Run a cluster"},
    {&command_config},
    {&command_key_add},
    {&command_key_new},
    {&command_format},
    {&command_start},
    {&command_status},
    {&command_check},
    {&command_metrics},
    {&command_append, "Append and read"},
    {&command_read},
    {&command_tail},
    {&command_lock},
    {&command_position},
    {&command_sessions},
    {&command_leader_show, "Operate a cluster"},
    {&command_leader_transfer},
    {&command_leader_spread},
    {&command_member_list},
    {&command_member_add},
    {&command_member_promote},
    {&command_member_remove},
    {&command_member_replace},
    {&command_member_join},
    {&command_member_move},
    {&command_trim},
    {&command_log_resize},
    {&command_upgrade},
    {&command_key_forget},
    {&command_backup, "Back up and recover"},
    {&command_archive_write},
    {&command_archive_read},
    {&command_log_backup},
    {&command_restore},
    {&command_recover},
    {&command_log_ls, "Look into logs and networks"},
    {&command_log_dump},
    {&command_log_verify},
    {&command_log_diff},
    {&command_net_ls},
    {&command_net_show},
    {&command_net_stat},
    {&command_bench_run, "Measure"},
    {&command_bench_sweep},
    {&command_bench_failover},
    {&command_report},
    {&command_compare},
    {&command_floor_disk},
    {&command_floor_net},
    {&command_floor_all},
    {&command_floor_serve},
    {&command_lab_up, "Test with faults, on this machine"},
    {&command_lab_status},
    {&command_lab_shell},
    {&command_lab_kill},
    {&command_lab_stop},
    {&command_lab_start},
    {&command_lab_pause},
    {&command_lab_resume},
    {&command_lab_cut},
    {&command_lab_lose},
    {&command_lab_repeat},
    {&command_lab_flap},
    {&command_lab_heal},
    {&command_lab_slow_disk},
    {&command_lab_down},
    {&command_completion, "Set up a shell"},
};
static const uint32_t command_count = sizeof commands / sizeof commands[0];

const struct command *command_at(uint32_t number)
{
    return number < command_count ? commands[number].command : nullptr;
}

/* Whether the command belongs to the group, as "lab up" to "lab". */
static bool is_in_group(const struct command *command, const char *group)
{
    size_t length = strlen(group);
    return strncmp(command->name, group, length) == 0 && command->name[length] == ' ';
}

static bool is_group(const char *word)
{
    for (uint32_t i = 0; i < command_count; i++) {
        if (is_in_group(command_at(i), word)) {
            return true;
        }
    }
    return false;
}

static bool is_help(const char *word)
{
    return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "-?") == 0 ||
           strcmp(word, "help") == 0;
}

/* Print the commands of `group`, or all commands when it is nullptr. */
static void print_commands(FILE *out, const char *group)
{
    for (uint32_t i = 0; i < command_count; i++) {
        if (group == nullptr && commands[i].task != nullptr) {
            fprintf(out, "\n%s:\n", commands[i].task);
        }
        if (group == nullptr || is_in_group(command_at(i), group)) {
            fprintf(out, "  %-15s %s\n", command_at(i)->name, command_at(i)->summary);
        }
    }
}

static void print_help(FILE *out)
{
    fprintf(out, "Usage: thole COMMAND [OPTION...] [-- EAL ARGUMENTS]\n\n"
                 "A durable, replicated log (Raft over DPDK and io_uring), and a benchmark that "
                 "compares its\nlatency with what disk and network alone take.\n");
    print_commands(out, nullptr);
    fprintf(out,
            "\nExit codes: 0 success; 1 a check failed, or a run is invalid; 2 wrong usage or "
            "configuration;\n3 the machine or a folder does not meet a requirement; 4 no leader, "
            "no quorum or a timeout;\n5 an internal error, or a failed disk or port;\n"
            "6 the key is missing or unknown, or its role is too low.\n\n"
            "`thole COMMAND --help` explains a command. Example:\n  thole demo\n");
}

/* List the commands of a group, because `word`, which follows its name, is none of them. nullptr:
 * no word follows. */
static int run_group(const char *group, const char *word)
{
    bool wants_help = word != nullptr && is_help(word);
    FILE *out = wants_help ? stdout : stderr;
    if (word != nullptr && !wants_help) {
        fprintf(out, "thole: no command `%s %s`\n", group, name_shown(word).text);
    }
    fprintf(out, "Usage: thole %s COMMAND [OPTION...]\n\n", group);
    print_commands(out, group);
    fprintf(out, "\n`thole %s COMMAND --help` explains a command.\n", group);
    return wants_help ? 0 : FAULT_USAGE;
}

/* How many words of argv are the command's name; 0: argv names another command. */
static int words_matched(const struct command *command, int argc, char **argv)
{
    char name[COMMAND_NAME_BYTES];
    snprintf(name, sizeof(name), "%s", command->name);
    int words = 0;
    char *rest = nullptr;
    for (char *word = strtok_r(name, " ", &rest); word != nullptr;
         word = strtok_r(nullptr, " ", &rest)) {
        words++;
        if (words >= argc || strcmp(argv[words], word) != 0) {
            return 0;
        }
    }
    return words;
}

/* Turn "thole help log ls" into "thole log ls --help". */
static void move_help(int argc, char **argv)
{
    static char flag[] = "--help";
    for (int i = 1; i + 1 < argc; i++) {
        argv[i] = argv[i + 1];
    }
    argv[argc - 1] = flag;
}

/* Open /dev/null in place of a closed stdin, stdout or stderr. Otherwise a command's first socket
 * or file would get that number. Each is opened in the wrong direction, so that using it still
 * fails. Returns 0 or -errno. */
static int reserve_closed_descriptors(struct fault *fault)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO && fault->code == 0; fd++) {
        int mode = fd == STDIN_FILENO ? O_WRONLY : O_RDONLY;
        if (fcntl(fd, F_GETFD) == -1 && open("/dev/null", mode | O_CLOEXEC) != fd) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "descriptor %d is closed, and /dev/null cannot be opened in its place: %s",
                      fd, strerror(errno));
        }
    }
    return fault_errno(fault);
}

/* Run a command. One that succeeded fails all the same when its output could not be written, unless
 * the caller had closed stdout. */
static int run(const struct command *command, int argc, char **argv)
{
    bool wants_output = fcntl(STDOUT_FILENO, F_GETFD) != -1;
    struct fault fault = {0};
    if (reserve_closed_descriptors(&fault) != 0) {
        return command_fail(&fault);
    }
    /* The exporter forks with open ports, and would keep a DPDK port from the application. */
    if (command == &command_demo || command == &command_metrics || command == &command_sandbox ||
        is_in_group(command, "bench") ||
        (is_in_group(command, "lab") && command != &command_lab_shell)) {
        command_net_ignore_variable(command->name);
    }
    int code = command_run(command, argc, argv);
    bool written = fflush(stdout) == 0 && ferror(stdout) == 0;
    if (code == 0 && wants_output && !written) {
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot write to stdout: is it full?");
        return command_fail(&fault);
    }
    return code;
}

/* Become the second program, with the same words. Returns only if that fails. */
static int execute_bench(const struct command *command, char **argv)
{
    char path[PATH_MAX];
    struct fault fault = {0};
    if (child_find_sibling(BENCH_PROGRAM, path)) {
        (void)setenv(CALLER_VARIABLE, build_commit, 1);
        first_process_hold_signals();
        (void)execv(path, argv);
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot run %.256s: %s", path, strerror(errno));
    } else {
        fault_set(&fault, FAULT_ENVIRONMENT,
                  "`thole %s` needs the program " BENCH_PROGRAM
                  ", which is neither beside this one nor in PATH: install or copy both",
                  command->name);
    }
    return command_fail(&fault);
}

/* A copy of `thole` must not report the figures of another build as its own. */
static int check_caller(struct fault *fault)
{
    const char *commit = getenv(CALLER_VARIABLE);
    if (commit != nullptr && strcmp(commit, build_commit) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "this thole was built from %.40s, but the " BENCH_PROGRAM
                  " that it has found from %s: put both programs of one build into one folder",
                  commit, build_commit);
    }
    (void)unsetenv(CALLER_VARIABLE);
    return fault_errno(fault);
}

int main(int argc, char **argv)
{
    first_process_catch_signals();
    struct fault mismatch = {0};
    if (check_caller(&mismatch) != 0) {
        return command_fail(&mismatch);
    }
    if (argc < 2) {
        print_help(stderr);
        return FAULT_USAGE;
    }
    if (argc > 2 && is_help(argv[1])) {
        move_help(argc, argv);
    }
    if (is_help(argv[1])) {
        print_help(stdout);
        return 0;
    }
    if (strcmp(argv[1], "--version") == 0) {
        if (argc > 2) {
            option_warn("what follows --version has no effect: see `thole version --help`");
        }
        return run(&command_version, 1, argv);
    }
    for (uint32_t i = 0; i < command_count; i++) {
        int words = words_matched(command_at(i), argc, argv);
        if (words > 0 && command_at(i)->run == nullptr) {
            return execute_bench(command_at(i), argv);
        }
        if (words > 0) {
            char name[COMMAND_NAME_BYTES + 8];
            snprintf(name, sizeof(name), "thole %s", command_at(i)->name);
            argv[words] = name;
            return run(command_at(i), argc - words, argv + words);
        }
    }
    if (is_group(argv[1])) {
        return run_group(argv[1], argc > 2 ? argv[2] : nullptr);
    }
    fprintf(stderr, "thole: no command `%s`%s (`thole --help` lists all)\n",
            name_shown(argv[1]).text,
            argv[1][0] == '-' ? ": the command comes first, and then its flags" : "");
    return FAULT_USAGE;
}
