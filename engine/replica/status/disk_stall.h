/* disk_stall.h: how long the disk has been working on its oldest request.
 *
 * Only time in which the node ran counts. While a process or a machine is paused, the kernel's
 * threads that execute the requests stand still, too. After the pause a request may look old that
 * never reached the disk. Time in which a system call blocked the poll loop is lost time as well.
 */
#ifndef ENGINE_REPLICA_STATUS_DISK_STALL_H
#define ENGINE_REPLICA_STATUS_DISK_STALL_H

#include <stdint.h>

/* Initially all 0. */
struct stall {
    uint64_t lost_ns;    /* At least the time that the oldest request has lost. */
    uint64_t lost_at_ns; /* When the node last began to run again. */
};

/* The node runs again at `now_ns`, after `lost_ns` in which it did not run. */
void stall_time_lost(struct stall *stall, uint64_t now_ns, uint64_t lost_ns);

/* The age of the oldest request, less the time that was lost. It was submitted at `oldest_ns`;
 * UINT64_MAX: none is in flight, and the age is 0. */
uint64_t stall_age_ns(struct stall *stall, uint64_t now_ns, uint64_t oldest_ns);

#endif
