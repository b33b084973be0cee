/* tool_disk.c: see tool_disk.h. */
#include "engine/tools/common/tool_disk.h"

#include "storage/disks/disk_posix.h"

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
