/* log_fixture.h: a small log on a simulated disk, for the unit tests of storage/.
 *
 * The ring has five segments of eight pages, and the window eight pages. log_append() writes
 * entries through storage/wal/wal.h. While the disk is automatic, log_settle() makes all writes
 * durable.
 */
#ifndef TESTS_SUPPORT_STORAGE_LOG_FIXTURE_H
#define TESTS_SUPPORT_STORAGE_LOG_FIXTURE_H

#include "engine/base/mem.h"
#include "storage/layout/segment.h"
#include "storage/wal/wal.h"
#include "tests/support/cmocka.h"
#include "tests/support/storage/disk_model.h"

constexpr uint64_t LOG_CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint64_t LOG_STORE = 0x1122334455667788;
constexpr uint32_t LOG_NODE = 2;
constexpr uint32_t LOG_SEGMENT_PAGES = 8;
constexpr uint32_t LOG_SEGMENTS = 5;
constexpr uint32_t LOG_WINDOW_PAGES = 8;
constexpr uint32_t LOG_ENTRIES_MAX = 64;
constexpr uint64_t LOG_RING_BYTES = (uint64_t)LOG_SEGMENTS * LOG_SEGMENT_PAGES * PAGE_BYTES;
constexpr uint64_t LOG_DISK_BYTES = 2u * 1024 * 1024 + LOG_RING_BYTES;

/* One test in a program's list. The program's fixture_open() prepares its log. */
#define LOG_TEST(test) ((struct CMUnitTest){#test, test, fixture_open, log_teardown, nullptr})

struct log_fixture {
    struct disk_model model;
    struct geometry geometry;
    struct mem mem;
    struct wal *wal;
    uint64_t now_ns;
    struct entry_id last;
    uint64_t position; /* Of the next entry. */
    uint8_t *bytes;    /* LOG_ENTRIES_MAX entries of up to ENTRY_BYTES_MAX. */
    struct prng prng;
};

/* Format the disk; the log is not open yet. */
void log_open_disk(struct log_fixture *log);
void log_open_disk_of(struct log_fixture *log, uint64_t disk_bytes); /* With more segments. */
int log_teardown(void **state);

/* Open the log on the disk. The next entry follows the last one found there. */
int log_open(struct log_fixture *log, struct recovery *found, struct fault *fault);

/* Create the next entry, and return the write for it. */
struct wal_write log_entry(struct log_fixture *log, uint64_t term, uint32_t pages);

/* Make a term durable, unless it is. */
void log_term(struct log_fixture *log, uint64_t term);

/* Write one entry and wait until it is durable. */
void log_append(struct log_fixture *log, uint64_t term, uint32_t pages);

/* Advance the time by a microsecond and poll, once or until everything is durable. */
void log_poll(struct log_fixture *log);
void log_settle(struct log_fixture *log);

/* The page at a position of the ring. */
uint8_t *log_page(struct log_fixture *log, uint64_t position);

/* recover() without a visitor, for any cluster and node. */
int log_recover(struct log_fixture *log, struct recovery *found, struct fault *fault);

/* Recover the log, and expect this kind. */
void log_expect(struct log_fixture *log, struct recovery *found, enum recover_kind kind);

static inline uint64_t pages(uint64_t count)
{
    return count * PAGE_BYTES;
}

#endif
