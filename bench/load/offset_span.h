/* offset_span.h: the part of the log in which the acknowledged records of a load lie.
 *
 * Several writers learn their offsets in any order, and records of others may lie between them.
 */
#ifndef BENCH_LOAD_OFFSET_SPAN_H
#define BENCH_LOAD_OFFSET_SPAN_H

#include "engine/base/min_max.h"

#include <stdint.h>

/* All zero: it has no record. */
struct offset_span {
    uint64_t first;
    uint64_t end;
};

static inline void offset_span_add(struct offset_span *span, uint64_t first, uint32_t count)
{
    span->first = span->end == 0 || first < span->first ? first : span->first;
    span->end = max_u64(first + count, span->end);
}

#endif
