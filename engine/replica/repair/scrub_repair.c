/* scrub_repair.c: repairs adjacent damaged entries, from the last to the first.
 *
 * The log in memory knows which entry ends where the damage ends. Each entry, intact or restored,
 * names the one below, down to scrub.cursor. Invariant: an intact page is never written.
 */
#include "engine/replica/repair/scrub_internal.h"

#include "engine/base/min_max.h"

static uint64_t end_of(const struct entry_header *header)
{
    return header->position + (uint64_t)header->pages * PAGE_BYTES;
}

/* ---- Where the damage ends ---- */

/* The first position above scrub.cursor that the log in memory knows, and the entry that ends
 * there. */
static bool find_known_end(const struct scrub *scrub,
                           const struct replica_context *context,
                           struct scrub_cursor *end)
{
    const struct log *log = context->log;
    struct log_cursor place = {.position = scrub->cursor.position};
    while (log_next_cursor(log, place.position, &place) &&
           place.position <= replica_context_settled_position(context)) {
        uint64_t term = scrub_entry_term(context, place.index - 1);
        if (term != 0) {
            *end = (struct scrub_cursor){.position = place.position,
                                         .last = {.term = term, .index = place.index - 1}};
            return true;
        }
    }
    const struct log_entry *known = log_entry(log, log->known_index);
    if (known == nullptr ||
        known->position + log_entry_bytes(known) > replica_context_settled_position(context)) {
        return false;
    }
    *end = (struct scrub_cursor){.position = known->position + log_entry_bytes(known),
                                 .last = {.term = known->term, .index = log->known_index}};
    return true;
}

/* The end of the entry at scrub.cursor, if the log in memory or the entry's own headers say it. */
static bool find_entry_end(const struct scrub *scrub,
                           const struct replica_context *context,
                           struct scrub_cursor *end)
{
    uint64_t index = scrub->cursor.last.index + 1;
    const struct log_entry *known = log_entry(context->log, index);
    if (known != nullptr && known->position == scrub->cursor.position) {
        *end = (struct scrub_cursor){.position = known->position + log_entry_bytes(known),
                                     .last = {.term = known->term, .index = index}};
        return true;
    }
    if (!scrub_header_fits(scrub, context, scrub->cursor.position, scrub->buffer)) {
        return false;
    }
    const struct entry_header *header = entry_header_of(scrub->buffer);
    *end = (struct scrub_cursor){.position = end_of(header),
                                 .last = {.term = header->term, .index = index}};
    return true;
}

/* Read the bytes below the end of the wanted entry, unless they are in the buffer. */
static void read_wanted(struct scrub *scrub)
{
    uint64_t end = scrub->repair.want.end_position;
    uint64_t below = end < ENTRY_BYTES_MAX ? 0 : end - ENTRY_BYTES_MAX;
    uint64_t from = max_u64(below, scrub->cursor.position);
    bool is_buffered =
        scrub->read_position <= from && end <= scrub->read_position + scrub->read_bytes;
    if (is_buffered) {
        scrub->state = SCRUB_HAS_READ;
    } else {
        scrub_set_read(scrub, from, end);
    }
}

/* ---- Progress of the repair ---- */

static void finish(struct scrub *scrub, const struct replica_context *context)
{
    scrub->cursor = scrub->repair.end;
    scrub->repair.active = false;
    scrub_continue(scrub, context);
}

/* Check the damage again later. The more ranges wait, the longer each does, so that passes make
 * progress. The whole range waits. Otherwise requests of other nodes for its entries would have
 * each bad page checked at once. */
static void postpone(struct scrub *scrub, const struct replica_context *context, uint64_t end)
{
    uint64_t wait_ns = SCRUB_RETRY_NS * (1ull + damaged_ranges_waiting(&scrub->damaged_ranges));
    damaged_ranges_wait(&scrub->damaged_ranges, scrub->cursor.position, end,
                        context->now_ns + wait_ns);
}

/* No node has the entry, or the entries contradict each other: continue after the damage. */
static void give_up(struct scrub *scrub, const struct replica_context *context)
{
    postpone(scrub, context, scrub->repair.end.position);
    requester_want(&scrub->requester, nullptr);
    finish(scrub, context);
}

void scrub_repair_begin(struct scrub *scrub, const struct replica_context *context)
{
    struct scrub_cursor *end = &scrub->repair.end;
    scrub->repair.active = true;
    if (!find_entry_end(scrub, context, end) && !find_known_end(scrub, context, end)) {
        /* The log in memory knows no entry above, so the pass ends here. */
        postpone(scrub, context, replica_context_settled_position(context));
        scrub->repair.active = false;
        scrub_finish(scrub, context);
        return;
    }
    ASSERT(end->position > scrub->cursor.position);
    ASSERT(end->last.index > scrub->cursor.last.index);
    scrub->repair.want = (struct wanted_entry){.id = end->last, .end_position = end->position};
    read_wanted(scrub);
}

/* The wanted entry is intact: continue with the one below. */
static void continue_below(struct scrub *scrub,
                           const struct replica_context *context,
                           const struct entry_header *header)
{
    const struct scrub_cursor *cursor = &scrub->cursor;
    struct entry_id below = {.term = header->previous_term, .index = header->index - 1};
    if (below.index == cursor->last.index) {
        bool is_adjacent = header->position == cursor->position &&
                           (cursor->last.term == 0 || cursor->last.term == below.term);
        if (is_adjacent) {
            finish(scrub, context);
        } else {
            give_up(scrub, context);
        }
        return;
    }
    if (header->position <= cursor->position) {
        give_up(scrub, context);
        return;
    }
    scrub->repair.want = (struct wanted_entry){.id = below, .end_position = header->position};
    read_wanted(scrub);
}

/* ---- Restoring an entry ---- */

/* Whether a page of scrub.entry is intact on disk. */
static bool page_is_intact(const struct scrub *scrub, uint32_t number)
{
    uint64_t position = entry_header_of(scrub->entry)->position + (uint64_t)number * PAGE_BYTES;
    const uint8_t *here = scrub->buffer + (position - scrub->read_position);
    const uint8_t *page = scrub->entry + (uint64_t)number * PAGE_BYTES;
    return scan_page_is_intact(&scrub->disk, position, here, page);
}

/* Write the next damaged page. After the last one continue with the entry below. */
static void write_next_page(struct scrub *scrub, const struct replica_context *context)
{
    const struct entry_header *header = entry_header_of(scrub->entry);
    while (scrub->page < header->pages && page_is_intact(scrub, scrub->page)) {
        scrub->page++;
    }
    if (scrub->page < header->pages) {
        scrub->state = SCRUB_WANTS_WRITE;
        return;
    }
    context->counters->entries_mended += scrub->pages_written > 0;
    continue_below(scrub, context, header);
}

/* Write the damaged pages of the wanted entry. `entry` has its checked bytes. */
static void restore(struct scrub *scrub, const struct replica_context *context, uint8_t *entry)
{
    const struct entry_header *header = entry_header_of(entry);
    ASSERT(header->index == scrub->repair.want.id.index);
    ASSERT(end_of(header) == scrub->repair.want.end_position);
    requester_want(&scrub->requester, nullptr);
    if (header->position < scrub->cursor.position) {
        give_up(scrub, context);
        return;
    }
    ASSERT(header->position >= scrub->read_position);
    scrub->entry = entry;
    scrub->page = 0;
    scrub->pages_written = 0;
    write_next_page(scrub, context);
}

/* The bytes of the wanted entry from memory, or else from the read, or nullptr. */
static const uint8_t *
find_copy(const struct scrub *scrub, const struct replica_context *context, const uint8_t *read)
{
    const struct entry_id *id = &scrub->repair.want.id;
    const struct log_entry *known = log_entry(context->log, id->index);
    const uint8_t *resident = log_bytes(context->log, id->index);
    return resident != nullptr && known->term == id->term ? resident : read;
}

void scrub_repair_check_read(struct scrub *scrub, const struct replica_context *context)
{
    const struct wanted_entry *want = &scrub->repair.want;
    uint32_t bytes = (uint32_t)(want->end_position - scrub->read_position);
    const uint8_t *read = log_repair_find(want, scrub->disk.cluster, scrub->buffer, bytes);
    if (read != nullptr) {
        struct node_header node;
        memcpy(&node, read, sizeof node);
        uint64_t position = entry_header_of(read)->position;
        bool valid = scan_page_judge(&scrub->disk, position, read).state == PAGE_VALID;
        if (valid && scan_epoch_counts(&scrub->disk, node.epoch, position)) {
            continue_below(scrub, context, entry_header_of(read));
            return;
        }
    }
    context->counters->scrub_bad++;
    const uint8_t *entry = find_copy(scrub, context, read);
    if (entry != nullptr) {
        memcpy(scrub->copy, entry, (size_t)entry_header_of(entry)->pages * PAGE_BYTES);
        restore(scrub, context, scrub->copy);
    } else if (context->peer_count > 0) {
        requester_want(&scrub->requester, want);
        scrub->state = SCRUB_REQUESTS;
    } else {
        give_up(scrub, context);
    }
}

void scrub_repair_check_requests(struct scrub *scrub, const struct replica_context *context)
{
    if (requester_tried_all(&scrub->requester, context->now_ns)) {
        give_up(scrub, context);
    }
}

/* ---- Disk and peers ---- */

bool scrub_wants_write(const struct scrub *scrub, uint8_t **entry, uint32_t *page)
{
    *entry = scrub->entry;
    *page = scrub->page;
    return scrub->state == SCRUB_WANTS_WRITE;
}

void scrub_writing(struct scrub *scrub, const struct replica_context *context)
{
    ASSERT(scrub->state == SCRUB_WANTS_WRITE);
    scrub->state = SCRUB_WRITES;
    context->counters->scrub_pages++;
}

void scrub_written(struct scrub *scrub)
{
    ASSERT(scrub->state == SCRUB_WRITES);
    scrub->state = SCRUB_HAS_WRITTEN;
}

void scrub_repair_written(struct scrub *scrub, const struct replica_context *context)
{
    scrub->page++;
    scrub->pages_written++;
    write_next_page(scrub, context);
}

void scrub_receive(struct scrub *scrub,
                   const struct replica_context *context,
                   const struct wire_frame *frame)
{
    uint8_t *entry = requester_receive(&scrub->requester, context, frame);
    if (entry != nullptr) {
        ASSERT(scrub->state == SCRUB_REQUESTS);
        restore(scrub, context, entry);
    }
}

void scrub_refused(struct scrub *scrub,
                   const struct replica_context *context,
                   const struct wire_frame *frame)
{
    requester_refused(&scrub->requester, context, frame);
}
