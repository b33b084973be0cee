/* disk_model.h: a simulated disk behind storage/disk.h, whose requests a test completes one by one.
 *
 * A write takes effect when it completes. A crash decides for every page in flight whether it is
 * written, absent or torn between sectors. Pages can be corrupt or unreadable, and the disk can
 * lose pages of a write that it reports as done. While `automatic` is set, all requests complete at
 * the next poll, in order.
 *
 * It knows pages, but not what they mean.
 */
#ifndef TESTS_SUPPORT_STORAGE_DISK_MODEL_H
#define TESTS_SUPPORT_STORAGE_DISK_MODEL_H

#include "engine/base/prng.h"
#include "storage/disk.h"

#include <stdint.h>

constexpr uint32_t DISK_MODEL_SECTOR_BYTES = 512;
constexpr uint32_t DISK_MODEL_ALIVE = UINT32_MAX;

struct disk_model {
    struct disk disk; /* The common interface; must be first. */
    uint8_t *image;
    uint8_t *marks; /* Of each page: touched, unreadable. */
    uint32_t *touched;
    uint32_t touched_count;
    uint32_t page_count;
    bool automatic;
    /* The write after these stays in flight, and everything after it fails. */
    uint32_t writes_until_death;
    uint64_t write_count; /* Submitted since the last reset. */
    uint64_t read_bytes;  /* Since the last reset. */
    uint64_t torn_count;  /* Torn pages in all. */
    uint64_t lost_count;  /* Pages lost in completed writes, in all. */
    struct disk_io flights[DISK_QUEUE_MAX];
    uint32_t flight_count;
    struct disk_done done[DISK_QUEUE_MAX];
    uint32_t done_count;
};

/* Open a disk of `bytes` zeros. Returns 0 or -ENOMEM. */
MUST_USE int disk_model_open(struct disk_model *model, uint64_t bytes);
void disk_model_free(struct disk_model *model);

/* The same in memory of the caller: disk_model_memory_bytes() zeros, page aligned. */
uint64_t disk_model_memory_bytes(uint64_t bytes);
void disk_model_init(struct disk_model *model, uint64_t bytes, uint8_t *memory);

/* Zero the disk and forget its requests. Costs as much as was touched. */
void disk_model_reset(struct disk_model *model);

/* The same, but with the bytes of `content`, which untouched pages have already. */
void disk_model_restore(struct disk_model *model, const uint8_t *content);

/* Complete the request flights[number]; the last request moves there. The disk silently loses each
 * page of a write with the probability `lost_ppm`. */
void disk_model_complete(struct disk_model *model,
                         uint32_t number,
                         struct prng *prng,
                         uint32_t lost_ppm);

/* A power cut: decide about every page in flight, forget the requests and restart the disk. A page
 * is torn with the probability `tear_ppm`; otherwise it is written or absent, with even chances. */
void disk_model_crash(struct disk_model *model, struct prng *prng, uint32_t tear_ppm);

/* The page at a file offset, to read or to damage. */
uint8_t *disk_model_page(struct disk_model *model, uint64_t offset);

/* Write each sector of a page with even chances. */
void disk_model_tear(struct disk_model *model,
                     uint64_t offset,
                     const uint8_t *bytes,
                     struct prng *prng);
void disk_model_unreadable(struct disk_model *model, uint64_t offset);

#endif
