/* host.c: see host.h. */
#define _GNU_SOURCE /* CPU sets */
#include "engine/os/host.h"

#include <ctype.h>
#include <dirent.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#define SYS_CPU              "/sys/devices/system/cpu"
#define SYS_CLOCK            "/sys/devices/system/clocksource/clocksource0"
#define SYS_HUGE             "/sys/kernel/mm/hugepages/hugepages-"
#define CAP_IPC_LOCK         14u         /* linux/capability.h */
#define FIRST_USER_NAMESPACE 0xeffffffdu /* Its inode number: PROC_USER_INIT_INO in the kernel. */
#define PATH_TEXT_BYTES      128u

bool host_first_line(const char *path, char *line, size_t bytes)
{
    line[0] = '\0';
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    bool read = fgets(line, (int)bytes, file) != NULL;
    (void)fclose(file);
    size_t end = read ? strcspn(line, "\n") : 0;
    while (end > 0 && line[end - 1] == ' ') {
        end--;
    }
    line[end] = '\0';
    return read;
}

/* Read the value of the first line `name: value` of a file, or "". */
static void read_value(const char *path, const char *name, char *value, size_t bytes)
{
    static char line[HOST_LINE_BYTES];
    value[0] = '\0';
    FILE *file = fopen(path, "re");
    bool found = false;
    for (uint32_t i = 0; file != NULL && i < HOST_LINES_MAX && !found; i++) {
        if (fgets(line, sizeof(line), file) == NULL) {
            break;
        }
        found = strncmp(line, name, strlen(name)) == 0;
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    const char *text = found ? strchr(line, ':') : NULL;
    if (text != NULL) {
        text++;
        text += strspn(text, " \t");
        (void)snprintf(value, bytes, "%.*s", (int)strcspn(text, "\n"), text);
    }
}

static bool has_word(const char *text, const char *word)
{
    size_t bytes = strlen(word);
    for (const char *at = strstr(text, word); at != NULL; at = strstr(at + bytes, word)) {
        bool begins = at == text || at[-1] == ' ';
        if (begins && (at[bytes] == ' ' || at[bytes] == '\0')) {
            return true;
        }
    }
    return false;
}

/* Read a file that contains one number. Returns `missing` if there is no such file. */
static uint64_t read_number(const char *path, uint64_t missing)
{
    char text[HOST_TEXT_BYTES];
    return host_first_line(path, text, sizeof(text)) ? strtoull(text, NULL, 10) : missing;
}

uint64_t host_memlock_bytes(void)
{
    struct rlimit limit;
    struct stat namespace;
    char capabilities[HOST_TEXT_BYTES];
    read_value("/proc/self/status", "CapEff:", capabilities, sizeof(capabilities));
    bool exempt = (strtoull(capabilities, NULL, 16) >> CAP_IPC_LOCK & 1u) != 0 &&
                  stat("/proc/self/ns/user", &namespace) == 0 &&
                  namespace.st_ino == FIRST_USER_NAMESPACE;
    bool limited = getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
    return exempt || !limited ? UINT64_MAX : limit.rlim_cur;
}

uint64_t host_huge_free(uint32_t page_kib)
{
    char path[PATH_TEXT_BYTES];
    (void)snprintf(path, sizeof(path), SYS_HUGE "%ukB/free_hugepages", page_kib);
    uint64_t unused = read_number(path, 0);
    (void)snprintf(path, sizeof(path), SYS_HUGE "%ukB/resv_hugepages", page_kib);
    uint64_t reserved = read_number(path, 0);
    return unused > reserved ? unused - reserved : 0;
}

static void read_memory(struct host *host)
{
    host->memlock_bytes = host_memlock_bytes();
    host->huge_free = host_huge_free(2048);
    /* Only Debian has the second file, and only Ubuntu the third. */
    host->has_user_namespaces =
        read_number("/proc/sys/user/max_user_namespaces", 0) > 0 &&
        read_number("/proc/sys/kernel/unprivileged_userns_clone", 1) > 0 &&
        read_number("/proc/sys/kernel/apparmor_restrict_unprivileged_userns", 0) == 0;
}

void host_read(struct host *host)
{
    static char flags[HOST_LINE_BYTES];
    *host = (struct host){.cpu_count = (uint32_t)sysconf(_SC_NPROCESSORS_ONLN)};
    read_value("/proc/cpuinfo", "model name", host->cpu, sizeof(host->cpu));
    read_value("/proc/cpuinfo", "flags", flags, sizeof(flags));
    host->is_guest = has_word(flags, "hypervisor");
    host->has_constant_tsc = has_word(flags, "constant_tsc");
    host->has_nonstop_tsc = has_word(flags, "nonstop_tsc");
    struct utsname names;
    if (uname(&names) == 0) {
        (void)snprintf(host->kernel, sizeof(host->kernel), "%s", names.release);
    }
    static const struct {
        const char *path;
        size_t at;
    } lines[] = {
        {"/sys/class/dmi/id/sys_vendor", offsetof(struct host, vendor)},
        {SYS_CLOCK "/current_clocksource", offsetof(struct host, clock)},
        {SYS_CLOCK "/available_clocksource", offsetof(struct host, clocks)},
        {SYS_CPU "/isolated", offsetof(struct host, isolated)},
        {SYS_CPU "/nohz_full", offsetof(struct host, nohz_full)},
    };
    for (uint32_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        char *text = (char *)host + lines[i].at;
        if (!host_first_line(lines[i].path, text, HOST_TEXT_BYTES)) {
            text[0] = '\0';
        }
    }
    read_value("/proc/self/status", "Cpus_allowed_list:", host->allowed, sizeof(host->allowed));
    quota_read(&host->quota, "");
    read_memory(host);
}

uint64_t host_numa_huge_free(int node, uint32_t page_kib)
{
    char path[HOST_TEXT_BYTES];
    char text[HOST_TEXT_BYTES];
    (void)snprintf(path, sizeof path,
                   "/sys/devices/system/node/node%d/hugepages/hugepages-%ukB/free_hugepages", node,
                   page_kib);
    return host_first_line(path, text, sizeof text) ? strtoull(text, NULL, 10) : 0;
}

void host_numa_cpus(int node, char cpus[HOST_TEXT_BYTES])
{
    char path[HOST_TEXT_BYTES];
    (void)snprintf(path, sizeof path, "/sys/devices/system/node/node%d/cpulist", node);
    if (!host_first_line(path, cpus, HOST_TEXT_BYTES)) {
        cpus[0] = '\0';
    }
}

uint32_t host_process_cpus(void)
{
    cpu_set_t all;
    cpu_set_t set;
    CPU_ZERO(&all);
    DIR *threads = opendir("/proc/self/task");
    const struct dirent *thread = threads == NULL ? NULL : readdir(threads);
    while (thread != NULL) {
        long id = strtol(thread->d_name, NULL, 10); /* 0 for "." and "..": the calling thread. */
        if (sched_getaffinity((pid_t)id, sizeof(set), &set) == 0) {
            CPU_OR(&all, &all, &set);
        }
        thread = readdir(threads);
    }
    if (threads != NULL) {
        (void)closedir(threads);
    }
    return CPU_COUNT(&all) > 0 ? (uint32_t)CPU_COUNT(&all) : 1;
}

void host_cpu_read(struct host_cpu *found, int cpu)
{
    char path[PATH_TEXT_BYTES];
    *found = (struct host_cpu){0};
    ASSERT(cpu >= 0);
    (void)snprintf(path, sizeof(path), SYS_CPU "/cpu%d/cpufreq/scaling_governor", cpu);
    if (!host_first_line(path, found->governor, sizeof(found->governor))) {
        found->governor[0] = '\0';
    }
    (void)snprintf(path, sizeof(path), SYS_CPU "/cpu%d/topology/thread_siblings_list", cpu);
    if (!host_first_line(path, found->siblings, sizeof(found->siblings))) {
        found->siblings[0] = '\0';
    }
}

/* How many CPUs from `first` to `last` a list such as "0-3,8" contains. Text of another form ends
 * the list. */
static uint32_t list_count(const char *list, long first, long last)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < HOST_CPUS_MAX && isdigit((unsigned char)*list); i++) {
        char *end = NULL;
        long low = strtol(list, &end, 10);
        long high = low;
        if (*end == '-') {
            high = strtol(end + 1, &end, 10);
        }
        long from = low > first ? low : first;
        long to = high < last ? high : last;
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
    for (uint32_t cpu = 0; cursor != NULL && cpu < HOST_CPUS_MAX; cpu++) {
        char *end = NULL;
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
    static unsigned long long sums[HOST_CPUS_MAX];
    static char line[HOST_LINE_BYTES];
    FILE *file = fopen("/proc/interrupts", "re");
    if (file == NULL) {
        return -1;
    }
    memset(sums, 0, sizeof(sums));
    for (uint32_t i = 0; i < HOST_LINES_MAX && fgets(line, sizeof(line), file) != NULL; i++) {
        if (strstr(line, queue) != NULL) {
            interrupts_add(line, sums);
        }
    }
    (void)fclose(file);
    int best = -1;
    for (int cpu = 0; cpu < (int)HOST_CPUS_MAX; cpu++) {
        if (sums[cpu] > 0 && (best < 0 || sums[cpu] > sums[best])) {
            best = cpu;
        }
    }
    return best;
}
