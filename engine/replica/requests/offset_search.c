/* offset_search.c: see offset_search.h. */
#include "engine/replica/requests/offset_search.h"

#include "engine/base/min_max.h"

#include <stddef.h>

__extension__ typedef unsigned __int128 uint128;

static uint64_t page_below(uint64_t position)
{
    return position & ~(uint64_t)(PAGE_BYTES - 1);
}

static bool has_gap(const struct offset_search *search)
{
    return search->gap_position < search->gap_end;
}

void offset_search_skip_low(struct offset_search *search)
{
    search->gap_position = search->low.position;
    search->gap_end = search->low.position + PAGE_BYTES;
}

/* Keep the gap between the bounds. If it reaches the upper one, only what lies below it is left. */
static void clip_gap(struct offset_search *search)
{
    if (search->gap_position < search->low.position) {
        search->gap_position = search->low.position;
    }
    if (has_gap(search) && search->gap_end >= search->high.position) {
        if (search->gap_position < search->high.position) {
            search->high.position = search->gap_position;
        }
        search->gap_end = search->gap_position;
    }
}

/* Look for the end of the gap: page by page at first, then in doubling steps, and by bisection
 * once a step has gone too far. */
static uint64_t behind_gap(const struct offset_search *search)
{
    uint64_t gap_bytes = search->gap_end - search->gap_position;
    uint64_t step_bytes = gap_bytes <= 2 * ENTRY_BYTES_MAX ? 0 : gap_bytes;
    uint64_t half_bytes = page_below((search->high.position - search->gap_end) / 2);
    return search->gap_end + min_u64(step_bytes, half_bytes);
}

/* How far behind `low` the record begins if all records between the bounds have one size. */
static uint64_t estimate_bytes(const struct offset_search *search)
{
    uint128 product = (uint128)(search->high.position - search->low.position) *
                      (search->offset - search->low.offset);
    return (uint64_t)(product / (search->high.offset - search->low.offset));
}

/* The same for a time, if the log has grown evenly. A header never shows that its entry is the
 * first with a time, so the estimate keeps a distance from both bounds, which then enclose that
 * entry. */
static uint64_t estimate_time_bytes(const struct offset_search *search)
{
    static_assert(READ_FIRST_BYTES >= 2 * ENTRY_BYTES_MAX, "the bounds leave room for that");
    uint64_t all_bytes = search->high.position - search->low.position;
    if (search->low_time_ns == 0 || search->high_time_ns < search->time_ns) {
        return all_bytes / 2;
    }
    uint64_t bytes = (uint64_t)((uint128)all_bytes * (search->time_ns - search->low_time_ns) /
                                (search->high_time_ns - search->low_time_ns));
    bytes = max_u64(bytes, ENTRY_BYTES_MAX);
    return min_u64(bytes, all_bytes - ENTRY_BYTES_MAX);
}

bool offset_search_next(struct offset_search *search)
{
    bool by_time = search->time_ns != 0;
    ASSERT(by_time ? search->low_time_ns < search->time_ns : search->low.offset <= search->offset);
    ASSERT(by_time || search->offset < search->high.offset);
    if (search->probe_position < search->mark_position) {
        return true; /* The header of the entry that the last page belongs to. */
    }
    clip_gap(search);
    uint64_t position;
    if (has_gap(search)) {
        position = behind_gap(search);
    } else {
        if (search->high.position <= search->low.position + READ_FIRST_BYTES) {
            return false;
        }
        uint64_t bytes = by_time ? estimate_time_bytes(search) : estimate_bytes(search);
        if (search->may_estimate && bytes < ENTRY_BYTES_MAX) {
            return false;
        }
        search->step_count++;
        if (search->step_count > SEARCH_INTERPOLATIONS && search->step_count % 2 == 0) {
            bytes = (search->high.position - search->low.position) / 2;
        }
        position = search->low.position + page_below(bytes);
    }
    ASSERT(position < search->high.position);
    search->probe_position = position;
    search->mark_position = position;
    return true;
}

/* No entry that can be read begins from `position` up to the page that was chosen last. */
static void widen_gap(struct offset_search *search, uint64_t position)
{
    if (!has_gap(search) || position < search->gap_position) {
        search->gap_position = position;
    }
    search->gap_end = search->mark_position + PAGE_BYTES;
    search->probe_position = search->mark_position;
}

static void narrow(struct offset_search *search, const struct entry_header *header)
{
    const struct log_point begin = {header->position, header->first_offset};
    const struct log_point end = {begin.position + (uint64_t)header->pages * PAGE_BYTES,
                                  begin.offset + header->record_count};
    bool by_time = search->time_ns != 0;
    if (by_time ? header->time_ns >= search->time_ns : search->offset < begin.offset) {
        search->high = begin;
        search->high_time_ns = header->time_ns;
    } else if (by_time || search->offset >= end.offset) {
        search->low = end;
        search->low_time_ns = header->time_ns;
    } else {
        search->low = begin;
        search->high = end;
        search->gap_end = search->gap_position;
    }
    search->probe_position = search->mark_position;
}

bool offset_search_step(struct offset_search *search, const uint8_t *page, uint64_t cluster)
{
    uint64_t position = search->probe_position;
    const struct entry_header *header = entry_header_of(page);
    struct page_mark mark = page_mark_of(page);
    uint64_t number = mark.position - position;
    /* Only the mark distinguishes a header from a record that imitates one. */
    if (number >= ENTRY_PAGES_MAX || !page_mark_valid(page, cluster, number == 0)) {
        widen_gap(search, position);
        return false;
    }
    if (number == 0) {
        bool fits = entry_header_check(header, cluster) == nullptr &&
                    header->position == position && header->first_offset >= search->low.offset;
        if (fits) {
            narrow(search, header);
        } else {
            widen_gap(search, position);
        }
        return fits;
    }
    /* An intact page of an entry that was truncated may contradict the others. */
    if (position != search->mark_position ||
        number * PAGE_BYTES > position - search->low.position) {
        widen_gap(search, position);
        return false;
    }
    uint64_t begin = position - number * PAGE_BYTES;
    if (begin >= search->gap_position && begin < search->gap_end) {
        widen_gap(search, position);
    } else {
        search->probe_position = begin;
    }
    return true;
}
