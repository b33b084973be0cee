/* snapshot.c: see snapshot.h. */
#include "storage/layout/snapshot.h"

#include "engine/base/crc.h"
#include "storage/layout/superblock.h"

#include <string.h>

uint64_t snapshot_offset(const struct geometry *geometry, uint64_t segment, uint32_t copy)
{
    ASSERT(copy < SNAPSHOT_COPIES);
    uint64_t slots = geometry->segment_count + LAYOUT_SNAPSHOTS_EXTRA;
    uint64_t at = LAYOUT_SNAPSHOTS_AT + (copy * slots + segment % slots) * SNAPSHOT_SLOT_BYTES;
    ASSERT(at + SNAPSHOT_SLOT_BYTES <= geometry->ring_offset);
    return at;
}

uint32_t snapshot_encode(uint8_t *pages,
                         const struct snapshot_id *id,
                         const struct log_start *boundary,
                         const void *bytes,
                         uint32_t byte_count)
{
    ASSERT(byte_count <= SNAPSHOT_BYTES_MAX);
    uint32_t total_bytes = (PAGE_BYTES + byte_count + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    ASSERT(total_bytes <= SNAPSHOT_SLOT_BYTES);
    struct snapshot_header header = {
        .magic = SNAPSHOT_MAGIC,
        .version = LAYOUT_VERSION,
        .cluster = id->cluster,
        .store = id->store,
        .segment = id->segment,
        .position = boundary->position,
        .last_term = boundary->last.term,
        .last_index = boundary->last.index,
        .offset = boundary->offset,
        .byte_count = byte_count,
        .bytes_crc = crc32c(0, bytes, byte_count),
    };
    layout_page_seal(pages, &header, sizeof header);
    if (byte_count > 0) {
        memcpy(pages + PAGE_BYTES, bytes, byte_count);
    }
    memset(pages + PAGE_BYTES + byte_count, 0, total_bytes - PAGE_BYTES - byte_count);
    return total_bytes;
}

const char *snapshot_check(const uint8_t *pages,
                           const struct snapshot_id *id,
                           const struct log_start *boundary,
                           uint32_t *byte_count)
{
    struct snapshot_header header;
    memcpy(&header, pages, sizeof header);
    if (header.magic != SNAPSHOT_MAGIC || !layout_page_valid(pages)) {
        return "not written or damaged";
    }
    if (header.version != LAYOUT_VERSION) {
        return "of another version";
    }
    if (header.cluster != id->cluster || header.store != id->store) {
        return "of another log";
    }
    if (header.segment != id->segment || header.position != boundary->position ||
        header.last_term != boundary->last.term || header.last_index != boundary->last.index ||
        header.offset != boundary->offset) {
        return "of another boundary";
    }
    if (header.byte_count > SNAPSHOT_BYTES_MAX) {
        return "too long";
    }
    if (header.bytes_crc != crc32c(0, pages + PAGE_BYTES, header.byte_count)) {
        return "bytes damaged";
    }
    *byte_count = header.byte_count;
    return nullptr;
}

uint32_t snapshot_used_bytes(const uint8_t *head)
{
    struct snapshot_header header;
    memcpy(&header, head, sizeof header);
    if (!layout_page_valid(head) || header.byte_count > SNAPSHOT_BYTES_MAX) {
        return PAGE_BYTES;
    }
    return PAGE_BYTES + (header.byte_count + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

static uint64_t copy_offset(const struct scan_log *log, uint64_t position, uint32_t copy)
{
    return snapshot_offset(&log->geometry, segment_number(&log->geometry, position), copy);
}

bool snapshot_read_copy(struct disk *disk, uint64_t offset, uint8_t *pages)
{
    if (disk_read(disk, offset, PAGE_BYTES, pages) != 0) {
        return false;
    }
    uint32_t more = snapshot_used_bytes(pages) - PAGE_BYTES;
    return more == 0 || disk_read(disk, offset + PAGE_BYTES, more, pages + PAGE_BYTES) == 0;
}

struct snapshot_copies
snapshot_read(const struct scan_log *log, const struct log_start *boundary, uint8_t *pages)
{
    const struct snapshot_id id = {
        .cluster = log->cluster,
        .store = log->store,
        .segment = segment_number(&log->geometry, boundary->position),
    };
    struct snapshot_copies copies = {0};
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        uint8_t *into = pages + (uint64_t)copy * SNAPSHOT_SLOT_BYTES;
        uint32_t byte_count = 0;
        bool readable =
            snapshot_read_copy(log->disk, copy_offset(log, boundary->position, copy), into);
        copies.errors[copy] =
            readable ? snapshot_check(into, &id, boundary, &byte_count) : "unreadable";
        if (copies.errors[copy] == nullptr && copies.pages == nullptr) {
            copies.pages = into;
            copies.byte_count = byte_count;
        }
    }
    return copies;
}

int snapshot_repair(const struct scan_log *log,
                    const struct log_start *boundary,
                    const struct snapshot_copies *copies,
                    struct fault *fault)
{
    ASSERT(copies->pages != nullptr);
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        if (copies->errors[copy] == nullptr) {
            continue;
        }
        int result = disk_write(log->disk, copy_offset(log, boundary->position, copy),
                                snapshot_used_bytes(copies->pages), copies->pages);
        if (result != 0) {
            disk_fault(log->disk, "a copy of the snapshot at the log's start could not be restored",
                       result, fault);
            return result;
        }
    }
    return 0;
}
