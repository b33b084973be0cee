/* archive_folder.h: lists and finds the pieces of one group in the folder of an archive.
 *
 * A piece lies in the subfolder of a day, such as FOLDER/2026-12-28, or in FOLDER itself, as after
 * a download. Pieces may overlap or lie within each other, and their days may have any order. Other
 * files are ignored. The names are the only index, so any tool may delete pieces. Memory does not
 * depend on their number.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_FOLDER_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_FOLDER_H

#include "engine/config/config.h"
#include "engine/tools/common/archive_piece.h"
#include "engine/tools/common/backup_file.h"

#include <limits.h>

constexpr uint32_t ARCHIVE_LIST_MAX = 1024; /* Names in memory. */
/* Days whose offsets are in memory. Others are always listed. */
constexpr uint32_t ARCHIVE_DAYS_MAX = 4096;
/* Bytes of the folder's path, so that a day and a name fit. */
constexpr uint32_t ARCHIVE_FOLDER_MAX = PATH_MAX - ARCHIVE_NAME_BYTES - 16u;

/* Where the pieces of a day began when it was listed. A listing skips days that it does not need.
 */
struct archive_day_span {
    uint32_t day; /* 0: the slot is free. */
    uint64_t lowest_offset;
    uint64_t highest_offset;
};

/* What the names of the group show, after archive_folder_find(). */
struct archive_survey {
    struct archive_piece first_long;
    struct archive_piece
        with_log; /* Its name has a log id, which the oldest nodes did not report. */
    struct archive_piece other_log; /* Its name has another one. */
    struct archive_piece first_short;
    struct archive_piece last_short;
    struct archive_piece last_packed; /* Its name goes on after ".bak". */
};

/* The caller sets the first two members, and clears the others. */
struct archive_folder {
    const char *path;
    uint32_t group;

    uint32_t group_count;       /* One more than the highest group in any name that was seen. */
    bool has_group[GROUPS_MAX]; /* Some name of that group was seen. */
    bool has_days;              /* Some subfolder is named like a day. */
    struct archive_survey survey;
    bool is_complete; /* `list` has all pieces that were sought. */
    uint32_t count;
    struct archive_piece list[ARCHIVE_LIST_MAX];
    struct archive_day_span days[ARCHIVE_DAYS_MAX];
};

bool archive_is_folder(const char *path);

/* Write the path of a piece, and return it. */
const char *archive_piece_path(const struct archive_folder *folder,
                               struct archive_piece piece,
                               char path[PATH_MAX]);

/* Of the pieces that begin at or before the offset `from`, or before the time `since_ns`, find the
 * one that reaches furthest. Among short names it takes the last one. Without such a piece, `found`
 * does not exist. It sees all names in the folder, and opens few pieces. Returns 0 or -errno. */
MUST_USE int archive_folder_find(struct archive_folder *folder,
                                 uint64_t from,
                                 uint64_t since_ns,
                                 struct archive_piece *found,
                                 struct fault *fault);

/* A short name does not show that later pieces lie within it. So open some hundred of those that
 * precede `piece`, and find the one that reaches furthest beyond `offset`. Returns like
 * archive_folder_find(). */
MUST_USE int archive_folder_look_back(struct archive_folder *folder,
                                      struct archive_piece piece,
                                      uint64_t offset,
                                      struct archive_piece *found,
                                      struct fault *fault);

/* Replace `piece` by the next one. Returns 1; 0 after the last one; or -errno. It may see a newer
 * piece only after one of the next two calls. */
MUST_USE int archive_folder_next(struct archive_folder *folder,
                                 struct archive_piece *piece,
                                 struct fault *fault);

void archive_folder_forget(struct archive_folder *folder);
void archive_folder_note_added(struct archive_folder *folder, struct archive_piece piece);

/* Open a piece like backup_open(), and check that it is a regular file with the right name. `path`
 * is borrowed. */
MUST_USE int archive_piece_open(const struct archive_folder *folder,
                                struct archive_piece piece,
                                struct backup_reader *reader,
                                char path[PATH_MAX],
                                struct fault *fault);

/* False: the piece cannot be opened. A read reports that, if it needs the piece. */
MUST_USE bool archive_piece_header(const struct archive_folder *folder,
                                   struct archive_piece piece,
                                   struct backup_header *header);

#endif
