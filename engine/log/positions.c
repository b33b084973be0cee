/* positions.c: see positions.h. */
#include "engine/log/positions.h"

#include "engine/base/entry.h"

#include <string.h>

uint32_t positions_slot(const struct positions *positions, const struct reader_position *reader)
{
    uint32_t slot = 0;
    while (slot < positions->count && reader_compare(&positions->readers[slot], reader) < 0) {
        slot++;
    }
    return slot;
}

const struct reader_position *positions_find(const struct positions *positions,
                                             const struct reader_position *reader)
{
    uint32_t slot = positions_slot(positions, reader);
    bool is_found =
        slot < positions->count && reader_compare(&positions->readers[slot], reader) == 0;
    return is_found ? &positions->readers[slot] : nullptr;
}

bool positions_set(struct positions *positions, const struct reader_position *reader)
{
    uint32_t slot = positions_slot(positions, reader);
    struct reader_position *at = positions->readers + slot;
    if (positions_find(positions, reader) == nullptr) {
        if (positions->count == READERS_MAX) {
            return false;
        }
        memmove(at + 1, at, (positions->count++ - slot) * sizeof *at);
    }
    *at = *reader;
    return true;
}

void positions_remove(struct positions *positions, const struct reader_position *reader)
{
    uint32_t slot = positions_slot(positions, reader);
    struct reader_position *at = positions->readers + slot;
    if (positions_find(positions, reader) != nullptr) {
        memmove(at, at + 1, (--positions->count - slot) * sizeof *at);
    }
}

bool positions_has_marked(const struct positions *positions, const struct reader_position *mark)
{
    for (uint32_t i = 0; i < positions->count; i++) {
        if (readers_is_marked(mark, 1, &positions->readers[i])) {
            return true;
        }
    }
    return false;
}

void positions_drop_orphans(struct positions *positions)
{
    for (uint32_t i = positions->count; i > 0; i--) {
        const struct reader_position mark = positions->readers[i - 1];
        if (reader_is_hold_mark(&mark) && !positions_has_marked(positions, &mark)) {
            positions_remove(positions, &mark);
        }
    }
}

bool positions_decode(const uint8_t *bytes, uint32_t count, struct positions *positions)
{
    if (count > POSITIONS_BYTES_MAX || count % sizeof(struct reader_position) != 0) {
        return false;
    }
    positions->count = count / (uint32_t)sizeof(struct reader_position);
    memcpy(positions->readers, bytes, count);
    for (uint32_t i = 0; i < positions->count; i++) {
        const struct reader_position *reader = &positions->readers[i];
        if (!reader_is_valid(reader) || reader->name[0] == '\0' ||
            (i > 0 && reader_compare(reader - 1, reader) >= 0)) {
            return false;
        }
    }
    return true;
}

bool positions_read(const uint8_t *entry, struct positions *positions)
{
    uint32_t count = entry_header_of(entry)->body_bytes;
    uint8_t body[POSITIONS_BYTES_MAX];
    if (count > sizeof body) {
        return false;
    }
    entry_body_read(entry, 0, body, count);
    return positions_decode(body, count, positions);
}
