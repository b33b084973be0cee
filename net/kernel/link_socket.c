/* link_socket.c: see link_socket.h. */
#define _DEFAULT_SOURCE /* flock(), realpath() */
#include "net/kernel/link_socket.h"

#include "net/kernel/interface.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define LOCK_SUFFIX ".lock"

int link_socket_path(const struct nic_spec *spec, char path[LINK_PATH_BYTES], struct fault *fault)
{
    const char *slash = strrchr(spec->device, '/');
    const char *name = slash == NULL ? spec->device : slash + 1;
    char given[NIC_DEVICE_BYTES + 1];
    char folder[PATH_MAX];
    (void)snprintf(given, sizeof given, "%.*s.", (int)(name - spec->device), spec->device);
    if (realpath(given, folder) == NULL) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot use the folder of the socket %s: %s. Create it, or correct the path",
                  spec->device, strerror(error));
        return -error;
    }
    if ((size_t)snprintf(path, LINK_PATH_BYTES, "%s/%s", folder, name) >= LINK_PATH_BYTES ||
        strpbrk(path, ",=[") != NULL) {
        fault_set(fault, FAULT_USAGE,
                  "cannot use the socket %.200s/%s: its whole path may have at most %u bytes, and "
                  "none of the characters `,=[`. Choose another path",
                  folder, name, LINK_PATH_BYTES - 1);
        return -EINVAL;
    }
    return 0;
}

/* Returns 0 or the errno of a connection with this type of socket. EPROTOTYPE: a socket of another
 * type is bound to the path, and has not noticed the attempt. */
static int connection_error(const char *path, int type)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    _Static_assert(sizeof address.sun_path == LINK_PATH_BYTES, "every path fits");
    memcpy(address.sun_path, path, strlen(path));
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return errno;
    }
    int error = connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 ? 0 : errno;
    (void)close(fd);
    return error;
}

/* The file is never removed, so that all processes lock the same one. */
static int lock_file_open(const char *path, struct fault *fault)
{
    char name[LINK_PATH_BYTES + sizeof LOCK_SUFFIX];
    (void)snprintf(name, sizeof name, "%s" LOCK_SUFFIX, path);
    int flags = O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;
    int fd = open(name, flags); /* In /tmp, O_CREAT fails for the file of another user. */
    fd = fd < 0 && errno == ENOENT ? open(name, flags | O_CREAT, 0644) : fd;
    if (fd < 0) {
        fd = -errno;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot open or create %s: %s. Give this user access to it and to its folder",
                  name, strerror(-fd));
    }
    return fd;
}

int link_socket_vacate(const char *path, struct fault *fault)
{
    struct stat status;
    if (lstat(path, &status) != 0) {
        return 0;
    }
    if (!S_ISSOCK(status.st_mode)) {
        fault_set(fault, FAULT_ENVIRONMENT, "%s exists, and is no socket. Choose another path",
                  path);
        return -EEXIST;
    }
    if (connection_error(path, SOCK_DGRAM) != ECONNREFUSED || unlink(path) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the socket %s belongs to another process or user. Choose another path, or find "
                  "the process with",
                  path);
        fault_remedy(fault, "ss -xlp src %s", path);
        return -EADDRINUSE;
    }
    return 0;
}

/* memif listens with SOCK_SEQPACKET and vhost with SOCK_STREAM. The check never connects to the
 * right listener, nor to one of memif, whose driver may not survive that. */
static int listener_check(const char *path, enum nic_kind kind, struct fault *fault)
{
    int error = connection_error(path, kind == NIC_MEMIF ? SOCK_STREAM : SOCK_DGRAM);
    if (error == EPROTOTYPE) {
        return 0;
    }
    if (error == ENOENT || error == ECONNREFUSED) {
        fault_set(fault, FAULT_UNAVAILABLE, "no node listens at %s. Start one with", path);
        fault_remedy(fault, "thole start --node N --net %s:%s", nic_kind_name(kind), path);
        return -ECONNREFUSED;
    }
    if (error == 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is no socket of %s. Use the same kind of port as the node", path,
                  nic_kind_name(kind));
        return -EPROTOTYPE;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "cannot connect to %s: %s. This user needs the right to write to the socket", path,
              strerror(error));
    return -error;
}

int link_socket_claim(const char *path, enum nic_kind kind, int *lock_fd, struct fault *fault)
{
    if (access(path, W_OK) != 0) { /* A mistyped path gets no lock file. */
        int result = listener_check(path, kind, fault);
        if (result != 0) {
            return result;
        }
    }
    int fd = lock_file_open(path, fault);
    if (fd < 0) {
        return fd;
    }
    int result = -EBUSY;
    if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
        result = listener_check(path, kind, fault);
    } else {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "another process is connected to %s, and a link has only two ends. Wait until it "
                  "has ended, or find it with",
                  path);
        fault_remedy(fault, "fuser -v %s" LOCK_SUFFIX, path);
    }
    if (result != 0) {
        link_socket_release(fd);
        return result;
    }
    *lock_fd = fd;
    return 0;
}

void link_socket_release(int lock_fd)
{
    (void)flock(lock_fd, LOCK_UN); /* A child of fork() may have the descriptor, too. */
    (void)close(lock_fd);
}

int link_socket_find_connection(const char *path)
{
    for (int fd = 0; fd < (int)INTERFACE_FDS_MAX; fd++) {
        struct sockaddr_un peer = {0};
        socklen_t bytes = sizeof peer;
        if (getpeername(fd, (struct sockaddr *)&peer, &bytes) == 0 && peer.sun_family == AF_UNIX &&
            strncmp(peer.sun_path, path, sizeof peer.sun_path) == 0) {
            (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
            return fcntl(fd, F_DUPFD_CLOEXEC, 0);
        }
    }
    return -1;
}

void link_socket_disconnect(int fd)
{
    if (fd >= 0) {
        (void)shutdown(fd, SHUT_RDWR);
        (void)close(fd);
    }
}
