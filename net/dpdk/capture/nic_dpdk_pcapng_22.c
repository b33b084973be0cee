/* nic_dpdk_pcapng_22.c: nic_dpdk_pcapng.h with DPDK 22.11. */
#define _GNU_SOURCE            /* DPDK's headers need it. */
#define ALLOW_EXPERIMENTAL_API /* For rte_pcapng. */
#include "net/dpdk/capture/nic_dpdk_pcapng.h"

#include <pthread.h>
#include <rte_cycles.h>
#include <rte_pcapng.h>
#include <rte_time.h>
#include <time.h>

/* The library has one clock for all files, which must never go back. So it gets only the present
 * time, from one writer at a time, and the packets' times count from an origin of their own. */
static struct {
    pthread_mutex_t lock;
    uint64_t origin_cycles; /* 0: no packet has been copied. */
    uint64_t origin_ns;
} shared = {.lock = PTHREAD_MUTEX_INITIALIZER};

static uint64_t time_ns(uint64_t cycles)
{
    uint64_t hz = rte_get_tsc_hz();
    uint64_t passed = cycles > shared.origin_cycles ? cycles - shared.origin_cycles : 0;
    return shared.origin_ns + passed / hz * NSEC_PER_SEC + passed % hz * NSEC_PER_SEC / hz;
}

int pcapng_add_port(struct rte_pcapng *file, uint16_t port)
{
    (void)file; /* It describes all ports. */
    (void)port;
    return 0;
}

struct rte_mbuf *pcapng_copy(const struct pcapng_port *port,
                             const struct rte_mbuf *packet,
                             uint64_t cycles,
                             enum pcapng_direction direction)
{
    (void)pthread_mutex_lock(&shared.lock);
    uint64_t now_cycles = rte_get_tsc_cycles();
    if (shared.origin_cycles == 0) {
        struct timespec now;
        (void)clock_gettime(CLOCK_REALTIME, &now);
        shared.origin_cycles = now_cycles;
        shared.origin_ns = rte_timespec_to_ns(&now);
        now_cycles = cycles; /* The library's clock starts within this call. */
    }
    struct rte_mbuf *block = rte_pcapng_copy(port->id, 0, packet, port->blocks, port->snap_bytes,
                                             now_cycles, (enum rte_pcapng_direction)direction);
    (void)pthread_mutex_unlock(&shared.lock);
    if (block != nullptr) {
        pcapng_set_time(block, time_ns(cycles));
    }
    return block;
}

int64_t
pcapng_write_stats(struct rte_pcapng *file, uint16_t port, uint64_t received, uint64_t dropped)
{
    (void)pthread_mutex_lock(&shared.lock);
    int64_t bytes = rte_pcapng_write_stats(file, port, nullptr, 0, 0, received, dropped);
    (void)pthread_mutex_unlock(&shared.lock);
    return bytes;
}
