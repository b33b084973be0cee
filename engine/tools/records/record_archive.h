/* record_archive.h: runs a read of the cluster that takes trimmed records from an archive.
 *
 * The read changes between the two whenever the log's start requires it, without a gap or a repeat.
 * Before it uses the archive, it checks that the archive has the history of the cluster.
 */
#ifndef ENGINE_TOOLS_RECORDS_RECORD_ARCHIVE_H
#define ENGINE_TOOLS_RECORDS_RECORD_ARCHIVE_H

#include "engine/tools/common/option.h"
#include "engine/tools/records/record_reader.h"

/* After record_reader_open(): fail unless the record before range.from has this fingerprint, in the
 * log or else in the archive. Returns 0 or -errno. */
MUST_USE int record_archive_expect(struct record_reader *reader,
                                   struct option_texts sources,
                                   uint64_t previous,
                                   struct fault *fault);

/* In place of record_reader_deliver(). THOLE_START and `last` of the range reach back to the oldest
 * record of the archive. `last` counts from the end, and `from` then only limits it. Returns 0 or
 * -errno. */
MUST_USE int record_archive_deliver(struct record_reader *reader,
                                    struct option_texts sources,
                                    struct fault *fault);

#endif
