/* archive_progress.c: see archive_progress.h. */
#include "engine/tools/archive/archive_progress.h"

#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint32_t LINE_BYTES = 55; /* The cluster id, the log id and the offset. */

static const char *progress_path(const struct archive_folder *folder, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%.*s/.progress.%u", (int)ARCHIVE_FOLDER_MAX, folder->path,
                   folder->group);
    return path;
}

static const char *format_line(struct archive_progress progress, char line[LINE_BYTES + 1])
{
    (void)snprintf(line, LINE_BYTES + 1, "%016" PRIx64 " %016" PRIx64 " %020" PRIu64 "\n",
                   progress.origin.cluster, progress.origin.log, progress.offset);
    return line;
}

int archive_progress_load(const struct archive_folder *folder,
                          struct archive_progress *progress,
                          struct fault *fault)
{
    char path[PATH_MAX];
    char line[LINE_BYTES + 2] = "";
    char expected[LINE_BYTES + 1];
    *progress = (struct archive_progress){0};
    int fd = open(progress_path(folder, path), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    ssize_t bytes = fd < 0 ? -1 : read(fd, line, LINE_BYTES + 1);
    if (bytes < 0 && errno != ENOENT) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot read %.200s: %s", path, strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    if (line[0] == '\0') { /* Also if its creation was interrupted. */
        return fault_errno(fault);
    }
    char *rest = line;
    progress->exists = true;
    progress->origin.cluster = strtoull(rest, &rest, 16);
    progress->origin.log = strtoull(rest, &rest, 16);
    progress->offset = strtoull(rest, &rest, 10);
    if (strcmp(line, format_line(*progress, expected)) != 0) {
        fault_set(fault, FAULT_FAILED,
                  "%.200s is damaged. Delete it, and --then continues at the position", path);
    }
    return fault_errno(fault);
}

int archive_progress_save(const struct archive_folder *folder,
                          struct archive_progress progress,
                          struct fault *fault)
{
    char path[PATH_MAX];
    char line[LINE_BYTES + 1];
    struct stat before;
    int fd = open(progress_path(folder, path), O_WRONLY | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0666);
    if (fd < 0 || fstat(fd, &before) != 0 ||
        pwrite(fd, format_line(progress, line), LINE_BYTES, 0) != LINE_BYTES ||
        (before.st_size == 0 && (fsync(fd) != 0 || file_sync_entry(path) != 0))) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write %.200s: %s", path, strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return fault_errno(fault);
}
