/* load.c: reads a configuration from a file or a pipe, and resolves its hosts. See parse.h. */
#include "engine/config/host_names.h"
#include "engine/config/parse.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A pipe without a writer is refused after PIPE_WAIT_MS, and one that stays empty after
 * PIPE_WAITS_MAX times that: its writer may have to ask for a password. */
constexpr int PIPE_WAIT_MS = 5000;
constexpr int PIPE_WAITS_MAX = 24;

/* Whether this is a folder that contains a log, or a block device. DATA_LOG_NAME is the file's
 * name. */
static bool has_log(const char *data)
{
    char path[PATH_MAX];
    struct stat status;
    int bytes = snprintf(path, sizeof path, "%s/log", data);
    return (bytes < PATH_MAX && stat(path, &status) == 0) ||
           (stat(data, &status) == 0 && S_ISBLK(status.st_mode));
}

/* The device of another machine does not exist here, so then its name decides. */
static bool is_device(const char *data)
{
    struct stat status;
    if (stat(data, &status) == 0) {
        return S_ISBLK(status.st_mode);
    }
    return strncmp(data, "/dev/", 5) == 0 && strncmp(data, "/dev/shm/", 9) != 0;
}

static int refuse_file(struct fault *fault, const char *path, int error, const char *why)
{
    fault_set(fault, FAULT_USAGE, "cannot read the configuration %.200s: %s", path, why);
    return -error;
}

/* Read a file, or a pipe such as that of `-c <(command)`, whose writer may take some time. */
static int64_t read_all(int fd, char *text, const char *path, struct fault *fault)
{
    uint32_t count = 0;
    uint32_t waits = 0;
    while (count <= CONFIG_FILE_BYTES_MAX) {
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        int ready = poll(&wait, 1, PIPE_WAIT_MS);
        ssize_t got = ready < 0 ? -1 : read(fd, text + count, CONFIG_FILE_BYTES_MAX + 1 - count);
        waits = ready == 0 ? waits + 1 : 0;
        if (ready == 0 && (got == 0 || waits == PIPE_WAITS_MAX)) { /* got == 0: it has no writer. */
            return refuse_file(fault, path, ETIMEDOUT, "it is a pipe, and no data arrives");
        }
        if (got == 0) {
            return count;
        }
        if (got < 0 && errno != EINTR && errno != EAGAIN) {
            int error = errno;
            bool folder = error == EISDIR;
            return refuse_file(fault, path, error,
                               folder ? "it is a folder: name the file in it" : strerror(error));
        }
        count += got > 0 ? (uint32_t)got : 0;
    }
    fault_set(fault, FAULT_USAGE, "%.200s: longer than %u bytes, so this is no configuration", path,
              CONFIG_FILE_BYTES_MAX);
    return -EINVAL;
}

/* Read a whole file into `text`, of CONFIG_FILE_BYTES_MAX + 1 bytes. Returns its length, or -errno
 * with the fault set. */
static int64_t read_file(const char *path, char *text, struct fault *fault)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        int error = errno;
        return refuse_file(fault, path, error, strerror(error));
    }
    int64_t result = read_all(fd, text, path, fault);
    (void)close(fd);
    return result;
}

int config_load_with(struct config *config,
                     const char *path,
                     const char *origin,
                     struct host_search search,
                     struct fault *fault)
{
    ASSERT(config != nullptr);
    ASSERT(path != nullptr);
    char *text = malloc(CONFIG_FILE_BYTES_MAX + 1); /* The stack of a thread may be too small. */
    if (text == nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory to read the configuration %.200s", path);
        return -ENOMEM;
    }
    struct parse parse = {
        .config = config, .fault = fault, .path = path, .origin = origin, .has_log = has_log};
    int64_t bytes = read_file(path, text, fault);
    int result =
        bytes < 0 ? (int)bytes : parse_text(&parse, (struct config_slice){text, (uint32_t)bytes});
    free(text);
    for (uint32_t i = 0; result == 0 && config->group_count > 1 && i < config->node_count; i++) {
        config->nodes[i].data_is_device = is_device(config->nodes[i].data);
    }
    if (result == 0) {
        result = config_host_resolve_all(config, path, search, fault);
    }
    if (result != 0) {
        *config = (struct config){0};
    }
    return result;
}
