/* wal_internal.h: the state of a running log, for the files of this folder alone. */
#ifndef STORAGE_WAL_WAL_INTERNAL_H
#define STORAGE_WAL_WAL_INTERNAL_H

#include "engine/base/min_max.h"
#include "storage/layout/checkpoint.h"
#include "storage/layout/segment.h"
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"
#include "storage/wal/wal.h"

/* The most requests in the queue besides those of wal_read(): one for each log write and one more
 * for the write that crosses the ring's end, one each for superblock, watermark page, snapshot
 * and repair, and those of a checkpoint. wal_read() uses the rest of the queue. */
constexpr uint32_t WRITE_IOS_MAX = WRITES_MAX + 5u + CHECKPOINT_WRITES_MAX;
constexpr uint32_t READ_IOS_MAX = DISK_QUEUE_MAX - WRITE_IOS_MAX;
constexpr uint32_t READ_SLOTS = READ_IOS_MAX;
static_assert(DISK_QUEUE_MAX > WRITE_IOS_MAX, "reads have a place in the queue");

enum io_kind {
    IO_LOG,
    IO_SUPERBLOCK,
    IO_WATERMARK,
    IO_SNAPSHOT_WRITE,
    IO_SNAPSHOT_READ,
    IO_CHECKPOINT,
    IO_REPAIR,
    IO_READ
};

enum snapshot_work {
    SNAPSHOT_NONE,
    SNAPSHOT_WRITE,   /* Both copies are being written, one after the other. */
    SNAPSHOT_CHECK,   /* The copies of the start's snapshot are being read and checked. */
    SNAPSHOT_INSTALL, /* Copy 1, the superblock and copy 0 are being written, in this order. */
    SNAPSHOT_REPAIR   /* A bad copy is being overwritten with the valid one. */
};

/* The snapshot that is being written or checked, one at a time. Its bytes are in
 * wal.snapshot_pages. */
struct snapshot_job {
    enum snapshot_work work;
    uint32_t copy;             /* The copy that is being read or written. */
    uint32_t bytes;            /* The bytes to write; while checking, those read so far. */
    bool bad[SNAPSHOT_COPIES]; /* While checking: the copies found bad. */
    struct snapshot_id id;
    struct log_start boundary;
    struct wal_snapshot *result; /* While checking: gets a valid copy; nullptr: none is wanted. */
};

enum checkpoint_work {
    CHECKPOINT_NONE,
    CHECKPOINT_WAITS,  /* Until what it covers is durable. */
    CHECKPOINT_QUEUES, /* Its pages, a few at a time. */
    CHECKPOINT_ENDS    /* Its last writes are in flight. */
};

/* The checkpoint that is being written, or was written last. */
struct checkpoint_job {
    enum checkpoint_work work;
    uint32_t write_count; /* Queued or in flight. */
    uint32_t next_page;
    uint32_t request_count; /* Checkpoints since the start. */
    uint32_t refresh_page;  /* The next one that is written again without a change. */
    uint16_t next_area;     /* The one without the newest checkpoint. */
    struct checkpoint_header header;
    uint8_t *header_page;
    uint8_t *bytes; /* CHECKPOINT_BYTES_MAX, just behind that page. */
    bool is_written[CHECKPOINT_PAGES_MAX]
                   [CHECKPOINT_AREAS];  /* The area has the page as it is now. */
    bool has_crc[CHECKPOINT_PAGES_MAX]; /* page_crcs has that of the page as it is now. */
    uint32_t page_crcs[CHECKPOINT_PAGES_MAX];
};

/* A log write that is queued or in flight. */
struct flight {
    uint64_t end;
    struct entry_id last;
    uint64_t submitted_ns; /* 0: not yet. */
    uint32_t ios_left;
};

struct read_slot {
    uint8_t *buffer;
    uint64_t position;
    uint32_t byte_count;
    uint32_t cookie;
    uint32_t ios_left;
    uint64_t submitted_ns; /* 0: not yet. */
    /* page_by_page: the page that is being read, as an offset in the buffer. */
    uint32_t page_at;
    bool used;
    bool failed;       /* A part of the range, or the page, could not be read. */
    bool page_by_page; /* The range could not be read as a whole. */
};

struct wal {
    struct wal_config config;
    struct geometry geometry;
    int failed;
    bool open;
    bool stopping;
    struct superblock current; /* As durable. */
    /* The superblock update that is being written. */
    struct superblock next;
    bool updating;
    uint32_t copy;   /* The copy that is being written. */
    bool truncating; /* `next` has a truncation. */
    /* Requested for the next update. */
    bool want_hard_state;
    bool want_members; /* Or `protection`, or `diverged_index`. */
    bool want_truncate;
    bool want_start;
    bool want_install;     /* Truncation and start at `start`, wherever the log ends. */
    uint16_t want_version; /* At least the durable one. */
    struct hard_state hard;
    struct kept_members members;
    struct kept_ipv6 members_ipv6;
    uint64_t diverged_index;
    uint32_t protection;
    struct entry_id truncate_keep;
    uint64_t truncate_position;
    struct log_start start;
    bool start_incomplete;  /* See wal_trim_incomplete(). */
    uint64_t next_position; /* Of the next write. */
    struct entry_id queued_last;
    uint64_t durable_position;
    struct entry_id durable_last;
    uint64_t flight_head; /* Number of the oldest log write; its slot is the number % WRITES_MAX. */
    uint64_t flight_tail;
    struct flight flights[WRITES_MAX];
    /* The truncation position or a watermark page of this epoch proves on disk that everything
     * below is durable. */
    uint64_t recorded_position;
    uint64_t watermark_position; /* In the watermark page that is being written. */
    uint64_t watermark_epoch;
    uint64_t watermark_sequence;
    uint64_t watermark_due_ns;
    /* Since when the request of each kind has been in flight, reads of a snapshot check included;
     * 0: there is none. */
    uint64_t update_since_ns;
    uint64_t watermark_since_ns;
    uint64_t snapshot_since_ns;
    uint64_t checkpoint_since_ns;
    uint64_t repair_since_ns;
    bool watermark_in_flight;
    /* The next page waits twice as long. That changes whenever entries have met a page in flight,
     * so that a writer with a fixed pause does not meet each one. */
    bool watermark_waits_longer;
    struct snapshot_job snapshot;
    bool repairing;
    uint64_t repair_position; /* Of the page that is being repaired. */
    struct read_slot reads[READ_SLOTS];
    uint32_t read_ios; /* Queued or in flight. */
    uint32_t read_done[READ_SLOTS];
    uint32_t read_done_count;
    /* Requests for the next submit. */
    struct disk_io queue[DISK_QUEUE_MAX];
    uint32_t queue_count;
    struct wal_counters counters;
    struct latency write_latency;
    uint64_t last_write_ns;
    uint8_t *superblock_page;
    uint8_t *watermark_page;
    uint8_t *snapshot_pages;
    uint8_t *recover_buffer;
    struct checkpoint_job checkpoint;
};

static_assert(WRITES_MAX <= 256, "a slot number fits its place in a cookie");

/* The cookie of a disk request: its kind, and the slot of the log write or read, or the number of
 * the copy. */
static inline uint64_t io_cookie(enum io_kind kind, uint32_t slot)
{
    return (uint64_t)kind << 32 | slot;
}

static inline enum io_kind io_cookie_kind(uint64_t cookie)
{
    return (enum io_kind)(cookie >> 32);
}

static inline uint32_t io_cookie_slot(uint64_t cookie)
{
    return (uint32_t)cookie;
}

static inline bool flights_none(const struct wal *wal)
{
    return wal->flight_head == wal->flight_tail;
}

/* Whether a watermark page is due once the log is quiet. */
static inline bool watermark_unrecorded(const struct wal *wal)
{
    return wal->durable_position > wal->recorded_position;
}

/* Whether entries must wait until the superblock has the version of their feature level. */
static inline bool version_is_pending(const struct wal *wal)
{
    return UNLIKELY(wal->want_version > wal->current.version);
}

/* The same for the members that they name. */
static inline bool members_are_pending(const struct wal *wal)
{
    return UNLIKELY(wal->members.index != wal->current.members.index ||
                    wal->members.voters != wal->current.members.voters);
}

/* Whether the next superblock may differ from the current one. */
static inline bool update_is_wanted(const struct wal *wal)
{
    return wal->want_hard_state || wal->want_truncate || wal->want_start || wal->want_install ||
           wal->want_members || version_is_pending(wal);
}

/* Whether wal_install() was called, and the durable superblock still has the old log. */
static inline bool install_is_pending(const struct wal *wal)
{
    return UNLIKELY(wal->snapshot.work == SNAPSHOT_INSTALL) && wal->snapshot.copy == 1;
}

/* Whether no log write and no superblock update is in progress or requested. Watermark pages wait
 * for that. */
static inline bool log_is_quiet(const struct wal *wal)
{
    return flights_none(wal) && !wal->updating && !wal->want_hard_state && !wal->want_truncate &&
           !wal->want_start && !wal->want_members && !version_is_pending(wal);
}

static inline bool checkpoint_is_writing(const struct wal *wal)
{
    return wal->checkpoint.write_count > 0;
}

/* Queue one request. `buffer` must not change until it has ended. */
void wal_queue_add(struct wal *wal, uint64_t cookie, const struct ring_part *part, void *buffer);

/* Queue one request for each part of a range; their bytes follow each other in `buffer`. */
void wal_queue_range(struct wal *wal,
                     uint64_t cookie,
                     const struct ring_part parts[2],
                     uint32_t part_count,
                     uint8_t *buffer);

/* Process the end of one request of the read in this slot. */
void wal_read_part_done(struct wal *wal, uint32_t slot, int32_t result);

/* The earlier of two times. If b_ns is 0, that request is not in flight: returns a_ns. */
static inline uint64_t wal_earlier_ns(uint64_t a_ns, uint64_t b_ns)
{
    return b_ns != 0 && b_ns < a_ns ? b_ns : a_ns;
}

/* Whether a read of the running log uses pages that a write there would overwrite: a trim or
 * a truncation has dropped them since the read began. */
bool wal_read_overlaps(const struct wal *wal, uint64_t position, uint32_t byte_count);

/* Whether [position, position + bytes) holds the page that is being repaired. */
bool wal_repair_overlaps(const struct wal *wal, uint64_t position, uint32_t bytes);

/* Whether a truncation or a new start is requested or in progress. */
bool wal_bounds_change(const struct wal *wal);

/* A copy of a snapshot is durable: write the other one, or end the work. */
void wal_snapshot_write_done(struct wal *wal);

/* The superblock names the snapshot of wal_install(): write its other copy. */
void wal_snapshot_installed(struct wal *wal);

/* A read of the snapshot check has ended: read on, or judge the copy. */
void wal_snapshot_read_done(struct wal *wal, int32_t result);

/* Queue the next writes of the checkpoint, if it may be written. */
void wal_checkpoint_continue(struct wal *wal);
void wal_checkpoint_write_done(struct wal *wal);

/* Drop a checkpoint that waits, and assume that the areas have none of its pages. */
void wal_checkpoint_reset(struct wal *wal);

/* Begin a superblock update, if none is in progress and a request can proceed. */
void wal_update_begin(struct wal *wal);

/* A superblock copy is durable: write the other one, or end the update. */
void wal_update_copy_done(struct wal *wal, uint64_t now_ns);

/* Write a watermark page if one is due. */
void wal_watermark_begin(struct wal *wal, uint64_t now_ns);
void wal_watermark_done(struct wal *wal);

/* A write has ended, so the idle time before a watermark page begins anew. */
static inline void wal_delay_watermark(struct wal *wal, uint64_t now_ns)
{
    const uint64_t idle_ns = max_u64(WATERMARK_IDLE_WRITES * wal->last_write_ns, WATERMARK_IDLE_NS);
    wal->watermark_due_ns =
        now_ns + (min_u64(idle_ns, WATERMARK_IDLE_MAX_NS) << wal->watermark_waits_longer);
}

#endif
