/* process.c: see process.h. */
#define _GNU_SOURCE /* pidfd_open */
#include "engine/os/process.h"

#include "engine/os/file.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint32_t STAT_BYTES = 2048;
constexpr uint32_t PASSES_MAX = 20;
constexpr uint32_t PARENTS_MAX = 64;

/* Fields of /proc/PID/stat, numbered as in proc(5). */
enum {
    FIELD_STATE = 3,
    FIELD_PARENT = 4,
    FIELD_CHILDREN_USER = 16,
    FIELD_CHILDREN_SYSTEM = 17,
    FIELD_START_TIME = 22,
    FIELD_EXIT_CODE = 52
};

struct process_status process_status(int64_t pid)
{
    char text[STAT_BYTES];
    file_read(text, sizeof text, "/proc/%lld/stat", (long long)pid);
    char *rest = strrchr(text, ')'); /* The command's name may contain any character. */
    char *word = rest == nullptr ? nullptr : strtok_r(rest + 1, " ", &rest);
    struct process_status status = {.exists = word != nullptr};
    for (uint32_t field = FIELD_STATE; word != nullptr; field++) {
        if (field == FIELD_STATE) {
            status.has_ended = word[0] == 'Z' || word[0] == 'X';
            status.is_stopped = word[0] == 'T' || word[0] == 't';
        } else if (field == FIELD_PARENT) {
            status.parent = (pid_t)strtol(word, nullptr, 10);
        } else if (field == FIELD_CHILDREN_USER || field == FIELD_CHILDREN_SYSTEM) {
            status.reaped_ticks += strtoull(word, nullptr, 10);
        } else if (field == FIELD_START_TIME) {
            status.start = strtoull(word, nullptr, 10);
        } else if (field == FIELD_EXIT_CODE) {
            status.exit_status = (int)strtol(word, nullptr, 10);
        }
        word = strtok_r(nullptr, " ", &rest);
    }
    return status;
}

struct process_id process_find(pid_t pid)
{
    struct process_status status = process_status(pid);
    bool runs = status.exists && !status.has_ended;
    return runs ? (struct process_id){.pid = pid, .start = status.start} : (struct process_id){0};
}

bool process_is_alive(struct process_id process)
{
    struct process_id found = process_find((pid_t)process.pid);
    return found.pid > 0 && found.start == process.start;
}

bool process_is_stopped(struct process_id process)
{
    struct process_status status = process_status(process.pid);
    return status.is_stopped && status.start == process.start;
}

/* Returns a pidfd, or -ESRCH. */
static int open_process(struct process_id process)
{
    int fd = process.pid > 0 ? pidfd_open((pid_t)process.pid, 0) : -1;
    if (fd >= 0 && !process_is_alive(process)) {
        (void)close(fd);
        fd = -1;
    }
    return fd >= 0 ? fd : -ESRCH;
}

int process_signal(struct process_id process, int number)
{
    int fd = open_process(process);
    if (fd < 0) {
        return fd;
    }
    /* SIGCONT comes first, because later it could cancel the stop for which LeakSanitizer waits
     * when the process exits. */
    if (number == SIGTERM) {
        (void)pidfd_send_signal(fd, SIGCONT, nullptr, 0);
    }
    int result = pidfd_send_signal(fd, number, nullptr, 0) == 0 ? 0 : -errno;
    (void)close(fd);
    return result;
}

bool process_wait_end(struct process_id process, int timeout_ms)
{
    int fd = open_process(process);
    if (fd < 0) {
        return true;
    }
    struct pollfd waited = {.fd = fd, .events = POLLIN};
    bool ended = poll(&waited, 1, timeout_ms) == 1;
    (void)close(fd);
    return ended;
}

/* Whether `ancestor` is `pid`, or its parent, or a parent of that. */
static bool is_at_or_above(pid_t ancestor, pid_t pid)
{
    for (uint32_t i = 0; i < PARENTS_MAX && pid > 0 && pid != ancestor; i++) {
        pid = process_status(pid).parent;
    }
    return pid == ancestor;
}

bool process_is_descendant(pid_t pid)
{
    struct process_status status = process_status(pid);
    return !status.has_ended && is_at_or_above(getpid(), status.parent);
}

int process_map_to_root(uid_t user, gid_t group)
{
    char user_map[32];
    char group_map[32];
    (void)snprintf(user_map, sizeof user_map, "0 %u 1\n", (unsigned)user);
    (void)snprintf(group_map, sizeof group_map, "0 %u 1\n", (unsigned)group);
    bool is_mapped = file_write_setting("/proc/self/setgroups", "deny") == 0 &&
                     file_write_setting("/proc/self/uid_map", user_map) == 0 &&
                     file_write_setting("/proc/self/gid_map", group_map) == 0;
    return is_mapped ? 0 : -errno;
}

static bool is_in(int64_t pid, const uint64_t *inodes, uint32_t inode_count)
{
    char path[64];
    struct stat status;
    (void)snprintf(path, sizeof path, "/proc/%lld/ns/net", (long long)pid);
    if (stat(path, &status) != 0) {
        return false;
    }
    for (uint32_t i = 0; i < inode_count; i++) {
        if (inodes[i] == status.st_ino) {
            return true;
        }
    }
    return false;
}

static uint32_t kill_once(const uint64_t *inodes, uint32_t inode_count)
{
    uint32_t killed = 0;
    struct folder all;
    folder_open(&all, "/proc");
    while (folder_next(&all)) {
        pid_t pid = (pid_t)strtol(all.name, nullptr, 10);
        if (pid <= 0 || !is_in(pid, inodes, inode_count) || is_at_or_above(pid, getpid())) {
            continue;
        }
        struct process_id process = process_find(pid);
        /* Check the namespace again: the pid may belong to another process by now. */
        if (process.pid > 0 && is_in(pid, inodes, inode_count)) {
            killed += process_signal(process, SIGKILL) == 0;
            (void)process_wait_end(process, 1000);
        }
    }
    folder_close(&all);
    return killed;
}

uint32_t process_kill_in(const uint64_t *inodes, uint32_t inode_count)
{
    uint32_t total = 0;
    for (uint32_t pass = 0; pass < PASSES_MAX; pass++) {
        uint32_t killed = kill_once(inodes, inode_count);
        total += killed;
        if (killed == 0) {
            break;
        }
    }
    return total;
}
