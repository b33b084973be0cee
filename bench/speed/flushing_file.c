/* flushing_file.c: a file in memory whose fsync takes a given time, served with FUSE.
 *
 *     flushing-file PATH BYTES FLUSH_NS
 *
 * It mounts itself over the file PATH in a mount namespace of its own, prints `ready`, and serves
 * until a signal ends it. Other processes reach the file through /proc/PID/root. It serves one
 * request at a time, so a write waits for the flush before it. It needs root.
 */
#define _GNU_SOURCE /* unshare() */
#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/mem.h"
#include "engine/base/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t WRITE_PAGES_MAX = 256;
constexpr uint32_t ATTRIBUTES_VALID = 86400; /* Seconds. The attributes never change. */

struct server {
    int device;
    struct mem content;
    struct timespec flush;
};

struct request {
    struct fuse_in_header header;
    union {
        struct fuse_read_in read;
        struct fuse_write_in write;
    };
    uint8_t data[(WRITE_PAGES_MAX + 1) * PAGE_BYTES]; /* Of a write. */
};
static_assert(sizeof(struct fuse_read_in) == sizeof(struct fuse_write_in), "data follows a write");

static void require(bool holds, const char *action)
{
    if (!holds) {
        fprintf(stderr, "flushing-file: cannot %s: %s\n", action, strerror(errno));
        exit(1);
    }
}

/* `error` is 0 or -errno. */
static void
reply(const struct server *server, uint64_t unique, int error, void *body, size_t body_bytes)
{
    struct fuse_out_header header = {
        .len = (uint32_t)(sizeof header + body_bytes), .error = error, .unique = unique};
    const struct iovec parts[] = {{&header, sizeof header}, {body, body_bytes}};
    /* ENOENT: the caller has given up the request. */
    require(writev(server->device, parts, 2) >= 0 || errno == ENOENT, "reply");
}

static void serve_transfer(const struct server *server, const struct request *request)
{
    const bool writes = request->header.opcode == FUSE_WRITE;
    const uint64_t at =
        min_u64(writes ? request->write.offset : request->read.offset, server->content.bytes);
    const uint64_t bytes =
        min_u64(writes ? request->write.size : request->read.size, server->content.bytes - at);
    if (writes) {
        memcpy(server->content.base + at, request->data, bytes);
        struct fuse_write_out written = {.size = (uint32_t)bytes};
        reply(server, request->header.unique, 0, &written, sizeof written);
    } else {
        reply(server, request->header.unique, 0, server->content.base + at, bytes);
    }
}

static void serve(const struct server *server, const struct request *request)
{
    const uint64_t unique = request->header.unique;
    switch (request->header.opcode) {
    case FUSE_INIT: {
        struct fuse_init_out limits = {.major = FUSE_KERNEL_VERSION,
                                       .minor = FUSE_KERNEL_MINOR_VERSION,
                                       .flags = FUSE_BIG_WRITES | FUSE_MAX_PAGES,
                                       .max_write = WRITE_PAGES_MAX * PAGE_BYTES,
                                       .max_pages = WRITE_PAGES_MAX};
        reply(server, unique, 0, &limits, sizeof limits);
        break;
    }
    case FUSE_GETATTR: {
        struct fuse_attr_out file = {.attr_valid = ATTRIBUTES_VALID,
                                     .attr = {.ino = FUSE_ROOT_ID,
                                              .size = server->content.bytes,
                                              .mode = S_IFREG | S_IRUSR | S_IWUSR,
                                              .nlink = 1}};
        reply(server, unique, 0, &file, sizeof file);
        break;
    }
    case FUSE_OPEN: { /* Without the page cache, a flush has nothing to write first. */
        struct fuse_open_out opened = {.open_flags = FOPEN_DIRECT_IO};
        reply(server, unique, 0, &opened, sizeof opened);
        break;
    }
    case FUSE_READ:
    case FUSE_WRITE:
        serve_transfer(server, request);
        break;
    case FUSE_FSYNC:
        require(nanosleep(&server->flush, nullptr) == 0, "sleep");
        reply(server, unique, 0, nullptr, 0);
        break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        break; /* The kernel expects no reply. */
    default:
        reply(server, unique, -ENOSYS, nullptr, 0);
    }
}

static int mount_over(const char *path)
{
    int device = open("/dev/fuse", O_RDWR);
    require(device >= 0, "open /dev/fuse");
    require(unshare(CLONE_NEWNS) == 0 &&
                mount("none", "/", "none", MS_REC | MS_PRIVATE, nullptr) == 0,
            "create a mount namespace");
    char options[80];
    (void)snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=%u,group_id=%u", device,
                   (unsigned)S_IFREG, geteuid(), getegid());
    require(mount("flushing-file", path, "fuse", MS_NOSUID | MS_NODEV, options) == 0, "mount");
    return device;
}

int main(int argc, char **argv)
{
    static struct request request; /* Large. */
    const uint64_t bytes = argc == 4 ? strtoull(argv[2], nullptr, 10) : 0;
    if (bytes == 0) {
        fputs("usage: flushing-file PATH BYTES FLUSH_NS\n", stderr);
        return 2;
    }
    const uint64_t flush_ns = strtoull(argv[3], nullptr, 10);
    struct server server = {.flush = {.tv_sec = (time_t)(flush_ns / NS_PER_SEC),
                                      .tv_nsec = (long)(flush_ns % NS_PER_SEC)}};
    require(mem_open(&server.content, bytes) == 0, "allocate the file");
    require(prctl(PR_SET_TIMERSLACK, 1ul) == 0, "make the timers exact");
    server.device = mount_over(argv[1]);
    require(puts("ready") >= 0 && fflush(stdout) == 0, "print");
    while (true) {
        require(read(server.device, &request, sizeof request) > 0, "read a request");
        serve(&server, &request);
    }
}
