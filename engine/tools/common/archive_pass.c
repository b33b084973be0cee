/* archive_pass.c: see archive_pass.h. */
#include "engine/tools/common/archive_pass.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"
#include "engine/tools/common/archive_logs.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct pass {
    struct archive_reader *reader;
    uint64_t limit;     /* Where a later source replaces the current one. */
    bool is_at_limit;   /* The current source has nothing more to add. */
    bool begins_source; /* The next file is the first of its source. */
    bool has_previous;  /* A file was read, which the next one must continue. */
    bool has_begun;     /* The caller has got a record. */
    struct record_mark joint;
    char previous[PATH_MAX]; /* The file that reaches furthest. */
    bool has_outer;          /* `outer` has that file open. */
    char path[PATH_MAX];
    struct backup_reader file;
    struct backup_reader outer;
    struct archive_folder folder;
};

static struct pass current_pass; /* Large. */

/* ---- One file. ---- */

/* Pass the fault to a caller that wants to see all problems. Returns 0 then, or else -errno. */
static int report(const struct pass *pass, struct fault *fault)
{
    if (fault->code != 0 && pass->reader->on_problem != nullptr) {
        pass->reader->on_problem(pass->reader->context, fault);
        *fault = (struct fault){0};
    }
    return fault_errno(fault);
}

static int refuse_history(const struct pass *pass, struct fault *fault)
{
    return fault_set(
        fault, FAULT_FAILED,
        "%.150s has another history than %.150s: they are of different logs. Read each "
        "history by itself",
        archive_path_tail(pass->path), archive_path_tail(pass->previous));
}

/* Check that the open file continues the range. `time_ns` is that of its first record. */
static int check_beginning(const struct pass *pass,
                           struct record_origin origin,
                           uint64_t time_ns,
                           struct fault *fault)
{
    const struct archive_reader *reader = pass->reader;
    uint64_t first = pass->file.header.first_offset;
    if (first <= reader->from || time_ns < reader->since_ns) {
        return 0; /* The range needs no earlier record. */
    }
    if (!pass->has_previous && reader->needs_from) {
        return fault_set(
            fault, FAULT_FAILED,
            "the records from offset %" PRIu64 " to before %" PRIu64
            " are missing: the oldest file is %.200s. Continue there with --from %" PRIu64,
            reader->from, first, archive_path_tail(pass->path), first);
    }
    bool skips_records = !pass->has_previous || first > reader->next_offset;
    if (reader->since_ns != 0 && skips_records && !pass->has_begun) {
        if (reader->accepts_trimmed && !reader->needs_from) {
            return 0;
        }
        if (!pass->has_previous) {
            return archive_refuse_period(first, fault);
        }
    }
    if (pass->has_previous && first > reader->next_offset) {
        return fault_set(fault, FAULT_FAILED,
                         "the records from offset %" PRIu64 " to before %" PRIu64
                         " are missing, between %.150s and %.150s. Get the missing piece, or read "
                         "on with --from %" PRIu64,
                         reader->next_offset, first, archive_path_tail(pass->previous),
                         archive_path_tail(pass->path), first);
    }
    bool lacks_joint = pass->has_previous && first == reader->next_offset && !pass->begins_source;
    return lacks_joint && !record_origins_match(origin, reader->origin)
               ? refuse_history(pass, fault)
               : 0;
}

/* Pass the record that was read last to the caller, if it is new and in the range. */
static void visit(struct pass *pass, struct fault *fault)
{
    struct archive_reader *reader = pass->reader;
    const struct thole_item record = record_of_backup(&pass->file);
    if (record_mark_contradicts(&pass->joint, &record)) {
        (void)refuse_history(pass, fault);
        (void)report(pass, fault);
    }
    if (record.offset < reader->next_offset || fault->code != 0) {
        return;
    }
    pass->is_at_limit = record.offset >= pass->limit;
    if (pass->is_at_limit) {
        return;
    }
    if (record.offset + 1 == reader->header.end_offset) {
        pass->joint = record_mark_of(&record);
    }
    if (record.offset >= reader->before ||
        (reader->until_ns != 0 && record.time_ns >= reader->until_ns)) {
        reader->is_done = true;
        return;
    }
    reader->next_offset++;
    bool is_wanted = record.offset >= reader->from && record.time_ns >= reader->since_ns;
    pass->has_begun |= is_wanted;
    reader->is_done = (is_wanted && !reader->on_record(reader->context, &record)) ||
                      reader->next_offset == reader->before;
    reader->batch_offset = record.continues ? reader->batch_offset : reader->next_offset;
}

static void close_outer(struct pass *pass)
{
    if (pass->has_outer) {
        backup_close(&pass->outer);
    }
    pass->has_outer = false;
}

static uint64_t written_ns(const struct backup_reader *file)
{
    struct stat status;
    return fstat(file->fd, &status) != 0
               ? UINT64_MAX
               : (uint64_t)status.st_mtim.tv_sec * NS_PER_SEC + (uint64_t)status.st_mtim.tv_nsec;
}

/* Read the open file, and close it. `piece` is what its name says. Returns 0 or -errno. */
static int read_file(struct pass *pass, struct archive_piece piece, struct fault *fault)
{
    struct archive_reader *reader = pass->reader;
    struct backup_reader *file = &pass->file;
    const struct record_origin origin = {
        file->header.cluster, file->header.log_id != 0 ? file->header.log_id : piece.log};
    uint64_t first = file->header.first_offset;
    int result = backup_next(file, fault);
    uint64_t time_ns = result == 1 ? file->time_ns : UINT64_MAX;
    /* A quiet piece may lack even the joint, but no record before it is later than its day. */
    bool is_before_period =
        piece.is_quiet && piece.day != 0 && piece.day < archive_day(reader->since_ns);
    if (result >= 0 && check_beginning(pass, origin, is_before_period ? 0 : time_ns, fault) != 0) {
        (void)report(pass, fault);
    }
    if (reader->file_count++ == 0) {
        reader->first_offset = first;
        reader->first_time_ns = time_ns;
    }
    if (!pass->has_previous || first > reader->next_offset) {
        reader->next_offset = first;
        reader->batch_offset = first;
    }
    reader->header = file->header;
    reader->origin = origin;
    reader->written_ns = written_ns(file);
    reader->quiet_day = max_u32(reader->quiet_day, piece.is_quiet ? piece.day : 0);
    while (result == 1 && fault->code == 0) {
        visit(pass, fault);
        bool goes_on = !reader->is_done && !pass->is_at_limit && fault->code == 0;
        result = goes_on ? backup_next(file, fault) : 0;
    }
    backup_close(file);
    close_outer(pass);
    memcpy(pass->previous, pass->path, sizeof pass->previous);
    pass->has_previous = true;
    pass->begins_source = false;
    return fault_errno(fault);
}

/* Whether the file that reaches furthest has another record at this offset. It stays open, because
 * thousands of pieces may lie within it. */
static bool outer_contradicts(struct pass *pass, const struct record_mark *mark)
{
    struct backup_reader *outer = &pass->outer;
    struct fault ignored = {0}; /* It was whole a moment ago, and may have been deleted. */
    if (pass->has_outer && outer->next_offset > mark->offset) {
        close_outer(pass);
    }
    pass->has_outer = pass->has_outer || backup_open(outer, pass->previous, &ignored) == 0;
    while (pass->has_outer && outer->next_offset <= mark->offset) {
        if (backup_next(outer, &ignored) != 1) {
            close_outer(pass);
        }
    }
    const struct thole_item record = record_of_backup(outer);
    return pass->has_outer && record_mark_contradicts(mark, &record);
}

/* The open file lies within an earlier one: compare its last record, and close it. Its damage
 * matters only to a caller that wants to see all problems. Returns 0 or -errno. */
static int read_inner_file(struct pass *pass, struct fault *fault)
{
    struct backup_reader *file = &pass->file;
    struct record_mark last = {0};
    while (backup_next(file, fault) == 1) {
        const struct thole_item record = record_of_backup(file);
        last = file->next_offset == file->header.end_offset ? record_mark_of(&record) : last;
    }
    backup_close(file);
    (void)report(pass, fault);
    *fault = (struct fault){0};
    pass->reader->file_count++;
    if (last.is_set && outer_contradicts(pass, &last)) {
        (void)refuse_history(pass, fault);
    }
    return report(pass, fault);
}

/* ---- One source. ---- */

/* The oldest pieces may be deleted during the read. A needed one then shows as a gap. */
static int read_piece(struct pass *pass, struct archive_piece piece, struct fault *fault)
{
    const struct archive_reader *reader = pass->reader;
    bool continues = pass->has_previous && !pass->begins_source;
    struct stat status;
    if (archive_piece_open(&pass->folder, piece, &pass->file, pass->path, fault) == 0) {
        bool is_inner = continues && pass->file.header.end_offset < reader->next_offset;
        (void)(is_inner ? read_inner_file(pass, fault) : read_file(pass, piece, fault));
    } else if (lstat(pass->path, &status) != 0 && errno == ENOENT) {
        *fault = (struct fault){0};
    } else if (continues && !piece.is_short && piece.end_offset <= reader->next_offset) {
        (void)report(pass, fault); /* It has no new record. */
        *fault = (struct fault){0};
    }
    pass->has_previous &= fault->code == 0;
    return report(pass, fault);
}

static bool leaves_gap(const struct pass *pass, struct archive_piece piece)
{
    return pass->has_previous && piece.first_offset > pass->reader->next_offset;
}

/* Like archive_folder_next(). A listing may miss a piece that is added meanwhile, and yet have a
 * later one, so only a second listing proves a gap. */
static int next_piece(struct pass *pass, struct archive_piece *piece, struct fault *fault)
{
    const struct archive_piece current = *piece;
    int result = archive_folder_next(&pass->folder, piece, fault);
    if (result == 1 && leaves_gap(pass, *piece)) {
        archive_folder_forget(&pass->folder);
        *piece = current;
        result = archive_folder_next(&pass->folder, piece, fault);
    }
    return result;
}

static bool goes_on(const struct pass *pass, const struct fault *fault)
{
    return fault->code == 0 && !pass->reader->is_done && !pass->is_at_limit;
}

/* Read the piece that has the next record, if the first one of this read lies within it. */
static int read_outer(struct pass *pass, struct archive_piece first, struct fault *fault)
{
    struct archive_piece outer;
    if (archive_folder_look_back(&pass->folder, first, pass->reader->next_offset, &outer, fault) !=
        0) {
        return fault_errno(fault);
    }
    return outer.exists ? read_piece(pass, outer, fault) : 0;
}

/* Read the pieces from this one on, and replace it by the last one. Returns 0 or -errno. */
static int read_pieces(struct pass *pass, struct archive_piece *piece, struct fault *fault)
{
    const struct archive_piece first = *piece;
    const struct archive_survey *survey = &pass->folder.survey;
    bool may_be_inner =
        survey->first_short.exists && archive_piece_precedes(survey->first_short, first);
    for (int result = 1;
         result == 1 && piece->first_offset <= pass->limit && goes_on(pass, fault);) {
        (void)read_piece(pass, *piece, fault);
        result = goes_on(pass, fault) ? next_piece(pass, piece, fault) : 0;
        if (may_be_inner && goes_on(pass, fault) && (result == 0 || leaves_gap(pass, *piece))) {
            may_be_inner = false;
            (void)read_outer(pass, first, fault);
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

static int read_folder(struct pass *pass, const char *path, struct fault *fault)
{
    struct archive_reader *reader = pass->reader;
    struct archive_folder *folder = &pass->folder;
    struct archive_piece piece = {0};
    *folder = (struct archive_folder){.path = path, .group = reader->group};
    if (archive_folder_find(folder, reader->from, reader->since_ns, &piece, fault) != 0 ||
        archive_logs_check(folder, fault) != 0) {
        return fault_errno(fault);
    }
    if (reader->from == 0 && reader->on_problem != nullptr) {
        piece = (struct archive_piece){0}; /* Several pieces may begin there. */
    }
    if (!piece.exists && archive_folder_next(folder, &piece, fault) == 0) {
        return refuse_empty(folder, fault);
    }
    (void)read_pieces(pass, &piece, fault);
    const struct archive_piece packed = folder->survey.last_packed;
    bool has_more = packed.is_short ? packed.first_offset > piece.first_offset
                                    : packed.end_offset > reader->next_offset;
    reader->packed = has_more && !reader->is_done ? path : nullptr;
    return fault_errno(fault);
}

const char *archive_set_file(const char *name, uint32_t group, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%.*s.%u", (int)ARCHIVE_FOLDER_MAX, name, group);
    return path;
}

/* Open a single backup, or the group's file of a set. */
static int open_backup(struct pass *pass, const char *name, struct fault *fault)
{
    uint32_t group = pass->reader->group;
    if (access(name, F_OK) == 0 || access(archive_set_file(name, group, pass->path), F_OK) != 0) {
        (void)snprintf(pass->path, PATH_MAX, "%s", strcmp(name, "-") == 0 ? "/dev/stdin" : name);
    }
    return backup_open(&pass->file, pass->path, fault);
}

void archive_pass_begin(struct archive_reader *reader)
{
    memset(&current_pass, 0, offsetof(struct pass, file));
    current_pass.reader = reader;
    reader->file_count = 0;
    reader->next_offset = 0;
    reader->quiet_day = 0;
    reader->is_done = false;
}

int archive_pass_source(const char *source, uint64_t limit, struct fault *fault)
{
    struct pass *pass = &current_pass;
    pass->limit = limit;
    pass->is_at_limit = false;
    pass->begins_source = true;
    pass->reader->packed = nullptr;
    if (archive_is_folder(source)) {
        (void)read_folder(pass, source, fault);
    } else if (open_backup(pass, source, fault) == 0) {
        const char *slash = strrchr(source, '/');
        struct archive_piece piece = {0};
        bool is_piece = archive_piece_parse(slash != nullptr ? slash + 1 : source, &piece,
                                            &(uint32_t){0}) != nullptr;
        (void)read_file(pass, is_piece ? piece : (struct archive_piece){0}, fault);
    }
    close_outer(pass);
    return fault_errno(fault);
}

int archive_check_packed(const struct archive_reader *reader, struct fault *fault)
{
    if (reader->packed == nullptr) {
        return 0;
    }
    return fault_set(fault, FAULT_FAILED,
                     "the records from offset %" PRIu64 " on are missing: %.200s has later pieces "
                     "whose names do not end in .bak. Unpack them",
                     reader->next_offset, reader->packed);
}

int archive_refuse_period(uint64_t offset, struct fault *fault)
{
    return fault_set(fault, FAULT_FAILED,
                     "the period of --since begins before the archive: the records before offset "
                     "%" PRIu64 " are missing. Add the older pieces, choose a later time, or give "
                     "--accept-trimmed to read what remains",
                     offset);
}
