/* recover.h: find out what a log on disk holds, and prove it. Reads only.
 *
 * Recovery determines two positions: T, the end of the longest prefix of whole, chained entries,
 * and D, the highest position below which everything was once durable. From these and from the
 * pages above T it concludes whether the log is clean, torn, suspect or damaged.
 * docs/internals/storage.md, section 3, has the rules and their reasons. The first bad page is not
 * taken for the end of the log, because that rule loses acknowledged entries.
 */
#ifndef STORAGE_RECOVERY_RECOVER_H
#define STORAGE_RECOVERY_RECOVER_H

#include "engine/base/assert.h"
#include "engine/base/entry.h"
#include "engine/base/entry_id.h"
#include "engine/base/fault.h"
#include "engine/base/hard_state.h"
#include "engine/base/kept_members.h"
#include "storage/disk.h"

#include <stdint.h>

/* A segment boundary. The log begins at one of them. */
struct log_start {
    uint64_t position;    /* Of the first entry at or after the boundary. */
    struct entry_id last; /* The entry before that one; {0, 0}: none. */
    uint64_t offset;      /* Client offset of the first record from there. */
};

enum recover_kind {
    RECOVER_CLEAN, /* The log ends where its last entry ends. */
    /* Pages of writes in flight at a power cut are missing; no such write was acknowledged. */
    RECOVER_TORN,
    /* Durable data is gone: entries (T < D), a write within the prefix, both copies of the start's
     * snapshot, or an update of the superblock. */
    RECOVER_DAMAGED,
    /* T >= D, but a bad page above T may have been a part of an acknowledged entry. It may also be
     * a write that the power cut tore within the page: one node cannot tell. */
    RECOVER_SUSPECT,
};

struct recovery {
    enum recover_kind kind;
    /* From the superblock. */
    uint64_t cluster;
    uint8_t node;
    uint64_t store;
    uint64_t incarnation;
    struct hard_state hard; /* With the vote threshold of an earlier loss, if there was one. */
    struct kept_members members;
    struct kept_ipv6 members_ipv6;
    uint16_t version;
    uint32_t protection;     /* PROTECTION_* */
    uint64_t diverged_index; /* As in the superblock. */
    bool joins_only;         /* Likewise. */
    uint64_t epoch;
    uint64_t truncate_position;
    struct entry_id truncate_last;
    struct log_start start;
    bool start_incomplete; /* See wal_trim_incomplete(). */
    uint64_t ring_bytes;
    uint64_t segment_bytes;
    uint64_t window_bytes;
    uint64_t end_position;     /* T */
    uint64_t durable_position; /* D */
    struct entry_id last;      /* The last entry of the prefix that ends at T. */
    uint64_t next_offset;
    uint64_t entry_count;
    /* Recovery began with the checkpoint of this entry, and read no entry below it; 0: it read all.
     */
    uint64_t checkpoint_index;
    uint16_t checkpoint_area;
    /* Of a damaged or suspect log: what it may have lost. */
    struct entry_id true_last; /* The highest entry that the log is known to have held. */
    /* Entries above true_last may be lost: bad pages may hide them, or nothing names what was
     * durable above T. */
    bool tail_unreadable;
    /* A candidate whose last entry is at least this has everything that may be lost (design D5). */
    struct entry_id vote_threshold;
    /* The disk lost a write of the entry with this index in the prefix; 0: none is known. */
    uint64_t mismatch_index;
    uint64_t watermark_position;    /* Of the highest watermark page of this epoch; 0: none. */
    struct entry_id watermark_last; /* The last entry below it. */
    /* Why each copy of the start's snapshot is bad. nullptr: the copy is valid, or the log was
     * never trimmed. One valid copy is enough: wal_open() restores the other one. */
    const char *snapshot_errors[SNAPSHOT_COPIES];
    /* Entries of other nodes cannot repair this log: the start's snapshot or a superblock update is
     * lost. */
    bool beyond_repair;
    uint32_t bad_pages;
    uint64_t bad_position; /* Of the first one; T if there is none. */
    uint64_t suspect_end;  /* Of the last one that may have been acknowledged; 0: none. */
    uint64_t window_end;   /* No readable entry at or above it counts. */
    /* With recover_config.inspect: the code of the fault with which a node refuses this log; 0:
     * none. */
    int refused;
    char what[512]; /* One line that describes the log; empty for RECOVER_CLEAN. */
};

/* Receives what recovery reads. Members may be nullptr. */
struct recover_visitor {
    void (*entry)(void *context, const uint8_t *entry);
    /* The snapshot at the start of a trimmed log: `bytes` as given to wal_put_snapshot(). */
    void (*snapshot)(void *context,
                     const struct log_start *start,
                     const void *bytes,
                     uint32_t count);
    void *context;
    /* An entry above the prefix that the log is known to have held: its headers can be read at
     * `position`, or the entry there names it as its predecessor. If several calls have the same
     * index, the last one is right. */
    void (*known)(void *context, struct entry_id id, uint64_t position);
    /* The checkpoint at which recovery begins. The call follows `snapshot`, and replaces those of
     * `entry` up to and with `last`. */
    void (*checkpoint)(void *context,
                       const struct entry_header *last,
                       const uint8_t *bytes,
                       uint32_t count);
};

constexpr uint32_t RECOVER_BUFFER_BYTES = 2u * 1024u * 1024u;

struct recover_config {
    uint64_t cluster; /* The expected log; 0: any, for `node` too. */
    uint8_t node;
    uint32_t lacked_protection;            /* A log that requires any of it gives -ENOKEY. */
    uint8_t *buffer;                       /* RECOVER_BUFFER_BYTES, page aligned; borrowed. */
    const struct recover_visitor *visitor; /* Or nullptr. */
    /* CHECKPOINT_BYTES_MAX, page aligned: recovery may begin at a checkpoint. Or nullptr. */
    uint8_t *checkpoint_buffer;
    /* For offline tools: continue although a superblock slot has no valid copy or the file is
     * truncated. The log is then RECOVER_DAMAGED, and recovery.refused has the fault's code.
     * After any bad page, read the whole ring. */
    bool inspect;
};

/* Read the superblock and the ring of `disk`, and judge the log. A second call gives the same
 * result.
 *
 * Returns 0 with `recovery` filled, also for a damaged log. Otherwise a negative errno with `fault`
 * set: not a log, one of another cluster, node or version, a truncated file, a superblock slot
 * without a valid copy, or no superblock at all before entries of a log.
 */
MUST_USE int recover(struct disk *disk,
                     const struct recover_config *config,
                     struct recovery *recovery,
                     struct fault *fault);

const char *recover_kind_name(enum recover_kind kind);

static inline bool recover_snapshot_is_bad(const struct recovery *found)
{
    return found->snapshot_errors[0] != nullptr || found->snapshot_errors[1] != nullptr;
}
static_assert(SNAPSHOT_COPIES == 2, "both copies are examined");

/* Clean or torn: a node starts with such a log as it is. */
static inline bool recover_is_whole(const struct recovery *found)
{
    return found->kind == RECOVER_CLEAN || found->kind == RECOVER_TORN;
}

/* Whether an entry above the prefix counts: it shows what the log once held. It begins on `page` at
 * `position`; `page_valid`: the whole page is valid, and not only the entry's headers. False: it is
 * void or a leftover of a lost write, or the page is bad and contradicts the prefix. */
struct scan_log;
bool recover_entry_counts(const struct recovery *found,
                          const struct scan_log *log,
                          uint64_t position,
                          const uint8_t *page,
                          bool page_valid);

#endif
