/* nic_dpdk_pcapng_port_23.c: pcapng_add_port() of nic_dpdk_pcapng.h with DPDK 23.11 to 25.07. */
#define _GNU_SOURCE            /* DPDK's headers need it. */
#define ALLOW_EXPERIMENTAL_API /* For rte_pcapng. */
#include "net/dpdk/capture/nic_dpdk_pcapng.h"

#include <rte_pcapng.h>

int pcapng_add_port(struct rte_pcapng *file, uint16_t port)
{
    return rte_pcapng_add_interface(file, port, nullptr, nullptr, nullptr);
}
