/* packet_ring.c: see packet_ring.h. */
#include "net/kernel/packet_ring.h"

#include <errno.h>
#include <linux/if_packet.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/socket.h>

constexpr uint64_t MAP_BYTES = 2 * (size_t)PACKET_RING_BYTES;

int packet_ring_open(struct packet_ring *ring, int fd, uint32_t slot_bytes)
{
    ASSERT(PACKET_RING_BYTES % slot_bytes == 0);
    void *map = mmap(nullptr, MAP_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        return -errno;
    }
    *ring = (struct packet_ring){.map = map, .fd = fd, .slot_bytes = slot_bytes};
    return 0;
}

void packet_ring_close(struct packet_ring *ring)
{
    if (ring->map != nullptr) {
        (void)munmap(ring->map, MAP_BYTES);
        ring->map = nullptr;
    }
}

static volatile struct tpacket2_hdr *header_at(const struct packet_ring *ring, uint32_t slot)
{
    return (void *)(ring->map + PACKET_RING_BYTES + slot * ring->slot_bytes % PACKET_RING_BYTES);
}

static bool is_waiting(const struct packet_ring *ring, uint32_t slot)
{
    return header_at(ring, slot)->tp_status == TP_STATUS_SEND_REQUEST;
}

/* The head is the first of the waiting packets. A full ring does not show it, and loses them all.
 */
static uint32_t drop_head(struct packet_ring *ring, uint32_t slot_count)
{
    for (uint32_t i = 0; i < slot_count; i++, ring->slot++) {
        if (is_waiting(ring, ring->slot) && !is_waiting(ring, ring->slot - 1)) {
            header_at(ring, ring->slot)->tp_len = UINT16_MAX;
            return 1;
        }
    }
    for (uint32_t slot = 0; slot < slot_count; slot++) {
        header_at(ring, slot)->tp_len = UINT16_MAX;
    }
    return slot_count;
}

uint32_t packet_ring_flush(struct packet_ring *ring)
{
    uint32_t slot_count = PACKET_RING_BYTES / ring->slot_bytes;
    uint32_t dropped = 0;
    while (dropped <= slot_count && send(ring->fd, nullptr, 0, MSG_DONTWAIT) < 0 &&
           errno == ENOBUFS) {
        dropped += drop_head(ring, slot_count);
    }
    return dropped;
}
