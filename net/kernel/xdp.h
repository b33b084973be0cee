/* xdp.h: which XDP program an interface has, and how to detach one that a killed process left
 * behind.
 *
 * DPDK's AF_XDP driver attaches libxdp's default program when a port opens and detaches it when the
 * port closes. After a kill -9 the program stays attached and would block the next start. So a port
 * records the program's id in a claim file, /run/thole-xdp-NAMESPACE-INDEX, and locks that file
 * while it is open. A later start detaches a program only if the claim file has its id. Every start
 * removes claim files whose program no longer exists, such as those of network namespaces that have
 * ended.
 */
#ifndef NET_KERNEL_XDP_H
#define NET_KERNEL_XDP_H

#include "engine/base/fault.h"
#include "net/kernel/interface.h"

#include <stdint.h>

#define XDP_NAME_BYTES 16u

struct xdp_claim {
    int fd; /* The locked claim file; -1: none. */
    uint32_t index;
    char path[80];
};

/* The XDP program on an interface, and who uses it. */
struct xdp_state {
    uint32_t id;               /* Of the program; 0: there is none. */
    char name[XDP_NAME_BYTES]; /* "?" if this process may not read it. */
    bool ours;                 /* The claim file has the program's id. */
    bool unknown;              /* This process may not read the claim file. */
    long process;              /* Which has locked the claim file; 0: none. */
};

/* Read the state. This changes nothing and needs no privilege, but without one some of it stays
 * unknown. */
void xdp_read(struct xdp_state *state, uint32_t index);

/* Whether xdp_claim() would accept the interface. Returns 0, or -EBUSY with `fault` set. */
MUST_USE int xdp_check(const struct xdp_state *state, const char *interface, struct fault *fault);

/* Claim the interface, and detach the program that an ended process left on it. Returns 0, or
 * -errno with `fault` set, for example if another process has claimed it or another owner's program
 * is attached. */
MUST_USE int
xdp_claim(struct xdp_claim *claim, const struct interface *interface, struct fault *fault);

/* Record the program that the driver has attached since. */
void xdp_record(struct xdp_claim *claim);

/* Release the interface after its port has closed, and detach the recorded program if it is still
 * attached. */
void xdp_release(struct xdp_claim *claim);

/* Remove the claim files that no process has locked and whose program no longer exists. Returns how
 * many files are left of the given network namespaces, which are inode numbers. */
uint32_t xdp_sweep(const uint64_t *namespaces, uint32_t namespace_count);

/* The latest warning of libbpf or libxdp, or "". From the first claim on, these libraries print
 * nothing. */
const char *xdp_last_warning(void);

#endif
