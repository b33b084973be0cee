/* archive_position.h: what an archiver stores in the cluster, all as positions of readers.
 *
 * NAME is the first offset that the archive still needs, and engine/base/reader_position.h lists
 * its marks. The mark of a gap moves on before NAME does, so that it holds up no trim. The mark
 * of a refusal has a hold mark of its own, because NAME may be absent. Does not know pieces.
 */
#ifndef ENGINE_TOOLS_ARCHIVE_ARCHIVE_POSITION_H
#define ENGINE_TOOLS_ARCHIVE_ARCHIVE_POSITION_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/client/thole.h"

constexpr uint64_t NO_OFFSET = UINT64_MAX;

struct archive_position {
    struct thole *client;
    const char *name;
    bool holds; /* The retention shall wait for it. */
};

/* These return like thole_ask(). Only -ENOENT sets no fault, and the offset is then NO_OFFSET. */
int archive_position_get(struct archive_position position, uint64_t *offset, struct fault *fault);
int archive_position_get_refused(struct archive_position position,
                                 uint64_t *offset,
                                 struct fault *fault);

/* Store the offset, also if it is lower, and mark it if it holds. Repeating that commits nothing.
 * `is_held` stays false under a leader that knows no holds. Returns 0 or -errno, like the following
 * ones. */
int archive_position_store(struct archive_position position,
                           uint64_t offset,
                           bool *is_held,
                           struct fault *fault);
int archive_position_end_holds(struct archive_position position, struct fault *fault);

/* Move the mark of a gap to this offset. Only `is_new` creates it. */
int archive_position_mark_gap(struct archive_position position,
                              uint64_t offset,
                              bool is_new,
                              struct fault *fault);
int archive_position_accept_gap(struct archive_position position, struct fault *fault);

/* Mark a refusal, unless it is marked. A new folder begins at `log_start`, so the mark is there. */
int archive_position_mark_refused(struct archive_position position,
                                  uint64_t log_start,
                                  struct fault *fault);
int archive_position_end_refusal(struct archive_position position, struct fault *fault);

#endif
