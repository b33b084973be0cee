/* thole_compat.c: see thole_compat.h. */
#include "engine/client/thole_reader.h"

#include "engine/base/clock.h"

#include <errno.h>
#include <inttypes.h>

/* After this time in callbacks a step leaves further batches to the next one, so that appends and
 * the lease of a lock do not wait for a slow reader. */
#define TURN_NS 1000000u

/* ---- Opening ---- */

struct thole *thole_open(const struct thole_options *options, struct thole_error *error)
{
    return thole_open_with_key(options, 0, NULL, error);
}

struct thole *
thole_open_group(const struct thole_options *options, uint32_t group, struct thole_error *error)
{
    return thole_open_with_key(options, group, NULL, error);
}

struct thole *thole_open_with_key(const struct thole_options *options,
                                  uint32_t group,
                                  const char *key,
                                  struct thole_error *error)
{
    if (options == NULL) {
        return thole_client_open(NULL, error);
    }
    const struct thole_settings settings = {
        .size = sizeof settings,
        .config_path = options->config_path,
        .addresses = options->addresses,
        .cluster = options->cluster,
        .session = options->session,
        .memory_bytes = options->memory_bytes,
        .timeout_ns = options->timeout_ns,
        .records_max = options->records_max,
        .group = group,
        .on_completion = options->on_completion,
        .context = options->context,
        .key = key,
    };
    struct thole *client = thole_client_open(&settings, error);
    if (client != NULL) { /* The first bindings know no later reason after which a program ends. */
        client->repeats.reason = THOLE_FENCED;
    }
    return client;
}

/* ---- Requests ---- */

int thole_set_position(struct thole *client, const char *name, uint64_t offset)
{
    const struct thole_query query = {sizeof query, name, offset, .verb = THOLE_SET_POSITION};
    return thole_ask(client, &query, NULL);
}

int thole_get_position(struct thole *client, const char *name, uint64_t *offset)
{
    const struct thole_query query = {sizeof query, name, .verb = THOLE_GET_POSITION};
    struct thole_answer answer = {sizeof answer};
    int result = thole_ask(client, &query, &answer);
    if (result == 0) {
        *offset = answer.value;
    }
    return result;
}

int thole_status(struct thole *client, struct thole_status *status, int timeout_ms)
{
    struct thole_query query = {sizeof query, .verb = THOLE_GET_STATUS};
    struct thole_answer answer = {sizeof answer};
    query.timeout_ns = timeout_ms < 0 ? UINT64_MAX : 1 + (uint64_t)timeout_ms * NS_PER_MS;
    int result = thole_ask(client, &query, &answer);
    *status = answer.status;
    return result;
}

int thole_offset_at(struct thole *client, uint64_t time_ns, uint64_t *offset)
{
    const struct thole_range range = {sizeof range, THOLE_START, .since_ns = time_ns};
    struct thole_bounds bounds = {sizeof bounds};
    struct thole_reader *reader = NULL;
    int result = thole_reader_open(client, &range, &reader);
    result = result != 0 ? result : thole_reader_bounds(reader, &bounds, -1);
    thole_reader_close(reader);
    if (result != 0) {
        return result;
    }
    *offset = bounds.period_start;
    if (bounds.may_lack_records) {
        return thole_fail(client, -ERANGE,
                          "a trim may have removed records since that time: the log starts at "
                          "offset %" PRIu64,
                          bounds.start);
    }
    return 0;
}

/* ---- Reads with a callback ---- */

static void end_read(struct compat_read *read, int result)
{
    thole_reader_close(read->reader);
    *read = (struct compat_read){.result = result,
                                 .number = read->number + 1,
                                 .time_ns = read->time_ns,
                                 .paused_due_ns = UINT64_MAX};
}

/* The read replaces that of a cursor, which knows where to continue. */
static int
begin_read(struct thole *client, const struct thole_read *read, const struct thole_period *period)
{
    const struct thole_range range = {
        .size = sizeof range,
        .from = read->from,
        .last = read->last,
        .count = read->count,
        .since_ns = period->since_ns,
        .until_ns = period->until_ns,
        .node = read->node,
        .follow = read->follow,
    };
    if (client->compat.reader != NULL && !client->compat.reader->is_paused) {
        return thole_fail(client, -EBUSY, "another read is in progress: thole_read_stop() ends it");
    }
    end_read(&client->compat, client->compat.result);
    int result = thole_reader_open(client, &range, &client->compat.reader);
    if (result == 0) {
        client->compat.reader->stale_name = "thole_reader_open() and range.stale";
    }
    return result;
}

static struct thole_record record_of(const struct thole_item *item)
{
    return (struct thole_record){item->offset,   item->term, item->session,
                                 item->sequence, item->data, item->bytes};
}

uint32_t thole_compat_step(struct thole *client)
{
    struct compat_read *read = &client->compat;
    const uint64_t number = read->number; /* A callback may end this read, and begin another. */
    uint64_t begin_ns = 0;
    uint32_t untimed_bytes = 0;
    uint32_t work = 0;
    while (read->on_record != NULL && read->number == number) {
        const struct thole_item *item = NULL;
        int result = thole_reader_next(read->reader, &item, THOLE_NO_POLL);
        if (result == -EINPROGRESS) {
            break;
        }
        begin_ns = work++ == 0 ? clock_now_ns() : begin_ns;
        if (result != 1) {
            end_read(read, result);
            break;
        }
        const struct thole_record record = record_of(item);
        read->time_ns = item->time_ns;
        client->in_callback = true;
        bool goes_on = read->on_record(read->context, &record);
        client->in_callback = false;
        untimed_bytes += record_body_bytes(record.bytes);
        if (!goes_on && read->number == number) {
            end_read(read, 0);
            work++;
        } else if (untimed_bytes >= FRAME_BYTES_USUAL && !item->continues) {
            untimed_bytes = 0;
            if (clock_now_ns() - begin_ns >= TURN_NS) {
                break;
            }
        }
    }
    client->event_count += work;
    return work;
}

int thole_read_period_begin(struct thole *client,
                            const struct thole_read *read,
                            const struct thole_period *period)
{
    if (read->on_record == NULL && client->compat.on_record == NULL) {
        return thole_fail(client, -EINVAL, "on_record is NULL");
    }
    int result = begin_read(client, read, period);
    if (result == 0) {
        client->compat.on_record = read->on_record;
        client->compat.context = read->context;
    }
    return result;
}

int thole_read_begin(struct thole *client, const struct thole_read *read)
{
    return thole_read_period_begin(client, read, &(struct thole_period){0});
}

uint64_t thole_record_time_ns(const struct thole *client)
{
    return client->compat.time_ns;
}

int thole_reading(const struct thole *client)
{
    return client->compat.reader == NULL ? client->compat.result : -EINPROGRESS;
}

void thole_read_stop(struct thole *client)
{
    if (client->compat.reader != NULL) {
        end_read(&client->compat, -ECANCELED);
    }
}

static bool read_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return client->compat.reader == NULL;
}

int thole_read_period(struct thole *client,
                      const struct thole_read *read,
                      const struct thole_period *period)
{
    if (client->in_callback) {
        return thole_fail_in_callback(client, "call thole_read()");
    }
    int result = thole_read_period_begin(client, read, period);
    if (result == 0) {
        result = thole_run(client, read_finished, -1);
        thole_read_stop(client);
    }
    return result != 0 ? result : client->compat.result;
}

int thole_read(struct thole *client, const struct thole_read *read)
{
    return thole_read_period(client, read, &(struct thole_period){0});
}

/* ---- Cursors ---- */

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

/* Let client->compat.reader be that of this cursor. */
static int
resume(struct thole *client, struct thole_cursor *cursor, const struct thole_period *period)
{
    struct compat_read *read = &client->compat;
    if (read->reader != NULL && read->number == cursor->number) {
        return 0;
    }
    int result = begin_read(client, &cursor->read, period);
    if (result != 0) {
        return result;
    }
    cursor->number = read->number;
    read->reader->fails_first = true; /* A cursor that resumes no longer knows its bounds. */
    if (cursor->begun) {
        read->reader->resumes = true;
        read->reader->range.from = cursor->next;
        read->reader->end = cursor->end;
        read->reader->log = cursor->log;
    }
    return 0;
}

static void fill(struct thole_cursor *cursor, uint64_t *times_ns, struct thole_reader *reader)
{
    uint8_t *data = cursor->data;
    cursor->count = thole_reader_fit(reader, cursor->records_max, cursor->data_bytes);
    for (uint32_t i = 0; i < cursor->count; i++) {
        const struct thole_item *item = &reader->queue.items[reader->queue.taken++];
        cursor->records[i] = record_of(item);
        cursor->records[i].data = memcpy(data, item->data, item->bytes);
        data += item->bytes;
        cursor->next = item->offset + 1;
        if (times_ns != NULL) {
            times_ns[i] = item->time_ns;
        }
    }
    cursor->begun = true;
    cursor->end = reader->end;
    cursor->log = reader->fetch.log;
}

static bool fetch_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return client->compat.reader == NULL || thole_reader_has_news(client->compat.reader) ||
           client->done_head < client->done_tail;
}

/* Wait for the records of the cursor's reader. Returns like thole_fetch(). */
static int
await_records(struct thole *client, struct thole_cursor *cursor, uint64_t *times_ns, int timeout_ms)
{
    struct compat_read *read = &client->compat;
    read->reader->is_paused = false;
    thole_reader_demand(read->reader);
    int waited = thole_run(client, fetch_finished, timeout_ms);
    if (read->number != cursor->number) {
        return -ECANCELED;
    }
    read->paused_due_ns = thole_readers_deadline_ns(client);
    read->reader->is_paused = true;
    int result = thole_reader_await(read->reader, THOLE_NO_POLL);
    if (result == -EINPROGRESS) {
        return waited == -EINTR ? -EINTR : -EAGAIN;
    }
    if (result == 1) {
        fill(cursor, times_ns, read->reader);
    }
    cursor->over = result == 0 || (result == 1 && cursor->next >= cursor->end);
    if (cursor->over || result < 0) {
        end_read(read, cursor->over ? 0 : result);
    }
    return result < 0 ? result : (int)cursor->count;
}

/* `timed` has the period and the array for times. Its own cursor is not used. */
static int fetch_into(struct thole *client,
                      struct thole_cursor *cursor,
                      const struct thole_timed_cursor *timed,
                      uint64_t taken,
                      int timeout_ms)
{
    if (client->in_callback) {
        return thole_fail_in_callback(client, "call thole_fetch()");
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
    int result = resume(client, cursor, &timed->period);
    return result != 0 ? result : await_records(client, cursor, timed->times_ns, timeout_ms);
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
