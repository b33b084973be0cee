/* offset_search.h: finds the entry with a record in the log on disk, by reading single pages.
 *
 * The mark of any page says where its entry begins, and the header there has the entry's offsets.
 * The search interpolates between two bounds, which takes a few steps if the records have similar
 * sizes. After that every other step bisects, so no log takes more than logarithmic time. It needs
 * no index, and it steps over damaged pages. It finds the first entry with a time in the same way.
 *
 * Invariant: `low` is the beginning of an entry at or before the one with the record.
 *
 * Must not know disks, or what is in memory: the caller reads the pages.
 */
#ifndef ENGINE_REPLICA_REQUESTS_OFFSET_SEARCH_H
#define ENGINE_REPLICA_REQUESTS_OFFSET_SEARCH_H

#include "engine/base/entry.h"

#include <stdint.h>

/* A boundary between entries, and the offset of the first record behind it. */
struct log_point {
    uint64_t position;
    uint64_t offset;
};

struct offset_search {
    /* The caller sets these and zeroes the rest. low.offset <= offset < high.offset. */
    uint64_t offset;
    struct log_point low;
    struct log_point high; /* The entry with the record begins below it. */
    bool may_estimate;     /* End as soon as the record is probably near `low`. */
    /* If not 0, this replaces `offset`: the entries below `low` have earlier times, and those from
     * `high` on do not. The times at the bounds only guide the search; 0: unknown. */
    uint64_t time_ns;
    uint64_t low_time_ns;
    uint64_t high_time_ns;

    uint64_t probe_position; /* The page to read next. */
    uint64_t mark_position;  /* The page whose mark led to that one, or else the same. */
    /* A range in which no readable entry was found to begin. Empty if both are equal. */
    uint64_t gap_position;
    uint64_t gap_end;
    uint32_t step_count;
};

/* The header at `low` is known to be damaged: look for the record behind it. */
void offset_search_skip_low(struct offset_search *search);

/* Choose `probe_position`. Returns false if the search has ended: the caller reads on from `low`.
 * The record is within READ_FIRST_BYTES of it, unless it is damaged or an estimate was wrong. */
MUST_USE bool offset_search_next(struct offset_search *search);

/* Narrow the search by the page at `probe_position`, which is aligned to 8 bytes. Returns false if
 * the page is damaged. */
MUST_USE bool
offset_search_step(struct offset_search *search, const uint8_t *page, uint64_t cluster);

#endif
