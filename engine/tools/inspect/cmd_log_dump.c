/* cmd_log_dump.c: `thole log dump`: print every entry of a log with its records, also after damage.
 */
#define _DEFAULT_SOURCE /* putchar_unlocked() */
#include "engine/base/text/name.h"
#include "engine/base/text/put.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/payload.h"
#include "engine/tools/common/record_json.h"
#include "engine/tools/inspect/offline.h"

#include "engine/base/portion.h"
#include "engine/log/replicated_state.h"
#include "engine/log/session.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct dump {
    struct offline_options options; /* First: the shared flags fill it. */
    bool headers;
    bool hex;
    bool all;
    struct offline offline;
    struct offline_totals totals;
    struct record_scan *scan;
    bool lacks_batch; /* The current entry ends a large batch of which a portion is missing. */
    const uint8_t *payload; /* Of the current record. */
    const char *separator;  /* With --json: before the next record. */
    int code;               /* The exit code, if JSON lacked memory. */
    /* The last entry up to --from that continues no large batch; its `bytes` are 0 if none is. */
    struct walk_item range_start;
    bool follows_joined;
};

static const struct option_row dump_options[] = {
    {"headers", nullptr, "Print one line for each entry, without its records",
     OPTION_SWITCH(struct dump, headers)},
    {"text", nullptr, "Print records as text, other bytes as \\xNN (the default)",
     OPTION_SET(struct dump, hex, false), .void_with = {"headers", "json"}},
    {"hex", nullptr, "Print records in hexadecimal", OPTION_SWITCH(struct dump, hex),
     .void_with = {"headers", "json"}},
    {"all", nullptr, "Also print stale entries and pages that hold no entry",
     OPTION_SWITCH(struct dump, all)},
    OPTION_TABLE(offline_flags_and_data),
    {0},
};

static const char *record_kind_name(uint8_t kind)
{
    switch ((enum record_kind)kind) {
    case RECORD_APPEND:
        return "append";
    case RECORD_REGISTER:
        return "register";
    case RECORD_REFUSED:
        return "refused";
    case RECORD_RESTATED:
        return "restated";
    case RECORD_ENDED:
        return "ended";
    case RECORD_PORTION:
        return "piece";
    case RECORD_KIND_COUNT:
        break;
    }
    ASSERT(false); /* entry_check() has checked the kind. */
}

/* Read the body of a record that is not an append. False: the record has another kind, or not the
 * form in which leaders write it. */
static bool read_register(const struct dump *dump,
                          const struct record_header *record,
                          struct session_register *body)
{
    if (record->kind != RECORD_REGISTER || record->bytes != sizeof *body) {
        return false;
    }
    memcpy(body, dump->payload, sizeof *body);
    return body->name_bytes <= sizeof body->name;
}

static bool read_refused(const struct dump *dump,
                         const struct record_header *record,
                         struct session_refused *body)
{
    if (record->kind != RECORD_REFUSED || record->bytes != sizeof *body) {
        return false;
    }
    memcpy(body, dump->payload, sizeof *body);
    return true;
}

static bool
read_restated(const struct dump *dump, const struct record_header *record, struct session *session)
{
    return record->kind == RECORD_RESTATED &&
           session_decode(session, dump->payload, record->bytes) == record->bytes;
}

static void print_session(uint64_t session, const uint8_t *name, uint32_t name_bytes)
{
    printf("session %" PRIx64, session);
    if (name_bytes > 0) {
        printf(" `");
        payload_print_text(name, name_bytes);
        putchar('`');
    }
}

static void print_restated(const struct session *session)
{
    print_session(session->id, session->name, session->name_bytes);
    printf(": its next record has the number %" PRIu64 "\n", session->next_sequence);
}

static void print_register(const struct session_register *body)
{
    print_session(body->session, body->name, body->name_bytes);
    printf(", %s by client %016" PRIx64 "\n", body->epoch == 1 ? "opened" : "taken over",
           body->owner);
}

static void print_refused(const struct session_refused *body)
{
    printf("%u append%s: the next offset was %" PRIu64 ", not the expected one\n", body->count,
           body->count == 1 ? "" : "s", body->tail_offset);
}

/* `offset` counts only for an append: other records have none. */
static void print_label(const struct record_header *record, uint64_t offset)
{
    constexpr size_t COLUMN = 10;
    char *text = payload_text;
    char *to = put_word(memset(text, ' ', COLUMN), "  ");
    to = record->kind == RECORD_APPEND ? put_decimal(to, offset)
                                       : put_word(to, record_kind_name(record->kind));
    to = put_word(to > text + COLUMN ? to : text + COLUMN, " ");
    if (record->session != 0 && (record->kind == RECORD_APPEND || record->kind == RECORD_REFUSED)) {
        const uint32_t digit_count = 16 - (uint32_t)__builtin_clzll(record->session) / 4;
        to = put_hex(put_word(to, "(session "), record->session, digit_count);
        to = put_word(put_decimal(put_word(to, ", sequence "), record->sequence), ") ");
    }
    payload_print_until(record->continues != 0 ? put_word(to, "(batch continues) ") : to);
}

static void print_record(struct dump *dump, const struct record_header *record, uint64_t offset)
{
    struct session_register registration;
    struct session_refused refusal;
    struct session restated;
    print_label(record, offset);
    if (!dump->hex && read_register(dump, record, &registration)) {
        print_register(&registration);
    } else if (!dump->hex && read_refused(dump, record, &refusal)) {
        print_refused(&refusal);
    } else if (!dump->hex && read_restated(dump, record, &restated)) {
        print_restated(&restated);
    } else if (record->kind == RECORD_ENDED) {
        printf("session %" PRIx64 "\n", record->session);
    } else if (dump->hex) {
        putchar('\n');
        payload_print_hex(dump->payload, record->bytes);
    } else {
        payload_print_text(dump->payload, record->bytes);
        (void)putchar_unlocked('\n');
    }
}

static void print_members(struct dump *dump, json_t *object)
{
    const int code = output_print_members(object);
    dump->code = code != 0 ? code : dump->code;
}

/* What a record says about a session, or nullptr. */
static json_t *meaning_json(const struct dump *dump, const struct record_header *record)
{
    struct session_register registration;
    struct session_refused refusal;
    struct session restated;
    if (read_register(dump, record, &registration)) {
        json_t *name = json_stringn((const char *)registration.name, registration.name_bytes);
        return json_pack("{s:{s:o, s:o, s:I, s:o?}}", "opens", "session",
                         output_id(registration.session), "client", output_id(registration.owner),
                         "epoch", (json_int_t)registration.epoch, "name", name);
    }
    if (read_refused(dump, record, &refusal)) {
        return json_pack("{s:{s:I, s:I}}", "refuses", "count", (json_int_t)refusal.count,
                         "next_offset", (json_int_t)refusal.tail_offset);
    }
    if (read_restated(dump, record, &restated)) {
        json_t *name = json_stringn((const char *)restated.name, restated.name_bytes);
        return json_pack("{s:{s:o, s:I, s:I, s:o?}}", "restates", "session", output_id(restated.id),
                         "epoch", (json_int_t)restated.epoch, "next_sequence",
                         (json_int_t)restated.next_sequence, "name", name);
    }
    return nullptr;
}

static void
print_record_json(struct dump *dump, const struct record_header *record, uint64_t offset)
{
    char *to = put_word(put_word(payload_text, dump->separator), "{\"kind\":\"");
    to = put_word(put_word(to, record_kind_name(record->kind)), "\",\"offset\":");
    to = record->kind == RECORD_APPEND ? put_decimal(to, offset) : put_word(to, "null");
    if (record->session != 0) {
        to = put_hex(put_word(to, ",\"session\":\""), record->session, 16);
        to = put_decimal(put_word(to, "\",\"sequence\":"), record->sequence);
    } else {
        to = put_word(to, ",\"session\":null,\"sequence\":null");
    }
    to = record->continues != 0 ? put_word(to, ",\"continues\":true,") : put_word(to, ",");
    payload_print_until(record_json_put_data(to, dump->payload, record->bytes));
    json_t *meaning = record->kind != RECORD_APPEND ? meaning_json(dump, record) : nullptr;
    if (meaning != nullptr) {
        putchar(',');
        print_members(dump, meaning);
    }
    (void)putchar_unlocked('}');
    dump->separator = ",";
}

static void dump_portion(struct dump *dump, const struct portion *portion)
{
    if (!dump->options.json) {
        printf("  %-8s of the large batch at position %" PRIu64 ": from byte %u of record %u to "
               "before byte %u of record %u%s\n",
               record_kind_name(RECORD_PORTION), portion->first_position, portion->begin.skip,
               portion->begin.number, portion->end.skip, portion->end.number,
               dump->lacks_batch    ? "; the last one, but AN EARLIER ONE IS MISSING"
               : portion->count > 0 ? "; the last one"
                                    : "");
        return;
    }
    json_t *object = output_object((struct output_member[]){
        {"kind", json_string(record_kind_name(RECORD_PORTION))},
        {"offset", json_null()},
        {"session", json_null()},
        {"sequence", json_null()},
        {"data", json_string("")},
        {"first_position", output_number(portion->first_position)},
        {"ends_records", output_number(portion->count)},
        {"lacks_piece", json_boolean(dump->lacks_batch)},
        {0},
    });
    putchar('{');
    print_members(dump, object);
    putchar('}');
    dump->separator = ",";
}

static void dump_record(struct dump *dump, const struct record_header *record, uint64_t offset)
{
    (dump->options.json ? print_record_json : print_record)(dump, record, offset);
}

/* Print the records of a whole client entry. Those of a large batch follow its last portion. */
static void dump_records(struct dump *dump, const struct walk_item *item)
{
    static uint8_t payload[RECORD_BYTES_MAX];
    const struct portion *portion = portion_of(item->entry);
    uint64_t offset = item->header.first_offset;
    struct record_header record;
    if (portion != nullptr) {
        dump_portion(dump, portion);
        for (uint32_t i = 0; !dump->lacks_batch && i < portion->count; i++) {
            dump->payload = record_scan_next(dump->scan, &record);
            dump_record(dump, &record, offset + i);
        }
        offset += portion->count;
    }
    uint32_t cursor = 0;
    uint32_t payload_offset = 0;
    dump->payload = payload;
    while (entry_record_next(item->entry, &cursor, &record, &payload_offset)) {
        if (record.kind != RECORD_PORTION) {
            entry_body_read(item->entry, payload_offset, payload, record.bytes);
            dump_record(dump, &record, offset);
        }
        offset += record.kind == RECORD_APPEND;
    }
}

/* The body of an entry that has no records. */
struct body {
    bool valid;
    struct configuration configuration;
    struct positions positions;
    struct log_start start;
};

static struct body read_body(const struct walk_item *item)
{
    struct body body = {0};
    uint8_t bytes[TRIM_BODY_BYTES];
    if (item->header.kind == ENTRY_CONFIGURATION) {
        body.valid = configuration_read(item->entry, &body.configuration);
    } else if (item->header.kind == ENTRY_POSITIONS) {
        body.valid = positions_read(item->entry, &body.positions);
    } else if (item->header.body_bytes == sizeof bytes) {
        entry_body_read(item->entry, 0, bytes, sizeof bytes);
        body.valid = trim_decode(bytes, sizeof bytes, &body.start);
    }
    return body;
}

static json_t *body_json(const struct walk_item *item)
{
    const struct body body = read_body(item);
    if (!body.valid) {
        return json_null();
    }
    if (item->header.kind == ENTRY_CONFIGURATION) {
        return offline_configuration_json(&body.configuration);
    }
    if (item->header.kind == ENTRY_POSITIONS) {
        return json_pack("{s:o}", "readers",
                         output_readers(body.positions.readers, body.positions.count));
    }
    const struct log_start *start = &body.start;
    return json_pack("{s:I, s:I, s:I, s:I}", "position", (json_int_t)start->position, "after_index",
                     (json_int_t)start->last.index, "after_term", (json_int_t)start->last.term,
                     "offset", (json_int_t)start->offset);
}

static void print_body(const struct walk_item *item)
{
    const struct body body = read_body(item);
    printf("  ");
    if (!body.valid) {
        printf("an invalid body");
    } else if (item->header.kind == ENTRY_CONFIGURATION) {
        offline_print_configuration(&body.configuration);
    } else if (item->header.kind == ENTRY_POSITIONS) {
        printf("positions of %u readers", body.positions.count);
        for (uint32_t i = 0; i < body.positions.count; i++) {
            const struct reader_position *reader = &body.positions.readers[i];
            printf("\n    %" PRIu64 "  ", reader->offset);
            payload_print_text(reader->name, reader_name_bytes(reader));
        }
    } else {
        printf("trims the log: it begins at position %" PRIu64 ", after entry %" PRIu64
               " of term %" PRIu64 ", with offset %" PRIu64,
               body.start.position, body.start.last.index, body.start.last.term, body.start.offset);
    }
    putchar('\n');
}

static bool has_body(const struct walk_item *item)
{
    return item->header.kind != ENTRY_NOOP && item->header.kind != ENTRY_CLIENT;
}

static void print_json(struct dump *dump, const struct walk_item *item)
{
    json_t *object = offline_item_json(item);
    bool whole = walk_is_whole(item) && !dump->headers;
    if (whole && has_body(item)) {
        json_object_set_new(object, "body", body_json(item));
    }
    putchar('{');
    print_members(dump, object);
    if (whole && item->header.kind == ENTRY_CLIENT) {
        fputs(",\"records\":[", stdout);
        dump->separator = "";
        dump_records(dump, item);
        putchar(']');
    }
    puts("}");
}

static void print_text(struct dump *dump, const struct walk_item *item)
{
    offline_print_item(item);
    if (!walk_is_whole(item) || dump->headers) {
        return;
    }
    if (has_body(item)) {
        print_body(item);
    }
    dump_records(dump, item);
}

/* Old entries after the log's end, and gaps that are not damage, are printed only with --all. */
static bool is_printed(const struct dump *dump, const struct walk_item *item)
{
    bool unused =
        item->status == WALK_STALE || item->status == WALK_REST || item->status == WALK_ABSENT;
    return offline_in_range(&dump->options, item) && (dump->all || item->damage || !unused);
}

static int print_summary(const struct dump *dump)
{
    const struct recovery *found = &dump->offline.found;
    const struct offline_totals *totals = &dump->totals;
    if (dump->options.json) {
        json_t *object = output_object((struct output_member[]){
            {"type", json_string("summary")},
            {"path", output_path(dump->offline.path)},
            {"state", json_string(recover_kind_name(found->kind))},
            {"last_index", output_number(found->last.index)},
            {"committed_index", output_number(dump->offline.commit_index)},
            {"next_offset", output_number(found->next_offset)},
            {"counts", offline_totals_json(totals)},
            {"what", offline_finding_json(found)},
            {0},
        });
        return output_print_json(object, JSON_COMPACT);
    }
    printf("%s: %s", name_shown(dump->offline.path).text, recover_kind_name(found->kind));
    for (uint32_t status = 0; status < WALK_STATUS_COUNT; status++) {
        if (totals->items[status] > 0 && status != WALK_ABSENT) {
            printf(", %" PRIu64 " %s", totals->items[status], walk_status_name(status));
        }
    }
    printf("; %" PRIu64 " records, %" PRIu64 " damaged places of %" PRIu64 " bytes\n",
           totals->records, totals->damage, totals->damaged_bytes);
    if (found->what[0] != '\0') {
        printf("%s\n", found->what);
    }
    return 0;
}

static void note_entry(void *context, const uint8_t *entry)
{
    struct dump *dump = context;
    const struct entry_header *header = entry_header_of(entry);
    if (header->index <= dump->options.from && !dump->follows_joined) {
        dump->range_start = walk_item_of(entry);
    }
    dump->follows_joined = header->is_joined;
}

/* Recovery has counted the prefix of a whole log, so the walk reads only the range of it again. */
static int dump_log(struct dump *dump)
{
    const struct recovery *found = &dump->offline.found;
    const bool skips = recover_is_whole(found);
    struct walk walk;
    struct walk_item item;
    walk_init(&walk, dump->offline.tool.disk, found, dump->offline.buffer);
    if (skips) {
        dump->totals.items[WALK_OK] = found->entry_count;
        dump->totals.records = found->next_offset - found->start.offset;
    }
    if (skips && dump->range_start.bytes > 0) {
        walk_seek(&walk, dump->range_start.position, dump->range_start.after);
    }
    while (dump->code == 0 && ferror(stdout) == 0 && walk_next(&walk, &item)) {
        if (!skips || !item.proven) {
            offline_count(&dump->totals, &item);
        }
        dump->lacks_batch = walk_is_whole(&item) && !record_scan_enter(dump->scan, item.entry);
        if (is_printed(dump, &item)) {
            (dump->options.json ? print_json : print_text)(dump, &item);
        }
        if (skips && item.proven && item.header.index >= dump->options.to) {
            walk_seek(&walk, found->end_position, found->last);
        }
    }
    return dump->code == 0 ? print_summary(dump) : dump->code;
}

static int dump_run(void *arguments)
{
    struct dump *dump = arguments;
    struct fault fault = {0};
    const struct recover_visitor visitor = {.entry = note_entry, .context = dump};
    uint64_t extra_bytes = sizeof *dump->scan + PAGE_BYTES;
    if (offline_open(&dump->offline, dump->options.data, &visitor, extra_bytes, &fault) != 0) {
        return command_fail(&fault);
    }
    dump->scan = mem_alloc(&dump->offline.tool.mem, "records", 1, sizeof *dump->scan, 64);
    payload_print_in_bulk();
    int code = dump_log(dump);
    return offline_close(&dump->offline, &fault) != 0 ? command_fail(&fault) : code;
}

const struct command command_log_dump = {
    .name = "log dump",
    .summary = "Print the entries of a stopped node's log, also after damage",
    .usage = "DATA",
    .help =
        "Print the entries of a stopped node's log, each with its status and its records. The "
        "command continues after damage: it reports pages in which it recognises no entry, and "
        "skips to the next page that begins one. docs/reference/messages.md explains each status. "
        "The last "
        "entries may be uncommitted. The last line sums up the whole log, not only the range. "
        "With --json each line is an object whose `type` is entry, pages or summary. An entry's "
        "`records` have offset, session, sequence, and data, or data_base64 if the bytes are "
        "not UTF-8; and where they apply, `opens`: the session that the record opens, "
        "`refuses`: how many appends were refused, `restates`: a copy of a session whose "
        "earlier records may be trimmed. The records of a large batch follow its last portion, "
        "which is shown as `piece`."
        "\vExit codes: 0 printed, also if the log is damaged (`thole log verify` checks that); "
        "1 no copy of the superblock can be read; 3 DATA is not a log, is of another version, "
        "or is open in a running node.\n\n"
        "Example:\n  thole log dump n1 --from 100 --to 120 --hex",
    .options = dump_options,
    .arguments = &(struct dump){.options = {0}},
    .check = offline_check_range,
    .run = dump_run,
};
