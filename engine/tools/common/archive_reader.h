/* archive_reader.h: reads a range of one group's records from archives and backups.
 *
 * It returns each offset once and in order, or fails. Among several sources, a later one replaces
 * the earlier ones from its first offset on. Before it returns the first record, it proves that
 * they have one history, and checks their order.
 *
 * Does not know clusters, or what the caller does with a record.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_READER_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_READER_H

#include "engine/tools/common/archive_pass.h"

/* Returns 0 or -errno. A source that it needs must have a piece of the group. */
MUST_USE int archive_read(struct archive_reader *reader, struct fault *fault);

/* Check that a source exists, and can be read more than once. Returns 0 or -errno. */
MUST_USE int archive_check_source(const char *source, uint32_t group, struct fault *fault);

/* The number of groups in a source; 1 for a single backup. Returns 0 or -errno. */
MUST_USE int archive_count_groups(const char *source, uint32_t *count, struct fault *fault);

#endif
