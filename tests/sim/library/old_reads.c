/* old_reads.c: the program on the library reads with the calls of thole_compat.h: one read with a
 * callback, and cursors that take turns. The checks are those of readers.c. These calls name no
 * bounds, so each read begins at an offset, and the ledger says where its period lies. */
#include "tests/sim/library/library.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>

#define NEAR_RECORDS 64u

/* ---- The model. ---- */

/* The first offset with at least this time, or else the end of the log. */
static uint64_t offset_of_time(const struct sim *sim, uint64_t time_ns)
{
    uint64_t low = 0;
    for (uint64_t high = sim->offset_end; low < high;) {
        const uint64_t middle = (low + high) / 2;
        if (sim->offsets[middle].time_ns < time_ns) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The log may have reached the ends of the period by now. */
static void find_offsets(const struct sim *sim, struct library_reader *model)
{
    const struct thole_range *range = &model->range;
    const uint64_t first = max_u64(range->from, offset_of_time(sim, range->since_ns));
    const uint64_t end = range->until_ns != 0 ? offset_of_time(sim, range->until_ns) : SIM_NEVER;
    model->next = model->has_delivered ? model->next : first;
    model->end = min_u64(end < sim->offset_end ? end : SIM_NEVER,
                         range->count != 0 ? first + range->count : SIM_NEVER);
}

/* No limit, or a time that the log will soon reach. */
static uint64_t draw_later_time(struct library *library)
{
    const struct sim *sim = library->sim;
    const uint64_t newest_ns = sim->offset_end > 0 ? sim->offsets[sim->offset_end - 1].time_ns : 0;
    return newest_ns == 0 || library_draw(library, 2) == 0
               ? 0
               : newest_ns + library_draw(library, sim->swarm.election_max_ns);
}

static void draw(struct library *library, struct library_old_read *read)
{
    const struct sim *sim = library->sim;
    struct thole_range range = readers_draw_range(library);
    range.from =
        sim->offset_end - library_draw(library, min_u64(NEAR_RECORDS, sim->offset_end) + 1);
    range.large = false;
    range.stale = false;
    if (range.follow && range.node == 0) {
        range.since_ns = draw_later_time(library);
        range.until_ns = draw_later_time(library);
    }
    *read = (struct library_old_read){.is_open = true};
    struct library_reader *model = &read->model;
    *model = (struct library_reader){
        .range = range, .floor = sim->offset_end, .opened_ns = library->now_ns};
    read->timed.period = (struct thole_period){range.since_ns, range.until_ns};
    read->timed.cursor.read = (struct thole_read){.from = range.from,
                                                  .count = range.count,
                                                  .follow = range.follow,
                                                  .node = (uint8_t)range.node};
}

static bool has_period(const struct library_old_read *read)
{
    return read->timed.period.since_ns != 0 || read->timed.period.until_ns != 0;
}

/* These calls do not show the mark of a batch, and only some of them show the time. */
static void check_record(struct library *library,
                         struct library_old_read *read,
                         const struct thole_record *record,
                         const uint64_t *time_ns)
{
    const struct sim_offset *known = &library->sim->offsets[record->offset % SIM_OFFSETS_MAX];
    const struct thole_item item = {record->offset,
                                    record->term,
                                    record->session,
                                    record->sequence,
                                    time_ns != NULL ? *time_ns : known->time_ns,
                                    record->data,
                                    record->bytes,
                                    known->continues};
    find_offsets(library->sim, &read->model);
    readers_check_item(library, &read->model, &item);
    library->sim->totals->covers.library_old_records++;
}

static void check_result(struct library *library, struct library_old_read *read, int result)
{
    const struct library_reader *model = &read->model;
    const struct thole_range *range = &model->range;
    find_offsets(library->sim, &read->model);
    const bool may_end = read->was_stopped || model->next >= model->end ||
                         (!range->follow && model->next >= model->floor);
    const bool is_trimmed = result == -ERANGE &&
                            range->from < library->sim->clocks.trimmed_offset &&
                            !model->has_delivered;
    if (result == 0 ? !may_end : !is_trimmed && !readers_have_cause(library, model, result)) {
        sim_violation(library->sim, "a read of thole_compat.h returns %d at offset %" PRIu64,
                      result, model->next);
    }
    read->is_open = false;
}

/* ---- The read with a callback. ---- */

static bool on_record(void *context, const struct thole_record *record)
{
    struct library *library = context;
    struct library_old_read *read = &library->old_read;
    const uint64_t time_ns = thole_record_time_ns(library->client);
    if (!read->is_open || read->was_stopped) {
        sim_violation(library->sim, "the library calls on_record after the end of the read");
    }
    if (!library_is_misled(library)) {
        check_record(library, read, record, &time_ns);
    }
    read->was_stopped = library_draw(library, NEAR_RECORDS) == 0;
    return !read->was_stopped;
}

static const struct thole_read *draw_callback_read(struct library *library)
{
    struct thole_read *given = &library->old_read.timed.cursor.read;
    draw(library, &library->old_read);
    given->on_record = on_record;
    given->context = library;
    return given;
}

void old_reads_act(struct library *library)
{
    struct library_old_read *read = &library->old_read;
    if (read->is_open) {
        const bool was_running = thole_reading(library->client) == -EINPROGRESS;
        thole_read_stop(library->client);
        read->is_open = false;
        if (was_running && thole_reading(library->client) != -ECANCELED) {
            sim_violation(library->sim, "thole_read_stop() does not cancel the read");
        }
        return;
    }
    const struct thole_read *given = draw_callback_read(library);
    if ((has_period(read) ? thole_read_period_begin(library->client, given, &read->timed.period)
                          : thole_read_begin(library->client, given)) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
}

void old_reads_collect(struct library *library)
{
    const int result = thole_reading(library->client);
    if (library->old_read.is_open && result != -EINPROGRESS) {
        check_result(library, &library->old_read, result);
    }
}

static void read_in_one_call(struct library *library)
{
    struct library_old_read *read = &library->old_read;
    const struct thole_read *given = draw_callback_read(library);
    waits_begin(library);
    const int result = has_period(read)
                           ? thole_read_period(library->client, given, &read->timed.period)
                           : thole_read(library->client, given);
    if (waits_end(library, result)) {
        check_result(library, read, result);
    }
    read->is_open = false;
}

/* ---- Cursors. ---- */

static void open_cursor(struct library *library, uint64_t number)
{
    static uint8_t data[LIBRARY_CURSORS][THOLE_RECORD_BYTES_MAX];
    struct library_old_read *read = &library->cursors[number];
    draw(library, read);
    read->timed.cursor.records = read->records;
    read->timed.cursor.records_max = 1 + (uint32_t)library_draw(library, LIBRARY_CURSOR_ITEMS);
    read->timed.cursor.data = data[number];
    read->timed.cursor.data_bytes = sizeof data[number];
    read->timed.times_ns =
        has_period(read) || library_draw(library, 2) == 0 ? read->times_ns : NULL;
}

/* The program takes only some of the records, so the next call must offer the others again. */
static bool fetch(struct library *library, struct library_old_read *read)
{
    const struct sim_writing *writing = &library->program->writing;
    const uint64_t taken = read->model.has_delivered ? read->model.next : 0;
    const int timeout_ms = waits_draw_timeout_ms(library);
    const bool has_times = read->timed.times_ns != NULL;
    waits_begin(library);
    const int result = has_times
                           ? thole_fetch_period(library->client, &read->timed, taken, timeout_ms)
                           : thole_fetch(library->client, &read->timed.cursor, taken, timeout_ms);
    if (!waits_end(library, result)) {
        return false;
    }
    if (result == -EAGAIN || result == -EBUSY) {
        if (result == -EBUSY ? !library->old_read.is_open
                             : !waits_has_lasted(library, timeout_ms) &&
                                   writing->reported == library->received) {
            sim_violation(library->sim, "thole_fetch() returns %d without a cause", result);
        }
    } else if (result <= 0) {
        check_result(library, read, result);
    }
    const uint64_t count = result > 0 ? 1 + library_draw(library, (uint64_t)result) : 0;
    for (uint64_t i = 0; i < count; i++) {
        check_record(library, read, &read->records[i], has_times ? &read->times_ns[i] : NULL);
    }
    library->sim->totals->covers.library_cursor_records += count;
    return result > 0;
}

/* ---- The offset of a time. ---- */

static void find_offset(struct library *library)
{
    struct sim *sim = library->sim;
    const struct library_reader model = {
        .range.from = THOLE_START, .next = SIM_NEVER, .opened_ns = library->now_ns};
    struct sim_search search = {sim->offsets[library_draw(library, sim->offset_end)].time_ns};
    waits_begin(library);
    const int result = thole_offset_at(library->client, search.time_ns, &search.offset);
    if (!waits_end(library, result)) {
        return;
    }
    search.end = sim->offset_end;
    if (result == 0 || (result == -ERANGE && sim->clocks.trimmed_offset > 0)) {
        fetching_check_search(sim, library->program, search);
    } else if (result == -EMSGSIZE || !readers_have_cause(library, &model, result)) {
        sim_violation(sim, "thole_offset_at() returns %d without a cause", result);
    }
}

void old_reads_wait(struct library *library)
{
    const uint64_t choice = library_draw(library, LIBRARY_CURSORS + 2);
    if (choice < LIBRARY_CURSORS) {
        if (!library->cursors[choice].is_open || library_draw(library, 8) == 0) {
            open_cursor(library, choice);
        }
        for (bool goes_on = true; goes_on;) {
            goes_on = fetch(library, &library->cursors[choice]) && library_draw(library, 4) > 0;
        }
    } else if (choice == LIBRARY_CURSORS && !library->old_read.is_open) {
        read_in_one_call(library);
    } else if (library->sim->offset_end > 0) {
        find_offset(library);
    }
}
