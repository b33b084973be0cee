/* floor_payload.c: see floor_payload.h. */
#include "bench/floor/floor_payload.h"

#include <string.h>

constexpr uint64_t HUGE_PAGE_BYTES = 2ull * 1024 * 1024;
/* The kernel uses a huge page only where a mapping covers an aligned range of its size. This many
 * bytes contain such a range, wherever they begin. */
constexpr uint64_t ROOM_BYTES = 2 * HUGE_PAGE_BYTES;

uint64_t floor_payload_memory_bytes(void)
{
    return ROOM_BYTES + PAGE_BYTES;
}

uint8_t *floor_payload_alloc(struct mem *mem)
{
    uint8_t *room = mem_alloc(mem, "floor: payload", 1, ROOM_BYTES, PAGE_BYTES);
    uint8_t *payload = room + (HUGE_PAGE_BYTES - (uintptr_t)room % HUGE_PAGE_BYTES);
    return memset(payload, 0xa5, ENTRY_BYTES_MAX);
}
