/* config_path.c: see config_path.h. */
#include "engine/tools/common/config_path.h"

#include "engine/base/text/name.h"
#include "engine/config/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int config_path_absolute(const char *given, char path[PATH_MAX], struct fault *fault)
{
    char folder[PATH_MAX] = "";
    bool relative = given[0] != '/' && given[0] != '\0';
    if (relative && getcwd(folder, sizeof folder) == nullptr) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot get the name of the current folder: %s",
                         strerror(errno));
    }
    int bytes = snprintf(path, PATH_MAX, "%s%s%s", folder, relative ? "/" : "", given);
    if (bytes < 0 || bytes >= PATH_MAX) {
        return fault_set(fault, FAULT_ENVIRONMENT, "the path of %.200s is too long", given);
    }
    return 0;
}

/* The bytes of another encoding than UTF-8 are text from 0xa0 on. */
static bool has_control_character(const char *path)
{
    for (const char *end = path + strlen(path); path < end;) {
        const uint32_t bytes = name_character_bytes((const uint8_t *)path, (size_t)(end - path));
        if (bytes == 0 && (uint8_t)*path < 0xa0) {
            return true;
        }
        path += bytes > 0 ? bytes : 1;
    }
    return false;
}

bool config_path_quote(const char *path, char *text, uint32_t text_bytes)
{
    static const char *const quotes[] = {"", "\"", "'"};
    if (has_control_character(path)) {
        return false; /* With \xNN, the file would name another place. */
    }
    for (uint32_t i = 0; i < sizeof quotes / sizeof quotes[0]; i++) {
        struct config_line line;
        int bytes = snprintf(text, text_bytes, "%s%s%s", quotes[i], path, quotes[i]);
        char key[PATH_MAX + 16];
        int key_bytes = snprintf(key, sizeof key, "data = %s", text);
        struct config_text read = {.rest = {key, (uint32_t)key_bytes}};
        if (bytes > 0 && (uint32_t)bytes < text_bytes && config_text_next(&read, &line) &&
            line.kind == CONFIG_LINE_KEY && line.error == nullptr &&
            line.value.bytes == strlen(path) &&
            memcmp(line.value.text, path, line.value.bytes) == 0) {
            return true;
        }
    }
    return false;
}
