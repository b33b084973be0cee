/* log_copy.h: copy a whole log to a disk with a larger ring.
 *
 * The copy is the same store: it has every field of the superblock but the ring's size, the
 * watermark pages, the snapshots, and the entries that recovery proves. It has no pages of earlier
 * generations, which would be misplaced in the new ring, and no checkpoints, whose tables depend on
 * the ring's size.
 *
 * Invariant: the original is only read, and the copy gets its superblocks last. It must not know
 * files. The caller ensures that no node starts with the original afterwards.
 */
#ifndef STORAGE_RECOVERY_LOG_COPY_H
#define STORAGE_RECOVERY_LOG_COPY_H

#include "storage/recovery/scan.h"

constexpr uint32_t LOG_COPY_BUFFER_BYTES = RECOVER_BUFFER_BYTES + WRITE_BYTES_MAX;

enum log_copy_step { LOG_COPY_WRITING, LOG_COPY_VERIFYING };

struct log_copy_config {
    struct disk *from;
    struct disk *to;          /* Reads as zeros. */
    struct geometry geometry; /* Of the copy, with the segment and the window of the original. */
    bool quick;               /* Do not write zeros to the unused pages. */
    uint8_t *buffer;          /* LOG_COPY_BUFFER_BYTES, page aligned; borrowed. */
    /* Called often, with the bytes that this step has done so far. */
    void (*progress)(void *context, enum log_copy_step step, uint64_t bytes);
    void *context;
};

/* Write the copy durably, and verify it by a recovery. Blocks. Returns 0, or a negative errno with
 * `fault` set: -EBADMSG if the original is not whole. */
MUST_USE int log_copy(const struct log_copy_config *config, struct fault *fault);

#endif
