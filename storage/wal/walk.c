/* walk.c: see walk.h. */
#include "storage/wal/walk.h"

#include "engine/base/min_max.h"

#include <string.h>

void walk_init(struct walk *walk, struct disk *disk, const struct recovery *found, uint8_t *buffer)
{
    ASSERT(found->window_end >= found->end_position);
    *walk =
        (struct walk){.found = found, .position = found->start.position, .last = found->start.last};
    struct scan_log log = scan_log_from(disk, found);
    scan_init(&walk->scan, &log, buffer, found->start.position, found->start.last);
}

void walk_seek(struct walk *walk, uint64_t position, struct entry_id last)
{
    ASSERT(position <= walk->found->end_position);
    const struct scan_log log = walk->scan.log;
    scan_init(&walk->scan, &log, walk->scan.buffer, position, last);
    walk->position = position;
    walk->last = last;
    walk->after_gap = false;
}

struct walk_item walk_item_of(const uint8_t *entry)
{
    const struct entry_header *header = entry_header_of(entry);
    struct walk_item item = {
        .status = WALK_OK,
        .position = header->position,
        .bytes = (uint64_t)header->pages * PAGE_BYTES,
        .proven = true,
        .after = {.term = header->previous_term, .index = header->index - 1},
        .entry = entry,
        .header = *header,
    };
    memcpy(&item.node, entry, sizeof item.node);
    return item;
}

const char *walk_status_name(enum walk_status status)
{
    switch (status) {
    case WALK_OK:
        return "ok";
    case WALK_APART:
        return "apart";
    case WALK_BROKEN:
        return "broken";
    case WALK_REPLACED:
        return "replaced";
    case WALK_TORN:
        return "torn";
    case WALK_BAD:
        return "bad";
    case WALK_STALE:
        return "stale";
    case WALK_REST:
        return "rest";
    case WALK_ABSENT:
        return "absent";
    case WALK_GARBAGE:
        return "garbage";
    case WALK_STATUS_COUNT:
        break;
    }
    ASSERT(false);
}

/* The end of the window or of the ring, whichever is lower. */
static uint64_t walk_end(const struct walk *walk)
{
    uint64_t limit = walk->scan.log.limit;
    return min_u64(walk->found->window_end, limit);
}

/* Whether the item is a part of what makes the log damaged or suspect. */
static bool item_is_damage(const struct recovery *found, const struct walk_item *item)
{
    if (recover_is_whole(found)) {
        return false;
    }
    bool missing =
        item->position >= found->end_position && item->position < found->durable_position;
    switch (item->status) {
    case WALK_OK:
    case WALK_APART:
        return item->bad_pages > 0;
    case WALK_BROKEN:
    case WALK_REPLACED:
    case WALK_BAD:
    case WALK_GARBAGE:
        return true;
    case WALK_TORN:
    case WALK_STALE:
    case WALK_REST:
    case WALK_ABSENT:
        return missing || item->bad_pages > 0;
    case WALK_STATUS_COUNT:
        break;
    }
    ASSERT(false);
}

static struct scan_page page_judge(struct walk *walk, uint64_t position, const uint8_t **page)
{
    *page = scan_pages(&walk->scan, position, PAGE_BYTES);
    return scan_page_judge(&walk->scan.log, position, *page);
}

/* Whether an entry that counts begins on this page. In the prefix every entry counts. */
static bool page_begins(const struct walk *walk,
                        uint64_t position,
                        const uint8_t *page,
                        const struct scan_page *judged)
{
    return judged->begins_entry && (position < walk->found->end_position ||
                                    recover_entry_counts(walk->found, &walk->scan.log, position,
                                                         page, judged->state == PAGE_VALID));
}

static void page_explain(struct walk_item *item, uint32_t number, const char *why)
{
    item->page = item->why == nullptr ? number : item->page;
    item->why = item->why == nullptr ? why : item->why;
}

/* Judge the pages of the entry at item->position, up to the next entry that begins among them. An
 * entry that does not count ends at the first page that is not its own. */
static void entry_pages_judge(struct walk *walk, struct walk_item *item, bool counts)
{
    const struct entry_header *header = &item->header;
    uint32_t missing = 0;
    uint32_t number = 0;
    for (; number < header->pages; number++) {
        uint64_t at = item->position + (uint64_t)number * PAGE_BYTES;
        const uint8_t *page = nullptr;
        if (at + PAGE_BYTES > walk->scan.log.limit) {
            page_explain(item, number, "the entry does not fit the ring");
            missing++;
            break;
        }
        struct scan_page judged = page_judge(walk, at, &page);
        bool own = entry_page_valid(page, number, header);
        if (!own && number > 0 && (!counts || page_begins(walk, at, page, &judged))) {
            page_explain(item, number, "another entry begins within it");
            missing++;
            break;
        }
        if (judged.state == PAGE_BAD) {
            page_explain(item, number, judged.why);
            item->bad_pages++;
        } else if (!own) {
            page_explain(item, number,
                         judged.why != nullptr ? judged.why : "page of another entry");
            missing++;
        }
    }
    item->bytes = (uint64_t)number * PAGE_BYTES;
    item->status = item->bad_pages > 0 ? WALK_BAD : missing > 0 ? WALK_TORN : WALK_OK;
}

/* Whether a whole entry follows the one before it. */
static void entry_chain(const struct walk *walk, struct walk_item *item)
{
    const struct entry_header *header = &item->header;
    if (header->index == walk->last.index + 1) {
        if (header->previous_term != walk->last.term) {
            item->status = WALK_BROKEN;
            item->why = "the entry before it has another term than its header names";
        }
    } else if (walk->after_gap && header->index > walk->last.index) {
        item->status = WALK_APART;
        item->why = "whole; the entries before it are missing";
    } else {
        item->status = WALK_BROKEN;
        item->why = "its index does not follow the entry before it";
    }
}

/* An entry whose headers can be read. */
static void entry_show(struct walk *walk, struct walk_item *item, const uint8_t *page, bool counts)
{
    memcpy(&item->node, page, sizeof item->node);
    memcpy(&item->header, page + NODE_HEADER_BYTES, sizeof item->header);
    entry_pages_judge(walk, item, counts);
    ASSERT(item->bytes > 0);
    item->entry = scan_pages(&walk->scan, item->position, (uint32_t)item->bytes);
    if (!counts) {
        item->status = WALK_STALE;
        item->page = 0;
        item->why = scan_epoch_counts(&walk->scan.log, item->node.epoch, item->position)
                        ? "older than the entries below it"
                        : "truncated here";
        return;
    }
    if (item->status == WALK_OK) {
        const char *wrong = entry_check(item->entry, walk->scan.log.cluster);
        if (wrong == nullptr) {
            entry_chain(walk, item);
        } else {
            item->status = WALK_BAD;
            item->why = wrong;
            /* Recovery counts such an entry as one bad page, and only at the prefix's end. */
            item->bad_pages = item->position == walk->found->end_position;
        }
    }
    walk->last = (struct entry_id){.term = item->header.term, .index = item->header.index};
    walk->after_gap = false;
}

/* The next entry of the prefix. False: it can no longer be read. */
static bool prefix_show(struct walk *walk, struct walk_item *item)
{
    const uint8_t *entry = nullptr;
    if (walk->position != walk->scan.position || scan_next(&walk->scan, &entry) != SCAN_ENTRY) {
        return false;
    }
    *item = walk_item_of(entry);
    if (item->header.index == walk->found->mismatch_index) {
        item->status = WALK_REPLACED;
        item->why = "the disk lost the write that replaced this entry";
    }
    walk->last = walk->scan.last;
    return true;
}

static enum walk_status run_status(enum page_state state)
{
    switch (state) {
    case PAGE_VALID:
        return WALK_REST;
    case PAGE_ABSENT:
        return WALK_ABSENT;
    case PAGE_BAD:
        return WALK_GARBAGE;
    }
    ASSERT(false);
}

/* Successive pages of one kind that begin no entry. No item crosses the durable position, because
 * missing pages are damage only below it. */
static void run_show(struct walk *walk, struct walk_item *item, const struct scan_page *first)
{
    uint64_t durable = walk->found->durable_position;
    uint64_t at = item->position;
    struct scan_page judged = *first;
    do {
        item->bad_pages += judged.state == PAGE_BAD;
        at += PAGE_BYTES;
        if (at == durable || at >= walk_end(walk)) {
            break;
        }
        const uint8_t *page = nullptr;
        judged = page_judge(walk, at, &page);
    } while (!judged.begins_entry && judged.state == first->state && judged.why == first->why);
    item->bytes = at - item->position;
    item->status = run_status(first->state);
    item->why = first->state == PAGE_VALID ? "the rest of an entry whose first page is missing"
                                           : first->why;
    walk->after_gap = true;
}

bool walk_next(struct walk *walk, struct walk_item *item)
{
    if (walk->position >= walk_end(walk)) {
        return false;
    }
    *item = (struct walk_item){.position = walk->position, .after = walk->last};
    bool proven = walk->position < walk->found->end_position && prefix_show(walk, item);
    if (!proven) {
        const uint8_t *page = nullptr;
        struct scan_page judged = page_judge(walk, walk->position, &page);
        if (judged.begins_entry) {
            entry_show(walk, item, page, page_begins(walk, walk->position, page, &judged));
        } else {
            run_show(walk, item, &judged);
        }
    }
    ASSERT(item->bytes > 0);
    ASSERT(item->bytes % PAGE_BYTES == 0);
    item->damage = item_is_damage(walk->found, item);
    walk->position += item->bytes;
    return !walk->scan.log.disk->hangs;
}
