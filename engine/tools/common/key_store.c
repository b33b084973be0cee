/* key_store.c: see key_store.h. */
#define _DEFAULT_SOURCE /* flock(), getrandom() */
#include "engine/tools/common/key_store.h"

#include "engine/keys/key_text.h"
#include "engine/os/file.h"
#include "engine/tools/common/new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

struct secrets {
    struct seal_key key;
    char text[1 + KEY_LINES_MAX * KEY_LINE_BYTES]; /* A newline, and then the lines. */
};

int key_lines_draw(struct key_lines *lines,
                   const char *name,
                   enum nic_role role,
                   struct fault *fault)
{
    ASSERT(lines->count < KEY_LINES_MAX);
    if (lines->text == nullptr) {
        if (mem_open_secret(&lines->mem, sizeof(struct secrets)) != 0) {
            return fault_set(fault, FAULT_ENVIRONMENT, "no memory for a key");
        }
        struct secrets *secrets = mem_alloc(&lines->mem, "keys", 1, sizeof *secrets, 64);
        secrets->text[0] = '\n';
        lines->key = &secrets->key;
        lines->text = secrets->text + 1;
    }
    (void)snprintf(lines->key->name, sizeof lines->key->name, "%s", name);
    lines->key->role = role;
    if (getrandom(lines->key->secret, KEY_SECRET_BYTES, 0) != KEY_SECRET_BYTES) {
        return fault_set(fault, FAULT_ENVIRONMENT, "the kernel gives no random bytes: %s",
                         strerror(errno));
    }
    lines->last_at = lines->bytes;
    lines->bytes += key_text_write(lines->key, lines->text + lines->bytes);
    lines->count++;
    return 0;
}

void key_lines_close(struct key_lines *lines)
{
    if (lines->text != nullptr) {
        mem_close(&lines->mem);
    }
    *lines = (struct key_lines){0};
}

static int refuse_write(const char *path, int result, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT, "cannot write the key file %.200s: %s", path,
              strerror(-result));
    return result;
}

/* ---- A new file. ---- */

int key_store_create(struct key_target target, const struct key_lines *lines, struct fault *fault)
{
    uint32_t from = target.has_only_last ? lines->last_at : 0;
    int result = new_file_create(&(struct new_file){
        .path = target.path,
        .text = lines->text + from,
        .bytes = lines->bytes - from,
        .mode = target.has_group ? 0640 : 0600,
        .has_group = target.has_group,
        .group = target.group,
    });
    return result == 0 ? 0 : refuse_write(target.path, result, fault);
}

int key_store_create_for_nodes(const char *path, struct fault *fault)
{
    struct key_lines lines = {0};
    int result = key_lines_draw(&lines, KEY_NAME_NODES, NIC_ROLE_NODE, fault);
    if (result == 0) {
        result = key_store_create((struct key_target){.path = path}, &lines, fault);
    }
    key_lines_close(&lines);
    return result;
}

/* ---- An existing file. ---- */

int key_store_open(struct key_store *store, const char *path, bool may_create, struct fault *fault)
{
    int flags = O_WRONLY | O_APPEND | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    *store = (struct key_store){
        .path = path,
        .fd = open(path, may_create ? flags | O_CREAT : flags, S_IRUSR | S_IWUSR),
    };
    if (store->fd < 0) {
        return refuse_write(path, -errno, fault);
    }
    int result = flock(store->fd, LOCK_EX) != 0
                     ? refuse_write(path, -errno, fault)
                     : key_file_open(&store->file, path, KEY_HOLDER_NONE, fault);
    if (result != 0) {
        key_store_close(store);
    }
    return result;
}

int key_store_append(struct key_store *store, const struct key_lines *lines, struct fault *fault)
{
    const struct key_file *file = &store->file;
    uint32_t gap_bytes = file->text_bytes > 0 && file->text[file->text_bytes - 1] != '\n';
    if (file->keys->count + lines->count > KEYS_MAX ||
        file->text_bytes + gap_bytes + lines->bytes > KEY_FILE_BYTES_MAX) {
        return fault_set(fault, FAULT_USAGE,
                         "%.200s has no room for a further key: the limits are %u keys and %u KiB. "
                         "Remove unused lines",
                         store->path, KEYS_MAX, KEY_FILE_BYTES_MAX >> 10);
    }
    int result = new_file_write_all(store->fd, lines->text - gap_bytes, gap_bytes + lines->bytes);
    if (result == 0) {
        result = fsync(store->fd) != 0 ? -errno : file_sync_entry(store->path);
    }
    if (result != 0) {
        (void)!ftruncate(store->fd, file->text_bytes);
        return refuse_write(store->path, result, fault);
    }
    return 0;
}

void key_store_close(struct key_store *store)
{
    key_file_close(&store->file);
    (void)close(store->fd);
    store->fd = -1;
}
