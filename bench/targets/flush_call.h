/* flush_call.h: which system calls of another process make data durable.
 *
 *     fsync, fdatasync, syncfs, and msync with MS_SYNC
 *     a write to a descriptor with O_DSYNC or O_SYNC
 *     pwritev2 with RWF_DSYNC or RWF_SYNC
 *     io_submit of one of these
 *
 * Requests through io_uring are in shared memory and not in a call, so they are not recognised.
 * This module must not know how a thread was stopped, only that the caller traces it.
 */
#ifndef BENCH_TARGETS_FLUSH_CALL_H
#define BENCH_TARGETS_FLUSH_CALL_H

#include <stdint.h>
#include <sys/types.h>

constexpr uint32_t FLUSH_CALL_ARGUMENTS = 6;

/* A system call that a thread is about to make. */
struct flush_call {
    pid_t thread;
    uint64_t number;
    uint64_t arguments[FLUSH_CALL_ARGUMENTS];
};

enum flush_kind {
    FLUSH_NONE,
    FLUSH_BLOCKING,  /* The data is durable if the call returns without an error. */
    FLUSH_SUBMITTED, /* The call starts a flush, whose end no call shows. */
    FLUSH_ELSEWHERE, /* A flush of something other than a file on the given mount. */
    FLUSH_HIDDEN,    /* A call to io_uring. */
};

/* Return the id of the mount that `path` is on, or 0 if it is unknown. */
uint64_t flush_call_mount(const char *path);

enum flush_kind flush_call_judge(const struct flush_call *call, uint64_t mount);

#endif
