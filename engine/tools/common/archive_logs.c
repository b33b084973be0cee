/* archive_logs.c: see archive_logs.h. */
#include "engine/tools/common/archive_logs.h"

#include "engine/tools/common/record_mark.h"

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

static bool have_two_clusters(const struct archive_folder *folder,
                              struct archive_piece one,
                              struct archive_piece other)
{
    struct backup_header first;
    struct backup_header second;
    return one.exists && other.exists && archive_piece_header(folder, one, &first) &&
           archive_piece_header(folder, other, &second) && first.cluster != second.cluster;
}

/* Not set if the piece lacks that record. A read reports damage, if it needs the piece. */
static struct record_mark
read_mark(const struct archive_folder *folder, struct archive_piece piece, uint64_t offset)
{
    static struct backup_reader file; /* Large. */
    char path[PATH_MAX];
    struct fault ignored = {0};
    struct record_mark mark = {0};
    if (!piece.exists || archive_piece_open(folder, piece, &file, path, &ignored) != 0) {
        return mark;
    }
    while (!mark.is_set && offset < file.header.end_offset && backup_next(&file, &ignored) == 1) {
        const struct thole_item record = record_of_backup(&file);
        mark = record.offset == offset ? record_mark_of(&record) : mark;
    }
    backup_close(&file);
    return mark;
}

/* A cluster that was formatted anew keeps its cluster id, and differs in every record. So compare
 * the record at which the second kind of names begins. Returns 0 or -errno. */
static int compare_kinds(struct archive_folder *folder, struct fault *fault)
{
    const struct archive_survey survey = folder->survey;
    struct archive_piece later = survey.first_long;
    struct archive_piece earlier = survey.last_short;
    int result = 0;
    if (archive_piece_precedes(survey.first_long, survey.first_short)) {
        later = survey.first_short;
        result = archive_folder_find(folder, later.first_offset - 1, 0, &earlier, fault);
    } else if (archive_piece_precedes(later, earlier)) {
        result = archive_folder_look_back(folder, later, later.first_offset, &earlier, fault);
    }
    if (result != 0) {
        return result;
    }
    const struct record_mark one = read_mark(folder, earlier, later.first_offset);
    const struct record_mark other = read_mark(folder, later, later.first_offset);
    return one.is_set && other.is_set && one.fingerprint != other.fingerprint
               ? refuse(folder, earlier, later, fault)
               : 0;
}

int archive_logs_check(struct archive_folder *folder, struct fault *fault)
{
    const struct archive_survey *survey = &folder->survey;
    if (survey->other_log.exists) {
        return refuse(folder, survey->with_log, survey->other_log, fault);
    }
    if (have_two_clusters(folder, survey->first_short, survey->last_short)) {
        return refuse(folder, survey->first_short, survey->last_short, fault);
    }
    if (have_two_clusters(folder, survey->last_short, survey->first_long)) {
        return refuse(folder, survey->last_short, survey->first_long, fault);
    }
    return survey->last_short.exists && survey->first_long.exists ? compare_kinds(folder, fault)
                                                                  : 0;
}
