/* repeat_search.c: see repeat_search.h. */
#include "engine/client/reader/repeat_search.h"

#include <string.h>

static const struct repeat_result uncompared = {REPEAT_UNCOMPARED, false, THOLE_NO_OFFSET};
static const struct repeat_result not_recovered = {REPEAT_NOT_RECOVERED, false, THOLE_NO_OFFSET};

static struct repeat_result needs(uint64_t offset)
{
    return (struct repeat_result){REPEAT_NEEDS_RECORD, false, offset};
}

static struct repeat_result missing(bool is_recovered)
{
    return (struct repeat_result){REPEAT_DIFFERENT, is_recovered, THOLE_NO_OFFSET};
}

/* NULL: the excerpt lacks this offset. */
static const struct thole_item *item_at(const struct log_excerpt *log, uint64_t offset)
{
    bool has_it = log->count > 0 && offset - log->items[0].offset < log->count;
    return has_it ? &log->items[offset - log->items[0].offset] : NULL;
}

static bool is_recovered(const struct repeat_search *search, const struct thole_item *item)
{
    return item->session == 0 && search->session <= SESSION_RECOVERED_MAX;
}

static bool is_equal(const struct writer_repeat *repeat, const struct thole_item *item)
{
    return item->bytes == repeat->record.bytes &&
           memcmp(item->data, repeat->record.payload, item->bytes) == 0;
}

static struct repeat_result compare(const struct repeat_search *search,
                                    const struct writer_repeat *repeat,
                                    const struct thole_item *item)
{
    return (struct repeat_result){is_equal(repeat, item) ? REPEAT_EQUAL : REPEAT_DIFFERENT,
                                  is_recovered(search, item), item->offset};
}

/* The session remembers the offset. */
static struct repeat_result find_at_offset(struct repeat_search *search,
                                           const struct writer_repeat *repeat,
                                           const struct log_excerpt *log)
{
    const struct thole_item *item = item_at(log, repeat->offset);
    if (item == NULL) {
        return repeat->offset < log->start ? uncompared
               : repeat->offset < log->end ? needs(repeat->offset)
                                           : missing(search->has_recovered);
    }
    search->has_recovered |= is_recovered(search, item);
    return search->only_recovered && !is_recovered(search, item) ? not_recovered
                                                                 : compare(search, repeat, item);
}

/* A recovered record with a condition is at its expected offset, or else was refused. All records
 * of a batch must get the same answer. */
static struct repeat_result find_at_expected(const struct repeat_search *search,
                                             const struct writer_repeat *repeat,
                                             const struct log_excerpt *log)
{
    const uint64_t offset = repeat->expected_offset;
    const struct thole_item *item = item_at(log, offset);
    if (!repeat->begins_batch && !search->found_previous) {
        return uncompared;
    }
    if (item == NULL && offset < log->end) {
        return offset < log->start ? uncompared : needs(offset);
    }
    if (item != NULL && is_recovered(search, item) && is_equal(repeat, item)) {
        return compare(search, repeat, item);
    }
    return repeat->begins_batch ? uncompared : missing(true);
}

/* Take the next recovered record with these bytes. Another writer's record may come first, but then
 * the session's own later records are still ahead. After one miss the search gives up, because each
 * further one would cost another pass. */
static struct repeat_result find_by_bytes(struct repeat_search *search,
                                          const struct writer_repeat *repeat,
                                          const struct log_excerpt *log)
{
    if (search->is_exhausted) {
        return uncompared;
    }
    while (search->recovered_offset < log->end) {
        const struct thole_item *item = item_at(log, search->recovered_offset);
        if (item == NULL && search->recovered_offset >= log->start) {
            return needs(search->recovered_offset);
        }
        if (item == NULL) {
            search->recovered_offset = log->start;
            search->lacks_recovered = true;
            continue;
        }
        if (!is_recovered(search, item)) {
            break;
        }
        search->recovered_offset++;
        if (is_equal(repeat, item)) {
            return compare(search, repeat, item);
        }
    }
    search->is_exhausted = true;
    return (struct repeat_result){search->lacks_recovered ? REPEAT_NOT_FOUND : REPEAT_DIFFERENT,
                                  true, THOLE_NO_OFFSET};
}

/* No record of the log has the number. It is recovered, trimmed, or was refused. */
static struct repeat_result find_unnumbered(struct repeat_search *search,
                                            const struct writer_repeat *repeat,
                                            const struct log_excerpt *log)
{
    const bool has_condition = repeat->expected_offset != UINT64_MAX;
    if (search->has_recovered && !search->has_numbered) {
        return has_condition ? find_at_expected(search, repeat, log)
                             : find_by_bytes(search, repeat, log);
    }
    return search->only_recovered                    ? not_recovered
           : has_condition || search->lacks_numbered ? uncompared
                                                     : missing(false);
}

/* The session has forgotten the offset. The number decides before the bytes do, because a recovered
 * record of another writer may have the same bytes. */
static struct repeat_result find_by_number(struct repeat_search *search,
                                           const struct writer_repeat *repeat,
                                           const struct log_excerpt *log)
{
    while (search->numbered_sequence <= repeat->sequence) {
        const struct thole_item *item = item_at(log, search->numbered_offset);
        search->numbered_sequence = 0;
        if (search->numbered_offset >= log->end) {
            search->numbered_sequence = UINT64_MAX;
        } else if (item == NULL && search->numbered_offset >= log->start) {
            return needs(search->numbered_offset);
        } else if (item == NULL) {
            search->numbered_offset = log->start;
            search->lacks_numbered = true;
        } else if (item->session != search->session) {
            search->numbered_offset++;
            search->has_recovered |= is_recovered(search, item);
            if (search->only_recovered && !search->has_recovered) {
                return not_recovered;
            }
        } else if (item->sequence > repeat->sequence) {
            search->numbered_sequence = item->sequence;
        } else if (search->only_recovered) {
            return not_recovered;
        } else {
            search->numbered_offset++;
            search->has_numbered = true;
            search->lacks_numbered = false;
            if (item->sequence == repeat->sequence) {
                return compare(search, repeat, item);
            }
        }
    }
    return find_unnumbered(search, repeat, log);
}

struct repeat_result repeat_search_step(struct repeat_search *search,
                                        const struct writer_repeat *repeat,
                                        const struct log_excerpt *log)
{
    const struct repeat_result result = repeat->offset != UINT64_MAX
                                            ? find_at_offset(search, repeat, log)
                                            : find_by_number(search, repeat, log);
    if (result.finding != REPEAT_NEEDS_RECORD) {
        search->found_previous = result.offset != THOLE_NO_OFFSET;
    }
    return result;
}
