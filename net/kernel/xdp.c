/* xdp.c: see xdp.h. */
#define _GNU_SOURCE /* flock, O_CLOEXEC */
#include "net/kernel/xdp.h"

#include "engine/os/file.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xdp/libxdp.h>

#define CLAIMS_FOLDER "/run"
#define CLAIMS_PREFIX "thole-xdp-"
#define TEXT_BYTES    64u
#define PATH_BYTES    sizeof(((struct xdp_claim *)0)->path)
#define WARNING_BYTES 160u

#define LOCK_TRIES   10u
#define LOCK_WAIT_NS 10000000

/* The latest warning of either library, which would print it otherwise. Only the thread that starts
 * a port writes here. */
static char last_warning[WARNING_BYTES];

__attribute__((format(printf, 2, 0))) static void
warning_keep(bool is_warning, const char *format, va_list arguments)
{
    if (is_warning) {
        (void)vsnprintf(last_warning, sizeof(last_warning), format, arguments);
        last_warning[strcspn(last_warning, "\n")] = '\0';
    }
}

__attribute__((format(printf, 2, 0))) static int
libbpf_print(enum libbpf_print_level level, const char *format, va_list arguments)
{
    warning_keep(level == LIBBPF_WARN, format, arguments);
    return 0;
}

__attribute__((format(printf, 2, 0))) static int
libxdp_print(enum libxdp_print_level level, const char *format, va_list arguments)
{
    warning_keep(level == LIBXDP_WARN, format, arguments);
    return 0;
}

const char *xdp_last_warning(void)
{
    return last_warning;
}

static uint32_t attached_program(uint32_t index)
{
    uint32_t id = 0;
    return bpf_xdp_query_id((int)index, 0, &id) == 0 ? id : 0;
}

static void program_name(uint32_t id, char name[XDP_NAME_BYTES])
{
    struct bpf_prog_info info = {0};
    uint32_t bytes = sizeof(info);
    int fd = bpf_prog_get_fd_by_id(id);
    bool known = fd >= 0 && bpf_obj_get_info_by_fd(fd, &info, &bytes) == 0;
    (void)snprintf(name, XDP_NAME_BYTES, "%.15s", known ? info.name : "?");
    if (fd >= 0) {
        (void)close(fd);
    }
}

/* Read the program id and the process id in a claim file. */
static uint32_t claim_file_read(int fd, long *process)
{
    char text[TEXT_BYTES] = "";
    char *rest = text;
    ssize_t bytes = pread(fd, text, sizeof(text) - 1, 0);
    text[bytes < 0 ? 0 : bytes] = 0;
    unsigned long id = strtoul(text, &rest, 10);
    *process = strtol(rest, NULL, 10);
    return (uint32_t)id;
}

static bool program_exists(uint32_t id)
{
    int fd = id == 0 ? -1 : bpf_prog_get_fd_by_id(id);
    bool exists = fd >= 0 || (id != 0 && errno != ENOENT);
    if (fd >= 0) {
        (void)close(fd);
    }
    return exists;
}

/* Whether `path` still names the open file `fd`. */
static bool names_file(int fd, const char *path)
{
    struct stat open_file;
    struct stat named_file;
    return fstat(fd, &open_file) == 0 && stat(path, &named_file) == 0 &&
           open_file.st_ino == named_file.st_ino && open_file.st_dev == named_file.st_dev;
}

/* Remove a claim file if no process has locked it and its program no longer exists. Returns whether
 * it is gone. */
static bool stale_remove(const char *path)
{
    long process;
    int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) {
        return errno == ENOENT;
    }
    bool stale = flock(fd, LOCK_EX | LOCK_NB) == 0 && names_file(fd, path) &&
                 !program_exists(claim_file_read(fd, &process));
    stale = stale && unlink(path) == 0;
    (void)close(fd);
    return stale;
}

static bool is_of_namespaces(const char *name, const uint64_t *namespaces, uint32_t namespace_count)
{
    uint64_t namespace = strtoull(name + strlen(CLAIMS_PREFIX), NULL, 10);
    for (uint32_t i = 0; i < namespace_count; i++) {
        if (namespaces[i] == namespace) {
            return true;
        }
    }
    return false;
}

uint32_t xdp_sweep(const uint64_t *namespaces, uint32_t namespace_count)
{
    uint32_t left = 0;
    struct folder claims;
    folder_open(&claims, CLAIMS_FOLDER);
    while (folder_next(&claims)) {
        char path[sizeof(CLAIMS_FOLDER) + NAME_MAX + 1];
        (void)snprintf(path, sizeof(path), CLAIMS_FOLDER "/%s", claims.name);
        bool is_claim = strncmp(claims.name, CLAIMS_PREFIX, strlen(CLAIMS_PREFIX)) == 0;
        if (is_claim && !stale_remove(path)) {
            left += is_of_namespaces(claims.name, namespaces, namespace_count);
        }
    }
    folder_close(&claims);
    return left;
}

/* The file name has the network namespace, because each one numbers its interfaces on its own. */
static void claim_path(char path[PATH_BYTES], uint32_t index)
{
    struct stat namespace = {0};
    (void)stat("/proc/self/ns/net", &namespace);
    (void)snprintf(path, PATH_BYTES, CLAIMS_FOLDER "/" CLAIMS_PREFIX "%lu-%u",
                   (unsigned long)namespace.st_ino, index);
}

static void foreign_fault(const char *interface, const char *name, uint32_t id, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT,
              "%s has an XDP program of another owner (`%s`, id %u). `bpftool net` shows it. If no "
              "process needs it, detach it with",
              interface, name, id);
    fault_remedy(fault, "ip link set dev %s xdp off", interface);
}

static void busy_fault(const char *interface, long process, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT,
              "process %ld uses AF_XDP on %s, which only one process can. Choose another "
              "interface, or stop that process with",
              process, interface);
    fault_remedy(fault, "kill %ld", process);
}

/* Open and lock the claim file. Returns 0, -EBUSY if another process holds the lock, or the -errno
 * of open(). Another start may hold the lock for a moment, or remove the file, while it looks for
 * stale files: hence the retries. */
static int claim_lock(struct xdp_claim *claim)
{
    claim_path(claim->path, claim->index);
    for (uint32_t try = 0; try < LOCK_TRIES; try++) {
        if (try > 0) {
            struct timespec pause = {.tv_nsec = LOCK_WAIT_NS};
            (void)nanosleep(&pause, NULL);
            (void)close(claim->fd);
        }
        claim->fd = open(claim->path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (claim->fd < 0) {
            return -errno;
        }
        if (flock(claim->fd, LOCK_EX | LOCK_NB) == 0 && names_file(claim->fd, claim->path)) {
            return 0;
        }
    }
    return -EBUSY;
}

static int
stale_detach(struct xdp_claim *claim, const struct interface *interface, struct fault *fault)
{
    long process;
    uint32_t id = attached_program(interface->index);
    if (id == 0) {
        return 0;
    }
    if (id == claim_file_read(claim->fd, &process)) {
        int result = bpf_xdp_detach((int)interface->index, 0, NULL);
        if (result == 0) {
            return 0;
        }
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot detach the XDP program that an earlier run left on %s: %s. Try",
                  interface->name, strerror(-result));
        fault_remedy(fault, "ip link set dev %s xdp off", interface->name);
        return result;
    }
    char name[XDP_NAME_BYTES];
    program_name(id, name);
    foreign_fault(interface->name, name, id, fault);
    return -EBUSY;
}

/* Read the claim file of the interface, if there is one. */
static void claim_read(struct xdp_state *state, uint32_t index)
{
    char path[PATH_BYTES];
    claim_path(path, index);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) {
        state->unknown = errno != ENOENT;
        return;
    }
    long process = 0;
    state->ours = state->id != 0 && claim_file_read(fd, &process) == state->id;
    if (flock(fd, LOCK_SH | LOCK_NB) != 0) {
        (void)claim_file_read(fd, &process);
        state->process = process;
    }
    (void)close(fd);
}

void xdp_read(struct xdp_state *state, uint32_t index)
{
    *state = (struct xdp_state){.id = attached_program(index)};
    if (state->id != 0) {
        program_name(state->id, state->name);
    }
    claim_read(state, index);
}

int xdp_check(const struct xdp_state *state, const char *interface, struct fault *fault)
{
    if (state->process != 0) {
        busy_fault(interface, state->process, fault);
        return -EBUSY;
    }
    if (state->id != 0 && !state->ours && !state->unknown) {
        foreign_fault(interface, state->name, state->id, fault);
        return -EBUSY;
    }
    return 0;
}

int xdp_claim(struct xdp_claim *claim, const struct interface *interface, struct fault *fault)
{
    (void)libbpf_set_print(libbpf_print);
    (void)libxdp_set_print(libxdp_print);
    claim->index = interface->index;
    (void)xdp_sweep(NULL, 0);
    int result = claim_lock(claim);
    if (claim->fd < 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot write %s: %s. af_xdp records there which program it attaches to %s, so "
                  "that a later start can detach it. Run it as root, or use af_packet",
                  claim->path, strerror(-result), interface->name);
        return result;
    }
    if (result != 0) {
        long process;
        (void)claim_file_read(claim->fd, &process);
        busy_fault(interface->name, process, fault);
    } else {
        result = stale_detach(claim, interface, fault);
        if (result == -EBUSY) {
            (void)unlink(claim->path); /* The program that it names is no longer attached. */
        }
    }
    if (result != 0) {
        (void)close(claim->fd);
        claim->fd = -1;
    }
    return result;
}

void xdp_record(struct xdp_claim *claim)
{
    char text[TEXT_BYTES];
    int bytes =
        snprintf(text, sizeof(text), "%u %ld\n", attached_program(claim->index), (long)getpid());
    ASSERT(claim->fd >= 0);
    if (ftruncate(claim->fd, 0) == 0) {
        ssize_t written = pwrite(claim->fd, text, (size_t)bytes, 0);
        /* If /run is full, a later start reports the program and how to detach it. */
        (void)written;
    }
}

void xdp_release(struct xdp_claim *claim)
{
    if (claim->fd < 0) {
        return;
    }
    long process;
    uint32_t id = claim_file_read(claim->fd, &process);
    if (id != 0 && attached_program(claim->index) == id) {
        (void)bpf_xdp_detach((int)claim->index, 0, NULL);
    }
    (void)unlink(claim->path);
    (void)close(claim->fd);
    claim->fd = -1;
}
