/* log_watch.h: warns an archiver between two rounds that the retention is coming closer.
 *
 * It counts the bytes that the log has grown by, because records differ in size, and a commit takes
 * whole pages. A look costs one small request, unless many entries were committed. Now and then it
 * also asks whether the retention waits already, as for a voter with a small log. Does not know the
 * archive.
 */
#ifndef ENGINE_TOOLS_ARCHIVE_LOG_WATCH_H
#define ENGINE_TOOLS_ARCHIVE_LOG_WATCH_H

#include "engine/tools/records/record_reader.h"

struct log_watch {
    uint64_t due_ns; /* Of the next look; UINT64_MAX: none. */
    bool has_answered;
    uint8_t node;
    uint64_t begin_ns; /* Of the round. The next four are of that time. */
    uint64_t term;
    uint64_t commit_index;
    uint64_t written_pages;
    uint64_t entry_count; /* That the node has created or received. */
    uint64_t growth_bytes_max;
    uint64_t aged_ns; /* When the records that wait may have a good part of the retention age. */
    uint64_t hold_due_ns; /* When to ask whether the retention waits. */
};

/* When a round begins, and the reader has its bounds. */
void log_watch_begin(struct log_watch *watch,
                     const struct record_reader *reader,
                     uint64_t every_ns);

/* Look, if that is due. Returns whether the records from `offset` on should be copied now. That
 * includes a node that has stopped answering, because the next round finds another one. */
MUST_USE bool log_watch_is_urgent(struct log_watch *watch, struct thole *client, uint64_t offset);

#endif
