/* scrub.h: while a node runs, checks its log on disk in the background and repairs damaged entries
 * (docs/internals/storage.md, "Scrubbing").
 *
 * A pass reads all entries that are both durable and committed, from the start of the log, at a
 * limited rate, and makes the checks of recovery. The bytes of a damaged entry come from memory,
 * from its intact parts on disk, or from a peer (engine/replica/repair/entry_requester.h). They are
 * checked, and only the damaged pages are written. If no node has the entry, its range is checked
 * again later, and the pass continues after it.
 *
 * Damaged bytes do not show which entry they were. The log in memory knows the positions of some
 * entries, at least one in each stride. Repair begins at the next such position above the damage
 * and proceeds downwards, because each entry names the one below.
 *
 * A state machine: it says what to read or write, and the replica does so, one request at a time.
 * Must not know devices, votes or who leads. The caller passes the time.
 */
#ifndef ENGINE_REPLICA_REPAIR_SCRUB_H
#define ENGINE_REPLICA_REPAIR_SCRUB_H

#include "engine/log/damaged_ranges.h"
#include "engine/log/log.h"
#include "engine/raft/raft.h"
#include "engine/replica/repair/entry_requester.h"
#include "storage/recovery/scan.h"

#include <stdint.h>

enum scrub_state {
    SCRUB_IDLE,        /* Until the next pass, or until a damaged range is due. */
    SCRUB_WANTS_READ,  /* As soon as the rate allows it. */
    SCRUB_READS,       /* The read is in flight. */
    SCRUB_HAS_READ,    /* The next step checks what was read. */
    SCRUB_REQUESTS,    /* Requests an entry from the peers. */
    SCRUB_WANTS_WRITE, /* Of one page. */
    SCRUB_WRITES,      /* The write is in flight. */
    SCRUB_HAS_WRITTEN,
};

/* A position between two entries. */
struct scrub_cursor {
    uint64_t position;
    struct entry_id last; /* The entry that ends here; its term is 0 if unknown. */
};

/* The repair of adjacent damaged entries above scrub.cursor, from the last to the first. */
struct scrub_repair {
    bool active;
    struct wanted_entry want; /* The entry to check or restore now. */
    struct scrub_cursor end;  /* Where the check continues afterwards. */
};

struct scrub {
    enum scrub_state state;
    bool blocked;               /* The read or write was not possible in this iteration. */
    struct scrub_cursor cursor; /* Everything below is checked, in this pass or recheck. */
    /* Where this pass or recheck ends; UINT64_MAX: at the end of the log. */
    uint64_t until;
    /* A pass pauses while a damaged range is checked again. */
    bool pass_active;
    struct scrub_cursor pass_cursor;
    bool snapshot_due; /* The snapshot at the start of the log is not checked yet in this pass. */
    uint64_t pass_begun_ns;
    uint64_t next_pass_ns; /* When the next pass begins; UINT64_MAX: never. */
    struct damaged_ranges damaged_ranges;
    bool rechecking; /* Checks the damaged range at recheck_position, since recheck_ns. */
    uint64_t recheck_position;
    uint64_t recheck_ns;
    uint8_t *buffer; /* ENTRY_BYTES_MAX. */
    uint64_t read_position;
    uint32_t read_bytes;
    uint64_t due_ns; /* When the rate allows the next read. */
    struct scrub_repair repair;
    /* The entry to write: the requester's, or `copy`. */
    struct entry_requester requester;
    uint8_t *copy; /* ENTRY_BYTES_MAX. */
    uint8_t *entry;
    uint32_t page; /* The next page of it to compare with the disk. */
    uint32_t pages_written;
    uint64_t bytes_per_s;
    uint64_t every_ns; /* The interval between the starts of two passes. */
    /* What the superblock says about the log. The replica sets it before each step. */
    struct scan_log disk;
};

uint64_t scrub_memory_bytes(void);
void scrub_init(struct scrub *scrub, struct mem *mem);

/* Begin to scrub, with the first pass at `first_ns`. With a rate of 0 there are no passes, and the
 * scrubber repairs only the damage that other reads meet. */
void scrub_begin(struct scrub *scrub, uint64_t first_ns, uint64_t every_ns, uint64_t bytes_per_s);

/* Whether scrub_step() has anything to do. */
bool scrub_is_due(const struct scrub *scrub, uint64_t now_ns);

/* Proceed as far as possible without the disk. Returns the number of requests sent to peers. */
uint32_t scrub_step(struct scrub *scrub, const struct replica_context *context);

/* Whether a read is wanted now, and which. If the caller starts it, it calls scrub_reading(), and
 * scrub_read() when it has completed. Otherwise it calls scrub_blocked(). */
struct scrub_read {
    uint64_t position;
    uint32_t bytes;
    uint8_t *buffer;
};
MUST_USE bool scrub_wants_read(const struct scrub *scrub, uint64_t now_ns, struct scrub_read *read);
void scrub_reading(struct scrub *scrub, const struct replica_context *context);
void scrub_read(struct scrub *scrub);

/* Whether a page of `*entry` must be written now. The calls that follow are as for reads:
 * scrub_writing() and scrub_written(), or scrub_blocked(). */
MUST_USE bool scrub_wants_write(const struct scrub *scrub, uint8_t **entry, uint32_t *page);
void scrub_writing(struct scrub *scrub, const struct replica_context *context);
void scrub_written(struct scrub *scrub);

/* Whether to check both copies of the snapshot at the start of the log now, once a pass. The caller
 * also repairs a damaged copy. It calls scrub_snapshot_checked() when it has started the check. */
MUST_USE bool scrub_wants_snapshot(const struct scrub *scrub,
                                   const struct replica_context *context);
void scrub_snapshot_checked(struct scrub *scrub, const struct replica_context *context);

/* The wanted read or write is not possible now. */
void scrub_blocked(struct scrub *scrub);

/* Process a frame of kind REPAIR_ENTRY, or REPAIR_REPLY. */
void scrub_receive(struct scrub *scrub,
                   const struct replica_context *context,
                   const struct wire_frame *frame);
void scrub_refused(struct scrub *scrub,
                   const struct replica_context *context,
                   const struct wire_frame *frame);

/* When to call scrub_step() even if no frame arrives. */
uint64_t scrub_deadline_ns(const struct scrub *scrub);

#endif
