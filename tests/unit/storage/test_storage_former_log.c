/* test_storage_former_log.c: how entries are found on a disk without superblocks. */
#include "storage/layout/layout.h"
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"
#include "storage/recovery/former_log.h"
#include "tests/support/storage/log_fixture.h"

#include <errno.h>
#include <string.h>

/* A disk of any size with one page that is not zero. */
struct sparse {
    struct disk disk;
    uint64_t at;
    uint8_t page[PAGE_BYTES];
    struct disk_done done;
    uint32_t done_count;
    uint64_t read_count;
};

static uint32_t sparse_submit(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    struct sparse *sparse = (struct sparse *)(void *)disk;
    assert_int_equal(count, 1);
    assert_int_equal(ios->op, DISK_READ);
    memset(ios->buffer, 0, ios->bytes);
    if (sparse->at >= ios->offset && sparse->at < ios->offset + ios->bytes) {
        memcpy((uint8_t *)ios->buffer + (sparse->at - ios->offset), sparse->page, PAGE_BYTES);
    }
    sparse->done = (struct disk_done){.cookie = ios->cookie};
    sparse->done_count = 1;
    sparse->read_count++;
    return 1;
}

static uint32_t sparse_poll(struct disk *disk, struct disk_done *done, uint32_t done_max)
{
    struct sparse *sparse = (struct sparse *)(void *)disk;
    uint32_t count = sparse->done_count;
    assert_true(done_max > 0);
    *done = sparse->done;
    sparse->done_count = 0;
    return count;
}

static int sparse_wait_fd(const struct disk *disk)
{
    (void)disk;
    return -1;
}

static const struct disk_ops sparse_ops = {
    .submit = sparse_submit, .poll = sparse_poll, .wait_fd = sparse_wait_fd};

static struct log_fixture fixture;
static struct sparse sparse;
static alignas(PAGE_BYTES) uint8_t buffer[FORMER_LOG_READ_BYTES];

static int fixture_open(void **state)
{
    log_open_disk(&fixture);
    *state = &fixture;
    return 0;
}

/* A disk that has only the first entry of a log with this number of segments. */
static void sparse_open(struct log_fixture *log, uint64_t segment_count)
{
    struct geometry geometry;
    assert_true(geometry_init(&geometry, segment_count * SEGMENT_BYTES_MIN, SEGMENT_BYTES_MIN,
                              WRITE_WINDOW_BYTES));
    memset(&sparse, 0, sizeof sparse);
    sparse.disk = (struct disk){.ops = &sparse_ops, .bytes = geometry_file_bytes(&geometry)};
    sparse.at = geometry.ring_offset;
    memcpy(sparse.page, log_page(log, 0), PAGE_BYTES);
}

static void an_entry_is_found_at_the_beginning_of_a_ring_of_any_size(void **state)
{
    struct log_fixture *log = *state;
    struct recovery found;
    struct fault fault = {0};
    assert_int_equal(log_open(log, &found, &fault), 0);
    log_append(log, 1, 1);
    static const uint64_t segment_counts[] = {SEGMENTS_MIN, 64, SEGMENTS_MAX / 2, SEGMENTS_MAX - 1,
                                              SEGMENTS_MAX};
    for (uint32_t i = 0; i < sizeof segment_counts / sizeof segment_counts[0]; i++) {
        struct former_log former;
        sparse_open(log, segment_counts[i]);
        assert_true(former_log_find(&sparse.disk, buffer, &former));
        assert_int_equal(former.cluster, LOG_CLUSTER);
        assert_int_equal(former.node, LOG_NODE);
    }
}

/* A node that joined later has no entry at the beginning of its ring. */
static void a_watermark_page_or_snapshot_reveals_entries_elsewhere(void **state)
{
    static const struct snapshot_id id = {.cluster = LOG_CLUSTER, .store = LOG_STORE};
    for (uint32_t kind = 0; kind < 2; kind++) {
        for (uint64_t index = 0; index < 2; index++) {
            struct former_log former;
            sparse_open(*state, 64);
            const struct log_start start = {.position = 0, .last = {.term = 1, .index = index}};
            const struct watermark mark = {.cluster = LOG_CLUSTER, .last_index = index};
            if (kind == 0) {
                watermark_encode(&mark, sparse.page);
                sparse.at = layout_watermark_at(1);
            } else {
                assert_int_equal(snapshot_encode(sparse.page, &id, &start, nullptr, 0), PAGE_BYTES);
                sparse.at = LAYOUT_SNAPSHOTS_AT + 37u * SNAPSHOT_SLOT_BYTES;
            }
            assert_int_equal(former_log_find(&sparse.disk, buffer, &former), index > 0);
            assert_int_equal(former.cluster, index > 0 ? LOG_CLUSTER : 0);
            sparse.page[100] ^= 1;
            assert_false(former_log_find(&sparse.disk, buffer, &former));
        }
    }
}

static void a_disk_that_was_never_a_log_is_not_read_to_its_end(void **state)
{
    struct former_log former;
    sparse_open(*state, SEGMENTS_MAX);
    sparse.at = UINT64_MAX;
    sparse.disk.bytes = 1ull << 44;
    assert_false(former_log_find(&sparse.disk, buffer, &former));
    assert_true(sparse.read_count <= 11000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(an_entry_is_found_at_the_beginning_of_a_ring_of_any_size),
        LOG_TEST(a_watermark_page_or_snapshot_reveals_entries_elsewhere),
        LOG_TEST(a_disk_that_was_never_a_log_is_not_read_to_its_end),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
