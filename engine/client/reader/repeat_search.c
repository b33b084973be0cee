/* repeat_search.c: see repeat_search.h. */
#include "engine/client/reader/repeat_search.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"

#include <string.h>

/* After this many recovered records in a row, the repeats have left the trimmed ones behind. Fewer
 * could be another writer's, like the heading of a file. */
constexpr uint32_t FOUND_COUNT_MIN = 8;

/* Each miss costs a pass over the recovered records, so the search gives up after this many. */
constexpr uint32_t MISSED_COUNT_MAX = 4;

static const struct repeat_result uncompared = {REPEAT_UNCOMPARED, false, THOLE_NO_OFFSET};

static struct repeat_result needs(uint64_t offset)
{
    return (struct repeat_result){REPEAT_NEEDS_RECORD, false, offset};
}

static struct repeat_result missing(bool is_recovered)
{
    return (struct repeat_result){REPEAT_DIFFERENT, is_recovered, THOLE_NO_OFFSET};
}

/* nullptr: the excerpt lacks this offset. */
static const struct thole_item *item_at(const struct log_excerpt *log, uint64_t offset)
{
    bool has_it = log->count > 0 && offset - log->items[0].offset < log->count;
    return has_it ? &log->items[offset - log->items[0].offset] : nullptr;
}

/* A writer without a session appends in a later term, except at the first start of a cluster. */
static bool is_recovered(const struct repeat_search *search, const struct thole_item *item)
{
    return item->session == 0 && item->term == RESTORE_TERM &&
           search->session <= SESSION_RECOVERED_MAX;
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
    if (item == nullptr) {
        return repeat->offset < log->start ? uncompared
               : repeat->offset < log->end ? needs(repeat->offset)
                                           : missing(search->has_recovered);
    }
    search->has_recovered |= is_recovered(search, item);
    return compare(search, repeat, item);
}

/* The slot for these bytes, which is free if the index lacks them. */
static struct repeat_index_slot *slot_of(const struct repeat_search *search, uint32_t crc)
{
    struct repeat_index_slot *slots = search->index->slots;
    uint32_t at = crc % (2 * REPEAT_INDEX_RECORDS);
    while (slots[at].place != 0 && slots[at].crc != crc) {
        at = (at + 1) % (2 * REPEAT_INDEX_RECORDS);
    }
    return &slots[at];
}

static void add_to_index(struct repeat_search *search, const struct thole_item *item)
{
    if (search->trimmed_end != 0 && search->indexed_count < REPEAT_INDEX_RECORDS &&
        item->offset == search->trimmed_end + search->indexed_count) {
        const uint32_t crc = crc32c(0, item->data, item->bytes);
        struct repeat_index_slot *slot = slot_of(search, crc);
        search->indexed_count++;
        *slot = slot->place != 0 ? *slot : (struct repeat_index_slot){crc, search->indexed_count};
    }
}

/* Where the index has a record like this one, or THOLE_NO_OFFSET. */
static uint64_t indexed_offset(const struct repeat_search *search,
                               const struct writer_repeat *repeat)
{
    const uint32_t crc = crc32c(0, repeat->record.payload, repeat->record.bytes);
    const uint32_t place = slot_of(search, crc)->place;
    return place != 0 ? search->trimmed_end + place - 1 : THOLE_NO_OFFSET;
}

/* A record with the number n has at least the offset n - 1, unless conditions have failed. */
static bool may_be_trimmed(const struct repeat_search *search, const struct writer_repeat *repeat)
{
    return search->trimmed_end != 0 &&
           (search->has_condition || repeat->sequence <= search->trimmed_end);
}

static void skip_trimmed(struct repeat_search *search, uint64_t start)
{
    if (search->indexed_count > 0) {
        memset(search->index, 0, sizeof *search->index);
    }
    search->indexed_count = 0;
    search->found_count = 0;
    search->trimmed_end = start;
    search->recovered_offset = start;
}

/* The pass has not found the record. If the log has its bytes elsewhere, the pass may have followed
 * equal records that are not the session's. */
static struct repeat_result miss(struct repeat_search *search, const struct writer_repeat *repeat)
{
    const bool differs =
        search->trimmed_end == 0 ||
        (indexed_offset(search, repeat) == THOLE_NO_OFFSET &&
         (search->found_count >= FOUND_COUNT_MIN || !may_be_trimmed(search, repeat)));
    search->missed_count = differs ? MISSED_COUNT_MAX : search->missed_count + 1;
    search->found_count = 0;
    search->is_lost = true;
    return differs ? missing(true) : uncompared;
}

/* Take the next recovered record with these bytes. Another writer's record may come first, but then
 * the session's own later records are still ahead. */
static struct repeat_result pass_recovered(struct repeat_search *search,
                                           const struct writer_repeat *repeat,
                                           const struct log_excerpt *log)
{
    while (search->recovered_offset < log->end) {
        const struct thole_item *item = item_at(log, search->recovered_offset);
        if (item == nullptr && search->recovered_offset >= log->start) {
            return needs(search->recovered_offset);
        }
        if (item == nullptr) {
            skip_trimmed(search, log->start);
            continue;
        }
        if (!is_recovered(search, item)) {
            break;
        }
        add_to_index(search, item);
        search->recovered_offset++;
        if (is_equal(repeat, item)) {
            search->found_count += search->found_count < FOUND_COUNT_MIN;
            return compare(search, repeat, item);
        }
    }
    return miss(search, repeat);
}

/* After a miss the pass begins anew at a record that the index has, or that cannot be trimmed. */
static struct repeat_result find_by_bytes(struct repeat_search *search,
                                          const struct writer_repeat *repeat,
                                          const struct log_excerpt *log)
{
    if (!search->is_lost) {
        return pass_recovered(search, repeat, log);
    }
    if (search->missed_count >= MISSED_COUNT_MAX) {
        return uncompared;
    }
    const uint64_t offset = indexed_offset(search, repeat);
    const struct thole_item *item = item_at(log, offset);
    if (offset != THOLE_NO_OFFSET && item == nullptr && offset >= log->start) {
        return needs(offset);
    }
    if (item != nullptr && is_equal(repeat, item)) {
        search->recovered_offset = offset;
    } else if (!may_be_trimmed(search, repeat)) {
        search->recovered_offset = search->trimmed_end;
    } else {
        return uncompared;
    }
    search->is_lost = false;
    return pass_recovered(search, repeat, log);
}

/* No record of the log has the number. It is recovered, trimmed, or was refused. Equal bytes would
 * not show that a condition has held, because two writers may have competed with the same ones. */
static struct repeat_result find_unnumbered(struct repeat_search *search,
                                            const struct writer_repeat *repeat,
                                            const struct log_excerpt *log)
{
    if (search->has_recovered && !search->has_numbered) {
        return repeat->has_condition ? uncompared : find_by_bytes(search, repeat, log);
    }
    return repeat->has_condition || search->lacks_numbered ? uncompared : missing(false);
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
        } else if (item == nullptr && search->numbered_offset >= log->start) {
            return needs(search->numbered_offset);
        } else if (item == nullptr) {
            search->numbered_offset = log->start;
            search->lacks_numbered = true;
        } else if (item->session != search->session) {
            search->numbered_offset++;
            search->has_recovered |= is_recovered(search, item);
        } else if (item->sequence > repeat->sequence) {
            search->numbered_sequence = item->sequence;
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
    search->has_condition |= repeat->has_condition;
    return repeat->offset != UINT64_MAX ? find_at_offset(search, repeat, log)
                                        : find_by_number(search, repeat, log);
}

struct repeat_result repeat_search_restored(struct repeat_search *search,
                                            const struct writer_repeat *first,
                                            const struct log_excerpt *log,
                                            uint64_t end)
{
    end = min_u64(end, log->end);
    for (; search->recovered_offset < end; search->recovered_offset++) {
        const struct thole_item *item = item_at(log, search->recovered_offset);
        if (item == nullptr) {
            return search->recovered_offset < log->start ? uncompared
                                                         : needs(search->recovered_offset);
        }
        if (is_equal(first, item)) {
            return compare(search, first, item);
        }
    }
    return missing(true);
}
