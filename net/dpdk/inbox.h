/* inbox.h: a bounded queue of packets, which any thread fills and one thread, its owner, empties.
 *
 * A producer copies a packet into a slot, so a full inbox holds none of the producer's buffers. No
 * call waits for another thread. The slots have sequence numbers, as in Dmitry Vyukov's bounded
 * queue. The inbox must not know what a packet contains.
 */
#ifndef NET_DPDK_INBOX_H
#define NET_DPDK_INBOX_H

#include "engine/base/assert.h"

#include <stdatomic.h>
#include <stdint.h>

constexpr uint32_t INBOX_ALIGN = 64;

struct inbox_slot {
    _Atomic uint32_t sequence; /* Its position while it is free, and one more while it is filled. */
    uint32_t bytes;
    bool is_copy; /* Another inbox has the original. */
    uint8_t packet[];
};

/* The slots follow it in memory. */
struct inbox {
    uint32_t slot_count; /* A power of two. */
    uint32_t slot_bytes;
    uint32_t packet_bytes_max;
    int event_fd; /* Readable while packets wait; -1: the owner waits for no descriptor. */
    _Atomic uint64_t drop_count;
    alignas(INBOX_ALIGN) _Atomic uint32_t head; /* The next position to fill. */
    alignas(INBOX_ALIGN) _Atomic bool is_signalled;
    alignas(INBOX_ALIGN) uint32_t tail; /* The next position to read. Only for the owner. */
};

uint64_t inbox_memory_bytes(uint32_t slot_count, uint32_t packet_bytes_max);

/* `inbox` has inbox_memory_bytes(). `event_fd` is a borrowed eventfd that does not block, or -1. */
void inbox_init(struct inbox *inbox, uint32_t slot_count, uint32_t packet_bytes_max, int event_fd);

/* Producer: get a slot for a packet, fill it, and publish it. nullptr: the inbox is full or the
 * packet is too long, and the packet is counted as dropped. */
struct inbox_slot *inbox_reserve(struct inbox *inbox, uint32_t bytes);
void inbox_publish(struct inbox_slot *slot);

/* Producer: call this after a burst. It makes a system call only if the owner has found the inbox
 * empty since the previous one, and so may be asleep. */
void inbox_wake(struct inbox *inbox);

/* Owner: the oldest packet or a later one, or nullptr. It stays valid until inbox_pop(). */
const struct inbox_slot *inbox_peek(struct inbox *inbox);
const struct inbox_slot *inbox_peek_at(struct inbox *inbox, uint32_t older_count);
void inbox_pop(struct inbox *inbox);

/* Owner, while no producer runs: let an empty inbox begin at its first slot again. An inbox that
 * holds few packets at a time then stays in the CPU's cache. */
void inbox_rewind(struct inbox *inbox);

/* Owner: call this when the inbox is empty. The descriptor then stays quiet until a packet
 * comes. */
void inbox_rest(struct inbox *inbox);

#endif
