/* host.h: facts about the machine: CPUs, clock, kernel and memory, read from /proc and /sys.
 *
 * What cannot be read stays empty. The functions change nothing and need no privileges. They are
 * not for the data path. storage/kernel/disk_survey.h and net/kernel/survey.h describe disks and
 * networks.
 */
#ifndef ENGINE_OS_HOST_H
#define ENGINE_OS_HOST_H

#include "engine/base/assert.h"
#include "engine/os/quota.h"

#include <stdint.h>

constexpr uint32_t HOST_TEXT_BYTES = 160;
constexpr uint32_t HOST_CPUS_MAX = 1024;
/* For a list that names each CPU singly. */
constexpr uint32_t HOST_LIST_BYTES = 4u * HOST_CPUS_MAX;
constexpr uint32_t HOST_NUMA_NODES_MAX = 64;

struct host {
    char cpu[HOST_TEXT_BYTES]; /* The model. */
    uint32_t cpu_count;        /* Online. */
    char kernel[HOST_TEXT_BYTES];
    bool is_arm; /* Then it has no TSC, and a guest shows only in what its firmware says. */
    bool is_guest;
    char vendor[HOST_TEXT_BYTES]; /* Of the machine, such as QEMU for a guest. */
    bool has_constant_tsc;
    bool has_nonstop_tsc;
    char clock[HOST_TEXT_BYTES];    /* The current clocksource. */
    char clocks[HOST_TEXT_BYTES];   /* The available clocksources. */
    char allowed[HOST_LIST_BYTES];  /* CPUs that this process may run on, as "0-3,8". */
    char isolated[HOST_LIST_BYTES]; /* CPUs to which the scheduler moves no threads. */
    char nohz_full[HOST_LIST_BYTES];
    struct quota quota;       /* Of CPU time. */
    uint64_t memlock_bytes;   /* host_memlock_bytes() */
    bool has_user_namespaces; /* An ordinary user may create one, with its own network. */
};

struct host_cpu {
    char governor[HOST_TEXT_BYTES]; /* Of the frequency; "": the kernel does not control it. */
    char siblings[HOST_TEXT_BYTES]; /* All CPUs of the same core. */
};

void host_read(struct host *host);

/* The part of host_read() that finds the CPU's model, its TSC, the vendor and a hypervisor. `root`
 * is put before every path: "" for this machine, a folder in tests. */
void host_read_model(struct host *host, const char *root);

void host_cpu_read(struct host_cpu *found, int cpu);

/* The effective capabilities of this process, as bits. */
uint64_t host_capabilities(void);

/* How much memory all processes of this user may lock together (RLIMIT_MEMLOCK). Returns UINT64_MAX
 * if there is no limit, or if this process has CAP_IPC_LOCK in the initial user namespace. */
uint64_t host_memlock_bytes(void);

/* The CPUs of a NUMA node as a list; "": it has none. */
void host_numa_cpus(int node, char cpus[HOST_LIST_BYTES]);

/* The number of CPUs that the machine has online. */
uint32_t host_online_cpus(void);

/* The number of CPUs on which at least one thread of this process may run. At least 1. */
uint32_t host_process_cpus(void);

/* Whether a list of CPUs such as "0-3,8" contains this one. */
bool host_list_has(const char *list, int cpu);

/* The number of CPUs in such a list. */
uint32_t host_list_count(const char *list);

/* The CPU that has handled most interrupts of this device queue, whose name is a part of lines in
 * /proc/interrupts. Returns -1 if there were none. */
int host_interrupt_cpu(const char *queue);

#endif
