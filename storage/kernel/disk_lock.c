/* disk_lock.c: locks logs, and finds in /proc/locks which process has a lock. */
#define _GNU_SOURCE /* flock, strtok_r */
#include "storage/kernel/disk_lock.h"

#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/text/name.h"
#include "engine/os/file.h"
#include "engine/os/process.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

enum holder_state {
    HOLDER_UNKNOWN, /* Not in /proc/locks, which omits other PID namespaces. */
    HOLDER_RUNS,
    HOLDER_EXITED,
};

struct holder {
    enum holder_state state;
    long pid;
};

/* Columns of /proc/locks: number, FLOCK, ADVISORY, WRITE, PID, device:inode, begin, end. */
enum { LOCK_KIND = 1, LOCK_ACCESS = 3, LOCK_PID = 4, LOCK_INODE = 5, LOCK_COLUMNS };

/* The PID in this line if it is a flock() of `inode`, else 0. `exclusive`: count only exclusive
 * locks. */
static long line_pid(char *line, const char *inode, bool exclusive)
{
    char *columns[LOCK_COLUMNS];
    char *rest = line;
    for (uint32_t i = 0; i < LOCK_COLUMNS; i++) {
        columns[i] = strtok_r(rest, " ", &rest);
        if (columns[i] == nullptr) {
            return 0;
        }
    }
    bool matches = strcmp(columns[LOCK_KIND], "FLOCK") == 0 && /* A waiting lock has "->" here. */
                   strcmp(columns[LOCK_INODE], inode) == 0;
    matches = matches && (!exclusive || strcmp(columns[LOCK_ACCESS], "WRITE") == 0);
    return matches ? strtol(columns[LOCK_PID], nullptr, 10) : 0;
}

/* Seconds since the process started; UINT64_MAX: unknown. */
static uint64_t age_s(struct process_status process)
{
    struct timespec now;
    long ticks_per_s = sysconf(_SC_CLK_TCK);
    if (!process.exists || ticks_per_s <= 0 || clock_gettime(CLOCK_BOOTTIME, &now) != 0) {
        return UINT64_MAX;
    }
    uint64_t begin_s = process.start / (uint64_t)ticks_per_s;
    return (uint64_t)now.tv_sec > begin_s ? (uint64_t)now.tv_sec - begin_s : 0;
}

/* /proc may hide the processes of other users, which then count as running. */
static bool process_runs(long pid)
{
    return (kill((pid_t)pid, 0) == 0 || errno != ESRCH) && !process_status(pid).has_ended;
}

/* Find a process that has locked the file, one that runs if there is any. `exclusive`: count only
 * exclusive locks. */
static struct holder holder_find(const struct stat *status, bool exclusive)
{
    struct holder holder = {.state = HOLDER_UNKNOWN};
    char inode[64];
    struct file_lines locks;
    (void)snprintf(inode, sizeof(inode), "%02x:%02x:%ju", major(status->st_dev),
                   minor(status->st_dev), (uintmax_t)status->st_ino);
    file_lines_open(&locks, "/proc/locks");
    while (holder.state != HOLDER_RUNS && file_lines_next(&locks)) {
        long pid = line_pid(locks.line, inode, exclusive);
        if (pid > 0) {
            holder.state = process_runs(pid) ? HOLDER_RUNS : HOLDER_EXITED;
            holder.pid = pid;
        }
    }
    file_lines_close(&locks);
    return holder;
}

static void busy_fault(const char *path, const struct holder *holder, struct fault *fault)
{
    if (holder->state == HOLDER_RUNS) {
        fault_set(fault, FAULT_ENVIRONMENT, "%s is locked by another process, %ld; stop it first",
                  path, holder->pid);
    } else {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is locked by another process, which /proc/locks does not show here; stop it "
                  "first (`fuser -v %s` names it, from outside of containers)",
                  path, name_path(path).text);
    }
}

static void exited_fault(const char *path, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT,
              "%s is still locked by a process that has ended: its writes are still in progress, "
              "and the disk may hang; try again when the disk responds",
              path);
}

int disk_lock_acquire(int fd, const char *path, enum disk_access access, struct fault *fault)
{
    ASSERT(fd >= 0);
    if (access == DISK_ACCESS_READ_SHARED) {
        return 0;
    }
    int operation = (access == DISK_ACCESS_WRITE ? LOCK_EX : LOCK_SH) | LOCK_NB;
    for (uint32_t try = 0;; try++) {
        struct stat status;
        if (flock(fd, operation) == 0) {
            return 0;
        }
        if (errno != EWOULDBLOCK || fstat(fd, &status) != 0) {
            int error = errno;
            fault_set(fault, FAULT_ENVIRONMENT, "cannot lock %s: %s", path, strerror(error));
            return -error;
        }
        struct holder holder = holder_find(&status, false);
        if (try < (holder.state == HOLDER_RUNS ? DISK_LOCK_TRIES : DISK_LOCK_TRIES_EXITED)) {
            clock_sleep_ns(DISK_LOCK_WAIT_NS);
            continue;
        }
        if (holder.state == HOLDER_EXITED) {
            exited_fault(path, fault);
            return -ETIMEDOUT;
        }
        busy_fault(path, &holder, fault);
        return -EBUSY;
    }
}

/* Find who uses a device. Processes of other namespaces are not visible, and a mount has no
 * lock. */
static struct holder device_holder(const char *path)
{
    struct holder holder = {.state = HOLDER_UNKNOWN};
    struct stat status;
    if (stat(path, &status) == 0) {
        holder = holder_find(&status, false);
    }
    return holder;
}

static bool device_is_locked(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    if (fd >= 0) {
        (void)close(fd);
    }
    return locked;
}

int disk_lock_open(const char *path, int flags, struct fault *fault)
{
    bool exited = false; /* The lock is released before the device. */
    for (uint32_t try = 0;; try++) {
        int fd = open(path, flags);
        if (fd >= 0 || errno != EBUSY) {
            return fd >= 0 ? fd : -errno;
        }
        struct holder holder = device_holder(path);
        bool locked = device_is_locked(path);
        exited = exited || (locked && holder.state == HOLDER_EXITED);
        bool unknown = locked && holder.state == HOLDER_UNKNOWN;
        if (try < (exited || unknown ? DISK_LOCK_TRIES_EXITED : DISK_LOCK_TRIES)) {
            clock_sleep_ns(DISK_LOCK_WAIT_NS);
            continue;
        }
        if (exited) {
            exited_fault(path, fault);
            return -ETIMEDOUT;
        }
        if (locked) {
            busy_fault(path, &holder, fault);
        } else {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "%s is in use: mounted, or opened by another process; see", path);
            fault_remedy(fault, "lsblk %s", name_path(path).text);
        }
        return -EBUSY;
    }
}

bool disk_lock_owner_find(const char *path, struct disk_lock_owner *owner)
{
    struct stat status;
    *owner = (struct disk_lock_owner){0};
    if (stat(path, &status) != 0) {
        return false;
    }
    struct holder holder = holder_find(&status, true);
    if (holder.state != HOLDER_RUNS) {
        return false;
    }
    struct process_status process = process_status(holder.pid);
    owner->pid = holder.pid;
    owner->stopped = process.is_stopped;
    owner->age_s = age_s(process);
    return true;
}
