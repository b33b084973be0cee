/* job.h: runs a command in a process group of its own, which must not outlive a deadline.
 *
 * A watchdog process kills the group when the deadline passes or the caller dies. So the deadline
 * also holds while the caller is stopped. This module does not know what the deadline stands for.
 */
#ifndef ENGINE_TOOLS_RECORDS_JOB_H
#define ENGINE_TOOLS_RECORDS_JOB_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <signal.h>
#include <stdint.h>
#include <sys/types.h>

struct job {
    pid_t pid;      /* Of the command and its group; 0: the job has ended. */
    bool succeeded; /* The command has exited with 0. Its group stays until job_end(). */
    pid_t watchdog;
    int watchdog_fd;
    int signal_fd; /* Readable when job_poll() has work; -1 after the end. */
    sigset_t old_mask;
    uint64_t deadline_ns;
    int code; /* After the end: the exit code, as a shell reports it. */
};

/* Start `argv` with `output_fd` as its stdout; -1: the caller's. From now on the caller ignores
 * SIGPIPE. Returns 0 or -errno. */
MUST_USE int
job_start(struct job *job, char **argv, int output_fd, uint64_t deadline_ns, struct fault *fault);

/* Move the deadline of a running command to a later time. */
void job_extend(struct job *job, uint64_t deadline_ns);

/* Send a signal to the group of a running command. */
void job_signal(const struct job *job, int number);

/* Forward the caller's signals to a running command. Calls job_end() if the command has failed. */
void job_poll(struct job *job);

/* Kill what remains of the group, and wait for the command. Does nothing after the end. */
void job_end(struct job *job);

#endif
