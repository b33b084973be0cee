/* stream_in_internal.h: what stream_in.c and gaps.c share. No other file includes it. */
#ifndef ENGINE_REPLICA_REPLICATION_STREAM_IN_INTERNAL_H
#define ENGINE_REPLICA_REPLICATION_STREAM_IN_INTERNAL_H

#include "engine/replica/replication/stream.h"

static inline struct reassembly *reassembly_at(const struct stream_in *in, uint64_t index)
{
    return &in->reassemblies[index & (REASSEMBLY_MAX - 1)];
}

/* Begin a new stream, of which nothing has arrived. */
void gaps_begin(struct stream_in *in);

/* No gap needs a report, until the next gaps_update(). */
void gaps_forget(struct stream_in *in);

/* Note how far a frame of kind ENTRY shows the leader to have sent. */
void gaps_note_frame(struct stream_in *in, const struct wire_frame *frame, uint64_t now_ns);

/* Look for gaps. Call it after each frame, and at stream_in_deadline_ns(). */
void gaps_update(struct stream_in *in, const struct replica_context *context);

/* Put into an ACK what has arrived, and the gaps that are old enough. */
void gaps_report(struct stream_in *in,
                 const struct replica_context *context,
                 bool is_current_stream,
                 struct wire_ack *ack);

#endif
