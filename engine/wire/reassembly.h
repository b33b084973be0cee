/* reassembly.h: splits an entry into fragments and reassembles it (docs/reference/wire.md, ENTRY).
 *
 * A sender describes the entry, and then makes one fragment after another. A receiver copies
 * fragments, in any order, to their place in the entry. When all have arrived, it checks every
 * byte, and discards the fragments of pages with a wrong mark.
 *
 * Must not know streams, sessions, or who needs the entry.
 */
#ifndef ENGINE_WIRE_REASSEMBLY_H
#define ENGINE_WIRE_REASSEMBLY_H

#include "engine/wire/successors.h"

#include <stdint.h>

/* An entry of which fragments are arriving. */
struct reassembly {
    uint64_t index; /* 0: unused. */
    uint64_t term;
    uint64_t previous_term;
    uint64_t position;
    uint64_t bitmap; /* The fragments that have arrived. */
    uint32_t used_bytes;
    uint16_t fragment_bytes;
    uint8_t pages;
    bool staged;   /* The bytes are in the stream's staging slot, not in the log. */
    bool complete; /* All fragments have arrived and are valid, or the log has the entry. */
    struct page_mark last_mark;
};

/* A bitmap of the first `count` fragments. */
uint64_t reassembly_bits(uint32_t count);

/* A bitmap of all fragments of the entry. */
uint64_t reassembly_all(const struct reassembly *reassembly);

/* A reassembly without fragments, for the entry that a frame describes. */
struct reassembly reassembly_begin(const struct wire_entry *entry);

/* Whether the frame is a fragment of this entry, of the same size. */
bool reassembly_fits(const struct reassembly *reassembly, const struct wire_entry *entry);

/* A bitmap of the fragments that a frame which fits, and its successors, would add. */
uint64_t reassembly_new(const struct reassembly *reassembly, const struct wire_frame *frame);

/* Add those fragments; there must be one. `bytes` is the start of the entry. Returns true if all
 * have arrived. */
MUST_USE bool
reassembly_put(struct reassembly *reassembly, uint8_t *bytes, const struct wire_frame *frame);

/* Complete the last page when all fragments have arrived, and check every byte. Returns false if
 * that fails: then the fragments of bad pages have to arrive again, or all if the header is
 * wrong. Lists the runs of the entry in `runs`, unless that is nullptr. */
MUST_USE bool reassembly_finish(struct reassembly *reassembly,
                                uint8_t *bytes,
                                uint64_t cluster,
                                struct entry_runs *runs);

/* The fields that all fragments of an entry have in common. */
struct wire_entry reassembly_describe(const uint8_t *entry, uint32_t fragment_bytes);

/* Make `frame`, which describes the entry, its fragment at `offset`. Returns the offset of the next
 * one, or the end of the entry's used bytes after the last one. */
uint32_t reassembly_fragment(struct wire_frame *frame, const uint8_t *entry, uint32_t offset);

#endif
