/* disk_file.c: opens, creates and removes the file of a log; prepares block devices. It must not
 * know the layout of a log. */
#define _GNU_SOURCE /* O_DIRECT, fallocate, statx */
#include "storage/kernel/disk_file.h"

#include "engine/base/limits.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "storage/kernel/disk_lock.h"
#include "storage/kernel/filesystem.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* A new file may need more blocks for its extents than the one that it replaces. */
constexpr uint32_t EXTENTS_BYTES_MIN = 64u << 10;
constexpr uint32_t EXTENTS_SHARE = 16384;

/* Makes [0, bytes) of a new file or of a device read as zeros, durably. Returns 0 or -errno. */
typedef int fill_function(int fd, uint64_t bytes);

static bool has_unfinished(const char *path, const char *suffix)
{
    char name[PATH_MAX];
    struct stat status;
    int length = snprintf(name, sizeof name, "%s%s", path, suffix);
    return length > 0 && (size_t)length < sizeof name && stat(name, &status) == 0;
}

int disk_file_refuse_unfinished(const char *path, struct fault *fault)
{
    if (has_unfinished(path, DISK_FILE_UNFINISHED)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s does not exist, only an unfinished part of it: `thole restore` was "
                  "interrupted; run it again, with the --restore-id that it printed",
                  path);
        return -ENOENT;
    }
    if (has_unfinished(path, DISK_FILE_UNFORMATTED)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s does not exist yet: `thole format` was interrupted, or has not ended; run it "
                  "again",
                  path);
        return -ENOENT;
    }
    return 0;
}

void disk_file_fault_read_only(const char *path, struct fault *fault)
{
    fault_set(
        fault, FAULT_ENVIRONMENT,
        "cannot write to %.200s: %s. Mount it writable, or set `data` to the absolute path of "
        "a writable volume. A service needs that path in ReadWritePaths",
        path, strerror(EROFS));
}

static void open_fault(const char *path, int error, struct fault *fault)
{
    struct stat status;
    if (stat(path, &status) == 0 && S_ISDIR(status.st_mode)) {
        fault_set(fault, FAULT_ENVIRONMENT, "%s is a folder, not a log; name the file in it", path);
        return;
    }
    if (error == EACCES && stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
        status.st_uid == 0 && geteuid() != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "may not open %.200s (%s), which belongs to root. If the node is to run as this "
                  "user, change that with",
                  path, strerror(error));
        fault_remedy(fault, "sudo chown %u:%u %s", geteuid(), getegid(), name_path(path).text);
        return;
    }
    switch (error) {
    case ENOENT:
        if (disk_file_refuse_unfinished(path, fault) != 0) {
            return;
        }
        fault_set(fault, FAULT_ENVIRONMENT, "%s does not exist; make it with `thole format`", path);
        return;
    case EACCES:
    case EPERM:
        fault_set(fault, FAULT_ENVIRONMENT, "may not open %s (%s); see its owner and mode with",
                  path, strerror(error));
        fault_remedy(fault, "ls -l %s", name_path(path).text);
        return;
    case EROFS:
        disk_file_fault_read_only(path, fault);
        return;
    case EINVAL:
        filesystem_no_direct_fault(path, fault);
        return;
    default:
        fault_set(fault, FAULT_ENVIRONMENT, "cannot open %s: %s", path, strerror(error));
        return;
    }
}

/* Measure a file or a block device in whole pages. */
static int file_measure(struct disk_file *file, const char *path, struct fault *fault)
{
    struct stat status;
    uint64_t bytes = 0;
    int error = fstat(file->fd, &status) == 0 ? 0 : errno;
    if (error == 0 && S_ISBLK(status.st_mode)) {
        error = ioctl(file->fd, BLKGETSIZE64, &bytes) == 0 ? 0 : errno;
    } else if (error == 0 && S_ISREG(status.st_mode)) {
        bytes = (uint64_t)status.st_size;
    } else if (error == 0) {
        error = EINVAL;
    }
    if (error != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "%s is neither a file nor a block device", path);
        return -error;
    }
    file->bytes = bytes - bytes % PAGE_BYTES;
    if (file->bytes == 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s holds no log: it has %" PRIu64 " bytes; make one with `thole format`", path,
                  bytes);
        return -EINVAL;
    }
    return 0;
}

/* Some filesystems accept O_DIRECT but write through the page cache, such as ext4 with a journal of
 * data. Since Linux 6.1 they report that. */
static int direct_check(int fd, const char *path, struct fault *fault)
{
    struct statx status;
    int block_bytes = PAGE_BYTES;
    if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &status) == 0 &&
        (status.stx_mask & STATX_DIOALIGN) != 0) {
        block_bytes = (int)status.stx_dio_offset_align;
    } else if (ioctl(fd, BLKSSZGET, &block_bytes) != 0) {
        block_bytes = PAGE_BYTES; /* A file, on an older kernel. */
    }
    if (block_bytes == 0) {
        filesystem_no_direct_fault(path, fault);
        return -EINVAL;
    }
    if (block_bytes > (int)PAGE_BYTES) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s takes direct I/O in blocks of %d bytes, and a page of a log has %u: choose "
                  "another disk",
                  path, block_bytes, PAGE_BYTES);
        return -EINVAL;
    }
    return 0;
}

/* The holder of the lock may have replaced the file. Writes to the old one would be lost. */
static int name_check(const struct stat *opened, const char *path, struct fault *fault)
{
    struct stat named;
    if (stat(path, &named) == 0 && named.st_dev == opened->st_dev &&
        named.st_ino == opened->st_ino) {
        return 0;
    }
    fault_set(fault, FAULT_UNAVAILABLE,
              "%s was replaced or removed while this process waited for its lock; try again", path);
    return -ESTALE;
}

static int
file_check(struct disk_file *file, const char *path, enum disk_access access, struct fault *fault)
{
    struct stat status = {0};
    bool block_device = fstat(file->fd, &status) == 0 && S_ISBLK(status.st_mode);
    int result = block_device ? 0 : filesystem_check(file->fd, path, fault);
    if (result == 0) {
        result = direct_check(file->fd, path, fault);
    }
    if (result == 0) {
        result = disk_lock_acquire(file->fd, path, access, fault);
    }
    if (result == 0 && access == DISK_ACCESS_WRITE) {
        result = name_check(&status, path, fault);
    }
    if (result == 0) {
        result = file_measure(file, path, fault);
    }
    return result;
}

static bool path_is_block_device(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISBLK(status.st_mode);
}

int disk_file_open(const char *path,
                   enum disk_access access,
                   struct disk_file *file,
                   struct fault *fault)
{
    ASSERT(path != nullptr);
    int flags = O_DIRECT | O_CLOEXEC;
    flags |= access == DISK_ACCESS_WRITE ? O_RDWR | O_DSYNC : O_RDONLY;
    if (access == DISK_ACCESS_WRITE && path_is_block_device(path)) {
        flags |= O_EXCL; /* Refuses a mounted device. */
    }
    file->bytes = 0;
    file->fd = disk_lock_open(path, flags, fault);
    if (file->fd < 0) {
        if (!disk_lock_has_fault(file->fd)) {
            open_fault(path, -file->fd, fault);
        }
        return file->fd;
    }
    int result = file_check(file, path, access, fault);
    if (result != 0) {
        disk_file_close(file);
        return result;
    }
    ASSERT(file->bytes > 0);
    return 0;
}

void disk_file_close(struct disk_file *file)
{
    ASSERT(file->fd >= 0);
    /* An io_uring may keep the open file for a moment. The lock must not stay with it. */
    (void)flock(file->fd, LOCK_UN);
    int result = close(file->fd);
    ASSERT(result == 0);
    file->fd = -1;
}

int disk_file_remove(const char *path, struct fault *fault)
{
    struct disk_file file = {.fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)};
    if (file.fd < 0) {
        int error = errno;
        if (error == ENOENT) {
            return 0;
        }
        open_fault(path, error, fault);
        return -error;
    }
    int result = disk_lock_acquire(file.fd, path, DISK_ACCESS_WRITE, fault);
    if (result == 0 && unlink(path) != 0) {
        result = -errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot remove %s: %s", path, strerror(-result));
    }
    disk_file_close(&file);
    return result;
}

/* Open the folder that contains `path`. Returns a descriptor or -errno. */
static int folder_open(const char *path)
{
    char folder[PATH_MAX];
    const char *slash = strrchr(path, '/');
    uint64_t bytes = slash == nullptr ? 0 : (uint64_t)(slash - path);
    if (bytes >= sizeof(folder)) {
        return -ENAMETOOLONG;
    }
    memcpy(folder, path, bytes);
    folder[bytes] = '\0';
    const char *name = slash == nullptr ? "." : bytes == 0 ? "/" : folder;
    int fd = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

/* Check that the folder's filesystem can hold a log and has the space for it. */
static int folder_check(int folder, const char *path, uint64_t bytes, struct fault *fault)
{
    int result = filesystem_check(folder, path, fault);
    if (result != 0) {
        return result;
    }
    struct statvfs status;
    if (fstatvfs(folder, &status) != 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot determine the free space for %s: %s", path,
                  strerror(error));
        return -error;
    }
    uint64_t free_bytes = (uint64_t)status.f_bavail * status.f_frsize;
    if (free_bytes < bytes) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "too little space for %s: needs %" PRIu64 " MiB, its filesystem has %" PRIu64
                  " MiB; free some, choose another folder, or a smaller size",
                  path, bytes >> 20, free_bytes >> 20);
        return -ENOSPC;
    }
    return 0;
}

int disk_file_folder_check(const char *folder, uint64_t bytes, struct fault *fault)
{
    int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot open the folder %s: %s", folder,
                  strerror(error));
        return -error;
    }
    int result = folder_check(fd, folder, bytes, fault);
    (void)close(fd);
    return result;
}

/* Write zeros over [0, bytes), durably. */
static int zeros_write(int fd, uint64_t bytes)
{
    uint64_t chunk_bytes = min_u64(bytes, WRITE_BYTES_MAX);
    void *zeros = nullptr;
    if (posix_memalign(&zeros, PAGE_BYTES, chunk_bytes) != 0) {
        return -ENOMEM;
    }
    memset(zeros, 0, chunk_bytes);
    int result = 0;
    for (uint64_t offset = 0; offset < bytes && result == 0;) {
        uint64_t count = min_u64(bytes - offset, chunk_bytes);
        ssize_t written = pwrite(fd, zeros, count, (off_t)offset);
        if (written > 0 && written % PAGE_BYTES == 0) {
            offset += (uint64_t)written;
        } else if (written >= 0 || errno != EINTR) {
            result = written >= 0 ? -EIO : -errno;
        }
    }
    free(zeros);
    if (result == 0 && fdatasync(fd) != 0) {
        result = -errno;
    }
    return result;
}

static void fill_fault(const char *path, int result, struct fault *fault)
{
    if (result == -ENOSPC || result == -EDQUOT) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the space ran out (or a quota did) while writing %s; free some, choose another "
                  "folder, or a smaller size",
                  path);
        return;
    }
    fault_set(fault, FAULT_ENVIRONMENT, "cannot pre-write %s: %s", path, strerror(-result));
}

/* Allocate the new file and write all of it. */
static int file_fill(int fd, uint64_t bytes)
{
    /* As one extent if possible. Otherwise the writes allocate. */
    if (fallocate(fd, 0, 0, (off_t)bytes) != 0 && errno != EOPNOTSUPP) {
        return -errno;
    }
    return zeros_write(fd, bytes);
}

/* Where the filesystem cannot allocate, only writing reserves the space. */
static int file_allocate(int fd, uint64_t bytes)
{
    if (fallocate(fd, 0, 0, (off_t)bytes) != 0) {
        return errno == EOPNOTSUPP ? zeros_write(fd, bytes) : -errno;
    }
    return fsync(fd) == 0 ? 0 : -errno;
}

/* The kernel uses the device's command for that, or writes the zeros if there is none. */
static int device_zero_out(int fd, uint64_t bytes)
{
    uint64_t range[2] = {0, bytes};
    return ioctl(fd, BLKZEROOUT, range) == 0 && fdatasync(fd) == 0 ? 0 : -errno;
}

static int file_create_in(
    int folder, const char *path, uint64_t bytes, fill_function *fill, struct fault *fault)
{
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_DIRECT | O_CLOEXEC, 0600);
    if (fd < 0) {
        int error = errno;
        if (error == EEXIST) {
            fault_set(fault, FAULT_ENVIRONMENT, "%s exists already and is left as it is", path);
            return -error;
        }
        if (error == EINVAL) {
            /* Without O_DIRECT the kernel creates the file before it refuses the open. */
            (void)unlink(path);
        }
        open_fault(path, error, fault);
        return -error;
    }
    int result = direct_check(fd, path, fault);
    if (result == 0) {
        result = disk_lock_acquire(fd, path, DISK_ACCESS_WRITE, fault);
    }
    if (result == 0) {
        result = fill(fd, bytes);
        if (result != 0) {
            fill_fault(path, result, fault);
        }
    }
    if (result == 0 && fsync(folder) != 0) {
        result = -errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot make %s's folder entry durable: %s", path,
                  strerror(-result));
    }
    if (result != 0) {
        (void)unlink(path);
    }
    struct disk_file file = {.fd = fd};
    disk_file_close(&file);
    return result;
}

void disk_file_small_fault(const char *path,
                           uint64_t bytes,
                           uint64_t has_bytes,
                           struct fault *fault)
{
    ASSERT(has_bytes < bytes);
    fault_set(fault, FAULT_ENVIRONMENT,
              "too little space on %s: a log needs %" PRIu64 " MiB, and it has %" PRIu64
              " MiB; choose another device, or a smaller `[storage] size`",
              path, bytes >> 20, has_bytes >> 20);
}

static int device_zero(const char *path, uint64_t bytes, fill_function *fill, struct fault *fault)
{
    struct disk_file file;
    int result = disk_file_open(path, DISK_ACCESS_WRITE, &file, fault);
    if (result != 0) {
        return result;
    }
    if (file.bytes < bytes) {
        disk_file_small_fault(path, bytes, file.bytes, fault);
        result = -ENOSPC;
    } else {
        result = fill(file.fd, bytes);
        if (result != 0) {
            fill_fault(path, result, fault);
        }
    }
    disk_file_close(&file);
    return result;
}

static int create(const char *path, uint64_t bytes, bool quick, struct fault *fault)
{
    ASSERT(bytes > 0);
    ASSERT(bytes % PAGE_BYTES == 0);
    if (path_is_block_device(path)) {
        return device_zero(path, bytes, quick ? device_zero_out : zeros_write, fault);
    }
    int folder = folder_open(path);
    if (folder < 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot open the folder of %s: %s; make it first", path,
                  strerror(-folder));
        return folder;
    }
    int result = folder_check(folder, path, bytes, fault);
    if (result == 0) {
        result = file_create_in(folder, path, bytes, quick ? file_allocate : file_fill, fault);
    }
    (void)close(folder);
    return result;
}

int disk_file_create(const char *path, uint64_t bytes, struct fault *fault)
{
    return create(path, bytes, false, fault);
}

int disk_file_allocate(const char *path, uint64_t bytes, struct fault *fault)
{
    return create(path, bytes, true, fault);
}

/* Open a scratch file in the folder and remove its name, or open the device for reading. */
static int probe_open(const char *path, bool device, struct fault *fault)
{
    char scratch[PATH_MAX];
    if (device) {
        return disk_lock_open(path, O_RDONLY | O_DIRECT | O_EXCL | O_CLOEXEC, fault);
    }
    int bytes = snprintf(scratch, sizeof(scratch), "%s/.thole-probe-%ld", path, (long)getpid());
    if (bytes < 0 || (size_t)bytes >= sizeof(scratch)) {
        return -ENAMETOOLONG;
    }
    int fd = open(scratch, O_RDWR | O_CREAT | O_EXCL | O_DIRECT | O_DSYNC | O_CLOEXEC, 0600);
    int error = errno;
    if (fd >= 0 || error == EINVAL) {
        (void)unlink(scratch); /* As in file_create_in(). */
    }
    return fd < 0 ? -error : fd;
}

int disk_file_probe(const char *path, struct fault *fault)
{
    bool device = path_is_block_device(path);
    int fd = probe_open(path, device, fault);
    if (fd < 0) {
        if (fd == -EINVAL) {
            filesystem_no_direct_fault(path, fault);
        } else if (fd == -EROFS) {
            disk_file_fault_read_only(path, fault);
        } else if (!disk_lock_has_fault(fd)) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "may not write to %s (%s); see its owner and mode with", path, strerror(-fd));
            fault_remedy(fault, "ls -ld %s", name_path(path).text);
        }
        return fd;
    }
    int result = direct_check(fd, path, fault);
    if (result != 0) {
        (void)close(fd);
        return result;
    }
    void *page = nullptr;
    result = posix_memalign(&page, PAGE_BYTES, PAGE_BYTES) == 0 ? 0 : -ENOMEM;
    if (result == 0) {
        memset(page, 0, PAGE_BYTES);
        ssize_t moved = device ? pread(fd, page, PAGE_BYTES, 0) : pwrite(fd, page, PAGE_BYTES, 0);
        result = moved == (ssize_t)PAGE_BYTES ? 0 : moved >= 0 ? -EIO : -errno;
        free(page);
    }
    (void)close(fd);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "a direct, durable page of 4 KiB fails in %s: %s", path,
                  strerror(-result));
    }
    return result;
}

/* Try whether a file in `folder` may have `bytes`, of which `more_bytes` are allocated now. Unlike
 * the free space, this also shows quotas. Returns 0 or -errno. */
static int try_allocation(const char *folder, uint64_t bytes, uint64_t more_bytes)
{
    struct rlimit limit;
    struct fault ignored = {0};
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < bytes) {
        return -EFBIG;
    }
    int fd = probe_open(folder, false, &ignored);
    if (fd < 0) {
        return fd;
    }
    int result = ftruncate(fd, (off_t)bytes) == 0 ? 0 : -errno;
    if (result == 0 && more_bytes > 0 &&
        fallocate(fd, 0, 0, (off_t)min_u64(more_bytes, bytes)) != 0 && errno != EOPNOTSUPP) {
        result = -errno;
    }
    (void)close(fd);
    return result;
}

int disk_file_check_replacement(const char *path, uint64_t bytes, struct fault *fault)
{
    char copy[PATH_MAX];
    struct stat old;
    (void)snprintf(copy, sizeof copy, "%s", path);
    const char *folder = dirname(copy);
    bool frees_space = lstat(path, &old) == 0 && old.st_nlink == 1;
    uint64_t freed_bytes = frees_space ? (uint64_t)old.st_blocks * 512u : 0;
    uint64_t needed_bytes = bytes + EXTENTS_BYTES_MIN + bytes / EXTENTS_SHARE;
    uint64_t more_bytes = needed_bytes > freed_bytes ? needed_bytes - freed_bytes : 0;
    int result = disk_file_folder_check(folder, more_bytes, fault);
    if (result == 0) {
        result = disk_file_probe(folder, fault);
    }
    if (result != 0 && result != -ENOSPC) {
        return result;
    }
    if (result == 0) {
        result = try_allocation(folder, bytes, more_bytes);
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.200s is left as it is, because a log of %" PRIu64 " MiB does not fit in its "
                  "place (%s): free some space, or choose another folder or a smaller size",
                  path, bytes >> 20, strerror(-result));
    }
    return result;
}
