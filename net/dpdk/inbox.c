/* inbox.c: see inbox.h. */
#include "net/dpdk/inbox.h"

#include <stddef.h>
#include <string.h>
#include <sys/eventfd.h>

static uint32_t slot_bytes_of(uint32_t packet_bytes_max)
{
    uint32_t bytes = (uint32_t)sizeof(struct inbox_slot) + packet_bytes_max;
    return (bytes + INBOX_ALIGN - 1) / INBOX_ALIGN * INBOX_ALIGN;
}

static struct inbox_slot *slot_at(struct inbox *inbox, uint32_t position)
{
    size_t at = (size_t)(position & (inbox->slot_count - 1)) * inbox->slot_bytes;
    return (struct inbox_slot *)(void *)((uint8_t *)(inbox + 1) + at);
}

uint64_t inbox_memory_bytes(uint32_t slot_count, uint32_t packet_bytes_max)
{
    return sizeof(struct inbox) + (uint64_t)slot_count * slot_bytes_of(packet_bytes_max);
}

void inbox_init(struct inbox *inbox, uint32_t slot_count, uint32_t packet_bytes_max, int event_fd)
{
    ASSERT(slot_count > 1);
    ASSERT((slot_count & (slot_count - 1)) == 0);
    memset(inbox, 0, inbox_memory_bytes(slot_count, packet_bytes_max));
    inbox->slot_count = slot_count;
    inbox->slot_bytes = slot_bytes_of(packet_bytes_max);
    inbox->packet_bytes_max = packet_bytes_max;
    inbox->event_fd = event_fd;
    for (uint32_t position = 0; position < slot_count; position++) {
        atomic_init(&slot_at(inbox, position)->sequence, position);
    }
}

/* The loop repeats only if another producer has got a slot. */
struct inbox_slot *inbox_reserve(struct inbox *inbox, uint32_t bytes)
{
    while (bytes <= inbox->packet_bytes_max) {
        uint32_t position = atomic_load_explicit(&inbox->head, memory_order_relaxed);
        struct inbox_slot *slot = slot_at(inbox, position);
        uint32_t sequence = atomic_load_explicit(&slot->sequence, memory_order_acquire);
        if ((int32_t)(sequence - position) < 0) {
            break; /* The owner has not read the slot's previous packet. */
        }
        if (sequence == position &&
            atomic_compare_exchange_strong(&inbox->head, &position, position + 1)) {
            slot->bytes = bytes;
            return slot;
        }
    }
    atomic_fetch_add_explicit(&inbox->drop_count, 1, memory_order_relaxed);
    return nullptr;
}

void inbox_publish(struct inbox_slot *slot)
{
    uint32_t position = atomic_load_explicit(&slot->sequence, memory_order_relaxed);
    atomic_store_explicit(&slot->sequence, position + 1, memory_order_release);
}

void inbox_wake(struct inbox *inbox)
{
    if (inbox->event_fd >= 0 && !atomic_exchange(&inbox->is_signalled, true)) {
        int result = eventfd_write(inbox->event_fd, 1);
        ASSERT(result == 0);
    }
}

const struct inbox_slot *inbox_peek(struct inbox *inbox)
{
    return inbox_peek_at(inbox, 0);
}

const struct inbox_slot *inbox_peek_at(struct inbox *inbox, uint32_t older_count)
{
    uint32_t position = inbox->tail + older_count;
    const struct inbox_slot *slot = slot_at(inbox, position);
    uint32_t sequence = atomic_load_explicit(&slot->sequence, memory_order_acquire);
    return sequence == position + 1 ? slot : nullptr;
}

void inbox_pop(struct inbox *inbox)
{
    struct inbox_slot *slot = slot_at(inbox, inbox->tail);
    atomic_store_explicit(&slot->sequence, inbox->tail + inbox->slot_count, memory_order_release);
    inbox->tail++;
}

void inbox_rewind(struct inbox *inbox)
{
    if (atomic_load_explicit(&inbox->head, memory_order_relaxed) != inbox->tail) {
        return;
    }
    for (uint32_t i = 0; i < inbox->tail && i < inbox->slot_count; i++) {
        atomic_store_explicit(&slot_at(inbox, i)->sequence, i, memory_order_relaxed);
    }
    atomic_store_explicit(&inbox->head, 0, memory_order_relaxed);
    inbox->tail = 0;
}

/* The two exchanges order the owner against a producer: either the producer finds the flag clear,
 * or the owner finds the packet. A read fails while the producer that set the flag has not written
 * yet, and then the flag stays set. */
void inbox_rest(struct inbox *inbox)
{
    eventfd_t count = 0;
    if (!atomic_load_explicit(&inbox->is_signalled, memory_order_relaxed) ||
        eventfd_read(inbox->event_fd, &count) != 0) {
        return;
    }
    (void)atomic_exchange(&inbox->is_signalled, false);
    if (inbox_peek(inbox) != nullptr) {
        inbox_wake(inbox);
    }
}
