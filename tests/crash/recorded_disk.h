/* recorded_disk.h: what one disk of a recorded run may hold after a power cut at any event.
 *
 * After each event of the journal some writes are certain to be durable, and each page of the
 * others may be written or not. A write is certain when it was answered and had O_DSYNC, or when a
 * flush was answered that was requested after the write's answer.
 *
 * It knows pages, but not what they mean.
 */
#ifndef TESTS_CRASH_RECORDED_DISK_H
#define TESTS_CRASH_RECORDED_DISK_H

#include "engine/base/prng.h"
#include "tests/crash/journal.h"
#include "tests/support/storage/disk_model.h"

#include <stdint.h>

constexpr uint32_t PENDING_WRITES_MAX = 65536;
constexpr uint32_t PENDING_FLUSHES_MAX = 64;

struct recorded_write {
    uint64_t operation;
    uint64_t offset;
    const uint8_t *data; /* In the journal. */
    uint32_t bytes;
    bool dsync;
    uint64_t written_at; /* The number of the event that answered it; 0: none so far. */
};

struct recorded_disk {
    struct disk_model model; /* Between power cuts the same as `certain`. */
    uint8_t *certain;
    /* Not certain, in the order of their requests. */
    struct recorded_write pending[PENDING_WRITES_MAX];
    uint32_t pending_count;
    uint64_t pending_pages;
    struct {
        uint64_t operation;
        uint64_t requested_at;
    } flushes[PENDING_FLUSHES_MAX]; /* Not answered yet. */
    uint32_t flush_count;
    bool ignores_flushes; /* Ignores O_DSYNC too; the replay must then find losses. */
};

/* Which pages of the pending writes reach the disk. */
enum cut_pages {
    CUT_NONE,
    CUT_ALL,
    CUT_CHOSEN, /* Those whose bit is set in `chosen`, of the first 64. */
    CUT_RANDOM, /* Each with even chances. */
    CUT_TORN,   /* The same, but some pages are torn between their sectors. */
};

struct power_cut {
    enum cut_pages pages;
    uint64_t chosen;
};

/* Begin with the content of the file at `path`. */
void recorded_disk_open(struct recorded_disk *disk, const char *path);

/* Apply the event with this number, from 1. Returns nullptr, or what no kernel does. */
const char *recorded_disk_apply(struct recorded_disk *disk,
                                const struct journal_event *event,
                                const uint8_t *data,
                                uint64_t number);

/* Make disk->model what the disk holds after a power cut, until recorded_disk_restore(). */
void recorded_disk_cut_power(struct recorded_disk *disk,
                             const struct power_cut *image,
                             struct prng *prng);
void recorded_disk_restore(struct recorded_disk *disk);

#endif
