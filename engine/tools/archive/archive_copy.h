/* archive_copy.h: copies records of a running cluster into one piece of an archive.
 *
 * The piece is written under another name, and gets its own when it is whole and durable. It begins
 * with the joint, the last batch of the piece before, so every piece has whole batches. Does not
 * know when to copy, and stores no position.
 */
#ifndef ENGINE_TOOLS_ARCHIVE_ARCHIVE_COPY_H
#define ENGINE_TOOLS_ARCHIVE_ARCHIVE_COPY_H

#include "engine/tools/common/archive_reader.h"
#include "engine/tools/records/record_reader.h"

/* What the next piece continues. */
struct archive_end {
    struct archive_piece piece; /* The newest one, if there is any. */
    uint64_t cluster;           /* Of that piece. */
    uint64_t offset;            /* The first one that is not archived. */
    uint64_t joint_offset;      /* Where the last batch begins; `offset` if there is none. */
    struct record_mark last;
};

struct archive_copy {
    struct record_reader reader;
    struct archive_folder folder;
    uint64_t piece_bytes; /* A piece ends with the batch that reaches this size. */
    /* The archive is new, so it begins again at the log's start if a trim overtakes the copy. */
    bool may_begin_later;
    bool has_refused; /* The log has another history, or may have. */
};

/* Read the newest piece, and make sure that its name is durable. Returns 0 or -errno. */
MUST_USE int
archive_end_load(struct archive_copy *copy, struct archive_end *end, struct fault *fault);

/* Get the present bounds of the log into copy->reader.bounds. Returns 0 or -errno. */
MUST_USE int archive_copy_begin(struct archive_copy *copy, struct fault *fault);

/* For a folder without pieces: set the joint to the log's batch before end->offset, unless that is
 * trimmed. It needs archive_copy_begin() before and after it. Returns 0 or -errno. */
MUST_USE int
archive_copy_find_joint(struct archive_copy *copy, struct archive_end *end, struct fault *fault);

/* After archive_copy_begin(): the day by this machine's clock, or by the node's if that is earlier.
 * Returns 0 or -errno. */
MUST_USE int
archive_copy_today(const struct archive_copy *copy, uint32_t *day, struct fault *fault);

/* After archive_copy_begin(): compare the joint with the log, unless it is trimmed. Then write one
 * piece of the records from end->offset to before `limit`, and advance `end`. Without such records
 * it writes a quiet piece of the day `quiet_day`, unless that is 0.
 *
 * Returns 0; -EAGAIN without a fault if the log has changed under the copy, which must begin again;
 * or -errno. FAULT_FAILED means another history. `end` may also advance after a failure. */
MUST_USE int archive_copy_piece(struct archive_copy *copy,
                                struct archive_end *end,
                                uint64_t limit,
                                uint32_t quiet_day,
                                struct fault *fault);

/* Refuse a log that does not continue the archive, for this cause. Returns -errno. */
int archive_refuse_history(struct archive_copy *copy, const char *cause, struct fault *fault);

#endif
