/* test_disk.c: all disks against the contract of storage/disk.h, and what the disks of files
 * refuse.
 *
 * The files are in a new folder below THOLE_TEST_DIR, or below the current folder. If its
 * filesystem cannot hold a log, the program says so and exits with 77.
 */
#define _GNU_SOURCE
#include "engine/base/limits.h"
#include "engine/base/prng.h"
#include "storage/disks/disk_memory.h"
#include "storage/disks/disk_posix.h"
#include "storage/disks/disk_uring.h"
#include "storage/kernel/disk_lock.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/io_uring.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PAGES        256u
#define DISK_BYTES   (PAGES * PAGE_BYTES)
#define REGION_BYTES (4u * DISK_BYTES)
#define SEED         7u
#define WAIT_MS      10000 /* Longer than any write: only a lost wakeup fails. */
#define SKIPPED      77
#define CHILD_FAILED 99

static char folder[256];
static char path[320];
static struct mem mem;
static uint8_t *pages; /* Two images of the disk. */

enum kind { KIND_MEMORY, KIND_URING, KIND_URING_UNREGISTERED, KIND_POSIX };

static const enum kind file_kinds[] = {KIND_URING, KIND_POSIX};
#define FILE_KINDS 2u

static int
disk_open(struct disk **disk, enum kind kind, enum disk_access access, struct fault *fault)
{
    if (kind == KIND_POSIX) {
        struct disk_posix_config config = {.path = path, .access = access};
        return disk_posix_open(disk, &mem, &config, fault);
    }
    struct disk_uring_config config = {
        .path = path,
        .access = access,
        .region = kind == KIND_URING ? mem.base : NULL,
        .region_bytes = mem.bytes,
    };
    return disk_uring_open(disk, &mem, &config, fault);
}

static struct disk *disk_create(enum kind kind)
{
    assert_int_equal(mem_open(&mem, REGION_BYTES), 0);
    pages = mem_alloc(&mem, "pages", 2 * PAGES, PAGE_BYTES, PAGE_BYTES);
    if (kind == KIND_MEMORY) {
        return disk_memory_open(&mem, DISK_BYTES);
    }
    struct fault fault = {0};
    (void)unlink(path);
    if (disk_file_create(path, DISK_BYTES, &fault) != 0) {
        fail_msg("%s", fault.text);
    }
    struct disk *disk = NULL;
    if (disk_open(&disk, kind, DISK_ACCESS_WRITE, &fault) != 0) {
        fail_msg("%s", fault.text);
    }
    assert_true(disk->durable);
    assert_int_equal(disk->posix, kind == KIND_POSIX);
    return disk;
}

static void disk_remove(struct disk *disk)
{
    disk_close(disk);
    mem_close(&mem);
    (void)unlink(path);
}

static void disk_wait(const struct disk *disk)
{
    struct pollfd waited = {.fd = disk_wait_fd(disk), .events = POLLIN};
    if (waited.fd >= 0) {
        assert_int_equal(poll(&waited, 1, WAIT_MS), 1);
    }
}

/* Wait for `count` completions. Each cookie below `count` must occur once. */
static void drain(struct disk *disk, uint32_t count)
{
    bool seen[PAGES] = {false};
    uint32_t left = count;
    while (left > 0) {
        struct disk_done done[5];
        uint32_t collected = disk_poll(disk, done, 5);
        for (uint32_t i = 0; i < collected; i++) {
            assert_int_equal(done[i].result, 0);
            assert_true(done[i].cookie < count);
            assert_false(seen[done[i].cookie]);
            seen[done[i].cookie] = true;
        }
        left -= collected;
        if (collected == 0) {
            disk_wait(disk);
        }
    }
    assert_int_equal(disk->in_flight, 0);
}

/* Write the whole disk in ranges of 1 to 4 pages, in random order, with a full queue at a time. */
static void disjoint_writes(struct disk *disk, struct prng *prng)
{
    struct disk_io ios[PAGES];
    uint32_t count = 0;
    for (uint32_t page = 0; page < PAGES;) {
        uint32_t run = (uint32_t)prng_between(prng, 1, 4);
        run = page + run > PAGES ? PAGES - page : run;
        uint64_t offset = (uint64_t)page * PAGE_BYTES;
        ios[count++] = (struct disk_io){
            .op = DISK_WRITE,
            .bytes = run * PAGE_BYTES,
            .offset = offset,
            .buffer = pages + offset,
        };
        page += run;
    }
    for (uint32_t i = count; i > 1; i--) {
        uint32_t other = (uint32_t)prng_below(prng, i);
        struct disk_io swapped = ios[i - 1];
        ios[i - 1] = ios[other];
        ios[other] = swapped;
    }
    for (uint32_t first = 0; first < count; first += DISK_QUEUE_MAX) {
        uint32_t batch = count - first < DISK_QUEUE_MAX ? count - first : DISK_QUEUE_MAX;
        for (uint32_t i = 0; i < batch; i++) {
            ios[first + i].cookie = i;
        }
        assert_int_equal(disk_submit(disk, ios + first, batch), batch);
        drain(disk, batch);
    }
}

static void check_writes(enum kind kind)
{
    struct disk *disk = disk_create(kind);
    struct prng prng;
    prng_init(&prng, SEED);
    print_message("seed %u, registered %d\n", SEED, disk->registered);
    for (uint32_t round = 0; round < 3; round++) {
        for (uint32_t i = 0; i < DISK_BYTES; i += 8) {
            uint64_t word = prng_next(&prng);
            memcpy(pages + i, &word, 8);
        }
        disjoint_writes(disk, &prng);
        uint8_t *image = pages + DISK_BYTES;
        memset(image, 0, DISK_BYTES);
        struct disk_io read = {.op = DISK_READ, .bytes = DISK_BYTES, .buffer = image};
        assert_int_equal(disk_transfer(disk, &read), 0);
        assert_memory_equal(image, pages, DISK_BYTES);
    }
    disk_remove(disk);
}

static void memory_disk_reads_back_disjoint_writes(void **state)
{
    (void)state;
    check_writes(KIND_MEMORY);
}

static void uring_disk_reads_back_disjoint_writes(void **state)
{
    (void)state;
    check_writes(KIND_URING);
}

static void uring_disk_works_with_buffers_that_are_not_registered(void **state)
{
    (void)state;
    check_writes(KIND_URING_UNREGISTERED);
}

static void posix_disk_reads_back_disjoint_writes(void **state)
{
    (void)state;
    check_writes(KIND_POSIX);
}

static void memory_disk_is_not_durable_and_completes_at_the_next_poll(void **state)
{
    (void)state;
    struct disk *disk = disk_create(KIND_MEMORY);
    assert_false(disk->durable);
    assert_int_equal(disk_wait_fd(disk), -1);
    struct disk_io write = {.op = DISK_WRITE, .bytes = PAGE_BYTES, .buffer = pages, .cookie = 9};
    assert_int_equal(disk_submit(disk, &write, 1), 1);
    assert_int_equal(disk->in_flight, 1);
    struct disk_done done = {0};
    assert_int_equal(disk_poll(disk, &done, 1), 1);
    assert_int_equal(done.cookie, 9);
    disk_remove(disk);
}

static void check_reopening(enum kind kind, enum kind reader)
{
    struct disk *disk = disk_create(kind);
    memset(pages, 0x5a, PAGE_BYTES);
    struct disk_io io = {
        .op = DISK_WRITE, .bytes = PAGE_BYTES, .offset = 3 * PAGE_BYTES, .buffer = pages};
    assert_int_equal(disk_transfer(disk, &io), 0);
    disk_close(disk);

    struct fault fault = {0};
    assert_int_equal(disk_open(&disk, reader, DISK_ACCESS_READ, &fault), 0);
    assert_true(disk->bytes == DISK_BYTES);
    io.op = DISK_READ;
    io.buffer = pages + DISK_BYTES;
    assert_int_equal(disk_transfer(disk, &io), 0);
    assert_memory_equal(pages + DISK_BYTES, pages, PAGE_BYTES);
    disk_remove(disk);
}

static void writes_survive_reopening_by_either_disk(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < FILE_KINDS * FILE_KINDS; i++) {
        check_reopening(file_kinds[i / FILE_KINDS], file_kinds[i % FILE_KINDS]);
    }
}

static void a_created_file_is_zero_and_fully_allocated(void **state)
{
    (void)state;
    struct disk *disk = disk_create(KIND_URING);
    memset(pages, 0xff, DISK_BYTES);
    struct disk_io read = {.op = DISK_READ, .bytes = DISK_BYTES, .buffer = pages};
    assert_int_equal(disk_transfer(disk, &read), 0);
    assert_memory_equal(pages, pages + DISK_BYTES, DISK_BYTES);
    struct stat status;
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_size, DISK_BYTES);
    assert_true((uint64_t)status.st_blocks * 512 >= DISK_BYTES);
    disk_remove(disk);
}

static void check_short_read(enum kind kind)
{
    struct disk *disk = disk_create(kind);
    assert_int_equal(truncate(path, DISK_BYTES / 2), 0); /* Without the disk's knowledge. */
    struct disk_io read = {.op = DISK_READ, .bytes = DISK_BYTES, .buffer = pages};
    assert_int_equal(disk_transfer(disk, &read), -EIO);
    disk_remove(disk);
}

static void a_short_read_is_an_io_error(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < FILE_KINDS; i++) {
        check_short_read(file_kinds[i]);
    }
}

static void check_failed_write(enum kind kind)
{
    struct disk *disk = disk_create(kind);
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    struct rlimit small = {.rlim_cur = DISK_BYTES / 2, .rlim_max = limit.rlim_max};
    void (*before)(int) = signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    struct disk_io write = {
        .op = DISK_WRITE, .bytes = PAGE_BYTES, .offset = DISK_BYTES / 2, .buffer = pages};
    int failed = disk_transfer(disk, &write);
    write.offset -= PAGE_BYTES;
    write.bytes = 2 * PAGE_BYTES;
    int shortened = disk_transfer(disk, &write);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    (void)signal(SIGXFSZ, before);
    assert_true(failed < 0);
    assert_int_equal(shortened, -EIO);
    assert_int_equal(disk->in_flight, 0);
    disk_remove(disk);
}

static void a_failed_write_is_reported_once(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < FILE_KINDS; i++) {
        check_failed_write(file_kinds[i]);
    }
}

/* So many completions get the result `refused_result`. */
static uint32_t refused_count;
static int32_t refused_result;

struct io_uring; /* Of liburing. */
/* NOLINTBEGIN(readability-identifier-naming) */
unsigned
__real_io_uring_peek_batch_cqe(struct io_uring *ring, struct io_uring_cqe **cqes, unsigned count);
unsigned
__wrap_io_uring_peek_batch_cqe(struct io_uring *ring, struct io_uring_cqe **cqes, unsigned count);

unsigned
__wrap_io_uring_peek_batch_cqe(struct io_uring *ring, struct io_uring_cqe **cqes, unsigned count)
{
    unsigned found = __real_io_uring_peek_batch_cqe(ring, cqes, count);
    for (unsigned i = 0; i < found && refused_count > 0; i++) {
        cqes[i]->res = refused_result;
        refused_count--;
    }
    return found;
}
/* NOLINTEND(readability-identifier-naming) */

static void a_request_that_was_not_executed_is_repeated_a_few_times(void **state)
{
    (void)state;
    static const int32_t results[] = {-EAGAIN, -EINTR};
    struct disk *disk = disk_create(KIND_URING);
    struct prng prng;
    prng_init(&prng, SEED);
    for (uint32_t i = 0; i < 2; i++) {
        refused_result = results[i];
        refused_count = 20;
        disjoint_writes(disk, &prng); /* Fails if a result is not 0. */
        assert_int_equal(refused_count, 0);
        refused_count = DISK_REPEATS_MAX + 1;
        const struct disk_io io = {.op = DISK_READ, .bytes = PAGE_BYTES, .buffer = pages};
        assert_int_equal(disk_transfer(disk, &io), results[i]);
        assert_int_equal(refused_count, 0);
        assert_int_equal(disk_transfer(disk, &io), 0);
    }
    disk_remove(disk);
}

static void a_blocked_submit_is_noticed_but_a_stopped_process_is_not(void **state)
{
    (void)state;
    struct disk *disk = disk_create(KIND_MEMORY);
    struct disk_watch watch = {0};
    const uint64_t second_ns = 1000000000;
    uint64_t now_ns = 50 * second_ns;
    assert_false(disk_is_stuck(disk, &watch, now_ns));
    disk->submit_since_ns = now_ns;
    for (uint32_t i = 0; i < DISK_DEAD_NS / second_ns; i++) {
        assert_false(disk_is_stuck(disk, &watch, now_ns));
        /* Once the process was stopped for a long time. */
        now_ns += i == 3 ? 100 * second_ns : second_ns;
    }
    assert_true(disk_is_stuck(disk, &watch, now_ns));
    disk->submit_since_ns = now_ns; /* Another submit has begun. */
    assert_false(disk_is_stuck(disk, &watch, now_ns));
    disk->submit_since_ns = 0;
    disk_remove(disk);
}

static void check_descriptor(enum kind kind)
{
    struct disk *disk = disk_create(kind);
    struct pollfd waited = {.fd = disk_wait_fd(disk), .events = POLLIN};
    assert_true(waited.fd >= 0);
    for (uint32_t round = 0; round < 50; round++) {
        assert_int_equal(poll(&waited, 1, 0), 0);
        struct disk_io write = {.op = DISK_WRITE,
                                .bytes = PAGE_BYTES,
                                .offset = (uint64_t)round * PAGE_BYTES,
                                .buffer = pages,
                                .cookie = 0};
        assert_int_equal(disk_submit(disk, &write, 1), 1);
        assert_int_equal(poll(&waited, 1, WAIT_MS), 1);
        struct disk_done done = {0};
        assert_int_equal(disk_poll(disk, &done, 1), 1);
        assert_int_equal(done.result, 0);
    }
    disk_remove(disk);
}

static void the_descriptor_wakes_a_waiter(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < FILE_KINDS; i++) {
        check_descriptor(file_kinds[i]);
    }
}

static void *open_and_write(void *argument)
{
    struct disk *disk = argument;
    struct disk_io write = {.op = DISK_WRITE, .bytes = PAGE_BYTES, .buffer = pages};
    int result = disk_transfer(disk, &write);
    return result == 0 ? disk : NULL;
}

static void check_other_thread(enum kind kind)
{
    struct disk *disk = disk_create(kind);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, open_and_write, disk), 0);
    void *result;
    assert_int_equal(pthread_join(thread, &result), 0);
    assert_ptr_equal(result, disk);
    disk_remove(disk); /* The thread that opened the disk closes it. */
}

static void another_thread_than_the_opener_may_use_the_disk(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < FILE_KINDS; i++) {
        check_other_thread(file_kinds[i]);
    }
}

static void check_assertions(enum kind kind)
{
    struct disk *disk = disk_create(kind);
    struct disk_io good = {.op = DISK_READ, .bytes = PAGE_BYTES, .buffer = pages};
    struct disk_io bad[5] = {good, good, good, good, good};
    bad[0].offset = DISK_BYTES;
    bad[1].offset = 512;
    bad[2].bytes = 512;
    bad[3].bytes = 0;
    bad[4].buffer = pages + 8;
    for (uint32_t i = 0; i < 5; i++) {
        expect_assert_failure((void)disk_submit(disk, &bad[i], 1));
    }
    disk_remove(disk);
}

static void requests_outside_the_file_or_unaligned_fail_an_assertion(void **state)
{
    (void)state;
    check_assertions(KIND_MEMORY);
    check_assertions(KIND_POSIX);
}

/* ---- Refusals ---- */

/* Open with both disks and expect the same refusal. Prints its text and returns the error. */
static int check_refusal(const struct disk_uring_config *config, const char *word)
{
    int results[FILE_KINDS];
    for (uint32_t i = 0; i < FILE_KINDS; i++) {
        assert_int_equal(mem_open(&mem, REGION_BYTES), 0);
        struct disk *disk = NULL;
        struct fault fault = {0};
        struct disk_posix_config posix = {.path = config->path, .access = config->access};
        results[i] = file_kinds[i] == KIND_POSIX ? disk_posix_open(&disk, &mem, &posix, &fault)
                                                 : disk_uring_open(&disk, &mem, config, &fault);
        print_message("%s\n", fault.text);
        assert_null(disk);
        assert_int_equal(fault.code, FAULT_ENVIRONMENT);
        assert_non_null(strstr(fault.text, word));
        mem_close(&mem);
    }
    assert_int_equal(results[0], results[1]);
    return results[0];
}

static void a_missing_file_names_the_format_command(void **state)
{
    (void)state;
    (void)unlink(path);
    struct disk_uring_config config = {.path = path};
    assert_int_equal(check_refusal(&config, "thole format"), -ENOENT);
}

static void an_empty_file_is_refused(void **state)
{
    (void)state;
    int fd = open(path, O_CREAT | O_RDWR | O_TRUNC, 0600);
    assert_true(fd >= 0);
    (void)close(fd);
    struct disk_uring_config config = {.path = path};
    assert_int_equal(check_refusal(&config, "holds no log"), -EINVAL);
    (void)unlink(path);
}

static void a_folder_is_refused(void **state)
{
    (void)state;
    struct disk_uring_config config = {.path = folder, .access = DISK_ACCESS_READ};
    assert_true(check_refusal(&config, "is a folder") < 0);
    config.access = DISK_ACCESS_WRITE;
    assert_true(check_refusal(&config, "is a folder") < 0);
}

static void a_locked_file_is_refused_except_for_shared_reading(void **state)
{
    (void)state;
    struct disk *disk = disk_create(KIND_URING);
    struct mem kept = mem;
    struct disk_uring_config config = {.path = path};
    assert_int_equal(check_refusal(&config, "locked"), -EBUSY);
    config.access = DISK_ACCESS_READ;
    assert_int_equal(check_refusal(&config, "locked"), -EBUSY);

    config.access = DISK_ACCESS_READ_SHARED;
    assert_int_equal(mem_open(&mem, REGION_BYTES), 0);
    struct disk *reader = NULL;
    struct fault fault = {0};
    assert_int_equal(disk_uring_open(&reader, &mem, &config, &fault), 0);
    disk_close(reader);
    mem_close(&mem);
    mem = kept;
    disk_remove(disk);
}

static void the_owner_of_an_exclusive_lock_is_found(void **state)
{
    (void)state;
    struct disk *disk = disk_create(KIND_URING);
    struct disk_lock_owner owner;
    assert_true(disk_lock_owner_find(path, &owner));
    assert_int_equal(owner.pid, getpid());
    assert_false(owner.stopped);
    assert_true(owner.age_s != UINT64_MAX);
    disk_remove(disk);
    int fd = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    assert_false(disk_lock_owner_find(path, &owner));
    assert_int_equal(flock(fd, LOCK_SH), 0);
    assert_false(disk_lock_owner_find(path, &owner));
    assert_int_equal(flock(fd, LOCK_EX), 0);
    assert_true(disk_lock_owner_find(path, &owner));
    (void)close(fd);
    (void)unlink(path);
    assert_false(disk_lock_owner_find("nowhere", &owner));
}

/* Open a log whose lock is held for `hold_ms`, because a child has inherited the file. The process
 * that took the lock is this one, or another one that has `exited`. */
static void open_after_a_lock(bool exited, uint32_t hold_ms)
{
    disk_remove(disk_create(KIND_URING));
    struct fault fault = {0};
    assert_int_equal(disk_file_create(path, DISK_BYTES, &fault), 0);
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    pid_t locker = exited ? fork() : 0;
    if (locker == 0) {
        int result = flock(fd, LOCK_EX);
        if (exited) {
            _exit(result == 0 ? 0 : CHILD_FAILED);
        }
        assert_int_equal(result, 0);
    } else {
        int status = 0;
        assert_int_equal(waitpid(locker, &status, 0), locker);
        assert_int_equal(status, 0);
    }
    pid_t keeper = fork();
    if (keeper == 0) {
        struct timespec hold = {.tv_sec = hold_ms / 1000, .tv_nsec = hold_ms % 1000 * 1000000};
        _exit(nanosleep(&hold, NULL) == 0 ? 0 : CHILD_FAILED);
    }
    (void)close(fd);
    assert_int_equal(mem_open(&mem, REGION_BYTES), 0);
    struct disk *disk = NULL;
    struct disk_uring_config config = {.path = path};
    assert_int_equal(disk_uring_open(&disk, &mem, &config, &fault), 0);
    int status = 0;
    assert_int_equal(waitpid(keeper, &status, 0), keeper);
    assert_int_equal(status, 0);
    disk_remove(disk);
}

static void an_open_waits_for_a_lock_that_is_released_soon(void **state)
{
    (void)state;
    open_after_a_lock(false, DISK_LOCK_WAIT_NS / 1000000);
}

/* So does the kernel with the lock of a killed node, until its writes have ended. */
static void an_open_waits_longer_for_the_lock_of_an_exited_process(void **state)
{
    (void)state;
    open_after_a_lock(true, (uint32_t)(3ull * DISK_LOCK_TRIES * DISK_LOCK_WAIT_NS / 1000000));
}

static void memory_filesystems_are_refused_by_name(void **state)
{
    (void)state;
    struct fault fault = {0};
    const char *shm = "/dev/shm/thole_test_disk";
    if (access("/dev/shm", W_OK) != 0) {
        skip();
    }
    int result = disk_file_create(shm, DISK_BYTES, &fault);
    print_message("%s\n", fault.text);
    assert_int_equal(result, -EOPNOTSUPP);
    assert_non_null(strstr(fault.text, "tmpfs"));
    assert_int_not_equal(access(shm, F_OK), 0);

    int fd = open(shm, O_CREAT | O_RDWR, 0600);
    assert_true(fd >= 0);
    assert_int_equal(ftruncate(fd, DISK_BYTES), 0);
    (void)close(fd);
    struct disk_uring_config config = {.path = shm};
    int refusal = check_refusal(&config, "tmpfs");
    (void)unlink(shm);
    assert_int_equal(refusal, -EOPNOTSUPP);
}

static void a_filesystem_without_direct_io_is_refused(void **state)
{
    (void)state;
    struct disk_uring_config config = {.path = "/proc/version", .access = DISK_ACCESS_READ};
    assert_int_equal(check_refusal(&config, "O_DIRECT"), -EINVAL);
}

static void a_create_refuses_an_existing_file_and_too_little_space(void **state)
{
    (void)state;
    struct fault fault = {0};
    (void)unlink(path);
    assert_int_equal(disk_file_create(path, DISK_BYTES, &fault), 0);
    assert_int_equal(disk_file_create(path, DISK_BYTES, &fault), -EEXIST);
    print_message("%s\n", fault.text);
    (void)unlink(path);
    assert_int_equal(disk_file_create(path, 1ull << 50, &fault), -ENOSPC);
    print_message("%s\n", fault.text);
    assert_non_null(strstr(fault.text, "too little space"));
    assert_int_not_equal(access(path, F_OK), 0);
    assert_int_equal(disk_file_create("/no/such/folder/log", DISK_BYTES, &fault), -ENOENT);
}

/* In a child process: forbid io_uring_setup() and open with both disks. */
static _Noreturn void forbidden_open(int error, int out)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_io_uring_setup, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (uint32_t)error),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {.len = sizeof(code) / sizeof(code[0]), .filter = code};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0 ||
        mem_open(&mem, REGION_BYTES) != 0) {
        _exit(CHILD_FAILED);
    }
    pages = mem_alloc(&mem, "pages", 1, PAGE_BYTES, PAGE_BYTES);
    struct disk *disk = NULL;
    struct fault fault = {0};
    struct disk_uring_config config = {.path = path};
    int result = disk_uring_open(&disk, &mem, &config, &fault);
    ssize_t written = write(out, fault.text, strlen(fault.text));
    bool refused = result == -error && fault.code == FAULT_ENVIRONMENT && written > 0;
    struct disk_io write_one = {.op = DISK_WRITE, .bytes = PAGE_BYTES, .buffer = pages};
    bool posix_works = disk_open(&disk, KIND_POSIX, DISK_ACCESS_WRITE, &fault) == 0 &&
                       disk_transfer(disk, &write_one) == 0;
    _exit(refused && posix_works ? 0 : CHILD_FAILED);
}

static void without_io_uring_the_refusal_names_reason_and_remedy(void **state)
{
    (void)state;
    static const int errors[] = {ENOSYS, EPERM};
    (void)unlink(path);
    struct fault fault = {0};
    assert_int_equal(disk_file_create(path, DISK_BYTES, &fault), 0);
    for (uint32_t i = 0; i < 2; i++) {
        int ends[2];
        assert_int_equal(pipe(ends), 0);
        pid_t pid = fork();
        if (pid == 0) {
            forbidden_open(errors[i], ends[1]);
        }
        (void)close(ends[1]);
        char text[FAULT_TEXT_BYTES] = {0};
        assert_true(read(ends[0], text, sizeof(text) - 1) > 0);
        (void)close(ends[0]);
        int status;
        assert_int_equal(waitpid(pid, &status, 0), pid);
        print_message("%s\n", text);
        assert_int_equal(status, 0);
        assert_non_null(strstr(text, "io_uring"));
        assert_non_null(strstr(text, "seccomp"));
    }
    (void)unlink(path);
}

static bool folder_make(void)
{
    const char *base = getenv("THOLE_TEST_DIR");
    (void)snprintf(folder, sizeof(folder), "%s/test_disk_XXXXXX", base == NULL ? "." : base);
    if (mkdtemp(folder) == NULL) {
        print_message("skipped: cannot make a folder at %s\n", folder);
        return false;
    }
    (void)snprintf(path, sizeof(path), "%s/log", folder);
    struct fault fault = {0};
    if (disk_file_create(path, DISK_BYTES, &fault) != 0) {
        print_message("skipped: %s (set THOLE_TEST_DIR)\n", fault.text);
        (void)rmdir(folder);
        return false;
    }
    return true;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(memory_disk_reads_back_disjoint_writes),
        cmocka_unit_test(memory_disk_is_not_durable_and_completes_at_the_next_poll),
        cmocka_unit_test(requests_outside_the_file_or_unaligned_fail_an_assertion),
        cmocka_unit_test(uring_disk_reads_back_disjoint_writes),
        cmocka_unit_test(uring_disk_works_with_buffers_that_are_not_registered),
        cmocka_unit_test(posix_disk_reads_back_disjoint_writes),
        cmocka_unit_test(writes_survive_reopening_by_either_disk),
        cmocka_unit_test(a_created_file_is_zero_and_fully_allocated),
        cmocka_unit_test(a_short_read_is_an_io_error),
        cmocka_unit_test(a_failed_write_is_reported_once),
        cmocka_unit_test(a_request_that_was_not_executed_is_repeated_a_few_times),
        cmocka_unit_test(a_blocked_submit_is_noticed_but_a_stopped_process_is_not),
        cmocka_unit_test(the_descriptor_wakes_a_waiter),
        cmocka_unit_test(another_thread_than_the_opener_may_use_the_disk),
        cmocka_unit_test(a_missing_file_names_the_format_command),
        cmocka_unit_test(an_empty_file_is_refused),
        cmocka_unit_test(a_folder_is_refused),
        cmocka_unit_test(a_locked_file_is_refused_except_for_shared_reading),
        cmocka_unit_test(the_owner_of_an_exclusive_lock_is_found),
        cmocka_unit_test(an_open_waits_for_a_lock_that_is_released_soon),
        cmocka_unit_test(an_open_waits_longer_for_the_lock_of_an_exited_process),
        cmocka_unit_test(memory_filesystems_are_refused_by_name),
        cmocka_unit_test(a_filesystem_without_direct_io_is_refused),
        cmocka_unit_test(a_create_refuses_an_existing_file_and_too_little_space),
        cmocka_unit_test(without_io_uring_the_refusal_names_reason_and_remedy),
    };
    if (!folder_make()) {
        return SKIPPED;
    }
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)unlink(path);
    (void)rmdir(folder);
    return failed;
}
