/* result_nodes.c: see result_nodes.h. */
#include "bench/result/result_nodes.h"

#include "engine/config/config.h"

#include <string.h>

const struct node_item_name node_fact_names[NODE_FACT_COUNT] = {
    [NODE_VERSION] = {"version", REPORT_program_version},
    [NODE_COMMIT] = {"commit", REPORT_program_commit},
    [NODE_CPU] = {"cpu", REPORT_host_cpu},
    [NODE_KERNEL] = {"kernel", REPORT_host_kernel},
    [NODE_FILESYSTEM] = {"filesystem", REPORT_disk_filesystem},
    [NODE_DEVICE] = {"device", REPORT_disk_device},
    [NODE_WRITE_CACHE] = {"write_cache", REPORT_disk_write_cache},
    [NODE_DURABLE_BY] = {"durable_by", REPORT_disk_durable_by},
    [NODE_PORT] = {"port", REPORT_port_spec},
    [NODE_DRIVER] = {"driver", REPORT_port_driver},
    [NODE_XDP] = {"xdp", REPORT_port_xdp},
    [NODE_IDLE] = {"idle", REPORT_loop_idle},
};

const struct node_item_name node_count_names[NODE_COUNT_COUNT] = {
    [NODE_CPU_NS] = {"cpu_ns", REPORT_program_cpu_ns},
    [NODE_BUSY_NS] = {"busy_ns", REPORT_loop_busy_ns},
    [NODE_RX_BYTES] = {"rx_bytes", REPORT_port_rx_bytes},
    [NODE_DISK_BYTES] = {"disk_bytes", REPORT_disk_write_bytes},
    [NODE_FLUSHES] = {"flushes", REPORT_disk_flushes},
    [NODE_PAUSES] = {"pauses", REPORT_loop_pauses},
    [NODE_PAUSE_NS] = {"pause_ns", REPORT_loop_pause_ns},
};

static bool have_one_device(const struct result_node *a, const struct result_node *b)
{
    return (a->id == b->id || (a->host_id != 0 && a->host_id == b->host_id)) &&
           strcmp(a->facts[NODE_DEVICE], b->facts[NODE_DEVICE]) == 0;
}

struct result_places result_nodes_places(const struct result_nodes *nodes)
{
    struct result_places places = {0};
    bool knows_disks = true;
    for (const struct result_node *node = nodes->list; node < nodes->list + nodes->count; node++) {
        if (node->host_id == 0) {
            return (struct result_places){0};
        }
        bool is_new_machine = true;
        bool is_new_disk = true;
        for (const struct result_node *earlier = nodes->list; earlier < node; earlier++) {
            is_new_machine &= earlier->host_id != node->host_id;
            is_new_disk &= !have_one_device(earlier, node);
        }
        places.machine_count += is_new_machine;
        places.disk_count += is_new_disk;
        knows_disks &= node->facts[NODE_DEVICE][0] != '\0';
    }
    places.disk_count = knows_disks ? places.disk_count : 0;
    return places;
}

struct cost_count
result_nodes_flushes(const struct result_nodes *const *groups, uint32_t group_count, uint8_t node)
{
    const struct cost_count zero = {.known = true};
    struct cost_count sum = zero;
    const struct result_node *counted[GROUPS_MAX * VOTERS_MAX];
    uint32_t count = 0;
    ASSERT(group_count <= GROUPS_MAX);
    for (uint32_t group = 0; group < group_count; group++) {
        for (uint32_t i = 0; i < groups[group]->count; i++) {
            const struct result_node *log = &groups[group]->list[i];
            bool counts = node == 0 ? log->has_answered : log->id == node;
            for (uint32_t k = 0; k < count && counts; k++) {
                counts = !have_one_device(log, counted[k]);
            }
            if (counts) {
                counted[count++] = log;
                cost_add_growth(&sum, zero, log->counts[NODE_FLUSHES]);
            }
        }
    }
    return sum;
}
