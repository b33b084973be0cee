/* store_internal.h: the state behind store.h, and what its files offer each other. */
#ifndef ENGINE_REPLICA_STORE_STORE_INTERNAL_H
#define ENGINE_REPLICA_STORE_STORE_INTERNAL_H

#include "engine/raft/terms.h"
#include "engine/replica/store/checkpoint_bytes.h"
#include "engine/replica/store/read_ahead.h"
#include "engine/replica/store/store.h"

/* The wal returns this number when the scrubber's read ends. */
constexpr uint32_t REPLICA_SCRUB_COOKIE = READ_AHEAD_COOKIES + REPAIR_READS;

/* The snapshot that a leader sends; see snapshot_out.c. */
struct snapshot_out {
    raft_set due;                         /* Peers whose last ACK showed that they need it. */
    bool is_requested;                    /* Such an ACK has come since the last read began. */
    uint32_t request_count;               /* Of these ACKs, since parts were last sent. */
    uint32_t parts_sent[NODE_ID_MAX + 1]; /* Selects the next part for each peer. */
    struct wal_snapshot *snapshot;        /* As last read from the disk. */
};

enum snapshot_in_state { SNAPSHOT_IN_COLLECTING, SNAPSHOT_IN_COMPLETE, SNAPSHOT_IN_WRITING };

/* The snapshot that a follower receives; see snapshot_in.c. */
struct snapshot_in {
    enum snapshot_in_state state;
    struct wire_snapshot first; /* The first part that arrived. */
    uint64_t missing;           /* Bit i: part i. 0: no snapshot is being collected. */
    struct wal_snapshot *snapshot;
    struct raft_snapshot decoded; /* From COMPLETE on. */
};

/* The steps of saving a checkpoint, in their order. */
enum saving_step {
    SAVING_NOTHING,
    SAVING_SESSIONS,
    SAVING_TABLES,
    SAVING_RECENT_ROWS,
    SAVING_CRCS,
    SAVING_DONE,
};

/* See checkpoint_save.c. */
struct checkpoints {
    uint64_t due_position;    /* The next one is due when the log is committed up to here. */
    uint64_t recent_position; /* The tables have the rows of the entries below. */
    uint64_t first_segment;   /* See struct wal_checkpoint; UINT64_MAX: not chosen yet. */

    /* The one that is being saved. */
    enum saving_step step;
    struct wal_checkpoint saved;
    uint64_t end_position;             /* Of its last entry. */
    struct checkpoint_rows table_rows; /* Those that move to the tables. */
    struct checkpoint_rows recent_rows;
    uint32_t next;     /* The row or page at which the step continues. */
    uint32_t state_at; /* Where the next bytes of the state belong. */
    uint32_t state_end;
    uint32_t slice_bytes; /* The work of the current slice so far. */
    bool is_in_slice;
};

struct store_state {
    /* Entries that the core released for writing and the wal has not accepted yet. All are in the
     * log in memory. None: write_first is write_last + 1. */
    uint64_t write_first;
    uint64_t write_last;
    uint64_t in_flight_sum; /* For replica_write_profile(). */

    /* What the core knows of the disk. It never counts an entry as durable before the wal does. */
    struct wal_durable reported_durable;
    uint64_t reported_update_count; /* wal_update_count() when reported_hard was checked. */
    struct hard_state reported_hard;
    struct log_start reported_start; /* The log in memory starts here, too. */
    bool truncate_requested;         /* The core waits for truncate_epoch. */
    uint64_t truncate_epoch;

    struct snapshot_out snapshot_out;
    struct snapshot_in snapshot_in;
    struct checkpoints checkpoints;

    /* Reads. */
    const uint8_t *fetch_buffers[PEERS_MAX]; /* Of the streams, in an order that never changes. */
    uint64_t last_commit_index;              /* At the last poll. */
    uint64_t commit_progress_ns;             /* When that rose, or nothing was uncommitted. */
    uint64_t commit_busy_ns;                 /* When it rose, or something was uncommitted. */
    struct read_ahead ahead;

    struct terms *recovered_terms; /* Used only while the log is opened. */
};

/* Update what the context knows of the disk, whose state changes only in wal_poll(). */
void replica_follow_disk(struct replica *r);
/* The disk has replaced the log with this snapshot: do the same in memory. */
void replica_log_replace(struct replica *r, const struct wal_snapshot *snapshot);
/* The log in memory has begun anew, and has no checkpoint. */
void replica_checkpoints_begin(struct replica *r);
/* Let the log grow by an interval before the next checkpoint. A large state makes it longer. */
void replica_plan_checkpoint(struct replica *r, uint64_t state_bytes);
/* After replica_checkpoints_begin(): continue behind entry `last`, with the bytes of its
 * checkpoint. */
void replica_restore_checkpoint(struct replica *r,
                                const struct entry_header *last,
                                const uint8_t *bytes,
                                uint32_t byte_count);
void replica_reads_init(struct replica *r, struct mem *mem);
/* Collect the reads that have ended. Returns their number. */
uint32_t replica_collect_reads(struct replica *r);
/* Copy the wal's counters of bad snapshots. */
void replica_count_snapshots(struct replica *r);
/* Call this after every wal_poll(): the snapshot may be durable now. */
void replica_snapshot_follow(struct replica *r);

#endif
