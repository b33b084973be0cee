/* mem_gaps.h: the gaps by which AddressSanitizer distinguishes the allocations of a region.
 *
 * The sanitizer takes a whole region for one object. So in its builds mem_alloc() leaves a poisoned
 * gap behind each allocation, and every region reserves MEM_GAPS_BYTES for these gaps. No
 * allocation can use that reserve, and a gap is a whole page, which changes no alignment. So the
 * same allocations fit into a region in every build, and no *_memory_bytes() counts its own gaps.
 *
 * Only two kinds of code need this file: code that supplies the memory of mem_init(), and code that
 * accesses a region as a whole. Builds without the sanitizer have no gaps.
 */
#ifndef ENGINE_BASE_MEM_GAPS_H
#define ENGINE_BASE_MEM_GAPS_H

#include "engine/base/mem.h"

#if defined(__SANITIZE_ADDRESS__)
#include <sanitizer/asan_interface.h>
constexpr uint64_t MEM_GAP_BYTES = PAGE_BYTES;
#else
constexpr uint64_t MEM_GAP_BYTES = 0;
#endif

/* The caller of mem_init() adds this to the memory that the allocations need. */
constexpr uint64_t MEM_GAPS_BYTES = MEM_ALLOCATIONS_MAX * MEM_GAP_BYTES;

static inline void mem_poison_gap([[maybe_unused]] void *gap)
{
#if defined(__SANITIZE_ADDRESS__)
    __asan_poison_memory_region(gap, MEM_GAP_BYTES);
#endif
}

/* Make all gaps in this memory accessible, including those of nested regions. Call it before you
 * wipe a whole region, or give up its memory without mem_close(): gaps outlast a stack frame.
 * mem_init() and mem_close() call it themselves. */
static inline void mem_forget_gaps([[maybe_unused]] void *base, [[maybe_unused]] uint64_t bytes)
{
#if defined(__SANITIZE_ADDRESS__)
    /* These probes hit every gap. Unpoisoning all bytes would take an eighth as much memory, and a
     * simulated node has a huge region that it hardly uses. */
    uint8_t *memory = base;
    for (uint64_t at = 0; at < bytes; at += MEM_GAP_BYTES / 2) {
        if (__asan_address_is_poisoned(memory + at)) {
            uint64_t start = at > MEM_GAP_BYTES ? at - MEM_GAP_BYTES : 0;
            uint64_t end = bytes - at > MEM_GAP_BYTES ? at + MEM_GAP_BYTES : bytes;
            __asan_unpoison_memory_region(memory + start, end - start);
        }
    }
#endif
}

#endif
