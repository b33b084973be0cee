/* result_nodes.c: see result_nodes.h. */
#include "bench/result/result_nodes.h"

#include "engine/base/report/lifeline_state.h"
#include "engine/base/text/units.h"
#include "engine/config/config.h"

#include <stdlib.h>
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

struct result_node_settings result_node_settings_of(const struct report *report)
{
    return (struct result_node_settings){
        .has_lifeline = report_number(report, REPORT_lifeline) != LIFELINE_OFF,
        .ring_bytes = report_number(report, REPORT_log_ring_bytes),
        .segment_bytes = report_number(report, REPORT_log_segment_bytes),
        .numbers.retention_bytes = report_number(report, REPORT_log_retention_bytes),
        .numbers.retention_age_ns = report_number(report, REPORT_log_age_ns),
        .numbers.small_entries_per_s = report_number(report, REPORT_setting_small_entries),
        .numbers.election_min_ns = report_number(report, REPORT_setting_election_min_ns),
        .numbers.election_max_ns = report_number(report, REPORT_setting_election_max_ns),
        .numbers.heartbeat_ns = report_number(report, REPORT_setting_heartbeat_ns),
        .numbers.disk_stall_ns = report_number(report, REPORT_setting_disk_stall_ns),
        .numbers.catchup_bytes_per_s = report_number(report, REPORT_setting_catchup_bytes),
        .numbers.scrub_bytes_per_s = report_number(report, REPORT_setting_scrub_bytes),
        .numbers.scrub_every_ns = report_number(report, REPORT_setting_scrub_every_ns),
    };
}

json_t *result_node_settings_json(const struct result_node_settings *settings)
{
    static const enum config_key keys[] = {
        CONFIG_KEY_SEGMENT,       CONFIG_KEY_RETENTION,  CONFIG_KEY_RETENTION_AGE,
        CONFIG_KEY_SMALL_ENTRIES, CONFIG_KEY_ELECTION,   CONFIG_KEY_HEARTBEAT,
        CONFIG_KEY_LIFELINE,      CONFIG_KEY_DISK_STALL, CONFIG_KEY_CATCHUP,
        CONFIG_KEY_SCRUB,         CONFIG_KEY_SCRUB_EVERY};
    char text[CONFIG_VALUE_BYTES];
    struct config *config = calloc(1, sizeof *config);
    ASSERT(config != nullptr);
    config->settings = settings->numbers;
    config->segment_bytes = settings->segment_bytes;
    config->has_lifeline = settings->has_lifeline;
    json_t *object = json_object();
    if (settings->ring_bytes != 0) {
        json_object_set_new(object, "ring",
                            json_string(units_exact_size(settings->ring_bytes, text)));
    }
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        json_object_set_new(object, config_key_name(keys[i]),
                            json_string(config_key_value(config, nullptr, keys[i], text)));
    }
    free(config);
    return object;
}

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
