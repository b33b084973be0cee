/* portion.h: how a large batch lies in the log (docs/internals/large-batches.md).
 *
 * The batch is cut into *portions*. Each is the first record of an entry, and has a head and
 * *slices*. A slice is a record of the batch or a part of one, in the layout of a record. Only the
 * last portion takes offsets and sequence numbers, so portions without a last one never need to be
 * undone.
 *
 * Must not know requests, sessions or disks.
 */
#ifndef ENGINE_BASE_PORTION_H
#define ENGINE_BASE_PORTION_H

#include "engine/base/entry.h"

#include <stddef.h>

/* A place in a batch. */
struct portion_point {
    uint32_t number; /* Of a record, from 0. */
    uint32_t skip;   /* The bytes of its payload before this place. */
};

/* The head. The record around it has the session and the first sequence number of the batch. */
struct portion {
    uint64_t first_position; /* Of the entry with the first portion, ... */
    uint64_t first_offset;   /* ... and its `first_offset`. */
    struct portion_point begin;
    struct portion_point end;
    uint32_t count; /* In the last portion the records of the batch; otherwise 0. */
    uint32_t reserved;
};
static_assert(sizeof(struct portion) == 40, "40 bytes in a body");

/* Where the slices begin in the body, and where they end at the latest. */
constexpr uint32_t PORTION_SLICES_OFFSET = RECORD_HEADER_BYTES + (uint32_t)sizeof(struct portion);
constexpr uint32_t PORTION_BODY_BYTES_MAX = RECORD_HEADER_BYTES + RECORD_BYTES_MAX;

/* Whether a batch of this many records, and bytes with headers, is large. */
static inline bool batch_is_large(uint32_t count, uint32_t bytes, uint32_t longest_payload_bytes)
{
    return count > REQUEST_RECORDS_MAX || bytes > REQUEST_BYTES_MAX ||
           longest_payload_bytes > RECORD_BYTES_MAX;
}

static inline bool portion_point_is_before(struct portion_point one, struct portion_point other)
{
    return one.number != other.number ? one.number < other.number : one.skip < other.skip;
}

static inline bool portion_is_first(const struct portion *portion)
{
    return (portion->begin.number | portion->begin.skip) == 0;
}

/* The portion of an entry whose first page is valid, or nullptr if it has none. */
static inline const struct portion *portion_of(const uint8_t *entry)
{
    const uint8_t *body = entry + ENTRY_BODY_OFFSET;
    bool has_portion = body[offsetof(struct record_header, kind)] == RECORD_PORTION &&
                       entry_header_of(entry)->kind == ENTRY_CLIENT;
    return has_portion ? (const void *)(body + RECORD_HEADER_BYTES) : nullptr;
}

/* Validate the content of a record of kind RECORD_PORTION. Returns nullptr, or what is wrong. */
const char *portion_check(const uint8_t *entry, const struct record_run *record);

/* ---- Cutting ---- */

/* The caller sets the first five members and where the first portion goes, and zeroes the rest. */
struct portion_cutter {
    const uint8_t *records; /* As in a request, and not validated yet. */
    uint32_t bytes;
    uint32_t count;
    uint64_t session;
    uint64_t first_sequence;
    struct portion portion; /* The latest one. */
    uint32_t done_bytes;    /* Of the records that are in portions as a whole. */
};

/* Write the next portion into the empty body of an entry. Returns its length, or 0 if it has met an
 * invalid record. */
MUST_USE uint32_t portion_cut(struct portion_cutter *cutter, uint8_t *entry);

/* The most bytes of a log that the entries of the remaining portions take. */
uint64_t portion_rest_bytes(const struct portion_cutter *cutter);

/* ---- Joining ---- */

/* Yields the appended records of a log whole, for a tool that reads its entries in order. It begins
 * with zeros. */
struct record_scan {
    const uint8_t *entry;
    uint32_t cursor;        /* In its body. */
    uint32_t left_count;    /* Its records that are still to come, ... */
    uint32_t joined_count;  /* ... and those of them that are in `joined`, ... */
    uint32_t joined_at;     /* ... from here on. */
    struct portion portion; /* The latest one that was joined, ... */
    uint64_t term;          /* ... and the term of its batch. */
    uint32_t joined_bytes;  /* Of its batch's whole records. */
    uint8_t joined[LARGE_BATCH_BYTES_MAX];
    uint8_t payload[RECORD_BYTES_MAX];
};

/* Go on with the next validated entry. Returns false if it ends a large batch of which the scan
 * lacks a portion. The scan then yields only the entry's other records. */
MUST_USE bool record_scan_enter(struct record_scan *scan, const uint8_t *entry);

/* Get the next record of that entry. Returns its payload, which is valid until the next call, or
 * nullptr behind the last one. */
const uint8_t *record_scan_next(struct record_scan *scan, struct record_header *record);

#endif
