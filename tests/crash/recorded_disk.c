/* recorded_disk.c: see recorded_disk.h. */
#include "tests/crash/recorded_disk.h"

#include "tests/crash/load.h"

#include <string.h>

constexpr uint32_t TEAR_PPM = 400'000;
constexpr uint32_t MILLION_HALF = 500'000;

void recorded_disk_open(struct recorded_disk *disk, const char *path)
{
    uint64_t bytes = 0;
    disk->certain = file_load(path, &bytes);
    if (bytes % PAGE_BYTES != 0 || disk_model_open(&disk->model, bytes) != 0) {
        replay_fail("not the image of a disk", path);
    }
    memcpy(disk->model.image, disk->certain, bytes);
}

static const char *
write_begin(struct recorded_disk *disk, const struct journal_event *event, const uint8_t *data)
{
    if (event->offset % PAGE_BYTES != 0 || event->bytes % PAGE_BYTES != 0 ||
        event->offset + event->bytes > disk->model.disk.bytes) {
        return "a write that is not whole pages of the disk";
    }
    for (uint32_t i = 0; i < disk->pending_count; i++) {
        const struct recorded_write *other = &disk->pending[i];
        if (other->written_at == 0 && event->offset < other->offset + other->bytes &&
            other->offset < event->offset + event->bytes) {
            return "two writes of one page are in flight";
        }
    }
    if (disk->pending_count == PENDING_WRITES_MAX) {
        return "more writes without a flush than there is room for";
    }
    disk->pending_pages += event->bytes / PAGE_BYTES;
    disk->pending[disk->pending_count++] = (struct recorded_write){
        .operation = event->operation,
        .offset = event->offset,
        .data = data,
        .bytes = event->bytes,
        .dsync = event->dsync != 0 && !disk->ignores_flushes,
    };
    return nullptr;
}

static void write_make_certain(struct recorded_disk *disk, const struct recorded_write *write)
{
    memcpy(disk->certain + write->offset, write->data, write->bytes);
    memcpy(disk->model.image + write->offset, write->data, write->bytes);
    disk->pending_pages -= write->bytes / PAGE_BYTES;
}

static const char *write_end(struct recorded_disk *disk, uint64_t operation, uint64_t number)
{
    uint32_t i = 0;
    while (i < disk->pending_count && disk->pending[i].operation != operation) {
        i++;
    }
    if (i == disk->pending_count) {
        return "an answer without a write";
    }
    disk->pending[i].written_at = number;
    if (disk->pending[i].dsync) {
        write_make_certain(disk, &disk->pending[i]);
        disk->pending_count--;
        memmove(&disk->pending[i], &disk->pending[i + 1],
                (disk->pending_count - i) * sizeof disk->pending[0]);
    }
    return nullptr;
}

static const char *flush_begin(struct recorded_disk *disk, uint64_t operation, uint64_t number)
{
    if (disk->flush_count == PENDING_FLUSHES_MAX) {
        return "more flushes in flight than there is room for";
    }
    disk->flushes[disk->flush_count].operation = operation;
    disk->flushes[disk->flush_count++].requested_at = number;
    return nullptr;
}

static const char *flush_end(struct recorded_disk *disk, uint64_t operation)
{
    uint32_t i = 0;
    while (i < disk->flush_count && disk->flushes[i].operation != operation) {
        i++;
    }
    if (i == disk->flush_count) {
        return "an answer without a flush";
    }
    uint64_t requested_at = disk->flushes[i].requested_at;
    disk->flushes[i] = disk->flushes[--disk->flush_count];
    uint32_t kept = 0;
    for (uint32_t k = 0; k < disk->pending_count; k++) {
        struct recorded_write write = disk->pending[k];
        if (write.written_at != 0 && write.written_at < requested_at && !disk->ignores_flushes) {
            write_make_certain(disk, &write);
        } else {
            disk->pending[kept++] = write;
        }
    }
    disk->pending_count = kept;
    return nullptr;
}

const char *recorded_disk_apply(struct recorded_disk *disk,
                                const struct journal_event *event,
                                const uint8_t *data,
                                uint64_t number)
{
    switch ((enum journal_kind)event->kind) {
    case JOURNAL_WRITE:
        return write_begin(disk, event, data);
    case JOURNAL_WRITTEN:
        return write_end(disk, event->operation, number);
    case JOURNAL_FLUSH:
        return flush_begin(disk, event->operation, number);
    case JOURNAL_FLUSHED:
        return flush_end(disk, event->operation);
    }
    return "an event of no kind";
}

static void page_put(struct recorded_disk *disk, uint64_t offset, const uint8_t *bytes)
{
    memcpy(disk_model_page(&disk->model, offset), bytes, PAGE_BYTES);
}

void recorded_disk_cut_power(struct recorded_disk *disk,
                             const struct power_cut *image,
                             struct prng *prng)
{
    uint32_t number = 0;
    for (uint32_t i = 0; i < disk->pending_count; i++) {
        const struct recorded_write *write = &disk->pending[i];
        for (uint32_t at = 0; at < write->bytes; at += PAGE_BYTES, number++) {
            bool chosen = number < 64 && (image->chosen >> number & 1) != 0;
            bool random = image->pages == CUT_RANDOM || image->pages == CUT_TORN;
            if (image->pages == CUT_TORN && prng_chance(prng, TEAR_PPM)) {
                disk_model_tear(&disk->model, write->offset + at, write->data + at, prng);
            } else if (image->pages == CUT_ALL || (image->pages == CUT_CHOSEN && chosen) ||
                       (random && prng_chance(prng, MILLION_HALF))) {
                page_put(disk, write->offset + at, write->data + at);
            }
        }
    }
}

void recorded_disk_restore(struct recorded_disk *disk)
{
    disk_model_restore(&disk->model, disk->certain);
}
