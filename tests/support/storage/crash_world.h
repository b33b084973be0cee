/* crash_world.h: the surroundings of one replica's log in the crash test: leaders,
 * acknowledgements, faults and crashes.
 *
 * The ring is small: 5 segments of 8 pages, with entries of 1 to 4 pages and several writes in
 * flight. Leaders obey Log Matching and keep what is committed. Entries arrive, conflict, are
 * truncated, become durable in any order, are acknowledged, committed and trimmed, all through
 * storage/wal/wal.h. The world knows what the log must hold, but judges nothing.
 */
#ifndef TESTS_SUPPORT_STORAGE_CRASH_WORLD_H
#define TESTS_SUPPORT_STORAGE_CRASH_WORLD_H

#include "engine/base/mem.h"
#include "engine/base/prng.h"
#include "storage/layout/layout.h"
#include "storage/layout/segment.h"
#include "storage/wal/wal.h"
#include "tests/support/storage/disk_model.h"

#include <stdint.h>

constexpr uint64_t CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint64_t STORE = 0x1122334455667788;
constexpr uint32_t NODE = 1;
constexpr uint32_t SEGMENT_PAGES = 8;
constexpr uint32_t SEGMENTS = 5;
constexpr uint32_t WINDOW_PAGES = 8;
constexpr uint32_t RECORD_PAGES = 4;
constexpr uint32_t ENTRIES_MAX = 512;
constexpr uint32_t LOGS_MAX = 160;
constexpr uint32_t WRITE_SLOTS = 16;
constexpr uint32_t WRITE_PAGES = 12;
constexpr uint32_t IDLE_STEP_NS = 2'000'000;
constexpr uint32_t STEP_NS = 1000;
constexpr uint32_t PERCENT = 10000; /* As a probability in millionths. */
constexpr uint64_t DISK_BYTES = 2u * 1024 * 1024 + (uint64_t)SEGMENTS * SEGMENT_PAGES * PAGE_BYTES;

struct mix {
    const char *name;
    uint32_t tear_ppm;
    uint32_t corrupt_ppm;
    uint32_t lost_ppm;
    uint32_t superblock_corrupt_ppm;
    uint32_t snapshot_corrupt_ppm;
    bool several_faults;
    bool forge;
};

/* An entry as its leader created it. */
struct leader_entry {
    uint64_t term;
    uint64_t previous_term;
    uint64_t position;
    uint32_t pages;
    bool forged;
    /* What the client data in it imitates. Chosen once, because an entry never changes. */
    uint64_t forged_epoch;
    uint32_t forged_ahead;
};

struct leader_log {
    uint32_t count;
    struct leader_entry entries[ENTRIES_MAX + 1]; /* By index; the first one is unused. */
};

struct counts {
    uint64_t histories;
    uint64_t crashes;
    uint64_t kinds[4];
    uint64_t refused;
    uint64_t lost_without_evidence;
    uint64_t lost_unproven;
    uint64_t opens;
    uint64_t opens_interrupted;
    uint64_t truncations;
    uint64_t trims;
    uint64_t watermark_pages;
    uint64_t wraps;
    uint64_t in_flight;
    uint64_t forged_pages; /* Written with client data that looks like an entry. */
    uint64_t corrupt_pages;
    uint64_t corrupt_copies;        /* Of the superblock. */
    uint64_t corrupt_snapshots;     /* Copies of the start's snapshot ... */
    uint64_t snapshots_restored;    /* ... and those that an opening restored. */
    uint64_t repairs;               /* Logs made whole by a repair. */
    uint64_t repairs_interrupted;   /* By a crash. */
    uint64_t repairs_impossible;    /* No entry could make the log whole. */
    uint64_t opened_with_threshold; /* And it was opened with a vote threshold. */
    uint64_t acked_truncated;       /* Which truncated an acknowledged entry. */
    uint64_t repairs_unanswered;    /* The repair requested an entry that no node has. */
    uint64_t entries_restored;
};

/* What the test knows about the replica's log. */
struct world {
    struct prng prng;
    const struct mix *mix;
    struct disk_model model;
    struct mem mem;
    struct wal *wal;
    uint64_t now_ns;
    struct geometry geometry;
    /* The leaders. */
    struct leader_log logs[LOGS_MAX];
    uint32_t log_count;
    struct leader_log *leader;
    uint64_t leader_term;
    uint64_t commit;
    /* The replica. */
    struct leader_log replica_log;
    uint64_t submitted;
    uint64_t acked;
    uint64_t verified;
    bool want_hard_state;
    struct hard_state hard;
    bool want_truncate;
    uint64_t truncate_keep;
    uint64_t truncate_epoch; /* The epoch of the requested truncation. */
    bool want_start;
    struct log_start start;
    uint64_t evidence_position; /* The highest durable position for which the disk has evidence. */
    uint32_t faults;
    bool dirty;
    /* CRC of each superblock copy after its last corruption; 0: never corrupted. */
    uint32_t corrupt_crc[SUPERBLOCK_SLOTS][SUPERBLOCK_COPIES];
    /* The copy of the start's snapshot that was corrupted since the last opening, from 1; 0:
     * none. */
    uint32_t corrupt_snapshot;
    /* The state on which the replica has acted. Recovery must not return an older one. */
    struct observed {
        uint64_t epoch;
        uint64_t incarnation;
        uint64_t term;
        uint64_t start;
        uint64_t vote;
    } observed;
    bool opening;
    bool opening_with_threshold;
    uint64_t opening_epoch;
    uint64_t opening_last;
    struct entry_id
        /* The highest acknowledged entry that an opening with a vote threshold truncated; {0, 0}:
         * none. */
        truncated_ack;
    /* The same as it was before the crash. Recovery may find an update of which only one copy is
     * durable, and lose it again if that copy becomes corrupt. The update counts once both copies
     * are equal. */
    struct saved {
        uint32_t count;
        uint64_t submitted, acked, verified, evidence_position, opening_epoch, opening_last;
        bool want_hard_state, want_truncate, want_start, opening, opening_with_threshold;
        struct entry_id truncated_ack;
        struct observed observed;
    } saved;
    /* From the last recovery. */
    struct recovery found;
    struct entry_id prefix[ENTRIES_MAX];
    uint32_t prefix_count;
    struct entry_id known[ENTRIES_MAX];
    uint32_t known_count;
    uint32_t snapshot_calls;
    struct counts counts;
    uint8_t *write_slots; /* WRITE_SLOTS * WRITE_PAGES pages. */
    uint32_t write_number;
};

/* Begin a history with an empty, formatted log. */
void world_reset(struct world *world, uint64_t seed);

/* One step of a leader, the replica or the disk. */
void world_step(struct world *world);

/* A power cut, followed by the faults of the mix. */
void world_crash(struct world *world);

/* The log ends after entry `keep`. */
void world_truncate(struct world *world, uint64_t keep);

/* Save what the test knows, or return to it after a crash. */
void world_save(struct world *world);
void world_restore(struct world *world);

/* Create the entry `id`, without a node header. False: no log ever had it. */
bool world_entry(struct world *world, struct entry_id id, uint8_t *entry);

/* Whether this superblock copy was not written since its last corruption. */
bool world_copy_is_corrupt(struct world *world, uint32_t slot, uint32_t copy);

/* Whether a recovery would find the log whole now. The disk must be alive. */
bool world_log_is_whole(struct world *world);

uint64_t world_below(struct world *world, uint64_t bound);
bool world_percent(struct world *world, uint32_t chance);

#endif
