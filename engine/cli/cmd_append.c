/* cmd_append.c: `thole append`: append the lines of stdin, one record a line.
 *
 * Lines are appended through a session, and their offsets are printed in the order of the lines. A
 * session keeps only the offsets of its newest records. While the offset of an older one is looked
 * up in the log, no further line is appended, and later outcomes are held back.
 */
#include "engine/admin/command.h"
#include "engine/cli/append_fault.h"
#include "engine/cli/lines.h"
#include "engine/cli/recall.h"

#include "engine/base/clock.h"
#include "engine/base/units.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define APPEND_TIMEOUT_NS 30000000000u
#define APPEND_LINES_MAX  RECALL_RECORDS_MAX /* In the writer at once. */
#define APPEND_BYTES_MAX  (512u * 1024u)
#define APPEND_NUMBER_MAX (CLIENT_OFFSET_MAX / 2) /* Counting on from it cannot overflow. */

struct append_arguments {
    const char *path;
    const char *session;
    uint64_t first; /* Number of line 1 in the session; 0: the session's next. */
    uint64_t expected;
    uint64_t timeout_ns;
    bool expects;
    bool json;
};

struct append {
    struct append_arguments arguments;
    struct connect connect;
    struct lines lines;
    struct writer *writer;
    struct client_record *records; /* APPEND_LINES_MAX: the lines read last. */
    uint32_t record_count;
    uint32_t record_next; /* The first of them that the writer has not accepted. */
    uint64_t accepted;    /* Lines that the writer has accepted. */
    uint64_t acked;       /* Lines whose offset is printed. */
    uint64_t first;       /* Number of line 1 in the session; 0: not known yet. */
    uint64_t doubted;     /* Lines up to this one may be in the log. */
    bool failed;
    struct writer_outcome failure; /* Of the first line that is not in the log. */
    uint32_t held_count;
    struct writer_outcome *held; /* APPEND_LINES_MAX; the offset of the first is to be looked up. */
    struct recall recall;
};

enum { KEY_TIMEOUT = 256, KEY_SESSION, KEY_FIRST, KEY_EXPECT };

static const struct argp_option append_options[] = {
    COMMAND_OPTION_CONFIG,
    {"session", KEY_SESSION, "NAME", 0,
     "Use the session of this name, which outlives the command: a line that is repeated with its "
     "number is appended only once",
     0},
    {"first", KEY_FIRST, "N", 0,
     "Number of the first line in the session, 1 or more, to repeat lines (the session's next)", 0},
    {"expect", KEY_EXPECT, "OFFSET", 0,
     "Append only if the first line gets this offset, and each further line the next one", 0},
    {"timeout", KEY_TIMEOUT, "DURATION", 0,
     "Give up when a line is not acknowledged within this time (30s)", 0},
    {"json", 'j', NULL, 0, "Print {\"offset\":N} for each line", 0},
    {0},
};

static uint64_t
parse_number(struct argp_state *state, const char *flag, const char *value, uint64_t min)
{
    uint64_t number = 0;
    if (!units_parse_number(value, min, APPEND_NUMBER_MAX, &number)) {
        argp_error(state, "%s: `%s` is not a number of %" PRIu64 " or more", flag, value, min);
    }
    return number;
}

static error_t append_parse(int key, char *value, struct argp_state *state)
{
    struct append_arguments *arguments = state->input;
    switch (key) {
    case KEY_SESSION:
        arguments->session = value;
        if (value[0] == '\0' || strlen(value) > SESSION_NAME_MAX) {
            argp_error(state, "--session: `%s` does not have 1 to %u bytes", value,
                       SESSION_NAME_MAX);
        }
        return 0;
    case KEY_FIRST:
        arguments->first = parse_number(state, "--first", value, 1);
        return 0;
    case KEY_EXPECT:
        arguments->expected = parse_number(state, "--expect", value, 0);
        arguments->expects = true;
        return 0;
    case KEY_TIMEOUT:
        if (!units_parse_duration(value, &arguments->timeout_ns) || arguments->timeout_ns == 0) {
            argp_error(state, "--timeout: `%s` is not " UNITS_DURATION_FORM, value);
        }
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_END:
        if (arguments->first != 0 && arguments->session == NULL) {
            argp_error(state, "--first is a number in a session, and needs --session NAME");
        }
        return command_parse_config(key, value, state, &arguments->path);
    default:
        return command_parse_config(key, value, state, &arguments->path);
    }
}

static const struct argp append_argp = {
    .options = append_options,
    .parser = append_parse,
    .args_doc = "[-c FILE] < LINES",
    .doc =
        "Append each line of stdin as one record, without its newline; an empty line is an empty "
        "record. Prints the offset of each record once it is durable at a quorum, in the order of "
        "the lines. Each line is appended exactly once, also when frames are lost or the leader "
        "changes. A request that is not answered, or that a busy leader refuses, is repeated until "
        "the --timeout of a line has passed. Stops at the first line that is refused, and names it."
        "\vExit codes: 0 every line is appended; 1 a line was refused (--expect did not hold, "
        "another writer has opened the session, the log is full, the cluster remembers no further "
        "session name, or the line is longer than 60000 bytes); 4 a line was not acknowledged in "
        "time. A message on stderr says which lines are in the log, which are not, and which may "
        "be. With --session the same lines can be repeated with the same numbers: for those in the "
        "log it prints their old offsets.\n\n"
        "Example:\n  thole append -c cluster.ini --session orders --first 1 < orders.txt",
};

/* ---- Outcomes. ---- */

static void print_offset(struct append *append, uint64_t offset)
{
    bool json = append->arguments.json;
    printf("%s%" PRIu64 "%s\n", json ? "{\"offset\":" : "", offset, json ? "}" : "");
    append->acked++;
}

static void record_failure(struct append *append, const struct writer_outcome *outcome)
{
    if (!append->failed) {
        append->failed = true;
        append->failure = *outcome;
    }
    if (outcome->result == WRITER_UNKNOWN || outcome->result == WRITER_COMMITTED) {
        append->doubted = outcome->first_number + outcome->count;
    }
}

/* Whether the numbers of these lines were used so long ago that the session no longer keeps the
 * offsets. */
static bool needs_lookup(const struct writer_outcome *outcome)
{
    return outcome->result == WRITER_COMMITTED && !outcome->offset_known;
}

static void handle_outcome(void *context, const struct writer_outcome *outcome)
{
    struct append *append = context;
    if (append->first == 0 && outcome->first_sequence != 0) {
        append->first = outcome->first_sequence - outcome->first_number;
    }
    if (append->held_count > 0 || (needs_lookup(outcome) && !append->failed)) {
        ASSERT(append->held_count < APPEND_LINES_MAX);
        append->held[append->held_count++] = *outcome;
        return;
    }
    if (append->failed || outcome->result != WRITER_COMMITTED) {
        record_failure(append, outcome);
        return;
    }
    for (uint32_t i = 0; i < outcome->count; i++) {
        print_offset(append, outcome->first_offset + i);
    }
    fflush(stdout);
}

static struct append_view make_view(const struct append *append)
{
    return (struct append_view){
        .connect = &append->connect,
        .writer = append->writer,
        .session = append->arguments.session,
        .first = append->first,
        .timeout_ns = append->arguments.timeout_ns,
        .expects = append->arguments.expects,
        .expected = append->arguments.expected,
        .acked = append->acked,
        .doubted = append->doubted,
    };
}

/* Look up the offsets of lines in the log, and print them. Returns the code of the fault. */
static int
print_lookup(struct append *append, const struct writer_outcome *outcome, struct fault *fault)
{
    struct recall *recall = &append->recall;
    struct fault why = {0};
    struct recall_range range = {
        .session = writer_session(append->writer),
        .first = outcome->first_sequence,
        .count = outcome->count,
    };
    int result = recall_find(recall, &range, &why);
    for (uint32_t i = 0; i < recall->found; i++) {
        print_offset(append, recall->offsets[i]);
    }
    fflush(stdout);
    uint64_t missing = outcome->first_number + recall->found + 1;
    if (result != 0) {
        fault_set(fault, why.code,
                  "the number of line %" PRIu64
                  " was used before, but the log could not be searched for that record: %s",
                  missing, why.text);
    } else if (recall->found < outcome->count) {
        fault_set(fault, FAULT_FAILED,
                  "line %" PRIu64 " cannot be appended: its number %" PRIu64
                  " was used before, and that record was trimmed or refused by --expect. Continue "
                  "with a later --first; the numbers of lines up to %" PRIu64 " are used",
                  missing, outcome->first_sequence + recall->found,
                  outcome->first_number + outcome->count);
    }
    return fault->code;
}

/* The writer has nothing under way: process the held outcomes. Returns the code of the fault. */
static int release_held(struct append *append, struct fault *fault)
{
    uint32_t count = append->held_count;
    append->held_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct writer_outcome *outcome = &append->held[i];
        if (!needs_lookup(outcome) || append->failed) {
            handle_outcome(append, outcome);
        } else if (print_lookup(append, outcome, fault) != 0) {
            return fault->code;
        }
    }
    return 0;
}

/* ---- Lines. ---- */

/* Pass lines to the writer, as many as it accepts. Returns how many. */
static uint32_t pass_lines(struct append *append, uint64_t now_ns)
{
    if (append->record_next == append->record_count) {
        append->record_count = lines_next(&append->lines, append->records, APPEND_LINES_MAX);
        append->record_next = 0;
    }
    const struct client_record *next = append->records + append->record_next;
    uint32_t count = append->record_count - append->record_next;
    uint64_t expected = append->arguments.expected + append->accepted;
    uint32_t accepted = count == 0 ? 0
                        : append->arguments.expects
                            ? writer_append_expecting(append->writer, now_ns, next, count, expected)
                            : writer_append(append->writer, now_ns, next, count);
    append->record_next += accepted;
    append->accepted += accepted;
    return accepted;
}

/* The writer has nothing under way. If it has stopped, the line that waits for it has failed. */
static void fail_waiting_line(struct append *append)
{
    if (writer_is_stopped(append->writer) && append->record_next < append->record_count) {
        struct writer_outcome refusal = writer_refusal(append->writer);
        record_failure(append, &refusal);
    }
}

/* Whether more lines can be read: the previous ones are with the writer, and none has failed. */
static bool needs_lines(const struct append *append)
{
    return append->record_next == append->record_count && !append->lines.ended &&
           !append->lines.too_long && !append->failed && append->held_count == 0;
}

/* Read more lines. Never blocks, so that an idle client still learns the members. Returns 1 when it
 * has read, 0 when not, or -errno. */
static int read_lines(struct append *append)
{
    if (!needs_lines(append) || !lines_ready(&append->lines)) {
        return 0;
    }
    int result = lines_read(&append->lines);
    return result == 0 ? 1 : result;
}

/* Append until stdin ends, or a line fails: then append->failure says why. Returns the code of the
 * fault, which covers every other reason. */
static int append_lines(struct append *append, struct fault *fault)
{
    for (;;) {
        bool blocked = append->failed || append->held_count > 0;
        uint64_t now_ns = clock_now_ns();
        uint32_t work = blocked ? 0 : pass_lines(append, now_ns);
        work += writer_poll(append->writer, now_ns, handle_outcome, append);
        if (ferror(stdout) != 0) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "cannot write to stdout: the offsets of lines up to %" PRIu64
                      " are lost, but these lines are in the log; later ones may be",
                      append->acked);
            return fault->code;
        }
        if (writer_pending(append->writer) == 0) {
            if (append->held_count > 0 && release_held(append, fault) != 0) {
                return fault->code;
            }
            fail_waiting_line(append);
            bool over = append->lines.ended || append->lines.too_long;
            if (append->failed || (over && append->record_next == append->record_count)) {
                return 0;
            }
        }
        int result = work == 0 ? read_lines(append) : 0;
        if (result < 0) {
            fault_set(fault, FAULT_ENVIRONMENT, "cannot read line %" PRIu64 " from stdin: %s",
                      append->accepted + 1, strerror(-result));
            return fault->code;
        }
        if (work == 0 && result == 0) {
            connect_wait_input(&append->connect, needs_lines(append) ? append->lines.fd : -1,
                               now_ns, writer_deadline_ns(append->writer));
        }
    }
}

/* ---- The command. ---- */

static int prepare(struct append *append, struct fault *fault)
{
    const struct append_arguments *arguments = &append->arguments;
    struct writer_config config = {
        .name = (const uint8_t *)arguments->session,
        .name_bytes = arguments->session == NULL ? 0 : (uint32_t)strlen(arguments->session),
        .timeout_ns = arguments->timeout_ns,
        .records_max = APPEND_LINES_MAX,
        .bytes_max = APPEND_BYTES_MAX,
        .stops_at_refused = true,
    };
    uint64_t bytes =
        APPEND_LINES_MAX * (sizeof(struct client_record) + sizeof(struct writer_outcome)) +
        2ull * PAGE_BYTES;
    bytes += lines_memory_bytes() + writer_memory_bytes(&config) + recall_memory_bytes();
    int result =
        connect_open(&append->connect, arguments->path, arguments->timeout_ns, bytes, fault);
    if (result != 0) {
        return result;
    }
    struct mem *mem = &append->connect.mem;
    lines_init(&append->lines, mem, STDIN_FILENO);
    append->records =
        mem_alloc(mem, "lines to send", APPEND_LINES_MAX, sizeof(struct client_record), 64);
    append->held =
        mem_alloc(mem, "outcomes held", APPEND_LINES_MAX, sizeof(struct writer_outcome), 64);
    config.client = append->connect.client;
    append->writer = writer_init(mem, &config);
    recall_init(&append->recall, mem, &append->connect, arguments->timeout_ns);
    mem_seal(mem);
    if (arguments->first != 0) {
        writer_set_first(append->writer, arguments->first);
        append->first = arguments->first;
    }
    return 0;
}

static int append_run(int argc, char **argv)
{
    static struct append append = {.arguments.timeout_ns = APPEND_TIMEOUT_NS}; /* Large. */
    struct fault fault = {0};
    command_parse_arguments(&append_argp, argc, argv, &append.arguments);
    if (prepare(&append, &fault) != 0) {
        return command_fail(&fault);
    }
    if (append_lines(&append, &fault) == 0) {
        struct append_view view = make_view(&append);
        char where[APPEND_WHERE_BYTES];
        if (append.failed) {
            append_fault(&view, &append.failure, &fault);
        } else if (append.lines.too_long) {
            fault_set(&fault, FAULT_FAILED,
                      "line %" PRIu64
                      " was refused: it is longer than %u bytes, the limit of a record; %s",
                      append.acked + 1, RECORD_BYTES_MAX, append_where(&view, where));
        }
    }
    connect_close(&append.connect);
    return fault.code != 0 ? command_fail(&fault) : 0;
}

const struct command command_append = {
    .name = "append",
    .summary = "Append lines of stdin as records",
    .argp = &append_argp,
    .run = append_run,
};
