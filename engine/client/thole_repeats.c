/* thole_repeats.c: the public library compares repeated records with the log.
 *
 * The writer holds their outcomes, a reader of the library's own provides the log, and
 * repeat_search.h finds each record in it. thole_unproven.c decides on the trimmed ones. No memory
 * grows with the number of records.
 * Invariant: the reader waits for the nodes only while a repeated record waits for the reader.
 */
#include "engine/client/thole_reader.h"

#include "engine/base/min_max.h"
#include "engine/base/restore_mark.h"

#include <errno.h>
#include <inttypes.h>

/* It is mapped for the first read of a comparison. */
struct repeats_memory {
    struct mem mem; /* It contains this struct. */
    struct repeat_index index;
};

/* ---- Findings ---- */

const struct repeat_stop *thole_repeat_stop(const struct thole *client)
{
    return &client->repeats.stop;
}

void thole_explain_repeat(const struct repeat_stop *stop, char text[REPEAT_STOP_BYTES])
{
    const bool is_found = stop->offset != THOLE_NO_OFFSET;
    if (stop->cause == REPEAT_CAUSE_RESTORED && is_found) {
        (void)snprintf(text, REPEAT_STOP_BYTES,
                       "equals the record at offset %" PRIu64
                       " of a log that was restored without its sessions",
                       stop->offset);
    } else if (stop->cause == REPEAT_CAUSE_RESTORED) {
        (void)snprintf(text, REPEAT_STOP_BYTES,
                       "may repeat an earlier import, because the log was restored without its "
                       "sessions");
    } else if (is_found) {
        (void)snprintf(text, REPEAT_STOP_BYTES,
                       "has the number %" PRIu64 ", but differs from the %srecord with that number "
                       "at offset %" PRIu64,
                       stop->sequence, stop->is_recovered ? "recovered " : "", stop->offset);
    } else {
        const char *why = stop->cause == REPEAT_CAUSE_TRIMMED
                              ? "that record is trimmed, and no later repeat has matched the log"
                          : stop->is_recovered ? "that recovered record has other bytes"
                                               : "that record was refused for its condition";
        (void)snprintf(text, REPEAT_STOP_BYTES,
                       "has the number %" PRIu64 ", which was used before, but %s", stop->sequence,
                       why);
    }
}

void thole_repeats_blame(struct thole *client, const struct repeat_stop *stop)
{
    struct thole_repeats_check *check = &client->repeats;
    char text[REPEAT_STOP_BYTES];
    thole_explain_repeat(stop, text);
    check->stop = *stop;
    if (stop->cause == REPEAT_CAUSE_RESTORED) {
        fault_set(&check->fault, FAULT_FAILED,
                  "the first record %s. The session has stopped before it appended anything. Call "
                  "thole_reopen(), leave out thole_set_first(), and append only the records that "
                  "the log lacks: they get the numbers from 1 on. If no writer will repeat older "
                  "records, `thole sessions --end " RESTORE_MARK_NAME "` ends this check",
                  text);
        return;
    }
    fault_set(&check->fault, FAULT_FAILED,
              "a repeated record %s. The session has stopped before it appended anything. Continue "
              "from number %" PRIu64 ": call thole_reopen(), leave out thole_set_first(), and "
              "append only the records that the log has never had. To count every used number as "
              "stored, set THOLE_REPEATS_ACCEPT",
              text, writer_first_sequence(client->writer));
}

static void refuse(struct thole *client, const struct repeat_stop *stop)
{
    thole_repeats_blame(client, stop);
    writer_refuse_repeat(client->writer, stop->offset, thole_receive_outcome, client);
}

static void
judge(struct thole *client, const struct writer_repeat *repeat, const struct repeat_result *result)
{
    const bool checks = !client->repeats.accepts;
    const bool is_committed = repeat->offset != UINT64_MAX || !repeat->has_condition;
    if (checks && result->finding == REPEAT_DIFFERENT) {
        refuse(client, &(struct repeat_stop){REPEAT_CAUSE_DIFFERS, repeat->sequence, result->offset,
                                             result->is_recovered});
        return;
    }
    if (checks && result->finding == REPEAT_UNCOMPARED && is_committed) {
        thole_unproven_add(client, repeat);
    } else if (result->finding == REPEAT_EQUAL) {
        thole_unproven_clear(client);
    }
    writer_pass_repeat(client->writer, result->offset);
}

/* ---- A log that has lost its sessions ---- */

/* Whether the held record is the first one of a session that has used no number. */
static bool is_first(const struct thole *client)
{
    return writer_first_sequence(client->writer) == 1;
}

/* The end of the restored records whose sessions the log may lack; 0: there are none. */
static uint64_t restored_end(const struct thole_repeats_check *check)
{
    const struct wire_session *first = &check->sessions.list[0];
    const bool is_mark = check->sessions.reply.count > 0 &&
                         first->name_bytes == strlen(RESTORE_MARK_NAME) &&
                         memcmp(first->name, RESTORE_MARK_NAME, first->name_bytes) == 0;
    return is_mark ? first->end_offset : 0;
}

/* Other bytes prove nothing for a program that changes its repeats on purpose. */
static void judge_first(struct thole *client, const struct repeat_result *result)
{
    const struct thole_repeats_check *check = &client->repeats;
    if (restored_end(check) == 0 || (result->finding == REPEAT_DIFFERENT && !check->accepts)) {
        writer_release_repeats(client->writer);
    } else {
        refuse(client, &(struct repeat_stop){REPEAT_CAUSE_RESTORED, 1, result->offset, true});
    }
}

/* ---- The reader ---- */

static void close_reader(struct thole_repeats_check *check)
{
    thole_reader_close(check->reader);
    check->reader = nullptr;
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
    return repeat->offset != UINT64_MAX ? writer_first_sequence(client->writer) - repeat->sequence
                                        : 0;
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
    if (check->search.index != nullptr) {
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
    ask_cancel(&check->ask);
    check->ask = (struct ask){0};
    if (check->memory != nullptr) {
        struct mem mem = check->memory->mem;
        mem_close(&mem);
    }
    check->memory = nullptr;
    check->search = (struct repeat_search){0};
    client->may_repeat = false;
}

static void open_reader(struct thole *client, const struct writer_repeat *repeat, uint64_t offset)
{
    struct thole_repeats_check *check = &client->repeats;
    const struct thole_range range = {.size = sizeof range,
                                      .from = offset,
                                      .count = count_to_read(client, repeat),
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
    const bool has_failed = reader != nullptr && reader->error != 0 && reader->error != -ERANGE;
    if (has_failed && reader->meets_damage && check->accepts && repeat->offset != UINT64_MAX) {
        /* A repeat that needs nothing from the log must not fail at a damaged entry. */
        writer_release_repeats(client->writer);
    } else if (has_failed) {
        fail(client, repeat, &reader->fault);
    } else if (reader == nullptr || reader->state == READING_OVER || offset != check->read_offset) {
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
    check->search = (struct repeat_search){.session = writer_session(client->writer)};
    check->log = (struct log_excerpt){.end = UINT64_MAX};
}

static uint32_t compare(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    struct writer_repeat repeat;
    uint32_t work = 0;
    if (check->reader != nullptr) {
        update_excerpt(check);
    }
    for (; writer_next_repeat(client->writer, &repeat); work++) {
        const struct repeat_result result =
            is_first(client)
                ? repeat_search_restored(&check->search, &repeat, &check->log, restored_end(check))
                : repeat_search_step(&check->search, &repeat, &check->log);
        if (result.finding == REPEAT_NEEDS_RECORD) {
            return work + read_from(client, &repeat, result.offset);
        }
        if (is_first(client)) {
            judge_first(client, &result);
        } else {
            judge(client, &repeat, &result);
        }
    }
    if (check->reader != nullptr && !thole_reader_has_news(check->reader)) {
        close_reader(check); /* Its bounds were enough. */
    }
    return work;
}

/* The list of sessions shows whether the log has lost some. Returns the amount of work. */
static uint32_t compare_first(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    switch (check->ask.state) {
    case ASK_IDLE:
        ask_sessions(&check->ask,
                     (struct ask_target){client->core, .timeout_ns = client->timeout_ns},
                     RESTORE_MARK_ID - 1, &check->sessions);
        return 1;
    case ASK_PENDING:
        return 0;
    case ASK_ANSWERED:
        return compare(client);
    case ASK_TIMED_OUT:
    case ASK_DENIED: /* The writer has stopped with it. */
        break;
    }
    writer_give_up_repeats(client->writer, thole_receive_outcome, client);
    return 1;
}

uint32_t thole_repeats_step(struct thole *client, uint64_t now_ns)
{
    struct thole_repeats_check *check = &client->repeats;
    const enum writer_state state = writer_state(client->writer);
    if (state == WRITER_IDLE || state == WRITER_OPENING) {
        return 0;
    }
    if (check->search.session == 0) {
        begin(client);
    }
    uint32_t work = 0;
    if (writer_has_repeat(client->writer)) {
        /* A search may be long. The reader and the ask have their own time limits. */
        writer_renew_timeout(client->writer);
        work += is_first(client) ? compare_first(client) : compare(client);
        work += !writer_has_repeat(client->writer);
    }
    work += thole_unproven_step(client, now_ns);
    const bool awaits_outcomes =
        writer_is_stopped(client->writer) && writer_pending(client->writer) > 0;
    if (!writer_holds_repeats(client->writer) && !awaits_outcomes) {
        ASSERT(client->withheld_count == 0);
        thole_repeats_end(client);
    }
    return work;
}

uint64_t thole_repeats_deadline_ns(const struct thole *client)
{
    const struct thole_repeats_check *check = &client->repeats;
    const bool awaits_nodes = check->reader != nullptr
                                  ? !thole_reader_has_news(check->reader)
                                  : is_first(client) && check->ask.state == ASK_PENDING;
    return writer_has_repeat(client->writer) && !awaits_nodes ? 0
                                                              : thole_unproven_deadline_ns(client);
}

void thole_repeats_withdraw(struct thole *client)
{
    struct thole_repeats_check *check = &client->repeats;
    check->unproven.crowded_number = 0;
    if (client->may_repeat && is_first(client) && writer_pending(client->writer) == 0) {
        close_reader(check); /* The search begins anew for another first record. */
        ask_cancel(&check->ask);
        check->ask = (struct ask){0}; /* It may have timed out in the last poll. */
        check->search.recovered_offset = 0;
    }
}
