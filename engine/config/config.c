/* config.c: see config.h.
 *
 * text.c splits the file into lines, and schema.c parses values. This file assigns them to sections
 * and checks that they fit each other. It keeps the line of every key, so that each message has
 * one.
 */
#include "engine/config/config.h"

#include "engine/base/min_max.h"
#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"
#include "engine/config/group.h"
#include "engine/config/host_names.h"
#include "engine/config/log_size.h"
#include "engine/config/schema.h"
#include "engine/config/text.h"
#include "net/address.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define ALLOWED_SECTIONS "[cluster], [node 1] to [node 63], [net], [storage], [raft]"
#define HEARTBEAT_NS_MIN 1000000u /* The shortest default. */
/* A pipe without a writer is refused after PIPE_WAIT_MS, and one that stays empty after
 * PIPE_WAITS_MAX times that: its writer may have to ask for a password. */
#define PIPE_WAIT_MS   5000
#define PIPE_WAITS_MAX 24

static_assert(NODE_ID_MAX == 63, "ALLOWED_SECTIONS contains the number");

struct parse {
    struct config *config;
    struct fault *fault;
    const char *path;
    const char *origin;                /* Replaces path and line in messages; or NULL. */
    bool (*has_log)(const char *data); /* NULL: no disk is accessed. */
    uint32_t line;                     /* The current one. */
    uint32_t fault_line;               /* 0: no fault yet. */
    enum config_section section;       /* The current one. */
    struct config_node *node;          /* The current one, in CONFIG_SECTION_NODE. */
    /* Where sections and keys are in the file; 0: nowhere. */
    uint32_t section_lines[CONFIG_SECTION_COUNT];
    uint32_t node_lines[NODES_MAX];
    uint32_t key_lines[NODES_MAX][CONFIG_KEY_COUNT]; /* By node; [0] also for other sections. */
};

static void refuse(struct parse *parse, uint32_t line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Set the fault, unless an earlier one is set. */
static void refuse(struct parse *parse, uint32_t line, const char *format, ...)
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
    if (parse->origin != NULL) {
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
        refuse(parse, parse->line, "[node %.40s]: a node's number is 1 to %u", number, NODE_ID_MAX);
        return;
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (config->nodes[i].id == id) {
            refuse(parse, parse->line, "[node %u] appears a second time, first in line %u",
                   (uint32_t)id, parse->node_lines[i]);
            return;
        }
    }
    if (config->node_count == NODES_MAX) {
        refuse(parse, parse->line, "more than %u nodes", NODES_MAX);
        return;
    }
    parse->node_lines[config->node_count] = parse->line;
    parse->section = CONFIG_SECTION_NODE;
    parse->node = &config->nodes[config->node_count++];
    parse->node->id = (uint8_t)id;
}

/* Returns the number in a section name such as "node 1", or NULL for another name. */
static const char *node_number(const struct config_slice *name, char number[16])
{
    uint32_t word_bytes = (uint32_t)strlen("node");
    if (name->bytes <= word_bytes ||
        !config_name_is((struct config_slice){name->text, word_bytes}, "node")) {
        return NULL;
    }
    (void)snprintf(number, 16, "%.*s", (int)(name->bytes - word_bytes), name->text + word_bytes);
    return number + strspn(number, " \t-_");
}

static void begin_section(struct parse *parse, const struct config_slice *name)
{
    char number[16];
    const char *node = node_number(name, number);
    if (node != NULL) {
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
            refuse(parse, parse->line, "[%s] appears a second time, first in line %u",
                   config_section_name(section), parse->section_lines[section]);
        }
        parse->section_lines[section] = parse->line;
        parse->section = section;
        parse->node = NULL;
        return;
    }
    refuse(parse, parse->line, "unknown section [%.*s]; allowed are " ALLOWED_SECTIONS,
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
        refuse(parse, parse->line, "`%.*s` is before the first section", name_bytes, name.text);
        return;
    }
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        size_t at = strlen(allowed);
        if (config_section_of(key) == parse->section) {
            (void)snprintf(allowed + at, sizeof allowed - at, "%s%s", at == 0 ? "" : ", ",
                           config_key_name(key));
        }
    }
    refuse(parse, parse->line, "unknown key `%.*s` in [%s]; allowed are %s", name_bytes, name.text,
           config_section_name(parse->section), allowed);
}

/* Make a path that is relative to the file's folder relative to the working folder. Returns false
 * if it is too long. */
static bool join_path(const struct parse *parse, const char *value, char out[PATH_MAX])
{
    const char *slash = strrchr(parse->path, '/');
    int folder_bytes = value[0] == '/' || slash == NULL ? 0 : (int)(slash - parse->path) + 1;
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
    return (value[0] == '~' || value[0] == '$') && (value[1] == '\0' || strchr(value, '/') != NULL);
}

/* Whether a value that begins with # is a folder's name, such as #1, and not a comment. Version
 * 0.1.0 accepted these names. */
static bool is_hash_name(const char *legacy)
{
    return legacy[0] == '#' && legacy[1] != '\0' && strpbrk(legacy, "/ \t") == NULL;
}

/* Keep a fault of `data` for config_node_of(), so that only commands that need the folder fail.
 * Version 0.1.0 used such a value as a folder's name, and that folder may be on another machine. */
static void defer_data_fault(struct parse *parse)
{
    if (parse->has_log != NULL) {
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
    bool differs = strcmp(value, legacy) != 0 || line->error != NULL;
    bool unexpanded = needs_shell(value);
    if ((differs || unexpanded) && parse->has_log != NULL && join_path(parse, legacy, path) &&
        parse->has_log(path) && config_key_set(parse->config, parse->node, CONFIG_KEY_DATA, path)) {
        return;
    }
    if (line->error != NULL) {
        refuse(parse, parse->line, "`data = %.60s`: %s", value, line->error);
    } else if (unexpanded) {
        refuse(parse, parse->line,
               "`data = %.60s`: %c is not expanded: write the whole path, e.g. /srv/thole/n1, or "
               "./%.60s for a folder of that name",
               value, value[0], value);
    } else if (value[0] == '\0' && legacy[0] == '#') {
        refuse(parse, parse->line,
               "`data` must be a path, but `%.60s` is a comment: put quotes around a path that "
               "begins with #",
               legacy);
    } else {
        if (value[0] == '\0' || !join_path(parse, value, path) ||
            !config_key_set(parse->config, parse->node, CONFIG_KEY_DATA, path)) {
            refuse(parse, parse->line,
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
        refuse(
            parse, parse->line,
            "`keys` looks like a key: write the key into a file of mode 0600, and name that file");
    } else if (line->error != NULL) {
        refuse(parse, parse->line, "`keys = %.60s`: %s", value, line->error);
    } else if (needs_shell(value)) {
        refuse(parse, parse->line, "`keys = %.60s`: %c is not expanded: write the whole path",
               value, value[0]);
    } else if (value[0] == '\0' || config_keys_seem_off(value)) {
        refuse(parse, parse->line,
               "`keys = %.60s`: write `keys = " CONFIG_KEYS_OFF "` to turn keys off, or the path "
               "of the key file, e.g. ./%.60s",
               value, value[0] == '\0' ? CONFIG_KEYS_DEFAULT : value);
    } else if (!join_path(parse, value, path) ||
               !config_key_set(parse->config, NULL, CONFIG_KEY_KEYS,
                               config_keys_are_off(value) ? value : path)) {
        refuse(parse, parse->line, "`keys = %.60s`: must be %s, including the folder of this file",
               value, config_key_form(CONFIG_KEY_KEYS));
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
        (void)!config_key_set(parse->config, NULL, CONFIG_KEY_KEYS, path);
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
    if (objection != NULL) {
        refuse(parse, parse->line, "`%s = %.60s`: %s", config_key_name(key), value, objection);
    } else if (is_own && nic_address_parse(plain, &address) && address.port != 0) {
        refuse(parse, parse->line,
               "`address = %.60s`: must be IPV4:PORT, [IPV6]:PORT or HOST:PORT at which others "
               "reach the node. To receive on all addresses, add `listen = 0.0.0.0`",
               value);
    } else {
        refuse(parse, parse->line, "`%s = %.60s`: must be %s", config_key_name(key), value,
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
    if (line->error != NULL) {
        refuse(parse, parse->line, "`%s = %.60s`: %s", config_key_name(key), value, line->error);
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
    uint32_t slot = parse->node != NULL ? (uint32_t)(parse->node - parse->config->nodes) : 0;
    uint32_t *first = &parse->key_lines[slot][key];
    if (*first != 0) {
        refuse(parse, parse->line, "`%s` appears a second time, first in line %u",
               config_key_name(key), *first);
        return;
    }
    *first = parse->line;
    uint32_t *given = parse->node != NULL ? &parse->node->given : &parse->config->given;
    *given |= 1u << key;
    if (parse->node != NULL && key == CONFIG_KEY_ADDRESS) {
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

/* ---- Checks of the whole file. ---- */

/* The line for a message about a key: that of the key, of its section, or the last one. */
static uint32_t key_line(const struct parse *parse, enum config_key key)
{
    uint32_t line = parse->key_lines[0][key];
    line = line != 0 ? line : parse->section_lines[config_section_of(key)];
    return line != 0 ? line : parse->line;
}

bool config_same_host(const struct config_node *a, const struct config_node *b)
{
    const struct ip_address own = a->address.ip;
    const struct ip_address other = b->address.ip;
    return strcasecmp(a->host, b->host) == 0 &&
           (ip_equal(own, other) || (ip_is_loopback(own) && ip_is_loopback(other)));
}

bool config_same_data(const struct config_node *a, const struct config_node *b)
{
    return a->data[0] != '\0' && strcmp(a->data, b->data) == 0 && config_same_host(a, b) &&
           a->listen.port == 0 && b->listen.port == 0;
}

uint16_t config_node_port(const struct config_node *node)
{
    return node->host[0] != '\0' ? node->port : node->address.port;
}

struct nic_address config_lifeline_address(const struct config_node *node)
{
    bool lacks_port = ip_is_set(node->lifeline.ip) && node->lifeline.port == 0;
    return (struct nic_address){node->lifeline.ip,
                                lacks_port ? config_node_port(node) : node->lifeline.port};
}

/* A `listen` without a port has that of `address`. */
static void choose_listen_ports(struct config *config)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct config_node *node = &config->nodes[i];
        if ((node->given >> CONFIG_KEY_LISTEN & 1) != 0 && node->listen.port == 0) {
            node->listen.port = config_node_port(node);
        }
    }
}

/* Refuse two nodes with the same address, with addresses of different families, or with the same
 * folder on one machine. */
static void check_pair(struct parse *parse, uint32_t slot, uint32_t earlier)
{
    const struct config_node *node = &parse->config->nodes[slot];
    const struct config_node *other = &parse->config->nodes[earlier];
    if (config_same_host(node, other) && nic_address_equal(node->address, other->address) &&
        node->port == other->port) {
        refuse(parse, parse->key_lines[slot][CONFIG_KEY_ADDRESS],
               "[node %u] has the same address as [node %u]", node->id, other->id);
    }
    if (node->address.port != 0 && other->address.port != 0 &&
        !ip_same_family(node->address.ip, other->address.ip)) {
        refuse(parse, parse->key_lines[slot][CONFIG_KEY_ADDRESS],
               "[node %u] has an %s address, and [node %u] one of %s: all nodes need the same "
               "family to reach each other",
               node->id, ip_family_name(node->address.ip), other->id,
               ip_family_name(other->address.ip));
    }
    if (ip_is_set(node->lifeline.ip) &&
        nic_address_equal(config_lifeline_address(node), config_lifeline_address(other))) {
        refuse(parse, parse->key_lines[slot][CONFIG_KEY_NODE_LIFELINE],
               "[node %u] has the same `lifeline` as [node %u]: give it another address, or a port "
               "as in IPV4:PORT",
               node->id, other->id);
    }
    if (config_same_data(node, other)) {
        refuse(parse, parse->key_lines[slot][CONFIG_KEY_DATA],
               "[node %u] has the same `data` as [node %u]", node->id, other->id);
    }
}

static void check_nodes(struct parse *parse)
{
    const struct config *config = parse->config;
    if (parse->key_lines[0][CONFIG_KEY_ID] == 0) {
        refuse(parse, key_line(parse, CONFIG_KEY_ID), "`id` is missing in [cluster]: %s",
               config_key_form(CONFIG_KEY_ID));
    }
    if (config->node_count == 0) {
        refuse(parse, parse->line, "no [node N]: a file lists 1 to %u nodes", NODES_MAX);
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (parse->key_lines[i][CONFIG_KEY_ADDRESS] == 0) {
            refuse(parse, parse->node_lines[i], "`address` is missing in [node %u]: %s",
                   config->nodes[i].id, config_key_form(CONFIG_KEY_ADDRESS));
            return;
        }
        for (uint32_t j = 0; j < i; j++) {
            check_pair(parse, i, j);
        }
    }
}

static void check_groups(struct parse *parse)
{
    struct fault fault;
    if (config_check_group_count(parse->config, &fault) != 0) {
        refuse(parse, key_line(parse, CONFIG_KEY_GROUPS), "%s", fault.text);
    }
}

static void check_storage(struct parse *parse)
{
    struct fault fault;
    enum config_key wrong;
    config_segment_choose(parse->config);
    if (config_log_size_check(parse->config, &wrong, &fault) != 0) {
        refuse(parse, key_line(parse, wrong), "%s", fault.text);
    }
}

/* Adapt defaults to an `election` that they do not fit. */
static void choose_times(const struct parse *parse, struct config *config)
{
    uint64_t heartbeat_max_ns = config->election_min_ns / 10;
    if (parse->key_lines[0][CONFIG_KEY_HEARTBEAT] == 0 && heartbeat_max_ns >= HEARTBEAT_NS_MIN &&
        config->heartbeat_ns > heartbeat_max_ns) {
        config->heartbeat_ns = heartbeat_max_ns;
    }
    if (parse->key_lines[0][CONFIG_KEY_DISK_STALL] == 0 &&
        config->disk_stall_ns < config->election_max_ns) {
        config->disk_stall_ns = config->election_max_ns;
    }
}

static void check_raft(struct parse *parse)
{
    const struct config *config = parse->config;
    char text[UNITS_TEXT_BYTES];
    choose_times(parse, parse->config);
    if (config->election_max_ns == config->election_min_ns) {
        refuse(parse, key_line(parse, CONFIG_KEY_ELECTION),
               "`election` must be a range: its second duration must be longer than its first, "
               "because a node chooses a random one between them");
    }
    if (config->heartbeat_ns > config->election_min_ns / 10) {
        units_exact_duration(config->election_min_ns / 10, text);
        bool given = parse->key_lines[0][CONFIG_KEY_HEARTBEAT] != 0;
        refuse(parse, key_line(parse, given ? CONFIG_KEY_HEARTBEAT : CONFIG_KEY_ELECTION),
               "`heartbeat` must be at most a tenth of the shortest election timeout: %s", text);
    }
    if (config->disk_stall_ns < config->election_max_ns) {
        units_exact_duration(config->election_max_ns, text);
        refuse(parse, key_line(parse, CONFIG_KEY_DISK_STALL),
               "`disk_stall` must be at least the longest election timeout: %s", text);
    }
    if (config->disk_stall_ns > DISK_DEAD_NS / 2) { /* Also the longest sleep of a poll loop. */
        units_exact_duration(DISK_DEAD_NS / 2, text);
        bool given = parse->key_lines[0][CONFIG_KEY_DISK_STALL] != 0;
        refuse(parse, key_line(parse, given ? CONFIG_KEY_DISK_STALL : CONFIG_KEY_ELECTION),
               "`%s` must be at most %s: a node gives up its disk after twice that time",
               config_key_name(given ? CONFIG_KEY_DISK_STALL : CONFIG_KEY_ELECTION), text);
    }
}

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

static int parse_text(struct parse *parse, struct config_slice all)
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
            refuse(parse, parse->line, "%s", line.error);
        }
    }
    parse->line = text.line == 0 ? 1 : text.line;
    if (parse->fault_line == 0) {
        choose_key_file(parse);
        choose_listen_ports(config);
        check_nodes(parse);
        check_groups(parse);
        check_storage(parse);
        check_raft(parse);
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
    ASSERT(path != NULL);
    ASSERT(text_bytes <= CONFIG_FILE_BYTES_MAX);
    struct parse parse = {.config = config, .fault = fault, .path = path};
    return parse_text(&parse, (struct config_slice){text, text_bytes});
}

/* ---- The file. ---- */

/* Whether this is a folder that contains a log, or a block device. DATA_LOG_NAME is the file's
 * name. */
static bool has_log(const char *data)
{
    char path[PATH_MAX];
    struct stat status;
    int bytes = snprintf(path, sizeof path, "%s/log", data);
    return (bytes < PATH_MAX && stat(path, &status) == 0) ||
           (stat(data, &status) == 0 && S_ISBLK(status.st_mode));
}

/* The device of another machine does not exist here, so then its name decides. */
static bool is_device(const char *data)
{
    struct stat status;
    if (stat(data, &status) == 0) {
        return S_ISBLK(status.st_mode);
    }
    return strncmp(data, "/dev/", 5) == 0 && strncmp(data, "/dev/shm/", 9) != 0;
}

static int refuse_file(struct fault *fault, const char *path, int error, const char *why)
{
    fault_set(fault, FAULT_USAGE, "cannot read the configuration %.200s: %s", path, why);
    return -error;
}

/* Read a file, or a pipe such as that of `-c <(command)`, whose writer may take some time. */
static int64_t read_all(int fd, char *text, const char *path, struct fault *fault)
{
    uint32_t count = 0;
    uint32_t waits = 0;
    while (count <= CONFIG_FILE_BYTES_MAX) {
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        int ready = poll(&wait, 1, PIPE_WAIT_MS);
        ssize_t got = ready < 0 ? -1 : read(fd, text + count, CONFIG_FILE_BYTES_MAX + 1 - count);
        waits = ready == 0 ? waits + 1 : 0;
        if (ready == 0 && (got == 0 || waits == PIPE_WAITS_MAX)) { /* got == 0: it has no writer. */
            return refuse_file(fault, path, ETIMEDOUT, "it is a pipe, and no data arrives");
        }
        if (got == 0) {
            return count;
        }
        if (got < 0 && errno != EINTR && errno != EAGAIN) {
            int error = errno;
            bool folder = error == EISDIR;
            return refuse_file(fault, path, error,
                               folder ? "it is a folder: name the file in it" : strerror(error));
        }
        count += got > 0 ? (uint32_t)got : 0;
    }
    fault_set(fault, FAULT_USAGE, "%.200s: longer than %u bytes, so this is no configuration", path,
              CONFIG_FILE_BYTES_MAX);
    return -EINVAL;
}

/* Read a whole file into `text`, of CONFIG_FILE_BYTES_MAX + 1 bytes. Returns its length, or -errno
 * with the fault set. */
static int64_t read_file(const char *path, char *text, struct fault *fault)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        int error = errno;
        return refuse_file(fault, path, error, strerror(error));
    }
    int64_t result = read_all(fd, text, path, fault);
    (void)close(fd);
    return result;
}

int config_load_with(struct config *config,
                     const char *path,
                     const char *origin,
                     struct host_search search,
                     struct fault *fault)
{
    ASSERT(config != NULL);
    ASSERT(path != NULL);
    char *text = malloc(CONFIG_FILE_BYTES_MAX + 1); /* The stack of a thread may be too small. */
    if (text == NULL) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory to read the configuration %.200s", path);
        return -ENOMEM;
    }
    struct parse parse = {
        .config = config, .fault = fault, .path = path, .origin = origin, .has_log = has_log};
    int64_t bytes = read_file(path, text, fault);
    int result =
        bytes < 0 ? (int)bytes : parse_text(&parse, (struct config_slice){text, (uint32_t)bytes});
    free(text);
    for (uint32_t i = 0; result == 0 && config->group_count > 1 && i < config->node_count; i++) {
        config->nodes[i].data_is_device = is_device(config->nodes[i].data);
    }
    if (result == 0) {
        result = config_host_resolve_all(config, path, search, fault);
    }
    if (result != 0) {
        *config = (struct config){0};
    }
    return result;
}

const struct config_node *
config_node_of(const struct config *config, uint32_t id, struct fault *fault)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= NODES_MAX);
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        if (node->id != id) {
            continue;
        }
        if (config->durability == CONFIG_DSYNC && node->data_fault[0] != '\0') {
            fault_set(fault, FAULT_USAGE, "%s", node->data_fault);
            return NULL;
        }
        if (config->durability == CONFIG_DSYNC && node->data[0] == '\0') {
            fault_set(fault, FAULT_USAGE,
                      "`data` is missing in [node %u]: the folder or device of its log", id);
            return NULL;
        }
        return node;
    }
    char ids[64] = "";
    uint32_t at = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        at += (uint32_t)snprintf(ids + at, sizeof ids - at, " %u", config->nodes[i].id);
    }
    fault_set(fault, FAULT_USAGE, "no [node %u] in the configuration; there are:%s", id, ids);
    return NULL;
}

struct nic_address config_listen_address(const struct config_node *node, enum nic_kind kind)
{
    if (node->listen.port == 0 || node->address.port == 0) {
        return node->address;
    }
    if (ip_is_any(node->listen.ip) && kind != NIC_UDP) {
        return (struct nic_address){node->address.ip, node->listen.port};
    }
    if (!ip_is_set(node->listen.ip) && ip_is_v6(node->address.ip)) {
        return (struct nic_address){IP_V6_ANY, node->listen.port};
    }
    return node->listen;
}

int config_check_voters(const struct config *config, const char *path, struct fault *fault)
{
    if (config->node_count <= VOTERS_MAX) {
        return 0;
    }
    fault_set(fault, FAULT_USAGE,
              "%.200s lists %u nodes, but at most %u can vote: list only these, and add further "
              "nodes with `thole member add` when the cluster runs",
              path, config->node_count, VOTERS_MAX);
    return -EINVAL;
}

void config_default_local(struct config *config, uint32_t node_count)
{
    ASSERT(node_count >= 1);
    ASSERT(node_count <= VOTERS_MAX);
    config_keys_reset(config);
    config->cluster = 1;
    config->node_count = node_count;
    memcpy(config->spec, "ring", sizeof "ring");
    for (uint32_t i = 0; i < node_count; i++) {
        struct config_node *node = &config->nodes[i];
        node->id = (uint8_t)(i + 1);
        node->address = (struct nic_address){.ip = IP_V4(0x0a6f0001u + i), .port = 7000};
        memcpy(node->spec, "ring", sizeof "ring");
        snprintf(node->data, CONFIG_PATH_BYTES, "n%u", i + 1);
    }
}
