/* read_source.h: chooses a follower for a reader of many old records, if its caller has chosen no
 * node.
 *
 * Such a reader fills the link of the node that it reads. Every commit needs the leader's link, but
 * a quorum can do without one follower's. So all clients prefer the same node: a learner, or else
 * the follower with the highest id. A reader passes over nodes that are too slow (read_rates.h).
 *
 * A follower only provides records. The reader leaves it at any other reply, and at the end of its
 * log. So only the leader says where the log starts and ends.
 *
 * It begins with `old_records`, and all other members zero. Must not know how records are
 * delivered.
 */
#ifndef ENGINE_CLIENT_READER_READ_SOURCE_H
#define ENGINE_CLIENT_READER_READ_SOURCE_H

#include "engine/client/reader/read_rates.h"
#include "engine/client/reader/read_stream.h"
#include "engine/raft/quorum.h"

struct read_source {
    uint32_t old_records;  /* A reader that lacks this many records moves at once. */
    uint8_t node;          /* The follower; 0: the reader uses the leader. */
    uint64_t record_count; /* Delivered since the source was last chosen, ... */
    uint64_t bytes;        /* ... and their bytes. */
    uint64_t stalled_ns;   /* Since when the polls have delivered nothing; 0: the last one has. */
    raft_set avoided;      /* Followers that have failed the reader. */
    uint64_t avoided_until_ns;
    struct read_rates rates;
};

static inline void read_source_count(struct read_source *source, const struct read_frame *frame)
{
    source->record_count += frame->end.offset - frame->begin.offset;
    source->bytes += frame->records_bytes;
    source->rates.current.record_count += frame->end.offset - frame->begin.offset;
    source->rates.current.bytes += frame->records_bytes;
    source->stalled_ns = 0;
}

/* The reader lacks `record_count` committed records. Returns whether it should move from the leader
 * to `node` now. */
bool read_source_choose(struct read_source *source,
                        struct client *client,
                        uint64_t record_count,
                        uint64_t now_ns);

/* The same for a reader at any node, because of its rate or for a sample. `node` may become 0. */
bool read_source_compare(struct read_source *source,
                         const struct read_stream *stream,
                         uint64_t record_count);

/* The leader sends no stream. If the reader wanted only a sample, it returns to a follower. */
void read_source_end_sample(struct read_source *source, const struct client *client);

/* Whether the follower is silent, sends no records, or has sent all that it has. */
bool read_source_is_spent(struct read_source *source,
                          const struct read_stream *stream,
                          uint64_t now_ns);

/* Return to the leader. Unless the follower `has_served` all old records, avoid it for some time,
 * and until it answers. */
void read_source_leave(struct read_source *source,
                       struct client *client,
                       bool has_served,
                       uint64_t now_ns);

#endif
