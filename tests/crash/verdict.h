/* verdict.h: what recovery must find on the disks of a cluster after a power cut.
 *
 * On each disk, recovery proves exactly the records that the writer sent, in the order of their
 * offsets and without a gap. The log is whole unless pages were torn, and both copies of its
 * start's snapshot are valid. On all disks together, a majority has every acknowledged record,
 * readable or reported as missing, and every node that can be elected has all of them. Trimmed
 * records count as present.
 */
#ifndef TESTS_CRASH_VERDICT_H
#define TESTS_CRASH_VERDICT_H

#include "storage/recovery/recover.h"
#include "tests/crash/journal.h"
#include "tests/support/storage/disk_model.h"

#include <stdint.h>

constexpr uint32_t VERDICT_OFFSETS_MAX = 200'000;

/* The record that was acknowledged at an offset. */
struct verdict_record {
    uint64_t sequence; /* 0: not acknowledged. */
    uint64_t clock;    /* When it was acknowledged. */
    /* The entry that has it: of all entries ever written with that offset the one with the highest
     * term, because committed entries are never replaced. */
    struct entry_id id;
};

struct history {
    uint64_t seed; /* Of the writer. */
    uint64_t cluster;
    uint64_t retention_bytes;
    struct verdict_record records[VERDICT_OFFSETS_MAX];
    struct journal_ack *acks; /* Sorted by their clock. */
    uint64_t ack_count;
};

/* What was acknowledged before a power cut. */
struct acknowledged {
    const struct history *history;
    uint64_t clock;
    uint64_t offset;    /* After the last acknowledged record; 0: there is none. */
    struct entry_id id; /* The entry of that record. */
    uint64_t ack_next;  /* Index in history->acks of the first one that does not count yet. */
};

/* What recovery found on one disk. */
struct finding {
    struct recovery recovery;
    uint64_t next_offset; /* After the last record that it proved. */
    uint64_t
        /* The first record that differs from the acknowledged one; UINT64_MAX: none. */
        contradiction_offset;
    const char *wrong;
    char fault[256];
};

/* Load the acknowledgements from a file. */
void history_load(struct history *history, const char *path);

/* Add the entries in the data of a write. */
void history_add_entries(struct history *history, const uint8_t *data, uint32_t bytes);

/* Advance to a later time. */
void acknowledged_advance(struct acknowledged *acked, uint64_t clock);

/* Recover the disk of a node twice, and judge it. `plain`: no page was torn. */
void verdict_disk(struct disk_model *model,
                  uint8_t node,
                  bool plain,
                  const struct acknowledged *acked,
                  struct finding *finding);

/* Whether every acknowledged record is on this disk: readable, reported as missing, or trimmed. */
bool finding_has(const struct finding *finding, const struct acknowledged *acked);

/* Judge all disks of a cluster. Returns nullptr, or what is wrong. These two texts mean that
 * records are lost. */
extern const char verdict_lost[];
extern const char verdict_electable[];
const char *
verdict_cluster(const struct finding *findings, uint32_t count, const struct acknowledged *acked);

#endif
