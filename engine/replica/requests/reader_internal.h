/* reader_internal.h: what reader.c, which accepts reads, and reader_serve.c share. */
#ifndef ENGINE_REPLICA_REQUESTS_READER_INTERNAL_H
#define ENGINE_REPLICA_REQUESTS_READER_INTERNAL_H

#include "engine/replica/requests/reader.h"

/* Send a reply without records, at the read's cursor. */
void reader_send_status(const struct replica_context *context,
                        const struct active_read *read,
                        enum wire_status status);

/* Send the next frame of a read whose next record is committed and not trimmed, if the cursor gets
 * a record. A read by time gets its offset instead. */
enum read_stop reader_send_records(struct reader *reader,
                                   const struct replica_context *context,
                                   struct active_read *read,
                                   bool may_load);

/* Put a read into the queue that its cursor, its credit and `stop` call for, or end it. */
void reader_schedule(struct reader *reader,
                     const struct replica_context *context,
                     struct active_read *read,
                     enum read_stop stop);

/* Remove a read from the table, without a reply. */
void reader_end(struct reader *reader, struct active_read *read);

/* The earliest time for the next frame of a read that is at the committed end now. */
uint64_t reader_pace_ns(const struct reader *reader, uint64_t now_ns);

/* Reads that wait for the cache get it in their order. */
static inline bool reader_may_load(const struct reader *reader)
{
    return reader->table.queue_counts[READ_QUEUE_CACHE] == 0;
}

static inline bool read_has_credit(const struct active_read *read)
{
    return (int32_t)(read->credit_end - read->number) > 0;
}

/* A search by time has work in a log without records too: it may find an older entry. */
static inline bool read_is_at_end(const struct active_read *read,
                                  const struct replica_context *context)
{
    return read->cursor.offset >= context->committed_offset && read->cursor.time_ns == 0;
}

#endif
