/* record_mark.h: shows whether records of two places have one history.
 *
 * Two logs that agree on a record agree on all earlier ones, because a record has its time.
 */
#ifndef ENGINE_TOOLS_COMMON_RECORD_MARK_H
#define ENGINE_TOOLS_COMMON_RECORD_MARK_H

#include "engine/client/thole.h"
#include "engine/tools/common/backup_file.h"

/* Identifies a record. A restore keeps all of this, unlike its term. */
struct record_mark {
    bool is_set;
    uint64_t offset;
    uint64_t fingerprint;
};

/* The log from which a record was copied. */
struct record_origin {
    uint64_t cluster;
    uint64_t log; /* 0: not known, as of a single backup. */
};

static inline struct record_mark record_mark_of(const struct thole_item *record)
{
    return (struct record_mark){true, record->offset,
                                thole_fingerprint(record->time_ns, record->data, record->bytes)};
}

/* Whether the mark is of another record at the same offset. */
static inline bool record_mark_contradicts(const struct record_mark *mark,
                                           const struct thole_item *record)
{
    return mark->is_set && mark->offset == record->offset &&
           mark->fingerprint != record_mark_of(record).fingerprint;
}

static inline bool record_origins_match(struct record_origin a, struct record_origin b)
{
    return a.cluster == b.cluster && (a.log == b.log || a.log == 0 || b.log == 0);
}

/* The record that backup_next() has returned last. Its term is 0. */
static inline struct thole_item record_of_backup(const struct backup_reader *file)
{
    return (struct thole_item){.offset = file->next_offset - 1,
                               .time_ns = file->time_ns,
                               .data = file->payload,
                               .bytes = file->bytes,
                               .continues = file->batch_bytes > 0};
}

#endif
