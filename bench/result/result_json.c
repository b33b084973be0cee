/* result_json.c: the JSON object of a run. Released keys keep their names and meanings. */
#include "bench/result/result.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"

#include <stdlib.h>
#include <string.h>

static json_t *or_null(bool known, json_t *value)
{
    if (known) {
        return value;
    }
    json_decref(value);
    return json_null();
}

json_t *result_printable(const char *text)
{
    json_t *string = json_string(name_shown(text).text);
    ASSERT(string != nullptr);
    return string;
}

/* JSON holds only UTF-8. Other text becomes what the report prints, with \xNN for such bytes. */
static json_t *string(const char *value)
{
    json_t *valid = json_string(value);
    return valid != nullptr ? valid : result_printable(value);
}

static json_t *text(const char *value)
{
    return value != nullptr && value[0] != '\0' ? string(value) : json_null();
}

static json_t *percentile(const struct histogram *histogram, double at)
{
    if (histogram == nullptr || !histogram_supports(histogram, at)) {
        return json_null();
    }
    return output_number(histogram_percentile(histogram, at));
}

json_t *result_latency_json(const struct histogram *h)
{
    json_t *object = json_object();
    for (uint32_t i = 0; i < RESULT_PERCENTILES; i++) {
        json_object_set_new(object, result_percentiles[i].key,
                            percentile(h, result_percentiles[i].at));
    }
    json_object_set_new(object, "max", output_number_if(h->count > 0, h->max));
    json_object_set_new(object, "count", output_number(h->count));
    return object;
}

static json_t *ids_json(raft_set nodes)
{
    json_t *array = json_array();
    for (uint32_t id = 1; id <= NODE_ID_MAX; id++) {
        if ((nodes >> id & 1) != 0) {
            json_array_append_new(array, json_integer(id));
        }
    }
    return array;
}

static json_t *slow_disk_json(const struct result_config *config)
{
    if (config->slow_delay_ns == 0) {
        return json_null();
    }
    return json_pack("{s:o, s:f}", "delay_ns", output_number(config->slow_delay_ns),
                     "share_percent", (double)config->slow_share / 1e4);
}

static json_t *early_json(const struct result *result)
{
    if (!result_is_early(result)) {
        return json_null();
    }
    return json_pack("{s:f, s:o}", "share", result_early_share(result), "until_durable_ns",
                     result_latency_json(result->until_durable));
}

static json_t *config_json(const struct result *result)
{
    const struct result_config *config = &result->config;
    bool is_thole = config->target == nullptr;
    char arrivals[RESULT_TEXT_BYTES];
    bool is_this_program = is_thole && config->target_version == nullptr;
    int interrupt_cpu = result->machine.device.interrupt_cpu;
    json_t *object = output_object((struct output_member[]){
        {"command", json_string(config->command)},
        {"nodes", output_number(config->nodes)},
        {"size_bytes", output_number(config->size_bytes)},
        {"durability", json_string(config->durable ? "dsync" : "memory")},
        {"ack", or_null(is_thole, json_string(result_is_early(result) ? "early" : "durable"))},
        {"net", text(config->net)},
        {"idle", text(config->idle)},
        {"load", json_string(config->closed ? "closed" : "open")},
        {"client", text(config->client)},
        {"cpu_time_limited", or_null(result->in_process, json_boolean(config->shares_cpu))},
        {"target", string(is_thole ? "thole" : config->target)},
        {"target_version", text(is_this_program ? build_version : config->target_version)},
        {"target_settings", text(config->target_settings)},
        {"mtu", output_number_if(config->mtu != 0, config->mtu)},
        {"frame_bytes", output_number_if(config->frame_bytes != 0, config->frame_bytes)},
        {"frames", text(config->frames)},
        {"writers", output_number_if(is_thole || config->writers > 1, config->writers)},
        {"slow_disk", slow_disk_json(config)},
        {"leader", output_number(config->leader)},
        {"slow_disks", ids_json(config->slowed)},
        {"posix_disks", ids_json(config->posix)},
        {"replicas_cpu", or_null(config->replicas_cpu >= 0, json_integer(config->replicas_cpu))},
        {"client_cpu", or_null(config->client_cpu >= 0, json_integer(config->client_cpu))},
        {"disk_irq_cpu", or_null(interrupt_cpu >= 0, json_integer(interrupt_cpu))},
        {"rate_per_s", or_null(!config->closed, json_real(config->rate_per_s))},
        {"rate_max", json_boolean(config->rate_max)},
        {"arrivals", or_null(!config->closed, json_string(result_arrivals_text(config, arrivals)))},
        {"burst", output_number_if(config->burst > 0, config->burst)},
        {"outstanding", output_number(config->outstanding)},
        {"duration_s", json_real(config->duration_s)},
        {"warmup_s", json_real(config->warmup_s)},
        {"log_size_bytes", output_number_if(is_thole, config->log_bytes)},
        {"retention_bytes", output_number_if(is_thole, config->retention_bytes)},
        {"seed", output_number(config->seed)},
        {"registered_buffers", or_null(result->in_process, json_boolean(config->registered))},
        {0},
    });
    if (config->leader == 0) {
        json_object_del(object, "leader");
    }
    return object;
}

json_t *result_env_json(const struct result_machine *machine)
{
    const struct disk_device *device = &machine->device;
    return json_pack(
        "{s:o, s:i, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:s, s:s, s:s, s:s}", "cpu",
        text(machine->host.cpu), "cpus", (int)machine->host.cpu_count, "kernel",
        text(machine->host.kernel), "filesystem", text(device->filesystem), "device",
        text(device->name), "write_cache", text(device->write_cache), "durable_by",
        text(durability_name(device->durability.means)), "fua",
        or_null(device->fua >= 0, json_boolean(device->fua == 1)), "logical_block_bytes",
        or_null(device->logical_bytes > 0, json_integer(device->logical_bytes)), "memlock_bytes",
        output_number_if(machine->memlock_bytes != UINT64_MAX, machine->memlock_bytes), "commit",
        build_commit, "dpdk", build_dpdk_version, "liburing", build_liburing_version, "build_type",
        build_type);
}

static json_t *stages_json(const struct result *result)
{
    if (result->stages == nullptr) {
        return json_null();
    }
    json_t *object = json_object();
    for (uint32_t i = 0; i < STAGE_COUNT; i++) {
        json_object_set_new(object, replica_stage_names[i],
                            result_latency_json(&result->stages[i]));
    }
    return object;
}

static json_t *stages_by_records_json(const struct result *result)
{
    if (result->stages == nullptr || result->config.closed) {
        return json_null();
    }
    struct histogram *by_records = malloc(sizeof *by_records);
    ASSERT(by_records != nullptr);
    json_t *object = json_object();
    for (uint32_t i = 0; i < STAGE_COUNT; i++) {
        stages_by_records(result, i, by_records);
        json_t *stage = result_latency_json(by_records);
        json_object_del(stage, "count");
        json_object_set_new(object, replica_stage_names[i], stage);
    }
    free(by_records);
    return object;
}

static json_t *tail_json(const struct stages_tail *tail)
{
    static const char *const stalls[] = {[STAGES_DISK] = "disk",
                                         [STAGES_DISK_OR_NODE] = "disk_or_node"};
    char words[STAGES_TEXT_BYTES];
    if (!tail->is_found) {
        return json_null();
    }
    return json_pack("{s:s?, s:s?, s:o, s:s}", "stage",
                     tail->stage < STAGE_COUNT ? replica_stage_names[tail->stage] : nullptr,
                     "stall", stalls[tail->stall], "longest_write_ns",
                     output_number_if(tail->stall != STAGES_NO_STALL, tail->longest_write_ns),
                     "text", stages_tail_text(tail, words));
}

static json_t *floors_json(const struct result *result)
{
    const struct result_floors *floors = &result->floors;
    if (result->floors_why[0] != '\0') {
        return json_null();
    }
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:i}", "disk_p50", percentile(floors->disk, 50),
        "client_echo_p50", percentile(floors->client_echo, 50), "peer_echo_p50",
        percentile(floors->peer_echo, 50), "commit_p50", percentile(floors->commit, 50),
        "commit_p99", percentile(floors->commit, 99), "commit_outside_pauses_p50",
        percentile(floors->commit_outside, 50), "commit_outside_pauses_p99",
        percentile(floors->commit_outside, 99), "commit_count",
        output_number(floors->commit != nullptr ? floors->commit->count : 0), "write_pages",
        (int)floors->write_pages);
}

static json_t *ratio_json(const struct result *result, bool outside)
{
    double p50 = 0;
    double p99 = 0;
    bool p50_known = result_ratio(result, 50, outside, &p50);
    bool p99_known = result_ratio(result, 99, outside, &p99);
    return json_pack("{s:o, s:o}", "p50", or_null(p50_known, json_real(p50)), "p99",
                     or_null(p99_known, json_real(p99)));
}

static json_t *verify_json(const struct result *result)
{
    if (!result->verified) {
        return json_null();
    }
    const struct verify_result *verify = &result->verify;
    bool read = !result->only_counted;
    return json_pack(
        "{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b}", "by", result->verify_by,
        "foreign", output_number_if(read, verify->foreign), "acked", output_number(verify->acked),
        "lost", output_number(verify->lost), "duplicated", output_number(verify->duplicated),
        "out_of_order", output_number_if(read, verify->out_of_order), "damaged",
        output_number_if(read, verify->damaged), "records", output_number(verify->records),
        "bytes_read", output_number_if(read, verify->bytes_read), "unread",
        output_number_if(read, verify->unread), "beside_load", result->verified_beside_load);
}

static json_t *counts_json(const struct load_counts *counts)
{
    json_t *refused = json_object();
    for (uint32_t i = 1; i < WIRE_STATUS_COUNT; i++) {
        char key[RESULT_TEXT_BYTES]; /* The name of the status with underscores. */
        snprintf(key, sizeof(key), "%s", wire_status_name((enum wire_status)i));
        for (char *space = strchr(key, ' '); space != nullptr; space = strchr(space, ' ')) {
            *space = '_';
        }
        json_object_set_new(refused, key, output_number(counts->refused[i]));
    }
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "scheduled", output_number(counts->scheduled),
        "sent", output_number(counts->sent), "acked", output_number(counts->acked), "acked_in_run",
        output_number(counts->acked_in_run), "unsent", output_number(counts->unsent), "unanswered",
        output_number(counts->unanswered), "late", output_number(counts->late), "refused", refused);
}

static json_t *writes_json(const struct result *result)
{
    if (!result->in_process && result->writes == 0) {
        return json_null();
    }
    bool any = result->writes > 0;
    double mean_pages = any ? (double)result->write_pages / (double)result->writes : 0;
    double padding = any ? (double)result->padding_bytes.value / (double)result->write_pages : 0;
    return json_pack("{s:o, s:o, s:o, s:o}", "count", output_number(result->writes), "mean_pages",
                     or_null(any, json_real(mean_pages)), "mean_in_flight",
                     or_null(any, json_real(result->writes_in_flight)), "padding_share",
                     or_null(any && result->padding_bytes.known, json_real(padding / PAGE_BYTES)));
}

json_t *result_pauses_json(const struct pauses_sum *sum)
{
    return json_pack("{s:o, s:o, s:o, s:f}", "count", output_number(sum->count), "longest_ns",
                     output_number(sum->longest_ns), "total_ns", output_number(sum->total_ns),
                     "share", pauses_share(sum));
}

static json_t *pauses_json(const struct result *result)
{
    json_t *object = result_pauses_json(&result->pauses);
    json_t *included = json_array();
    for (uint32_t i = 0; i < RESULT_PERCENTILES; i++) {
        if (result_includes_pauses(result, result_percentiles[i].at)) {
            json_array_append_new(included, json_string(result_percentiles[i].key));
        }
    }
    json_object_set_new(object, "included_in", included);
    json_object_set_new(object, "replicas_watched", json_boolean(result->in_process));
    json_object_set_new(object, "cpu_waits_known", json_boolean(result->waits_known));
    json_object_set_new(object, "floor", result_pauses_json(&result->floor_pauses));
    return object;
}

static json_t *per_record(const struct result *result, struct cost_count total)
{
    double value = 0;
    return result_per_record(result, total, &value) ? json_real(value) : json_null();
}

static json_t *cost_json(const struct result *result)
{
    const struct result_cost *cost = &result->cost;
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "leader_cpu_ns",
                     per_record(result, cost->leader_cpu_ns), "follower_cpu_ns",
                     per_record(result, cost->follower_cpu_ns), "servers_cpu_ns",
                     per_record(result, cost->servers_cpu_ns), "client_cpu_ns",
                     per_record(result, cost->client_cpu_ns), "disk_bytes",
                     per_record(result, cost->disk_bytes), "wire_bytes",
                     per_record(result, cost->wire_bytes), "flushes",
                     per_record(result, cost->flushes));
}

static json_t *catch_up_json(const struct result_catch_up *catch_up)
{
    if (!catch_up->ran) {
        return json_null();
    }
    return json_pack(
        "{s:f, s:o, s:o, s:o, s:f, s:b, s:o, s:o}", "start_s", (double)catch_up->began_ns / 1e9,
        "trimmed", output_number(catch_up->trimmed), "backlog", output_number(catch_up->backlog),
        "records", output_number(catch_up->records), "records_per_s",
        result_catch_up_per_s(catch_up), "reached_end", catch_up->reached_end,
        "reached_end_after_ns", output_number_if(catch_up->reached_end, catch_up->read_ns),
        "behind", output_number(catch_up->behind));
}

static json_t *readers_json(const struct result_readers *readers)
{
    if (readers->tail_count == 0 && !readers->catch_up.ran) {
        return json_null();
    }
    return json_pack(
        "{s:i, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "tail_count", (int)readers->tail_count,
        "tail_latency_ns",
        readers->tail_count > 0 ? result_latency_json(readers->tail_latency) : json_null(),
        "catch_up", catch_up_json(&readers->catch_up), "received", output_number(readers->received),
        "missed", output_number(readers->missed), "duplicated", output_number(readers->duplicated),
        "out_of_order", output_number(readers->out_of_order), "compared",
        output_number(readers->compared));
}

static json_t *cluster_json(const struct result_cluster *cluster)
{
    if (cluster->id == 0) {
        return json_null();
    }
    json_t *addresses = json_array();
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        char address[NIC_ADDRESS_BYTES];
        json_array_append_new(addresses,
                              json_string(nic_address_text(cluster->addresses[i], address)));
    }
    return json_pack("{s:o, s:o, s:o}", "id", output_id(cluster->id), "file", text(cluster->path),
                     "addresses", addresses);
}

static json_t *node_json(const struct result_node *node)
{
    char address[NIC_ADDRESS_BYTES];
    json_t *object =
        json_pack("{s:i, s:s, s:s?}", "id", (int)node->id, "address",
                  nic_address_text(node->address, address), "floor_port", node->floor_port);
    for (uint32_t i = 0; i < NODE_FACT_COUNT; i++) {
        json_object_set_new(object, node_fact_names[i].key, text(node->facts[i]));
    }
    json_object_set_new(object, "settings",
                        node->has_answered ? result_node_settings_json(&node->settings)
                                           : json_null());
    json_object_set_new(object, "settings_reported", or_null(node->has_answered, json_true()));
    json_object_set_new(object, "cpus", output_number_if(node->cpu_count > 0, node->cpu_count));
    json_object_set_new(object, "mtu", output_number_if(node->mtu > 0, node->mtu));
    for (uint32_t i = 0; i < NODE_COUNT_COUNT; i++) {
        json_object_set_new(object, node_count_names[i].key,
                            output_number_if(node->counts[i].known, node->counts[i].value));
    }
    bool timed = node->clock_error_ns > 0;
    json_object_set_new(object, "clock_offset_ns",
                        or_null(timed, json_integer(node->clock_offset_ns)));
    json_object_set_new(object, "clock_error_ns", output_number_if(timed, node->clock_error_ns));
    return object;
}

static json_t *command_line_json(char *const *words)
{
    json_t *array = json_array();
    for (uint32_t i = 0; words != nullptr && words[i] != nullptr; i++) {
        json_array_append_new(array, string(words[i]));
    }
    return array;
}

static json_t *lacks_json(const struct result *result)
{
    json_t *texts = json_array();
    for (uint32_t i = 0; i < result->lack_count; i++) {
        json_array_append_new(texts, string(result->lacks[i]));
    }
    return texts;
}

static void add_stages(json_t *object, const struct result *result)
{
    json_object_set_new(object, "stages_ns", stages_json(result));
    json_object_set_new(object, "stages_by_records_ns", stages_by_records_json(result));
    json_object_set_new(object, "p99_set_by", tail_json(&result->tail));
}

static json_t *one_json(const struct result *result)
{
    json_t *reasons = json_array();
    for (uint32_t i = 0; i < result->reason_count; i++) {
        json_array_append_new(reasons, string(result->reasons[i]));
    }
    json_t *nodes = result->nodes.count > 0 ? json_array() : json_null();
    for (uint32_t i = 0; i < result->nodes.count; i++) {
        json_array_append_new(nodes, node_json(&result->nodes.list[i]));
    }
    json_t *object = json_pack(
        "{s:s, s:{s:s, s:s}, s:o, s:b, s:b, s:o, s:o, s:f, s:{s:o, s:o, s:o, s:o}}", "schema",
        "thole-result-1", "tool", "version", build_version, "commit", build_commit, "config",
        config_json(result), "durable", result->config.durable && !result_is_early(result), "valid",
        result->reason_count == 0, "invalid_reasons", reasons, "offered_per_s",
        or_null(!result->config.closed, json_real(result_per_s(result, result->counts.scheduled))),
        "achieved_per_s", result_achieved_per_s(result), "latency_ns", "response",
        result_latency_json(result->response), "response_outside_pauses",
        result_latency_json(result->outside), "service", result_latency_json(result->service),
        "delay", result_latency_json(result->delay));
    ASSERT(object != nullptr);
    char date[RESULT_DATE_BYTES];
    json_object_set_new(object, "date", json_string(result_date_text(result, date)));
    json_object_set_new(object, "cluster", cluster_json(&result->cluster));
    json_object_set_new(object, "refused_share", json_real(result_refused_share(result)));
    json_object_set_new(object, "ends_refusing",
                        json_boolean(intervals_end_refusing(result->intervals)));
    json_object_set_new(object, "backlog_grows", json_boolean(result->backlog_grows));
    json_object_set_new(object, "overloaded", json_boolean(result_is_overloaded(result)));
    json_object_set_new(object, "starved", json_boolean(result_is_starved(result)));
    json_object_set_new(object, "generator_saturated",
                        json_boolean(result_is_generator_saturated(result)));
    json_object_set_new(object, "generator_limited",
                        json_boolean(result_is_generator_limited(result)));
    json_object_set_new(object, "ended_early", json_boolean(result->ended_early));
    json_object_set_new(object, "elections",
                        output_number_if(result->config.target == nullptr, result->elections));
    json_object_set_new(
        object, "floor_valid",
        or_null(result->floors.commit != nullptr, json_boolean(!result_beats_floor(result))));
    json_object_set_new(object, "floor_frames",
                        or_null(result->floors.commit != nullptr, json_string("plain")));
    json_object_set_new(object, "latency_trusted", json_boolean(result->latency_why[0] == '\0'));
    json_object_set_new(object, "latency_why", text(result->latency_why));
    json_object_set_new(object, "warmup_too_short", json_boolean(result->warmup_too_short));
    json_object_set_new(object, "sender_late", json_boolean(result_has_notable_delay(result)));
    json_object_set_new(object, "pauses", pauses_json(result));
    add_stages(object, result);
    json_object_set_new(object, "floors_ns", floors_json(result));
    json_object_set_new(object, "floors_why", text(result->floors_why));
    json_object_set_new(object, "ratio_to_floor", ratio_json(result, false));
    json_object_set_new(object, "ratio_to_floor_outside_pauses", ratio_json(result, true));
    json_object_set_new(object, "verify", verify_json(result));
    json_object_set_new(object, "counts", counts_json(&result->counts));
    json_object_set_new(object, "writes", writes_json(result));
    json_object_set_new(object, "env", result_env_json(&result->machine));
    char placement[RESULT_TEXT_BYTES];
    json_object_set_new(object, "placement", text(result_placement_text(result, placement)));
    json_object_set_new(object, "moved_to_one_cpu",
                        or_null(result->knows_move, json_boolean(result->has_moved)));
    json_object_set_new(object, "nodes", nodes);
    json_object_set_new(object, "lacks", lacks_json(result));
    json_object_set_new(object, "early", early_json(result));
    json_object_set_new(object, "name", text(result->config.name));
    json_object_set_new(object, "command_line", command_line_json(result->config.command_line));
    json_object_set(object, "durability_proof",
                    result->durability_proof != nullptr ? result->durability_proof : json_null());
    json_object_set_new(object, "cost_per_record", cost_json(result));
    json_object_set_new(object, "readers", readers_json(&result->readers));
    return object;
}

json_t *result_json(const struct result *result)
{
    json_t *object = one_json(result);
    const struct result_generator *generator = &result->generator;
    if (generator->number > 0) {
        double late_ns = result->began_s * 1e9 - (double)generator->start_date_ns;
        json_object_set_new(
            object, "generator",
            json_pack("{s:o, s:i, s:i, s:o, s:I, s:o}", "cluster", output_id(generator->cluster),
                      "number", (int)generator->number, "count", (int)generator->count, "start_ms",
                      output_number(generator->start_date_ns / 1000000u), "late_ns",
                      (json_int_t)max_f64(late_ns, 0), "first_offset",
                      output_number(result->first_offset)));
    }
    if (result->group_count > 0) {
        json_t *groups = json_array();
        for (uint32_t i = 0; i < result->group_count; i++) {
            json_array_append_new(groups, one_json(result->groups[i]));
        }
        json_object_set_new(json_object_get(object, "config"), "groups",
                            json_integer(result->group_count));
        json_object_set_new(object, "groups", groups);
    }
    return object;
}

bool result_dump(json_t *value, size_t flags, FILE *out)
{
    bool is_written = json_dumpf(value, out, flags | JSON_REAL_PRECISION(9)) == 0;
    json_decref(value);
    fputc('\n', out);
    return is_written;
}

int result_print_json(const struct result *result, FILE *out)
{
    return result_dump(result_json(result), JSON_INDENT(2), out) ? result_code(result)
                                                                 : FAULT_INTERNAL;
}
