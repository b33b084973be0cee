/* groups.c: see groups.h. */
#define _GNU_SOURCE /* fopencookie */
#include "engine/tools/common/groups.h"

#include "engine/config/host_names.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/command_net.h"
#include "engine/tools/common/payload.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define KEY_BYTES_MAX 65536u

static struct {
    bool has_number; /* Of --group. */
    const char *key; /* Of --group-by; NULL: not given. */
    uint32_t current;
    bool is_child;
    int turn_fd;        /* In a child: becomes readable when it may print. 0: it may. */
    const char *path;   /* NULL: no file was read yet. */
    struct config file; /* Large. */
} groups;

/* ---- One group. ---- */

static int
read_choice(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    (void)member;
    bool is_key = strcmp(row->name, "group-by") == 0;
    if (is_key ? groups.has_number : groups.key != NULL) {
        return option_refuse(fault, "is one choice too many: give --group or --group-by");
    }
    groups.has_number = !is_key;
    return is_key ? option_read_text(row, text, &groups.key, fault)
                  : option_read_number(row, text, &groups.current, fault);
}

const struct option_row group_options[] = {
    {"group", "G", "Only this Raft group, if the cluster has several; the first is 0",
     .read = read_choice, .bytes = sizeof groups.current, .max = GROUPS_MAX - 1},
    {"group-by", "TEXT", "Only the group of this key, as thole_group_of_key() computes it",
     .read = read_choice, .bytes = sizeof groups.key, .max = KEY_BYTES_MAX},
    {0},
};

bool groups_has_choice(void)
{
    return groups.has_number || groups.key != NULL;
}

int groups_load(const char *path, struct fault *fault)
{
    if (groups.path != NULL) {
        return 0;
    }
    if (config_load(&groups.file, path, fault) != 0) {
        return fault->code;
    }
    if (groups.key != NULL) {
        groups.current =
            config_group_of_key(groups.key, strlen(groups.key), groups.file.group_count);
    }
    if (config_check_group(&groups.file, path, groups.current, fault) != 0) {
        return fault->code;
    }
    groups.path = path;
    return 0;
}

const struct config *groups_file(void)
{
    ASSERT(groups.path != NULL);
    return &groups.file;
}

void groups_resolve_hosts(void)
{
    static struct config now; /* Large. */
    struct fault ignored = {0};
    now = *groups_file();
    for (uint32_t i = 0; i < now.node_count; i++) {
        if (now.nodes[i].host[0] != '\0') {
            now.nodes[i].address = (struct nic_address){0};
        }
    }
    if (config_host_resolve_all(&now, groups.path, config_host_resolve, &ignored) == 0) {
        groups.file = now;
    }
}

int groups_config(const char *path, struct config *config, struct fault *fault)
{
    if (groups_load(path, fault) != 0) {
        return fault->code;
    }
    if (groups_covered() > 1 && !groups.is_child) {
        return fault_set(fault, FAULT_USAGE,
                         "%.200s has %u groups, each with its own log, and this command works on "
                         "one: add --group G, from 0 to %u, or --group-by TEXT",
                         path, groups.file.group_count, groups.file.group_count - 1);
    }
    config_group(&groups.file, groups.current, config);
    return 0;
}

uint32_t groups_current(void)
{
    return groups.current;
}

uint32_t groups_covered(void)
{
    return groups_has_choice() ? 1 : groups_file()->group_count;
}

/* ---- The output of a child. ---- */

struct labelled_stream {
    int fd;
    bool has_label;
    bool is_in_line;
};

bool groups_is_child(void)
{
    return groups.is_child;
}

void groups_wait_turn(void)
{
    eventfd_t ignored;
    while (groups.turn_fd != 0 && eventfd_read(groups.turn_fd, &ignored) != 0) {
        ASSERT(errno == EINTR);
    }
    groups.turn_fd = 0;
}

static ssize_t write_labelled(void *cookie, const char *text, size_t bytes)
{
    struct labelled_stream *stream = cookie;
    groups_wait_turn();
    for (size_t at = 0; at < bytes;) {
        const char *newline = memchr(text + at, '\n', bytes - at);
        int line = (int)(newline != NULL ? (size_t)(newline - text) + 1 - at : bytes - at);
        int result = stream->has_label && !stream->is_in_line
                         ? dprintf(stream->fd, "group %u:%s%.*s", groups.current,
                                   text[at] == '\n' ? "" : " ", line, text + at)
                         : dprintf(stream->fd, "%.*s", line, text + at);
        if (result < 0) {
            return 0;
        }
        stream->is_in_line = newline == NULL;
        at += (size_t)line;
    }
    return (ssize_t)bytes;
}

static FILE *open_labelled(struct labelled_stream *stream, int buffering)
{
    FILE *file = fopencookie(stream, "w", (cookie_io_functions_t){.write = write_labelled});
    ASSERT(file != NULL);
    (void)setvbuf(file, NULL, buffering, 0);
    return file;
}

/* ---- All groups. ---- */

struct child {
    pid_t pid; /* -1: it could not be started. */
    int turn_fd;
    int error;
};

/* Returns the exit code. As in main.c, a stdout that the caller had closed is no failure. */
static int run_child(const struct groups_job *job, uint32_t group, int turn_fd)
{
    static struct labelled_stream output = {.fd = STDOUT_FILENO};
    static struct labelled_stream errors = {.fd = STDERR_FILENO, .has_label = true};
    groups.is_child = true;
    groups.current = group;
    groups.turn_fd = turn_fd;
    output.has_label = !job->json;
    stdout = open_labelled(&output, _IOLBF);
    stderr = open_labelled(&errors, _IONBF);
    payload_label_json(group);
    int code = job->run(job->context);
    bool is_written = fflush(stdout) == 0 && ferror(stdout) == 0;
    if (!is_written && (fcntl(STDOUT_FILENO, F_GETFL) & O_ACCMODE) != O_RDONLY) {
        struct fault fault = {0};
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot write to stdout: is it full?");
        return command_fail(&fault);
    }
    return code;
}

static struct child start_child(const struct groups_job *job, uint32_t group)
{
    pid_t parent = getpid();
    struct child child = {.turn_fd = eventfd(0, EFD_CLOEXEC)};
    (void)fflush(NULL);
    child.pid = child.turn_fd < 0 ? -1 : fork();
    child.error = errno;
    if (child.pid == 0) {
        /* An interrupted command must change nothing afterwards. */
        bool is_tied = prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent;
        exit(is_tied ? run_child(job, group, child.turn_fd) : FAULT_INTERNAL);
    }
    return child;
}

/* Let the child print, and wait for its end. Returns its exit code. */
static int finish_child(const struct child *child, uint32_t group)
{
    struct fault fault = {0};
    int status = 0;
    if (child->pid < 0) {
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot start a process for group %u: %s", group,
                  strerror(child->error));
        return command_fail(&fault);
    }
    (void)eventfd_write(child->turn_fd, 1);
    (void)close(child->turn_fd);
    while (waitpid(child->pid, &status, 0) < 0) {
        ASSERT(errno == EINTR);
    }
    if (WIFEXITED(status)) {
        return WEXITSTATUS(status);
    }
    if (WTERMSIG(status) == SIGPIPE) {
        (void)raise(SIGPIPE); /* The reader of the output has left. */
    }
    fault_set(&fault, FAULT_INTERNAL, "the process for group %u has ended by a signal: %s", group,
              strsignal(WTERMSIG(status)));
    return command_fail(&fault);
}

int groups_each(const struct groups_job *job)
{
    ASSERT(job->count >= 1 && job->count <= GROUPS_MAX);
    ASSERT(!groups.is_child);
    if (job->count == 1) {
        return job->run(job->context);
    }
    struct child children[GROUPS_MAX];
    /* A DPDK port belongs to one process at a time. */
    bool at_once = job->order == GROUPS_AT_ONCE && command_net_is_socket();
    uint32_t started = 0;
    int worst = 0;
    (void)signal(SIGCHLD, SIG_DFL); /* If it is ignored, the kernel discards the exit codes. */
    for (uint32_t group = 0; group < job->count; group++) {
        for (; started < (at_once ? job->count : group + 1); started++) {
            children[started] = start_child(job, started);
        }
        int code = finish_child(&children[group], group);
        worst = code > worst ? code : worst;
        if (code != 0 && job->order == GROUPS_UNTIL_FAILURE) {
            break;
        }
    }
    return worst;
}

void *groups_share(size_t bytes)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(memory != MAP_FAILED);
    return memory;
}

const char *groups_file_name(const char *name, char buffer[PATH_MAX + 8])
{
    if (!groups.is_child) {
        return name;
    }
    (void)snprintf(buffer, PATH_MAX + 8, "%.*s.%u", PATH_MAX, name, groups.current);
    return buffer;
}
