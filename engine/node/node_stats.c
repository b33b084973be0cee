/* node_stats.c: see node_stats.h.
 *
 * Source: Linux, Documentation/block/stat.rst.
 */
#include "engine/node/node_stats.h"

#include "engine/base/siphash.h"
#include "engine/os/file.h"
#include "engine/os/host.h"
#include "storage/kernel/disk_survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define FILE_BYTES    512u
#define FLUSHES_FIELD 15u /* In a device's statistics, from 0. Linux has it since 5.5. */

/* Facts with a text, facts with a number, then counters. */
enum item {
    ITEM_VERSION,
    ITEM_COMMIT,
    ITEM_CPU,
    ITEM_KERNEL,
    ITEM_FILESYSTEM,
    ITEM_DEVICE,
    ITEM_WRITE_CACHE,
    ITEM_DURABLE_BY,
    ITEM_IDLE,
    ITEM_CPUS,
    ITEM_HOST_ID,
    ITEM_CLOCK,
    ITEM_HISTOGRAMS,
    ITEM_PROGRAM_CPU,
    ITEM_LOOP_CPU,
    ITEM_BUSY,
    ITEM_PAUSES,
    ITEM_PAUSE_TIME,
    ITEM_LOG_WRITES,
    ITEM_LOG_PAGES,
    ITEM_LOG_IN_FLIGHT,
    ITEM_DISK_BYTES,
    ITEM_FLUSHES, /* The last, because a node leaves it out if the kernel does not count it. */
};

static const char *const names[] = {
    [ITEM_VERSION] = "program.version",
    [ITEM_COMMIT] = "program.commit",
    [ITEM_CPU] = "host.cpu",
    [ITEM_KERNEL] = "host.kernel",
    [ITEM_FILESYSTEM] = "disk.filesystem",
    [ITEM_DEVICE] = "disk.device",
    [ITEM_WRITE_CACHE] = "disk.write_cache",
    [ITEM_DURABLE_BY] = "disk.durable_by",
    [ITEM_IDLE] = "loop.idle",
    [ITEM_CPUS] = "host.cpus",
    [ITEM_HOST_ID] = "host.id",
    [ITEM_CLOCK] = "host.clock_ns",
    [ITEM_HISTOGRAMS] = "histograms",
    [ITEM_PROGRAM_CPU] = "program.cpu_ns",
    [ITEM_LOOP_CPU] = "loop.cpu_ns",
    [ITEM_BUSY] = "loop.busy_ns",
    [ITEM_PAUSES] = "loop.pauses",
    [ITEM_PAUSE_TIME] = "loop.pause_ns",
    [ITEM_LOG_WRITES] = "log.writes",
    [ITEM_LOG_PAGES] = "log.write_pages",
    [ITEM_LOG_IN_FLIGHT] = "log.writes_in_flight",
    [ITEM_DISK_BYTES] = "disk.write_bytes",
    [ITEM_FLUSHES] = "disk.flushes",
};

_Static_assert(ITEM_CPUS == NODE_STATS_TEXTS, "each text has a buffer");
_Static_assert(ITEM_FLUSHES < REPLICA_MORE_ITEMS_MAX, "a replica reports all items");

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

static uint64_t value_of(const struct node_stats *stats, enum item item)
{
    const struct node_stats_config *config = &stats->config;
    uint64_t flushes = 0;
    switch (item) {
    case ITEM_CPUS:
        return stats->cpu_count;
    case ITEM_HOST_ID:
        return stats->host_id;
    case ITEM_CLOCK:
        return time_on(CLOCK_REALTIME);
    case ITEM_HISTOGRAMS:
        return REPLICA_HISTOGRAM_LAST;
    case ITEM_PROGRAM_CPU:
        return time_on(CLOCK_PROCESS_CPUTIME_ID);
    case ITEM_LOOP_CPU:
        return time_on(CLOCK_THREAD_CPUTIME_ID);
    case ITEM_BUSY:
        return config->loop->usage.busy_ns;
    case ITEM_PAUSES:
        return config->loop->usage.pause_count;
    case ITEM_PAUSE_TIME:
        return config->loop->usage.pause_ns;
    case ITEM_LOG_WRITES:
        return replica_write_profile(*config->replica).writes;
    case ITEM_LOG_PAGES:
        return replica_write_profile(*config->replica).pages;
    case ITEM_LOG_IN_FLIGHT:
        return replica_write_profile(*config->replica).in_flight_sum;
    case ITEM_DISK_BYTES:
        return config->disk->durable ? config->disk->written_bytes : 0;
    case ITEM_FLUSHES:
        return read_flushes(stats->device_path, &flushes) ? flushes : 0;
    default:
        return 0;
    }
}

static struct wire_item item_at(void *context, uint32_t number)
{
    const struct node_stats *stats = context;
    ASSERT(number <= ITEM_FLUSHES);
    const char *text = number < NODE_STATS_TEXTS ? stats->texts[number] : "";
    return (struct wire_item){
        .name = names[number],
        .text = text,
        .name_bytes = (uint32_t)strlen(names[number]),
        .text_bytes = (uint32_t)strlen(text),
        .value = value_of(stats, (enum item)number) & INT64_MAX,
        .kind = number < ITEM_PROGRAM_CPU ? WIRE_ITEM_FACT : WIRE_ITEM_COUNTER,
    };
}

static void set_text(struct node_stats *stats, enum item item, const char *text)
{
    char *copy = stats->texts[item];
    (void)snprintf(copy, STATS_TEXT_MAX + 1, "%.*s", (int)STATS_TEXT_MAX,
                   text != NULL && text[0] != '\0' ? text : NODE_STATS_NONE);
    for (char *c = copy; *c != '\0'; c++) {
        *c = *c < ' ' || *c > '~' ? '?' : *c;
    }
}

/* The same for all processes on one running kernel. It does not reveal the kernel's boot id. */
static uint64_t read_host_id(void)
{
    char boot_id[FILE_BYTES];
    size_t bytes = file_read(boot_id, sizeof boot_id, "/proc/sys/kernel/random/boot_id");
    return siphash((struct siphash_key){0}, boot_id, (uint32_t)bytes) & UINT32_MAX;
}

struct replica_more_items node_stats_init(struct node_stats *stats,
                                          const struct node_stats_config *config)
{
    struct host host;
    struct disk_device device = {0};
    host_read(&host);
    *stats = (struct node_stats){
        .config = *config, .cpu_count = host.cpu_count, .host_id = read_host_id()};
    if (config->log_path != NULL) {
        disk_device_read(&device, config->log_path);
    }
    set_text(stats, ITEM_VERSION, config->version);
    set_text(stats, ITEM_COMMIT, config->commit);
    set_text(stats, ITEM_CPU, host.cpu);
    set_text(stats, ITEM_KERNEL, host.kernel);
    set_text(stats, ITEM_FILESYSTEM, device.filesystem);
    set_text(stats, ITEM_DEVICE, device.name);
    set_text(stats, ITEM_WRITE_CACHE, device.write_cache);
    set_text(stats, ITEM_DURABLE_BY,
             config->log_path != NULL ? durability_name(device.durability.means) : NULL);
    set_text(stats, ITEM_IDLE, idle_mode_name(config->idle));
    (void)snprintf(stats->device_path, sizeof stats->device_path, "/sys/block/%s/stat",
                   device.name);
    uint64_t flushes = 0;
    bool has_flushes = device.name[0] != '\0' && read_flushes(stats->device_path, &flushes);
    return (struct replica_more_items){ITEM_FLUSHES + has_flushes, item_at, stats};
}
