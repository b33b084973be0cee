/* pending_reads.h: linearizable reads that wait for a proof of leadership.
 *
 * Such a read waits until the core has confirmed that this node led when the read arrived, and
 * until the entries that were committed at that time are applied (rules G1 to G3). Then the reader
 * answers it. A frame that the network repeats is ignored while the first one waits.
 *
 * At most PENDING_READS_MAX reads wait; further ones are answered WIRE_BUSY. If the confirmation
 * becomes impossible, the read is refused.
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
};

struct pending_reads {
    uint32_t count;
    struct pending_read reads[PENDING_READS_MAX];
};

/* Process a frame of kind READ: pass it to the reader, let it wait, or refuse it. */
void pending_reads_request(struct pending_reads *pending_reads,
                           struct reader *reader,
                           const struct replica_context *context,
                           const struct wire_frame *frame,
                           struct nic_address from);

/* Answer the reads that need not wait any longer. Call it after executing the core's effects.
 * Returns the number of answers. */
uint32_t pending_reads_serve(struct pending_reads *pending_reads,
                             struct reader *reader,
                             const struct replica_context *context);

#endif
