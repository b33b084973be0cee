/* past_gaps.h: copies and compares whole pages, including the poisoned gaps of a region in them.
 *
 * AddressSanitizer checks memcpy() and memcmp() even in a file that is compiled without it. The
 * accesses here are volatile, so that no compiler turns the loops into such calls.
 */
#ifndef TESTS_FUZZ_PAST_GAPS_H
#define TESTS_FUZZ_PAST_GAPS_H

#include <stdint.h>

typedef uint64_t word_pair [[gnu::vector_size(16)]];

[[gnu::no_sanitize("address", "undefined")]]
static inline void copy_past_gaps(void *target, const void *source, uint64_t bytes)
{
    volatile word_pair *to = target;
    const volatile word_pair *from = source;
#pragma GCC unroll 8
    for (uint64_t i = 0; i < bytes / sizeof *to; i++) {
        to[i] = from[i];
    }
}

[[gnu::no_sanitize("address", "undefined")]]
static inline bool are_equal_past_gaps(const void *first, const void *second, uint64_t bytes)
{
    const volatile uint64_t *one = first;
    const volatile uint64_t *other = second;
    for (uint64_t i = 0; i < bytes / sizeof *one; i++) {
        if (one[i] != other[i]) {
            return false;
        }
    }
    return true;
}

#endif
