/* packet_ring.h: drops packets from the transmit ring of a packet socket that DPDK owns.
 *
 * A veth refuses a packet above the MTU of its other end. The kernel leaves that packet at the head
 * of the ring and tries it again with each send, so nothing leaves any more. With PACKET_LOSS,
 * which the driver sets, the kernel skips a packet whose length is invalid.
 *
 * Only the thread that sends may use the ring.
 */
#ifndef NET_KERNEL_PACKET_RING_H
#define NET_KERNEL_PACKET_RING_H

#include "engine/base/assert.h"

#include <stdint.h>

/* For each direction; others' traffic comes in bursts. */
constexpr uint32_t PACKET_RING_BYTES = 4u << 20;

struct packet_ring {
    uint8_t *map; /* The receive ring, then the transmit ring. nullptr: not open. */
    int fd;
    uint32_t slot_bytes;
    uint32_t slot; /* Of the last packet that was dropped. */
};

/* Map the rings of a socket with TPACKET_V2 a second time. Returns 0 or -errno. */
MUST_USE int packet_ring_open(struct packet_ring *ring, int fd, uint32_t slot_bytes);
void packet_ring_close(struct packet_ring *ring);

/* Send the waiting packets, and drop those that the device refuses. Returns how many it dropped. */
uint32_t packet_ring_flush(struct packet_ring *ring);

#endif
