/* store.h: a replica's log on disk: its recovery, its writes and reads, snapshots and checkpoints.
 *
 * Invariant: only this part tells the core what is durable and where the log starts.
 */
#ifndef ENGINE_REPLICA_STORE_STORE_H
#define ENGINE_REPLICA_STORE_STORE_H

#include "engine/replica/proposals/proposals.h"

/* disk_poll.c */

uint64_t replica_store_memory_bytes(void);
void replica_store_init(struct replica *r, struct mem *mem);
void replica_store_check(const struct replica *r);
/* Submit and complete requests of the disk. Returns how many. */
uint32_t replica_poll_disk(struct replica *r);
/* Follower: see `begin_at` of struct replica_context. */
bool replica_begin_at(void *replica, uint64_t offset);
/* The same, unless nothing waits to be submitted. */
uint32_t replica_submit(struct replica *r);
/* Tell the core what has become durable. */
void replica_report_durable(struct replica *r);
/* Whether the core has yet to learn of durable entries. */
bool replica_has_new_durable(const struct replica *r);
/* Whether only entries keep the disk busy, and the core knows of everything else that it did. */
bool replica_only_appends(const struct replica *r);
/* Poll the disk, report what is durable, move the log's start, and hand over the reads that have
 * ended. Returns how much it did. */
uint32_t replica_collect(struct replica *r);

/* disk_writes.c */

/* Execute RAFT_EFFECT_WRITE_LOG and RAFT_EFFECT_TRUNCATE_LOG. */
void replica_release_entries(struct replica *r, const struct raft_effect *effect);
void replica_truncate_log(struct replica *r, const struct raft_effect *effect);
/* Queue released entries until the wal accepts no more. Returns the number of writes. */
uint32_t replica_write_log(struct replica *r);
/* The last entry that the wal has accepted. */
uint64_t replica_queued_index(const struct replica *r);
/* Queue the snapshot of a segment boundary, from which the log can start later, if one is due. */
void replica_write_snapshot(struct replica *r);

/* checkpoint_save.c: save one slice of a checkpoint, if one is due or in progress. The last slice
 * hands it to the wal. Returns the number of slices. */
uint32_t replica_write_checkpoint(struct replica *r);

/* open_log.c */

/* Recover the log and start the core. Blocks. 0, or a negative errno with `fault` set. */
MUST_USE int replica_log_open(struct replica *r, enum wal_accept accept, struct fault *fault);
/* Read the log, and check that it may give up durable entries. The same results. */
MUST_USE int replica_log_check_discard(struct replica *r, struct fault *fault);

/* disk_reads.c: start the reads that streams, clients and the repairs of peers want. Returns how
 * many of them have ended without the disk. */
uint32_t replica_start_reads(struct replica *r);

/* background_scrub.c: run one step of the scrubber. Returns the number of frames that it sent. */
uint32_t replica_scrub(struct replica *r);

/* snapshot_out.c */

/* Leader: an ACK has shown that this peer needs the snapshot. */
void replica_snapshot_request(struct replica *r, uint8_t peer);
/* Leader: send parts of the snapshot to these peers. Returns their number. */
uint32_t replica_snapshot_send(struct replica *r);

/* snapshot_in.c */

void replica_snapshot_receive(struct replica *r, const struct wire_frame *frame);
/* Begin to write a complete snapshot, if the core and the disk are ready. */
void replica_snapshot_install(struct replica *r);

#endif
