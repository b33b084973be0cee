/* checkpoint.h: memory that a fuzz target fills once and restores before every input.
 *
 * A running replica takes megabytes, of which an input changes a few pages. checkpoint_traced.c
 * restores only changed pages, which takes microseconds. It needs libFuzzer's compiler, which
 * reports every store (-fsanitize-coverage=trace-stores, and the wrapped memcpy, memmove and memset
 * of the address sanitizer). checkpoint_copied.c restores everything, and works with any compiler;
 * the replay of the corpora uses it.
 *
 * A restore leaves the gaps of mem_gaps.h as they are. So an input must not allocate anew in a
 * nested region that was in use at the save.
 */
#ifndef TESTS_FUZZ_CHECKPOINT_H
#define TESTS_FUZZ_CHECKPOINT_H

#include <stdint.h>

/* All checkpoints of a program together. Only the pages in use take memory. */
constexpr uint32_t SAVED_BYTES_MAX = 1024u * 1024 * 1024;

struct checkpoint {
    uint8_t *base; /* Aligned to pages, and zero at first. */
    uint8_t *saved;
    uint64_t bytes;
};

/* Allocate whole pages, which are never freed. */
void checkpoint_allocate(struct checkpoint *checkpoint, uint64_t bytes);

/* Save the present contents, and restore them. */
void checkpoint_save(struct checkpoint *checkpoint);
void checkpoint_restore(struct checkpoint *checkpoint);

#endif
