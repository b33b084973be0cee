/* vectors.h: cleans the CPU's vector registers after a library has used them.
 *
 * While the upper halves of these registers are in use, Intel's CPUs stall SSE instructions, in
 * thole and in the program that calls it. AVX code should therefore end with `vzeroupper`. ISA-L
 * 2.30 does not, and in other libraries it depends on how they were built.
 */
#ifndef ENGINE_BASE_VECTORS_H
#define ENGINE_BASE_VECTORS_H

#include "engine/base/assert.h"

/* Call this after a function of a library that may have run AVX code. */
static inline void vectors_clean(void)
{
#if defined(__x86_64__)
    if (LIKELY(__builtin_cpu_supports("avx"))) {
        /* A build with -mavx could otherwise keep values in the upper halves. */
        __asm__ volatile("vzeroupper" ::
                             : "xmm0", "xmm1", "xmm2", "xmm3", "xmm4", "xmm5", "xmm6", "xmm7",
                               "xmm8", "xmm9", "xmm10", "xmm11", "xmm12", "xmm13", "xmm14",
                               "xmm15");
    }
#endif
}

#endif
