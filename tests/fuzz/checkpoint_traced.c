/* checkpoint_traced.c: restores only the pages that were written. See checkpoint.h.
 *
 * This file must be compiled without tracing. The compiler does not report every store (not those
 * of odd sizes), and a missed one would make inputs depend on each other. So all memory is compared
 * once in a while.
 */
#define _DEFAULT_SOURCE /* MAP_ANONYMOUS */
#include "tests/fuzz/checkpoint.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "tests/fuzz/past_gaps.h"

#include <stddef.h>
#include <sys/mman.h>

constexpr uint32_t PAGES_MAX = SAVED_BYTES_MAX / PAGE_BYTES;
constexpr uint32_t COMPARE_EVERY = 16384;

static uint8_t *arena;
static uint8_t *saved_arena;
static uint64_t arena_used;
static uint8_t touched[PAGES_MAX];
static uint32_t touched_pages[PAGES_MAX];
static uint32_t touched_count;
static uint64_t returns;

void checkpoint_allocate(struct checkpoint *checkpoint, uint64_t bytes)
{
    if (arena == nullptr) {
        void *map = mmap(nullptr, 2ull * SAVED_BYTES_MAX, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
        ASSERT(map != MAP_FAILED);
        arena = map;
        saved_arena = arena + SAVED_BYTES_MAX;
    }
    checkpoint->bytes = (bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    ASSERT(checkpoint->bytes <= SAVED_BYTES_MAX - arena_used);
    checkpoint->base = arena + arena_used;
    checkpoint->saved = saved_arena + arena_used;
    arena_used += checkpoint->bytes;
}

static void touch(uintptr_t address)
{
    uintptr_t at = address - (uintptr_t)arena;
    if (at >= arena_used) {
        return;
    }
    uintptr_t page = at / PAGE_BYTES;
    if (touched[page] == 0) {
        touched[page] = 1;
        touched_pages[touched_count++] = (uint32_t)page;
    }
}

static void touch_range(const void *to, size_t bytes)
{
    uintptr_t first = (uintptr_t)to;
    if (bytes == 0 || first - (uintptr_t)arena >= arena_used) {
        return;
    }
    for (uintptr_t at = first; at < first + bytes; at += PAGE_BYTES) {
        touch(at);
    }
    touch(first + bytes - 1);
}

static void forget_touched(void)
{
    for (uint32_t i = 0; i < touched_count; i++) {
        touched[touched_pages[i]] = 0;
    }
    touched_count = 0;
}

void checkpoint_save(struct checkpoint *checkpoint)
{
    copy_past_gaps(checkpoint->saved, checkpoint->base, checkpoint->bytes);
    forget_touched();
}

void checkpoint_restore(struct checkpoint *checkpoint)
{
    for (uint32_t i = 0; i < touched_count; i++) {
        uint64_t at = (uint64_t)touched_pages[i] * PAGE_BYTES;
        copy_past_gaps(arena + at, saved_arena + at, PAGE_BYTES);
    }
    forget_touched();
    if (returns++ % COMPARE_EVERY == 0) {
        ASSERT(are_equal_past_gaps(checkpoint->base, checkpoint->saved, checkpoint->bytes));
    }
}

/* ---- Called by the code that the compiler adds. ---- */

/* NOLINTBEGIN(readability-identifier-naming) */
void __sanitizer_cov_store1(const void *address);
void __sanitizer_cov_store2(const void *address);
void __sanitizer_cov_store4(const void *address);
void __sanitizer_cov_store8(const void *address);
void __sanitizer_cov_store16(const void *address);
void *__real___asan_memcpy(void *to, const void *from, size_t bytes);
void *__wrap___asan_memcpy(void *to, const void *from, size_t bytes);
void *__real___asan_memmove(void *to, const void *from, size_t bytes);
void *__wrap___asan_memmove(void *to, const void *from, size_t bytes);
void *__real___asan_memset(void *to, int value, size_t bytes);
void *__wrap___asan_memset(void *to, int value, size_t bytes);

void __sanitizer_cov_store1(const void *address)
{
    touch((uintptr_t)address);
}

void __sanitizer_cov_store2(const void *address)
{
    touch((uintptr_t)address);
    touch((uintptr_t)address + 1);
}

void __sanitizer_cov_store4(const void *address)
{
    touch((uintptr_t)address);
    touch((uintptr_t)address + 3);
}

void __sanitizer_cov_store8(const void *address)
{
    touch((uintptr_t)address);
    touch((uintptr_t)address + 7);
}

void __sanitizer_cov_store16(const void *address)
{
    touch((uintptr_t)address);
    touch((uintptr_t)address + 15);
}

void *__wrap___asan_memcpy(void *to, const void *from, size_t bytes)
{
    touch_range(to, bytes);
    return __real___asan_memcpy(to, from, bytes);
}

void *__wrap___asan_memmove(void *to, const void *from, size_t bytes)
{
    touch_range(to, bytes);
    return __real___asan_memmove(to, from, bytes);
}

void *__wrap___asan_memset(void *to, int value, size_t bytes)
{
    touch_range(to, bytes);
    return __real___asan_memset(to, value, bytes);
}
/* NOLINTEND(readability-identifier-naming) */
