/* child.c: see child.h. */
#define _GNU_SOURCE /* close_range, pipe2 */
#include "engine/os/child.h"

#include "engine/base/clock.h"
#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int STREAM_COUNT = 3; /* stdin, stdout and stderr. */
constexpr uint32_t WAIT_NAP_NS = 1'000'000;
constexpr int EXIT_NOT_STARTED = 127;

static const char *program_of(const struct child_config *config)
{
    return config->program != nullptr ? config->program : config->argv[0];
}

/* In the new process: install the streams and run the program. Returns errno if that fails. The
 * parent may have threads, so only async-signal-safe calls are allowed here. */
static int execute(const struct child_config *config, const int streams[STREAM_COUNT], pid_t parent)
{
    if (setpgid(0, 0) != 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) {
        return errno;
    }
    if (getppid() != parent) {
        return ESRCH; /* The parent ended before the kernel knew what to do then. */
    }
    int copies[STREAM_COUNT]; /* A source may itself be one of the three targets. */
    for (int i = 0; i < STREAM_COUNT; i++) {
        copies[i] = fcntl(streams[i], F_DUPFD, STREAM_COUNT);
        if (copies[i] < 0) {
            return errno;
        }
    }
    for (int i = 0; i < STREAM_COUNT; i++) {
        if (dup2(copies[i], i) < 0) {
            return errno;
        }
    }
    if (close_range(STREAM_COUNT, UINT_MAX, CLOSE_RANGE_CLOEXEC) != 0) {
        return errno;
    }
    for (int number = 1; number < NSIG; number++) {
        (void)signal(number, SIG_DFL);
    }
    sigset_t none;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, nullptr);
    /* execvp() does not change its arguments; its type is older than `const`. */
    (void)execvp(program_of(config), (char *const *)(uintptr_t)config->argv);
    return errno;
}

/* Fork, and wait until the program runs. Returns 0, or the errno of the failure. */
static int spawn(struct child *child, const struct child_config *config, const int *streams)
{
    int report[2]; /* A successful exec closes it; a failure writes errno into it. */
    if (pipe2(report, O_CLOEXEC) != 0) {
        return errno;
    }
    pid_t parent = getpid();
    pid_t pid = fork();
    int error = pid < 0 ? errno : 0;
    if (pid == 0) {
        error = execute(config, streams, parent);
        ssize_t ignored = write(report[1], &error, sizeof error);
        (void)ignored;
        _exit(EXIT_NOT_STARTED);
    }
    (void)close(report[1]);
    while (pid > 0 && read(report[0], &error, sizeof error) < 0 && errno == EINTR) {
    }
    (void)close(report[0]);
    if (pid > 0 && error != 0) {
        (void)waitpid(pid, nullptr, 0);
    }
    child->pid = error == 0 ? pid : 0;
    return error;
}

/* execvp() also reports EACCES if no folder of PATH has the program and one of them is closed to
 * this user. */
static bool is_missing_from_path(const char *program)
{
    char path[PATH_MAX];
    const char *folders = getenv("PATH");
    return folders != nullptr && strchr(program, '/') == nullptr &&
           !file_search(folders, program, F_OK, path);
}

int child_start(struct child *child, const struct child_config *config, struct fault *fault)
{
    ASSERT(config->argv != nullptr && config->argv[0] != nullptr);
    *child = (struct child){.keeps_group = config->keeps_group};
    (void)signal(SIGCHLD, SIG_DFL); /* If it were ignored, the exit code would be lost. */
    int messages = STDERR_FILENO;
    if (config->messages != nullptr) {
        (void)snprintf(child->messages, sizeof child->messages, "%s", config->messages);
        messages = open(config->messages, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    }
    if (messages < 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write %.256s: %s", config->messages,
                  strerror(error));
        return error == ENOENT ? -EIO : -error;
    }
    int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    int streams[STREAM_COUNT] = {
        config->input > 0 ? config->input : nothing,
        config->output > 0 ? config->output : messages,
        config->errors > 0 ? config->errors : messages,
    };
    int error = spawn(child, config, streams);
    if (error == EACCES && is_missing_from_path(program_of(config))) {
        error = ENOENT;
    }
    if (nothing >= 0) {
        (void)close(nothing);
    }
    if (config->messages != nullptr) {
        (void)close(messages);
    }
    if (error != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start %.256s: %s%s", config->argv[0],
                  strerror(error), error == EMFILE ? "; raise the limit with `ulimit -n`" : "");
    }
    return -error;
}

static bool is_running(const struct child *child)
{
    return child->pid > 0 && !child->ended;
}

/* Kill what is left of the group, and wait for the child. Until the child is reaped, the kernel
 * does not give its number to another group. */
static void reap(struct child *child)
{
    child_signal(child, SIGKILL);
    while (waitpid(child->pid, &child->status, 0) < 0 && errno == EINTR) {
    }
    child->ended = true;
}

bool child_has_ended(struct child *child)
{
    if (!is_running(child)) {
        return true;
    }
    if (child->keeps_group) {
        child->ended = waitpid(child->pid, &child->status, WNOHANG) == child->pid;
        return child->ended;
    }
    siginfo_t end = {0};
    if (waitid(P_PID, (id_t)child->pid, &end, WEXITED | WNOHANG | WNOWAIT) == 0 &&
        end.si_pid != 0) {
        reap(child);
    }
    return child->ended;
}

bool child_is_stopped(const struct child *child)
{
    siginfo_t stop = {0};
    return is_running(child) &&
           waitid(P_PID, (id_t)child->pid, &stop, WSTOPPED | WNOHANG | WNOWAIT) == 0 &&
           stop.si_pid != 0;
}

bool child_wait(struct child *child, uint64_t timeout_ns)
{
    uint64_t start_ns = clock_now_ns();
    while (!child_has_ended(child)) {
        if (clock_now_ns() - start_ns >= timeout_ns) {
            return false;
        }
        clock_sleep_ns(WAIT_NAP_NS);
    }
    return true;
}

bool child_has_succeeded(const struct child *child)
{
    return child->ended && WIFEXITED(child->status) && WEXITSTATUS(child->status) == 0;
}

void child_signal(const struct child *child, int number)
{
    if (is_running(child) && kill(-child->pid, number) != 0) {
        (void)kill(child->pid, number); /* The program has moved to another group. */
    }
}

void child_stop(struct child *child, uint64_t timeout_ns)
{
    child_stop_all(child, 1, timeout_ns);
}

void child_stop_all(struct child *children, uint32_t count, uint64_t timeout_ns)
{
    for (uint32_t i = 0; i < count; i++) {
        /* A paused process does not handle signals. SIGCONT comes first, because later it could
         * cancel the stop for which LeakSanitizer waits when the process exits. */
        child_signal(&children[i], SIGCONT);
        child_signal(&children[i], SIGTERM);
    }
    uint64_t start_ns = clock_now_ns();
    for (uint32_t i = 0; i < count; i++) {
        uint64_t waited_ns = clock_now_ns() - start_ns;
        if (!child_wait(&children[i], waited_ns < timeout_ns ? timeout_ns - waited_ns : 0)) {
            reap(&children[i]);
        }
    }
}

const char *child_describe_end(const struct child *child, char text[CHILD_TEXT_BYTES])
{
    if (!child->ended) {
        (void)snprintf(text, CHILD_TEXT_BYTES, child->pid > 0 ? "is running" : "was not started");
    } else if (WIFEXITED(child->status)) {
        (void)snprintf(text, CHILD_TEXT_BYTES, "exited with code %d", WEXITSTATUS(child->status));
    } else {
        (void)snprintf(text, CHILD_TEXT_BYTES, "was killed by signal %d (%s)",
                       WTERMSIG(child->status), strsignal(WTERMSIG(child->status)));
    }
    return text;
}

const char *child_last_messages(const struct child *child, char text[CHILD_TEXT_BYTES])
{
    size_t bytes = file_read_end(text, CHILD_TEXT_BYTES, child->messages);
    for (size_t i = 0; i < bytes; i++) {
        unsigned char character = (unsigned char)text[i];
        text[i] = (char)(character < ' ' ? ' ' : character > '~' ? '?' : character);
    }
    if (bytes == 0) {
        (void)snprintf(text, CHILD_TEXT_BYTES, "no message");
    }
    return text;
}

int child_fault(const struct child *child, const char *name, int code, struct fault *fault)
{
    char end[CHILD_TEXT_BYTES];
    char messages[CHILD_TEXT_BYTES];
    return fault_set(fault, code, "%s %s: %s", name, child_describe_end(child, end),
                     child_last_messages(child, messages));
}

bool child_find_sibling(const char *name, char path[PATH_MAX])
{
    char self[PATH_MAX];
    if (file_read_link(self, sizeof(self), CHILD_THIS_PROGRAM) &&
        snprintf(path, PATH_MAX, "%s/%s", dirname(self), name) < PATH_MAX &&
        access(path, X_OK) == 0) {
        return true;
    }
    return file_search(getenv("PATH"), name, X_OK, path);
}
