/* thole_fetch.c: reads of the public library that store records in memory of the caller.
 *
 * Invariant: a cursor gets new records only when the caller has received all earlier ones. While it
 * gets records, it has room for another one of any length.
 */
#include "engine/client/thole_internal.h"

#include <errno.h>
#include <string.h>

/* The bytes of cursor->data that the records use. */
static uint32_t used_bytes_of(const struct thole_cursor *cursor)
{
    if (cursor->count == 0) {
        return 0;
    }
    const struct thole_record *last = &cursor->records[cursor->count - 1];
    return (uint32_t)((const uint8_t *)last->data - (const uint8_t *)cursor->data) + last->bytes;
}

bool thole_cursor_add(struct thole_cursor *cursor, const struct thole_record *record)
{
    uint32_t used_bytes = used_bytes_of(cursor);
    ASSERT(cursor->count < cursor->records_max);
    ASSERT(record->bytes <= cursor->data_bytes - used_bytes);
    uint8_t *data = (uint8_t *)cursor->data + used_bytes;
    if (record->bytes > 0) {
        memcpy(data, record->data, record->bytes);
    }
    struct thole_record *copy = &cursor->records[cursor->count++];
    *copy = *record;
    copy->data = data;
    used_bytes += record->bytes;
    return cursor->count < cursor->records_max &&
           cursor->data_bytes - used_bytes >= THOLE_RECORD_BYTES_MAX;
}

static void drop_records(struct thole_cursor *cursor, uint64_t *times_ns, uint64_t taken)
{
    uint32_t dropped = 0;
    while (dropped < cursor->count && cursor->records[dropped].offset < taken) {
        dropped++;
    }
    cursor->count -= dropped;
    memmove(cursor->records, cursor->records + dropped, cursor->count * sizeof *cursor->records);
    if (times_ns != NULL) {
        memmove(times_ns, times_ns + dropped, cursor->count * sizeof *times_ns);
    }
}

static bool fetch_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return client->reader.cursor->count > 0 || client->reader.state == READING_NONE ||
           client->done_head < client->done_tail;
}

/* `timed` has the period and the array for times. Its own cursor is not used. */
static int fetch_into(struct thole *client,
                      struct thole_cursor *cursor,
                      const struct thole_timed_cursor *timed,
                      uint64_t taken,
                      int timeout_ms)
{
    if (client->in_callback) {
        return thole_fail(client, -EBUSY, "a callback must not call thole_fetch()");
    }
    if (cursor->records == NULL || cursor->records_max == 0 || cursor->data == NULL ||
        cursor->data_bytes < THOLE_RECORD_BYTES_MAX) {
        return thole_fail(client, -EINVAL, "a cursor needs room for a record of %u bytes",
                          THOLE_RECORD_BYTES_MAX);
    }
    drop_records(cursor, timed->times_ns, taken);
    if (cursor->count > 0 || cursor->over) {
        return (int)cursor->count;
    }
    int result = thole_reader_resume(client, cursor);
    if (result != 0) {
        return result;
    }
    client->reader.period = timed->period;
    client->reader.times_ns = timed->times_ns;
    result = thole_run(client, fetch_finished, timeout_ms);
    thole_reader_pause(client);
    if (cursor->count > 0 || cursor->over) {
        return (int)cursor->count;
    }
    if (client->reader.state == READING_NONE) {
        return client->reader.result;
    }
    return result == -EINTR ? -EINTR : -EAGAIN;
}

int thole_fetch(struct thole *client, struct thole_cursor *cursor, uint64_t taken, int timeout_ms)
{
    static const struct thole_timed_cursor untimed;
    return fetch_into(client, cursor, &untimed, taken, timeout_ms);
}

int thole_fetch_period(struct thole *client,
                       struct thole_timed_cursor *timed,
                       uint64_t taken,
                       int timeout_ms)
{
    return fetch_into(client, &timed->cursor, timed, taken, timeout_ms);
}
