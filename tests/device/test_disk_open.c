/* test_disk_open.c: which files, locks and kernels the disks refuse. */
#define _GNU_SOURCE
#include "engine/base/limits.h"
#include "storage/disks/disk_memory.h"
#include "storage/disks/disk_posix.h"
#include "storage/disks/disk_uring.h"
#include "storage/kernel/disk_lock.h"
#include "tests/device/disk_fixture.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

constexpr int CHILD_FAILED = 99;

/* ---- Refusals ---- */

/* Open with both disks and expect the same refusal. Prints its text and returns the error. */
static int check_refusal(const struct disk_uring_config *config, const char *word)
{
    int results[FILE_KINDS];
    for (uint32_t i = 0; i < FILE_KINDS; i++) {
        assert_int_equal(mem_open(&mem, REGION_BYTES), 0);
        struct disk *disk = nullptr;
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
    struct disk *reader = nullptr;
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
        _exit(nanosleep(&hold, nullptr) == 0 ? 0 : CHILD_FAILED);
    }
    (void)close(fd);
    assert_int_equal(mem_open(&mem, REGION_BYTES), 0);
    struct disk *disk = nullptr;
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
[[noreturn]] static void forbidden_open(int error, int out)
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
    struct disk *disk = nullptr;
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

int main(void)
{
    const struct CMUnitTest tests[] = {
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
    int failed = cmocka_run_group_tests(tests, nullptr, nullptr);
    (void)unlink(path);
    (void)rmdir(folder);
    return failed;
}
