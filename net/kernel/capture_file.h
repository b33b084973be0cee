/* capture_file.h: the file of a packet capture: its options, and how it is opened and locked.
 * net/dpdk/nic_dpdk_capture.h writes it. */
#ifndef NET_KERNEL_CAPTURE_FILE_H
#define NET_KERNEL_CAPTURE_FILE_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/limits.h"

#include <stdint.h>

constexpr uint32_t CAPTURE_PATH_BYTES = 1024;
#define CAPTURE_FORM "FILE[,size=64MiB][,snap=BYTES], the file's name without a comma"

struct capture_file {
    char path[CAPTURE_PATH_BYTES];
    uint64_t bytes_max;
    uint32_t snap_bytes; /* Captured of each packet, headers included. */
    uint32_t count;      /* Of such captures in this process; 0: one. */
    int fd;
};

/* Parse text of CAPTURE_FORM. Returns false if it is invalid, or a number exceeds its limit
 * CAPTURE_*. */
MUST_USE bool capture_file_parse(const char *text, struct capture_file *file);

/* Open or create the file, lock it, and make it private. Returns 0, or -errno with `fault` set,
 * also if the file is not empty or another process captures into it. */
MUST_USE int capture_file_open(struct capture_file *file, struct fault *fault);

/* Empty the file after a start that failed, so that the next one can use it. */
void capture_file_discard(struct capture_file *file);

#endif
