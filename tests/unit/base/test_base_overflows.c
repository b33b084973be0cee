/* test_base_overflows.c: the overflows that a build with AddressSanitizer must see. */
#include "engine/base/mem_gaps.h"

#include "tests/support/cmocka.h"

/* Only a program with the sanitizer has this function. */
/* NOLINTNEXTLINE(readability-identifier-naming) */
[[gnu::weak]] void *__asan_region_is_poisoned(void *start, size_t bytes);

static alignas(PAGE_BYTES) uint8_t region[4 * PAGE_BYTES + MEM_GAPS_BYTES];

/* The sanitizer allows all of these bytes, and reports the byte behind them. */
static void assert_ends_at_gap(uint8_t *buffer, uint64_t bytes)
{
    assert_ptr_equal(__asan_region_is_poisoned(buffer, bytes + 1), buffer + bytes);
}

/* Allocate 4 * PAGE_BYTES in buffers whose ends have every offset within a word. */
static void assert_each_overflow_is_seen(struct mem *mem)
{
    const uint32_t sizes[] = {PAGE_BYTES, PAGE_BYTES + 1, 1, 1, 1, 1, 1, 1, 1, 2 * PAGE_BYTES - 8};
    uint8_t *buffers[sizeof sizes / sizeof sizes[0]];
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        buffers[i] = mem_alloc(mem, "buffer", 1, sizes[i], 1);
    }
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        assert_ends_at_gap(buffers[i], sizes[i]);
    }
    expect_assert_failure(mem_alloc(mem, "in the reserve for gaps", 1, 1, 1));
}

static void sanitizer_sees_an_overflow_in_a_mapped_region(void **state)
{
    (void)state;
    struct mem mem;
    assert_int_equal(mem_open(&mem, 4 * PAGE_BYTES), 0);
    assert_each_overflow_is_seen(&mem);
    mem_close(&mem);
}

static void sanitizer_sees_an_overflow_in_a_nested_region(void **state)
{
    (void)state;
    struct mem outer;
    struct mem inner;
    const uint64_t bytes = 4 * PAGE_BYTES + MEM_GAPS_BYTES;
    assert_int_equal(mem_open(&outer, bytes), 0);
    uint8_t *room = mem_alloc(&outer, "inner", 1, bytes, PAGE_BYTES);
    mem_init(&inner, room, bytes);
    assert_each_overflow_is_seen(&inner);
    mem_close(&inner);
    assert_ends_at_gap(room, bytes);
    mem_close(&outer);
}

static void reused_memory_has_only_its_new_gaps(void **state)
{
    (void)state;
    struct mem mem;
    mem_init(&mem, region, sizeof region);
    assert_each_overflow_is_seen(&mem);
    mem_init(&mem, region, sizeof region);
    assert_ends_at_gap(mem_alloc(&mem, "all", 4, PAGE_BYTES, 1), 4 * PAGE_BYTES);
    mem_close(&mem);
    assert_null(__asan_region_is_poisoned(region, sizeof region));
}

static void memory_without_room_for_gaps_asserts(void **state)
{
    (void)state;
    struct mem mem;
    expect_assert_failure(mem_init(&mem, region, PAGE_BYTES));
}

/* Without -fstrict-flex-arrays=3 the compiler assumes no bound, and so checks no index. */
static void last_array_of_a_struct_has_a_bound(void **state)
{
    [[maybe_unused]] const struct {
        uint32_t count;
        uint8_t last[1];
    } *unknown = *state;
    assert_int_equal(__builtin_object_size(unknown->last, 1), sizeof unknown->last);
}

int main(void)
{
    if (__asan_region_is_poisoned == nullptr) {
        puts("skipped: this build has no AddressSanitizer");
        return 77;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sanitizer_sees_an_overflow_in_a_mapped_region),
        cmocka_unit_test(sanitizer_sees_an_overflow_in_a_nested_region),
        cmocka_unit_test(reused_memory_has_only_its_new_gaps),
        cmocka_unit_test(memory_without_room_for_gaps_asserts),
        cmocka_unit_test(last_array_of_a_struct_has_a_bound),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
