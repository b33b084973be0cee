/* child.h: a program that this process starts, watches and stops.
 *
 * A child has a process group of its own, so Ctrl-C reaches only the parent, which then stops its
 * children in order. The kernel kills a child when the thread that started it ends. This module
 * must not know what the program does. process.h has the processes that others have started.
 */
#ifndef ENGINE_OS_CHILD_H
#define ENGINE_OS_CHILD_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define CHILD_THIS_PROGRAM "/proc/self/exe"
constexpr uint64_t CHILD_STOP_NS = 2'000'000'000; /* Enough for a server to end after SIGTERM. */
constexpr uint32_t CHILD_TEXT_BYTES = 320;

/* A descriptor of 0 means "not given". The caller closes its own copies after child_start(). */
struct child_config {
    const char *const *argv; /* Ends with nullptr. A program without `/` is searched in PATH. */
    const char *program;     /* nullptr: argv[0]. */
    const char *messages;    /* A file to which stdout and stderr are appended; nullptr: none. */
    int input;               /* Its stdin; not given: /dev/null. */
    int output;              /* Its stdout; not given: `messages`, else the caller's stderr. */
    int errors;              /* Its stderr; likewise. */
    bool keeps_group; /* If it ends by itself, what it has started in the background runs on. */
};

/* All zero is a child that was never started. */
struct child {
    pid_t pid;  /* 0: never started. After the end it must not get signals: use child_signal(). */
    bool ended; /* The process was reaped, and `status` is valid. */
    int status; /* As waitpid() reports it. */
    bool keeps_group;
    char messages[PATH_MAX]; /* The file of its messages, or "". */
};

/* Start the program with default signal handling and no descriptor but stdin, stdout and stderr.
 *
 * Returns 0, or -errno with `fault` set to FAULT_ENVIRONMENT. -ENOENT means that the program is not
 * installed: the caller may replace the text with one that names the package. */
MUST_USE int
child_start(struct child *child, const struct child_config *config, struct fault *fault);

/* Find another program of this project: in the folder of this one, or else in PATH. */
MUST_USE bool child_find_sibling(const char *name, char path[PATH_MAX]);

/* Whether the child has ended or was never started. Never blocks. When a child ends, the other
 * processes of its group are killed, unless it `keeps_group`. */
bool child_has_ended(struct child *child);

/* Whether a signal has stopped all threads of the child. Never blocks. */
bool child_is_stopped(const struct child *child);

/* Wait until the child has ended. Returns false on a timeout. */
bool child_wait(struct child *child, uint64_t timeout_ns);

/* Whether the child has ended with exit code 0. */
bool child_has_succeeded(const struct child *child);

/* Send a signal to the child's process group, unless the child has ended. */
void child_signal(const struct child *child, int number);

/* End the child: SIGTERM and SIGCONT, SIGKILL after `timeout_ns`, then reap it. It may have ended
 * already or never have been started. */
void child_stop(struct child *child, uint64_t timeout_ns);

/* The same for several children, which end side by side. */
void child_stop_all(struct child *children, uint32_t count, uint64_t timeout_ns);

/* Write "exited with code 3", "was killed by signal 9 (Killed)" or "is running". Returns `text`. */
const char *child_describe_end(const struct child *child, char text[CHILD_TEXT_BYTES]);

/* Write the last lines of the file of messages as one line of printable ASCII, or "no message".
 * Returns `text`. */
const char *child_last_messages(const struct child *child, char text[CHILD_TEXT_BYTES]);

/* Set `fault` to "NAME exited with code 3: LAST MESSAGES". Returns -errno. */
int child_fault(const struct child *child, const char *name, int code, struct fault *fault);

#endif
