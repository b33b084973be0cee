/* floor_report.c: print what `thole floor disk` and `floor net` measured. */
#include "bench/commands/floor_command.h"
#include "engine/tools/common/json_output.h"

#include <inttypes.h>

static double per_s(const struct floor_row *row)
{
    return row->elapsed_ns == 0 ? 0 : (double)row->latency.count * 1e9 / (double)row->elapsed_ns;
}

static json_t *rows_json(const struct floor_rows *rows, bool frames)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct floor_row *row = &rows->rows[i];
        json_t *object =
            json_pack("{s:i, s:i, s:f}", "bytes", (int)row->bytes, "depth", (int)row->depth,
                      frames ? "frames_per_s" : "writes_per_s", per_s(row));
        if (frames) {
            json_object_set_new(object, "lost", json_integer((json_int_t)row->lost));
        } else {
            json_object_set_new(object, "megabytes_per_s",
                                json_real(per_s(row) * row->bytes / 1e6));
        }
        json_object_set_new(object, "latency_ns", result_latency_json(&row->latency));
        json_array_append_new(list, object);
    }
    return list;
}

static json_t *net_json(const struct floor_options *options, const struct floor_result *result)
{
    bool both = !ip_is_set(options->to.ip);
    const struct ports_copies *copies = &result->copies;
    return json_pack(
        "{s:s, s:s, s:o, s:i, s:s, s:s, s:o, s:o, s:o, s:o}", "spec", options->spec, "driver",
        result->driver, "mtu", output_number_if(result->mtu != 0, result->mtu), "frame_bytes_max",
        (int)result->frame_bytes_max, "idle", idle_mode_name(options->idle), "ends",
        both ? "both" : "client", "server_cpu",
        output_number_if(both && options->first_cpu >= 0, (uint64_t)options->first_cpu),
        "client_cpu", output_number_if(options->last_cpu >= 0, (uint64_t)options->last_cpu),
        "copies_per_payload_byte",
        result->copies_known
            ? json_pack("{s:i, s:i, s:i}", "program", (int)copies->program, "driver",
                        (int)copies->driver, "kernel", (int)copies->kernel)
            : json_null(),
        "rows", rows_json(&result->frames, true));
}

static void print_rows(const struct floor_rows *rows, bool frames)
{
    printf("\n%10s %7s %12s %10s %10s %10s %10s %10s%s\n", "bytes", "depth",
           frames ? "frames/s" : "writes/s", "MB/s", "p50 us", "p90 us", "p99 us", "max us",
           frames ? "     lost" : "");
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct floor_row *row = &rows->rows[i];
        const struct histogram *latency = &row->latency;
        printf("%10u %7u %12.0f %10.1f %10.2f %10.2f %10.2f %10.1f", row->bytes, row->depth,
               per_s(row), per_s(row) * row->bytes / 1e6,
               (double)histogram_percentile(latency, 50) / 1e3,
               (double)histogram_percentile(latency, 90) / 1e3,
               (double)histogram_percentile(latency, 99) / 1e3, (double)latency->max / 1e3);
        if (frames) {
            printf(" %8" PRIu64, row->lost);
        }
        putchar('\n');
    }
}

static void print_port(const struct floor_options *options, const struct floor_result *result)
{
    char text[2][RESULT_CPU_BYTES];
    printf("echoes over %s (%s), ", options->spec, result->driver);
    if (result->mtu != 0) {
        printf("mtu %u, ", result->mtu);
    }
    printf("idle %s, server %s, client on %s\n", idle_mode_name(options->idle),
           ip_is_set(options->to.ip) ? "elsewhere" : result_cpu_text(options->first_cpu, text[0]),
           result_cpu_text(options->last_cpu, text[1]));
    if (result->copies_known) {
        printf("copies of each payload byte, one way: %u by thole, %u by the driver, %u by the "
               "kernel\n",
               result->copies.program, result->copies.driver, result->copies.kernel);
    }
}

static int print_json(const struct floor_options *options,
                      const struct floor_result *result,
                      const struct result_machine *machine)
{
    json_t *object = json_pack("{s:s}", "schema", "thole-floor-1");
    if (options->disk) {
        json_object_set_new(object, "disk", rows_json(&result->writes, false));
    }
    if (options->net) {
        json_object_set_new(object, "net", net_json(options, result));
    }
    json_object_set_new(object, "env", result_env_json(machine));
    return result_dump(object, JSON_INDENT(2), stdout) ? 0 : FAULT_INTERNAL;
}

int floor_print(const struct floor_options *options, const struct floor_result *result)
{
    struct result_machine machine;
    char disk[RESULT_DISK_BYTES];
    result_machine(&machine, options->folder);
    if (options->json) {
        return print_json(options, result, &machine);
    }
    if (options->disk) {
        printf("durable writes, %s\n", result_disk_text(&machine.device, disk));
        print_rows(&result->writes, false);
    }
    if (options->disk && options->net) {
        printf("\n");
    }
    if (options->net) {
        print_port(options, result);
        print_rows(&result->frames, true);
    }
    return 0;
}
