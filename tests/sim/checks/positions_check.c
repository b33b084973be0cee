/* positions_check.c: each change in the positions of readers is one that a client has requested.
 *
 * The check notes every request that reaches a node, so it serves all kinds of clients. A copy of a
 * request may arrive at any later time, so no note expires within its seed.
 */
#include "tests/sim/sim.h"

#include "engine/base/siphash.h"

constexpr uint32_t REQUESTS_MAX = 65536; /* Different ones in one seed. */

static struct {
    uint32_t count;
    uint64_t digests[2 * REQUESTS_MAX]; /* A hash set; 0: the slot is free. */
} requests;

void positions_check_begin(struct sim *sim)
{
    sim->members.positions.count = 0;
    if (requests.count > 0) {
        memset(&requests, 0, sizeof requests);
    }
}

static uint64_t digest_of(uint8_t action, struct reader_position reader)
{
    reader.offset = action == WIRE_POSITION_REMOVE ? 0 : reader.offset;
    return siphash((struct siphash_key){{action}}, &reader, sizeof reader) | 1;
}

/* The slot that has this digest, or else the free one that would get it. */
static uint64_t *slot_of(uint64_t digest)
{
    uint32_t slot = (uint32_t)(digest >> 32) % (2 * REQUESTS_MAX);
    while (requests.digests[slot] != 0 && requests.digests[slot] != digest) {
        slot = (slot + 1) % (2 * REQUESTS_MAX);
    }
    return &requests.digests[slot];
}

void positions_note_request(const struct wire_position *request)
{
    const uint64_t digest = digest_of(request->action, request->reader);
    uint64_t *slot = slot_of(digest);
    requests.count += *slot == 0;
    ASSERT(requests.count <= REQUESTS_MAX);
    *slot = digest;
}

bool positions_was_requested(uint8_t action, const struct reader_position *reader)
{
    return *slot_of(digest_of(action, *reader)) != 0;
}

/* `before` is nullptr for a new reader, which a rewind adds too. */
static bool may_change(const struct reader_position *before, const struct reader_position *after)
{
    const bool is_set = positions_was_requested(WIRE_POSITION_SET, after);
    const bool is_rewound = positions_was_requested(WIRE_POSITION_REWIND, after);
    if (before == nullptr) {
        return is_set || is_rewound;
    }
    return after->offset == before->offset ||
           (after->offset > before->offset ? is_set : is_rewound);
}

void positions_check_entry(struct sim *sim, const uint8_t *entry)
{
    struct sim_cover_counters *covers = &sim->totals->covers;
    struct positions *positions = &sim->members.positions;
    struct positions next;
    bool is_valid = positions_read(entry, &next);
    for (uint32_t i = 0; is_valid && i < next.count; i++) {
        const struct reader_position *before = positions_find(positions, &next.readers[i]);
        is_valid = may_change(before, &next.readers[i]);
        covers->positions_rewound += before != nullptr && next.readers[i].offset < before->offset;
    }
    for (uint32_t i = 0; is_valid && i < positions->count; i++) {
        if (positions_find(&next, &positions->readers[i]) == nullptr) {
            const struct reader_position *gone = &positions->readers[i];
            is_valid = positions_was_requested(WIRE_POSITION_REMOVE, gone) ||
                       (reader_is_hold_mark(gone) && !positions_has_marked(&next, gone));
            covers->positions_removed++;
        }
    }
    if (!is_valid) {
        sim_violation(sim,
                      "entry %lu changes a reader's position in a way that no client requested",
                      entry_header_of(entry)->index);
    }
    *positions = next;
    library_note_positions(sim);
    covers->positions_stored++;
}
