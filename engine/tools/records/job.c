/* job.c: see job.h. */
#include "engine/tools/records/job.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t EXTENSION_MIN_NS = 5'000'000; /* A smaller one is not worth a message. */

enum { CODE_NOT_EXECUTABLE = 126, CODE_NOT_FOUND = 127, CODE_SIGNAL = 128 };

/* A message to the watchdog. */
struct order {
    int64_t group;
    uint64_t deadline_ns;
};

static bool send_order(const struct job *job, pid_t group, uint64_t deadline_ns)
{
    const struct order order = {.group = group, .deadline_ns = deadline_ns};
    return send(job->watchdog_fd, &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT) > 0;
}

[[noreturn]] static void run_watchdog(int fd)
{
    struct order order = {0};
    uint64_t deadline_ns = 0;
    while (recv(fd, &order, sizeof order, 0) > 0) {
        uint64_t now_ns = clock_now_ns();
        deadline_ns = max_u64(order.deadline_ns, deadline_ns);
        uint64_t left_ns = deadline_ns > now_ns ? deadline_ns - now_ns : 0;
        struct pollfd wanted = {.fd = fd, .events = POLLIN};
        if (poll(&wanted, 1, (int)(left_ns / NS_PER_MS)) <= 0) {
            break;
        }
    }
    if (order.group > 0) {
        (void)kill((pid_t)-order.group, SIGKILL);
    }
    _exit(0);
}

/* The child registers with the watchdog itself, because its parent may die at any time. */
[[noreturn]] static void run_command(const struct job *job, char **argv, int output_fd)
{
    /* In a background group these signals would stop the command when it uses the terminal. */
    (void)signal(SIGTTIN, SIG_IGN);
    (void)signal(SIGTTOU, SIG_IGN);
    /* PR_SET_PDEATHSIG covers a watchdog that is killed together with the parent. */
    if (setpgid(0, 0) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
        send_order(job, getpid(), job->deadline_ns) &&
        (output_fd < 0 || dup2(output_fd, STDOUT_FILENO) >= 0) &&
        sigprocmask(SIG_SETMASK, &job->old_mask, nullptr) == 0) {
        errno = ETIMEDOUT;
        if (clock_now_ns() < job->deadline_ns) {
            execvp(argv[0], argv);
        }
    }
    int error = errno;
    fprintf(stderr, "thole: cannot run `%s`: %s\n", name_shown(argv[0]).text, strerror(error));
    _exit(error == ENOENT ? CODE_NOT_FOUND : CODE_NOT_EXECUTABLE);
}

/* Returns false with errno set. */
static bool start_watchdog(struct job *job, int output_fd)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    job->watchdog_fd = ends[0];
    job->watchdog = fork();
    if (job->watchdog == 0) {
        (void)close(ends[0]);
        if (output_fd >= 0) {
            (void)close(output_fd); /* Its reader waits until all writers have closed it. */
        }
        run_watchdog(ends[1]);
    }
    (void)close(ends[1]);
    /* In its own group it survives a signal to the caller's group. */
    return job->watchdog > 0 && setpgid(job->watchdog, job->watchdog) == 0;
}

static void clean_up(struct job *job)
{
    if (job->watchdog > 0) {
        (void)kill(job->watchdog, SIGKILL);
        (void)waitpid(job->watchdog, nullptr, 0);
    }
    (void)close(job->watchdog_fd);
    (void)close(job->signal_fd);
    job->signal_fd = -1;
    (void)sigprocmask(SIG_SETMASK, &job->old_mask, nullptr);
}

int job_start(
    struct job *job, char **argv, int output_fd, uint64_t deadline_ns, struct fault *fault)
{
    static const int numbers[] = {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
    sigset_t mask;
    *job = (struct job){.watchdog_fd = -1, .deadline_ns = deadline_ns};
    sigemptyset(&mask);
    for (uint32_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        sigaddset(&mask, numbers[i]);
    }
    (void)signal(SIGCHLD, SIG_DFL); /* If it were ignored, the exit code would be lost. */
    (void)sigprocmask(SIG_BLOCK, &mask, &job->old_mask);
    job->signal_fd = signalfd(-1, &mask, SFD_CLOEXEC | SFD_NONBLOCK);
    pid_t pid = job->signal_fd >= 0 && start_watchdog(job, output_fd) ? fork() : -1;
    if (pid == 0) {
        run_command(job, argv, output_fd);
    }
    if (pid < 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start a process: %s", strerror(errno));
        clean_up(job);
        return fault_errno(fault);
    }
    (void)setpgid(pid, pid); /* The group must exist now, even if the child has not run yet. */
    (void)signal(SIGPIPE, SIG_IGN);
    job->pid = pid;
    return 0;
}

void job_extend(struct job *job, uint64_t deadline_ns)
{
    ASSERT(job->pid > 0);
    if (deadline_ns >= job->deadline_ns + EXTENSION_MIN_NS &&
        send_order(job, job->pid, deadline_ns)) {
        job->deadline_ns = deadline_ns;
    }
}

void job_signal(const struct job *job, int number)
{
    ASSERT(job->pid > 0);
    (void)kill(-job->pid, number);
}

/* Process 1 inherits the orphans of the command, which would stay as zombies. */
static void reap_orphans(const struct job *job)
{
    siginfo_t ended = {0};
    while (waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 && ended.si_pid != 0 &&
           ended.si_pid != job->pid && ended.si_pid != job->watchdog) {
        (void)waitpid(ended.si_pid, nullptr, 0);
    }
}

void job_poll(struct job *job)
{
    struct signalfd_siginfo received;
    if (read(job->signal_fd, &received, sizeof received) <= 0) {
        return;
    }
    if (received.ssi_signo != SIGCHLD) {
        job_signal(job, (int)received.ssi_signo);
        return;
    }
    reap_orphans(job);
    /* The command stays a zombie for now, so that no other process gets the id of its group. */
    siginfo_t ended = {0};
    int result = waitid(P_PID, (id_t)job->pid, &ended, WEXITED | WNOHANG | WNOWAIT);
    ASSERT(result == 0);
    job->succeeded = ended.si_code == CLD_EXITED && ended.si_status == 0;
    if (ended.si_pid != 0 && !job->succeeded) {
        job_end(job);
    }
}

void job_end(struct job *job)
{
    if (job->pid == 0) {
        return;
    }
    int status = 0;
    job_signal(job, SIGKILL);
    clean_up(job);
    pid_t ended = waitpid(job->pid, &status, 0);
    ASSERT(ended == job->pid);
    job->pid = 0;
    job->code = WIFSIGNALED(status) ? CODE_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
}
