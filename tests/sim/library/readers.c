/* readers.c: the readers of the program on the library. Each must deliver exactly the records that
 * thole.h promises for its range and its bounds, and may fail only with a cause. */
#include "tests/sim/library/library.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>

constexpr uint32_t NEAR_RECORDS = 64;
constexpr uint32_t COPY_RECORDS = 16;

/* ---- Opening and closing. ---- */

static uint64_t draw_or_zero(struct library *library, uint64_t count)
{
    return library_draw(library, 2) == 0 ? 0 : library_draw(library, count);
}

/* The time of a record, or no limit. */
static uint64_t draw_time(struct library *library)
{
    const struct sim *sim = library->sim;
    return sim->offset_end == 0 || library_draw(library, 3) > 0
               ? 0
               : sim->offsets[library_draw(library, sim->offset_end)].time_ns;
}

/* No limit, or a time that the log will soon reach. */
static uint64_t draw_later_time(struct library *library)
{
    const struct sim *sim = library->sim;
    return sim->offset_end == 0 || library_draw(library, 2) == 0
               ? 0
               : sim->offsets[sim->offset_end - 1].time_ns +
                     library_draw(library, sim->swarm.election_max_ns);
}

/* The bounds of such a reader may lie before its period. */
static bool follows_period(const struct thole_range *range)
{
    return range->follow && (range->since_ns != 0 || range->until_ns != 0);
}

static struct thole_range draw_range(struct library *library)
{
    const struct sim *sim = library->sim;
    const uint64_t starts[] = {THOLE_START, THOLE_END, sim->offset_end + 1,
                               library_draw(library, sim->offset_end + 1)};
    struct thole_range range = {.size = sizeof range, .from = starts[library_draw(library, 4)]};
    range.last = draw_or_zero(library, NEAR_RECORDS);
    range.count = draw_or_zero(library, NEAR_RECORDS);
    range.follow = library_draw(library, 2) == 0;
    range.stale = library_draw(library, 2) == 0;
    range.large = sim_has(sim, FAULT_LARGE) && library_draw(library, 3) > 0;
    uint8_t node = (uint8_t)draw_or_zero(library, sim->swarm.node_count + 1);
    range.node = client_has_node(library->program->client, node) ? node : 0;
    if (!range.follow && range.node == 0) {
        range.since_ns = draw_time(library);
        range.until_ns = draw_time(library);
        range.accept_trimmed = library_draw(library, 2) == 0;
    } else if (range.node == 0 && library_draw(library, 2) == 0) {
        range.since_ns = draw_later_time(library);
        range.until_ns = draw_later_time(library);
        range.accept_trimmed = true;
    }
    return range;
}

static void
open_reader(struct library *library, struct library_reader *reader, struct thole_range range)
{
    *reader = (struct library_reader){.range = range,
                                      .floor = library->sim->offset_end,
                                      .opened_ns = library->now_ns,
                                      .copies = library_draw(library, 2) == 0};
    if (thole_reader_open(library->client, &range, &reader->handle) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
    if (range.since_ns != 0 && range.from == 0) {
        reader->range.from = THOLE_START;
    }
}

/* Continue behind a record that was read, and name it rightly or wrongly. */
static void resume_reader(struct library *library, struct library_reader *reader)
{
    const struct thole_range drawn = draw_range(library);
    open_reader(library, reader,
                (struct thole_range){sizeof drawn, library->read_end, .node = drawn.node,
                                     .follow = drawn.follow, .stale = drawn.stale,
                                     .large = sim_has(library->sim, FAULT_LARGE)});
    reader->first = library->read_end;
    reader->next = library->read_end;
    reader->expects_other_record = library_draw(library, 2) == 0;
    const uint64_t error = reader->expects_other_record ? 1ull << 63 : 0;
    if (thole_reader_expect(reader->handle, library->read_fingerprint ^ error) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
}

static void close_reader(struct library_reader *reader)
{
    thole_reader_close(reader->handle);
    reader->handle = nullptr;
}

void readers_open_crowd(struct library *library)
{
    const struct thole_range tail = {.size = sizeof tail, .from = THOLE_END, .follow = true};
    for (uint32_t i = LIBRARY_READERS_FEW; i < library->reader_count; i++) {
        if (library->readers[i].handle == nullptr) {
            open_reader(library, &library->readers[i], tail);
        }
    }
    library->has_crowd = library->reader_count > LIBRARY_READERS_FEW;
}

void readers_close_crowd(struct library *library)
{
    for (uint32_t i = LIBRARY_READERS_FEW; i < library->reader_count; i++) {
        close_reader(&library->readers[i]);
    }
    library->has_crowd = false;
}

void readers_act(struct library *library)
{
    uint32_t count = !library->has_crowd || library_draw(library, 2) == 0 ? LIBRARY_READERS_FEW
                                                                          : library->reader_count;
    struct library_reader *reader = &library->readers[library_draw(library, count)];
    uint64_t choice = library_draw(library, 8);
    if (reader->handle == nullptr && choice < 2 && library->read_end != 0) {
        resume_reader(library, reader);
    } else if (reader->handle == nullptr) {
        open_reader(library, reader, draw_range(library));
    } else if (choice < 2) {
        library->sim->totals->covers.library_reads_closed++;
        close_reader(reader);
    } else {
        reader->is_paused = choice == 2;
    }
}

/* ---- Checks. ---- */

static void check_bounds(struct library *library,
                         const struct library_reader *reader,
                         const struct thole_bounds *bounds)
{
    const struct thole_range *range = &reader->range;
    const struct fetch_view view = {.start_offset = bounds->start,
                                    .committed_offset = bounds->period_end,
                                    .end_offset = bounds->end};
    uint64_t least = !range->stale             ? reader->floor
                     : range->from < THOLE_END ? min_u64(range->from, reader->floor)
                                               : 0;
    fetching_check_view(library->sim, library->program, &view, least);
    if (reader->expects_other_record && bounds->start != range->from &&
        !(bounds->may_lack_records && bounds->start > range->from)) {
        sim_violation(library->sim, "a reader of the library passes another record than it named");
    }
    const struct sim_search searches[] = {{range->since_ns, bounds->period_start, bounds->end},
                                          {range->until_ns, bounds->period_end, bounds->end}};
    for (uint32_t i = 0; i < 2; i++) {
        if (searches[i].time_ns != 0) {
            fetching_check_search(library->sim, library->program, searches[i]);
        }
    }
    const bool claims_all =
        range->since_ns != 0 && range->from == THOLE_START && !bounds->may_lack_records;
    if (bounds->period_start > (claims_all ? 0 : bounds->start) &&
        library->sim->offsets[bounds->period_start - 1].time_ns >= range->since_ns) {
        sim_violation(library->sim, "the bounds of a reader skip records of its period");
    }
    if (range->until_ns == 0 && (!range->stale || range->node == 0) &&
        bounds->period_end != bounds->end) {
        sim_violation(library->sim, "a read of the library ends before the log does");
    }
}

/* Some readers choose their offsets anew when they know the bounds. */
static void narrow(struct library *library, struct library_reader *reader)
{
    struct thole_range *range = &reader->range;
    if (range->count == 0 || !library_happens(library, 250000)) {
        return;
    }
    range->last = draw_or_zero(library, NEAR_RECORDS);
    range->count = draw_or_zero(library, NEAR_RECORDS);
    if (thole_reader_narrow(reader->handle, range) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
}

/* A trim may move the start of the bounds until the first record. Returns 0, or the error of a
 * reader without bounds. */
static int find_offsets(struct library *library, struct library_reader *reader)
{
    const struct thole_range *range = &reader->range;
    struct thole_bounds bounds = {.size = sizeof bounds};
    int result = thole_reader_bounds(reader->handle, &bounds, THOLE_NO_POLL);
    if (result != 0) {
        return result;
    }
    if (!reader->has_bounds) {
        check_bounds(library, reader, &bounds);
        narrow(library, reader);
    }
    bool is_offset = range->from < THOLE_END;
    uint64_t from = is_offset ? range->from : range->from == THOLE_END ? bounds.period_end : 0;
    uint64_t lowest = is_offset ? min_u64(from, bounds.start) : bounds.start;
    if (range->since_ns != 0 && !bounds.may_lack_records) {
        lowest = max_u64(bounds.period_start, lowest);
    }
    reader->must_fail =
        bounds.may_lack_records && !range->accept_trimmed && range->from >= bounds.start;
    reader->next = from > lowest + range->last ? from - range->last : lowest;
    reader->first = reader->next;
    reader->end = min_u64(range->follow ? SIM_NEVER : bounds.period_end,
                          range->count == 0 ? SIM_NEVER : reader->next + range->count);
    reader->has_bounds = true;
    return 0;
}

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

/* The log may have reached the ends of a tail's period by now. */
static void follow_period(const struct sim *sim, struct library_reader *reader)
{
    const struct thole_range *range = &reader->range;
    if (!reader->has_bounds || !follows_period(range)) {
        return;
    }
    if (!reader->has_delivered) {
        reader->next = max_u64(offset_of_time(sim, range->since_ns), reader->next);
        reader->end = range->count == 0 ? SIM_NEVER : reader->next + range->count;
    }
    const uint64_t end = range->until_ns != 0 ? offset_of_time(sim, range->until_ns) : SIM_NEVER;
    reader->end = min_u64(end < sim->offset_end ? end : SIM_NEVER, reader->end);
}

static void
check_item(struct library *library, struct library_reader *reader, const struct thole_item *item)
{
    struct sim *sim = library->sim;
    if (item->offset != reader->next || item->offset >= min_u64(reader->end, sim->offset_end) ||
        item->continues != sim->offsets[item->offset].continues) {
        sim_violation(sim,
                      "a reader of the library gets offset %" PRIu64 " with the mark %d; it waits "
                      "for those from %" PRIu64 " to before %" PRIu64,
                      item->offset, item->continues, reader->next, reader->end);
    }
    if (reader->log_end != 0 && item->offset >= reader->log_end) {
        sim_violation(sim, "a reader of the library continues in another log");
    }
    const struct fetch_record record = {.offset = item->offset,
                                        .term = item->term,
                                        .session = item->session,
                                        .sequence = item->sequence,
                                        .time_ns = item->time_ns,
                                        .payload = item->data,
                                        .bytes = item->bytes};
    fetching_check_record(sim, library->program, &record);
    reader->next++;
    library->read_end = reader->next;
    library->read_fingerprint = thole_fingerprint(item->time_ns, item->data, item->bytes);
    reader->is_in_batch = item->continues;
    reader->has_delivered = true;
    reader->has_goal = false;
    sim->totals->covers.library_read++;
}

/* A search for the end of a period finds the start of a log that has trimmed that end. A node that
 * has trimmed less then sends records from after the period, which rightly end the read. */
static bool has_passed_trimmed_period(const struct library *library,
                                      const struct library_reader *reader)
{
    const struct sim *sim = library->sim;
    return reader->range.until_ns != 0 && reader->end <= sim->clocks.trimmed_offset &&
           sim->offsets[reader->next].time_ns >= reader->range.until_ns;
}

static bool
has_cause(const struct library *library, const struct library_reader *reader, int result)
{
    const struct thole_range *range = &reader->range;
    bool may_be_beyond_end = range->from < THOLE_END && range->from > reader->floor &&
                             !range->follow && !reader->has_delivered;
    const bool has_all = reader->next >= reader->end || has_passed_trimmed_period(library, reader);
    switch (result) {
    case 0:
        return has_all && !reader->must_fail;
    case -EINPROGRESS:
        return true;
    case -ETIMEDOUT:
        return library_may_time_out(library, reader->opened_ns,
                                    library->program->writing.timeout_ns);
    case -ERANGE:
        return may_be_beyond_end || (has_all && reader->must_fail) ||
               (reader->has_delivered ? reader->next : reader->first) <
                   library->sim->clocks.trimmed_offset;
    case -EMSGSIZE:
        library->sim->totals->covers.large_too_large++;
        return !range->large &&
               (library->sim->offsets[reader->next].payload & SIM_PAYLOAD_LARGE) != 0;
    case -EACCES:
        return library_may_be_denied(library);
    case -ESTALE:
        return reader->expects_other_record || library->program->writing.has_met_new_log;
    default:
        return false;
    }
}

/* ---- Taking records. ---- */

/* Returns how many records `items` has, or like thole_reader_next(). */
static int
take(const struct library_reader *reader, int timeout_ms, const struct thole_item **items)
{
    static uint8_t data[THOLE_LARGE_RECORD_BYTES_MAX];
    static struct thole_item copies[COPY_RECORDS];
    const struct thole_buffer buffer = {copies, data, sizeof copies[0], COPY_RECORDS,
                                        reader->range.large ? sizeof data : THOLE_RECORD_BYTES_MAX};
    const uint64_t taken = reader->has_delivered ? reader->next : 0;
    *items = copies;
    return reader->copies ? thole_reader_copy(reader->handle, taken, &buffer, timeout_ms)
                          : thole_reader_next(reader->handle, items, timeout_ms);
}

/* The program may use only some copies, and the next call must then offer the others again. */
static void check_items(struct library *library,
                        struct library_reader *reader,
                        const struct thole_item *items,
                        int count)
{
    if (count > 1 && library_draw(library, 4) == 0) {
        count = 1 + (int)library_draw(library, (uint64_t)count);
    }
    follow_period(library->sim, reader);
    for (int i = 0; i < count; i++) {
        check_item(library, reader, &items[i]);
    }
}

/* A call has returned no record. */
static void check_result(struct library *library, struct library_reader *reader, int result)
{
    follow_period(library->sim, reader);
    const bool breaks_batch = reader->is_in_batch && result != 0 && reader->next < reader->end;
    if (!has_cause(library, reader, result) || breaks_batch) {
        sim_violation(library->sim, "a reader of the library returns %d at offset %" PRIu64 "%s",
                      result, reader->next, reader->is_in_batch ? ", within a batch" : "");
    }
    struct sim_cover_counters *covers = &library->sim->totals->covers;
    covers->library_reads_ended += result == 0;
    covers->library_reads_timed_out += result == -ETIMEDOUT;
    if (result != -EINPROGRESS && result != -ETIMEDOUT) {
        close_reader(reader);
    }
}

static void collect(struct library *library, struct library_reader *reader)
{
    int result = reader->has_delivered ? 0 : find_offsets(library, reader);
    for (bool has_more = result == 0; has_more; has_more = result > 0) {
        const struct thole_item *items = nullptr;
        result = take(reader, THOLE_NO_POLL, &items);
        check_items(library, reader, items, result);
    }
    check_result(library, reader, result);
}

/* Wait for a reader's bounds, or for its next records. Returns whether it has got them. */
static bool wait_once(struct library *library, struct library_reader *reader)
{
    const bool wants_bounds = !reader->has_bounds;
    const int timeout_ms = waits_draw_timeout_ms(library);
    struct thole_bounds bounds = {.size = sizeof bounds};
    const struct thole_item *items = nullptr;
    waits_begin(library);
    const int result = wants_bounds ? thole_reader_bounds(reader->handle, &bounds, timeout_ms)
                                    : take(reader, timeout_ms, &items);
    if (!waits_end(library, result)) {
        return false;
    }
    if (result == -EINPROGRESS && !waits_has_lasted(library, timeout_ms)) {
        sim_violation(library->sim, "a reader of the library ends its wait too early");
    }
    if (!reader->has_delivered) {
        (void)find_offsets(library, reader); /* It fails only if the call above has. */
    }
    if (result < 0 || (result == 0 && !wants_bounds)) {
        check_result(library, reader, result);
        return false;
    }
    check_items(library, reader, items, result);
    library->sim->totals->covers.library_awaited_records += (uint64_t)result;
    return true;
}

void readers_wait(struct library *library)
{
    struct library_reader *reader = &library->readers[library_draw(library, LIBRARY_READERS_FEW)];
    if (reader->handle == nullptr) {
        open_reader(library, reader, draw_range(library));
    }
    reader->is_paused = false;
    while (wait_once(library, reader) && library_draw(library, 4) > 0) {
    }
}

void readers_collect(struct library *library)
{
    for (uint32_t i = 0; i < library->reader_count; i++) {
        if (library->readers[i].handle != nullptr && !library->readers[i].is_paused) {
            collect(library, &library->readers[i]);
        }
    }
}

/* ---- Progress. ---- */

void readers_set_goals(struct library *library)
{
    for (uint32_t i = 0; i < library->reader_count; i++) {
        library->readers[i].is_paused = false;
    }
    readers_collect(library); /* Records that have arrived already are no progress. */
    for (uint32_t i = 0; i < library->reader_count; i++) {
        /* The times of the log may stand still for years, after a step of the clocks. */
        struct library_reader *reader = &library->readers[i];
        reader->has_goal = reader->has_delivered || !follows_period(&reader->range);
    }
}

uint32_t readers_waiting(const struct library *library, uint64_t offset)
{
    const struct sim *sim = library->sim;
    uint32_t count = 0;
    for (uint32_t i = 0; i < library->reader_count; i++) {
        const struct library_reader *reader = &library->readers[i];
        uint32_t node = reader->range.node;
        bool has_all =
            library->met_full_log && reader->has_bounds && reader->next >= sim->offset_end;
        bool is_served = node == 0 || (sim_node_keeps_up(sim, node - 1) &&
                                       !members_is_misplaced(sim, node - 1) &&
                                       !stray_node_passes_for(sim, node - 1));
        count += reader->handle != nullptr && reader->has_goal && is_served && !has_all &&
                 reader->next >= offset && !rot_may_hide(sim, node, reader->next);
    }
    return count;
}

uint64_t readers_awaited_bytes(const struct library *library)
{
    const struct sim *sim = library->sim;
    uint64_t largest = 0;
    for (uint32_t i = 0; i < library->reader_count; i++) {
        const struct library_reader *reader = &library->readers[i];
        bool goes_on = reader->handle != nullptr && reader->has_goal && reader->has_bounds;
        uint64_t bytes = 0;
        for (uint64_t offset = reader->next; goes_on && offset < sim->offset_end; offset++) {
            bytes += record_body_bytes(record_bytes(sim, sim->offsets[offset].payload));
            goes_on = sim->offsets[offset].continues;
        }
        largest = max_u64(bytes, largest);
    }
    return largest;
}
