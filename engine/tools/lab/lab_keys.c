/* lab_keys.c: see lab_keys.h. */
#define _GNU_SOURCE /* lchown(), realpath(), secure_getenv(), setenv() */
#include "engine/tools/lab/lab_keys.h"

#include "engine/tools/common/key_store.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define KEY_NAME_LAB "thole-lab" /* It marks the file as drawn. */

int lab_keys_choose(char value[LAB_KEYS_VALUE_BYTES], struct fault *fault)
{
    const struct key_choice choice = key_file_choose(nullptr);
    if (choice.origin != KEY_ORIGIN_NAMED) {
        (void)snprintf(value, LAB_KEYS_VALUE_BYTES, "%s",
                       choice.origin == KEY_ORIGIN_OFF ? CONFIG_KEYS_OFF : CONFIG_KEYS_DEFAULT);
        return 0;
    }
    struct key_file file;
    if (key_file_open(&file, choice.path, KEY_HOLDER_NODE, fault) != 0) {
        return fault_errno(fault);
    }
    key_file_close(&file);
    char path[PATH_MAX]; /* The nodes run in DIR. */
    if (realpath(choice.path, path) == nullptr || setenv(KEYS_VARIABLE, path, 1) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot resolve %.300s: %s", choice.path,
                         strerror(errno));
    }
    (void)snprintf(value, LAB_KEYS_VALUE_BYTES, "\"%s\"", path);
    return 0;
}

/* After `sudo thole lab up`, that user's programs need the key too. */
static void give_to_sudo_user(const char *path)
{
    const char *text = secure_getenv("SUDO_UID");
    char *end = nullptr;
    unsigned long user = text != nullptr && geteuid() == 0 ? strtoul(text, &end, 10) : 0;
    if (user != 0 && user < UINT32_MAX && *end == '\0' &&
        lchown(path, (uid_t)user, (gid_t)-1) != 0) {
        fprintf(stderr, "only root can read the lab's key: chown: %s\n", strerror(errno));
    }
}

int lab_keys_draw(const struct lab *lab, const struct config *config, struct fault *fault)
{
    char path[PATH_MAX];
    lab_path(lab, CONFIG_KEYS_DEFAULT, 0, path);
    const char *used = key_file_path(config);
    if (used == nullptr || strcmp(used, path) != 0 || key_file_try(path) != ENOENT) {
        return 0;
    }
    struct key_lines lines = {};
    if (key_lines_draw(&lines, KEY_NAME_LAB, NIC_ROLE_NODE, fault) == 0 &&
        key_store_create((struct key_target){.path = path}, &lines, fault) == 0) {
        give_to_sudo_user(path);
    }
    key_lines_close(&lines);
    return fault_errno(fault);
}

bool lab_keys_are_drawn(const struct lab *lab, char path[PATH_MAX])
{
    struct key_file file;
    lab_path(lab, CONFIG_KEYS_DEFAULT, 0, path);
    bool is_drawn = key_file_open(&file, path, KEY_HOLDER_NODE, &(struct fault){}) == 0 &&
                    strcmp(file.keys->keys[file.keys->own].name, KEY_NAME_LAB) == 0;
    key_file_close(&file);
    return is_drawn;
}
