/* key_file.c: see key_file.h. */
#define _GNU_SOURCE /* explicit_bzero(), secure_getenv() */
#include "engine/keys/key_file.h"

#include "engine/base/siphash.h"
#include "engine/base/text/name.h"
#include "engine/keys/key_text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SECRET_ADVICE "For a Secret of Kubernetes set `defaultMode: 0440`, and `fsGroup` in the pod"

/* ---- Finding. ---- */

struct key_choice key_file_choose(const struct config *config)
{
    const char *variable = secure_getenv(KEYS_VARIABLE);
    bool has_variable = variable != nullptr && variable[0] != '\0';
    if (has_variable ? config_keys_are_off(variable) : config != nullptr && config->has_keys_off) {
        return (struct key_choice){.origin = KEY_ORIGIN_OFF};
    }
    if (has_variable) {
        return (struct key_choice){KEY_ORIGIN_NAMED, variable};
    }
    if (config == nullptr || config->keys[0] == '\0') {
        return (struct key_choice){.origin = KEY_ORIGIN_DEFAULT};
    }
    bool is_named = (config->given >> CONFIG_KEY_KEYS & 1) != 0;
    return (struct key_choice){is_named ? KEY_ORIGIN_NAMED : KEY_ORIGIN_DEFAULT, config->keys};
}

const char *key_file_path(const struct config *config)
{
    return key_file_choose(config).path;
}

static int open_for_reading(const char *path)
{
    return open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
}

int key_file_try(const char *path)
{
    int fd = open_for_reading(path);
    if (fd < 0) {
        return errno;
    }
    (void)close(fd);
    return 0;
}

const char *key_file_client_path(const struct config *config)
{
    const struct key_choice choice = key_file_choose(config);
    int error = choice.origin == KEY_ORIGIN_DEFAULT && choice.path != nullptr
                    ? key_file_try(choice.path)
                    : 0;
    return error == ENOENT || error == EACCES || error == EPERM ? nullptr : choice.path;
}

bool key_file_is_lacking(const struct config *config)
{
    const struct key_choice choice = key_file_choose(config);
    return choice.origin == KEY_ORIGIN_DEFAULT &&
           (choice.path == nullptr || key_file_try(choice.path) == ENOENT);
}

const char *key_file_variable_remark(void)
{
    const char *variable = getenv(KEYS_VARIABLE);
    return getauxval(AT_SECURE) != 0 && variable != nullptr && variable[0] != '\0'
               ? ". " KEYS_VARIABLE " is ignored, because this program has more privileges than "
                 "its user: use `keys` in [cluster], or settings.key"
               : "";
}

/* ---- Memory and stamps. ---- */

static uint64_t stamp_of(const struct stat *status)
{
    const uint64_t facts[] = {status->st_dev, status->st_ino, (uint64_t)status->st_size,
                              (uint64_t)status->st_ctim.tv_sec, (uint64_t)status->st_ctim.tv_nsec};
    return siphash((struct siphash_key){0}, facts, sizeof facts);
}

uint64_t key_file_stamp(const char *path)
{
    struct stat status;
    return path != nullptr && stat(path, &status) == 0 ? stamp_of(&status) : 0;
}

static int open_memory(struct key_file *file, struct fault *fault)
{
    *file = (struct key_file){0};
    /* Every client reads a file, which mostly has one line. */
    if (mem_open_untouched(&file->mem, sizeof *file->keys + KEY_FILE_BYTES_MAX + 1) != 0 ||
        mem_keep_secret(&file->mem) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory to read the keys");
        return -ENOMEM;
    }
    file->keys = mem_alloc(&file->mem, "keys", 1, sizeof *file->keys, 64);
    file->text = mem_alloc(&file->mem, "key file", KEY_FILE_BYTES_MAX + 1, 1, 1);
    return 0;
}

void key_file_close(struct key_file *file)
{
    if (file->keys != nullptr) {
        explicit_bzero(file->keys, sizeof *file->keys);
        explicit_bzero(file->text, file->text_bytes);
        mem_close(&file->mem);
    }
    *file = (struct key_file){0};
}

/* ---- Reading. ---- */

/* Whether the file, or the nearest folder above a missing one, is on a read-only mount. No command
 * can change it there. */
static bool is_read_only(const char *path)
{
    extern char *dirname(char *); /* In C23, libgen.h of musl 1.2.3 conflicts with its string.h. */
    char copy[PATH_MAX];
    struct statvfs mount = {0};
    (void)snprintf(copy, sizeof copy, "%s", path);
    for (char *at = copy;
         statvfs(at, &mount) != 0 && strcmp(at, ".") != 0 && strcmp(at, "/") != 0;) {
        at = dirname(at);
    }
    return (mount.f_flag & ST_RDONLY) != 0;
}

static int refuse_unreadable(const char *path, int error, struct fault *fault)
{
    if (config_text_has_secret(path)) {
        fault_set(fault, FAULT_USAGE,
                  "the name of the key file looks like a key: write the key into a file of mode "
                  "0600, and name that file");
        return -error;
    }
    const char *remedy = "";
    bool is_service = getenv("INVOCATION_ID") != nullptr && is_read_only(path); /* Of systemd. */
    if (error == EACCES && is_service) {
        remedy = ". A node's service needs it with the owner root:thole and the mode 0640. Any "
                 "other service needs its own key: run `thole key add metrics reader`, or the same "
                 "with `archive`, in /etc/thole, and restart it";
    } else if (error == ENOENT && is_read_only(path) && !is_service) {
        remedy = ". Its mount is read-only: create it outside with `thole key new NAME ROLE "
                 "--output FILE` and mount it there, or set " KEYS_VARIABLE " to another one";
    } else if (error == EACCES && is_read_only(path)) {
        remedy =
            ". Its mount is read-only: give the original to this user with `chown`. " SECRET_ADVICE;
    } else if (error == ENOENT && config_keys_seem_off(path)) {
        remedy = ". To turn keys off, write `" CONFIG_KEYS_OFF "`";
    } else if (error == ENOENT) {
        remedy =
            ". For an application, set " KEYS_VARIABLE " to a file from `thole key add NAME ROLE`. "
            "For a node, copy the other nodes' file, or make the first one with "
            "`thole key new nodes node --output FILE`. `keys = " CONFIG_KEYS_OFF
            "` is for a cluster without keys";
    } else if (error == EACCES) {
        remedy = ". Set " KEYS_VARIABLE " to a file with this user's own key. "
                 "If no other user needs this file, `chown` it instead";
    } else if (error == EMFILE) {
        remedy = ". Raise the limit with `ulimit -n`";
    }
    fault_set(fault, error == EMFILE ? FAULT_ENVIRONMENT : FAULT_USAGE,
              "cannot read the key file %.200s: %s%s", path, strerror(error), remedy);
    return -error;
}

static int check_status(const struct stat *status, const char *path, struct fault *fault)
{
    if (!S_ISREG(status->st_mode)) {
        fault_set(fault, FAULT_USAGE, "the key file %.200s is %s", path,
                  S_ISDIR(status->st_mode) ? "a folder: name the file in it"
                                           : "not a regular file, which thole can read again");
        return -EINVAL;
    }
    if ((status->st_mode & (S_IROTH | S_IWOTH)) != 0) {
        bool read_only = is_read_only(path);
        fault_set(fault, FAULT_USAGE,
                  "the key file %.150s is refused, because all users can %s it (mode %04o). %s",
                  path, (status->st_mode & S_IROTH) != 0 ? "read" : "write",
                  status->st_mode & 07777u,
                  read_only ? "Its mount is read-only: run `chmod o-rw` on the original, outside "
                              "the container or service. " SECRET_ADVICE
                            : "Keep it private with");
        if (!read_only) {
            bool is_for_group = status->st_uid == 0 && status->st_gid != 0; /* As for a service. */
            fault_remedy(fault, "chmod %s %s", is_for_group ? "640" : "600", name_path(path).text);
        }
        return -EACCES;
    }
    return 0;
}

static int read_text(struct key_file *file, int fd, const char *path, struct fault *fault)
{
    struct stat status;
    if (fstat(fd, &status) != 0) {
        return refuse_unreadable(path, errno, fault);
    }
    file->stamp = stamp_of(&status);
    int result = check_status(&status, path, fault);
    for (ssize_t got = -1; result == 0 && got != 0 && file->text_bytes <= KEY_FILE_BYTES_MAX;) {
        got = read(fd, file->text + file->text_bytes, KEY_FILE_BYTES_MAX + 1 - file->text_bytes);
        file->text_bytes += got > 0 ? (uint32_t)got : 0;
        result = got < 0 && errno != EINTR ? refuse_unreadable(path, errno, fault) : 0;
    }
    return result;
}

static int parse(struct key_file *file,
                 struct config_slice text,
                 const char *source,
                 enum key_holder holder,
                 struct fault *fault)
{
    struct seal_keys *keys = file->keys;
    if (text.bytes > KEY_FILE_BYTES_MAX) {
        fault_set(fault, FAULT_USAGE, "%.200s: longer than %u bytes, so this is no key file",
                  source, KEY_FILE_BYTES_MAX);
        return -EINVAL;
    }
    int result = key_text_parse(text, source, keys, fault);
    if (result != 0 || holder == KEY_HOLDER_NONE) {
        return result;
    }
    while (holder == KEY_HOLDER_NODE && keys->own < keys->count &&
           keys->keys[keys->own].role != NIC_ROLE_NODE) {
        keys->own++;
    }
    if (keys->own == keys->count) {
        fault_set(fault, FAULT_USAGE, "%.200s has no key%s: it needs a line of `thole key new`%s",
                  source, holder == KEY_HOLDER_NODE ? " with the role node" : "",
                  holder == KEY_HOLDER_NODE ? " with that role, the same one on all nodes" : "");
        return -EINVAL;
    }
    return 0;
}

int key_file_open(struct key_file *file,
                  const char *path,
                  enum key_holder holder,
                  struct fault *fault)
{
    int result = open_memory(file, fault);
    if (result != 0) {
        return result;
    }
    int fd = open_for_reading(path);
    if (fd < 0) {
        result = refuse_unreadable(path, errno, fault);
    } else {
        result = read_text(file, fd, path, fault);
        (void)close(fd);
    }
    if (result == 0) {
        result =
            parse(file, (struct config_slice){file->text, file->text_bytes}, path, holder, fault);
    }
    if (result != 0) {
        key_file_close(file);
    }
    return result;
}

int key_file_open_text(struct key_file *file, const char *text, struct fault *fault)
{
    struct config_slice slice = {text, (uint32_t)strnlen(text, KEY_FILE_BYTES_MAX + 1)};
    int result = open_memory(file, fault);
    if (result == 0) {
        result = parse(file, slice, "`key`", KEY_HOLDER_CLIENT, fault);
    }
    if (result != 0) {
        key_file_close(file);
    }
    return result;
}

/* ---- What logs remember. ---- */

uint32_t key_file_required_protection(const struct key_file *file)
{
    return file->keys == nullptr || file->keys->plain_role == NIC_ROLE_NODE ? 0 : PROTECTION_KEYS;
}

uint32_t key_file_initial_protection(const struct config *config)
{
    const char *path = key_file_path(config);
    if (path == nullptr || key_file_is_lacking(config)) {
        return 0;
    }
    struct key_file file;
    struct fault ignored = {0}; /* The node's start reports it. */
    if (key_file_open(&file, path, KEY_HOLDER_NODE, &ignored) != 0) {
        return PROTECTION_KEYS;
    }
    uint32_t protection = key_file_required_protection(&file);
    key_file_close(&file);
    return protection;
}

void key_file_fault_protection(const char *config_path, uint32_t node, struct fault *fault)
{
    fault_set(fault, FAULT_USAGE,
              "the log of node %u requires keys, but the node has none: name its key file with "
              "`keys` in [cluster] or with " KEYS_VARIABLE ", instead of `" CONFIG_KEYS_OFF
              "`. If the file is lost, give all nodes a new one. To turn keys off, so that any "
              "sender can read and change the log, run",
              node);
    fault_remedy(fault, "thole key forget -c %s --node %u", name_quoted(config_path).text, node);
}
