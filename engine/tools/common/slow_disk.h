/* slow_disk.h: parses `--slow-disk`, which delays writes of a disk on request.
 *
 *     TIME[,share=PERCENT][,seed=N][,file=PATH][,group=G]     5ms,share=0.5     0,file=n1.slow
 *
 * With file=PATH the settings are in that file, and may be changed while the node runs. If the file
 * exists already, its settings apply.
 */
#ifndef ENGINE_TOOLS_COMMON_SLOW_DISK_H
#define ENGINE_TOOLS_COMMON_SLOW_DISK_H

#include "engine/base/fault.h"
#include "storage/disks/disk_slow.h"

#include <stdint.h>
#include <stdio.h>

constexpr uint32_t SLOW_DISK_PATH_BYTES = 512;

#define SLOW_DISK_FORM                                                                             \
    "TIME[,share=PERCENT][,seed=N][,file=PATH][,group=G], at most 60s, e.g. 5ms,share=0.5"

struct slow_disk {
    bool is_given;
    bool has_group; /* Only the disk of `group` is slow. */
    uint64_t group;
    uint64_t delay_ns;
    uint64_t share;                  /* Of the writes, in parts per million. */
    uint64_t seed;                   /* 0: choose a random one. */
    char path[SLOW_DISK_PATH_BYTES]; /* "": keep the settings in this process. */
};

/* Returns false if the text has another form. */
MUST_USE bool slow_disk_parse(const char *text, struct slow_disk *slow);

/* Provide the settings for the disk; they live until the process ends. Returns 0, or -errno with
 * the fault set. */
MUST_USE int slow_disk_settings(const struct slow_disk *slow,
                                struct disk_slow_settings **settings,
                                struct fault *fault);

/* Print the settings as one line without newline. */
void slow_disk_print(const struct disk_slow_settings *settings, FILE *out);

#endif
