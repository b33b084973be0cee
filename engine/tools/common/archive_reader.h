/* archive_reader.h: reads a range of one group's records from archives and backups.
 *
 * It returns each offset once and in order, or fails. A piece begins with the last batch of the
 * piece before, their joint, which proves that both have one history. Pieces without a joint must
 * have the same cluster id. Among several sources, a later one replaces the earlier ones from its
 * first offset on, and their records at that offset must agree.
 *
 * Does not know clusters, or what the caller does with a record.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_READER_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_READER_H

#include "engine/client/thole.h"
#include "engine/tools/common/archive_folder.h"

/* Identifies a record. A restore keeps all of this, unlike its term. */
struct record_mark {
    bool is_set;
    uint64_t offset;
    uint64_t time_ns;
    uint32_t crc;
};

struct record_mark record_mark_of(const struct thole_item *record);

/* Whether the mark is of another record at the same offset. */
bool record_mark_contradicts(const struct record_mark *mark, const struct thole_item *record);

/* The record that backup_next() has returned last. Its term is 0. */
struct thole_item archive_item(const struct backup_reader *file);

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
    bool (*on_record)(void *context, const struct thole_item *record); /* False ends the read. */
    void *context;
    /* Optional: gets each gap and each damaged piece, and the read continues after it. */
    void (*on_problem)(void *context, const struct fault *problem);

    /* The rest is valid in on_record() and after the read. */
    struct backup_header header; /* Of the file that was opened last. */
    const char *unused;          /* A source that later ones replace entirely, or NULL. */
    uint64_t file_count;
    uint64_t first_offset;  /* Of the first file that was opened. */
    uint64_t first_time_ns; /* Of its first record; UINT64_MAX if it has none. */
    uint64_t batch_offset;  /* Where the batch of the latest record begins. */
    uint64_t next_offset; /* After the latest record that was returned, or lies before the range. */
    bool is_done;         /* The range has ended before the sources. */
};

/* Returns 0 or -errno. A source without any piece of the group is a failure. */
MUST_USE int archive_read(struct archive_reader *reader, struct fault *fault);

/* Check that a source exists, and can be read more than once. Returns 0 or -errno. */
MUST_USE int archive_check_source(const char *source, uint32_t group, struct fault *fault);

/* The number of groups in a source; 1 for a single backup. Returns 0 or -errno. */
MUST_USE int archive_count_groups(const char *source, uint32_t *count, struct fault *fault);

#endif
