/* tool_disk.c: see tool_disk.h. */
#include "engine/tools/common/tool_disk.h"

#include "storage/disks/disk_posix.h"
#include "storage/layout/superblock.h"

int tool_disk_open(struct tool_disk *tool,
                   const char *path,
                   enum disk_access access,
                   uint64_t memory_bytes,
                   struct fault *fault)
{
    if (mem_open(&tool->mem, disk_posix_memory_bytes() + memory_bytes + 4 * PAGE_BYTES) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory to open %.200s", path);
        return -ENOMEM;
    }
    const struct disk_posix_config config = {.path = path, .access = access};
    int result = disk_posix_open(&tool->disk, &tool->mem, &config, fault);
    if (result != 0) {
        mem_close(&tool->mem);
    }
    return result;
}

void tool_disk_close(struct tool_disk *tool)
{
    if (disk_close_unless_busy(tool->disk)) {
        mem_close(&tool->mem);
    }
}

bool tool_disk_superblock(const char *path, struct superblock *superblock)
{
    struct tool_disk tool;
    struct superblock_set set = {0};
    struct fault ignored = {0};
    bool read = false;
    if (tool_disk_open(&tool, path, DISK_ACCESS_READ_SHARED, PAGE_BYTES, &ignored) == 0) {
        uint8_t *page = mem_alloc(&tool.mem, "superblock page", 1, PAGE_BYTES, PAGE_BYTES);
        read = superblock_load(tool.disk, page, &set, &ignored) == 0;
        tool_disk_close(&tool);
    }
    *superblock = set.newest;
    return read;
}
