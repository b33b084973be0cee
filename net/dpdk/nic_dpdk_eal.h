/* nic_dpdk_eal.h: starts and stops DPDK's environment abstraction layer (EAL), and catches its
 * output.
 *
 * EAL writes to stdout, stderr and syslog. This module keeps only its errors and its last line, for
 * error messages, unless the user gives `--log-level`. Only net/dpdk/ uses it.
 */
#ifndef NET_DPDK_NIC_DPDK_EAL_H
#define NET_DPDK_NIC_DPDK_EAL_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>

/* The arguments after `--`. */
struct eal_arguments {
    uint32_t count;
    char *const *values;
};

/* What the first port needs. */
struct eal_needs {
    uint64_t memory_bytes;
    /* Use huge pages if the process can get enough. Otherwise EAL uses small pages. */
    bool huge_pages;
    const char *pci; /* The NIC to use, which needs huge pages. nullptr: EAL scans no PCI bus. */
    const char *pci_arguments; /* For its driver, each behind a comma. */
    const char *pci_defaults;  /* The same, for what those do not name. */
    bool has_numa_node;        /* The memory should lie on `numa_node`. */
    int numa_node;
    /* The process is an application, whose other threads may be printing. Its stdout, its stderr
     * and its limit of descriptors stay as they are. If it has started EAL itself, that one is
     * used. */
    bool is_guest;
};

/* Start EAL without a device or with one NIC. Only the first call of a process does something. The
 * calling thread keeps its CPU affinity. Returns 0, or -errno with `fault` set. */
MUST_USE int eal_start(const struct eal_needs *needs,
                       const struct eal_arguments *arguments,
                       struct fault *fault);

/* Whether EAL could get its memory in huge pages. Returns like huge_pages_check(). */
MUST_USE int eal_huge_pages_check(const struct eal_needs *needs, struct fault *fault);

/* Let EAL and its memory stay until the process ends, in spite of nic_dpdk_stop(). */
void eal_keep_running(void);

/* The errors that EAL and the drivers have logged, from the first on, which names the cause. If
 * there are none: their last line, or "nothing". */
const char *eal_errors(void);
bool eal_has_errors(void);

/* Call this when a step begins that does not depend on the earlier ones. */
void eal_forget_errors(void);

#endif
