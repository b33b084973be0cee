/* host.c: see host.h. */
#define _GNU_SOURCE /* CPU sets */
#include "engine/os/host.h"

#include "engine/base/min_max.h"
#include "engine/os/file.h"

#include <ctype.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#define SYS_CPU   "/sys/devices/system/cpu"
#define SYS_CLOCK "/sys/devices/system/clocksource/clocksource0"
#define SYS_NODE  "/sys/devices/system/node/node"
constexpr uint32_t CAP_IPC_LOCK = 14; /* linux/capability.h */
/* Its inode number: PROC_USER_INIT_INO in the kernel. */
constexpr uint32_t FIRST_USER_NAMESPACE = 0xeffffffd;

uint64_t host_capabilities(void)
{
    char bits[HOST_TEXT_BYTES];
    file_read_value("CapEff:", bits, sizeof(bits), "/proc/self/status");
    return strtoull(bits, nullptr, 16);
}

uint64_t host_memlock_bytes(void)
{
    struct rlimit limit;
    struct stat namespace;
    bool exempt = (host_capabilities() >> CAP_IPC_LOCK & 1u) != 0 &&
                  stat("/proc/self/ns/user", &namespace) == 0 &&
                  namespace.st_ino == FIRST_USER_NAMESPACE;
    bool limited = getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
    return exempt || !limited ? UINT64_MAX : limit.rlim_cur;
}

static void read_memory(struct host *host)
{
    host->memlock_bytes = host_memlock_bytes();
    /* Only Debian has the second file, and only Ubuntu the third. */
    host->has_user_namespaces =
        file_read_number(0, "/proc/sys/user/max_user_namespaces") > 0 &&
        file_read_number(1, "/proc/sys/kernel/unprivileged_userns_clone") > 0 &&
        file_read_number(0, "/proc/sys/kernel/apparmor_restrict_unprivileged_userns") == 0;
}

void host_read(struct host *host)
{
    *host = (struct host){.cpu_count = host_online_cpus()};
    host_read_model(host, "");
    struct utsname names;
    if (uname(&names) == 0) {
        (void)snprintf(host->kernel, sizeof(host->kernel), "%s", names.release);
    }
    file_read_line(host->clock, HOST_TEXT_BYTES, SYS_CLOCK "/current_clocksource");
    file_read_line(host->clocks, HOST_TEXT_BYTES, SYS_CLOCK "/available_clocksource");
    file_read_line(host->isolated, HOST_LIST_BYTES, SYS_CPU "/isolated");
    file_read_line(host->nohz_full, HOST_LIST_BYTES, SYS_CPU "/nohz_full");
    file_read_value("Cpus_allowed_list:", host->allowed, sizeof(host->allowed),
                    "/proc/self/status");
    quota_read(&host->quota, "");
    read_memory(host);
}

void host_numa_cpus(int node, char cpus[HOST_LIST_BYTES])
{
    file_read_line(cpus, HOST_LIST_BYTES, SYS_NODE "%d/cpulist", node);
}

uint32_t host_online_cpus(void)
{
    return (uint32_t)sysconf(_SC_NPROCESSORS_ONLN);
}

uint32_t host_process_cpus(void)
{
    cpu_set_t all;
    cpu_set_t set;
    CPU_ZERO(&all);
    struct folder threads;
    folder_open(&threads, "/proc/self/task");
    while (folder_next(&threads)) {
        if (sched_getaffinity((pid_t)strtol(threads.name, nullptr, 10), sizeof(set), &set) == 0) {
            CPU_OR(&all, &all, &set);
        }
    }
    folder_close(&threads);
    return CPU_COUNT(&all) > 0 ? (uint32_t)CPU_COUNT(&all) : 1;
}

void host_cpu_read(struct host_cpu *found, int cpu)
{
    ASSERT(cpu >= 0);
    file_read_line(found->governor, HOST_TEXT_BYTES, SYS_CPU "/cpu%d/cpufreq/scaling_governor",
                   cpu);
    file_read_line(found->siblings, HOST_TEXT_BYTES, SYS_CPU "/cpu%d/topology/thread_siblings_list",
                   cpu);
}

/* How many CPUs from `first` to `last` a list such as "0-3,8" contains. Text of another form ends
 * the list. */
static uint32_t list_count(const char *list, long first, long last)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < HOST_CPUS_MAX && isdigit((unsigned char)*list); i++) {
        char *end = nullptr;
        long low = strtol(list, &end, 10);
        long high = low;
        if (*end == '-') {
            high = strtol(end + 1, &end, 10);
        }
        long from = max_i64(low, first);
        long to = min_i64(high, last);
        count += to >= from ? (uint32_t)(to - from) + 1 : 0;
        list = *end == ',' ? end + 1 : end;
    }
    return count;
}

bool host_list_has(const char *list, int cpu)
{
    return list_count(list, cpu, cpu) > 0;
}

uint32_t host_list_count(const char *list)
{
    return list_count(list, 0, HOST_CPUS_MAX);
}

/* Add the counts of one line of /proc/interrupts, which has one number for each CPU behind a
 * colon. */
static void interrupts_add(const char *line, unsigned long long sums[HOST_CPUS_MAX])
{
    const char *cursor = strchr(line, ':');
    for (uint32_t cpu = 0; cursor != nullptr && cpu < HOST_CPUS_MAX; cpu++) {
        char *end = nullptr;
        unsigned long long count = strtoull(cursor + 1, &end, 10);
        if (end == cursor + 1 || !isspace((unsigned char)*end)) {
            return;
        }
        sums[cpu] += count;
        cursor = end;
    }
}

int host_interrupt_cpu(const char *queue)
{
    unsigned long long sums[HOST_CPUS_MAX] = {0};
    struct file_lines lines;
    file_lines_open(&lines, "/proc/interrupts");
    while (file_lines_next(&lines)) {
        if (strstr(lines.line, queue) != nullptr) {
            interrupts_add(lines.line, sums);
        }
    }
    file_lines_close(&lines);
    int best = -1;
    for (int cpu = 0; cpu < (int)HOST_CPUS_MAX; cpu++) {
        if (sums[cpu] > 0 && (best < 0 || sums[cpu] > sums[best])) {
            best = cpu;
        }
    }
    return best;
}
