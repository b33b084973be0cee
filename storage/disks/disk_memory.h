/* disk_memory.h: a disk in memory, for `--durability memory` and tests.
 *
 * It is never durable, and says so. A request takes effect when it is submitted, and completes at
 * the next poll, in order. There is no descriptor to wait for.
 */
#ifndef STORAGE_DISKS_DISK_MEMORY_H
#define STORAGE_DISKS_DISK_MEMORY_H

#include "engine/base/mem.h"
#include "storage/disk.h"

/* What disk_memory_open() allocates for a disk of `bytes`. */
uint64_t disk_memory_memory_bytes(uint64_t bytes);

/* Open a disk of `bytes` zeros, a multiple of PAGE_BYTES. It is allocated from `mem`. */
struct disk *disk_memory_open(struct mem *mem, uint64_t bytes);

#endif
