/* parse_checks.c: checks that the keys of a configuration fit each other. See parse.h. */
#include "engine/config/parse.h"

#include "engine/base/text/units.h"
#include "engine/config/group.h"
#include "engine/config/log_size.h"

constexpr uint32_t HEARTBEAT_NS_MIN = 1'000'000; /* The shortest default. */

/* The line for a message about a key: that of the key, of its section, or the last one. */
static uint32_t key_line(const struct parse *parse, enum config_key key)
{
    uint32_t line = parse->key_lines[0][key];
    line = line != 0 ? line : parse->section_lines[config_section_of(key)];
    return line != 0 ? line : parse->line;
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
        parse_refuse(parse, parse->key_lines[slot][CONFIG_KEY_ADDRESS],
                     "[node %u] has the same address as [node %u]", node->id, other->id);
    }
    if (node->address.port != 0 && other->address.port != 0 &&
        !ip_same_family(node->address.ip, other->address.ip)) {
        parse_refuse(
            parse, parse->key_lines[slot][CONFIG_KEY_ADDRESS],
            "[node %u] has an %s address, and [node %u] one of %s: all nodes need the same "
            "family to reach each other",
            node->id, ip_family_name(node->address.ip), other->id,
            ip_family_name(other->address.ip));
    }
    if (ip_is_set(node->lifeline.ip) &&
        nic_address_equal(config_lifeline_address(node), config_lifeline_address(other))) {
        parse_refuse(
            parse, parse->key_lines[slot][CONFIG_KEY_NODE_LIFELINE],
            "[node %u] has the same `lifeline` as [node %u]: give it another address, or a port "
            "as in IPV4:PORT",
            node->id, other->id);
    }
    if (config_same_data(node, other)) {
        parse_refuse(parse, parse->key_lines[slot][CONFIG_KEY_DATA],
                     "[node %u] has the same `data` as [node %u]", node->id, other->id);
    }
}

static void check_nodes(struct parse *parse)
{
    const struct config *config = parse->config;
    if (parse->key_lines[0][CONFIG_KEY_ID] == 0) {
        parse_refuse(parse, key_line(parse, CONFIG_KEY_ID), "`id` is missing in [cluster]: %s",
                     config_key_form(CONFIG_KEY_ID));
    }
    if (config->node_count == 0) {
        parse_refuse(parse, parse->line, "no [node N]: a file lists 1 to %u nodes", NODES_MAX);
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (parse->key_lines[i][CONFIG_KEY_ADDRESS] == 0) {
            parse_refuse(parse, parse->node_lines[i], "`address` is missing in [node %u]: %s",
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
        parse_refuse(parse, key_line(parse, CONFIG_KEY_GROUPS), "%s", fault.text);
    }
}

static void check_storage(struct parse *parse)
{
    struct fault fault;
    enum config_key wrong;
    config_segment_choose(parse->config);
    if (config_log_size_check(parse->config, &wrong, &fault) != 0) {
        parse_refuse(parse, key_line(parse, wrong), "%s", fault.text);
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
        parse_refuse(
            parse, key_line(parse, CONFIG_KEY_ELECTION),
            "`election` must be a range: its second duration must be longer than its first, "
            "because a node chooses a random one between them");
    }
    if (config->heartbeat_ns > config->election_min_ns / 10) {
        units_exact_duration(config->election_min_ns / 10, text);
        bool given = parse->key_lines[0][CONFIG_KEY_HEARTBEAT] != 0;
        parse_refuse(parse, key_line(parse, given ? CONFIG_KEY_HEARTBEAT : CONFIG_KEY_ELECTION),
                     "`heartbeat` must be at most a tenth of the shortest election timeout: %s",
                     text);
    }
    if (config->disk_stall_ns < config->election_max_ns) {
        units_exact_duration(config->election_max_ns, text);
        parse_refuse(parse, key_line(parse, CONFIG_KEY_DISK_STALL),
                     "`disk_stall` must be at least the longest election timeout: %s", text);
    }
    if (config->disk_stall_ns > DISK_DEAD_NS / 2) { /* Also the longest sleep of a poll loop. */
        units_exact_duration(DISK_DEAD_NS / 2, text);
        bool given = parse->key_lines[0][CONFIG_KEY_DISK_STALL] != 0;
        parse_refuse(parse, key_line(parse, given ? CONFIG_KEY_DISK_STALL : CONFIG_KEY_ELECTION),
                     "`%s` must be at most %s: a node gives up its disk after twice that time",
                     config_key_name(given ? CONFIG_KEY_DISK_STALL : CONFIG_KEY_ELECTION), text);
    }
}

void parse_check_all(struct parse *parse)
{
    choose_listen_ports(parse->config);
    check_nodes(parse);
    check_groups(parse);
    check_storage(parse);
    check_raft(parse);
}
