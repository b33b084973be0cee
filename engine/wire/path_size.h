/* path_size.h: the size of the frames on one path, and the search for a larger one (RFC 8899).
 *
 * Every path must carry frames of ENTRY_FRAME_BYTES_MIN, the *base size*. The owner falls back to
 * it when larger frames are lost. From then on, only a probe that has arrived raises the size.
 *
 * A search tries the target, and then bisects. When it has settled, it keeps trying the next larger
 * size, ever less often. If that arrives, the path has grown or a probe was lost by chance, and a
 * new search begins.
 *
 * Must not know what a probe looks like, or how the owner detects loss.
 */
#ifndef ENGINE_WIRE_PATH_SIZE_H
#define ENGINE_WIRE_PATH_SIZE_H

#include <stdint.h>

struct path_size {
    uint32_t current_bytes;
    uint32_t target_bytes; /* The largest that both ports accept; 0: not known yet. */
    uint32_t probed_bytes; /* Of the last probe; 0: there is none, or it has arrived. */
    uint32_t lost_bytes;   /* Of the smallest probe that this search has lost; 0: none. */
    uint64_t probe_sent_ns;
    uint64_t next_probe_ns;
    uint64_t wait_ns; /* Then a probe counts as lost. */
};

/* Use frames of `frame_bytes`, and begin a new search from there. The target stays. */
void path_size_begin(struct path_size *size, uint32_t frame_bytes, uint64_t first_probe_ns);

static inline bool path_size_is_reduced(const struct path_size *size)
{
    return size->current_bytes < size->target_bytes;
}

static inline bool path_size_probe_is_due(const struct path_size *size, uint64_t now_ns)
{
    return path_size_is_reduced(size) && now_ns >= size->next_probe_ns;
}

/* Whether the next larger size was tried in vain. */
bool path_size_is_settled(const struct path_size *size);

/* A probe is due. Returns its size. The caller sends it. */
uint32_t path_size_next_probe(struct path_size *size, uint64_t now_ns);

/* A probe of `frame_bytes` has arrived. Returns whether the frames have grown. */
bool path_size_confirm(struct path_size *size, uint32_t frame_bytes, uint64_t now_ns);

#endif
