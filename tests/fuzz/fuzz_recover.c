/* fuzz_recover.c: recovery of a disk with any contents. It must give a result, the same one twice,
 * and write nothing.
 *
 * An input is a program of one-byte operations on a small, freshly formatted log: entries that
 * continue the log or do not, changed bytes, correct checksums over changed bytes, fields of the
 * superblock, watermark pages, unreadable pages and raw bytes. Then the disk is recovered and the
 * log opened. That succeeds exactly if recovery found the log whole, and afterwards the log is
 * clean and has the same end.
 */
#include "engine/base/crc.h"
#include "engine/base/mem_gaps.h"
#include "storage/layout/format.h"
#include "storage/layout/superblock.h"
#include "storage/wal/wal.h"
#include "tests/fuzz/checkpoint.h"
#include "tests/fuzz/program.h"
#include "tests/support/storage/disk_model.h"
#include "tests/support/storage/walk_check.h"

#include <string.h>

constexpr uint64_t CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint64_t STORE = 0x1122334455667788;
constexpr uint32_t SEGMENT_PAGES = 4;
constexpr uint32_t SEGMENTS = 5;
constexpr uint32_t WINDOW_PAGES = 8;
constexpr uint32_t OPERATIONS_MAX = 256;
/* Recovery takes most of the time. So only one input in four is recovered twice and again after its
 * opening, and another one is read the way the offline tools do it. */
constexpr uint32_t RECOVER_TWICE_EVERY = 4;
constexpr uint64_t DISK_BYTES = 2u * 1024 * 1024 + (uint64_t)SEGMENTS * SEGMENT_PAGES * PAGE_BYTES;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct image {
    struct disk_model model;
    struct geometry geometry;
    struct mem mem;
    struct entry_id last;
    uint64_t position;
};

static struct checkpoint checkpoint;
static struct image *image; /* In the checkpoint. */
static uint8_t *recover_buffer;

static uint8_t *ring_page(uint64_t position)
{
    struct ring_part parts[2];
    (void)ring_split(&image->geometry, position, PAGE_BYTES, parts);
    return disk_model_page(&image->model, parts[0].offset);
}

static uint64_t choose_ring_position(void)
{
    return next_number(1) * PAGE_BYTES;
}

static uint64_t choose_file_offset(void)
{
    return next_number(2) % (DISK_BYTES / PAGE_BYTES) * PAGE_BYTES;
}

static void entry_write(struct entry_header *header, const struct node_header *node)
{
    static alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
    memset(entry, 0, (uint64_t)entry_pages(header->body_bytes) * PAGE_BYTES);
    header->cluster = CLUSTER;
    header->kind = header->body_bytes == 0 ? ENTRY_NOOP : ENTRY_CONFIGURATION;
    entry_seal(entry, header);
    node_header_seal(entry, node);
    uint32_t pages = entry_pages(header->body_bytes);
    for (uint32_t i = 0; i < pages; i++) {
        memcpy(ring_page(header->position + i * PAGE_BYTES), entry + i * PAGE_BYTES, PAGE_BYTES);
    }
}

static void operation_entry(bool chained)
{
    struct entry_header header = {.position = image->position,
                                  .index = image->last.index + 1,
                                  .previous_term = image->last.term};
    header.term = next_number(1);
    header.body_bytes = (uint32_t)next_number(2) % entry_body_bytes_max(ENTRY_PAGES_MAX);
    struct node_header node = {.store = STORE, .node = 1, .epoch = next_number(1)};
    if (!chained) {
        header.position = choose_ring_position();
        header.index = next_number(1) + 1;
        header.previous_term = next_number(1);
        node.durable_position = choose_ring_position();
        node.store += next_number(1) % 7 == 6;
    } else {
        node.durable_position = image->position;
        image->last = (struct entry_id){.term = header.term, .index = header.index};
        image->position += (uint64_t)entry_pages(header.body_bytes) * PAGE_BYTES;
    }
    node.position = header.position;
    entry_write(&header, &node);
}

/* Correct the checksum in the mark of a changed page. */
static void operation_reseal_page(void)
{
    uint8_t *page = ring_page(choose_ring_position());
    uint64_t cluster = CLUSTER;
    uint32_t from = page_mark_of(page).position % PAGE_BYTES == 0 ? NODE_HEADER_BYTES : 0;
    uint32_t crc = crc32c(crc32c(0, &cluster, sizeof cluster), page + from, PAGE_BYTES - 4 - from);
    memcpy(page + PAGE_BYTES - 4, &crc, sizeof crc);
}

/* Correct the checksums of a changed node header and entry header. */
static void operation_reseal_headers(void)
{
    uint8_t *page = ring_page(choose_ring_position());
    uint32_t crc = crc32c(0, page, NODE_HEADER_BYTES - 4);
    memcpy(page + NODE_HEADER_BYTES - 4, &crc, sizeof crc);
    crc = crc32c(0, page + NODE_HEADER_BYTES, ENTRY_HEADER_BYTES - 4);
    memcpy(page + ENTRY_BODY_OFFSET - 4, &crc, sizeof crc);
}

static void operation_superblock(void)
{
    uint32_t copy = (uint32_t)next_number(1) % 4;
    uint8_t *page = disk_model_page(&image->model, layout_superblock_at(copy / 2, copy % 2));
    uint64_t word = next_number(1) % (sizeof(struct superblock) / 8);
    uint64_t value = next_number(8);
    uint8_t head[sizeof(struct superblock)];
    memcpy(head, page, sizeof head);
    memcpy(head + word * 8, &value, sizeof value);
    layout_page_seal(page, head, sizeof head);
}

static void operation_watermark(void)
{
    struct watermark mark = {.cluster = CLUSTER, .store = STORE};
    uint32_t number = (uint32_t)next_number(1) & 1;
    mark.position = choose_ring_position();
    mark.epoch = next_number(1);
    mark.last_term = next_number(1);
    mark.last_index = next_number(1);
    watermark_encode(&mark, disk_model_page(&image->model, layout_watermark_at(number)));
}

static void operation(void)
{
    switch (next_number(1) % 9) {
    case 0:
        operation_entry(true);
        break;
    case 1:
        operation_entry(false);
        break;
    case 2: {
        uint8_t *page = ring_page(choose_ring_position());
        page[next_number(2) % PAGE_BYTES] ^= (uint8_t)next_number(1);
        break;
    }
    case 3:
        operation_reseal_page();
        break;
    case 4:
        operation_reseal_headers();
        break;
    case 5:
        operation_superblock();
        break;
    case 6:
        operation_watermark();
        break;
    case 7:
        disk_model_unreadable(&image->model, choose_file_offset());
        break;
    default: {
        uint8_t *page = disk_model_page(&image->model, choose_file_offset());
        uint64_t at = next_number(2) % (PAGE_BYTES - 8);
        uint64_t value = next_number(8);
        memcpy(page + at, &value, sizeof value);
        break;
    }
    }
}

/* Format the log, and save it as the checkpoint. */
static void image_create(void)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    recover_buffer = buffer;
    uint64_t head_bytes = (sizeof *image + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    uint64_t disk_bytes = disk_model_memory_bytes(DISK_BYTES);
    uint64_t mem_bytes = wal_memory_bytes() + MEM_GAPS_BYTES;
    checkpoint_allocate(&checkpoint, head_bytes + disk_bytes + mem_bytes);
    image = (struct image *)(void *)checkpoint.base;
    disk_model_init(&image->model, DISK_BYTES, checkpoint.base + head_bytes);
    mem_init(&image->mem, checkpoint.base + head_bytes + disk_bytes, mem_bytes);
    const struct format_config config = {
        .cluster = CLUSTER,
        .store = STORE,
        .node = 1,
        .segment_bytes = SEGMENT_PAGES * PAGE_BYTES,
        .window_bytes = WINDOW_PAGES * PAGE_BYTES,
        .small = true,
    };
    struct fault fault;
    int result = storage_format(&image->model.disk, &config, buffer, &image->geometry, &fault);
    ASSERT(result == 0);
    checkpoint_save(&checkpoint);
}

/* Read the records as a replica does: recovery must have checked them. */
static void visit(void *context, const uint8_t *entry)
{
    uint32_t cursor = 0;
    uint32_t payload_offset = 0;
    struct record_header record;
    uint64_t *bytes = context;
    while (entry_append_next(entry, &cursor, &record, &payload_offset)) {
        *bytes += record.bytes;
    }
}

static void open_and_recover(const struct recovery *found, bool twice)
{
    struct fault fault = {0};
    struct recovery opened;
    struct recovery after;
    const struct wal_config config = {.cluster = CLUSTER, .node = 1, .disk = &image->model.disk};
    struct wal *wal = wal_create(&image->mem, &config);
    bool healthy = found->kind == RECOVER_CLEAN || found->kind == RECOVER_TORN;
    uint64_t writes = image->model.write_count;
    bool ours = found->cluster == CLUSTER && found->node == 1;
    int result = wal_open(wal, WAL_WHOLE, nullptr, &opened, &fault);
    ASSERT((result == 0) == (healthy && ours));
    if (result != 0) {
        ASSERT(image->model.write_count == writes);
        ASSERT(fault.code != 0);
        return;
    }
    if (!twice) {
        return;
    }
    const struct recover_config expected = {
        .cluster = CLUSTER, .node = 1, .buffer = recover_buffer};
    result = recover(&image->model.disk, &expected, &after, &fault);
    ASSERT(result == 0);
    ASSERT(after.kind == RECOVER_CLEAN || after.kind == RECOVER_TORN);
    ASSERT(after.end_position == found->end_position);
    ASSERT(after.last.index == found->last.index);
    ASSERT(after.epoch == found->epoch + 1);
}

/* Recover as the offline tools do, past errors for which a node refuses to start, and read the
 * whole log. */
static void walk_all(void)
{
    struct fault fault = {0};
    struct recovery found;
    const struct recover_config any = {.buffer = recover_buffer, .inspect = true};
    if (recover(&image->model.disk, &any, &found, &fault) != 0) {
        ASSERT(fault.code != 0);
        return;
    }
    const char *wrong = walk_check(&image->model.disk, &found, recover_buffer);
    ASSERT(wrong == nullptr);
}

/* Recover the disk without expecting a certain node, and sum the length of its records. */
static int recover_image(struct recovery *found, uint64_t *bytes)
{
    struct fault fault = {0};
    const struct recover_visitor visitor = {.entry = visit, .context = bytes};
    const struct recover_config any = {.buffer = recover_buffer, .visitor = &visitor};
    uint64_t writes = image->model.write_count;
    memset(found, 0, sizeof *found);
    *bytes = 0;
    int result = recover(&image->model.disk, &any, found, &fault);
    ASSERT(image->model.write_count == writes);
    ASSERT(result == 0 || fault.code != 0);
    return result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (image == nullptr) {
        image_create();
    }
    checkpoint_restore(&checkpoint);
    program_begin(data, size);
    for (uint32_t i = 0; i < OPERATIONS_MAX && !program_is_over(); i++) {
        operation();
    }
    uint64_t bytes;
    struct recovery found;
    int result = recover_image(&found, &bytes);
    bool twice = size % RECOVER_TWICE_EVERY == 0;
    if (twice) {
        uint64_t second_bytes;
        struct recovery second_found;
        ASSERT(recover_image(&second_found, &second_bytes) == result);
        ASSERT(bytes == second_bytes);
        /* Both structures were zeroed, including their padding. */
        /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison) */
        ASSERT(memcmp(&found, &second_found, sizeof found) == 0);
    }
    if (size % RECOVER_TWICE_EVERY == 1) {
        walk_all();
    }
    if (result == 0) {
        open_and_recover(&found, twice);
    }
    return 0;
}
