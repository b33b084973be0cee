/* archive_reader.c: see archive_reader.h. */
#include "engine/tools/common/archive_reader.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct walk {
    struct archive_reader *reader;
    uint64_t limit;     /* Where a later source replaces the current one. */
    bool is_at_limit;   /* The current source has nothing more to add. */
    bool begins_source; /* The next file is the first of its source. */
    bool has_previous;  /* A file was read, which the next one must continue. */
    struct record_mark joint;
    char previous[PATH_MAX];
    char path[PATH_MAX];
    struct backup_reader file;
    struct archive_folder folder;
};

struct record_mark record_mark_of(const struct thole_item *record)
{
    return (struct record_mark){true, record->offset, record->time_ns,
                                crc32c(0, record->data, record->bytes)};
}

bool record_mark_contradicts(const struct record_mark *mark, const struct thole_item *record)
{
    return mark->is_set && mark->offset == record->offset &&
           (mark->time_ns != record->time_ns ||
            mark->crc != crc32c(0, record->data, record->bytes));
}

struct thole_item archive_item(const struct backup_reader *file)
{
    return (struct thole_item){.offset = file->next_offset - 1,
                               .time_ns = file->time_ns,
                               .data = file->payload,
                               .bytes = file->bytes,
                               .continues = file->batch_bytes > 0};
}

/* ---- One file. ---- */

/* Pass the fault to a caller that wants to see all problems. Returns 0 then, or else -errno. */
static int report(const struct walk *walk, struct fault *fault)
{
    if (fault->code != 0 && walk->reader->on_problem != NULL) {
        walk->reader->on_problem(walk->reader->context, fault);
        *fault = (struct fault){0};
    }
    return fault_errno(fault);
}

static int refuse_history(const struct walk *walk, struct fault *fault)
{
    return fault_set(
        fault, FAULT_FAILED,
        "%.150s has another history than %.150s: they are of different logs. Read each "
        "history by itself",
        walk->path, walk->previous);
}

/* Check that the open file continues the range. `time_ns` is that of its first record. */
static int check_beginning(const struct walk *walk, uint64_t time_ns, struct fault *fault)
{
    const struct archive_reader *reader = walk->reader;
    const struct backup_header *header = &walk->file.header;
    uint64_t first = header->first_offset;
    if (first <= reader->from || time_ns < reader->since_ns) {
        return 0; /* The range needs no earlier record. */
    }
    if (!walk->has_previous && reader->needs_from) {
        return fault_set(
            fault, FAULT_FAILED,
            "the records from offset %" PRIu64 " to before %" PRIu64
            " are missing: the oldest file is %.200s. Continue there with --from %" PRIu64,
            reader->from, first, walk->path, first);
    }
    if (walk->has_previous && first > reader->next_offset) {
        return fault_set(fault, FAULT_FAILED,
                         "the records from offset %" PRIu64 " to before %" PRIu64
                         " are missing, between %.160s and %.160s. Get the missing piece, or read "
                         "on with --from %" PRIu64,
                         reader->next_offset, first, walk->previous, walk->path, first);
    }
    bool lacks_joint = walk->has_previous && first == reader->next_offset && !walk->begins_source;
    return lacks_joint && header->cluster != reader->header.cluster ? refuse_history(walk, fault)
                                                                    : 0;
}

/* Pass the record that was read last to the caller, if it is new and in the range. */
static void visit(struct walk *walk, struct fault *fault)
{
    struct archive_reader *reader = walk->reader;
    const struct thole_item record = archive_item(&walk->file);
    if (record_mark_contradicts(&walk->joint, &record)) {
        (void)refuse_history(walk, fault);
        (void)report(walk, fault);
    }
    if (record.offset < reader->next_offset || fault->code != 0) {
        return;
    }
    walk->is_at_limit = record.offset >= walk->limit;
    if (walk->is_at_limit || record.offset + 1 == reader->header.end_offset) {
        walk->joint = record_mark_of(&record);
    }
    if (walk->is_at_limit) {
        return;
    }
    if (record.offset >= reader->before ||
        (reader->until_ns != 0 && record.time_ns >= reader->until_ns)) {
        reader->is_done = true;
        return;
    }
    reader->next_offset++;
    bool is_wanted = record.offset >= reader->from && record.time_ns >= reader->since_ns;
    reader->is_done = (is_wanted && !reader->on_record(reader->context, &record)) ||
                      reader->next_offset == reader->before;
    reader->batch_offset = record.continues ? reader->batch_offset : reader->next_offset;
}

/* Read the open file, and close it. Returns 0 or -errno. */
static int read_file(struct walk *walk, struct fault *fault)
{
    struct archive_reader *reader = walk->reader;
    struct backup_reader *file = &walk->file;
    uint64_t first = file->header.first_offset;
    int result = backup_next(file, fault);
    uint64_t time_ns = result == 1 ? file->time_ns : UINT64_MAX;
    if (result >= 0 && check_beginning(walk, time_ns, fault) != 0) {
        (void)report(walk, fault);
    }
    if (reader->file_count++ == 0) {
        reader->first_offset = first;
        reader->first_time_ns = time_ns;
    }
    if (!walk->has_previous || first > reader->next_offset) {
        reader->next_offset = first;
        reader->batch_offset = first;
    }
    reader->header = file->header;
    while (result == 1 && fault->code == 0) {
        visit(walk, fault);
        bool goes_on = !reader->is_done && !walk->is_at_limit && fault->code == 0;
        result = goes_on ? backup_next(file, fault) : 0;
    }
    backup_close(file);
    memcpy(walk->previous, walk->path, sizeof walk->previous);
    walk->has_previous = true;
    walk->begins_source = false;
    return fault_errno(fault);
}

/* ---- One source. ---- */

/* The oldest pieces may be deleted during the read. A needed one then shows as a gap. */
static int read_piece(struct walk *walk, struct archive_piece piece, struct fault *fault)
{
    struct stat status;
    if (archive_piece_open(&walk->folder, piece, &walk->file, walk->path, fault) == 0) {
        (void)read_file(walk, fault);
    } else if (lstat(walk->path, &status) != 0 && errno == ENOENT) {
        *fault = (struct fault){0};
    }
    walk->has_previous &= fault->code == 0;
    return report(walk, fault);
}

/* Like archive_folder_next(). A listing may miss a piece that is added meanwhile, and yet have a
 * later one, so only a second listing proves a gap. */
static int next_piece(struct walk *walk, struct archive_piece *piece, struct fault *fault)
{
    const struct archive_piece current = *piece;
    int result = archive_folder_next(&walk->folder, piece, fault);
    if (result == 1 && walk->has_previous && piece->first_offset > walk->reader->next_offset) {
        archive_folder_forget(&walk->folder);
        *piece = current;
        result = archive_folder_next(&walk->folder, piece, fault);
    }
    return result;
}

static int refuse_empty(const struct archive_folder *folder, struct fault *fault)
{
    if (folder->group_count > 0) {
        return fault_set(fault, FAULT_FAILED, "the archive %.200s has no piece of group %u",
                         folder->path, folder->group);
    }
    return fault_set(fault, FAULT_FAILED,
                     "%.200s has no piece of an archive, such as 2026-12-28/%020u.bak. Name the "
                     "folder of `thole archive write`, and unpack compressed pieces first",
                     folder->path, 0);
}

static int read_folder(struct walk *walk, const char *path, struct fault *fault)
{
    const struct archive_reader *reader = walk->reader;
    struct archive_piece piece = {0};
    walk->folder = (struct archive_folder){.path = path, .group = reader->group};
    int result = archive_folder_find(&walk->folder, reader->from, reader->since_ns, &piece, fault);
    if (result == 0 && !piece.exists && archive_folder_next(&walk->folder, &piece, fault) == 0) {
        return refuse_empty(&walk->folder, fault);
    }
    while (fault->code == 0 && piece.first_offset <= walk->limit &&
           read_piece(walk, piece, fault) == 0 && !reader->is_done && !walk->is_at_limit &&
           next_piece(walk, &piece, fault) == 1) {
    }
    return fault_errno(fault);
}

static const char *name_set_file(const char *name, uint32_t group, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%.*s.%u", (int)ARCHIVE_FOLDER_MAX, name, group);
    return path;
}

/* Open a single backup, or the group's file of a set. */
static int open_backup(struct walk *walk, const char *name, struct fault *fault)
{
    uint32_t group = walk->reader->group;
    if (access(name, F_OK) == 0 || access(name_set_file(name, group, walk->path), F_OK) != 0) {
        (void)snprintf(walk->path, PATH_MAX, "%s", strcmp(name, "-") == 0 ? "/dev/stdin" : name);
    }
    return backup_open(&walk->file, walk->path, fault);
}

static int
find_first_offset(struct walk *walk, const char *source, uint64_t *first, struct fault *fault)
{
    if (!archive_is_folder(source)) {
        if (open_backup(walk, source, fault) == 0) {
            *first = walk->file.header.first_offset;
            backup_close(&walk->file);
        }
        return fault_errno(fault);
    }
    struct archive_piece piece = {0};
    walk->folder = (struct archive_folder){.path = source, .group = walk->reader->group};
    if (archive_folder_next(&walk->folder, &piece, fault) == 0) {
        (void)refuse_empty(&walk->folder, fault);
    }
    *first = piece.first_offset;
    return fault_errno(fault);
}

/* ---- All sources. ---- */

/* Set the offset from which each source is replaced; 0 if it is replaced entirely. */
static int find_limits(struct walk *walk, uint64_t *limits, struct fault *fault)
{
    const struct archive_reader *reader = walk->reader;
    uint64_t limit = UINT64_MAX;
    for (uint32_t i = reader->source_count; i-- > 0 && fault->code == 0;) {
        uint64_t first = 0;
        if (reader->source_count > 1) { /* One source may be a pipe, which opens only once. */
            (void)find_first_offset(walk, reader->sources[i], &first, fault);
        }
        limits[i] = first < limit ? limit : 0;
        limit = min_u64(first, limit);
    }
    return fault_errno(fault);
}

int archive_read(struct archive_reader *reader, struct fault *fault)
{
    static struct walk walk; /* Large. */
    uint64_t *limits = calloc(reader->source_count, sizeof *limits);
    ASSERT(limits != NULL);
    memset(&walk, 0, offsetof(struct walk, file));
    walk.reader = reader;
    reader->file_count = 0;
    reader->next_offset = 0;
    reader->is_done = false;
    (void)find_limits(&walk, limits, fault);
    for (uint32_t i = 0; i < reader->source_count && !reader->is_done && fault->code == 0; i++) {
        const char *source = reader->sources[i];
        walk.limit = limits[i];
        walk.is_at_limit = false;
        walk.begins_source = true;
        reader->unused = walk.limit == 0 ? source : reader->unused;
        if (walk.limit <= reader->from) {
            continue;
        }
        if (archive_is_folder(source)) {
            (void)read_folder(&walk, source, fault);
        } else if (open_backup(&walk, source, fault) == 0) {
            (void)read_file(&walk, fault);
        }
    }
    free(limits);
    if (fault->code == 0 && reader->file_count == 0 && reader->on_problem == NULL) {
        fault_set(fault, FAULT_FAILED, "the pieces of %.200s were deleted during the read",
                  reader->sources[reader->source_count - 1]);
    }
    return fault_errno(fault);
}

int archive_check_source(const char *source, uint32_t group, struct fault *fault)
{
    char path[PATH_MAX];
    struct stat status;
    bool exists = stat(source, &status) == 0;
    int error = errno;
    if (exists ? S_ISFIFO(status.st_mode) : strcmp(source, "-") == 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "%.200s is a pipe, but this command reads it more than once: save it to a file first",
            source);
    } else if (!exists && access(name_set_file(source, group, path), F_OK) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot open %.200s: %s", source, strerror(error));
    }
    return fault_errno(fault);
}

int archive_count_groups(const char *source, uint32_t *count, struct fault *fault)
{
    static struct archive_folder folder; /* Large, like the next. */
    static struct backup_reader file;
    char path[PATH_MAX];
    struct fault ignored = {0}; /* A read reports it, if it needs the file. */
    struct archive_piece newest = {0};
    *count = 1;
    if (archive_is_folder(source)) {
        folder = (struct archive_folder){.path = source};
        if (archive_folder_find(&folder, UINT64_MAX, 0, &newest, fault) != 0) {
            return fault_errno(fault);
        }
        *count = max_u32(folder.group_count, 1);
        (void)archive_piece_path(&folder, newest, path);
    } else if (access(source, F_OK) != 0) {
        (void)name_set_file(source, 0, path);
    } else {
        return 0;
    }
    if (backup_open(&file, path, &ignored) == 0) {
        *count = max_u32(*count, file.header.group_count);
        backup_close(&file);
    }
    return 0;
}
