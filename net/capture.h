/* capture.h: how a port reports its traffic to a packet capture.
 *
 * The port calls its capture on the thread that polls. The capture copies and returns at once; if
 * it cannot copy a packet, it counts it and never makes the port wait. This interface is for ports
 * that see frames only, such as kernel sockets: the capture adds headers to them. DPDK ports pass
 * whole packets, through net/dpdk/nic_dpdk_capture.h.
 */
#ifndef NET_CAPTURE_H
#define NET_CAPTURE_H

#include "engine/base/report/table.h"
#include "net/nic.h"

struct capture_counters {
    CAPTURE_COUNTERS(REPORT_FIELD)
};

struct capture {
    /* The port received these frames. The caller of the port has not released them yet. */
    void (*received)(struct capture *capture,
                     const struct nic *nic,
                     const struct nic_frame *frames,
                     uint32_t count);
    /* The port sent these frames. */
    void (*sent)(struct capture *capture,
                 const struct nic *nic,
                 const struct nic_send *sends,
                 uint32_t count);
    struct capture_counters counters; /* Written by the thread that polls. */
};

#endif
