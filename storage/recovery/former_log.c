/* former_log.c: see former_log.h. */
#include "storage/recovery/former_log.h"

#include "engine/base/entry.h"
#include "storage/layout/layout.h"
#include "storage/layout/superblock.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* The number of multiples of LAYOUT_RING_ALIGN at which a ring can begin. */
#define FORMER_LOG_READS_MAX                                                                       \
    (SNAPSHOT_COPIES * (SEGMENTS_MAX + LAYOUT_SNAPSHOTS_EXTRA) /                                   \
         (LAYOUT_RING_ALIGN / SNAPSHOT_SLOT_BYTES) +                                               \
     2u)

/* Snapshot slots to examine if no entry is found. This covers a log of fewer segments entirely. */
constexpr uint32_t FORMER_LOG_SNAPSHOTS_MAX = 2048;

/* Whether this is the first page of an entry. The entry may be of any cluster. */
static bool page_examine(const uint8_t *page, struct former_log *former)
{
    struct entry_header header;
    struct node_header node;
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    memcpy(&node, page, sizeof node);
    if (entry_header_check(&header, header.cluster) != nullptr ||
        !entry_page_valid(page, 0, &header)) {
        return false;
    }
    bool known = node_header_check(&node, node.store) == nullptr && node.node <= NODE_ID_MAX;
    *former =
        (struct former_log){.cluster = header.cluster, .node = known ? (uint8_t)node.node : 0};
    return true;
}

/* Examine some pages. If they cannot be read together, they are read one by one. */
static bool pages_examine(
    struct disk *disk, uint64_t offset, uint32_t bytes, uint8_t *buffer, struct former_log *former)
{
    bool whole = disk_read(disk, offset, bytes, buffer) == 0;
    for (uint32_t at = 0; at < bytes; at += PAGE_BYTES) {
        uint8_t *page = buffer + at;
        bool read = whole || disk_read(disk, offset + at, PAGE_BYTES, page) == 0;
        if (read && page_examine(page, former)) {
            return true;
        }
    }
    return false;
}

/* Whether this watermark or snapshot page names an entry. */
static bool evidence_examine(const uint8_t *page, struct former_log *former)
{
    struct watermark watermark;
    struct snapshot_header snapshot;
    memcpy(&watermark, page, sizeof watermark);
    memcpy(&snapshot, page, sizeof snapshot);
    bool is_watermark = watermark.magic == WATERMARK_MAGIC && watermark.last_index > 0;
    bool is_snapshot = snapshot.magic == SNAPSHOT_MAGIC && snapshot.last_index > 0;
    if ((!is_watermark && !is_snapshot) || !layout_page_valid(page)) {
        return false;
    }
    *former = (struct former_log){.cluster = is_watermark ? watermark.cluster : snapshot.cluster};
    return true;
}

static bool evidence_find(struct disk *disk, uint8_t *page, struct former_log *former)
{
    for (uint32_t i = 0; i < WATERMARK_PAGES + FORMER_LOG_SNAPSHOTS_MAX; i++) {
        uint64_t offset =
            i < WATERMARK_PAGES
                ? layout_watermark_at(i)
                : LAYOUT_SNAPSHOTS_AT + (uint64_t)(i - WATERMARK_PAGES) * SNAPSHOT_SLOT_BYTES;
        if (disk_read(disk, offset, PAGE_BYTES, page) == 0 && evidence_examine(page, former)) {
            return true;
        }
    }
    return false;
}

static bool entry_find(struct disk *disk, uint8_t *buffer, struct former_log *former)
{
    for (uint64_t i = 1; i <= FORMER_LOG_READS_MAX; i++) {
        uint64_t offset = i * LAYOUT_RING_ALIGN;
        if (offset + PAGE_BYTES > disk->bytes) {
            return false;
        }
        uint64_t left_bytes = (disk->bytes - offset) / PAGE_BYTES * PAGE_BYTES;
        uint32_t bytes =
            left_bytes < FORMER_LOG_READ_BYTES ? (uint32_t)left_bytes : FORMER_LOG_READ_BYTES;
        if (pages_examine(disk, offset, bytes, buffer, former)) {
            return true;
        }
    }
    return false;
}

bool former_log_find(struct disk *disk, uint8_t *buffer, struct former_log *former)
{
    *former = (struct former_log){0};
    return entry_find(disk, buffer, former) || evidence_find(disk, buffer, former);
}

int former_log_refuse(struct disk *disk, uint8_t *buffer, int result, struct fault *fault)
{
    ASSERT(result < 0);
    struct former_log former;
    bool found = former_log_find(disk, buffer, &former);
    struct fault hangs = {0};
    int unavailable = disk_check(disk, &hangs);
    if (unavailable != 0) {
        *fault = hangs;
        return unavailable;
    }
    if (!found) {
        return result;
    }
    char whose[24] = "";
    if (former.node != 0) {
        (void)snprintf(whose, sizeof whose, "node %u of ", former.node);
    }
    fault_set(fault, FAULT_FAILED,
              "the superblocks are gone, but entries of %scluster %016" PRIx64
              " follow them: `thole format` would destroy what is left of this log. Restore a "
              "copy of the disk. Without one the node must not start again, because its last vote "
              "is lost: keep the disk, let the other nodes serve, and make a new cluster with "
              "`thole backup` and `thole restore`",
              whose, former.cluster);
    return -EBADMSG;
}
