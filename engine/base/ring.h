/* ring.h: a lock-free queue between two threads, with one producer and one consumer.
 *
 * Capacity and element size are fixed. Head and tail are atomic and on separate cache lines.
 */
#ifndef ENGINE_BASE_RING_H
#define ENGINE_BASE_RING_H

#include "engine/base/assert.h"
#include "engine/base/mem.h"

#include <stdatomic.h>
#include <stdint.h>

struct ring {
    uint8_t *slots;
    uint32_t capacity; /* A power of two. */
    uint32_t slot_bytes;
    alignas(64) _Atomic uint32_t head; /* The next slot to write. Only the producer changes it. */
    alignas(64) _Atomic uint32_t tail; /* The next slot to read. Only the consumer changes it. */
};

void ring_init(struct ring *ring, struct mem *mem, uint32_t capacity, uint32_t slot_bytes);

/* Producer: append a copy of the element. Returns false if the ring is full. */
MUST_USE bool ring_push(struct ring *ring, const void *element);

/* Consumer: remove the oldest element and copy it to `element`. Returns false if the ring is
 * empty. */
MUST_USE bool ring_pop(struct ring *ring, void *element);

#endif
