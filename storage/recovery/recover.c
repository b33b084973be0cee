/* recover.c: recovery of a log on disk. docs/internals/storage.md, section 3, has the rules.
 *
 * It reads the superblock, the watermark pages and the snapshot at the log's start, and then the
 * entries in order, from the start or from a checkpoint. From these it determines two positions:
 *
 *     T  end_position: the end of the last entry that can be read in order from the start.
 *     D  durable_position: everything below it was durable. If T < D, durable entries are lost.
 *
 * A trim removes the oldest entries. A truncation removes the newest ones, as Raft requires when
 * they conflict with the leader's log. Each truncation begins a new epoch. The superblock has the
 * epoch, the position of the newest truncation, and the last entry below it.
 *
 * recover_tail.c then examines the pages above T, and recover_verdict.c judges the log. Above T,
 * recovery reads only as far as writes can have been in flight at a crash. Only after a sign of
 * damage does it read the whole ring.
 *
 * It must not write, and must not know what its caller does with the result.
 */
#include "storage/recovery/recover_internal.h"

#include "engine/base/min_max.h"
#include "storage/layout/checkpoint.h"
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"
#include "storage/recovery/former_log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static_assert(SNAPSHOT_COPIES * SNAPSHOT_SLOT_BYTES <= RECOVER_BUFFER_BYTES,
              "both copies of a snapshot are read at once");

const char *recover_kind_name(enum recover_kind kind)
{
    switch (kind) {
    case RECOVER_CLEAN:
        return "clean";
    case RECOVER_TORN:
        return "torn";
    case RECOVER_DAMAGED:
        return "damaged";
    case RECOVER_SUSPECT:
        return "suspect";
    }
    ASSERT(false);
}

static void recovery_init(struct recovery *found, const struct superblock *superblock)
{
    memset(found, 0, sizeof *found); /* Padding too: callers compare two of them as bytes. */
    found->cluster = superblock->cluster;
    found->node = superblock->node;
    found->store = superblock->store;
    found->incarnation = superblock->incarnation;
    superblock_get_hard_state(superblock, &found->hard);
    found->epoch = superblock->epoch;
    found->truncate_position = superblock->truncate_position;
    found->truncate_last.term = superblock->truncate_term;
    found->truncate_last.index = superblock->truncate_index;
    found->start.position = superblock->start_position;
    found->start.last.term = superblock->start_term;
    found->start.last.index = superblock->start_index;
    found->start.offset = superblock->start_offset;
    found->end_position = found->start.position;
    found->last = found->start.last;
    found->next_offset = found->start.offset;
    found->members = superblock->members;
    found->members_ipv6 = superblock->members_ipv6;
    found->version = superblock->version;
    found->protection = (uint32_t)superblock->protection & PROTECTION_KEYS;
    found->diverged_index = superblock->diverged_index;
    found->joins_only = superblock->joins_only != 0;
    found->start_incomplete = superblock->start_incomplete != 0;
    found->ring_bytes = superblock->ring_bytes;
    found->segment_bytes = superblock->segment_bytes;
    found->window_bytes = superblock->window_bytes;
}

static int identity_check(const struct recovery *found,
                          const struct recover_config *config,
                          struct fault *fault)
{
    if (config->cluster != 0 && found->cluster != config->cluster) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the log belongs to cluster %016" PRIx64 ", the configuration says %016" PRIx64
                  ": check `id =` and `data =`",
                  found->cluster, config->cluster);
        return -EXDEV;
    }
    if (config->node != 0 && found->node != config->node) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the log belongs to node %u, not to node %u: check `--node` and `data =`",
                  found->node, config->node);
        return -EXDEV;
    }
    if ((found->protection & config->lacked_protection) != 0) {
        fault_set(fault, FAULT_USAGE, "the log of node %u requires keys", found->node);
        return -ENOKEY;
    }
    return 0;
}

/* Refuse a file that is shorter than its superblock says. No padding makes it sound again: zeros
 * hide the loss, and other bytes stay in the ring as damage. */
static int length_check(uint64_t file_bytes, uint64_t needed_bytes, struct fault *fault)
{
    if (file_bytes < needed_bytes) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the log is truncated: the file has %" PRIu64 " bytes and its superblock says "
                  "%" PRIu64 ". Do not extend it. " REPLACE_LOG_ADVICE,
                  file_bytes, needed_bytes);
        return -ENOTSUP;
    }
    return 0;
}

/* Read the watermark pages. Compute a first D: the highest of the watermarks, the truncation
 * position and the log's start. prefix_read() may raise it. A watermark of an older epoch does not
 * count, because the entries below it may have been truncated since. The truncation position serves
 * instead: the node truncates only when everything below is durable. An unreadable watermark page
 * only makes D lower. */
static void evidence_read(struct recover_pass *pass)
{
    struct recovery *found = pass->found;
    for (uint32_t i = 0; i < WATERMARK_PAGES; i++) {
        struct watermark mark;
        uint8_t *page = pass->scan.buffer;
        if (disk_read(pass->scan.log.disk, layout_watermark_at(i), PAGE_BYTES, page) != 0 ||
            !watermark_decode(page, found->cluster, found->store, &mark)) {
            continue;
        }
        pass->superblock_old = pass->superblock_old || mark.epoch > found->epoch;
        if (mark.epoch == found->epoch && mark.position > found->watermark_position) {
            found->watermark_position = mark.position;
            found->watermark_last.term = mark.last_term;
            found->watermark_last.index = mark.last_index;
        }
    }
    pass->watermark.position = found->watermark_position;
    pass->watermark.last = found->watermark_last;
    if (found->truncate_position > found->start.position) {
        pass->truncation.position = found->truncate_position;
        pass->truncation.last = found->truncate_last;
    }
    found->durable_position = max_u64(max_u64(found->start.position, found->truncate_position),
                                      found->watermark_position);
}

/* Read the snapshot at the start of a trimmed log. */
static void start_snapshot_read(struct recover_pass *pass)
{
    struct recovery *found = pass->found;
    const struct recover_visitor *visitor = pass->visitor;
    if (found->start.position == 0) {
        return;
    }
    const struct snapshot_copies copies =
        snapshot_read(&pass->scan.log, &found->start, pass->scan.buffer);
    memcpy(found->snapshot_errors, copies.errors, sizeof found->snapshot_errors);
    pass->snapshot_bad = copies.pages == nullptr;
    if (!pass->snapshot_bad && visitor != nullptr && visitor->snapshot != nullptr) {
        visitor->snapshot(visitor->context, &found->start, copies.pages + PAGE_BYTES,
                          copies.byte_count);
    }
}

/* If the entry just scanned has the index that the superblock or the watermark names, note its term
 * and its end. recover_compare() needs them. */
static void evidence_match(struct evidence *evidence, const struct scan *scan)
{
    if (evidence->last.index == scan->last.index) {
        evidence->held = true;
        evidence->held_term = scan->last.term;
        evidence->held_end = scan->position;
    }
}

/* Add the entry just scanned to the prefix. It says what was durable when it was written, which may
 * raise D. */
static void prefix_extend(struct recover_pass *pass, const uint8_t *entry)
{
    struct recovery *found = pass->found;
    const struct scan *scan = &pass->scan;
    struct node_header node;
    memcpy(&node, entry, sizeof node);
    found->durable_position = max_u64(found->durable_position, node.durable_position);
    found->next_offset += entry_header_of(entry)->record_count;
    found->entry_count = scan->last.index - found->start.last.index;
    found->end_position = scan->position;
    found->last = scan->last;
    pass->prefix_epoch = node.epoch;
    evidence_match(&pass->truncation, scan);
    evidence_match(&pass->watermark, scan);
}

/* Scan the last entry of a checkpoint. nullptr: the checkpoint does not prove that this log has
 * that entry and all below it. After a loss the log may have been truncated below a checkpoint, so
 * one of an earlier epoch counts only below the truncation position. */
static const uint8_t *checkpoint_entry(struct recover_pass *pass,
                                       const struct checkpoint_header *header)
{
    struct scan *scan = &pass->scan;
    if (header->position < pass->found->start.position || header->position >= scan->log.limit ||
        !scan_epoch_counts(&scan->log, header->epoch, header->position)) {
        return nullptr;
    }
    const uint8_t *entry = scan_pages(scan, header->position, PAGE_BYTES);
    scan->position = header->position;
    scan->last = (struct entry_id){.term = entry_header_of(entry)->previous_term,
                                   .index = header->index - 1};
    return scan_next(scan, &entry) == SCAN_ENTRY && scan->last.term == header->term ? entry
                                                                                    : nullptr;
}

/* Extend the prefix to the newest checkpoint that is intact and belongs to the log, if any is. */
static void checkpoint_begin(struct recover_pass *pass, uint8_t *bytes)
{
    struct recovery *found = pass->found;
    struct checkpoint_header headers[CHECKPOINT_AREAS];
    uint32_t count = checkpoint_read_headers(&pass->scan.log, bytes, headers);
    for (const struct checkpoint_header *header = headers; header < headers + count; header++) {
        const uint8_t *entry = checkpoint_read(&pass->scan.log, header, bytes)
                                   ? checkpoint_entry(pass, header)
                                   : nullptr;
        if (entry != nullptr) {
            found->checkpoint_index = header->index;
            found->checkpoint_area = header->area;
            found->next_offset = entry_header_of(entry)->first_offset;
            prefix_extend(pass, entry);
            if (pass->visitor != nullptr && pass->visitor->checkpoint != nullptr) {
                pass->visitor->checkpoint(pass->visitor->context, entry_header_of(entry), bytes,
                                          header->byte_count);
            }
            return;
        }
    }
    pass->scan.position = found->start.position;
    pass->scan.last = found->start.last;
}

/* Find T: read entries until one is missing, bad, or no successor of the one before. */
static void prefix_read(struct recover_pass *pass)
{
    struct recovery *found = pass->found;
    const struct recover_visitor *visitor = pass->visitor;
    const uint8_t *entry = nullptr;
    while (scan_next(&pass->scan, &entry) == SCAN_ENTRY) {
        const struct entry_header *header = entry_header_of(entry);
        /* The superblock names the last entry below the truncation position. One below it with a
         * higher index is a leftover: it was truncated earlier, and the disk lost the write that
         * replaced it. */
        if (header->position < found->truncate_position &&
            header->index > found->truncate_last.index) {
            break;
        }
        prefix_extend(pass, entry);
        if (visitor != nullptr && visitor->entry != nullptr) {
            visitor->entry(visitor->context, entry);
        }
    }
    found->true_last = found->last;
    pass->readable_end = found->end_position;
    pass->maybe_acked.last = found->last;
}

/* For an inspection: this error keeps a node from starting with the log. Make it a part of the
 * result, and put its text before that of the verdict. */
static void refusal_keep(struct recovery *found, struct fault *fault)
{
    ASSERT(fault->code != 0);
    found->kind = RECOVER_DAMAGED;
    found->refused = fault->code;
    char log[sizeof found->what];
    memcpy(log, found->what, sizeof log);
    const char *between = log[0] == '\0' ? "" : "; then: ";
    snprintf(found->what, sizeof found->what, "%.240s%s%.240s", fault->text, between, log);
    *fault = (struct fault){0};
}

int recover(struct disk *disk,
            const struct recover_config *config,
            struct recovery *recovery,
            struct fault *fault)
{
    ASSERT(config->buffer != nullptr);
    struct superblock_set set;
    int result = superblock_load(disk, config->buffer, &set, fault);
    bool slot_lost = config->inspect && result == -EBADMSG && superblock_set_any_valid(&set);
    if (result != 0 && !slot_lost) {
        return set.absent ? former_log_refuse(disk, config->buffer, result, fault) : result;
    }
    recovery_init(recovery, &set.newest);
    struct recover_pass pass = {
        .found = recovery, .visitor = config->visitor, .inspects = config->inspect};
    struct scan_log log = scan_log_from(disk, recovery);
    result = identity_check(recovery, config, fault);
    if (result != 0) {
        return result;
    }
    /* An inspection continues after these errors. refusal_keep() adds the first one to the result,
     * because a node would report that one. */
    struct fault second = {0};
    result =
        length_check(disk->bytes, geometry_file_bytes(&log.geometry), slot_lost ? &second : fault);
    if (result != 0 && !config->inspect) {
        return result;
    }
    scan_init(&pass.scan, &log, config->buffer, recovery->start.position, recovery->start.last);
    evidence_read(&pass);
    start_snapshot_read(&pass);
    if (config->checkpoint_buffer != nullptr && !pass.snapshot_bad) {
        checkpoint_begin(&pass, config->checkpoint_buffer);
    }
    prefix_read(&pass);
    recover_compare(&pass);
    recover_tail(&pass);
    /* Recovery counts failed reads as bad pages, so a disk that hangs would look like damage. */
    int unavailable = disk_check(disk, fault);
    if (unavailable != 0) {
        return unavailable;
    }
    /* Again, because recover_tail() may have set true_last to an entry of the same index as the
     * evidence. Then the evidence is right. */
    recover_compare(&pass);
    recover_judge(&pass);
    if (slot_lost || result != 0) {
        refusal_keep(recovery, fault);
    }
    ASSERT(recovery->kind == RECOVER_DAMAGED ||
           recovery->durable_position <= recovery->end_position);
    return 0;
}
