/* path_test.c: the leader tests whether full frames reach a follower whose version lacks PATH.
 *
 * Heartbeats are small, so an idle cluster would not notice a path that drops larger frames. The
 * test sends pairs of probes: a small one, then one of the base size. An ACK names the last probe
 * that has arrived. The search for a larger frame size uses the same numbers, and pauses meanwhile.
 */
#include "engine/replica/replication/stream_out_internal.h"

static_assert(PATH_PAIRS_MAX <= 32, "each pair has a bit in small_pairs");

void stream_out_test_path(struct stream_out *out, const struct replica_context *context)
{
    struct frame_size *size = &out->frame_size;
    if (!out->active || size->path.target_bytes == 0 || out->path_test.is_running) {
        return;
    }
    size->path.probed_bytes = 0;
    out->path_test = (struct path_test){
        .is_running = true,
        /* Another client may not have read the last result yet. */
        .is_lossy = out->path_test.is_lossy,
        .first_number = (uint8_t)(size->probe_number % UINT8_MAX + 1),
        .next_ns = context->now_ns,
    };
}

uint32_t path_test_send(struct stream_out *out, const struct replica_context *context)
{
    struct path_test *test = &out->path_test;
    if (context->now_ns < test->next_ns) {
        return 0;
    }
    bool is_lossy = (uint32_t)__builtin_popcount(test->small_pairs) >= PATH_PAIRS_LOSSY;
    if (is_lossy || test->pair_count == PATH_PAIRS_MAX) {
        test->is_lossy = is_lossy;
        test->is_running = false;
        return 0;
    }
    frame_size_send_probe(out, context, FRAME_BYTES_MIN);
    frame_size_send_probe(out, context, ENTRY_FRAME_BYTES_MIN);
    test->pair_count++;
    test->next_ns = context->now_ns + PATH_PROBE_MIN_NS;
    return 2;
}

void path_test_ack(struct stream_out *out, const struct wire_ack *ack)
{
    struct path_test *test = &out->path_test;
    /* The numbers run from 1 to UINT8_MAX. */
    uint32_t sent_before = ((uint32_t)ack->probe + UINT8_MAX - test->first_number) % UINT8_MAX;
    if (ack->probe == 0 || sent_before >= 2 * test->pair_count) {
        return;
    }
    if (sent_before % 2 == 0) {
        test->small_pairs |= 1u << (sent_before / 2);
    } else {
        test->is_lossy = false;
        test->is_running = false;
    }
}
