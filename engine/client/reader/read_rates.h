/* read_rates.h: how fast each node sends old records to a reader, and which ones are too slow.
 *
 * A reader measures the node that it reads from. If the rest of its range would take long, it takes
 * a *sample* from each other node, which is just the next part of that range. A program that limits
 * the rate itself finds all nodes equally fast.
 *
 * It begins zeroed. Must not know streams, or which node a reader prefers.
 */
#ifndef ENGINE_CLIENT_READER_READ_RATES_H
#define ENGINE_CLIENT_READER_READ_RATES_H

#include "engine/base/limits.h"
#include "engine/raft/quorum.h"

/* It lasts from its first frame to its last one. Its longest gap does not count, because that may
 * be a pause of the program or the host. */
struct read_measurement {
    uint64_t bytes;
    uint64_t record_count;
    uint64_t first_ns;
    uint64_t last_ns;
    uint64_t longest_gap_ns;
    uint32_t poll_count; /* Polls that have delivered frames. */
};

struct read_rates {
    struct read_measurement current;
    bool is_sample;
    bool wants_samples;
    uint32_t measurement_count;
    raft_set measured;
    raft_set slow;
    uint64_t bytes_per_s[NODE_ID_MAX + 1]; /* By node, of the `measured` ones. */
};

/* A poll has delivered frames, which the caller has counted in `current`. */
void read_rates_note_poll(struct read_rates *rates, uint64_t now_ns);

/* If the measurement of `node` is complete, update `slow` and `wants_samples`, and begin the next
 * one. The reader lacks `record_count` records. Returns whether it should choose its node anew. */
bool read_rates_judge(struct read_rates *rates, uint8_t node, uint64_t record_count);

#endif
