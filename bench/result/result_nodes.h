/* result_nodes.h: the nodes of a running cluster in a result: their machines, and what they have
 * counted during the load. Nothing is measured here.
 */
#ifndef BENCH_RESULT_RESULT_NODES_H
#define BENCH_RESULT_RESULT_NODES_H

#include "bench/result/cost.h"
#include "engine/config/settings.h"
#include "engine/wire/report.h"
#include "net/nic.h"

#include <jansson.h>

enum node_fact {
    NODE_VERSION,
    NODE_COMMIT,
    NODE_CPU,
    NODE_KERNEL,
    NODE_FILESYSTEM,
    NODE_DEVICE,
    NODE_WRITE_CACHE,
    NODE_DURABLE_BY,
    NODE_PORT,
    NODE_DRIVER,
    NODE_XDP,
    NODE_IDLE,
    NODE_FACT_COUNT
};

enum node_count {
    NODE_CPU_NS,
    NODE_BUSY_NS,
    NODE_RX_BYTES,
    NODE_DISK_BYTES,
    NODE_FLUSHES,
    NODE_PAUSES,
    NODE_PAUSE_NS,
    NODE_COUNT_COUNT
};

struct node_item_name {
    const char *key; /* In the JSON object. */
    enum report_item item;
};
extern const struct node_item_name node_fact_names[NODE_FACT_COUNT];
extern const struct node_item_name node_count_names[NODE_COUNT_COUNT];

struct result_node_settings {
    bool has_lifeline;
    uint64_t ring_bytes;
    uint64_t segment_bytes;
    struct config_settings numbers;
};

struct result_node {
    uint8_t id;
    struct nic_address address;
    bool has_answered;
    const char *absence; /* Why it missed a part of the load; nullptr: it did not. */
    uint64_t host_id;    /* Of its machine; 0: unknown. */
    char facts[NODE_FACT_COUNT][STATS_TEXT_MAX + 1]; /* Printable ASCII; "": unknown. */
    uint32_t cpu_count;                              /* 0: unknown, as for the next. */
    uint32_t mtu;
    struct result_node_settings settings; /* If it has answered. */
    const char *floor_port; /* The kind of port of the floor beside it; nullptr: there is none. */
    struct cost_count counts[NODE_COUNT_COUNT];
    int64_t clock_offset_ns; /* Its wall clock minus the client's, ... */
    uint64_t clock_error_ns; /* ... give or take this; 0: unknown. */
};

struct result_nodes {
    uint32_t count; /* 0: the run measured no running nodes of thole. */
    struct result_node list[VOTERS_MAX];
};

/* Read a node's settings from its complete report. */
struct result_node_settings result_node_settings_of(const struct report *report);

/* Return them as they are written in a file, by key. The caller owns the object. */
json_t *result_node_settings_json(const struct result_node_settings *settings);

/* What the nodes run on; 0: a node did not say. */
struct result_places {
    uint32_t machine_count;
    uint32_t disk_count;
};
struct result_places result_nodes_places(const struct result_nodes *nodes);

/* The flushes of the devices on which `node` has its logs, or all nodes if that is 0. `groups` has
 * the nodes as each group has seen them. A device with several logs counts once. */
struct cost_count
result_nodes_flushes(const struct result_nodes *const *groups, uint32_t group_count, uint8_t node);

#endif
