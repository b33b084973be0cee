/* test_disk.c: all disks against the contract of storage/disk.h. */
#define _GNU_SOURCE
#include "engine/base/limits.h"
#include "engine/base/prng.h"
#include "storage/disks/disk_memory.h"
#include "storage/disks/disk_posix.h"
#include "storage/disks/disk_uring.h"
#include "tests/device/disk_fixture.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <linux/io_uring.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint32_t SEED = 7;
constexpr int WAIT_MS = 10000; /* Longer than any write: only a lost wakeup fails. */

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

/* This many completions get the result `refused_result`. */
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
    return result == 0 ? disk : nullptr;
}

static void check_other_thread(enum kind kind)
{
    struct disk *disk = disk_create(kind);
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, nullptr, open_and_write, disk), 0);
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
    };
    if (!folder_make()) {
        return SKIPPED;
    }
    int failed = cmocka_run_group_tests(tests, nullptr, nullptr);
    (void)unlink(path);
    (void)rmdir(folder);
    return failed;
}
