/* test_base_mem.c: allocations from a region, and their limits. */
#include "engine/base/mem.h"

#include "engine/base/limits.h"
#include "engine/base/mem_gaps.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <string.h>

static alignas(PAGE_BYTES) uint8_t region[4 * PAGE_BYTES + MEM_GAPS_BYTES];

static void allocations_are_zeroed_aligned_and_disjoint(void **state)
{
    (void)state;
    struct mem mem;
    assert_int_equal(mem_open(&mem, 10 * PAGE_BYTES), 0);
    uint8_t *last_end = mem.base;
    for (uint32_t align = 1; align <= PAGE_BYTES; align *= 2) {
        uint8_t *bytes = mem_alloc(&mem, "part", 3, 5, align);
        assert_true((uintptr_t)bytes % align == 0);
        assert_true(bytes >= last_end);
        for (unsigned i = 0; i < 15; i++) {
            assert_int_equal(bytes[i], 0);
        }
        memset(bytes, 0xff, 15);
        last_end = bytes + 15;
    }
    assert_true(mem.used_bytes <= mem.bytes);
    mem_close(&mem);
    assert_null(mem.base);
}

static void region_has_whole_pages(void **state)
{
    (void)state;
    struct mem mem;
    assert_int_equal(mem_open(&mem, 1), 0);
    assert_true(mem.bytes == PAGE_BYTES + MEM_GAPS_BYTES);
    assert_true((uintptr_t)mem.base % PAGE_BYTES == 0);
    mem_close(&mem);
}

static void open_fails_without_enough_memory(void **state)
{
    (void)state;
    struct mem mem;
    assert_int_equal(mem_open(&mem, UINT64_MAX), -ENOMEM);
    assert_int_equal(mem_open(&mem, 1ull << 62), -ENOMEM);
}

static void allocation_after_the_seal_asserts(void **state)
{
    (void)state;
    struct mem mem;
    mem_init(&mem, region, sizeof region);
    assert_non_null(mem_alloc(&mem, "before", 1, 8, 8));
    mem_freeze(&mem);
    expect_assert_failure(mem_alloc(&mem, "after", 1, 8, 8));
    expect_assert_failure(mem_freeze(&mem));
}

static void allocation_beyond_the_region_asserts(void **state)
{
    (void)state;
    struct mem mem;
    mem_init(&mem, region, sizeof region);
    assert_ptr_equal(mem_alloc(&mem, "all", sizeof region - MEM_GAPS_BYTES, 1, 1), region);
    expect_assert_failure(mem_alloc(&mem, "more", 1, 1, 1));
    mem_init(&mem, region, sizeof region);
    expect_assert_failure(mem_alloc(&mem, "overflow", UINT64_MAX / 2, 4, 1));
    expect_assert_failure(mem_alloc(&mem, "align", 1, 1, 3));
    expect_assert_failure(mem_alloc(&mem, "align", 1, 1, 2 * PAGE_BYTES));
}

static void memory_of_the_caller_is_page_aligned_and_not_unmapped(void **state)
{
    (void)state;
    struct mem mem;
    expect_assert_failure(mem_init(&mem, region + 8, PAGE_BYTES + MEM_GAPS_BYTES));
    mem_init(&mem, region, sizeof region);
    mem_close(&mem);
    region[0] = 0; /* It is still mapped. */
}

static void number_of_allocations_is_limited(void **state)
{
    (void)state;
    struct mem mem;
    mem_init(&mem, region, sizeof region);
    for (unsigned i = 0; i < MEM_ALLOCATIONS_MAX; i++) {
        assert_non_null(mem_alloc(&mem, "one", 1, 1, 1));
    }
    expect_assert_failure(mem_alloc(&mem, "one too many", 1, 1, 1));
}

static void print_lists_every_allocation_and_the_sum(void **state)
{
    (void)state;
    struct mem mem;
    mem_init(&mem, region, sizeof region);
    assert_non_null(mem_alloc(&mem, "apples", 3, 100, 8));
    assert_non_null(mem_alloc(&mem, "pears", 7, 11, 8));
    char text[1024] = {0};
    FILE *out = fmemopen(text, sizeof text - 1, "w");
    assert_non_null(out);
    mem_print(&mem, out);
    assert_int_equal(fclose(out), 0);
    assert_non_null(strstr(text, "apples                                    3 x        100 ="
                                 "            300\n"));
    assert_non_null(strstr(text, "pears "));
    char sum[32];
    (void)snprintf(sum, sizeof sum, " 381 of %zu\n", sizeof region);
    assert_non_null(strstr(text, sum));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(allocations_are_zeroed_aligned_and_disjoint),
        cmocka_unit_test(region_has_whole_pages),
        cmocka_unit_test(open_fails_without_enough_memory),
        cmocka_unit_test(allocation_after_the_seal_asserts),
        cmocka_unit_test(allocation_beyond_the_region_asserts),
        cmocka_unit_test(memory_of_the_caller_is_page_aligned_and_not_unmapped),
        cmocka_unit_test(number_of_allocations_is_limited),
        cmocka_unit_test(print_lists_every_allocation_and_the_sum),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
