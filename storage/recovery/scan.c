/* scan.c: reads entries in order and checks them; judges single pages. */
#include "storage/recovery/scan.h"

#include "engine/base/min_max.h"

#include <string.h>

struct scan_log scan_log_from(struct disk *disk, const struct recovery *found)
{
    struct scan_log log = {
        .disk = disk,
        .cluster = found->cluster,
        .store = found->store,
        .epoch = found->epoch,
        .truncate_position = found->truncate_position,
        .limit = found->start.position + found->ring_bytes,
        .chunk_bytes = RECOVER_BUFFER_BYTES,
    };
    bool valid =
        geometry_init(&log.geometry, found->ring_bytes, found->segment_bytes, found->window_bytes);
    ASSERT(valid); /* superblock_load() has checked it. */
    return log;
}

void scan_init(struct scan *scan,
               const struct scan_log *log,
               uint8_t *buffer,
               uint64_t position,
               struct entry_id last)
{
    ASSERT(log->chunk_bytes >= ENTRY_BYTES_MAX);
    ASSERT(log->chunk_bytes <= RECOVER_BUFFER_BYTES);
    ASSERT(log->chunk_bytes % PAGE_BYTES == 0);
    ASSERT(position % PAGE_BYTES == 0);
    *scan = (struct scan){.log = *log, .buffer = buffer, .position = position, .last = last};
}

/* Read one part of the ring. After an error, smaller and smaller reads find the unreadable page. */
static void part_read(struct scan *scan, const struct ring_part *part, uint8_t *buffer)
{
    uint32_t at = 0;
    uint32_t step_bytes = part->bytes;
    while (at < part->bytes) {
        uint32_t left_bytes = part->bytes - at;
        uint32_t bytes = min_u32(step_bytes, left_bytes);
        if (disk_read(scan->log.disk, part->offset + at, bytes, buffer + at) == 0) {
            at += bytes;
        } else if (bytes > PAGE_BYTES) {
            step_bytes = bytes / PAGE_BYTES / 2 * PAGE_BYTES;
        } else {
            memset(buffer + at, UNREADABLE_BYTE, PAGE_BYTES);
            scan->unreadable_pages++;
            at += PAGE_BYTES;
            step_bytes = part->bytes;
        }
        ASSERT(step_bytes >= PAGE_BYTES);
    }
}

const uint8_t *scan_pages(struct scan *scan, uint64_t position, uint32_t bytes)
{
    const struct scan_log *log = &scan->log;
    ASSERT(bytes <= ENTRY_BYTES_MAX);
    ASSERT(position + bytes <= log->limit);
    if (position < scan->buffer_position ||
        position + bytes > scan->buffer_position + scan->buffer_bytes) {
        uint64_t left_bytes = log->limit - position;
        uint32_t chunk_bytes =
            log->chunk_bytes < left_bytes ? log->chunk_bytes : (uint32_t)left_bytes;
        if (chunk_bytes > log->geometry.ring_bytes) {
            chunk_bytes = (uint32_t)log->geometry.ring_bytes;
        }
        struct ring_part parts[2];
        uint32_t part_count = ring_split(&log->geometry, position, chunk_bytes, parts);
        uint8_t *to = scan->buffer;
        for (uint32_t i = 0; i < part_count; i++) {
            part_read(scan, &parts[i], to);
            to += parts[i].bytes;
        }
        scan->buffer_position = position;
        scan->buffer_bytes = chunk_bytes;
    }
    ASSERT(position + bytes <= scan->buffer_position + scan->buffer_bytes);
    return scan->buffer + (position - scan->buffer_position);
}

const uint8_t *scan_single_page(struct scan *scan, uint64_t position)
{
    ASSERT(position < scan->log.limit);
    const struct ring_part part = {ring_page_offset(&scan->log.geometry, position), PAGE_BYTES};
    part_read(scan, &part, scan->buffer);
    scan->buffer_position = position;
    scan->buffer_bytes = PAGE_BYTES;
    return scan->buffer;
}

/* Check both headers of an entry's first page. Returns nullptr, or what is wrong. */
static const char *headers_check(const struct scan_log *log, uint64_t position, const uint8_t *page)
{
    struct node_header node;
    memcpy(&node, page, sizeof node);
    const char *why = node_header_check(&node, log->store);
    if (why != nullptr) {
        return why;
    }
    if (node.position != position) {
        return "node header of another position";
    }
    if (node.epoch > log->epoch) {
        return "node header of an epoch that the superblock does not know";
    }
    if (node.durable_position > position) {
        return "node header states that later positions were durable";
    }
    struct entry_header header;
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    why = entry_header_check(&header, log->cluster);
    if (why != nullptr) {
        return why;
    }
    if (header.position != position) {
        return "entry header of another position";
    }
    return (uint32_t)header.term == page_mark_of(page).term_low ? nullptr : "mark of another term";
}

/* Why a page's mark is wrong. Its CRC begins with the cluster id, so an entry of another cluster
 * has valid headers and a wrong mark. */
static const char *mark_error(const struct scan_log *log, const uint8_t *page)
{
    if (page_is_all(page, UNREADABLE_BYTE)) {
        return "the disk cannot read it";
    }
    struct entry_header header;
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    bool foreign = header.cluster != log->cluster &&
                   entry_header_check(&header, header.cluster) == nullptr &&
                   page_mark_valid(page, header.cluster, true);
    return foreign ? "page of another cluster" : "page mark wrong";
}

struct scan_page scan_page_judge(const struct scan_log *log, uint64_t position, const uint8_t *page)
{
    ASSERT(position % PAGE_BYTES == 0);
    if (page_is_all(page, 0)) {
        return (struct scan_page){.state = PAGE_ABSENT, .why = "never written"};
    }
    struct page_mark mark = page_mark_of(page);
    uint32_t number = (uint32_t)(mark.position % PAGE_BYTES);
    uint64_t marked = mark.position - number;
    bool first = number == 0;
    if (number >= ENTRY_PAGES_MAX || !page_mark_valid(page, log->cluster, first)) {
        /* The headers count only if the mark names this page as a first one. Client data can look
         * like headers, but cannot reach the mark. */
        bool head = mark.position == position && headers_check(log, position, page) == nullptr;
        return (struct scan_page){
            .state = PAGE_BAD, .begins_entry = head, .why = mark_error(log, page)};
    }
    const char *why = first ? headers_check(log, marked, page) : nullptr;
    if (why != nullptr) {
        return (struct scan_page){.state = PAGE_BAD, .why = why};
    }
    if (marked == position) {
        return (struct scan_page){.state = PAGE_VALID, .begins_entry = first};
    }
    if (marked < position && (position - marked) % log->geometry.ring_bytes == 0) {
        return (struct scan_page){.state = PAGE_ABSENT, .why = "page of an earlier generation"};
    }
    return (struct scan_page){.state = PAGE_BAD, .why = "page of another position (misplaced)"};
}

static enum scan_result scan_stop(struct scan *scan, enum scan_result result, const char *why)
{
    scan->why = why;
    return result;
}

/* An entry with valid headers failed its check. Find the page that is the reason; if there is none,
 * the entry's content contradicts itself. */
static enum scan_result entry_fail(struct scan *scan, const uint8_t *entry, const char *why)
{
    const struct entry_header *header = entry_header_of(entry);
    for (uint32_t number = 0; number < header->pages; number++) {
        const uint8_t *page = entry + number * PAGE_BYTES;
        if (entry_page_valid(page, number, header)) {
            continue;
        }
        uint64_t at = scan->position + (uint64_t)number * PAGE_BYTES;
        struct scan_page judged = scan_page_judge(&scan->log, at, page);
        if (judged.state == PAGE_BAD) {
            return scan_stop(scan, SCAN_BAD, judged.why);
        }
        return scan_stop(scan, SCAN_END, "a page of the entry was not written");
    }
    scan->broken = true;
    return scan_stop(scan, SCAN_BAD, why);
}

static enum scan_result scan_try(struct scan *scan, const uint8_t **entry)
{
    const struct scan_log *log = &scan->log;
    scan->broken = false;
    if (scan->position + PAGE_BYTES > log->limit) {
        return scan_stop(scan, SCAN_END, "the ring is full");
    }
    const uint8_t *page = scan_pages(scan, scan->position, PAGE_BYTES);
    struct scan_page judged = scan_page_judge(log, scan->position, page);
    if (judged.state == PAGE_BAD) {
        return scan_stop(scan, SCAN_BAD, judged.why);
    }
    if (!judged.begins_entry) {
        return scan_stop(scan, SCAN_END, "nothing was written");
    }
    struct node_header node;
    memcpy(&node, page, sizeof node);
    if (!scan_epoch_counts(log, node.epoch, scan->position)) {
        return scan_stop(scan, SCAN_END, "the entry was truncated");
    }
    struct entry_header header;
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    if (header.index != scan->last.index + 1 || header.previous_term != scan->last.term) {
        return scan_stop(scan, SCAN_END, "the entry does not follow the one before it");
    }
    uint32_t bytes = header.pages * PAGE_BYTES;
    if (scan->position + bytes > log->limit) {
        return scan_stop(scan, SCAN_END, "the entry does not fit the ring");
    }
    const uint8_t *found = scan_pages(scan, scan->position, bytes);
    if (memcmp(found + NODE_HEADER_BYTES, &header, sizeof header) != 0) {
        return scan_stop(scan, SCAN_END, "the entry was overwritten between two reads");
    }
    const char *why = entry_check(found, log->cluster);
    if (why != nullptr) {
        return entry_fail(scan, found, why);
    }
    scan->position += bytes;
    scan->last = (struct entry_id){.term = header.term, .index = header.index};
    *entry = found;
    return SCAN_ENTRY;
}

enum scan_result scan_next(struct scan *scan, const uint8_t **entry)
{
    bool stale = scan->buffer_bytes > 0;
    enum scan_result result = scan_try(scan, entry);
    bool live = scan->log.epoch == UINT64_MAX;
    if (result == SCAN_ENTRY || !live) {
        return result;
    }
    scan->buffer_bytes = 0; /* The log may have grown since the buffer was read. */
    if (stale) {
        result = scan_try(scan, entry);
        scan->buffer_bytes = result == SCAN_ENTRY ? scan->buffer_bytes : 0;
    }
    return result;
}

bool scan_page_is_intact(const struct scan_log *log,
                         uint64_t position,
                         const uint8_t *here,
                         const uint8_t *page)
{
    struct scan_page judged = scan_page_judge(log, position, here);
    uint32_t from = judged.begins_entry ? NODE_HEADER_BYTES : 0;
    if (judged.state != PAGE_VALID || memcmp(here + from, page + from, PAGE_BYTES - from) != 0) {
        return false;
    }
    struct node_header node;
    memcpy(&node, here, sizeof node);
    return !judged.begins_entry || scan_epoch_counts(log, node.epoch, position);
}
