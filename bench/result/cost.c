/* cost.c: see cost.h.
 *
 * Sources: Linux, Documentation/block/stat.rst and Documentation/filesystems/proc.rst.
 */
#include "bench/result/cost.h"

#include "engine/base/assert.h"
#include "engine/os/file.h"
#include "engine/os/process.h"
#include "storage/kernel/disk_survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t DEPTH_MAX = 64; /* Of the processes below a server. */
constexpr uint32_t FILE_BYTES = 512;
/* In a device's statistics, from 0. Linux has it since 5.5. */
constexpr uint32_t FLUSHES_FIELD = 15;

static const struct cost_count unknown = {.known = false};
static const struct cost_count zero = {.known = true};

/* Return the number at place `field`, from 0, among the numbers that `text` begins with. */
static struct cost_count number_at(const char *text, uint32_t field)
{
    uint64_t value = 0;
    for (uint32_t i = 0; i <= field; i++) {
        char *end = nullptr;
        value = strtoull(text, &end, 10);
        if (end == text) {
            return unknown;
        }
        text = end;
    }
    return (struct cost_count){true, value};
}

struct cost_count cost_clock_ns(clockid_t clock)
{
    struct timespec time;
    if (clock_gettime(clock, &time) != 0) {
        return unknown;
    }
    return (struct cost_count){true, (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec};
}

struct cost_count cost_thread_ns(pthread_t thread)
{
    clockid_t clock;
    return pthread_getcpuclockid(thread, &clock) == 0 ? cost_clock_ns(clock) : unknown;
}

struct cost_count cost_process_ns(pid_t pid)
{
    clockid_t clock;
    return pid > 0 && clock_getcpuclockid(pid, &clock) == 0 ? cost_clock_ns(clock) : unknown;
}

/* Only the user of a process may read this count. */
static struct cost_count process_disk_bytes(pid_t pid)
{
    char text[FILE_BYTES];
    file_read_value("write_bytes:", text, sizeof(text), "/proc/%d/io", (int)pid);
    return number_at(text, 0);
}

static struct cost_count device_flushes(const char *path)
{
    char text[FILE_BYTES];
    file_read(text, sizeof(text), "%s", path);
    return number_at(text, FLUSHES_FIELD);
}

/* Return the place of the nearest server at or above a process, or the number of servers. */
static uint32_t server_of(const struct cost_meter *meter, pid_t pid)
{
    for (uint32_t depth = 0; depth < DEPTH_MAX && pid > 1; depth++) {
        for (uint32_t i = 0; i < meter->server_count; i++) {
            if (meter->servers[i] == pid) {
                return i;
            }
        }
        pid = process_status(pid).parent;
    }
    return meter->server_count;
}

/* The kernel adds the counts of a process that has ended to the parent that waits for it. */
static void add_descendants(const struct cost_meter *meter, struct cost_sample *sample)
{
    uint64_t tick_ns = 1000000000u / (uint64_t)sysconf(_SC_CLK_TCK);
    struct folder all;
    folder_open(&all, "/proc");
    while (folder_next(&all)) {
        pid_t pid = (pid_t)strtol(all.name, nullptr, 10);
        uint32_t i = server_of(meter, pid);
        if (i == meter->server_count) {
            continue;
        }
        sample->cpu_ns[i].value += process_status(pid).reaped_ticks * tick_ns;
        if (pid != meter->servers[i]) {
            sample->cpu_ns[i].value += cost_process_ns(pid).value;
            sample->disk_bytes[i].value += process_disk_bytes(pid).value;
        }
    }
    folder_close(&all);
}

static struct cost_sample take_sample(const struct cost_meter *meter)
{
    struct cost_sample sample = {.client_cpu_ns = cost_clock_ns(CLOCK_THREAD_CPUTIME_ID)};
    for (uint32_t i = 0; i < meter->server_count; i++) {
        sample.cpu_ns[i] = cost_process_ns(meter->servers[i]);
        sample.disk_bytes[i] = process_disk_bytes(meter->servers[i]);
    }
    if (meter->server_count > 0 && meter->servers[0] != getpid()) {
        add_descendants(meter, &sample);
    }
    sample.flushes = device_flushes(meter->device_path);
    return sample;
}

void cost_add_growth(struct cost_count *sum, struct cost_count before, struct cost_count after)
{
    sum->known = sum->known && before.known && after.known && after.value >= before.value;
    sum->value = sum->known ? sum->value + (after.value - before.value) : 0;
}

void cost_meter_init(struct cost_meter *meter,
                     const pid_t *servers,
                     uint32_t server_count,
                     const char *folder)
{
    ASSERT(server_count <= VOTERS_MAX);
    *meter = (struct cost_meter){.server_count = server_count,
                                 .sum = {.client_cpu_ns = zero, .flushes = zero}};
    for (uint32_t i = 0; i < server_count; i++) {
        meter->servers[i] = servers[i];
        meter->sum.cpu_ns[i] = zero;
        meter->sum.disk_bytes[i] = zero;
    }
    if (folder == nullptr) {
        return;
    }
    struct disk_device device;
    disk_device_read(&device, folder);
    if (device.name[0] != '\0') {
        (void)snprintf(meter->device_path, COST_PATH_BYTES, "/sys/block/%s/stat", device.name);
    }
}

void cost_meter_resume(struct cost_meter *meter)
{
    meter->resumed = take_sample(meter);
    meter->resumed.client_cpu_ns = cost_clock_ns(CLOCK_THREAD_CPUTIME_ID); /* Without that work. */
}

void cost_meter_stop(struct cost_meter *meter)
{
    const struct cost_sample *before = &meter->resumed;
    struct cost_sample after = take_sample(meter);
    struct cost_sample *sum = &meter->sum;
    for (uint32_t i = 0; i < meter->server_count; i++) {
        cost_add_growth(&sum->cpu_ns[i], before->cpu_ns[i], after.cpu_ns[i]);
        cost_add_growth(&sum->disk_bytes[i], before->disk_bytes[i], after.disk_bytes[i]);
    }
    cost_add_growth(&sum->client_cpu_ns, before->client_cpu_ns, after.client_cpu_ns);
    cost_add_growth(&sum->flushes, before->flushes, after.flushes);
}

struct result_cost cost_meter_result(const struct cost_meter *meter, uint32_t leader)
{
    const struct cost_sample *sum = &meter->sum;
    struct result_cost cost = {.client_cpu_ns = sum->client_cpu_ns, .flushes = sum->flushes};
    cost.servers_cpu_ns.known = meter->server_count > 0;
    cost.disk_bytes.known = meter->server_count > 0;
    cost.follower_cpu_ns.known = leader < meter->server_count && meter->server_count > 1;
    for (uint32_t i = 0; i < meter->server_count; i++) {
        cost_add_growth(&cost.servers_cpu_ns, zero, sum->cpu_ns[i]);
        cost_add_growth(&cost.disk_bytes, zero, sum->disk_bytes[i]);
        if (i == leader) {
            cost.leader_cpu_ns = sum->cpu_ns[i];
        } else {
            cost_add_growth(&cost.follower_cpu_ns, zero, sum->cpu_ns[i]);
        }
    }
    if (cost.follower_cpu_ns.known && meter->server_count > 1) {
        cost.follower_cpu_ns.value /= meter->server_count - 1;
    }
    return cost;
}
