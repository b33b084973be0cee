/* nodes.c: see nodes.h. */
#define _GNU_SOURCE /* O_CLOEXEC, dup3 */
#include "engine/tools/lab/nodes.h"

#include "engine/base/clock.h"
#include "engine/os/child.h"
#include "engine/os/file.h"
#include "engine/tools/cluster/cluster.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/lab/host.h"
#include "engine/tools/lab/lab_keys.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/close_range.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* For a node to serve, and for all to be healthy. */
constexpr uint64_t START_TIMEOUT_NS = 60'000'000'000;
constexpr int POLL_INTERVAL_NS = 10'000'000;
constexpr uint32_t TAIL_BYTES = 4096;

int nodes_write_config(const struct lab *lab,
                       const struct lab_cluster *cluster,
                       struct fault *fault)
{
    char keys[LAB_KEYS_VALUE_BYTES];
    if (lab_keys_choose(keys, fault) != 0) {
        return -EINVAL;
    }
    char path[PATH_MAX];
    lab_path(lab, LAB_CONFIG, 0, path);
    FILE *file = fopen(path, "wxe");
    if (file == nullptr) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot create %.300s: %s", path, strerror(error));
        return -error;
    }
    fprintf(file, "[cluster]\nid = %016" PRIx64 "\nkeys = %s\n", random_id(), keys);
    if (cluster->group_count > 1) {
        fprintf(file, "groups = %u\n", cluster->group_count);
    }
    for (uint32_t i = 0; i < lab->host_count; i++) {
        if (lab->hosts[i].node != 0) {
            fprintf(file, "[node %u]\naddress = %s:%u\ndata = n%u\n", lab->hosts[i].node,
                    lab->hosts[i].address, LAB_PORT, lab->hosts[i].node);
        }
    }
    fprintf(file,
            "[net]\nspec = %s\n[storage]\nsize = %" PRIu64 "\nsegment = 1MiB\ndurability = %s\n"
            "[raft]\nelection = 150ms-300ms\nheartbeat = 15ms\n",
            cluster->spec, cluster->size_bytes, cluster->durability);
    if (file_close_written(file) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write %.300s: %s", path, strerror(errno));
        return -EIO;
    }
    return 0;
}

static int format_group(const struct config *config, struct fault *fault)
{
    for (uint32_t i = 0; i < config->node_count && config->durability == CONFIG_DSYNC; i++) {
        const struct config_node *node = &config->nodes[i];
        char path[PATH_MAX];
        struct stat status;
        if (!data_log_path(node->data, path, sizeof path) || stat(path, &status) == 0) {
            continue;
        }
        struct format_config format = {
            .cluster = config->cluster,
            .store = random_id(),
            .node = node->id,
            .segment_bytes = config->segment_bytes,
        };
        int result = create_log(node->data, config->size_bytes / PAGE_BYTES * PAGE_BYTES, &format,
                                false, fault);
        if (result != 0) {
            return result;
        }
    }
    return 0;
}

int nodes_format(const struct lab *lab, const struct config *config, struct fault *fault)
{
    static struct config group; /* Large. */
    int result = 0;
    ASSERT(config->node_count == lab->node_count);
    for (uint32_t i = 0; i < config->group_count && result == 0; i++) {
        config_group(config, i, &group);
        result = format_group(&group, fault);
    }
    return result;
}

void nodes_last_line(const struct lab *lab, uint32_t number, char line[NODES_LINE_BYTES])
{
    char path[PATH_MAX];
    char text[TAIL_BYTES];
    lab_path(lab, LAB_OUTPUT, number, path);
    file_read_end(text, sizeof text, path);
    const char *last = strrchr(text, '\n');
    (void)snprintf(line, NODES_LINE_BYTES, "%.*s", (int)NODES_LINE_BYTES - 1,
                   last != nullptr ? last + 1 : text);
}

/* ---- Starting a node. ---- */

/* The node stays in the caller's session. With autogroups a session is a group of the scheduler,
 * and a yield gives the CPU only to threads of the same group (docs/operating/cpu.md). */
static void leave_terminal(void)
{
    (void)setpgid(0, 0);
    int terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC);
    if (terminal >= 0) {
        (void)ioctl(terminal, TIOCNOTTY);
    }
}

/* In the child: run the node's program; does not return. */
static void exec_node(const struct lab *lab, uint32_t number, int output)
{
    char program[PATH_MAX];
    char node[16];
    char slow[64];
    char lifeline[64];
    bool is_known = child_find_sibling("thole", program);
    int null = open("/dev/null", O_RDONLY);
    if (!is_known || null < 0 || chdir(lab->dir) != 0 || dup2(null, 0) != 0 ||
        dup2(output, 1) != 1 || dup2(output, 2) != 2) {
        _exit(FAULT_ENVIRONMENT);
    }
    (void)close_range(3, ~0u, CLOSE_RANGE_CLOEXEC); /* The caller's open files. */
    leave_terminal();
    (void)snprintf(node, sizeof node, "%u", number);
    (void)snprintf(slow, sizeof slow, "0,file=n%u.slow", number);
    (void)snprintf(lifeline, sizeof lifeline, "--lifeline=" LAB_KERNEL_ADDRESS, number);
    (void)execl(program, "thole", "start", "-c", LAB_CONFIG, "--node", node, "--idle", lab->idle,
                "--slow-disk", slow, strcmp(lab->spec, "udp") != 0 ? lifeline : nullptr,
                (char *)nullptr);
    dprintf(2, "cannot run %s: %s\n", program, strerror(errno));
    _exit(FAULT_ENVIRONMENT);
}

/* In a child: enter the node's namespaces, fork the node, and write its pid to `out`. Does not
 * return; the keeper adopts the node. */
static void start_at_host(const struct lab *lab, uint32_t host, int output, int out)
{
    int result = lab_enter(lab, host, true);
    pid_t pid = result == 0 ? fork() : -1;
    if (pid == 0) {
        exec_node(lab, lab->hosts[host].node, output);
    }
    (void)!write(out, &pid, sizeof pid);
    _exit(0);
}

static uint32_t find_host(const struct lab *lab, uint32_t number)
{
    for (uint32_t i = 0; i < lab->host_count; i++) {
        if (lab->hosts[i].node == number) {
            return i;
        }
    }
    ASSERT(false);
    return LAB_SWITCH;
}

/* Start a node. Returns its process; `pid` is 0 when it failed. */
static struct process_id launch(const struct lab *lab, uint32_t number, int output)
{
    int ends[2];
    pid_t node = -1;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return (struct process_id){0};
    }
    pid_t parent = fork();
    if (parent == 0) {
        start_at_host(lab, find_host(lab, number), output, ends[1]);
    }
    (void)close(ends[1]);
    if (parent > 0) {
        (void)!read(ends[0], &node, sizeof node);
        (void)waitpid(parent, nullptr, 0);
    }
    (void)close(ends[0]);
    return node > 0 ? process_find(node) : (struct process_id){0};
}

/* Whether the file contains `wanted` after an offset. */
static bool contains(int fd, off_t from, const char *wanted)
{
    char text[4 * TAIL_BYTES];
    ssize_t bytes = pread(fd, text, sizeof text - 1, from);
    text[bytes < 0 ? 0 : bytes] = '\0';
    return strstr(text, wanted) != nullptr;
}

static void start_fault(const struct lab *lab, uint32_t number, bool ended, struct fault *fault)
{
    char line[NODES_LINE_BYTES];
    nodes_last_line(lab, number, line);
    fault_set(fault, FAULT_ENVIRONMENT, "node %u %s: `%s` (all its output is in %.200s/n%u.err)",
              number, ended ? "ended instead of serving" : "does not serve", line, lab->dir,
              number);
}

int nodes_start(struct lab *lab, uint32_t number, struct fault *fault)
{
    ASSERT(number >= 1);
    ASSERT(number <= lab->node_count);
    char path[PATH_MAX];
    char serving[64];
    lab_path(lab, LAB_OUTPUT, number, path);
    (void)snprintf(serving, sizeof serving, "serving node %u pid ", number);
    int output = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (output < 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write %.300s: %s", path, strerror(error));
        return -error;
    }
    off_t from = lseek(output, 0, SEEK_END);
    struct process_id *process = &lab->nodes[number - 1];
    *process = launch(lab, number, output);
    uint64_t begin_ns = clock_now_ns();
    bool serves = false;
    bool ended = false;
    while (!serves && !ended && clock_now_ns() - begin_ns < START_TIMEOUT_NS) {
        clock_sleep_ns(POLL_INTERVAL_NS);
        ended = !process_is_alive(*process);
        serves = contains(output, from, serving) && !ended;
    }
    (void)close(output);
    if (!serves) {
        start_fault(lab, number, ended, fault);
        return -ESRCH;
    }
    return lab_save(lab, fault);
}

/* ---- Waiting for a healthy cluster. ---- */

/* In the child at the clients' host. */
static int wait_until_healthy(const struct config *file, uint32_t group, struct fault *fault)
{
    static struct config config; /* Large, like the next. */
    static struct cluster_view cluster;
    char line[HEALTH_LINE_BYTES];
    char label[24] = "";
    if (file->group_count > 1) {
        (void)snprintf(label, sizeof label, "group %u: ", group);
    }
    config_group(file, group, &config);
    if (cluster_open(&cluster, &config, nullptr, fault) != 0) {
        return fault_errno(fault);
    }
    cluster_wait_healthy(&cluster, &(struct health_wait){.timeout_ns = START_TIMEOUT_NS});
    cluster_close(&cluster);
    health_line(&cluster.health, line);
    if (!cluster.health.healthy) {
        return fault_set(fault, FAULT_UNAVAILABLE,
                         "the nodes run, but the cluster is not healthy: %s%s", label, line);
    }
    printf("%s%s\n", label, line);
    return 0;
}

int nodes_wait_healthy(const struct lab *lab, struct fault *fault)
{
    static struct config config;
    char path[PATH_MAX];
    lab_path(lab, LAB_CONFIG, 0, path);
    int result = config_load(&config, path, fault);
    uint32_t home = 0;
    int ends[2];
    if (result != 0 || lab_find_host(lab, LAB_HOME, &home, fault) != 0) {
        return fault_errno(fault);
    }
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot open a pipe: %s", strerror(errno));
    }
    (void)fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        result = lab_enter(lab, home, false);
        if (result != 0) {
            fault_set(fault, FAULT_INTERNAL, "cannot enter the clients' host: %s",
                      strerror(-result));
        }
        for (uint32_t group = 0; group < config.group_count && fault->code == 0; group++) {
            (void)wait_until_healthy(&config, group, fault);
        }
        (void)!write(ends[1], fault, sizeof *fault);
        (void)fflush(stdout);
        _exit(0);
    }
    (void)close(ends[1]);
    fault->code = FAULT_INTERNAL;
    ssize_t bytes = pid > 0 ? read(ends[0], fault, sizeof *fault) : -1;
    (void)close(ends[0]);
    if (pid > 0) {
        (void)waitpid(pid, nullptr, 0);
    }
    if (bytes != (ssize_t)sizeof *fault) {
        fault_set(fault, FAULT_INTERNAL, "cannot watch the nodes of the lab");
    }
    return fault->code == 0 ? 0 : -EIO;
}
