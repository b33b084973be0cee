/* node_stats.c: see node_stats.h.
 *
 * Source: Linux, Documentation/block/stat.rst.
 */
#include "engine/node/node_stats.h"

#include "engine/base/siphash.h"
#include "engine/os/file.h"
#include "engine/os/host.h"
#include "storage/kernel/disk_survey.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

constexpr uint32_t FILE_BYTES = 512;
/* In a device's statistics, from 0. Linux has it since 5.5. */
constexpr uint32_t FLUSHES_FIELD = 15;

static uint64_t time_on(clockid_t clock)
{
    struct timespec time = {0};
    (void)clock_gettime(clock, &time);
    return (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
}

/* Returns false if the kernel does not count the flushes of this device. */
static bool read_flushes(const char *device_path, uint64_t *flushes)
{
    char text[FILE_BYTES];
    char *at = text;
    (void)file_read(text, sizeof text, "%s", device_path);
    for (uint32_t i = 0; i <= FLUSHES_FIELD; i++) {
        const char *field = at;
        *flushes = strtoull(field, &at, 10);
        if (at == field) {
            return false;
        }
    }
    return true;
}

static uint64_t number_of(void *context, enum report_item item)
{
    const struct node_stats *stats = context;
    const struct node_stats_config *config = &stats->config;
    uint64_t flushes = 0;
    switch (item) {
    case REPORT_groups_begun:
        return atomic_load(config->begun_count);
    case REPORT_groups_stopped: /* In halves, because JSON output has signed integers. */
        return atomic_load(config->stopped_groups) & UINT32_MAX;
    case REPORT_groups_stopped_high:
        return atomic_load(config->stopped_groups) >> 32;
    case REPORT_lifeline:
        return atomic_load(config->lifeline);
    case REPORT_host_clock_ns:
        return time_on(CLOCK_REALTIME);
    case REPORT_program_cpu_ns:
        return time_on(CLOCK_PROCESS_CPUTIME_ID);
    case REPORT_loop_cpu_ns:
        return time_on(CLOCK_THREAD_CPUTIME_ID);
    case REPORT_loop_busy_ns:
        return config->loop->usage.busy_ns;
    case REPORT_loop_pauses:
        return config->loop->usage.pause_count;
    case REPORT_loop_pause_ns:
        return config->loop->usage.pause_ns;
    case REPORT_loop_wasteful_waits:
        return config->loop->idles[0].wasteful_count;
    case REPORT_log_writes:
        return replica_write_profile(*config->replica).writes;
    case REPORT_log_write_pages:
        return replica_write_profile(*config->replica).pages;
    case REPORT_log_padding_bytes:
        return replica_write_profile(*config->replica).padding_bytes;
    case REPORT_log_writes_in_flight:
        return replica_write_profile(*config->replica).in_flight_sum;
    case REPORT_disk_write_bytes:
        return config->disk->durable ? config->disk->written_bytes : 0;
    case REPORT_disk_flushes:
        return read_flushes(stats->device_path, &flushes) ? flushes : 0;
    default:
        return report_number(&stats->report, item);
    }
}

/* The same for all processes on one running kernel. It does not reveal the kernel's boot id. */
static uint64_t read_host_id(void)
{
    char boot_id[FILE_BYTES];
    size_t bytes = file_read(boot_id, sizeof boot_id, "/proc/sys/kernel/random/boot_id");
    return siphash((struct siphash_key){0}, boot_id, (uint32_t)bytes) & UINT32_MAX;
}

struct replica_host node_stats_init(struct node_stats *stats,
                                    const struct node_stats_config *config)
{
    struct host host;
    const struct disk_device device =
        config->device != nullptr ? *config->device : (struct disk_device){0};
    host_read(&host);
    *stats = (struct node_stats){.config = *config};
    struct report *report = &stats->report;
    report_set_text(report, REPORT_program_version, config->version);
    report_set_text(report, REPORT_program_commit, config->commit);
    report_set_text(report, REPORT_host_cpu, host.cpu);
    report_set_text(report, REPORT_host_kernel, host.kernel);
    report_set_text(report, REPORT_disk_filesystem, device.filesystem);
    report_set_text(report, REPORT_disk_device, device.name);
    report_set_text(report, REPORT_disk_write_cache, device.write_cache);
    report_set_text(report, REPORT_disk_durable_by,
                    config->device != nullptr ? durability_name(device.durability.means) : nullptr);
    report_set_text(report, REPORT_loop_idle, idle_mode_name(config->idle));
    report_set(report, REPORT_host_cpus, host.cpu_count);
    report_set(report, REPORT_host_id, read_host_id());
    report_set(report, REPORT_histograms, REPLICA_HISTOGRAM_LAST);
    report_set(report, REPORT_program_start_ns, time_on(CLOCK_REALTIME));
    /* number_of() supplies these. */
    report_set(report, REPORT_groups_begun, 0);
    report_set(report, REPORT_lifeline, 0);
    report_set(report, REPORT_host_clock_ns, 0);
    const uint32_t machine_end = REPORT_program_version + REPORT_ROWS(MACHINE_ITEMS);
    for (uint32_t item = REPORT_program_cpu_ns; item < machine_end; item++) {
        report_set(report, item, 0);
    }
    (void)snprintf(stats->device_path, sizeof stats->device_path, "/sys/block/%s/stat",
                   device.name);
    uint64_t flushes = 0;
    report->is_present[REPORT_disk_flushes] =
        device.name[0] != '\0' && read_flushes(stats->device_path, &flushes);
    return (struct replica_host){report, number_of, stats};
}
