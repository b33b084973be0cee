/* floor_payload.h: the bytes that the floors write and forward.
 *
 * They lie in one transparent huge page where the kernel offers these, as the entries of a replica
 * do. So a write reaches the disk as one segment. From small pages it would have up to 16, which
 * some disks write more slowly: the engine would then beat its floor.
 */
#ifndef BENCH_FLOOR_FLOOR_PAYLOAD_H
#define BENCH_FLOOR_FLOOR_PAYLOAD_H

#include "engine/base/mem.h"

#include <stdint.h>

uint64_t floor_payload_memory_bytes(void);

/* Allocate ENTRY_BYTES_MAX arbitrary bytes from a region that mem_open_huge() has mapped. */
uint8_t *floor_payload_alloc(struct mem *mem);

#endif
