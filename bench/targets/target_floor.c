/* target_floor.c: see target_floor.h. */
#include "bench/targets/target_floor.h"

#include "engine/config/config.h"

#include <string.h>

/* The port only completes the address: the kernel chooses those of the floor. */
#define LOOPBACK "127.0.0.1:1"

static bool has_floor(const struct target_floor *floor)
{
    return floor->why[0] == '\0';
}

static void give_up(struct target_floor *floor, const char *why)
{
    (void)snprintf(floor->why, sizeof(floor->why), "%.*s", (int)sizeof(floor->why) - 1, why);
    floor_nodes_stop(&floor->nodes);
}

int target_floor_open(struct target_floor *floor,
                      const struct target_floor_config *config,
                      struct slice *slice,
                      struct slice_config slice_config,
                      struct fault *fault)
{
    struct nic_address loopback;
    bool parsed = config_parse_address(LOOPBACK, &loopback);
    ASSERT(parsed);
    struct floor_nodes_config nodes = {.node_count = config->node_count,
                                       .durable = config->durable,
                                       .idle = slice_config.idle,
                                       .common_cpu = slice_config.common_cpu};
    for (uint32_t i = 0; i < config->node_count; i++) {
        nodes.nodes[i].address = loopback;
        nodes.nodes[i].folder = config->folder;
        nodes.nodes[i].cpu = -1;
    }
    struct fault why = {.text = "not asked for"};
    if (!config->wanted || floor_nodes_start(&floor->nodes, &nodes, &why) != 0) {
        give_up(floor, why.text);
    }
    struct nic_address leader = has_floor(floor) ? floor_nodes_leader(&floor->nodes) : loopback;
    struct ports_one port = {.peers = &leader,
                             .peer_count = 1,
                             .frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN};
    /* A slice always has a client of thole. This one never sends. */
    slice_config.client = (struct client_config){
        .node_count = 1, .nodes = {{1, leader}}, .read_timeout_ns = CLIENT_READ_TIMEOUT_NS};
    if (ports_open_one(&floor->ports, &port, fault) != 0 ||
        slice_open(slice, &slice_config, floor->ports.nics[0], fault) != 0) {
        return fault->code;
    }
    slice->floor_client.leader = leader;
    return 0;
}

void target_floor_measure(struct target_floor *floor, struct slice *slice)
{
    uint32_t record_pages = (slice->config.record_bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    if (has_floor(floor) && (!slice_floor(slice, record_pages > 0 ? record_pages : 1) ||
                             !floor_nodes_are_alive(&floor->nodes))) {
        give_up(floor, "a process of the floor stopped answering");
    }
}

void target_floor_result(struct target_floor *floor, struct slice *slice, struct result *result)
{
    if (has_floor(floor)) {
        floor->measured = *floor_nodes_measured(&floor->nodes);
    }
    slice_result(slice, has_floor(floor) ? &floor->measured : NULL, result);
    memcpy(result->floors_why, floor->why, sizeof(result->floors_why));
}

void target_floor_close(struct target_floor *floor)
{
    floor_nodes_stop(&floor->nodes);
    ports_close(&floor->ports);
}
