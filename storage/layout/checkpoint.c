/* checkpoint.c: see checkpoint.h. */
#include "storage/layout/checkpoint.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"

/* Behind the header's page. */
constexpr uint32_t FRONT_BYTES = LAYOUT_CHECKPOINT_BYTES - PAGE_BYTES;
constexpr uint32_t SLOT_END_BYTES = SNAPSHOT_SLOT_BYTES - PAGE_BYTES - SNAPSHOT_SHORT_BYTES;

static_assert(CHECKPOINT_AREAS == SNAPSHOT_COPIES, "each area uses the slots of one copy");
static_assert(CHECKPOINT_AREAS == 2, "one comparison sorts the headers");
static_assert(SLOT_END_BYTES % PAGE_BYTES == 0, "the end of a slot is whole pages");

uint64_t checkpoint_room_bytes(uint64_t slot_count)
{
    return FRONT_BYTES + slot_count * SLOT_END_BYTES;
}

struct ring_part checkpoint_part(const struct geometry *geometry,
                                 const struct checkpoint_header *header,
                                 uint32_t number)
{
    ASSERT(number < checkpoint_page_count(header));
    uint32_t at = number * PAGE_BYTES;
    struct ring_part part;
    if (at < FRONT_BYTES) {
        part.bytes = FRONT_BYTES - at;
        part.offset = layout_checkpoint_at(header->area) + PAGE_BYTES + at;
    } else {
        uint64_t segment = header->first_segment + (at - FRONT_BYTES) / SLOT_END_BYTES;
        part.bytes = SLOT_END_BYTES - (at - FRONT_BYTES) % SLOT_END_BYTES;
        part.offset =
            snapshot_offset(geometry, segment, header->area) + SNAPSHOT_SLOT_BYTES - part.bytes;
    }
    uint32_t rest_bytes = checkpoint_page_count(header) * PAGE_BYTES - at;
    part.bytes = min_u32(part.bytes, rest_bytes);
    return part;
}

static bool
header_is_own(const struct scan_log *log, const struct checkpoint_header *header, uint32_t area)
{
    return header->magic == CHECKPOINT_MAGIC && header->version == CHECKPOINT_VERSION &&
           header->area == area && header->cluster == log->cluster && header->store == log->store &&
           header->position % PAGE_BYTES == 0 && header->byte_count <= CHECKPOINT_BYTES_MAX;
}

static bool is_newer(const struct checkpoint_header *a, const struct checkpoint_header *b)
{
    return a->epoch != b->epoch ? a->epoch > b->epoch : a->position > b->position;
}

uint32_t checkpoint_read_headers(const struct scan_log *log,
                                 uint8_t *page,
                                 struct checkpoint_header headers[CHECKPOINT_AREAS])
{
    uint32_t count = 0;
    for (uint32_t area = 0; area < CHECKPOINT_AREAS; area++) {
        if (disk_read(log->disk, layout_checkpoint_at(area), PAGE_BYTES, page) == 0 &&
            layout_page_valid(page)) {
            memcpy(&headers[count], page, sizeof headers[count]);
            count += header_is_own(log, &headers[count], area);
        }
    }
    if (count == CHECKPOINT_AREAS && is_newer(&headers[1], &headers[0])) {
        const struct checkpoint_header older = headers[0];
        headers[0] = headers[1];
        headers[1] = older;
    }
    return count;
}

bool checkpoint_read(const struct scan_log *log,
                     const struct checkpoint_header *header,
                     uint8_t *bytes)
{
    uint32_t crc = 0;
    for (uint32_t number = 0; number < checkpoint_page_count(header);) {
        const struct ring_part part = checkpoint_part(&log->geometry, header, number);
        if (disk_read(log->disk, part.offset, part.bytes, bytes + number * PAGE_BYTES) != 0) {
            return false;
        }
        for (uint32_t end = number + part.bytes / PAGE_BYTES; number < end; number++) {
            uint32_t page_crc = crc32c(0, bytes + number * PAGE_BYTES, PAGE_BYTES);
            crc = crc32c(crc, &page_crc, sizeof page_crc);
        }
    }
    return crc == header->pages_crc;
}
