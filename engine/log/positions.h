/* positions.h: the positions that readers have stored under their names, and their bytes in entries
 * and snapshots (docs/reference/disk-format.md).
 *
 * The table is small, so every entry that changes it has all of it.
 */
#ifndef ENGINE_LOG_POSITIONS_H
#define ENGINE_LOG_POSITIONS_H

#include "engine/base/assert.h"
#include "engine/base/reader_position.h"

#include <stdint.h>

constexpr uint32_t POSITIONS_BYTES_MAX = READERS_MAX * (uint32_t)sizeof(struct reader_position);

struct positions {
    uint32_t count;
    struct reader_position readers[READERS_MAX]; /* Ascending by name. */
};

/* The first slot whose name is not below that of `reader`. */
uint32_t positions_slot(const struct positions *positions, const struct reader_position *reader);

/* The stored position with the name of `reader`, or nullptr. */
const struct reader_position *positions_find(const struct positions *positions,
                                             const struct reader_position *reader);

/* Add a reader, or replace its position. False: the table is full. */
MUST_USE bool positions_set(struct positions *positions, const struct reader_position *reader);
void positions_remove(struct positions *positions, const struct reader_position *reader);

/* Whether `mark` is the hold mark of a stored position. */
bool positions_has_marked(const struct positions *positions, const struct reader_position *mark);
/* Remove the hold marks that have no position. */
void positions_drop_orphans(struct positions *positions);

/* The bytes of a table are its first `count` readers. */
static inline uint32_t positions_bytes(const struct positions *positions)
{
    return positions->count * (uint32_t)sizeof(struct reader_position);
}

/* Returns false for bytes that no correct leader creates. */
MUST_USE bool positions_decode(const uint8_t *bytes, uint32_t count, struct positions *positions);

/* The same for the body of an entry. */
MUST_USE bool positions_read(const uint8_t *entry, struct positions *positions);

#endif
