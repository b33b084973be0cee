/* thole_repeats.c: the public library compares repeated records with the log.
 *
 * The writer holds their outcomes, a reader of the library's own provides the log, and
 * repeat_search.h finds each record in it. No memory grows with the number of records.
 * Invariant: the reader waits for the nodes only while a repeated record waits for the reader.
 */
#include "engine/client/thole_reader.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>

uint64_t thole_repeats_session_max(const struct thole_settings *settings,
                                   const struct thole_setup *setup)
{
    if (settings->repeats == THOLE_REPEATS_CHECK || setup->locates_repeats) {
        return UINT64_MAX;
    }
    return settings->repeats == THOLE_REPEATS_ACCEPT ? 0 : SESSION_RECOVERED_MAX;
}

uint64_t thole_uncompared(const struct thole *client)
{
    return client->repeats.tally.uncompared_count;
}

const struct repeat_tally *thole_repeat_tally(const struct thole *client)
{
    return &client->repeats.tally;
}

/* It is mapped for the first read of a comparison. */
struct repeats_memory {
    struct mem mem; /* It contains this struct. */
    struct repeat_index index;
};

/* ---- Findings ---- */

void thole_explain_difference(const struct repeat_difference *difference,
                              char text[REPEAT_DIFFERENCE_BYTES])
{
    if (difference->offset != THOLE_NO_OFFSET) {
        (void)snprintf(text, REPEAT_DIFFERENCE_BYTES,
                       "has the number %" PRIu64 ", but differs from the %srecord with that number "
                       "at offset %" PRIu64,
                       difference->sequence, difference->is_recovered ? "recovered " : "",
                       difference->offset);
        return;
    }
    const char *why = difference->is_recovered ? "that recovered record has other bytes"
                                               : "that record was refused for its condition";
    (void)snprintf(text, REPEAT_DIFFERENCE_BYTES,
                   "has the number %" PRIu64 ", which was used before, but %s",
                   difference->sequence, why);
}

static void refuse(struct thole *client, const struct repeat_difference *difference)
{
    char text[REPEAT_DIFFERENCE_BYTES];
    thole_explain_difference(difference, text);
    fault_set(
        &client->repeats.fault, FAULT_FAILED,
        "a repeated record %s. The session has stopped before it appended anything. To append "
        "this record and the later ones as new, call thole_reopen(), and leave out "
        "thole_set_first(): they get the numbers from %" PRIu64 " on. To keep the stored "
        "records instead, let the setting `repeats` accept differences",
        text, writer_first_sequence(client->writer));
    writer_refuse_repeat(client->writer, difference->offset, thole_receive_outcome, client);
}

static void
judge(struct thole *client, const struct writer_repeat *repeat, const struct repeat_result *result)
{
    const enum thole_repeats setting = client->repeats.setting;
    struct repeat_tally *tally = &client->repeats.tally;
    if (result->finding == REPEAT_NOT_RECOVERED) {
        writer_release_repeats(client->writer);
        return;
    }
    if (result->finding == REPEAT_DIFFERENT) {
        const struct repeat_difference difference = {repeat->sequence, result->offset,
                                                     result->is_recovered};
        const bool stops = setting == THOLE_REPEATS_CHECK ||
                           (setting == THOLE_REPEATS_CHECK_RECOVERED && result->is_recovered);
        tally->difference = tally->different_count++ == 0 || stops ? difference : tally->difference;
        if (stops) {
            refuse(client, &difference);
            return;
        }
    }
    const bool is_committed = repeat->offset != UINT64_MAX || !repeat->has_condition;
    if (result->finding == REPEAT_UNCOMPARED && is_committed && tally->uncompared_count++ == 0) {
        tally->uncompared_sequence = repeat->sequence;
    }
    writer_pass_repeat(client->writer, result->offset);
}

/* ---- The reader ---- */

static void close_reader(struct thole_repeats_check *check)
{
    thole_reader_close(check->reader);
    check->reader = NULL;
    check->log.count = 0;
}

static void update_excerpt(struct thole_repeats_check *check)
{
    const struct thole_reader *reader = check->reader;
    check->log.items = reader->queue.items;
    check->log.count = reader->queue.whole;
    if (reader->queue.whole > 0) {
        check->read_offset = reader->queue.items[reader->queue.whole - 1].offset + 1;
    }
    if (reader->bounds.size != 0) {
        check->log.start = max_u64(reader->fetch.view.start_offset, check->log.start);
        check->log.end = reader->bounds.end;
    }
}

/* How many records the next read may need; 0: any number. */
static uint64_t count_to_read(const struct thole *client, const struct writer_repeat *repeat)
{
    const struct repeat_search *search = &client->repeats.search;
    if (search->only_recovered && !search->has_recovered) {
        return 1; /* It shows whether there is anything to compare. */
    }
    return repeat->offset != UINT64_MAX ? writer_first_sequence(client->writer) - repeat->sequence
                                        : 0;
}

/* Whether the user relies on the comparison. Only a recovery gives a session an id in the first
 * page of the log. */
static bool is_required(const struct thole_repeats_check *check)
{
    const bool is_recovered = check->search.has_recovered || check->search.session < PAGE_BYTES;
    return check->setting == THOLE_REPEATS_CHECK ||
           (check->setting == THOLE_REPEATS_CHECK_RECOVERED && is_recovered);
}

static void fail(struct thole *client, const struct writer_repeat *repeat, const struct fault *why)
{
    fault_set(&client->repeats.fault, why->code,
              "the repeated records from number %" PRIu64 " on could not be compared with the "
              "log: %s",
              repeat->sequence, why->text);
    writer_give_up_repeats(client->writer, thole_receive_outcome, client);
}

static int map_index(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    struct mem mem;
    if (check->search.index != NULL) {
        return 0;
    }
    if (mem_open_untouched(&mem, sizeof *check->memory) != 0) {
        return thole_fail(client, -ENOMEM, "there is no memory for the search");
    }
    check->memory = mem_alloc(&mem, "search for repeats", 1, sizeof *check->memory, 64);
    check->memory->mem = mem;
    check->search.index = &check->memory->index;
    return 0;
}

void thole_repeats_end(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    close_reader(check);
    if (check->memory != NULL) {
        struct mem mem = check->memory->mem;
        mem_close(&mem);
    }
    check->memory = NULL;
    check->search = (struct repeat_search){0};
    client->may_repeat = false;
}

static void open_reader(struct thole *client, const struct writer_repeat *repeat, uint64_t offset)
{
    struct thole_repeats_check *check = &client->repeats;
    const struct thole_range range = {.size = sizeof range,
                                      .from = offset,
                                      .count = count_to_read(client, repeat),
                                      .linearizable = true,
                                      .large = true};
    close_reader(check);
    if (map_index(client) != 0 || thole_reader_open(client, &range, &check->reader) != 0) {
        fail(client, repeat, &client->fault);
        return;
    }
    check->reader->is_internal = true;
    check->reader->log = client_log_number(client->core);
    check->read_offset = offset;
    thole_reader_demand(check->reader);
}

/* Let the reader provide the record at `offset`. Returns false if it is doing that already. */
static bool read_from(struct thole *client, const struct writer_repeat *repeat, uint64_t offset)
{
    struct thole_repeats_check *check = &client->repeats;
    struct thole_reader *reader = check->reader;
    const bool has_failed = reader != NULL && reader->error != 0 && reader->error != -ERANGE;
    if (has_failed && reader->meets_damage && !is_required(check) &&
        (repeat->offset != UINT64_MAX || check->search.only_recovered)) {
        /* A repeat that needs nothing from the log must not fail at a damaged entry. */
        check->tally.damaged_sequence = repeat->sequence;
        writer_release_repeats(client->writer);
    } else if (has_failed) {
        fail(client, repeat, &reader->fault);
    } else if (reader == NULL || reader->state == READING_OVER || offset != check->read_offset) {
        open_reader(client, repeat, offset);
    } else if (reader->queue.whole > 0) {
        reader->queue.taken = reader->queue.whole;
        thole_reader_demand(reader);
    } else {
        return false;
    }
    return true;
}

/* ---- The step ---- */

static void begin(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    check->search = (struct repeat_search){.session = writer_session(client->writer),
                                           .only_recovered = !check->locates &&
                                                             check->setting != THOLE_REPEATS_CHECK};
    check->log = (struct log_excerpt){.end = UINT64_MAX};
}

static uint32_t compare(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    struct writer_repeat repeat;
    uint32_t work = 0;
    if (check->reader != NULL) {
        update_excerpt(check);
    }
    for (; writer_next_repeat(client->writer, &repeat); work++) {
        const struct repeat_result result =
            repeat_search_step(&check->search, &repeat, &check->log);
        if (result.finding == REPEAT_NEEDS_RECORD) {
            return work + read_from(client, &repeat, result.offset);
        }
        judge(client, &repeat, &result);
    }
    if (check->reader != NULL && !thole_reader_has_news(check->reader)) {
        close_reader(check); /* Its bounds were enough. */
    }
    return work;
}

uint32_t thole_repeats_step(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    const enum writer_state state = writer_state(client->writer);
    if (state == WRITER_IDLE || state == WRITER_OPENING) {
        return 0;
    }
    if (check->search.session == 0) {
        begin(client);
    }
    const bool has_repeat = writer_has_repeat(client->writer);
    if (has_repeat) { /* A search may be long. The reader has its own time limit. */
        writer_renew_timeout(client->writer);
    }
    const uint32_t work = has_repeat ? compare(client) : 0;
    if (!writer_holds_repeats(client->writer)) {
        thole_repeats_end(client);
    }
    return work + (has_repeat && !writer_has_repeat(client->writer));
}

bool thole_repeats_are_due(const struct thole *client)
{
    const struct thole_reader *reader = client->repeats.reader;
    return writer_has_repeat(client->writer) && (reader == NULL || thole_reader_has_news(reader));
}
