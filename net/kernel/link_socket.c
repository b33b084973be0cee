/* link_socket.c: see link_socket.h. */
#define _GNU_SOURCE /* flock(), realpath(), POLLRDHUP */
#include "net/kernel/link_socket.h"

#include "engine/base/text/name.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define LOCK_SUFFIX ".lock"

/* ---- The path ---- */

static const char *last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == nullptr ? path : slash + 1;
}

static int
path_resolve(const struct nic_spec *spec, char path[LINK_PATH_BYTES], struct fault *fault)
{
    const char *name = last_name(spec->device);
    char given[NIC_DEVICE_BYTES + 1];
    char folder[PATH_MAX];
    (void)snprintf(given, sizeof given, "%.*s.", (int)(name - spec->device), spec->device);
    if (realpath(given, folder) == nullptr) {
        int error = errno;
        bool may_appear = spec->kind == NIC_VIRTIO && error == ENOENT;
        fault_set(fault, may_appear ? FAULT_UNAVAILABLE : FAULT_ENVIRONMENT,
                  "cannot use the folder of the socket %s: %s. Create it, or correct the path%s",
                  spec->device, strerror(error),
                  may_appear ? ". A switch may create it when it starts" : "");
        return -error;
    }
    if ((size_t)snprintf(path, LINK_PATH_BYTES, "%s/%s", folder, name) >= LINK_PATH_BYTES ||
        strpbrk(path, ",=[") != nullptr) {
        fault_set(fault, FAULT_USAGE,
                  "cannot use the socket %.200s/%s: its whole path may have at most %u bytes, and "
                  "none of the characters `,=[`. Choose another path",
                  folder, name, LINK_PATH_BYTES - 1);
        return -EINVAL;
    }
    return 0;
}

/* The path of that driver may also be a device of the kernel, such as /dev/vhost-net. */
static void vdev_describe(const char *device, struct link_end *end)
{
    const char *path = strstr(device, ",path=");
    const char *driver =
        device + (strncmp(device, "net_", strlen("net_")) == 0 ? strlen("net_") : 0);
    if (path == nullptr || strncmp(driver, "virtio_user", strlen("virtio_user")) != 0) {
        return;
    }
    path += strlen(",path=");
    struct stat status;
    (void)snprintf(end->path, sizeof end->path, "%.*s", (int)strcspn(path, ","), path);
    end->is_virtio = stat(end->path, &status) != 0 || !S_ISCHR(status.st_mode);
    end->listens = strstr(device, ",server=1") != nullptr;
    if (!end->is_virtio) {
        end->path[0] = '\0';
    }
}

int link_socket_describe(const struct nic_spec *spec,
                         bool is_client,
                         struct link_end *end,
                         struct fault *fault)
{
    *end = (struct link_end){
        .kind = spec->kind,
        .listens = nic_kind_is_direct(spec->kind) ? !is_client : spec->server,
        .is_virtio = spec->kind == NIC_VIRTIO || (spec->kind == NIC_VHOST && is_client),
    };
    if (spec->kind == NIC_VDEV) {
        vdev_describe(spec->device, end);
    }
    return nic_kind_is_link(spec->kind) ? path_resolve(spec, end->path, fault) : 0;
}

/* ---- Before the driver starts ---- */

/* Returns 0 or the errno of a connection with this type of socket. EPROTOTYPE: a socket of another
 * type is bound to the path, and has not noticed the attempt. */
static int connection_error(const char *path, int type)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    static_assert(sizeof address.sun_path == LINK_PATH_BYTES, "every path fits");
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

static int occupied_fault(const struct link_end *end, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT,
              "the socket %s belongs to another process or user. %sChoose another path, or find "
              "the process with",
              end->path,
              end->kind == NIC_MEMIF
                  ? ""
                  : "A switch that listens there needs `virtio:PATH` without `,server`. ");
    fault_remedy(fault, "ss -xlp src %s", name_path(end->path).text);
    return -EADDRINUSE;
}

static int vacancy_check(const struct link_end *end, struct fault *fault)
{
    const char *path = end->path;
    char copy[LINK_PATH_BYTES];
    const char *folder = dirname(memcpy(copy, path, sizeof copy));
    if (faccessat(AT_FDCWD, folder, W_OK | X_OK, AT_EACCESS) != 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot create the socket %s: %s. Choose a folder to which this process may "
                  "write, or see the rights with",
                  path, strerror(error));
        fault_remedy(fault, "ls -ld %s", name_path(folder).text);
        return -error;
    }
    struct stat status;
    if (lstat(path, &status) != 0) {
        return 0;
    }
    if (!S_ISSOCK(status.st_mode)) {
        fault_set(fault, FAULT_ENVIRONMENT, "%s exists, and is no socket. Choose another path",
                  path);
        return -EEXIST;
    }
    return connection_error(path, SOCK_DGRAM) == ECONNREFUSED ? 0 : occupied_fault(end, fault);
}

/* memif listens with SOCK_SEQPACKET and vhost with SOCK_STREAM. The check never connects to the
 * right listener, nor to one of memif, whose driver may not survive that. */
static int listener_check(const char *path, enum nic_kind kind, struct fault *fault)
{
    int error = connection_error(path, kind == NIC_MEMIF ? SOCK_STREAM : SOCK_DGRAM);
    if (error == EPROTOTYPE) {
        return 0;
    }
    bool is_absent = error == ENOENT || error == ECONNREFUSED;
    if (is_absent && !nic_kind_is_direct(kind)) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "no switch listens at %s. Start it, or add `,server%s` if its port has the type "
                  "dpdkvhostuserclient. See its ports with",
                  path, kind == NIC_VDEV ? "=1" : "");
        fault_remedy(fault, "ovs-vsctl show");
        return -ECONNREFUSED;
    }
    if (is_absent) {
        fault_set(fault, FAULT_UNAVAILABLE, "no node listens at %s. Start one with", path);
        fault_remedy(fault, "thole start --node N --net %s:%s", nic_kind_name(kind),
                     name_quoted(path).text);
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

int link_socket_check(const struct link_end *end, struct fault *fault)
{
    if (end->path[0] == '\0') {
        return 0;
    }
    return end->listens ? vacancy_check(end, fault) : listener_check(end->path, end->kind, fault);
}

static bool is_dead_socket(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 && S_ISSOCK(status.st_mode) &&
           connection_error(path, SOCK_DGRAM) == ECONNREFUSED;
}

int link_socket_prepare(const struct link_end *end, struct fault *fault)
{
    int result = link_socket_check(end, fault);
    if (result == -ECONNREFUSED && !nic_kind_is_direct(end->kind) && is_dead_socket(end->path)) {
        (void)unlink(end->path); /* Open vSwitch cannot listen where its killed process did. */
    }
    if (result == 0 && end->listens && unlink(end->path) != 0 && errno != ENOENT) {
        return occupied_fault(end, fault);
    }
    return result;
}

int link_socket_lock(const struct link_end *end, int *lock_fd, struct fault *fault)
{
    /* A mistyped path gets no lock file. */
    int result = access(end->path, W_OK) != 0 ? link_socket_check(end, fault) : 0;
    int fd = result == 0 ? lock_file_open(end->path, fault) : result;
    if (fd < 0) {
        return fd;
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "another process is connected to %s, and a link has only two ends. Wait until it "
                  "has ended, or find it with",
                  end->path);
        fault_remedy(fault, "fuser -v %s" LOCK_SUFFIX, name_path(end->path).text);
        (void)close(fd);
        return -EBUSY;
    }
    *lock_fd = fd;
    return 0;
}

void link_socket_release(int lock_fd)
{
    (void)flock(lock_fd, LOCK_UN); /* A child of fork() may have the descriptor, too. */
    (void)close(lock_fd);
}

/* ---- The driver's connection ---- */

enum likeness { OTHER_SOCKET, UNKNOWN_SOCKET, SAME_SOCKET };

/* A connection shows the path as its listener gave it, which may be relative or of another mount.
 */
static enum likeness likeness_of(const struct link_end *end, int fd)
{
    struct sockaddr_un address = {0};
    socklen_t bytes = sizeof address - 1;
    const char *path = address.sun_path;
    if (end->listens) {
        (void)getsockname(fd, (struct sockaddr *)&address, &bytes);
        return strcmp(path, end->path) == 0 ? SAME_SOCKET : OTHER_SOCKET;
    }
    if (getpeername(fd, (struct sockaddr *)&address, &bytes) != 0 || path[0] == '\0') {
        return OTHER_SOCKET;
    }
    struct stat shown;
    struct stat own;
    if (path[0] == '/' && stat(path, &shown) == 0) {
        bool is_same =
            stat(end->path, &own) == 0 && own.st_dev == shown.st_dev && own.st_ino == shown.st_ino;
        return is_same ? SAME_SOCKET : OTHER_SOCKET;
    }
    return strcmp(last_name(path), last_name(end->path)) == 0 ? SAME_SOCKET : UNKNOWN_SOCKET;
}

static bool has_peer(int fd)
{
    struct sockaddr_un peer;
    socklen_t bytes = sizeof peer;
    return getpeername(fd, (struct sockaddr *)&peer, &bytes) == 0;
}

/* A listener or an unknown socket counts only if there is no other candidate. */
int link_socket_find(const struct link_end *end, const struct driver_sockets *before)
{
    int candidate_fd = -1;
    uint32_t candidate_count = 0;
    for (int fd = -1; (fd = driver_sockets_next_new(before, fd)) >= 0;) {
        enum likeness likeness = likeness_of(end, fd);
        if (likeness == SAME_SOCKET && has_peer(fd)) {
            return fd;
        }
        if (likeness != OTHER_SOCKET) {
            candidate_fd = fd;
            candidate_count++;
        }
    }
    return candidate_count == 1 ? candidate_fd : -1;
}

void link_socket_discard(const struct link_end *end, const struct driver_sockets *before)
{
    for (int fd = -1; (fd = driver_sockets_next_new(before, fd)) >= 0;) {
        if (likeness_of(end, fd) == SAME_SOCKET) {
            (void)close(fd);
        }
    }
}

bool link_socket_is_connected(int fd)
{
    struct pollfd closed = {fd, POLLRDHUP};
    return has_peer(fd) && poll(&closed, 1, 0) != 1;
}
