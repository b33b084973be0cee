/* recover_tail.c: examines what lies above the proven prefix, page by page.
 *
 * It collects three things from the pages above T: the entries whose headers can be read, which
 * show what was lost below them; the bad pages; and what may have been acknowledged, up to R.
 * recover_verdict.c draws the conclusions.
 */
#include "storage/recovery/recover_internal.h"

#include "engine/base/min_max.h"
#include "storage/layout/checkpoint.h"

#include <string.h>

/* Two samples are this share of their distance from the first apart. So a ring of 1 GiB takes
 * about 190 samples, and one of 1 TiB about 300. */
constexpr uint32_t SAMPLE_SHARE = 16;

static void visit_known(const struct recover_pass *pass, struct entry_id id, uint64_t position)
{
    const struct recover_visitor *visitor = pass->visitor;
    if (visitor != nullptr && visitor->known != nullptr) {
        visitor->known(visitor->context, id, position);
    }
}

/* Compare the predecessor's term that this entry names with the entry that was read at that index.
 * If they differ, the disk lost a write, and the entry of the older epoch is a leftover. In the
 * same epoch the named term is right. */
static void predecessor_compare(struct recover_pass *pass,
                                const struct entry_header *header,
                                uint64_t epoch,
                                uint64_t position)
{
    struct recovery *found = pass->found;
    if (header->index == found->last.index + 1) {
        if (found->entry_count > 0 && header->previous_term != found->last.term &&
            epoch >= pass->prefix_epoch) {
            found->mismatch_index = found->last.index;
        }
    } else if (header->index - 1 != pass->noted_index || epoch >= pass->noted_epoch) {
        struct entry_id id = {.term = header->previous_term, .index = header->index - 1};
        visit_known(pass, id, position);
    }
}

bool recover_entry_counts(const struct recovery *found,
                          const struct scan_log *log,
                          uint64_t position,
                          const uint8_t *page,
                          bool page_valid)
{
    ASSERT(position >= found->end_position);
    struct node_header node;
    struct entry_header header;
    memcpy(&node, page, sizeof node);
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    uint64_t next_index = found->last.index + 1;
    if (!scan_epoch_counts(log, node.epoch, position) || header.index < next_index) {
        return false; /* Void, or older than the prefix. */
    }
    if (!page_valid && header.index == next_index && header.previous_term != found->last.term) {
        return false; /* A bad page does not prove that the prefix lost a write. */
    }
    if (header.index - next_index > (position - found->end_position) / PAGE_BYTES) {
        return false; /* The entries between it and the prefix need a page each: no room. */
    }
    /* An entry below the truncation position with a higher index than the last one there is older
     * than the truncation: the disk lost the write that replaced it. */
    return position >= found->truncate_position || header.index <= found->truncate_last.index;
}

/* Note an entry that begins on `page` and whose headers can be read. `page_valid`: the rest of that
 * page is valid too. */
static void
entry_note(struct recover_pass *pass, uint64_t position, const uint8_t *page, bool page_valid)
{
    struct recovery *found = pass->found;
    if (!recover_entry_counts(found, &pass->scan.log, position, page, page_valid)) {
        return;
    }
    struct node_header node;
    struct entry_header header;
    memcpy(&node, page, sizeof node);
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    const struct entry_id id = {.term = header.term, .index = header.index};
    if (page_valid) {
        found->durable_position = max_u64(found->durable_position, node.durable_position);
        pass->entry_begun = true;
    }
    pass->entry_known = true;
    predecessor_compare(pass, &header, node.epoch, position);
    visit_known(pass, id, position);
    pass->noted_index = header.index;
    pass->noted_epoch = node.epoch;
    if (header.index >= found->true_last.index) {
        found->true_last = id;
    }
    uint64_t end = position + (uint64_t)header.pages * PAGE_BYTES;
    if (!pass->r_is_found) {
        pass->before_entry = pass->maybe_acked;
        pass->entry_head_valid = page_valid;
        pass->maybe_acked.last = id;
        pass->maybe_acked.hidden_entries = 0; /* The index of `last` includes them. */
        pass->entry_end = end;
    }
    if (end > pass->readable_end) {
        if (pass->bad_below + pass->bad_above == 0) {
            pass->first_bad = pass->first_outside;
        }
        pass->bad_below += pass->bad_above + pass->bad_outside;
        pass->bad_above = 0;
        pass->bad_outside = 0;
        pass->readable_end = end;
    }
}

/* Whether nothing was written to this page in this generation of the ring, or nothing since a
 * truncation at or below it: the page is absent, or it begins a void entry. */
static bool never_written(const struct recover_pass *pass,
                          uint64_t position,
                          const uint8_t *page,
                          struct scan_page judged)
{
    if (judged.state != PAGE_VALID || !judged.begins_entry) {
        return judged.state == PAGE_ABSENT;
    }
    struct node_header node;
    memcpy(&node, page, sizeof node);
    return !scan_epoch_counts(&pass->scan.log, node.epoch, position);
}

/* Whether a bad page may be the first one of an entry. It is not if its mark gives it the number of
 * a later page, unless an entry header can be read there: then the mark itself is damaged. */
static bool may_begin_entry(const struct recover_pass *pass, uint64_t position, const uint8_t *page)
{
    uint64_t marked = page_mark_of(page).position;
    uint64_t number = marked % PAGE_BYTES;
    bool later = marked - number == position && number >= 1 && number < ENTRY_PAGES_MAX &&
                 position - pass->found->end_position >= number * PAGE_BYTES;
    return !later || entry_header_check(entry_header_of(page), pass->found->cluster) == nullptr;
}

/* If this page was never written, R is found. Otherwise it may have been acknowledged: count it if
 * it is bad. */
static void maybe_acked_extend(struct recover_pass *pass,
                               uint64_t position,
                               const uint8_t *page,
                               struct scan_page judged)
{
    if (pass->r_is_found) {
        return;
    }
    bool within_entry = position < pass->entry_end;
    if (never_written(pass, position, page, judged)) {
        /* An entry with a page that was never written was not acknowledged: R is its beginning.
         * R is not lowered if the entry's first page is bad, because that page may be a shorter
         * entry that was acknowledged. Besides, wal_open() would zero the page. A power cut
         * meanwhile could leave it bad and without a header, and the next recovery would find the
         * log suspect that this one found whole. */
        if (within_entry && pass->entry_head_valid) {
            pass->maybe_acked = pass->before_entry;
        }
        pass->r_is_found = true;
    } else if (judged.state == PAGE_BAD) {
        pass->maybe_acked.bad_pages++;
        pass->maybe_acked.bad_end = position + PAGE_BYTES;
        pass->maybe_acked.hidden_entries += !within_entry && may_begin_entry(pass, position, page);
    }
}

static void bad_page_count(struct recover_pass *pass, uint64_t position, const char *why)
{
    uint32_t in_window = pass->bad_below + pass->bad_above;
    if (in_window + pass->bad_outside == 0) {
        pass->why = why;
    }
    if (position >= recover_window_end(pass)) {
        pass->first_outside = pass->bad_outside == 0 ? position : pass->first_outside;
        pass->bad_outside++;
        return;
    }
    pass->first_bad = in_window == 0 ? position : pass->first_bad;
    if (position < pass->readable_end) {
        pass->bad_below++;
    } else {
        pass->bad_above++;
    }
}

/* What the headers of the checkpoints say about the log's end. */
struct end_bounds {
    bool is_above_prefix; /* A checkpoint is written when its entries are durable. */
    uint64_t limit;       /* A log that had grown up to here would have a later checkpoint. */
};

/* Checkpoints are a window apart, or more if the state is large. The limit allows another window
 * for the entries that a node writes while it saves one. A long log without checkpoints may end
 * anywhere. */
static struct end_bounds end_bounds_read(struct recover_pass *pass)
{
    const struct recovery *found = pass->found;
    const struct scan_log *log = &pass->scan.log;
    struct checkpoint_header headers[CHECKPOINT_AREAS];
    uint32_t count = checkpoint_read_headers(log, pass->scan.buffer, headers);
    pass->scan.buffer_bytes = 0;
    uint64_t window_bytes = log->geometry.window_bytes;
    uint64_t limit = found->end_position + 2 * window_bytes;
    if (count == 0) {
        bool is_long = found->end_position - found->start.position > 2 * window_bytes;
        return (struct end_bounds){.limit = is_long ? log->limit : limit};
    }
    uint64_t newer = headers[0].position;
    uint64_t older = headers[count - 1].position;
    if (older >= found->start.position && older < newer) {
        limit = max_u64(limit, newer + (newer - older) + window_bytes);
    }
    bool counts = scan_epoch_counts(log, headers[0].epoch, newer);
    return (struct end_bounds){counts && newer >= found->end_position, limit};
}

static bool can_read(const struct scan_log *log, uint64_t position)
{
    return position < log->limit && !disk_is_unavailable(log->disk);
}

static bool has_written_page(struct scan *scan, uint64_t position, uint64_t limit)
{
    for (uint64_t at = position; at < limit && can_read(&scan->log, at); at += PAGE_BYTES) {
        const uint8_t *page = scan_pages(scan, at, PAGE_BYTES);
        if (scan_page_judge(&scan->log, at, page).state != PAGE_ABSENT) {
            return true;
        }
    }
    return false;
}

/* Whether samples find a written page at or above `position`. Entries that have survived above a
 * hole lie in a row, so the samples meet them unless the hole is SAMPLE_SHARE times as long. */
static bool has_written_sample(struct scan *scan, uint64_t position)
{
    for (uint64_t at = position; at < scan->log.limit;) {
        const uint8_t *page = scan_single_page(scan, at);
        if (scan_page_judge(&scan->log, at, page).state != PAGE_ABSENT) {
            return true;
        }
        at += max_u64((at - position) / PAGE_BYTES / SAMPLE_SHARE, 1) * PAGE_BYTES;
    }
    return false;
}

/* Whether the ring above the window, which ends at `position`, may show lost entries. A power cut
 * explains bad pages within the window, but it leaves nothing above. */
static bool needs_rest_of_ring(struct recover_pass *pass, uint64_t position)
{
    const struct recovery *found = pass->found;
    if (found->mismatch_index != 0 || pass->snapshot_bad || pass->superblock_old ||
        found->end_position < found->durable_position) {
        return true;
    }
    const struct end_bounds bounds = end_bounds_read(pass);
    if (bounds.is_above_prefix || pass->bad_below + pass->bad_above == 0) {
        return bounds.is_above_prefix;
    }
    /* The samples are for a disk that has lost the later checkpoints too. */
    return pass->inspects || has_written_page(&pass->scan, position, bounds.limit) ||
           has_written_sample(&pass->scan, max_u64(position, bounds.limit));
}

static void page_examine(struct recover_pass *pass, uint64_t position)
{
    struct scan *scan = &pass->scan;
    const uint8_t *page = scan_pages(scan, position, PAGE_BYTES);
    struct scan_page judged = scan_page_judge(&scan->log, position, page);
    if (judged.begins_entry) {
        entry_note(pass, position, page, judged.state == PAGE_VALID);
    }
    if (scan->broken && position == pass->found->end_position && judged.state != PAGE_BAD) {
        judged = (struct scan_page){.state = PAGE_BAD, .why = "entry contradicts itself"};
    }
    maybe_acked_extend(pass, position, page, judged);
    if (judged.state == PAGE_BAD) {
        bad_page_count(pass, position, judged.why);
    }
}

void recover_tail(struct recover_pass *pass)
{
    const struct scan_log *log = &pass->scan.log;
    uint64_t at = pass->found->end_position;
    for (; can_read(log, at) && at < recover_window_end(pass); at += PAGE_BYTES) {
        page_examine(pass, at);
    }
    if (!can_read(log, at) || !needs_rest_of_ring(pass, at)) {
        return;
    }
    for (; can_read(log, at); at += PAGE_BYTES) {
        page_examine(pass, at);
    }
}
