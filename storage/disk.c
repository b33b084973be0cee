/* disk.c: requests that the caller waits for, and disks that hang. */
#include "storage/disk.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <string.h>

/* Limits the delay if a kernel loses a wakeup. */
constexpr int TRANSFER_WAIT_MS = 100;

constexpr uint64_t TRANSFER_WAIT_NS = TRANSFER_WAIT_MS * 1000000ull;

/* Wait for a completion. Blocking lets the kernel's worker run: with a poller on its CPU it would
 * wait for a scheduler tick. Returns the time waited, at most TRANSFER_WAIT_NS, because a process
 * that was stopped meanwhile has not waited for its disk. */
static uint64_t transfer_wait(const struct disk *disk)
{
    uint64_t begin_ns = clock_now_ns();
    struct pollfd waited = {.fd = disk_wait_fd(disk), .events = POLLIN};
    if (waited.fd < 0) {
        (void)sched_yield();
    } else {
        (void)poll(&waited, 1, TRANSFER_WAIT_MS);
    }
    uint64_t took_ns = clock_now_ns() - begin_ns;
    return min_u64(took_ns, TRANSFER_WAIT_NS);
}

int disk_begin(struct disk *disk, const struct disk_io *io)
{
    if (disk_is_unavailable(disk)) {
        return disk->hangs ? -ETIMEDOUT : -ECANCELED;
    }
    ASSERT(disk->in_flight == 0);
    if (disk_submit(disk, io, 1) != 1) {
        ASSERT(disk->in_flight == 0);
        return -EAGAIN;
    }
    return 0;
}

int disk_await(struct disk *disk, uint64_t cookie)
{
    ASSERT(disk->in_flight > 0);
    struct disk_done done;
    uint64_t waited_ns = 0;
    while (disk_poll(disk, &done, 1) == 0) {
        if (waited_ns >= DISK_DEAD_NS && disk->is_patient) {
            atomic_store(&disk->is_overdue, true);
        } else if (waited_ns >= DISK_DEAD_NS) {
            disk->hangs = true;
            return -ETIMEDOUT;
        }
        if (disk_is_unavailable(disk)) {
            return -ECANCELED; /* The request stays in flight. */
        }
        waited_ns += transfer_wait(disk);
    }
    atomic_store_explicit(&disk->is_overdue, false, memory_order_relaxed);
    ASSERT(done.cookie == cookie);
    ASSERT(done.result <= 0);
    return done.result;
}

int disk_transfer(struct disk *disk, const struct disk_io *io)
{
    int result = disk_begin(disk, io);
    if (result != 0) {
        return result;
    }
    result = disk_await(disk, io->cookie);
    if (disk->in_flight == 0) {
        atomic_fetch_add_explicit(&disk->transfer_bytes, io->bytes, memory_order_relaxed);
    }
    return result;
}

int disk_read(struct disk *disk, uint64_t offset, uint32_t bytes, void *buffer)
{
    if (offset > disk->bytes || bytes > disk->bytes - offset) {
        return -EIO;
    }
    const struct disk_io io = {.op = DISK_READ, .bytes = bytes, .offset = offset, .buffer = buffer};
    return disk_transfer(disk, &io);
}

int disk_write(struct disk *disk, uint64_t offset, uint32_t bytes, void *buffer)
{
    const struct disk_io io = {
        .op = DISK_WRITE, .bytes = bytes, .offset = offset, .buffer = buffer};
    return disk_transfer(disk, &io);
}

void disk_fault(const struct disk *disk, const char *what, int result, struct fault *fault)
{
    ASSERT(result < 0);
    if (disk->hangs) {
        fault_set(fault, FAULT_INTERNAL,
                  "%s: a request to its disk has not ended for %llu s; look at the kernel's log "
                  "(`dmesg`) and at the disk before trying again",
                  what, (unsigned long long)(DISK_DEAD_NS / NS_PER_SEC));
    } else {
        fault_set(fault, FAULT_INTERNAL, "%s: %s", what, strerror(-result));
    }
}

int disk_check(const struct disk *disk, struct fault *fault)
{
    if (disk->hangs) {
        disk_fault(disk, "the log could not be read", -ETIMEDOUT, fault);
        return -ETIMEDOUT;
    }
    if (disk_is_unavailable(disk)) {
        fault_set(fault, FAULT_UNAVAILABLE, "reading the log was interrupted");
        return -ECANCELED;
    }
    return 0;
}

bool disk_is_stuck(const struct disk *disk, struct disk_watch *watch, uint64_t now_ns)
{
    uint64_t since_ns = atomic_load_explicit(&disk->submit_since_ns, memory_order_relaxed);
    /* A process that was stopped between two calls has not waited for its disk. */
    uint64_t passed_ns = now_ns - watch->checked_ns;
    passed_ns = min_u64(passed_ns, NS_PER_SEC);
    bool same = since_ns != 0 && since_ns == watch->since_ns;
    watch->waited_ns = same ? watch->waited_ns + passed_ns : 0;
    watch->since_ns = since_ns;
    watch->checked_ns = now_ns;
    return watch->waited_ns >= DISK_DEAD_NS;
}
