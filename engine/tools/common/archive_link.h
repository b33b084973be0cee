/* archive_link.h: proves that a source has the history of a later one, up to where that begins.
 *
 * The earlier source may go on with records that a restore has discarded, and nothing in it marks
 * the first of them. So the proof is one of these:
 *
 *   - The first record that both have is the same.
 *   - They have no common record, and both name the same log.
 *
 * It proves nothing that one ends where the other begins. A corrected import has as many records as
 * the discarded one, and an age may have trimmed them all.
 *
 * Does not know whether the later side is a source or a running cluster.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_LINK_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_LINK_H

#include "engine/tools/common/archive_pass.h"

/* What one side has from some offset on. */
struct archive_sample {
    struct record_mark mark; /* Of its first record there, if it has any. */
    uint64_t time_ns;        /* Of that record. */
    struct record_origin origin;
    uint64_t first_offset; /* Only from offset 0 on: where the side begins. */
    uint64_t end_offset;   /* Only of a source without a record there: where it ends. */
    uint64_t written_ns;   /* Only of a source: when the file of that record or end was written. */
};

/* Returns 0 or -errno. */
typedef int
archive_sampler(void *side, uint64_t from, struct archive_sample *sample, struct fault *fault);

struct archive_source {
    const char *name;
    uint32_t group;
};

/* For a struct archive_source. It passes over gaps and damaged pieces. */
archive_sampler archive_source_sample;

struct archive_link {
    struct archive_source *earlier;
    const char *later_name;
    archive_sampler *sample_later;
    void *later;
    struct archive_sample first; /* Of the later side, from offset 0 on. */

    uint64_t proven_end; /* The earlier source has the later history before this offset. */
};

/* Returns 0 or -errno. It ends the current pass. */
MUST_USE int archive_link_prove(struct archive_link *link, struct fault *fault);

/* What two sources show about the order in which they are named. */
enum archive_order {
    ARCHIVE_ORDER_UNKNOWN,
    ARCHIVE_ORDER_RIGHT,
    ARCHIVE_ORDER_WRONG,    /* The earlier one has the newer history, or more of the same log. */
    ARCHIVE_ORDER_DOUBTFUL, /* The earlier one is a restore of the longer later one, or a copy. */
};

/* Returns 0 or -errno. It ends the current pass. */
MUST_USE int archive_link_order(struct archive_source *earlier,
                                struct archive_source *later,
                                enum archive_order *order,
                                struct fault *fault);

#endif
