/* keeper.c: the process that holds the namespaces of a lab; the lab runs as long as it does.
 *
 * The keeper is a child in new PID and network namespaces, and without privilege in a new user
 * namespace. It is the first process of its PID namespace, so the kernel ends all others there when
 * it ends. Its own network namespace is the switch's.
 */
#define _GNU_SOURCE /* clone flags, unshare, setns, close_range */
#include "engine/tools/lab/lab.h"

#include "engine/os/file.h"
#include "net/kernel/bridge.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

constexpr int END_MS = 10000;

/* What the keeper sends to its parent when it has started or failed. */
struct report {
    int error;     /* 0, or an errno. */
    char step[64]; /* That failed. */
};

/* Create one network namespace for each host and hold it by a descriptor; then return to the
 * switch's. */
static bool create_hosts(uint32_t host_count)
{
    int own = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    bool good = own >= 0;
    for (uint32_t i = 0; i < host_count && good; i++) {
        good = unshare(CLONE_NEWNET) == 0;
        int fd = good ? open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC) : -1;
        good = fd >= 0 && dup3(fd, (int)(LAB_KEEPER_FD + i), O_CLOEXEC) >= 0;
        if (fd >= 0) {
            (void)close(fd);
        }
    }
    good = good && setns(own, CLONE_NEWNET) == 0;
    return good;
}

/* Close all descriptors of the caller except the pipe, whose descriptor is moved above those of the
 * hosts. Returns the new descriptor, or -1. */
static int close_all_but(int pipe_fd)
{
    int out = fcntl(pipe_fd, F_DUPFD_CLOEXEC, (int)(LAB_KEEPER_FD + LAB_HOSTS_MAX));
    bool good = out >= 0 && close_range(3, (unsigned)out - 1, 0) == 0 &&
                close_range((unsigned)out + 1, ~0u, 0) == 0;
    return good ? out : -1;
}

/* Release the caller's terminal and working directory. */
static bool detach(void)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    bool good = null >= 0 && chdir("/") == 0;
    for (int i = 0; i < 3 && good; i++) {
        good = dup2(null, i) == i;
    }
    return good;
}

/* The keeper's process; does not return. */
static void run_keeper(const struct lab *lab, int pipe_fd, const uid_t ids[2], bool tied)
{
    int out = close_all_but(pipe_fd);
    (void)setsid();
    (void)signal(SIGCHLD, SIG_IGN); /* Orphaned nodes become its children; leave no zombies. */
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGINT, SIG_IGN);
    (void)signal(SIGTERM, SIG_IGN);
    const char *failed = nullptr;
    if (lab->user_namespace && process_map_to_root(ids[0], (gid_t)ids[1]) != 0) {
        failed = "mapping the user's id";
    } else if (tied && prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) {
        failed = "tying it to its parent";
    } else if (!create_hosts(lab->host_count)) {
        failed = "creating a network namespace";
    } else if (!detach()) {
        failed = "leaving its terminal";
    } else {
        bridge_skip_firewall();
    }
    struct report report = {.error = failed != nullptr ? errno : 0};
    (void)snprintf(report.step, sizeof report.step, "%s", failed != nullptr ? failed : "");
    (void)prctl(PR_SET_NAME, "thole-lab");
    (void)!write(out, &report, sizeof report);
    if (failed != nullptr) {
        _exit(1);
    }
    (void)close(out);
    for (;;) {
        (void)pause();
    }
}

/* Say which setting of this machine forbids the namespaces, and how to change it. */
static void refusal_fault(const struct lab *lab, const char *step, int error, struct fault *fault)
{
    if (!lab->user_namespace) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot create the lab's namespaces: %s%s%s. Run it as root of the machine; in a "
                  "container it needs CAP_SYS_ADMIN (`--privileged`)",
                  step, step[0] != '\0' ? ": " : "", strerror(error));
    } else if (file_read_number(1, "/proc/sys/kernel/unprivileged_userns_clone") == 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "user namespaces are switched off for ordinary users here: `sudo sysctl "
                  "kernel.unprivileged_userns_clone=1`, or run it as root");
    } else if (file_read_number(1, "/proc/sys/user/max_user_namespaces") == 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "this machine allows no user namespaces: `sudo sysctl user.max_user_namespaces=10000`, "
            "or run it as root");
    } else if (file_read_number(0, "/proc/sys/kernel/apparmor_restrict_unprivileged_userns") == 1) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "AppArmor forbids user namespaces to ordinary users here: `sudo sysctl "
                  "kernel.apparmor_restrict_unprivileged_userns=0`, or run it as root");
    } else {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot create the lab's user namespace: %s%s%s. In a container, its seccomp "
                  "profile forbids it (`--security-opt seccomp=unconfined`); or run it as root",
                  step, step[0] != '\0' ? ": " : "", strerror(error));
    }
}

static bool find_inodes(struct lab *lab)
{
    for (uint32_t i = 0; i <= lab->host_count; i++) {
        char path[LAB_NAMESPACE_BYTES];
        struct stat status;
        lab_namespace(lab, i < lab->host_count ? i : LAB_SWITCH, path);
        if (stat(path, &status) != 0) {
            return false;
        }
        uint64_t *inode = i < lab->host_count ? &lab->hosts[i].inode : &lab->switch_inode;
        *inode = status.st_ino;
    }
    return true;
}

int keeper_start(struct lab *lab, bool tied, struct fault *fault)
{
    int ends[2];
    uid_t ids[2] = {geteuid(), getegid()};
    struct report report = {.error = EIO};
    if (pipe2(ends, O_CLOEXEC) != 0) {
        refusal_fault(lab, "", errno, fault);
        return -EIO;
    }
    unsigned long flags = SIGCHLD | CLONE_NEWNET | CLONE_NEWPID;
    flags |= lab->user_namespace ? CLONE_NEWUSER : 0;
    long pid = syscall(SYS_clone, flags, nullptr, nullptr, nullptr, 0UL);
    if (pid == 0) {
        run_keeper(lab, ends[1], ids, tied);
    }
    int error = errno;
    (void)close(ends[1]);
    if (pid > 0 && read(ends[0], &report, sizeof report) == (ssize_t)sizeof report) {
        error = report.error;
    } else if (pid > 0) {
        error = EIO;
    }
    (void)close(ends[0]);
    lab->keeper = pid > 0 ? process_find((pid_t)pid) : (struct process_id){0};
    if (pid > 0 && error == 0 && !find_inodes(lab)) {
        error = errno;
        (void)snprintf(report.step, sizeof report.step, "finding its namespaces");
    }
    if (pid < 0 || error != 0) {
        report.step[sizeof report.step - 1] = '\0';
        refusal_fault(lab, report.step, error, fault);
        keeper_end(lab);
        return -error;
    }
    return 0;
}

void keeper_end(const struct lab *lab)
{
    if (process_signal(lab->keeper, SIGKILL) == 0) {
        (void)process_wait_end(lab->keeper, END_MS);
    }
}
