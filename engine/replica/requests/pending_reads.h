/* pending_reads.h: linearizable reads that wait for a proof of leadership.
 *
 * Such a read waits until the core has confirmed that this node led when the read arrived, and
 * until the entries that were committed at that time are applied (rules G1 to G3). Then the reader
 * answers it. A frame that the network repeats is ignored while the first one waits.
 *
 * At most PENDING_READS_MAX reads wait; further ones are answered WIRE_BUSY. If the confirmation
 * becomes impossible, the read is refused. Reads are confirmed in the order of their arrival, so a
 * poll looks only at the oldest, and costs the same however many wait.
 *
 * Must not know how the core confirms leadership, or the disk.
 */
#ifndef ENGINE_REPLICA_REQUESTS_PENDING_READS_H
#define ENGINE_REPLICA_REQUESTS_PENDING_READS_H

#include "engine/raft/raft.h"
#include "engine/replica/requests/reader.h"

#include <stdint.h>

struct pending_read {
    struct read_request request;
    uint64_t ticket; /* Of the confirmation. */
    uint64_t index;  /* The entry that must be applied before the read is answered. */
    uint64_t received_ns;
    uint64_t previous; /* The number of the previous read with the same hash; 0: none. */
};

/* Reads get consecutive numbers from 1 on. All zeros are an empty table. */
struct pending_reads {
    uint32_t count;
    uint64_t ended_count;                         /* The reads up to this number wait no longer. */
    struct pending_read reads[PENDING_READS_MAX]; /* By number, a ring. */
    uint64_t newest[PENDING_READS_MAX];           /* By hash: the number of its newest read. */
};

/* Process a frame of kind READ: pass it to the reader, let it wait, or refuse it. */
void pending_reads_request(struct pending_reads *pending_reads,
                           struct reader *reader,
                           const struct replica_context *context,
                           const struct wire_frame *frame,
                           struct nic_address from);

/* Answer the reads that need not wait any longer. Call it after executing the core's effects.
 * Returns the work done, which is at most READ_FRAMES_PER_POLL. */
uint32_t pending_reads_serve(struct pending_reads *pending_reads,
                             struct reader *reader,
                             const struct replica_context *context);

#endif
