/* mem.c: see mem.h.
 *
 * Invariant: used_bytes never decreases, never exceeds bytes, and does not change after
 * mem_freeze().
 */
#define _DEFAULT_SOURCE /* MAP_ANONYMOUS, madvise() */
#include "engine/base/mem.h"

#include "engine/base/mem_gaps.h"
#include "engine/base/vectors.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>

#if defined(__x86_64__)
#include <emmintrin.h>
#endif

static uint64_t align_up(uint64_t value, uint64_t align)
{
    return (value + align - 1) & ~(align - 1);
}

/* The part of used_bytes that is gaps. */
static uint64_t gaps_bytes(const struct mem *mem)
{
    return mem->allocation_count * MEM_GAP_BYTES;
}

static int map(struct mem *mem, uint64_t bytes, int flags)
{
    ASSERT(bytes > 0);
    if (bytes > UINT64_MAX / 2) {
        return -ENOMEM;
    }
    uint64_t mapped_bytes = align_up(bytes, PAGE_BYTES) + MEM_GAPS_BYTES;
    flags |= MAP_PRIVATE | MAP_ANONYMOUS;
    void *base = mmap(nullptr, mapped_bytes, PROT_READ | PROT_WRITE, flags, -1, 0);
    if (base == MAP_FAILED) {
        return -ENOMEM;
    }
    mem_init(mem, base, mapped_bytes);
    mem->owned = true;
    return 0;
}

static int map_and_touch(struct mem *mem, uint64_t bytes, bool huge)
{
    /* MAP_POPULATE saves a fault for each page, but would come before the advice below. */
    if (map(mem, bytes, huge ? 0 : MAP_POPULATE) != 0) {
        return -ENOMEM;
    }
    if (huge) { /* A kernel without transparent huge pages refuses this advice. */
        (void)madvise(mem->base, mem->bytes, MADV_HUGEPAGE);
    }
    /* Only a write is sure to allocate a page. A read would map the shared zero page, and the first
     * write would fault later. */
    for (uint64_t offset = 0; offset < mem->bytes; offset += PAGE_BYTES) {
        ((volatile uint8_t *)mem->base)[offset] = 0;
    }
    return 0;
}

int mem_open_untouched(struct mem *mem, uint64_t bytes)
{
    int result = map(mem, bytes, 0);
    if (result == 0) { /* Otherwise the first byte may take 2 MiB. */
        (void)madvise(mem->base, mem->bytes, MADV_NOHUGEPAGE);
    }
    return result;
}

int mem_open(struct mem *mem, uint64_t bytes)
{
    return map_and_touch(mem, bytes, false);
}

int mem_open_huge(struct mem *mem, uint64_t bytes)
{
    return map_and_touch(mem, bytes, true);
}

int mem_keep_secret(struct mem *mem)
{
    if (madvise(mem->base, mem->bytes, MADV_DONTDUMP) != 0) {
        mem_close(mem);
        return -ENOMEM;
    }
    return 0;
}

int mem_open_secret(struct mem *mem, uint64_t bytes)
{
    int result = mem_open(mem, bytes);
    return result != 0 ? result : mem_keep_secret(mem);
}

/* qemu-user reports success for advice that it ignores, and so also for an invalid one. */
bool mem_wipe_on_fork(struct mem *mem)
{
    const int invalid_advice = -1;
    return madvise(mem->base, mem->bytes, invalid_advice) != 0 &&
           madvise(mem->base, mem->bytes, MADV_WIPEONFORK) == 0;
}

#if defined(__x86_64__)
/* A caller expects every call to change all vector registers. */
[[gnu::noinline]] void mem_wipe_registers(void)
{
    if (__builtin_cpu_supports("avx512f")) {
        __asm__ volatile(".irp n, 16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31\n"
                         "vpxord %zmm\\n, %zmm\\n, %zmm\\n\n.endr");
    }
    vectors_clean();
    __asm__ volatile(".irp n, 0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15\n"
                     "pxor %%xmm\\n, %%xmm\\n\n.endr" ::
                         : "xmm0", "xmm1", "xmm2", "xmm3", "xmm4", "xmm5", "xmm6", "xmm7", "xmm8",
                           "xmm9", "xmm10", "xmm11", "xmm12", "xmm13", "xmm14", "xmm15");
}
#elif defined(__aarch64__)
void mem_wipe_registers(void)
{
    __asm__ volatile(".irp n, 0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,"
                     "26,27,28,29,30,31\nmovi v\\n\\().16b, #0\n.endr" ::
                         : "v0", "v1", "v2", "v3", "v4", "v5", "v6", "v7", "v8", "v9", "v10", "v11",
                           "v12", "v13", "v14", "v15", "v16", "v17", "v18", "v19", "v20", "v21",
                           "v22", "v23", "v24", "v25", "v26", "v27", "v28", "v29", "v30", "v31");
}
#else
void mem_wipe_registers(void)
{
}
#endif

void mem_copy_uncached(void *target, const void *source, uint32_t bytes)
{
    ASSERT(((uintptr_t)target | bytes) % 16 == 0);
#if defined(__x86_64__)
    __m128i *to = target;
    const __m128i *from = source;
#pragma GCC unroll 8
    for (size_t i = 0; i < bytes / sizeof(*to); i++) {
        _mm_stream_si128(to + i, _mm_loadu_si128(from + i));
    }
    _mm_sfence();
#else
    memcpy(target, source, bytes);
#endif
}

void mem_close(struct mem *mem)
{
    mem_forget_gaps(mem->base, mem->bytes);
    if (mem->owned) {
        int result = munmap(mem->base, mem->bytes);
        ASSERT(result == 0);
    }
    *mem = (struct mem){0};
}

void mem_init(struct mem *mem, void *base, uint64_t bytes)
{
    ASSERT(base != nullptr);
    ASSERT((uintptr_t)base % PAGE_BYTES == 0);
    ASSERT(MEM_GAPS_BYTES == 0 || bytes > MEM_GAPS_BYTES);
    mem_forget_gaps(base, bytes);
    *mem = (struct mem){.base = base, .bytes = bytes};
}

void *
mem_alloc(struct mem *mem, const char *what, uint64_t count, uint64_t bytes_each, uint32_t align)
{
    ASSERT(!mem->frozen);
    ASSERT(what != nullptr);
    ASSERT(align > 0);
    ASSERT((align & (align - 1)) == 0);
    ASSERT(align <= PAGE_BYTES);
    ASSERT(bytes_each > 0);
    ASSERT(mem->allocation_count < MEM_ALLOCATIONS_MAX);

    uint64_t start = align_up(mem->used_bytes, align);
    uint64_t end_max = mem->bytes - (MEM_GAPS_BYTES - gaps_bytes(mem));
    ASSERT(start <= end_max);
    ASSERT(count <= (end_max - start) / bytes_each);

    mem->allocations[mem->allocation_count++] = (struct mem_allocation){what, count, bytes_each};
    uint64_t end = start + count * bytes_each;
    mem_poison_gap(mem->base + end);
    mem->used_bytes = end + MEM_GAP_BYTES;
    return mem->base + start;
}

void mem_freeze(struct mem *mem)
{
    ASSERT(!mem->frozen);
    mem->frozen = true;
}

void mem_print(const struct mem *mem, FILE *out)
{
    ASSERT(mem->allocation_count <= MEM_ALLOCATIONS_MAX);
    fprintf(out, "%-32s %10s x %10s = %14s\n", "memory", "count", "bytes", "total");
    for (uint32_t i = 0; i < mem->allocation_count; i++) {
        const struct mem_allocation *allocation = &mem->allocations[i];
        fprintf(out, "%-32s %10" PRIu64 " x %10" PRIu64 " = %14" PRIu64 "\n", allocation->what,
                allocation->count, allocation->bytes_each,
                allocation->count * allocation->bytes_each);
    }
    fprintf(out, "%-32s %10s   %10s   %14" PRIu64 " of %" PRIu64 "\n", "used, with alignment", "",
            "", mem->used_bytes - gaps_bytes(mem), mem->bytes);
}
