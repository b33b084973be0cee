/* archive_folder.c: see archive_folder.h. */
#include "engine/tools/common/archive_folder.h"

#include "engine/base/min_max.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define DIGITS "0123456789"
constexpr uint32_t DAY_BYTES = 16;

/* ---- Paths. ---- */

bool archive_is_folder(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static const char *day_path(const struct archive_folder *folder, uint32_t day, char path[PATH_MAX])
{
    int length = snprintf(path, PATH_MAX, "%.*s", (int)ARCHIVE_FOLDER_MAX, folder->path);
    while (length > 1 && path[length - 1] == '/') {
        path[--length] = '\0';
    }
    if (day != 0) {
        (void)snprintf(path + length, DAY_BYTES, "/%04u-%02u-%02u", day / 10000, day / 100 % 100,
                       day % 100);
    }
    return path;
}

const char *archive_piece_path(const struct archive_folder *folder,
                               struct archive_piece piece,
                               char path[PATH_MAX])
{
    size_t length = strlen(day_path(folder, piece.day, path));
    path[length] = '/';
    (void)archive_piece_name(piece, folder->group, path + length + 1);
    return path;
}

/* Returns 0 for any other name. */
static uint32_t parse_day(const char *name)
{
    if (strspn(name, DIGITS) != 4 || name[4] != '-' || strspn(name + 5, DIGITS) != 2 ||
        name[7] != '-' || strspn(name + 8, DIGITS) != 2 || name[10] != '\0') {
        return 0;
    }
    return (uint32_t)(strtoul(name, nullptr, 10) * 10000 + strtoul(name + 5, nullptr, 10) * 100 +
                      strtoul(name + 8, nullptr, 10));
}

/* ---- Listing. ---- */

/* Which pieces the list gets if it has no room for all. */
enum listing_choice { KEEP_FIRST, KEEP_LAST, KEEP_SAMPLE };

/* The pieces between two others. */
struct listing {
    struct archive_folder *folder;
    struct archive_piece after;
    struct archive_piece before; /* If it exists. */
    enum listing_choice choice;
    uint64_t stride; /* The sample has one of so many pieces. */
    uint64_t seen;
    /* Optional: gets the long name that reaches furthest, of those that begin up to `from`. */
    struct archive_piece *furthest;
    uint64_t from;
    struct archive_day_span span; /* Of the subfolder that is being listed. */
};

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
    switch (listing->choice) {
    case KEEP_FIRST:
        listing->before = folder->list[folder->count];
        break;
    case KEEP_LAST:
        listing->after = folder->list[folder->count - 1];
        memmove(folder->list, folder->list + folder->count, folder->count * sizeof folder->list[0]);
        break;
    case KEEP_SAMPLE:
        for (size_t i = 0; i < folder->count; i++) {
            folder->list[i] = folder->list[2 * i];
        }
        listing->stride *= 2;
        break;
    }
}

static bool reaches_further(struct archive_piece a, struct archive_piece b)
{
    return a.end_offset != b.end_offset ? a.end_offset > b.end_offset
                                        : archive_piece_precedes(b, a);
}

static void survey_piece(struct archive_survey *survey, struct archive_piece piece)
{
    if (!piece.is_short) {
        if (!survey->first_long.exists || archive_piece_precedes(piece, survey->first_long)) {
            survey->first_long = piece;
        }
        if (piece.log != 0 && !survey->with_log.exists) {
            survey->with_log = piece;
        } else if (piece.log != 0 && piece.log != survey->with_log.log) {
            survey->other_log = piece;
        }
        return;
    }
    if (!survey->first_short.exists || archive_piece_precedes(piece, survey->first_short)) {
        survey->first_short = piece;
    }
    if (archive_piece_precedes(survey->last_short, piece)) {
        survey->last_short = piece;
    }
}

static void offer_piece(struct listing *listing, struct archive_piece piece)
{
    struct archive_folder *folder = listing->folder;
    survey_piece(&folder->survey, piece);
    listing->span.lowest_offset = min_u64(listing->span.lowest_offset, piece.first_offset);
    listing->span.highest_offset = max_u64(listing->span.highest_offset, piece.first_offset);
    if (listing->furthest != nullptr && !piece.is_short && piece.first_offset <= listing->from &&
        reaches_further(piece, *listing->furthest)) {
        *listing->furthest = piece;
    }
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
        if (entry == nullptr) {
            *error = errno;
            return 0;
        }
        struct archive_piece piece = {0};
        uint32_t group = 0;
        const char *suffix = archive_piece_parse(entry->d_name, &piece, &group);
        piece.day = day;
        if (suffix != nullptr && suffix[0] == '\0') {
            folder->group_count = max_u32(folder->group_count, group + 1);
            folder->has_group[group] = true;
            if (group == folder->group) {
                offer_piece(listing, piece);
            }
        } else if (suffix != nullptr && group == folder->group &&
                   reaches_further(piece, folder->survey.last_packed)) {
            folder->survey.last_packed = piece;
        } else if (day == 0 && parse_day(entry->d_name) != 0) {
            folder->has_days = true;
            return parse_day(entry->d_name);
        }
    }
}

static struct archive_day_span *span_slot(struct archive_folder *folder, uint32_t day)
{
    uint32_t months = day / 10000 * 12 + day / 100 % 100;
    return &folder->days[(months * 31 + day % 100) % ARCHIVE_DAYS_MAX];
}

/* Returns 0 or an errno. A subfolder may just have been deleted. */
static int list_day(struct listing *listing, uint32_t day, char path[PATH_MAX])
{
    struct archive_day_span *known = span_slot(listing->folder, day);
    if (known->day == day &&
        (known->highest_offset < listing->after.first_offset ||
         (listing->before.exists && known->lowest_offset > listing->before.first_offset))) {
        return 0;
    }
    DIR *entries = opendir(day_path(listing->folder, day, path));
    int error = errno;
    if (entries != nullptr) {
        listing->span = (struct archive_day_span){day, UINT64_MAX, 0};
        (void)list_entries(listing, entries, day, &error);
        (void)closedir(entries);
        *known = listing->span;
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
    int error = entries == nullptr ? errno : 0;
    uint32_t day = 0;
    while (error == 0 && (day = list_entries(&listing, entries, 0, &error)) != 0) {
        error = list_day(&listing, day, path);
    }
    if (entries != nullptr) {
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

static void forget_list(struct archive_folder *folder)
{
    folder->count = 0;
    folder->is_complete = false;
}

void archive_folder_forget(struct archive_folder *folder)
{
    forget_list(folder);
    memset(folder->days, 0, sizeof folder->days);
}

void archive_folder_note_added(struct archive_folder *folder, struct archive_piece piece)
{
    span_slot(folder, piece.day)->day = 0;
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
    struct stat status;
    if (stat(archive_piece_path(folder, piece, path), &status) == 0 && !S_ISREG(status.st_mode)) {
        return fault_set(fault, FAULT_FAILED,
                         "%.200s has the name of a piece, but is no regular file: remove it",
                         archive_path_tail(path));
    }
    if (backup_open(reader, path, fault) == 0 &&
        (header->first_offset != piece.first_offset ||
         (!piece.is_short && header->end_offset != piece.end_offset) ||
         (header->group_count != 0 && header->group != folder->group))) {
        backup_close(reader);
        fault_set(fault, FAULT_FAILED,
                  "%.200s has the name of another piece: it has the offsets %" PRIu64
                  " to before %" PRIu64 " of group %u",
                  archive_path_tail(path), header->first_offset, header->end_offset, header->group);
    }
    return fault_errno(fault);
}

static struct backup_reader peeked; /* Large. */

/* Open the piece as `peeked`, if that is possible. */
static bool peek(const struct archive_folder *folder, struct archive_piece piece)
{
    static char path[PATH_MAX];
    struct fault ignored = {0};
    return archive_piece_open(folder, piece, &peeked, path, &ignored) == 0;
}

bool archive_piece_header(const struct archive_folder *folder,
                          struct archive_piece piece,
                          struct backup_header *header)
{
    if (!peek(folder, piece)) {
        return false;
    }
    *header = peeked.header;
    backup_close(&peeked);
    return true;
}

/* False: the piece has no first record that can be read. */
static bool
read_first_time(const struct archive_folder *folder, struct archive_piece piece, uint64_t *time_ns)
{
    struct fault ignored = {0}; /* A read reports it, if it needs the piece. */
    if (!peek(folder, piece)) {
        return false;
    }
    bool has_record = backup_next(&peeked, &ignored) == 1;
    *time_ns = peeked.time_ns;
    backup_close(&peeked);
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

/* Whether the long name reaches further than the last piece of a search. */
static bool outreaches(const struct archive_folder *folder,
                       struct archive_piece furthest,
                       struct archive_piece last)
{
    struct backup_header header;
    if (!furthest.exists || furthest.end_offset <= max_u64(last.first_offset, last.end_offset)) {
        return false;
    }
    return !last.is_short || !archive_piece_header(folder, last, &header) ||
           furthest.end_offset > header.end_offset;
}

int archive_folder_find(struct archive_folder *folder,
                        uint64_t from,
                        uint64_t since_ns,
                        struct archive_piece *found,
                        struct fault *fault)
{
    struct archive_piece furthest = {0};
    struct listing listing = {folder, .choice = KEEP_SAMPLE, .furthest = &furthest, .from = from};
    archive_folder_forget(folder);
    while (list_pieces(listing, fault) == 0 && narrow(&listing, from, since_ns) &&
           !folder->is_complete) {
    }
    *found = listing.after;
    if (fault->code == 0 && found->first_offset > from) { /* The time has decided. */
        (void)list_pieces((struct listing){folder, .before = *found, .furthest = &furthest,
                                           .from = found->first_offset},
                          fault);
    }
    forget_list(folder);
    *found = outreaches(folder, furthest, *found) ? furthest : *found;
    return fault_errno(fault);
}

int archive_folder_look_back(struct archive_folder *folder,
                             struct archive_piece piece,
                             uint64_t offset,
                             struct archive_piece *found,
                             struct fault *fault)
{
    *found = (struct archive_piece){0};
    (void)list_pieces((struct listing){folder, .before = piece, .choice = KEEP_LAST}, fault);
    for (uint32_t i = 0; i < folder->count; i++) {
        struct backup_header header;
        if (folder->list[i].is_short && archive_piece_header(folder, folder->list[i], &header) &&
            header.end_offset > offset) {
            *found = folder->list[i];
            offset = header.end_offset;
        }
    }
    forget_list(folder);
    return fault_errno(fault);
}
