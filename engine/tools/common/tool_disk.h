/* tool_disk.h: the disk of a log, with memory of its own, for commands that transfer pages one
 * after the other. Does without io_uring, which some machines and containers forbid.
 */
#ifndef ENGINE_TOOLS_COMMON_TOOL_DISK_H
#define ENGINE_TOOLS_COMMON_TOOL_DISK_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "storage/disk.h"
#include "storage/kernel/disk_file.h"
#include "storage/layout/layout.h"

struct tool_disk {
    struct mem mem;
    struct disk *disk;
};

/* Open `path`. `memory_bytes` of tool->mem are left for the caller's buffers. Returns 0, or -errno
 * with the fault set and nothing open. */
MUST_USE int tool_disk_open(struct tool_disk *tool,
                            const char *path,
                            enum disk_access access,
                            uint64_t memory_bytes,
                            struct fault *fault);

/* Close the disk and release its memory. If a request hangs, both stay until the process ends,
 * because the kernel still uses them. */
void tool_disk_close(struct tool_disk *tool);

/* Read the newest superblock of the log at `path`, also while a process has it open. Returns false
 * when none can be read. */
MUST_USE bool tool_disk_superblock(const char *path, struct superblock *superblock);

#endif
