/* parse.c: assigns the lines of a configuration to its sections and keys. See parse.h. */
#include "engine/config/parse.h"

#include "engine/base/min_max.h"
#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"
#include "net/address.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define ALLOWED_SECTIONS "[cluster], [node 1] to [node 63], [net], [storage], [raft]"
static_assert(NODE_ID_MAX == 63, "ALLOWED_SECTIONS contains the number");

void parse_refuse(struct parse *parse, uint32_t line, const char *format, ...)
{
    ASSERT(line > 0);
    if (parse->fault_line != 0) {
        return;
    }
    char why[FAULT_TEXT_BYTES / 2];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    parse->fault_line = line;
    if (parse->origin != nullptr) {
        fault_set(parse->fault, FAULT_USAGE, "%.200s: %s", parse->origin, why);
    } else {
        fault_set(parse->fault, FAULT_USAGE, "%.200s:%u: %s", parse->path, line, why);
    }
}

/* ---- Sections. ---- */

static void begin_node(struct parse *parse, const char *number)
{
    struct config *config = parse->config;
    uint64_t id = 0;
    if (!units_parse_number(number, 1, NODE_ID_MAX, &id)) {
        parse_refuse(parse, parse->line, "[node %.40s]: a node's number is 1 to %u", number,
                     NODE_ID_MAX);
        return;
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (config->nodes[i].id == id) {
            parse_refuse(parse, parse->line, "[node %u] appears a second time, first in line %u",
                         (uint32_t)id, parse->node_lines[i]);
            return;
        }
    }
    if (config->node_count == NODES_MAX) {
        parse_refuse(parse, parse->line, "more than %u nodes", NODES_MAX);
        return;
    }
    parse->node_lines[config->node_count] = parse->line;
    parse->section = CONFIG_SECTION_NODE;
    parse->node = &config->nodes[config->node_count++];
    parse->node->id = (uint8_t)id;
}

/* Returns the number in a section name such as "node 1", or nullptr for another name. */
static const char *node_number(const struct config_slice *name, char number[16])
{
    uint32_t word_bytes = (uint32_t)strlen("node");
    if (name->bytes <= word_bytes ||
        !config_name_is((struct config_slice){name->text, word_bytes}, "node")) {
        return nullptr;
    }
    (void)snprintf(number, 16, "%.*s", (int)(name->bytes - word_bytes), name->text + word_bytes);
    return number + strspn(number, " \t-_");
}

static void begin_section(struct parse *parse, const struct config_slice *name)
{
    char number[16];
    const char *node = node_number(name, number);
    if (node != nullptr) {
        begin_node(parse, node);
        return;
    }
    for (enum config_section section = CONFIG_SECTION_CLUSTER; section < CONFIG_SECTION_COUNT;
         section++) {
        if (section == CONFIG_SECTION_NODE ||
            !config_name_is(*name, config_section_name(section))) {
            continue;
        }
        if (parse->section_lines[section] != 0) {
            parse_refuse(parse, parse->line, "[%s] appears a second time, first in line %u",
                         config_section_name(section), parse->section_lines[section]);
        }
        parse->section_lines[section] = parse->line;
        parse->section = section;
        parse->node = nullptr;
        return;
    }
    parse_refuse(parse, parse->line, "unknown section [%.*s]; allowed are " ALLOWED_SECTIONS,
                 (int)min_u32(name->bytes, 40), name->text);
}

/* ---- Keys. ---- */

/* Returns the key with this name in the current section, or CONFIG_KEY_COUNT. */
static enum config_key find_key(const struct parse *parse, struct config_slice name)
{
    enum config_key key = 0;
    while (key < CONFIG_KEY_COUNT && (config_section_of(key) != parse->section ||
                                      !config_name_is(name, config_key_name(key)))) {
        key++;
    }
    return key;
}

static void refuse_key(struct parse *parse, struct config_slice name)
{
    char allowed[128] = "";
    int name_bytes = (int)min_u32(name.bytes, 40);
    if (parse->section == CONFIG_SECTION_NONE) {
        parse_refuse(parse, parse->line, "`%.*s` is before the first section", name_bytes,
                     name.text);
        return;
    }
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        size_t at = strlen(allowed);
        if (config_section_of(key) == parse->section) {
            (void)snprintf(allowed + at, sizeof allowed - at, "%s%s", at == 0 ? "" : ", ",
                           config_key_name(key));
        }
    }
    parse_refuse(parse, parse->line, "unknown key `%.*s` in [%s]; allowed are %s", name_bytes,
                 name.text, config_section_name(parse->section), allowed);
}

/* Make a path that is relative to the file's folder relative to the working folder. Returns false
 * if it is too long. */
static bool join_path(const struct parse *parse, const char *value, char out[PATH_MAX])
{
    const char *slash = strrchr(parse->path, '/');
    int folder_bytes = value[0] == '/' || slash == nullptr ? 0 : (int)(slash - parse->path) + 1;
    int bytes = snprintf(out, PATH_MAX, "%.*s%s", folder_bytes, parse->path, value);
    return bytes > 0 && bytes < PATH_MAX;
}

static void copy_slice(struct config_slice slice, char out[CONFIG_VALUE_BYTES])
{
    (void)snprintf(out, CONFIG_VALUE_BYTES, "%.*s", (int)slice.bytes, slice.text);
}

/* Whether a path needs a shell to expand it, as ~/n1 and $HOME/n1 do. ~n1 and $n1 are ordinary
 * names. */
static bool needs_shell(const char *value)
{
    return (value[0] == '~' || value[0] == '$') &&
           (value[1] == '\0' || strchr(value, '/') != nullptr);
}

/* Whether a value that begins with # is a folder's name, such as #1, and not a comment. Version
 * 0.1.0 accepted these names. */
static bool is_hash_name(const char *legacy)
{
    return legacy[0] == '#' && legacy[1] != '\0' && strpbrk(legacy, "/ \t") == nullptr;
}

/* Keep a fault of `data` for config_node_of(), so that only commands that need the folder fail.
 * Version 0.1.0 used such a value as a folder's name, and that folder may be on another machine. */
static void defer_data_fault(struct parse *parse)
{
    if (parse->has_log != nullptr) {
        memcpy(parse->node->data_fault, parse->fault->text, sizeof parse->node->data_fault);
        *parse->fault = (struct fault){0};
        parse->fault_line = 0;
    }
}

/* Set the folder or device of a node. If earlier programs understood another folder by the same
 * text, and there is a log in it, use that one. */
static void set_data(struct parse *parse, const struct config_line *line)
{
    char value[CONFIG_VALUE_BYTES];
    char legacy[CONFIG_VALUE_BYTES];
    char path[PATH_MAX];
    copy_slice(line->value, value);
    copy_slice(line->legacy, legacy);
    if (value[0] == '\0' && is_hash_name(legacy)) {
        memcpy(value, legacy, sizeof value);
    }
    bool differs = strcmp(value, legacy) != 0 || line->error != nullptr;
    bool unexpanded = needs_shell(value);
    if ((differs || unexpanded) && parse->has_log != nullptr && join_path(parse, legacy, path) &&
        parse->has_log(path) && config_key_set(parse->config, parse->node, CONFIG_KEY_DATA, path)) {
        return;
    }
    if (line->error != nullptr) {
        parse_refuse(parse, parse->line, "`data = %.60s`: %s", value, line->error);
    } else if (unexpanded) {
        parse_refuse(
            parse, parse->line,
            "`data = %.60s`: %c is not expanded: write the whole path, e.g. /srv/thole/n1, or "
            "./%.60s for a folder of that name",
            value, value[0], value);
    } else if (value[0] == '\0' && legacy[0] == '#') {
        parse_refuse(
            parse, parse->line,
            "`data` must be a path, but `%.60s` is a comment: put quotes around a path that "
            "begins with #",
            legacy);
    } else {
        if (value[0] == '\0' || !join_path(parse, value, path) ||
            !config_key_set(parse->config, parse->node, CONFIG_KEY_DATA, path)) {
            parse_refuse(parse, parse->line,
                         "`data = %.60s`: must be %s, including the folder of this file", value,
                         config_key_form(CONFIG_KEY_DATA));
        }
        return;
    }
    defer_data_fault(parse);
}

static void set_key_file(struct parse *parse, const struct config_line *line)
{
    char value[CONFIG_VALUE_BYTES];
    char path[PATH_MAX];
    copy_slice(line->value, value);
    if (config_text_has_secret(value)) {
        parse_refuse(
            parse, parse->line,
            "`keys` looks like a key: write the key into a file of mode 0600, and name that file");
    } else if (line->error != nullptr) {
        parse_refuse(parse, parse->line, "`keys = %.60s`: %s", value, line->error);
    } else if (needs_shell(value)) {
        parse_refuse(parse, parse->line, "`keys = %.60s`: %c is not expanded: write the whole path",
                     value, value[0]);
    } else if (value[0] == '\0' || config_keys_seem_off(value)) {
        parse_refuse(parse, parse->line,
                     "`keys = %.60s`: write `keys = " CONFIG_KEYS_OFF
                     "` to turn keys off, or the path "
                     "of the key file, e.g. ./%.60s",
                     value, value[0] == '\0' ? CONFIG_KEYS_DEFAULT : value);
    } else if (!join_path(parse, value, path) ||
               !config_key_set(parse->config, nullptr, CONFIG_KEY_KEYS,
                               config_keys_are_off(value) ? value : path)) {
        parse_refuse(parse, parse->line,
                     "`keys = %.60s`: must be %s, including the folder of this file", value,
                     config_key_form(CONFIG_KEY_KEYS));
    }
}

/* Whether a path such as /dev/stdin or /dev/fd/63 names an open file, which has no neighbours. */
static bool is_descriptor(const char *path)
{
    const char *name = strrchr(path, '/');
    bool is_special = strncmp(path, "/dev/", 5) == 0 || strncmp(path, "/proc/", 6) == 0;
    return is_special && (name == path + strlen("/dev") || strncmp(name - 3, "/fd", 3) == 0);
}

/* A path that is too long is no error, because only a node needs the file. */
static void choose_key_file(const struct parse *parse)
{
    char path[PATH_MAX];
    if (parse->key_lines[0][CONFIG_KEY_KEYS] == 0 && !is_descriptor(parse->path) &&
        join_path(parse, CONFIG_KEYS_DEFAULT, path)) {
        (void)!config_key_set(parse->config, nullptr, CONFIG_KEY_KEYS, path);
    }
}

static void refuse_value(struct parse *parse, enum config_key key, const char *value)
{
    bool is_own = key == CONFIG_KEY_ADDRESS;
    bool is_address = is_own || key == CONFIG_KEY_LISTEN || key == CONFIG_KEY_NODE_LIFELINE;
    char plain[CONFIG_VALUE_BYTES];
    if (!is_address || !ascii_text(value, plain, sizeof plain)) {
        plain[0] = '\0';
    }
    struct nic_address address;
    const char *objection = nic_address_objection(plain, is_own);
    if (objection != nullptr) {
        parse_refuse(parse, parse->line, "`%s = %.60s`: %s", config_key_name(key), value,
                     objection);
    } else if (is_own && nic_address_parse(plain, &address) && address.port != 0) {
        parse_refuse(
            parse, parse->line,
            "`address = %.60s`: must be IPV4:PORT, [IPV6]:PORT or HOST:PORT at which others "
            "reach the node. To receive on all addresses, add `listen = 0.0.0.0`",
            value);
    } else {
        parse_refuse(parse, parse->line, "`%s = %.60s`: must be %s", config_key_name(key), value,
                     config_key_form(key));
    }
}

static void set_value(struct parse *parse, enum config_key key, const struct config_line *line)
{
    char value[CONFIG_VALUE_BYTES];
    copy_slice(line->value, value);
    if (!config_key_is_text(key)) {
        value[strcspn(value, ";#")] = '\0'; /* Here a comment needs no space before it. */
    }
    if (line->error != nullptr) {
        parse_refuse(parse, parse->line, "`%s = %.60s`: %s", config_key_name(key), value,
                     line->error);
    } else if (!config_key_set(parse->config, parse->node, key, value)) {
        refuse_value(parse, key, value);
    }
}

static void read_key(struct parse *parse, const struct config_line *line)
{
    enum config_key key = find_key(parse, line->name);
    if (key == CONFIG_KEY_COUNT) {
        refuse_key(parse, line->name);
        return;
    }
    uint32_t slot = parse->node != nullptr ? (uint32_t)(parse->node - parse->config->nodes) : 0;
    uint32_t *first = &parse->key_lines[slot][key];
    if (*first != 0) {
        parse_refuse(parse, parse->line, "`%s` appears a second time, first in line %u",
                     config_key_name(key), *first);
        return;
    }
    *first = parse->line;
    uint32_t *given = parse->node != nullptr ? &parse->node->given : &parse->config->given;
    *given |= 1u << key;
    if (parse->node != nullptr && key == CONFIG_KEY_ADDRESS) {
        parse->node->address_line = parse->line;
    }
    if (key == CONFIG_KEY_DATA) {
        set_data(parse, line);
    } else if (key == CONFIG_KEY_KEYS) {
        set_key_file(parse, line);
    } else {
        set_value(parse, key, line);
    }
}

/* ---- The whole text. ---- */

/* Complete the nodes, and sort them by id. */
static void finish_nodes(struct config *config)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct config_node node = config->nodes[i];
        if (node.spec[0] == '\0') {
            memcpy(node.spec, config->spec, sizeof node.spec);
        }
        uint32_t slot = i;
        for (; slot > 0 && config->nodes[slot - 1].id > node.id; slot--) {
            config->nodes[slot] = config->nodes[slot - 1];
        }
        config->nodes[slot] = node;
    }
}

int parse_text(struct parse *parse, struct config_slice all)
{
    struct config *config = parse->config;
    struct config_text text = {.rest = all};
    struct config_line line;
    config_keys_reset(config);
    if (config_text_check_encoding(all, parse->path, parse->fault) != 0) {
        *config = (struct config){0};
        return -EINVAL;
    }
    while (parse->fault_line == 0 && config_text_next(&text, &line)) {
        parse->line = text.line;
        if (line.kind == CONFIG_LINE_KEY) {
            read_key(parse, &line);
        } else if (line.kind == CONFIG_LINE_SECTION) {
            begin_section(parse, &line.name);
        } else {
            parse_refuse(parse, parse->line, "%s", line.error);
        }
    }
    parse->line = text.line == 0 ? 1 : text.line;
    if (parse->fault_line == 0) {
        choose_key_file(parse);
        parse_check_all(parse);
    }
    if (parse->fault_line != 0) {
        *config = (struct config){0};
        return -EINVAL;
    }
    finish_nodes(config);
    return 0;
}

int config_parse(struct config *config,
                 const char *path,
                 const char *text,
                 uint32_t text_bytes,
                 struct fault *fault)
{
    ASSERT(path != nullptr);
    ASSERT(text_bytes <= CONFIG_FILE_BYTES_MAX);
    struct parse parse = {.config = config, .fault = fault, .path = path};
    return parse_text(&parse, (struct config_slice){text, text_bytes});
}
