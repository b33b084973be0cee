/* package.c: see package.h. */
#define _DEFAULT_SOURCE /* flock() */
#include "engine/tools/init/package.h"

#include "engine/base/text/name.h"
#include "engine/config/host_names.h"
#include "engine/keys/key_text.h"
#include "engine/os/file.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/option.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#define SERVICE_USER "thole" /* Also its group. */
#define SAMPLE_PATH  "/usr/share/thole/cluster.ini"
#define NODES_KEYS   PACKAGE_FOLDER "/" CONFIG_KEYS_DEFAULT

constexpr uint32_t KEY_COUNT = 3;
static_assert(KEY_COUNT <= KEY_LINES_MAX);

static const struct files_key cluster_keys[KEY_COUNT] = {
    {NODES_KEYS, KEY_NAME_NODES, NIC_ROLE_NODE},
    {PACKAGE_FOLDER "/metrics.keys", "metrics", NIC_ROLE_READER},
    {PACKAGE_FOLDER "/archive.keys", "archive", NIC_ROLE_READER},
};

/* A service falls back to these files. They leave the usual names free for the user. */
static const struct files_key sample_keys[KEY_COUNT] = {
    {NODES_KEYS, "sample-nodes", NIC_ROLE_NODE},
    {PACKAGE_FOLDER "/sample-metrics.keys", "sample-metrics", NIC_ROLE_READER},
    {PACKAGE_FOLDER "/sample-archive.keys", "sample-archive", NIC_ROLE_READER},
};

bool package_has_place(const char *path)
{
    char folder[PATH_MAX];
    char name[PATH_MAX];
    struct stat named;
    struct stat own;
    (void)snprintf(folder, sizeof folder, "%s", path);
    (void)snprintf(name, sizeof name, "%s", path);
    return strcmp(basename(name), strrchr(PACKAGE_CONFIG, '/') + 1) == 0 &&
           stat(dirname(folder), &named) == 0 && stat(PACKAGE_FOLDER, &own) == 0 &&
           named.st_dev == own.st_dev && named.st_ino == own.st_ino &&
           getgrnam(SERVICE_USER) != nullptr;
}

struct files package_files(bool is_sample)
{
    const struct group *group = getgrnam(SERVICE_USER);
    ASSERT(group != nullptr);
    struct files files = {.key_count = KEY_COUNT, .has_group = true, .group = group->gr_gid};
    memcpy(files.keys, is_sample ? sample_keys : cluster_keys, sizeof sample_keys);
    return files;
}

int package_lock(struct fault *fault)
{
    int fd = open(PACKAGE_FOLDER, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot lock " PACKAGE_FOLDER ": %s",
                         strerror(errno));
    }
    return 0;
}

/* ---- Whether the sample is in use. ---- */

static bool is_regular(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 && S_ISREG(status.st_mode);
}

static bool is_unchanged(void)
{
    static char texts[2][CONFIG_FILE_BYTES_MAX];
    if (!is_regular(PACKAGE_CONFIG)) {
        return false;
    }
    size_t bytes = file_read(texts[0], sizeof texts[0], SAMPLE_PATH);
    return bytes > 0 && file_read(texts[1], sizeof texts[1], PACKAGE_CONFIG) == bytes &&
           memcmp(texts[0], texts[1], bytes) == 0;
}

/* Whether the file has the lines of these keys, and not a byte more. */
static bool has_only(const struct files_key *keys, uint32_t count)
{
    struct key_file file;
    if (!is_regular(keys->path) ||
        key_file_open(&file, keys->path, KEY_HOLDER_NONE, &(struct fault){0}) != 0) {
        return false;
    }
    size_t bytes = 0;
    bool is_same = file.keys->count == count;
    for (uint32_t i = 0; i < count && is_same; i++) {
        const struct seal_key *key = &file.keys->keys[i];
        is_same = strcmp(key->name, keys[i].name) == 0 && key->role == keys[i].role;
        bytes +=
            strlen(key->name) + strlen(key_role_names[key->role]) + strlen("  \n") + KEY_DIGITS;
    }
    is_same = is_same && bytes == file.text_bytes;
    key_file_close(&file);
    return is_same;
}

/* Find a file of the folder with this suffix, other than the configuration. */
static bool find_other(const char *suffix, char path[PATH_MAX])
{
    struct folder folder;
    bool is_found = false;
    folder_open(&folder, PACKAGE_FOLDER);
    while (!is_found && folder_next(&folder)) {
        const char *dot = strrchr(folder.name, '.');
        (void)snprintf(path, PATH_MAX, PACKAGE_FOLDER "/%s", folder.name);
        is_found = dot != nullptr && strcmp(dot, suffix) == 0 && strcmp(path, PACKAGE_CONFIG) != 0;
    }
    folder_close(&folder);
    return is_found;
}

int package_check_unused(struct fault *fault)
{
    static struct config sample; /* Large. */
    struct stat status;
    if (!is_unchanged()) {
        return fault_set(fault, FAULT_USAGE, PACKAGE_CONFIG " is not a copy of " SAMPLE_PATH);
    }
    if (config_load_unresolved(&sample, PACKAGE_CONFIG, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < sample.node_count; i++) {
        if (group_logs_has_any(sample.nodes[i].data)) {
            return fault_set(fault, FAULT_USAGE, "the sample has a log in %.100s",
                             sample.nodes[i].data);
        }
    }
    for (uint32_t i = 0; i < KEY_COUNT; i++) {
        if (lstat(sample_keys[i].path, &status) == 0 &&
            !has_only(&sample_keys[i], i == 0 ? KEY_COUNT : 1)) {
            return fault_set(fault, FAULT_USAGE, "%s is not as the package made it",
                             sample_keys[i].path);
        }
    }
    char path[PATH_MAX];
    if (find_other(".ini", path)) { /* Its default key file is that of the sample. */
        return fault_set(fault, FAULT_USAGE, "%.100s may use the sample's keys", path);
    }
    return 0;
}

int package_check_without_keys(struct fault *fault)
{
    char path[PATH_MAX];
    return find_other(".keys", path) ? fault_set(fault, FAULT_USAGE, "%.100s exists", path) : 0;
}

/* ---- The next commands. ---- */

void package_warn_about_data(const char *data)
{
    if (strncmp(data, PACKAGE_DATA "/", strlen(PACKAGE_DATA "/")) != 0) {
        option_warn("the nodes' service can only write " PACKAGE_DATA
                    ": add ReadWritePaths= for the folder of --data with `systemctl edit thole@`");
    }
}

void package_print_receiving(void)
{
    printf("    chown root:" SERVICE_USER " " NODES_KEYS " && chmod 640 " NODES_KEYS "\n");
}

void package_print_data_folder(const char *folder)
{
    printf("    install -d -o " SERVICE_USER " -g " SERVICE_USER " -m 750 %s\n",
           name_path(folder).text);
}

void package_print_start(const struct config_node *node)
{
    printf("    runuser -u " SERVICE_USER " -- thole format -c " PACKAGE_CONFIG " --node %u\n"
           "    systemctl enable --now thole@%u\n",
           node->id, node->id);
}
