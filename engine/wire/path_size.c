/* path_size.c: see path_size.h. */
#include "engine/wire/path_size.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"

/* Payloads are multiples of it, so a finer search gains nothing. */
constexpr uint32_t STEP_BYTES = 8;

void path_size_begin(struct path_size *size, uint32_t frame_bytes, uint64_t first_probe_ns)
{
    *size = (struct path_size){.current_bytes = frame_bytes,
                               .target_bytes = size->target_bytes,
                               .next_probe_ns = first_probe_ns,
                               .wait_ns = PATH_PROBE_MIN_NS};
}

bool path_size_is_settled(const struct path_size *size)
{
    return size->lost_bytes != 0 && size->lost_bytes <= size->current_bytes + STEP_BYTES;
}

static uint64_t limited_wait_ns(uint64_t wait_ns)
{
    wait_ns = max_u64(wait_ns, PATH_PROBE_MIN_NS);
    return min_u64(wait_ns, PATH_PROBE_MAX_NS);
}

static uint32_t candidate_bytes(const struct path_size *size)
{
    if (size->lost_bytes == 0 || size->lost_bytes > size->target_bytes) {
        return size->target_bytes;
    }
    if (path_size_is_settled(size)) {
        return size->lost_bytes;
    }
    if (size->current_bytes < FRAME_BYTES_USUAL && size->lost_bytes > FRAME_BYTES_USUAL) {
        return FRAME_BYTES_USUAL;
    }
    return (size->current_bytes + size->lost_bytes + STEP_BYTES) / 2 / STEP_BYTES * STEP_BYTES;
}

uint32_t path_size_next_probe(struct path_size *size, uint64_t now_ns)
{
    ASSERT(path_size_probe_is_due(size, now_ns));
    if (size->probed_bytes != 0) {
        size->lost_bytes = size->probed_bytes;
    }
    if (path_size_is_settled(size)) {
        size->wait_ns = limited_wait_ns(2 * size->wait_ns);
    }
    size->probed_bytes = candidate_bytes(size);
    ASSERT(size->probed_bytes > size->current_bytes);
    size->probe_sent_ns = now_ns;
    size->next_probe_ns = now_ns + size->wait_ns;
    return size->probed_bytes;
}

bool path_size_confirm(struct path_size *size, uint32_t frame_bytes, uint64_t now_ns)
{
    if (frame_bytes <= size->current_bytes || frame_bytes > size->target_bytes) {
        return false;
    }
    if (frame_bytes == size->probed_bytes) {
        size->wait_ns = limited_wait_ns(2 * (now_ns - size->probe_sent_ns));
    }
    size->current_bytes = frame_bytes;
    size->probed_bytes = 0;
    size->lost_bytes = size->lost_bytes > frame_bytes ? size->lost_bytes : 0;
    size->next_probe_ns = now_ns;
    return true;
}
