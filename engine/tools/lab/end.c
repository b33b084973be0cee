/* end.c: ends a lab, or removes what a crashed one has left. */
#define _GNU_SOURCE

#include "engine/config/group.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/lab/lab.h"
#include "engine/tools/lab/lab_keys.h"
#include "engine/tools/lab/nodes.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr int STOP_MS = 10000;

static void stop_nodes(const struct lab *lab)
{
    for (uint32_t i = 0; i < lab->node_count; i++) {
        (void)process_signal(lab->nodes[i], SIGTERM);
    }
    for (uint32_t i = 0; i < lab->node_count; i++) {
        (void)process_wait_end(lab->nodes[i], STOP_MS);
    }
}

/* Kill the processes in these namespaces. Hold the namespaces open meanwhile, because the kernel
 * may give the inode of a removed namespace to a new one. */
static void kill_processes(const struct lab *lab, const uint64_t *inodes, uint32_t count)
{
    int fds[LAB_HOSTS_MAX + 1];
    uint64_t held[LAB_HOSTS_MAX + 1];
    uint32_t held_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        char path[LAB_NAMESPACE_BYTES];
        struct stat status;
        lab_namespace(lab, i < lab->host_count ? i : LAB_SWITCH, path);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd >= 0 && fstat(fd, &status) == 0 && status.st_ino == inodes[i]) {
            fds[held_count] = fd;
            held[held_count++] = inodes[i];
        } else if (fd >= 0) {
            (void)close(fd);
        }
    }
    if (process_is_alive(lab->keeper)) { /* So the paths above were those of the keeper. */
        (void)process_kill_in(held, held_count);
    }
    for (uint32_t i = 0; i < held_count; i++) {
        (void)close(fds[i]);
    }
}

void lab_end(struct lab *lab)
{
    uint64_t inodes[LAB_HOSTS_MAX + 1];
    uint32_t count = 0;
    for (; count < lab->host_count; count++) {
        inodes[count] = lab->hosts[count].inode;
    }
    inodes[count++] = lab->switch_inode;
    if (lab->life == LAB_ALIVE) {
        stop_nodes(lab);
        kill_processes(lab, inodes, count);
        keeper_end(lab);
    }
    char path[PATH_MAX];
    for (uint32_t i = 1; i <= lab->node_count; i++) {
        lab_path(lab, LAB_SLOW, i, path);
        (void)unlink(path);
    }
    lab_path(lab, "lab.json", 0, path);
    (void)unlink(path);
    lab->life = LAB_NONE;
}

static bool is_lab_config(const char *path)
{
    static struct config config; /* Large. */
    struct fault ignored = {0};
    bool is_lab = config_load(&config, path, &ignored) == 0;
    for (uint32_t i = 0; is_lab && i < config.node_count; i++) {
        is_lab = config.nodes[i].id == i + 1 &&
                 ip_to_v4(config.nodes[i].address.ip) == LAB_FIRST_IPV4 + i;
    }
    return is_lab;
}

int lab_check_files(const struct lab *lab, struct fault *fault)
{
    char path[PATH_MAX];
    lab_path(lab, LAB_CONFIG, 0, path);
    bool is_foreign = access(path, F_OK) == 0;
    if (is_foreign && is_lab_config(path)) {
        return 0;
    }
    for (uint32_t i = 1; i <= VOTERS_MAX && !is_foreign; i++) {
        lab_path(lab, LAB_DATA "/" DATA_LOG_NAME, i, path);
        is_foreign = access(path, F_OK) == 0;
    }
    if (is_foreign) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "%.300s was not created by a lab, and is left as it is: use another folder with --dir",
            path);
    }
    return is_foreign ? -EEXIST : 0;
}

static int delete_path(const char *path, bool is_folder)
{
    int result = is_folder ? rmdir(path) : unlink(path);
    return result == 0 || errno == ENOENT ? 0 : -errno;
}

/* Delete a group's log and its folder. `path` tells what failed. */
static int delete_log(const char *data, uint32_t group, char path[PATH_MAX])
{
    char folder[CONFIG_PATH_BYTES];
    if (group > 0 && !config_group_data(data, false, group, folder)) {
        return 0;
    }
    (void)snprintf(path, PATH_MAX, "%.4000s/" DATA_LOG_NAME, group > 0 ? folder : data);
    int result = delete_path(path, false);
    if (result != 0 && (result != -ENOTDIR || group > 0)) {
        return result == -ENOTDIR ? 0 : result;
    }
    *strrchr(path, '/') = '\0';
    return delete_path(path, true);
}

int lab_remove_files(const struct lab *lab, struct fault *fault)
{
    char path[PATH_MAX];
    int result = 0;
    for (uint32_t i = 1; i <= VOTERS_MAX && result == 0; i++) {
        char data[PATH_MAX];
        lab_path(lab, LAB_DATA, i, data);
        for (uint32_t group = GROUPS_MAX; group-- > 0 && result == 0;) {
            result = delete_log(data, group, path);
        }
        if (result == 0) {
            lab_path(lab, LAB_OUTPUT, i, path);
            result = delete_path(path, false);
        }
    }
    if (result == 0 && lab_keys_are_drawn(lab, path)) {
        result = delete_path(path, false);
    }
    if (result == 0) {
        lab_path(lab, LAB_CONFIG, 0, path);
        result = delete_path(path, false);
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot delete %.300s: %s", path, strerror(-result));
        return result;
    }
    (void)rmdir(lab->dir); /* Fails while it holds other files. */
    return 0;
}
