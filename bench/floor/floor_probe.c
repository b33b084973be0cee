/* floor_probe.c: measures bench/floor/floor_disk.c alone, for a comparison with fio.
 *
 * floor-probe PATH DEPTH BYTES SECONDS -> {"writes": N, "mean_ns": N}
 *
 * PATH must be written in its whole length. As with fio, DEPTH writes are in flight, each from a
 * buffer of its own, and the thread sleeps between completions.
 */
#include "bench/floor/floor_disk.h"
#include "engine/base/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(int argc, char **argv)
{
    if (argc != 5) {
        (void)fprintf(stderr, "usage: floor-probe PATH DEPTH BYTES SECONDS\n");
        return FAULT_USAGE;
    }
    uint32_t depth = (uint32_t)strtoul(argv[2], nullptr, 10);
    uint32_t bytes = (uint32_t)strtoul(argv[3], nullptr, 10);
    uint8_t *buffers = aligned_alloc(PAGE_BYTES, (size_t)depth * bytes);
    struct floor_disk *disk = nullptr;
    struct fault fault = {0};
    if (buffers == nullptr || floor_disk_open(&disk, argv[1], -1, &fault) != 0) {
        (void)fprintf(stderr, "%s\n", buffers == nullptr ? "no memory" : fault.text);
        return FAULT_ENVIRONMENT;
    }
    memset(buffers, 0x5a, (size_t)depth * bytes);
    uint64_t end_ns = clock_now_ns() + (uint64_t)(strtod(argv[4], nullptr) * (double)NS_PER_SEC);
    uint64_t submitted = 0;
    uint64_t completed = 0;
    uint64_t total_ns = 0;
    bool ending = false;
    while (!ending || completed < submitted) {
        for (; !ending && submitted - completed < depth; submitted++) {
            floor_disk_write(disk, buffers + submitted % depth * bytes, bytes, clock_now_ns());
        }
        uint64_t began_ns[DISK_QUEUE_MAX];
        uint32_t count = floor_disk_poll(disk, began_ns, DISK_QUEUE_MAX);
        uint64_t now_ns = clock_now_ns();
        for (uint32_t i = 0; i < count; i++) {
            total_ns += now_ns - began_ns[i];
        }
        completed += count;
        ending = now_ns >= end_ns;
        if (count == 0) {
            floor_disk_wait(disk);
        }
    }
    floor_disk_close(disk);
    free(buffers);
    (void)printf("{\"writes\": %" PRIu64 ", \"mean_ns\": %" PRIu64 "}\n", completed,
                 completed == 0 ? 0 : total_ns / completed);
    return 0;
}
