/* cmd_read.c: `thole read` and `thole tail`: print committed records. The two commands differ only
 * in how they choose the range. */
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/records/record_archive.h"
#include "engine/tools/records/record_print.h"
#include "engine/tools/records/record_reader.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t TAIL_RECORDS = 10;
constexpr uint32_t FINGERPRINT_DIGITS = 16;

#define RECORDS_HELP                                                                               \
    "With --json each record is an object with offset, term, time (UTC), time_ns, and data, or "   \
    "data_base64 if the bytes are not UTF-8. It has continues if the next record is in the same "  \
    "batch. The key of --with-sequence is missing after a recovery or a restore. Records from "    \
    "--archive have neither term nor sequence.\n\n" RECORD_TIME_HELP

struct read_command {
    struct record_reader reader; /* Its read begins at THOLE_START unless --from is given. */
    uint64_t count;
    bool has_count;
    bool json;
    bool prints_fingerprints;
    bool prints_sequences;
    uint64_t previous;
    struct option_texts archives;
};

/* It accepts the quotes and blanks that jq or a file may add. */
static int
read_fingerprint(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    (void)row;
    static const char padding[] = "\" \t\r\n";
    const char *digits = text + strspn(text, padding);
    digits += digits[0] == '0' && tolower((unsigned char)digits[1]) == 'x' ? 2 : 0;
    const char *end = digits + strspn(digits, "0123456789abcdefABCDEF");
    if (end - digits != FINGERPRINT_DIGITS || end[strspn(end, padding)] != '\0') {
        return option_refuse(fault,
                             "is no fingerprint: give the %u hexadecimal digits that "
                             "--fingerprints has printed",
                             FINGERPRINT_DIGITS);
    }
    *(uint64_t *)member = strtoull(digits, nullptr, 16);
    return 0;
}

static int check_flags(void *arguments, struct fault *fault)
{
    const struct read_command *command = arguments;
    const struct thole_range *range = &command->reader.range;
    if (command->previous != THOLE_NO_FINGERPRINT &&
        (range->from == THOLE_START || range->from == 0)) {
        return option_refuse(fault, "--previous names the record before --from, so give --from "
                                    "with that record's offset plus 1");
    }
    return record_check_period(range->since_ns, range->until_ns, fault);
}

static const struct option_row common_options[] = {
    OPTION_CONFIG(struct read_command, reader.path),
    OPTION_GROUP,
    {"node", "N", "Read from this node (the leader, and a follower for old records)",
     OPTION_NODE(struct read_command, reader.range.node)},
    {"from", "OFFSET", "Start here (read: the log start; tail: the last ten)",
     OPTION_NUMBER(struct read_command, reader.range.from, 0, CLIENT_OFFSET_MAX)},
    {"previous", "FINGERPRINT",
     "Fail if the record before --from has another fingerprint, because the log has another "
     "history",
     OPTION_READ(struct read_command, previous, read_fingerprint)},
    {"since", "TIME", "Only records from this time on",
     OPTION_READ(struct read_command, reader.range.since_ns, record_read_time)},
    {"until", "TIME", "Only records before this time",
     OPTION_READ(struct read_command, reader.range.until_ns, record_read_time)},
    {"accept-trimmed", nullptr, "Print what remains if a trim has removed a part of the period",
     OPTION_SWITCH(struct read_command, reader.range.accept_trimmed)},
    {"stale", nullptr,
     "Print what one node has, also without a leader; it may lack the newest records",
     OPTION_SWITCH(struct read_command, reader.range.stale)},
    {"linearizable", nullptr, "The default: the leader confirms where the log ends",
     OPTION_SWITCH(struct read_command, reader.range.linearizable)},
    {"archive", "FOLDER",
     "Take trimmed records from this archive or backup; the log then starts where that does. May "
     "be repeated, oldest first",
     OPTION_TEXTS(struct read_command, archives, 1, UINT64_MAX)},
    {"json", nullptr, "Print one JSON object a line", OPTION_SWITCH(struct read_command, json),
     .letter = 'j'},
    {"fingerprints", nullptr, "Like --json, with the fingerprint of each record for --previous",
     OPTION_SWITCH(struct read_command, prints_fingerprints)},
    {"with-sequence", nullptr, "Like --json, with the number of each record in its session",
     OPTION_SWITCH(struct read_command, prints_sequences)},
    {0},
};

static bool print(void *context, const struct thole_item *record)
{
    (void)context;
    record_print(record);
    return true;
}

/* With an archive the record of --previous may be trimmed, so the bounds come first. */
static int open_reader(struct read_command *command, struct fault *fault)
{
    struct record_reader *reader = &command->reader;
    if (command->archives.count == 0 || command->previous == THOLE_NO_FINGERPRINT) {
        reader->previous = command->previous;
        return record_reader_open(reader, fault);
    }
    if (record_reader_open(reader, fault) == 0 &&
        record_archive_expect(reader, command->archives, command->previous, fault) != 0) {
        thole_close(reader->client);
    }
    return fault_errno(fault);
}

/* Learn the bounds of the log, choose a range within them, and print it. Returns the exit code. */
static int print_records(struct read_command *command, void (*choose_range)(struct read_command *))
{
    struct record_reader *reader = &command->reader;
    struct fault fault = {0};
    reader->on_record = print;
    record_print_begin(command->json || command->prints_fingerprints || command->prints_sequences);
    if (command->prints_sequences) {
        record_print_sequences();
    }
    if (command->prints_fingerprints) {
        record_print_fingerprints();
    }
    if (open_reader(command, &fault) != 0) {
        return command_fail(&fault);
    }
    record_warn_empty_period(&reader->range);
    choose_range(command);
    int code = command->archives.count > 0
                   ? record_archive_deliver(reader, command->archives, &fault)
                   : record_reader_deliver(reader, &fault);
    thole_close(reader->client);
    return code != 0 ? command_fail(&fault) : 0;
}

/* ---- thole read. ---- */

static const struct option_row read_options[] = {
    OPTION_TABLE(common_options),
    {"count", "N", "Print at most N records (all)",
     OPTION_NUMBER(struct read_command, count, 0, CLIENT_OFFSET_MAX),
     OPTION_GIVEN(struct read_command, has_count)},
    {0},
};

static void choose_read_range(struct read_command *command)
{
    struct thole_range *read = &command->reader.range;
    bool from_is_valid = read->from == THOLE_START || read->from <= command->reader.bounds.end;
    read->count = command->count;
    if (command->has_count && command->count == 0 && from_is_valid) {
        read->from = THOLE_END; /* For the library a count of 0 means no limit. */
    }
}

static int read_run(void *arguments)
{
    return print_records(arguments, choose_read_range);
}

const struct command command_read = {
    .name = "read",
    .summary = "Print records of the log",
    .usage = "[-c FILE]",
    .help =
        "Print committed records, each followed by a newline: from the log start or --from, to the "
        "last one that was committed before the call, or --count records. The leader confirms "
        "where the log ends, and a node given by --node is read up to there once it has these "
        "records. " RECORDS_HELP
        "\vExit codes: 0 printed; 1 --from or a part of the period is trimmed, --from is beyond "
        "the end of the log, or --previous differs; 4 there is no leader, or no answer.\n\n"
        "Examples:\n  thole read -c cluster.ini --from 100 --count 10 --json\n"
        "  thole read -c cluster.ini --since yesterday --until 10min",
    .options = read_options,
    .arguments = &(struct read_command){.reader.range.from = THOLE_START},
    .check = check_flags,
    .run = read_run,
};

/* ---- thole tail. ---- */

/* In tail(1), `-n +5` names the first line to print. */
static int
read_tail_count(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    return text[0] == '+'
               ? option_refuse(fault, "is no count: to begin at an offset, give --from OFFSET")
               : option_read_number(row, text, member, fault);
}

static const struct option_row tail_options[] = {
    OPTION_TABLE(common_options),
    {"count", "N", "Print the last N records (10)",
     OPTION_WITHIN(struct read_command, count, read_tail_count, 0, CLIENT_OFFSET_MAX),
     OPTION_GIVEN(struct read_command, has_count), .letter = 'n'},
    {"follow", nullptr, "Continue with new records when they are committed",
     OPTION_SWITCH(struct read_command, reader.range.follow), .letter = 'f'},
    {0},
};

/* The records to print: from --from or --since on, the last -n, or those that are both. */
static void choose_tail_range(struct read_command *command)
{
    const struct thole_bounds *bounds = &command->reader.bounds;
    struct thole_range *read = &command->reader.range;
    uint64_t kept =
        bounds->period_end > bounds->period_start ? bounds->period_end - bounds->period_start : 0;
    bool is_counted = command->has_count || command->reader.range.since_ns == 0;
    uint64_t count = is_counted && command->count < kept ? command->count : kept;
    if (read->from == THOLE_START ||
        (command->has_count && read->from <= bounds->period_end - count)) {
        read->from = THOLE_END;
        read->last = is_counted ? command->count : UINT64_MAX;
    } else if (read->follow && read->from > bounds->end) {
        fprintf(stderr,
                "thole: the log ends at offset %" PRIu64
                ". Waiting for the record at offset %" PRIu64 "\n",
                bounds->end, read->from);
    }
}

/* The same with an archive, where the last -n may reach back beyond the log's start. */
static void choose_archived_tail_range(struct read_command *command)
{
    struct thole_range *read = &command->reader.range;
    if (command->has_count || (read->from == THOLE_START && read->since_ns == 0)) {
        bool is_passed =
            read->from == THOLE_START || read->from <= command->reader.bounds.period_end;
        read->last = command->count;
        read->from = command->count == 0 && is_passed ? THOLE_END : read->from;
    }
}

static int tail_run(void *arguments)
{
    struct read_command *command = arguments;
    return print_records(command, command->archives.count > 0 ? choose_archived_tail_range
                                                              : choose_tail_range);
}

const struct command command_tail = {
    .name = "tail",
    .summary = "Print the last records, and follow the log",
    .usage = "[-c FILE]",
    .help =
        "Print the last ten committed records, the last N with -n, or all from --from or --since "
        "on, each "
        "followed by a newline. With both -n and --from, print at most N records and none "
        "before --from. With -f continue with new records until interrupted, also when nodes "
        "restart or the leader changes; no record is missing or repeated. -n 0 -f prints only "
        "new records. The command counts from an end that includes every record committed before "
        "the call. " RECORDS_HELP
        "\vExit codes: 0 printed; 1 --from or a part of the period is trimmed, --from is beyond "
        "the end of the log, --previous differs, or with -f the nodes serve another log now; 4 "
        "there is no leader, or no answer.\n\n"
        "Example:\n  thole tail -c cluster.ini -n 3 -f",
    .options = tail_options,
    .arguments = &(struct read_command){.reader.range.from = THOLE_START, .count = TAIL_RECORDS},
    .check = check_flags,
    .run = tail_run,
};
