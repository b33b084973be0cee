/* create_log.c: see create_log.h. */
#define _GNU_SOURCE /* renameat2 */
#include "engine/tools/common/create_log.h"

#include "engine/os/file.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/new_file.h"
#include "engine/tools/common/tool_disk.h"
#include "storage/kernel/disk_content.h"
#include "storage/recovery/former_log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

bool data_log_path(const char *data, char *path, size_t path_bytes)
{
    struct stat status;
    bool device = stat(data, &status) == 0 && !S_ISDIR(status.st_mode);
    int length = device ? snprintf(path, path_bytes, "%s", data)
                        : snprintf(path, path_bytes, "%s/%s", data, DATA_LOG_NAME);
    return length > 0 && (size_t)length < path_bytes;
}

uint64_t random_id(void)
{
    uint64_t id = 0;
    while (id == 0) {
        ssize_t got = getrandom(&id, sizeof(id), 0);
        ASSERT(got == (ssize_t)sizeof(id));
    }
    return id;
}

/* ---- What is in the way. ---- */

bool data_is_group_folder(const char *name)
{
    size_t word = strlen("group");
    return strncmp(name, "group", word) == 0 && name[word] != '\0' &&
           name[word + strspn(name + word, "0123456789")] == '\0';
}

int create_log_check_folder(const char *data, const char *known, struct fault *fault)
{
    struct folder folder;
    int result = folder_open(&folder, "%s", data);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot read the folder %s: %s", data,
                  strerror(-result));
        return result;
    }
    const char *allowed = known == nullptr ? DATA_LOG_NAME DISK_FILE_UNFORMATTED : known;
    const char *found = nullptr;
    while (found == nullptr && folder_next(&folder)) {
        bool ignored = strcmp(folder.name, allowed) == 0 ||
                       strcmp(folder.name, "lost+found") == 0 || data_is_group_folder(folder.name);
        found = ignored ? nullptr : folder.name;
    }
    if (found != nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT, "%s is not empty: it holds `%s`; name another folder%s",
                  data, found,
                  known == nullptr ? ", or give --force to create the log beside these files" : "");
    }
    folder_close(&folder);
    return found != nullptr ? -ENOTEMPTY : 0;
}

int create_log_check_no_entries(const char *path, const char *advice, struct fault *fault)
{
    struct tool_disk tool;
    int result = tool_disk_open(&tool, path, DISK_ACCESS_READ, FORMER_LOG_READ_BYTES, fault);
    if (result != 0) {
        return result;
    }
    struct former_log former;
    uint8_t *buffer = mem_alloc(&tool.mem, "some pages", 1, FORMER_LOG_READ_BYTES, PAGE_BYTES);
    bool found = former_log_find(tool.disk, buffer, &former);
    result = disk_check(tool.disk, fault);
    if (result == 0 && found) {
        char node[24] = "";
        if (former.node != 0) {
            (void)snprintf(node, sizeof node, "node %u of ", former.node);
        }
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s holds what is left of a log of %scluster %016" PRIx64
                  ", whose superblocks are gone: %s",
                  path, node, former.cluster, advice);
        result = -EEXIST;
    }
    tool_disk_close(&tool);
    return result;
}

/* Whether an interrupted format of version 0.1.0 left this file: it has no superblock, no entries,
 * and zeros at both ends. `thole start` finds no log in it either. */
static bool is_unfinished(const char *path, const struct stat *status)
{
    struct disk_file file;
    struct fault ignored = {0};
    if (!S_ISREG(status->st_mode) || status->st_size == 0) {
        return S_ISREG(status->st_mode);
    }
    if (disk_file_open(path, DISK_ACCESS_READ, &file, &ignored) != 0) {
        return false;
    }
    enum disk_content content = DISK_CONTENT_OTHER;
    const char *name;
    int result = disk_content_identify(&file, path, &content, &name, &ignored);
    disk_file_close(&file);
    return result == 0 && content == DISK_CONTENT_NONE &&
           create_log_check_no_entries(path, "", &ignored) == 0;
}

int create_log_check(const char *data, struct fault *fault)
{
    char path[PATH_MAX];
    struct stat status;
    if (stat(data, &status) != 0 || !data_log_path(data, path, sizeof path)) {
        return 0;
    }
    if (stat(path, &status) != 0) {
        return create_log_check_folder(data, nullptr, fault);
    }
    if (S_ISBLK(status.st_mode)) {
        const char *advice =
            "keep a copy of it, give --force to destroy it, or name another device";
        int result = disk_content_check_empty(path, fault);
        return result == 0 ? create_log_check_no_entries(path, advice, fault) : result;
    }
    if (!is_unfinished(path, &status)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s holds a log already: give --force to destroy it, or name another folder",
                  data);
        return -EEXIST;
    }
    return 0;
}

/* Refuse what must not be lost, or with `force` remove an old log if one of `bytes` fits in its
 * place. */
static int
clear_path(const char *data, const char *path, uint64_t bytes, bool force, struct fault *fault)
{
    struct stat status;
    int result = force ? 0 : create_log_check(data, fault);
    if (result != 0 || stat(path, &status) != 0 || S_ISBLK(status.st_mode)) {
        return result;
    }
    if (!S_ISREG(status.st_mode)) {
        fault_set(fault, FAULT_ENVIRONMENT, "%s is not a file: name a folder or a block device",
                  path);
        return -EINVAL;
    }
    char part[PATH_MAX + NAME_MAX];
    (void)snprintf(part, sizeof part, "%s" DISK_FILE_UNFORMATTED, path);
    result = disk_file_remove(part, fault);
    if (result == 0) {
        result = disk_file_check_replacement(path, bytes, fault);
    }
    return result == 0 ? disk_file_remove(path, fault) : result;
}

/* ---- Creation. ---- */

static int make_owned_folder(const char *path)
{
    int result = mkdir(path, 0755);
    if (result == 0) {
        new_file_give_to_owner(path, S_IFDIR);
    }
    return result;
}

/* Like mkdir(). A further group may be the first to need the node's folder. */
static int make_folder(const char *data)
{
    char parent[PATH_MAX];
    const char *slash = strrchr(data, '/');
    if (slash != nullptr && data_is_group_folder(slash + 1)) {
        (void)snprintf(parent, sizeof parent, "%.*s", (int)(slash - data), data);
        if (make_owned_folder(parent) == 0 && file_sync_entry(parent) != 0) {
            return -1;
        }
    }
    return make_owned_folder(data);
}

int create_log_folder(const char *data, bool *created, struct fault *fault)
{
    struct stat status;
    *created = stat(data, &status) != 0;
    if (*created && make_folder(data) != 0) {
        int error = errno;
        if (error == EROFS) {
            disk_file_fault_read_only(data, fault);
        } else {
            fault_set(fault, FAULT_ENVIRONMENT, "cannot create the folder %.200s: %s", data,
                      strerror(error));
        }
        return -error;
    }
    return 0;
}

int create_log_from(const char *path, const struct log_source *source, struct fault *fault)
{
    struct stat status;
    bool device = stat(path, &status) == 0 && S_ISBLK(status.st_mode);
    char part[PATH_MAX + NAME_MAX];
    (void)snprintf(part, sizeof part, "%s%s", path, device ? "" : source->suffix);
    int result = device ? 0 : disk_file_remove(part, fault);
    if (result == 0 && !(device && source->writes_all)) {
        result = source->quick || source->writes_all
                     ? disk_file_allocate(part, source->bytes, fault)
                     : disk_file_create(part, source->bytes, fault);
    }
    if (result != 0) {
        return result;
    }
    result = source->write(source->context, part, fault);
    if (result == 0 && !device) {
        new_file_give_to_owner(part, S_IFREG);
    }
    if (result == 0 && !device &&
        (renameat2(AT_FDCWD, part, AT_FDCWD, path, RENAME_NOREPLACE) != 0 ||
         file_sync_entry(path) != 0)) {
        result = -errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot rename %.200s to %.200s: %s", part, path,
                  strerror(-result));
    }
    if (result != 0 && !device) {
        (void)unlink(part);
    }
    return result;
}

/* Write the superblocks of an empty log; `context` is its struct format_config. */
static int write_empty_log(void *context, const char *path, struct fault *fault)
{
    struct tool_disk tool;
    int result = tool_disk_open(&tool, path, DISK_ACCESS_WRITE, PAGE_BYTES, fault);
    if (result != 0) {
        return result;
    }
    struct geometry geometry;
    uint8_t *page = mem_alloc(&tool.mem, "format: one page", 1, PAGE_BYTES, PAGE_BYTES);
    result = storage_format(tool.disk, context, page, &geometry, fault);
    if (result != 0 && fault->code == FAULT_INTERNAL) {
        fault->code = FAULT_ENVIRONMENT; /* No client relies on this disk yet. */
    }
    tool_disk_close(&tool);
    return result;
}

int create_log(const char *data,
               uint64_t bytes,
               const struct format_config *config,
               bool force,
               struct fault *fault)
{
    ASSERT(config->store != 0);
    ASSERT(bytes % PAGE_BYTES == 0);
    struct format_config format = *config;
    format.log_bytes = bytes; /* The rest of a larger device stays as it is. */
    const struct log_source empty = {
        .bytes = bytes,
        .quick = config->quick,
        .suffix = DISK_FILE_UNFORMATTED,
        .write = write_empty_log,
        .context = &format,
    };
    char path[PATH_MAX];
    bool created;
    int result = format_check_size(bytes, config->segment_bytes, fault);
    if (result == 0) {
        result = create_log_folder(data, &created, fault);
    }
    if (result != 0) {
        return result;
    }
    if (data_log_path(data, path, sizeof(path))) {
        result = clear_path(data, path, bytes, force, fault);
    } else {
        result = -ENAMETOOLONG;
        fault_set(fault, FAULT_ENVIRONMENT, "the name of the folder %s is too long", data);
    }
    if (result == 0) {
        result = create_log_from(path, &empty, fault);
    }
    if (result != 0 && created) {
        (void)rmdir(data);
    }
    return result;
}
