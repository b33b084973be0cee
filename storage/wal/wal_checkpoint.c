/* wal_checkpoint.c: writes the checkpoints of the running log (storage/layout/checkpoint.h).
 *
 * The wal keeps the bytes of the checkpoint in memory, and writes only the pages that an area does
 * not have yet. So the cost of a checkpoint does not grow with the log. The header's CRC covers all
 * pages, so the writes need no order. The first pages share one write with the header.
 *
 * Invariant: a checkpoint is written only when its entry, all entries below, and all snapshots that
 * were queued before it are durable. Recovery will neither check nor create them again.
 *
 * It must not know what the bytes of a checkpoint mean.
 */
#include "storage/wal/wal_internal.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"

constexpr uint32_t REFRESH_EVERY = 16; /* Checkpoints. */
constexpr uint32_t REFRESH_PAGES = 8;

static_assert(CHECKPOINT_HEAD_BYTES < LAYOUT_CHECKPOINT_BYTES, "they follow it on the disk");
static_assert(CHECKPOINT_PAGES_MAX % REFRESH_PAGES == 0, "a refresh ends within the pages");

static uint32_t head_page_count(const struct checkpoint_job *job)
{
    uint32_t count = checkpoint_page_count(&job->header);
    return min_u32(count, CHECKPOINT_HEAD_BYTES / PAGE_BYTES);
}

bool wal_checkpoint_is_busy(const struct wal *wal)
{
    return wal->checkpoint.work != CHECKPOINT_NONE;
}

void wal_checkpoint_put(struct wal *wal, uint32_t at, const void *bytes, uint32_t byte_count)
{
    struct checkpoint_job *job = &wal->checkpoint;
    ASSERT(job->work == CHECKPOINT_NONE);
    ASSERT(at + byte_count <= CHECKPOINT_BYTES_MAX);
    if (memcmp(job->bytes + at, bytes, byte_count) == 0) {
        return;
    }
    memcpy(job->bytes + at, bytes, byte_count);
    for (uint32_t page = at / PAGE_BYTES; page * PAGE_BYTES < at + byte_count; page++) {
        memset(job->is_written[page], 0, sizeof job->is_written[page]);
        job->has_crc[page] = false;
    }
}

bool wal_checkpoint_sum(struct wal *wal, uint32_t page)
{
    struct checkpoint_job *job = &wal->checkpoint;
    ASSERT(page < CHECKPOINT_PAGES_MAX);
    if (job->has_crc[page]) {
        return false;
    }
    job->page_crcs[page] = crc32c(0, job->bytes + page * PAGE_BYTES, PAGE_BYTES);
    job->has_crc[page] = true;
    return true;
}

/* A page that has gone bad on the disk would spoil every later checkpoint of its area. So the pages
 * take turns to be written again although they have not changed. */
static void pages_refresh(struct checkpoint_job *job)
{
    if (++job->request_count % REFRESH_EVERY != 0) {
        return;
    }
    if (job->refresh_page >= checkpoint_page_count(&job->header)) {
        job->refresh_page = 0;
    }
    memset(job->is_written + job->refresh_page, 0, REFRESH_PAGES * sizeof job->is_written[0]);
    job->refresh_page += REFRESH_PAGES;
}

bool wal_checkpoint_fits(const struct wal *wal, const struct wal_checkpoint *checkpoint)
{
    ASSERT(wal->open);
    ASSERT(checkpoint->byte_count <= CHECKPOINT_BYTES_MAX);
    uint64_t slot_count = wal->geometry.segment_count + LAYOUT_SNAPSHOTS_EXTRA;
    uint64_t start_segment = segment_number(&wal->geometry, wal->current.start_position);
    if (checkpoint->first_segment > start_segment) {
        ASSERT(checkpoint->first_segment - start_segment <= slot_count);
        slot_count -= checkpoint->first_segment - start_segment;
    }
    return checkpoint->byte_count <= checkpoint_room_bytes(slot_count);
}

void wal_checkpoint_write(struct wal *wal, const struct wal_checkpoint *checkpoint)
{
    struct checkpoint_job *job = &wal->checkpoint;
    ASSERT(job->work == CHECKPOINT_NONE);
    ASSERT(wal_checkpoint_fits(wal, checkpoint));
    if (checkpoint->first_segment != job->header.first_segment) {
        wal_checkpoint_reset(wal); /* The pages get other places. */
    }
    job->header = (struct checkpoint_header){
        .magic = CHECKPOINT_MAGIC,
        .version = CHECKPOINT_VERSION,
        .area = job->next_area,
        .cluster = wal->current.cluster,
        .store = wal->current.store,
        .position = checkpoint->position,
        .term = checkpoint->last.term,
        .index = checkpoint->last.index,
        .first_segment = checkpoint->first_segment,
        .byte_count = checkpoint->byte_count,
    };
    pages_refresh(job);
    job->next_page = head_page_count(job);
    job->work = CHECKPOINT_WAITS;
}

void wal_checkpoint_reset(struct wal *wal)
{
    ASSERT(!checkpoint_is_writing(wal));
    wal->checkpoint.work = CHECKPOINT_NONE;
    memset(wal->checkpoint.is_written, 0, sizeof wal->checkpoint.is_written);
}

/* Until a truncation is done, the durable entries may be those that it removes. */
static bool may_begin(const struct wal *wal)
{
    return wal->durable_last.index >= wal->checkpoint.header.index && !wal->want_truncate &&
           !wal->truncating && wal->snapshot.work == SNAPSHOT_NONE && !wal->stopping;
}

static void write_queue(struct wal *wal, const struct ring_part *part, uint8_t *pages)
{
    wal->checkpoint.write_count++;
    wal_queue_add(wal, io_cookie(IO_CHECKPOINT, 0), part, pages);
}

static void page_note_written(struct wal *wal, uint32_t page)
{
    wal->checkpoint.is_written[page][wal->checkpoint.header.area] = true;
    (void)wal_checkpoint_sum(wal, page);
}

/* Queue next_page, and the adjacent pages that the area lacks too. Returns how many these are. */
static uint32_t pages_queue(struct wal *wal, uint32_t pages_max)
{
    struct checkpoint_job *job = &wal->checkpoint;
    uint32_t first = job->next_page;
    struct ring_part part = checkpoint_part(&wal->geometry, &job->header, first);
    uint32_t end = first + part.bytes / PAGE_BYTES;
    uint32_t page = first;
    end = min_u32(end, first + pages_max);
    for (; page < end && !job->is_written[page][job->header.area]; page++) {
        page_note_written(wal, page);
    }
    job->next_page = page;
    part.bytes = (page - first) * PAGE_BYTES;
    write_queue(wal, &part, job->bytes + first * PAGE_BYTES);
    return page - first;
}

/* Queue the header, and the pages of the head up to the last one that the area lacks. */
static void header_queue(struct wal *wal)
{
    struct checkpoint_job *job = &wal->checkpoint;
    uint32_t page_count = head_page_count(job);
    while (page_count > 0 && job->is_written[page_count - 1][job->header.area]) {
        page_count--;
    }
    for (uint32_t page = 0; page < page_count; page++) {
        page_note_written(wal, page);
    }
    uint32_t crcs_bytes = checkpoint_page_count(&job->header) * (uint32_t)sizeof job->page_crcs[0];
    job->header.epoch = wal->current.epoch;
    job->header.pages_crc = crc32c(0, job->page_crcs, crcs_bytes);
    layout_page_seal(job->header_page, &job->header, sizeof job->header);
    const struct ring_part part = {layout_checkpoint_at(job->header.area),
                                   (1 + page_count) * PAGE_BYTES};
    write_queue(wal, &part, job->header_page);
}

void wal_checkpoint_continue(struct wal *wal)
{
    struct checkpoint_job *job = &wal->checkpoint;
    if (job->work == CHECKPOINT_WAITS && may_begin(wal)) {
        job->work = CHECKPOINT_QUEUES;
    }
    uint32_t pages_left = job->write_count == 0 ? CHECKPOINT_ROUND_PAGES : 0;
    while (job->work == CHECKPOINT_QUEUES && pages_left > 0 &&
           job->write_count < CHECKPOINT_WRITES_MAX) {
        if (job->next_page == checkpoint_page_count(&job->header)) {
            header_queue(wal);
            job->work = CHECKPOINT_ENDS;
        } else if (job->is_written[job->next_page][job->header.area]) {
            job->next_page++;
        } else {
            pages_left -= pages_queue(wal, pages_left);
        }
    }
}

void wal_checkpoint_write_done(struct wal *wal)
{
    struct checkpoint_job *job = &wal->checkpoint;
    ASSERT(job->write_count > 0);
    job->write_count--;
    wal->checkpoint_since_ns = 0; /* The disk makes progress (DISK_DEAD_NS). */
    if (job->work == CHECKPOINT_ENDS && job->write_count == 0) {
        job->work = CHECKPOINT_NONE;
        job->next_area = checkpoint_other_area(job->header.area);
    }
}
