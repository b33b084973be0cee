/* process.h: the state of any process, as /proc has it, and signals to it. child.h has the
 * programs that this process starts.
 *
 * The kernel may give the pid of an ended process to a new one. So a process is identified by pid
 * and start time, and a signal goes through a pidfd, opened before the start time is compared.
 */
#ifndef ENGINE_OS_PROCESS_H
#define ENGINE_OS_PROCESS_H

#include "engine/base/assert.h"

#include <stdint.h>
#include <sys/types.h>

struct process_id {
    int64_t pid;    /* 0: none. */
    uint64_t start; /* In clock ticks since boot. */
};

/* Fields of /proc/PID/stat. All are zero if that file cannot be read. */
struct process_status {
    bool exists;
    bool has_ended;  /* It is a zombie: its parent has not waited for it yet. */
    bool is_stopped; /* By a signal or a debugger. */
    pid_t parent;
    uint64_t start;        /* In clock ticks since boot. */
    uint64_t reaped_ticks; /* CPU time of the descendants that have ended and were waited for. */
    int exit_status;       /* Of a zombie, as waitpid() reports it. */
};

struct process_status process_status(int64_t pid);

/* Identify a running process; `pid` is 0 when it does not run. */
struct process_id process_find(pid_t pid);

/* Whether the process runs or is stopped. A zombie has ended. */
bool process_is_alive(struct process_id process);

/* Whether a signal has stopped the process. */
bool process_is_stopped(struct process_id process);

/* Send a signal. SIGTERM also resumes a paused process, which would not handle it. Returns 0,
 * -ESRCH when the process has ended, or another -errno. */
int process_signal(struct process_id process, int number);

/* Wait until the process has ended. Returns false on a timeout. */
bool process_wait_end(struct process_id process, int timeout_ms);

/* Whether a running process is a child of this one, or a descendant of a child. */
bool process_is_descendant(pid_t pid);

/* Make this process root of the user namespace that it has just entered. `user` and `group` are its
 * ids outside. Returns 0, or -errno with errno set too. */
MUST_USE int process_map_to_root(uid_t user, gid_t group);

/* Kill all processes in these network namespaces except this one and its ancestors, and search
 * again until none is found. Returns how many were killed. The caller must hold the namespaces
 * open, so that the kernel does not use their inodes again. */
uint32_t process_kill_in(const uint64_t *inodes, uint32_t inode_count);

#endif
