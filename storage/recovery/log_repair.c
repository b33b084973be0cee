/* log_repair.c: finds the missing entries, from the lowest hole to the highest, and in each hole
 * from the top down. */
#include "storage/recovery/log_repair.h"

#include "engine/base/min_max.h"
#include "storage/layout/superblock.h"

#include <errno.h>
#include <string.h>

/* Raise the incarnation alone, not the epoch. So this start drops frames that peers sent to an
 * earlier one. */
static int incarnation_raise(struct log_repair *repair, struct fault *fault)
{
    struct superblock_set set;
    int result = superblock_load(repair->disk, repair->buffer, &set, fault);
    if (result == 0) {
        result = superblock_repair(repair->disk, repair->buffer, &set, fault);
    }
    if (result != 0) {
        return result;
    }
    struct superblock next = set.newest;
    next.sequence++;
    next.incarnation++;
    repair->incarnation = next.incarnation;
    return superblock_store(repair->disk, repair->buffer, &next, fault);
}

int log_repair_begin(struct log_repair *repair,
                     const struct log_repair_config *config,
                     struct fault *fault)
{
    ASSERT(config->buffer != nullptr);
    *repair = (struct log_repair){
        .disk = config->disk,
        .cluster = config->cluster,
        .node = config->node,
        .buffer = config->buffer,
        .checkpoint_buffer = config->checkpoint_buffer,
    };
    int result = incarnation_raise(repair, fault);
    return result == 0 ? log_repair_recover(repair, fault) : result;
}

static void want_entry(struct log_repair *repair, struct entry_id id, uint64_t end_position)
{
    ASSERT(id.index > repair->found.start.last.index);
    ASSERT(id.term > 0);
    repair->state = LOG_REPAIR_WANTS;
    repair->want = (struct wanted_entry){.id = id, .end_position = end_position};
}

/* If an entry that counts begins on this page, want the entry that is missing according to its
 * headers: the predecessor that they name or, at the end of the prefix, the entry itself, which is
 * not whole. False: no entry is. */
static bool headers_show_missing(struct log_repair *repair, uint64_t position, const uint8_t *page)
{
    const struct recovery *found = &repair->found;
    struct scan_page judged = scan_page_judge(&repair->scan.log, position, page);
    bool whole = judged.state == PAGE_VALID;
    if (!judged.begins_entry ||
        !recover_entry_counts(found, &repair->scan.log, position, page, whole)) {
        return false;
    }
    struct entry_header header;
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    struct entry_id below = {.term = header.previous_term, .index = header.index - 1};
    if (below.index > found->last.index) {
        want_entry(repair, below, position);
        return true;
    }
    ASSERT(below.index == found->last.index);
    if (entry_id_compare(below, found->last) != 0) {
        if (found->mismatch_index != below.index || below.index <= found->start.last.index) {
            return false;
        }
        want_entry(repair, below, position);
        return true;
    }
    if (position != found->end_position) {
        /* It follows the prefix but lies elsewhere: a leftover of an earlier write. */
        return false;
    }
    struct entry_id itself = {.term = header.term, .index = header.index};
    want_entry(repair, itself, position + (uint64_t)header.pages * PAGE_BYTES);
    return true;
}

/* `last` is the last entry below `position` according to the truncation or a watermark page. Want
 * it if it is missing and lower than the entry in `want`. */
static bool
evidence_shows_missing(struct log_repair *repair, uint64_t position, struct entry_id last)
{
    const struct recovery *found = &repair->found;
    if (position <= found->start.position || last.index <= found->start.last.index) {
        return false;
    }
    bool lower = repair->state != LOG_REPAIR_WANTS || position < repair->want.end_position;
    bool missing = last.index > found->last.index || last.index == found->mismatch_index;
    if (!missing || !lower) {
        return false;
    }
    want_entry(repair, last, position);
    return true;
}

/* Find the lowest missing entry above the prefix. */
static void missing_find(struct log_repair *repair)
{
    const struct recovery *found = &repair->found;
    uint64_t limit = repair->scan.log.limit;
    limit = min_u64(found->window_end, limit);
    repair->state = LOG_REPAIR_LOST;
    for (uint64_t at = found->end_position; at < limit; at += PAGE_BYTES) {
        if (headers_show_missing(repair, at, scan_pages(&repair->scan, at, PAGE_BYTES))) {
            break;
        }
    }
    (void)evidence_shows_missing(repair, found->watermark_position, found->watermark_last);
    (void)evidence_shows_missing(repair, found->truncate_position, found->truncate_last);
}

int log_repair_recover(struct log_repair *repair, struct fault *fault)
{
    const struct recover_config expected = {
        .cluster = repair->cluster,
        .node = repair->node,
        .buffer = repair->buffer,
        .checkpoint_buffer = repair->checkpoint_buffer,
    };
    int result = recover(repair->disk, &expected, &repair->found, fault);
    if (result != 0) {
        return result;
    }
    if (recover_is_whole(&repair->found)) {
        repair->state = LOG_REPAIR_WHOLE;
        return 0;
    }
    struct scan_log log = scan_log_from(repair->disk, &repair->found);
    log.chunk_bytes = ENTRY_BYTES_MAX; /* Holes are far apart, so reading ahead would be wasted. */
    scan_init(&repair->scan, &log, repair->buffer, repair->found.end_position, repair->found.last);
    repair->state = LOG_REPAIR_LOST;
    if (!repair->found.beyond_repair) {
        missing_find(repair);
    }
    return 0;
}

/* Whether some of the damage that the last recovery found is left. If none is, a hole may be an
 * interrupted write, which no node has. */
static bool damage_remains(struct log_repair *repair)
{
    const struct recovery *found = &repair->found;
    if (found->kind == RECOVER_DAMAGED) {
        return found->mismatch_index != 0 || found->end_position < found->durable_position;
    }
    repair->scan.buffer_bytes = 0; /* The disk has newer bytes. */
    for (uint64_t at = found->end_position; at < found->suspect_end; at += PAGE_BYTES) {
        const uint8_t *page = scan_pages(&repair->scan, at, PAGE_BYTES);
        if (scan_page_judge(&repair->scan.log, at, page).state == PAGE_BAD) {
            return true;
        }
    }
    return false;
}

/* Extend the prefix over the restored entries, and find the next hole. When the damage is gone,
 * only a recovery can judge the log. */
static int prefix_extend(struct log_repair *repair, struct fault *fault)
{
    struct recovery *found = &repair->found;
    const uint8_t *entry = nullptr;
    if (found->mismatch_index != 0) {
        /* The restored entry lies within the prefix. */
        return log_repair_recover(repair, fault);
    }
    repair->scan.buffer_bytes = 0; /* The disk has newer bytes. */
    uint64_t from = repair->scan.position;
    while (scan_next(&repair->scan, &entry) == SCAN_ENTRY) {
        found->end_position = repair->scan.position;
        found->last = repair->scan.last;
        found->entry_count++;
        /* Read more at a time the longer the intact part is. */
        uint32_t *chunk_bytes = &repair->scan.log.chunk_bytes;
        bool far = repair->scan.position - from > *chunk_bytes;
        *chunk_bytes = far && *chunk_bytes < RECOVER_BUFFER_BYTES ? 2 * *chunk_bytes : *chunk_bytes;
    }
    repair->scan.log.chunk_bytes = ENTRY_BYTES_MAX;
    repair->scan.buffer_bytes = 0;
    missing_find(repair);
    bool continues = repair->state == LOG_REPAIR_WANTS && damage_remains(repair);
    int unavailable = disk_check(repair->disk, fault);
    return unavailable != 0 || continues ? unavailable : log_repair_recover(repair, fault);
}

/* Add this node's header. Its durable position is at most the one that recovery has proven: a
 * restored entry must not become evidence that more was durable. */
static void node_header_add(const struct log_repair *repair, uint8_t *entry, uint64_t position)
{
    uint64_t durable = repair->found.durable_position;
    const struct node_header node = {
        .node = repair->found.node,
        .store = repair->found.store,
        .epoch = repair->found.epoch,
        .durable_position = min_u64(durable, position),
        .position = position,
    };
    node_header_seal(entry, &node);
}

/* Write the pages of the entry that are not intact on disk. Returns how many, or the errno. */
static int pages_write(struct log_repair *repair, uint8_t *entry, struct fault *fault)
{
    const struct entry_header *header = entry_header_of(entry);
    int written = 0;
    for (uint32_t i = 0; i < header->pages; i++) {
        uint64_t position = header->position + (uint64_t)i * PAGE_BYTES;
        uint8_t *page = entry + (uint64_t)i * PAGE_BYTES;
        const uint8_t *here = scan_pages(&repair->scan, position, PAGE_BYTES);
        if (scan_page_is_intact(&repair->scan.log, position, here, page)) {
            continue;
        }
        uint64_t offset = ring_page_offset(&repair->scan.log.geometry, position);
        int result = disk_write(repair->disk, offset, PAGE_BYTES, page);
        if (result != 0) {
            disk_fault(repair->disk, "an entry could not be written in its place", result, fault);
            return result;
        }
        written++;
    }
    return written;
}

/* Read an entry of this log into the buffer of the scan. nullptr: it is not there, or not intact.
 */
static const uint8_t *entry_read(struct log_repair *repair, const struct wanted_entry *wanted)
{
    const struct scan_log *log = &repair->scan.log;
    uint64_t start = repair->found.start.position;
    if (wanted->end_position <= start || wanted->end_position > log->limit ||
        wanted->end_position % PAGE_BYTES != 0) {
        return nullptr;
    }
    uint64_t kept = wanted->end_position - start;
    uint32_t bytes = kept < ENTRY_BYTES_MAX ? (uint32_t)kept : ENTRY_BYTES_MAX;
    repair->scan.buffer_bytes = 0;
    const uint8_t *read = scan_pages(&repair->scan, wanted->end_position - bytes, bytes);
    return log_repair_find(wanted, repair->cluster, read, bytes);
}

static bool is_wanted(const struct log_repair *repair, const struct entry_header *header)
{
    uint64_t end = header->position + (uint64_t)header->pages * PAGE_BYTES;
    return header->term == repair->want.id.term && header->index == repair->want.id.index &&
           end == repair->want.end_position && header->position >= repair->found.start.position &&
           end <= repair->scan.log.limit;
}

int log_repair_write(struct log_repair *repair, uint8_t *entry, struct fault *fault)
{
    const struct entry_header *header = entry_header_of(entry);
    if (repair->state != LOG_REPAIR_WANTS || !is_wanted(repair, header)) {
        return -EINVAL;
    }
    ASSERT(entry_check(entry, repair->cluster) == nullptr);
    const struct wanted_entry wanted = repair->want;
    const struct recovery *found = &repair->found;
    node_header_add(repair, entry, header->position);
    repair->scan.buffer_bytes = 0;
    int written = pages_write(repair, entry, fault);
    if (written < 0) {
        return written;
    }
    repair->entries_restored += written > 0;
    repair->pages_written += (uint64_t)written;
    struct entry_id below = {.term = header->previous_term, .index = header->index - 1};
    bool first = below.index <= found->start.last.index;
    /* The entry has replaced what a lost write left in the prefix, so `found` is outdated. */
    bool in_prefix = header->position < found->end_position;
    bool joins =
        in_prefix
            ? entry_read(repair, &(struct wanted_entry){below, header->position}) != nullptr
            : entry_id_compare(below, found->last) == 0 && header->position == found->end_position;
    if (written > 0 && !first && !joins && damage_remains(repair)) {
        want_entry(repair, below, header->position);
        return 0;
    }
    int result = in_prefix ? log_repair_recover(repair, fault) : prefix_extend(repair, fault);
    if (result == 0 && written == 0 && repair->state == LOG_REPAIR_WANTS &&
        entry_id_compare(wanted.id, repair->want.id) == 0) {
        /* All pages of the entry are intact, and recovery still does not accept it. */
        repair->state = LOG_REPAIR_LOST;
    }
    return result;
}

void log_repair_give_up(struct log_repair *repair)
{
    ASSERT(repair->state == LOG_REPAIR_WANTS);
    repair->state = LOG_REPAIR_LOST;
}

const uint8_t *log_repair_find(const struct wanted_entry *wanted,
                               uint64_t cluster,
                               const uint8_t *bytes,
                               uint32_t count)
{
    ASSERT(count >= PAGE_BYTES);
    ASSERT(count % PAGE_BYTES == 0);
    struct page_mark mark = page_mark_of(bytes + count - PAGE_BYTES);
    uint32_t entry_bytes = ((uint32_t)(mark.position % PAGE_BYTES) + 1) * PAGE_BYTES;
    if (entry_bytes > ENTRY_BYTES_MAX || entry_bytes > count) {
        return nullptr;
    }
    const uint8_t *entry = bytes + count - entry_bytes;
    const struct entry_header *header = entry_header_of(entry);
    bool named = entry_header_check(header, cluster) == nullptr &&
                 header->pages * PAGE_BYTES == entry_bytes && header->term == wanted->id.term &&
                 header->index == wanted->id.index &&
                 header->position + entry_bytes == wanted->end_position;
    return named && entry_check(entry, cluster) == nullptr ? entry : nullptr;
}

bool log_repair_read(struct log_repair *repair, const struct wanted_entry *wanted, uint8_t *entry)
{
    const uint8_t *found = entry_read(repair, wanted);
    if (found == nullptr) {
        return false;
    }
    memcpy(entry, found, (size_t)entry_header_of(found)->pages * PAGE_BYTES);
    return true;
}
