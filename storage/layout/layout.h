/* layout.h: the layout of a log file, except for the entries in its ring.
 *
 *     0        superblock slot 0, copy 0      64 KiB   slot 1, copy 0
 *     128 KiB  superblock slot 0, copy 1      192 KiB  slot 1, copy 1
 *     256 KiB  watermark page 0               320 KiB  watermark page 1
 *     384 KiB  checkpoint area 0              704 KiB  checkpoint area 1
 *     1 MiB    snapshots, copy 0: (segment_count + 2) * SNAPSHOT_SLOT_BYTES
 *     then     snapshots, copy 1: the same again
 *     then     the ring, at a whole MiB: segment_count * segment_bytes
 *
 * All integers are little endian. Each of these pages begins with a magic and a version, and ends
 * with the CRC-32C of the bytes before it. Every later version keeps this frame, so that an older
 * program can name the version that it cannot read. docs/reference/disk-format.md has the tables.
 */
#ifndef STORAGE_LAYOUT_LAYOUT_H
#define STORAGE_LAYOUT_LAYOUT_H

#include "engine/base/kept_members.h"
#include "engine/base/keys/protection.h"
#include "engine/base/level.h"
#include "engine/base/limits.h"

#include <stdint.h>
#include <string.h>

constexpr uint32_t SUPERBLOCK_MAGIC = 0x42534854; /* "THSB" */
constexpr uint32_t WATERMARK_MAGIC = 0x4d574854;  /* "THWM" */
constexpr uint32_t SNAPSHOT_MAGIC = 0x53534854;   /* "THSS" */
constexpr uint32_t UNFINISHED_MAGIC = 0x46554854; /* "THUF" */
constexpr uint32_t CHECKPOINT_MAGIC = 0x50434854; /* "THCP" */
constexpr uint32_t LAYOUT_VERSION = 2;

/* A node ignores a checkpoint of another version. */
constexpr uint32_t CHECKPOINT_VERSION = 1;

/* The superblock's version rises with the feature level, before the first entry of that level is
 * written. So a program that does not know the level reports a newer version and not damage.
 * Watermark and snapshot pages keep LAYOUT_VERSION. */
constexpr uint32_t LAYOUT_VERSION_NEWEST = LAYOUT_VERSION + LEVEL_NEWEST - LEVEL_FIRST;

/* Between copies, so that no two of them share a flash page. */
constexpr uint32_t LAYOUT_STEP_BYTES = 65536;
constexpr uint32_t LAYOUT_WATERMARKS_AT = 4u * LAYOUT_STEP_BYTES;
constexpr uint32_t LAYOUT_CHECKPOINTS_AT = 6u * LAYOUT_STEP_BYTES;
constexpr uint32_t LAYOUT_CHECKPOINT_BYTES = 5u * LAYOUT_STEP_BYTES; /* Of one area there. */
constexpr uint32_t LAYOUT_SNAPSHOTS_AT = 1024u * 1024u;
constexpr uint32_t LAYOUT_RING_ALIGN = 1024u * 1024u;
/* Besides one for each segment: for the start's and the newest one. */
constexpr uint32_t LAYOUT_SNAPSHOTS_EXTRA = 2;
/* The sum of two positions cannot overflow. */
constexpr uint64_t LAYOUT_POSITION_LIMIT = 1ull << 62;

constexpr uint32_t SUPERBLOCK_SLOTS = 2;
constexpr uint32_t SUPERBLOCK_COPIES = 2;
constexpr uint32_t WATERMARK_PAGES = 2;
constexpr uint32_t CHECKPOINT_AREAS = 2;

/* The first bytes of a superblock page. The rest is zero up to the CRC. */
struct superblock {
    uint32_t magic;
    uint16_t version;
    uint8_t node;
    uint8_t bootstrapped;
    uint64_t cluster;
    uint64_t store;
    uint64_t sequence; /* Of the update; slot = sequence & 1. */
    uint64_t incarnation;
    uint64_t ring_bytes;
    uint64_t segment_bytes;
    uint64_t window_bytes; /* The most bytes of log writes that are ever in flight. */
    uint64_t term;
    uint64_t vote;
    uint64_t entry_term; /* The highest term of any entry that this log was asked to write. */
    uint64_t epoch;
    uint64_t truncate_position;
    uint64_t truncate_term; /* Of the last entry below truncate_position. */
    uint64_t truncate_index;
    uint64_t start_position;
    uint64_t start_term; /* Of the last entry below start_position. */
    uint64_t start_index;
    uint64_t start_offset;
    uint64_t threshold_term; /* See hard_state.vote_threshold. */
    uint64_t threshold_index;
    uint64_t start_incomplete; /* 1: see wal_trim_incomplete(). Version 0.1.0 writes 0. */
    struct kept_members members;
    uint64_t protection; /* PROTECTION_*. Versions before 0.4.0 write 0. */
    /* LEVEL_NEWEST of the program that formatted the log; 0: before 0.5.0. Only version 0.9.0
     * reads it, to choose the level of a new cluster. */
    uint32_t format_level;
    uint32_t joins_only;     /* 1: see format_config.joins_only. */
    uint64_t diverged_index; /* A leader lacked this entry (rule M8); 0: none did. */
    struct kept_ipv6 members_ipv6;
};
static_assert(sizeof(struct superblock) == 816, "no padding in the superblock");

/* Says that everything below `position` was durable. */
struct watermark {
    uint32_t magic;
    uint16_t version;
    uint16_t reserved;
    uint64_t cluster;
    uint64_t store;
    uint64_t sequence; /* Page = sequence & 1. */
    uint64_t position;
    uint64_t epoch;
    uint64_t last_term; /* Of the last entry below the position. */
    uint64_t last_index;
};
static_assert(sizeof(struct watermark) == 64, "no padding in a watermark");

/* Replaces the last superblock copy while a restore fills the log. */
struct unfinished {
    uint32_t magic;
    uint16_t version;
    uint16_t reserved;
};
static_assert(sizeof(struct unfinished) == 8, "no padding in the mark of an unfinished log");

/* The first page of a snapshot. Its bytes follow in the next pages, padded with zeros. */
struct snapshot_header {
    uint32_t magic;
    uint16_t version;
    uint16_t reserved;
    uint64_t cluster;
    uint64_t store;
    uint64_t segment;
    uint64_t position; /* First entry at or after the boundary. */
    uint64_t last_term;
    uint64_t last_index;
    uint64_t offset;
    uint32_t byte_count;
    uint32_t bytes_crc;
};
static_assert(sizeof(struct snapshot_header) == 72, "no padding in a snapshot header");

/* The first page of a checkpoint's area. */
struct checkpoint_header {
    uint32_t magic;
    uint16_t version;
    uint16_t area;
    uint64_t cluster;
    uint64_t store;
    uint64_t epoch;    /* Of the superblock when this was written. */
    uint64_t position; /* Where the last entry begins that the checkpoint covers. */
    uint64_t term;     /* Of that entry. */
    uint64_t index;
    uint64_t first_segment; /* The area continues in the snapshot slot of this segment. */
    uint32_t byte_count;
    uint32_t pages_crc; /* Of the CRCs of all pages that hold these bytes. */
};
static_assert(sizeof(struct checkpoint_header) == 72, "no padding in a checkpoint header");

constexpr uint32_t LAYOUT_CRC_AT = PAGE_BYTES - 4u;

static_assert(LAYOUT_WATERMARKS_AT + WATERMARK_PAGES * LAYOUT_STEP_BYTES <= LAYOUT_CHECKPOINTS_AT,
              "superblock and watermarks end before the checkpoints");
static_assert(LAYOUT_CHECKPOINTS_AT + CHECKPOINT_AREAS * LAYOUT_CHECKPOINT_BYTES <=
                  LAYOUT_SNAPSHOTS_AT,
              "these end before the snapshots");
static_assert(sizeof(struct superblock) <= LAYOUT_CRC_AT, "the superblock fits its page");
static_assert(SEGMENTS_MAX <= LAYOUT_POSITION_LIMIT / SEGMENT_BYTES_MAX / 2,
              "the largest ring is below the limit of positions");
static_assert(SNAPSHOT_SLOT_BYTES % PAGE_BYTES == 0, "a snapshot slot is whole pages");

/* Fills a page that the disk could not read, and fails every check. */
constexpr uint32_t UNREADABLE_BYTE = 0xee;

static inline bool page_is_all(const uint8_t *page, uint8_t byte)
{
    return page[0] == byte && memcmp(page, page + 1, PAGE_BYTES - 1) == 0;
}

static inline uint16_t layout_version(uint32_t level)
{
    return (uint16_t)(LAYOUT_VERSION + level - LEVEL_FIRST);
}

static inline uint64_t layout_superblock_at(uint32_t slot, uint32_t copy)
{
    return (uint64_t)(copy * SUPERBLOCK_SLOTS + slot) * LAYOUT_STEP_BYTES;
}

static inline uint64_t layout_watermark_at(uint32_t number)
{
    return LAYOUT_WATERMARKS_AT + (uint64_t)number * LAYOUT_STEP_BYTES;
}

static inline uint64_t layout_checkpoint_at(uint32_t area)
{
    return LAYOUT_CHECKPOINTS_AT + (uint64_t)area * LAYOUT_CHECKPOINT_BYTES;
}

#endif
