/* thole_read.c: the reads of the public library, by fetch.h.
 *
 * A read first determines where the log and its period start and end, and then delivers its range.
 * If an earlier read was stopped while it waited for a reply, the next one waits for that reply
 * first.
 *
 * An offset that the caller gives is valid in the log that this client has read last, if there is
 * one.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"

#include <errno.h>
#include <stdio.h>

/* After this time in callbacks a step leaves further records to the next one, so that appends and
 * the lease of a lock do not wait for a slow reader. */
#define TURN_NS 1000000u

/* Store a record in the cursor. The read pauses if there is no room for another one. */
static void store_record(struct thole_reader *reader, const struct thole_record *record)
{
    struct thole_cursor *cursor = reader->cursor;
    if (reader->times_ns != NULL) {
        reader->times_ns[cursor->count] = reader->fetch.time_ns;
    }
    if (!thole_cursor_add(cursor, record)) {
        fetch_stop(&reader->fetch);
    }
    cursor->begun = true;
    cursor->next = record->offset + 1;
    cursor->end = reader->end;
    cursor->log = reader->fetch.log;
}

/* A read that follows the log may meet either end of its period only later. */
static bool passes_period(struct thole_reader *reader, const struct fetch_record *record)
{
    if (reader->period.until_ns != 0 && record->time_ns >= reader->period.until_ns) {
        fetch_stop(&reader->fetch);
        reader->end = reader->fetch.end;
        return false;
    }
    if (record->time_ns < reader->period.since_ns) {
        return false;
    }
    if (reader->end == FETCH_NO_END && reader->what.count > 0 &&
        reader->what.count < FETCH_NO_END - record->offset) {
        reader->end = record->offset + reader->what.count;
        reader->fetch.end = reader->end;
    }
    return true;
}

static void receive_record(void *context, const struct fetch_record *record)
{
    struct thole *client = context;
    struct thole_reader *reader = &client->reader;
    if (reader->state != READING_RANGE) {
        return; /* The reply was for a read that has stopped. */
    }
    if (!passes_period(reader, record)) {
        return;
    }
    struct thole_record copy = {
        .offset = record->offset,
        .term = record->term,
        .session = record->session,
        .sequence = record->sequence,
        .data = record->payload,
        .bytes = record->bytes,
    };
    if (reader->uses_cursor) {
        store_record(reader, &copy);
    } else {
        client->in_callback = true;
        bool goes_on = reader->what.on_record(reader->what.context, &copy);
        client->in_callback = false;
        if (!goes_on) {
            fetch_stop(&reader->fetch);
            reader->end = reader->fetch.end;
        }
    }
    reader->delivered_count++;
    client->event_count++;
}

static bool is_turn_over(void *context)
{
    const struct thole *client = context;
    return clock_now_ns() - client->reader.fetch.now_ns >= TURN_NS;
}

static void finish(struct thole *client, int result)
{
    ASSERT(result != -EINPROGRESS);
    client->reader.state = READING_NONE;
    client->reader.result = result;
    client->event_count++;
    if (client->reader.uses_cursor) {
        client->reader.cursor->over = result == 0;
    }
}

/* Start to determine where the log starts and ends. */
static void begin_view(struct thole *client, uint64_t now_ns)
{
    struct thole_reader *reader = &client->reader;
    struct fetch_config config = {
        .node = reader->what.node,
        .linearizable = reader->what.linearizable,
        .expected_end = reader->from_start ? 0 : reader->what.from,
        .follows = reader->what.follow,
        .timeout_ns = client->timeout_ns,
        .receive = receive_record,
        .is_turn_over = is_turn_over,
        .context = client,
    };
    uint32_t log_before = reader->fetch.log;
    mem_init(&reader->mem, reader->pages, fetch_memory_bytes());
    fetch_init(&reader->fetch, &reader->mem, client->core, &config, now_ns);
    reader->fetch.log = reader->from_start ? 0 : log_before;
}

/* The nodes serve another log, or the log has lost committed records. */
static void finish_stale(struct thole *client)
{
    fetch_report_end(&client->reader.fetch, &client->fault);
    finish(client, -ESTALE);
}

static void set_range(struct thole_reader *reader, uint64_t from, uint64_t end)
{
    fetch_range(&reader->fetch, from, end);
    reader->end = end;
    reader->state = READING_RANGE;
}

/* Compute the range of a read, when it is known where the log starts and ends. */
static void begin_range(struct thole *client)
{
    struct thole_reader *reader = &client->reader;
    const struct thole_read *what = &reader->what;
    const struct fetch_view view = reader->fetch.view;
    if (reader->fetch.ended != FETCH_ACTIVE) {
        finish_stale(client);
        return;
    }
    if (reader->ends_at_view) {
        finish(client, 0);
        return;
    }
    if (!reader->from_start && !what->follow && what->from > view.end_offset) {
        finish(client,
               thole_fail(client, -ERANGE,
                          "there is no offset %llu: the log ends at offset %llu. If it was "
                          "longer before, this is another log",
                          (unsigned long long)what->from, (unsigned long long)view.end_offset));
        return;
    }
    uint64_t from = what->from == THOLE_START ? view.start_offset
                    : what->from == THOLE_END ? reader->offsets.end
                                              : what->from;
    if (what->last > 0) {
        uint64_t before = from > view.start_offset ? from - view.start_offset : 0;
        from -= what->last < before ? what->last : before;
    }
    bool has_since = reader->period.since_ns != 0;
    if (has_since && reader->offsets.begin > view.start_offset && from < reader->offsets.begin) {
        from = reader->offsets.begin;
    }
    bool is_open = what->follow && reader->offsets.end == view.committed_offset;
    uint64_t end = is_open ? FETCH_NO_END : reader->offsets.end;
    if (what->count > 0 && from < end && what->count < end - from && !(is_open && has_since)) {
        end = from + what->count;
    }
    set_range(reader, from, end);
}

static void seek(struct thole_reader *reader, enum thole_reading_state state, uint64_t time_ns)
{
    reader->state = state;
    fetch_seek(&reader->fetch, time_ns < TIME_NS_MAX ? time_ns : TIME_NS_MAX);
}

/* The fetch has found the view, or an end of the period. */
static void continue_view(struct thole *client)
{
    struct thole_reader *reader = &client->reader;
    const struct fetch *fetch = &reader->fetch;
    if (reader->state == READING_VIEW) {
        reader->offsets =
            (struct thole_offsets){fetch->view.start_offset, fetch->view.committed_offset};
    } else if (reader->state == READING_SINCE) {
        reader->offsets.begin = fetch->found_offset;
    } else {
        reader->offsets.end = fetch->found_offset;
    }
    bool is_active = fetch->ended == FETCH_ACTIVE;
    if (is_active && reader->state < READING_SINCE && reader->period.since_ns != 0) {
        seek(reader, READING_SINCE, reader->period.since_ns);
    } else if (is_active && reader->state < READING_UNTIL && reader->period.until_ns != 0) {
        seek(reader, READING_UNTIL, reader->period.until_ns);
    } else {
        begin_range(client);
    }
}

static uint32_t end_range(struct thole *client)
{
    struct thole_reader *reader = &client->reader;
    struct fetch *fetch = &reader->fetch;
    if (fetch->ended == FETCH_ACTIVE) {
        finish(client, 0);
    } else if (fetch->ended != FETCH_TRIMMED) {
        finish_stale(client);
    } else if (reader->from_start && reader->delivered_count == 0) {
        set_range(reader, fetch->view.start_offset, reader->end); /* The start has moved. */
    } else {
        finish(client, thole_fail(client, -ERANGE,
                                  "offset %llu is trimmed: the log of node %u starts at %llu. "
                                  "Continue from there",
                                  (unsigned long long)fetch->offset, fetch->view.node,
                                  (unsigned long long)fetch->view.start_offset));
    }
    return 1;
}

static void fail_overdue(struct thole *client)
{
    const struct fetch *fetch = &client->reader.fetch;
    struct unavailable unavailable = {
        .waited_ns = client->timeout_ns,
        .node = fetch_reads_leader(fetch) ? 0 : fetch->config.node,
        .unknown_leader = fetch->unknown_leader,
        .any_reply = fetch->any_reply,
        .busy_node = fetch->busy_node,
        .busy_offset = fetch->offset,
    };
    if (unavailable.node != 0) {
        unavailable.address = client_address(client->core, unavailable.node);
        unavailable.is_outsider = !client_is_member(client->core, unavailable.node);
    }
    thole_fail_unavailable(client, &unavailable);
    if (!client->reader.persists) {
        finish(client, -ETIMEDOUT);
    }
}

void thole_reader_deny(struct thole *client)
{
    if (thole_reader_is_active(client)) {
        finish(client, thole_fail_denied(client));
    }
}

bool thole_reader_is_active(const struct thole *client)
{
    const struct thole_reader *reader = &client->reader;
    return reader->state != READING_NONE && (!reader->uses_cursor || reader->cursor != NULL);
}

uint32_t thole_reader_step(struct thole *client, uint64_t now_ns)
{
    struct thole_reader *reader = &client->reader;
    struct fetch *fetch = &reader->fetch;
    if (!thole_reader_is_active(client)) {
        return 0;
    }
    if (reader->state == READING_WAITING) {
        if (fetch->read_pending) {
            return 0;
        }
        begin_view(client, now_ns);
        reader->state = READING_VIEW;
        if (reader->uses_cursor && reader->cursor->begun) {
            set_range(reader, reader->cursor->next, reader->cursor->end);
            fetch->log = reader->cursor->log;
        }
    }
    uint32_t work = fetch_poll(fetch, now_ns);
    if (reader->state != READING_NONE && reader->state != READING_RANGE && fetch_is_done(fetch)) {
        continue_view(client);
        work++;
        if (reader->state == READING_NONE) {
            return work;
        }
    }
    if (reader->state == READING_RANGE && fetch_is_done(fetch)) {
        bool pauses = fetch->ended == FETCH_ACTIVE && fetch->offset < reader->end;
        return pauses ? work : work + end_range(client);
    }
    bool was_overdue = reader->overdue;
    reader->overdue = fetch_has_timed_out(fetch);
    if (reader->overdue && !was_overdue) {
        fail_overdue(client);
        work++;
    }
    return work;
}

uint64_t thole_reader_deadline_ns(const struct thole *client)
{
    const struct fetch *fetch = &client->reader.fetch;
    if (!thole_reader_is_active(client)) {
        return UINT64_MAX;
    }
    switch (client->reader.state) {
    case READING_NONE:
        return UINT64_MAX;
    case READING_WAITING:
        return fetch->read_pending ? client_deadline_ns(client->core) : 0;
    case READING_VIEW:
    case READING_SINCE:
    case READING_UNTIL:
    case READING_RANGE:
        break;
    }
    return fetch_deadline_ns(fetch);
}

static void set_read(struct thole_reader *reader, const struct thole_read *read)
{
    reader->what = *read;
    reader->from_start = read->from == THOLE_START || read->from == THOLE_END;
    reader->ends_at_view = false;
    reader->persists = false;
    reader->overdue = false;
}

/* Start a read. It replaces a paused read of thole_fetch(), whose cursor knows where to
 * continue. */
static int begin(struct thole *client, const struct thole_read *read)
{
    struct thole_reader *reader = &client->reader;
    if (thole_reader_is_active(client)) {
        return thole_fail(client, -EBUSY, "another read is in progress: thole_read_stop() ends it");
    }
    if (read->from > CLIENT_OFFSET_MAX && read->from < THOLE_END) {
        return thole_fail(client, -EINVAL, "no record has the offset %llu",
                          (unsigned long long)read->from);
    }
    if (read->node != 0 && !client_has_node(client->core, read->node)) {
        return thole_fail(client, -EINVAL, "there is no node %u in %.200s", read->node,
                          client->path[0] == '\0' ? "options.addresses" : client->path);
    }
    set_read(reader, read);
    reader->period = (struct thole_period){0};
    reader->delivered_count = 0;
    reader->result = -EINPROGRESS;
    reader->state = READING_WAITING;
    reader->number++;
    reader->uses_cursor = false;
    return 0;
}

int thole_read_begin(struct thole *client, const struct thole_read *read)
{
    if (read->on_record == NULL && !thole_reader_is_active(client)) {
        return thole_fail(client, -EINVAL, "on_record is NULL");
    }
    return begin(client, read);
}

int thole_read_period_begin(struct thole *client,
                            const struct thole_read *read,
                            const struct thole_period *period)
{
    int result = thole_read_begin(client, read);
    if (result == 0) {
        client->reader.period = *period;
    }
    return result;
}

uint64_t thole_record_time_ns(const struct thole *client)
{
    return client->reader.fetch.time_ns;
}

int thole_view_begin(struct thole *client,
                     const struct thole_read *read,
                     const struct thole_period *period)
{
    int result = begin(client, read);
    if (result == 0) {
        client->reader.period = *period;
        client->reader.ends_at_view = true;
    }
    return result;
}

struct thole_offsets thole_view_offsets(const struct thole *client)
{
    return client->reader.offsets;
}

void thole_view_continue(struct thole *client,
                         const struct thole_read *read,
                         const struct thole_period *period)
{
    struct thole_reader *reader = &client->reader;
    ASSERT(reader->ends_at_view);
    ASSERT(thole_reading(client) == 0);
    set_read(reader, read);
    reader->period = *period;
    reader->persists = read->follow;
    reader->fetch.config.follows = read->follow;
    begin_range(client);
}

bool thole_read_is_overdue(const struct thole *client)
{
    return client->reader.overdue;
}

const struct fetch *thole_reader_fetch(const struct thole *client)
{
    return &client->reader.fetch;
}

int thole_reader_resume(struct thole *client, struct thole_cursor *cursor)
{
    struct thole_reader *reader = &client->reader;
    ASSERT(reader->cursor == NULL);
    if (reader->state == READING_NONE || reader->number != cursor->number) {
        int result = begin(client, &cursor->read);
        if (result != 0) {
            return result;
        }
        cursor->number = reader->number;
        reader->uses_cursor = true;
        reader->from_start = reader->from_start && !cursor->begun;
    }
    if (reader->state == READING_RANGE) {
        reader->fetch.end = reader->end;
    }
    reader->cursor = cursor;
    return 0;
}

/* Pause the read. A reply that arrives during the pause is ignored, and the read is sent again. */
void thole_reader_pause(struct thole *client)
{
    struct thole_reader *reader = &client->reader;
    ASSERT(reader->cursor != NULL);
    reader->paused_due_ns = thole_reader_deadline_ns(client);
    if (reader->state == READING_RANGE) {
        fetch_stop(&reader->fetch);
    }
    reader->cursor = NULL;
}

int thole_reading(const struct thole *client)
{
    return client->reader.state == READING_NONE ? client->reader.result : -EINPROGRESS;
}

void thole_read_stop(struct thole *client)
{
    if (client->reader.state != READING_NONE) {
        client->reader.state = READING_NONE;
        client->reader.result = -ECANCELED;
    }
}

static bool read_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return client->reader.state == READING_NONE;
}

static int await_read(struct thole *client)
{
    int result = thole_run(client, read_finished, -1);
    if (result != 0) {
        thole_read_stop(client);
        return result;
    }
    return client->reader.result;
}

int thole_read_period(struct thole *client,
                      const struct thole_read *read,
                      const struct thole_period *period)
{
    if (client->in_callback) {
        return thole_fail(client, -EBUSY, "a callback must not call thole_read()");
    }
    int result = thole_read_period_begin(client, read, period);
    return result != 0 ? result : await_read(client);
}

int thole_read(struct thole *client, const struct thole_read *read)
{
    return thole_read_period(client, read, &(struct thole_period){0});
}

int thole_offset_at(struct thole *client, uint64_t time_ns, uint64_t *offset)
{
    if (client->in_callback) {
        return thole_fail(client, -EBUSY, "a callback must not call thole_offset_at()");
    }
    const struct thole_read read = {.from = THOLE_START, .linearizable = true};
    int result = thole_view_begin(client, &read, &(struct thole_period){.since_ns = time_ns});
    result = result != 0 ? result : await_read(client);
    if (result == 0) {
        *offset = client->reader.offsets.begin;
    }
    return result;
}
