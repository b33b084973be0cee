/* reader_position.h: how far a named reader has read. Frames, entries and snapshots have this
 * layout. */
#ifndef ENGINE_BASE_READER_POSITION_H
#define ENGINE_BASE_READER_POSITION_H

#include "engine/base/limits.h"

#include <stdint.h>
#include <string.h>

struct reader_position {
    uint64_t offset;               /* Of the first record that the reader still needs. */
    uint8_t name[READER_NAME_MAX]; /* Any bytes but zero, padded with zeros. */
};
static_assert(sizeof(struct reader_position) == 48, "no padding");

static inline uint32_t reader_name_bytes(const struct reader_position *reader)
{
    return (uint32_t)strnlen((const char *)reader->name, READER_NAME_MAX);
}

/* Set the name. False: `name` does not have 1 to READER_NAME_MAX bytes. */
static inline bool reader_set_name(struct reader_position *reader, const char *name)
{
    size_t bytes = strlen(name);
    if (bytes == 0 || bytes > READER_NAME_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < READER_NAME_MAX; i++) {
        reader->name[i] = i < bytes ? (uint8_t)name[i] : 0;
    }
    return true;
}

/* Orders by name, like memcmp(). */
static inline int reader_compare(const struct reader_position *a, const struct reader_position *b)
{
    return memcmp(a->name, b->name, READER_NAME_MAX);
}

/* The name may be empty. */
static inline bool reader_is_valid(const struct reader_position *reader)
{
    uint8_t padding = 0;
    for (uint32_t i = reader_name_bytes(reader); i < READER_NAME_MAX; i++) {
        padding |= reader->name[i];
    }
    return padding == 0 && reader->offset <= CLIENT_OFFSET_MAX;
}

#endif
