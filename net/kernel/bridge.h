/* bridge.h: a setting for the private bridges of the lab and the benchmark. */
#ifndef NET_KERNEL_BRIDGE_H
#define NET_KERNEL_BRIDGE_H

#include "engine/os/file.h"

/* Let the bridges of this network namespace forward without the firewall of IP and ARP, which costs
 * each packet time. The settings exist only where br_netfilter is loaded, and a container may have
 * them read-only. A bridge works in both cases. */
static inline void bridge_skip_firewall(void)
{
    (void)!file_write_setting("/proc/sys/net/bridge/bridge-nf-call-iptables", "0");
    (void)!file_write_setting("/proc/sys/net/bridge/bridge-nf-call-arptables", "0");
}

#endif
