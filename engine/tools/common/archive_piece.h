/* archive_piece.h: the name of a piece, and the order of pieces.
 *
 *     FIRST.END-LOG-CRC.bak            the records from offset FIRST to before END
 *     FIRST.END-LOG-CRC.2.bak          the same for group 2
 *     FIRST.END-LOG-CRC.3.quiet.bak    group 3 had no new record
 *
 * LOG is the log id, and CRC the checksum of the records, so one name has one content. Version
 * 0.8.0 wrote short names, which have only FIRST. Does not know folders.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_PIECE_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_PIECE_H

#include "engine/base/assert.h"

#include <stdint.h>

constexpr uint32_t ARCHIVE_NAME_BYTES = 96;

/* All zero is no piece, which precedes every other. */
struct archive_piece {
    uint64_t first_offset;
    uint64_t end_offset; /* 0 in a short name, like the next two. */
    uint64_t log;
    uint32_t crc;
    uint32_t day; /* Of its subfolder, as 20261228; 0: it has none. */
    bool exists;
    bool is_quiet; /* It has at most the joint. */
    bool is_short;
};

/* The day of a time, in UTC. */
uint32_t archive_day(uint64_t time_ns);

/* Pieces are ordered by offset, and then as an archiver writes them. */
bool archive_piece_precedes(struct archive_piece a, struct archive_piece b);

/* Write the name of a piece, and return it. */
const char *
archive_piece_name(struct archive_piece piece, uint32_t group, char name[ARCHIVE_NAME_BYTES]);

/* Read a name, except for the day. Returns what follows ".bak", or nullptr for any other name. */
MUST_USE const char *
archive_piece_parse(const char *name, struct archive_piece *piece, uint32_t *group);

/* The end of a piece's path, so that a message with two of them has both names. */
const char *archive_path_tail(const char *path);

#endif
