/* mem.h: the memory of the data path, allocated at start and frozen before the first poll.
 *
 * A struct mem is one region. mem_alloc() returns its parts in order, and nothing is freed before
 * mem_close(). After mem_freeze() a further allocation fails an assertion. Allocations have names,
 * and mem_print() lists them with their sizes.
 */
#ifndef ENGINE_BASE_MEM_H
#define ENGINE_BASE_MEM_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"

#include <stdint.h>
#include <stdio.h>

constexpr uint32_t MEM_ALLOCATIONS_MAX = 64;

struct mem_allocation {
    const char *what; /* A string literal. */
    uint64_t count;
    uint64_t bytes_each;
};

struct mem {
    uint8_t *base; /* Aligned to PAGE_BYTES, and zeroed. */
    uint64_t bytes;
    uint64_t used_bytes;
    bool frozen;
    bool owned; /* Mapped by mem_open(), so mem_close() unmaps it. */
    uint32_t allocation_count;
    struct mem_allocation allocations[MEM_ALLOCATIONS_MAX];
};

/* Map `bytes` of zeroed memory, and touch them so that no page fault comes later. Returns 0 or
 * -ENOMEM. */
MUST_USE int mem_open(struct mem *mem, uint64_t bytes);

/* The same in transparent huge pages, where the kernel offers them. For users that would miss the
 * TLB, such as a replica, whose log touches a new page for each entry. The call may wait until the
 * kernel has compacted memory. */
MUST_USE int mem_open_huge(struct mem *mem, uint64_t bytes);

/* Like mem_open(), but a page takes memory only from its first use on. For room that most programs
 * never need. */
MUST_USE int mem_open_untouched(struct mem *mem, uint64_t bytes);

/* Keep an open region out of core dumps. Returns 0, or -ENOMEM with the region closed. */
MUST_USE int mem_keep_secret(struct mem *mem);

/* Like mem_open(), but no core dump contains the memory. */
MUST_USE int mem_open_secret(struct mem *mem, uint64_t bytes);

/* Let a child of fork() find zeros in a region of mem_open(). Returns whether the kernel does that.
 */
MUST_USE bool mem_wipe_on_fork(struct mem *mem);

/* Zero the vector registers, through which memcpy() and ciphers pass secrets. A core dump contains
 * them, and signals and the dynamic linker save them on the stack. Only on x86-64 and aarch64. */
void mem_wipe_registers(void);

void mem_close(struct mem *mem);

/* Use zeroed, page-aligned memory of the caller. `bytes` includes MEM_GAPS_BYTES (mem_gaps.h). */
void mem_init(struct mem *mem, void *base, uint64_t bytes);

/* Allocate count * bytes_each zeroed bytes, aligned to `align`: a power of two, at most PAGE_BYTES.
 * Asserts that the region is not frozen and is large enough. Callers add up the *_memory_bytes() of
 * the modules to open a region of the right size. */
void *
mem_alloc(struct mem *mem, const char *what, uint64_t count, uint64_t bytes_each, uint32_t align);

void mem_freeze(struct mem *mem);
void mem_print(const struct mem *mem, FILE *out);

/* Copy bytes that are not read soon. On x86 the target stays out of the CPU's caches. `target` and
 * `bytes` are multiples of 16. */
void mem_copy_uncached(void *target, const void *source, uint32_t bytes);

/* Begin to load the page at `page` into the CPU's cache, because it will soon be written. */
static inline void mem_prefetch_page(const uint8_t *page)
{
    const uint32_t line_bytes = 64;
#pragma GCC unroll 64
    for (uint32_t at = 0; at < PAGE_BYTES; at += line_bytes) {
        __builtin_prefetch(page + at, 1, 2);
    }
}

#endif
