/* log_file.c: see log_file.h. */
#include "bench/verify/log_file.h"

#include "engine/base/clock.h"
#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "storage/disks/disk_posix.h"
#include "storage/disks/disk_uring.h"
#include "storage/layout/superblock.h"
#include "storage/recovery/scan.h"

#include <string.h>

/* A superblock that the node writes meanwhile has a wrong CRC. */
constexpr uint32_t LOAD_TRIES = 50;
constexpr int LOAD_NAP_NS = 1'000'000;

uint64_t log_file_memory_bytes(void)
{
    return max_u64(disk_uring_memory_bytes(), disk_posix_memory_bytes()) + 3ull * PAGE_BYTES;
}

/* Both disks read the same bytes, but the posix disk puts another thread beside the measured ones.
 */
static int open_disk(struct disk **disk, struct mem *mem, const char *path, struct fault *fault)
{
    if (disk_uring_is_denied(&(struct fault){0})) {
        struct disk_posix_config config = {.path = path, .access = DISK_ACCESS_READ_SHARED};
        return disk_posix_open(disk, mem, &config, fault);
    }
    struct disk_uring_config config = {.path = path, .access = DISK_ACCESS_READ_SHARED};
    return disk_uring_open(disk, mem, &config, fault);
}

static int load_superblock(struct log_file *file, struct superblock_set *set, struct fault *fault)
{
    int result = superblock_load(file->log.disk, file->page, set, fault);
    for (uint32_t i = 1; i < LOAD_TRIES && result != 0; i++) {
        clock_sleep_ns(LOAD_NAP_NS);
        result = superblock_load(file->log.disk, file->page, set, fault);
    }
    return result;
}

static struct log_start start_of(const struct superblock *superblock)
{
    return (struct log_start){
        .position = superblock->start_position,
        .last = {.term = superblock->start_term, .index = superblock->start_index},
        .offset = superblock->start_offset,
    };
}

int log_file_open(struct log_file *file,
                  struct mem *mem,
                  const struct log_file_owner *owner,
                  struct fault *fault)
{
    *file = (struct log_file){.cluster = owner->cluster};
    file->page = mem_alloc(mem, "log file: one page", 1, PAGE_BYTES, PAGE_BYTES);
    int result = open_disk(&file->log.disk, mem, owner->path, fault);
    if (result != 0) {
        file->log.disk = nullptr;
        return result;
    }
    struct superblock_set set;
    result = load_superblock(file, &set, fault);
    const struct superblock *newest = &set.newest;
    if (result == 0 && (newest->cluster != owner->cluster || newest->node != owner->node ||
                        !geometry_init(&file->log.geometry, newest->ring_bytes,
                                       newest->segment_bytes, newest->window_bytes))) {
        result =
            fault_set(fault, FAULT_ENVIRONMENT, "%.256s is not the log of node %u of this cluster",
                      owner->path, owner->node);
    }
    if (result != 0) {
        log_file_close(file);
        return result;
    }
    file->log.store = newest->store;
    file->log.from = start_of(newest);
    return 0;
}

bool log_file_reload(struct log_file *file)
{
    ASSERT(file->log.disk != nullptr);
    struct superblock_set set;
    struct fault fault;
    if (load_superblock(file, &set, &fault) != 0 || set.newest.store != file->log.store) {
        return false;
    }
    file->log.from = start_of(&set.newest);
    return true;
}

/* Find the first entry at or after a boundary. Returns false if none was written there. */
static bool
first_entry(struct scan *scan, uint64_t boundary, struct entry_header *header, uint64_t *position)
{
    for (uint64_t at = boundary;
         at < boundary + ENTRY_BYTES_MAX && at + PAGE_BYTES <= scan->log.limit; at += PAGE_BYTES) {
        const uint8_t *page = scan_pages(scan, at, PAGE_BYTES);
        struct scan_page judged = scan_page_judge(&scan->log, at, page);
        if (judged.state == PAGE_VALID && judged.begins_entry) {
            memcpy(header, page + NODE_HEADER_BYTES, sizeof *header);
            *position = at;
            return true;
        }
    }
    return false;
}

/* Return the place of the first entry of a segment: of the last segment in which that entry is not
 * above `index`. If there is none, return the start of the log. */
static struct log_start
nearest_start(const struct log_file *file, struct scan *scan, uint64_t index)
{
    struct log_start found = file->log.from;
    const struct geometry *geometry = &file->log.geometry;
    uint64_t low = segment_number(geometry, file->log.from.position); /* Not above the entry. */
    uint64_t high = segment_number(geometry, scan->log.limit - 1) + 1;
    while (high - low > 1) {
        uint64_t middle = low + (high - low) / 2;
        struct entry_header header;
        uint64_t position = 0;
        bool written = first_entry(scan, middle * geometry->segment_bytes, &header, &position);
        if (!written || header.index > index) {
            high = middle;
            continue;
        }
        low = middle;
        found = (struct log_start){
            .position = position,
            .last = {.term = header.previous_term, .index = header.index - 1},
            .offset = header.first_offset,
        };
    }
    return found;
}

bool log_file_find(struct log_file *file, uint8_t *buffer, uint64_t index, struct log_start *after)
{
    ASSERT(file->log.disk != nullptr);
    if (index < file->log.from.last.index) {
        return false;
    }
    struct scan_log log = verify_scan_log(&file->log, file->cluster);
    log.chunk_bytes = ENTRY_BYTES_MAX; /* The search reads single places. */
    struct scan scan;
    scan_init(&scan, &log, buffer, file->log.from.position, file->log.from.last);
    *after = nearest_start(file, &scan, index);
    log.chunk_bytes = RECOVER_BUFFER_BYTES;
    scan_init(&scan, &log, buffer, after->position, after->last);
    while (scan.last.index < index) {
        const uint8_t *entry = nullptr;
        if (scan_next(&scan, &entry) != SCAN_ENTRY) {
            return false;
        }
        const struct entry_header *header = entry_header_of(entry);
        *after = (struct log_start){.position = scan.position,
                                    .last = scan.last,
                                    .offset = header->first_offset + header->record_count};
    }
    return true;
}

void log_file_close(struct log_file *file)
{
    if (file->log.disk != nullptr) {
        (void)disk_close_unless_busy(file->log.disk);
        file->log.disk = nullptr;
    }
}
