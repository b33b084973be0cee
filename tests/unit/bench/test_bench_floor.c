/* test_bench_floor.c: where the floor keeps the bytes that it writes. */
#include "bench/floor/floor.h"
#include "engine/base/mem_gaps.h"
#include "tests/support/cmocka.h"

constexpr uint64_t HUGE_BYTES = 2ull * 1024 * 1024;

/* The kernel maps a huge page only for an aligned range that lies wholly within the mapping, and
 * Linux 6.1 does not align a mapping. */
static void payload_fits_a_huge_page_wherever_the_memory_begins(void **state)
{
    (void)state;
    static struct floor floor;
    struct mem room;
    assert_int_equal(mem_open(&room, HUGE_BYTES + floor_memory_bytes()), 0);
    for (uint64_t offset = 0; offset < HUGE_BYTES; offset += PAGE_BYTES) {
        struct mem mem;
        mem_init(&mem, room.base + offset, floor_memory_bytes() + MEM_GAPS_BYTES);
        floor_init(&floor, &mem, &(struct floor_config){.node_count = 1});
        uintptr_t payload = (uintptr_t)floor.payload;
        uintptr_t page = payload - payload % HUGE_BYTES;
        assert_true(page >= (uintptr_t)mem.base);
        assert_true(page + HUGE_BYTES <= (uintptr_t)mem.base + floor_memory_bytes());
        assert_true(payload + ENTRY_BYTES_MAX <= page + HUGE_BYTES);
    }
    mem_close(&room);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(payload_fits_a_huge_page_wherever_the_memory_begins),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
