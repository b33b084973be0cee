/* schema.c: see schema.h. */
#include "engine/config/schema.h"

#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"
#include "engine/config/host_names.h"
#include "engine/config/text.h"
#include "net/address.h"
#include "net/spec.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

enum value_kind {
    VALUE_ID,
    VALUE_GROUPS,
    VALUE_KEYS,
    VALUE_ADDRESS,
    VALUE_LISTEN,
    VALUE_NODE_LIFELINE,
    VALUE_DATA,
    VALUE_SPEC,
    VALUE_DURABILITY,
    VALUE_PROTECTED,
    VALUE_LIFELINE,
    VALUE_RANGE,
    VALUE_SIZE,
    VALUE_SIZE_RATE,
    VALUE_RATE,
    VALUE_DURATION,
};

/* The member of struct config that holds a number. Its name is also the number's name in JSON. */
struct member {
    const char *name;
    size_t offset;
};

/* clang-format off */
#define NUMBER(name) {#name, offsetof(struct config, name)}
/* clang-format on */

/* Defaults and limits are written as in a file. */
static const struct {
    const char *name;
    enum config_section section;
    enum value_kind kind;
    const char *form;
    const char *preset; /* The default; nullptr: no value, or 0. */
    bool omits_default; /* See config_key_omits_default(). Every new key needs it. */
    /* The rest is only for numbers. */
    struct member members[CONFIG_NUMBERS_MAX];
    const char *min; /* nullptr: any number above 0. */
    const char *max;
    bool zero; /* 0 is accepted too. */
} keys[CONFIG_KEY_COUNT] = {
    [CONFIG_KEY_ID] = {"id", CONFIG_SECTION_CLUSTER, VALUE_ID, "1 to 16 hexadecimal digits, not 0"},
    [CONFIG_KEY_GROUPS] = {"groups", CONFIG_SECTION_CLUSTER, VALUE_GROUPS, "a number from 1 to 64",
                           .preset = "1", .omits_default = true},
    [CONFIG_KEY_KEYS] = {"keys", CONFIG_SECTION_CLUSTER, VALUE_KEYS,
                         "`none`, or a path shorter than 512 bytes", .omits_default = true},
    [CONFIG_KEY_ADDRESS] = {"address", CONFIG_SECTION_NODE, VALUE_ADDRESS,
                            "IPV4:PORT, [IPV6]:PORT or HOST:PORT, e.g. 127.0.0.1:7001"},
    [CONFIG_KEY_LISTEN] = {"listen", CONFIG_SECTION_NODE, VALUE_LISTEN,
                           "IPV4, IPV4:PORT, IPV6 or [IPV6]:PORT, e.g. 0.0.0.0 or 10.0.0.5:7001",
                           .omits_default = true},
    [CONFIG_KEY_NODE_LIFELINE] =
        {"lifeline", CONFIG_SECTION_NODE, VALUE_NODE_LIFELINE,
         "IPV4, IPV4:PORT, IPV6 or [IPV6]:PORT at which the other nodes reach this node's kernel, "
         "e.g. 192.168.0.5; `on` and `off` belong in [raft]",
         .omits_default = true},
    [CONFIG_KEY_DATA] = {"data", CONFIG_SECTION_NODE, VALUE_DATA, "a path shorter than 512 bytes"},
    [CONFIG_KEY_NODE_SPEC] = {"spec", CONFIG_SECTION_NODE, VALUE_SPEC, NIC_SPEC_FORM},
    [CONFIG_KEY_NET_SPEC] = {"spec", CONFIG_SECTION_NET, VALUE_SPEC, NIC_SPEC_FORM,
                             .preset = "udp"},
    [CONFIG_KEY_SIZE] = {"size", CONFIG_SECTION_STORAGE, VALUE_SIZE, UNITS_SIZE_FORM,
                         .members = {NUMBER(size_bytes)}, .preset = "256MiB", .zero = true},
    [CONFIG_KEY_SEGMENT] = {"segment", CONFIG_SECTION_STORAGE, VALUE_SIZE,
                            .members = {NUMBER(segment_bytes)}, .preset = "16MiB", .min = "256KiB",
                            .max = "1TiB", .form = "a power of two, 256KiB to 1TiB"},
    [CONFIG_KEY_RETENTION] = {"retention", CONFIG_SECTION_STORAGE, VALUE_SIZE,
                              UNITS_SIZE_FORM
                              ", or 0 to trim nothing; `retention_age` takes an age",
                              .members = {NUMBER(retention_bytes)}, .zero = true},
    [CONFIG_KEY_RETENTION_AGE] = {"retention_age", CONFIG_SECTION_STORAGE, VALUE_DURATION,
                                  .members = {NUMBER(retention_age_ns)}, .zero = true, .min = "1s",
                                  .max = "36500d", .omits_default = true,
                                  .form = "0, or a duration from 1s to 36500d, e.g. 30min, 12h or "
                                          "180d (`m` could mean minutes or months)"},
    [CONFIG_KEY_DURABILITY] = {"durability", CONFIG_SECTION_STORAGE, VALUE_DURABILITY,
                               "dsync or memory", .preset = "dsync"},
    [CONFIG_KEY_WRITE_CACHE] = {"write_cache", CONFIG_SECTION_STORAGE, VALUE_PROTECTED,
                                "protected; without this key the disks report it"},
    [CONFIG_KEY_SMALL_ENTRIES] = {"small_entries", CONFIG_SECTION_STORAGE, VALUE_RATE,
                                  .members = {NUMBER(small_entries_per_s)}, .zero = true,
                                  .min = "100", .max = "1M", .omits_default = true,
                                  .form = "0, or a number a second from 100 to 1M, e.g. 10k"},
    [CONFIG_KEY_ELECTION] = {"election", CONFIG_SECTION_RAFT, VALUE_RANGE, UNITS_RANGE_FORM,
                             .members = {NUMBER(election_min_ns), NUMBER(election_max_ns)},
                             .preset = "150ms-300ms"},
    [CONFIG_KEY_HEARTBEAT] = {"heartbeat", CONFIG_SECTION_RAFT, VALUE_DURATION, UNITS_DURATION_FORM,
                              .members = {NUMBER(heartbeat_ns)}, .preset = "15ms"},
    [CONFIG_KEY_LIFELINE] = {"lifeline", CONFIG_SECTION_RAFT, VALUE_LIFELINE,
                             "on or off; an address belongs in [node N]", .preset = "on",
                             .omits_default = true},
    [CONFIG_KEY_DISK_STALL] = {"disk_stall", CONFIG_SECTION_RAFT, VALUE_DURATION,
                               UNITS_DURATION_FORM, .members = {NUMBER(disk_stall_ns)},
                               .preset = "1s"},
    [CONFIG_KEY_CATCHUP] = {"catchup", CONFIG_SECTION_RAFT, VALUE_SIZE_RATE,
                            .members = {NUMBER(catchup_bytes_per_s)}, .preset = "64MiB",
                            .min = "1MiB", .max = "1TiB",
                            .form = "a size a second from 1MiB to 1TiB, e.g. 64MiB"},
    [CONFIG_KEY_SCRUB] = {"scrub", CONFIG_SECTION_RAFT, VALUE_SIZE_RATE,
                          .members = {NUMBER(scrub_bytes_per_s)}, .preset = "4MiB", .zero = true,
                          .min = "64KiB", .max = "1TiB",
                          .form = "0, or a size a second from 64KiB to 1TiB, e.g. 4MiB"},
    [CONFIG_KEY_SCRUB_EVERY] = {"scrub_every", CONFIG_SECTION_RAFT, VALUE_DURATION,
                                .members = {NUMBER(scrub_every_ns)}, .preset = "1h", .min = "10ms",
                                .max = "8760h", .form = "a duration from 10ms to 8760h, e.g. 1h"},
};

static_assert(GROUPS_MAX == 64, "the form of `groups` names it");
static_assert(CONFIG_PATH_BYTES == 512, "the form of `data` names it");
static_assert(SEGMENT_BYTES_MIN == 256u << 10, "the row of `segment` has it");
static_assert(SEGMENT_BYTES_DEFAULT == 16u << 20, "the same");
static_assert(SEGMENT_BYTES_MAX == 1ull << 40, "the same");
static_assert(CONFIG_KEY_COUNT <= 32, "a set of keys is one 32-bit word");

const char *config_section_name(enum config_section section)
{
    static const char *const names[] = {"", "cluster", "node", "net", "storage", "raft"};
    static_assert(sizeof names / sizeof names[0] == CONFIG_SECTION_COUNT, "all have a name");
    return names[section];
}

enum config_section config_section_of(enum config_key key)
{
    return keys[key].section;
}

const char *config_key_section(enum config_key key)
{
    return config_section_name(keys[key].section);
}

const char *config_key_name(enum config_key key)
{
    return keys[key].name;
}

const char *config_key_form(enum config_key key)
{
    return keys[key].form;
}

bool config_key_omits_default(enum config_key key)
{
    return keys[key].omits_default;
}

bool config_key_is_path(enum config_key key)
{
    return keys[key].kind == VALUE_DATA || keys[key].kind == VALUE_KEYS;
}

bool config_key_is_text(enum config_key key)
{
    return keys[key].kind == VALUE_DATA || keys[key].kind == VALUE_SPEC;
}

/* ---- Reading. ---- */

/* Convert a value to ASCII and lower case. Returns false if that is not possible. */
static bool fold(const char *value, char *word, uint32_t word_bytes)
{
    bool plain = ascii_text(value, word, word_bytes);
    for (char *c = word; plain && *c != '\0'; c++) {
        *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
    }
    return plain;
}

static bool read_id(const char *value, uint64_t *id)
{
    char word[24];
    if (!fold(value, word, sizeof word)) {
        return false;
    }
    const char *digits = strncmp(word, "0x", 2) == 0 ? word + 2 : word;
    size_t count = strspn(digits, "0123456789abcdef");
    if (count == 0 || count > 16 || digits[count] != '\0') {
        return false;
    }
    uint64_t read = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t c = (uint32_t)digits[i];
        read = read << 4 | (c <= '9' ? c - '0' : c - 'a' + 10);
    }
    *id = read;
    return read != 0;
}

static bool read_groups(const char *value, uint32_t *count)
{
    uint64_t read = 0;
    if (!units_parse_number(value, 1, GROUPS_MAX, &read)) {
        return false;
    }
    *count = (uint32_t)read;
    return true;
}

bool config_parse_address(const char *text, struct nic_address *address)
{
    struct nic_address read;
    if (!nic_address_parse(text, &read) || ip_is_any(read.ip) || read.port == 0) {
        return false;
    }
    *address = read;
    return true;
}

static bool read_listen(const char *value, struct config_node *node)
{
    char plain[CONFIG_HOST_BYTES];
    ASSERT(node != nullptr);
    return ascii_text(value, plain, sizeof plain) && nic_address_parse(plain, &node->listen);
}

static bool read_lifeline(const char *value, struct config_node *node)
{
    char plain[CONFIG_HOST_BYTES];
    ASSERT(node != nullptr);
    return ascii_text(value, plain, sizeof plain) && nic_address_parse(plain, &node->lifeline) &&
           !ip_is_any(node->lifeline.ip);
}

static bool read_address(const char *value, struct config_node *node)
{
    char plain[CONFIG_HOST_BYTES + 8];
    ASSERT(node != nullptr);
    return ascii_text(value, plain, sizeof plain) &&
           (config_parse_address(plain, &node->address) ||
            config_host_parse(plain, node->host, &node->port));
}

/* Letter case matters only in the part behind the colon, which is a name that the user chose. */
static bool read_spec(const char *value, char spec[CONFIG_SPEC_BYTES])
{
    size_t kind_bytes = strcspn(value, ":");
    char kind[16];
    char all[CONFIG_SPEC_BYTES + sizeof kind];
    (void)snprintf(all, sizeof all, "%.*s", (int)kind_bytes, value);
    if (kind_bytes >= sizeof all || !fold(all, kind, sizeof kind)) {
        return false;
    }
    const char *device = value + kind_bytes;
    device += *device == ':';
    device += strspn(device, " \t");
    int bytes =
        snprintf(all, sizeof all, "%s%s%s", kind, value[kind_bytes] == ':' ? ":" : "", device);
    struct nic_spec parsed;
    if (bytes <= 0 || (uint32_t)bytes >= CONFIG_SPEC_BYTES || !nic_spec_parse(all, &parsed)) {
        return false;
    }
    memcpy(spec, all, (size_t)bytes + 1);
    return true;
}

static bool read_durability(const char *value, enum config_durability *durability)
{
    char word[16];
    if (!fold(value, word, sizeof word)) {
        return false;
    }
    bool memory = strcmp(word, "memory") == 0;
    *durability = memory ? CONFIG_MEMORY : CONFIG_DSYNC;
    return memory || strcmp(word, "dsync") == 0;
}

static bool read_protected(const char *value, bool *is_protected)
{
    char word[16];
    *is_protected = fold(value, word, sizeof word) && strcmp(word, "protected") == 0;
    return *is_protected;
}

static bool read_switch(const char *value, bool *is_on)
{
    char word[16];
    if (!fold(value, word, sizeof word)) {
        return false;
    }
    *is_on = strcmp(word, "on") == 0;
    return *is_on || strcmp(word, "off") == 0;
}

/* An operator who writes `6m` for six months would lose the history. */
static bool may_mean_months(const char *value)
{
    char word[32];
    return fold(value, word, sizeof word) &&
           strcmp(word + strspn(word, "0123456789., \t"), "m") == 0;
}

static bool parse_amount(enum config_key key, const char *text, uint64_t *number)
{
    return keys[key].kind == VALUE_DURATION    ? units_parse_duration(text, number)
           : keys[key].kind == VALUE_SIZE_RATE ? units_parse_size_rate(text, number)
           : keys[key].kind == VALUE_RATE      ? units_parse_rate(text, number)
                                               : units_parse_size(text, number);
}

/* A default or a limit of the key's row, or `otherwise` if the row has none. */
static uint64_t row_number(enum config_key key, const char *text, uint64_t otherwise)
{
    uint64_t number = otherwise;
    bool is_valid = text == nullptr || parse_amount(key, text, &number);
    ASSERT(is_valid);
    return number;
}

uint64_t config_key_default(enum config_key key)
{
    ASSERT(keys[key].members[0].name != nullptr);
    return row_number(key, keys[key].preset, 0);
}

static uint64_t *number_in(struct config *config, struct member member)
{
    return (uint64_t *)(void *)((char *)config + member.offset);
}

static bool read_number(const char *value, enum config_key key, struct config *config)
{
    uint64_t read = 0;
    bool valid = parse_amount(key, value, &read);
    bool in_range = read == 0 ? keys[key].zero
                              : read >= row_number(key, keys[key].min, 1) &&
                                    read <= row_number(key, keys[key].max, UINT64_MAX);
    if (!valid || !in_range || (key == CONFIG_KEY_SEGMENT && (read & (read - 1)) != 0) ||
        (key == CONFIG_KEY_RETENTION_AGE && may_mean_months(value))) {
        return false;
    }
    if (key == CONFIG_KEY_SIZE) {
        read = read / PAGE_BYTES * PAGE_BYTES; /* A size such as 1.1GiB has a part of a page. */
    }
    *number_in(config, keys[key].members[0]) = read;
    return true;
}

static bool read_path(const char *path, char out[CONFIG_PATH_BYTES])
{
    size_t bytes = strlen(path);
    if (bytes == 0 || bytes >= CONFIG_PATH_BYTES) {
        return false;
    }
    memcpy(out, path, bytes + 1);
    return true;
}

static bool is_word(const char *value, const char *word)
{
    return config_name_is((struct config_slice){value, (uint32_t)strlen(value)}, word);
}

bool config_keys_are_off(const char *value)
{
    return is_word(value, CONFIG_KEYS_OFF);
}

bool config_keys_seem_off(const char *value)
{
    return is_word(value, "off") || is_word(value, "no") || is_word(value, "false") ||
           is_word(value, "0") || is_word(value, "disabled");
}

static bool read_keys(const char *value, struct config *config)
{
    config->has_keys_off = config_keys_are_off(value);
    config->keys[0] = '\0';
    return config->has_keys_off || read_path(value, config->keys);
}

bool config_key_set(struct config *config,
                    struct config_node *node,
                    enum config_key key,
                    const char *value)
{
    ASSERT((node != nullptr) == (keys[key].section == CONFIG_SECTION_NODE));
    switch (keys[key].kind) {
    case VALUE_ID:
        return read_id(value, &config->cluster);
    case VALUE_GROUPS:
        return read_groups(value, &config->group_count);
    case VALUE_ADDRESS:
        return read_address(value, node);
    case VALUE_LISTEN:
        return read_listen(value, node);
    case VALUE_NODE_LIFELINE:
        return read_lifeline(value, node);
    case VALUE_SPEC:
        return read_spec(value, node != nullptr ? node->spec : config->spec);
    case VALUE_DURABILITY:
        return read_durability(value, &config->durability);
    case VALUE_PROTECTED:
        return read_protected(value, &config->cache_protected);
    case VALUE_LIFELINE:
        return read_switch(value, &config->has_lifeline);
    case VALUE_RANGE:
        return units_parse_range(value, number_in(config, keys[key].members[0]),
                                 number_in(config, keys[key].members[1]));
    case VALUE_SIZE:
    case VALUE_SIZE_RATE:
    case VALUE_RATE:
    case VALUE_DURATION:
        return read_number(value, key, config);
    case VALUE_DATA:
        ASSERT(node != nullptr);
        return read_path(value, node->data);
    case VALUE_KEYS:
        return read_keys(value, config);
    }
    return false;
}

void config_keys_reset(struct config *config)
{
    *config = (struct config){0};
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        bool is_valid =
            keys[key].preset == nullptr || config_key_set(config, nullptr, key, keys[key].preset);
        ASSERT(is_valid);
    }
}

/* ---- Writing. ---- */

static uint64_t number_of(const struct config *config, struct member member)
{
    uint64_t number = 0;
    memcpy(&number, (const char *)config + member.offset, sizeof number);
    return number;
}

uint32_t config_key_numbers(const struct config *config,
                            enum config_key key,
                            struct config_number numbers[CONFIG_NUMBERS_MAX])
{
    if (keys[key].kind == VALUE_GROUPS) {
        numbers[0] = (struct config_number){keys[key].name, config->group_count};
        return 1;
    }
    uint32_t count = 0;
    for (; count < CONFIG_NUMBERS_MAX && keys[key].members[count].name != nullptr; count++) {
        struct member member = keys[key].members[count];
        numbers[count] = (struct config_number){member.name, number_of(config, member)};
    }
    return count;
}

static void write_address(const struct config_node *node, char *text)
{
    if (node->host[0] != '\0') {
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s:%u", node->host, node->port);
        return;
    }
    nic_address_text(node->address, text);
}

const char *config_key_value(const struct config *config,
                             const struct config_node *node,
                             enum config_key key,
                             char *text)
{
    ASSERT((node != nullptr) == (keys[key].section == CONFIG_SECTION_NODE));
    char first[UNITS_TEXT_BYTES];
    char second[UNITS_TEXT_BYTES];
    switch (keys[key].kind) {
    case VALUE_ID:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%016llx", (unsigned long long)config->cluster);
        break;
    case VALUE_GROUPS:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%u", config->group_count);
        break;
    case VALUE_KEYS:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s",
                       config->has_keys_off ? CONFIG_KEYS_OFF : config->keys);
        break;
    case VALUE_ADDRESS:
        write_address(node, text);
        break;
    case VALUE_LISTEN:
        text[0] = '\0';
        return node->listen.port != 0 ? nic_address_text(node->listen, text) : text;
    case VALUE_NODE_LIFELINE:
        text[0] = '\0';
        return ip_is_set(node->lifeline.ip) ? nic_address_text(config_lifeline_address(node), text)
                                            : text;
    case VALUE_DATA:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", node->data);
        break;
    case VALUE_SPEC:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", node != nullptr ? node->spec : config->spec);
        break;
    case VALUE_DURABILITY:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s",
                       config->durability == CONFIG_MEMORY ? "memory" : "dsync");
        break;
    case VALUE_PROTECTED:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", config->cache_protected ? "protected" : "");
        break;
    case VALUE_LIFELINE:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", config->has_lifeline ? "on" : "off");
        break;
    case VALUE_RANGE:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s-%s",
                       units_exact_duration(number_of(config, keys[key].members[0]), first),
                       units_exact_duration(number_of(config, keys[key].members[1]), second));
        break;
    case VALUE_SIZE:
    case VALUE_SIZE_RATE:
        return units_exact_size(number_of(config, keys[key].members[0]), text);
    case VALUE_RATE:
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%llu",
                       (unsigned long long)number_of(config, keys[key].members[0]));
        break;
    case VALUE_DURATION:
        return units_exact_duration(number_of(config, keys[key].members[0]), text);
    }
    return text;
}
