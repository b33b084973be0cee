/* flush_call.c: see flush_call.h. */
#define _GNU_SOURCE /* process_vm_readv, statx */
#include "bench/targets/flush_call.h"

#include "engine/os/file.h"

#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>

constexpr uint32_t PROC_PATH_BYTES = 64;
constexpr uint32_t REQUESTS_MAX = 256; /* That are examined of one io_submit(). */
constexpr uint64_t DURABLE_FLAGS = (uint64_t)(RWF_DSYNC | RWF_SYNC);

uint64_t flush_call_mount(const char *path)
{
    struct statx status;
    bool known = statx(AT_FDCWD, path, 0, STATX_MNT_ID, &status) == 0 &&
                 (status.stx_mask & STATX_MNT_ID) != 0;
    return known ? status.stx_mnt_id : 0;
}

/* The flush of a folder makes names durable and no record, unless the call flushes all files. */
static enum flush_kind judge_path(const char *path, bool all_files, uint64_t mount)
{
    struct stat status;
    if (stat(path, &status) != 0 || (S_ISDIR(status.st_mode) && !all_files)) {
        return FLUSH_NONE;
    }
    bool stores = S_ISREG(status.st_mode) || S_ISDIR(status.st_mode);
    return stores && flush_call_mount(path) == mount ? FLUSH_BLOCKING : FLUSH_ELSEWHERE;
}

static enum flush_kind judge_flush(const struct flush_call *call, int descriptor, uint64_t mount)
{
    char path[PROC_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "/proc/%ld/fd/%d", (long)call->thread, descriptor);
    return judge_path(path, call->number == SYS_syncfs, mount);
}

static bool has_dsync(pid_t thread, int descriptor)
{
    char flags[PROC_PATH_BYTES];
    file_read_value("flags:", flags, sizeof(flags), "/proc/%ld/fdinfo/%d", (long)thread,
                    descriptor);
    return (strtol(flags, nullptr, 8) & O_DSYNC) != 0; /* O_SYNC includes the bit of O_DSYNC. */
}

/* `flags` are those of pwritev2(). */
static enum flush_kind
judge_write(const struct flush_call *call, int descriptor, uint64_t flags, uint64_t mount)
{
    bool durable = (flags & DURABLE_FLAGS) != 0 || has_dsync(call->thread, descriptor);
    return durable ? judge_flush(call, descriptor, mount) : FLUSH_NONE;
}

/* Find the file in the thread's mappings, whose lines are "BEGIN-END rw-s ... /PATH". */
static enum flush_kind judge_msync(const struct flush_call *call, uint64_t mount)
{
    if ((call->arguments[2] & MS_SYNC) == 0) {
        return FLUSH_NONE;
    }
    struct file_lines maps;
    enum flush_kind kind = FLUSH_NONE;
    file_lines_open(&maps, "/proc/%ld/maps", (long)call->thread);
    while (file_lines_next(&maps)) {
        char *rest = nullptr;
        uint64_t begin = strtoull(maps.line, &rest, 16);
        uint64_t end = *rest == '-' ? strtoull(rest + 1, &rest, 16) : 0;
        const char *path = strchr(rest, '/');
        if (begin <= call->arguments[0] && call->arguments[0] < end && path != nullptr) {
            bool shared = rest[strlen(" rw-")] == 's';
            kind = shared ? judge_path(path, false, mount) : FLUSH_NONE;
        }
    }
    file_lines_close(&maps);
    return kind;
}

static bool read_memory(pid_t thread, uint64_t address, void *out, size_t bytes)
{
    struct iovec here = {.iov_base = out, .iov_len = bytes};
    struct iovec there = {.iov_base = (void *)(uintptr_t)address, .iov_len = bytes};
    return process_vm_readv(thread, &here, 1, &there, 1, 0) == (ssize_t)bytes;
}

static enum flush_kind
judge_request(const struct flush_call *call, const struct iocb *request, uint64_t mount)
{
    switch (request->aio_lio_opcode) {
    case IOCB_CMD_FSYNC:
    case IOCB_CMD_FDSYNC:
        return judge_flush(call, (int)request->aio_fildes, mount);
    case IOCB_CMD_PWRITE:
    case IOCB_CMD_PWRITEV:
        return judge_write(call, (int)request->aio_fildes, (uint64_t)request->aio_rw_flags, mount);
    default:
        return FLUSH_NONE;
    }
}

/* The arguments of io_submit() are a context, a count, and a list of pointers to requests. */
static enum flush_kind judge_submit(const struct flush_call *call, uint64_t mount)
{
    enum flush_kind kind = FLUSH_NONE;
    for (uint64_t i = 0; i < call->arguments[1] && i < REQUESTS_MAX; i++) {
        uint64_t address = 0;
        struct iocb request = {0};
        uint64_t slot = call->arguments[2] + i * sizeof(address);
        if (!read_memory(call->thread, slot, &address, sizeof(address)) ||
            !read_memory(call->thread, address, &request, sizeof(request))) {
            break;
        }
        enum flush_kind one = judge_request(call, &request, mount);
        if (one == FLUSH_BLOCKING) {
            return FLUSH_SUBMITTED;
        }
        kind = one != FLUSH_NONE ? one : kind;
    }
    return kind;
}

enum flush_kind flush_call_judge(const struct flush_call *call, uint64_t mount)
{
    int descriptor = (int)call->arguments[0];
    switch (call->number) {
    case SYS_fsync:
    case SYS_fdatasync:
    case SYS_syncfs:
        return judge_flush(call, descriptor, mount);
    case SYS_msync:
        return judge_msync(call, mount);
    case SYS_write:
    case SYS_writev:
    case SYS_pwrite64:
    case SYS_pwritev:
        return judge_write(call, descriptor, 0, mount);
    case SYS_pwritev2:
        return judge_write(call, descriptor, call->arguments[5], mount);
    case SYS_io_submit:
        return judge_submit(call, mount);
    case SYS_io_uring_enter:
        return FLUSH_HIDDEN;
    default:
        return FLUSH_NONE;
    }
}
