/* log.c: see log.h. */
#include "engine/log/log.h"

#include "engine/base/min_max.h"

#include <string.h>

/* `entries` holds at least this many, because it needs every entry that may be truncated, however
 * short they are. */
constexpr uint32_t ENTRIES_MIN = 4096;

static uint64_t stride_bytes_for(const struct log_disk *disk)
{
    uint64_t count = LOG_STRIDES_BASE + disk->segment_count * LOG_STRIDES_PER_SEGMENT;
    count = min_u64(count, LOG_STRIDES_MAX);
    uint64_t stride = ENTRY_BYTES_MAX;
    while (disk->ring_bytes / stride > count - 2) {
        stride *= 2;
    }
    return stride;
}

static uint64_t entry_count_for(uint64_t ring_bytes)
{
    uint64_t count = ring_bytes / PAGE_BYTES;
    return max_u64(count, ENTRIES_MIN);
}

uint64_t log_memory_bytes(uint64_t ring_bytes)
{
    ASSERT(ring_bytes >= LOG_MEMORY_MIN);
    ASSERT((ring_bytes & (ring_bytes - 1)) == 0);
    return ring_bytes + ENTRY_BYTES_MAX + entry_count_for(ring_bytes) * sizeof(struct log_entry) +
           LOG_STRIDES_MAX * sizeof(struct log_cursor) + 3ull * PAGE_BYTES;
}

void log_init(struct log *log, struct mem *mem, uint64_t ring_bytes)
{
    ASSERT(ring_bytes >= LOG_MEMORY_MIN);
    ASSERT((ring_bytes & (ring_bytes - 1)) == 0);
    *log = (struct log){.ring_bytes = ring_bytes, .entry_mask = entry_count_for(ring_bytes) - 1};
    log->ring = mem_alloc(mem, "log slots", 1, ring_bytes + ENTRY_BYTES_MAX, PAGE_BYTES);
    log->entries = mem_alloc(mem, "log entries", log->entry_mask + 1, sizeof(struct log_entry), 64);
    log->strides = mem_alloc(mem, "log index", LOG_STRIDES_MAX, sizeof(struct log_cursor), 64);
}

/* Rows below the start never count, so only those from a new start on must go. A large index has
 * megabytes, and a snapshot usually lies above all of them. */
static void clear_index_from(struct log *log, uint64_t position)
{
    uint64_t first = position / log->stride_bytes;
    uint64_t end = log->end_position / log->stride_bytes + 1;
    for (uint64_t stride = first; stride < end && stride < first + log->stride_count; stride++) {
        log->strides[stride % log->stride_count] = (struct log_cursor){0};
    }
}

void log_begin(struct log *log, const struct log_start *start, struct log_disk disk)
{
    ASSERT(start->position % PAGE_BYTES == 0);
    uint64_t stride_bytes = stride_bytes_for(&disk);
    uint64_t stride_count = disk.ring_bytes / stride_bytes + 2;
    ASSERT(stride_count <= LOG_STRIDES_MAX);
    if (stride_bytes == log->stride_bytes && stride_count == log->stride_count) {
        clear_index_from(log, start->position);
    } else {
        memset(log->strides, 0, stride_count * sizeof *log->strides);
    }
    log->stride_bytes = stride_bytes;
    log->stride_count = stride_count;
    log->start = *start;
    log->last = start->last;
    log->end_position = start->position;
    log->next_offset = start->offset;
    log->last_time_ns = 0;
    log->last_wall_ns = 0;
    log->trimmed_wall_ns = UINT64_MAX;
    log->known_index = start->last.index + 1;
    log->resident_position = start->position;
}

uint8_t *log_slot(const struct log *log, uint64_t position)
{
    ASSERT(position % PAGE_BYTES == 0);
    return log->ring + (position & (log->ring_bytes - 1));
}

uint8_t *log_reserve(struct log *log, uint64_t position, uint32_t bytes, uint64_t durable_position)
{
    ASSERT(bytes <= ENTRY_BYTES_MAX);
    ASSERT(position >= log->end_position);
    uint64_t end = position + bytes;
    if (end > durable_position + log->ring_bytes) {
        return nullptr;
    }
    if (end > log->ring_bytes && log->resident_position < end - log->ring_bytes) {
        log->resident_position = end - log->ring_bytes;
    }
    return log_slot(log, position);
}

/* A stride is a power of two, and a division takes up to 90 cycles. */
static uint64_t stride_of(const struct log *log, uint64_t position)
{
    static_assert((ENTRY_BYTES_MAX & (ENTRY_BYTES_MAX - 1)) == 0, "the shortest stride is one");
    return position >> __builtin_ctzll(log->stride_bytes);
}

static void index_entry(struct log *log, const struct entry_header *header)
{
    uint64_t stride = stride_of(log, header->position);
    struct log_cursor *cursor = &log->strides[stride % log->stride_count];
    if (cursor->index != 0 && stride_of(log, cursor->position) == stride &&
        cursor->position <= header->position) {
        return;
    }
    *cursor = (struct log_cursor){.position = header->position,
                                  .index = header->index,
                                  .first_offset = header->first_offset,
                                  .time_ns = header->time_ns};
}

void log_append(struct log *log, const struct entry_header *header, bool resident)
{
    ASSERT(header->index == log->last.index + 1);
    ASSERT(header->position == log->end_position);
    ASSERT(header->first_offset == log->next_offset);
    ASSERT(header->previous_term == log->last.term);
    ASSERT(header->pages >= 1);
    log->entries[header->index & log->entry_mask] = (struct log_entry){
        .term = header->term,
        .position = header->position,
        .first_offset = header->first_offset,
        .time_ns = header->time_ns,
        .body_bytes = header->body_bytes,
        .record_count = header->record_count,
        .header_crc = header->crc,
        .pages = header->pages,
        .kind = header->kind,
    };
    index_entry(log, header);
    log->last = (struct entry_id){.term = header->term, .index = header->index};
    log->end_position += (uint64_t)header->pages * PAGE_BYTES;
    log->next_offset += header->record_count;
    log->last_time_ns = header->leader_time_ns;
    log->last_wall_ns = header->time_ns;
    if (!resident) {
        log->resident_position = log->end_position;
    }
    if (header->index - log->known_index > log->entry_mask) {
        log->known_index = header->index - log->entry_mask;
    }
}

void log_skip_to(struct log *log, const struct entry_header *header)
{
    ASSERT(log->end_position == log->start.position);
    log->last = (struct entry_id){.term = header->previous_term, .index = header->index - 1};
    log->end_position = header->position;
    log->next_offset = header->first_offset;
    log->known_index = header->index;
    log_append(log, header, false);
}

void log_truncate(struct log *log, const struct log_end *end)
{
    ASSERT(end->last.index <= log->last.index);
    ASSERT(end->position <= log->end_position);
    ASSERT(end->position >= log->start.position);
    /* Remove index entries at or above the truncation. */
    uint64_t first = end->position / log->stride_bytes;
    uint64_t last = log->end_position / log->stride_bytes;
    for (uint64_t stride = first; stride <= last; stride++) {
        struct log_cursor *cursor = &log->strides[stride % log->stride_count];
        if (cursor->index > end->last.index) {
            *cursor = (struct log_cursor){0};
        }
    }
    log->last = end->last;
    log->end_position = end->position;
    log->next_offset = end->next_offset;
    if (log->known_index > end->last.index + 1) {
        log->known_index = end->last.index + 1;
    }
    if (log->resident_position > end->position) {
        log->resident_position = end->position;
    }
}

void log_trim(struct log *log, const struct log_start *start)
{
    ASSERT(start->position >= log->start.position);
    ASSERT(start->position <= log->end_position);
    if (start->offset > log->start.offset) {
        const struct log_entry *last = log_entry(log, log_index_of_offset(log, start->offset - 1));
        log->trimmed_wall_ns = last != nullptr ? last->time_ns : UINT64_MAX;
    }
    log->start = *start;
    if (log->known_index <= start->last.index) {
        log->known_index = start->last.index + 1;
    }
}

const struct log_entry *log_entry(const struct log *log, uint64_t index)
{
    if (index < log->known_index || index > log->last.index) {
        return nullptr;
    }
    return &log->entries[index & log->entry_mask];
}

const uint8_t *log_bytes(const struct log *log, uint64_t index)
{
    const struct log_entry *entry = log_entry(log, index);
    if (entry == nullptr || entry->position < log->resident_position) {
        return nullptr;
    }
    return log_slot(log, entry->position);
}

bool log_end_at(const struct log *log, uint64_t index, struct log_end *end)
{
    if (index == log->last.index) {
        *end = (struct log_end){
            .last = log->last, .position = log->end_position, .next_offset = log->next_offset};
        return true;
    }
    if (index == log->start.last.index) {
        *end = (struct log_end){.last = log->start.last,
                                .position = log->start.position,
                                .next_offset = log->start.offset};
        return true;
    }
    const struct log_entry *entry = log_entry(log, index);
    if (entry == nullptr) {
        return false;
    }
    *end = (struct log_end){.last = {.term = entry->term, .index = index},
                            .position = entry->position + log_entry_bytes(entry),
                            .next_offset = entry->first_offset + entry->record_count};
    return true;
}

static struct log_cursor start_cursor(const struct log *log)
{
    return (struct log_cursor){.position = log->start.position,
                               .index = log->start.last.index + 1,
                               .first_offset = log->start.offset};
}

/* The first entry in the log that begins in this stride, or nullptr if there is none. */
static const struct log_cursor *stride_cursor(const struct log *log, uint64_t stride)
{
    const struct log_cursor *cursor = &log->strides[stride % log->stride_count];
    bool is_valid = cursor->index != 0 && cursor->position / log->stride_bytes == stride &&
                    cursor->position >= log->start.position;
    return is_valid ? cursor : nullptr;
}

enum cursor_key { BY_INDEX, BY_OFFSET, BY_TIME };

/* The last indexed entry whose key is at or below `key`. An entry begins in every stride between
 * start and end, because no entry is longer than a stride. Only the first stride may have none,
 * because its entries may be trimmed. */
static struct log_cursor find_cursor(const struct log *log, uint64_t key, enum cursor_key by)
{
    struct log_cursor found = start_cursor(log);
    uint64_t low = log->start.position / log->stride_bytes;
    uint64_t high = log->end_position / log->stride_bytes;
    while (low <= high) {
        uint64_t middle = low + (high - low) / 2;
        const struct log_cursor *cursor = stride_cursor(log, middle);
        uint64_t found_key = cursor == nullptr ? UINT64_MAX
                             : by == BY_TIME   ? cursor->time_ns
                             : by == BY_OFFSET ? cursor->first_offset
                                               : cursor->index;
        if (cursor == nullptr && middle == log->start.position / log->stride_bytes) {
            found_key = 0;
        }
        if (found_key <= key) {
            found = cursor == nullptr ? found : *cursor;
            low = middle + 1;
        } else if (middle == 0) {
            break;
        } else {
            high = middle - 1;
        }
    }
    return found;
}

struct log_cursor log_find_index(const struct log *log, uint64_t index)
{
    return find_cursor(log, index, BY_INDEX);
}

struct log_cursor log_find_offset(const struct log *log, uint64_t offset)
{
    return find_cursor(log, offset, BY_OFFSET);
}

struct log_cursor log_find_time(const struct log *log, uint64_t time_ns)
{
    ASSERT(time_ns <= TIME_NS_MAX);
    return find_cursor(log, time_ns, BY_TIME);
}

struct log_cursor log_find_position(const struct log *log, uint64_t position)
{
    ASSERT(position >= log->start.position);
    uint64_t low = log->start.position / log->stride_bytes;
    for (uint64_t stride = position / log->stride_bytes; stride >= low; stride--) {
        const struct log_cursor *cursor = stride_cursor(log, stride);
        if (cursor != nullptr && cursor->position <= position) {
            return *cursor;
        }
        if (stride == 0) {
            break;
        }
    }
    return start_cursor(log);
}

bool log_next_cursor(const struct log *log, uint64_t position, struct log_cursor *cursor)
{
    uint64_t high = log->end_position / log->stride_bytes;
    for (uint64_t stride = position / log->stride_bytes + 1; stride <= high; stride++) {
        const struct log_cursor *found = stride_cursor(log, stride);
        if (found != nullptr) {
            *cursor = *found;
            return true;
        }
    }
    return false;
}

uint64_t log_index_of_offset(const struct log *log, uint64_t offset)
{
    uint64_t low = log->known_index;
    uint64_t high = log->last.index;
    if (offset >= log->next_offset || low > high ||
        offset < log->entries[low & log->entry_mask].first_offset) {
        return 0;
    }
    /* Find the last entry whose first offset is at or below `offset`. It has records: an entry
     * without records has the same first offset as the entry that follows. */
    while (low < high) {
        uint64_t middle = low + (high - low + 1) / 2;
        if (log->entries[middle & log->entry_mask].first_offset <= offset) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    const struct log_entry *entry = &log->entries[low & log->entry_mask];
    ASSERT(entry->record_count > 0);
    return low;
}
