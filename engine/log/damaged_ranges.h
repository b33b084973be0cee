/* damaged_ranges.h: where this node's log on disk is damaged, for the scrubber.
 *
 * A part that reads a bad page notes its position, and the scrubber checks it next. If no node has
 * the damaged entries, the scrubber notes their whole range, to check it again later. Until then
 * further bad pages in that range are ignored. Notes are dropped when the table is full: later
 * reads and the next pass find the damage again.
 *
 * Must not know logs or disks: a position is a number.
 */
#ifndef ENGINE_LOG_DAMAGED_RANGES_H
#define ENGINE_LOG_DAMAGED_RANGES_H

#include "engine/base/limits.h"

#include <stdint.h>

struct damaged_range {
    uint64_t position; /* At or before the bad page. */
    uint64_t end;      /* Of the range, if `waits`. */
    uint64_t due_ns;   /* When to check it. */
    bool waits;        /* The scrubber has checked it, and no node had the entries. */
};

struct damaged_ranges {
    uint32_t count;
    struct damaged_range list[DAMAGED_RANGES_MAX];
};

/* A bad page was read: check it now. Does nothing if the position is known or in a range that
 * waits. */
void damaged_ranges_note(struct damaged_ranges *damaged_ranges, uint64_t position);

/* No node has the entries in [position, end): check them again at `due_ns`. */
void damaged_ranges_wait(struct damaged_ranges *damaged_ranges,
                         uint64_t position,
                         uint64_t end,
                         uint64_t due_ns);

/* The range to check first. Returns false if there is none. */
bool damaged_ranges_first(const struct damaged_ranges *damaged_ranges, struct damaged_range *first);

/* Remove a range, if it is known. */
void damaged_ranges_drop(struct damaged_ranges *damaged_ranges, uint64_t position);

/* The range was checked, beginning at `since_ns`: remove it, unless that check made it wait
 * again. */
void damaged_ranges_settle(struct damaged_ranges *damaged_ranges,
                           uint64_t position,
                           uint64_t since_ns);

/* The number of ranges that wait. */
uint32_t damaged_ranges_waiting(const struct damaged_ranges *damaged_ranges);

#endif
