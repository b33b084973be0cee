/* reader_position.h: how far a named reader has read. Frames, entries and snapshots have this
 * layout.
 *
 * The archiver NAME also stores *marks*, which are positions with a prefix before its name:
 *
 *     hold:NAME       no retention passes NAME, which may itself be refused:NAME
 *     gap:NAME        NAME has passed a gap that no operator has accepted
 *     refused:NAME    the folder has another history, so nothing is archived from this offset on
 */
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

/* ---- Marks. ---- */

#define MARK_HOLD    "hold:"
#define MARK_GAP     "gap:"
#define MARK_REFUSED "refused:"

/* The offset of every hold mark. It lies beyond all records, so the mark itself needs none. */
constexpr uint64_t HOLD_MARK_OFFSET = CLIENT_OFFSET_MAX;

/* An archiver is *stalled* when the retention has waited this long for it to advance. That outlasts
 * the restart of its service, and ends before a writer's default timeout. */
constexpr uint64_t HOLD_STALL_NS = 20'000'000'000;

static inline bool reader_has_prefix(const struct reader_position *reader, const char *prefix)
{
    return memcmp(reader->name, prefix, strlen(prefix)) == 0;
}

static inline bool reader_is_hold_mark(const struct reader_position *reader)
{
    return reader->offset == HOLD_MARK_OFFSET && reader_has_prefix(reader, MARK_HOLD);
}

/* The mark of `reader` with this prefix. A mark loses the end of a long name. A hold mark then ends
 * with a hash of the whole name, so that it marks no other reader. */
struct reader_position reader_mark(const struct reader_position *reader, const char *prefix);

/* Whether these positions have the hold mark of `reader`. */
bool readers_is_marked(const struct reader_position *readers,
                       uint32_t count,
                       const struct reader_position *reader);

#endif
