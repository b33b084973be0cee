/* archive_walk.c: see archive_walk.h. */
#include "engine/tools/common/archive_walk.h"

#include "engine/tools/common/archive_logs.h"

#include <errno.h>
#include <inttypes.h>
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
    char previous[PATH_MAX]; /* The file that reaches furthest. */
    bool has_outer;          /* `outer` has that file open. */
    char path[PATH_MAX];
    struct backup_reader file;
    struct backup_reader outer;
    struct archive_folder folder;
};

static struct walk current_walk; /* Large. */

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
        archive_path_tail(walk->path), archive_path_tail(walk->previous));
}

/* Check that the open file continues the range. `time_ns` is that of its first record. */
static int check_beginning(const struct walk *walk,
                           struct record_origin origin,
                           uint64_t time_ns,
                           struct fault *fault)
{
    const struct archive_reader *reader = walk->reader;
    uint64_t first = walk->file.header.first_offset;
    if (first <= reader->from || time_ns < reader->since_ns) {
        return 0; /* The range needs no earlier record. */
    }
    if (!walk->has_previous && reader->needs_from) {
        return fault_set(
            fault, FAULT_FAILED,
            "the records from offset %" PRIu64 " to before %" PRIu64
            " are missing: the oldest file is %.200s. Continue there with --from %" PRIu64,
            reader->from, first, archive_path_tail(walk->path), first);
    }
    if (walk->has_previous && first > reader->next_offset) {
        return fault_set(fault, FAULT_FAILED,
                         "the records from offset %" PRIu64 " to before %" PRIu64
                         " are missing, between %.150s and %.150s. Get the missing piece, or read "
                         "on with --from %" PRIu64,
                         reader->next_offset, first, archive_path_tail(walk->previous),
                         archive_path_tail(walk->path), first);
    }
    bool lacks_joint = walk->has_previous && first == reader->next_offset && !walk->begins_source;
    bool is_proven =
        walk->folder.survey.has_two_logs || record_origins_match(origin, reader->origin);
    return lacks_joint && !is_proven ? refuse_history(walk, fault) : 0;
}

/* Pass the record that was read last to the caller, if it is new and in the range. */
static void visit(struct walk *walk, struct fault *fault)
{
    struct archive_reader *reader = walk->reader;
    const struct thole_item record = record_of_backup(&walk->file);
    if (record_mark_contradicts(&walk->joint, &record)) {
        (void)refuse_history(walk, fault);
        (void)report(walk, fault);
    }
    if (record.offset < reader->next_offset || fault->code != 0) {
        return;
    }
    walk->is_at_limit = record.offset >= walk->limit;
    if (walk->is_at_limit) {
        return;
    }
    if (record.offset + 1 == reader->header.end_offset) {
        walk->joint = record_mark_of(&record);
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

static void close_outer(struct walk *walk)
{
    if (walk->has_outer) {
        backup_close(&walk->outer);
    }
    walk->has_outer = false;
}

/* Read the open file, and close it. Returns 0 or -errno. */
static int read_file(struct walk *walk, uint64_t log, struct fault *fault)
{
    struct archive_reader *reader = walk->reader;
    struct backup_reader *file = &walk->file;
    const struct record_origin origin = {file->header.cluster, log};
    uint64_t first = file->header.first_offset;
    int result = backup_next(file, fault);
    uint64_t time_ns = result == 1 ? file->time_ns : UINT64_MAX;
    if (result >= 0 && check_beginning(walk, origin, time_ns, fault) != 0) {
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
    reader->origin = origin;
    while (result == 1 && fault->code == 0) {
        visit(walk, fault);
        bool goes_on = !reader->is_done && !walk->is_at_limit && fault->code == 0;
        result = goes_on ? backup_next(file, fault) : 0;
    }
    backup_close(file);
    close_outer(walk);
    memcpy(walk->previous, walk->path, sizeof walk->previous);
    walk->has_previous = true;
    walk->begins_source = false;
    return fault_errno(fault);
}

/* Whether the file that reaches furthest has another record at this offset. It stays open, because
 * thousands of pieces may lie within it. */
static bool outer_contradicts(struct walk *walk, const struct record_mark *mark)
{
    struct backup_reader *outer = &walk->outer;
    struct fault ignored = {0}; /* It was whole a moment ago, and may have been deleted. */
    if (walk->has_outer && outer->next_offset > mark->offset) {
        close_outer(walk);
    }
    walk->has_outer = walk->has_outer || backup_open(outer, walk->previous, &ignored) == 0;
    while (walk->has_outer && outer->next_offset <= mark->offset) {
        if (backup_next(outer, &ignored) != 1) {
            close_outer(walk);
        }
    }
    const struct thole_item record = record_of_backup(outer);
    return walk->has_outer && record_mark_contradicts(mark, &record);
}

/* The open file lies within an earlier one: compare its last record, and close it. Its damage
 * matters only to a caller that wants to see all problems. Returns 0 or -errno. */
static int read_inner_file(struct walk *walk, struct fault *fault)
{
    struct backup_reader *file = &walk->file;
    struct record_mark last = {0};
    while (backup_next(file, fault) == 1) {
        const struct thole_item record = record_of_backup(file);
        last = file->next_offset == file->header.end_offset ? record_mark_of(&record) : last;
    }
    backup_close(file);
    (void)report(walk, fault);
    *fault = (struct fault){0};
    walk->reader->file_count++;
    if (last.is_set && outer_contradicts(walk, &last)) {
        (void)refuse_history(walk, fault);
    }
    return report(walk, fault);
}

/* ---- One source. ---- */

/* The oldest pieces may be deleted during the read. A needed one then shows as a gap. */
static int read_piece(struct walk *walk, struct archive_piece piece, struct fault *fault)
{
    const struct archive_reader *reader = walk->reader;
    bool continues = walk->has_previous && !walk->begins_source;
    struct stat status;
    if (archive_piece_open(&walk->folder, piece, &walk->file, walk->path, fault) == 0) {
        bool is_inner = continues && walk->file.header.end_offset < reader->next_offset;
        (void)(is_inner ? read_inner_file(walk, fault) : read_file(walk, piece.log, fault));
    } else if (lstat(walk->path, &status) != 0 && errno == ENOENT) {
        *fault = (struct fault){0};
    } else if (continues && !piece.is_short && piece.end_offset <= reader->next_offset) {
        (void)report(walk, fault); /* It has no new record. */
        *fault = (struct fault){0};
    }
    walk->has_previous &= fault->code == 0;
    return report(walk, fault);
}

static bool leaves_gap(const struct walk *walk, struct archive_piece piece)
{
    return walk->has_previous && piece.first_offset > walk->reader->next_offset;
}

/* Like archive_folder_next(). A listing may miss a piece that is added meanwhile, and yet have a
 * later one, so only a second listing proves a gap. */
static int next_piece(struct walk *walk, struct archive_piece *piece, struct fault *fault)
{
    const struct archive_piece current = *piece;
    int result = archive_folder_next(&walk->folder, piece, fault);
    if (result == 1 && leaves_gap(walk, *piece)) {
        archive_folder_forget(&walk->folder);
        *piece = current;
        result = archive_folder_next(&walk->folder, piece, fault);
    }
    return result;
}

static bool goes_on(const struct walk *walk, const struct fault *fault)
{
    return fault->code == 0 && !walk->reader->is_done && !walk->is_at_limit;
}

/* Read the piece that has the next record, if the first one of this read lies within it. */
static int read_outer(struct walk *walk, struct archive_piece first, struct fault *fault)
{
    struct archive_piece outer;
    if (archive_folder_look_back(&walk->folder, first, walk->reader->next_offset, &outer, fault) !=
        0) {
        return fault_errno(fault);
    }
    return outer.exists ? read_piece(walk, outer, fault) : 0;
}

/* Read the pieces from this one on, and replace it by the last one. Returns 0 or -errno. */
static int read_pieces(struct walk *walk, struct archive_piece *piece, struct fault *fault)
{
    const struct archive_piece first = *piece;
    const struct archive_survey *survey = &walk->folder.survey;
    bool may_be_inner =
        survey->first_short.exists && archive_piece_precedes(survey->first_short, first);
    for (int result = 1;
         result == 1 && piece->first_offset <= walk->limit && goes_on(walk, fault);) {
        (void)read_piece(walk, *piece, fault);
        result = goes_on(walk, fault) ? next_piece(walk, piece, fault) : 0;
        if (may_be_inner && goes_on(walk, fault) && (result == 0 || leaves_gap(walk, *piece))) {
            may_be_inner = false;
            (void)read_outer(walk, first, fault);
        }
    }
    return fault_errno(fault);
}

static int refuse_empty(const struct archive_folder *folder, struct fault *fault)
{
    if (folder->group_count > 0) {
        return fault_set(fault, FAULT_FAILED, "the archive %.200s has no piece of group %u",
                         folder->path, folder->group);
    }
    return fault_set(fault, FAULT_FAILED,
                     "%.200s has no piece of an archive, such as 2026-12-28/%020u.*.bak. Name the "
                     "folder of `thole archive write`, and unpack compressed pieces first",
                     folder->path, 0);
}

static int read_folder(struct walk *walk, const char *path, struct fault *fault)
{
    struct archive_reader *reader = walk->reader;
    struct archive_folder *folder = &walk->folder;
    struct archive_piece piece = {0};
    *folder = (struct archive_folder){.path = path, .group = reader->group};
    if (archive_folder_find(folder, reader->from, reader->since_ns, &piece, fault) != 0 ||
        archive_logs_check(folder, fault) != 0) {
        return fault_errno(fault);
    }
    if (reader->from == 0 && reader->on_problem != NULL) {
        piece = (struct archive_piece){0}; /* Several pieces may begin there. */
    }
    if (!piece.exists && archive_folder_next(folder, &piece, fault) == 0) {
        return refuse_empty(folder, fault);
    }
    (void)read_pieces(walk, &piece, fault);
    const struct archive_piece packed = folder->survey.last_packed;
    bool has_more = packed.is_short ? packed.first_offset > piece.first_offset
                                    : packed.end_offset > reader->next_offset;
    reader->packed = has_more && !reader->is_done ? path : NULL;
    return fault_errno(fault);
}

const char *archive_set_file(const char *name, uint32_t group, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%.*s.%u", (int)ARCHIVE_FOLDER_MAX, name, group);
    return path;
}

/* Open a single backup, or the group's file of a set. */
static int open_backup(struct walk *walk, const char *name, struct fault *fault)
{
    uint32_t group = walk->reader->group;
    if (access(name, F_OK) == 0 || access(archive_set_file(name, group, walk->path), F_OK) != 0) {
        (void)snprintf(walk->path, PATH_MAX, "%s", strcmp(name, "-") == 0 ? "/dev/stdin" : name);
    }
    return backup_open(&walk->file, walk->path, fault);
}

void archive_walk_begin(struct archive_reader *reader)
{
    memset(&current_walk, 0, offsetof(struct walk, file));
    current_walk.reader = reader;
    reader->file_count = 0;
    reader->next_offset = 0;
    reader->is_done = false;
}

int archive_walk_source(const char *source, uint64_t limit, struct fault *fault)
{
    struct walk *walk = &current_walk;
    walk->limit = limit;
    walk->is_at_limit = false;
    walk->begins_source = true;
    walk->reader->packed = NULL;
    if (archive_is_folder(source)) {
        (void)read_folder(walk, source, fault);
    } else if (open_backup(walk, source, fault) == 0) {
        (void)read_file(walk, 0, fault);
    }
    close_outer(walk);
    return fault_errno(fault);
}

void archive_warn_packed(const struct archive_reader *reader)
{
    if (reader->packed != NULL) {
        fprintf(stderr,
                "thole: records from offset %" PRIu64 " on may be missing: %s has later pieces "
                "whose names do not end in .bak. Unpack them\n",
                reader->next_offset, reader->packed);
    }
}
