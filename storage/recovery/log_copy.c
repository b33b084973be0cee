/* log_copy.c: see log_copy.h. */
#include "storage/recovery/log_copy.h"

#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"

#include <errno.h>
#include <string.h>

struct copy {
    const struct log_copy_config *config;
    uint8_t *pages;          /* WRITE_BYTES_MAX, for the next write. */
    uint64_t pages_position; /* Of the entries that wait there ... */
    uint32_t pages_bytes;    /* ... and their size. */
    uint64_t written_bytes;
    uint64_t verified_bytes;
    int failed; /* The result of the first write that failed. No write follows it. */
};

static void pages_write(struct copy *copy, struct ring_part part, uint8_t *pages)
{
    const struct log_copy_config *config = copy->config;
    if (copy->failed == 0 && part.bytes > 0) {
        copy->failed = disk_write(config->to, part.offset, part.bytes, pages);
        copy->written_bytes += part.bytes;
        config->progress(config->context, LOG_COPY_WRITING, copy->written_bytes);
    }
}

static void ring_write(struct copy *copy, uint64_t position, uint32_t bytes)
{
    struct ring_part parts[2] = {0};
    (void)ring_split(&copy->config->geometry, position, bytes, parts);
    pages_write(copy, parts[0], copy->pages);
    pages_write(copy, parts[1], copy->pages + parts[0].bytes);
}

static void entries_flush(struct copy *copy)
{
    ring_write(copy, copy->pages_position, copy->pages_bytes);
    copy->pages_bytes = 0;
}

static void entry_copy(void *context, const uint8_t *entry)
{
    struct copy *copy = context;
    const struct entry_header *header = entry_header_of(entry);
    uint32_t bytes = header->pages * PAGE_BYTES;
    if (copy->pages_bytes + bytes > WRITE_BYTES_MAX) {
        entries_flush(copy);
    }
    copy->pages_position = header->position - copy->pages_bytes;
    memcpy(copy->pages + copy->pages_bytes, entry, bytes);
    copy->pages_bytes += bytes;
}

/* Write zeros to everything but the entries. */
static void unused_zero(struct copy *copy, const struct recovery *found)
{
    static_assert(LAYOUT_RING_ALIGN % WRITE_BYTES_MAX == 0, "whole writes reach the ring");
    const struct geometry *geometry = &copy->config->geometry;
    uint64_t limit = found->start.position + geometry->ring_bytes;
    memset(copy->pages, 0, WRITE_BYTES_MAX);
    for (uint64_t offset = 0; offset < geometry->ring_offset; offset += WRITE_BYTES_MAX) {
        pages_write(copy, (struct ring_part){offset, WRITE_BYTES_MAX}, copy->pages);
    }
    for (uint64_t at = found->end_position; at < limit; at += WRITE_BYTES_MAX) {
        uint64_t left_bytes = limit - at;
        ring_write(copy, at, left_bytes < WRITE_BYTES_MAX ? (uint32_t)left_bytes : WRITE_BYTES_MAX);
    }
}

/* An unreadable copy of a snapshot becomes a missing one, which a node treats alike. */
static void snapshots_copy(struct copy *copy, const struct recovery *found)
{
    const struct scan_log old = scan_log_from(copy->config->from, found);
    uint64_t first = segment_number(&old.geometry, found->start.position);
    uint64_t last = segment_number(&old.geometry, found->end_position);
    for (uint64_t segment = first; segment <= last; segment++) {
        for (uint32_t i = 0; i < SNAPSHOT_COPIES; i++) {
            uint64_t from = snapshot_offset(&old.geometry, segment, i);
            uint64_t to = snapshot_offset(&copy->config->geometry, segment, i);
            if (snapshot_read_copy(old.disk, from, copy->pages)) {
                const struct ring_part part = {to, snapshot_used_bytes(copy->pages)};
                pages_write(copy, part, copy->pages);
            }
        }
    }
}

/* The same holds for a watermark page. */
static void watermarks_copy(struct copy *copy)
{
    for (uint32_t i = 0; i < WATERMARK_PAGES; i++) {
        const struct ring_part part = {layout_watermark_at(i), PAGE_BYTES};
        if (disk_read(copy->config->from, part.offset, part.bytes, copy->pages) == 0) {
            pages_write(copy, part, copy->pages);
        }
    }
}

static int superblocks_copy(struct copy *copy, struct fault *fault)
{
    struct superblock_set set;
    int result = superblock_load(copy->config->from, copy->pages, &set, fault);
    set.newest.ring_bytes = copy->config->geometry.ring_bytes;
    for (uint32_t slot = 0; slot < SUPERBLOCK_SLOTS && result == 0; slot++) {
        set.newest.sequence++;
        result = superblock_store(copy->config->to, copy->pages, &set.newest, fault);
    }
    return result;
}

static void entry_verified(void *context, const uint8_t *entry)
{
    struct copy *copy = context;
    copy->verified_bytes += entry_header_of(entry)->pages * PAGE_BYTES;
    copy->config->progress(copy->config->context, LOG_COPY_VERIFYING, copy->verified_bytes);
}

static int copy_verify(struct copy *copy, const struct recovery *original, struct fault *fault)
{
    const struct recover_visitor visitor = {.entry = entry_verified, .context = copy};
    const struct recover_config reading = {.buffer = copy->config->buffer, .visitor = &visitor};
    struct recovery found;
    int result = recover(copy->config->to, &reading, &found, fault);
    if (result == 0 &&
        (found.kind != RECOVER_CLEAN || entry_id_compare(found.last, original->last) != 0)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the disk did not return the copy as it was written; look at the kernel's log "
                  "(`dmesg`) and at the disk");
        return -EIO;
    }
    return result;
}

int log_copy(const struct log_copy_config *config, struct fault *fault)
{
    struct copy copy = {.config = config, .pages = config->buffer + RECOVER_BUFFER_BYTES};
    const struct recover_visitor visitor = {.entry = entry_copy, .context = &copy};
    const struct recover_config reading = {.buffer = config->buffer, .visitor = &visitor};
    struct recovery found;
    int result = recover(config->from, &reading, &found, fault);
    if (result != 0) {
        return result;
    }
    ASSERT(config->geometry.ring_bytes >= found.ring_bytes);
    ASSERT(config->geometry.segment_bytes == found.segment_bytes);
    if (!recover_is_whole(&found)) {
        fault_set(fault, FAULT_FAILED,
                  "the log is %s: %.240s. Start the node, let it repair the log, and try again",
                  recover_kind_name(found.kind), found.what);
        return -EBADMSG;
    }
    entries_flush(&copy);
    if (!config->quick) {
        unused_zero(&copy, &found);
    }
    snapshots_copy(&copy, &found);
    watermarks_copy(&copy);
    if (copy.failed != 0) {
        disk_fault(config->to, "the copy of the log could not be written", copy.failed, fault);
        return copy.failed;
    }
    result = superblocks_copy(&copy, fault);
    return result != 0 ? result : copy_verify(&copy, &found, fault);
}
