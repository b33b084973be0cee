/* checkpoint_copied.c: restores a checkpoint by copying all of it. See checkpoint.h. */
#include "tests/fuzz/checkpoint.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/mem_gaps.h"
#include "tests/fuzz/past_gaps.h"

#include <stdlib.h>
#include <string.h>

void checkpoint_allocate(struct checkpoint *checkpoint, uint64_t bytes)
{
    checkpoint->bytes = (bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    checkpoint->base = aligned_alloc(PAGE_BYTES, checkpoint->bytes);
    checkpoint->saved = aligned_alloc(PAGE_BYTES, checkpoint->bytes);
    ASSERT(checkpoint->base != nullptr);
    ASSERT(checkpoint->saved != nullptr);
    memset(checkpoint->base, 0, checkpoint->bytes);
}

static void copy(void *target, const void *source, uint64_t bytes)
{
    if (MEM_GAP_BYTES == 0) {
        memcpy(target, source, bytes); /* It is faster. */
    } else {
        copy_past_gaps(target, source, bytes);
    }
}

void checkpoint_save(struct checkpoint *checkpoint)
{
    copy(checkpoint->saved, checkpoint->base, checkpoint->bytes);
}

void checkpoint_restore(struct checkpoint *checkpoint)
{
    copy(checkpoint->base, checkpoint->saved, checkpoint->bytes);
}
