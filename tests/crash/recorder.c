/* recorder.c: disks in memory that record every request of the kernel and every answer.
 *
 * recorder --folder DIR --journal FILE --clock FILE --seed N [--delay-us N] IMAGE...
 *
 * Serves a filesystem at DIR with the kernel's FUSE protocol. Its files 1, 2, ... begin with the
 * content of the images, which do not change. Each file has a volatile cache: a write with O_DSYNC
 * is durable when it is answered, any other write after a flush. Writes and flushes are answered
 * after a random time of at most --delay-us, so several are in flight and end in any order.
 *
 * Prints `ready`. SIGTERM unmounts, and prints the numbers of writes and flushes. Exits with 77 if
 * FUSE is not available.
 */
#define _GNU_SOURCE /* O_DSYNC as the kernel has it, mkdir, mount */
#include "engine/base/prng.h"
#include "engine/base/time/units.h"
#include "tests/crash/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

constexpr int SKIPPED = 77;
constexpr uint32_t WRITE_BYTES = 1u << 20;
constexpr uint32_t WRITE_PAGES = 256;
constexpr uint32_t REQUEST_BYTES = WRITE_BYTES + 4096u;
constexpr uint32_t OPERATIONS_MAX = 1024;
constexpr uint32_t BACKGROUND_MAX = 64;
constexpr int IDLE_MS = 100;
constexpr uint32_t MINOR_WITH_WHOLE_INIT = 23;

/* A write or a flush in flight. */
struct operation {
    uint64_t unique; /* The kernel's number for the request. */
    uint64_t due_ns;
    struct journal_event event; /* Of the request. */
    uint8_t *data;              /* Owned by the operation. */
};

struct disk_file {
    uint8_t *image;
    uint64_t bytes;
};

static struct {
    const char *folder;
    int device; /* /dev/fuse */
    FILE *journal;
    _Atomic uint64_t *clock;
    struct prng prng;
    uint64_t delay_us;
    struct disk_file files[JOURNAL_DISKS_MAX];
    uint32_t file_count;
    struct operation operations[OPERATIONS_MAX];
    uint32_t operation_count;
    uint64_t operations_begun;
    uint64_t writes, writes_dsync, flushes;
    uint32_t in_flight_max;
} rig;

static volatile sig_atomic_t stopped;

static void stop(int signal_number)
{
    (void)signal_number;
    stopped = 1;
}

[[noreturn]] static void die(const char *what)
{
    fprintf(stderr, "recorder: %s: %s\n", what, strerror(errno));
    exit(1);
}

static uint64_t now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NS_PER_SEC + (uint64_t)now.tv_nsec;
}

/* ---- The journal ---- */

static void journal_append(const struct journal_event *event, const uint8_t *data)
{
    if (fwrite(event, sizeof *event, 1, rig.journal) != 1 ||
        (data != nullptr && fwrite(data, event->bytes, 1, rig.journal) != 1)) {
        die("cannot write the journal");
    }
    atomic_fetch_add(rig.clock, 1);
}

/* ---- Answers ---- */

static void answer(uint64_t unique, int error, const void *body, size_t body_bytes)
{
    static uint8_t bytes[REQUEST_BYTES];
    struct fuse_out_header header = {
        .len = (uint32_t)(sizeof header + body_bytes), .error = -error, .unique = unique};
    memcpy(bytes, &header, sizeof header);
    if (body_bytes > 0) {
        memcpy(bytes + sizeof header, body, body_bytes);
    }
    if (write(rig.device, bytes, header.len) < 0 && errno != ENOENT) {
        die("cannot answer the kernel");
    }
}

/* ---- Files: node 1 is the folder, node n + 1 the file n ---- */

static struct disk_file *file_at(uint64_t node)
{
    bool exists = node > FUSE_ROOT_ID && node <= FUSE_ROOT_ID + rig.file_count;
    return exists ? &rig.files[node - FUSE_ROOT_ID - 1] : nullptr;
}

static struct fuse_attr attributes(uint64_t node)
{
    const struct disk_file *file = file_at(node);
    if (file == nullptr) {
        return (struct fuse_attr){.ino = node, .mode = S_IFDIR | 0700, .nlink = 2};
    }
    return (struct fuse_attr){
        .ino = node,
        .mode = S_IFREG | 0600,
        .nlink = 1,
        .size = file->bytes,
        .blocks = file->bytes / 512,
        .blksize = 4096,
    };
}

static void handle_lookup(const struct fuse_in_header *request, const char *name)
{
    uint64_t number = strtoull(name, nullptr, 10);
    if (request->nodeid != FUSE_ROOT_ID || file_at(FUSE_ROOT_ID + number) == nullptr) {
        answer(request->unique, ENOENT, nullptr, 0);
        return;
    }
    uint64_t node = FUSE_ROOT_ID + number;
    struct fuse_entry_out entry = {
        .nodeid = node, .entry_valid = 3600, .attr_valid = 3600, .attr = attributes(node)};
    answer(request->unique, 0, &entry, sizeof entry);
}

static void handle_attributes(const struct fuse_in_header *request)
{
    struct fuse_attr_out out = {.attr_valid = 3600, .attr = attributes(request->nodeid)};
    answer(request->unique, 0, &out, sizeof out);
}

static void handle_open(const struct fuse_in_header *request)
{
    struct fuse_open_out out = {.open_flags = FOPEN_DIRECT_IO | FOPEN_PARALLEL_DIRECT_WRITES};
    answer(request->unique, file_at(request->nodeid) != nullptr ? 0 : EISDIR, &out, sizeof out);
}

static void handle_read(const struct fuse_in_header *request, const struct fuse_read_in *read)
{
    const struct disk_file *file = file_at(request->nodeid);
    if (file == nullptr || read->offset > file->bytes) {
        answer(request->unique, file == nullptr ? EISDIR : 0, nullptr, 0);
        return;
    }
    uint64_t left = file->bytes - read->offset;
    answer(request->unique, 0, file->image + read->offset, read->size < left ? read->size : left);
}

/* ---- Writes and flushes ---- */

static void operation_begin(const struct fuse_in_header *request,
                            struct journal_event event,
                            const uint8_t *data)
{
    if (rig.operation_count == OPERATIONS_MAX) {
        die("too many operations in flight");
    }
    event.disk = (uint8_t)(request->nodeid - FUSE_ROOT_ID - 1);
    event.operation = ++rig.operations_begun;
    struct operation *operation = &rig.operations[rig.operation_count++];
    *operation = (struct operation){
        .unique = request->unique,
        .due_ns = now_ns() + prng_below(&rig.prng, rig.delay_us + 1) * NS_PER_US,
        .event = event,
    };
    if (data != nullptr) {
        operation->data = malloc(event.bytes);
        if (operation->data == nullptr) {
            die("no memory");
        }
        memcpy(operation->data, data, event.bytes);
    }
    journal_append(&event, data);
    rig.in_flight_max =
        rig.operation_count > rig.in_flight_max ? rig.operation_count : rig.in_flight_max;
}

static void handle_write(const struct fuse_in_header *request, const struct fuse_write_in *write)
{
    const struct disk_file *file = file_at(request->nodeid);
    if (file == nullptr || write->offset > file->bytes ||
        write->size > file->bytes - write->offset) {
        answer(request->unique, EFBIG, nullptr, 0);
        return;
    }
    struct journal_event event = {
        .kind = JOURNAL_WRITE,
        .dsync = (write->flags & O_DSYNC) != 0,
        .offset = write->offset,
        .bytes = write->size,
    };
    rig.writes++;
    rig.writes_dsync += event.dsync;
    operation_begin(request, event, (const uint8_t *)(write + 1));
}

static void handle_flush(const struct fuse_in_header *request)
{
    rig.flushes++;
    operation_begin(request, (struct journal_event){.kind = JOURNAL_FLUSH}, nullptr);
}

/* The event must precede the answer. */
static void operation_end(uint32_t number)
{
    struct operation operation = rig.operations[number];
    rig.operations[number] = rig.operations[--rig.operation_count];
    struct journal_event event = operation.event;
    if (event.kind == JOURNAL_FLUSH) {
        event.kind = JOURNAL_FLUSHED;
        journal_append(&event, nullptr);
        answer(operation.unique, 0, nullptr, 0);
        return;
    }
    memcpy(rig.files[event.disk].image + event.offset, operation.data, event.bytes);
    free(operation.data);
    event.kind = JOURNAL_WRITTEN;
    journal_append(&event, nullptr);
    struct fuse_write_out out = {.size = event.bytes};
    answer(operation.unique, 0, &out, sizeof out);
}

/* Answer everything that is due. Returns the milliseconds until the next answer; -1: nothing is in
 * flight. */
static int operations_end_due(void)
{
    uint64_t now = now_ns();
    uint64_t next_ns = UINT64_MAX;
    for (uint32_t i = 0; i < rig.operation_count;) {
        if (rig.operations[i].due_ns <= now) {
            operation_end(i);
            continue;
        }
        next_ns = rig.operations[i].due_ns < next_ns ? rig.operations[i].due_ns : next_ns;
        i++;
    }
    return next_ns == UINT64_MAX ? -1 : (int)((next_ns - now) / NS_PER_MS);
}

/* ---- Requests of the kernel ---- */

static void handle_init(const struct fuse_in_header *request, const struct fuse_init_in *init)
{
    if (init->major != FUSE_KERNEL_VERSION || init->minor < MINOR_WITH_WHOLE_INIT) {
        errno = EPROTONOSUPPORT;
        die("the kernel's FUSE is too old");
    }
    struct fuse_init_out out = {
        .major = FUSE_KERNEL_VERSION,
        .minor = FUSE_KERNEL_MINOR_VERSION,
        .flags =
            init->flags & (FUSE_ASYNC_READ | FUSE_BIG_WRITES | FUSE_MAX_PAGES | FUSE_ASYNC_DIO),
        .max_background = BACKGROUND_MAX,
        .congestion_threshold = BACKGROUND_MAX,
        .max_write = WRITE_BYTES,
        .time_gran = 1,
        .max_pages = WRITE_PAGES,
    };
    answer(request->unique, 0, &out, sizeof out);
}

static void request_handle(const struct fuse_in_header *request)
{
    const void *body = request + 1;
    switch (request->opcode) {
    case FUSE_INIT:
        handle_init(request, body);
        break;
    case FUSE_LOOKUP:
        handle_lookup(request, body);
        break;
    case FUSE_GETATTR:
    case FUSE_SETATTR: /* Only times change. */
        handle_attributes(request);
        break;
    case FUSE_OPEN:
        handle_open(request);
        break;
    case FUSE_READ:
        handle_read(request, body);
        break;
    case FUSE_WRITE:
        handle_write(request, body);
        break;
    case FUSE_FSYNC:
        handle_flush(request);
        break;
    case FUSE_STATFS: {
        struct fuse_statfs_out out = {.st = {.bsize = 4096, .frsize = 4096, .namelen = 255}};
        answer(request->unique, 0, &out, sizeof out);
        break;
    }
    case FUSE_RELEASE:
        answer(request->unique, 0, nullptr, 0);
        break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        break; /* These have no answer. */
    default:
        answer(request->unique, ENOSYS, nullptr, 0);
    }
}

/* Handle all requests that have arrived. False: the filesystem was unmounted. */
static bool requests_handle(void)
{
    static alignas(8) uint8_t request[REQUEST_BYTES];
    while (true) {
        ssize_t bytes = read(rig.device, request, sizeof request);
        if (bytes >= (ssize_t)sizeof(struct fuse_in_header)) {
            request_handle((const struct fuse_in_header *)(const void *)request);
        } else if (errno == EAGAIN || errno == EINTR) {
            return true;
        } else if (errno == ENODEV) {
            return false;
        } else if (errno != ENOENT) { /* The kernel cancelled the request. */
            die("cannot read from /dev/fuse");
        }
    }
}

static void serve(void)
{
    bool mounted = true;
    while (mounted && !stopped) {
        struct pollfd waited = {.fd = rig.device, .events = POLLIN};
        int timeout_ms = operations_end_due();
        struct timespec timeout = {.tv_nsec = 50 * (long)NS_PER_US};
        if (timeout_ms != 0) {
            timeout.tv_nsec = (timeout_ms < 0 ? IDLE_MS : timeout_ms) * (long)NS_PER_MS;
        }
        (void)ppoll(&waited, 1, &timeout, nullptr);
        mounted = requests_handle();
    }
}

/* ---- Start-up ---- */

static void image_load(const char *path)
{
    struct disk_file *file = &rig.files[rig.file_count++];
    FILE *in = fopen(path, "rb");
    struct stat status;
    if (in == nullptr || fstat(fileno(in), &status) != 0) {
        die(path);
    }
    file->bytes = (uint64_t)status.st_size;
    file->image = malloc(file->bytes);
    if (file->image == nullptr || fread(file->image, 1, file->bytes, in) != file->bytes) {
        die(path);
    }
    (void)fclose(in);
}

static void clock_open(const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, JOURNAL_CLOCK_BYTES) != 0) {
        die(path);
    }
    void *page = mmap(nullptr, JOURNAL_CLOCK_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (page == MAP_FAILED) {
        die(path);
    }
    rig.clock = page;
    (void)close(fd);
}

static void mount_here(void)
{
    rig.device = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    char options[128];
    (void)snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=%u,group_id=%u",
                   rig.device, (unsigned)geteuid(), (unsigned)getegid());
    if (rig.device < 0 ||
        mount("recorder", rig.folder, "fuse", MS_NOSUID | MS_NODEV, options) != 0) {
        fprintf(stderr, "recorder: no FUSE here: %s\n", strerror(errno));
        exit(SKIPPED);
    }
}

static void options_parse(int argc, char **argv)
{
    static const struct option options[] = {
        {"folder", required_argument, nullptr, 'f'},   {"journal", required_argument, nullptr, 'j'},
        {"clock", required_argument, nullptr, 'c'},    {"seed", required_argument, nullptr, 's'},
        {"delay-us", required_argument, nullptr, 'd'}, {nullptr, 0, nullptr, 0},
    };
    for (int c = 0; (c = getopt_long(argc, argv, "", options, nullptr)) != -1;) {
        switch (c) {
        case 'f':
            rig.folder = optarg;
            break;
        case 'j':
            rig.journal = fopen(optarg, "wbe");
            break;
        case 'c':
            clock_open(optarg);
            break;
        case 's':
            prng_init(&rig.prng, strtoull(optarg, nullptr, 10));
            break;
        case 'd':
            rig.delay_us = strtoull(optarg, nullptr, 10);
            break;
        default:
            exit(2);
        }
    }
    for (int i = optind; i < argc && rig.file_count < JOURNAL_DISKS_MAX; i++) {
        image_load(argv[i]);
    }
    if (rig.folder == nullptr || rig.journal == nullptr || rig.clock == nullptr ||
        rig.file_count == 0) {
        fprintf(stderr, "recorder: --folder, --journal, --clock and an image are needed\n");
        exit(2);
    }
}

int main(int argc, char **argv)
{
    prng_init(&rig.prng, 1);
    options_parse(argc, argv);
    struct sigaction action = {.sa_handler = stop};
    (void)sigaction(SIGTERM, &action, nullptr);
    mount_here();
    printf("ready\n");
    (void)fflush(stdout);
    serve();
    (void)umount2(rig.folder, MNT_DETACH);
    if (fclose(rig.journal) != 0) {
        die("cannot write the journal");
    }
    printf("{\"writes\": %" PRIu64 ", \"through\": %" PRIu64 ", \"flushes\": %" PRIu64
           ", \"under_way_most\": %u}\n",
           rig.writes, rig.writes_dsync, rig.flushes, rig.in_flight_max);
    return 0;
}
