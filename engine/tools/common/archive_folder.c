/* archive_folder.c: see archive_folder.h. */
#include "engine/tools/common/archive_folder.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define DIGITS        "0123456789"
#define OFFSET_DIGITS 20u
#define NAME_BYTES    48u

/* ---- Names. ---- */

bool archive_is_folder(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

uint32_t archive_day(uint64_t time_ns)
{
    const time_t seconds = (time_t)(time_ns / NS_PER_SEC);
    struct tm date = {0};
    (void)gmtime_r(&seconds, &date);
    return (uint32_t)((date.tm_year + 1900) * 10000 + (date.tm_mon + 1) * 100 + date.tm_mday);
}

static const char *day_path(const struct archive_folder *folder, uint32_t day, char path[PATH_MAX])
{
    int length = snprintf(path, PATH_MAX, "%.*s", (int)ARCHIVE_FOLDER_MAX, folder->path);
    while (length > 1 && path[length - 1] == '/') {
        path[--length] = '\0';
    }
    if (day != 0) {
        (void)snprintf(path + length, NAME_BYTES, "/%04u-%02u-%02u", day / 10000, day / 100 % 100,
                       day % 100);
    }
    return path;
}

const char *archive_piece_path(const struct archive_folder *folder,
                               struct archive_piece piece,
                               char path[PATH_MAX])
{
    char group[16] = "";
    if (folder->group != 0) {
        (void)snprintf(group, sizeof group, ".%u", folder->group);
    }
    size_t length = strlen(day_path(folder, piece.day, path));
    (void)snprintf(path + length, NAME_BYTES, "/%020" PRIu64 "%s%s.bak", piece.first_offset, group,
                   piece.is_quiet ? ".quiet" : "");
    return path;
}

/* Returns 0 for any other name. */
static uint32_t parse_day(const char *name)
{
    if (strspn(name, DIGITS) != 4 || name[4] != '-' || strspn(name + 5, DIGITS) != 2 ||
        name[7] != '-' || strspn(name + 8, DIGITS) != 2 || name[10] != '\0') {
        return 0;
    }
    return (uint32_t)(strtoul(name, NULL, 10) * 10000 + strtoul(name + 5, NULL, 10) * 100 +
                      strtoul(name + 8, NULL, 10));
}

static bool parse_piece(const char *name, struct archive_piece *piece, uint64_t *group)
{
    char *rest = NULL;
    if (strspn(name, DIGITS) != OFFSET_DIGITS) {
        return false;
    }
    piece->first_offset = strtoull(name, &rest, 10);
    *group = rest[0] == '.' && rest[1] >= '1' && rest[1] <= '9' ? strtoull(rest + 1, &rest, 10) : 0;
    piece->is_quiet = strcmp(rest, ".quiet.bak") == 0;
    return (piece->is_quiet || strcmp(rest, ".bak") == 0) && *group < GROUPS_MAX &&
           piece->first_offset < BACKUP_OFFSET_LIMIT;
}

/* ---- Listing. ---- */

/* The pieces between two others. If they exceed the list, it gets the first ones, or a sample. */
struct listing {
    struct archive_folder *folder;
    struct archive_piece after;
    struct archive_piece before; /* If it exists. */
    bool is_sample;
    uint64_t stride; /* The sample has one of so many pieces. */
    uint64_t seen;
};

bool archive_piece_precedes(struct archive_piece a, struct archive_piece b)
{
    if (!a.exists || !b.exists) {
        return b.exists;
    }
    if (a.first_offset != b.first_offset) {
        return a.first_offset < b.first_offset;
    }
    return a.day != b.day ? a.day < b.day : a.is_quiet && !b.is_quiet;
}

static int compare_pieces(const void *a, const void *b)
{
    const struct archive_piece *first = a;
    const struct archive_piece *second = b;
    return archive_piece_precedes(*first, *second) ? -1 : archive_piece_precedes(*second, *first);
}

static void halve_list(struct listing *listing)
{
    struct archive_folder *folder = listing->folder;
    qsort(folder->list, folder->count, sizeof folder->list[0], compare_pieces);
    folder->count /= 2;
    folder->is_complete = false;
    if (!listing->is_sample) {
        listing->before = folder->list[folder->count];
        return;
    }
    for (size_t i = 0; i < folder->count; i++) {
        folder->list[i] = folder->list[2 * i];
    }
    listing->stride *= 2;
}

static void offer_piece(struct listing *listing, struct archive_piece piece)
{
    struct archive_folder *folder = listing->folder;
    if (archive_piece_precedes(listing->after, piece) &&
        (!listing->before.exists || archive_piece_precedes(piece, listing->before)) &&
        listing->seen++ % listing->stride == 0) {
        folder->list[folder->count++] = piece;
    }
    if (folder->count == ARCHIVE_LIST_MAX) {
        halve_list(listing);
    }
}

/* Offer the pieces of a subfolder, or with day 0 those of the folder, up to its next subfolder.
 * Returns the day of that, or 0 at the end. */
static uint32_t list_entries(struct listing *listing, DIR *entries, uint32_t day, int *error)
{
    struct archive_folder *folder = listing->folder;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (entry == NULL) {
            *error = errno;
            return 0;
        }
        struct archive_piece piece = {.day = day, .exists = true};
        uint64_t group = 0;
        if (parse_piece(entry->d_name, &piece, &group)) {
            folder->group_count = max_u32(folder->group_count, (uint32_t)group + 1);
            folder->has_group[group] = true;
            if (group == folder->group) {
                offer_piece(listing, piece);
            }
        } else if (day == 0 && parse_day(entry->d_name) != 0) {
            folder->has_days = true;
            return parse_day(entry->d_name);
        }
    }
}

/* Returns 0 or an errno. A subfolder may just have been deleted. */
static int list_day(struct listing *listing, uint32_t day, char path[PATH_MAX])
{
    if (day < listing->after.day || (listing->before.day != 0 && day > listing->before.day)) {
        return 0;
    }
    DIR *entries = opendir(day_path(listing->folder, day, path));
    int error = errno;
    if (entries != NULL) {
        (void)list_entries(listing, entries, day, &error);
        (void)closedir(entries);
    }
    return error == ENOENT || error == ENOTDIR ? 0 : error;
}

static int list_pieces(struct listing listing, struct fault *fault)
{
    struct archive_folder *folder = listing.folder;
    char path[PATH_MAX];
    folder->count = 0;
    folder->is_complete = true;
    listing.stride = 1;
    DIR *entries = opendir(day_path(folder, 0, path));
    int error = entries == NULL ? errno : 0;
    uint32_t day = 0;
    while (error == 0 && (day = list_entries(&listing, entries, 0, &error)) != 0) {
        error = list_day(&listing, day, path);
    }
    if (entries != NULL) {
        (void)closedir(entries);
    }
    if (error != 0) {
        archive_folder_forget(folder);
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot list the archive %.200s: %s",
                         day_path(folder, day, path), strerror(error));
    }
    qsort(folder->list, folder->count, sizeof folder->list[0], compare_pieces);
    return 0;
}

void archive_folder_forget(struct archive_folder *folder)
{
    folder->count = 0;
    folder->is_complete = false;
}

int archive_folder_next(struct archive_folder *folder,
                        struct archive_piece *piece,
                        struct fault *fault)
{
    bool is_listed =
        folder->count > 0 && archive_piece_precedes(*piece, folder->list[folder->count - 1]);
    if (!is_listed && !folder->is_complete &&
        list_pieces((struct listing){folder, .after = *piece}, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < folder->count; i++) {
        if (archive_piece_precedes(*piece, folder->list[i])) {
            *piece = folder->list[i];
            return 1;
        }
    }
    return 0;
}

/* ---- Searching. ---- */

int archive_piece_open(const struct archive_folder *folder,
                       struct archive_piece piece,
                       struct backup_reader *reader,
                       char path[PATH_MAX],
                       struct fault *fault)
{
    const struct backup_header *header = &reader->header;
    if (backup_open(reader, archive_piece_path(folder, piece, path), fault) == 0 &&
        (header->first_offset != piece.first_offset ||
         (header->group_count != 0 && header->group != folder->group))) {
        backup_close(reader);
        fault_set(fault, FAULT_FAILED,
                  "%.200s has the name of another piece: it begins at offset %" PRIu64
                  " of group %u",
                  path, header->first_offset, header->group);
    }
    return fault_errno(fault);
}

/* False: the piece has no first record that can be read. */
static bool
read_first_time(const struct archive_folder *folder, struct archive_piece piece, uint64_t *time_ns)
{
    static struct backup_reader reader; /* Large. */
    char path[PATH_MAX];
    struct fault ignored = {0}; /* A read reports it, if it needs the piece. */
    if (archive_piece_open(folder, piece, &reader, path, &ignored) != 0) {
        return false;
    }
    bool has_record = backup_next(&reader, &ignored) == 1;
    *time_ns = reader.time_ns;
    backup_close(&reader);
    return has_record;
}

/* Narrow the listing by a binary search in its list. Returns whether it has become narrower. */
static bool narrow(struct listing *listing, uint64_t from, uint64_t since_ns)
{
    struct archive_piece *list = listing->folder->list;
    bool is_narrower = false;
    for (uint32_t low = 0, high = listing->folder->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        bool is_early = list[middle].first_offset <= from;
        uint64_t time_ns = 0;
        if (!is_early && since_ns != 0 &&
            !read_first_time(listing->folder, list[middle], &time_ns)) {
            memmove(&list[middle], &list[middle + 1], (--high - middle) * sizeof list[0]);
            continue;
        }
        if (is_early || time_ns < since_ns) {
            listing->after = list[middle];
            low = middle + 1;
        } else {
            listing->before = list[middle];
            high = middle;
        }
        is_narrower = true;
    }
    return is_narrower;
}

int archive_folder_find(struct archive_folder *folder,
                        uint64_t from,
                        uint64_t since_ns,
                        struct archive_piece *found,
                        struct fault *fault)
{
    struct listing listing = {folder, .is_sample = true};
    while (list_pieces(listing, fault) == 0 && narrow(&listing, from, since_ns) &&
           !folder->is_complete) {
    }
    archive_folder_forget(folder);
    *found = listing.after;
    return fault_errno(fault);
}
