/* archive_pass.h: passes the records of one source after the other to a reader.
 *
 * It returns each offset once and in order, or fails. A piece begins with the last batch of the
 * piece before, their joint, which proves that both have one history. Pieces without a joint must
 * be of the same log. Does not know whether two sources have one history.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_PASS_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_PASS_H

#include "engine/tools/common/archive_folder.h"
#include "engine/tools/common/record_mark.h"

struct archive_reader {
    /* Folders, backups, or the names of sets. One backup alone may be a pipe, or "-". */
    const char *const *sources;
    uint32_t source_count;
    uint32_t group;
    uint64_t from;
    bool needs_from;   /* Fail if the sources begin later. */
    uint64_t before;   /* UINT64_MAX: no limit. The sources may end earlier. */
    uint64_t since_ns; /* 0: no limit, like the next. */
    uint64_t until_ns;
    bool accepts_trimmed; /* Do not fail if the oldest records of the period may be missing. */
    bool knows_order;     /* The caller has proved that the last source has the newest history. */
    bool (*on_record)(void *context, const struct thole_item *record); /* False ends the read. */
    void *context;
    /* Optional: gets each gap and each damaged piece, and the read continues after it. */
    void (*on_problem)(void *context, const struct fault *problem);

    /* The rest is valid in on_record() and after the read. */
    struct backup_header header; /* Of the file that reaches furthest so far, like the next. */
    struct record_origin origin;
    const char *packed; /* The source, if it has ended before pieces that are packed; or nullptr. */
    uint64_t file_count;
    uint64_t first_offset;  /* Of the first file that was opened. */
    uint64_t first_time_ns; /* Of its first record; UINT64_MAX if it has none. */
    uint64_t written_ns;    /* The modification time of the file of `header`. */
    uint32_t quiet_day;     /* The group had no further record when this day began; or 0. */
    uint64_t batch_offset;  /* Where the batch of the latest record begins. */
    uint64_t next_offset; /* After the latest record that was returned, or lies before the range. */
    bool is_done;         /* The range has ended before the sources. */
};

/* Begin a pass, which ends the one before. */
void archive_pass_begin(struct archive_reader *reader);

/* Continue it with the records of this source before the offset `limit`. Returns 0 or -errno. */
MUST_USE int archive_pass_source(const char *source, uint64_t limit, struct fault *fault);

/* Write the path of the group's file in a set of backups, and return it. */
const char *archive_set_file(const char *name, uint32_t group, char path[PATH_MAX]);

/* Fail if the read has ended before pieces that are packed. Returns 0 or -errno. */
MUST_USE int archive_check_packed(const struct archive_reader *reader, struct fault *fault);

/* Fail because the records before `offset` may have been in the period. Returns -errno. */
int archive_refuse_period(uint64_t offset, struct fault *fault);

#endif
