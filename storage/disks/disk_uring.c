/* disk_uring.c: io_uring as a disk. The only file outside bench/ that includes liburing.
 *
 * Each request in flight has a slot, whose number is the ring's user data. There are DISK_QUEUE_MAX
 * slots and ring entries, so disk_submit()'s own limit protects both.
 */
#define _GNU_SOURCE /* O_DIRECT and what liburing.h asks for */
#include "storage/disks/disk_uring.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"

#include <errno.h>
#include <liburing.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The kernel registers no larger buffer. */
constexpr uint64_t REGION_BYTES_MAX = 1ull << 30;

/* Completions run when this thread asks for them, and cause no interrupt between CPUs. This
 * shortens the time from submit to completion from 59 to 45 us. With
 * TASKRUN_FLAG the ring's memory shows whether there are any. The ring starts disabled; the thread
 * that enables it, with its first submit, becomes its only issuer. */
#define RING_FLAGS                                                                                 \
    (IORING_SETUP_R_DISABLED | IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN |           \
     IORING_SETUP_TASKRUN_FLAG | IORING_SETUP_SUBMIT_ALL)
constexpr uint32_t RING_FLAGS_OLD = IORING_SETUP_R_DISABLED; /* Before Linux 6.1. */

struct slot {
    struct disk_io io;
    uint8_t repeats;
    bool busy;
};

struct disk_uring {
    struct disk disk; /* The common interface; must be first. */
    struct io_uring ring;
    struct disk_file file;
    int event; /* An eventfd, readable from a completion to the next poll. */
    bool enabled;
    uint8_t *region; /* The registered part of the caller's memory. */
    uint64_t region_bytes;
    uint32_t free_count;
    uint8_t free[DISK_QUEUE_MAX]; /* Numbers of the free slots. */
    struct slot slots[DISK_QUEUE_MAX];
};
static_assert(DISK_QUEUE_MAX <= UINT8_MAX, "a slot's number fits its byte");
static_assert(sizeof(struct disk_uring) <= PAGE_BYTES, "fits the memory that is allocated");

static struct disk_uring *of_disk(struct disk *disk)
{
    return (struct disk_uring *)(void *)disk;
}

/* Make the calling thread the ring's only issuer. This uses the system call, because the shared
 * library of liburing 2.3 does not export io_uring_enable_rings(). */
static void ring_enable(struct disk_uring *uring)
{
    long result = syscall(SYS_io_uring_register, uring->ring.ring_fd, IORING_REGISTER_ENABLE_RINGS,
                          nullptr, 0);
    ASSERT(result == 0);
    uring->enabled = true;
}

/* Pass the queued requests to the kernel. Those that it does not accept stay queued, and
 * uring_poll() tries again. Below a filesystem this call blocks while the device's own queue is
 * full, so its duration is recorded. */
static void ring_submit(struct disk_uring *uring)
{
    uint64_t begin_ns = clock_now_ns();
    atomic_store_explicit(&uring->disk.submit_since_ns, begin_ns, memory_order_relaxed);
    int result = io_uring_submit(&uring->ring);
    atomic_store_explicit(&uring->disk.submit_since_ns, 0, memory_order_relaxed);
    uring->disk.submit_ns += clock_now_ns() - begin_ns;
    if (UNLIKELY(result < 0)) {
        ASSERT(result != -EEXIST); /* Another thread than the first one submits. */
        ASSERT(result == -EAGAIN || result == -EBUSY || result == -EINTR || result == -ENOMEM);
    }
}

static bool region_covers(const struct disk_uring *uring, const struct disk_io *io)
{
    uintptr_t start = (uintptr_t)uring->region;
    uintptr_t at = (uintptr_t)io->buffer;
    return at >= start && at - start + io->bytes <= uring->region_bytes;
}

/* Queue the request of a slot in the ring. */
static void slot_queue(struct disk_uring *uring, uint8_t number)
{
    const struct slot *slot = &uring->slots[number];
    const struct disk_io *io = &slot->io;
    struct io_uring_sqe *sqe = io_uring_get_sqe(&uring->ring);
    ASSERT(sqe != nullptr);
    bool fixed = region_covers(uring, io);
    if (io->op == DISK_WRITE && fixed) {
        io_uring_prep_write_fixed(sqe, 0, io->buffer, io->bytes, io->offset, 0);
    } else if (io->op == DISK_WRITE) {
        io_uring_prep_write(sqe, 0, io->buffer, io->bytes, io->offset);
    } else if (fixed) {
        io_uring_prep_read_fixed(sqe, 0, io->buffer, io->bytes, io->offset, 0);
    } else {
        io_uring_prep_read(sqe, 0, io->buffer, io->bytes, io->offset);
    }
    sqe->flags |= IOSQE_FIXED_FILE; /* Its number is 0. */
    if (UNLIKELY(slot->repeats > 0)) {
        sqe->flags |= IOSQE_ASYNC; /* Executed by a kernel worker, which may block. */
    }
    sqe->user_data = number;
}

static void request_queue(struct disk_uring *uring, const struct disk_io *io)
{
    ASSERT(uring->free_count > 0);

    uint8_t number = uring->free[--uring->free_count];
    ASSERT(!uring->slots[number].busy);
    uring->slots[number] = (struct slot){.io = *io, .busy = true};
    slot_queue(uring, number);
}

static uint32_t uring_submit(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    struct disk_uring *uring = of_disk(disk);
    if (UNLIKELY(!uring->enabled)) {
        ring_enable(uring);
    }
    for (uint32_t i = 0; i < count; i++) {
        request_queue(uring, &ios[i]);
    }
    if (count > 0) {
        ring_submit(uring);
    }
    return count;
}

/* Store the result of a request in `done`. False: the kernel did not execute it, so it was queued
 * again. */
static bool
completion_collect(struct disk_uring *uring, const struct io_uring_cqe *cqe, struct disk_done *done)
{
    ASSERT(cqe->user_data < DISK_QUEUE_MAX);
    uint8_t number = (uint8_t)cqe->user_data;
    struct slot *slot = &uring->slots[number];
    ASSERT(slot->busy);
    if (UNLIKELY(disk_may_repeat(cqe->res, slot->repeats))) {
        slot->repeats++;
        slot_queue(uring, number);
        return false;
    }
    *done = (struct disk_done){.cookie = slot->io.cookie, .result = cqe->res};
    if (cqe->res >= 0) {
        done->result = (uint32_t)cqe->res == slot->io.bytes ? 0 : -EIO;
    }
    slot->busy = false;
    ASSERT(uring->free_count < DISK_QUEUE_MAX);
    uring->free[uring->free_count++] = number;
    return true;
}

/* Reset the eventfd, so that a wait blocks again. A completion that arrives between the peek and
 * this call is not missed: callers wait only after a poll that found nothing. */
static void event_clear(const struct disk_uring *uring)
{
    uint64_t value;
    ssize_t bytes = read(uring->event, &value, sizeof(value));
    ASSERT(bytes == (ssize_t)sizeof(value) || (bytes < 0 && errno == EAGAIN));
}

/* The kernel runs only part of the deferred work in one call, and that part may yield no
 * completion. The ring's flag shows that work is left, but the eventfd is not signalled again. So
 * return 0, after which the caller may wait, only when the flag is clear. */
static uint32_t ring_peek(struct io_uring *ring, struct io_uring_cqe **cqes, uint32_t wanted)
{
    uint32_t count = io_uring_peek_batch_cqe(ring, cqes, wanted);
    for (uint32_t i = 0; count == 0 && i < DISK_QUEUE_MAX; i++) {
        if ((IO_URING_READ_ONCE(*ring->sq.kflags) & IORING_SQ_TASKRUN) == 0) {
            break;
        }
        count = io_uring_peek_batch_cqe(ring, cqes, wanted);
    }
    return count;
}

static uint32_t uring_poll(struct disk *disk, struct disk_done *done, uint32_t done_max)
{
    struct disk_uring *uring = of_disk(disk);
    if (UNLIKELY(io_uring_sq_ready(&uring->ring) > 0)) {
        ring_submit(uring);
    }
    struct io_uring_cqe *cqes[DISK_QUEUE_MAX];
    uint32_t wanted = min_u32(done_max, DISK_QUEUE_MAX);
    uint32_t count = ring_peek(&uring->ring, cqes, wanted);
    uint32_t collected = 0;
    for (uint32_t i = 0; i < count; i++) {
        collected += completion_collect(uring, cqes[i], &done[collected]);
    }
    io_uring_cq_advance(&uring->ring, count);
    if (count > 0) {
        event_clear(uring);
    }
    if (UNLIKELY(collected < count)) {
        ring_submit(uring);
    }
    if (UNLIKELY(collected == 0 && count > 0)) {
        /* The caller waits after this poll, which has cleared the eventfd. It must not miss the
         * completions that are left. */
        int result = eventfd_write(uring->event, 1);
        ASSERT(result == 0);
    }
    return collected;
}

static int uring_wait_fd(const struct disk *disk)
{
    const struct disk_uring *uring = (const struct disk_uring *)(const void *)disk;
    return uring->event;
}

static void uring_close(struct disk *disk)
{
    struct disk_uring *uring = of_disk(disk);
    ASSERT(uring->free_count == DISK_QUEUE_MAX);
    /* The kernel frees the ring some time after the exit. Unless the file is unregistered before, a
     * block device stays in exclusive use until then. */
    (void)io_uring_unregister_files(&uring->ring);
    io_uring_queue_exit(&uring->ring);
    (void)close(uring->event);
    disk_file_close(&uring->file);
    uring->disk.ops = nullptr; /* Its memory belongs to the struct mem. */
}

static const struct disk_ops uring_ops = {
    .submit = uring_submit,
    .poll = uring_poll,
    .wait_fd = uring_wait_fd,
    .close = uring_close,
};

/* kernel.io_uring_disabled: '0', '1' or '2'; '?' if this kernel does not have it. */
static char sysctl_io_uring_disabled(void)
{
    FILE *file = fopen("/proc/sys/kernel/io_uring_disabled", "re");
    if (file == nullptr) {
        return '?';
    }
    int value = fgetc(file);
    (void)fclose(file);
    return value >= '0' && value <= '9' ? (char)value : '?';
}

static void ring_fault(int result, struct fault *fault)
{
    char disabled = sysctl_io_uring_disabled();
    if (result == -ENOSYS) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "this kernel has no io_uring (io_uring_setup: ENOSYS), or a container's seccomp "
                  "profile hides it; use Linux 5.15 or newer, or run the container with "
                  "--security-opt seccomp=unconfined");
    } else if (disabled == '1' || disabled == '2') {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "io_uring is switched off here (kernel.io_uring_disabled is %c); switch it on with",
            disabled);
        fault_remedy(fault, "sudo sysctl kernel.io_uring_disabled=0");
    } else if (result == -EPERM || result == -EACCES) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "may not use io_uring (%s): kernel.io_uring_disabled is %c, so a seccomp profile "
                  "or a security module forbids it; in a container, run it with "
                  "--security-opt seccomp=unconfined",
                  strerror(-result), disabled);
    } else if (result == -ENOMEM) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "no memory for an io_uring; on Linux before 5.12 raise the locked memory limit "
                  "(`ulimit -l`), else free some memory");
    } else {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot set up an io_uring: %s", strerror(-result));
    }
}

/* Register the log's file as number 0, and an eventfd to wait for: on Linux 6.18 a poll() of the
 * ring itself does not wake while completions are deferred. */
static int ring_register(struct disk_uring *uring)
{
    uring->event = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (uring->event < 0) {
        return -errno;
    }
    int result = io_uring_register_files(&uring->ring, &uring->file.fd, 1);
    if (result == 0) {
        result = io_uring_register_eventfd(&uring->ring, uring->event);
    }
    if (result != 0) {
        (void)close(uring->event);
    }
    return result;
}

static int ring_init(struct io_uring *ring, bool *modern, struct fault *fault)
{
    int result = io_uring_queue_init(DISK_QUEUE_MAX, ring, RING_FLAGS);
    *modern = result == 0;
    if (result == -EINVAL) {
        result = io_uring_queue_init(DISK_QUEUE_MAX, ring, RING_FLAGS_OLD);
    }
    if (result != 0) {
        ring_fault(result, fault);
    }
    return result;
}

int disk_uring_probe(bool *modern, struct fault *fault)
{
    struct io_uring ring;
    int result = ring_init(&ring, modern, fault);
    if (result == 0) {
        io_uring_queue_exit(&ring);
    }
    return result;
}

bool disk_uring_is_denied(struct fault *reason)
{
    int result = disk_uring_probe(&(bool){false}, reason);
    return result == -ENOSYS || result == -EPERM || result == -EACCES;
}

static int ring_open(struct disk_uring *uring, struct fault *fault)
{
    bool modern;
    int result = ring_init(&uring->ring, &modern, fault);
    if (result != 0) {
        return result;
    }
    result = ring_register(uring);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot register the log's file with io_uring: %s; see `ulimit -n`",
                  strerror(-result));
        io_uring_queue_exit(&uring->ring);
    }
    return result;
}

/* Register the buffers once instead of with every request. The limit of locked memory may forbid
 * that. */
static void region_register(struct disk_uring *uring, const struct disk_uring_config *config)
{
    if (config->region == nullptr || config->region_bytes == 0) {
        return;
    }
    uint64_t bytes = min_u64(config->region_bytes, REGION_BYTES_MAX);
    struct iovec whole = {.iov_base = config->region, .iov_len = bytes};
    if (io_uring_register_buffers(&uring->ring, &whole, 1) != 0) {
        return;
    }
    uring->region = config->region;
    uring->region_bytes = bytes;
    uring->disk.registered = true;
}

uint64_t disk_uring_memory_bytes(void)
{
    return sizeof(struct disk_uring) + 64;
}

int disk_uring_open(struct disk **disk,
                    struct mem *mem,
                    const struct disk_uring_config *config,
                    struct fault *fault)
{
    *disk = nullptr;
    struct disk_file file;
    int result = disk_file_open(config->path, config->access, &file, fault);
    if (result != 0) {
        return result;
    }
    struct disk_uring *uring = mem_alloc(mem, "io_uring disk", 1, sizeof(struct disk_uring), 64);
    uring->disk = (struct disk){.ops = &uring_ops, .bytes = file.bytes, .durable = true};
    uring->file = file;
    uring->free_count = DISK_QUEUE_MAX;
    for (uint32_t i = 0; i < DISK_QUEUE_MAX; i++) {
        uring->free[i] = (uint8_t)i;
    }
    result = ring_open(uring, fault);
    if (result != 0) {
        disk_file_close(&uring->file);
        return result;
    }
    region_register(uring, config);
    *disk = &uring->disk;
    ASSERT(uring->disk.in_flight == 0);
    return 0;
}
