/* host.c: see host.h. */
#define _GNU_SOURCE /* setns, memfd_create */
#include "engine/tools/lab/host.h"

#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PATH_ADDED ":/usr/sbin:/sbin:/usr/bin:/bin"
constexpr int EXIT_NO_TOOL = 127;
constexpr int EXIT_NO_HOST = 126;

void lab_text_add(struct lab_text *text, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int bytes = vsnprintf(text->bytes + text->used, text->max - text->used, format, arguments);
    va_end(arguments);
    ASSERT(bytes >= 0);
    ASSERT((size_t)bytes < text->max - text->used); /* LAB_TEXT_BYTES suffice for LAB_HOSTS_MAX. */
    text->used += (size_t)bytes;
}

/* Whether this process is in the namespace already. */
static bool is_inside(int fd, const char *own)
{
    struct stat other;
    struct stat here;
    return fstat(fd, &other) == 0 && stat(own, &here) == 0 && other.st_ino == here.st_ino &&
           other.st_dev == here.st_dev;
}

static int join(int fd, const char *own, int kind)
{
    return is_inside(fd, own) || setns(fd, kind) == 0 ? 0 : -errno;
}

int lab_enter(const struct lab *lab, uint32_t host, bool among_nodes)
{
    char path[LAB_NAMESPACE_BYTES];
    (void)snprintf(path, sizeof path, "/proc/%lld/ns/user", (long long)lab->keeper.pid);
    int user = open(path, O_RDONLY | O_CLOEXEC);
    (void)snprintf(path, sizeof path, "/proc/%lld/ns/pid", (long long)lab->keeper.pid);
    int pids = open(path, O_RDONLY | O_CLOEXEC);
    lab_namespace(lab, host, path);
    int net = open(path, O_RDONLY | O_CLOEXEC);
    int result = user < 0 || pids < 0 || net < 0 ? -errno : 0;
    if (result == 0) {
        result = join(user, "/proc/self/ns/user", CLONE_NEWUSER);
    }
    if (result == 0) {
        result = join(net, "/proc/self/ns/net", CLONE_NEWNET);
    }
    if (result == 0 && among_nodes) {
        result = join(pids, "/proc/self/ns/pid_for_children", CLONE_NEWPID);
    }
    int fds[] = {user, pids, net};
    for (uint32_t i = 0; i < sizeof fds / sizeof fds[0]; i++) {
        if (fds[i] >= 0) {
            (void)close(fds[i]);
        }
    }
    return result;
}

int lab_visit(const struct lab *lab, uint32_t host, struct fault *fault)
{
    int result = lab_enter(lab, host, false);
    result = result == 0 && chdir(lab->dir) != 0 ? -errno : result;
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot enter the lab in %.200s: %s. Only its creator and root can", lab->dir,
                  strerror(-result));
    }
    return result;
}

void lab_set_path(void)
{
    char path[PATH_MAX];
    const char *old = getenv("PATH");
    int bytes = snprintf(path, sizeof path, "%s%s", old != nullptr ? old : "/usr/bin", PATH_ADDED);
    if (bytes > 0 && (size_t)bytes < sizeof path) {
        (void)setenv("PATH", path, 1);
    }
}

/* Create a file in memory with `text`, for a standard stream of the tool. */
static int stream_open(const char *text)
{
    int fd = memfd_create("thole-lab", MFD_CLOEXEC);
    size_t bytes = text == nullptr ? 0 : strlen(text);
    if (fd >= 0 && bytes > 0 && pwrite(fd, text, bytes, 0) != (ssize_t)bytes) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

/* In the child: run the tool; does not return. */
static void
exec_tool(const struct lab *lab, uint32_t host, const char *const *command, const int streams[3])
{
    int result = lab_enter(lab, host, false);
    for (int i = 0; i < 3; i++) {
        if (dup2(streams[i], i) != i) {
            _exit(EXIT_NO_HOST);
        }
    }
    if (result != 0) {
        dprintf(STDERR_FILENO,
                "cannot enter its namespace (%s): the lab has just ended, or is another user's\n",
                strerror(-result));
        _exit(EXIT_NO_HOST);
    }
    lab_set_path();
    /* execvp() does not change its arguments; its type is older than `const`. */
    (void)execvp(command[0], (char *const *)(uintptr_t)command);
    _exit(EXIT_NO_TOOL);
}

static void missing_tool_fault(const char *name, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT,
              "`%.32s`, which the lab needs, is not installed: `apt-get install %s`", name,
              strcmp(name, "nft") == 0 ? "nftables" : "iproute2");
}

/* Report the first line of the tool's error output. */
static void failed_tool_fault(const char *const *command, int fd, struct fault *fault)
{
    char message[FAULT_TEXT_BYTES / 2];
    ssize_t bytes = pread(fd, message, sizeof message - 1, 0);
    message[bytes < 0 ? 0 : bytes] = '\0';
    message[strcspn(message, "\n")] = '\0';
    fault_set(fault, FAULT_ENVIRONMENT, "`%.32s %.32s` failed: %s", command[0],
              command[1] != nullptr ? command[1] : "",
              message[0] != '\0' ? message : "without a message");
}

static void read_output(int fd, struct lab_text *output)
{
    ssize_t bytes = pread(fd, output->bytes, output->max - 1, 0);
    output->used = bytes < 0 ? 0 : (size_t)bytes;
    output->bytes[output->used] = '\0';
}

int lab_run(const struct lab *lab, uint32_t host, const struct lab_tool *tool, struct fault *fault)
{
    const char *const *command = tool->words;
    int streams[3] = {stream_open(tool->input), stream_open(nullptr), stream_open(nullptr)};
    int status = -1;
    pid_t pid = streams[0] < 0 || streams[1] < 0 || streams[2] < 0 ? -1 : fork();
    if (pid == 0) {
        exec_tool(lab, host, command, streams);
    }
    if (pid > 0) {
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
        }
    }
    int result = 0;
    if (pid < 0) {
        result = -errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot run `%.32s`: %s", command[0], strerror(errno));
    } else if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_NO_TOOL) {
        result = -ENOENT;
        missing_tool_fault(command[0], fault);
    } else if (status != 0) {
        result = -EIO;
        failed_tool_fault(command, streams[2], fault);
    } else if (tool->output != nullptr) {
        read_output(streams[1], tool->output);
    }
    for (uint32_t i = 0; i < 3; i++) {
        if (streams[i] >= 0) {
            (void)close(streams[i]);
        }
    }
    return result;
}

static bool find_tool(const char *name)
{
    const char *path = getenv("PATH");
    char folders[2 * PATH_MAX];
    (void)snprintf(folders, sizeof folders, "%s%s", path != nullptr ? path : "", PATH_ADDED);
    char file[PATH_MAX];
    return file_search(folders, name, X_OK, file);
}

int lab_find_tools(struct fault *fault)
{
    static const char *const tools[] = {"ip", "bridge", "nft"};
    for (uint32_t i = 0; i < sizeof tools / sizeof tools[0]; i++) {
        if (!find_tool(tools[i])) {
            missing_tool_fault(tools[i], fault);
            return -ENOENT;
        }
    }
    return 0;
}
