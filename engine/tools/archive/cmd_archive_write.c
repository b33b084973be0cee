/* cmd_archive_write.c: `thole archive write`: lock the folder, and run an archiver for each group.
 *
 * Several groups get a process each, so that a group without a leader delays no other. A group
 * without pieces cannot prove its history, so it begins after one with pieces has done that.
 */
#define _DEFAULT_SOURCE /* flock(), realpath() */
#include "engine/base/clock.h"
#include "engine/base/reader_position.h"
#include "engine/os/file.h"
#include "engine/tools/archive/archiver.h"
#include "engine/tools/common/archive_folder.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/command_net.h"
#include "engine/tools/common/groups.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t PIECE_BYTES_DEFAULT = 64u << 20;
constexpr uint64_t LOCK_WAIT_NS = NS_PER_SEC; /* A killed archiver's processes end just after it. */
constexpr uint32_t LOCK_POLL_NS = 10'000'000;

struct archive_write {
    struct archiver_settings settings;
    char folder[PATH_MAX];
    struct archive_folder names; /* As they were at the start. */
    bool starts_latecomers;
    bool is_default;             /* Nothing reads it. */
    pid_t archivers[GROUPS_MAX]; /* 0: it does not run. */
};

static const struct option_row write_options[] = {
    OPTION_CONFIG(struct archive_write, settings.config_path),
    OPTION_GROUP,
    {nullptr, "FOLDER", "the folder of the archive",
     OPTION_NAME(struct archive_write, settings.folder, ARCHIVE_FOLDER_MAX), .required = true},
    {"every", "DURATION",
     "Go on, and copy the new records at this interval, or sooner if the retention comes close "
     "(copy once)",
     OPTION_DURATION(struct archive_write, settings.every_ns, 1000000, UINT64_MAX / 4)},
    {"then", "COMMAND", "Run this shell command for each piece, until it succeeds",
     OPTION_TEXT(struct archive_write, settings.then)},
    {"position", "NAME", "Store the progress as the position of this reader (archive)",
     OPTION_NAME(struct archive_write, settings.position, READER_NAME_MAX)},
    {"piece-size", "SIZE", "End a piece when it has reached this size (64MiB)",
     OPTION_SIZE(struct archive_write, settings.piece_bytes, 1, UINT64_MAX)},
    {"no-hold", nullptr,
     "Let the retention pass this archive, so that it gets a gap and no writer stops",
     OPTION_SWITCH(struct archive_write, settings.lacks_hold)},
    {"accept-gap", nullptr, "End the warning of `thole check` about a gap, and do not fail for one",
     OPTION_SWITCH(struct archive_write, settings.accepts_gap)},
    {"continue-after-gap", nullptr, "The default", OPTION_SWITCH(struct archive_write, is_default)},
    {"timeout", "DURATION", "Count this time without an answer as a failure (5s)",
     OPTION_DURATION(struct archive_write, settings.timeout_ns, 1, UINT64_MAX)},
    {0},
};

/* Such a command would run the piece itself. */
static int check_command(void *arguments, struct fault *fault)
{
    const char *then = ((struct archive_write *)arguments)->settings.then;
    bool is_blank = then != nullptr && then[strspn(then, " \t\r\n;")] == '\0';
    return is_blank ? option_refuse(fault, "--then: the command is empty") : 0;
}

/* ---- The folder. ---- */

/* Create the folder durably, and set its absolute path. Returns 0 or -errno. */
static int create_folder(struct archive_write *command, struct fault *fault)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s", command->settings.folder);
    if (folder_create_all(path) != 0 || realpath(path, command->folder) == nullptr) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot create the folder %.200s: %s", path,
                         strerror(errno));
    }
    if (strlen(command->folder) > ARCHIVE_FOLDER_MAX) {
        return option_refuse(fault, "the path of the folder %.64s... is too long", path);
    }
    command->settings.folder = command->folder;
    memcpy(path, command->folder, sizeof path);
    /* No archiver has created anything in a parent that it may not read or write. */
    for (char *slash = strrchr(path, '/'); slash != nullptr; slash = strrchr(path, '/')) {
        if (file_sync_entry(path) != 0 && errno != EACCES && errno != EROFS && errno != EINVAL) {
            return fault_set(fault, FAULT_ENVIRONMENT, "cannot make %.200s durable: %s", path,
                             strerror(errno));
        }
        *slash = '\0';
    }
    return 0;
}

/* The lock is on the folder itself, because a tool that deletes old files would delete a lock file
 * too. Returns 0 or -errno. */
static int lock_folder(struct archiver_settings *settings, struct fault *fault)
{
    uint64_t end_ns = clock_now_ns() + LOCK_WAIT_NS;
    settings->folder_fd = open(settings->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while (settings->folder_fd < 0 || flock(settings->folder_fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK) {
            return fault_set(fault, FAULT_ENVIRONMENT, "cannot lock the folder %.200s: %s",
                             settings->folder, strerror(errno));
        }
        if (clock_now_ns() >= end_ns) {
            return fault_set(
                fault, FAULT_ENVIRONMENT,
                "another archiver is writing to %.200s: stop it, or name another folder",
                settings->folder);
        }
        clock_sleep_ns(LOCK_POLL_NS);
    }
    return 0;
}

/* A service leaves the refusal of another cluster's folder to its archivers, which mark it. */
static bool leaves_refusal(const struct archive_write *command, struct archive_piece newest)
{
    struct backup_header header;
    return command->settings.every_ns != 0 && newest.exists &&
           archive_piece_header(&command->names, newest, &header) &&
           header.cluster != groups_file()->cluster;
}

static int open_folder(struct archive_write *command, struct fault *fault)
{
    struct archive_folder *names = &command->names;
    struct archive_piece newest = {0};
    names->path = command->folder;
    if (create_folder(command, fault) == 0 && lock_folder(&command->settings, fault) == 0 &&
        archive_folder_find(names, UINT64_MAX, 0, &newest, fault) == 0) {
        command->settings.is_emptied = names->has_days && names->group_count == 0;
    }
    if (fault->code == 0 && !groups_has_choice() && names->group_count > groups_covered() &&
        !leaves_refusal(command, newest)) {
        option_refuse(fault,
                      "the archive %.150s has %u groups, but %.150s has %u. Set `groups` in its "
                      "[cluster], or name a new folder for a cluster with another history",
                      command->folder, names->group_count, command->settings.config_path,
                      groups_covered());
    }
    return fault_errno(fault);
}

/* ---- The archivers. ---- */

/* If --then has moved all pieces away, group 0 proves the history by its progress or position. */
static bool is_latecomer(const struct archive_write *command)
{
    if (command->settings.is_emptied) {
        return groups_covered() > 1 && groups_current() > 0;
    }
    return command->names.group_count > 0 && !command->names.has_group[groups_current()];
}

static int archive_group(struct archive_write *command)
{
    struct fault fault = {0};
    command->settings.is_latecomer = is_latecomer(command);
    command->settings.is_emptied &= !command->settings.is_latecomer;
    return archiver_run(&command->settings, &fault) != 0 ? command_fail(&fault) : 0;
}

static int start_archiver(void *context)
{
    struct archive_write *command = context;
    struct fault fault = {0};
    if (is_latecomer(command) != command->starts_latecomers) {
        return 0;
    }
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        bool has_parent = prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent;
        _exit(has_parent ? archive_group(command) : FAULT_INTERNAL);
    }
    if (pid < 0) {
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot start a process: %s", strerror(errno));
        return command_fail(&fault);
    }
    command->archivers[groups_current()] = pid;
    return 0;
}

/* Start the groups with pieces, and the others after the first proof. Returns the exit code. */
static int start_archivers(struct archive_write *command)
{
    const struct groups_job job = {groups_covered(), GROUPS_UNTIL_FAILURE, .run = start_archiver,
                                   .context = command};
    struct fault fault = {0};
    int proofs[2];
    char proof = 0;
    if (pipe(proofs) != 0) {
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot create a pipe: %s", strerror(errno));
        return command_fail(&fault);
    }
    command->settings.proof_fd = proofs[1];
    int code = groups_each(&job);
    command->settings.proof_fd = 0;
    (void)close(proofs[1]);
    command->starts_latecomers = true;
    if (code == 0 && read(proofs[0], &proof, 1) == 1) {
        code = groups_each(&job);
    }
    (void)close(proofs[0]);
    return code;
}

/* Wait for all archivers. When one has failed the others stop too, so that the failure shows.
 * Returns the highest exit code. */
static int await_archivers(struct archive_write *command, int worst)
{
    for (;;) {
        bool is_running = false;
        for (uint32_t group = 0; group < GROUPS_MAX; group++) {
            is_running |= command->archivers[group] != 0;
            if (command->archivers[group] != 0 && worst != 0) {
                (void)kill(command->archivers[group], ARCHIVER_STOP_SIGNAL);
            }
        }
        if (!is_running) {
            return worst;
        }
        int status = 0;
        pid_t pid = wait(&status);
        ASSERT(pid > 0 || errno == EINTR);
        for (uint32_t group = 0; group < GROUPS_MAX; group++) {
            if (command->archivers[group] != pid) {
                continue;
            }
            command->archivers[group] = 0;
            if (!WIFEXITED(status)) {
                fprintf(stderr, "thole: the archiver of group %u was killed by signal %d\n", group,
                        WTERMSIG(status));
            }
            int code = WIFEXITED(status) ? WEXITSTATUS(status) : FAULT_INTERNAL;
            worst = code > worst ? code : worst;
        }
    }
}

static int write_run(void *arguments)
{
    struct archive_write *command = arguments;
    struct fault fault = {0};
    if (groups_load(command->settings.config_path, &fault) != 0 ||
        open_folder(command, &fault) != 0) {
        return command_fail(&fault);
    }
    if (groups_covered() == 1) {
        return archive_group(command);
    }
    command_net_ignore_variable("archive write"); /* Processes cannot share a DPDK port. */
    sigset_t stop;
    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, ARCHIVER_STOP_SIGNAL);
    (void)sigprocmask(SIG_BLOCK, &stop, nullptr);
    (void)signal(SIGCHLD, SIG_DFL); /* If it were ignored, the exit codes would be lost. */
    return await_archivers(command, start_archivers(command));
}

const struct command command_archive_write = {
    .name = "archive write",
    .summary = "Copy the new records to a folder of backups",
    .usage = "[-c FILE] FOLDER",
    .help =
        "Copy the committed records that FOLDER lacks into new backups there, called pieces, for "
        "all groups. A new folder begins at the start of the log. A reader's position follows the "
        "pieces, and holds the retention, also between two runs: the log keeps the records that "
        "wait, and refuses appends when they fill it. A key with the role reader suffices.\n\n"
        "--then gets the path of each piece as its last argument, or as \"$1\" if it has that "
        "outside of single quotes. "
        "The position waits until the command has succeeded for all earlier pieces, and new pieces "
        "are made meanwhile. It may run more than once for a piece. With --every the archiver "
        "outlasts a failing command, a full disk and an outage of the cluster. If it ends because "
        "the cluster has another history, `thole check` warns. It is safe to kill "
        "at any moment."
        "\vExit codes: 0 archived; 1 the cluster has another history, this run has gone on after a "
        "gap, or --then has failed; 2 the configuration lacks groups; 3 cannot "
        "write, or another archiver has the folder; 4 there is no leader, or the position cannot "
        "be stored.\n\n"
        "Example:\n  thole archive write -c cluster.ini archive --every 10s --then ./upload",
    .options = write_options,
    .arguments = &(struct archive_write){.settings = {.position = "archive",
                                                      .piece_bytes = PIECE_BYTES_DEFAULT}},
    .check = check_command,
    .run = write_run,
};
