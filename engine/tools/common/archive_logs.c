/* archive_logs.c: see archive_logs.h. */
#include "engine/tools/common/archive_logs.h"

#include "engine/base/min_max.h"
#include "engine/tools/common/record_mark.h"

struct known_piece {
    struct archive_piece piece;
    struct record_origin origin;
    uint64_t end_offset;
};

static bool
describe(const struct archive_folder *folder, struct archive_piece piece, struct known_piece *known)
{
    struct backup_header header;
    if (!piece.exists || !archive_piece_header(folder, piece, &header)) {
        return false;
    }
    *known = (struct known_piece){piece, {header.cluster, piece.log}, header.end_offset};
    return true;
}

static bool has_several_logs(const struct archive_folder *folder)
{
    const struct archive_survey *survey = &folder->survey;
    const struct archive_piece samples[] = {survey->first_short, survey->last_short,
                                            survey->any_long};
    struct known_piece before = {0};
    for (size_t i = 0; survey->last_short.exists && i < sizeof samples / sizeof samples[0]; i++) {
        struct known_piece sample = before;
        if (describe(folder, samples[i], &sample) && before.piece.exists &&
            !record_origins_match(before.origin, sample.origin)) {
            return true;
        }
        before = sample;
    }
    return survey->has_two_logs;
}

/* The last record of the piece's first batch, or of the whole piece. */
static struct record_mark
read_mark(const struct archive_folder *folder, struct archive_piece piece, bool is_of_first_batch)
{
    static struct backup_reader file; /* Large. */
    char path[PATH_MAX];
    struct fault ignored = {0}; /* Without the record, the link is not proven. */
    struct record_mark mark = {0};
    if (archive_piece_open(folder, piece, &file, path, &ignored) != 0) {
        return mark;
    }
    while (!mark.is_set && backup_next(&file, &ignored) == 1) {
        const struct thole_item record = record_of_backup(&file);
        if (is_of_first_batch ? !record.continues : file.next_offset == file.header.end_offset) {
            mark = record_mark_of(&record);
        }
    }
    backup_close(&file);
    return mark;
}

static bool have_joint(const struct archive_folder *folder,
                       struct archive_piece earlier,
                       struct archive_piece later)
{
    const struct record_mark last = read_mark(folder, earlier, false);
    const struct record_mark joint = read_mark(folder, later, true);
    return last.is_set && joint.is_set && last.offset == joint.offset &&
           last.fingerprint == joint.fingerprint;
}

static int refuse(const struct archive_folder *folder,
                  struct archive_piece one,
                  struct archive_piece other,
                  struct fault *fault)
{
    char first[ARCHIVE_NAME_BYTES];
    char second[ARCHIVE_NAME_BYTES];
    return fault_set(fault, FAULT_FAILED,
                     "in %.120s, the piece %s may have another history than %s: they are of "
                     "different logs. Sort the pieces into folders by the log id between the "
                     "dashes, and name the older log first",
                     folder->path, archive_piece_name(other, folder->group, second),
                     archive_piece_name(one, folder->group, first));
}

int archive_logs_check(struct archive_folder *folder, struct fault *fault)
{
    struct archive_piece piece = {0};
    struct known_piece furthest = {0};
    struct known_piece ended = {0};  /* The end of the log before, which must not go on. */
    uint64_t log_begin = UINT64_MAX; /* Of the log of `furthest`. */
    folder->survey.has_two_logs = has_several_logs(folder);
    if (!folder->survey.has_two_logs) {
        return 0;
    }
    while (fault->code == 0 && archive_folder_next(folder, &piece, fault) == 1) {
        struct known_piece next;
        if (!describe(folder, piece, &next)) {
            continue;
        }
        log_begin = min_u64(log_begin, piece.first_offset);
        if (ended.piece.exists && record_origins_match(next.origin, ended.origin)) {
            if (next.end_offset > ended.end_offset) {
                (void)refuse(folder, piece, furthest.piece, fault);
            }
        } else if (!furthest.piece.exists || record_origins_match(next.origin, furthest.origin)) {
            furthest =
                !furthest.piece.exists || next.end_offset > furthest.end_offset ? next : furthest;
        } else if (piece.first_offset > log_begin && have_joint(folder, furthest.piece, piece)) {
            log_begin = piece.first_offset;
            ended = furthest;
            furthest = next;
        } else {
            (void)refuse(folder, furthest.piece, piece, fault);
        }
    }
    archive_folder_forget(folder);
    return fault_errno(fault);
}
