/* fuzz_config.c: any text as a configuration. The parser refuses it with a message, or the result
 * keeps the documented limits, and written and parsed again it is the same. */
#include "engine/config/config.h"

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_config(const struct config *config)
{
    ASSERT(config->cluster != 0);
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= NODES_MAX);
    ASSERT(config->size_bytes >= SEGMENTS_MIN * config->segment_bytes);
    ASSERT(config->segment_bytes >= SEGMENT_BYTES_MIN);
    ASSERT((config->segment_bytes & (config->segment_bytes - 1)) == 0);
    ASSERT(config->heartbeat_ns > 0);
    ASSERT(config->heartbeat_ns <= config->election_min_ns / 10);
    ASSERT(config->election_min_ns < config->election_max_ns);
    ASSERT(config->disk_stall_ns >= config->election_max_ns);
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        ASSERT(node->id >= 1);
        ASSERT(node->id <= NODE_ID_MAX);
        ASSERT(i == 0 || config->nodes[i - 1].id < node->id);
        ASSERT((node->address.port != 0) == (node->host[0] == '\0'));
        ASSERT(memchr(node->host, '\0', sizeof node->host) != nullptr);
        ASSERT(node->host[0] == '\0' || node->port != 0);
        ASSERT(memchr(node->data, '\0', sizeof node->data) != nullptr);
        ASSERT(node->spec[0] != '\0');
        ASSERT(memchr(node->spec, '\0', sizeof node->spec) != nullptr);
    }
}

struct written {
    char text[16384];
    uint32_t bytes;
};

/* Write all keys of a node, or with nullptr those of all other sections. */
static void
write_keys(const struct config *config, const struct config_node *node, struct written *written)
{
    char value[CONFIG_VALUE_BYTES];
    const char *section = "";
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        bool of_node = strcmp(config_key_section(key), "node") == 0;
        bool is_path = config_key_is_path(key) && (key != CONFIG_KEY_KEYS || !config->has_keys_off);
        if (of_node != (node != nullptr) || is_path) {
            continue; /* A path may need quotes. */
        }
        const char *name = config_key_name(key);
        char *at = written->text + written->bytes;
        uint32_t room = (uint32_t)sizeof written->text - written->bytes;
        config_key_value(config, node, key, value);
        if (value[0] == '\0') {
            continue;
        }
        int bytes = strcmp(section, config_key_section(key)) == 0
                        ? snprintf(at, room, "%s = %s\n", name, value)
                        : snprintf(at, room, "[%s %.0u]\n%s = %s\n", config_key_section(key),
                                   node != nullptr ? node->id : 0u, name, value);
        ASSERT((uint32_t)bytes < room);
        written->bytes += (uint32_t)bytes;
        section = config_key_section(key);
    }
}

static void write_all(const struct config *config, struct written *written)
{
    written->bytes = 0;
    write_keys(config, nullptr, written);
    for (uint32_t i = 0; i < config->node_count; i++) {
        write_keys(config, &config->nodes[i], written);
    }
}

static void check_written(const struct config *config)
{
    static struct written first;
    static struct written second;
    static struct config again;
    struct fault fault = {0};
    write_all(config, &first);
    int result = config_parse(&again, "dir/c.ini", first.text, first.bytes, &fault);
    ASSERT(result == 0);
    write_all(&again, &second);
    ASSERT(second.bytes == first.bytes);
    ASSERT(memcmp(first.text, second.text, first.bytes) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > CONFIG_FILE_BYTES_MAX) {
        return 0;
    }
    struct config config;
    struct fault fault = {0};
    int result = config_parse(&config, "dir/c.ini", (const char *)data, (uint32_t)size, &fault);
    if (result == 0) {
        ASSERT(fault.code == 0);
        check_config(&config);
        check_written(&config);
    } else {
        ASSERT(fault.code == FAULT_USAGE);
        ASSERT(strncmp(fault.text, "dir/c.ini:", strlen("dir/c.ini:")) == 0);
        ASSERT(config.node_count == 0);
    }
    return 0;
}
