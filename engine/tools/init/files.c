/* files.c: see files.h. */
#define _DEFAULT_SOURCE /* mkdtemp() */
#include "engine/tools/init/files.h"

#include "engine/base/text/name.h"
#include "engine/tools/common/new_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct files_list files_all(const struct files *files)
{
    struct files_list list = {0};
    if (files->config_path != nullptr) {
        list.paths[list.count++] = files->config_path;
    }
    for (uint32_t i = 0; i < files->key_count; i++) {
        list.paths[list.count++] = files->keys[i].path;
    }
    return list;
}

struct files_list files_existing(const struct files *files)
{
    const struct files_list all = files_all(files);
    struct files_list list = {0};
    struct stat status;
    for (uint32_t i = 0; i < all.count; i++) {
        if (lstat(all.paths[i], &status) == 0) {
            list.paths[list.count++] = all.paths[i];
        }
    }
    return list;
}

struct files_list files_list_without(const struct files_list *list, const struct files_list *others)
{
    struct files_list rest = {0};
    for (uint32_t i = 0; i < list->count; i++) {
        uint32_t at = 0;
        while (at < others->count && strcmp(others->paths[at], list->paths[i]) != 0) {
            at++;
        }
        if (at == others->count) {
            rest.paths[rest.count++] = list->paths[i];
        }
    }
    return rest;
}

const char *files_list_text(const struct files_list *list, char *text, size_t text_bytes)
{
    text[0] = '\0';
    for (uint32_t i = 0; i < list->count; i++) {
        size_t at = strlen(text);
        const char *gap = i + 1 < list->count ? ", " : " and ";
        name_format(text + at, text_bytes - at, "%s%s", i == 0 ? "" : gap, list->paths[i]);
    }
    return text;
}

/* ---- New files. Each function adds what it has created to `made`. ---- */

static int create_keys(const struct files *files, struct files_list *made, struct fault *fault)
{
    struct key_lines lines = {0};
    int result = 0;
    for (uint32_t i = 0; i < files->key_count && result == 0; i++) {
        const struct files_key *key = &files->keys[i];
        result = key_lines_draw(&lines, key->name, key->role, fault);
        if (result == 0 && i > 0) {
            const struct key_target own = {.path = key->path, .has_only_last = true};
            result = key_store_create(own, &lines, fault);
            made->paths[made->count] = key->path;
            made->count += result == 0;
        }
    }
    if (result == 0) {
        const struct key_target nodes = {
            .path = files->keys[0].path, .has_group = files->has_group, .group = files->group};
        result = key_store_create(nodes, &lines, fault);
        made->paths[made->count] = nodes.path;
        made->count += result == 0;
    }
    key_lines_close(&lines);
    return result;
}

static int create_config(const struct files *files, struct fault *fault)
{
    mode_t mask = umask(0);
    (void)umask(mask);
    int result = new_file_create(&(struct new_file){
        .path = files->config_path,
        .text = files->config_text,
        .bytes = files->config_bytes,
        .mode = files->has_group ? 0644 : 0666 & ~mask,
    });
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write the configuration %.200s: %s",
                  files->config_path, strerror(-result));
    }
    return result;
}

/* The configuration is the last file, so no command finds it without its keys. */
static int create_all(const struct files *files, struct fault *fault)
{
    struct files_list made = {0};
    int result = create_keys(files, &made, fault);
    if (result == 0 && files->config_path != nullptr) {
        result = create_config(files, fault);
    }
    for (uint32_t i = 0; i < made.count && result != 0; i++) {
        (void)unlink(made.paths[i]);
    }
    return result;
}

/* ---- Old files. They wait in a folder beside them until the new ones are complete. ---- */

static struct name_text waiting_path(const char *folder, const char *path)
{
    struct name_text waiting;
    const char *slash = strrchr(path, '/');
    (void)snprintf(waiting.text, sizeof waiting.text, "%.1024s/%.255s", folder,
                   slash != nullptr ? slash + 1 : path);
    return waiting;
}

static int replace_all(const struct files *files, const struct files_list *old, struct fault *fault)
{
    char folder[CONFIG_PATH_BYTES + sizeof ".old.XXXXXX"];
    (void)snprintf(folder, sizeof folder, "%s.old.XXXXXX", old->paths[0]);
    bool has_folder = mkdtemp(folder) != nullptr;
    uint32_t moved = 0;
    while (has_folder && moved < old->count &&
           rename(old->paths[moved], waiting_path(folder, old->paths[moved]).text) == 0) {
        moved++;
    }
    int result = moved == old->count
                     ? create_all(files, fault)
                     : fault_set(fault, FAULT_ENVIRONMENT, "cannot replace %.200s: %s",
                                 old->paths[moved], strerror(errno));
    for (uint32_t i = 0; i < moved; i++) {
        const struct name_text waiting = waiting_path(folder, old->paths[i]);
        (void)(result == 0 ? unlink(waiting.text) : rename(waiting.text, old->paths[i]));
    }
    if (has_folder && rmdir(folder) != 0) {
        fprintf(stderr, "warning: old files stay in %s\n", name_shown(folder).text);
    }
    return result;
}

int files_write(const struct files *files, const struct files_list *replaced, struct fault *fault)
{
    new_file_hold_signals();
    int result =
        replaced->count == 0 ? create_all(files, fault) : replace_all(files, replaced, fault);
    new_file_release_signals();
    return result;
}
