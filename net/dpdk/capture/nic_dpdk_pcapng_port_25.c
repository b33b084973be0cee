/* nic_dpdk_pcapng_port_25.c: pcapng_add_port() of nic_dpdk_pcapng.h with DPDK 25.11 and later. */
#define _GNU_SOURCE            /* DPDK's headers need it. */
#define ALLOW_EXPERIMENTAL_API /* For rte_pcapng. */
#include "net/dpdk/capture/nic_dpdk_pcapng.h"

#include <rte_pcapng.h>

constexpr int ETHERNET = 1; /* Its number among the link types of pcapng. */

int pcapng_add_port(struct rte_pcapng *file, uint16_t port)
{
    return rte_pcapng_add_interface(file, port, ETHERNET, nullptr, nullptr, nullptr);
}
