/* capture_file.c: see capture_file.h. */
#define _GNU_SOURCE /* flock, O_CLOEXEC */
#include "net/kernel/capture_file.h"

#include "engine/base/text/name.h"
#include "engine/base/text/units.h"
#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Read one `key=value`. */
static bool option_parse(const char *option, struct capture_file *file)
{
    uint64_t snap_bytes = 0;
    if (strncmp(option, "size=", 5) == 0) {
        return units_parse_size(option + 5, &file->bytes_max) &&
               file->bytes_max >= CAPTURE_BYTES_MIN && file->bytes_max <= CAPTURE_BYTES_MAX;
    }
    if (strncmp(option, "snap=", 5) == 0 &&
        units_parse_number(option + 5, CAPTURE_SNAP_MIN, CAPTURE_SNAP_MAX, &snap_bytes)) {
        file->snap_bytes = (uint32_t)snap_bytes;
        return true;
    }
    return false;
}

bool capture_file_parse(const char *text, struct capture_file *file)
{
    *file = (struct capture_file){
        .bytes_max = CAPTURE_BYTES_DEFAULT, .snap_bytes = CAPTURE_SNAP_MAX, .fd = -1};
    size_t name_bytes = strcspn(text, ",");
    if (name_bytes == 0 || name_bytes >= CAPTURE_PATH_BYTES) {
        return false;
    }
    memcpy(file->path, text, name_bytes);
    const char *rest = text + name_bytes;
    while (*rest == ',') {
        char option[32] = "";
        size_t bytes = strcspn(rest + 1, ",");
        if (bytes >= sizeof option) {
            return false;
        }
        memcpy(option, rest + 1, bytes);
        if (!option_parse(option, file)) {
            return false;
        }
        rest += 1 + bytes;
    }
    return true;
}

int capture_file_open(struct capture_file *file, struct fault *fault)
{
    ASSERT(file->fd < 0);
    int fd =
        open(file->path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, FILE_MODE_PRIVATE);
    struct stat status;
    if (fd < 0 || fstat(fd, &status) != 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot capture into %.200s: %s. Name a file in a folder to which this user may "
                  "write",
                  file->path, strerror(error));
        return -error;
    }
    int error = S_ISREG(status.st_mode) ? 0 : EINVAL;
    if (error != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot capture into %.200s: it is not a regular file. Name another file",
                  file->path);
    } else if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        error = EBUSY;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot capture into %.200s: another process captures into it. Name another file",
                  file->path);
    } else if (status.st_size > 0) {
        error = EEXIST;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot capture into %.200s: it is not empty. Rename it (`mv %s %s.old`), or "
                  "name another file",
                  file->path, name_path(file->path).text, name_path(file->path).text);
    } else if (file_make_private(fd) != 0) {
        error = errno;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot capture into %.200s: all users have access to it, and its mode cannot be "
                  "changed: %s. Name another file",
                  file->path, strerror(error));
    }
    if (error != 0) {
        (void)close(fd);
        return -error;
    }
    file->fd = fd;
    return 0;
}

void capture_file_discard(struct capture_file *file)
{
    int result = truncate(file->path, 0);
    (void)result;        /* On failure the next start reports that the file is not empty. */
    if (file->fd >= 0) { /* No capture has taken over the descriptor. */
        (void)close(file->fd);
        file->fd = -1;
    }
}
