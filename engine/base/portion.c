/* portion.c: see portion.h. */
#include "engine/base/portion.h"

#include "engine/base/min_max.h"

#include <string.h>

/* A portion but the last takes at least this much of its batch. It may repeat the header of a
 * record, and lack the room for the next one. */
#define PORTION_TAKEN_BYTES_MIN                                                                    \
    (PORTION_BODY_BYTES_MAX - PORTION_SLICES_OFFSET - 2 * RECORD_HEADER_BYTES)

static_assert(ENTRY_BODY_OFFSET + PORTION_SLICES_OFFSET <= PAGE_BYTES - PAGE_MARK_BYTES,
              "the head of a portion lies in the first page");

/* ---- Validation ---- */

static bool points_are_valid(const struct portion *portion)
{
    const struct portion_point end = portion->end;
    bool is_whole = end.number == portion->count && end.skip == 0;
    return portion_point_is_before(portion->begin, end) && (portion->count == 0 || is_whole) &&
           end.number <= LARGE_BATCH_RECORDS_MAX && end.skip < LARGE_RECORD_BYTES_MAX &&
           portion->begin.skip < LARGE_RECORD_BYTES_MAX &&
           (portion->begin.skip | end.skip) % sizeof(uint64_t) == 0;
}

static bool fits_header(const struct portion *portion, const struct entry_header *header)
{
    if (header->is_joined != (portion->count == 0)) {
        return false;
    }
    if (portion_is_first(portion)) {
        return portion->first_position == header->position &&
               portion->first_offset == header->first_offset;
    }
    return portion->first_position < header->position &&
           portion->first_position % PAGE_BYTES == 0 &&
           portion->first_offset <= header->first_offset;
}

/* Whether the body from `cursor` to `end` has just the slices of these records of the batch. */
static bool
has_slices(const uint8_t *entry, uint32_t cursor, uint32_t end, struct record_run wanted)
{
    if (wanted.count == 0) {
        return cursor == end;
    }
    struct record_run run;
    return entry_run_check(entry, end, &cursor, &run) == nullptr && cursor == end &&
           run.count == wanted.count && run.first.kind == RECORD_APPEND &&
           run.first.session == wanted.first.session && run.first.sequence == wanted.first.sequence;
}

static bool slices_are_valid(const uint8_t *entry, const struct record_header *record)
{
    const struct portion *portion = portion_of(entry);
    /* The slices that end their records, and the one that does not. */
    struct record_run ending = {.first = *record,
                                .count = portion->end.number - portion->begin.number};
    struct record_run open = {.first = *record, .count = portion->end.skip > 0};
    ending.first.sequence += portion->begin.number;
    open.first.sequence += portion->end.number;
    uint32_t payload_bytes = portion->end.skip - (ending.count == 0 ? portion->begin.skip : 0);
    uint32_t open_bytes = open.count * record_body_bytes(payload_bytes);
    uint32_t end = RECORD_HEADER_BYTES + record->bytes;
    if (open_bytes > end - PORTION_SLICES_OFFSET) {
        return false;
    }
    uint32_t stated_bytes = 0;
    entry_body_read(entry, end - open_bytes, &stated_bytes, open.count * sizeof stated_bytes);
    return stated_bytes == payload_bytes &&
           has_slices(entry, PORTION_SLICES_OFFSET, end - open_bytes, ending) &&
           has_slices(entry, end - open_bytes, end, open);
}

[[gnu::noinline]] const char *portion_check(const uint8_t *entry, const struct record_run *record)
{
    if (record->payload_offset != RECORD_HEADER_BYTES) {
        return "portion not first in its entry";
    }
    const struct portion *portion = portion_of(entry);
    if (record->first.bytes < sizeof *portion || portion->reserved != 0 ||
        !points_are_valid(portion)) {
        return "portion head invalid";
    }
    if (!fits_header(portion, entry_header_of(entry))) {
        return "portion contradicts its entry";
    }
    return slices_are_valid(entry, &record->first) ? nullptr : "portion slices invalid";
}

/* ---- Cutting ---- */

static struct record_header next_header(const struct portion_cutter *cutter)
{
    return (struct record_header){.session = cutter->session,
                                  .sequence = cutter->first_sequence + cutter->portion.end.number};
}

/* Copy the whole, valid records that fit to `at` of the body. Returns their length. */
static uint32_t copy_records(struct portion_cutter *cutter, uint8_t *entry, uint32_t at)
{
    const uint8_t *from = cutter->records + cutter->done_bytes;
    uint32_t rest_bytes = cutter->bytes - cutter->done_bytes;
    uint32_t room = PORTION_BODY_BYTES_MAX - at;
    struct record_run run = {.first = next_header(cutter)};
    uint32_t bytes = record_run_extend(&run, from, min_u32(rest_bytes, room));
    entry_body_write(entry, at, from, bytes);
    cutter->done_bytes += bytes;
    cutter->portion.end.number += run.count;
    return bytes;
}

/* Read the header of the next record. Returns false if the record is invalid. */
static bool read_record(const struct portion_cutter *cutter, struct record_header *record)
{
    static const uint8_t zeros[sizeof(uint64_t)];
    const uint8_t *from = cutter->records + cutter->done_bytes;
    uint32_t rest_bytes = cutter->bytes - cutter->done_bytes;
    if (rest_bytes < sizeof *record) {
        return false;
    }
    memcpy(record, from, sizeof *record);
    struct record_header expected = next_header(cutter);
    expected.bytes = record->bytes;
    expected.continues = record->continues != 0;
    return memcmp(record, &expected, sizeof expected) == 0 && record->bytes <= rest_bytes &&
           record_body_bytes(record->bytes) <= rest_bytes &&
           memcmp(from + sizeof *record + record->bytes, zeros,
                  -(size_t)record->bytes % sizeof zeros) == 0;
}

/* Copy as much of the next record as fits. Returns the length of the slice; 0: it is invalid. */
static uint32_t copy_slice(struct portion_cutter *cutter, uint8_t *entry, uint32_t at)
{
    struct portion_point *end = &cutter->portion.end;
    struct record_header slice;
    if (!read_record(cutter, &slice)) {
        return 0;
    }
    const uint8_t *from = cutter->records + cutter->done_bytes + sizeof slice + end->skip;
    uint32_t room = PORTION_BODY_BYTES_MAX - at - RECORD_HEADER_BYTES;
    if (slice.bytes - end->skip > room) {
        slice.bytes = room;
        end->skip += room;
    } else {
        cutter->done_bytes += record_body_bytes(slice.bytes);
        slice.bytes -= end->skip;
        *end = (struct portion_point){.number = end->number + 1};
    }
    uint32_t bytes = record_body_bytes(slice.bytes);
    entry_body_write(entry, at, &slice, sizeof slice);
    entry_body_write(entry, at + RECORD_HEADER_BYTES, from, bytes - RECORD_HEADER_BYTES);
    return bytes;
}

uint32_t portion_cut(struct portion_cutter *cutter, uint8_t *entry)
{
    struct portion *portion = &cutter->portion;
    ASSERT(cutter->done_bytes < cutter->bytes);
    portion->begin = portion->end;
    uint32_t at = PORTION_SLICES_OFFSET;
    while (cutter->done_bytes < cutter->bytes &&
           at + RECORD_HEADER_BYTES < PORTION_BODY_BYTES_MAX) {
        uint32_t bytes = portion->end.skip == 0 ? copy_records(cutter, entry, at) : 0;
        bytes = bytes > 0 ? bytes : copy_slice(cutter, entry, at);
        if (bytes == 0) {
            return 0;
        }
        at += bytes;
    }
    bool is_last = cutter->done_bytes == cutter->bytes;
    if (is_last ? portion->end.number != cutter->count : portion->end.number >= cutter->count) {
        return 0;
    }
    portion->count = is_last ? cutter->count : 0;
    const struct record_header header = {.bytes = at - RECORD_HEADER_BYTES,
                                         .kind = RECORD_PORTION,
                                         .session = cutter->session,
                                         .sequence = cutter->first_sequence};
    entry_body_write(entry, 0, &header, sizeof header);
    entry_body_write(entry, sizeof header, portion, sizeof *portion);
    return at;
}

uint64_t portion_rest_bytes(const struct portion_cutter *cutter)
{
    uint64_t bytes = cutter->bytes - cutter->done_bytes - cutter->portion.end.skip;
    return (bytes + PORTION_TAKEN_BYTES_MIN - 1) / PORTION_TAKEN_BYTES_MIN * ENTRY_BYTES_MAX;
}

/* ---- Joining ---- */

static bool follows(const struct portion *portion, const struct portion *before)
{
    return before->count == 0 && portion->first_position == before->first_position &&
           portion->begin.number == before->end.number && portion->begin.skip == before->end.skip;
}

/* Add the slices of the entry. Returns false if they do not continue the batch, or exceed it. */
static bool join(struct record_scan *scan, const struct portion *portion)
{
    uint64_t term = entry_header_of(scan->entry)->term;
    if (portion_is_first(portion)) {
        scan->joined_bytes = 0; /* The batch before may have been abandoned. */
        scan->term = term;
    } else if (!follows(portion, &scan->portion) || term != scan->term) {
        return false;
    }
    uint32_t cursor = PORTION_SLICES_OFFSET;
    for (struct portion_point at = portion->begin; portion_point_is_before(at, portion->end);
         at = (struct portion_point){.number = at.number + 1}) {
        struct record_header record;
        uint32_t payload_offset;
        bool is_found = entry_record_next(scan->entry, &cursor, &record, &payload_offset);
        ASSERT(is_found);
        uint32_t bytes = record_body_bytes(at.skip + record.bytes);
        if (bytes > sizeof scan->joined - scan->joined_bytes) {
            return false;
        }
        uint8_t *to = scan->joined + scan->joined_bytes;
        entry_body_read(scan->entry, payload_offset, to + sizeof record + at.skip, record.bytes);
        record.bytes += at.skip;
        memcpy(to, &record, sizeof record);
        scan->joined_bytes += at.number < portion->end.number ? bytes : 0;
    }
    return true;
}

bool record_scan_enter(struct record_scan *scan, const uint8_t *entry)
{
    const struct portion *portion = portion_of(entry);
    scan->entry = entry;
    scan->cursor = 0;
    scan->left_count = entry_header_of(entry)->record_count;
    scan->joined_count = 0;
    scan->joined_at = 0;
    if (portion == nullptr) {
        return true;
    }
    scan->portion = join(scan, portion) ? *portion : (struct portion){0};
    scan->joined_count = scan->portion.count;
    scan->left_count -= portion->count - scan->joined_count;
    return scan->joined_count == portion->count;
}

const uint8_t *record_scan_next(struct record_scan *scan, struct record_header *record)
{
    if (scan->left_count == 0) {
        return nullptr;
    }
    scan->left_count--;
    if (scan->joined_count > 0) {
        const uint8_t *from = scan->joined + scan->joined_at;
        memcpy(record, from, sizeof *record);
        scan->joined_at += record_body_bytes(record->bytes);
        record->continues = --scan->joined_count > 0;
        return from + sizeof *record;
    }
    uint32_t payload_offset;
    bool is_found = entry_append_next(scan->entry, &scan->cursor, record, &payload_offset);
    ASSERT(is_found);
    entry_body_read(scan->entry, payload_offset, scan->payload, record->bytes);
    record->continues &= scan->left_count > 0; /* Any other batch ends with its entry. */
    return scan->payload;
}
