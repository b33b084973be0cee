/* reader_position.c: see reader_position.h. */
#include "engine/base/reader_position.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"

constexpr uint32_t HASH_DIGITS = 8;

/* Replace the end of a hold mark by `~` and the hash. The cut divides no character of UTF-8. */
static void end_with_hash(struct reader_position *mark, uint32_t hash)
{
    uint32_t at = READER_NAME_MAX - HASH_DIGITS - 1;
    while ((mark->name[at] & 0xc0) == 0x80) {
        at--;
    }
    memset(mark->name + at, 0, READER_NAME_MAX - at);
    mark->name[at++] = '~';
    for (uint32_t digit = HASH_DIGITS; digit > 0; digit--) {
        mark->name[at++] = (uint8_t)"0123456789abcdef"[hash >> 4 * (digit - 1) & 0xf];
    }
}

struct reader_position reader_mark(const struct reader_position *reader, const char *prefix)
{
    const bool is_hold = strcmp(prefix, MARK_HOLD) == 0;
    const uint32_t prefix_bytes = (uint32_t)strlen(prefix);
    const uint32_t name_bytes = reader_name_bytes(reader);
    const uint32_t kept_bytes = min_u32(name_bytes, READER_NAME_MAX - prefix_bytes);
    struct reader_position mark = {.offset = is_hold ? HOLD_MARK_OFFSET : reader->offset};
    memcpy(mark.name, prefix, prefix_bytes);
    memcpy(mark.name + prefix_bytes, reader->name, kept_bytes);
    if (is_hold && kept_bytes < name_bytes) {
        end_with_hash(&mark, crc32c(0, reader->name, name_bytes));
    }
    return mark;
}

bool readers_is_marked(const struct reader_position *readers,
                       uint32_t count,
                       const struct reader_position *reader)
{
    const struct reader_position mark = reader_mark(reader, MARK_HOLD);
    for (uint32_t i = 0; i < count; i++) {
        if (reader_is_hold_mark(&readers[i]) && reader_compare(&readers[i], &mark) == 0) {
            return true;
        }
    }
    return false;
}
