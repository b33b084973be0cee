/* config.h: the configuration of a cluster: one INI file for all of its nodes and clients.
 *
 * Only `id` and the nodes' addresses are required, and `data` for a node with a durable log. An
 * unknown, repeated or malformed key or section is refused with its line.
 * docs/reference/configuration.md describes every key. schema.c has a row for each.
 *
 * This folder must not know flags of commands.
 */
#ifndef ENGINE_CONFIG_CONFIG_H
#define ENGINE_CONFIG_CONFIG_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/limits.h"
#include "engine/config/settings.h"
#include "net/nic.h"
#include "net/spec.h"

#include <stdint.h>

constexpr uint32_t CONFIG_PATH_BYTES = 512;
constexpr uint32_t CONFIG_HOST_BYTES = 256; /* A name in DNS has at most 253 characters. */
constexpr uint32_t CONFIG_SPEC_BYTES = NIC_SPEC_BYTES;
constexpr uint32_t CONFIG_FILE_BYTES_MAX = 65536;
constexpr uint32_t CONFIG_VALUE_BYTES = 1024; /* The text of one value. */
constexpr uint32_t GROUPS_MAX = 64;

#define CONFIG_KEYS_DEFAULT "cluster.keys" /* Beside the configuration. */
#define CONFIG_KEYS_OFF     "none"

enum config_durability { CONFIG_DSYNC, CONFIG_MEMORY };

/* In the order of the table in docs/reference/configuration.md. */
enum config_key {
    CONFIG_KEY_ID,
    CONFIG_KEY_GROUPS,
    CONFIG_KEY_KEYS,
    CONFIG_KEY_ADDRESS,
    CONFIG_KEY_LISTEN,
    CONFIG_KEY_NODE_LIFELINE,
    CONFIG_KEY_DATA,
    CONFIG_KEY_NODE_SPEC,
    CONFIG_KEY_NET_SPEC,
    CONFIG_KEY_SIZE,
    CONFIG_KEY_SEGMENT,
    CONFIG_KEY_RETENTION,
    CONFIG_KEY_RETENTION_AGE,
    CONFIG_KEY_DURABILITY,
    CONFIG_KEY_WRITE_CACHE,
    CONFIG_KEY_SMALL_ENTRIES,
    CONFIG_KEY_ELECTION,
    CONFIG_KEY_HEARTBEAT,
    CONFIG_KEY_LIFELINE,
    CONFIG_KEY_DISK_STALL,
    CONFIG_KEY_CATCHUP,
    CONFIG_KEY_SCRUB,
    CONFIG_KEY_SCRUB_EVERY,
    CONFIG_KEY_COUNT
};

struct config_node {
    uint8_t id;
    struct nic_address address;   /* {0, 0}: the host was not found. No port sends there. */
    uint16_t port;                /* Of `host`. */
    bool has_both_families;       /* Only `host` has IPv4, and it could serve either family. */
    char host[CONFIG_HOST_BYTES]; /* The host name, if the file has one instead of an address. */
    uint32_t host_address_count;  /* How many the host has in that family, without loopback. */
    int host_error;               /* Why the host was not found: an error of getaddrinfo(). */
    uint32_t address_line;        /* The line of `address` in the file. */
    struct nic_address listen;    /* Port 0: the file has none. See config_listen_address(). */
    struct nic_address lifeline;  /* As typed; zeros: none. See config_lifeline_address(). */
    char data[CONFIG_PATH_BYTES]; /* Absolute, or relative to the working folder; "": none. */
    bool data_is_device;          /* A block device, and not a folder. */
    char data_fault[FAULT_TEXT_BYTES]; /* Why `data` cannot be used, for config_node_of(); or "". */
    char spec[CONFIG_SPEC_BYTES];      /* The node's own one, or that of [net]. */
    uint32_t given;                    /* A set of enum config_key: those that the file has. */
    bool is_learned; /* The cluster has reported this address; the file has another one, or none. */
};

struct config {
    uint64_t cluster;
    uint32_t group_count; /* 1 to GROUPS_MAX. */
    /* The path of the key file, like that of `data`. It is that of CONFIG_KEYS_DEFAULT unless
     * `given` has the key. "": keys are off, or the configuration is in no folder. */
    char keys[CONFIG_PATH_BYTES];
    bool has_keys_off;
    uint32_t node_count;
    struct config_node nodes[NODES_MAX]; /* Ascending by id. */
    char spec[CONFIG_SPEC_BYTES];
    enum config_durability durability;
    bool cache_protected; /* The disks' volatile caches survive a power cut. */
    uint64_t size_bytes;  /* Of one node's log file. */
    uint64_t segment_bytes;
    bool has_lifeline;
    CONFIG_SETTINGS;
    uint32_t given; /* A set of enum config_key: those outside [node N] that the file has. */
};

/* Read the file, and resolve the host names in it. A host that is not found is no error, because
 * the other nodes can still be used. Returns 0, or -errno with the fault set and an empty `config`.
 *
 * Programs up to commit 500b0a7 used the text of `data` as it is, with quotes, as the folder's
 * name. If there is a log in such a folder, that folder is used.
 */
MUST_USE int config_load(struct config *config, const char *path, struct fault *fault);

/* The same for a file that the user never sees. A refusal begins with `origin`, not with a line. */
MUST_USE int config_load_generated(struct config *config,
                                   const char *path,
                                   const char *origin,
                                   struct fault *fault);

/* Parse a text, without access to any file or host. `path` is used in messages and for relative
 * paths. Returns like config_load(). */
MUST_USE int config_parse(struct config *config,
                          const char *path,
                          const char *text,
                          uint32_t text_bytes,
                          struct fault *fault);

/* Parse an address such as "127.0.0.1:7001" or "[::1]:7001". Returns false, and leaves `address`
 * unchanged, if the text is of another form. */
MUST_USE bool config_parse_address(const char *text, struct nic_address *address);

/* The same, but a host name may replace the address: "db1.example:7001". Resolving it may block for
 * seconds. Returns false also if the host is not found. */
MUST_USE bool config_resolve_address(const char *text, struct nic_address *address);

/* The node with this id. Returns nullptr with the fault set if there is none, or if it has no
 * usable `data` although the log is durable. */
const struct config_node *
config_node_of(const struct config *config, uint32_t id, struct fault *fault);

/* Where a port of this kind receives the node's frames: `listen`, or else `address`. A DPDK port
 * has a single address, so there 0.0.0.0 stands for that of `address`. Port 0: the host was not
 * found. */
struct nic_address config_listen_address(const struct config_node *node, enum nic_kind kind);

/* The address of its kernel that the node has for lifelines. Port 0: it has no `lifeline`. */
struct nic_address config_lifeline_address(const struct config_node *node);

/* The port of `address`, also if its host was not found. */
uint16_t config_node_port(const struct config_node *node);

/* Whether the addresses of two nodes name the same host. */
bool config_same_host(const struct config_node *a, const struct config_node *b);

/* Whether the file shows that two nodes have the same log. With `listen` their host may be a NAT in
 * front of several machines. */
bool config_same_data(const struct config_node *a, const struct config_node *b);

/* For commands that make every node of the file a voter. Returns 0, or -EINVAL with the fault set.
 */
MUST_USE int
config_check_voters(const struct config *config, const char *path, struct fault *fault);

/* The configuration of a cluster of N nodes in one process, which are connected by a ring. */
void config_default_local(struct config *config, uint32_t node_count);

/* Whether a value of `keys` or of its variable is CONFIG_KEYS_OFF; and whether it is another word
 * with that meaning, such as `off`. */
bool config_keys_are_off(const char *value);
bool config_keys_seem_off(const char *value);

/* The name of a key, and the name of its section: "node" for [node N]. */
const char *config_key_name(enum config_key key);
const char *config_key_section(enum config_key key);

/* Whether the value is the path of a file or a folder. */
bool config_key_is_path(enum config_key key);

/* Whether `thole config` omits the key if the file does, because older releases refuse it. */
bool config_key_omits_default(enum config_key key);

/* The default of a size, a rate or a duration. */
uint64_t config_key_default(enum config_key key);

constexpr uint32_t CONFIG_NUMBERS_MAX = 2; /* A range has two. */

struct config_number {
    const char *json_name;
    uint64_t value;
};

/* Write the numbers of a key's value, and return their count. 0: the value is a text, and its name
 * in JSON is that of the key. */
uint32_t config_key_numbers(const struct config *config,
                            enum config_key key,
                            struct config_number numbers[CONFIG_NUMBERS_MAX]);

/* Write the value of a key, in a form that the parser accepts, into `text`, of
 * CONFIG_VALUE_BYTES, and return it. "" means no value. `node` is one of config->nodes for keys
 * of [node N], else nullptr. */
const char *config_key_value(const struct config *config,
                             const struct config_node *node,
                             enum config_key key,
                             char *text);

#endif
