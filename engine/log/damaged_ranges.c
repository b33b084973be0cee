/* damaged_ranges.c: see damaged_ranges.h. */
#include "engine/log/damaged_ranges.h"

#include "engine/base/assert.h"

#include <stddef.h>

static struct damaged_range *find(struct damaged_ranges *damaged_ranges, uint64_t position)
{
    for (uint32_t i = 0; i < damaged_ranges->count; i++) {
        if (damaged_ranges->list[i].position == position) {
            return &damaged_ranges->list[i];
        }
    }
    return nullptr;
}

static struct damaged_range *find_or_add(struct damaged_ranges *damaged_ranges, uint64_t position)
{
    struct damaged_range *range = find(damaged_ranges, position);
    if (range == nullptr && damaged_ranges->count < DAMAGED_RANGES_MAX) {
        range = &damaged_ranges->list[damaged_ranges->count++];
        *range = (struct damaged_range){.position = position};
    }
    return range;
}

static bool waits_within(const struct damaged_ranges *damaged_ranges, uint64_t position)
{
    for (uint32_t i = 0; i < damaged_ranges->count; i++) {
        const struct damaged_range *range = &damaged_ranges->list[i];
        if (range->waits && range->position <= position && position < range->end) {
            return true;
        }
    }
    return false;
}

void damaged_ranges_note(struct damaged_ranges *damaged_ranges, uint64_t position)
{
    ASSERT(position % PAGE_BYTES == 0);
    if (!waits_within(damaged_ranges, position)) {
        (void)find_or_add(damaged_ranges, position);
    }
}

/* Remove the bad pages within [position, end) that are not waiting: they were just checked. */
static void drop_notes(struct damaged_ranges *damaged_ranges, uint64_t position, uint64_t end)
{
    uint32_t kept_count = 0;
    for (uint32_t i = 0; i < damaged_ranges->count; i++) {
        const struct damaged_range range = damaged_ranges->list[i];
        if (range.waits || range.position < position || range.position >= end) {
            damaged_ranges->list[kept_count++] = range;
        }
    }
    damaged_ranges->count = kept_count;
}

void damaged_ranges_wait(struct damaged_ranges *damaged_ranges,
                         uint64_t position,
                         uint64_t end,
                         uint64_t due_ns)
{
    ASSERT(position % PAGE_BYTES == 0);
    ASSERT(position < end);
    drop_notes(damaged_ranges, position, end);
    struct damaged_range *range = find_or_add(damaged_ranges, position);
    if (range != nullptr) {
        range->end = end;
        range->due_ns = due_ns;
        range->waits = true;
    }
}

bool damaged_ranges_first(const struct damaged_ranges *damaged_ranges, struct damaged_range *first)
{
    for (uint32_t i = 0; i < damaged_ranges->count; i++) {
        if (i == 0 || damaged_ranges->list[i].due_ns < first->due_ns) {
            *first = damaged_ranges->list[i];
        }
    }
    return damaged_ranges->count > 0;
}

void damaged_ranges_drop(struct damaged_ranges *damaged_ranges, uint64_t position)
{
    struct damaged_range *range = find(damaged_ranges, position);
    if (range != nullptr) {
        *range = damaged_ranges->list[--damaged_ranges->count];
    }
}

void damaged_ranges_settle(struct damaged_ranges *damaged_ranges,
                           uint64_t position,
                           uint64_t since_ns)
{
    const struct damaged_range *range = find(damaged_ranges, position);
    if (range != nullptr && range->due_ns <= since_ns) {
        damaged_ranges_drop(damaged_ranges, position);
    }
}

uint32_t damaged_ranges_waiting(const struct damaged_ranges *damaged_ranges)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < damaged_ranges->count; i++) {
        count += damaged_ranges->list[i].waits;
    }
    return count;
}
