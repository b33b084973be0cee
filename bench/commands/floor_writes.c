/* floor_writes.c: `thole floor disk`: what a durable write costs on a filesystem.
 *
 * The latency of a write counts from its submission to the poll that returns it.
 */
#define _DEFAULT_SOURCE /* mkstemp */
#include "bench/commands/floor_command.h"
#include "bench/floor/floor_disk.h"
#include "bench/floor/floor_payload.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/node/poll_loop.h"
#include "storage/disks/disk_uring.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t FILE_BYTES = 64u * 1024u * 1024u;
#define FILE_NAME "thole-floor-XXXXXX"

/* Keep `row->depth` writes in flight for the time of a row. */
static void measure_row(struct floor_disk *disk,
                        const uint8_t *payload,
                        const struct floor_options *options,
                        struct floor_row *row)
{
    ASSERT(row->depth <= FLOOR_DEPTH_MAX);
    struct idle idle;
    idle_init(&idle, options->idle, nullptr, 0, false);
    uint32_t in_flight = 0;
    uint64_t begin_ns = clock_now_ns();
    uint64_t now_ns = begin_ns;
    bool more = true;
    while (more || in_flight > 0) {
        more = now_ns - begin_ns < options->duration_ns && *options->interrupted == 0;
        uint32_t work = 0;
        for (; more && in_flight < row->depth; work++) {
            floor_disk_write(disk, payload, row->bytes, clock_now_ns());
            in_flight++;
        }
        uint64_t began_ns[FLOOR_DEPTH_MAX];
        uint32_t count = floor_disk_poll(disk, began_ns, FLOOR_DEPTH_MAX);
        now_ns = clock_now_ns();
        for (uint32_t i = 0; i < count; i++) {
            histogram_record(&row->latency, now_ns - began_ns[i]);
        }
        in_flight -= count;
        work += count;
        idle_step(&idle, now_ns, work, work > 0, UINT64_MAX);
    }
    row->elapsed_ns = now_ns - begin_ns;
}

static int measure_file(const struct floor_options *options,
                        const char *path,
                        struct floor_rows *rows,
                        struct fault *fault)
{
    static const uint32_t sizes[] = {PAGE_BYTES, ENTRY_BYTES_MAX};
    static const uint32_t depths[] = {1, 4};
    struct mem mem;
    if (mem_open_huge(&mem, floor_payload_memory_bytes()) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the floor");
    }
    struct floor_disk *disk = nullptr;
    if (disk_file_create(path, FILE_BYTES, fault) != 0 ||
        floor_disk_open(&disk, path, -1, fault) != 0) {
        mem_close(&mem);
        return fault_errno(fault);
    }
    const uint8_t *payload = floor_payload_alloc(&mem);
    for (rows->count = 0; rows->count < FLOOR_ROWS_MAX; rows->count++) {
        struct floor_row *row = &rows->rows[rows->count];
        row->bytes = sizes[rows->count / 2];
        row->depth = depths[rows->count % 2];
        measure_row(disk, payload, options, row);
    }
    floor_disk_close(disk);
    mem_close(&mem);
    return 0;
}

int floor_measure_writes(const struct floor_options *options,
                         struct floor_rows *rows,
                         struct fault *fault)
{
    if (options->first_cpu >= 0 && poll_loop_pin(options->first_cpu) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot run on CPU %d", options->first_cpu);
    }
    char path[PATH_MAX];
    int length = snprintf(path, sizeof(path), "%s/%s", options->folder, FILE_NAME);
    int file = length > 0 && (size_t)length < sizeof(path) ? mkstemp(path) : -1;
    if (file < 0) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot make a file in %s: %s; run where you may write, or name a folder with --dir",
            options->folder, strerror(errno));
    }
    close(file);
    (void)unlink(path); /* disk_file_create() creates the file; mkstemp() found its name. */
    int result = measure_file(options, path, rows, fault);
    (void)unlink(path);
    return result;
}
