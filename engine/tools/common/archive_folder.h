/* archive_folder.h: names and finds the pieces of one group in the folder of an archive.
 *
 *     FOLDER/2026-12-28/00000000000000012345.bak      a backup that begins at this offset
 *     FOLDER/2026-12-28/00000000000000000678.2.bak    the same for group 2
 *     FOLDER/2026-12-28/00000000000000000090.3.quiet.bak    group 3 had no new record
 *
 * A later piece never has an earlier day, and two days may have the same name. Pieces may also lie
 * in FOLDER itself, as after a download. Other files are ignored. The names are the only index, so
 * any tool may delete pieces. Memory does not depend on their number.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_FOLDER_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_FOLDER_H

#include "engine/config/config.h"
#include "engine/tools/common/backup_file.h"

#include <limits.h>

#define ARCHIVE_LIST_MAX   1024u            /* Names in memory. */
#define ARCHIVE_FOLDER_MAX (PATH_MAX - 64u) /* Bytes of its path, so that a piece's name fits. */

/* All zero is no piece, which precedes every other. */
struct archive_piece {
    uint64_t first_offset;
    uint32_t day; /* Of its subfolder, as 20261228; 0: it has none. */
    bool exists;
    bool is_quiet; /* It has at most the joint. */
};

/* The caller sets the first two members, and clears the others. */
struct archive_folder {
    const char *path;
    uint32_t group;

    uint32_t group_count;       /* One more than the highest group in any name that was seen. */
    bool has_group[GROUPS_MAX]; /* Some name of that group was seen. */
    bool has_days;              /* Some subfolder is named like a day. */
    bool is_complete;           /* `list` has all pieces that were sought. */
    uint32_t count;
    struct archive_piece list[ARCHIVE_LIST_MAX];
};

bool archive_is_folder(const char *path);

/* The day of a time, in UTC. */
uint32_t archive_day(uint64_t time_ns);

/* Pieces are ordered by offset, and then as an archiver writes them. */
bool archive_piece_precedes(struct archive_piece a, struct archive_piece b);

/* Write the path of a piece, and return it. */
const char *archive_piece_path(const struct archive_folder *folder,
                               struct archive_piece piece,
                               char path[PATH_MAX]);

/* Find the last piece that begins at or before the offset `from`, or before the time `since_ns`.
 * Only the search for a time opens pieces. Without such a piece, `found` does not exist. It sees
 * all names in the folder. Returns 0 or -errno. */
MUST_USE int archive_folder_find(struct archive_folder *folder,
                                 uint64_t from,
                                 uint64_t since_ns,
                                 struct archive_piece *found,
                                 struct fault *fault);

/* Replace `piece` by the next one. Returns 1; 0 after the last one; or -errno. Once it has listed
 * the last piece, it sees newer ones only after archive_folder_forget(). */
MUST_USE int archive_folder_next(struct archive_folder *folder,
                                 struct archive_piece *piece,
                                 struct fault *fault);

void archive_folder_forget(struct archive_folder *folder);

/* Open a piece like backup_open(), and check that it has the right name. `path` is borrowed. */
MUST_USE int archive_piece_open(const struct archive_folder *folder,
                                struct archive_piece piece,
                                struct backup_reader *reader,
                                char path[PATH_MAX],
                                struct fault *fault);

#endif
